/*
 * cron_expect: gives jobs the schedules of their crontab lines and timers, so that even a job that
 * never starts becomes late.
 *
 * Only a line that always starts its job is used.  A job that is not expected goes unwatched only
 * until its first run, but a job that is wrongly expected causes an alert that never ends.
 * vigil-crontab(1) describes the rules and the limits.
 *
 * A run's crontab line is looked up here, because a line number in the wrapped line would be wrong
 * after an edit.
 */

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "check/collect.h"
#include "cron/cron_service.h"
#include "cron/job_due.h"
#include "os/clock.h"
#include "systemd.h"
#include "vigil.h"
#include "vigil/notify/describe.h"

#define MINUTE_NS           (60 * CLOCK_NS_PER_SEC)
/* How long the rest of a service may run after its job, and postpone the next start. */
#define SERVICE_REST_MAX_NS (60 * MINUTE_NS)

struct crontab_sync {
	struct job_store *store;
	int64_t now_ns;
	const struct job_lines *lines;
	int added;
};

static void unify_dynamic_user(const struct job_lines *lines, const struct jobs *jobs,
                               struct run_record *r)
{
	const bool is_number = cron_service_is_dynamic_uid(r->user);

	if (is_number && jobs_find(jobs, r->host, r->user, r->job) != NULL)
		return;
	for (size_t i = 0; i < lines->count; i++) {
		const struct job_line *l = &lines->line[i];

		if (*l->dynamic_user != '\0' && span_is(r->job, span_str(l->name)) &&
		    (is_number || span_is(r->user, span_str(l->dynamic_user)))) {
			r->user = span_str(l->user);
			return;
		}
	}
}

void cron_add_line_to_run(struct collector *c, struct run_record *r)
{
	struct lines_of_job found;

	unify_dynamic_user(&c->lines, c->store->jobs, r);
	found = job_lines_find(&c->lines, r->user, r->job);
	if (found.count == 1)
		r->command = span_str(found.line->command);
}

static bool line_decides_schedule(struct lines_of_job found)
{
	return found.with_start == 1 && !found.line->is_conditional &&
	       !found.line->has_unknown_deadline;
}

/* Sets the schedule of a record.  A line without a further start gives it no due time. */
static void set_line_schedule(struct run_record *r, const struct job_line *l, int64_t due_ns)
{
	r->every = span_str(l->every);
	r->zone = (struct span){0};
	r->due_ns = due_ns != SCHEDULE_NEVER ? due_ns : 0;
	r->grace_ns = r->due_ns != 0 ? job_due_grace_ns(l, due_ns) : 0;
}

void cron_add_schedule_to_run(const struct collector *c, struct run_record *r)
{
	const struct lines_of_job found = job_lines_find(&c->lines, r->user, r->job);
	int64_t due_ns, next_ns;

	if ((r->kind != RECORD_BEGAN && r->kind != RECORD_ENDED) || !line_decides_schedule(found))
		return;
	due_ns = job_due_next_ns(found.line, r->at_ns, r->at_ns, 0);
	next_ns = job_due_next_ns(found.line, r->at_ns, MAX(r->at_ns, r->end_ns), 0);
	set_line_schedule(r, found.line, next_ns);
	if (r->due_ns != 0)
		r->due_ns = due_ns;
	r->next_ns = r->due_ns != 0 && r->kind == RECORD_ENDED ? next_ns : 0;
}

/* ---- Updating the job table */

/* Adds a record to the commit.  If the commit is full, the record is left for the next check. */
static int add_crontab_record(struct crontab_sync *x, struct run_record r, struct err *e)
{

	if (job_store_batch_is_full(x->store))
		return 0;
	r.host = span_str(own_host_name());
	r.at_ns = x->now_ns;
	r.is_from_crontab = true;
	if (job_store_add(x->store, &r, e) < 0)
		return e->code == EINVAL ? 0 : -1;
	x->added++;
	return 0;
}

/* A timer that was stopped, as by a reboot, begins its delays and its intervals again. */
static int64_t postpone_for_activation(const struct job_line *l, int64_t begin_ns, int64_t due_ns)
{
	int64_t first_ns;

	if (l->timer == NULL || l->timer->activated_ns <= begin_ns)
		return due_ns;
	first_ns = job_due_after_activation_ns(l, begin_ns);
	return first_ns != SCHEDULE_NEVER ? MAX(due_ns, first_ns) : due_ns;
}

/* A timer waits for the end of its service, which may run other commands after the job. */
static int64_t postpone_for_service(const struct crontab_sync *x, const struct job_entry *job,
                                    const struct job_line *l, int64_t due_ns)
{
	const struct cron_timer *t = l->timer;
	int64_t end_ns;

	if (t == NULL || x->now_ns <= due_ns || t->service_start_ns == 0 ||
	    t->service_start_ns > job->begin_ns + SYSTEMD_START_SLACK_NS)
		return due_ns;
	end_ns = t->service_end_ns != 0 ? t->service_end_ns
	                                : MIN(x->now_ns, job->end_ns + SERVICE_REST_MAX_NS);
	if (end_ns <= job->end_ns)
		return due_ns;
	end_ns = job_due_next_ns(l, job->begin_ns, end_ns, 0);
	return MAX(due_ns, end_ns);
}

static bool job_matches_line(const struct job_entry *job, const struct job_line *l)
{
	return strcmp(job->every, l->every) == 0 &&
	       (job->due_ns == 0 || job->grace_ns / CLOCK_NS_PER_MS ==
	                                job_due_grace_ns(l, job->due_ns) / CLOCK_NS_PER_MS);
}

static int add_scheduled_record(struct crontab_sync *x, const struct job_line *l, int64_t due_ns,
                                struct err *e)
{
	struct run_record r = {.kind = RECORD_SCHEDULED,
	                       .user = span_str(l->user),
	                       .job = span_str(l->name),
	                       .command = span_str(l->command),
	                       .fails = l->fails};

	set_line_schedule(&r, l, due_ns);
	return add_crontab_record(x, r, e);
}

/*
 * Schedules a job that has never run, using whichever of its lines starts first.  `job` is NULL if
 * the job is not in the table yet.
 */
static int expect_first_run(struct crontab_sync *x, const struct job_entry *job,
                            struct lines_of_job lines, struct err *e)
{
	const struct job_line *first = NULL;
	int64_t first_ns = SCHEDULE_NEVER;

	for (const struct job_line *l = lines.line; l < lines.line + lines.with_start; l++) {
		const bool is_known = job != NULL && job->due_ns != 0 && job->fails == l->fails &&
		                      job_matches_line(job, l);
		int64_t due_ns;

		if (l->is_conditional)
			continue;
		due_ns = is_known ? job->due_ns : job_due_first_ns(l, x->now_ns);
		due_ns = postpone_for_activation(l, 0, due_ns);
		if (is_known)
			return due_ns != job->due_ns ? add_scheduled_record(x, l, due_ns, e) : 0;
		if (due_ns < first_ns) {
			first = l;
			first_ns = due_ns;
		}
	}
	return first != NULL ? add_scheduled_record(x, first, first_ns, e) : 0;
}

/* Returns when the job's crontab was edited, if its due time does not reflect that yet, or 0. */
static int64_t time_of_edit_ns(const struct crontab_sync *x, const struct job_entry *job,
                               const struct job_line *l)
{
	return l->changed_ns > MAX(job->begin_ns, job->scheduled_ns) &&
	               l->changed_ns <= MIN(x->now_ns, job->due_ns)
	           ? l->changed_ns
	           : 0;
}

/*
 * Returns the first start after an edit.  The search begins before the old due time, so that an
 * edit cannot hide a missed start.  A minute is needed because a due time that was computed from a
 * duration is a few seconds after cron's start time.
 */
static int64_t due_after_edit_ns(const struct job_entry *job, const struct job_line *l,
                                 int64_t edit_ns)
{
	if (job->due_ns != 0)
		edit_ns = MIN(edit_ns, job->due_ns - MINUTE_NS);
	return job_due_next_ns(l, job->begin_ns, MAX(job->begin_ns, job->end_ns), edit_ns);
}

/* Keeps a job that has already run in step with its only line or timer. */
static int follow_only_line(struct crontab_sync *x, const struct job_entry *job,
                            const struct job_line *l, struct err *e)
{
	const int64_t known_ns = job->due_ns != 0 ? job->due_ns : SCHEDULE_NEVER;
	const bool matches = job_matches_line(job, l);
	int64_t edit_ns = time_of_edit_ns(x, job, l), due_ns = known_ns;

	if (edit_ns == 0 && (!matches || job->due_ns == 0))
		edit_ns = x->now_ns;
	if (edit_ns != 0)
		due_ns = due_after_edit_ns(job, l, edit_ns);
	due_ns = postpone_for_activation(l, job->begin_ns, due_ns);
	due_ns = postpone_for_service(x, job, l, due_ns);
	return !matches || due_ns != known_ns ? add_scheduled_record(x, l, due_ns, e) : 0;
}

/*
 * A job with several lines or with a condition has the schedule of its runs.  It loses that
 * schedule if no line gives EVERY, and is postponed if after an edit no line starts it in time.
 */
static int follow_other_lines(struct crontab_sync *x, const struct job_entry *job,
                              struct lines_of_job lines, struct err *e)
{
	struct run_record r = job_make_schedule_record(job, x->now_ns);
	bool lacks_every = !x->lines->is_incomplete;
	int64_t edit_ns = 0;

	for (size_t i = 0; i < lines.with_start; i++) {
		lacks_every &= lines.line[i].lacks_every;
		edit_ns = MAX(edit_ns, time_of_edit_ns(x, job, &lines.line[i]));
	}
	if (job->due_ns != 0 && lacks_every)
		return add_crontab_record(x, job_make_record(job, RECORD_SCHEDULED, x->now_ns), e);
	r.due_ns = SCHEDULE_NEVER;
	for (size_t i = 0; edit_ns != 0 && i < lines.with_start; i++)
		r.due_ns = MIN(r.due_ns, due_after_edit_ns(job, &lines.line[i], edit_ns));
	return r.due_ns > job->due_ns && r.due_ns != SCHEDULE_NEVER ? add_crontab_record(x, r, e)
	                                                            : 0;
}

static int add_line_record(struct crontab_sync *x, const struct job_entry *job,
                           enum line_presence line, const char *command, struct err *e)
{
	struct run_record r = job_make_schedule_record(job, x->now_ns);

	r.line = line;
	r.command = span_str(command);
	return add_crontab_record(x, r, e);
}

static bool is_recorded_line(const struct crontab_sync *x, const struct job_entry *job,
                             const struct job_line *l)
{
	struct buf known = {0};
	bool is_same;

	describe_job_command(&known, x->store, job);
	is_same = *l->command != '\0' && span_is(buf_span(&known), span_str(l->command));
	buf_done(&known);
	return is_same;
}

/* Records that a line has moved or changed, because a late job has no run that would show it. */
static int sync_job_command(struct crontab_sync *x, const struct job_entry *job,
                            const struct job_line *l, struct err *e)
{

	if (*l->command == '\0' || (l->changed_ns < job->begin_ns && job->begin_ns != 0))
		return 0;
	return is_recorded_line(x, job, l) ? 0
	                                   : add_line_record(x, job, LINE_PRESENT, l->command, e);
}

static int sync_job_schedule(struct crontab_sync *x, struct lines_of_job lines, struct err *e)
{
	const struct span host = span_str(own_host_name());
	const struct span user = span_str(lines.line->user), name = span_str(lines.line->name);
	const struct job_entry *job = jobs_find(x->store->jobs, host, user, name);
	struct err ignored;

	if (job != NULL && lines.with_start == 1 &&
	    (job->begin_ns != 0 || !lines.line->is_conditional) &&
	    sync_job_command(x, job, lines.line, e) < 0)
		return -1;
	/* A full job table would reject the record, and every check would add it again. */
	if (jobs_check_limits(x->store->jobs, host, user, name, &ignored) < 0)
		return 0;
	if (job == NULL || job->begin_ns == 0)
		return expect_first_run(x, job, lines, e);
	if (job->line != LINE_PRESENT && add_line_record(x, job, LINE_PRESENT, "", e) < 0)
		return -1;
	if (!line_decides_schedule(lines))
		return follow_other_lines(x, job, lines, e);
	/* The end of a run in progress will bring the schedule. */
	return job->running_count == 0 ? follow_only_line(x, job, lines.line, e) : 0;
}

/* ---- Jobs whose lines have been removed */

/*
 * Until a job has run, only a line that always starts it counts.  That includes a stopped timer,
 * because the job would otherwise be forgotten instead of becoming late.
 */
static bool job_has_line(const struct job_lines *lines, const struct job_entry *job)
{
	const struct lines_of_job found =
	    job_lines_find(lines, span_str(job->user), span_str(job->name));

	for (size_t i = 0; job->begin_ns == 0 && i < found.count; i++) {
		const struct job_line *l = &found.line[i];

		if (!l->is_conditional &&
		    (l->has_start || (l->timer != NULL && !l->timer->is_active)))
			return true;
	}
	return job->begin_ns != 0 && found.with_start > 0;
}

/* Returns true if the job's own line or service now runs it as another user. */
static bool job_has_new_user(const struct crontab_sync *x, const struct job_entry *job)
{
	for (size_t i = 0; i < x->lines->count; i++) {
		const struct job_line *l = &x->lines->line[i];
		const struct job_entry *other;

		if (l->is_conditional || !l->has_start || strcmp(l->name, job->name) != 0 ||
		    !is_recorded_line(x, job, l))
			continue;
		other = jobs_find(x->store->jobs, span_str(job->host->name), span_str(l->user),
		                  span_str(l->name));
		if (other == NULL || other->begin_ns == 0 || other->line != LINE_PRESENT)
			return true;
	}
	return false;
}

static int handle_removed_lines(struct crontab_sync *x, struct err *e)
{
	for (size_t i = 0; !x->lines->is_incomplete && i < jobs_count(x->store->jobs); i++) {
		const struct job_entry *job = jobs_at(x->store->jobs, i);
		const bool is_only_expected = job->is_from_crontab && job->begin_ns == 0;

		if ((!is_only_expected && job->line != LINE_PRESENT) ||
		    strcmp(job->host->name, own_host_name()) != 0 || job_has_line(x->lines, job))
			continue;
		/* The job of the earlier user loses its schedule, but keeps its runs. */
		if (!is_only_expected && job_has_new_user(x, job) &&
		    add_crontab_record(x, job_make_record(job, RECORD_SCHEDULED, x->now_ns), e) < 0)
			return -1;
		if ((is_only_expected
		         ? add_crontab_record(x, job_make_record(job, RECORD_FORGET, x->now_ns), e)
		         : add_line_record(x, job, LINE_REMOVED, "", e)) < 0)
			return -1;
	}
	return 0;
}

int cron_expect_jobs(const struct collector *c, struct err *e)
{
	struct crontab_sync x = {.store = c->store, .now_ns = c->now_ns, .lines = &c->lines};
	struct lines_of_job lines;

	if (handle_removed_lines(&x, e) < 0)
		return -1;
	for (size_t i = 0; i < c->lines.count; i += lines.count) {
		const struct job_line *l = &c->lines.line[i];

		lines = job_lines_find(&c->lines, span_str(l->user), span_str(l->name));
		if (lines.with_start > 0 && sync_job_schedule(&x, lines, e) < 0)
			return -1;
	}
	return x.added;
}
