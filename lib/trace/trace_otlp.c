#include "trace/trace_otlp.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "trace/otlp.h"

/* ---- Attributes of the semantic conventions.  Keys are unique, so a user's label wins. */

static bool has_label(const struct trace_span *s, const char *key)
{
	const struct json_value begin = otlp_object(s->labels), end = otlp_object(s->end_labels);

	return json_each_find(&begin, key).type != JSON_NONE ||
	       json_each_find(&end, key).type != JSON_NONE;
}

static void put_default_text_attribute(struct buf *to, const struct trace_span *s, const char *key,
                                       struct span value)
{
	if (value.len > 0 && !has_label(s, key))
		otlp_put_text(to, span_str(key), value);
}

static void put_default_int_attribute(struct buf *to, const struct trace_span *s, const char *key,
                                      int64_t value)
{
	if (!has_label(s, key))
		otlp_put_int(to, key, value);
}

/*
 * Appends server.address and server.port.  The address is HOST:PORT, [IPV6]:PORT, or the path of a
 * socket.
 */
static void put_server_attributes(struct buf *to, const struct trace_span *s, const char *address)
{
	const char *colon = strrchr(address, ':');
	struct span host = span_str(address);
	struct err ignored;
	uint64_t port = 0;

	if (colon != NULL && text_u64(colon + 1, 1, UINT16_MAX, &port, &ignored) == 0)
		host.len = (size_t)(colon - address);
	if (host.len > 2 && host.p[0] == '[')
		host = (struct span){host.p + 1, host.len - 2};
	put_default_text_attribute(to, s, "server.address", host);
	if (port != 0)
		put_default_int_attribute(to, s, "server.port", (int64_t)port);
}

/*
 * Appends the HTTP attributes of a request span, parsed from its name.  The name is
 * "METHOD ADDRESS" in a client and "DAEMON METHOD ROUTE" in a server.
 */
static void put_http_attributes(struct buf *to, const struct trace_span *s)
{
	struct span rest = span_str(s->name);

	if (s->end == TRACE_ENDED && s->status > 0)
		put_default_int_attribute(to, s, "http.response.status_code", s->status);
	if (s->kind == TRACE_SERVER)
		(void)span_cut(&rest, ' ');
	put_default_text_attribute(to, s, "http.request.method", span_cut(&rest, ' '));
	if (s->kind == TRACE_SERVER)
		put_default_text_attribute(to, s, "http.route", rest);
	else
		put_server_attributes(to, s, rest.len > 0 ? rest.p : "");
}

static void put_process_attributes(struct buf *to, const struct trace_span *s)
{
	if (s->end == TRACE_ENDED)
		put_default_int_attribute(to, s, "process.exit.code", s->status);
	put_default_text_attribute(to, s, "process.executable.name", span_str(s->executable));
	if (s->pid > 0)
		put_default_int_attribute(to, s, "process.pid", s->pid);
}

static void put_error_attributes(struct buf *to, const struct trace_span *s)
{
	char status[16] = "no_reply";

	if (s->status != 0)
		snprintf(status, sizeof(status), "%d", s->status);
	put_default_text_attribute(to, s, "error.type",
	                           span_str(s->end == TRACE_KILLED ? "killed" : status));
	/* OTLP requires an end time, which for a killed span is only the last known activity. */
	if (s->end == TRACE_KILLED)
		put_default_text_attribute(to, s, "shoal.duration", span_str("unknown"));
}

static void put_attributes(struct buf *to, const struct trace_span *s)
{
	buf_add_str(to, ",\"attributes\":[");
	otlp_put_merged(to, s->labels, s->end_labels);
	if (s->kind == TRACE_WORK)
		put_process_attributes(to, s);
	else
		put_http_attributes(to, s);
	if (trace_has_failed(s))
		put_error_attributes(to, s);
	buf_add_char(to, ']');
}

/* ---- A span. */

static void put_status(struct buf *to, const struct trace_span *s)
{
	if (!trace_has_failed(s)) {
		buf_add_str(to, ",\"status\":{}");
		return;
	}
	buf_add_str(to, ",\"status\":{\"code\":2,\"message\":\"");
	if (s->end == TRACE_KILLED)
		buf_add_str(to, "killed");
	else if (s->kind != TRACE_WORK && s->status == 0)
		buf_add_str(to, "no answer");
	else
		buf_printf(to, "%s %d", s->kind == TRACE_WORK ? "exit" : "HTTP", s->status);
	buf_add_str(to, "\"}");
}

/*
 * Derives a span id for a detached event, which has no id of its own.  The id is the same each time
 * the event is sent.
 */
static void make_id(char ret[TRACE_SPAN_LEN + 1], const struct trace_span *event)
{
	const unsigned char key[HASH_SIP_KEY_LEN] = {0};
	const uint64_t unique[] = {(uint64_t)event->begin_ns, event->ended_at};

	text_put_hex(ret, hash_sip(key, unique, sizeof(unique)) | 1, TRACE_SPAN_LEN);
	ret[TRACE_SPAN_LEN] = '\0';
}

/* Appends all members except the events, and leaves the object open. */
static void put_span(struct buf *to, const struct trace_span *s, const char *trace)
{
	char id[TRACE_SPAN_LEN + 1];

	if (s->is_event)
		make_id(id, s);
	buf_add_char(to, '{');
	json_add_str(to, "traceId", trace);
	json_add_str(to, "spanId", s->is_event ? id : s->id);
	if (s->state != NULL && *s->state != '\0')
		json_add_str(to, "traceState", s->state);
	if (*s->parent != '\0')
		json_add_str(to, "parentSpanId", s->parent);
	json_add_str(to, "name", s->name);
	buf_printf(to, ",\"kind\":%d", 1 + (int)s->kind);
	otlp_put_time(to, "startTimeUnixNano", s->begin_ns);
	otlp_put_time(to, "endTimeUnixNano", s->end_ns);
	put_attributes(to, s);
	put_status(to, s);
	/* The flags of a record are optional, but every stored span is sampled. */
	buf_printf(to, ",\"flags\":%u", s->flags | TRACE_IS_SAMPLED);
}

static size_t put_events(struct buf *to, const struct trace_log *t, const struct trace_span *s)
{
	size_t count = 0;

	buf_add_str(to, ",\"events\":[");
	for (uint32_t n = s->first_event; n != 0; n = t->spans[n - 1].next_event) {
		const struct trace_span *event = &t->spans[n - 1];

		buf_add_str(to, count++ == 0 ? "{" : ",{");
		otlp_put_time(to, "timeUnixNano", event->begin_ns);
		json_add_str(to, "name", event->name);
		put_attributes(to, event);
		buf_add_char(to, '}');
	}
	buf_add_str(to, "]}");
	return count;
}

/* ---- Batches. */

static struct trace_item *new_item(struct trace_batch *b)
{
	if (b->count == b->room) {
		size_t room = b->room == 0 ? 64 : 2 * b->room;
		bool failed = false;

		b->items = array_grow(b->items, b->room, room, sizeof(*b->items), &failed);
		b->text.failed |= failed;
		if (failed)
			return NULL;
		b->room = room;
	}
	return &b->items[b->count++];
}

void trace_batch_add(struct trace_batch *b, const struct trace_log *t, const char *trace,
                     uint64_t from)
{
	for (size_t i = 0; i < t->count; i++) {
		const struct trace_span *s = &t->spans[i];
		struct trace_item *item;

		if (!trace_is_finished(s) || s->ended_at < from)
			continue;
		item = new_item(b);
		if (item == NULL)
			return;
		/*
		 * An end record that exists only in memory has the offset t->size.  Do not mark
		 * that offset as sent, because a real end record may be written there.
		 */
		*item = (struct trace_item){.ended_at = s->ended_at,
		                            .sent_offset = s->ended_at + (s->ended_at < t->size),
		                            .end_ns = s->end_ns,
		                            .resource_at = b->text.len};
		snprintf(item->trace, sizeof(item->trace), "%s", trace);
		buf_add(&b->text, s->resource.p, s->resource.len);
		item->span_at = b->text.len;
		put_span(&b->text, s, trace);
		item->events_at = b->text.len;
		item->events = put_events(&b->text, t, s);
		item->end_at = b->text.len;
	}
}

static int compare_sizes(size_t a, size_t b)
{
	return (a > b) - (a < b);
}

static int compare_ends(const void *a, const void *b)
{
	return compare_sizes(((const struct trace_item *)a)->ended_at,
	                     ((const struct trace_item *)b)->ended_at);
}

void trace_batch_sort(struct trace_batch *b, size_t first)
{
	if (b->count > first)
		qsort(b->items + first, b->count - first, sizeof(*b->items), compare_ends);
}

struct grouped_item {
	struct span resource;
	size_t index;
};

static int compare_groups(const void *a, const void *b)
{
	const struct grouped_item *x = a, *y = b;
	int order = compare_sizes(x->resource.len, y->resource.len);

	if (order == 0)
		order = memcmp(x->resource.p, y->resource.p, x->resource.len);
	return order != 0 ? order : compare_sizes(x->index, y->index);
}

static void put_item(struct buf *out, const struct trace_batch *b, const struct trace_item *item)
{
	size_t end = item->omits_events ? item->events_at : item->end_at;

	buf_add(out, b->text.data + item->span_at, end - item->span_at);
	if (item->omits_events)
		buf_printf(out, ",\"droppedEventsCount\":%zu}", item->events);
}

void trace_batch_put(struct buf *out, const struct trace_batch *b, size_t from, size_t to,
                     struct span defaults)
{
	size_t count = to - from;
	struct grouped_item *all = b->text.failed ? NULL : calloc(count + 1, sizeof(*all));

	out->failed |= all == NULL;
	if (all == NULL)
		return;
	for (size_t i = 0; i < count; i++) {
		const struct trace_item *item = &b->items[from + i];

		all[i] = (struct grouped_item){
		    {b->text.data + item->resource_at, item->span_at - item->resource_at},
		    from + i};
	}
	qsort(all, count, sizeof(*all), compare_groups);
	otlp_begin(out, OTLP_TRACES);
	/* Even without spans there is a group, so that jq finds the list in `span tree --json`. */
	otlp_begin_group(out, OTLP_TRACES, defaults, all[0].resource);
	for (size_t i = 0; i < count; i++) {
		if (i > 0 && span_is(all[i].resource, all[i - 1].resource)) {
			buf_add_char(out, ',');
		} else if (i > 0) {
			otlp_end_group(out);
			otlp_begin_group(out, OTLP_TRACES, defaults, all[i].resource);
		}
		put_item(out, b, &b->items[all[i].index]);
	}
	otlp_end_group(out);
	otlp_end(out);
	free(all);
}

void trace_batch_done(struct trace_batch *b)
{
	free(b->items);
	buf_done(&b->text);
	*b = (struct trace_batch){0};
}
