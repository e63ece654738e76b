/*
 * doctor: the verbs doctor and status.  They query all parts of this host in parallel, and report
 * the results in a uniform format.
 */
#include <string.h>

#include "backup/store.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/url/url.h"
#include "os/disk_space.h"
#include "os/wait.h"
#include "overview.h"
#include "shoal.h"
#include "store_identity.h"
#include "tool/control_chars.h"
#include "tool/job_notice.h"
#include "tool/out.h"
#include "tool/table.h"
#include "vigil/run/problem_list.h"
#include "vigil/watched_disks.h"

static bool is_under_vigil; /* doctor runs under `vigil run`. */

#define SERVER_TIMEOUT_MS 30000
/* Longer, because a local store may be large and is read completely. */
#define DIR_TIMEOUT_MS    240000
#define FREE_MIN_PERCENT  5

const struct opt doctor_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each problem"},
    {OPT_MAX_LAG, "max-lag", "N", NULL, "how many events a consumer can be behind (1000)"},
    {OPT_MAX_AGE, "max-age", "DURATION", NULL, "how long an event can wait for a consumer (36h)"},
    {0},
};

const struct opt status_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each part"},
    {0},
};

static bool is_nearly_full(uint64_t free, uint64_t used)
{
	return used > 0 && (double)free * 100 < FREE_MIN_PERCENT * ((double)free + (double)used);
}

/* The file systems that have been checked, so that each is reported only once. */
struct disks {
	unsigned long seen[PARTS_MAX];
	size_t count;
};

static bool is_on_disk(const char *path, const struct disk_space *disk)
{
	struct disk_space other;
	struct err ignored;

	return disk_space_read(path, &other, &ignored) == 0 && other.id == disk->id;
}

/*
 * Returns true if `vigil check` watches this disk.  By default it reports a disk that is 90% full,
 * which is earlier than doctor would.
 */
static bool is_watched_by_vigil(const struct disk_space *disk)
{
	struct buf store = {0};
	bool is_watched = false;

	for (size_t i = 0; i < WATCHED_DISKS; i++)
		is_watched |= is_on_disk(watched_disks[i], disk);
	for (const struct host_part *p = parts; p->name != NULL; p++)
		if (p->assess == assess_vigil && part_store_dir(p, &store))
			is_watched |= is_on_disk(store.data, disk);
	buf_done(&store);
	return is_watched && !disk->is_read_only;
}

static struct buf *add_disk_problem(struct part_view *l, const char *kind, bool is_watched)
{
	struct problem *p = problems_add(&l->report.problems, span_str(kind), span_str(""));

	p->is_known_to_vigil = is_watched;
	buf_add_str(&p->text, "the disk of '");
	printable_add(&p->text, l->store.data, strlen(l->store.data));
	buf_add_char(&p->text, '\'');
	return &p->text;
}

static void check_part_disk(struct part_view *l, struct disks *all)
{
	struct disk_space disk;
	struct err ignored;

	if (disk_space_read(l->store.data, &disk, &ignored) < 0)
		return;
	for (size_t i = 0; i < all->count; i++)
		if (all->seen[i] == disk.id)
			return;
	all->seen[all->count++] = disk.id;
	if (is_nearly_full(disk.free, disk.used))
		buf_printf(add_disk_problem(l, "disk-space", is_watched_by_vigil(&disk)),
		           " has %.1f GiB left, %.0f %%", (double)disk.free / (1 << 30),
		           (double)disk.free * 100 / (double)(disk.free + disk.used));
	if (is_nearly_full(disk.files_free, disk.files_used))
		buf_printf(add_disk_problem(l, "disk-inodes", false),
		           " has %ju inodes left (df -i)", (uintmax_t)disk.files_free);
}

static void start_part_commands(struct part_view *l, bool needs_state)
{
	const size_t commands =
	    !needs_state && l->part->state_scans_redis && url_is_redis(l->store.data) ? 1 : 2;

	for (size_t k = 0; k < commands && l->part->commands[k][0] != NULL; k++) {
		size_t count = 0;

		if (k == 1 && l->part->lists_for_overview && !is_under_vigil)
			break;
		for (; l->part->commands[k][count] != NULL; count++)
			l->q[k].argv[count] = l->part->commands[k][count];
		l->q[k].env = l->part->env;
		if (l->part->is_server) {
			l->q[k].argv[count++] = "-s";
			l->q[k].argv[count++] = l->store.data;
			l->q[k].as = account_of_file_owner(l->store.data);
		}
		if (k == 0 && is_under_vigil)
			l->q[k].argv[count] = l->part->settle_option;
		tool_call_start(&l->q[k]);
	}
}

/*
 * Like a missing directory, a schema that has not been created yet is not a store in use.  A table
 * that was dropped from a store gives the same exit status, but with an error of the server.
 */
static bool is_missing_schema(const struct part_view *l)
{
	/* dlock tries to create its schema, which a role other than the owner may not do. */
	if (l->part->assess == assess_dlock && l->q[0].status == TOOL_NOPERM)
		return strstr(l->q[0].out, "create the schema '") != NULL;
	return l->part->is_events && url_is_postgresql(l->store.data) &&
	       l->q[0].status == TOOL_NOINPUT &&
	       strstr(l->q[0].messages.data, "PostgreSQL: ") == NULL;
}

static void check_report_memory(const struct part_report *r)
{
	out_check_memory(&r->state);
	for (size_t k = 0; k < r->problems.count; k++)
		out_check_memory(&r->problems.items[k].text);
}

static void examine_postgresql(struct part_view *l)
{
	static const struct host_part part = {.name = "postgresql"};

	if (assess_postgresql(&l->report, &l->store))
		l->part = &part;
	check_report_memory(&l->report);
}

void examine_all_parts(struct part_view views[PARTS_MAX], bool needs_state)
{
	const int64_t deadline = wait_deadline_ms(SERVER_TIMEOUT_MS);
	const int64_t dir_deadline = wait_deadline_ms(DIR_TIMEOUT_MS);
	struct disks disks = {0};

	for (size_t i = 0; parts[i].name != NULL; i++) {
		if (!part_is_used(&parts[i], &views[i].store, &views[i].is_dir))
			continue;
		views[i].part = &parts[i];
		start_part_commands(&views[i], needs_state);
	}
	examine_postgresql(&views[PARTS_MAX - 1]);
	for (size_t i = 0; parts[i].name != NULL; i++) {
		struct part_view *l = &views[i];

		if (l->part == NULL)
			continue;
		for (size_t k = 0; k < 2 && l->q[k].argv[0] != NULL; k++)
			tool_call_wait(&l->q[k], l->is_dir ? dir_deadline : deadline);
		if (is_missing_schema(l)) {
			l->part = NULL;
			continue;
		}
		l->part->assess(&l->report, l->q);
		/* The part postgresql reports these problems of the server for all its stores. */
		if (l->part->assess == assess_dlock && url_is_postgresql(l->store.data)) {
			problems_remove(&l->report.problems, "standby");
			problems_remove(&l->report.problems, "fsync");
		}
		if (l->is_dir)
			check_part_disk(l, &disks);
		check_report_memory(&l->report);
	}
}

void free_part_views(struct part_view views[PARTS_MAX])
{
	for (size_t i = 0; i < PARTS_MAX; i++) {
		buf_done(&views[i].store);
		tool_call_done(&views[i].q[0]);
		tool_call_done(&views[i].q[1]);
		buf_done(&views[i].report.state);
		problems_done(&views[i].report.problems);
	}
}

const char *part_problem_id(const struct part_view *l, const struct problem *p)
{
	return format_permanent("%s/%s", l->part->name, p->id.data);
}

static const char *part_problem_text(const struct part_view *l, const struct problem *p)
{
	return format_permanent("%s: %.*s", l->part->name, (int)p->text.len, p->text.data);
}

static void put_part_problem_json(struct buf *b, const struct part_view *l, const struct problem *p)
{
	buf_add_char(b, '{');
	json_add_str(b, "id", part_problem_id(l, p));
	json_add_str(b, "part", l->part->name);
	json_add_span(b, "text", buf_span(&p->text));
	if (p->is_partial)
		json_add_bool(b, "partial", true);
	buf_add_char(b, '}');
}

/*
 * Prints the problems of a part.  Text output has a line for each symptom, and JSON output has one
 * merged object for each problem id.
 */
static void print_part_problems(struct part_view *l, bool json)
{
	struct problems *list = &l->report.problems;
	struct buf b = {0};

	if (json)
		problems_merge(list);
	for (size_t i = 0; i < list->count; i++) {
		if (json)
			put_part_problem_json(&b, l, &list->items[i]);
		else
			buf_add_str(&b, part_problem_text(l, &list->items[i]));
		out_line(&b, '\n');
	}
	buf_done(&b);
}

static bool has_problem_id(const struct part_view *l, const struct problem *p, const char *id)
{
	return strcmp(part_problem_id(l, p), id) == 0;
}

/* Returns the part that has this problem, or NULL. */
static const struct part_view *find_part_with_problem(const struct part_view views[PARTS_MAX],
                                                      const char *id)
{
	for (const struct part_view *l = views; l < views + PARTS_MAX; l++)
		for (size_t k = 0; k < l->report.problems.count; k++)
			if (has_problem_id(l, &l->report.problems.items[k], id))
				return l;
	return NULL;
}

/* Returns true if the problem follows from an outage of the server, which has its own alert. */
static bool is_caused_by_outage(const struct part_view views[PARTS_MAX], const struct part_view *l,
                                const struct problem *p)
{
	const struct part_view *server;

	if (strcmp(p->id.data, "unavailable") != 0)
		return false;
	if (url_is_postgresql(l->store.data)) {
		server = find_part_with_problem(views, "postgresql/unavailable");
		return server != NULL && server != l;
	}
	server = find_part_with_problem(views, "raftd/no-leader");
	return server != NULL && has_problem_id(l, p, "dlock/unavailable") &&
	       strcmp(store_identity_label(server), store_identity_label(l)) == 0;
}

/* Makes vigil keep earlier problems of a part open without a new alert; see problem_list.h. */
static void send_marker(const struct host_part *part, bool is_partial)
{
	job_notice_problem(format_permanent("%s/", part->name), "", "", is_partial);
}

/*
 * A store that the settings name may not have been created yet, so its absence is not a problem.
 * But it may also be on a disk that is not mounted, so a stuck saga in it must stay reported.
 */
static void keep_problems_of_missing_stores(const struct part_view views[PARTS_MAX])
{
	for (size_t i = 0; parts[i].name != NULL; i++)
		if (views[i].part == NULL && parts[i].is_events &&
		    location_env(parts[i].variable) != NULL)
			send_marker(&parts[i], false);
}

/*
 * Passes the problems of all parts to `vigil run`.  Six parts have named problems, and each part
 * has only a few unnamed problems.  Limiting each part separately therefore keeps the total below
 * PROBLEMS_MAX, so that no part can crowd out another.
 */
static void send_problems_to_vigil(struct part_view views[PARTS_MAX], bool is_bare)
{
	for (struct part_view *l = views; l < views + PARTS_MAX; l++) {
		struct problems *list = &l->report.problems;
		const size_t printed = list->count;

		problems_omit_known(list, NULL);
		if (is_bare && list->count < printed)
			job_notice_problem(PROBLEM_REPORTED, "", "", false);
		problems_limit(list, NAMED_PROBLEMS_MAX);
		for (size_t k = 0; k < list->count; k++) {
			const struct problem *p = &list->items[k];

			if (is_caused_by_outage(views, l, p))
				send_marker(l->part, true);
			else
				job_notice_problem(part_problem_id(l, p), store_identity_scope(l),
				                   part_problem_text(l, p), p->is_partial);
		}
	}
	keep_problems_of_missing_stores(views);
	job_notice_problems_done();
	overview_send(views, PARTS_MAX);
}

int shoal_doctor(struct opts *o)
{
	struct part_view views[PARTS_MAX] = {0};
	const bool is_bare = job_notice_wants_problems() && tool_env(JOB_DOCTOR_VARIABLE) != NULL;
	bool json = false;
	int status = TOOL_OK;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON) {
			json = true;
		} else if (id == OPT_MAX_AGE) {
			max_age_ns = opts_duration_ns(o);
		} else {
			max_lag = opts_u64(o, 0, UINT64_MAX);
			has_max_lag = true;
		}
	opts_need(o, 0, 0, NULL);
	is_under_vigil = job_notice_wants_problems();
	examine_all_parts(views, false);
	/* A script may act on the result, so it gets all problems. */
	for (size_t i = 0; is_bare && parts[i].name != NULL; i++)
		problems_omit_known(&views[i].report.problems,
		                    parts[i].assess == assess_vigil ? "receiver" : NULL);
	for (size_t i = 0; i < PARTS_MAX; i++)
		if (views[i].part != NULL && views[i].report.problems.count > 0) {
			print_part_problems(&views[i], json);
			status = TOOL_NO;
		}
	if (is_under_vigil)
		send_problems_to_vigil(views, is_bare);
	free_part_views(views);
	return status;
}

static void print_part_status_json(const struct part_view *l)
{
	struct buf b = {0};

	buf_add_char(&b, '{');
	json_add_str(&b, "part", l->part->name);
	json_add_str(&b, "store", l->store.data);
	json_add_span(&b, "state", buf_span(&l->report.state));
	json_out_key(&b, "well");
	buf_add_str(&b, l->report.problems.count == 0 ? "true}" : "false}");
	out_line(&b, '\n');
	buf_done(&b);
}

int shoal_status(struct opts *o)
{
	static const char *const heads[] = {" ", "PART", "STATE", "STORE"};
	struct part_view views[PARTS_MAX] = {0};
	struct table t = {.columns = 4};
	bool json = false;
	size_t used = 0;

	while (opts_next(o) != -1)
		json = true;
	opts_need(o, 0, 0, NULL);
	examine_all_parts(views, true);
	for (size_t i = 0; i < PARTS_MAX; i++) {
		const struct part_view *l = &views[i];

		if (l->part == NULL)
			continue;
		if (used++ == 0 && !json)
			for (size_t k = 0; k < t.columns; k++)
				table_add_str(&t, heads[k]);
		if (json) {
			print_part_status_json(l);
			continue;
		}
		table_add_str(&t, l->report.problems.count > 0 ? "!" : " ");
		table_add_str(&t, l->part->name);
		table_add(&t, l->report.state.data, l->report.state.len);
		table_add_str(&t, l->store.data);
	}
	if (!json && used > 0)
		table_print(&t);
	if (used == 0)
		tool_warn("no tool is in use on this host yet: no variable names a store, and "
		          "there is no default one");
	free_part_views(views);
	return TOOL_OK;
}
