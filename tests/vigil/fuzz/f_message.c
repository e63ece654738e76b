/*
 * message: parses arbitrary input as a receiver's line, a stored notification and an error reply.
 */
#include "fuzz.h"
#include "vigil/notify/message_format.h"

static void check_notification(struct span input)
{
	struct receiver r = {.address = "key", .option = {[RECEIVER_CHAT] = "1"}};
	struct notification n;
	struct err e;
	const bool is_valid = notification_parse(&n, input, &e) == 0;

	for (r.kind = RECEIVER_WEBHOOK; is_valid && r.kind < RECEIVER_SMTP; r.kind++) {
		struct buf bodies = {0};
		struct json_doc doc;

		message_put_http_bodies(&bodies, &r, &n);
		for (const char *body = NULL; span_next_name(buf_span(&bodies), &body);)
			CHECK(r.kind == RECEIVER_NTFY
			          ? strlen(body) < 4096
			          : json_scan(body, strlen(body), &doc, &e) == 0);
		buf_done(&bodies);
	}
	notification_done(&n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span input = {(const char *)data, size};
	struct buf line = {0};
	struct receiver r;
	struct err e;
	int64_t wait_ns;

	check_notification(input);
	buf_add(&line, data, size);
	buf_add_char(&line, '\0');
	wait_ns = message_retry_wait_ns(line.data, input, 0);
	CHECK(wait_ns >= 0 && wait_ns <= MESSAGE_WAIT_MAX_NS);
	if (receiver_parse(line.data, &r, &e) == 0)
		CHECK(r.address > line.data && r.address < line.data + size);
	buf_done(&line);
	return 0;
}
