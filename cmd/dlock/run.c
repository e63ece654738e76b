/*
 * run: acquires the locks, runs the command and releases the locks.
 *
 * One such sequence is called a round.  With --restart, rounds are repeated until the command
 * succeeds, and with --restart=always until dlock is stopped.
 */
#include "run.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/backoff.h"
#include "crashes.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "os/proc/command.h"
#include "os/wait.h"
#include "report.h"
#include "slot.h"
#include "supervise.h"
#include "tool/ci.h"
#include "tool/opt.h"
#include "tool/out.h"

#define KILL_AFTER_NS (5 * CLOCK_NS_PER_SEC)

static const struct backoff pauses = {CLOCK_NS_PER_SEC, 30 * CLOCK_NS_PER_SEC};

/* The result of one round of acquiring the locks and running the command. */
struct round_result {
	enum round_outcome outcome;
	int status;
	int code;      /* The exit status of the command itself. */
	int signal;    /* The signal that ended the command, or 0. */
	bool restarts; /* With --restart, another round follows. */
	bool ran;      /* The command was started. */
	/* The command was started, and was not a guard that failed without starting its own. */
	bool may_have_worked;
	bool has_error;
	struct err error;
};

static void set_round_error(struct round_result *end, const struct err *e)
{
	*end = (struct round_result){.outcome = ROUND_FAILED,
	                             .status = tool_status_of(e),
	                             .restarts = lock_error_is_transient(e) || e->code == ETIME ||
	                                         e->code == LOCK_STORE_REPLACED,
	                             .has_error = true,
	                             .error = *e};
}

static bool is_exec_error(const struct err *e)
{
	return e->code == PROC_NOT_FOUND || e->code == PROC_NOT_EXECUTABLE;
}

/* `dlock unlock job` is valid and locks "unlock", so only the missing command reveals it. */
static void explain_missing_command(const struct err *e)
{
	const char *hint = e->code == PROC_NOT_FOUND ? hint_find("", e->msg) : NULL;

	if (hint != NULL)
		explain_no("%s", hint);
}

/* ---- One round */

/*
 * Runs the command while listening for its notices.  With --once we listen even without an
 * enclosing wrapper, to record whether the command did its work in the time slot.
 */
static int supervise_and_listen(struct lock_set *set, const struct sig *sig,
                                struct round_facts *ret, struct err *e)
{
	int r;

	if (set->job->pid == 0 && (set->slot != 0 || job_notice_has_listener()))
		job_listener_open(&set->listener);
	r = supervise_locked_command(set, sig, ret, e);
	job_listener_close(&set->listener);
	return r;
}

/* A command that dlock has stopped has failed, whatever the wrappers inside it have reported. */
static struct job_verdict make_verdict(const struct lock_set *set, bool has_failed, int status)
{
	if (has_failed)
		return (struct job_verdict){.kind = JOB_FAILED, .status = status};
	return job_verdict_of(&set->listener.evidence, status);
}

/* Records the time slot, waits until min_hold_end_ns, and releases the locks.  Updates *facts. */
static void finish_locks(struct lock_set *set, const struct sig *sig, struct round_facts *facts,
                         int64_t min_hold_end_ns, bool may_have_worked)
{
	const struct round_decision decision = round_decide(facts);
	const struct job_verdict verdict =
	    make_verdict(set, decision.record == ROUND_RECORD_FAILURE, decision.recorded_status);
	struct err e;

	set->has_reported_outage = false;
	set->finish_sig = decision.may_wait ? sig : NULL;
	if (set->slot != 0 && decision.record != ROUND_RECORD_NOTHING)
		slot_record_run(set, &verdict, may_have_worked);
	if (set->job->min_hold_ns > 0 && decision.may_wait &&
	    keep_locks_until(set, sig, min_hold_end_ns, &e) < 0)
		dlock_warn(set->job, "%s", e.msg);
	if (!lock_set_release(set, &e) && !facts->is_lost) {
		report_lock_lost(set->job, &e);
		facts->is_lost = true;
	}
	facts->was_interrupted = set->was_interrupted;
	facts->has_ctrl_c = set->was_interrupted && sig_has_ctrl_c();
}

/* Runs the command, releases the locks, and stores the result in *end. */
static void run_with_locks_held(struct lock_set *set, const struct sig *sig,
                                struct round_result *end)
{
	const int64_t min_hold_end_ns = clock_boot_ns() + set->job->min_hold_ns;
	struct round_facts facts = {.restarts_always = set->job->restarts_always};
	struct round_decision decision;
	struct job_verdict verdict;
	bool may_have_worked;
	struct err e;

	set->call.began_ns = clock_wall_ns();
	if (supervise_and_listen(set, sig, &facts, &e) < 0) {
		set_round_error(end, &e);
		end->may_have_worked = !is_exec_error(&e);
		end->restarts |= set->job->restarts_always && is_exec_error(&e);
		(void)lock_set_release(set, &e);
		if (set->is_keeper)
			_exit(end->status);
		return;
	}
	may_have_worked = facts.code == TOOL_OK ||
	                  !job_started_nothing(&set->listener.evidence, set->job->command);
	finish_locks(set, sig, &facts, min_hold_end_ns, may_have_worked);
	if (set->is_keeper)
		_exit(TOOL_OK);
	decision = round_decide(&facts);
	if (decision.outcome == ROUND_LOST)
		report_forced_releases(set);
	verdict = make_verdict(set, decision.outcome != ROUND_COMMAND, decision.status);
	if (set->job->pid == 0)
		job_notice_verdict(&verdict);
	*end = (struct round_result){.outcome = decision.outcome,
	                             .status = decision.status,
	                             .code = facts.code,
	                             .signal = facts.signal,
	                             .restarts = decision.restarts,
	                             .ran = true,
	                             .may_have_worked = may_have_worked};
}

static void exit_if_step_cancelled(struct lock_set *set)
{
	struct err ignored;

	if (!ci_is_step_cancelled())
		return;
	(void)lock_set_release(set, &ignored);
	lock_set_close(set);
	tool_die_by_signal(SIGTERM);
}

/*
 * Returns the exit status for a lock that is not free.  Leftovers may run forever, so `-E 0` would
 * skip every later run without a sign.
 */
static int report_refusal(struct lock_set *set)
{
	const int status = set->job->conflict_status;

	if (set->refusal.kind != JOB_FAILED) {
		job_notice_skipped(set->refusal.reason, status, set->refusal.detail);
		return status;
	}
	set->refusal.status = status != TOOL_OK ? status : CONFLICT_STATUS;
	dlock_warn(set->job, "%s; end them, or give --close to a command that starts a service",
	           set->refusal.detail);
	job_notice_verdict(&set->refusal);
	return set->refusal.status;
}

/*
 * Acquires the locks, unless the time slot of --once is already done.  Returns true if the command
 * may run, or false with the reason in *end.
 */
static bool acquire_unless_slot_done(struct lock_set *set, struct round_result *end)
{
	int64_t now = clock_mono_ns();
	int64_t wait_ns = set->job->wait_ns;
	struct err e;
	enum lock_set_result locks;
	enum slot_state state;
	struct job_verdict skip = {0};

	store_retry_begin(&set->retry, now,
	                  wait_ns > WAIT_FOREVER - now ? WAIT_FOREVER : now + wait_ns);
	/* A store that has replied in an earlier round is waited for without a limit. */
	if (set->job->accepted_names > 0)
		store_retry_succeeded(&set->retry);
	do {
		state = set->slot != 0 ? slot_read_state(set, &skip, &e) : SLOT_DUE;
		locks = state == SLOT_DUE ? lock_set_acquire(set, &e) : LOCK_SET_REFUSED;
		/* Check again, because another host may have run the slot while we waited. */
		if (locks == LOCK_SET_HELD && set->slot != 0)
			state = slot_read_state(set, &skip, &e);
		if (state == SLOT_LOCK_LOST)
			(void)lock_set_release(set, &e);
		if (locks == LOCK_SET_HELD && state == SLOT_DUE) {
			exit_if_step_cancelled(set);
			locks = lock_set_confirm(set, &e);
		}
	} while (state == SLOT_LOCK_LOST || locks == LOCK_SET_LOST);
	if (set->slot != 0)
		slot_report_lock(set, locks == LOCK_SET_ERROR || state == SLOT_ERROR ? &e : NULL);
	if (state == SLOT_DONE)
		slot_report_skip(set, &skip);
	if (locks == LOCK_SET_ERROR || state == SLOT_ERROR)
		set_round_error(end, &e);
	else if (state == SLOT_DONE)
		*end = (struct round_result){.outcome = ROUND_DONE, .status = skip.status};
	else if (locks == LOCK_SET_REFUSED)
		*end = (struct round_result){.outcome = ROUND_HELD, .status = report_refusal(set)};
	return locks == LOCK_SET_HELD && state == SLOT_DUE;
}

/*
 * Detects `dlock NAME -n COMMAND` and `dlock run NAME -- COMMAND`, which would wait for the lock
 * before they fail.  Any other missing program may still be installed by the current holder.
 */
static int check_command_position(const struct dlock_job *job, struct err *e)
{
	char *const *command = job->command;
	bool has_verb;

	if (job->pid > 0)
		return 0;
	has_verb = strcmp(job->names.name[0], "run") == 0 && command[1] != NULL &&
	           strcmp(command[1], "--") == 0;
	if ((!has_verb && command[0][0] != '-') || opts_is_program(command[0]))
		return 0;
	return err_set(e, PROC_NOT_FOUND, "run '%s': %s", command[0], strerror(ENOENT));
}

static void run_lock_round(struct dlock_job *job, const struct store_target *target,
                           struct round_result *end)
{
	struct lock_set *set =
	    tool_alloc(1, sizeof(*set) + job->names.count * sizeof(set->locks[0]));
	struct sig sig = {.fd = -1};
	struct err e;

	if (job->slot_ns != 0)
		slot_begin_call(set, job->slot_ns, job->command);
	if (check_command_position(job, &e) < 0 || lock_set_open(set, job, target, &e) < 0) {
		set_round_error(end, &e);
	} else if (acquire_unless_slot_done(set, end)) {
		if (command_open_signals(&sig, &e) < 0)
			set_round_error(end, &e);
		else
			run_with_locks_held(set, &sig, end);
		/*
		 * Unblock the signals only if another round follows.  Otherwise a late signal must
		 * not change the exit status.
		 */
		if (job->restart && end->restarts && sig.fd >= 0)
			sig_close(&sig);
	}
	(void)lock_set_release(set, &e);
	/* Remove our session or queue entry from the server now, instead of letting it expire. */
	lock_set_close(set);
	free(set);
}

/* ---- --restart */

/* A service manager does not see these failures, so its log would otherwise not show them. */
static void warn_about_failed_service(const struct dlock_job *job, const struct round_result *end,
                                      int64_t pause_ns)
{
	dlock_warn(job, "'%s' %s %d; restarting in %.1f s", job->command[0],
	           end->signal != 0 ? "was killed by signal" : "ended with status",
	           end->signal != 0 ? end->signal : end->code, (double)pause_ns / CLOCK_NS_PER_SEC);
}

static int wait_before_restart(struct dlock_job *job, const struct round_result *end,
                               uint32_t failures)
{
	const int64_t pause_ns = backoff_delay_ns(&pauses, failures, remote_random());
	struct err e;

	if (end->has_error)
		dlock_warn(job, "%s", end->error.msg);
	else
		warn_about_failed_service(job, end, pause_ns);
	report_restart_delay(job, pause_ns);
	return wait_ready(NULL, 0, clock_mono_ns() + pause_ns, &e);
}

/*
 * Reports an error to an enclosing wrapper.  The error counts as a skip only with exit status 75,
 * unless a script hides the status.  With --once, a store that stays busy (for example without a
 * majority) is always a failure, because no host can run the job.
 */
static void notify_wrapper_of_error(const struct dlock_job *job, const struct err *why)
{
	struct job_verdict verdict = {
	    .kind = JOB_FAILED, .reason = SKIP_REFUSED, .status = TOOL_TEMPFAIL};

	if (job->slot_ns == 0 || why->code != LOCK_BUSY) {
		job_notice_skipped(SKIP_REFUSED, TOOL_TEMPFAIL, why->msg);
		return;
	}
	job_detail_printf(verdict.detail, "%s", why->msg);
	job_notice_verdict(&verdict);
}

/* Checks the options of the lease, and sets their defaults, which depend on the store. */
static void choose_lease(struct dlock_job *job, const struct url *store)
{
	int64_t max;

	job->has_default_ttl = job->ttl_ns == 0;
	if (job->has_default_ttl)
		job->ttl_ns = lock_default_ttl_ns(store);
	max = lease_kill_after_max(job->ttl_ns);
	if (job->ttl_ns + job->takeover_ns > LEASE_TTL_MAX_NS)
		tool_usage(
		    "option '--takeover-delay': the delay plus --ttl must not exceed one day");
	if (job->kill_after_ns < 0)
		job->kill_after_ns = max < KILL_AFTER_NS ? max : KILL_AFTER_NS;
	if (job->kill_after_ns > max)
		tool_usage("option '-k': at most %.3g s is allowed with a --ttl of %.3g s",
		           (double)max / CLOCK_NS_PER_SEC, (double)job->ttl_ns / CLOCK_NS_PER_SEC);
}

/* A path locks its file only in a directory store, and an inherited directory is absolute. */
static void ignore_outer_server_for_paths(const struct lock_names *names)
{
	const char *outer = tool_env("DLOCK_OUTER_STORE");
	const bool is_server = outer != NULL && *outer != '/';

	for (size_t i = 0; is_server && i < names->count; i++)
		if (lock_name_is_path(names->name[i]))
			(void)unsetenv("DLOCK_OUTER_STORE");
}

int run_dlock_job(struct dlock_job *job)
{
	struct round_result end = {0};
	struct crash_series crashes = {0};
	uint32_t failures = 0;
	uint32_t rounds = 0;
	struct store_target target;

	ignore_outer_server_for_paths(&job->names);
	find_lock_store(job->store, &target);
	choose_lease(job, &target.url);
	if (target.url.scheme == URL_FILE && job->names.count > 1)
		lock_names_order_paths(&job->names);
	create_lock_store_parents(&target);
	for (;;) {
		int64_t from_ns = clock_mono_ns();

		run_lock_round(job, &target, &end);
		/*
		 * After the first round, a reply from the wrong cluster is not a reason to give up.
		 */
		end.restarts |= rounds++ > 0 && end.has_error && end.error.code == LOCK_WRONG_STORE;
		if (!job->restart || !end.restarts)
			break;
		failures = clock_mono_ns() - from_ns > pauses.max_ns && end.ran ? 1 : failures + 1;
		if (!end.has_error || is_exec_error(&end.error))
			crashes_add(&crashes, job);
		if (wait_before_restart(job, &end, failures) < 0)
			break;
	}
	if (rounds == 1 && !end.may_have_worked && end.status != TOOL_OK)
		job_notice_not_started();
	if (end.has_error)
		notify_wrapper_of_error(job, &end.error);
	report_dlock_outcome(job, end.outcome, end.status,
	                     end.status == TOOL_SIGNAL + end.signal ? end.signal : 0,
	                     end.has_error ? &end.error : NULL);
	if (end.has_error && !job->json)
		explain_missing_command(&end.error);
	store_target_done(&target);
	lock_names_done(&job->names);
	status_done(&job->status);
	return end.status;
}
