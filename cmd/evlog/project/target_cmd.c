/*
 * target_cmd: the cmd: target, which runs a shell command for each batch and writes the program's
 * outputs to its stdin.
 */
#include <stdlib.h>
#include <string.h>

#include "consume/environ.h"
#include "evlog/store/remote.h"
#include "os/wait.h"
#include "project_impl.h"
#include "util.h"

struct cmd_target {
	struct buf lines;
	struct environ env;
};

/* Takes the checkpoint from the cursor, which is the only record of a cmd: target's progress. */
static int open_cmd_target(struct project *p)
{
	const struct cursor_state *state = cursor_state(p->cursor);

	p->target_state = tool_alloc(1, sizeof(struct cmd_target));
	p->checkpoint =
	    (struct checkpoint){.sequence = state->sequence, .event_ns = state->event_ns};
	if (strcmp(state->program, "-") != 0) {
		memcpy(p->checkpoint.program, state->program, sizeof(p->checkpoint.program));
		memcpy(p->checkpoint.selector, state->selector, sizeof(p->checkpoint.selector));
	}
	/* `evlog cursor set` clears the selector. */
	if (strcmp(state->selector, "-") == 0)
		memcpy(p->checkpoint.selector, p->selector, strlen(p->selector) + 1);
	return PROJECT_CONTINUE;
}

/* ---- Lines. */

/* Appends each element of a JSON array as a separate line. */
static int put_output_lines(struct buf *out, struct span outputs, struct err *e)
{
	struct json_doc d;
	struct json_each it;
	struct json_member m;

	if (json_scan(outputs.p, outputs.len, &d, e) < 0)
		return -1;
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m)) {
		buf_add(out, m.value.p, m.value.len);
		buf_add_char(out, '\n');
	}
	return 0;
}

/*
 * Builds the command's input from the outputs of all events that are not poison.  Returns false if
 * another event turns out to be poison.
 */
static bool build_cmd_target_input(struct cmd_target *own, const struct target_change *c)
{
	bool good = true;
	struct err e;

	buf_clear(&own->lines);
	for (size_t i = 0; i < c->count; i++)
		if (put_output_lines(&own->lines, mapped_outputs(c->events, i), &e) < 0) {
			mapped_mark_poison(c->events, i, e.msg);
			good = false;
		}
	return good;
}

/* ---- Running the command. */

static int wait_for_target_command(struct project *p, struct coproc *child)
{
	int64_t deadline = project_deadline(p);
	struct err e;

	for (;;) {
		enum coproc_result r = coproc_wait(child, deadline, &e);
		int status;

		if (r == COPROC_READY)
			return PROJECT_CONTINUE;
		status = project_check_wait_result(p, r, "the command", &e);
		if (status != PROJECT_CONTINUE)
			return status;
	}
}

/*
 * Runs the command once.  Returns PROJECT_CONTINUE with the command's exit status in *ret_code, or
 * the status that ends the projection.
 */
static int run_target_command(struct project *p, const struct target_change *c, int *ret_code)
{
	struct cmd_target *own = p->target_state;
	char *argv[] = {(char *)(uintptr_t) "/bin/sh", (char *)(uintptr_t) "-c", p->path.data,
	                NULL};
	struct coproc_spec spec = {.argv = argv,
	                           .reach = COPROC_SESSION,
	                           .env = own->env.v,
	                           .sig = &p->sig,
	                           .no_replies = true,
	                           .kill_after_ms = PROJECT_KILL_AFTER_MS,
	                           .watchdog_fd = cursor_lock_fd(p->cursor),
	                           .lease_fd = evlog_lease_fd(p->s)};
	struct coproc child;
	struct err e;
	int status;

	if (environ_make(&own->env, p->s, c->batch, NULL, &e) < 0)
		return report_error_status(&e);
	if (coproc_start(&child, &spec, &e) < 0)
		return claim_start_error_status(p->s, &e);
	coproc_send(&child, own->lines.data, own->lines.len);
	coproc_end_input(&child);
	status = wait_for_target_command(p, &child);
	*ret_code = child.command.proc.code;
	coproc_done(&child);
	/* The end of a lease stops the command, whose own status would then be misleading. */
	return status == PROJECT_CONTINUE ? project_check_lease(p) : status;
}

static int apply_cmd_change(struct project *p, const struct target_change *c, bool *ret_poison)
{
	struct cmd_target *own = p->target_state;
	int code = 0;
	struct err e;

	*ret_poison = !build_cmd_target_input(own, c);
	if (buf_ok(&own->lines, &e) < 0)
		return report_error_status(&e);
	if (*ret_poison || own->lines.len == 0)
		return PROJECT_CONTINUE;
	for (uint32_t tries = 1;; tries++) {
		int status = run_target_command(p, c, &code);

		if (status != PROJECT_CONTINUE)
			return status;
		if (code != TOOL_TEMPFAIL)
			break;
		status = target_sleep_before_retry(p, tries, WAIT_FOREVER);
		if (status != PROJECT_CONTINUE)
			return status;
	}
	if (code == 0)
		return PROJECT_CONTINUE;
	tool_warn(
	    "the command exited with status %d; the events from sequence %ju on remain unprocessed",
	    code, (uintmax_t)c->events->events[0].seq);
	return code;
}

static void close_cmd_target(struct project *p)
{
	struct cmd_target *own = p->target_state;

	if (own == NULL)
		return;
	buf_done(&own->lines);
	environ_done(&own->env);
	free(own);
	p->target_state = NULL;
}

const struct target target_cmd = {
    .open = open_cmd_target,
    .end = apply_cmd_change,
    .close = close_cmd_target,
};
