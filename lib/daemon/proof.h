/*
 * proof: lets two nodes without a cluster key prove that they share an access token, without
 * revealing it.
 *
 * Both nodes have token files (tokens.h), which also authenticate their clients.  The first
 * PROOF_LINES_MAX lines with the write right in each file are used.  A single common line is
 * enough, so tokens can be replaced one node at a time.  The exchange takes place on one
 * connection:
 *
 *	GET /v1/raft/link HTTP/1.1
 *	X-Shoal-Proof: ready              the caller has such lines
 *
 *	HTTP/1.1 401 Unauthorized
 *	X-Shoal-Challenge: 5be1...        the server's nonce
 *
 *	GET /v1/raft/link HTTP/1.1        the same request again
 *	X-Shoal-Challenge: 90c4...        the caller's nonce
 *	X-Shoal-Proof: 8d0a... 11f3...    one proof for each of the caller's lines
 *
 *	HTTP/1.1 101 Switching Protocols
 *	X-Shoal-Proof: c22e...            the server's proof, made with the common line
 *
 * Nonces and proofs are 32 hex digits.  A proof is a keyed BLAKE2b hash.  Its key is the hash in
 * the token's line.  Its input is the transcript: both nonces, the path, and the request's other
 * "X-" headers, which name the caller and the receiver.  So a proof cannot be replayed, or be used
 * by another node.
 */
#ifndef SHOAL_DAEMON_PROOF_H
#define SHOAL_DAEMON_PROOF_H

#include "base/buf.h"
#include "base/hash.h"
#include "base/span.h"
#include "daemon/tokens.h"
#include "net/http/http.h"

#define PROOF_CHALLENGE "X-Shoal-Challenge"
#define PROOF_READY     "ready"
#define PROOF_DIGITS    32
#define PROOF_LINES_MAX 64

/* Generates a random nonce.  Returns false if no random bytes are available. */
bool proof_new_nonce(char ret[PROOF_DIGITS + 1]);

/*
 * Computes the hash of the transcript that the proofs authenticate: both nonces, and the request's
 * target and "X-" headers.
 */
void proof_hash_transcript(unsigned char ret[HASH_BLAKE2B_LEN], struct span server_nonce,
                           struct span caller_nonce, const struct http_in *request);

/* Returns true if t has a token with the write right, which is needed for a proof. */
bool proof_is_possible(const struct tokens *t);
/* Appends the caller's proofs, one for each usable line of t, separated by spaces. */
void proof_put(struct buf *to, const struct tokens *t,
               const unsigned char transcript[HASH_BLAKE2B_LEN]);
/*
 * Returns true if one of the caller's proofs was made with a line of t, and then stores the
 * server's own proof in `ret`.
 */
bool proof_check(const struct tokens *t, struct span proofs,
                 const unsigned char transcript[HASH_BLAKE2B_LEN], char ret[PROOF_DIGITS + 1]);
/* Returns true if the proof in the server's reply was made with a line of t. */
bool proof_check_reply(const struct tokens *t, struct span reply,
                       const unsigned char transcript[HASH_BLAKE2B_LEN]);

#endif
