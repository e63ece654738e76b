/*
 * cron_expect: registers the jobs of crontabs and timers, so that even a job that never starts
 * becomes late.
 *
 * Only a line that always starts its job is used.  A job that is not expected goes unwatched only
 * until its first run, but a job that is wrongly expected causes an alert that never ends.
 * vigil-crontab(1) describes the rules and the limits.
 *
 * A run's crontab line is looked up here, because a line number in the wrapped line would be wrong
 * after an edit.
 */

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "check/collect.h"
#include "cron/cron_service.h"
#include "cron/job_lines.h"
#include "os/clock.h"
#include "os/rand.h"
#include "schedule_zone.h"
#include "vigil.h"
#include "vigil/notify/describe.h"

#define MINUTE_NS (60 * CLOCK_NS_PER_SEC)

struct crontab_sync {
	struct job_store *store;
	int64_t now_ns;
	/* True if a crontab could not be read this time.  No job is then forgotten. */
	bool is_incomplete;
	int added;
};

static void unify_dynamic_user(const struct job_line *lines, size_t count, const struct jobs *jobs,
                               struct run_record *r)
{
	const bool is_number = cron_service_is_dynamic_uid(r->user);

	if (is_number && jobs_find(jobs, r->host, r->user, r->job) != NULL)
		return;
	for (size_t i = 0; i < count; i++)
		if (*lines[i].dynamic_user != '\0' && span_is(r->job, span_str(lines[i].name)) &&
		    (is_number || span_is(r->user, span_str(lines[i].dynamic_user)))) {
			r->user = span_str(lines[i].user);
			return;
		}
}

void cron_add_line_to_run(struct collector *c, struct run_record *r)
{
	const struct job_line *lines, *found = NULL;
	size_t count;

	if (!c->has_cron_lines) {
		(void)job_lines_read(&c->cron_lines, c->store, c->path, true);
		c->has_cron_lines = true;
	}
	lines = (const void *)c->cron_lines.data;
	count = c->cron_lines.len / sizeof(*lines);
	unify_dynamic_user(lines, count, c->store->jobs, r);
	for (size_t i = 0; i < count; i++) {
		if (!span_is(r->job, span_str(lines[i].name)) ||
		    !span_is(r->user, span_str(lines[i].user)))
			continue;
		if (found != NULL)
			return;
		found = &lines[i];
	}
	if (found != NULL)
		r->command = (struct span){found->command, found->plain_len};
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
	int64_t due_ns = schedule_due_ns(&l->when, after_ns, east);

	if (l->is_delayed && due_ns != SCHEDULE_NEVER)
		due_ns = schedule_next_ns(&l->when, due_ns, east);
	return due_ns != SCHEDULE_NEVER ? due_ns + l->first_delay_ns : due_ns;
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
		    schedule_next_ns(&lines[i].when, changed_ns, schedule_zone(&lines[i].when));

		if ((next_ns <= job->due_ns && !(count == 1 && has_shorter_period(lines, job))) ||
		    !schedule_has_fixed_times(&lines[i].when))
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

/*
 * Updates the schedule of a job that has already run.  The job has a schedule if one of its lines
 * has the argument EVERY, regardless of the schedule that its runs have recorded.
 */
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
	/* A service can still record runs after an edit, until systemd reloads it. */
	const bool needs_advice =
	    l->command[l->plain_len] != '\0' && job->due_ns != 0 && x->now_ns >= job->due_ns;
	struct buf known = {0};
	bool is_current;

	if (*l->command == '\0' || (l->changed_ns < job->begin_ns && !needs_advice))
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
	l = count > 0 ? bsearch(&key, lines, count, sizeof(key), job_lines_compare) : NULL;
	while (l != NULL && l > lines && job_lines_compare(l - 1, &key) == 0)
		l--;
	for (; l != NULL && l < lines + count && job_lines_compare(l, &key) == 0; l++)
		if (!l->is_conditional || job->begin_ns != 0)
			return true;
	return false;
}

static bool is_recorded_line(const struct crontab_sync *x, const struct job_entry *job,
                             const struct job_line *l)
{
	struct buf known = {0};
	bool is_same;

	describe_job_command(&known, x->store, job);
	is_same = l->plain_len > 0 &&
	          span_has_prefix(buf_span(&known), (struct span){l->command, l->plain_len});
	buf_done(&known);
	return is_same;
}

/* Returns true if the job's own line or service now runs it as another user. */
static bool job_has_new_user(const struct crontab_sync *x, const struct job_line *lines,
                             size_t count, const struct job_entry *job)
{
	for (const struct job_line *l = lines; l < lines + count; l++) {
		const struct job_entry *other;

		if (l->is_conditional || strcmp(l->name, job->name) != 0 ||
		    !is_recorded_line(x, job, l))
			continue;
		other = jobs_find(x->store->jobs, span_str(job->host->name), span_str(l->user),
		                  span_str(l->name));
		if (other == NULL || other->begin_ns == 0 || other->line != LINE_PRESENT)
			return true;
	}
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
		/* The job of the earlier user loses its schedule, but keeps its runs. */
		if (!is_only_expected && job_has_new_user(x, lines, count, job) &&
		    add_crontab_record(x, job_make_record(job, RECORD_SCHEDULED, x->now_ns), e) < 0)
			return -1;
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
	struct buf found;
	size_t count;
	int result;

	x.is_incomplete = !job_lines_read(&found, s, store_path, false);
	lines = (const struct job_line *)(void *)found.data;
	count = found.len / sizeof(*lines);
	result = handle_removed_lines(&x, lines, count, e);
	for (size_t i = 0, end = 0; result == 0 && i < count; i = end) {
		while (end < count && job_lines_compare(&lines[i], &lines[end]) == 0)
			end++;
		result = sync_job_schedule(&x, lines + i, end - i, e);
	}
	buf_done(&found);
	return result < 0 ? -1 : x.added;
}
