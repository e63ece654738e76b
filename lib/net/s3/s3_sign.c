#include "net/s3/s3_sign.h"

#include "base/crypt.h"
#include "base/text.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define DAY_LEN   8

void s3_format_time(char to[S3_TIME_SIZE], int64_t wall_ns)
{
	char text[TEXT_TIME_LEN];

	text_put_time(text, wall_ns);
	for (const char *p = text; *p != '.'; p++)
		if (*p != '-' && *p != ':')
			*to++ = *p;
	memcpy(to, "Z", 2);
}

static void format_digest(char to[S3_HASH_SIZE], const unsigned char digest[HASH_SHA256_LEN])
{
	for (size_t i = 0; i < HASH_SHA256_LEN; i++)
		text_put_hex(to + 2 * i, digest[i], 2);
	to[S3_HASH_SIZE - 1] = '\0';
}

void s3_hash_body(char to[S3_HASH_SIZE], struct span body)
{
	unsigned char digest[HASH_SHA256_LEN];
	struct hash_sha256 h;

	hash_sha256_init(&h);
	hash_sha256_update(&h, body.p, body.len);
	hash_sha256_final(&h, digest);
	format_digest(to, digest);
}

static void put_header_names(struct buf *to, const struct s3_signed_request *r)
{
	for (size_t i = 0; i < r->count; i++)
		buf_printf(to, "%s%.*s", i > 0 ? ";" : "", (int)r->fields[i].name.len,
		           r->fields[i].name.p);
}

static void put_canonical_request(struct buf *to, const struct s3_signed_request *r)
{
	struct span query = r->target;
	const struct span path = span_cut(&query, '?');

	buf_printf(to, "%s\n%.*s\n", r->method, (int)path.len, path.p);
	buf_add(to, query.p, query.len);
	buf_add_char(to, '\n');
	for (const struct http_field *f = r->fields; f < r->fields + r->count; f++)
		buf_printf(to, "%.*s:%.*s\n", (int)f->name.len, f->name.p, (int)f->value.len,
		           f->value.p);
	buf_add_char(to, '\n');
	put_header_names(to, r);
	buf_printf(to, "\n%s", r->body_hash);
}

/* The signing key is a chain of HMACs over the parts of the scope, "DAY/REGION/s3/aws4_request". */
static bool derive_signing_key(unsigned char ret[HASH_SHA256_LEN], const char *secret,
                               struct span scope)
{
	struct span part = span_cut(&scope, '/');
	struct buf first = {0};

	buf_printf(&first, "AWS4%s", secret);
	if (first.failed)
		return false;
	hash_hmac_sha256(first.data, first.len, part.p, part.len, ret);
	crypt_wipe(first.data, first.len);
	buf_done(&first);
	while (scope.len > 0) {
		part = span_cut(&scope, '/');
		hash_hmac_sha256(ret, HASH_SHA256_LEN, part.p, part.len, ret);
	}
	return true;
}

void s3_sign(struct buf *to, const struct s3_signed_request *r, const char *key_id,
             const char *secret)
{
	unsigned char key[HASH_SHA256_LEN];
	struct buf scope = {0}, text = {0};
	char digest[S3_HASH_SIZE];

	buf_printf(&scope, "%.*s/%s/s3/aws4_request", DAY_LEN, r->time, r->region);
	put_canonical_request(&text, r);
	s3_hash_body(digest, buf_span(&text));
	text.len = 0;
	if (!scope.failed)
		buf_printf(&text, ALGORITHM "\n%s\n%.*s\n%s", r->time, (int)scope.len, scope.data,
		           digest);
	if (scope.failed || text.failed || !derive_signing_key(key, secret, buf_span(&scope))) {
		to->failed = true;
	} else {
		hash_hmac_sha256(key, sizeof(key), text.data, text.len, key);
		format_digest(digest, key);
		buf_printf(to, ALGORITHM " Credential=%s/%.*s, SignedHeaders=", key_id,
		           (int)scope.len, scope.data);
		put_header_names(to, r);
		buf_printf(to, ", Signature=%s", digest);
	}
	buf_done(&scope);
	buf_done(&text);
}
