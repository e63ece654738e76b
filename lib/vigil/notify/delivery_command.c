/* delivery_command: passes a notification to a shell command. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/proc/coproc.h"
#include "os/wait.h"
#include "vigil/notify/delivery.h"

#define STOP_POLL_MS 200 /* How often to check whether the server is shutting down. */
#define JSON_FD      9
#define VARIABLES    6

/* Appends the command's environment variables as consecutive C strings. */
static void put_notify_environment(struct buf *b, const struct notification *n)
{
	buf_printf(b, "ALERT=%s%c", n->title.p, '\0');
	buf_printf(b, "VIGIL_STATUS=%s%c", n->is_resolved ? "resolved" : "firing", '\0');
	buf_printf(b, "VIGIL_HOST=%s%c", n->host.p, '\0');
	buf_printf(b, "VIGIL_JOB=%s%c", n->job.p, '\0');
	buf_printf(b, "VIGIL_LINK=%s%c", n->url.p, '\0');
	buf_printf(b, "VIGIL_JSON=/dev/fd/%d%c", JSON_FD, '\0');
}

static int check_notify_exit_status(const struct coproc *c, struct err *e)
{
	size_t len = c->err.len;

	if (c->command.proc.code == 0)
		return 0;
	while (len > 0 && c->err.data[len - 1] == '\n')
		len--;
	return err_set(e, EIO, "exit %d: %.*s", c->command.proc.code, (int)(len < 180 ? len : 180),
	               len > 0 ? c->err.data + (len < 180 ? 0 : len - 180) : "");
}

static int wait_for_notify_command(struct coproc *c, const atomic_bool *stop, struct err *e)
{
	const int64_t end_ns = wait_deadline_ms(DELIVERY_COMMAND_MS);

	for (;;) {
		enum coproc_result r = coproc_wait(c, wait_deadline_ms(STOP_POLL_MS), e);

		if (r == COPROC_READY)
			return check_notify_exit_status(c, e);
		if (r == COPROC_FAILED)
			return -1;
		if (stop != NULL && atomic_load(stop))
			return err_set(e, ECANCELED, "the server is shutting down");
		if (clock_mono_ns() > end_ns)
			return err_set(e, ETIMEDOUT, "timed out after %d s",
			               DELIVERY_COMMAND_MS / 1000);
	}
}

int delivery_run_command(const char *command, const struct notification *n, const atomic_bool *stop,
                         struct err *e)
{
	char shell[] = "/bin/sh", option[] = "-c";
	char *const argv[] = {shell, option, strdup(command), NULL};
	const int json = file_from_bytes(n->body.p, n->body.len, e);
	const struct proc_fd fds[] = {{json, JSON_FD}};
	const char *env[VARIABLES + 1] = {NULL}, *next = NULL;
	const struct coproc_spec spec = {.argv = argv,
	                                 .reach = COPROC_SESSION,
	                                 .env = env,
	                                 .no_replies = true,
	                                 .keep_stderr = true,
	                                 .tee_stdout = true,
	                                 .kill_after_ms = 2000,
	                                 .fds = fds,
	                                 .fd_count = 1};
	struct buf variables = {.failed = argv[2] == NULL};
	struct coproc c;
	int r = -1;

	put_notify_environment(&variables, n);
	for (size_t i = 0;
	     i < VARIABLES && !variables.failed && span_next_name(buf_span(&variables), &next); i++)
		env[i] = next;
	if (json >= 0 && buf_ok(&variables, e) == 0 && coproc_start(&c, &spec, e) == 0) {
		coproc_send(&c, n->text.p, n->text.len);
		coproc_end_input(&c);
		r = wait_for_notify_command(&c, stop, e);
		coproc_done(&c);
	}
	file_close(&io_os, json);
	buf_done(&variables);
	free(argv[2]);
	return r;
}
