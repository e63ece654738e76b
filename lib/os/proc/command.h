/*
 * command: runs a user's command on behalf of a wrapper.  Every wrapper uses this module.
 *
 * The command behaves as it would without the wrapper, and inherits the wrapper's descriptors and
 * signal mask.  With a terminal it stays in the wrapper's process group, so that job control works.
 * Without a terminal it leads its own group.  Signals are forwarded to it.  A watchdog process
 * (os/proc/proc.h) stops the command if the wrapper is killed, and is replaced if it is killed
 * itself.
 *
 *		command_open_signals(&sig, &e);
 *		c = (struct command){.spec = {.argv = argv}, .sig = &sig};
 *		command_start(&c, &e);
 *		while (command_wait(&c, fds, count, WAIT_FOREVER, &e) == COMMAND_READY)
 *			... the wrapper's own work ...
 *		command_done(&c);
 *
 * All times except the deadline of command_wait() are those of clock_boot_ns().
 */
#ifndef SHOAL_OS_PROC_COMMAND_H
#define SHOAL_OS_PROC_COMMAND_H

#include <poll.h>

#include "os/proc/proc.h"
#include "os/proc/relay.h"

#define COMMAND_KILL_AFTER_MS 5000 /* the usual time between TERM and KILL */
#define COMMAND_FDS_MAX       24   /* Most descriptors that a caller may pass to command_wait(). */

enum command_kind {
	COMMAND_WRAPPED, /* A wrapper's command; command_wait() forwards signals to it. */
	/*
	 * A command that always leads a process group.  The caller reads signals itself after
	 * COMMAND_SIGNAL.
	 */
	COMMAND_WORKER,
	/*
	 * The existing process attach_pid, which is not our child.  The caller reads signals
	 * itself.
	 */
	COMMAND_ATTACHED
};

struct command {
	/* Set by the caller; zero is a valid value for all members except spec.argv. */
	/* command_start() sets mask, own_group, watchdog, stop_ns and kill_ns. */
	struct proc_spec spec;
	enum command_kind kind;
	pid_t attach_pid;
	const struct sig *sig;
	/* An open relay that carries the command's standard output and error. */
	struct relay *relay;
	int64_t end_ns; /* the command is stopped at this time; 0 or INT64_MAX means never */
	/*
	 * If the command fails without a request to stop, command_wait() sets needs_stop, and the
	 * caller must call command_stop() for the remaining processes.  A HUP that the command
	 * survives is not such a request.
	 */
	bool stops_after_failure;
	/* With awaits_descendants: needs_stop is also set if daemons remain in the end. */
	bool stops_daemons;
	/* Ctrl-C cancels the wrapper's own work, so it counts even if the command handles it. */
	bool keeps_ctrl_c;
	/* Called just before the command starts.  If it fails, the command does not run. */
	int (*before)(void *arg, struct err *e);
	/* Called if the watchdog cannot be replaced. */
	void (*warn)(void *arg, const struct err *e);
	void *arg;
	/* The id under which the awaited leftovers can be queried (leftover_query.h), or NULL. */
	const char *owner;

	/* The caller may change these three between calls of command_wait(). */
	int64_t alarm_ns; /* command_wait() returns at this time; 0 or INT64_MAX means never */
	/*
	 * The command counts as running until its leftovers have ended.  It needs
	 * spec.tracks_leftovers, and may also be set after COMMAND_ENDED, for a further wait.
	 */
	bool awaits_descendants;
	/*
	 * The command is not reaped after its exit, so that its watchdog stays while the caller
	 * decides whether to call command_stop().  Only has_exited and the exit status are set.
	 */
	bool defers_end;

	/* Results: */
	struct proc proc;   /* The command's process; `code` and `signal` hold its exit status. */
	int stop_request;   /* The signal that asked the wrapper to exit, or 0. */
	bool timed_out;     /* The command was stopped because end_ns was reached. */
	bool has_exited;    /* The command itself has exited, but its descendants may still run. */
	bool needs_stop;    /* See stops_after_failure. */
	int wait_interrupt; /* The signal that has stopped the leftovers of a success, or 0. */
	int64_t took_ns;
	pid_t former_pid; /* set by command_done(), which clears proc.pid */

	/* Private: */
	int64_t began_ns, exit_ns, stop_request_ns, lease_stop_ns, lease_kill_ns, timer_ns;
	int timer;    /* A timerfd, or 0 until it is first needed. */
	int listener; /* The socket for queries about leftovers, or 0 until it is needed. */
};

enum command_event {
	COMMAND_FAILED = -1,
	COMMAND_TIMEOUT, /* the deadline came first */
	COMMAND_READY,  /* a descriptor is ready, the alarm is due, or something was handled here */
	COMMAND_SIGNAL, /* a signal is pending; not for COMMAND_WRAPPED */
	COMMAND_ENDED
};

/* Opens the signals that a wrapper passes on; call sig_close() later. */
int command_open_signals(struct sig *sig, struct err *e);

/*
 * Returns when the command runs, and fails as proc_start() does.  spec.fds and spec.env are not
 * used afterwards.  Call command_done() in either case.
 */
int command_start(struct command *c, struct err *e);

/*
 * Sets the expiry of the lease under which the command runs: the command gets the stop signal at
 * stop_ns and KILL at kill_ns.  INT64_MAX means never.  May be called before or after the start.
 * The watchdog enforces these times even while the wrapper is stopped.
 */
void command_set_lease(struct command *c, int64_t stop_ns, int64_t kill_ns);

/* Waits once, and sets the revents of the caller's descriptors. */
enum command_event command_wait(struct command *c, struct pollfd *fds, size_t count,
                                int64_t deadline_ns, struct err *e);

/* Starts a wrapped command and waits for its end. */
int command_run(struct command *c, struct err *e);

/*
 * Sends the stop signal to the command and its descendants, and KILL after spec.kill_after_ms or at
 * the end of the lease.  Returns when they have ended, but see spec.leaves_survivors.  The relay is
 * served meanwhile.  After COMMAND_ENDED it stops the leftovers.
 */
int command_stop(struct command *c, struct err *e);

/*
 * After COMMAND_ENDED, returns true if there are leftovers.  It gives them a moment to exit or to
 * become daemons.
 */
bool command_has_leftovers(struct command *c);

/*
 * After command_has_leftovers(), forks a keeper: a background process that inherits our locks, so
 * that we can exit.  Returns 0 in the keeper, which has no standard streams and ignores signals,
 * and its pid in the caller.  Returns -1 if there is no keeper.  Unless the result is a pid, call
 * command_wait() until COMMAND_ENDED, and then release the locks.
 */
pid_t command_fork_keeper(struct command *c);

/* Also counts the status 128 + N of a shell whose child was killed, except by SIGPIPE. */
bool command_was_killed(const struct command *c);

/* Kills a command that still runs, unless it is attached.  The results stay valid. */
void command_done(struct command *c);

#endif
