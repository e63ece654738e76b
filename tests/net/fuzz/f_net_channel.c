/*
 * net_channel: feeds arbitrary bytes, and edited copies of a real conversation, to each end of an
 * encrypted channel.  The output must be a prefix of the data that was sent.
 *
 * The first byte selects the meaning of the rest: input for a server, for a client, or for a server
 * after the handshake, or a list of edits to the client's output.  An edit has four bytes: the
 * offset (two bytes), the kind of edit, and its argument.
 */
#include <string.h>

#include "fuzz.h"
#include "net/secure/channel.h"

#define HELLO_LEN 72
#define PROOF_LEN 32

static const unsigned char key[CRYPT_KEY_LEN] = "the key of this cluster";
static const unsigned char client_random[CRYPT_KEY_LEN] = "of the client";
static const unsigned char server_random[CRYPT_KEY_LEN] = "of the server";
static const char said[] = "one, two, three and more";

struct talk {
	struct channel *client, *server;
	struct buf to_server, to_client, plain;
};

static struct span all_of(const struct buf *b)
{
	return (struct span){b->data, b->len};
}

static void init_conversation(struct talk *t)
{
	struct err e;

	*t = (struct talk){0};
	t->client = channel_new(CHANNEL_CLIENT, key, client_random, &t->to_server, &e);
	t->server = channel_new(CHANNEL_SERVER, key, server_random, &t->to_client, &e);
	CHECK(t->client != NULL && t->server != NULL);
}

static void free_conversation(struct talk *t)
{
	channel_free(t->client);
	channel_free(t->server);
	buf_done(&t->to_server);
	buf_done(&t->to_client);
	buf_done(&t->plain);
}

/* Collects all output of the client in to_server.  The server has received only the hello. */
static void run_conversation(struct talk *t)
{
	struct err e;

	init_conversation(t);
	CHECK(channel_feed(t->server, all_of(&t->to_server), &t->plain, &t->to_client, &e) == 0);
	CHECK(channel_feed(t->client, all_of(&t->to_client), &t->plain, &t->to_server, &e) == 0);
	CHECK(channel_is_open(t->client) && t->to_server.len == HELLO_LEN + PROOF_LEN);
	for (size_t at = 0; at < sizeof(said) - 1; at += 8)
		channel_encrypt(t->client, (struct span){said + at, 8}, &t->to_server);
	channel_put_final_record(t->client, &t->to_server);
}

/* Like run_conversation(), but the server also receives the proof and the first record. */
static void talk_on(struct talk *t)
{
	struct buf none = {0};
	struct err e;

	run_conversation(t);
	CHECK(channel_feed(t->server, (struct span){t->to_server.data + HELLO_LEN, PROOF_LEN + 27},
	                   &t->plain, &none, &e) == 0);
	CHECK(t->plain.len == 8 && none.len == 0);
}

static void feed_channel(struct channel *s, struct span bytes, size_t step, struct buf *plain)
{
	struct buf out = {0};
	struct err e;
	int r = 0;

	for (size_t at = 0; at < bytes.len; at += step) {
		size_t n = bytes.len - at < step ? bytes.len - at : step;

		CHECK(r == 0 || channel_feed(s, (struct span){bytes.p, 1}, plain, &out, &e) == -1);
		r = channel_feed(s, (struct span){bytes.p + at, n}, plain, &out, &e);
	}
	CHECK(out.len <= HELLO_LEN);
	CHECK(r == 0 || !channel_is_open(s));
	buf_done(&out);
}

static void apply_edit(struct buf *b, const uint8_t *how)
{
	size_t at = (size_t)(how[0] | how[1] << 8) % b->len;
	size_t left = b->len - at;
	size_t n = how[3] < left ? how[3] : left;

	switch (how[2] % 4) {
	case 0:
		b->data[at] ^= (char)how[3];
		break;
	case 1: /* delete */
		memmove(b->data + at, b->data + at + n, left - n);
		b->len -= n;
		break;
	case 2: /* duplicate */
		CHECK(buf_reserve(b, n) != NULL);
		memmove(b->data + at + n, b->data + at, left);
		b->len += n;
		break;
	default: /* move to the end */
		CHECK(buf_reserve(b, n) != NULL);
		memcpy(b->data + b->len, b->data + at, n);
		memmove(b->data + at, b->data + at + n, left);
		break;
	}
}

/* The hello is not edited, because the server would have replied differently to another hello. */
static void run_edits(const uint8_t *data, size_t size)
{
	struct buf wire = {0};
	struct talk t;
	bool same;

	run_conversation(&t);
	buf_add(&wire, t.to_server.data + HELLO_LEN, t.to_server.len - HELLO_LEN);
	for (; size >= 4 && wire.len > 0; data += 4, size -= 4)
		apply_edit(&wire, data);
	buf_clear(&t.plain);
	feed_channel(t.server, all_of(&wire), size + 1, &t.plain);
	same = wire.len >= t.to_server.len - HELLO_LEN &&
	       memcmp(wire.data, t.to_server.data + HELLO_LEN, t.to_server.len - HELLO_LEN) == 0;
	CHECK(t.plain.len < sizeof(said) &&
	      memcmp(t.plain.data != NULL ? t.plain.data : "", said, t.plain.len) == 0);
	CHECK(channel_has_ended(t.server) == same);
	buf_done(&wire);
	free_conversation(&t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span bytes;
	struct talk t;

	if (size == 0)
		return 0;
	if (data[0] % 4 == 3) {
		run_edits(data + 1, size - 1);
		return 0;
	}
	bytes = (struct span){(const char *)data + 1, size - 1};
	if (data[0] % 4 == 2)
		talk_on(&t);
	else
		init_conversation(&t);
	feed_channel(data[0] % 4 == 1 ? t.client : t.server, bytes, 1 + (data[0] >> 2), &t.plain);
	CHECK(t.plain.len == (data[0] % 4 == 2 ? 8 : 0));
	free_conversation(&t);
	return 0;
}
