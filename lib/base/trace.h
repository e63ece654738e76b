/*
 * trace: parses and formats traceparent, the variable and header that links the spans of a trace.
 *
 * The format is defined by W3C Trace Context, level 2. Pure.
 */
#ifndef SHOAL_BASE_TRACE_H
#define SHOAL_BASE_TRACE_H

#define TRACE_ID_LEN   32 /* Length of a trace id in lower-case hex digits. */
#define TRACE_SPAN_LEN 16
#define TRACE_TEXT_LEN 55 /* Length of a traceparent value, "00-TRACE-SPAN-FLAGS". */

enum trace_flag {
	TRACE_IS_SAMPLED = 1, /* The trace is being recorded. */
	TRACE_IS_RANDOM = 2   /* The last 14 hex digits of the trace id are random. */
};

/* The contents of a traceparent.  The trace id and the span id are NUL-terminated hex strings. */
struct trace_context {
	char trace[TRACE_ID_LEN + 1];
	char span[TRACE_SPAN_LEN + 1];
	unsigned flags; /* Bits of enum trace_flag.  Parsing drops unknown flags. */
};

/*
 * Parses a traceparent value.  Returns false if the text is NULL or invalid, in which case the
 * accompanying tracestate must be ignored too.
 */
bool trace_context_parse(struct trace_context *ret, const char *text);

/* Formats a traceparent value of version 00 as a NUL-terminated string. */
void trace_context_format(char to[TRACE_TEXT_LEN + 1], const struct trace_context *p);

#endif
