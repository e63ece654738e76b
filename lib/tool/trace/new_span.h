/*
 * new_span: starts and ends trace spans, and records them in the store of span(1).
 *
 * If SHOAL_TRACE is set, each run of a tool whose struct tool_spec has `has_span` is a span, and so
 * is each HTTP request that the tool makes.
 *
 * Commands that cron runs each minute, such as `vigil check`, start no trace of their own.  The
 * name of a request's span includes the address, against OpenTelemetry's advice, because users'
 * saved queries may depend on it.
 */
#ifndef SHOAL_TOOL_TRACE_NEW_SPAN_H
#define SHOAL_TOOL_TRACE_NEW_SPAN_H

#include "trace/trace_log.h"

struct new_span {
	/* The parent's trace context on entry to new_span_begin(), and this span's afterwards. */
	struct trace_context place;
	struct trace_span begin; /* The caller sets the name and labels. */
	bool is_root;            /* The span has no parent and starts a new trace. */
	struct buf labels;
	char name[TRACE_NAME_MAX + 1]; /* Storage for begin.name, if the caller needs it. */
	char parent[TRACE_SPAN_LEN + 1];
	char process[128];
	char text[TRACE_TEXT_LEN + 1]; /* The TRACEPARENT value for children of this span. */
};

enum span_sampling {
	SPAN_RECORDED,  /* The caller continues with new_span_begin(). */
	SPAN_UNSAMPLED, /* Children get s->text, which marks the trace as not recorded. */
	SPAN_UNTRACED   /* Children get the parent's context unchanged, if there is a parent. */
};

/*
 * Decides from the parent and the OTEL_* variables whether a span is recorded, and sets s->place
 * and s->is_root.  `parent` is a TRACEPARENT value or NULL.
 */
enum span_sampling new_span_sample(struct new_span *s, const char *parent);

/*
 * Assigns an id to the span and writes its begin record.  A root span must have its trace id from
 * new_span_sample().  `process` is the pid of the process that will end the span.  Returns -1 if
 * the span could not be recorded.
 */
int new_span_begin(struct new_span *s, int dir, int process, struct err *e);

int new_span_end(struct new_span *s, int dir, int status, int64_t took_ns, struct err *e);

/*
 * Records this process as a span that lasts until exit, if SHOAL_TRACE is set.  Its child processes
 * and requests become child spans.  Without SHOAL_TRACE, its requests just pass on the inherited
 * trace context.
 *
 * If there is no enclosing trace, a new trace starts only if may_begin_trace is set.  `word` is the
 * program's first argument, or NULL.  If the span cannot be written, now or later, it is silently
 * counted as lost.
 */
void own_span_begin(const char *tool, const char *word, bool may_begin_trace);

/*
 * A child span for one phase of this process, recorded only if the process itself is a span.
 * Processes and requests that start during the phase become its children.  Such spans may be
 * nested.
 */
struct span_part {
	struct new_span span;
	struct trace_context around;
	int64_t began_ns;
	bool is_open;
};
void span_part_begin(struct span_part *p, const char *name); /* The name is borrowed. */
void span_part_end(struct span_part *p, int status);

/*
 * Returns the span of this process, or NULL if it is not traced.  *ret_dir is set to the directory
 * of the trace store.
 */
const struct new_span *own_span(int *ret_dir);

#endif
