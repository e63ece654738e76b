/*
 * doctor: the verbs doctor and status.  They query all parts of this host in parallel, and report
 * the results in a uniform format.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/url/url.h"
#include "host/store.h"
#include "os/limit.h"
#include "os/mount/disk_space.h"
#include "os/wait.h"
#include "overview.h"
#include "shoal.h"
#include "store_identity.h"
#include "tool/control_chars.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/report/json_row.h"
#include "tool/report/table.h"
#include "tool/wrap/job_notice.h"
#include "vigil/run/problem_list.h"
#include "vigil/watched_disks.h"

static bool is_under_vigil; /* doctor runs under `vigil run`. */

/* This also limits the stores of other users, which must not delay the report for long. */
#define SERVER_TIMEOUT_MS 30000
/* Longer, because a local store may be large and is read completely. */
#define DIR_TIMEOUT_MS    240000
#define FREE_MIN_PERCENT  5

const struct opt doctor_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each problem"},
    {OPT_ALL_USERS, "all-users", NULL, NULL, "as root, also examine the stores of other users"},
    {OPT_MAX_LAG, "max-lag", "N", NULL, "how many events a consumer can be behind (1000)"},
    {OPT_MAX_AGE, "max-age", "DURATION", NULL, "how long an event can wait for a consumer (36h)"},
    {0},
};

const struct opt status_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each row"},
    {0},
};

static bool is_nearly_full(uint64_t free, uint64_t used)
{
	return used > 0 && (double)free * 100 < FREE_MIN_PERCENT * ((double)free + (double)used);
}

/* The file systems that have been checked, so that each is reported only once. */
struct disks {
	unsigned long *seen; /* Has room for an entry for each view. */
	size_t count;
};

static bool is_on_disk(const char *path, const struct disk_space *disk)
{
	struct disk_space other;
	struct err ignored;

	return path != NULL && disk_space_read(path, &other, &ignored) == 0 && other.id == disk->id;
}

/*
 * Returns true if `vigil check` watches this disk.  By default it reports a disk that is 90% full,
 * which is earlier than doctor would.
 */
static bool is_watched_by_vigil(const struct disk_space *disk)
{
	bool is_watched = false;

	for (size_t i = 0; i < WATCHED_DISKS; i++)
		is_watched |= is_on_disk(watched_disks[i], disk);
	for (const struct host_part *p = parts; p->name != NULL; p++)
		if (p->assess == assess_vigil)
			is_watched |= is_on_disk(part_store_dir(p), disk);
	return is_watched && !disk->is_read_only;
}

static struct buf *add_disk_problem(struct part_view *l, const char *kind, bool is_watched)
{
	struct problem *p = problems_add(&l->report.problems, kind, span_str(""), "");

	p->is_known_to_vigil = is_watched;
	buf_printf(&p->text, "the disk of '%s'", keep_printable(span_str(l->store)));
	return &p->text;
}

static void check_part_disk(struct part_view *l, struct disks *all)
{
	struct disk_space disk;
	struct err ignored;

	if (disk_space_read(l->store, &disk, &ignored) < 0)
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
	static const char *const as_service[] = {"STATE_DIRECTORY=/nonexistent", NULL};
	const bool is_slow = url_is_redis(l->store) || strncasecmp(l->store, "s3://", 5) == 0;
	const size_t commands = !needs_state && l->part->state_scans_keys && is_slow ? 1 : 2;

	for (size_t k = 0; k < commands && l->part->commands[k][0] != NULL; k++) {
		size_t count = 0;

		if (k == 1 && l->part->lists_for_overview && !is_under_vigil)
			break;
		for (; l->part->commands[k][count] != NULL; count++)
			l->q[k].argv[count] = l->part->commands[k][count];
		/* dlock would otherwise repeat the owner's failing services for each store. */
		l->q[k].env =
		    l->is_additional && l->part->assess == assess_dlock ? as_service : l->part->env;
		if (l->part->is_server || l->owner != NULL) {
			l->q[k].argv[count++] = "--store";
			l->q[k].argv[count++] = l->store;
		}
		if (l->part->is_server)
			l->q[k].as = account_of_file_owner(l->store);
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
	return l->part->is_events && url_is_postgresql(l->store) &&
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

	l->store = assess_postgresql(&l->report);
	if (l->store != NULL)
		l->part = &part;
	check_report_memory(&l->report);
}

static struct part_views find_part_views(bool all_users)
{
	struct part_views views = {tool_alloc(PARTS_MAX, sizeof(*views.at)), PARTS_MAX};

	for (size_t i = 0; parts[i].name != NULL; i++)
		if ((views.at[i].store = part_find_store(&parts[i], &views.at[i].is_dir)) != NULL)
			views.at[i].part = &parts[i];
		else if (parts[i].is_events && location_env(parts[i].variable) != NULL)
			views.at[i].missing = &parts[i];
	if (all_users && getenv("STATE_DIRECTORY") == NULL) {
		(void)limit_raise_files(); /* Each running tool takes several descriptors. */
		part_views_add_others(&views);
	}
	return views;
}

struct part_views examine_all_parts(bool needs_state, bool all_users)
{
	const struct part_views views = find_part_views(all_users);
	const int64_t deadline = wait_deadline_ms(SERVER_TIMEOUT_MS);
	const int64_t dir_deadline = wait_deadline_ms(DIR_TIMEOUT_MS);
	struct disks disks = {.seen = tool_alloc(views.count, sizeof(*disks.seen))};

	progress_begin("examining the stores", "", 0);
	for (struct part_view *l = views.at; l < views.at + views.count; l++)
		if (l->part != NULL)
			start_part_commands(l, needs_state);
	examine_postgresql(&views.at[PARTS_MAX - 1]);
	for (struct part_view *l = views.at; l < views.at + views.count; l++) {
		if (l->part == NULL || l->part->assess == NULL)
			continue;
		for (size_t k = 0; k < 2 && l->q[k].argv[0] != NULL; k++)
			tool_call_wait(&l->q[k],
			               l->is_dir && l->owner == NULL ? dir_deadline : deadline);
		if (is_missing_schema(l)) {
			l->missing = l->part->is_events ? l->part : NULL;
			l->part = NULL;
			continue;
		}
		l->part->assess(&l->report, l->q);
		/* The part postgresql reports these problems of the server for all its stores. */
		if (l->part->assess == assess_dlock && url_is_postgresql(l->store)) {
			problems_remove(&l->report.problems, "standby");
			problems_remove(&l->report.problems, "fsync");
		}
		if (l->is_dir)
			check_part_disk(l, &disks);
		check_report_memory(&l->report);
	}
	progress_clear();
	free(disks.seen);
	return views;
}

void free_part_views(struct part_views views)
{
	for (struct part_view *l = views.at; l < views.at + views.count; l++) {
		tool_call_done(&l->q[0]);
		tool_call_done(&l->q[1]);
		buf_done(&l->report.state);
		problems_done(&l->report.problems);
	}
	free(views.at);
}

/* The owner is part of the name, because vigil resolves the problems of each name separately. */
static const char *part_view_name(const struct part_view *l)
{
	const struct host_part *p = l->part != NULL ? l->part : l->missing;

	assert(p != NULL);
	if (l->is_additional)
		return format_permanent("%s@%s+%08x", p->name, l->owner,
		                        crc32c(0, l->store, strlen(l->store) + 1));
	return l->owner != NULL ? format_permanent("%s@%s", p->name, l->owner) : p->name;
}

const char *part_problem_id(const struct part_view *l, const struct problem *p)
{
	const char *id = format_permanent("%s/%s", part_view_name(l), p->id);

	if (strlen(id) <= PROBLEM_ID_MAX)
		return id;
	/* A long user name can exceed the limit, and the checksum keeps the shortened id unique. */
	return format_permanent("%.*s~%08x", PROBLEM_ID_MAX - 9, id, crc32c(0, id, strlen(id)));
}

/* A suggested command follows a colon or a quote. */
static bool is_start_of_command(const struct part_view *l, const char *at)
{
	return (at[-1] == '\'' || (at[-2] == ':' && at[-1] == ' ')) &&
	       (span_has_prefix(span_str(at), span_str("shoal doctor")) ||
	        (span_has_prefix(span_str(at), span_str(l->part->name)) &&
	         at[strlen(l->part->name)] == ' '));
}

/* Unlike sudo, runuser is installed on every system. */
static void put_command_prefix(struct buf *b, const struct part_view *l)
{
	if (l->q[0].as != NULL) {
		buf_add_str(b, "runuser -u");
		(void)opts_put_word(b, l->owner);
		buf_add_str(b, " -- ");
	}
	if (l->is_additional) {
		buf_add_str(b, "env");
		(void)opts_put_word(b, format_permanent("%s=%s", l->part->variable, l->store));
		buf_add_char(b, ' ');
	}
}

/* The commands for the store of another user are completed, so that root can paste them. */
static const char *part_problem_text(const struct part_view *l, const struct problem *p)
{
	const char *text = format_permanent("  %.*s", (int)p->text.len, p->text.data) + 2;
	struct buf b = {0};

	buf_add_str(&b, l->part->name);
	if (l->owner != NULL)
		buf_printf(&b, "@%s", l->owner);
	if (l->is_additional)
		buf_printf(&b, " in %s", keep_printable(span_str(l->store)));
	buf_add_str(&b, ": ");
	for (const char *at = text; *at != '\0'; at++) {
		if (l->owner != NULL && is_start_of_command(l, at))
			put_command_prefix(&b, l);
		buf_add_char(&b, *at);
	}
	return keep_text(&b);
}

static void print_part_problem_json(const struct part_view *l, const struct problem *p)
{
	struct buf row = {0};

	json_row_str(&row, "id", part_problem_id(l, p));
	json_row_str(&row, "part", l->part->name);
	if (l->owner != NULL)
		json_row_str(&row, "owner", l->owner);
	json_row_text(&row, "text", buf_span(&p->text));
	if (p->is_partial)
		json_row_bool(&row, "partial", true);
	json_row_print(&row);
}

/*
 * Prints the problems of a part.  Text output has a line for each symptom, and JSON output has one
 * merged object for each problem id.
 */
static void print_part_problems(struct part_view *l, bool json)
{
	struct problems *list = &l->report.problems;

	if (json)
		problems_merge(list);
	for (size_t i = 0; i < list->count; i++)
		if (json) {
			print_part_problem_json(l, &list->items[i]);
		} else {
			const char *line =
			    format_permanent("%s\n", part_problem_text(l, &list->items[i]));

			tool_show(line, strlen(line));
		}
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

	if (strcmp(p->id, "unavailable") != 0)
		return false;
	if (url_is_postgresql(l->store)) {
		server = find_part_with_problem(views, "postgresql/unavailable");
		return server != NULL && server != l;
	}
	server = find_part_with_problem(views, "raftd/no-leader");
	return server != NULL && has_problem_id(l, p, "dlock/unavailable") &&
	       strcmp(store_identity_label(server), store_identity_label(l)) == 0;
}

/* Makes vigil keep earlier problems of a part open without a new alert; see problem_list.h. */
static void send_marker(const struct part_view *l, bool is_partial)
{
	job_notice_problem(format_permanent("%s/", part_view_name(l)), "", span_str(""), "",
	                   is_partial);
}

/*
 * Limits the problems of another user's store to an equal share of the `room` that is left in
 * vigil's list.  The share can shrink between runs, so the summary is marked as partial.  Otherwise
 * vigil would resolve the problems that no longer fit.
 */
static void limit_users_problems(struct part_view *l, const struct part_view *end, long room)
{
	struct problems *list = &l->report.problems;
	long stores = 1, named_max;

	for (const struct part_view *later = l + 1; later < end; later++)
		stores += later->report.problems.count > 0 || later->missing != NULL;
	/* Two entries are reserved for the summary and for a problem of the store itself. */
	named_max = room / stores - 2;
	if (named_max >= NAMED_PROBLEMS_MAX || list->count <= 1) {
		problems_limit(list, NAMED_PROBLEMS_MAX);
		return;
	}
	problems_limit(list, named_max > 0 ? (size_t)named_max : 0);
	if (strcmp(list->items[list->count - 1].id, "more") == 0)
		list->items[list->count - 1].is_partial = true;
}

/*
 * Passes the problems of all parts to `vigil run`.  Six of the caller's parts have named problems,
 * and each part has only a few unnamed problems.  Limiting each part separately therefore keeps
 * their total below PROBLEMS_MAX, so that no part can crowd out another.  Other users share the
 * rest of the list.
 */
static void send_problems_to_vigil(struct part_views views, bool is_bare, bool all_users)
{
	long room = PROBLEMS_MAX - 1 - all_users; /* vigil reserves the last entry. */

	if (all_users)
		job_notice_problem(PROBLEM_ALL_USERS, "", span_str(""), "", false);
	for (struct part_view *l = views.at; l < views.at + views.count; l++) {
		struct problems *list = &l->report.problems;
		const size_t printed = list->count;

		/*
		 * A missing store may not have been created yet, which is not a problem.  But it
		 * may also be on an unmounted disk, so a stuck saga in it must stay reported.
		 */
		if (l->missing != NULL)
			send_marker(l, false);
		problems_omit_known(list, NULL);
		if (is_bare && list->count < printed) {
			job_notice_problem(PROBLEM_REPORTED, "", span_str(""), "", false);
			room--;
		}
		if (l->owner != NULL)
			limit_users_problems(l, views.at + views.count, room);
		else
			problems_limit(list, NAMED_PROBLEMS_MAX);
		room -= (long)list->count + (l->missing != NULL);
		for (size_t k = 0; k < list->count; k++) {
			const struct problem *p = &list->items[k];

			if (is_caused_by_outage(views.at, l, p))
				send_marker(l, true);
			else
				job_notice_problem(part_problem_id(l, p), store_identity_scope(l),
				                   span_str(p->node), part_problem_text(l, p),
				                   p->is_partial);
		}
	}
	job_notice_problems_done();
	overview_send(views.at, views.count);
}

int shoal_doctor(struct opts *o)
{
	struct part_views views;
	const bool is_bare = job_notice_wants_problems() && tool_env(JOB_DOCTOR_VARIABLE) != NULL;
	bool json = false, all_users = false;
	int status = TOOL_OK;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON) {
			json = true;
		} else if (id == OPT_ALL_USERS) {
			all_users = true;
		} else if (id == OPT_MAX_AGE) {
			max_age_ns = opts_duration_ns(o);
		} else {
			max_lag = opts_u64(o, 0, UINT64_MAX);
			has_max_lag = true;
		}
	opts_need(o, 0, 0, NULL);
	is_under_vigil = job_notice_wants_problems();
	views = examine_all_parts(false, all_users);
	/* A script may act on the result, so it gets all problems. */
	for (size_t i = 0; is_bare && i < views.count; i++)
		problems_omit_known(&views.at[i].report.problems,
		                    i < PARTS_MAX && parts[i].assess == assess_vigil ? "receiver"
		                                                                     : NULL);
	for (size_t i = 0; i < views.count; i++)
		if (views.at[i].part != NULL && views.at[i].report.problems.count > 0) {
			print_part_problems(&views.at[i], json);
			status = TOOL_NO;
		}
	if (is_under_vigil)
		send_problems_to_vigil(views, is_bare, all_users);
	free_part_views(views);
	return status;
}

static void print_part_status_json(const struct part_view *l)
{
	struct buf row = {0};

	json_row_str(&row, "part", l->part->name);
	json_row_str(&row, "store", l->store);
	json_row_text(&row, "state", buf_span(&l->report.state));
	json_row_bool(&row, "well", l->report.problems.count == 0);
	json_row_print(&row);
}

int shoal_status(struct opts *o)
{
	static const char *const heads[] = {" ", "PART", "STATE", "STORE"};
	struct part_views views;
	struct table t = {.columns = 4};
	bool json = false;
	size_t used = 0;

	while (opts_next(o) != -1)
		json = true;
	opts_need(o, 0, 0, NULL);
	views = examine_all_parts(true, false);
	for (size_t i = 0; i < views.count; i++) {
		const struct part_view *l = &views.at[i];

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
		table_add_str(&t, l->store);
	}
	if (!json && used > 0)
		table_print(&t);
	if (used == 0)
		tool_warn("no tool is in use on this host yet: no variable names a store, and "
		          "there is no default one");
	free_part_views(views);
	return TOOL_OK;
}
