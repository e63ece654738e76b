/*
 * request_spans: records a span for each traced request of a daemon, in the files of
 * trace/trace_file.h.
 *
 * A request is traced if it has a valid traceparent header with the sampled flag.  A worker thread
 * writes the spans, so no client waits for them.  They are not synced, so a power failure may lose
 * the last half minute.
 */
#ifndef SHOAL_DAEMON_REQUEST_SPANS_H
#define SHOAL_DAEMON_REQUEST_SPANS_H

#include <stddef.h>
#include <stdint.h>

#include "net/http/http.h"
#include "trace/trace_log.h"
#include "trace/trace_sampler.h"

/* Maximum number of bytes that may wait to be written.  Further spans are dropped. */
#define REQUEST_SPANS_WAITING_MAX (1u << 20)
#define REQUEST_SPANS_PRUNE_EVERY 256

struct uv_loop_s;
struct request_spans;

struct request_spans_config {
	int dir;              /* File descriptor of the trace directory.  It must stay open. */
	struct span resource; /* The `resource` of each span, as in struct trace_span (borrowed). */
	struct trace_sampler sampler;
	/*
	 * The worker thread calls prune() after every REQUEST_SPANS_PRUNE_EVERY spans, to remove
	 * the oldest traces.  It calls report_lost() with the number of spans that could not be
	 * written.
	 */
	void (*prune)(int dir);
	void (*report_lost)(int dir, size_t count);
};

/*
 * Creates a span recorder, which lives as long as the process.  The loop must still exist whenever
 * a span is added.  Returns NULL if memory runs out.
 */
struct request_spans *request_spans_new(const struct request_spans_config *cfg,
                                        struct uv_loop_s *loop);

/*
 * Records a span for a finished request, if the request is traced.  A status of 0 means that the
 * client disconnected before the reply.
 */
void request_spans_add(struct request_spans *s, const struct http_in *in, const char *name,
                       unsigned status, int64_t took_ns);

#endif
