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

/* Returns a value of the type JSON_NONE if the body is not JSON. */
static struct json_value parse_json_reply(struct span body)
{
	struct json_doc doc;
	struct err ignored;

	return body.len > 0 && json_scan(body.p, body.len, &doc, &ignored) == 0
	           ? doc.value
	           : (struct json_value){0};
}

static void add_protobuf_message(struct buf *to, struct span parent, uint32_t number)
{
	struct protobuf_field text;

	if (protobuf_find(parent, number, PROTOBUF_BYTES, &text))
		buf_add(to, text.bytes.p, text.bytes.len);
}

static uint64_t read_rejected_json(struct span body, enum otlp_signal signal, struct buf *message)
{
	const struct json_value reply = parse_json_reply(body);
	const struct json_value partial = json_each_find(&reply, "partialSuccess");

	(void)json_each_text(&partial, "errorMessage", message);
	return json_each_u64(&partial,
	                     signal == OTLP_TRACES ? "rejectedSpans" : "rejectedDataPoints", 0);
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
	const struct json_value reply = parse_json_reply(body);

	if (encoding == OTLP_JSON)
		(void)json_each_text(&reply, "message", message);
	else
		add_protobuf_message(message, body, STATUS_MESSAGE);
}
