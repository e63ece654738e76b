#include "sagarun/call/when.h"

#include <errno.h>

#include "os/proc/jq.h"
#include "os/proc/jq_round.h"
#include "os/wait.h"

#define TIMEOUT_MS 60000

static int read_when_result(struct jq *j, struct err *e)
{
	struct span line;

	switch (jq_line(j, &line, wait_deadline_ms(TIMEOUT_MS), e)) {
	case COPROC_READY:
		return span_is(line, span_str("true"));
	case COPROC_END:
		return err_set(e, EBADMSG, "the condition produced no result");
	case COPROC_FAILED:
		return -1;
	default:
		return err_set(e, EBADMSG, "the condition took longer than a minute");
	}
}

/*
 * Handles a context with numbers that jq would round.  The program is run on several variants of
 * the context, and fails if its result depends on the rounding.
 */
static void add_rounding_check(struct buf *program, struct buf *context)
{
	struct buf versions = {0};

	buf_add_str(program, JQ_EXACT "inputs | .[0] as $why | [.[1] | _when] + "
	                              "[.[2:][] | try _when catch null] | _exact($why)");
	buf_add_char(&versions, '[');
	jq_put_rounding_error(&versions, buf_span(context));
	buf_add_char(&versions, ',');
	jq_put_versions(&versions, buf_span(context));
	buf_add_char(&versions, ']');
	buf_done(context);
	*context = versions;
}

/*
 * Appends the program as the jq function _when.  The newline is needed if the program ends in a
 * comment.
 */
static void put_when_function(struct buf *to, const char *program)
{
	buf_printf(to, "def _when: first((%s\n) | if . then true else false end); ", program);
}

int when_check_syntax(const char *program, struct err *e)
{
	struct buf text = {0};
	struct jq j = {0};
	struct span line;
	int r;

	put_when_function(&text, program);
	buf_add_str(&text, "empty");
	buf_add_char(&text, '\0');
	r = buf_ok(&text, e) < 0 ? -1 : jq_start(&j, &(struct jq_spec){.program = text.data}, e);
	if (r == 0) {
		jq_end_input(&j);
		r = jq_line(&j, &line, wait_deadline_ms(TIMEOUT_MS), e) == COPROC_FAILED ? -1 : 0;
	}
	jq_done(&j);
	buf_done(&text);
	return r;
}

int when_evaluate(const char *program, const struct call_context *x, struct err *e)
{
	struct buf text = {0};
	struct buf context = {0};
	struct jq j = {0};
	int r;

	call_put_context(&context, x);
	put_when_function(&text, program);
	if (!context.failed && jq_would_round(buf_span(&context)))
		add_rounding_check(&text, &context);
	else
		buf_add_str(&text, "inputs | _when");
	buf_add_char(&text, '\0');
	r = buf_ok(&text, e) < 0 ? -1 : buf_ok(&context, e);
	if (r == 0)
		r = jq_start(&j, &(struct jq_spec){.program = text.data}, e);
	if (r == 0) {
		jq_put(&j, context.data, context.len);
		jq_end_input(&j);
		r = read_when_result(&j, e);
	}
	jq_done(&j);
	buf_done(&text);
	buf_done(&context);
	return r < 0 ? err_wrap(e, "when") : r;
}
