#include "trace/otlp_reply.h"

#include <strings.h>

#include "base/json/json_each.h"
#include "base/protobuf.h"

/* Field numbers, which are the same for traces and metrics. */
enum {
	RESPONSE_PARTIAL_SUCCESS = 1,
	PARTIAL_SUCCESS_REJECTED = 1,
	PARTIAL_SUCCESS_MESSAGE = 2,
	STATUS_MESSAGE = 2
};

enum otlp_encoding otlp_reply_encoding(const char *content_type)
{
	return strncasecmp(content_type, OTLP_PROTOBUF_TYPE, strlen(OTLP_PROTOBUF_TYPE)) == 0
	           ? OTLP_PROTOBUF
	           : OTLP_JSON;
}

static struct json_value find_reply_member(struct span body, const char *key)
{
	struct json_doc doc;
	struct err ignored;

	if (body.len == 0 || json_scan(body.p, body.len, &doc, &ignored) < 0)
		return (struct json_value){0};
	return json_each_find(&doc.value, key);
}

static void add_json_message(struct buf *to, struct json_value text)
{
	struct err ignored;

	if (text.type == JSON_STRING)
		(void)json_unescape(to, text.p + 1, text.len - 2, &ignored);
}

static void add_protobuf_message(struct buf *to, struct span parent, uint32_t number)
{
	struct protobuf_field text;

	if (protobuf_find(parent, number, PROTOBUF_BYTES, &text))
		buf_add(to, text.bytes.p, text.bytes.len);
}

static uint64_t read_rejected_json(struct span body, enum otlp_signal signal, struct buf *message)
{
	const struct json_value partial = find_reply_member(body, "partialSuccess");
	const struct json_value number = json_each_find(
	    &partial, signal == OTLP_TRACES ? "rejectedSpans" : "rejectedDataPoints");
	struct err ignored;
	uint64_t count = 0;

	add_json_message(message, json_each_find(&partial, "errorMessage"));
	return number.type != JSON_NONE && json_get_u64(&number, &count, &ignored) == 0 ? count : 0;
}

uint64_t otlp_reply_rejected(struct span body, enum otlp_encoding encoding, enum otlp_signal signal,
                             struct buf *message)
{
	struct protobuf_field partial, count;

	if (encoding == OTLP_JSON)
		return read_rejected_json(body, signal, message);
	(void)protobuf_find(body, RESPONSE_PARTIAL_SUCCESS, PROTOBUF_BYTES, &partial);
	(void)protobuf_find(partial.bytes, PARTIAL_SUCCESS_REJECTED, PROTOBUF_VARINT, &count);
	add_protobuf_message(message, partial.bytes, PARTIAL_SUCCESS_MESSAGE);
	/* The count is signed, and a negative count is invalid. */
	return count.varint <= INT64_MAX ? count.varint : 0;
}

void otlp_reply_error(struct span body, enum otlp_encoding encoding, struct buf *message)
{
	if (encoding == OTLP_JSON)
		add_json_message(message, find_reply_member(body, "message"));
	else
		add_protobuf_message(message, body, STATUS_MESSAGE);
}
