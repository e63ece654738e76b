#include "decide.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "base/text_file.h"
#include "evlog.h"
#include "evolve.h"
#include "os/wait.h"
#include "tool/tool.h"
#include "util.h"

int decide_put_command(struct buf *out, char *const *args, size_t count, struct err *e)
{
	struct json_doc doc;

	if (count == 1 && json_scan(args[0], strlen(args[0]), &doc, e) == 0) {
		json_compact(out, &doc.value);
		return buf_ok(out, e);
	}
	if (count == 1 && args[0][0] == '{')
		return err_wrap(e, "the command is not valid JSON");
	buf_add_char(out, '[');
	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			buf_add_char(out, ',');
		json_out_string(out, args[i], strlen(args[i]));
	}
	buf_add_char(out, ']');
	return buf_ok(out, e);
}

void decide_put_input(struct buf *out, struct span stream, const struct expect *at,
                      struct span state, struct span command)
{
	char version[EXPECT_TEXT_MAX];

	expect_text(version, at);
	buf_add_char(out, '{');
	json_add_span(out, "stream", stream);
	json_add_str(out, "version", version);
	json_add_optional(out, "state", state);
	json_add_optional(out, "command", command);
	buf_add_char(out, '}');
}

static void mark_decide_failed(struct decide_result *d, int exit_status)
{
	d->what = DECIDE_FAILED;
	d->exit = exit_status;
	if (d->status == 0)
		d->status = exit_status;
}

/*
 * Returns the earlier of the deadline and the time at which the retry lock must be released, so
 * that the lock is released on time however long DECIDE runs.
 */
static int64_t next_decide_wakeup(const struct decide_spec *spec, int64_t deadline_ns)
{
	bool lock_expires_first = spec->retry_lock != NULL && spec->retry_lock->held &&
	                          spec->retry_lock_until_ns < deadline_ns;

	return lock_expires_first ? spec->retry_lock_until_ns : deadline_ns;
}

/*
 * Collects all of DECIDE's output and waits for it to exit.  Processes that DECIDE leaves in the
 * background are not waited for, and their later output is not part of the decision.
 */
static enum coproc_result wait_for_decide(const struct decide_spec *spec, struct coproc *c,
                                          struct decide_result *d, int64_t deadline_ns)
{
	enum coproc_result r = COPROC_READY;
	bool printed = false;
	struct span text;

	while (!printed || !c->command.proc.ended) {
		int64_t until = next_decide_wakeup(spec, deadline_ns);

		r = printed ? coproc_wait(c, until, &d->e)
		            : coproc_read_rest(c, DECIDE_BYTES_MAX, &text, until, &d->e);
		if (r == COPROC_TIMEOUT && until < deadline_ns)
			retry_lock_release(spec->retry_lock);
		else if (r != COPROC_READY)
			return r;
		if (r == COPROC_READY && !printed)
			buf_add(&d->lines, text.p, text.len);
		printed = printed || r == COPROC_READY;
	}
	return buf_ok(&d->lines, &d->e) < 0 ? COPROC_FAILED : COPROC_READY;
}

static void classify_jq_exit(const struct decide_spec *spec, struct decide_result *d)
{
	const size_t end_len = strlen(DECIDE_JQ_END "\n");

	if (d->status == 0 && d->lines.len >= end_len) {
		d->what = DECIDE_ACCEPTED;
		d->lines.len -= end_len;
	} else {
		err_set(&d->e, EBADMSG, "'%s': decide %s; nothing was written", spec->name,
		        d->status == 0 ? "halted without a result" : "failed");
		d->status = TOOL_DATA;
		mark_decide_failed(d, TOOL_DATA);
	}
}

static void classify_decide_exit(const struct decide_spec *spec, const struct coproc *c,
                                 struct decide_result *d)
{
	d->status = c->command.proc.code;
	if (c->command.proc.signal != 0) {
		err_set(&d->e, ECHILD, "'%s' was killed by signal %d (%s); nothing was written",
		        spec->name, c->command.proc.signal, sig_name(c->command.proc.signal));
		mark_decide_failed(d, TOOL_OSERR);
	} else if (d->status == STATUS_REJECTED) {
		d->what = DECIDE_REJECTED;
	} else if (spec->program != NULL) {
		classify_jq_exit(spec, d);
	} else if (d->status != 0) {
		err_set(
		    &d->e, ECHILD,
		    "'%s' exited with status %d; nothing was written; to reject a command, exit "
		    "with status 13",
		    spec->name, d->status);
		mark_decide_failed(d, TOOL_OSERR);
	} else {
		d->what = DECIDE_ACCEPTED;
	}
}

/* Forwards signals to DECIDE, and waits at most DECIDE_KILL_MS for it to exit. */
static void forward_signals_to_decide(const struct decide_spec *spec, struct coproc *c,
                                      struct decide_result *d)
{
	int64_t deadline = wait_deadline_ms(DECIDE_KILL_MS);
	enum coproc_result r;

	d->what = DECIDE_SIGNAL;
	do {
		int got = proc_forward(&c->command.proc, spec->sig);

		if (got != 0)
			d->status = got;
		r = coproc_wait(c, deadline, &d->e);
	} while (r == COPROC_SIGNAL);
}

static void record_decide_error(const struct decide_spec *spec, struct decide_result *d)
{
	bool too_much = d->e.code == EMSGSIZE;

	if (too_much)
		err_set(&d->e, EBADMSG, "'%s' printed more than %u MiB; nothing was written",
		        spec->name, DECIDE_BYTES_MAX >> 20);
	mark_decide_failed(d, too_much ? TOOL_DATA : TOOL_OSERR);
}

void decide_run(const struct decide_spec *spec, struct span line, struct decide_result *ret)
{
	struct coproc_spec how = {.argv = spec->argv,
	                          .reach = COPROC_SESSION,
	                          .env = spec->env,
	                          .sig = spec->sig,
	                          .keep_stderr = spec->keep_stderr,
	                          .kill_after_ms = DECIDE_KILL_MS};
	struct coproc c = {0};
	struct err ignored;

	buf_clear(&ret->lines);
	buf_clear(&ret->err);
	ret->status = 0;
	if (coproc_start(&c, &how, &ret->e) < 0) {
		mark_decide_failed(ret, spec->program != NULL ? evolve_exit_status(&ret->e)
		                                              : proc_start_error_status(&ret->e));
		return;
	}
	coproc_send(&c, line.p, line.len);
	coproc_send(&c, "\n", 1);
	coproc_end_input(&c);
	switch (wait_for_decide(spec, &c, ret, wait_deadline_ms(spec->timeout_ms))) {
	case COPROC_READY:
	case COPROC_END:
		classify_decide_exit(spec, &c, ret);
		break;
	case COPROC_SIGNAL:
		forward_signals_to_decide(spec, &c, ret);
		break;
	case COPROC_TIMEOUT:
		err_set(&ret->e, ETIMEDOUT, "'%s' took longer than %jd ms; nothing was written",
		        spec->name, (intmax_t)spec->timeout_ms);
		mark_decide_failed(ret, TOOL_TIMEOUT);
		break;
	case COPROC_FAILED:
		record_decide_error(spec, ret);
		break;
	}
	if (!c.command.proc.ended)
		(void)coproc_stop(&c, &ignored);
	if (spec->keep_stderr)
		buf_add(&ret->err, c.err.data, c.err.len);
	coproc_done(&c);
}

void decide_result_done(struct decide_result *d)
{
	buf_done(&d->lines);
	buf_done(&d->err);
}

int decide_next_event(const struct decide_spec *spec, const struct decide_result *d,
                      struct decide_cursor *at, struct event_parser *p, struct event *ev,
                      struct err *e)
{
	struct span rest = {d->lines.data + at->at, d->lines.len - at->at};
	struct span line;
	int r = 1;

	if (d->lines.len == 0 || !text_file_next_line(&rest, &line, &at->line))
		return 0;
	at->at = d->lines.len - rest.len;
	if (at->line > DECIDE_EVENTS_MAX)
		r = err_set(e, EVLOG_BAD_EVENT, "more than %u events", DECIDE_EVENTS_MAX);
	else if (event_parse(p, line.p, line.len, ev, e) < 0)
		r = -1;
	return r < 0 ? err_wrap(e, "'%s' line %ju", spec->name, (uintmax_t)at->line) : r;
}
