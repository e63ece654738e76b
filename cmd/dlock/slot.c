#include "slot.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/le.h"
#include "holder.h"
#include "os/clock.h"
#include "os/wait.h"
#include "report.h"
#include "target.h"
#include "tool/out.h"

#define MACHINE_ID_MAX 64

/*
 * The checksums are keyed with the machine's id, which the store does not know, so that its readers
 * cannot test guesses of a secret argument.  For local users, who know the id, the checksum of the
 * command is too short to confirm a guess.
 */
static void identify_call(char *const *command, struct once_call *ret)
{
	unsigned char digest[HASH_BLAKE2B_LEN], boot_id[CLOCK_BOOT_ID_SIZE];
	struct buf text = {0};
	struct err ignored;

	if ((file_read(AT_FDCWD, "/etc/machine-id", MACHINE_ID_MAX, &text, &ignored) < 0 ||
	     text.len == 0) &&
	    clock_boot_id(boot_id, &ignored) == 0)
		buf_add(&text, boot_id, sizeof(boot_id));
	buf_printf(&text, "dlock --once %s %ju", holder_host_name(), (uintmax_t)geteuid());
	hash_blake2b_256(text.data, text.len, digest);
	ret->caller_id = le_get32(digest) | 1;
	for (; *command != NULL; command++) {
		buf_add_char(&text, '\0');
		buf_add_str(&text, *command);
	}
	out_check_memory(&text);
	hash_blake2b_256(text.data, text.len, digest);
	ret->command_id = le_get16(digest);
	buf_done(&text);
}

void slot_report_lock(const struct lock_set *set, const struct err *error)
{
	static const unsigned char key[HASH_SIP_KEY_LEN];
	const char *store_id = lock_store_id(set->locks[0].lock);
	char id[2 * sizeof(uint64_t) + 1] = "";
	struct buf text = {0};

	/* A call that dlock refuses is a failure of the job itself. */
	if (error != NULL) {
		if (error->code != LOCK_UNSUPPORTED)
			job_notice_once(SKIP_NO_STORE);
		return;
	}
	if (*store_id == '\0')
		url_put_identity(&text, &set->target->url);
	buf_printf(&text, "%s\n%s", store_id, set->locks[0].name);
	out_check_memory(&text);
	if (*store_id != '\0' || !url_is_local(&set->target->url))
		snprintf(id, sizeof(id), "%016jx", (uintmax_t)hash_sip(key, text.data, text.len));
	job_notice_once(id);
	buf_done(&text);
}

void slot_begin_call(struct lock_set *set, int64_t length_ns, char *const *command)
{
	struct once_call *call = &set->call;

	call->began_ns = clock_wall_ns();
	call->east_s = clock_utc_offset_s(call->began_ns);
	call->slot = once_slot(call->began_ns, length_ns, call->east_s);
	/* A slot that is longer than the time since 1970 would get 0, which means no --once. */
	set->slot = call->slot = call->slot != 0 ? call->slot : 1;
	identify_call(command, call);
}

int64_t slot_start(const struct lock_set *set)
{
	return once_slot_start(set->slot, set->job->slot_ns, clock_utc_offset_s);
}

/* ---- Before the run */

struct slot_records {
	enum once_outcome outcome; /* The outcome in the note, if the slot is done. */
	struct buf history;
};

/* A different UTC offset in our own time zone is only a change of daylight saving time. */
static int check_time_zone(const struct lock_set *set, struct span history, struct err *e)
{
	struct once_run last;

	(void)once_find_run(history, ONCE_ANY_SLOT, &last);
	if (last.call.caller_id == 0 ||
	    last.call.east_s == clock_utc_offset_s(last.call.began_ns) ||
	    !once_zones_conflict(&last.call, &set->call, set->job->slot_ns))
		return 0;
	return err_set(e, LOCK_UNSUPPORTED,
	               "cannot tell whether '%s' is due: it last ran in the time zone UTC%+g, "
	               "which has another date now; give dlock the same TZ on all hosts",
	               set->locks[0].name, (double)last.call.east_s / 3600);
}

static void describe_run(const char *name, struct span line, char ret[JOB_DETAIL_MAX + 1])
{
	const struct json_value run = parse_store_line(line);
	struct buf text = {0};

	buf_printf(&text, "'%s' was run already", name);
	if (line.len > 0) {
		buf_add_str(&text, " on ");
		holder_member_text(&run, "host", &text);
		buf_add_str(&text, " at ");
		holder_member_text(&run, "began", &text);
		buf_add_str(&text, ", and ended with status ");
		holder_member_text(&run, "status", &text);
	}
	job_detail_printf(ret, "%.*s", (int)text.len, text.data);
	buf_done(&text);
}

/*
 * Decides about a slot that has been run.  After a failure the commands are not compared: the call
 * fails anyway, and --rerun-failed may bring a corrected command.
 */
static enum slot_state decide_skip(const struct lock_set *set, const struct slot_records *records,
                                   struct job_verdict *ret, struct err *e)
{
	struct once_run run;
	const struct span line = once_find_run(buf_span(&records->history), set->slot, &run);
	const enum once_outcome outcome = records->outcome == ONCE_UNKNOWN && line.len > 0
	                                      ? once_outcome_of_status(run.status)
	                                      : records->outcome;

	*ret = (struct job_verdict){.kind = JOB_SKIPPED, .reason = once_skip_reason(outcome)};
	describe_run(set->locks[0].name, line, ret->detail);
	if (once_can_rerun(outcome)) {
		/* The history is less durable than the outcome, so it may lack the status. */
		ret->status = run.status != 0 ? run.status : TOOL_NO;
		return set->job->rerun_failed ? SLOT_DUE : SLOT_DONE;
	}
	if (run.call.caller_id != set->call.caller_id ||
	    run.call.command_id == set->call.command_id)
		return SLOT_DONE;
	err_set(e, LOCK_UNSUPPORTED,
	        "'%s' has already run in this slot with a different command; give each job its own "
	        "name, or compute arguments that vary, "
	        "such as $(date), inside \"sh -c '...'\"",
	        set->locks[0].name);
	return SLOT_ERROR;
}

/* A history that can never be read, such as another program's file, must not stop the job. */
static int read_slot_records(const struct lock_set *set, struct slot_records *ret, struct err *e)
{
	struct lock *lock = set->locks[0].lock;
	struct buf note = {0};
	int r = lock_read_text(lock, LOCK_NOTE, &note, lock_reply_deadline(), e);

	if (r == 0)
		r = once_is_done(buf_span(&note), set->slot, &ret->outcome, e);
	buf_done(&note);
	buf_clear(&ret->history);
	if (r < 0 || lock_read_text(lock, LOCK_RUNS, &ret->history, lock_reply_deadline(), e) == 0)
		return r;
	return lock_error_is_transient(e) || (r > 0 && ret->outcome == ONCE_UNKNOWN) ? -1 : r;
}

enum slot_state slot_read_state(struct lock_set *set, struct job_verdict *ret_skip, struct err *e)
{
	enum lock_set_result retry = LOCK_SET_RETRY;
	struct slot_records records = {0};
	enum slot_state state = SLOT_DUE;
	int done;

	do
		done = read_slot_records(set, &records, e);
	while (done < 0 && (retry = lock_set_await_retry(set, e)) == LOCK_SET_RETRY);
	if (done < 0 || check_time_zone(set, buf_span(&records.history), e) < 0)
		state = retry == LOCK_SET_LOST ? SLOT_LOCK_LOST : SLOT_ERROR;
	else if (done > 0)
		state = decide_skip(set, &records, ret_skip, e);
	buf_done(&records.history);
	return state;
}

void slot_report_skip(const struct lock_set *set, const struct job_verdict *skip)
{
	if (skip->status != TOOL_OK)
		dlock_warn(set->job, "%s; to run it again in this slot, add --rerun-failed",
		           skip->detail);
	else if (set->job->verbose)
		dlock_warn(set->job, "%s", skip->detail);
	job_notice_skipped(skip->reason, skip->status, skip->detail);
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

/* Returns -1 only for an error that a retry can fix, because the job also works without history. */
static int write_run_history(struct lock_set *set, const struct once_run *run, int64_t timeout_ms,
                             struct err *e)
{
	struct lock *lock = set->locks[0].lock;
	int64_t deadline_ns = wait_deadline_ms(timeout_ms);
	struct buf old = {0};
	struct buf new = {0};
	int r = lock_read_text(lock, LOCK_RUNS, &old, deadline_ns, e);

	if (r == 0 &&
	    (set->target->url.scheme != URL_FILE || once_is_run_history(buf_span(&old)))) {
		once_add_run(buf_span(&old), run, &new);
		r = buf_ok(&new, e) < 0
		        ? -1
		        : lock_write_text(lock, LOCK_RUNS, buf_span(&new), deadline_ns, e);
	}
	buf_done(&old);
	buf_done(&new);
	return r < 0 && lock_error_is_transient(e) ? -1 : 0;
}

/*
 * Adds the run to the history, and then its slot and outcome to the lock's note, so that a caller
 * that finds the slot done also finds the run's status.  The result is that of the note's write.
 */
static int write_slot_records(struct lock_set *set, const struct once_run *run,
                              enum once_outcome outcome, int64_t timeout_ms, struct err *e)
{
	struct lock *lock = set->locks[0].lock;
	int n = write_run_history(set, run, timeout_ms, e);
	const int64_t deadline_ns = wait_deadline_ms(timeout_ms);
	struct buf old = {0};
	struct buf new = {0};

	if (n == 0)
		n = lock_read_text(lock, LOCK_NOTE, &old, deadline_ns, e);
	/* once_add() keeps a success, so remove ours if the work has since been stopped. */
	if (set->has_early_success && !set->has_delayed_finish)
		while (old.len > 0 && old.data[--old.len] != ' ')
			;
	if (n == 0) {
		once_add(buf_span(&old), set->slot, outcome, &new);
		n = buf_ok(&new, e);
	} else {
		treat_refusal_as_outage(e);
	}
	if (n == 0)
		n = lock_write_text(lock, LOCK_NOTE, buf_span(&new), deadline_ns, e);
	buf_done(&old);
	buf_done(&new);
	return n;
}

static struct once_run make_ended_run(const struct lock_set *set, const struct job_verdict *verdict)
{
	const enum skip_reason skip = verdict->kind == JOB_SKIPPED ? verdict->reason : SKIP_NONE;

	return (struct once_run){.call = set->call,
	                         .name = set->locks[0].name,
	                         .host = holder_host_name(),
	                         .start = slot_start(set),
	                         .ended_ns = clock_wall_ns(),
	                         .status = verdict->status,
	                         .skip = skip};
}

/*
 * Without the record, the next dlock would run the slot again, so an outage of any length is waited
 * out.  Only the holder may write the note, so a lock that has expired is acquired again.
 */
void slot_record_run(struct lock_set *set, const struct job_verdict *verdict, bool is_done)
{
	const struct once_run run = make_ended_run(set, verdict);
	const enum once_outcome outcome = outcome_of_verdict(verdict);
	struct err e;
	int n;

	if (!is_done) {
		(void)write_run_history(set, &run, LOCK_REPLY_MS, &e);
		return;
	}
	do {
		n = write_slot_records(set, &run, outcome, LOCK_REPLY_MS, &e);
		if (n == 0 && set->has_delayed_finish &&
		    (n = lock_set_reacquire(set, &set->locks[0], &e)) > 0)
			n = write_slot_records(set, &run, outcome, LOCK_REPLY_MS, &e);
	} while (n < 0 && lock_set_await_finish_retry(set, &e));
	if (n == 0)
		err_set(&e, ESTALE, "the lock was lost");
	if (n <= 0)
		dlock_warn(set->job, "cannot record that '%s' is done, so it may be run again: %s",
		           set->locks[0].name, e.msg);
}

void slot_record_early_success(struct lock_set *set)
{
	const struct job_verdict verdict = job_verdict_of(&set->listener.evidence, TOOL_OK);
	const struct once_run run = make_ended_run(set, &verdict);
	/* A store that does not reply must not delay the next renewal for long. */
	const int64_t timeout_ms = set->job->ttl_ns / 10 / CLOCK_NS_PER_MS;
	struct err ignored;

	set->has_early_success =
	    write_slot_records(set, &run, outcome_of_verdict(&verdict), timeout_ms, &ignored) > 0;
}
