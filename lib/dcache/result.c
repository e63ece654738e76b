#include "dcache/result.h"

#include <errno.h>
#include <string.h>
#include <sys/types.h>

#include "base/hash.h"
#include "base/le_buf.h"

#define MAGIC_LEN 8

enum { AT_SIZE = 24, AT_SUM = 32, AT_SIGNED = 64, AT_CRC = 68 };

#define SIGNED_LEN (CRYPT_KEY_LEN + CRYPT_SIGNATURE_LEN)
/* A signature covers this label, followed by the hash of the body. */
#define LABEL      "dcache answer 1\n"

/* ---- The header. */

/* Returns the size of the whole blob, or -1 if the header is invalid. */
static ssize_t decode_result_header(struct span blob, struct err *e)
{
	const char *p = blob.p;
	uint32_t signed_len;
	uint64_t size;

	if (blob.len < RESULT_HEADER_LEN || memcmp(p, RESULT_MAGIC, MAGIC_LEN) != 0)
		return err_set(e, EBADMSG, "the stored data is not a dcache result");
	signed_len = le_get32(p + AT_SIGNED);
	size = le_get64(p + AT_SIZE);
	if (le_get32(p + AT_CRC) != crc32c(0, p, AT_CRC) || size > RESULT_BLOB_MAX ||
	    (signed_len != 0 && signed_len != SIGNED_LEN) || size < RESULT_HEADER_LEN + signed_len)
		return err_set(e, EBADMSG, "the header of the cached result is damaged");
	return (ssize_t)size;
}

size_t result_blob_len(struct span start)
{
	const ssize_t size = decode_result_header(start, &(struct err){0});

	return size >= 0 ? (size_t)size : RESULT_HEADER_LEN;
}

/* ---- Signatures. */

/* Returns the body of a blob whose header was already checked. */
static struct span result_body_span(struct span blob)
{
	size_t signed_len = le_get32(blob.p + AT_SIGNED);

	return (struct span){blob.p + RESULT_HEADER_LEN, blob.len - RESULT_HEADER_LEN - signed_len};
}

static void build_signed_message(char to[sizeof(LABEL) - 1 + HASH_BLAKE2B_LEN], const char *blob)
{
	memcpy(to, LABEL, sizeof(LABEL) - 1);
	memcpy(to + sizeof(LABEL) - 1, blob + AT_SUM, HASH_BLAKE2B_LEN);
}

static void append_result_signature(struct buf *to, size_t start,
                                    const unsigned char secret[CRYPT_KEY_LEN])
{
	char about[sizeof(LABEL) - 1 + HASH_BLAKE2B_LEN];
	unsigned char parts[SIGNED_LEN];

	build_signed_message(about, to->data + start);
	crypt_identity(parts, secret);
	crypt_sign(parts + CRYPT_KEY_LEN, secret, (struct span){about, sizeof(about)});
	buf_add(to, parts, sizeof(parts));
}

const unsigned char *result_verify_signer(struct span blob)
{
	const unsigned char *key = (const unsigned char *)blob.p + blob.len - SIGNED_LEN;
	char about[sizeof(LABEL) - 1 + HASH_BLAKE2B_LEN];

	if (le_get32(blob.p + AT_SIGNED) == 0)
		return NULL;
	build_signed_message(about, blob.p);
	return crypt_verify_signature(key + CRYPT_KEY_LEN, key, (struct span){about, sizeof(about)})
	           ? key
	           : NULL;
}

/* ---- Encoding and decoding. */

/* After the id, status, signal and made_ns. */
#define AT_TOOK (RESULT_HEADER_LEN + CACHE_ID_LEN + 10)

int64_t result_run_time_ns(const char *blob)
{
	return (int64_t)le_get64(blob + AT_TOOK);
}

static void encode_result_body(struct buf *to, const struct cached_result *a)
{
	buf_add(to, a->id.p, CACHE_ID_LEN);
	le_add8(to, (uint8_t)a->status);
	le_add8(to, (uint8_t)(a->signal != 0 ? a->signal : (int)a->input));
	le_add64(to, (uint64_t)a->made_ns);
	le_add64(to, (uint64_t)a->took_ns);
	le_add64(to, (uint64_t)a->ttl_ns);
	le_add64(to, (uint64_t)a->stale_ns);
	le_add32(to, a->spread);
	le_add8(to, (uint8_t)a->tag_count);
	for (size_t i = 0; i < a->tag_count; i++) {
		le_add8(to, (uint8_t)a->tags[i].name.len);
		buf_add(to, a->tags[i].name.p, a->tags[i].name.len);
		le_add64(to, a->tags[i].number);
	}
	le_add_span(to, a->out);
	le_add_span(to, a->err);
	if (a->archive.size == 0 && a->alias_of.len == 0)
		return;
	le_add64(to, a->archive.size);
	buf_add(to, a->archive.sum, sizeof(a->archive.sum));
	le_add_span(to, a->manifest);
	le_add_span(to, a->alias_of);
}

int result_encode(struct buf *to, const struct cached_result *a,
                  const unsigned char secret[CRYPT_KEY_LEN], struct err *e)
{
	size_t start = to->len;
	size_t body = start + RESULT_HEADER_LEN;
	const size_t len = a->out.len + a->err.len + a->manifest.len;
	char *head;

	if (len > RESULT_OUTPUT_MAX)
		return err_set(e, EMSGSIZE, "the output has more than %u MiB",
		               RESULT_OUTPUT_MAX >> 20);
	/*
	 * Allocate the space at once, because growing the buffer in steps would copy it repeatedly.
	 */
	(void)buf_reserve(to, RESULT_HEADER_LEN + len + 4096);
	buf_add(to, (char[RESULT_HEADER_LEN]){RESULT_MAGIC}, RESULT_HEADER_LEN);
	encode_result_body(to, a);
	if (buf_ok(to, e) < 0)
		return -1;
	hash_blake2b_256(to->data + body, to->len - body,
	                 (unsigned char *)to->data + start + AT_SUM);
	if (secret != NULL)
		append_result_signature(to, start, secret);
	if (buf_ok(to, e) < 0)
		return -1;
	head = to->data + start;
	le_put64(head + AT_SIZE, to->len - start);
	le_put32(head + AT_SIGNED, secret != NULL ? SIGNED_LEN : 0);
	le_put32(head + AT_CRC, crc32c(0, head, AT_CRC));
	return 0;
}

static bool decode_result_time(struct le_reader *r, int64_t max_ns, int64_t *ret)
{
	*ret = (int64_t)le_read64(r);
	return *ret >= 0 && *ret <= max_ns;
}

static bool decode_result_tags(struct le_reader *r, struct cached_result *ret)
{
	ret->tag_count = le_read8(r);
	if (ret->tag_count > CACHE_TAGS_MAX)
		return false;
	for (size_t i = 0; i < ret->tag_count; i++) {
		ret->tags[i].name = le_read_bytes(r, le_read8(r));
		ret->tags[i].number = le_read64(r);
		if (ret->tags[i].name.len == 0 || ret->tags[i].name.len > CACHE_TAG_MAX)
			return false;
	}
	return true;
}

bool result_is_id(struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		if (memchr("0123456789abcdef", text.p[i], 16) == NULL)
			return false;
	return text.len == CACHE_ID_LEN;
}

static bool decode_result_body(struct le_reader *r, struct cached_result *ret)
{
	bool is_good;

	ret->id = le_read_bytes(r, CACHE_ID_LEN);
	ret->status = le_read8(r);
	ret->signal = le_read8(r);
	if (ret->signal >= RESULT_INPUT_EMPTY) {
		ret->input = (enum result_input)ret->signal;
		ret->signal = 0;
	}
	is_good = decode_result_time(r, INT64_MAX, &ret->made_ns) &&
	          decode_result_time(r, RESULT_TIME_MAX_NS, &ret->took_ns) &&
	          decode_result_time(r, RESULT_TIME_MAX_NS, &ret->ttl_ns) &&
	          decode_result_time(r, RESULT_TIME_MAX_NS, &ret->stale_ns);
	if (!is_good)
		return false;
	ret->spread = le_read32(r);
	if (!decode_result_tags(r, ret))
		return false;
	ret->out = le_read_span(r, RESULT_OUTPUT_MAX);
	ret->err = le_read_span(r, RESULT_OUTPUT_MAX - ret->out.len);
	if (r->left == 0)
		return !r->failed;
	ret->archive.size = le_read64(r);
	le_read_into(r, ret->archive.sum, sizeof(ret->archive.sum));
	if (r->left > 0) {
		ret->manifest = le_read_span(r, RESULT_OUTPUT_MAX - ret->out.len - ret->err.len);
		ret->alias_of = le_read_span(r, CACHE_ID_LEN);
	}
	return le_is_done(r) &&
	       (ret->archive.size > 0 ? ret->alias_of.len == 0 : result_is_id(ret->alias_of));
}

int result_decode(struct span blob, struct cached_result *ret, struct err *e)
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	const ssize_t size = decode_result_header(blob, e);
	struct le_reader r;
	struct span body;

	if (size < 0)
		return -1;
	if ((size_t)size != blob.len)
		return err_set(e, EBADMSG, "the cached result has %zu bytes, expected %zd",
		               blob.len, size);
	body = result_body_span(blob);
	hash_blake2b_256(body.p, body.len, sum);
	r = (struct le_reader){body.p, body.len, false};
	*ret = (struct cached_result){0};
	if (memcmp(sum, blob.p + AT_SUM, sizeof(sum)) != 0 || !decode_result_body(&r, ret))
		return err_set(e, EBADMSG, "the cached result is damaged");
	return 0;
}
