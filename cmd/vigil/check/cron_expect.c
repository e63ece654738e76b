/*
 * cron_expect: registers the jobs that crontabs contain, so that even a job that never starts
 * becomes late.
 *
 * Only a line that always starts its job is used.  A job that is not expected goes unwatched only
 * until its first run, but a job that is wrongly expected causes an alert that never ends.
 * vigil-crontab(1) describes the rules and the limits.
 */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/id.h"
#include "base/text.h"
#include "check/collect.h"
#include "cron/cron_sources.h"
#include "cron/cron_store.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"
#include "schedule_zone.h"
#include "vigil.h"
#include "vigil/cron/crontab.h"
#include "vigil/cron/job_names.h"
#include "vigil/notify/describe.h"

#define MINUTE_NS (60 * CLOCK_NS_PER_SEC)

/* Limits that apply when root reads the crontab of another user. */
#define CRON_USER_TABLE_MAX    (256u << 10) /* Size in bytes.  A larger crontab is ignored. */
/* Total size of the commands that mention vigil, in bytes. */
#define CRON_USER_COMMANDS_MAX (64u << 10)
#define CRON_USER_JOBS_MAX     200

/* A crontab line that calls vigil run. */
struct job_line {
	char user[RECORD_USER_MAX + 1];
	char name[RECORD_NAME_MAX + 1];
	struct schedule when;                  /* The line's cron schedule. */
	char when_text[SCHEDULE_TEXT_MAX + 1]; /* The cron schedule written as an EVERY argument. */
	/* The EVERY argument of vigil run, or "" if it is missing or invalid. */
	char every[SCHEDULE_TEXT_MAX + 1];
	int64_t grace_ns; /* The grace period, or -1 for the default. */
	uint32_t fails;
	bool is_conditional, is_delayed, lacks_every;
	int64_t changed_ns;                   /* When the line's crontab was last changed. */
	char command[RECORD_COMMAND_MAX + 1]; /* "PROGRAM (CRONTAB:LINE)", or "". */
};

struct crontab_sync {
	struct table_reader reader;
	struct call_finder finder;
	struct job_store *store;
	int64_t now_ns;
	/* The store's path, as given and with links resolved. */
	char path[PATH_MAX], real_path[PATH_MAX];
	bool is_host_store;
	bool keeps_unscheduled; /* True if lines without a start time, such as @reboot, count. */
	struct buf lines;       /* An array of struct job_line. */
	size_t lines_left;      /* How many more lines the current crontab may add. */
	/* True if a crontab could not be read this time.  No job is then forgotten. */
	bool is_incomplete;
	int added;
};

/*
 * ---- The crontab of a user other than root, which only crontab -l can read
 *
 * The first line of the cached copy holds the modification time of the spool directory.  crontab(1)
 * renames each new crontab into that directory, and cron checks the same time to decide when to
 * reload.
 */

#define COPY_NAME "crontab.copy"
#define COPY_MARK "# copied by vigil check at version "
#define STAMP_MAX 80

static bool read_cached_crontab(int store, const char *stamp, struct buf *text)
{
	struct err ignored;

	return untrusted_read(store, COPY_NAME, CRONTAB_SIZE_MAX + STAMP_MAX, text, &ignored) ==
	           0 &&
	       span_has_prefix(buf_span(text), span_str(stamp));
}

static int refresh_cached_crontab(int store, const char *stamp, struct buf *text, struct err *e)
{
	/* A file without our first line belongs to the user and must not be overwritten. */
	const bool may_replace =
	    text->len == 0 || span_has_prefix(buf_span(text), span_str(COPY_MARK));
	struct err ignored;

	buf_clear(text);
	buf_add_str(text, stamp);
	if (sources_read_own_crontab(text, e) < 0 && e->code != ENOENT)
		return -1;
	if (buf_ok(text, e) < 0)
		return -1;
	/*
	 * Use mode 0600, because the crontab may contain passwords.  If the write fails, the next
	 * check runs crontab -l again.
	 */
	if (may_replace)
		(void)file_replace(&io_os, store, COPY_NAME, text->data, text->len, 0600, &ignored);
	return 0;
}

/*
 * Passes the user's crontab to r->on_table, or the error to r->on_error.  A cached copy in the
 * directory `store` is used as long as cron's spool directory has not changed.
 */
static void cron_own_read(struct table_reader *r, int store)
{
	struct cron_table t = {0};
	char stamp[STAMP_MAX];
	struct stat st;
	struct err e;

	if (stat(CRON_SPOOL, &st) < 0)
		return;
	snprintf(stamp, sizeof(stamp), COPY_MARK "%jd.%09ld\n", (intmax_t)st.st_mtim.tv_sec,
	         st.st_mtim.tv_nsec);
	t.changed_ns = st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + st.st_mtim.tv_nsec;
	if (!read_cached_crontab(store, stamp, &t.text) &&
	    refresh_cached_crontab(store, stamp, &t.text, &e) < 0) {
		r->on_error(r, "crontab", &e);
		cron_table_done(&t);
		return;
	}
	t.user = strdup_or_die(sources_own_user());
	r->on_table(r, &t);
}

/* ---- Reading the crontab lines */

static bool is_our_store(const struct crontab_sync *x, const struct resolved_call *p)
{
	struct stat ours, theirs;

	if (p->kind == CRON_STORE_UNKNOWN || (geteuid() != 0 && p->user->uid != geteuid()))
		return false;
	if (p->kind == CRON_STORE_DEFAULT && geteuid() == 0)
		return x->is_host_store && p->user->checker == CHECKER_ROOT;
	if (strcmp(p->store, x->path) == 0 || strcmp(p->store, x->real_path) == 0)
		return true;
	/*
	 * Only stat() our own user's paths.  Another user's path could lead to a file system that
	 * hangs.
	 */
	return p->user->uid == geteuid() && stat(p->store, &theirs) == 0 &&
	       fstat(x->store->dir, &ours) == 0 && ours.st_dev == theirs.st_dev &&
	       ours.st_ino == theirs.st_ino;
}

/*
 * Copies a job name, replacing invalid characters.  vigil run rejects an invalid name, so such a
 * job never starts, and its alert uses this similar name.
 */
static void copy_sanitized_job_name(char ret[RECORD_NAME_MAX + 1], struct span name)
{
	struct err ignored;
	size_t len = 0;

	for (size_t i = 0; i < name.len && len < RECORD_NAME_MAX; i++) {
		const char pair[] = {'a', name.p[i]};

		ret[len] = name.p[i];
		if (record_check_name("job", (struct span){pair, 2}, 2, &ignored) < 0)
			ret[len] = '-';
		len += len > 0 || (*ret != '-' && *ret != '.');
	}
	ret[len] = '\0';
	if (len == 0)
		memcpy(ret, "unnamed", sizeof("unnamed"));
}

static bool copy_schedule_text(char ret[SCHEDULE_TEXT_MAX + 1], struct span text)
{
	*ret = '\0';
	if (text.p == NULL || text.len == 0 || text.len > SCHEDULE_TEXT_MAX)
		return false;
	memcpy(ret, text.p, text.len);
	ret[text.len] = '\0';
	return true;
}

static void parse_grace_and_fails(struct job_line *l, const struct cron_call *call)
{
	char text[SCHEDULE_TEXT_MAX + 1];
	struct err ignored;
	uint64_t n;

	l->grace_ns = -1;
	l->fails = 1;
	if (copy_schedule_text(text, call->grace) && text_duration_ns(text, &n, &ignored) == 0 &&
	    n <= (uint64_t)SCHEDULE_PERIOD_MAX_NS)
		l->grace_ns = (int64_t)n;
	if (copy_schedule_text(text, call->fails) &&
	    text_u64(text, 1, RECORD_FAILS_MAX, &n, &ignored) == 0)
		l->fails = (uint32_t)n;
}

/*
 * Fills in the schedules of a line.  Returns false if the line has no time at which it should
 * start.
 */
static bool parse_line_schedules(struct job_line *l, const struct resolved_call *p)
{
	struct schedule every = {0};
	struct err e;

	if (copy_schedule_text(l->every, p->call->every) && schedule_read(l->every, &every, &e) < 0)
		*l->every = '\0';
	if (schedule_read_cron(p->line->when, &l->when, l->when_text, &e) == 0)
		return l->when.kind == SCHEDULE_FIELDS;
	/* An impossible date such as February 31 is the usual way to disable a line. */
	if (e.code == SCHEDULE_NO_DATE || p->call->every.len == 0)
		return false;
	/*
	 * cron rejects this schedule or never reaches it, so use EVERY to decide when the job is
	 * due.
	 */
	if (*l->every == '\0')
		(void)schedule_read("24h", &every, &e);
	l->when = every;
	(void)copy_schedule_text(l->when_text, span_str(*l->every != '\0' ? l->every : "24h"));
	return every.kind != SCHEDULE_REBOOT;
}

/* Arguments are left out, because any argument may be a password. */
static void describe_job_line(struct job_line *l, const struct resolved_call *p)
{
	/* The copy of the user's own crontab has no path, and begins with an additional line. */
	const bool is_copy = p->table->where == NULL;
	char program[JOB_NAMES_LEN_MAX + 1];

	if (p->call->has_no_output || p->call->command.len == 0)
		return;
	job_names_find_program(p->call->command, program);
	snprintf(l->command, sizeof(l->command), "%s (%s:%zu)", *program != '\0' ? program : "?",
	         is_copy ? "crontab" : p->table->where, p->line->number - is_copy);
}

static void collect_job_line(struct call_finder *f, const struct resolved_call *p)
{
	struct crontab_sync *x = container_of(f, struct crontab_sync, finder);
	struct job_line l = {.is_conditional = p->call->is_conditional,
	                     .is_delayed = p->call->is_delayed,
	                     .lacks_every = p->call->every.p != NULL && p->call->every.len == 0,
	                     .changed_ns = p->table->changed_ns};
	struct err ignored;

	if (p->call->verb != CRON_RUN || p->call->name.p == NULL || x->lines_left == 0 ||
	    (!p->user->exists && p->table->user != NULL) || !is_our_store(x, p))
		return;
	x->lines_left--;
	/*
	 * The runs of a user whose name is not valid in records are stored under the numeric uid.
	 */
	if (record_check_name("user", span_str(p->user->name), RECORD_USER_MAX, &ignored) == 0)
		memcpy(l.user, p->user->name, sizeof(l.user));
	else
		(void)text_put_u64(l.user, p->user->uid);
	copy_sanitized_job_name(l.name, p->call->name);
	parse_grace_and_fails(&l, p->call);
	describe_job_line(&l, p);
	if (x->keeps_unscheduled || parse_line_schedules(&l, p))
		buf_add(&x->lines, &l, sizeof(l));
}

static void scan_table_for_jobs(struct table_reader *r, struct cron_table *t)
{
	struct crontab_sync *x = container_of(r, struct crontab_sync, reader);
	const bool is_limited = geteuid() == 0 && t->user != NULL && strcmp(t->user, "root") != 0;

	x->lines_left = is_limited ? CRON_USER_JOBS_MAX : JOBS_USER_MAX;
	x->finder.bytes_max = is_limited ? CRON_USER_COMMANDS_MAX : 0;
	if (t->ignored == NULL)
		cron_store_resolve_calls(&x->finder, t);
	cron_table_done(t);
}

/*
 * Marks the scan as incomplete after a temporary error.  A permanent error is ignored, because it
 * would prevent removed jobs in all other crontabs from ever being forgotten.
 */
static void mark_scan_incomplete(struct table_reader *r, const char *where, const struct err *e)
{
	(void)where;
	container_of(r, struct crontab_sync, reader)->is_incomplete |=
	    e->code == EIO || e->code == ENOMEM || e->code == EMFILE || e->code == ENFILE ||
	    e->code == EAGAIN || e->code == ETIMEDOUT;
}

static int compare_job_lines(const void *a, const void *b)
{
	const struct job_line *x = a, *y = b;
	const int order = strcmp(x->user, y->user);

	return order != 0 ? order : strcmp(x->name, y->name);
}

static void read_all_job_lines(struct crontab_sync *x, const char *store_path)
{
	char host_store[PATH_MAX];
	char real[PATH_MAX];

	x->reader = (struct table_reader){"", CRON_USER_TABLE_MAX, scan_table_for_jobs,
	                                  mark_scan_incomplete};
	x->finder = (struct call_finder){.root = "", .on_call = collect_job_line};
	if (realpath(store_path, x->real_path) == NULL)
		*x->real_path = '\0';
	if (*store_path != '/' ||
	    !cron_store_normalize_path(span_str("/"), span_str(store_path), x->path))
		memcpy(x->path, x->real_path, sizeof(x->path));
	cron_store_host_path(host_store);
	x->is_host_store = strcmp(x->path, host_store) == 0 ||
	                   (realpath(host_store, real) != NULL && strcmp(real, x->real_path) == 0);
	sources_read_system_tables(&x->reader);
	if (geteuid() == 0)
		sources_read_dir(&x->reader, CRON_SPOOL, true);
	else
		cron_own_read(&x->reader, x->store->dir);
	if (x->lines.len > 0)
		qsort(x->lines.data, x->lines.len / sizeof(struct job_line),
		      sizeof(struct job_line), compare_job_lines);
}

void cron_add_line_to_run(struct collector *c, struct run_record *r)
{
	const struct job_line *lines, *found = NULL;

	if (!c->has_cron_lines) {
		struct crontab_sync x = {.store = c->store, .keeps_unscheduled = true};

		read_all_job_lines(&x, c->path);
		c->cron_lines = x.lines;
		c->has_cron_lines = true;
	}
	lines = (const void *)c->cron_lines.data;
	for (size_t i = 0; i < c->cron_lines.len / sizeof(*lines); i++) {
		if (!span_is(r->job, span_str(lines[i].name)) ||
		    !span_is(r->user, span_str(lines[i].user)))
			continue;
		if (found != NULL)
			return;
		found = &lines[i];
	}
	if (found != NULL)
		r->command = span_str(found->command);
}

/* ---- Updating the job table */

/* Adds a record to the commit.  If the commit is full, the record is left for the next check. */
static int add_crontab_record(struct crontab_sync *x, struct run_record r, struct err *e)
{
	char id[ID_UUID_LEN];

	if (job_store_batch_is_full(x->store))
		return 0;
	if (rand_uuid7(id, x->now_ns, e) < 0)
		return -1;
	r.host = span_str(own_host_name());
	r.id = (struct span){id, sizeof(id)};
	r.at_ns = x->now_ns;
	r.is_from_crontab = true;
	if (job_store_add(x->store, &r, e) < 0)
		return e->code == EINVAL ? 0 : -1;
	x->added++;
	return 0;
}

/*
 * Returns the grace period of a line.  The default is computed as of just before the due time, so
 * that later checks get the same value.
 */
static int64_t job_line_grace_ns(const struct job_line *l, const char *every, int64_t due_ns)
{
	struct schedule s = l->when;
	struct err ignored;

	if (l->grace_ns >= 0)
		return l->grace_ns;
	if (*every != '\0' && strcmp(every, "@reboot") != 0)
		(void)schedule_read(every, &s, &ignored);
	return schedule_grace_ns(&s, due_ns - 1, schedule_zone(&s));
}

static int add_scheduled_record(struct crontab_sync *x, const struct job_line *l, const char *every,
                                int64_t due_ns, struct err *e)
{
	const struct run_record r = {.kind = RECORD_SCHEDULED,
	                             .user = span_str(l->user),
	                             .job = span_str(l->name),
	                             .command = span_str(l->command),
	                             .every = span_str(every),
	                             .due_ns = due_ns,
	                             .grace_ns = job_line_grace_ns(l, l->every, due_ns),
	                             .fails = l->fails};

	return add_crontab_record(x, r, e);
}

/*
 * Returns the first due time of a line.  A line that first runs another command, such as sleep, is
 * not due until its following start.
 */
static int64_t first_due_ns(const struct job_line *l, int64_t after_ns)
{
	schedule_east *const east = schedule_zone(&l->when);
	const int64_t due_ns = schedule_due_ns(&l->when, after_ns, east);

	return l->is_delayed ? schedule_next_ns(&l->when, due_ns, east) : due_ns;
}

static bool job_matches_line(const struct job_entry *job, const struct job_line *l)
{
	if (strcmp(job->every, l->when_text) != 0 || job->fails != l->fails)
		return false;
	/*
	 * Computing the default grace period is slow, and it cannot have changed unless the crontab
	 * has.
	 */
	if (l->grace_ns < 0 && l->changed_ns < job->scheduled_ns - MINUTE_NS)
		return true;
	return job->grace_ns / CLOCK_NS_PER_MS ==
	       job_line_grace_ns(l, l->every, job->due_ns) / CLOCK_NS_PER_MS;
}

/*
 * Schedules a job that has never run, using whichever of its lines starts first.  `job` is NULL if
 * the job is not in the table yet.
 */
static int expect_first_run(struct crontab_sync *x, const struct job_entry *job,
                            const struct job_line *lines, size_t count, struct err *e)
{
	const struct job_line *first = NULL;
	int64_t first_ns = SCHEDULE_NEVER;

	for (size_t i = 0; job != NULL && i < count; i++)
		if (!lines[i].is_conditional && job_matches_line(job, &lines[i]))
			return 0;
	for (size_t i = 0; i < count; i++) {
		const int64_t due_ns = first_due_ns(&lines[i], x->now_ns);

		if (!lines[i].is_conditional && due_ns < first_ns) {
			first = &lines[i];
			first_ns = due_ns;
		}
	}
	return first != NULL ? add_scheduled_record(x, first, first->when_text, first_ns, e) : 0;
}

static bool has_shorter_period(const struct job_line *l, const struct job_entry *job)
{
	return !l->is_conditional && *l->every != '\0' && strcmp(l->every, job->every) != 0 &&
	       job_longest_gap_ns(span_str(l->every)) < job_longest_gap_ns(span_str(job->every));
}

/*
 * Moves the due time of a job that has already run, if its crontab was changed before that time and
 * either no line starts the job by then any more, or its only line now has a shorter period.  The
 * new due time is computed from the time of the change, not from the current time, so a job that
 * then fails to start still causes an alert.
 */
static int reschedule_after_edit(struct crontab_sync *x, const struct job_entry *job,
                                 const struct job_line *lines, size_t count, struct err *e)
{
	const struct job_line *first = lines;
	int64_t first_ns = SCHEDULE_NEVER;
	int64_t changed_ns = 0;

	for (size_t i = 0; i < count; i++)
		if (lines[i].changed_ns > changed_ns && lines[i].changed_ns <= x->now_ns)
			changed_ns = lines[i].changed_ns;
	if (changed_ns <= job->begin_ns || changed_ns >= job->due_ns || job->running_count > 0)
		return 0;
	/*
	 * Look from at least a minute before the due time.  A due time that was computed from a
	 * duration is a few seconds after cron's start time.
	 */
	if (changed_ns > job->due_ns - MINUTE_NS)
		changed_ns = job->due_ns - MINUTE_NS;
	for (size_t i = 0; i < count; i++) {
		const int64_t next_ns =
		    schedule_next_ns(&lines[i].when, changed_ns, clock_utc_offset_s);

		if ((next_ns <= job->due_ns && !(count == 1 && has_shorter_period(lines, job))) ||
		    lines[i].when.kind != SCHEDULE_FIELDS)
			return 0;
		if (next_ns < first_ns) {
			first = &lines[i];
			first_ns = next_ns;
		}
	}
	if (first_ns == SCHEDULE_NEVER)
		return 0;
	return add_scheduled_record(x, first,
	                            *first->every != '\0' ? first->every : first->when_text,
	                            first_due_ns(first, first_ns - MINUTE_NS), e);
}

static int add_line_record(struct crontab_sync *x, const struct job_entry *job,
                           enum line_presence line, const char *command, struct err *e)
{
	struct run_record r = job_make_schedule_record(job, x->now_ns);

	r.line = line;
	r.command = span_str(command);
	return add_crontab_record(x, r, e);
}

/* A job that has run has a schedule if one of its lines has EVERY, whatever its runs have given. */
static int sync_started_job(struct crontab_sync *x, const struct job_entry *job,
                            const struct job_line *lines, size_t count, struct err *e)
{
	const bool has_schedule = job->every[0] != '\0' && strcmp(job->every, "@reboot") != 0;
	bool lacks_every = !x->is_incomplete;

	if (job->line != LINE_PRESENT && add_line_record(x, job, LINE_PRESENT, "", e) < 0)
		return -1;
	for (const struct job_line *l = lines; l < lines + count; l++) {
		lacks_every &= l->lacks_every;
		if (!has_schedule && !l->is_conditional && *l->every != '\0' &&
		    strcmp(l->every, "@reboot") != 0)
			return add_scheduled_record(x, l, l->every, first_due_ns(l, x->now_ns), e);
	}
	if (has_schedule && lacks_every)
		return add_crontab_record(x, job_make_record(job, RECORD_SCHEDULED, x->now_ns), e);
	return reschedule_after_edit(x, job, lines, count, e);
}

/* Records that a line has moved or changed, because a late job has no run that would show it. */
static int sync_job_command(struct crontab_sync *x, const struct job_entry *job,
                            const struct job_line *l, struct err *e)
{
	struct buf known = {0};
	bool is_current;

	if (*l->command == '\0' || l->changed_ns < job->begin_ns)
		return 0;
	describe_job_command(&known, x->store, job);
	is_current = span_is(buf_span(&known), span_str(l->command));
	buf_done(&known);
	return is_current ? 0 : add_line_record(x, job, LINE_PRESENT, l->command, e);
}

static int sync_job_schedule(struct crontab_sync *x, const struct job_line *lines, size_t count,
                             struct err *e)
{
	const struct span host = span_str(own_host_name());
	const struct span user = span_str(lines->user), name = span_str(lines->name);
	const struct job_entry *job = jobs_find(x->store->jobs, host, user, name);
	struct err ignored;

	if (job != NULL && count == 1 && (job->begin_ns != 0 || !lines->is_conditional) &&
	    sync_job_command(x, job, lines, e) < 0)
		return -1;
	if (job != NULL && job->begin_ns != 0)
		return sync_started_job(x, job, lines, count, e);
	/* A full job table would reject the record, and every check would add it again. */
	if (jobs_check_limits(x->store->jobs, host, user, name, &ignored) < 0)
		return 0;
	return expect_first_run(x, job, lines, count, e);
}

/* ---- Jobs whose lines have been removed */

/* Until a job has run, only a line that always starts it counts. */
static bool job_has_line(const struct job_line *lines, size_t count, const struct job_entry *job)
{
	struct job_line key = {0};
	const struct job_line *l;

	memcpy(key.user, job->user, strnlen(job->user, RECORD_USER_MAX));
	memcpy(key.name, job->name, strnlen(job->name, RECORD_NAME_MAX));
	l = count > 0 ? bsearch(&key, lines, count, sizeof(key), compare_job_lines) : NULL;
	while (l != NULL && l > lines && compare_job_lines(l - 1, &key) == 0)
		l--;
	for (; l != NULL && l < lines + count && compare_job_lines(l, &key) == 0; l++)
		if (!l->is_conditional || job->begin_ns != 0)
			return true;
	return false;
}

static int handle_removed_lines(struct crontab_sync *x, const struct job_line *lines, size_t count,
                                struct err *e)
{
	for (size_t i = 0; !x->is_incomplete && i < jobs_count(x->store->jobs); i++) {
		const struct job_entry *job = jobs_at(x->store->jobs, i);
		const bool is_only_expected = job->is_from_crontab && job->begin_ns == 0;

		if ((!is_only_expected && job->line != LINE_PRESENT) ||
		    strcmp(job->host->name, own_host_name()) != 0 ||
		    job_has_line(lines, count, job))
			continue;
		if ((is_only_expected
		         ? add_crontab_record(x, job_make_record(job, RECORD_FORGET, x->now_ns), e)
		         : add_line_record(x, job, LINE_REMOVED, "", e)) < 0)
			return -1;
	}
	return 0;
}

int cron_expect_jobs(struct job_store *s, const char *store_path, int64_t now_ns, struct err *e)
{
	struct crontab_sync x = {.store = s, .now_ns = now_ns};
	const struct job_line *lines;
	size_t count;
	int result;

	read_all_job_lines(&x, store_path);
	x.is_incomplete |= x.lines.failed;
	lines = (const struct job_line *)(void *)x.lines.data;
	count = x.lines.len / sizeof(*lines);
	result = handle_removed_lines(&x, lines, count, e);
	for (size_t i = 0, end = 0; result == 0 && i < count; i = end) {
		while (end < count && compare_job_lines(&lines[i], &lines[end]) == 0)
			end++;
		result = sync_job_schedule(&x, lines + i, end - i, e);
	}
	buf_done(&x.lines);
	return result < 0 ? -1 : x.added;
}
