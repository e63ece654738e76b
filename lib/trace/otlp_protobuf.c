#include "trace/otlp_protobuf.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/json_each.h"
#include "base/le_buf.h"
#include "base/protobuf.h"
#include "base/text.h"
#include "trace/otlp.h"

enum otlp_field_type {
	FIELD_MESSAGE,
	FIELD_STRING,
	FIELD_ID,
	FIELD_VARINT,
	FIELD_FIXED32,
	FIELD_FIXED64,
	FIELD_DOUBLE
};

/* A field of an OTLP message.  A list of fields ends with a NULL key. */
struct otlp_field {
	const char *key;
	uint32_t number;
	enum otlp_field_type type;
	const struct otlp_field *message; /* The fields of a FIELD_MESSAGE. */
};

/* ---- The part of OTLP's schema that shoal uses. */

static const struct otlp_field any_value_fields[] = {
    {"stringValue", 1, FIELD_STRING, NULL},
    {"intValue", 3, FIELD_VARINT, NULL},
    {0},
};

static const struct otlp_field attribute_fields[] = {
    {"key", 1, FIELD_STRING, NULL},
    {"value", 2, FIELD_MESSAGE, any_value_fields},
    {0},
};

static const struct otlp_field resource_fields[] = {
    {"attributes", 1, FIELD_MESSAGE, attribute_fields},
    {0},
};

static const struct otlp_field scope_fields[] = {
    {"name", 1, FIELD_STRING, NULL},
    {0},
};

static const struct otlp_field event_fields[] = {
    {"timeUnixNano", 1, FIELD_FIXED64, NULL},
    {"name", 2, FIELD_STRING, NULL},
    {"attributes", 3, FIELD_MESSAGE, attribute_fields},
    {0},
};

static const struct otlp_field status_fields[] = {
    {"message", 2, FIELD_STRING, NULL},
    {"code", 3, FIELD_VARINT, NULL},
    {0},
};

static const struct otlp_field span_fields[] = {
    {"traceId", 1, FIELD_ID, NULL},
    {"spanId", 2, FIELD_ID, NULL},
    {"traceState", 3, FIELD_STRING, NULL},
    {"parentSpanId", 4, FIELD_ID, NULL},
    {"name", 5, FIELD_STRING, NULL},
    {"kind", 6, FIELD_VARINT, NULL},
    {"startTimeUnixNano", 7, FIELD_FIXED64, NULL},
    {"endTimeUnixNano", 8, FIELD_FIXED64, NULL},
    {"attributes", 9, FIELD_MESSAGE, attribute_fields},
    {"events", 11, FIELD_MESSAGE, event_fields},
    {"droppedEventsCount", 12, FIELD_VARINT, NULL},
    {"status", 15, FIELD_MESSAGE, status_fields},
    {"flags", 16, FIELD_FIXED32, NULL},
    {0},
};

static const struct otlp_field scope_spans_fields[] = {
    {"scope", 1, FIELD_MESSAGE, scope_fields},
    {"spans", 2, FIELD_MESSAGE, span_fields},
    {0},
};

static const struct otlp_field resource_spans_fields[] = {
    {"resource", 1, FIELD_MESSAGE, resource_fields},
    {"scopeSpans", 2, FIELD_MESSAGE, scope_spans_fields},
    {0},
};

static const struct otlp_field number_point_fields[] = {
    {"startTimeUnixNano", 2, FIELD_FIXED64, NULL},
    {"timeUnixNano", 3, FIELD_FIXED64, NULL},
    {"asDouble", 4, FIELD_DOUBLE, NULL},
    {"attributes", 7, FIELD_MESSAGE, attribute_fields},
    {0},
};

static const struct otlp_field histogram_point_fields[] = {
    {"startTimeUnixNano", 2, FIELD_FIXED64, NULL},
    {"timeUnixNano", 3, FIELD_FIXED64, NULL},
    {"count", 4, FIELD_FIXED64, NULL},
    {"sum", 5, FIELD_DOUBLE, NULL},
    {"bucketCounts", 6, FIELD_FIXED64, NULL},
    {"explicitBounds", 7, FIELD_DOUBLE, NULL},
    {"attributes", 9, FIELD_MESSAGE, attribute_fields},
    {0},
};

static const struct otlp_field gauge_fields[] = {
    {"dataPoints", 1, FIELD_MESSAGE, number_point_fields},
    {0},
};

static const struct otlp_field sum_fields[] = {
    {"dataPoints", 1, FIELD_MESSAGE, number_point_fields},
    {"aggregationTemporality", 2, FIELD_VARINT, NULL},
    {"isMonotonic", 3, FIELD_VARINT, NULL},
    {0},
};

static const struct otlp_field histogram_fields[] = {
    {"dataPoints", 1, FIELD_MESSAGE, histogram_point_fields},
    {"aggregationTemporality", 2, FIELD_VARINT, NULL},
    {0},
};

static const struct otlp_field metric_fields[] = {
    {"name", 1, FIELD_STRING, NULL},
    {"description", 2, FIELD_STRING, NULL},
    {"gauge", 5, FIELD_MESSAGE, gauge_fields},
    {"sum", 7, FIELD_MESSAGE, sum_fields},
    {"histogram", 9, FIELD_MESSAGE, histogram_fields},
    {0},
};

static const struct otlp_field scope_metrics_fields[] = {
    {"scope", 1, FIELD_MESSAGE, scope_fields},
    {"metrics", 2, FIELD_MESSAGE, metric_fields},
    {0},
};

static const struct otlp_field resource_metrics_fields[] = {
    {"resource", 1, FIELD_MESSAGE, resource_fields},
    {"scopeMetrics", 2, FIELD_MESSAGE, scope_metrics_fields},
    {0},
};

/* The request of either signal has a single field. */
static const struct otlp_field request_fields[] = {
    {"resourceSpans", 1, FIELD_MESSAGE, resource_spans_fields},
    {"resourceMetrics", 1, FIELD_MESSAGE, resource_metrics_fields},
    {0},
};

/* ---- The conversion. */

static struct span get_unquoted_text(const struct json_value *v)
{
	return v->type == JSON_STRING ? (struct span){v->p + 1, v->len - 2}
	                              : (struct span){v->p, v->len};
}

/*
 * Returns the 64 bits that represent a number or a boolean.  JSON has 64-bit integers and
 * non-finite numbers as strings.  strtoull() returns a negative number in two's complement, as
 * protobuf requires.
 */
static uint64_t get_number_bits(const struct json_value *v, enum otlp_field_type type)
{
	const struct span text = get_unquoted_text(v);
	char copy[64];
	uint64_t bits;
	double real;

	if (v->type == JSON_BOOL)
		return *v->p == 't';
	snprintf(copy, sizeof(copy), "%.*s", (int)text.len, text.p);
	if (type != FIELD_DOUBLE)
		return strtoull(copy, NULL, 10);
	real = strtod(copy, NULL);
	memcpy(&bits, &real, sizeof(bits));
	return bits;
}

/*
 * Appends the bytes of a hex id.  An invalid id, which only a damaged trace file has, is cut short.
 * The collector then judges it, as it does in JSON.
 */
static void put_id_bytes(struct buf *to, struct span hex)
{
	for (size_t i = 0; i + 1 < hex.len; i += 2) {
		const int high = text_hex_value(hex.p[i]), low = text_hex_value(hex.p[i + 1]);

		if (high < 0 || low < 0)
			return;
		buf_add_char(to, (char)(high << 4 | low));
	}
}

static void put_message_fields(struct buf *to, const struct otlp_field *fields,
                               const struct json_value *object);

/* NOLINTNEXTLINE(misc-no-recursion): the schema has no cycle, so it limits the depth. */
static void put_single_field(struct buf *to, const struct otlp_field *f, const struct json_value *v)
{
	const struct span text = get_unquoted_text(v);
	struct err ignored;
	size_t start;

	if (f->type == FIELD_VARINT) {
		protobuf_put_tag(to, f->number, PROTOBUF_VARINT);
		protobuf_put_varint(to, get_number_bits(v, f->type));
		return;
	}
	if (f->type == FIELD_FIXED32) {
		protobuf_put_tag(to, f->number, PROTOBUF_FIXED32);
		le_add32(to, (uint32_t)get_number_bits(v, f->type));
		return;
	}
	if (f->type == FIELD_FIXED64 || f->type == FIELD_DOUBLE) {
		protobuf_put_tag(to, f->number, PROTOBUF_FIXED64);
		protobuf_put_fixed64(to, get_number_bits(v, f->type));
		return;
	}
	start = protobuf_begin_bytes(to, f->number);
	if (f->type == FIELD_MESSAGE)
		put_message_fields(to, f->message, v);
	else if (f->type == FIELD_ID)
		put_id_bytes(to, text);
	else
		(void)json_unescape(to, text.p, text.len, &ignored);
	protobuf_end_bytes(to, start);
}

/* Appends an array of 64-bit numbers as one field, which is the default in proto3. */
static void put_packed_field(struct buf *to, const struct otlp_field *f,
                             const struct json_value *array)
{
	const size_t start = protobuf_begin_bytes(to, f->number);
	struct json_member element;
	struct json_each it;

	for (json_each_begin(&it, array); json_each_next(&it, &element);)
		protobuf_put_fixed64(to, get_number_bits(&element.value, f->type));
	protobuf_end_bytes(to, start);
}

/* NOLINTNEXTLINE(misc-no-recursion): see put_single_field(). */
static void put_message_fields(struct buf *to, const struct otlp_field *fields,
                               const struct json_value *object)
{
	struct json_each members, elements;
	struct json_member m, element;

	for (json_each_begin(&members, object); json_each_next(&members, &m);) {
		const struct otlp_field *f = fields;

		while (f->key != NULL && !json_key_is(&m, f->key))
			f++;
		assert(f->key != NULL);
		if (m.value.type != JSON_ARRAY) {
			put_single_field(to, f, &m.value);
			continue;
		}
		if (f->type != FIELD_MESSAGE) {
			put_packed_field(to, f, &m.value);
			continue;
		}
		for (json_each_begin(&elements, &m.value); json_each_next(&elements, &element);)
			put_single_field(to, f, &element.value);
	}
}

void otlp_protobuf_from_json(struct buf *to, struct span json)
{
	const struct json_value request = otlp_object(json);

	put_message_fields(to, request_fields, &request);
}
