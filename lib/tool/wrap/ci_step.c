/*
 * ci_step: notices that a CI runner cancels the step in whose foreground a wrapper runs.
 *
 * GitHub sends INT to the step's shell, TERM 7.5 seconds later, and KILL after 2.5 more.  The
 * shell passes on nothing.  A helper process therefore sends the wrapper TERM when the shell dies.
 *
 * bash survives the INT while it waits for a command, and a lock may become free meanwhile.  The
 * only trace of that signal is that the shell has woken up without reaping a child.  As that may
 * have other causes, it only delays the start of a command until the TERM would have arrived.
 *
 * On GitLab, a tool looks for the runner's stop script before it retries or starts a command.  A
 * longer pause after status 143 would not be enough to notice a cancellation: a cancelled ssh exits
 * with status 255, make exits with status 2, and each process that ignores TERM delays the
 * wrapper's signal by six seconds.  The runner's stop script only causes a wait, and the pause
 * remains in case the runner changes that script.
 */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/deadline.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/detached.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_shell.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "tool/ci.h"
#include "tool/tool.h"
#include "tool/wrap/due_env.h"

#define ANCESTORS_MAX    32
#define POLL_MS          100
#define SETTLE_MS        1000
#define SUSPICION_MS     9000
#define GITLAB_STOP_MS   30000 /* The runner kills the container after about 20 seconds. */
#define GITLAB_PAUSE_MS  10000 /* The runner waits up to six seconds for each process. */
/* This lets a wrapper release what it has just acquired, or read the rest of a pipe. */
#define TERM_DELAY_MS    200
/* The shell whose death an enclosing wrapper passes on, so that TERM arrives only once. */
#define WATCHED_VARIABLE "SHOAL_STEP_SHELL"

/* The wrapper and its helper process share this memory. */
struct shell_activity {
	_Atomic uint64_t
	    wakeups;             /* 0 unless the shell was waiting for a child at the last check. */
	_Atomic uint64_t reaped; /* This number grows when the shell reaps a child. */
	_Atomic int64_t suspected_until_ns;
	/* The shell's newest child at the last check, or 0 if it had just reaped a child. */
	_Atomic pid_t newest_child;
	_Atomic bool is_cancelled, has_left_foreground;
};

static struct {
	pid_t wrapper, shell;
	pid_t child; /* The shell waits for this process, which is the wrapper or its ancestor. */
	int shell_fd, wrapper_fd;
	bool sends_term;
	int64_t awaits_term_until_ns;    /* Set by ci_note_command_status(). */
	pid_t signaller;                 /* Set by ci_set_signaller(). */
	struct shell_activity *activity; /* NULL if no step is watched. */
} step;

/* ---- Finding the step's shell. */

/* The runner itself has GITHUB_ACTIONS, but GITHUB_ENV names another file in each step. */
static bool belongs_to_step(pid_t pid)
{
	const char *name = tool_env("GITHUB_ENV") != NULL ? "GITHUB_ENV" : "GITHUB_ACTIONS";
	const size_t len = strlen(name);
	struct buf text = {0};
	bool belongs = false;

	(void)proc_read_file(pid, "environ", &text);
	for (const char *entry = NULL; span_next_name(buf_span(&text), &entry);)
		belongs |= strncmp(entry, name, len) == 0 && entry[len] == '=' &&
		           strcmp(entry + len + 1, tool_env(name)) == 0;
	buf_done(&text);
	return belongs;
}

/*
 * Returns true if the shell may not be waiting for this child.  After '&' a shell makes its child
 * ignore INT and read /dev/null, and programs may undo the first.  With job control, the child has
 * its own process group instead.
 */
static bool may_be_background(pid_t child, pid_t shell)
{
	return proc_ignores(child, SIGINT) ||
	       (proc_ignores(child, SIGHUP) && !proc_ignores(shell, SIGHUP)) ||
	       (child != getpid() && proc_fd_is_null(child, STDIN_FILENO) &&
	        !proc_fd_is_null(shell, STDIN_FILENO)) ||
	       (getpgid(child) != getpgid(shell) && !proc_has_name(child, "timeout"));
}

/* Returns true if this process is in the foreground of a step's shell. */
static bool find_waiting_shell(void)
{
	pid_t parent = getppid();

	step.shell = step.wrapper;
	for (int i = 0; i < ANCESTORS_MAX && parent > 1 && belongs_to_step(parent); i++) {
		step.child = step.shell;
		step.shell = parent;
		parent = proc_parent(parent);
	}
	/* Other programs may exit without waiting for a child, which is not a cancellation. */
	return step.child != 0 && proc_is_shell(step.shell) &&
	       !proc_ignores(step.wrapper, SIGINT) && !may_be_background(step.child, step.shell);
}

/*
 * The runner is recognized by its name, because the parent of a step may be only a launcher that
 * exits with the step.
 */
pid_t ci_find_runner(pid_t *ret_step)
{
	pid_t at = getpid();

	for (int i = 0; i < ANCESTORS_MAX && at > 1; i++) {
		*ret_step = at;
		at = proc_parent(at);
		if ((proc_has_name(at, "Runner.Worker") || proc_has_name(at, "act")) &&
		    !belongs_to_step(at))
			return at;
	}
	return 0;
}

/* ---- Watching it. */

/* A program that exits and leaves the wrapper running has put it in the background. */
static bool is_in_foreground(void)
{
	return proc_descends_from(step.wrapper, step.child);
}

/* Returns how often the shell has gone to sleep, or 0 if it is not waiting for a child now. */
static uint64_t count_shell_wakeups(void)
{
	static const char key[] = "\nvoluntary_ctxt_switches:";
	struct buf text = {0};
	const char *at = strcmp(proc_read_file(step.shell, "wchan", &text), "do_wait") == 0
	                     ? strstr(proc_read_file(step.shell, "status", &text), key)
	                     : NULL;
	const uint64_t count = at != NULL ? strtoull(at + strlen(key), NULL, 10) : 0;

	buf_done(&text);
	return count;
}

/* This needs no descriptor, because a fork of the wrapper may have closed all of them. */
static bool has_shell_exited(void)
{
	return proc_parent(step.child) != step.shell;
}

/* Returns the shell's newest child, or the wrapper's ancestor if the kernel lists no children. */
static pid_t read_newest_child(void)
{
	struct buf text = {0};
	pid_t newest = step.child;
	char name[48], *end;

	snprintf(name, sizeof(name), "task/%d/children", (int)step.shell);
	for (const char *at = proc_read_file(step.shell, name, &text);; at = end) {
		const long pid = strtol(at, &end, 10);

		if (pid <= 0)
			break;
		newest = (pid_t)pid;
	}
	buf_done(&text);
	return newest;
}

/* Between two commands, the newest child is a background job, so the shell must be asleep. */
static pid_t find_awaited_child(void)
{
	for (int i = 0; i < SETTLE_MS; i++) {
		const pid_t newest = read_newest_child();
		const char state = proc_state(step.shell);

		if (state != 'R' && state != 'D' && read_newest_child() == newest)
			return i > 0 && has_shell_exited() ? 0 : newest;
		wait_pause(wait_deadline_ms(1));
	}
	return 0;
}

/* A shell that exits by itself has waited for its last command, so that process is gone. */
static bool has_shell_left_command(void)
{
	return step.activity->newest_child != 0 && proc_parent(step.activity->newest_child) != 0;
}

static void examine_shell(void)
{
	struct shell_activity *a = step.activity;
	const pid_t newest_child = find_awaited_child();
	const uint64_t before = a->wakeups, reaped_before = a->reaped;
	const uint64_t wakeups = count_shell_wakeups();
	const uint64_t reaped = proc_stat_read_number(step.shell, PROC_STAT_CHILD_FAULTS);
	const bool has_exited = has_shell_exited();

	if (!is_in_foreground() || (has_exited && !has_shell_left_command()))
		a->has_left_foreground = true;
	else if (has_exited)
		a->is_cancelled = true;
	else
		a->newest_child = reaped == reaped_before ? newest_child : 0;
	if (reaped != reaped_before)
		a->wakeups = 0;
	a->reaped = reaped;
	if (wakeups == 0)
		return;
	if (before != 0 && wakeups > before && reaped == reaped_before)
		a->suspected_until_ns = wait_deadline_ms(SUSPICION_MS);
	a->wakeups = wakeups;
}

static int watch_shell(void *arg)
{
	struct pollfd fds[] = {{.fd = step.wrapper_fd, .events = POLLIN},
	                       {.fd = step.shell_fd, .events = POLLIN}};
	const struct shell_activity *a = step.activity;
	struct err ignored;

	(void)arg;
	/* A second fork hides this process from a wrapper that waits for all of its children. */
	if (fork() != 0)
		return 0;
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		(void)detached_drop_stream(fd);
	while (!a->is_cancelled && !a->has_left_foreground &&
	       wait_ready(fds, 2, wait_deadline_ms(POLL_MS), &ignored) >= 0 && fds[0].revents == 0)
		examine_shell();
	if (a->is_cancelled && step.sends_term &&
	    wait_readable(step.wrapper_fd, wait_deadline_ms(TERM_DELAY_MS), &ignored) == 0)
		(void)syscall(SYS_pidfd_send_signal, step.wrapper_fd, SIGTERM, NULL, 0);
	return 0;
}

static void start_shell_watcher(void)
{
	const int keep[] = {step.shell_fd, step.wrapper_fd};
	const struct detached_spec spec = {
	    .run = watch_shell, .keep = keep, .keep_count = 2, .name = "shoal-ci"};
	void *memory = mmap(NULL, sizeof(*step.activity), PROT_READ | PROT_WRITE,
	                    MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	struct detached child;
	struct err ignored;

	if (memory == MAP_FAILED)
		return;
	step.activity = memory;
	step.activity->newest_child = find_awaited_child();
	step.activity->reaped = proc_stat_read_number(step.shell, PROC_STAT_CHILD_FAULTS);
	if (detached_fork(&child, &spec, &ignored) == 0)
		(void)detached_wait(&child);
}

void ci_watch_step(void)
{
	const char *watched = tool_env(WATCHED_VARIABLE);
	char shell[16];
	struct err ignored;

	if (step.wrapper != 0)
		return;
	step.wrapper = getpid();
	if (tool_env("GITHUB_ACTIONS") == NULL || !find_waiting_shell())
		return;
	snprintf(shell, sizeof(shell), "%d", (int)step.shell);
	step.sends_term = watched == NULL || strcmp(watched, shell) != 0;
	step.shell_fd = wait_open_pid(step.shell, &ignored);
	step.wrapper_fd = wait_open_pid(step.wrapper, &ignored);
	if (step.shell_fd >= 0 && step.wrapper_fd >= 0 && setenv(WATCHED_VARIABLE, shell, 1) == 0)
		start_shell_watcher();
	file_close(&io_os, step.shell_fd);
	file_close(&io_os, step.wrapper_fd);
}

/* The script enters the container through `docker exec`, and signals only older processes. */
static bool is_gitlab_stop_script(pid_t pid, const void *unused)
{
	struct buf words = {0};
	bool is_script;

	(void)unused;
	if (pid > (step.signaller != 0 ? step.signaller : step.wrapper) && proc_parent(pid) == 0)
		(void)proc_read_file(pid, "cmdline", &words);
	is_script = span_contains(buf_span(&words), "kill -TERM");
	buf_done(&words);
	return is_script;
}

void ci_set_signaller(pid_t pid)
{
	step.signaller = pid;
}

void ci_note_command_status(int status, int64_t left_ns)
{
	int64_t due_ns = DEADLINE_NEVER;
	struct err ignored;

	if (status != TOOL_SIGNAL + SIGTERM)
		return;
	(void)tool_read_due(&due_ns, &ignored);
	left_ns = MIN(left_ns, deadline_left_ns(due_ns, clock_wall_ns()));
	step.awaits_term_until_ns =
	    clock_mono_ns() + MIN(left_ns / 4, GITLAB_PAUSE_MS * CLOCK_NS_PER_MS);
}

bool ci_await_gitlab_term(void)
{
	const struct proc_descendants script = {.accepts = is_gitlab_stop_script};
	int64_t end_ns = step.awaits_term_until_ns;
	sigset_t pending;

	if (tool_env("GITLAB_CI") == NULL)
		return false;
	if (proc_descendants_alive(&script))
		end_ns = wait_deadline_ms(GITLAB_STOP_MS);
	if (clock_mono_ns() >= end_ns)
		return false;
	tool_warn("waiting for TERM, because GitLab may be cancelling this job");
	while (sigpending(&pending) == 0 && !sigismember(&pending, SIGTERM)) {
		if (clock_mono_ns() >= end_ns)
			return false;
		wait_pause(wait_deadline_ms(POLL_MS));
	}
	return true;
}

bool ci_is_step_cancelled(void)
{
	const struct shell_activity *a = step.activity;

	if (ci_await_gitlab_term())
		return true;
	/* Before the helper's first check, the wrapper has not waited for anything. */
	if (a == NULL || (a->wakeups == 0 && !has_shell_exited()))
		return false;
	/* The shell may be handling the INT right now. */
	for (int i = 0; i < SETTLE_MS && count_shell_wakeups() == 0 && !has_shell_exited(); i++)
		wait_pause(wait_deadline_ms(1));
	examine_shell();
	while (!a->is_cancelled && !a->has_left_foreground &&
	       clock_mono_ns() < a->suspected_until_ns) {
		wait_pause(wait_deadline_ms(POLL_MS));
		examine_shell();
	}
	return a->is_cancelled;
}
