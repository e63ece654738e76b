/* host: builds the heartbeat of this host, with its problems such as a nearly full disk. */
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/url/percent.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/mount/disk_space.h"
#include "vigil.h"
#include "vigil/notify/dispatcher.h"
#include "vigil/watched_disks.h"

#define CLOCK_PROBLEM_NS (3600 * CLOCK_NS_PER_SEC) /* How long a clock jump counts as a problem. */
/* Usage must fall this far below its limit before the problem is resolved. */
#define HYSTERESIS       (PERCENT_WHOLE / 50)
/*
 * A disk with less free space than this counts as full.  Even on a full disk, a few blocks become
 * free as files are removed and written.
 */
#define ROOM_MIN         (1u << 20)

/* The load varies more than other usage, so it must fall below this share of its limit. */
#define LOAD_RESOLVED_SHARE 0.8

struct host_problem_list {
	struct host_problem items[JOBS_HOST_PROBLEMS_MAX];
	size_t count;
	/* True if the alert for a disk already shows that there is no space to record runs. */
	bool has_full_disk;
	struct host_entry *before; /* The host's entry from the previous check, or NULL. */
};

/* Adds a problem with a formatted text.  Returns false if the list is full. */
__attribute__((format(printf, 3, 4))) static bool add_host_problem(struct host_problem_list *list,
                                                                   const char *name,
                                                                   const char *format, ...)
{
	struct host_problem *problem = &list->items[list->count];
	va_list args;

	if (list->count == JOBS_HOST_PROBLEMS_MAX)
		return false;
	list->count++;
	snprintf(problem->name, sizeof(problem->name), "%s", name);
	va_start(args, format);
	vsnprintf(problem->text, sizeof(problem->text), format, args);
	va_end(args);
	return true;
}

/*
 * Returns true if the usage is over its limit.  If the problem is already open, the usage must fall
 * by HYSTERESIS below the limit to resolve it.
 */
static bool is_usage_over_limit(const struct host_problem_list *list, const char *name,
                                uint64_t share, uint32_t limit)
{
	return share >= limit || (limit > HYSTERESIS && share > limit - HYSTERESIS &&
	                          host_find_open_problem(list->before, span_str(name)) != NULL);
}

/* ---- Disks. */

/* Returns true if the disk was already full at the last check, and its alert said so. */
static bool was_reported_full(const struct host_problem_list *list)
{
	return list->before->downtime_end_ns == list->before->time_ns &&
	       host_find_open_problem(list->before, span_str("vigil")) == NULL;
}

static void check_disk_usage(struct host_problem_list *list, const char *path, uint32_t limit,
                             unsigned long seen[], size_t *count)
{
	struct disk_space disk;
	char name[sizeof(list->items->name)];
	struct err ignored;
	uint64_t share;

	if (disk_space_read(path, &disk, &ignored) < 0 || disk.used + disk.free == 0 ||
	    disk.is_read_only)
		return;
	for (size_t i = 0; i < *count; i++)
		if (seen[i] == disk.id)
			return;
	seen[(*count)++] = disk.id;
	share = (uint64_t)((double)disk.used / (double)(disk.used + disk.free) * PERCENT_WHOLE);
	snprintf(name, sizeof(name), "disk %s", path);
	if (!is_usage_over_limit(list, name, share, limit) ||
	    !add_host_problem(list, name, "%ju%% full, %.1f GiB free",
	                      (uintmax_t)(share / (PERCENT_WHOLE / 100)),
	                      (double)disk.free / (1 << 30)))
		return;
	list->has_full_disk |=
	    disk.free < ROOM_MIN && (host_find_open_problem(list->before, span_str(name)) == NULL ||
	                             was_reported_full(list));
}

static void check_all_disks(struct host_problem_list *list, const char *store, uint32_t limit)
{
	unsigned long seen[WATCHED_DISKS + 1];
	size_t count = 0;

	for (size_t i = 0; i < WATCHED_DISKS; i++)
		check_disk_usage(list, watched_disks[i], limit, seen, &count);
	check_disk_usage(list, store, limit, seen, &count);
}

static bool can_record_runs(const char *store)
{
	struct disk_space disk;
	struct err ignored;

	if (disk_space_read(store, &disk, &ignored) < 0 || disk.is_read_only)
		return true;
	return (disk.free >= ROOM_MIN || disk.used == 0) &&
	       (disk.files_free > 0 || disk.files_used == 0);
}

/*
 * Counts the time since the last check as downtime, because the disk is full.  Jobs still run but
 * leave no record, and must not be reported as late.
 */
static void extend_downtime(struct heartbeat *hb, const struct host_entry *before)
{
	if (before == NULL || before->time_ns == 0)
		return;
	hb->downtime_begin_ns = before->downtime_end_ns == before->time_ns
	                            ? before->downtime_begin_ns
	                            : before->time_ns;
	hb->downtime_end_ns = hb->time_ns;
}

/* ---- Memory and load. */

/* Returns the number after a word in a file in /proc, or 0 if it is not found. */
static double read_proc_number(const char *path, const char *word)
{
	struct buf b = {0};
	const char *at = NULL;
	struct err ignored;
	double value = 0;

	if (file_read(AT_FDCWD, path, 1 << 16, &b, &ignored) == 0) {
		buf_add_char(&b, '\0');
		at = b.failed ? NULL : strstr(b.data, word);
	}
	if (at != NULL)
		value = strtod(at + strlen(word), NULL);
	buf_done(&b);
	return value;
}

static void check_memory_usage(struct host_problem_list *list, uint32_t limit)
{
	double total = read_proc_number("/proc/meminfo", "MemTotal:");
	double available = read_proc_number("/proc/meminfo", "MemAvailable:");

	if (total <= 0 || available <= 0 || available > total ||
	    !is_usage_over_limit(list, "memory",
	                         (uint64_t)((total - available) / total * PERCENT_WHOLE), limit))
		return;
	add_host_problem(list, "memory", "%.0f%% in use, %.0f MiB left",
	                 (total - available) / total * 100, available / 1024);
}

static void check_load_average(struct host_problem_list *list, uint32_t limit)
{
	double loads[3] = {0};
	long processors = sysconf(_SC_NPROCESSORS_ONLN);
	double threshold = (double)limit * (double)processors;

	if (host_find_open_problem(list->before, span_str("load")) != NULL)
		threshold *= LOAD_RESOLVED_SHARE;
	if (getloadavg(loads, 3) != 3 || processors < 1 || loads[2] * 100 < threshold)
		return;
	add_host_problem(list, "load", "%.1f over 15 minutes, on %ld processors", loads[2],
	                 processors);
}

/* ---- The clock. */

static void check_clock_jump(struct host_problem_list *list, const struct heartbeat *hb,
                             int64_t limit_ns)
{
	const struct host_problem *lasting =
	    host_find_open_problem(list->before, span_str("clock"));
	int64_t jump_ns = list->before != NULL ? hb->jumped_ns - list->before->jumped_ns : 0;
	struct buf took = {0};

	if (jump_ns >= limit_ns || -jump_ns >= limit_ns) {
		run_put_duration(&took, jump_ns < 0 ? -jump_ns : jump_ns);
		add_host_problem(list, "clock", "it has jumped %s%s by %.*s",
		                 lasting != NULL ? "again, " : "", jump_ns < 0 ? "back" : "ahead",
		                 (int)took.len, took.len > 0 ? took.data : "");
		buf_done(&took);
	} else if (lasting != NULL && hb->time_ns - lasting->incident.since_ns < CLOCK_PROBLEM_NS) {
		add_host_problem(list, "clock", "%s", lasting->text);
	}
}

/* ---- The heartbeat */

/*
 * Copies the host's open problems unchanged.  Verbs that only read the table use this, as they must
 * not resolve anything.
 */
static void keep_open_problems(struct host_problem_list *list)
{
	for (uint32_t i = 0; list->before != NULL && i < list->before->problem_count; i++)
		if (list->before->problems[i].incident.resolved_ns == 0)
			list->items[list->count++] = list->before->problems[i];
}

int apply_own_heartbeat(struct jobs *j, const char *store, const struct host_limits *l,
                        struct err *e)
{
	struct host_problem_list list = {.before = jobs_find_host(j, span_str(own_host_name()))};
	struct heartbeat hb = {.host = span_str(own_host_name()),
	                       .time_ns = clock_wall_ns(),
	                       .boot_ns = clock_boot_ns(),
	                       .awake_ns = clock_mono_ns(),
	                       .problems = list.items};
	const bool is_full = !can_record_runs(store) ||
	                     (l != NULL && l->runs_dir != NULL && !can_record_runs(l->runs_dir));
	struct err ignored;

	if (clock_boot_id(hb.boot_id, &ignored) < 0)
		memset(hb.boot_id, 0, sizeof(hb.boot_id));
	hb.received_ns = hb.time_ns;
	heartbeat_compare_with_previous(&hb, j);
	if (is_full)
		extend_downtime(&hb, list.before);
	if (l == NULL)
		keep_open_problems(&list);
	else if (l->store != NULL)
		add_host_problem(&list, "vigil", "runs are queued until the disk has space: %s",
		                 l->store);
	for (size_t i = 0; l != NULL && i < l->problem_count; i++)
		list.items[list.count++] = l->problems[i];
	if (l != NULL && list.count + DISPATCHER_PROBLEMS_MAX <= JOBS_HOST_PROBLEMS_MAX)
		list.count += dispatcher_list_problems(l->receivers, list.items + list.count);
	if (l != NULL && !l->skip_host_checks) {
		check_all_disks(&list, store, l->disk);
		check_memory_usage(&list, l->memory);
		check_load_average(&list, l->load);
		check_clock_jump(&list, &hb, l->clock_ns);
	}
	if (l != NULL && is_full && l->store == NULL && !list.has_full_disk)
		add_host_problem(
		    &list, "vigil",
		    "runs are not recorded: its disk has under 1 MiB or no inode left");
	hb.problem_count = list.count;
	j->is_local = true;
	if (jobs_apply_heartbeat(j, &hb, e) < 0)
		return -1;
	/*
	 * Reuse the heartbeat's time.  With a second reading of the clock, this host could appear
	 * silent to its own check.
	 */
	jobs_tick(j, hb.received_ns);
	return 0;
}
