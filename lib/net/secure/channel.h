/*
 * channel: an encrypted and authenticated byte stream between two peers that share a cluster key.
 *
 * Pure: the module uses no socket or clock, and receives random bytes as an argument.  It is a
 * layer between a connection and its protocol, which decrypts bytes from the network and encrypts
 * bytes for the network.
 *
 * Without the cluster key, an attacker can neither send nor read data.  A byte that was altered,
 * removed, repeated, reflected or reordered ends the stream with an error.  Learning the key later
 * does not help to decrypt a recorded stream (forward secrecy).  Lengths and timing are not hidden.
 *
 * Version 1 of the wire format follows.  H(LABEL, BYTES) is BLAKE2b-256, keyed with the cluster
 * key, of LABEL padded with zeros to 16 bytes, followed by BYTES.  The columns are offset and
 * length.
 *
 *	    client  hello, 72 bytes
 *	             0   8  f5 's' 'h' 'o' 'a' 'l' 00 01; no HTTP message starts like this,
 *	                    and the last byte is the version
 *	             8  32  the public key of a new X25519 key pair
 *	            40  32  H("client hello", the preceding 40 bytes)
 *	    server  hello, 72 bytes
 *	             0  40  same layout as in the client's hello
 *	            40  32  H("server proof", TRANSCRIPT)
 *	    client      32  H("client proof", TRANSCRIPT), followed at once by its records
 *
 * TRANSCRIPT has 144 bytes: the client's hello, the first 40 bytes of the server's hello, and the
 * X25519 shared secret.  The keys for the two directions are H("client stream", TRANSCRIPT) and
 * H("server stream", TRANSCRIPT).  A record has this layout:
 *
 *	             0     2  N, from 1 to 65535, little-endian; 0 only in the last record
 *	             2  N+17  N bytes, encrypted by libsodium's secretstream
 *	                      (xchacha20poly1305) with the direction's key and a header of 24
 *	                      zeros; the tag is 0 (MESSAGE), or 3 (FINAL) in the last record
 *
 * The first 8 bytes have the same layout in all versions.  A server that does not support the
 * client's version replies with its own first 8 bytes and disconnects.  A hello that was made with
 * a different cluster key gets a normal reply, but with a proof that never verifies, and then the
 * server disconnects.  Thus each side can report the cause to its user, while a client without the
 * key learns nothing about the key.
 */
#ifndef SHOAL_NET_SECURE_CHANNEL_H
#define SHOAL_NET_SECURE_CHANNEL_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "base/span.h"

/*
 * First byte that each side sends.  It never occurs in UTF-8, so it cannot start an HTTP message.
 */
#define CHANNEL_FIRST_BYTE 0xf5
#define CHANNEL_VERSION    1
#define CHANNEL_RECORD_MAX 65535 /* Maximum number of plain-text bytes in a record. */

enum channel_side { CHANNEL_CLIENT, CHANNEL_SERVER };

struct channel;

/*
 * Creates one end of a channel.  `random` is this connection's secret and must not be used for any
 * other connection.  It and the cluster key are copied, and the copies are wiped as soon as they
 * are no longer needed.  For a client, appends the hello message to `out`.  Returns NULL on error
 * (ENOMEM).
 */
struct channel *channel_new(enum channel_side side, const unsigned char key[CRYPT_KEY_LEN],
                            const unsigned char random[CRYPT_KEY_LEN], struct buf *out,
                            struct err *e);
void channel_free(struct channel *s); /* Wipes and frees the channel.  s may be NULL. */

/* Makes a server accept a second cluster key from its client.  Must be called before any input. */
void channel_set_other_key(struct channel *s, const unsigned char key[CRYPT_KEY_LEN]);

/*
 * Makes a server also accept the hash of an access token as the key.  If the client's hello was
 * made with neither cluster key, find() is called to try each hash with channel_try_key().
 */
typedef void channel_find_key_fn(void *ctx, struct channel *s);
void channel_accept_tokens(struct channel *s, channel_find_key_fn *find, void *ctx);
/* Returns true if the client's hello was made with this key, and selects the key. */
bool channel_try_key(struct channel *s, const unsigned char key[CRYPT_KEY_LEN]);
/*
 * Lets find() report that it has found no key, but does not know all tokens at present.  The client
 * then gets CHANNEL_POSTPONED instead of the server's hello.
 */
#define CHANNEL_POSTPONED "HTTP/1.1 503 Tokens Unavailable\r\n\r\n"
void channel_postpone(struct channel *s);

/*
 * Consumes bytes from the network, which may be split anywhere.  Appends decrypted data to `plain`,
 * and handshake replies to `out`.  After an error, every later call fails with the same error:
 *
 *	    EPROTO           the peer has no cluster key, or uses a different protocol
 *	    EPROTONOSUPPORT  the peer uses another version of this protocol
 *	    EKEYREJECTED     the peer has another cluster key, or its hello was altered
 *	    EBADMSG          a replay, a reflection, or a record that is not the next in order
 *	    ENOMEM           out of memory
 *
 * Bytes that were appended before the error are valid: `plain` holds data that the peer really
 * sent, and `out` must still be sent so that the peer learns the reason.
 */
int channel_feed(struct channel *s, struct span bytes, struct buf *plain, struct buf *out,
                 struct err *e);

/* Returns true once the peer has proved that it has the cluster key, so that data may be sent. */
bool channel_is_open(const struct channel *s);
/*
 * Returns an id for a cluster key that reveals nothing about the key: the first 8 bytes of H("key
 * number", ""), little-endian.
 */
uint64_t channel_key_id(const unsigned char key[CRYPT_KEY_LEN]);
/*
 * Returns the id of the cluster key that was used in the handshake, or 0 if the handshake is not
 * complete or has used a token.
 */
uint64_t channel_peer_key_id(const struct channel *s);
/*
 * Returns true if the handshake or a record is incomplete.  The caller should then apply a deadline
 * while it waits for the rest.
 */
bool channel_has_partial_input(const struct channel *s);
/*
 * Returns true if the peer's final record has arrived.  A stream that ends without that record was
 * truncated.
 */
bool channel_has_ended(const struct channel *s);

/*
 * Encrypts `plain` and appends the resulting records to `out`.  The channel must be open, and
 * channel_put_final_record() must not have been called.  If buf_ok() then reports that memory ran
 * out, the channel cannot be used any more.
 */
void channel_encrypt(struct channel *s, struct span plain, struct buf *out);
/*
 * Appends the final record to `out`.  Nothing can be sent after it, but the peer may still send
 * data.
 */
void channel_put_final_record(struct channel *s, struct buf *out);

#endif
