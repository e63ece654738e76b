/*
 * result: encodes a cached result, which is the output and exit status of a command, as one blob.
 *
 * Pure.  The layout is as follows, with all numbers in little-endian order:
 *
 *	0   "dcache1\n"
 *	8   unused       16 bytes, which readers ignore
 *	24  size         of the whole blob
 *	32  BLAKE2b-256  of the body
 *	64  signed       32 bits: the length of the signature after the body, 96 or 0
 *	68  CRC-32C      of the 68 bytes before it
 *	72  the body, optionally followed by a public key and its signature
 *
 * A store can thus split and join blobs by their headers alone, and any reader can verify that a
 * blob is complete.  The body contains the id, so that a result cannot be used for another key.
 */
#ifndef SHOAL_DCACHE_RESULT_H
#define SHOAL_DCACHE_RESULT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/span.h"

#define CACHE_ID_LEN   40 /* Number of hex digits in the id of a result, without a NUL. */
/* Maximum length of a tag, which consists of letters, digits, '.', '_' and '-'. */
#define CACHE_TAG_MAX  64
#define CACHE_TAGS_MAX 16 /* Maximum tags of one result. */

#define RESULT_MAGIC       "dcache1\n"
#define RESULT_HEADER_LEN  72
#define RESULT_OUTPUT_MAX  (64u << 20) /* Maximum bytes of stdout, stderr and manifest. */
#define RESULT_BLOB_MAX    (RESULT_OUTPUT_MAX + 4096)
#define RESULT_TIME_MAX_NS (INT64_MAX / 4) /* Upper limit for all durations in a result. */

struct result_tag {
	struct span name;
	uint64_t number; /* The tag's number when the command started. */
};

/*
 * The kind of standard input on which a result may depend, although no read was detected.  It is
 * stored in the signal byte, using values that no signal has.
 */
enum result_input {
	RESULT_INPUT_ANY = 0,
	RESULT_INPUT_EMPTY = 254,
	RESULT_INPUT_FILE = 255 /* `spread` holds a hash of the file's identity, size and times. */
};

/* Describes the archive that follows the blob (dcache/archive.h). */
struct result_archive {
	uint64_t size; /* 0 if the result has no archive. */
	unsigned char sum[HASH_BLAKE2B_LEN];
};

struct cached_result {
	struct span id;  /* Hash of the cache key, as CACHE_ID_LEN hex digits. */
	int status;      /* Exit status, from 0 to 255. */
	int signal;      /* The signal that killed the command, or 0. */
	int64_t made_ns; /* Time when the command ended, by the wall clock of its host. */
	int64_t took_ns; /* How long the command ran. */
	int64_t ttl_ns;  /* The TTL that the writer of the result used. */
	/* How long after its TTL the result may be served if no better result is available. */
	int64_t stale_ns;
	uint32_t spread;         /* Random jitter that shortens the TTL; see run_jittered_ttl(). */
	enum result_input input; /* Not stored if `signal` is set. */
	struct result_tag tags[CACHE_TAGS_MAX];
	size_t tag_count;
	struct span out, err;
	/* Stored only if there is an archive. */
	struct result_archive archive;
	/* The state of the outputs before and after the run.  Older results have none. */
	struct span manifest;
	/* If not empty, this result has no output, and stands for the result with this id. */
	struct span alias_of;
};

/*
 * Returns the length of the blob that begins with these bytes, or RESULT_HEADER_LEN if its header
 * is incomplete or invalid.
 */
size_t result_blob_len(struct span start);
/* Returns how long the command of an encoded result ran. */
int64_t result_run_time_ns(const char *blob);

/*
 * Appends the blob for a result.  Signs it with the Ed25519 secret key, unless that is NULL.  Fails
 * with EMSGSIZE if the output exceeds RESULT_OUTPUT_MAX.
 */
int result_encode(struct buf *to, const struct cached_result *a,
                  const unsigned char secret[CRYPT_KEY_LEN], struct err *e);

/* Checks an id that comes from a store, because it becomes the name of a file or object. */
bool result_is_id(struct span text);

/* Verifies and decodes a whole blob.  The spans of *ret point into it.  Fails with EBADMSG. */
int result_decode(struct span blob, struct cached_result *ret, struct err *e);

/*
 * Returns the public key that has signed a blob, as a pointer into it, or NULL if the signature is
 * missing or invalid.  result_decode() must have accepted the blob.
 */
const unsigned char *result_verify_signer(struct span blob);

#endif
