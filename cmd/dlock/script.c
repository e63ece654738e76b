/*
 * script: the verb `dlock hold`, which holds a lock for the rest of a shell script.
 *
 *	eval "$(dlock hold nightly --pid $$ || echo exit 75)"
 *
 * The foreground process only waits for the result, while a background process acquires and keeps
 * the lock.  eval continues even if the command in $( ) fails or is killed, and the script must
 * never run without its lock.  The printed code therefore exits the script unless it is complete
 * (tool/eval.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dlock.h"
#include "os/file.h"
#include "os/proc/background.h"
#include "os/proc/detached.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_group.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "tool/eval.h"
#include "tool/out.h"

#define COMMAND_LINE_MAX ((size_t)1 << 22)
/* Maximum number of the script's arguments that are used to describe the holder. */
#define ARGS_MAX         64
#define READ_SIZE        4096
#define SUSPEND_MS       1000
#define STEP_POLL_MS     10

/* ---- The foreground process */

/*
 * State of relaying the background process's output, which is printed as it arrives.  That output
 * consists of an optional help text, a NUL when the wait for the lock begins, the shell code, and a
 * second NUL once the lock is held.
 */
struct output_relay {
	unsigned nul_count;
	bool has_printed;
	bool prints_code; /* The caller passes the output to eval. */
};

static void relay_hold_chunk(struct output_relay *r, const char *p, size_t len)
{
	struct buf begin = {0};

	for (const char *end = p + len, *mark; p < end; p = mark + 1) {
		mark = memchr(p, '\0', (size_t)(end - p));
		tool_write(p, (size_t)((mark != NULL ? mark : end) - p));
		r->has_printed = true;
		if (mark == NULL)
			break;
		if (r->nul_count++ == 0 && r->prints_code)
			eval_put_begin(&begin, "dlock_hold", "");
		tool_write(begin.data, begin.len);
		buf_clear(&begin);
	}
	tool_flush();
	buf_done(&begin);
}

static int relay_hold_output(pid_t pid, int fd, bool prints_code)
{
	char chunk[READ_SIZE];
	struct output_relay r = {.prints_code = prints_code};
	int status = 0;
	ssize_t n;

	while ((n = read(fd, chunk, sizeof(chunk))) > 0 || (n < 0 && errno == EINTR))
		if (n > 0)
			relay_hold_chunk(&r, chunk, (size_t)n);
	close(fd);
	if (r.nul_count > 1)
		return TOOL_OK;
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	status = WIFEXITED(status) ? WEXITSTATUS(status) : TOOL_SIGNAL + WTERMSIG(status);
	if (!prints_code)
		return status;
	if (r.nul_count > 0)
		tool_printf("%d\n", status);
	else if (status != TOOL_OK || !r.has_printed)
		tool_printf("exit %d\n", status);
	return status;
}

/* ---- The background process */

/* The runner gives the variables in this file to the later steps. */
static void export_to_later_steps(const char *path, char *const *env)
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
	char stat[PROC_STAT_MAX];
	struct err ignored;

	for (int i = 0; i < SUSPEND_MS && kill(pid, SIGSTOP) == 0; i++) {
		const char *state;

		proc_stat_read_pid(pid, stat);
		state = proc_stat_field(stat, PROC_STAT_STATE);
		if (*state == '\0' || *state == 'Z')
			return false;
		if (*state == 'T')
			return true;
		(void)wait_ready(NULL, 0, wait_deadline_ms(1), &ignored);
	}
	return kill(pid, 0) == 0;
}

struct step_search {
	const char *mark;
	pid_t *ret_shell;
};

/* A step's shell is a child of the runner, unlike the processes that earlier steps have left. */
static bool note_if_step_shell(pid_t pid, const void *arg)
{
	const struct step_search *search = arg;
	const pid_t parent = proc_parent(pid);
	const struct proc_descendants marked_parent = {
	    .mark = search->mark, .accepts = is_same_process, .arg = &parent};

	if (proc_is_alive(pid) && parent != 1 && !proc_descendants_alive(&marked_parent))
		*search->ret_shell = pid;
	return false;
}

void script_terminate_step(const struct lock_set *g)
{
	pid_t shell = 0;
	const struct step_search search = {g->mark, &shell};
	const struct proc_descendants steps = {
	    .mark = g->mark, .accepts = note_if_step_shell, .arg = &search};
	char path[32];
	struct err ignored;
	int fd;

	for (;; shell = 0) {
		(void)proc_descendants_alive(&steps);
		if (shell != 0 && suspend_process(shell))
			break;
		(void)wait_ready(NULL, 0, wait_deadline_ms(STEP_POLL_MS), &ignored);
	}
	snprintf(path, sizeof(path), "/proc/%d/fd/2", (int)shell);
	fd = open(path, O_WRONLY | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	if (fd >= 0)
		(void)dup2(fd, STDERR_FILENO);
	file_close(&io_os, fd);
	(void)kill(shell, g->job->stop_signal != 0 ? g->job->stop_signal : SIGTERM);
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
 * Returns a process that stands for the CI job, which the runner kills when the job ends.  The
 * runner's own process must not be used, because the loss of the lock would terminate it.
 */
static pid_t start_job_process(void)
{
	const struct detached_spec spec = {
	    .run = sleep_for_job, .name = "shoal-job", .ends_with_us = true};
	struct detached child;
	struct err e;

	if (detached_fork(&child, &spec, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	close(child.pidfd);
	return child.pid;
}

void script_report_acquired(const struct dlock_job *job, char *const *env)
{
	struct buf code = {0};
	struct err e;

	job_notice_admitted();
	if (job->job_env_file != NULL) {
		export_to_later_steps(job->job_env_file, env);
		/* The runner would wait for this stream before it ends the step. */
		(void)detached_drop_stream(STDERR_FILENO);
	}
	for (; job->job_env_file == NULL && *env != NULL; env++)
		eval_put_variable(&code, *env);
	if (job->job_env_file == NULL)
		eval_put_end(&code);
	out_check_memory(&code);
	tool_write(code.data, code.len);
	buf_done(&code);
	tool_write("", 1);
	tool_flush();
	if (background_detach(&e) < 0)
		tool_die(TOOL_OSERR, &e);
}

/*
 * Returns the argv of a process, to describe it as the holder.  The strings point into *text, and
 * the caller frees the array.
 */
static char **read_process_argv(pid_t pid, struct buf *text)
{
	char **args = tool_alloc(ARGS_MAX + 1, sizeof(*args));
	char path[32];
	struct err ignored;
	size_t count = 0;

	snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
	if (file_read(AT_FDCWD, path, COMMAND_LINE_MAX, text, &ignored) < 0 || text->len == 0)
		return args;
	text->data[text->len - 1] = '\0';
	for (size_t at = 0; at < text->len && count < ARGS_MAX; at += strlen(text->data + at) + 1)
		args[count++] = text->data + at;
	return args;
}

static int hold_for_script(struct opts *o)
{
	struct buf text = {0};
	struct dlock_job job;
	struct err e;
	int pidfd, status;

	dlock_job_init(&job);
	job.close_fd = true;
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JOB && (job.job_env_file = tool_env("GITHUB_ENV")) == NULL)
			tool_usage("--job works only in GitHub Actions; elsewhere, use --pid");
		else if (id == OPT_PID)
			job.pid = (pid_t)opts_u64(o, 1, INT32_MAX);
		else
			(void)dlock_job_parse_option(&job, o, id);
	opts_need(o, 1, 1, "NAME");
	warn_if_name_is_path(o);
	if (job.pid != 0 && job.job_env_file != NULL)
		tool_usage("--job and --pid cannot be used together");
	if (job.job_env_file != NULL && job.conflict_status == TOOL_OK)
		tool_usage("with --job, '-E 0' would let the later steps run without the lock");
	if (job.job_env_file != NULL)
		job.pid = start_job_process();
	if (job.pid == 0)
		tool_usage("missing --pid: write 'eval \"$(dlock hold NAME --pid $$ || echo exit "
		           "75)\"'");
	if (lock_names_parse(&job.names, o->operands[0], &e) < 0)
		tool_usage("%s", e.msg);
	dlock_job_validate(&job);
	if (proc_check_kernel(&e) < 0)
		tool_die(TOOL_OSERR, &e);
	pidfd = wait_open_pid(job.pid, &e);
	if (pidfd < 0)
		tool_dief(TOOL_USAGE, "option '--pid': %s", e.msg);
	close(pidfd);
	job.command = read_process_argv(job.pid, &text);
	tool_write("", 1);
	tool_flush();
	status = run_dlock_job(&job);
	free(job.command);
	buf_done(&text);
	return status;
}

/* Only the background process parses the options, so that its errors also end the script. */
static bool has_job_option(const struct opts *o)
{
	for (int i = 1; i < o->argc && strcmp(o->argv[i], "--") != 0; i++)
		if (strcmp(o->argv[i], "--job") == 0)
			return tool_env("GITHUB_ENV") != NULL;
	return false;
}

int run_hold(struct opts *o)
{
	struct err e;
	int fd;
	pid_t pid = background_fork(&fd, &e);

	if (pid == 0)
		return hold_for_script(o);
	if (pid > 0)
		return relay_hold_output(pid, fd, !has_job_option(o));
	tool_printf("exit %d\n", TOOL_OSERR);
	tool_die(TOOL_OSERR, &e);
}
