/* jobs_clock: detects that the clock of a host has jumped, and adjusts the times of its jobs. */
#include <string.h>

#include "vigil/schedule/schedule.h"
#include "vigil/table/jobs_impl.h"

/* cron treats a larger clock jump as a correction, and neither repeats nor catches up on jobs. */
#define CRON_JUMP_NS          (3 * JOBS_HOUR)
/* If a host has been awake for longer than this without a check, its checks have stopped. */
#define CHECK_INTERVAL_MAX_NS (JOBS_HOUR + JOBS_DOWNTIME_NS)

static void shift_time_if_set(int64_t *time_ns, int64_t by_ns)
{
	if (*time_ns != 0)
		*time_ns = jobs_clamp(*time_ns + by_ns, JOBS_TIME_MIN, JOBS_TIME_MAX);
}

int64_t job_longest_gap_ns(struct span every)
{
	char text[RECORD_EVERY_MAX + 1];
	struct schedule s;

	jobs_copy_text(text, sizeof(text), every);
	s = schedule_of(text);
	return schedule_longest_ns(&s);
}

/*
 * Adjusts a due time for a clock jump.  A due time that comes from cron fields or a calendar is a
 * time of day, so it stays unless the clock has jumped over it or far back.  In those cases the
 * table cannot compute the next time, as it does not know the host's time zone, and allows the
 * longest gap of the schedule.
 */
static void shift_due_time(const struct job_entry *job, int64_t *due_ns, int64_t by_ns,
                           int64_t now_ns)
{
	const struct schedule s = schedule_of(job->every);

	if (*due_ns == 0)
		return;
	if (!schedule_has_fixed_times(&s)) {
		shift_time_if_set(due_ns, by_ns);
	} else if (by_ns > 0 && *due_ns <= now_ns && *due_ns + job->grace_ns > now_ns - by_ns) {
		const bool catches_up = !s.is_wild && by_ns <= CRON_JUMP_NS;

		*due_ns = now_ns + (catches_up ? JOBS_MINUTE : schedule_longest_ns(&s));
	} else if (by_ns < -CRON_JUMP_NS) {
		*due_ns = jobs_clamp(*due_ns, JOBS_TIME_MIN, now_ns + schedule_longest_ns(&s));
	}
}

static void shift_run_times(const struct job_entry *job, struct job_run *run, int64_t by_ns,
                            int64_t now_ns)
{
	shift_time_if_set(&run->begin_ns, by_ns);
	shift_time_if_set(&run->limit_ns, by_ns);
	shift_due_time(job, &run->due_ns, by_ns, now_ns);
}

/* Returns when the due time of the job was last computed. */
static int64_t due_computed_at(const struct job_entry *job)
{
	return job->begin_ns > job->scheduled_ns ? job->begin_ns : job->scheduled_ns;
}

/*
 * Adjusts a due time that differs from the job's current due time.  Such a time comes from an
 * earlier run, so it is still by the old clock.
 */
static void shift_earlier_due_time(struct job_entry *job, int64_t *due_ns, int64_t by_ns,
                                   int64_t now_ns)
{
	if (*due_ns != job->due_ns)
		shift_due_time(job, due_ns, by_ns, now_ns);
}

static void shift_schedule_times(struct job_entry *job, int64_t by_ns, int64_t now_ns)
{
	shift_time_if_set(&job->begin_ns, by_ns);
	shift_time_if_set(&job->scheduled_ns, by_ns);
	shift_due_time(job, &job->due_ns, by_ns, now_ns);
	shift_due_time(job, &job->ran_due_ns, by_ns, now_ns);
	shift_due_time(job, &job->work_due_ns, by_ns, now_ns);
}

static bool is_time_in_range(int64_t time_ns, int64_t from_ns, int64_t to_ns)
{
	return time_ns >= from_ns && time_ns <= to_ns;
}

/*
 * Makes a run that began after the clock was set back the job's latest run.  When its record was
 * applied, the run seemed older than the previous run, so its begin was ignored.
 */
static void set_latest_run_after_clock_rewind(struct job_entry *job, int64_t last_ns,
                                              int64_t now_ns)
{
	int64_t begin_ns = job->end_ns - job->took_ns;
	int64_t due_ns;

	if (job->running_count > 0)
		begin_ns = job->running[job->running_count - 1].begin_ns;
	if (!is_time_in_range(begin_ns, last_ns, now_ns) || begin_ns <= job->begin_ns)
		return;
	job->begin_ns = begin_ns;
	due_ns = begin_ns + job->period_ns;
	if (job->due_ns == 0 || due_ns <= job->due_ns)
		return;
	if (job->ran_due_ns == job->due_ns)
		job->ran_due_ns = due_ns;
	if (job->work_due_ns == job->due_ns)
		job->work_due_ns = due_ns;
	job->due_ns = due_ns;
}

/*
 * Times between last_ns and now_ns are not shifted: a run that began since the last heartbeat may
 * already have used the new clock.
 */
void job_adjust_for_clock_jump(struct job_entry *job, int64_t by_ns, int64_t last_ns,
                               int64_t now_ns)
{
	for (uint32_t i = 0; i < job->running_count; i++)
		if (!is_time_in_range(job->running[i].begin_ns, last_ns, now_ns))
			shift_run_times(job, &job->running[i], by_ns, now_ns);
	if (!is_time_in_range(job->ok_ns, last_ns, now_ns))
		shift_time_if_set(&job->ok_ns, by_ns);
	shift_time_if_set(&job->mute.until_ns, by_ns);
	shift_time_if_set(&job->replaced_limit_ns, by_ns);
	shift_time_if_set(&job->tempfail_since_ns, by_ns);
	if (!is_time_in_range(due_computed_at(job), last_ns, now_ns)) {
		shift_schedule_times(job, by_ns, now_ns);
		set_latest_run_after_clock_rewind(job, last_ns, now_ns);
		return;
	}
	shift_earlier_due_time(job, &job->ran_due_ns, by_ns, now_ns);
	shift_earlier_due_time(job, &job->work_due_ns, by_ns, now_ns);
}

void job_clamp_future_times(struct job_entry *job, int64_t now_ns)
{
	const int64_t limit_ns = now_ns + JOBS_JUMP_NS;

	for (uint32_t i = 0; i < job->running_count; i++)
		if (job->running[i].begin_ns > limit_ns)
			shift_run_times(job, &job->running[i], now_ns - job->running[i].begin_ns,
			                now_ns);
	mute_limit(&job->mute, now_ns);
	if (job->ok_ns > limit_ns)
		job->ok_ns = now_ns;
	if (due_computed_at(job) > limit_ns) {
		const int64_t by_ns = now_ns - due_computed_at(job);

		job->begin_ns = jobs_clamp(job->begin_ns, 0, now_ns);
		job->scheduled_ns = jobs_clamp(job->scheduled_ns, 0, now_ns);
		shift_due_time(job, &job->due_ns, by_ns, now_ns);
		job->ran_due_ns = jobs_clamp(job->ran_due_ns, 0, job->due_ns);
		job->work_due_ns = jobs_clamp(job->work_due_ns, 0, job->due_ns);
	}
}

static bool is_same_boot(const struct host_entry *host, const struct heartbeat *hb)
{
	return memcmp(host->boot_id, hb->boot_id, sizeof(hb->boot_id)) == 0;
}

/*
 * Returns for how much of the time since its last heartbeat the host is known to have been awake.
 * That is 0 for the heartbeats that a server makes for ping jobs, which only count while it runs.
 */
static int64_t time_awake_ns(const struct host_entry *host, const struct heartbeat *hb,
                             int64_t passed_ns)
{
	if (host->awake_ns == 0 || hb->awake_ns == 0)
		return 0;
	return jobs_clamp(hb->awake_ns - (is_same_boot(host, hb) ? host->awake_ns : 0), 0,
	                  passed_ns);
}

/*
 * Pings are lost during even the shortest restart of a server.  Such a restart must not replace a
 * recent downtime, however, because jobs may still be catching up.
 */
static bool has_server_restarted(const struct host_entry *host, int64_t now_ns)
{
	return !host->is_current && strcmp(host->name, PING_HOST) == 0 &&
	       now_ns - host->downtime_end_ns >
	           jobs_clamp(host->downtime_end_ns - host->downtime_begin_ns, 0, JOBS_HOUR);
}

void heartbeat_compare_with_previous(struct heartbeat *hb, const struct jobs *j)
{
	const struct host_entry *host = jobs_find_host(j, hb->host);
	int64_t passed_ns, jump_ns, awake_ns, slack_ns;

	if (host == NULL || host->time_ns == 0)
		return;
	if (is_same_boot(host, hb))
		passed_ns = hb->boot_ns - host->boot_ns;
	else
		passed_ns = hb->time_ns - host->time_ns;
	if (passed_ns < 0)
		passed_ns = 0; /* The host has booted with its clock set to an earlier time. */
	jump_ns = hb->time_ns - host->time_ns - passed_ns;
	if (jump_ns < JOBS_JUMP_NS && jump_ns > -JOBS_JUMP_NS)
		jump_ns = 0;
	hb->jumped_ns = host->jumped_ns + jump_ns;
	hb->downtime_begin_ns = host->downtime_begin_ns;
	hb->downtime_end_ns = host->downtime_end_ns;
	shift_time_if_set(&hb->downtime_begin_ns, jump_ns);
	shift_time_if_set(&hb->downtime_end_ns, jump_ns);
	awake_ns = time_awake_ns(host, hb, passed_ns);
	hb->unchecked_since_ns = awake_ns > CHECK_INTERVAL_MAX_NS ? host->time_ns : 0;
	if (is_same_boot(host, hb) && !has_server_restarted(host, hb->time_ns) &&
	    (passed_ns < JOBS_DOWNTIME_NS || passed_ns - awake_ns < JOBS_MINUTE))
		return;
	/* The time of a boot is known, but the time at which a host woke up is not. */
	slack_ns = !is_same_boot(host, hb) && hb->boot_ns <= passed_ns ? JOBS_DOWNTIME_NS
	                                                               : CHECK_INTERVAL_MAX_NS;
	hb->downtime_begin_ns = host->time_ns + jump_ns;
	hb->downtime_end_ns = hb->time_ns - (awake_ns > slack_ns ? awake_ns - slack_ns : 0);
}
