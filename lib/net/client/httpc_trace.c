#include "net/client/httpc_trace.h"

#include <string.h>

#include "os/tracer.h"

static bool has_traceparent_header(const struct httpc_request *r)
{
	for (size_t i = 0; i < r->count; i++)
		if (span_is_nocase(r->fields[i].name, span_str("traceparent")))
			return true;
	return false;
}

const struct httpc_request *httpc_trace_begin(struct httpc_traced *t, const struct httpc_request *r,
                                              const char *host)
{
	const struct tracer *tracer = tracer_get();
	const char *traceparent = NULL;

	t->is_open = false;
	/* Leave one header slot free for X-Raftd-Cluster. */
	if (tracer == NULL || r->count + 1 >= HTTPC_FIELDS_MAX || has_traceparent_header(r))
		return r;
	t->span = tracer->begin(&traceparent, r->method, host);
	t->is_open = true;
	if (traceparent == NULL)
		return r;
	t->r = *r;
	if (r->count > 0)
		memcpy(t->fields, r->fields, r->count * sizeof(t->fields[0]));
	t->fields[t->r.count++] =
	    (struct http_field){span_str("traceparent"), span_str(traceparent)};
	if (tracer->state != NULL && t->r.count + 1 < HTTPC_FIELDS_MAX)
		t->fields[t->r.count++] =
		    (struct http_field){span_str("tracestate"), span_str(tracer->state)};
	t->r.fields = t->fields;
	return &t->r;
}

void httpc_trace_end(const struct httpc_traced *t, unsigned status)
{
	if (t->is_open)
		tracer_get()->end(t->span, status);
}
