/* chain: parses the guards of a command line, and runs them all in one process. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/deadline.h"
#include "dlock/lock.h"
#include "guard.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/trace/new_span.h"
#include "tool/wrap/due_env.h"
#include "tool/wrap/wrapped.h"

struct chain *current_chain(void)
{
	static struct chain chain = {.end = &chain.first, .status.fd = -1};

	return &chain;
}

void set_guard_variable(const char *name, const char *value)
{
	if ((value != NULL ? setenv(name, value, 1) : unsetenv(name)) < 0)
		tool_dief(TOOL_OSERR, "out of memory");
}

/* ---- Parsing the chain */

/* This runs at exit, because an error in an option or a store ends a guard before its verdict. */
static void report_if_nothing_started(void)
{
	if (!current_chain()->has_started)
		job_notice_not_started();
}

void *chain_alloc(size_t size)
{
	if (current_chain()->parsing_link == NULL)
		(void)atexit(report_if_nothing_started);
	current_chain()->option_count = 0;
	return current_chain()->parsing_link = tool_alloc(1, size);
}

void require_guard_name(const struct opts *o, const char *name)
{
	/* In `breaker api -- curl`, the first operand was meant as the name. */
	const bool is_operand =
	    o->rest != NULL && o->rest[1] != NULL && strcmp(o->rest[1], "--") == 0;

	if (name == NULL && is_operand && strstr(o->rest[0], "://") == NULL)
		tool_usage("missing -N NAME: write '-N %s' in place of '%s'", o->rest[0],
		           o->rest[0]);
	if (name == NULL)
		tool_usage("missing -N NAME");
}

/*
 * A guard that is called with a verb is treated as an ordinary command, because it must see the
 * environment that the earlier guards set up.
 */
const struct tool_spec *inner_guard(char **command)
{
	const struct tool_spec *spec = find_guard_spec(command[0]);

	while (spec != NULL && *++command != NULL)
		if (strcmp(*command, "--") == 0)
			return spec;
	return NULL;
}

/* ---- Running the chain */

void chain_write_status(struct chain *c)
{
	struct err e;

	if (c->status.fd < 0)
		return;
	if (wait_until_writable(c->status.fd, chain_deadline_ns(c))) {
		if (status_end(&c->status, &e) == 0)
			return;
		tool_warn("%s", e.msg);
	} else {
		tool_warn(
		    "status lines are lost: the reader of --status-fd has not read them by the "
		    "deadline");
	}
	c->status.fd = -1;
}

void write_refusal_status(struct chain *c, const char *name, int64_t wait_ns, const char *why)
{
	status_begin(&c->status, "refused");
	status_text(&c->status, "name", name);
	if (wait_ns >= 0)
		status_u64(&c->status, "wait_ms", (uint64_t)(wait_ns / CLOCK_NS_PER_MS));
	status_text(&c->status, "why", why);
	chain_write_status(c);
}

void guard_result_set_message(struct guard_result *end, const char *name, const char *fmt, ...)
{
	va_list ap;

	end->name = name;
	va_start(ap, fmt);
	vsnprintf(end->why, sizeof(end->why), fmt, ap);
	va_end(ap);
}

void guard_result_set_error(struct guard_result *end, const char *name, const struct err *e)
{
	end->status = tool_status_of(e);
	end->signal = 0;
	guard_result_set_message(end, name, "%s", e->msg);
}

void guard_result_set_timeout(struct guard_result *end)
{
	end->timed_out = true;
	end->status = TOOL_TIMEOUT;
	end->signal = 0;
}

void guard_result_set_stopped(struct guard_result *ret, int signal)
{
	ret->ran = false;
	ret->stopped = true;
	ret->signal = signal;
	ret->status = TOOL_SIGNAL + signal;
}

int chain_pause(const struct chain *c, int64_t pause_ns, struct err *e)
{
	int64_t until_ns = clock_mono_ns() + pause_ns;

	for (;;) {
		int n = wait_readable(c->sig.fd, until_ns, e);

		if (n <= 0 || (n = sig_next_termination(&c->sig)) != 0)
			return n;
	}
}

int64_t chain_end_ns(const struct chain *c, int64_t boot_ns)
{
	int64_t due_ns =
	    deadline_after(boot_ns, deadline_left_ns(c->limit.due_ns, clock_wall_ns()));

	return due_ns < c->limit.end_ns ? due_ns : c->limit.end_ns;
}

int64_t chain_left_ns(const struct chain *c)
{
	const int64_t now_ns = clock_boot_ns();

	return deadline_left_ns(chain_end_ns(c, now_ns), now_ns);
}

int64_t chain_deadline_ns(const struct chain *c)
{
	return deadline_after(clock_mono_ns(), deadline_left_ns(c->limit.end_ns, clock_boot_ns()));
}

int64_t chain_request_deadline_ns(const struct chain *c)
{
	const int64_t left_ns = chain_left_ns(c);
	const int64_t reply_ns = STORE_REPLY_MS * CLOCK_NS_PER_MS;

	return clock_mono_ns() + (left_ns < reply_ns ? left_ns : reply_ns);
}

bool chain_deadline_passed(const struct chain *c, struct guard_result *ret)
{
	if (chain_left_ns(c) > 0)
		return false;
	guard_result_set_timeout(ret);
	guard_result_set_message(ret, tool_name(),
	                         "'%s' was not started: the deadline has passed%s", c->command[0],
	                         c->inherited_due_ns <= clock_wall_ns() ? DUE_ORIGIN_ADVICE : "");
	return true;
}

/* Each guard after the first, and each attempt of a backoff, gets its own span in a trace. */
void chain_run_inner(struct chain *c, const struct chain_link *l, struct guard_result *ret)
{
	struct span_part part = {0};
	char name[32];

	*ret = (struct guard_result){0};
	if (l->inner != NULL) {
		span_part_begin(&part, l->inner->name);
		l->inner->run(c, l->inner, ret);
	} else {
		snprintf(name, sizeof(name), "try %u", c->attempt);
		if (c->attempt > 0)
			span_part_begin(&part, name);
		chain_run_command(c, ret);
	}
	span_part_end(&part, ret->status);
}

void chain_make_id(char ret[ID_HEX_LEN + 1])
{
	struct err e;

	if (lock_make_owner(ret, &e) < 0)
		tool_fail(&e);
}

static void open_chain(struct chain *c)
{
	struct err e;

	wrapped_ignore_write_signals();
	c->has_listener = job_notice_has_listener();
	if (command_open_signals(&c->sig, &e) < 0)
		tool_fail(&e);
	chain_make_id(c->id);
	c->inherited_due_ns = tool_start_deadline_ns();
	c->outer_timeout_ns = tool_timeout_ns();
	c->limit = (struct time_limit){.end_ns = DEADLINE_NEVER, .due_ns = c->inherited_due_ns};
	handoff_accept(c);
}

static const char *chain_outcome_name(const struct guard_result *end)
{
	if (end->timed_out)
		return "late";
	if (end->refused)
		return "refused";
	return end->ran ? "command" : end->stopped ? "stopped" : "failed";
}

static int run_whole_chain(struct chain *c)
{
	struct guard_result end = {0};

	open_chain(c);
	c->first->run(c, c->first, &end);
	/* After a time limit or a signal, a reader that has stalled must not delay the exit. */
	if (end.timed_out || end.stopped)
		tool_limit_messages(0);
	if (!handoff_report(c, &end) && end.name != NULL) {
		tool_set_name(end.name);
		tool_warn("%s", end.why);
	}
	status_begin(&c->status, "ended");
	status_text(&c->status, "outcome", chain_outcome_name(&end));
	status_u64(&c->status, "status", (uint64_t)end.status);
	chain_write_status(c);
	verdict_send(c, &end);
	metrics_write();
	return wrapped_status((struct wrapped_end){.status = end.status, .signal = end.signal});
}

static bool has_room_for_relay(const struct chain *c)
{
	unsigned count = 0;

	for (const struct chain_link *l = c->first; l != NULL; l = l->inner)
		count += l->has_relay;
	return count < RELAY_DEPTH_MAX;
}

int chain_add(struct chain *c, struct chain_link *l, char **command, int count)
{
	const struct tool_spec *inner;

	*c->end = l;
	c->end = &l->inner;
	inner = l->ends_chain || !has_room_for_relay(c) ? NULL : inner_guard(command);
	/* A second backoff needs its own process, because it reads the input that we serve. */
	for (const struct chain_link *outer = c->first; outer != NULL; outer = outer->inner)
		if (inner == &backoff_spec && outer->name == backoff_spec.name)
			inner = NULL;
	if (inner != NULL)
		return tool_run_as(inner, count, command);
	c->command = command;
	return run_whole_chain(c);
}
