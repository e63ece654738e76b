#include "host/tool_call.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "host/store.h"
#include "os/file.h"
#include "os/wait.h"
#include "tool/exit_status.h"
#include "tool/helper.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/tool.h"

#define STDERR_MAX            (1u << 20)
#define KILL_AFTER_MS         2000
/* Time limit for a tool run as another user, who could stop it or hold a lock that it needs. */
#define OTHER_USER_TIMEOUT_MS 3600000

/*
 * Opens the file that receives a tool's output: `path`, or an in-memory file if that is NULL.
 * Unlike a pipe, an in-memory file need not be drained while other tools run, and it works when the
 * disk is full, so that a full disk is reported like any other problem.
 */
static int open_tool_output(const char *path)
{
	struct err e;
	int fd = path != NULL ? file_open_new(&io_os, AT_FDCWD, path, 0600, &e)
	                      : file_from_bytes("", 0, &e);

	if (fd < 0)
		tool_fail(&e);
	return fd;
}

/*
 * Returns the environment changes for a tool that runs as another user.  That user can read the
 * tool's environment, so our own variables are removed.
 */
static const char **make_other_user_env(const struct tool_call *q)
{
	const char *host = getenv("VIGIL_HOST");
	size_t count = 0, n = 0;
	const char **env;

	while (environ[count] != NULL)
		count++;
	env = tool_alloc(count + 5, sizeof(*env));
	for (size_t i = 0; i < count; i++) {
		const char *name =
		    format_permanent("%.*s", (int)strcspn(environ[i], "="), environ[i]);

		if (strcmp(name, "HOME") != 0 && strcmp(name, "SHOAL_ENV") != 0 &&
		    (host == NULL || strcmp(name, "VIGIL_HOST") != 0))
			env[n++] = name;
	}
	env[n++] = q->as->home != NULL ? format_permanent("HOME=%s", q->as->home) : "HOME";
	env[n] = q->reads_settings ? "SHOAL_ENV" : "SHOAL_ENV=/dev/null";
	return env;
}

/*
 * Starts the tool as another user.  That user may be unable to access the directory of our
 * programs, so the executable is passed as an open descriptor.
 */
static void start_as_user(struct tool_call *q, struct proc_spec spec, char **argv,
                          struct proc_fd fds[4])
{
	const char **env = make_other_user_env(q);
	struct err e;

	fds[3] = (struct proc_fd){file_open(&io_os, AT_FDCWD, argv[0], O_RDONLY, 0, &e), 3};
	spec.program = "/proc/self/fd/3"; /* The guards need their own name in argv[0]. */
	spec.fd_count = 4;
	spec.env = env;
	spec.user = &q->as->user;
	if (fds[3].from < 0 || proc_start(&q->proc, &spec, &e) < 0)
		tool_dief(TOOL_OSERR, "run %s as user '%s': %s", q->argv[0], q->as->name, e.msg);
	file_close(&io_os, fds[3].from);
	free(env);
}

void tool_call_start(struct tool_call *q)
{
	char *argv[CALL_ARGS_MAX + 1] = {0};
	struct proc_fd fds[4] = {{.to = 0}, {.to = 1}, {.to = 2}};
	struct proc_spec spec = {.argv = argv,
	                         .env = q->env,
	                         .fds = fds,
	                         .fd_count = 3,
	                         .own_group = true,
	                         .watchdog = true,
	                         .kill_after_ms = KILL_AFTER_MS};
	struct buf path = {0};
	struct err e;
	const char *in_file = q->in_file != NULL ? q->in_file : "/dev/null";
	int in = file_open(&io_os, AT_FDCWD, in_file, O_RDONLY, 0, &e);

	if (in < 0 || (!q->is_in_path && tool_sibling_path(q->argv[0], &path, &e) < 0))
		tool_fail(&e);
	for (size_t i = 0; q->argv[i] != NULL; i++)
		argv[i] = (char *)(uintptr_t)q->argv[i]; /* exec does not modify its arguments. */
	if (!q->is_in_path)
		argv[0] = path.data;
	q->out_fd = open_tool_output(q->out_file);
	q->messages_fd = open_tool_output(NULL);
	fds[0].from = in;
	fds[1].from = q->out_fd;
	fds[2].from = q->messages_fd;
	if (q->as != NULL)
		start_as_user(q, spec, argv, fds);
	else if (proc_start(&q->proc, &spec, &e) < 0)
		tool_fail(&e);
	file_close(&io_os, in);
	buf_done(&path);
}

/*
 * Maps the tool's stdout into memory, with a NUL appended to make it a C string.  The output grows
 * with the size of the tool's store, so it is not copied.
 */
static void map_tool_output(struct tool_call *q)
{
	struct stat st;
	void *map = MAP_FAILED;

	if (fstat(q->out_fd, &st) == 0 && pwrite(q->out_fd, "", 1, st.st_size) == 1)
		map = mmap(NULL, (size_t)st.st_size + 1, PROT_READ, MAP_PRIVATE, q->out_fd, 0);
	if (map == MAP_FAILED)
		tool_dief(TOOL_OSERR, "read the output of %s: %s", q->argv[0], strerror(errno));
	q->out = map;
	q->out_len = (size_t)st.st_size;
}

/* Appends a line to q->messages.  Lines are separated by newlines, with none at the end. */
static void add_tool_message(struct tool_call *q, struct span text)
{
	if (q->messages.len > 0)
		buf_add_char(&q->messages, '\n');
	buf_add(&q->messages, text.p, text.len);
}

/*
 * Reads the tool's stderr into q->messages, removing the tool's name from the start of each line.
 */
static void read_tool_messages(struct tool_call *q)
{
	const char *prefix = format_permanent("%s: ", q->argv[0]);
	struct buf all = {0};
	struct err e;

	if (lseek(q->messages_fd, 0, SEEK_SET) < 0 ||
	    file_read_fd(q->messages_fd, "the error output", STDERR_MAX, &all, &e) < 0)
		add_tool_message(q, span_str("too much error output"));
	for (struct span rest = buf_span(&all), line; span_next_line(&rest, &line);) {
		(void)span_take_prefix(&line, prefix);
		add_tool_message(q, line);
	}
	buf_done(&all);
}

void tool_call_wait(struct tool_call *q, int64_t deadline_ns)
{
	struct err e;
	int done = 0;

	while (done == 0 && progress_due_ns() < deadline_ns)
		if ((done = proc_wait(&q->proc, NULL, progress_due_ns(), &e)) == 0)
			progress_show(format_permanent("waiting for %s", q->argv[0]));
	if (done == 0)
		done = proc_wait(&q->proc, NULL, deadline_ns, &e);
	if (done == 0)
		done = proc_stop(&q->proc, &e) < 0 ? -1 : 0;
	if (done < 0)
		tool_fail(&e);
	q->status = done == 0 ? TOOL_TEMPFAIL : q->proc.code;
	read_tool_messages(q);
	if (done == 0)
		add_tool_message(q, span_str("no reply in time"));
	if (q->out_file != NULL && fsync(q->out_fd) < 0)
		tool_dief(TOOL_IOERR, "sync '%s': %s", q->out_file, strerror(errno));
	if (q->out_file == NULL)
		map_tool_output(q);
	buf_add_char(&q->messages, '\0');
	out_check_memory(&q->messages);
	q->messages.len--;
	proc_done(&q->proc);
	file_close(&io_os, q->out_fd);
	file_close(&io_os, q->messages_fd);
}

void tool_call_done(struct tool_call *q)
{
	if (q->out != NULL)
		(void)munmap((void *)(uintptr_t)q->out, q->out_len + 1);
	buf_done(&q->messages);
	*q = (struct tool_call){0};
}

int tool_call_run(struct tool_call *q)
{
	tool_call_start(q);
	tool_call_wait(q, q->as != NULL ? wait_deadline_ms(OTHER_USER_TIMEOUT_MS) : WAIT_FOREVER);
	return q->status;
}

int tool_call_checked(struct tool_call *q, struct err *e)
{
	const int status = tool_call_run(q);
	struct span rest = buf_span(&q->messages), line;

	while (status == 0 && q->shows_warnings && span_next_line(&rest, &line))
		tool_warn("%s: %.*s", q->argv[0], (int)line.len, line.p);
	for (size_t i = 0; i < q->messages.len; i++)
		if (q->messages.data[i] == '\n')
			q->messages.data[i] = ' ';
	if (status != 0 && q->messages.len > 0)
		err_set(e, CALL_STATUS_BASE + status, "%s", q->messages.data);
	else if (status != 0)
		err_set(e, CALL_STATUS_BASE + status, "%s exited with status %d", q->argv[0],
		        status);
	tool_call_done(q);
	return status == 0 ? 0 : -1;
}

bool tool_call_succeeds(struct tool_call q)
{
	return tool_call_checked(&q, &(struct err){0}) == 0;
}
