/*
 * jobs_run: applies the begin and the end of runs to a job, and opens or resolves its incident for
 * failures and flapping.
 */
#include <string.h>
#include <sys/param.h>

#include "vigil/table/jobs_impl.h"

#define STATUS_CONFIG  78
#define STATUS_OF_TERM (128 + 15)

/* ---- Incidents */

void incident_open(struct incident *t, enum incident_kind kind, int64_t since_ns, const char *run)
{
	const struct replaced_incident own = {t->kind, t->since_ns, t->notified_ns};

	if (t->kind == kind && t->resolved_ns == 0)
		return;
	since_ns = jobs_clamp(since_ns, JOBS_TIME_MIN, JOBS_TIME_MAX);
	/* Round to microseconds, as the stored record does, so that the two times compare equal. */
	*t = (struct incident){.kind = kind,
	                       .since_ns = since_ns - since_ns % 1000,
	                       .replaced = own.notified_ns != 0 ? own : t->replaced};
	jobs_copy_text(t->run, sizeof(t->run), span_str(run));
}

void incident_drop(struct incident *t, int64_t now_ns)
{
	*t = (struct incident){.kind = t->replaced.kind,
	                       .since_ns = t->replaced.since_ns,
	                       .notified_ns = t->replaced.notified_ns,
	                       .resolved_ns = t->replaced.kind != INCIDENT_NONE ? now_ns : 0};
}

void incident_resolve(struct incident *t, int64_t now_ns, bool quiet)
{
	if (!incident_is_open(t))
		return;
	t->resolved_ns = now_ns;
	if ((quiet || now_ns < t->muted_until_ns) && t->notified_ns == 0)
		incident_drop(t, now_ns);
}

/* ---- Runs */

void job_remove_running_at(struct job_entry *job, uint32_t i)
{
	memmove(job->running + i, job->running + i + 1,
	        (job->running_count - i - 1) * sizeof(job->running[0]));
	job->running_count--;
}

bool job_remove_running(struct job_entry *job, struct span id)
{
	for (uint32_t i = 0; i < job->running_count; i++)
		if (span_is(span_str(job->running[i].id), id)) {
			job_remove_running_at(job, i);
			return true;
		}
	return false;
}

static void remove_replaced_run(struct job_entry *job, const struct run_record *r)
{
	for (uint32_t i = 0; job->replaced_limit_ns == 0 && i < job->running_count; i++)
		if (span_is(span_str(job->running[i].id), r->replaces) &&
		    job->running[i].begin_ns >= job->end_ns)
			job->replaced_limit_ns = job_run_limit(job, &job->running[i]);
	job_remove_running(job, r->replaces);
}

/*
 * Drops open runs (those of vigil start or a ping) whose end was never reported.  Such a run has no
 * process whose lock could be checked.  It counts as over once its time limit or next due time has
 * passed and a later run has ended.  A run with an id of its own is expected to overlap with later
 * runs, so it stays until it has been reported as hung.
 */
static void drop_abandoned_open_runs(struct job_entry *job, const struct run_record *r)
{
	for (uint32_t i = job->running_count; i-- > 0;) {
		const struct job_run *run = &job->running[i];
		const int64_t over_ns = run->limit_ns != 0 ? run->limit_ns : run->due_ns;

		if (over_ns != 0 && over_ns <= r->end_ns && run->begin_ns < r->at_ns &&
		    (run->rid[0] == '\0' || job_run_limit(job, run) < job->host->time_ns))
			job_remove_running_at(job, i);
	}
}

static void add_running_run(struct job_entry *job, const struct run_record *r)
{
	struct job_run *run;

	job_remove_running(job, r->id); /* The same begin may be reported twice. */
	remove_replaced_run(job, r);
	/*
	 * If the array is full, drop the newest run.  The oldest runs are needed to detect a hung
	 * job that starts another run every minute.
	 */
	if (job->running_count == JOBS_RUNNING_MAX)
		job_remove_running_at(job, JOBS_RUNNING_MAX - 1);
	run = &job->running[job->running_count++];
	*run = (struct job_run){.begin_ns = r->at_ns, .due_ns = r->due_ns, .limit_ns = r->limit_ns};
	run->host_tag = host_tag(r->host);
	jobs_copy_text(run->id, sizeof(run->id), r->id);
	jobs_copy_text(run->rid, sizeof(run->rid), r->rid);
}

static int64_t record_period_ns(const struct run_record *r)
{
	return r->due_ns == 0 ? 0 : jobs_clamp(r->due_ns - r->at_ns, 0, JOBS_SPAN_MAX);
}

static void copy_schedule(struct job_entry *job, const struct run_record *r)
{
	job->due_ns = r->due_ns == 0 ? 0 : r->at_ns + record_period_ns(r);
	job->period_ns = record_period_ns(r);
	job->grace_ns = r->grace_ns;
	job->fails = r->fails;
	job->is_from_crontab = r->is_from_crontab;
	job->is_grace_derived = r->is_grace_derived;
	if (r->is_from_crontab)
		job->line = LINE_PRESENT;
	jobs_copy_text(job->every, sizeof(job->every), r->every);
	jobs_copy_text(job->zone, sizeof(job->zone), r->zone);
}

void job_set_schedule(struct job_entry *job, const struct run_record *r)
{
	const int64_t longest_ns = job_longest_gap_ns(r->every);

	copy_schedule(job, r);
	/*
	 * This record can be made at any time, even after the job was due, so use its due time as
	 * it is.
	 */
	job->due_ns = r->due_ns;
	if (longest_ns != 0)
		job->period_ns = longest_ns;
	job->scheduled_ns = r->at_ns;
	/* A removed schedule no longer limits the runs in progress. */
	for (uint32_t i = 0; r->due_ns == 0 && i < job->running_count; i++)
		job->running[i].due_ns = 0;
	job->ran_due_ns = job->work_due_ns = job->begin_ns != 0 ? job->due_ns : 0;
	if (r->is_from_crontab || !incident_is_lateness(&job->incident) ||
	    job_is_overdue(job, r->at_ns))
		return;
	/* An operator has corrected the schedule, which ends the lateness but not a failure. */
	if (job->failed >= job->fails)
		incident_open(&job->incident, INCIDENT_FAILED, r->at_ns, job->last);
	else
		incident_resolve(&job->incident, r->at_ns, true);
}

/*
 * Resolves the incident of a failed @reboot job when the job starts again.  Such a job is often a
 * service that never ends successfully, so a later crash would otherwise not be reported.  If a
 * shutdown ended the previous run, an alert that is still unsent is dropped.
 */
static void resolve_on_service_restart(struct job_entry *job, const struct run_record *r)
{
	const bool was_shut_down = job->failure.is_lost || job->failure.status == STATUS_OF_TERM;

	if (!span_is(r->every, span_str("@reboot")) || job->incident.kind != INCIDENT_FAILED ||
	    r->at_ns <= job->failure.begin_ns)
		return;
	incident_resolve(&job->incident, r->at_ns, was_shut_down);
	job->failed = 0;
}

static void apply_run_begin(struct job_entry *job, const struct run_record *r)
{
	if (r->at_ns < job->begin_ns)
		return;
	resolve_on_service_restart(job, r);
	/* A job that starts again without its line has been moved to another scheduler. */
	if (job->line == LINE_REMOVED && r->at_ns > job->begin_ns)
		job->line = LINE_UNKNOWN;
	job->begin_ns = r->at_ns;
	copy_schedule(job, r);
	/*
	 * A job whose runs are all skipped or refused must still become late, so such runs do not
	 * advance ran_due_ns or work_due_ns, respectively.  Initialize both times when the job
	 * first gets a due time, and clear them if it no longer has a due time.
	 */
	if (job->ran_due_ns == 0 || job->due_ns == 0)
		job->ran_due_ns = job->due_ns;
	if (job->work_due_ns == 0 || job->due_ns == 0)
		job->work_due_ns = job->due_ns;
}

/*
 * Returns how often the last FLAP_RUNS runs changed between success and failure.  Skipped runs are
 * not counted.
 */
static int count_result_changes(const struct job_entry *job)
{
	int changes = 0, runs = 0, last = -1;

	for (uint32_t i = 0; i < job->history_len && runs < FLAP_RUNS; i++) {
		if (job->history[i].end == RUN_SKIPPED)
			continue;
		changes += last >= 0 && last != run_end_is_failure(job->history[i].end);
		last = run_end_is_failure(job->history[i].end);
		runs++;
	}
	return changes;
}

/* Returns true if the last FLAP_STEADY runs that were not skipped all succeeded. */
static bool has_steady_successes(const struct job_entry *job)
{
	int runs = 0;

	for (uint32_t i = 0; i < job->history_len && runs < FLAP_STEADY; i++) {
		if (run_end_is_failure(job->history[i].end))
			return false;
		runs += job->history[i].end == RUN_SUCCEEDED;
	}
	return runs == FLAP_STEADY;
}

static bool has_open_incident(const struct job_entry *job, enum incident_kind kind)
{
	return job->incident.kind == kind && incident_is_open(&job->incident);
}

static bool hung_run_still_running(const struct job_entry *job)
{
	for (uint32_t i = 0; has_open_incident(job, INCIDENT_HUNG) && i < job->running_count; i++)
		if (strcmp(job->running[i].id, job->incident.run) == 0)
			return true;
	return false;
}

static int64_t east_of_utc(int64_t wall_ns)
{
	(void)wall_ns;
	return 0;
}

/*
 * Flapping hides the next failures, which for a slow job would last days or months.  The schedule
 * counts as well as the actual pause, because runs by hand do not make a daily job frequent.
 */
static bool runs_at_least_hourly(const struct job_entry *job, const struct run_record *r)
{
	struct schedule s = {0};
	struct err ignored;
	int64_t first_ns;

	/* A failed run counts from its start, because the end of a killed run is unknown. */
	if (r->at_ns - MAX(job->ok_ns, job->failure.begin_ns) > FLAP_PAUSE_MAX_NS)
		return false;
	if (schedule_read(job->every, &s, &ignored) < 0 || !schedule_has_fixed_times(&s))
		return s.period_ns <= JOBS_HOUR;
	/* Compare the first two times of a day, so that a job that pauses at night can flap. */
	first_ns = schedule_next_ns(&s, r->at_ns - r->at_ns % (24 * JOBS_HOUR) - 1, east_of_utc);
	return first_ns != SCHEDULE_NEVER &&
	       schedule_next_ns(&s, first_ns, east_of_utc) - first_ns <= JOBS_HOUR;
}

/*
 * Returns true if the last skip proves a success.  That success may be the run that has broken a
 * rule of vigil run, and it has not done the work of a call that dlock has refused.
 */
static bool is_done_elsewhere(const struct job_entry *job)
{
	const bool may_remain =
	    job->failure.broken_rule[0] != '\0' || job->failure.status == STATUS_CONFIG;

	return job->skip == SKIP_SLOT_DONE && !has_open_incident(job, INCIDENT_FLAPPING) &&
	       !(has_open_incident(job, INCIDENT_FAILED) && may_remain);
}

static void update_incident_after_run(struct job_entry *job, bool may_flap)
{
	enum incident_kind kind = INCIDENT_FAILED;

	if (hung_run_still_running(job) || (job->end == RUN_SKIPPED && !is_done_elsewhere(job)))
		return;
	if (!run_end_is_failure(job->end)) {
		if (!may_flap || !has_open_incident(job, INCIDENT_FLAPPING) ||
		    has_steady_successes(job))
			incident_resolve(&job->incident, job->end_ns,
			                 job->end_ns < job_muted_until(job));
		return;
	}
	if (job->failure.count < job->fails)
		return;
	if (may_flap && job->fails == 1 && job->failed < FLAP_STEADY &&
	    (has_open_incident(job, INCIDENT_FLAPPING) ||
	     count_result_changes(job) >= FLAP_CHANGES))
		kind = INCIDENT_FLAPPING;
	incident_open(&job->incident, kind, job->end_ns, job->last);
	/*
	 * The alert describes the last failure, so the output that it quotes must come from that
	 * same run.
	 */
	jobs_copy_text(job->incident.run, sizeof(job->incident.run), span_str(job->last));
}

/*
 * Returns when the next run must begin after this run has ended.  If the run took longer than its
 * period, it may have kept the next run from starting, so the period then counts from its end.
 */
static int64_t due_time_after_run(const struct run_record *r)
{
	if (r->due_ns == 0)
		return 0;
	if (r->next_ns != 0)
		return r->next_ns;
	return (r->end_ns < r->at_ns + record_period_ns(r) ? r->at_ns : r->end_ns) +
	       record_period_ns(r);
}

static void add_to_history(struct job_entry *job, uint32_t at, const struct run_record *r)
{
	memmove(job->history + at + 1, job->history + at,
	        (JOBS_HISTORY - at - 1) * sizeof(job->history[0]));
	job->history[at].end = (uint8_t)r->end;
	job->history[at].took_ms = (uint32_t)(r->took_ns / (JOBS_S / 1000));
	job->history_len += job->history_len < JOBS_HISTORY;
}

static void copy_run_result(struct job_entry *job, const struct run_record *r)
{
	jobs_copy_text(job->last, sizeof(job->last), r->id);
	if (r->overview.len > 0)
		jobs_copy_text(job->overview_run, sizeof(job->overview_run), r->id);
	job->end = r->end;
	job->end_ns = r->end_ns;
	job->took_ns = r->took_ns;
	job->cpu_ns = r->cpu_ns;
	job->memory = r->memory;
	job->status = r->status;
	job->signal = r->signal;
	job->timed_out = r->timed_out;
	job->skip = r->end == RUN_SKIPPED ? r->skip : SKIP_NONE;
	jobs_copy_text(job->skip_detail, sizeof(job->skip_detail), r->skip_detail);
	add_to_history(job, 0, r);
}

/* Counts a failed or lost run, and stores it as the job's last failure. */
static void count_failure(struct job_entry *job, const struct run_record *r)
{
	job->failed++;
	job->failure = (struct job_failure){.is_lost = r->end == RUN_LOST,
	                                    .timed_out = r->timed_out,
	                                    .status = r->status,
	                                    .signal = r->signal,
	                                    .count = job->failed + job->other_failed,
	                                    .begin_ns = r->at_ns,
	                                    .end_ns = r->end_ns,
	                                    .took_ns = r->took_ns};
	jobs_copy_text(job->failure.broken_rule, sizeof(job->failure.broken_rule), r->broken_rule);
}

static void track_other_host_result(struct job_entry *job, const struct run_record *r)
{
	/*
	 * If this host has failed and the job is not yet due again, the failed time slot is this
	 * host's own.
	 */
	const bool is_own_slot = job->failed > 0 && job->ran_due_ns > r->at_ns + JOBS_MINUTE;

	if (job->skip == SKIP_LOCKED_ELSEWHERE)
		job->other_holds_ns = r->end_ns;
	if (job->skip == SKIP_SLOT_FAILED && !is_own_slot)
		job->other_failed++;
}

/* A run may pass its time limit and end between two checks, which must be reported all the same. */
static void open_incident_for_long_run(struct job_entry *job, const struct run_record *r)
{
	if (r->limit_ns != 0 && !r->is_open && r->end == RUN_SUCCEEDED &&
	    job->incident.kind == INCIDENT_NONE && r->took_ns > r->limit_ns - r->at_ns)
		incident_open(&job->incident, INCIDENT_HUNG, r->limit_ns, job->last);
}

static void apply_run_end(struct job_entry *job, const struct run_record *r)
{
	const bool was_refused = job_is_refused(job);
	const bool may_flap = job->failure.count > 0 && runs_at_least_hourly(job, r);

	job_remove_running(job, r->id);
	if (r->is_open)
		drop_abandoned_open_runs(job, r);
	job->replaced_limit_ns = 0;
	if (r->at_ns == job->begin_ns ||
	    (span_is(r->every, span_str(job->every)) && due_time_after_run(r) > job->due_ns))
		job->due_ns = due_time_after_run(r);
	copy_run_result(job, r);
	if (job->skip != SKIP_TEMPFAIL || job->tempfail_since_ns == 0)
		job->tempfail_since_ns = job->skip == SKIP_TEMPFAIL ? r->end_ns : 0;
	job_add_run_to_week(job, r);
	open_incident_for_long_run(job, r);
	if (r->end != RUN_SKIPPED)
		job->ran_due_ns = job->due_ns;
	/*
	 * The host that failed in a time slot alerts about it.  For this host, only a series of
	 * failed slots counts as lateness.
	 */
	if (!job_is_refused(job) || (job->skip == SKIP_SLOT_FAILED && !was_refused))
		job->work_due_ns = job->due_ns;
	track_other_host_result(job, r);
	if (r->end == RUN_SUCCEEDED || job->skip == SKIP_SLOT_DONE)
		job->failed = job->other_failed = 0;
	if (r->end == RUN_SUCCEEDED)
		job->ok_ns = r->end_ns;
	if (run_end_is_failure(r->end))
		count_failure(job, r);
	update_incident_after_run(job, may_flap);
}

/* ---- Runs of a shared job */

/* The end of a lost run is only the time at which its host noticed the loss. */
int64_t job_last_work_ns(const struct job_entry *job)
{
	return MAX(job->ok_ns, job->failure.is_lost ? job->failure.begin_ns : job->failure.end_ns);
}

static bool lacks_store(const struct run_record *r)
{
	return span_is(r->share, span_str(RECORD_SHARE_NO_STORE));
}

/* The member that does the work reports the result, so a skip only shows that the job starts. */
static void apply_member_skip(struct job_entry *job, const struct run_record *r)
{
	struct buf text = {0};

	job_remove_running(job, r->id);
	job->due_ns = MAX(job->due_ns, due_time_after_run(r));
	if (r->skip == SKIP_SLOT_DONE) {
		job->ran_due_ns = job->work_due_ns = job->due_ns;
		return;
	}
	if (lacks_store(r))
		buf_add_str(&text, "dlock cannot use its store");
	else
		skip_put_text(&text, r->skip, r->skip_detail);
	jobs_copy_text(job->member_skip, sizeof(job->member_skip), buf_span(&text));
	buf_done(&text);
}

/*
 * Each member reports at its own time, so a run can arrive after a later run of another member.  It
 * does not change the state, but a failure is still counted and reported.
 */
static void apply_overtaken_run(struct job_entry *job, const struct run_record *r)
{
	const struct measurement latest = job->measured;

	job_remove_running(job, r->id);
	add_to_history(job, job->history_len > 0, r);
	if (r->measured.is_expected == latest.is_expected)
		job_add_run_to_week(job, r);
	job->measured = latest;
	if (r->end == RUN_SUCCEEDED)
		job->ok_ns = MAX(job->ok_ns, r->end_ns);
	if (r->end != RUN_FAILED)
		return;
	if (job->failed > 0 && r->end_ns > job->ok_ns) {
		job->failure.count = ++job->failed;
		update_incident_after_run(job, has_open_incident(job, INCIDENT_FLAPPING));
	} else if (job->failed == 0 && r->end_ns > job->failure.end_ns) {
		count_failure(job, r);
		job->failed = 0;
		if (job->fails > 1 || job->incident.kind != INCIDENT_NONE)
			return;
		incident_open(&job->incident, INCIDENT_FAILED, r->end_ns, "");
		jobs_copy_text(job->incident.run, sizeof(job->incident.run), r->id);
		incident_resolve(&job->incident, job->ok_ns, job->ok_ns < job_muted_until(job));
	}
}

static void apply_member_run_end(struct jobs *j, struct job_entry *job, const struct run_record *r)
{
	/* Other members may reach the store.  If none does, the job becomes late. */
	if (r->end == RUN_SKIPPED || (lacks_store(r) && r->end == RUN_FAILED && job->due_ns != 0)) {
		apply_member_skip(job, r);
	} else if (!span_is(r->host, span_str(job->host->name)) &&
	           (r->end == RUN_LOST ? r->at_ns : r->end_ns) < job_last_work_ns(job)) {
		apply_overtaken_run(job, r);
	} else {
		job->other_failed = 0;
		apply_run_end(job, r);
		job_move(j, job, jobs_find_host(j, r->host));
	}
}

/*
 * dlock refuses a waiting call as soon as another command has used the slot, so either run may end
 * first.  The success has not done the work of the refused call, and must not resolve its alert.
 */
static bool is_success_during_refusal(const struct job_entry *job, const struct run_record *r)
{
	return r->end == RUN_SUCCEEDED && has_open_incident(job, INCIDENT_FAILED) &&
	       job->failure.status == STATUS_CONFIG && r->at_ns < job->failure.end_ns &&
	       r->end_ns > job->failure.begin_ns;
}

void job_apply_run(struct jobs *j, struct job_entry *job, const struct run_record *r)
{
	if (span_is(span_str(job->last), r->id))
		return;
	if (r->is_superseded) {
		job_remove_running(job, r->id);
		if (r->kind == RECORD_ENDED && r->end == RUN_SUCCEEDED && r->end_ns > job->ok_ns)
			job->ok_ns = r->end_ns;
		return;
	}
	apply_run_begin(job, r);
	if (r->kind == RECORD_BEGAN)
		add_running_run(job, r);
	else if (is_success_during_refusal(job, r))
		apply_overtaken_run(job, r);
	else if (job_is_shared(job))
		apply_member_run_end(j, job, r);
	else
		apply_run_end(job, r);
}

void jobs_complete_run(const struct jobs *j, struct run_record *r, schedule_zone_fn *zone_of,
                       int64_t now_ns)
{
	const struct job_entry *job;
	struct schedule s;
	struct err ignored;

	if ((r->kind != RECORD_BEGAN && r->kind != RECORD_ENDED) ||
	    (job = jobs_find(j, r->host, r->user, r->job)) == NULL)
		return;
	/* After the clock was set back, a new run only seems to be older. */
	r->is_superseded = r->kind == RECORD_ENDED && r->end_ns < job->begin_ns &&
	                   job->begin_ns <= job->end_ns && job->end_ns <= job->host->time_ns &&
	                   job->host->time_ns <= now_ns;
	if (r->every.len == 0 && job->due_ns != 0) {
		r->every = span_str(job->every);
		r->zone = span_str(job->zone);
		r->grace_ns = job->grace_ns;
		r->is_grace_derived = job->is_grace_derived;
		/* A run by hand that measures nothing does not show that the value is in bounds. */
		r->is_superseded |= r->kind == RECORD_ENDED && r->end == RUN_SUCCEEDED &&
		                    job->failed > 0 && job->measured.has_value &&
		                    !r->measured.is_expected;
	} else if (r->end != RUN_LOST || !span_is(r->every, span_str(job->every))) {
		return;
	}
	/* A killed run needs this too, because it could not compute a due time from its end. */
	if (schedule_read(job->every, &s, &ignored) == 0)
		record_set_due_times(r, &s, zone_of(&s));
}
