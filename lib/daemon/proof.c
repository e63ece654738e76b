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

/* Lists the first PROOF_LINES_MAX tokens that may write all keys, and returns their number. */
static size_t list_write_tokens(const struct tokens *t,
                                const struct tokens_line *ret[PROOF_LINES_MAX])
{
	size_t count = 0;

	for (size_t i = 0; i < t->count && count < PROOF_LINES_MAX; i++)
		if (grant_has_key(&t->lines[i].grant, GRANT_WRITE, span_str("")))
			ret[count++] = &t->lines[i];
	return count;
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
	const struct tokens_line *lines[PROOF_LINES_MAX];

	return list_write_tokens(t, lines) > 0;
}

void proof_put(struct buf *to, const struct tokens *t,
               const unsigned char transcript[HASH_BLAKE2B_LEN])
{
	const struct tokens_line *lines[PROOF_LINES_MAX];
	const size_t count = list_write_tokens(t, lines);
	char text[PROOF_DIGITS];

	for (size_t i = 0; i < count; i++) {
		make_proof(text, lines[i], caller_label, transcript);
		buf_printf(to, "%s%.*s", i > 0 ? " " : "", PROOF_DIGITS, text);
	}
}

/*
 * Returns true if `proof` is in the list.  Only the first PROOF_LINES_MAX proofs are checked, since
 * a caller may not send more.
 */
static bool contains_proof(struct span proofs, const char proof[PROOF_DIGITS])
{
	bool found = false;

	for (size_t i = 0, at = 0; i < PROOF_LINES_MAX && at + PROOF_DIGITS <= proofs.len;
	     i++, at += PROOF_DIGITS + 1)
		found |= hash_is_equal(proofs.p + at, proof, PROOF_DIGITS);
	return found;
}

/* Returns a token whose proof is in the list, or NULL.  It tries every token in any case. */
static const struct tokens_line *find_proven_token(const struct tokens *t, struct span proofs,
                                                   const char label[CRYPT_LABEL_LEN],
                                                   const unsigned char transcript[HASH_BLAKE2B_LEN])
{
	const struct tokens_line *lines[PROOF_LINES_MAX], *found = NULL;
	const size_t count = list_write_tokens(t, lines);
	char text[PROOF_DIGITS];

	for (size_t i = 0; i < count; i++) {
		make_proof(text, lines[i], label, transcript);
		if (contains_proof(proofs, text))
			found = lines[i];
	}
	return found;
}

bool proof_check(const struct tokens *t, struct span proofs,
                 const unsigned char transcript[HASH_BLAKE2B_LEN], char ret[PROOF_DIGITS + 1])
{
	const struct tokens_line *found = find_proven_token(t, proofs, caller_label, transcript);

	if (found == NULL)
		return false;
	make_proof(ret, found, server_label, transcript);
	ret[PROOF_DIGITS] = '\0';
	return true;
}

bool proof_check_reply(const struct tokens *t, struct span reply,
                       const unsigned char transcript[HASH_BLAKE2B_LEN])
{
	return reply.len == PROOF_DIGITS &&
	       find_proven_token(t, reply, server_label, transcript) != NULL;
}
