#include "cron/job_lines.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/text.h"
#include "cron/cron_service.h"
#include "cron/cron_sources.h"
#include "cron/cron_store.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "systemd.h"
#include "vigil.h"
#include "vigil/cron/job_names.h"

/* Limits that apply when root reads the crontab of another user. */
#define CRON_USER_TABLE_MAX    (256u << 10) /* Size in bytes.  A larger crontab is ignored. */
/* Total size of the commands that mention vigil, in bytes. */
#define CRON_USER_COMMANDS_MAX (64u << 10)
#define CRON_USER_JOBS_MAX     200

#define RANDOM_DELAY_MAX 1440 /* The limit of cronie, in minutes. */
#define TIMERS_COPY      "timers.copy"

struct line_scan {
	struct table_reader reader;
	struct call_finder finder;
	struct job_store *store;
	/* The store's path, as given and with links resolved. */
	char path[PATH_MAX], real_path[PATH_MAX];
	struct job_lines *result;
	struct buf lines;  /* An array of struct job_line. */
	size_t lines_left; /* How many more lines the current crontab may add. */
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
	const char *const *spool = cron_spools;
	struct cron_table t = {0};
	char stamp[STAMP_MAX];
	struct stat st;
	struct err e;

	while (*spool != NULL && stat(*spool, &st) < 0)
		spool++;
	if (*spool == NULL)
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

static bool is_our_store(const struct line_scan *x, const struct resolved_call *p)
{
	struct stat ours, theirs;

	if (geteuid() != 0 && p->user->uid != geteuid())
		return false;
	/* If the line does not show its store, as after ". FILE", a run of the job does. */
	if (p->kind == CRON_STORE_UNKNOWN)
		return !p->call->is_conditional &&
		       jobs_find(x->store->jobs, span_str(own_host_name()), span_str(p->user->name),
		                 p->call->name) != NULL;
	if (p->kind == CRON_STORE_DEFAULT && geteuid() == 0)
		return x->result->is_host_store && p->user->checker == CHECKER_ROOT;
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

void job_lines_put_timer_period(const struct cron_timer *t, char ret[SCHEDULE_TEXT_MAX + 1])
{
	const int64_t ns = t->after_start_ns == 0 || t->after_end_ns == 0
	                       ? t->after_start_ns + t->after_end_ns
	                       : MIN(t->after_start_ns, t->after_end_ns);
	struct buf text = {0};

	if (ns > 0)
		run_put_duration(&text, MAX(ns, CLOCK_NS_PER_SEC));
	(void)copy_schedule_text(ret, buf_span(&text));
	buf_done(&text);
}

/* The main trigger gives the job its default grace period and the schedule that users see. */
static void parse_timer_schedule(struct job_line *l, const struct cron_timer *t)
{
	char text[SCHEDULE_CRON_MAX];
	struct schedule period;
	struct err ignored;

	l->delay_ns = t->delay_ns;
	snprintf(text, sizeof(text), "%s", t->calendars.data);
	if (calendar_read(text, &l->when.calendar, &ignored) < 0)
		text[strcspn(text, ";")] = '\0';
	if (*text != '\0' && calendar_read(text, &l->when.calendar, &ignored) == 0)
		l->when.kind = SCHEDULE_CALENDAR;
	(void)copy_schedule_text(l->every, span_str(text));
	job_lines_put_timer_period(t, text);
	period = schedule_of(text);
	if (period.kind != SCHEDULE_NONE &&
	    (l->when.kind == SCHEDULE_NONE || period.period_ns < schedule_longest_ns(&l->when))) {
		l->when = period;
		(void)copy_schedule_text(l->every, span_str(text));
	}
	l->has_start =
	    t->is_active && (l->when.kind != SCHEDULE_NONE || l->period.kind != SCHEDULE_NONE);
}

static void parse_cron_schedule(struct job_line *l, const struct resolved_call *p)
{
	const struct span *delay = shell_env_find(p->call->env, span_str("RANDOM_DELAY"));
	const struct span *zone = shell_env_find(p->call->env, span_str("CRON_TZ"));
	uint64_t minutes;
	struct err e;

	if (delay != NULL &&
	    text_get_u64(delay->p, delay->len, 0, RANDOM_DELAY_MAX, &minutes, &e) == 0)
		l->delay_ns = (int64_t)minutes * 60 * CLOCK_NS_PER_SEC;
	if (zone != NULL && zone->len > 0)
		snprintf(l->cron_zone, sizeof(l->cron_zone), "%.*s", (int)zone->len, zone->p);
	if (schedule_read_cron(p->line->when, &l->when, l->every, &e) == 0) {
		l->has_start = l->when.kind == SCHEDULE_FIELDS;
		return;
	}
	/*
	 * An impossible date such as February 31 is the usual way to disable a line.  With any
	 * other error cron never starts the job, which must then become late by its EVERY.
	 */
	l->when = (struct schedule){0};
	l->has_start = e.code != SCHEDULE_NO_DATE && l->period.kind != SCHEDULE_NONE;
}

static void parse_line_schedules(struct job_line *l, const struct resolved_call *p)
{
	char every[SCHEDULE_TEXT_MAX + 1];

	if (copy_schedule_text(every, p->call->every) && strcmp(every, "@reboot") != 0)
		l->period = schedule_of(every);
	if (p->timer != NULL)
		parse_timer_schedule(l, p->timer);
	else
		parse_cron_schedule(l, p);
	if (l->period.kind != SCHEDULE_NONE &&
	    schedule_longest_ns(&l->period) > schedule_longest_ns(&l->when))
		memcpy(l->every, every, sizeof(every));
}

/* Arguments are left out, because any argument may be a password. */
static void describe_job_line(struct job_line *l, const struct resolved_call *p)
{
	char program[JOB_NAMES_LEN_MAX + 1] = "";

	if (p->call->has_no_output || p->call->command.len == 0)
		return;
	job_names_find_program(p->call->command, program);
	if (*program == '\0')
		memcpy(program, "?", sizeof("?"));
	/* The copy of the user's own crontab has no path, and begins with an additional line. */
	if (p->timer != NULL)
		snprintf(l->command, sizeof(l->command), "%s (%s)", program, p->timer->service);
	else if (p->table->where != NULL)
		snprintf(l->command, sizeof(l->command), "%s (%s:%zu)", program, p->table->where,
		         p->line->number);
	else
		snprintf(l->command, sizeof(l->command), "%s (crontab:%zu)", program,
		         p->line->number - 1);
}

/*
 * Chooses the user for all runs of a job with DynamicUser=, whose uid has a name only while the
 * service runs.  A job that is already recorded under a number keeps that number.  Services with
 * the same job name share a job, because a number does not show which of them has run.
 */
static void choose_dynamic_user(const struct line_scan *x, struct job_line *l, const char *name)
{
	const struct job_line *lines = (const void *)x->lines.data;
	const char *user = name;
	int64_t newest_ns = 0;
	struct err ignored;

	if (record_check_name("user", span_str(name), RECORD_USER_MAX, &ignored) < 0)
		user = "dynamic";
	for (size_t i = 0; i < x->lines.len / sizeof(*lines); i++)
		if (*lines[i].dynamic_user != '\0' && strcmp(lines[i].name, l->name) == 0)
			user = lines[i].user;
	for (size_t i = 0; i < jobs_count(x->store->jobs); i++) {
		const struct job_entry *job = jobs_at(x->store->jobs, i);

		if (job->begin_ns > newest_ns && strcmp(job->name, l->name) == 0 &&
		    strcmp(job->host->name, own_host_name()) == 0 &&
		    cron_service_is_dynamic_uid(span_str(job->user))) {
			user = job->user;
			newest_ns = job->begin_ns;
		}
	}
	snprintf(l->user, sizeof(l->user), "%s", user);
	snprintf(l->dynamic_user, sizeof(l->dynamic_user), "%s", name);
}

static void collect_job_line(struct call_finder *f, const struct resolved_call *p)
{
	struct line_scan *x = container_of(f, struct line_scan, finder);
	const bool is_cron = p->timer == NULL;
	const bool lacks_every = p->call->every.p != NULL && p->call->every.len == 0;
	struct job_line l = {
	    .timer = p->timer,
	    .is_conditional = p->call->is_conditional || (lacks_every && p->call->has_every),
	    .is_delayed = p->call->is_delayed,
	    .lacks_every = lacks_every,
	    .has_unknown_deadline = p->call->every.p == NULL || p->call->is_grace_unknown,
	    .changed_ns = is_cron ? p->table->changed_ns : 0,
	    .started_ns = p->started_ns};
	struct err ignored;

	if (p->call->verb != CRON_RUN || p->call->name.p == NULL || x->lines_left == 0 ||
	    (is_cron && !p->user->exists && p->table->user != NULL) || !is_our_store(x, p))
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
	if (p->has_dynamic_user)
		choose_dynamic_user(x, &l, p->user->name);
	parse_grace_and_fails(&l, p->call);
	describe_job_line(&l, p);
	parse_line_schedules(&l, p);
	buf_add(&x->lines, &l, sizeof(l));
}

static void scan_table_for_jobs(struct table_reader *r, struct cron_table *t)
{
	struct line_scan *x = container_of(r, struct line_scan, reader);
	const bool is_limited = geteuid() == 0 && t->user != NULL && strcmp(t->user, "root") != 0;

	x->lines_left = is_limited ? CRON_USER_JOBS_MAX : JOBS_USER_MAX;
	x->finder.bytes_max = is_limited ? CRON_USER_COMMANDS_MAX : 0;
	if (t->ignored == NULL)
		cron_store_resolve_calls(&x->finder, t);
	cron_table_done(t);
}

/* Keeps a copy of systemd's reply in the store, and uses that copy if systemd does not reply. */
static void ask_for_timers(struct job_lines *lines, int store)
{
	struct buf *text = &lines->sources.timer_text;
	struct buf copy = {0};
	struct err e;

	(void)untrusted_read(store, TIMERS_COPY, SYSTEMD_REPLY_MAX, &copy, &e);
	if (sources_ask_for_timers(&lines->sources, "vigil", &e) < 0) {
		lines->systemd_error = e;
		buf_clear(text);
		buf_add(text, copy.data, copy.len);
	} else if (!span_is(buf_span(text), buf_span(&copy))) {
		/* Use mode 0600, because the commands and variables may contain passwords. */
		(void)file_replace_unsynced(&io_os, store, TIMERS_COPY, text->data, text->len, 0600,
		                            &e);
	}
	buf_done(&copy);
}

static void scan_timers_for_jobs(struct line_scan *x)
{
	struct cron_sources *sources = &x->result->sources;

	ask_for_timers(x->result, x->store->dir);
	sources_read_timers(sources);
	x->lines_left = JOBS_USER_MAX;
	for (size_t i = 0; i < sources->timer_count; i++)
		cron_service_resolve_calls(&x->finder, &sources->timers[i]);
}

/*
 * Marks the scan as incomplete after a temporary error.  A permanent error is ignored, because it
 * would prevent removed jobs in all other crontabs from ever being forgotten.
 */
static void mark_scan_incomplete(struct table_reader *r, const char *where, const struct err *e)
{
	(void)where;
	container_of(r, struct line_scan, reader)->result->is_incomplete |=
	    e->code == EIO || e->code == ENOMEM || e->code == EMFILE || e->code == ENFILE ||
	    e->code == EAGAIN || e->code == ETIMEDOUT;
}

static int compare_line_with_job(const struct job_line *l, struct span user, struct span name)
{
	const int order = span_compare(span_str(l->user), user);

	return order != 0 ? order : span_compare(span_str(l->name), name);
}

static int compare_job_lines(const void *a, const void *b)
{
	const struct job_line *x = a, *y = b;
	const int order = compare_line_with_job(x, span_str(y->user), span_str(y->name));

	return order != 0 ? order : y->has_start - x->has_start;
}

struct lines_of_job job_lines_find(const struct job_lines *lines, struct span user,
                                   struct span name)
{
	struct lines_of_job found = {0};
	size_t at = 0;

	for (size_t end = lines->count; at < end;)
		if (compare_line_with_job(&lines->line[(at + end) / 2], user, name) < 0)
			at = (at + end) / 2 + 1;
		else
			end = (at + end) / 2;
	for (; at < lines->count && compare_line_with_job(&lines->line[at], user, name) == 0;
	     at++) {
		if (found.count++ == 0)
			found.line = &lines->line[at];
		found.with_start += lines->line[at].has_start;
	}
	return found;
}

static void read_all_job_lines(struct line_scan *x, const char *store_path)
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
	x->result->is_host_store =
	    strcmp(x->path, host_store) == 0 ||
	    (realpath(host_store, real) != NULL && strcmp(real, x->real_path) == 0);
	sources_read_system_tables(&x->reader);
	if (geteuid() == 0)
		sources_read_spools(&x->reader);
	else
		cron_own_read(&x->reader, x->store->dir);
	scan_timers_for_jobs(x);
}

void job_lines_read(struct job_lines *ret, struct job_store *s, const char *store_path)
{
	struct line_scan x = {.store = s, .result = ret};

	*ret = (struct job_lines){0};
	read_all_job_lines(&x, store_path);
	ret->line = (void *)x.lines.data;
	ret->count = x.lines.len / sizeof(*ret->line);
	ret->is_incomplete |= x.lines.failed;
	if (ret->count > 0)
		qsort(ret->line, ret->count, sizeof(*ret->line), compare_job_lines);
}

void job_lines_done(struct job_lines *lines)
{
	free(lines->line);
	sources_done(&lines->sources);
}
