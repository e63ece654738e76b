/*
 * channel_pair: both ends of an encrypted channel, connected in memory for tests.  Any error fails
 * the test.
 */
#ifndef SHOAL_TESTS_LIB_CHANNEL_PAIR_H
#define SHOAL_TESTS_LIB_CHANNEL_PAIR_H

#include "net/secure/channel.h"

#define MAGIC_LEN 8
#define OPEN_LEN  40
#define HELLO_LEN 72
#define PROOF_LEN 32

extern const unsigned char channel_pair_key[CRYPT_KEY_LEN];

/* Both ends of the channel, and the bytes in transit. */
struct channel_pair {
	struct channel *client, *server;
	struct buf to_server, to_client;         /* The encrypted bytes in transit. */
	struct buf server_plain, client_plain;   /* The plaintext that each end has received. */
	struct buf client_talked, server_talked; /* All bytes that each end has sent. */
};

/*
 * Creates one end of a channel, whose random secret is the byte `seed` repeated 32 times.  X25519
 * ignores the lowest three bits.
 */
struct channel *channel_pair_make(enum channel_side side, const unsigned char *k,
                                  unsigned char seed, struct buf *out);
void channel_pair_begin(struct channel_pair *p, unsigned char seed);
void channel_pair_end(struct channel_pair *p);
struct span channel_pair_wire(const struct buf *b);

/* Delivers the bytes in transit to one end, in pieces of at most n bytes. */
int channel_pair_to_server(struct channel_pair *p, size_t n, struct err *e);
int channel_pair_to_client(struct channel_pair *p, size_t n, struct err *e);

/* Creates both ends and completes the handshake. */
void channel_pair_open(struct channel_pair *p, unsigned char seed, size_t n);
/* Opens a channel on which the client sends "one" and "two", and then ends its stream. */
void channel_pair_talk(struct channel_pair *p);

void assert_bytes(const struct buf *b, const char *text);

#endif
