/*
 * crypt: key agreement, signatures and encryption for connections between two parties.
 *
 *	X25519                key agreement: a shared secret from two key pairs (RFC 7748)
 *	Ed25519               signatures, whose public key identifies the signer (RFC 8032)
 *	keyed BLAKE2b-256     key derivation, and proofs of holding a key (MACs)
 *	XChaCha20-Poly1305    a stream of encrypted records (libsodium's secretstream)
 *
 * Pure.  The caller supplies all random bytes.  All keys are CRYPT_KEY_LEN bytes long.  The owner
 * of a secret erases it with crypt_wipe(), which the compiler cannot optimize away.
 *
 * Both crypt.c and hash.c use libsodium.  They are separate because every tool links hash, but only
 * programs with network connections link crypt.  Both are in lib/base because the pure protocol
 * modules may not include any higher layer.
 */
#ifndef SHOAL_BASE_CRYPT_H
#define SHOAL_BASE_CRYPT_H

#include <stddef.h>

#include "base/span.h"

#define CRYPT_KEY_LEN       32
#define CRYPT_LABEL_LEN     16
#define CRYPT_SIGNATURE_LEN 64

void crypt_wipe(void *p, size_t n);

/* Computes the X25519 public key for a random secret key. */
void crypt_public_key(unsigned char ret[CRYPT_KEY_LEN], const unsigned char secret[CRYPT_KEY_LEN]);

/*
 * Computes the Ed25519 public key for a random secret key.  This public key serves as the identity
 * of the secret's owner.
 */
void crypt_identity(unsigned char ret[CRYPT_KEY_LEN], const unsigned char secret[CRYPT_KEY_LEN]);

/* Signs a message with the Ed25519 secret key of an identity. */
void crypt_sign(unsigned char ret[CRYPT_SIGNATURE_LEN], const unsigned char secret[CRYPT_KEY_LEN],
                struct span message);
/* Returns true if `signature` is a valid signature of the message by the given identity. */
bool crypt_verify_signature(const unsigned char signature[CRYPT_SIGNATURE_LEN],
                            const unsigned char identity[CRYPT_KEY_LEN], struct span message);

/*
 * Computes the X25519 shared secret from our secret key and the peer's public key, `other`.
 * Returns false if `other` is one of the few weak public keys that give the same result with every
 * secret key.
 */
bool crypt_shared_secret(unsigned char ret[CRYPT_KEY_LEN],
                         const unsigned char secret[CRYPT_KEY_LEN],
                         const unsigned char other[CRYPT_KEY_LEN]);

/*
 * Derives a new key or a proof (MAC) from `key` and a message.  The label, which is padded with
 * zeros, names the purpose, so that different purposes give independent results.
 */
void crypt_derive(unsigned char ret[CRYPT_KEY_LEN], const unsigned char key[CRYPT_KEY_LEN],
                  const char label[CRYPT_LABEL_LEN], struct span message);

/*
 * State of an encrypted stream of records in one direction.  Records must be decrypted in the order
 * in which they were encrypted.  A key must not be used for more than one stream.
 */
struct crypt_stream {
	unsigned char opaque[64];
};

#define CRYPT_OVERHEAD 17 /* Number of bytes that encryption adds to a record. */

void crypt_stream_init(struct crypt_stream *s, const unsigned char key[CRYPT_KEY_LEN]);
/*
 * Encrypts a record.  `ret` receives plain.len + CRYPT_OVERHEAD bytes and must not overlap `plain`.
 * `last` marks the final record of the stream.
 */
void crypt_stream_encrypt(struct crypt_stream *s, unsigned char *ret, struct span plain, bool last);
/*
 * Decrypts a record, which must be at least CRYPT_OVERHEAD bytes long.  `ret` receives
 * encrypted.len - CRYPT_OVERHEAD bytes.  Returns false, with undefined contents in `ret`, if the
 * input is not the authentic next record of this stream.
 */
bool crypt_stream_decrypt(struct crypt_stream *s, char *ret, struct span encrypted, bool *ret_last);

#endif
