/*
 * proc_shell: finds the shell that has started this process.
 *
 * The parent is often not that shell: `$(cmd 2>/dev/null)` and `$(cmd || true)` put a short-lived
 * subshell in between.  If /proc cannot be read, the first two functions return
 * the parent.
 */
#ifndef SHOAL_OS_PROC_PROC_SHELL_H
#define SHOAL_OS_PROC_PROC_SHELL_H

#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>

/* Returns the nearest ancestor that is not a subshell, which is the shell's $$. */
pid_t proc_shell_script(void);

/* Returns the ancestor that reads standard output through a pipe, or else proc_shell_script(). */
pid_t proc_shell_reader(void);

/* Returns true if the process runs a well-known shell. */
bool proc_is_shell(pid_t pid);

/* Returns true if a process reads the output of another, as the shell of `$(...)` does. */
bool proc_reads_output_of(pid_t reader, pid_t writer);

/* Returns true if an ancestor of this process is a shell that has the pipe open for writing. */
bool proc_shell_writes_to(const struct stat *pipe);

/*
 * The subshells of a script that have the variables which this process prints: those that called
 * us, and those that start later.  /proc shows only the environment that a subshell had at the
 * script's start, so a mark cannot identify them.  A zeroed struct includes no process.
 */
struct proc_subshells {
	pid_t script;
	pid_t caller;     /* The result of proc_shell_reader(). */
	uint64_t stack;   /* The address of the script's stack, which its forks share. */
	bool is_subshell; /* The script itself is a subshell, as with `--pid $BASHPID`. */
	/* This process, whose start separates the earlier subshells from the later subshells. */
	pid_t first_pid;
	uint64_t first_tick;
};

struct proc_subshells proc_subshells_of(pid_t script, pid_t caller);
bool proc_subshells_include(const struct proc_subshells *subshells, pid_t pid);

/*
 * A script goes on if its trap for TERM returns.  This shell code, whose %d is the number of the
 * stop signal, makes VTALRM raise that signal and then exit with the status of a lost lock.  Every
 * shell knows VTALRM, and scripts have no use for it.  $$ would be wrong in a subshell.
 */
#define PROC_SHELL_STOP_TRAP                                             \
	"trap 'IFS=\" \" read -r shoal_pid shoal_rest </proc/self/stat;" \
	"kill -%d $shoal_pid;exit 70' VTALRM"

/*
 * Returns VTALRM in place of a stop signal if the process is one of these shells and catches
 * VTALRM.  The script also gets it if it catches only the stop signal, because a subshell has
 * evaluated the code above; VTALRM then ends the script.  Otherwise returns `signal`.  `subshells`
 * may be NULL.
 */
int proc_subshells_signal(const struct proc_subshells *subshells, pid_t pid, int signal);

#endif
