#include "os/proc/command.h"

#include <assert.h>
#include <unistd.h>

#include "base/deadline.h"
#include "os/clock.h"
#include "os/proc/background.h"
#include "os/proc/leftover_query.h"
#include "os/proc/proc_stat.h"
#include "os/proc/proc_watchdog.h"
#include "os/wait.h"

/* The pause between two checks of the leftovers grows with their age, between these limits. */
#define POLL_MIN_NS  (2 * CLOCK_NS_PER_MS)
#define POLL_MAX_NS  (200 * CLOCK_NS_PER_MS)
#define POLL_DIVISOR 8
/*
 * A process that the command has only just started or signalled needs a moment to detach or exit.
 */
#define SETTLE_NS    (100 * CLOCK_NS_PER_MS)
#define HUP_EXIT_NS  (COMMAND_KILL_AFTER_MS * CLOCK_NS_PER_MS)

enum { FD_END, FD_SIGNAL, FD_WATCHDOG, FD_TIMER, FD_QUERY, OWN_FDS };

static int64_t earlier(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static int64_t never_if_zero(int64_t time_ns)
{
	return time_ns != 0 ? time_ns : INT64_MAX;
}

static int64_t grace_ns(const struct command *c)
{
	return c->spec.kill_after_ms * CLOCK_NS_PER_MS;
}

/* ---- Starting. */

int command_open_signals(struct sig *sig, struct err *e)
{
	return sig_open(sig, sig_forwarded, e);
}

/*
 * Computes when the watchdog stops and kills the command.  The watchdog is only a fallback, so it
 * sends its stop signal a little after end_ns.
 */
static void set_watchdog_times(struct command *c)
{
	const int64_t end_ns = never_if_zero(c->end_ns);

	c->spec.stop_ns =
	    earlier(never_if_zero(c->lease_stop_ns), deadline_after(end_ns, grace_ns(c) / 8));
	c->spec.kill_ns =
	    earlier(never_if_zero(c->lease_kill_ns), deadline_after(end_ns, grace_ns(c)));
}

void command_set_lease(struct command *c, int64_t stop_ns, int64_t kill_ns)
{
	const int64_t previous_ns = c->spec.stop_ns;

	c->lease_stop_ns = stop_ns;
	c->lease_kill_ns = kill_ns;
	set_watchdog_times(c);
	if (c->proc.pid > 0 && c->spec.stop_ns != previous_ns)
		proc_set_time_limit(&c->proc, c->spec.stop_ns, c->spec.kill_ns);
}

/*
 * Lists the descriptors for the child and returns their number.  The caller's descriptors come
 * last, so that they can replace a standard stream.
 */
static size_t list_fds(const struct command *c, struct proc_fd fds[PROC_FDS_MAX])
{
	size_t count = 0;

	for (int i = 0; i < RELAY_STREAMS; i++) {
		const struct proc_fd fd = {relay_command_fd(c->relay, (enum relay_index)i),
		                           STDOUT_FILENO + i};

		if (fd.from != fd.to)
			fds[count++] = fd;
	}
	assert(count + c->spec.fd_count <= PROC_FDS_MAX);
	for (size_t i = 0; i < c->spec.fd_count; i++)
		fds[count++] = c->spec.fds[i];
	return count;
}

static void list_output_pipes(const struct relay *r, int pipes[RELAY_FDS_MAX + 1])
{
	size_t count = 0;

	for (; r != NULL; r = r->outer)
		for (int i = 0; r->is_open && i < RELAY_STREAMS; i++)
			if (r->stream[i].mode != RELAY_OFF && r->stream[i].from > STDERR_FILENO)
				pipes[count++] = r->stream[i].from;
	pipes[count] = 0;
}

static int call_before_hook(const struct command *c, struct err *e)
{
	return c->before != NULL ? c->before(c->arg, e) : 0;
}

static int start_process(struct command *c, struct err *e)
{
	struct proc_fd fds[PROC_FDS_MAX];
	int pipes[RELAY_FDS_MAX + 1];
	struct proc_spec spec = c->spec;

	/*
	 * The watchdog would kill an attached process if we died, so attach only after the `before`
	 * callback has succeeded.
	 */
	if (c->kind == COMMAND_ATTACHED)
		return call_before_hook(c, e) < 0 ? -1
		                                  : proc_attach(&c->proc, &spec, c->attach_pid, e);
	spec.fd_count = list_fds(c, fds);
	spec.fds = fds;
	list_output_pipes(c->relay, pipes);
	spec.output_pipes = pipes[0] != 0 ? pipes : NULL;
	if (proc_prepare(&c->proc, &spec, e) < 0)
		return -1;
	if (call_before_hook(c, e) == 0)
		return proc_launch(&c->proc, &spec, e);
	proc_done(&c->proc);
	return -1;
}

int command_start(struct command *c, struct err *e)
{
	int result;

	c->spec.mask = c->sig != NULL ? &c->sig->before : NULL;
	c->spec.own_group = c->kind == COMMAND_WORKER || !proc_has_terminal();
	c->spec.watchdog = true;
	c->spec.resets_stop_signal = never_if_zero(c->end_ns) != INT64_MAX;
	set_watchdog_times(c);
	c->began_ns = clock_boot_ns();
	result = start_process(c, e);
	c->spec.env = NULL;
	c->spec.fds = NULL;
	c->spec.fd_count = 0;
	return result;
}

/* ---- Ending. */

static int forward_signals(struct command *c)
{
	const int signal = proc_forward(&c->proc, c->sig);
	const bool may_be_reloading = c->stops_after_failure && c->stop_request == SIGHUP;

	if (sig_is_termination(signal) && (c->stop_request == 0 || may_be_reloading)) {
		c->stop_request = signal;
		c->stop_request_ns = clock_boot_ns();
	}
	if (c->relay != NULL)
		c->relay->stop_request = c->stop_request;
	return signal;
}

static void record_command_exit(struct command *c)
{
	c->has_exited = true;
	c->took_ns = clock_boot_ns() - c->began_ns;
	/* A terminal sends its signals to the command and to us, and ours may arrive later. */
	if (c->kind == COMMAND_WRAPPED && c->sig != NULL)
		(void)forward_signals(c);
	/* The command has handled Ctrl-C, so a script goes on as it would without the wrapper. */
	if (c->kind == COMMAND_WRAPPED && c->proc.signal == 0 && c->proc.code == 128 + SIGINT &&
	    c->wait_interrupt == 0 && !c->keeps_ctrl_c)
		sig_set_ctrl_c(false);
}

/*
 * Relays output until the process exits or the deadline passes.  Otherwise a command that writes a
 * lot during its cleanup would block until it is killed.
 */
static int serve_until_exit(struct relay *r, int pidfd, int64_t deadline_ns, struct err *e)
{
	struct pollfd fds[1 + RELAY_FDS_MAX] = {{.fd = pidfd, .events = POLLIN}};

	while (fds[0].revents == 0 && clock_mono_ns() < deadline_ns) {
		if (wait_ready(fds, 1 + relay_poll_fds(r, fds + 1), deadline_ns, e) < 0)
			return -1;
		relay_serve(r, fds + 1);
	}
	return 0;
}

/*
 * Relays output while we wait for descendants.  A shell often exits at once, while the program that
 * it started is still cleaning up.
 */
static int serve_descendants(void *relay, int64_t deadline_ns, struct err *e)
{
	return serve_until_exit(relay, -1, deadline_ns, e);
}

int command_stop(struct command *c, struct err *e)
{
	const int64_t now_ns = clock_boot_ns();
	const int64_t kill_ns = earlier(now_ns + grace_ns(c), never_if_zero(c->lease_kill_ns));
	const int64_t deadline_ns = clock_mono_ns() + (kill_ns - now_ns);
	const struct proc_pause pause = {serve_descendants, c->relay};

	c->needs_stop = false;
	if (c->proc.ended && !proc_find_leftovers(&c->proc))
		return 0;
	/* A service that is still running has survived its HUP, so that was not a stop request. */
	if (c->stops_after_failure && c->stop_request == SIGHUP && !c->has_exited)
		c->stop_request = 0;
	/* From now on the watchdog may send signals, so it must exit before the child is reaped. */
	c->proc.leaves_watchdog = false;
	c->proc.spare_watchdog = NULL;
	proc_set_time_limit(&c->proc, kill_ns, kill_ns);
	proc_begin_stop(&c->proc);
	if ((!c->proc.ended && serve_until_exit(c->relay, c->proc.pidfd, deadline_ns, e) < 0) ||
	    proc_finish_stop(&c->proc, deadline_ns, &pause, e) < 0)
		return -1;
	(void)proc_find_leftovers(&c->proc);
	c->exit_ns = clock_mono_ns();
	record_command_exit(c);
	return 0;
}

static enum command_event stop_at_limit(struct command *c, struct err *e)
{
	c->timed_out = true;
	c->end_ns = 0;
	/* The caller has to go on renewing its leases beside a command that we may not signal. */
	if (kill(c->proc.pid, 0) < 0 && errno == EPERM && !c->has_exited) {
		proc_begin_stop(&c->proc);
		return COMMAND_READY;
	}
	if (command_stop(c, e) < 0)
		return COMMAND_FAILED;
	return c->awaits_descendants ? COMMAND_READY : COMMAND_ENDED;
}

static enum command_event reap_command(struct command *c, struct err *e)
{
	if (c->kind != COMMAND_ATTACHED && proc_wait(&c->proc, NULL, WAIT_FOREVER, e) < 0)
		return COMMAND_FAILED;
	record_command_exit(c);
	/* If we were suspended at the time limit, the watchdog has stopped the command for us. */
	c->timed_out |= c->proc.signal != 0 && c->stop_request == 0 &&
	                clock_boot_ns() >= never_if_zero(c->end_ns);
	return COMMAND_ENDED;
}

void command_done(struct command *c)
{
	const struct proc ended = c->proc;

	if (c->kind == COMMAND_ATTACHED && c->proc.pid > 0)
		proc_detach(&c->proc);
	proc_done(&c->proc);
	c->proc.code = ended.code;
	c->proc.signal = ended.signal;
	if (c->timer > 0)
		close(c->timer);
	if (c->listener > 0)
		close(c->listener);
	c->timer = c->listener = 0;
	c->former_pid = ended.pid;
}

/* ---- Waiting. */

/*
 * Arms the timer for end_ns or alarm_ns, whichever is earlier.  Unlike the timeout of poll(2), the
 * timer also runs while the machine sleeps.
 */
static int arm_command_timer(struct command *c, struct err *e)
{
	const int64_t next_ns = earlier(never_if_zero(c->end_ns), never_if_zero(c->alarm_ns));

	if (next_ns == never_if_zero(c->timer_ns))
		return 0;
	if (c->timer <= 0 && (c->timer = wait_open_timer(e)) < 0)
		return -1;
	c->timer_ns = next_ns;
	return wait_set_timer(c->timer, next_ns, e);
}

static void replace_watchdog(struct command *c)
{
	struct err e;

	if (proc_restart_watchdog(&c->proc, &c->spec, &e) < 0 && c->warn != NULL) {
		err_wrap(&e, "the command continues without a watchdog process");
		c->warn(c->arg, &e);
	}
}

bool command_was_killed(const struct command *c)
{
	const struct proc *p = &c->proc;

	return p->signal != 0 ||
	       (p->code > 128 && p->code <= 128 + SIGSYS && p->code != 128 + SIGPIPE);
}

/* HUP asks many services to reload.  It is a request to stop only if the service ends by it. */
static bool has_survived_hup(const struct command *c)
{
	return c->stop_request == SIGHUP && c->proc.code != 128 + SIGHUP &&
	       (command_was_killed(c) || clock_boot_ns() - c->stop_request_ns > HUP_EXIT_NS);
}

/* A command that has handled HUP or Ctrl-C, and then succeeds, was not stopped by it. */
static bool has_exited_by_itself(const struct command *c)
{
	if (c->needs_stop || c->timed_out || sig_is_termination(c->proc.signal) ||
	    c->proc.signal == SIGKILL)
		return false;
	return c->stop_request == 0 || has_survived_hup(c) ||
	       (c->proc.code == 0 && c->stop_request != SIGTERM);
}

/*
 * Daemons take HUP as a request to reload.  A shell's background jobs ignore INT, and Ctrl-C
 * reaches only our process group.
 */
static bool has_missed_request(pid_t pid, const void *arg)
{
	const struct command *c = arg;

	return leftover_is_detached(&c->proc.leftovers, pid) ||
	       (c->stop_request == SIGINT &&
	        (proc_ignores(pid, SIGINT) || (sig_has_ctrl_c() && getpgid(pid) != getpgrp())));
}

/* Sends TERM to the leftovers that a stop request has not stopped, as they would keep the lock. */
static void repeat_stop_request(const struct command *c)
{
	struct proc_descendants r = proc_get_descendants(&c->proc);

	r.pid = 0;
	r.own_group = false;
	r.accepts = has_missed_request;
	r.arg = c;
	if (c->spec.signals_all && c->stop_request != 0 && c->stop_request != SIGTERM)
		proc_descendants_signal(&r, SIGTERM);
}

/* Decides what happens to the descendants of a command that has just exited. */
static void examine_command_exit(struct command *c)
{
	struct leftovers *leftovers = &c->proc.leftovers;

	c->exit_ns = clock_mono_ns();
	proc_peek_status(&c->proc);
	if (c->stops_after_failure && has_survived_hup(c))
		c->stop_request = 0;
	c->needs_stop = c->stops_after_failure && c->proc.code != 0 && c->stop_request == 0 &&
	                clock_boot_ns() < never_if_zero(c->end_ns);
	if (c->kind == COMMAND_ATTACHED)
		leftovers->parent = 0;
	leftovers->spares_daemons = c->spec.tracks_leftovers && has_exited_by_itself(c);
	if (!leftovers->spares_daemons)
		repeat_stop_request(c);
}

/* Forwards the pending signals, and reaps the adopted processes that have ended. */
static void handle_signals(struct command *c, bool is_exiting)
{
	const int signal = forward_signals(c);

	if (!is_exiting)
		(void)proc_find_leftovers(&c->proc);
	if (!c->has_exited || !sig_is_termination(signal))
		return;
	if (c->proc.code == 0 && c->awaits_descendants)
		c->wait_interrupt = c->stop_request;
	if (signal != SIGTERM)
		repeat_stop_request(c);
}

static bool is_finished(struct command *c)
{
	if (!c->has_exited || c->defers_end || c->needs_stop ||
	    (c->awaits_descendants && proc_find_leftovers(&c->proc)))
		return false;
	if (c->stops_daemons && c->proc.leftovers.spares_daemons && c->stop_request == 0) {
		c->proc.leftovers.spares_daemons = false;
		c->needs_stop = true;
	}
	return !c->needs_stop;
}

static void listen_for_queries(struct command *c)
{
	if (c->owner != NULL && c->listener == 0)
		c->listener = leftover_listen(c->owner);
}

static enum command_event handle_events(struct command *c, const struct pollfd *own, struct err *e)
{
	if (own[FD_SIGNAL].revents != 0 && c->kind != COMMAND_WRAPPED)
		return COMMAND_SIGNAL;
	if (own[FD_SIGNAL].revents != 0)
		handle_signals(c, own[FD_END].revents != 0);
	c->has_exited |= own[FD_END].revents != 0;
	if (own[FD_END].revents != 0 &&
	    (c->spec.tracks_leftovers || c->stops_after_failure || c->defers_end))
		examine_command_exit(c);
	if (is_finished(c))
		return reap_command(c, e);
	if (own[FD_END].revents != 0 && c->proc.leftovers.spares_daemons)
		proc_watchdog_spare_daemons(&c->proc);
	if (c->has_exited && clock_mono_ns() - c->exit_ns >= SETTLE_NS)
		listen_for_queries(c);
	if (own[FD_QUERY].revents != 0)
		leftover_reply(c->listener, &c->proc.leftovers.found);
	if (!c->needs_stop && clock_boot_ns() >= never_if_zero(c->end_ns))
		return stop_at_limit(c, e);
	if (own[FD_WATCHDOG].revents != 0 && !c->has_exited)
		replace_watchdog(c);
	return COMMAND_READY;
}

static int64_t next_poll_ns(const struct command *c)
{
	const int64_t now_ns = clock_mono_ns();

	return now_ns + earlier(POLL_MIN_NS + (now_ns - c->exit_ns) / POLL_DIVISOR, POLL_MAX_NS);
}

enum command_event command_wait(struct command *c, struct pollfd *fds, size_t count,
                                int64_t deadline_ns, struct err *e)
{
	struct pollfd all[OWN_FDS + COMMAND_FDS_MAX + RELAY_FDS_MAX];
	struct pollfd *relayed = all + OWN_FDS + count;
	const bool is_polling = c->has_exited && (!c->proc.ended || c->kind != COMMAND_WORKER);
	const int64_t wake_ns = is_polling ? earlier(deadline_ns, next_poll_ns(c)) : deadline_ns;
	enum command_event event;
	int n;

	assert(count <= COMMAND_FDS_MAX);
	if (arm_command_timer(c, e) < 0)
		return COMMAND_FAILED;
	all[FD_END] = (struct pollfd){.fd = c->has_exited ? -1 : c->proc.pidfd, .events = POLLIN};
	all[FD_SIGNAL] = (struct pollfd){.fd = c->sig != NULL ? c->sig->fd : -1, .events = POLLIN};
	all[FD_WATCHDOG] = (struct pollfd){.fd = c->has_exited ? -1 : c->proc.watchdog_socket};
	all[FD_TIMER] = (struct pollfd){.fd = c->timer > 0 ? c->timer : -1, .events = POLLIN};
	all[FD_QUERY] = (struct pollfd){.fd = c->listener > 0 ? c->listener : -1, .events = POLLIN};
	for (size_t i = 0; i < count; i++)
		all[OWN_FDS + i] = fds[i];
	n = wait_ready(all, OWN_FDS + count + relay_poll_fds(c->relay, relayed), wake_ns, e);
	if (n < 0)
		return COMMAND_FAILED;
	for (size_t i = 0; i < count; i++)
		fds[i] = all[OWN_FDS + i];
	if (n == 0 && !is_polling)
		return COMMAND_TIMEOUT;
	relay_serve(c->relay, relayed);
	event = handle_events(c, all, e);
	return event == COMMAND_READY && n == 0 && wake_ns == deadline_ns ? COMMAND_TIMEOUT : event;
}

int command_run(struct command *c, struct err *e)
{
	enum command_event event = command_start(c, e) < 0 ? COMMAND_FAILED : COMMAND_READY;

	while (event == COMMAND_READY)
		event = command_wait(c, NULL, 0, WAIT_FOREVER, e);
	return event == COMMAND_ENDED ? 0 : -1;
}

/* ---- Leftovers of a command that has ended. */

bool command_has_leftovers(struct command *c)
{
	while (proc_find_leftovers(&c->proc)) {
		if (clock_mono_ns() - c->exit_ns >= SETTLE_NS)
			return true;
		wait_pause(next_poll_ns(c));
	}
	return false;
}

pid_t command_fork_keeper(struct command *c)
{
	pid_t pid;

	listen_for_queries(c);
	c->end_ns = c->alarm_ns = 0;
	c->awaits_descendants = true;
	pid = fork();
	if (pid == 0) {
		background_drop_streams(LEFTOVER_HELPER_NAME);
		c->proc.leftovers.parent = 0;
		c->sig = NULL;
	} else if (pid > 0) {
		cgroup_detach(&c->proc.cgroup);
	}
	return pid;
}
