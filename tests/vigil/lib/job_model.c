#include "job_model.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define MINUTE 60
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)

const char *const model_state_names[MODEL_STATES] = {
    "", "GONE", "HUNG", "LATE", "FLAPPING", "FAILED", "running", "skipped", "ok", "new"};
static const char *const host_names[MODEL_HOSTS] = {"new", "old", "ping"};

/* ---- Problems. */

static void begin_problem(struct expected_problem *p, enum expected_state state)
{
	if (p->state != state)
		*p = (struct expected_problem){.state = state};
}

static void resolve_problem(struct expected_problem *p)
{
	if (p->state != MODEL_NONE)
		*p = (struct expected_problem){.needs_resolution = true};
}

/* ---- Schedules. */

static int next_time(const struct expected_job *job, int after)
{
	if (job->period == 0)
		return 0;
	return after + job->period - (job->is_fixed ? after % job->period : 0);
}

/* Returns the deadline for a due time, with the allowance for the latest downtime. */
static int deadline_after(const struct expected_job *job, int due)
{
	if (due + job->grace > job->downtime.begin && due <= job->downtime.end)
		return job->downtime.end + MIN(job->period, HOUR) + job->grace;
	return due + job->grace;
}

static int deadline_of(const struct expected_job *job)
{
	if (job->period == 0)
		return 0;
	if (job->problem.state == MODEL_NONE)
		return deadline_after(job, job->due);
	return MAX(deadline_after(job, job->due), deadline_after(job, job->start_due));
}

static void take_options(struct expected_job *job, const struct history_options *o)
{
	if (job->is_ping && !job->exists) {
		job->period = DAY;
		job->grace = HOUR;
	}
	job->exists = true;
	job->fails = MAX(o->fails, 1);
	if (o->period != 0 || o->is_off) {
		job->period = o->period;
		job->is_fixed = o->is_fixed;
		job->grace = MAX(o->period / 10, MINUTE);
		job->is_grace_derived = true;
	}
	if (o->grace != 0) {
		job->grace = o->grace;
		job->is_grace_derived = false;
	}
}

/* See "Schedules" in vigil-crontab(1).  A duration in EVERY is never due before the line is. */
static struct history_options options_of_line(const struct history_step *line,
                                              struct history_options o)
{
	if (line->cron_period == 0)
		return o;
	o.period = line->cron_period;
	o.is_fixed = line->options.is_fixed || line->options.period == 0;
	o.grace = line->options.grace;
	return o;
}

static int next_cron_start(const struct expected_job *job, int after)
{
	return after + job->period - after % job->period;
}

/* An edit cannot hide a start that was already due. */
static void follow_edit(struct expected_job *job, const struct history_step *line, int now)
{
	const struct expected_job before = *job;
	const struct history_options o = options_of_line(line, line->options);
	const int from = job->start_due != 0 ? MIN(now, job->start_due - MINUTE) : now;
	bool is_changed;
	int due;

	take_options(job, &o);
	is_changed = job->period != before.period || job->grace != before.grace;
	due = next_cron_start(job, MAX(MAX(job->last_start, from), job->last_end));
	if (!job->is_fixed)
		due = MAX(due, job->last_start + job->period >= job->last_end
		                   ? job->last_start + job->period
		                   : job->last_end + job->period);
	if (is_changed || (line->at <= job->start_due && due != job->start_due))
		job->due = job->start_due = due;
}

/* See "Jobs that never start" in vigil-crontab(1). */
static void read_line(struct expected_job *job, const struct history_step *line, bool is_edited,
                      int now)
{
	const struct history_options o = options_of_line(line, line->options);
	const struct expected_job before = *job;

	if (job->last_start == 0 && line->cron_period == 0) {
		*job = (struct expected_job){0};
	} else if (job->last_start == 0) {
		take_options(job, &o);
		if (job->period != before.period || job->grace != before.grace)
			job->due = job->start_due = next_cron_start(job, now);
	} else if (line->cron_period == 0) {
		job->is_fixed |= is_edited;
	} else if (is_edited) {
		follow_edit(job, line, now);
	}
	job->has_line = line->cron_period != 0;
}

/* ---- Runs. */

static bool is_skip_without_work(enum skip_reason skip)
{
	return skip != SKIP_NONE && skip != SKIP_LOCKED_ELSEWHERE && skip != SKIP_SLOT_DONE;
}

static void add_result(struct expected_job *job, char result)
{
	memmove(job->results + 1, job->results, sizeof(job->results) - 2);
	job->results[0] = result;
}

static bool is_flapping(const struct expected_job *job)
{
	char newer = job->results[0];
	int changes = 0, runs = 0;

	if (job->period > HOUR || job->run_start - job->pause_start > 90 * MINUTE)
		return false;
	if (job->fails > 1 || job->failures >= 5 || job->successes >= 5)
		return false;
	for (const char *result = job->results; *result != '\0' && runs < 10; result++) {
		if (*result == 's')
			continue;
		changes += *result != newer;
		newer = *result;
		runs++;
	}
	return job->problem.state == MODEL_FLAPPING || (job->failures > 0 && changes >= 4);
}

static void end_run(struct expected_job *job, bool has_failed, int now)
{
	/* A run that took too long is reported even if no check has seen it. */
	if (!job->is_ping && !has_failed && job->problem.state == MODEL_NONE &&
	    job->max_time != 0 && now - job->run_start - job->slept > job->max_time)
		begin_problem(&job->problem, MODEL_HUNG);
	/* By the schedule of a line, a run that takes exactly its period has not outlasted it. */
	if (job->is_ping || (job->has_line ? now > job->run_due : now >= job->run_due))
		job->start_due = next_time(job, now);
	if (job->has_line)
		job->start_due = MAX(job->start_due, next_cron_start(job, now));
	job->last_end = now;
	job->due = job->start_due;
	job->is_running = job->is_killed = false;
	job->skip = SKIP_NONE;
	job->tempfail_since = job->replaced_limit = 0;
	add_result(job, has_failed ? '-' : '+');
	job->successes = has_failed ? 0 : job->successes + 1;
	job->failures = has_failed ? job->failures + 1 : 0;
	if (!has_failed)
		job->failed_slots = 0;
	job->has_succeeded |= !has_failed;
	if (is_flapping(job))
		begin_problem(&job->problem, MODEL_FLAPPING);
	else if (job->failures + job->failed_slots >= job->fails)
		begin_problem(&job->problem, MODEL_FAILED);
	else if (!has_failed)
		resolve_problem(&job->problem);
	job->pause_start = has_failed ? job->run_start : now;
}

/* Returns the time at which a run that began at `start` counts as hung, or 0 if it never does. */
static int limit_after(const struct expected_job *job, int start)
{
	if (job->max_time != 0)
		return start + job->max_time;
	return job->period != 0 ? MAX(job->run_due, start + HOUR) : 0;
}

static int limit_of(const struct expected_job *job)
{
	const int limit = limit_after(job, job->run_start);

	if (job->run_start < job->downtime.end && limit > job->downtime.begin)
		return limit_after(job, job->downtime.end);
	return limit;
}

static void start_run(struct expected_job *job, const struct history_step *s)
{
	if (job->is_running && !job->is_ping)
		end_run(job, true, s->at);
	if (job->is_running && job->replaced_limit == 0)
		job->replaced_limit = limit_of(job);
	job->previous_due = job->last_start != 0 ? job->due : 0;
	job->slept = 0;
	take_options(job, &s->options);
	job->run_due = next_time(job, s->at);
	if (!job->is_ping || job->last_start == 0)
		job->due = job->start_due = job->run_due;
	job->max_time = s->options.max_time;
	if (job->is_ping && !job->is_grace_derived) {
		job->max_time = job->grace;
		if (job->problem.state == MODEL_NONE && deadline_of(job) > s->at)
			job->max_time = MIN(job->grace, deadline_of(job) - s->at);
	}
	job->run_start = job->last_start = s->at;
	job->is_running = true;
}

static void skip_run(struct expected_job *job, const struct history_step *s)
{
	take_options(job, &s->options);
	if (!is_skip_without_work(s->skip == SKIP_SLOT_FAILED ? job->skip : s->skip) ||
	    job->last_start == 0 || job->due == 0)
		job->due = next_time(job, s->at);
	if (s->skip != SKIP_TEMPFAIL)
		job->tempfail_since = 0;
	else if (job->tempfail_since == 0)
		job->tempfail_since = s->at;
	job->failed_slots += s->skip == SKIP_SLOT_FAILED;
	if (s->skip == SKIP_SLOT_DONE) {
		job->failures = job->failed_slots = 0;
		if (job->problem.state != MODEL_FLAPPING && !job->is_running)
			resolve_problem(&job->problem);
	}
	job->start_due = next_time(job, s->at);
	add_result(job, 's');
	job->skip = s->skip;
	job->last_start = job->last_end = s->at;
}

/* ---- Time. */

static bool is_hung(const struct expected_job *job, int now)
{
	int limit = limit_of(job);

	if (!job->is_running || limit == 0)
		return false;
	if (job->replaced_limit != 0)
		limit = MIN(limit, MAX(deadline_after(job, job->replaced_limit - job->grace),
		                       deadline_of(job)));
	return now > limit;
}

static bool is_late(const struct expected_job *job, int now)
{
	if (job->is_running)
		return job->problem.state == MODEL_NONE && job->period != 0 &&
		       job->previous_due != 0 && is_skip_without_work(job->skip) &&
		       job->run_start > deadline_after(job, job->previous_due);
	if (job->period == 0)
		return job->problem.state == MODEL_NONE && job->tempfail_since != 0 &&
		       job->last_start >= job->tempfail_since + 23 * HOUR;
	return now > deadline_of(job);
}

static enum expected_state state_of(const struct expected_job *job)
{
	if (!job->exists)
		return MODEL_NONE;
	if (job->problem.state != MODEL_NONE)
		return job->problem.state;
	if (job->is_running)
		return MODEL_RUNNING;
	if (is_skip_without_work(job->skip))
		return MODEL_SKIPPED;
	return job->has_succeeded || job->skip != SKIP_NONE ? MODEL_OK : MODEL_NEW;
}

static void check_job(struct expected_job *job, int now)
{
	struct expected_problem *p = &job->problem;

	if ((p->state == MODEL_FAILED || p->state == MODEL_FLAPPING) && !p->is_reported)
		return;
	if (is_hung(job, now))
		begin_problem(p, MODEL_HUNG);
	else if (is_late(job, now))
		begin_problem(p, MODEL_LATE);
}

static void check_jobs(struct expected_host *host, int downtime_ends_by, int now)
{
	if (downtime_ends_by != 0)
		host->downtime =
		    (struct expected_downtime){host->checked_at, MIN(downtime_ends_by, now)};
	for (struct expected_job *job = host->jobs; job < host->jobs + HISTORY_JOBS; job++) {
		if (job->is_killed)
			end_run(job, true, now);
		job->downtime = host->downtime;
		check_job(job, now);
		job->checked_state = state_of(job);
	}
	host->checked_at = now;
	resolve_problem(&host->problem);
}

static void find_gone_hosts(struct job_model *m, int watched_since)
{
	for (struct expected_host *host = m->hosts; host < m->hosts + MODEL_HOSTS; host++)
		if (host->checked_at != 0 &&
		    m->now > MAX(host->checked_at, watched_since) + 5 * MINUTE)
			begin_problem(&host->problem, MODEL_GONE);
}

/* ---- Alerts and views. */

void job_model_put_item(char list[MODEL_TEXT_MAX], const char *host, const char *job,
                        const char *state)
{
	const size_t len = strlen(list);

	snprintf(list + len, MODEL_TEXT_MAX - len, "%s%s%s=%s ", host, job != NULL ? ":" : "",
	         job != NULL ? job : "", state);
}

static void report_problem(struct job_model *m, struct expected_problem *p, int host,
                           const char *job)
{
	if (p->needs_resolution)
		job_model_put_item(m->alerts, host_names[host], job, "resolved");
	else if (p->state != MODEL_NONE && !p->is_reported)
		job_model_put_item(m->alerts, host_names[host], job, model_state_names[p->state]);
	p->needs_resolution = false;
	p->is_reported = true;
}

/* The runs of a host are known only after its check, so jobs are reported only after a check. */
static void send_alerts(struct job_model *m, int checked_since)
{
	find_gone_hosts(m, m->server_started_at);
	for (int h = 0; h < MODEL_HOSTS; h++)
		report_problem(m, &m->hosts[h].problem, h, NULL);
	for (int h = 0; h < MODEL_HOSTS; h++)
		for (int i = 0; i < HISTORY_JOBS && m->hosts[h].checked_at >= checked_since; i++)
			report_problem(m, &m->hosts[h].jobs[i].problem, h, history_job_names[i]);
}

static struct expected_host *own_host(struct job_model *m)
{
	return &m->hosts[m->is_renamed ? MODEL_NEW_HOST : MODEL_OLD_HOST];
}

const char *job_model_checked_view(const struct job_model *m, char ret[MODEL_TEXT_MAX])
{
	*ret = '\0';
	for (int h = 0; h < MODEL_HOSTS; h++) {
		const bool is_gone = m->hosts[h].problem.state == MODEL_GONE;

		for (int i = 0; i < HISTORY_JOBS; i++) {
			const enum expected_state state = m->hosts[h].jobs[i].checked_state;

			if (state != MODEL_NONE)
				job_model_put_item(ret, host_names[h], history_job_names[i],
				                   model_state_names[is_gone ? MODEL_GONE : state]);
		}
	}
	return ret;
}

/* A view on the host shows what a check would find now, and changes nothing. */
const char *job_model_host_view(const struct job_model *m, char ret[MODEL_TEXT_MAX])
{
	struct job_model copy = *m;

	copy.hosts[MODEL_PING_HOST] = (struct expected_host){0};
	/* For the host, the problems that a check has passed to a server count as reported. */
	send_alerts(&copy, m->now);
	check_jobs(own_host(&copy), m->downtime_ends_by, m->now);
	find_gone_hosts(&copy, 0);
	return job_model_checked_view(&copy, ret);
}

/* ---- Steps. */

static void run_check(struct job_model *m)
{
	struct expected_host *host = own_host(m);

	for (int i = 0; i < HISTORY_CRON_JOBS; i++)
		read_line(&host->jobs[i], &m->lines[i], m->lines[i].at > host->checked_at, m->now);
	check_jobs(host, m->downtime_ends_by, m->now);
	m->downtime_ends_by = 0;
	if (!m->has_server)
		send_alerts(m, m->now);
}

static void adopt_jobs(struct expected_host *from, struct expected_host *to)
{
	for (int i = 0; i < HISTORY_CRON_JOBS; i++)
		if (from->jobs[i].exists && to->jobs[i].last_start == 0)
			to->jobs[i] = from->jobs[i];
		else
			to->jobs[i].has_succeeded |= from->jobs[i].has_succeeded;
	*from = (struct expected_host){0};
}

static void apply_to_job(struct job_model *m, struct expected_job *job, struct history_step step)
{
	const struct history_step *s = &step;

	job->is_ping = s->job >= HISTORY_CRON_JOBS;
	if (!job->is_ping)
		step.options = options_of_line(&m->lines[s->job], s->options);
	if (s->skip != SKIP_NONE) {
		skip_run(job, s);
		return;
	}
	if (s->action == DO_START || s->action == DO_RUN)
		start_run(job, s);
	if (s->action == DO_END || s->action == DO_RUN)
		end_run(job, s->has_failed, s->at);
	if (s->action == DO_KILL)
		job->is_killed = true;
	if (s->action == DO_FORGET)
		*job = (struct expected_job){0};
}

void job_model_apply(struct job_model *m, const struct history_step *s)
{
	struct expected_host *pings = &m->hosts[MODEL_PING_HOST];
	const int previous = m->now;

	m->now = s->at;
	*m->alerts = '\0';
	/* A server does its periodic work before each step. */
	if (m->has_server) {
		if (s->action == DO_REBOOT)
			m->server_started_at = s->at;
		check_jobs(pings, s->action == DO_REBOOT ? s->at : 0, s->at);
		send_alerts(m, previous);
	}
	switch (s->action) {
	case DO_EDIT:
		m->lines[s->job] = *s;
		break;
	case DO_CHECK:
		run_check(m);
		break;
	case DO_REBOOT:
		m->downtime_ends_by = s->at - HISTORY_BOOT_S + 3 * MINUTE;
		break;
	case DO_WAKE:
		if (m->downtime_ends_by == 0)
			m->downtime_ends_by = own_host(m)->checked_at + 63 * MINUTE;
		m->downtime_ends_by += s->at - previous;
		for (int i = 0; i < HISTORY_CRON_JOBS; i++)
			own_host(m)->jobs[i].slept += s->at - previous;
		break;
	case DO_RENAME:
		m->is_renamed = true;
		break;
	case DO_ADOPT:
		adopt_jobs(&m->hosts[MODEL_OLD_HOST], own_host(m));
		break;
	default:
		apply_to_job(m, &(s->job < HISTORY_CRON_JOBS ? own_host(m) : pings)->jobs[s->job],
		             *s);
	}
}
