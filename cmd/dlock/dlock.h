/*
 * dlock: the job that the command line describes.
 *
 * The main path is command_line.c, and then run.c, which acquires a lock_set, runs the command
 * through supervise.c, and records the time slot of --once through slot.c.
 */
#ifndef SHOAL_CMD_DLOCK_H
#define SHOAL_CMD_DLOCK_H

#include <stdint.h>
#include <sys/types.h>

#include "dlock/names.h"
#include "os/proc/proc_shell.h"
#include "tool/report/status.h"
#include "tool/tool.h"

#define CONFLICT_STATUS TOOL_TEMPFAIL
/* Maximum length of a host name in bytes.  A longer name is truncated. */
#define HOST_MAX        64

/*
 * The parsed command line.  A duration that was not given is 0, or INT64_MAX where that means
 * "forever".
 */
struct dlock_job {
	/* The argument of --store, or NULL to use DLOCK_STORE or the default store. */
	const char *store;
	struct lock_names names;
	char **command;
	char *shell[4]; /* The argv that runs the string of -c with the shell. */
	/*
	 * For `dlock hold`: the process on whose behalf the locks are held.  It is 0 if dlock runs
	 * a command.
	 */
	pid_t pid;
	struct proc_subshells
	    subshells; /* The subshells of that process that run under the lock. */
	/* For `dlock hold --job`: the file GITHUB_ENV.  `pid` is then a sleeping process. */
	const char *job_env_file;
	/* The runner's process or 0, and the shell and session of the step that runs dlock. */
	pid_t runner, first_step, step_session;
	bool shared, close_fd, verbose, restart, fair, no_reenter, no_export;
	bool keeps_store; /* Inner locks do not inherit the store, as for a bulkhead. */
	/* --restart=always: status 0 and a command that cannot be executed are failures too. */
	bool restarts_always;
	/*
	 * The argument of --holders.  With 0 there is one holder, or any number if `shared` is set.
	 */
	unsigned holders;
	bool json; /* Write lines of JSON to stderr instead of messages. */
	/* Store the whole command line on a server, and not only the program's name. */
	bool show_command;
	int64_t wait_ns; /* How long to wait for the locks, or INT64_MAX to wait forever. */
	int64_t ttl_ns, kill_after_ns, takeover_ns;
	bool has_default_ttl;
	int64_t min_hold_ns, max_hold_ns;
	int64_t slot_ns; /* Length of a time slot of --once, or 0 without that option. */
	bool rerun_failed;
	int stop_signal;
	int conflict_status; /* Exit status if a lock cannot be acquired (-E). */
	/* The action of --on-lost: */
	bool continues_if_lost;      /* Let the command keep running after a lock is lost. */
	const char *on_lost_command; /* Shell command to run when a lock is lost, or NULL. */
	struct status status;
	/* The store has accepted a request for this many of the names, in any round. */
	size_t accepted_names;
};

/*
 * Returns the process for which a nested `dlock hold` takes its turn.  A subshell's variables end
 * with it, so no process could release a turn that it took for the whole script.
 */
static inline pid_t dlock_job_inner_pid(const struct dlock_job *job)
{
	return proc_subshells_include(&job->subshells, job->subshells.caller)
	           ? job->subshells.caller
	           : job->pid;
}

#endif
