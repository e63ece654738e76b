#include "ci_job.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/proc/background.h"
#include "os/proc/detached.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_group.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "tool/ci.h"
#include "tool/out.h"

#define SUSPEND_MS   1000
#define STEP_POLL_MS 10
/* A runner starts the next step much sooner, so a job without a step for this long has ended. */
#define STEP_WAIT_MS 10000

void ci_job_export(const char *path, const char *const *env)
{
	struct buf lines = {0};
	struct err e;
	const int fd = file_open(&io_os, AT_FDCWD, path, O_WRONLY | O_APPEND, 0, &e);

	if (fd < 0)
		tool_die(TOOL_CANTCREAT, &e);
	for (; *env != NULL; env++)
		if (strpbrk(*env, "\r\n") == NULL)
			buf_printf(&lines, "%s%s\n", *env, strchr(*env, '=') == NULL ? "=" : "");
	out_check_memory(&lines);
	if (wait_write(fd, lines.data, lines.len) < 0)
		tool_dief(TOOL_IOERR, "write to '%s': %s", path, strerror(errno));
	close(fd);
	buf_done(&lines);
}

static bool is_same_process(pid_t pid, const void *other)
{
	return pid == *(const pid_t *)other;
}

/* Returns false if the process exits first.  A process that is stopped cannot escape a signal. */
static bool suspend_process(pid_t pid)
{
	for (int i = 0; i < SUSPEND_MS && kill(pid, SIGSTOP) == 0; i++) {
		const char state = proc_state(pid);

		if (state == '\0' || state == 'Z')
			return false;
		if (state == 'T')
			return true;
		wait_pause(wait_deadline_ms(1));
	}
	return kill(pid, 0) == 0;
}

/* A step's shell is a child of the runner, unlike the processes that earlier steps have left. */
static bool is_step_shell(pid_t pid, const void *mark)
{
	const pid_t parent = proc_parent(pid);
	const struct proc_descendants marked_parent = {
	    .mark = mark, .accepts = is_same_process, .arg = &parent};

	return parent != 1 && !proc_descendants_alive(&marked_parent);
}

void ci_job_terminate_step(const struct lock_set *set, const struct sig *sig)
{
	const int64_t deadline_ns = wait_deadline_ms(STEP_WAIT_MS);
	const struct proc_descendants steps = {
	    .mark = set->mark, .accepts = is_step_shell, .arg = set->mark};
	pid_t shell;

	while ((shell = proc_descendants_find(&steps)) == 0 || !suspend_process(shell)) {
		if (sig_next_termination(sig) != 0 || clock_mono_ns() >= deadline_ns)
			return;
		wait_pause(wait_deadline_ms(STEP_POLL_MS));
	}
	(void)background_borrow_stderr(shell);
	(void)kill(shell, set->job->stop_signal != 0 ? set->job->stop_signal : SIGTERM);
	(void)kill(shell, SIGCONT);
}

static int sleep_for_job(void *arg)
{
	(void)arg;
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		(void)detached_drop_stream(fd);
	return pause();
}

/*
 * Starts a process that stands for the CI job, which the runner kills when the job ends.  The
 * runner's own process must not be used, because the loss of the lock would terminate it.
 */
void ci_job_start(struct dlock_job *job)
{
	const struct detached_spec spec = {
	    .run = sleep_for_job, .name = "shoal-job", .ends_with_us = true};
	struct detached child;
	struct err e;

	if (detached_fork(&child, &spec, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	close(child.pidfd);
	job->pid = child.pid;
	job->runner = ci_find_runner(&job->first_step);
	job->step_session = getsid(0);
}

/* Each step has its own standard error, so only /dev/null can identify a daemon here. */
static bool is_step_work(pid_t pid, const void *session)
{
	return getsid(pid) == *(const pid_t *)session || !proc_fd_is_null(pid, STDERR_FILENO);
}

bool ci_job_has_ended(const struct lock_set *set)
{
	const struct dlock_job *job = set->job;
	const struct proc_descendants steps = {
	    .mark = set->mark, .accepts = is_step_work, .arg = &job->step_session};

	/* A step can outlive a runner that was killed, and its work still needs the lock. */
	return job->runner != 0 && !proc_is_alive(job->runner) && !proc_is_alive(job->first_step) &&
	       !proc_descendants_alive(&steps);
}
