#include "daemon/proof.h"

#include <string.h>
#include <strings.h>

#include "base/crypt.h"
#include "base/le.h"
#include "base/text.h"
#include "os/rand.h"

#define BYTES (PROOF_DIGITS / 2)

/*
 * The caller's and the server's proofs use different labels, so that neither can be reflected as
 * the other.
 */
static const char caller_label[CRYPT_LABEL_LEN] = "shoal node asks";
static const char server_label[CRYPT_LABEL_LEN] = "shoal answers";

static void put_proof_hex(char to[PROOF_DIGITS], const unsigned char bytes[BYTES])
{
	text_put_hex(to, le_get64(bytes), 16);
	text_put_hex(to + 16, le_get64(bytes + 8), 16);
}

bool proof_new_nonce(char ret[PROOF_DIGITS + 1])
{
	unsigned char bytes[BYTES];
	struct err ignored;

	if (rand_bytes(bytes, sizeof(bytes), &ignored) < 0)
		return false;
	put_proof_hex(ret, bytes);
	ret[PROOF_DIGITS] = '\0';
	return true;
}

static bool header_has_prefix(struct span name, const char *prefix)
{
	size_t n = strlen(prefix);

	return name.len >= n && strncasecmp(name.p, prefix, n) == 0;
}

void proof_hash_transcript(unsigned char ret[HASH_BLAKE2B_LEN], struct span server_nonce,
                           struct span caller_nonce, const struct http_in *request)
{
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	hash_length_prefixed(&h, server_nonce);
	hash_length_prefixed(&h, caller_nonce);
	hash_length_prefixed(&h, http_in_target(request));
	for (size_t i = 0; i < http_in_header_count(request); i++) {
		struct http_field f = http_in_header_at(request, i);

		if (!header_has_prefix(f.name, "X-") || header_has_prefix(f.name, "X-Shoal-"))
			continue;
		hash_length_prefixed(&h, f.name);
		hash_length_prefixed(&h, f.value);
	}
	hash_blake2b_final(&h, ret);
}

/*
 * Returns the next token that may write all keys, starting at index *at.  Returns NULL at the end,
 * or once *count has reached PROOF_LINES_MAX.
 */
static const struct tokens_line *next_write_token(const struct tokens *t, size_t *at, size_t *count)
{
	while (*at < t->count && *count < PROOF_LINES_MAX) {
		const struct tokens_line *line = &t->lines[(*at)++];

		if (!grant_has_key(&line->grant, GRANT_WRITE, span_str("")))
			continue;
		(*count)++;
		return line;
	}
	return NULL;
}

static void make_proof(char ret[PROOF_DIGITS], const struct tokens_line *line,
                       const char label[CRYPT_LABEL_LEN],
                       const unsigned char transcript[HASH_BLAKE2B_LEN])
{
	unsigned char proof[CRYPT_KEY_LEN];

	crypt_derive(proof, line->hash, label,
	             (struct span){(const char *)transcript, HASH_BLAKE2B_LEN});
	put_proof_hex(ret, proof);
}

bool proof_is_possible(const struct tokens *t)
{
	size_t at = 0;
	size_t count = 0;

	return next_write_token(t, &at, &count) != NULL;
}

void proof_put(struct buf *to, const struct tokens *t,
               const unsigned char transcript[HASH_BLAKE2B_LEN])
{
	const struct tokens_line *line;
	char text[PROOF_DIGITS];
	size_t at = 0;

	for (size_t count = 0; (line = next_write_token(t, &at, &count)) != NULL;) {
		make_proof(text, line, caller_label, transcript);
		if (count > 1)
			buf_add_char(to, ' ');
		buf_add(to, text, sizeof(text));
	}
}

/*
 * Returns true if `proof` is in the list.  Only the first PROOF_LINES_MAX proofs are checked, since
 * a caller may not send more.
 */
static bool contains_proof(struct span proofs, const char proof[PROOF_DIGITS])
{
	bool found = false;

	for (size_t i = 0; i < PROOF_LINES_MAX && proofs.len >= PROOF_DIGITS; i++) {
		found |= hash_is_equal(proofs.p, proof, PROOF_DIGITS);
		if (proofs.len == PROOF_DIGITS)
			break;
		span_take(&proofs, PROOF_DIGITS + 1);
	}
	return found;
}

bool proof_check(const struct tokens *t, struct span proofs,
                 const unsigned char transcript[HASH_BLAKE2B_LEN], char ret[PROOF_DIGITS + 1])
{
	const struct tokens_line *line;
	const struct tokens_line *found = NULL;
	char text[PROOF_DIGITS];
	size_t at = 0;

	for (size_t count = 0; (line = next_write_token(t, &at, &count)) != NULL;) {
		make_proof(text, line, caller_label, transcript);
		if (contains_proof(proofs, text))
			found = line;
	}
	if (found == NULL)
		return false;
	make_proof(ret, found, server_label, transcript);
	ret[PROOF_DIGITS] = '\0';
	return true;
}

bool proof_check_reply(const struct tokens *t, struct span reply,
                       const unsigned char transcript[HASH_BLAKE2B_LEN])
{
	const struct tokens_line *line;
	char text[PROOF_DIGITS];
	bool found = false;
	size_t at = 0;

	for (size_t count = 0; (line = next_write_token(t, &at, &count)) != NULL;) {
		make_proof(text, line, server_label, transcript);
		found |= reply.len == sizeof(text) && hash_is_equal(reply.p, text, sizeof(text));
	}
	return found;
}
