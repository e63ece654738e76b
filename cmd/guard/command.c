/* command: starts the command of a chain, and supervises it until it has ended. */
#include <unistd.h>

#include "base/buf.h"
#include "base/deadline.h"
#include "os/clock.h"
#include "os/proc/proc_stat.h"
#include "os/proc/proc_watchdog.h"
#include "os/wait.h"
#include "streams.h"
#include "tool/ci.h"
#include "tool/out.h"
#include "tool/wrap/due_env.h"
#include "tool/wrap/wrapped.h"

#define VARIABLES 6

static_assert(INPUT_PIPES_MAX + CHAIN_KEEP_MAX <= PROC_FDS_MAX, "the watchdog holds all feeds");
static_assert(1 + INPUT_PIPES_MAX <= COMMAND_FDS_MAX, "all pipes are polled");

struct supervised {
	struct chain *c;
	struct command command;
	struct job_listener listener;
	bool had_reader; /* Standard output was not a broken pipe when the command started. */
};

/* ---- The command's environment */

/*
 * Fills `env` with the changes to the command's environment, for struct proc_spec.  The strings are
 * stored in *b.  SHOAL_GUARDS lists the ids of all chains around the command, so that each chain
 * can find the command's processes.
 */
static void build_guarded_environ(const struct supervised *s, struct buf *b,
                                  const char *env[VARIABLES + 1])
{
	const struct chain *c = s->c;
	const char *inherited = tool_env("SHOAL_GUARDS");
	size_t count = 0;

	buf_printf(b, "SHOAL_GUARDS=%s%s%s", inherited != NULL ? inherited : "",
	           inherited != NULL ? " " : "", c->id);
	if (c->limit.mark != NULL)
		buf_printf(b, " %s", c->limit.mark);
	buf_add_char(b, '\0');
	if (c->limit.due_ns != DEADLINE_NEVER && !c->hides_deadline)
		buf_printf(b, "DEADLINE=%jd%c", (intmax_t)(c->limit.due_ns / CLOCK_NS_PER_MS),
		           '\0');
	if (c->limit.due_signal != 0 && !c->hides_deadline)
		buf_printf(b, DUE_SIGNAL_VARIABLE "=%jd:%d%c",
		           (intmax_t)(c->limit.due_ns / CLOCK_NS_PER_MS), c->limit.due_signal,
		           '\0');
	if (c->limit.owns_due)
		tool_put_timeout(b, c->limit.due_ns, c->limit.kill_after_ns);
	if (c->attempt != 0)
		buf_printf(b, "BACKOFF_TRY=%u%c", c->attempt, '\0');
	out_check_memory(b);
	for (const char *variable = NULL; span_next_name(buf_span(b), &variable);)
		env[count++] = variable;
	if (c->has_listener)
		env[count++] = s->listener.variable;
	env[count] = NULL;
}

/* ---- Running the command */

/*
 * Serves the input pipes.  The watchdog holds each feed open until the input has really ended, so
 * that the command sees no end of file if we are killed.
 */
static int serve_input_pipes(struct supervised *s, struct pollfd *fds, int64_t *wake_ns,
                             struct err *e)
{
	int *held = s->command.spec.watchdog_fds + CHAIN_KEEP_MAX;

	for (size_t i = 0; i < s->c->pipe_count; i++) {
		struct input_pipe *p = &s->c->pipes[i];

		if (input_pipe_serve(p, &fds[i], wake_ns, e) < 0)
			return -1;
		if (p->feed < 0 && held[i] != 0)
			proc_watchdog_close_fd(&s->command.proc, held[i]);
		held[i] = p->feed < 0 ? 0 : p->feed;
	}
	return 0;
}

static int start_guarded_command(struct supervised *s, struct err *e)
{
	const struct chain *c = s->c;
	struct proc_spec *spec = &s->command.spec;
	struct proc_fd fds[1 + CHAIN_KEEP_MAX];
	const char *env[VARIABLES + 1];
	struct pollfd unused[INPUT_PIPES_MAX];
	struct buf text = {0};
	int r;

	s->command = wrapped_command(c->command, &c->sig);
	s->command.relay = c->relay;
	s->command.end_ns = c->limit.end_ns;
	spec->stop_signal = c->limit.stop_signal;
	if (c->limit.end_ns != DEADLINE_NEVER)
		spec->kill_after_ms = (int)(c->limit.kill_after_ns / CLOCK_NS_PER_MS);
	if (c->in != STDIN_FILENO)
		fds[spec->fd_count++] = (struct proc_fd){c->in, STDIN_FILENO};
	for (size_t i = 0; c->keep[i] != 0; i++) {
		spec->watchdog_fds[i] = c->keep[i];
		if (!c->is_hidden[i])
			fds[spec->fd_count++] = (struct proc_fd){c->keep[i], c->keep[i]};
	}
	if (serve_input_pipes(s, unused, &(int64_t){0}, e) < 0)
		return -1;
	build_guarded_environ(s, &text, env);
	spec->fds = fds;
	spec->env = env;
	spec->mark = c->limit.mark != NULL ? c->limit.mark : c->id;
	spec->spares_daemons = c->spares_daemons;
	spec->leaves_survivors = true;
	spec->tracks_leftovers = true;
	spec->signals_all = c->holds_place;
	r = command_start(&s->command, e);
	buf_done(&text);
	return r;
}

/* Calls the alarms that are due, and returns the time of the next alarm, or DEADLINE_NEVER. */
static int64_t fire_due_alarms(const struct chain *c, int64_t began_ns)
{
	int64_t next_ns = DEADLINE_NEVER;

	for (struct chain_alarm *a = c->alarms; a != NULL; a = a->next) {
		const int64_t at_ns = deadline_after(began_ns, a->after_ns);

		if (!a->has_fired && at_ns <= clock_boot_ns()) {
			a->has_fired = true;
			a->callback(a);
		}
		if (!a->has_fired && at_ns < next_ns)
			next_ns = at_ns;
	}
	return next_ns;
}

/* timeout(1) does not announce its limit, so only the sender of the signal shows a timeout. */
void chain_check_outer_timeout(const struct chain *c)
{
	for (struct chain_alarm *a = c->alarms; a != NULL; a = a->next)
		if (a->is_for_outer_timeout && !a->has_fired &&
		    (clock_wall_ns() >= c->outer_timeout_ns ||
		     proc_has_name(c->term_sender, "timeout"))) {
			a->has_fired = true;
			a->callback(a);
		}
}

static int await_guarded_command(struct supervised *s, struct err *e)
{
	struct pollfd fds[1 + INPUT_PIPES_MAX] = {{.fd = s->listener.fd, .events = POLLIN}};
	const int64_t began_ns = clock_boot_ns();
	enum command_event event;

	do {
		int64_t wake_ns = WAIT_FOREVER;

		s->command.alarm_ns = fire_due_alarms(s->c, began_ns);
		if (serve_input_pipes(s, fds + 1, &wake_ns, e) < 0)
			return -1;
		event = command_wait(&s->command, fds, 1 + s->c->pipe_count, wake_ns, e);
		job_listener_read(&s->listener);
		/*
		 * After a stop request no retry can follow, and SIGKILL may hit us before the
		 * command ends, so pass on the held output now.
		 */
		if (s->command.stop_request != 0) {
			relay_release(s->c->relay);
			s->c->term_sender = s->command.proc.term_sender;
			chain_check_outer_timeout(s->c);
		}
	} while (event == COMMAND_READY || event == COMMAND_TIMEOUT);
	return event == COMMAND_ENDED ? 0 : -1;
}

static bool is_broken_pipe(int fd)
{
	return poll(&(struct pollfd){.fd = fd}, 1, 0) > 0;
}

/*
 * Returns true if the command has failed because the reader of our output is gone.  SIGPIPE can
 * also come from a connection to a server, which is an ordinary failure.  Programs that ignore
 * SIGPIPE, such as Python, exit with an error instead, unless their output is held back.
 */
static bool has_lost_reader(const struct supervised *s, int status)
{
	if (status == TOOL_SIGNAL + SIGPIPE)
		return is_broken_pipe(STDOUT_FILENO) || is_broken_pipe(STDERR_FILENO);
	for (const struct relay *r = s->c->relay; r != NULL; r = r->outer)
		if (r->stream[RELAY_OUT].mode == RELAY_HOLD)
			return false;
	return status != 0 && status < TOOL_TIMEOUT && s->had_reader &&
	       is_broken_pipe(STDOUT_FILENO);
}

static void record_guarded_result(struct supervised *s, struct guard_result *end)
{
	const struct command *command = &s->command;
	const struct wrapped_end result = wrapped_end_of(command);

	if (result.status != 0)
		wrapped_await_cancellation(&s->command);
	end->ran = true;
	end->took_ns = command->took_ns;
	end->status = result.status;
	end->command_status = command->proc.code;
	end->signal = result.signal;
	end->stopped = command->stop_request != 0;
	end->timed_out = command->timed_out;
	end->has_lost_reader = has_lost_reader(s, result.status);
}

void chain_run_command(struct chain *c, struct guard_result *ret)
{
	struct supervised s = {
	    .c = c, .listener.fd = -1, .had_reader = !is_broken_pipe(STDOUT_FILENO)};
	struct err e;

	if (ci_is_step_cancelled()) {
		guard_result_set_stopped(ret, SIGTERM);
		return;
	}
	if (chain_deadline_passed(c, ret))
		return;
	if (c->has_listener)
		job_listener_open(&s.listener);
	if (start_guarded_command(&s, &e) == 0 && await_guarded_command(&s, &e) == 0)
		record_guarded_result(&s, ret);
	else
		guard_result_set_error(ret, tool_name(), &e);
	job_listener_close(&s.listener);
	if (s.command.proc.pid > 0 && !job_started_nothing(&s.listener.evidence, c->command))
		c->has_started = true;
	if (ret->ran)
		verdict_add_command(c, &s.listener.evidence, ret);
	command_done(&c->last);
	c->last = s.command;
	c->last.relay = NULL;
	c->last.end_ns = c->last.alarm_ns = 0;
	/* A command that still runs after an error is killed. */
	if (!s.command.proc.ended)
		command_done(&c->last);
}

void chain_run_fallback(struct chain *c, const char *string, struct guard_result *ret)
{
	char program[] = "/bin/sh";
	char option[] = "-c";
	char *shell[] = {program, option, (char *)(uintptr_t)string, NULL};
	char **command = c->command;
	const struct job_evidence before = c->evidence;

	*ret = (struct guard_result){0};
	c->command = shell;
	chain_run_command(c, ret);
	c->command = command;
	c->evidence = before; /* A fallback does not count as having done the command's work. */
}
