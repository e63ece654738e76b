#include "tool/wrap/wrapped.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "os/proc/proc_stat.h"
#include "os/wait.h"
#include "tool/ci.h"
#include "tool/tool.h"

#define READER_GRACE_MS \
	5000 /* How long a stalled reader is waited for after a termination signal. */

void wrapped_ignore_write_signals(void)
{
	signal(SIGPIPE, SIG_IGN);
	sig_survive_file_limit();
}

void wrapped_warn(void *arg, const struct err *e)
{
	(void)arg;
	tool_warn("%s", e->msg);
}

struct command wrapped_command(char *const *argv, const struct sig *sig)
{
	return (struct command){.spec = {.argv = argv, .kill_after_ms = COMMAND_KILL_AFTER_MS},
	                        .sig = sig,
	                        .warn = wrapped_warn};
}

int wrapped_run(struct command *c, struct err *e)
{
	struct sig sig;
	int result;

	if (command_open_signals(&sig, e) < 0)
		return -1;
	c->sig = &sig;
	result = command_run(c, e);
	command_done(c);
	c->sig = NULL;
	c->spec.mask = NULL;
	sig_close(&sig);
	return result;
}

void wrapped_await_cancellation(struct command *c)
{
	if (c->stop_request == 0 && ci_await_gitlab_term())
		c->stop_request = sig_next_termination(c->sig);
}

struct wrapped_end wrapped_end_of(const struct command *c)
{
	if (c->timed_out)
		return (struct wrapped_end){.status = TOOL_TIMEOUT};
	return (struct wrapped_end){.status = c->proc.code, .signal = c->proc.signal};
}

void wrapped_set_signal(struct wrapped_end *end, int signal)
{
	if (signal != 0 && end->signal == 0)
		*end = (struct wrapped_end){.status = TOOL_SIGNAL + signal, .signal = signal};
}

/*
 * Updates *end after a failed write to stdout.  If the output was passed through, the command has
 * noticed a closed pipe by itself.  If it was buffered, the command has not, so the wrapper dies of
 * SIGPIPE in its place.
 */
static void report_write_error(const struct relay_stream *out, struct wrapped_end *end)
{
	if (out->error == 0)
		return;
	if (out->error == EPIPE) {
		wrapped_set_signal(end, out->mode != RELAY_PASS ? SIGPIPE : 0);
		return;
	}
	tool_warn("write to standard output: %s", strerror(out->error));
	if (end->status == TOOL_OK || end->signal == SIGPIPE)
		*end = (struct wrapped_end){.status = TOOL_IOERR};
}

/*
 * A reader such as $(...) waits as long as a daemon keeps the output open.  If standard error is
 * the same pipe, as under cron, a warning would only end up in the data that the reader collects.
 */
static void warn_about_open_pipe(const struct relay_stream *out)
{
	char label[PROC_LABEL_SIZE];
	pid_t writer;

	if (out->from >= 0 && out->to == STDOUT_FILENO && out->target == RELAY_TO_PIPE &&
	    !relay_is_same_target(STDOUT_FILENO, STDERR_FILENO) &&
	    (writer = relay_find_writer(out)) != 0)
		tool_warn("the command has ended, but the reader of its output has to wait for %s; "
		          "redirect the output of that process",
		          proc_stat_label(writer, label));
}

void wrapped_flush(struct relay *r, const struct sig *sig, int64_t deadline_ns,
                   struct wrapped_end *end)
{
	const int64_t soon_ns = wait_deadline_ms(RELAY_LINGER_MS);
	const int64_t stop_ns = wait_deadline_ms(READER_GRACE_MS);

	if (end->signal != 0 || deadline_ns < soon_ns)
		deadline_ns = soon_ns;
	/* The signal may have come too late for the command, and must not be lost. */
	if (r->stop_request != 0 && deadline_ns > stop_ns)
		deadline_ns = stop_ns;
	wrapped_set_signal(end, relay_flush(r, sig, deadline_ns));
	if (deadline_ns == stop_ns && relay_has_pending(r))
		wrapped_set_signal(end, r->stop_request);
	if (end->signal == 0 && relay_has_pending(r))
		*end = (struct wrapped_end){.status = TOOL_TIMEOUT, .is_output_late = true};
	report_write_error(&r->stream[RELAY_OUT], end);
	if (end->signal == 0 && !end->is_output_late)
		warn_about_open_pipe(&r->stream[RELAY_OUT]);
	r->warn = wrapped_warn;
	relay_close(r);
}

int wrapped_status(struct wrapped_end end)
{
	if (end.signal != 0)
		tool_die_by_signal(end.signal);
	return end.status;
}
