/*
 * run: implements `span run`, which runs a command and records it as a span.
 *
 * The command always runs.  Any problem with the trace causes only a warning.
 */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "span.h"
#include "tool/store/state_store.h"
#include "tool/trace/otlp_self.h"
#include "tool/wrap/wrapped.h"

#define STORE_VARIABLE "SPAN_STORE="

void report_span_text_result(const struct opts *o, enum trace_text result, const struct err *e)
{
	if (result == TRACE_TEXT_MALFORMED && o->command == NULL)
		tool_fail(e);
	if (result != TRACE_TEXT_OK)
		tool_warn("%s%s", e->msg, result == TRACE_TEXT_MALFORMED ? "; it is left out" : "");
}

static const char *get_command_basename(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL && slash[1] != '\0' ? slash + 1 : path;
}

void new_span_read(struct new_span *s, const struct opts *o)
{
	const char *name;
	struct err e;

	*s = (struct new_span){0};
	opts_need(o, 1, -1, "NAME");
	name = o->operands[0];
	if (*name == '\0' && o->command != NULL) {
		tool_warn("the name is empty; the span is named after its command");
		name = *o->command[0] != '\0' ? get_command_basename(o->command[0]) : "command";
	}
	report_span_text_result(o, trace_read_name(name, s->name, &e), &e);
	report_span_text_result(
	    o, trace_read_labels(o->operands + 1, (size_t)o->operand_count - 1, &s->labels, &e),
	    &e);
	s->begin = (struct trace_span){.name = s->name, .parent = ""};
	if (!s->labels.failed)
		s->begin.labels = buf_span(&s->labels);
	s->begin.resource = otlp_self_resource(NULL);
}

int new_span_record(struct new_span *s, const char *store, int process)
{
	struct err e;
	int dir = state_store_try_dir("span", store, &e);

	if (dir >= 0 && new_span_begin(s, dir, process, &e) == 0) {
		/* If this span is killed, the end of a later trace sends it. */
		if (s->is_root)
			mark_trace_for_collector(dir, s->place.trace);
		return dir;
	}
	tool_warn("'%s' is not traced: %s", s->begin.name, e.msg);
	trace_report_lost(dir, 1);
	return -1;
}

/* The environment variables that are set for the command. */
struct trace_env {
	char place[TRACE_TEXT_LEN + 16];
	char store[sizeof(STORE_VARIABLE) + PATH_MAX];
	const char *list[4];
};

/*
 * Sets env->store to "SPAN_STORE=" and the path of `dir`.  The path is absolute, because the
 * command may change its directory.  Returns false if the path cannot be determined.
 */
static bool format_span_store_variable(struct trace_env *env, int dir)
{
	char *path = env->store + strlen(STORE_VARIABLE);
	ssize_t len;

	memcpy(env->store, STORE_VARIABLE, sizeof(STORE_VARIABLE));
	len = readlink(proc_own_fd_path(dir).text, path, PATH_MAX);
	if (len > 0)
		path[len] = '\0';
	return len > 0 && len < PATH_MAX && *path == '/';
}

static void build_trace_env(struct trace_env *env, const struct new_span *s, const char *store,
                            int dir)
{
	size_t count = 0;

	snprintf(env->place, sizeof(env->place), "TRACEPARENT=%s", s->text);
	env->list[count++] = env->place;
	/* Unset TRACESTATE in a new trace, because it belongs to another trace. */
	if (s->is_root)
		env->list[count++] = "TRACESTATE";
	if (store != NULL && dir >= 0 && format_span_store_variable(env, dir))
		env->list[count++] = env->store;
	env->list[count] = NULL;
}

int span_run(struct opts *o)
{
	struct trace_env env = {.list = {NULL}};
	struct command command;
	struct wrapped_end end;
	const char *store = NULL;
	struct new_span s;
	struct err e, trace_error;
	enum span_sampling sampling;
	int dir, r;

	while (opts_next(o) != -1)
		store = o->arg;
	opts_need(o, 1, -1, "NAME");
	opts_need_command(o);
	wrapped_ignore_write_signals();
	new_span_read(&s, o);
	command = wrapped_command(o->command, NULL);
	s.begin.executable = get_command_basename(o->command[0]);
	sampling = new_span_sample(&s, tool_env("TRACEPARENT"));
	otlp_self_warn();
	dir = sampling == SPAN_RECORDED ? new_span_record(&s, store, getpid()) : -1;
	if (dir >= 0 || sampling == SPAN_UNSAMPLED) {
		build_trace_env(&env, &s, store, dir);
		command.spec.env = env.list;
	}
	r = wrapped_run(&command, &e);
	end = wrapped_end_of(&command);
	if (r < 0)
		end.status = tool_status_of(&e);
	else
		s.begin.pid = command.former_pid;
	if (dir >= 0 && new_span_end(&s, dir, end.status, command.took_ns, &trace_error) < 0) {
		tool_warn("cannot record the end of span '%s': %s", s.begin.name, trace_error.msg);
		trace_report_lost(dir, trace_exists(dir, s.place.trace) ? 0 : 1);
	}
	if (dir >= 0)
		send_ended_trace(store, dir, &s.place);
	buf_done(&s.labels);
	if (r < 0)
		tool_fail(&e);
	return wrapped_status(end);
}
