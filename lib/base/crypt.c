#include "base/crypt.h"

#include <assert.h>
#include <sodium.h>

static_assert(CRYPT_KEY_LEN == crypto_scalarmult_BYTES, "X25519 has 32 bytes");
static_assert(CRYPT_KEY_LEN == crypto_scalarmult_SCALARBYTES, "X25519 has 32 bytes");
static_assert(CRYPT_KEY_LEN == crypto_generichash_BYTES, "BLAKE2b-256 has 32 bytes");
static_assert(CRYPT_KEY_LEN == crypto_secretstream_xchacha20poly1305_KEYBYTES, "and its keys");
static_assert(CRYPT_SIGNATURE_LEN == crypto_sign_BYTES, "Ed25519 has 64 bytes");
static_assert(CRYPT_OVERHEAD == crypto_secretstream_xchacha20poly1305_ABYTES, "tag and MAC");
static_assert(sizeof(struct crypt_stream) >= sizeof(crypto_secretstream_xchacha20poly1305_state),
              "struct crypt_stream holds libsodium's state");
static_assert(alignof(crypto_secretstream_xchacha20poly1305_state) == 1, "anywhere");

void crypt_wipe(void *p, size_t n)
{
	sodium_memzero(p, n);
}

void crypt_public_key(unsigned char ret[CRYPT_KEY_LEN], const unsigned char secret[CRYPT_KEY_LEN])
{
	(void)crypto_scalarmult_base(ret, secret);
}

void crypt_identity(unsigned char ret[CRYPT_KEY_LEN], const unsigned char secret[CRYPT_KEY_LEN])
{
	unsigned char signing_key[crypto_sign_SECRETKEYBYTES];

	(void)crypto_sign_seed_keypair(ret, signing_key, secret);
	crypt_wipe(signing_key, sizeof(signing_key));
}

void crypt_sign(unsigned char ret[CRYPT_SIGNATURE_LEN], const unsigned char secret[CRYPT_KEY_LEN],
                struct span message)
{
	unsigned char identity[CRYPT_KEY_LEN];
	unsigned char signing_key[crypto_sign_SECRETKEYBYTES];

	(void)crypto_sign_seed_keypair(identity, signing_key, secret);
	(void)crypto_sign_detached(ret, NULL, (const unsigned char *)message.p, message.len,
	                           signing_key);
	crypt_wipe(signing_key, sizeof(signing_key));
}

bool crypt_verify_signature(const unsigned char signature[CRYPT_SIGNATURE_LEN],
                            const unsigned char identity[CRYPT_KEY_LEN], struct span message)
{
	return crypto_sign_verify_detached(signature, (const unsigned char *)message.p, message.len,
	                                   identity) == 0;
}

bool crypt_shared_secret(unsigned char ret[CRYPT_KEY_LEN],
                         const unsigned char secret[CRYPT_KEY_LEN],
                         const unsigned char other[CRYPT_KEY_LEN])
{
	return crypto_scalarmult(ret, secret, other) == 0;
}

void crypt_derive(unsigned char ret[CRYPT_KEY_LEN], const unsigned char key[CRYPT_KEY_LEN],
                  const char label[CRYPT_LABEL_LEN], struct span message)
{
	crypto_generichash_state h;

	(void)crypto_generichash_init(&h, key, CRYPT_KEY_LEN, CRYPT_KEY_LEN);
	(void)crypto_generichash_update(&h, (const unsigned char *)label, CRYPT_LABEL_LEN);
	(void)crypto_generichash_update(&h, (const unsigned char *)message.p, message.len);
	(void)crypto_generichash_final(&h, ret, CRYPT_KEY_LEN);
	crypt_wipe(&h, sizeof(h));
}

static crypto_secretstream_xchacha20poly1305_state *secretstream_state(struct crypt_stream *s)
{
	return (crypto_secretstream_xchacha20poly1305_state *)(void *)s;
}

/*
 * A secretstream header normally holds a random nonce, so that one key can serve many streams.  We
 * use each key for only one stream, so the header is all zeros.  Both sides call libsodium's init
 * function for decryption, because it accepts a header instead of generating a random one.
 */
void crypt_stream_init(struct crypt_stream *s, const unsigned char key[CRYPT_KEY_LEN])
{
	static const unsigned char header[crypto_secretstream_xchacha20poly1305_HEADERBYTES];

	(void)crypto_secretstream_xchacha20poly1305_init_pull(secretstream_state(s), header, key);
}

void crypt_stream_encrypt(struct crypt_stream *s, unsigned char *ret, struct span plain, bool last)
{
	(void)crypto_secretstream_xchacha20poly1305_push(
	    secretstream_state(s), ret, NULL, (const unsigned char *)plain.p, plain.len, NULL, 0,
	    last ? crypto_secretstream_xchacha20poly1305_TAG_FINAL
		 : crypto_secretstream_xchacha20poly1305_TAG_MESSAGE);
}

bool crypt_stream_decrypt(struct crypt_stream *s, char *ret, struct span encrypted, bool *ret_last)
{
	unsigned char tag = 0;

	assert(encrypted.len >= CRYPT_OVERHEAD);
	if (crypto_secretstream_xchacha20poly1305_pull(
		secretstream_state(s), (unsigned char *)ret, NULL, &tag,
		(const unsigned char *)encrypted.p, encrypted.len, NULL, 0) != 0)
		return false;
	*ret_last = tag == crypto_secretstream_xchacha20poly1305_TAG_FINAL;
	return true;
}
