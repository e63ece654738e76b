/* span: declarations shared by the files of span(1), the command-line tool for traces. */
#ifndef SHOAL_CMD_SPAN_SPAN_H
#define SHOAL_CMD_SPAN_SPAN_H

#include "tool/opt.h"
#include "tool/trace/new_span.h"
#include "tool/trace/otlp_post.h"
#include "tool/trace/trace_keep.h"
#include "trace/trace_labels.h"
#include "trace/trace_otlp.h"

/* ---- run.c */

int span_run(struct opts *o);

/*
 * Parses NAME and the labels from the operands.  Malformed
 * operands are a usage error, unless there is a command to run.  The caller frees s->labels.
 */
void new_span_read(struct new_span *s, const struct opts *o);

/*
 * Reports the result of parsing a name or labels.  Repaired text causes a warning.  Malformed text
 * is a usage error, or only a warning if there is a command to run.
 */
void report_span_text_result(const struct opts *o, enum trace_text result, const struct err *e);

/* Records the start of the span.  Returns the descriptor of the store's directory, or -1. */
int new_span_record(struct new_span *s, const char *store, int process);

/* ---- script.c: spans that a script starts and ends itself */

extern const struct opt start_options[];
int span_start(struct opts *o);
int span_end(struct opts *o);
int span_event(struct opts *o);

/* ---- tree.c */

extern const struct opt tree_options[];
int span_tree(struct opts *o);

/* ---- send.c */

extern const struct opt send_options[];
int span_send(struct opts *o);

/* Marks a trace for the collector that the environment names, if there is such a collector. */
void mark_trace_for_collector(int dir, const char *trace);

/*
 * Call this after the span at `place` has ended.  If it is the outermost or the last span of its
 * trace, sends the traces that are marked for the environment's collector.
 */
void send_ended_trace(const char *store, int dir, const struct trace_context *place);

/* ---- deliver.c */

#define DELIVERY_TRACES_MAX 4096

struct delivery {
	struct otlp_sender sender;
	/* Default resource attributes, for spans that have not stored their own. */
	struct span resource;
	int dir, tally;
	struct trace_batch batch;
	size_t bytes_max, traces_max, spans_max; /* The size limits for the next request. */

	bool has_suspects; /* A rejected trace was kept, because no span had been accepted yet. */
	bool is_stopped;   /* True if no more requests are to be made in this run. */
	size_t failed_traces;
	size_t drops; /* The number of rejected requests whose spans were dropped. */

	size_t sent, kept;
	bool is_count_partial; /* Some traces were not read, so `kept` is too low. */
	/*
	 * The earliest end time of a span that is kept for a retry, or 0 if there is no such span.
	 */
	int64_t oldest_ns;
	int status; /* The exit status.  If it is not 0, `error` describes the failure. */
	struct err error;
};

/*
 * Sends the spans of the batch, keeps them for a retry, or drops them if they are rejected.  The
 * batch is empty afterwards.
 */
void deliver_batch(struct delivery *d);

/*
 * Returns true if the collector has accepted spans after it had rejected the first traces.  The
 * caller then delivers the kept spans again, so that the invalid spans among them are dropped.
 */
bool delivery_begin_second_pass(struct delivery *d);

#endif
