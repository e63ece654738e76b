/*
 * hold: the verb `dlock hold`, which holds a lock for the rest of a shell script.
 *
 *	eval "$(dlock hold nightly --pid $$ || echo exit 75)"
 *
 * The foreground process only waits for the result, while a background process acquires and keeps
 * the lock.  eval continues even if the command in $( ) fails or is killed, and the script must
 * never run without its lock.  The printed code therefore exits the script unless it is complete
 * (tool/report/eval.h).
 *
 * A lost lock also stops the subshells that called dlock or started after it. /proc shows a
 * subshell with the script's first environment, so a search for our variable would let a function
 * in a pipeline continue without the lock.  The cost is that a logging subshell which starts under
 * the lock is stopped too.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ci_job.h"
#include "command_line.h"
#include "os/proc/background.h"
#include "os/proc/proc.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_shell.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "run.h"
#include "tool/out.h"
#include "tool/report/eval.h"
#include "verbs.h"

/* Maximum number of the script's arguments that are used to describe the holder. */
#define ARGS_MAX  64
#define READ_SIZE 4096

/* ---- The foreground process */

/*
 * Prints the background process's output as it arrives, without its NULs.  That output consists of
 * an optional help text, a NUL when the wait for the lock begins, the shell code, and a second NUL
 * once the lock is held.
 */
static int relay_hold_output(pid_t pid, int fd, bool prints_code)
{
	char chunk[READ_SIZE];
	unsigned nul_count = 0;
	bool has_printed = false;
	int status = 0;

	for (ssize_t n; (n = wait_read(fd, chunk, sizeof(chunk))) > 0; has_printed = true) {
		for (struct span rest = {chunk, (size_t)n}; rest.p != NULL;) {
			const struct span text = span_cut(&rest, '\0');

			tool_write(text.p, text.len);
			nul_count += rest.p != NULL;
		}
		tool_flush();
	}
	close(fd);
	if (nul_count > 1)
		return TOOL_OK;
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	status = WIFEXITED(status) ? WEXITSTATUS(status) : TOOL_SIGNAL + WTERMSIG(status);
	if (!prints_code)
		return status;
	if (nul_count > 0)
		tool_printf("%d\n", status);
	else if (status != TOOL_OK || !has_printed)
		tool_printf("exit %d\n", status);
	return status;
}

/* ---- The background process */

/*
 * Returns the argv of a process, to describe it as the holder.  The strings point into *text, and
 * the caller frees the array.
 */
static char **read_process_argv(pid_t pid, struct buf *text)
{
	char **args = tool_alloc(ARGS_MAX + 1, sizeof(*args));
	size_t count = 0;

	(void)proc_read_file(pid, "cmdline", text);
	for (size_t at = 0; at < text->len && count < ARGS_MAX; at += strlen(text->data + at) + 1)
		args[count++] = text->data + at;
	return args;
}

/*
 * Prints the first NUL and the start of the shell code in one write.  In `$(dlock hold --pid
 * $BASHPID)`, the process is the substitution itself, which has ended by the time the code runs.
 */
static void begin_hold_output(const struct dlock_job *job)
{
	struct buf code = {0};
	char check[384] = "";

	if (proc_reads_output_of(proc_parent(job->pid), job->pid))
		snprintf(check, sizeof(check),
		         "test -d /proc/%d||{ echo 'dlock: the process of --pid has ended, so the "
		         "lock is not held; set p=$BASHPID before the substitution, and use "
		         "--pid $p'>&2;exit %d;}",
		         (int)job->pid, TOOL_USAGE);
	else if (job->subshells.script != 0)
		snprintf(check, sizeof(check), PROC_SHELL_STOP_TRAP, job->stop_signal);
	buf_add_char(&code, '\0');
	if (job->job_env_file == NULL)
		eval_put_begin(&code, "dlock_hold", check);
	out_check_memory(&code);
	tool_write(code.data, code.len);
	tool_flush();
	buf_done(&code);
}

static int hold_for_script(struct opts *o, pid_t caller)
{
	struct buf text = {0};
	struct dlock_job job;
	struct err e;
	int pidfd, status;

	dlock_job_init(&job);
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JOB && (job.job_env_file = tool_env("GITHUB_ENV")) == NULL)
			tool_usage("--job works only in GitHub Actions; elsewhere, use --pid");
		else if (id == OPT_PID)
			job.pid = (pid_t)opts_u64(o, 1, INT32_MAX);
		else
			(void)dlock_job_parse_option(&job, o, id);
	opts_need(o, 1, 1, "NAME");
	if (job.pid != 0 && job.job_env_file != NULL)
		tool_usage("--job and --pid cannot be used together");
	if (job.job_env_file != NULL && job.conflict_status == TOOL_OK)
		tool_usage("with --job, '-E 0' would let the later steps run without the lock");
	job.close_fd = job.job_env_file != NULL;
	if (job.job_env_file != NULL)
		ci_job_start(&job);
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
	job.subshells = proc_subshells_of(job.pid, caller);
	job.command = read_process_argv(job.pid, &text);
	begin_hold_output(&job);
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
	const pid_t caller = proc_shell_reader();
	struct err e;
	int fd;
	pid_t pid = background_fork(&fd, &e);

	if (pid == 0)
		return hold_for_script(o, caller);
	if (pid > 0)
		return relay_hold_output(pid, fd, !has_job_option(o));
	tool_printf("exit %d\n", TOOL_OSERR);
	tool_die(TOOL_OSERR, &e);
}
