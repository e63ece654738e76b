#include "sagarun/environment/cipher.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/hash.h"
#include "base/id.h"

static_assert(CIPHER_ID_LEN == ID_HEX_LEN, "id_put_hex() writes the id of an environment");

static const char key_id_label[CRYPT_LABEL_LEN] = "saga key id";
static const char id_label[CRYPT_LABEL_LEN] = "saga env id";
static const char stream_label[CRYPT_LABEL_LEN] = "saga env key";

void cipher_make_key(struct cipher_key *ret, struct span secret)
{
	unsigned char hash[CRYPT_KEY_LEN];
	char hex[ID_HEX_LEN];

	hash_blake2b_256(secret.p, secret.len, ret->bytes);
	crypt_derive(hash, ret->bytes, key_id_label, span_str(""));
	id_put_hex(hex, hash);
	memcpy(ret->id, hex, sizeof(ret->id));
}

struct cipher_id cipher_identify(const struct cipher_key *key, struct span snapshot)
{
	unsigned char hash[CRYPT_KEY_LEN];
	struct cipher_id id = {""};

	crypt_derive(hash, key->bytes, id_label, snapshot);
	id_put_hex(id.text, hash);
	memcpy(id.text, key->id, sizeof(key->id));
	return id;
}

bool cipher_needs_key(struct span encrypted, const struct cipher_key *key)
{
	return span_has_prefix(encrypted, (struct span){key->id, sizeof(key->id)});
}

static void begin_stream(struct crypt_stream *s, const struct cipher_key *key, const char *id)
{
	unsigned char stream_key[CRYPT_KEY_LEN];

	crypt_derive(stream_key, key->bytes, stream_label, (struct span){id, CIPHER_ID_LEN});
	crypt_stream_init(s, stream_key);
}

void cipher_encrypt(struct buf *to, const struct cipher_key *key, struct span snapshot)
{
	const struct cipher_id id = cipher_identify(key, snapshot);
	unsigned char *ciphertext = malloc(snapshot.len + CRYPT_OVERHEAD);
	struct crypt_stream s;

	to->failed |= ciphertext == NULL;
	if (ciphertext == NULL)
		return;
	begin_stream(&s, key, id.text);
	crypt_stream_encrypt(&s, ciphertext, snapshot, true);
	buf_add_str(to, id.text);
	base64_encode(to, ciphertext, snapshot.len + CRYPT_OVERHEAD);
	free(ciphertext);
}

static int fail_decryption(struct err *e)
{
	return err_set(e, EBADMSG, "the encrypted variables are missing or damaged");
}

static int decrypt_ciphertext(struct buf *to, struct crypt_stream *s, struct span ciphertext,
                              struct err *e)
{
	const size_t len = ciphertext.len - CRYPT_OVERHEAD;
	char *snapshot = malloc(len);
	bool is_last, is_valid;

	if (snapshot == NULL)
		return err_set(e, ENOMEM, "out of memory");
	is_valid =
	    crypt_stream_decrypt(s, snapshot, ciphertext, &is_last) && snapshot[len - 1] == '\0';
	if (is_valid)
		buf_add(to, snapshot, len);
	free(snapshot);
	return is_valid ? buf_ok(to, e) : fail_decryption(e);
}

int cipher_decrypt(struct buf *to, const struct cipher_key *key, struct span encrypted,
                   struct err *e)
{
	struct buf ciphertext = {0};
	struct crypt_stream s;
	int r;

	if (encrypted.len <= CIPHER_ID_LEN)
		return fail_decryption(e);
	begin_stream(&s, key, span_take(&encrypted, CIPHER_ID_LEN).p);
	if (base64_decode(&ciphertext, encrypted.p, encrypted.len, e) < 0 ||
	    ciphertext.len <= CRYPT_OVERHEAD)
		r = fail_decryption(e);
	else
		r = decrypt_ciphertext(to, &s, buf_span(&ciphertext), e);
	buf_done(&ciphertext);
	return r;
}
