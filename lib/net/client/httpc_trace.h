/*
 * httpc_trace: reports each request of httpc_call() to this process's tracer (os/tracer.h).
 *
 * It also propagates the trace context in the headers traceparent and tracestate.  A request that
 * already has a traceparent header is left alone.
 */
#ifndef SHOAL_NET_CLIENT_HTTPC_TRACE_H
#define SHOAL_NET_CLIENT_HTTPC_TRACE_H

#include "net/client/httpc.h"

/* Maximum number of headers in a request, including the headers that the client adds. */
#define HTTPC_FIELDS_MAX 10

struct httpc_traced {
	bool is_open;
	void *span;
	struct httpc_request r;
	struct http_field fields[HTTPC_FIELDS_MAX];
};

/*
 * Starts a trace span for the request, if tracing is on.  Returns the request to send: either r
 * itself, or a copy in t with the trace headers added.
 */
const struct httpc_request *httpc_trace_begin(struct httpc_traced *t, const struct httpc_request *r,
                                              const char *host);
void httpc_trace_end(const struct httpc_traced *t, unsigned status);

#endif
