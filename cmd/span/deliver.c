/*
 * deliver: posts a batch of spans to a collector, and decides from each reply whether the spans
 * count as sent, are kept for a retry, or are dropped.
 *
 * Spans are dropped only if the collector rejects them and has accepted other spans in this run.  A
 * rejected request is halved until the cause is isolated.  After any error that may be due to the
 * URL or the headers, the spans are kept.
 */
#include <string.h>

#include "span.h"
#include "tool/out.h"

/*
 * Stop after this many traces have failed in requests of their own.  The fault then more likely
 * lies with the collector.
 */
#define FAILED_TRACES_MAX 16

/*
 * After this many drops, status 400 no longer splits a trace.  Otherwise a large trace with only
 * invalid spans would take a request for each span.
 */
#define SINGLE_DROPS_MAX 16

enum collector_reply {
	REPLY_ACCEPTED,
	REPLY_BAD_DATA,
	REPLY_TOO_LARGE,
	REPLY_CUT_OFF,      /* The connection was closed during a large request. */
	REPLY_SERVER_ERROR, /* A 5xx status that a single trace may have caused. */
	REPLY_UNAVAILABLE,
	REPLY_UNAUTHORIZED,
	REPLY_WRONG_URL
};

static enum collector_reply classify_collector_status(unsigned status)
{
	switch (status) {
	case 400:
		return REPLY_BAD_DATA;
	case 413:
		return REPLY_TOO_LARGE;
	case 401:
	case 403:
	case 407:
		return REPLY_UNAUTHORIZED;
	case 0:
	case 408:
	case 429:
	case 502:
	case 503:
	case 504:
		return REPLY_UNAVAILABLE;
	default:
		return status >= 500 ? REPLY_SERVER_ERROR : REPLY_WRONG_URL;
	}
}

/* The range [from, to) of the batch's items that go into one request. */
struct item_range {
	size_t from, to;
	size_t traces, bytes;
};

static bool is_same_trace(const struct trace_item *a, const struct trace_item *b)
{
	return strcmp(a->trace, b->trace) == 0;
}

static struct item_range choose_request_items(const struct delivery *d, size_t from)
{
	struct item_range r = {.from = from, .to = from};

	for (; r.to < d->batch.count; r.to++) {
		const struct trace_item *item = &d->batch.items[r.to];
		size_t traces = r.traces + (r.to == from || !is_same_trace(item, item - 1));
		size_t bytes = r.bytes + item->end_at - item->resource_at;

		if (r.to > from &&
		    (traces > d->traces_max || bytes > d->bytes_max || r.to - from >= d->spans_max))
			break;
		r.traces = traces;
		r.bytes = bytes;
	}
	return r;
}

static enum collector_reply post_trace_request(struct delivery *d, struct buf *body,
                                               uint64_t *ret_rejected, struct err *e)
{
	int r;

	out_check_memory(body);
	r = otlp_post(&d->sender, buf_span(body), ret_rejected, e);
	buf_done(body);
	if (r == 0)
		return REPLY_ACCEPTED;
	if (d->sender.is_cut_off)
		return REPLY_CUT_OFF;
	return classify_collector_status(d->sender.post.status);
}

static void mark_spans_sent(struct delivery *d, struct item_range r)
{
	struct buf line = {0};
	struct err e;

	for (size_t i = r.from; i < r.to; i++) {
		const struct trace_item *item = &d->batch.items[i];

		if (i + 1 < r.to && is_same_trace(item, item + 1))
			continue;
		buf_clear(&line);
		trace_put_sent(&line, item->sent_offset);
		out_check_memory(&line);
		if (trace_file_add(d->dir, item->trace, buf_span(&line), TRACE_ADD_END, &e) < 0)
			tool_warn("trace %s will be sent again: %s", item->trace, e.msg);
	}
	buf_done(&line);
}

static void on_spans_accepted(struct delivery *d, struct item_range r, uint64_t rejected,
                              const struct err *e)
{
	const struct trace_item *first = &d->batch.items[r.from];
	size_t count = r.to - r.from;
	size_t lost = rejected < count ? (size_t)rejected : count;

	if (lost > 0)
		tool_warn(
		    "the collector rejected %zu of %zu span%s, which will not be sent again: %s",
		    lost, count, count == 1 ? "" : "s", e->msg);
	else if (e->msg[0] != '\0')
		tool_warn("the collector warns: %s", e->msg);
	if (first->omits_events)
		tool_warn("a span of trace %s was too large, and was sent without its %zu event%s",
		          first->trace, first->events, first->events == 1 ? "" : "s");
	trace_count_lost(d->tally, lost);
	d->sent += count - lost;
	mark_spans_sent(d, r);
	if (d->traces_max < DELIVERY_TRACES_MAX)
		d->traces_max *= 2;
	if (d->spans_max <= SIZE_MAX / 2)
		d->spans_max *= 2;
}

static void keep_span_for_retry(struct delivery *d, const struct trace_item *item)
{
	d->kept++;
	if (d->oldest_ns == 0 || item->end_ns < d->oldest_ns)
		d->oldest_ns = item->end_ns;
}

static void record_delivery_failure(struct delivery *d, enum collector_reply reply,
                                    const struct err *e)
{
	d->error = *e;
	if (reply == REPLY_UNAVAILABLE || reply == REPLY_SERVER_ERROR || reply == REPLY_CUT_OFF)
		d->status = TOOL_UNAVAILABLE;
	else
		d->status = reply == REPLY_UNAUTHORIZED ? TOOL_NOPERM : TOOL_CONFIG;
}

/*
 * Keeps the remaining spans of a failed trace for a retry, and moves the trace to the end of the
 * queue for the next send.  Returns the index of the first item after the trace.
 */
static size_t skip_trace(struct delivery *d, size_t from)
{
	const struct trace_item *first = &d->batch.items[from];

	trace_file_touch(d->dir, first->trace);
	d->spans_max = SIZE_MAX;
	d->is_stopped = ++d->failed_traces == FAILED_TRACES_MAX;
	for (; from < d->batch.count && is_same_trace(&d->batch.items[from], first); from++)
		keep_span_for_retry(d, &d->batch.items[from]);
	return from;
}

/*
 * Makes the next request smaller, to isolate the cause of a rejection.  Returns false if the
 * rejected request cannot be reduced further.
 */
static bool shrink_next_request(struct delivery *d, struct item_range r, enum collector_reply reply)
{
	struct trace_item *first = &d->batch.items[r.from];

	if (reply == REPLY_BAD_DATA && r.traces == 1 && d->drops < SINGLE_DROPS_MAX) {
		d->spans_max = (r.to - r.from + 1) / 2;
		return r.to - r.from > 1;
	}
	if (reply == REPLY_BAD_DATA || reply == REPLY_SERVER_ERROR) {
		d->traces_max = (r.traces + 1) / 2;
		return r.traces > 1;
	}
	if (r.to - r.from > 1) {
		d->bytes_max = r.bytes / 2;
		return true;
	}
	if (reply == REPLY_CUT_OFF || first->events == 0 || first->omits_events)
		return false;
	first->omits_events = true;
	return true;
}

/*
 * Sends one request with the items in `r`, and returns the index of the first item that still has
 * to be handled.
 */
static size_t deliver_range(struct delivery *d, struct item_range r)
{
	struct buf body = {0};
	uint64_t rejected;
	enum collector_reply reply;
	struct err e;

	trace_batch_put(&body, &d->batch, r.from, r.to, d->resource);
	reply = post_trace_request(d, &body, &rejected, &e);
	if (reply == REPLY_ACCEPTED) {
		on_spans_accepted(d, r, rejected, &e);
		return r.to;
	}
	if (reply == REPLY_UNAVAILABLE || reply == REPLY_UNAUTHORIZED || reply == REPLY_WRONG_URL) {
		record_delivery_failure(d, reply, &e);
		d->is_stopped = true;
		return r.from;
	}
	if (shrink_next_request(d, r, reply))
		return r.from;
	/*
	 * A server that misses a header, or does not read our encoding, rejects all spans, although
	 * it may accept an empty request.  Only accepted spans show that the fault is in the data.
	 */
	if (reply == REPLY_SERVER_ERROR || reply == REPLY_CUT_OFF || d->sent == 0) {
		d->has_suspects |= reply == REPLY_BAD_DATA || reply == REPLY_TOO_LARGE;
		record_delivery_failure(d, reply, &e);
		return skip_trace(d, r.from);
	}
	tool_warn("trace %s has lost %zu span%s: %s", d->batch.items[r.from].trace, r.to - r.from,
	          r.to - r.from == 1 ? "" : "s", e.msg);
	trace_count_lost(d->tally, r.to - r.from);
	if (++d->drops >= SINGLE_DROPS_MAX)
		d->spans_max = SIZE_MAX;
	mark_spans_sent(d, r);
	return r.to;
}

void deliver_batch(struct delivery *d)
{
	size_t at = 0;

	out_check_memory(&d->batch.text);
	while (at < d->batch.count && !d->is_stopped)
		at = deliver_range(d, choose_request_items(d, at));
	for (; at < d->batch.count; at++)
		keep_span_for_retry(d, &d->batch.items[at]);
	trace_batch_done(&d->batch);
}

bool delivery_begin_second_pass(struct delivery *d)
{
	if (!d->has_suspects || d->sent == 0 || d->is_stopped)
		return false;
	d->kept = d->failed_traces = 0;
	d->oldest_ns = 0;
	d->status = TOOL_OK;
	return true;
}
