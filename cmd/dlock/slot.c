#include "slot.h"

#include <errno.h>
#include <unistd.h>

#include "holder.h"
#include "lock_set.h"
#include "os/clock.h"
#include "os/wait.h"
#include "report.h"
#include "target.h"
#include "tool/ci.h"

#define DAY_NS (86400 * CLOCK_NS_PER_SEC)

int64_t current_time_slot(const struct dlock_job *job)
{
	int64_t now = clock_wall_ns();
	int64_t slot = once_slot(now, job->slot_ns, clock_utc_offset_s(now));

	/* A slot that is longer than the time since 1970 would get 0, which means no --once. */
	return slot != 0 ? slot : 1;
}

int64_t slot_start(const struct lock_set *set)
{
	return once_slot_start(set->slot, set->job->slot_ns, clock_utc_offset_s);
}

/* ---- Before the run */

/*
 * Appends the history line of the last run in the time slot to *ret, if the store has such a line.
 */
static int read_run_line(const struct lock_set *set, struct buf *ret, struct err *e)
{
	struct buf lines = {0};
	struct span line;
	int r = lock_read_runs(set->locks[0].lock, &lines, wait_deadline_ms(REPLY_TIMEOUT_MS), e);

	if (r == 0 && once_find_run(buf_span(&lines), set->slot, &line))
		buf_add(ret, line.p, line.len);
	buf_done(&lines);
	return r;
}

/*
 * Reads the slot's outcome from the run history, which is the only place where version 0.1.0
 * recorded the exit status.  An error matters only with --rerun-failed.
 */
static int read_old_outcome(struct lock_set *set, struct err *e)
{
	struct buf line = {0};
	int r = read_run_line(set, &line, e);

	set->outcome = once_outcome_of_line(buf_span(&line));
	set->is_outcome_unread = r < 0;
	buf_done(&line);
	return set->job->rerun_failed ? r : 0;
}

static int read_slot_is_done(struct lock_set *set, struct err *e)
{
	struct buf note = {0};
	int r = lock_read_note(set->locks[0].lock, &note, wait_deadline_ms(REPLY_TIMEOUT_MS), e);

	set->is_outcome_unread = false;
	if (r == 0)
		r = once_is_done(buf_span(&note), set->slot, &set->outcome, e);
	buf_done(&note);
	set->has_slot_run = r == 1;
	if (r == 1 && set->outcome == ONCE_UNKNOWN && read_old_outcome(set, e) < 0)
		return -1;
	return r == 1 && set->job->rerun_failed && once_can_rerun(set->outcome) ? 0 : r;
}

enum slot_state slot_read_state(struct lock_set *set, struct err *e)
{
	int done;

	while ((done = read_slot_is_done(set, e)) < 0) {
		const enum lock_set_result r = lock_set_await_retry(set, e);

		if (r != LOCK_SET_RETRY)
			return r == LOCK_SET_LOST ? SLOT_LOCK_LOST : SLOT_ERROR;
	}
	return done > 0 ? SLOT_DONE : SLOT_DUE;
}

static void describe_run(const struct lock_set *set, struct buf *ret)
{
	struct json_doc doc;
	struct buf line = {0};
	struct err ignored;

	buf_printf(ret, "'%s' was run already", set->locks[0].name);
	if (read_run_line(set, &line, &ignored) == 0 && line.len > 0 &&
	    json_scan(line.data, line.len, &doc, &ignored) == 0) {
		buf_add_str(ret, " on ");
		holder_member_text(&doc, "host", ret);
		buf_add_str(ret, " at ");
		holder_member_text(&doc, "began", ret);
		buf_add_str(ret, SKIP_SLOT_STATUS);
		holder_member_text(&doc, "status", ret);
	}
	buf_done(&line);
}

/*
 * Returns true if the run is skipped because of a daylight saving change.  cron uses local time,
 * while slots that are not whole days use UTC.  After the clocks go forward, two runs that are a
 * whole slot apart in the crontab can therefore fall into the same slot.
 */
static bool is_skipped_by_clock_change(const struct lock_set *set)
{
	const int64_t now_ns = clock_wall_ns();
	const int64_t east_s = clock_utc_offset_s(now_ns);
	struct buf line = {0};
	struct json_doc doc;
	struct err ignored;
	int64_t began_ns = 0;

	if (set->job->slot_ns % DAY_NS == 0 ||
	    clock_utc_offset_s(set->slot * CLOCK_NS_PER_SEC) >= east_s)
		return false;
	if (read_run_line(set, &line, &ignored) == 0 && line.len > 0 &&
	    json_scan(line.data, line.len, &doc, &ignored) == 0)
		began_ns = holder_member_time(&doc, "began");
	buf_done(&line);
	return began_ns != 0 && clock_utc_offset_s(began_ns) < east_s;
}

bool slot_fails_retry(const struct lock_set *set)
{
	const char *attempt = tool_env("BACKOFF_TRY");

	if (!once_can_rerun(set->outcome) || attempt == NULL || strcmp(attempt, "1") == 0)
		return false;
	dlock_warn(
	    set->job,
	    "'%s' has already failed in this slot; add --rerun-failed so that backoff can retry it",
	    set->locks[0].name);
	return true;
}

void slot_report_skip(const struct lock_set *set)
{
	const bool has_hint = once_can_rerun(set->outcome) && ci_has_log();
	const bool is_shown = set->job->verbose || ci_is_job();
	struct buf text = {0};

	if (is_skipped_by_clock_change(set))
		dlock_warn(set->job,
		           "'%s' is skipped because it ran in the same slot before the clocks went "
		           "forward; if this run was due, use a shorter slot such as --once=1h",
		           set->locks[0].name);
	if (!is_shown && !has_hint && !job_notice_has_listener())
		return;
	describe_run(set, &text);
	if (has_hint)
		dlock_warn(set->job,
		           "%.*s; to run this failed slot again, add --rerun-failed before the "
		           "slot ends, or leave out --once at any time",
		           (int)text.len, text.data);
	else if (is_shown)
		dlock_warn(set->job, "%.*s", (int)text.len, text.data);
	buf_add_char(&text, '\0');
	job_notice_skipped(set->is_outcome_unread ? SKIP_REFUSED : once_skip_reason(set->outcome),
	                   TOOL_OK, text.failed ? "" : text.data);
	buf_done(&text);
}

/* A crontab may pass --rerun-failed on every run, so the warning appears only on a terminal. */
void slot_warn_about_rerun(const struct lock_set *set)
{
	if (set->job->rerun_failed && !set->has_slot_run && isatty(STDERR_FILENO))
		dlock_warn(
		    set->job,
		    "'%s' has not run in the current slot, so this run counts for it, and a "
		    "later run in it is skipped; to repeat an earlier slot, leave out --once",
		    set->locks[0].name);
}

/* ---- After the run */

static enum once_outcome outcome_of_verdict(const struct job_verdict *verdict)
{
	if (verdict->status == 0)
		return verdict->kind == JOB_WORKED ||
		               (verdict->kind == JOB_SKIPPED && verdict->reason == SKIP_SLOT_DONE)
		           ? ONCE_SUCCEEDED
		           : ONCE_NO_WORK;
	if (verdict->kind == JOB_FAILED)
		return ONCE_FAILED;
	return verdict->reason == SKIP_TEMPFAIL ? ONCE_TEMPFAIL : ONCE_REFUSED;
}

/* Adds the time slot and its outcome to the lock's note.  The result is that of the write. */
static int write_slot_outcome(struct lock_set *set, enum once_outcome outcome, int64_t timeout_ms,
                              struct err *e)
{
	struct lock *lock = set->locks[0].lock;
	int64_t deadline_ns = wait_deadline_ms(timeout_ms);
	struct buf old = {0};
	struct buf new = {0};
	int n = lock_read_note(lock, &old, deadline_ns, e);

	/* once_add() keeps a success, so remove ours if the work has since been stopped. */
	if (set->has_early_success && !set->has_delayed_finish && !set->job->shared &&
	    set->job->holders <= 1)
		while (old.len > 0 && old.data[--old.len] != ' ')
			;
	if (n == 0) {
		once_add(buf_span(&old), set->slot, outcome, &new);
		n = buf_ok(&new, e);
	} else {
		treat_refusal_as_outage(e);
	}
	if (n == 0)
		n = lock_write_note(lock, buf_span(&new), deadline_ns, e);
	buf_done(&old);
	buf_done(&new);
	return n;
}

/*
 * Without the record, the next dlock would run the slot again, so an outage of any length is waited
 * out.  Only the holder may write the note, so a lock that has expired is acquired again.
 */
void slot_record_outcome(struct lock_set *set, const struct job_verdict *verdict)
{
	const enum once_outcome outcome = outcome_of_verdict(verdict);
	struct err e;
	int n;

	do {
		n = write_slot_outcome(set, outcome, REPLY_TIMEOUT_MS, &e);
		if (n == 0 && set->has_delayed_finish &&
		    (n = lock_set_reacquire(set, &set->locks[0], &e)) > 0)
			n = write_slot_outcome(set, outcome, REPLY_TIMEOUT_MS, &e);
	} while (n < 0 && lock_set_await_finish_retry(set, &e));
	if (n == 0)
		err_set(&e, ESTALE, "the lock was lost");
	if (n <= 0)
		dlock_warn(set->job, "cannot record that '%s' is done, so it may be run again: %s",
		           set->locks[0].name, e.msg);
}

/*
 * Appends the run to the run history.  The history is only for `dlock jobs` and for messages, so
 * errors are ignored.
 */
static void record_run_in_history(struct lock_set *set, const struct once_run *run)
{
	struct lock *lock = set->locks[0].lock;
	int64_t deadline_ns = wait_deadline_ms(REPLY_TIMEOUT_MS);
	struct buf old = {0};
	struct buf new = {0};
	struct err ignored;

	if (lock_read_runs(lock, &old, deadline_ns, &ignored) == 0 &&
	    (set->target->url.scheme != URL_FILE || once_is_run_history(buf_span(&old)))) {
		once_add_run(buf_span(&old), run, &new);
		if (buf_ok(&new, &ignored) == 0)
			(void)lock_write_runs(lock, buf_span(&new), deadline_ns, &ignored);
	}
	buf_done(&old);
	buf_done(&new);
}

void slot_record_history(struct lock_set *set, const struct job_verdict *verdict, int64_t ended_ns,
                         int status)
{
	char host[HOST_MAX + 1] = "";
	const struct once_run run = {.name = set->locks[0].name,
	                             .host = host,
	                             .slot = set->slot,
	                             .start = slot_start(set),
	                             .began_ns = set->began_ns,
	                             .ended_ns = ended_ns,
	                             .status = status,
	                             .is_correction = set->has_early_success,
	                             .skip = verdict->kind == JOB_SKIPPED ? verdict->reason
	                                                                  : SKIP_NONE};

	(void)gethostname(host, HOST_MAX);
	record_run_in_history(set, &run);
}

void slot_record_early_success(struct lock_set *set)
{
	const struct job_verdict verdict = job_verdict_of(&set->listener.evidence, TOOL_OK);
	/* A store that does not reply must not delay the next renewal for long. */
	const int64_t timeout_ms = set->job->ttl_ns / 10 / CLOCK_NS_PER_MS;
	struct err ignored;

	if (write_slot_outcome(set, outcome_of_verdict(&verdict), timeout_ms, &ignored) <= 0)
		return;
	slot_record_history(set, &verdict, clock_wall_ns(), TOOL_OK);
	set->has_early_success = true;
}
