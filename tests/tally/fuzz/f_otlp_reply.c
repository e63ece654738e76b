/*
 * otlp_reply: parses arbitrary input as a collector's reply.  The extracted message must not be
 * longer than the input.
 */
#include "fuzz.h"
#include "trace/otlp_reply.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span body = {(const char *)data, size};
	struct buf message = {0};

	for (enum otlp_encoding encoding = OTLP_JSON; encoding <= OTLP_PROTOBUF; encoding++) {
		(void)otlp_reply_rejected(body, encoding, OTLP_TRACES, &message);
		otlp_reply_error(body, encoding, &message);
		CHECK(message.len <= size);
		buf_clear(&message);
	}
	buf_done(&message);
	return 0;
}
