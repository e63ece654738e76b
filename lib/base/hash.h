/*
 * hash: checksums and hash functions.
 *
 *	CRC-32C      detects torn and damaged frames (Castagnoli; RFC 3720 appendix B.4)
 *	SipHash-2-4  a keyed hash, for hash tables whose keys are untrusted
 *	BLAKE2b-256  identifies and chains whole files; stored instead of secrets (RFC 7693)
 *	SHA-256      for files that users check with sha256sum(1) (FIPS 180-4)
 *
 * Pure.  SipHash, BLAKE2b and SHA-256 come from libsodium.  BLAKE2b uses portable code until
 * os/fast_hash.h or os/access/keyfile.h has initialized that library.
 */
#ifndef SHOAL_BASE_HASH_H
#define SHOAL_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"

#define HASH_SIP_KEY_LEN 16
#define HASH_BLAKE2B_LEN 32
#define HASH_SHA256_LEN  32

/*
 * Returns the CRC-32C of p[0..len).  Pass 0 as `crc` to start, or a previous result to continue:
 * crc32c(crc32c(0, a), b) is the CRC of a followed by b.  For example, crc32c(0, "123456789", 9) is
 * 0xe3069283.  Uses SSE4.2 if the processor supports it and lookup tables otherwise; the result is
 * the same.
 */
uint32_t crc32c(uint32_t crc, const void *p, size_t len);

/*
 * Computes crc32c() with lookup tables.  This function is public so that tests can run it even on
 * machines that have SSE4.2.
 */
uint32_t crc32c_portable(uint32_t crc, const void *p, size_t len);

/* Returns the SipHash-2-4 of p[0..len), with its eight bytes read as a little-endian number. */
uint64_t hash_sip(const unsigned char key[HASH_SIP_KEY_LEN], const void *p, size_t len);

/*
 * State of an incremental BLAKE2b hash.  The struct may be copied, and the copy continues from the
 * same point.
 */
struct hash_blake2b {
	alignas(64) unsigned char opaque[384];
};

void hash_blake2b_init(struct hash_blake2b *h);
void hash_blake2b_update(struct hash_blake2b *h, const void *p, size_t len);
/* Hashes a text after its length, so that different lists of texts never give the same input. */
void hash_length_prefixed(struct hash_blake2b *h, struct span text);
/*
 * Finishes the hash and stores the digest in `ret`.  Call hash_blake2b_init() before using h again.
 */
void hash_blake2b_final(struct hash_blake2b *h, unsigned char ret[HASH_BLAKE2B_LEN]);

/* Computes the BLAKE2b-256 digest of p[0..len) in one call. */
void hash_blake2b_256(const void *p, size_t len, unsigned char ret[HASH_BLAKE2B_LEN]);

/* State of an incremental SHA-256 hash.  It is used like struct hash_blake2b. */
struct hash_sha256 {
	alignas(8) unsigned char opaque[104];
};

void hash_sha256_init(struct hash_sha256 *h);
void hash_sha256_update(struct hash_sha256 *h, const void *p, size_t len);
void hash_sha256_final(struct hash_sha256 *h, unsigned char ret[HASH_SHA256_LEN]);

/* Computes HMAC-SHA-256 (RFC 2104).  `ret` may be the same memory as `key`. */
void hash_hmac_sha256(const void *key, size_t key_len, const void *p, size_t len,
                      unsigned char ret[HASH_SHA256_LEN]);

/*
 * Returns true if the two byte arrays are equal. Runs in constant time, so that timing does not
 * reveal where they differ.
 */
bool hash_is_equal(const void *a, const void *b, size_t len);

#endif
