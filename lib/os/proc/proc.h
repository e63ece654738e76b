/*
 * proc: starts and stops child processes for all tools.
 *
 * The child gets exactly what its struct proc_spec specifies: argv, which no shell joins or splits,
 * descriptors 0 to 2 and those in fds, and our environment with changes.  Descriptors that we
 * opened are close-on-exec.  Descriptors that we inherited are passed on, as with env(1).  SIGPIPE
 * has its default action in the child.
 *
 * If exec fails, proc_start() itself fails, so this differs from a command that exits with status
 * 126 or 127.
 *
 * An optional watchdog process prevents orphans.  When we die, even by kill -9, it sends TERM to
 * the child, and KILL after kill_after_ms.  With own_group, the signals reach all descendants of
 * the child except those in other process groups.  With a mark, a random string in the child's
 * environment, they reach those, too (see os/proc/proc_descendants.h).
 */
#ifndef SHOAL_OS_PROC_PROC_H
#define SHOAL_OS_PROC_PROC_H

#include <errno.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "os/proc/cgroup.h"
#include "os/proc/leftover.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_shell.h"
#include "os/proc/sig.h"
#include "os/proc/terminal.h"

/* Error codes of proc_start(): the command could not be executed. */
#define PROC_NOT_EXECUTABLE 1126
#define PROC_NOT_FOUND      1127
#define PROC_LEASE_LOST     ENOLCK

#define PROC_FDS_MAX 36

struct proc_fd {
	int from; /* a descriptor of this process */
	int to;   /* its number in the child */
};

struct proc_user {
	uid_t uid;
	gid_t gid;
	const gid_t *groups;
	size_t group_count;
};

/* A watchdog that has no child at present.  A pid of 0 means that there is no watchdog. */
struct proc_spare_watchdog {
	pid_t pid;
	int socket;
};

/* assert_valid_spec() in proc.c lists the members that need or exclude each other. */
struct proc_spec {
	char *const *argv;         /* ends with NULL; argv[0] is looked up in PATH */
	const char *program;       /* If not NULL, this file is executed instead of argv[0]. */
	const struct proc_fd *fds; /* `from` and `to` may overlap in any way */
	size_t fd_count;           /* at most PROC_FDS_MAX */
	/* NULL, or a NULL-terminated list of changes: "A=x" sets A, and "A" removes it. */
	const char *const *env;
	const sigset_t *mask; /* Signals to block in the child, or NULL to block no signals. */
	bool own_group;       /* the child leads a process group, to which signals go */
	bool watchdog;
	/*
	 * For root: the child runs as this user, in a session of its own and in the root directory.
	 * It inherits only the descriptors 0 to 2 and those of fds.
	 */
	const struct proc_user *user;
	int stop_signal;   /* Signal that the watchdog and proc_stop() send first; 0 means TERM. */
	int kill_after_ms; /* between stop_signal and KILL */
	/*
	 * Up to PROC_MARK_MAX random characters that env puts into the environment, to identify all
	 * processes that the child starts; NULL: none.  Borrowed until proc_done().
	 */
	const char *mark;
	/* For proc_attach(): the subshells to stop with a script, or NULL.  Borrowed like mark. */
	const struct proc_subshells *subshells;
	/* Also track the descendants with a control group, if possible. */
	bool own_cgroup;
	/* With own_cgroup: we start no other process, so cgroup_share_service() may be used. */
	bool may_share_cgroup;
	/*
	 * We have no other children, so proc_stop() can adopt and stop all processes below us, even
	 * if they have cleared their environment.  Requires reaps_group or proc_adopt().
	 */
	bool is_only_child;
	/*
	 * Follow all descendants by the rule of leftover.h.  We become their reaper.  Needs a mark.
	 */
	bool tracks_leftovers;
	/* With tracks_leftovers: they hold a lock, so all of them get the termination signals. */
	bool signals_all;
	/* proc_stop() reaps the orphans in the child's group, as it always does without a mark. */
	bool reaps_group;
	/*
	 * Descriptors above 2 that the watchdog keeps open as long as it lives; unused entries are
	 * 0.  A lock on them is therefore not released until the child has exited, even if we die
	 * first.
	 */
	int watchdog_fds[PROC_FDS_MAX];
	/*
	 * The socket of a keeper of leases (dlock/pg/keeper.h), above 2 and close-on-exec, or 0.
	 * The watchdog keeps it open, sends the stop signal when it reports POLLRDHUP, and sends
	 * KILL when it reports POLLHUP.  If the lease is already lost, the start fails with
	 * PROC_LEASE_LOST.
	 */
	int lease_fd;
	/*
	 * A 0-terminated list of our ends of the child's output pipes, or NULL.  If we die, the
	 * watchdog drains the pipes, so that SIGPIPE does not interrupt the child's cleanup.
	 */
	const int *output_pipes;
	/* Give stop_signal its default action in the child, even if we ignore it. */
	bool resets_stop_signal;
	bool spares_daemons;   /* processes in other sessions are not signalled or waited for */
	bool leaves_survivors; /* proc_stop() does not wait for descendants that outlive KILL */
	/*
	 * If set, proc_wait() does not wait for the watchdog to exit, so the caller can work
	 * meanwhile.  Save watchdog_pid before proc_done(), and pass it to proc_reap_watchdog().
	 */
	bool leaves_watchdog;
	/*
	 * If set, the watchdog is taken from here and put back when the child has exited, which
	 * saves a fork for each further child.  Call proc_spare_watchdog_close() in the end.
	 */
	struct proc_spare_watchdog *spare_watchdog;
	/*
	 * Initial time limit, as in proc_set_time_limit().  It is in force before the command runs.
	 * 0 or INT64_MAX means no limit.
	 */
	int64_t stop_ns, kill_ns;
};

/*
 * A child process.  The members pid, pidfd, ended, code, signal, watchdog_socket and watchdog_pid
 * are public.
 */
struct proc {
	pid_t pid;
	int pidfd;  /* for wait_ready(): readable when the child has ended; -1 once it is reaped */
	bool ended; /* The child has exited, so `code` and `signal` are valid. */
	struct leftovers leftovers;
	pid_t term_sender; /* The sender of the first TERM that was forwarded, or 0. */
	int code;          /* the exit status, or 128 + signal */
	int signal;        /* the signal that ended it, or 0 */

	bool own_group;
	bool attached; /* The process is not our child; see proc_attach(). */
	bool spares_daemons, leaves_survivors, leaves_watchdog, is_only_child, reaps_group;
	bool signals_all;
	int stop_signal;
	int kill_after_ms;
	const char *mark;
	const struct proc_subshells *subshells;
	struct cgroup cgroup;
	pid_t watchdog_pid;
	/* Our end of the socket pair to the watchdog, or -1 if there is no watchdog. */
	int watchdog_socket;
	int lease_fd;
	struct proc_spare_watchdog *spare_watchdog;
	bool prepared; /* proc_prepare() has been called, but proc_launch() has not. */
	/* Saved if the child shares our terminal and has a watchdog. */
	struct terminal_modes modes;
	bool defers_stop; /* After Ctrl-Z, we stop only once the child has stopped. */
};

/* Fails with ENOSYS if this kernel cannot supervise a child.  Each start checks this first. */
int proc_check_kernel(struct err *e);

/*
 * Starts a child; call proc_done() later.  Returns when the command runs.  Fails with
 * PROC_NOT_FOUND, PROC_NOT_EXECUTABLE (message: "run 'NAME': reason"), or an errno value of fork(2)
 * and the like; no process is left then.  SIGCHLD gets its default action in the caller.
 */
int proc_start(struct proc *p, const struct proc_spec *spec, struct err *e);

/*
 * These start a child in two steps, so that the caller can do other work while the watchdog starts
 * up.  The command runs after proc_launch(), and never if proc_done() is called first.  Both calls
 * take the same spec, except that stop_ns and kill_ns may differ.
 */
int proc_prepare(struct proc *p, const struct proc_spec *spec, struct err *e);
int proc_launch(struct proc *p, const struct proc_spec *spec, struct err *e);

/*
 * Replaces this process by the command, with argv, env and mask of spec; its other members are
 * ignored.  Without a mask, ours stays in force.  Returns only on failure, with the errors of
 * proc_start().
 */
int proc_exec(const struct proc_spec *spec, struct err *e);

/*
 * Supervises a process that is not our child as if proc_start() had started it.  The process is
 * identified by its pid and by spec->mark.  Of the other members of spec, only those about the
 * watchdog and about stopping the child are used.  The exit status cannot be known, and is reported
 * as 255. Fails with ESRCH if there is no such process.
 */
int proc_attach(struct proc *p, const struct proc_spec *spec, pid_t pid, struct err *e);

/* Stops supervising an attached process, which keeps running. */
void proc_detach(struct proc *p);

/*
 * Starts a new watchdog after the previous watchdog has died, which p->watchdog_socket reports as
 * POLLHUP.  Pass the original spec with the current time limit.  After a failure the child has no
 * watchdog.
 */
int proc_restart_watchdog(struct proc *p, const struct proc_spec *spec, struct err *e);

/*
 * Returns the exit status for a wrapper whose proc_start() has failed: 127 if the command was not
 * found, 126 if it is not executable, or else 71.
 */
int proc_start_error_status(const struct err *e);

/* Returns true if proc_start() has failed because a process was writing the program's file. */
bool proc_start_was_busy(const struct err *e);

/*
 * Sets or replaces the child's time limit, which is enforced even while we are stopped by SIGSTOP.
 * The watchdog sends the stop signal at stop_ns and KILL at kill_ns, both in clock_boot_ns() time.
 */
void proc_set_time_limit(const struct proc *p, int64_t stop_ns, int64_t kill_ns);

/*
 * Sets p->code and p->signal without reaping the child, so that its descendants can still be
 * stopped.  p->pidfd must be readable.
 */
void proc_peek_status(struct proc *p);

/* Makes orphans below us our children, or ends that. */
int proc_adopt(struct err *e);
void proc_stop_adopting(void);
bool proc_has_children(void);

/*
 * Updates p->leftovers.found after the child has exited, and returns true if it is not empty.  Also
 * reaps the adopted processes that have ended.  Returns false without tracks_leftovers.
 */
bool proc_find_leftovers(struct proc *p);

/* Returns the processes that proc_stop() would stop.  The result borrows from *p. */
struct proc_descendants proc_get_descendants(const struct proc *p);
/* Returns true if any of them is alive. */
bool proc_has_descendants(const struct proc *p);

/*
 * Returns true if we have a controlling terminal. A child that uses the terminal has to stay in our
 * process group, to get its input, signals and job control; open sig_forwarded for such a child.
 * If the child has a watchdog and is killed by a signal, the terminal's previous modes are
 * restored.
 */
bool proc_has_terminal(void);

/*
 * Sends a signal to the child.  With own_group the signal also goes to the child's process group,
 * and otherwise to all processes that have the child's mark.  It is not an error if the child has
 * already exited.
 */
void proc_signal(const struct proc *p, int signal);

/*
 * Forwards the pending signals of s to the child.  Returns the first signal that asks us to exit,
 * or else the last signal, or 0. Termination signals take priority because timeout(1), systemd and
 * shells send CONT right after TERM.  A signal that the terminal has sent to its whole foreground
 * group is not sent again to a child in our group.
 */
int proc_forward(struct proc *p, const struct sig *s);

/*
 * Waits for the child to exit, forwarding signals from s meanwhile unless s is NULL.  Returns 1 if
 * the child has exited and the results in *p are set, 0 if the deadline (clock_mono_ns()) came
 * first, or -1 on error.
 */
int proc_wait(struct proc *p, const struct sig *s, int64_t deadline_ns, struct err *e);

/*
 * Sends TERM, waits up to kill_after_ms, and then sends KILL.  Returns when the child has been
 * reaped.  With own_group it also waits for the whole process group, and with a mark for all
 * processes that carry the mark.
 */
int proc_stop(struct proc *p, struct err *e);

/* Lets the caller do other work while we wait for descendants of the child. */
struct proc_pause {
	int (*wait)(void *arg, int64_t deadline_ns, struct err *e);
	void *arg;
};

/*
 * These two functions split proc_stop() into two steps, for a child that has not been reaped yet.
 * KILL is sent at the deadline.  `pause` may be NULL.
 */
void proc_begin_stop(const struct proc *p);
int proc_finish_stop(struct proc *p, int64_t deadline_ns, const struct proc_pause *pause,
                     struct err *e);

/* Frees *p, and sends KILL to the child if it is still running.  A zeroed struct is allowed. */
void proc_done(struct proc *p);

/*
 * Waits for a watchdog to exit that was left running because of leaves_watchdog.  Does nothing if
 * pid is 0.
 */
void proc_reap_watchdog(pid_t pid);

/* Ends a spare watchdog, if there is any, and waits until it has exited. */
void proc_spare_watchdog_close(struct proc_spare_watchdog *spare);

/*
 * Closes fd and ends a spare watchdog without waiting.  The watchdog gets a copy of fd and closes
 * it after us, so that a slow last close does not delay us.
 */
void proc_spare_watchdog_close_last(struct proc_spare_watchdog *spare, int fd);

/* Returns true if a lease_fd reports that its lease is lost, and false for the descriptor 0. */
bool proc_is_lease_lost(int lease_fd);

/*
 * Creates a pipe with the read end in ret_fd[0] and the write end in ret_fd[1].  Both are
 * close-on-exec.
 */
int proc_pipe(int ret_fd[2], struct err *e);

#endif
