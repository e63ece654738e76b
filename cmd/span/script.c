/*
 * script: implements `span start`, `span end` and `span event`, with which a script records spans
 * itself.
 *
 * No helper process runs between the start and the end.  A tracing error never makes the script
 * fail: if the span cannot be stored, the verb prints a warning and no shell code.
 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/proc/proc_life.h"
#include "os/proc/proc_shell.h"
#include "span.h"
#include "tool/store/state_store.h"
#include "tool/trace/otlp_self.h"

enum { OPT_OWNER = OPT_LONG };

const struct opt start_options[] = {
    {OPT_OWNER, "owner", "PID", NULL, "keep the span open while this process lives"},
    {0},
};

static bool is_in_sampled_trace(struct trace_context *ret)
{
	return trace_context_parse(ret, tool_env("TRACEPARENT")) &&
	       (ret->flags & TRACE_IS_SAMPLED) != 0;
}

/* Returns true if there is a current span, and `span start` would have recorded it. */
static bool read_sampled_traceparent(struct trace_context *place)
{
	const struct trace_sampler sampler = otlp_self_sampler();

	return !otlp_self_is_disabled() && is_in_sampled_trace(place) &&
	       trace_sampler_keeps(&sampler, place, false);
}

/*
 * A trace that `span start` begins without recording it has no file.  `span end` must still know
 * when the trace is over, or the rest of the script would never be sampled again.  The span id of
 * such a trace therefore repeats the start of the trace id, and ends with the nesting depth.
 */
#define DEPTH_DIGITS 4
#define DEPTH_AT     (TRACE_SPAN_LEN - DEPTH_DIGITS)
#define DEPTH_MAX    0xffff

/* Returns the depth in an unrecorded trace that `span start` began, or 0 in any other trace. */
static uint64_t get_unsampled_depth(const struct trace_context *place)
{
	uint64_t depth;

	if (memcmp(place->span, place->trace, DEPTH_AT) != 0 ||
	    text_get_hex(place->span + DEPTH_AT, DEPTH_DIGITS, &depth) < 0)
		return 0;
	return depth;
}

static bool is_in_unsampled_trace(struct trace_context *ret)
{
	return trace_context_parse(ret, tool_env("TRACEPARENT")) &&
	       (ret->flags & TRACE_IS_SAMPLED) == 0 && get_unsampled_depth(ret) > 0;
}

static void print_unsampled_context(struct trace_context place, uint64_t depth)
{
	char text[TRACE_TEXT_LEN + 1];

	if (depth == 0) {
		tool_print("unset TRACEPARENT\n");
		return;
	}
	memcpy(place.span, place.trace, DEPTH_AT);
	text_put_hex(place.span + DEPTH_AT, depth < DEPTH_MAX ? depth : DEPTH_MAX, DEPTH_DIGITS);
	trace_context_format(text, &place);
	tool_printf("export TRACEPARENT=%s\n", text);
}

/*
 * If `span start` records nothing inside a recorded span, its `span end` must not end that outer
 * span.  This variable is a stack with the id of the outer span for each such start.
 */
#define SKIPPED_VARIABLE "SHOAL_SPANS_SKIPPED"
#define SKIPPED_MAX      ((size_t)256 * TRACE_SPAN_LEN)

/* Returns an empty stack if the variable is invalid, because its text goes into shell code. */
static struct span read_skipped_starts(void)
{
	const char *text = getenv(SKIPPED_VARIABLE);
	const size_t len = text != NULL ? strspn(text, "0123456789abcdef") : 0;

	return len == 0 || text[len] != '\0' || len % TRACE_SPAN_LEN != 0 || len > SKIPPED_MAX
	           ? span_str("")
	           : (struct span){text, len};
}

static void push_skipped_start(void)
{
	struct span stack = read_skipped_starts();
	struct trace_context place;

	if (stack.len == SKIPPED_MAX) /* The oldest start is forgotten. */
		stack = (struct span){stack.p + TRACE_SPAN_LEN, stack.len - TRACE_SPAN_LEN};
	if (is_in_sampled_trace(&place))
		tool_printf("export " SKIPPED_VARIABLE "=%.*s%s\n", (int)stack.len, stack.p,
		            place.span);
}

/* Returns false if the latest start inside the current span was recorded. */
static bool pop_skipped_start(const struct trace_context *place)
{
	const struct span stack = read_skipped_starts();
	const size_t rest = stack.len > 0 ? stack.len - TRACE_SPAN_LEN : 0;

	if (stack.len == 0 || memcmp(stack.p + rest, place->span, TRACE_SPAN_LEN) != 0)
		return false;
	if (rest == 0)
		tool_print("unset " SKIPPED_VARIABLE "\n");
	else
		tool_printf("export " SKIPPED_VARIABLE "=%.*s\n", (int)rest, stack.p);
	return true;
}

int span_start(struct opts *o)
{
	const char *store = NULL;
	struct new_span s;
	enum span_sampling sampling;
	pid_t owner = 0;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_OWNER)
			owner = (pid_t)opts_u64(o, 1, INT_MAX);
		else
			store = o->arg;
	new_span_read(&s, o);
	s.begin.owner = owner != 0 ? TRACE_OWNER_SHARED : TRACE_OWNER_SCRIPT;
	sampling = new_span_sample(&s, tool_env("TRACEPARENT"));
	otlp_self_warn();
	if (sampling == SPAN_RECORDED) {
		if (new_span_record(&s, store, owner != 0 ? owner : proc_shell_reader()) >= 0)
			tool_printf("export TRACEPARENT=%s\n", s.text);
	} else if (s.is_root && sampling == SPAN_UNSAMPLED) {
		print_unsampled_context(s.place, 1);
	} else if (is_in_unsampled_trace(&s.place)) {
		print_unsampled_context(s.place, get_unsampled_depth(&s.place) + 1);
	} else {
		push_skipped_start();
	}
	buf_done(&s.labels);
	return TOOL_OK;
}

static bool is_span_owner(const struct trace_span *s, pid_t pid)
{
	char process[PROC_LIFE_MAX];
	struct err ignored;

	return proc_life_name(pid, process, &ignored) == 0 && strcmp(s->process, process) == 0;
}

/*
 * Returns true if the calling script may end the span.  A script whose own `span start` failed must
 * not end the span of its caller by accident.
 */
static bool may_end_span(const struct trace_span *s)
{
	if (s->end == TRACE_ENDED)
		return false;
	if (s->owner == TRACE_OWNER_SHARED ||
	    (s->owner == TRACE_OWNER_SCRIPT && proc_life_check(s->process) != PROC_LIVES))
		return true;
	return is_span_owner(s, getppid()) || is_span_owner(s, proc_shell_reader()) ||
	       is_span_owner(s, proc_shell_script());
}

static int store_span_end(int dir, const char *trace, const struct trace_span *s, struct err *e)
{
	/*
	 * The reserved space of a full trace is only for end records without labels.  Empty labels
	 * are "{}".
	 */
	enum trace_add what = s->end_labels.len > 2 ? TRACE_ADD_NEW : TRACE_ADD_END;
	struct buf line = {0};
	int r;

	trace_put_end(&line, s);
	r = trace_store(dir, trace, &line, what, e);
	buf_done(&line);
	return r;
}

static void end_span_and_print_env(int dir, const struct trace_context *place, struct trace_span *s)
{
	struct err e;
	int r;

	s->end = TRACE_ENDED;
	s->end_ns = clock_wall_ns();
	r = store_span_end(dir, place->trace, s, &e);
	if (r < 0 && s->end_labels.len > 2) {
		tool_warn("cannot record the end labels of span '%s': %s", s->name, e.msg);
		s->end_labels = span_str("{}");
		r = store_span_end(dir, place->trace, s, &e);
	}
	if (r < 0)
		tool_warn("cannot record the end of span '%s': %s", s->name, e.msg);
	if (*s->parent == '\0')
		tool_print("unset TRACEPARENT\n");
	else
		tool_printf("export TRACEPARENT=00-%s-%s-%02x\n", place->trace, s->parent,
		            place->flags);
}

static void end_current_span(const char *store, const struct trace_context *place, int status,
                             struct span labels)
{
	struct trace_log log = {0};
	struct buf text = {0};
	struct trace_span *s;
	struct err e;
	int dir = state_store_try_dir("span", store, &e);

	if (dir < 0 || trace_file_read(dir, place->trace, &text, &e) < 0 ||
	    trace_log_read(&log, buf_span(&text), &e) < 0) {
		tool_warn("%s", e.msg);
	} else if ((s = trace_log_find(&log, place->span)) != NULL && may_end_span(s)) {
		s->status = status;
		s->end_labels = labels;
		end_span_and_print_env(dir, place, s);
		tool_flush();
		send_ended_trace(store, dir, place);
	} else {
		tool_warn("there is no span to end: this script has not started one");
	}
	trace_log_done(&log);
	buf_done(&text);
}

int span_end(struct opts *o)
{
	const char *store = NULL;
	struct trace_context place;
	struct buf labels = {0};
	uint64_t status = 0;
	struct err e;
	size_t first;

	while (opts_next(o) != -1)
		store = o->arg;
	first = o->operand_count > 0 && strchr(o->operands[0], '=') == NULL ? 1 : 0;
	if (first == 1 && text_u64(o->operands[0], 0, 255, &status, &e) < 0)
		tool_usage("%s", e.msg);
	report_span_text_result(
	    o,
	    trace_read_labels(o->operands + first, (size_t)o->operand_count - first, &labels, &e),
	    &e);
	if (is_in_unsampled_trace(&place))
		print_unsampled_context(place, get_unsampled_depth(&place) - 1);
	else if (is_in_sampled_trace(&place) && !pop_skipped_start(&place))
		end_current_span(store, &place, (int)status,
		                 (struct span){labels.data, labels.failed ? 0 : labels.len});
	buf_done(&labels);
	return TOOL_OK;
}

int span_event(struct opts *o)
{
	const char *store = NULL;
	struct trace_context place;
	struct buf line = {0};
	struct new_span s;
	struct err e;
	int dir;

	while (opts_next(o) != -1)
		store = o->arg;
	new_span_read(&s, o);
	if (read_sampled_traceparent(&place)) {
		s.begin.is_event = true;
		s.begin.parent = place.span;
		s.begin.begin_ns = clock_wall_ns();
		trace_put_begin(&line, &s.begin);
		dir = state_store_try_dir("span", store, &e);
		if (dir < 0 || trace_store(dir, place.trace, &line, TRACE_ADD_NEW, &e) < 0)
			tool_warn("the event '%s' is lost: %s", s.name, e.msg);
		buf_done(&line);
	}
	buf_done(&s.labels);
	return TOOL_OK;
}
