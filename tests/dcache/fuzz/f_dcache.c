/* dcache: decodes results from a store that others can write to, and lines of `dcache pipe`. */
#include <string.h>

#include "base/hash.h"
#include "base/json/json.h"
#include "base/le.h"
#include "dcache/pipe_line.h"
#include "dcache/result.h"
#include "fuzz.h"

static void update_header_crc(char *blob)
{
	le_put32(blob + 68, crc32c(0, blob, 68));
}

/* A valid result must encode to the same bytes again. */
static void use_answer(struct span blob)
{
	struct cached_result a;
	struct buf again = {0};
	struct err e;

	if (result_decode(blob, &a, &e) < 0)
		return;
	CHECK(result_blob_len(blob) == blob.len);
	CHECK(a.out.len + a.err.len <= RESULT_OUTPUT_MAX && a.tag_count <= CACHE_TAGS_MAX);
	CHECK(a.alias_of.len == 0 || result_is_id(a.alias_of));
	CHECK(result_verify_signer(blob) == NULL || blob.len > RESULT_HEADER_LEN + 96);
	CHECK(result_encode(&again, &a, NULL, &e) == 0);
	/* The unused bytes of the header can have any value. */
	memcpy(again.data + 8, blob.p + 8, 16);
	update_header_crc(again.data);
	CHECK(blob.len != again.len || memcmp(again.data, blob.p, again.len) == 0);
	buf_done(&again);
}

/* Adds a valid header and checksum to the input, so that the body is parsed. */
static void use_body(const uint8_t *data, size_t size)
{
	const struct cached_result empty = {.id = {"0123456789abcdef0123456789abcdef01234567", 40}};
	struct buf blob = {0};
	struct err e;

	CHECK(result_encode(&blob, &empty, NULL, &e) == 0);
	blob.len = RESULT_HEADER_LEN;
	buf_add(&blob, data, size);
	if (buf_ok(&blob, &e) == 0) {
		le_put64(blob.data + 24, blob.len);
		hash_blake2b_256(blob.data + RESULT_HEADER_LEN, size,
		                 (unsigned char *)blob.data + 32);
		update_header_crc(blob.data);
		use_answer((struct span){blob.data, blob.len});
	}
	buf_done(&blob);
}

static void use_line(struct span line)
{
	struct buf room = {0};
	struct buf out = {0};
	struct json_doc doc;
	struct cache_op op;
	struct err e;

	if (pipe_line_parse(line, &op, &room, &e) < 0) {
		op.result = -1;
		op.err = e;
	} else {
		CHECK(op.key.len > 0 && op.key.len <= CACHE_KEY_MAX && op.ttl_ns >= 0);
		op.result = 1;
		buf_add(&op.value_got, op.value.p, op.value.len);
	}
	pipe_line_put_reply(&out, &op);
	CHECK(json_scan(out.data, out.len, &doc, &e) == 0);
	buf_done(&op.value_got);
	buf_done(&room);
	buf_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	use_answer((struct span){(const char *)data, size});
	use_body(data, size);
	use_line((struct span){(const char *)data, size});
	return 0;
}
