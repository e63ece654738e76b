#include "supervise.h"

#include <unistd.h>

#include "ci_job.h"
#include "environ.h"
#include "os/clock.h"
#include "os/proc/command.h"
#include "os/proc/leftover_query.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "report.h"
#include "script.h"
#include "slot.h"
#include "tool/wrap/wrapped.h"

/* How often to look for the end of a CI runner. */
#define POLL_NS (500 * CLOCK_NS_PER_MS)

static_assert(2 * LOCK_NAMES_MAX <= PROC_FDS_MAX, "a command can have all its locks");

struct lock_supervisor {
	struct lock_set *set;
	const struct sig *sig;
	/* Receives SIGURG, which `dlock release --force` sends after revoking a lock. */
	struct sig revocation;
	struct command command;
	/* The lock descriptors that the command inherits. */
	struct proc_fd keep[2 * LOCK_NAMES_MAX];
	int64_t leftover_report_ns; /* 0 while the command runs, and INT64_MAX after the report. */
	struct proc hook;           /* The process of --on-lost=exec:. */
	struct round_facts *facts;
};

/* ---- Starting the command */

/*
 * Collects the descriptors of the held locks, and returns their number.  The watchdog always gets
 * them, and the command inherits them unless -o is given.
 */
static size_t collect_lock_fds(struct lock_supervisor *supervisor)
{
	const struct lock_set *set = supervisor->set;
	size_t count = 0;

	for (size_t i = 0; i < set->count; i++) {
		const struct lock *lock = set->locks[i].lock;

		if (set->locks[i].state != LOCK_STATE_HELD || lock->fd < 0)
			continue;
		supervisor->keep[count++] = (struct proc_fd){lock->fd, lock->fd};
		if (lock->path_fd >= 0)
			supervisor->keep[count++] = (struct proc_fd){lock->path_fd, lock->path_fd};
	}
	return count;
}

static void update_watchdog_lease(struct lock_supervisor *supervisor)
{
	int64_t stop_ns = INT64_MAX;
	int64_t kill_ns = INT64_MAX;

	if (!supervisor->set->job->continues_if_lost)
		lock_set_stop_times(supervisor->set, &stop_ns, &kill_ns);
	command_set_lease(&supervisor->command, stop_ns, kill_ns);
}

/*
 * Syncs the fencing tokens just before the command starts.  The sync overlaps with the preparation
 * of the command, which must not see the tokens until they are durable.
 */
static int sync_tokens(void *arg, struct err *e)
{
	const struct lock_supervisor *supervisor = arg;

	return lock_set_sync_tokens(supervisor->set, e);
}

static void report_command_warning(void *arg, const struct err *e)
{
	const struct lock_supervisor *supervisor = arg;

	dlock_warn(supervisor->set->job, "%s", e->msg);
}

static int start_locked_command(struct lock_supervisor *supervisor, struct err *e)
{
	const struct dlock_job *job = supervisor->set->job;
	size_t count = collect_lock_fds(supervisor);
	const char *env[LOCK_VARIABLES_MAX + 1] = {0};
	struct buf text = {0};
	size_t variables = 0;
	int r;

	lock_environ_put(&text, supervisor->set, supervisor->command.end_ns);
	for (const char *variable = NULL; span_next_name(buf_span(&text), &variable);)
		env[variables++] = variable;

	supervisor->command.spec =
	    (struct proc_spec){.argv = job->command,
	                       .fds = supervisor->keep,
	                       .fd_count = job->close_fd ? 0 : count,
	                       .env = env,
	                       .mark = supervisor->set->mark,
	                       .subshells = &job->subshells,
	                       .own_cgroup = true,
	                       .tracks_leftovers = !job->close_fd,
	                       .signals_all = !job->close_fd,
	                       .leaves_survivors = !job->close_fd,
	                       .may_share_cgroup = job->on_lost_command == NULL,
	                       .stop_signal = job->stop_signal,
	                       .kill_after_ms = (int)(job->kill_after_ns / CLOCK_NS_PER_MS)};
	for (size_t i = 0; i < count; i++)
		supervisor->command.spec.watchdog_fds[i] = supervisor->keep[i].from;
	for (size_t i = 0; i < supervisor->set->count; i++)
		if (supervisor->set->locks[i].turn.fd > 0)
			supervisor->command.spec.watchdog_fds[count++] =
			    supervisor->set->locks[i].turn.fd;
	/*
	 * Give the watchdog the lease first, because dlock may be suspended as soon as the command
	 * runs.
	 */
	update_watchdog_lease(supervisor);
	r = command_start(&supervisor->command, e);
	if (r == 0 && job->pid > 0)
		script_report_acquired(job, env);
	buf_done(&text);
	return r;
}

/* ---- While the command runs */

/*
 * Starts the command of --on-lost=exec:.  It gets neither the main command's mark nor its locks,
 * because it must keep running when the main command is killed.
 */
static void start_on_lost_hook(struct lock_supervisor *supervisor, const struct err *why)
{
	const struct dlock_job *job = supervisor->set->job;
	char *shell[] = {job->shell[0], job->shell[1], (char *)(uintptr_t)job->on_lost_command,
	                 NULL};
	struct buf lost = {0};
	struct err e;

	buf_printf(&lost, "DLOCK_LOST=%s%c", why->msg, '\0');
	if (buf_ok(&lost, &e) < 0 ||
	    proc_start(&supervisor->hook,
	               &(struct proc_spec){.argv = shell,
	                                   .env = (const char *[]){lost.data, NULL},
	                                   .mask = &supervisor->sig->before},
	               &e) < 0)
		dlock_warn(job, "%s", e.msg);
	supervisor->command.proc.leftovers.spared = supervisor->hook.pid;
	buf_done(&lost);
}

static void handle_lost_lock(struct lock_supervisor *supervisor, const struct err *why)
{
	report_lock_lost(supervisor->set->job, why);
	if (!supervisor->facts->is_lost && supervisor->set->job->on_lost_command != NULL)
		start_on_lost_hook(supervisor, why);
	supervisor->facts->is_lost = true;
	if (supervisor->set->job->continues_if_lost)
		supervisor->command.awaits_descendants = false;
}

/*
 * Handles pending SIGURG signals by rechecking the locks.  Returns false and sets *why if a lock is
 * lost.
 */
static bool handle_revocation_signal(struct lock_supervisor *supervisor, struct err *why)
{
	struct sig_received got;
	bool any = false;

	while (sig_next(&supervisor->revocation, &got) == 1)
		any = true;
	return !any || supervisor->facts->is_lost || lock_set_recheck(supervisor->set, why);
}

/* Explains the wait if background processes have outlived the command by a second. */
static void report_awaited_leftovers(struct lock_supervisor *supervisor)
{
	struct buf names = {0};

	if (supervisor->leftover_report_ns == 0)
		supervisor->leftover_report_ns = clock_boot_ns() + CLOCK_NS_PER_SEC;
	if (clock_boot_ns() < supervisor->leftover_report_ns || supervisor->set->job->pid > 0)
		return;
	supervisor->leftover_report_ns = INT64_MAX;
	leftover_put_labels(&names, &supervisor->command.proc.leftovers.found);
	dlock_warn(supervisor->set->job,
	           "waiting for %.*s, which the command has left running; use --close to exit with "
	           "the command",
	           (int)names.len, names.data);
	buf_done(&names);
}

/* Processes under nohup may run forever.  Any other leftover may still be doing the work. */
static bool has_only_nohup_leftovers(const struct command *command)
{
	const struct leftover_list *left = &command->proc.leftovers.found;

	for (unsigned i = 0; i < left->count; i++)
		if (!proc_ignores(left->pid[i], SIGHUP))
			return false;
	return left->count < LEFTOVER_LIST_MAX && !proc_ignores(getpid(), SIGHUP);
}

static bool is_early_success(const struct lock_supervisor *supervisor)
{
	const struct command *command = &supervisor->command;

	if (supervisor->set->slot == 0 || supervisor->set->has_early_success ||
	    supervisor->facts->is_lost)
		return false;
	return !command->timed_out && command->proc.code == 0 && command->stop_request == 0 &&
	       has_only_nohup_leftovers(command);
}

static enum command_event wait_for_event(struct lock_supervisor *supervisor, struct err *e)
{
	struct pollfd fds[] = {{.fd = supervisor->revocation.fd, .events = POLLIN},
	                       {.fd = supervisor->set->listener.fd, .events = POLLIN}};
	enum command_event event;

	if (supervisor->command.has_exited && supervisor->command.proc.leftovers.found.count > 0) {
		report_awaited_leftovers(supervisor);
		if (is_early_success(supervisor))
			slot_record_early_success(supervisor->set);
	}
	if (ci_job_has_ended(supervisor->set))
		return COMMAND_ENDED;
	supervisor->command.alarm_ns = lock_set_next_action_ns(supervisor->set);
	if (supervisor->set->job->runner != 0)
		supervisor->command.alarm_ns =
		    lock_min_ns(supervisor->command.alarm_ns, clock_boot_ns() + POLL_NS);
	event = command_wait(&supervisor->command, fds, 2, WAIT_FOREVER, e);
	if (fds[1].revents != 0)
		job_listener_read(&supervisor->set->listener);
	/*
	 * `dlock release` ends a `dlock hold` with a signal. The script for which the lock was held
	 * keeps running.
	 */
	if (event == COMMAND_SIGNAL)
		return sig_next_termination(supervisor->sig) != 0 ? COMMAND_ENDED : COMMAND_READY;
	return event;
}

static int renew_until_command_ends(struct lock_supervisor *supervisor, struct err *e)
{
	enum command_event event;
	struct err why;

	while ((event = wait_for_event(supervisor, e)) == COMMAND_READY) {
		if (!handle_revocation_signal(supervisor, &why) ||
		    !lock_set_renew(supervisor->set, &why)) {
			if (supervisor->set->job->job_env_file != NULL)
				ci_job_terminate_step(supervisor->set, supervisor->sig);
			handle_lost_lock(supervisor, &why);
			supervisor->command.needs_stop |= !supervisor->set->job->continues_if_lost;
		}
		if (!supervisor->command.needs_stop)
			update_watchdog_lease(supervisor);
		else if (command_stop(&supervisor->command, e) < 0)
			return -1;
	}
	if (event == COMMAND_FAILED)
		return -1;
	supervisor->facts->is_late = supervisor->command.timed_out;
	/*
	 * dlock may have been suspended while the lease expired and the watchdog stopped the
	 * command.
	 */
	if (!supervisor->facts->is_late && !supervisor->facts->is_lost &&
	    !lock_set_check_leases(supervisor->set, &why))
		handle_lost_lock(supervisor, &why);
	return 0;
}

/*
 * Records how the command ended.  A termination signal to the command also counts as a stop from
 * outside, because during a shutdown the command may get the signal at the same time as dlock.
 */
static void record_command_result(struct lock_supervisor *supervisor)
{
	const struct command *command = &supervisor->command;
	struct round_facts *facts = supervisor->facts;

	facts->code = command->wait_interrupt != 0 ? TOOL_SIGNAL + command->wait_interrupt
	                                           : command->proc.code;
	facts->signal = command->proc.signal;
	facts->has_early_success = supervisor->set->has_early_success;
	facts->stop_request = command->stop_request;
	facts->is_stopped = command->stop_request != 0;
	/* We did not stop the command ourselves. */
	if (!facts->is_late && (!facts->is_lost || supervisor->set->job->continues_if_lost))
		facts->is_stopped |=
		    sig_is_termination(command->proc.signal) || command->proc.signal == SIGKILL;
	facts->was_killed = command->stop_request == 0 && command->proc.signal == SIGKILL;
}

/*
 * Lets dlock exit with its command, although leftovers still hold the locks.  A keeper process
 * continues as their supervisor, and so also records the slot and obeys a forced release.
 */
static int leave_locks_to_keeper(struct lock_supervisor *supervisor, struct err *e)
{
	const pid_t pid = command_fork_keeper(&supervisor->command);

	if (pid > 0) {
		lock_set_hand_over(supervisor->set);
		return 0;
	}
	supervisor->set->is_keeper = pid == 0;
	if (pid == 0)
		supervisor->set->job->status.fd = -1;
	return renew_until_command_ends(supervisor, e);
}

int supervise_locked_command(struct lock_set *set, const struct sig *sig, struct round_facts *ret,
                             struct err *e)
{
	static const int signals[] = {SIGURG, 0};
	struct dlock_job *job = set->job;
	/* A keeper has no watchdog to enforce a lease, and could not report --max-hold. */
	const bool must_wait =
	    lock_min_ns(lock_set_next_action_ns(set), job->max_hold_ns) != INT64_MAX ||
	    job->restarts_always || job->pid > 0;
	const bool is_nested = lock_set_is_inherited(set);
	struct lock_supervisor supervisor = {.set = set, .sig = sig, .facts = ret};
	int r;

	if (job->pid > 0 && is_nested) {
		job->pid = dlock_job_inner_pid(job);
		job->subshells = proc_subshells_of(job->pid, job->pid);
	}
	supervisor.command = (struct command){
	    .kind = job->pid > 0 ? COMMAND_ATTACHED : COMMAND_WRAPPED,
	    .attach_pid = job->pid,
	    .sig = sig,
	    .end_ns = job->max_hold_ns != INT64_MAX ? clock_boot_ns() + job->max_hold_ns : 0,
	    .awaits_descendants = must_wait && !job->close_fd && !(is_nested && job->pid > 0),
	    .stops_after_failure = job->restart,
	    /* After status 0, a restart must not add a second copy of a service that has forked. */
	    .stops_daemons = job->restarts_always,
	    .owner = set->mark,
	    .before = sync_tokens,
	    .warn = report_command_warning,
	    .arg = &supervisor};
	if (sig_open(&supervisor.revocation, signals, e) < 0)
		return -1;
	r = start_locked_command(&supervisor, e) < 0 ? -1
	                                             : renew_until_command_ends(&supervisor, e);
	if (r >= 0 && set->slot != 0)
		wrapped_await_cancellation(&supervisor.command);
	/* A turn ends when its command exits, or a service would block all later inner calls. */
	if (r >= 0 && !must_wait &&
	    !(is_nested && supervisor.command.proc.leftovers.spares_daemons) &&
	    command_has_leftovers(&supervisor.command))
		r = leave_locks_to_keeper(&supervisor, e);
	if (r >= 0)
		record_command_result(&supervisor);
	command_done(&supervisor.command);
	sig_close(&supervisor.revocation);
	if (supervisor.hook.pid > 0 && r >= 0)
		r = proc_wait(&supervisor.hook, sig, WAIT_FOREVER, e);
	proc_done(&supervisor.hook);
	return r < 0 ? -1 : 0;
}

int keep_locks_until(struct lock_set *set, const struct sig *sig, int64_t until_ns, struct err *e)
{
	struct pollfd fds[] = {{.fd = sig->fd, .events = POLLIN}, {.events = POLLIN}};
	struct err why;
	int r = 0;

	fds[1].fd = wait_open_timer(e);
	if (fds[1].fd < 0)
		return -1;
	while (r == 0 && !set->was_interrupted && clock_boot_ns() < until_ns &&
	       lock_set_renew(set, &why)) {
		r = wait_set_timer(fds[1].fd, lock_min_ns(lock_set_next_action_ns(set), until_ns),
		                   e);
		if (r == 0 && wait_ready(fds, 2, WAIT_FOREVER, e) < 0)
			r = -1;
		set->was_interrupted = r == 0 && sig_next_termination(sig) != 0;
	}
	close(fds[1].fd);
	return r;
}
