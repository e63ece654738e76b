#include "net/secure/channel.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/le.h"

#define MAGIC_LEN        8
/* Length of the part of a hello that does not depend on the cluster key. */
#define HELLO_PREFIX_LEN (MAGIC_LEN + CRYPT_KEY_LEN)
#define HELLO_LEN        (HELLO_PREFIX_LEN + CRYPT_KEY_LEN)
#define LENGTH_LEN       2

static const char magic[MAGIC_LEN] = {(char)CHANNEL_FIRST_BYTE, 's', 'h', 'o', 'a', 'l', 0,
                                      CHANNEL_VERSION};

/* The unit of the protocol that is expected next from the peer. */
enum channel_unit { NEXT_MAGIC, NEXT_HELLO, NEXT_PROOF, NEXT_LENGTH, NEXT_RECORD, NEXT_NOTHING };

struct transcript {
	char client[HELLO_LEN];
	char server[HELLO_PREFIX_LEN];
	unsigned char shared_secret[CRYPT_KEY_LEN];
};

static_assert(sizeof(struct transcript) == HELLO_LEN + HELLO_PREFIX_LEN + CRYPT_KEY_LEN,
              "no padding");

struct channel {
	enum channel_side side;
	enum channel_unit next;
	size_t unit_len; /* Length of the next unit, in bytes. */
	struct buf part; /* The bytes received so far of a unit that arrives in pieces. */
	struct crypt_stream in, out;
	bool open, ended, final_record_sent;
	uint64_t key_id;   /* Id of the cluster key that was used in the handshake. */
	struct err failed; /* The first error.  Its code is 0 if there has been no error. */
	/* The remaining members are needed only during the handshake, and are wiped after it. */
	unsigned char key[CRYPT_KEY_LEN], secret[CRYPT_KEY_LEN], proof[CRYPT_KEY_LEN];
	/* The key from channel_set_other_key(), or a copy of `key`. */
	unsigned char other_key[CRYPT_KEY_LEN];
	struct transcript transcript;
	bool has_matching_key, key_is_token, lacks_tokens;
	channel_find_key_fn *find_key;
	void *find_ctx;
};

static void expect_unit(struct channel *s, enum channel_unit next, size_t need)
{
	s->next = next;
	s->unit_len = need;
}

static struct span transcript_bytes(const struct channel *s)
{
	return (struct span){(const char *)&s->transcript, sizeof(s->transcript)};
}

static void wipe_handshake_secrets(struct channel *s)
{
	crypt_wipe(s->key, sizeof(s->key));
	crypt_wipe(s->other_key, sizeof(s->other_key));
	crypt_wipe(s->secret, sizeof(s->secret));
	crypt_wipe(s->proof, sizeof(s->proof));
	crypt_wipe(&s->transcript, sizeof(s->transcript));
}

/* Writes the first 40 bytes of our hello: the magic bytes and our X25519 public key. */
static void write_hello_prefix(const struct channel *s, char to[HELLO_PREFIX_LEN])
{
	memcpy(to, magic, MAGIC_LEN);
	crypt_public_key((unsigned char *)to + MAGIC_LEN, s->secret);
}

static void derive_with_key(const unsigned char key[CRYPT_KEY_LEN],
                            unsigned char ret[CRYPT_KEY_LEN], const char *label, struct span input)
{
	char full[CRYPT_LABEL_LEN] = {0};

	assert(strlen(label) <= sizeof(full));
	memcpy(full, label, strlen(label));
	crypt_derive(ret, key, full, input);
}

static void derive_secret(const struct channel *s, unsigned char ret[CRYPT_KEY_LEN],
                          const char *label, struct span input)
{
	derive_with_key(s->key, ret, label, input);
}

uint64_t channel_key_id(const unsigned char key[CRYPT_KEY_LEN])
{
	unsigned char hash[CRYPT_KEY_LEN];

	derive_with_key(key, hash, "key number", (struct span){"", 0});
	return le_get64(hash);
}

struct channel *channel_new(enum channel_side side, const unsigned char key[CRYPT_KEY_LEN],
                            const unsigned char random[CRYPT_KEY_LEN], struct buf *out,
                            struct err *e)
{
	struct channel *s = calloc(1, sizeof(*s));
	char *hello;

	if (s == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	s->side = side;
	memcpy(s->key, key, sizeof(s->key));
	memcpy(s->other_key, key, sizeof(s->other_key));
	memcpy(s->secret, random, sizeof(s->secret));
	expect_unit(s, NEXT_MAGIC, MAGIC_LEN);
	if (side == CHANNEL_SERVER)
		return s;
	hello = s->transcript.client;
	write_hello_prefix(s, hello);
	derive_secret(s, (unsigned char *)hello + HELLO_PREFIX_LEN, "client hello",
	              (struct span){hello, HELLO_PREFIX_LEN});
	buf_add(out, hello, HELLO_LEN);
	return s;
}

void channel_set_other_key(struct channel *s, const unsigned char key[CRYPT_KEY_LEN])
{
	assert(s->side == CHANNEL_SERVER && s->next == NEXT_MAGIC);
	memcpy(s->other_key, key, sizeof(s->other_key));
}

void channel_accept_tokens(struct channel *s, channel_find_key_fn *find, void *ctx)
{
	s->find_key = find;
	s->find_ctx = ctx;
}

void channel_free(struct channel *s)
{
	if (s == NULL)
		return;
	buf_done(&s->part);
	crypt_wipe(s, sizeof(*s));
	free(s);
}

/* ---- The handshake. */

static int check_channel_magic(struct channel *s, struct span unit, struct buf *out, struct err *e)
{
	if (memcmp(unit.p, magic, MAGIC_LEN - 1) != 0)
		return err_set(e, EPROTO,
		               "the other side sent unencrypted data; it may have no cluster key");
	if (unit.p[MAGIC_LEN - 1] != CHANNEL_VERSION) {
		if (s->side == CHANNEL_SERVER)
			buf_add(out, magic, MAGIC_LEN);
		return err_set(e, EPROTONOSUPPORT,
		               "the other side uses version %u of the encryption protocol, but "
		               "this side uses version %d",
		               (unsigned char)unit.p[MAGIC_LEN - 1], CHANNEL_VERSION);
	}
	expect_unit(s, NEXT_HELLO, HELLO_LEN - MAGIC_LEN);
	return 0;
}

/*
 * Derives the keys for both directions once the peer is authenticated, and wipes the handshake
 * secrets.  All later bytes are encrypted.
 */
static void finish_handshake(struct channel *s)
{
	unsigned char client[CRYPT_KEY_LEN];
	unsigned char server[CRYPT_KEY_LEN];

	s->key_id = s->key_is_token ? 0 : channel_key_id(s->key);
	derive_secret(s, client, "client stream", transcript_bytes(s));
	derive_secret(s, server, "server stream", transcript_bytes(s));
	crypt_stream_init(&s->in, s->side == CHANNEL_CLIENT ? server : client);
	crypt_stream_init(&s->out, s->side == CHANNEL_CLIENT ? client : server);
	crypt_wipe(client, sizeof(client));
	crypt_wipe(server, sizeof(server));
	wipe_handshake_secrets(s);
	s->open = true;
	expect_unit(s, NEXT_LENGTH, LENGTH_LEN);
}

static int set_wrong_key_error(const struct channel *s, struct err *e)
{
	return err_set(e, EKEYREJECTED, "the other side has another cluster key%s",
	               s->key_is_token ? ", or an unknown token" : "");
}

bool channel_try_key(struct channel *s, const unsigned char key[CRYPT_KEY_LEN])
{
	const char *theirs = s->transcript.client;
	unsigned char proof[CRYPT_KEY_LEN];

	derive_with_key(key, proof, "client hello", (struct span){theirs, HELLO_PREFIX_LEN});
	if (!hash_is_equal(proof, theirs + HELLO_PREFIX_LEN, sizeof(proof)))
		return false;
	memmove(s->key, key, sizeof(s->key));
	s->has_matching_key = true;
	return true;
}

void channel_postpone(struct channel *s)
{
	s->lacks_tokens = true;
}

static void select_key(struct channel *s)
{
	if (channel_try_key(s, s->key) || channel_try_key(s, s->other_key) || s->find_key == NULL)
		return;
	s->key_is_token = true;
	s->find_key(s->find_ctx, s);
}

static int handle_client_hello(struct channel *s, struct span unit, struct buf *out, struct err *e)
{
	unsigned char proof[CRYPT_KEY_LEN];
	const char *theirs = s->transcript.client;

	memcpy(s->transcript.client, magic, MAGIC_LEN);
	memcpy(s->transcript.client + MAGIC_LEN, unit.p, unit.len);
	write_hello_prefix(s, s->transcript.server);
	select_key(s);
	if (s->lacks_tokens) {
		buf_add_str(out, CHANNEL_POSTPONED);
		return set_wrong_key_error(s, e);
	}
	/*
	 * For a client with a different cluster key, the shared secret stays zero, so our proof
	 * never verifies.
	 */
	if (s->has_matching_key && !crypt_shared_secret(s->transcript.shared_secret, s->secret,
	                                                (const unsigned char *)theirs + MAGIC_LEN))
		return err_set(e, EBADMSG, "the handshake contains an invalid public key");
	derive_secret(s, proof, "server proof", transcript_bytes(s));
	buf_add(out, s->transcript.server, HELLO_PREFIX_LEN);
	buf_add(out, proof, sizeof(proof));
	if (!s->has_matching_key)
		return set_wrong_key_error(s, e);
	derive_secret(s, s->proof, "client proof", transcript_bytes(s));
	expect_unit(s, NEXT_PROOF, CRYPT_KEY_LEN);
	return 0;
}

static int handle_server_hello(struct channel *s, struct span unit, struct buf *out, struct err *e)
{
	const char *theirs = s->transcript.server + MAGIC_LEN;
	unsigned char proof[CRYPT_KEY_LEN];

	memcpy(s->transcript.server, magic, MAGIC_LEN);
	memcpy(s->transcript.server + MAGIC_LEN, unit.p, CRYPT_KEY_LEN);
	if (memcmp(theirs, s->transcript.client + MAGIC_LEN, CRYPT_KEY_LEN) == 0)
		return err_set(e, EBADMSG, "the other side sent back our own handshake message");
	if (!crypt_shared_secret(s->transcript.shared_secret, s->secret,
	                         (const unsigned char *)theirs))
		return err_set(e, EBADMSG, "the handshake contains an invalid public key");
	derive_secret(s, proof, "server proof", transcript_bytes(s));
	if (!hash_is_equal(proof, unit.p + CRYPT_KEY_LEN, sizeof(proof)))
		return set_wrong_key_error(s, e);
	derive_secret(s, proof, "client proof", transcript_bytes(s));
	buf_add(out, proof, sizeof(proof));
	finish_handshake(s);
	return 0;
}

/*
 * Verifies the client's proof.  A client that sent a valid hello but does not know its X25519
 * secret has only replayed a recorded hello.
 */
static int verify_client_proof(struct channel *s, struct span unit, struct err *e)
{
	if (!hash_is_equal(s->proof, unit.p, sizeof(s->proof)))
		return err_set(e, EBADMSG,
		               "the client's proof of the cluster key is wrong: its handshake may "
		               "have been replayed");
	finish_handshake(s);
	return 0;
}

/* ---- Records. */

static int decrypt_record(struct channel *s, struct span unit, struct buf *plain, struct err *e)
{
	size_t len = unit.len - CRYPT_OVERHEAD;
	char *to = buf_reserve(plain, len);
	bool last = false;

	if (to == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (!crypt_stream_decrypt(&s->in, to, unit, &last))
		return err_set(e, EBADMSG,
		               "an encrypted record was altered, repeated or dropped in transit");
	if (len == 0 && !last)
		return err_set(e, EBADMSG,
		               "received an empty encrypted record before the end of the stream");
	plain->len += len;
	s->ended = last;
	if (last)
		expect_unit(s, NEXT_NOTHING, 1);
	else
		expect_unit(s, NEXT_LENGTH, LENGTH_LEN);
	return 0;
}

/* Handles one complete unit of the kind that s->next names. */
static int handle_channel_unit(struct channel *s, struct span unit, struct buf *plain,
                               struct buf *out, struct err *e)
{
	switch (s->next) {
	case NEXT_MAGIC:
		return check_channel_magic(s, unit, out, e);
	case NEXT_HELLO:
		return s->side == CHANNEL_SERVER ? handle_client_hello(s, unit, out, e)
		                                 : handle_server_hello(s, unit, out, e);
	case NEXT_PROOF:
		return verify_client_proof(s, unit, e);
	case NEXT_LENGTH:
		expect_unit(s, NEXT_RECORD, (size_t)le_get16(unit.p) + CRYPT_OVERHEAD);
		return 0;
	case NEXT_RECORD:
		return decrypt_record(s, unit, plain, e);
	default:
		return err_set(e, EBADMSG, "received data after the last encrypted record");
	}
}

/*
 * Consumes input for the next unit.  Returns true and sets *ret if the unit is complete.  A unit
 * that arrives in one piece is not copied.
 */
static bool gather_unit(struct channel *s, struct span *bytes, struct span *ret)
{
	size_t missing = s->unit_len - s->part.len;
	size_t n = bytes->len < missing ? bytes->len : missing;
	struct span piece = span_take(bytes, n);

	if (n == s->unit_len) {
		*ret = piece;
		return true;
	}
	buf_add(&s->part, piece.p, piece.len);
	*ret = buf_span(&s->part);
	return s->part.len == s->unit_len;
}

int channel_feed(struct channel *s, struct span bytes, struct buf *plain, struct buf *out,
                 struct err *e)
{
	while (s->failed.code == 0 && bytes.len > 0) {
		struct span unit;
		bool whole = gather_unit(s, &bytes, &unit);

		if (s->part.failed)
			err_set(&s->failed, ENOMEM, "out of memory");
		else if (whole)
			(void)handle_channel_unit(s, unit, plain, out, &s->failed);
		/* Free the buffer, so that an idle channel holds no memory for input. */
		if (whole || s->failed.code != 0)
			buf_done(&s->part);
	}
	if (s->failed.code == 0)
		return 0;
	wipe_handshake_secrets(s);
	s->open = false;
	*e = s->failed;
	return -1;
}

bool channel_is_open(const struct channel *s)
{
	return s->open;
}

uint64_t channel_peer_key_id(const struct channel *s)
{
	return s->key_id;
}

bool channel_has_partial_input(const struct channel *s)
{
	return !s->open || s->part.len > 0 || s->next == NEXT_RECORD;
}

bool channel_has_ended(const struct channel *s)
{
	return s->ended;
}

static void encrypt_record(struct channel *s, struct span plain, bool last, struct buf *out)
{
	size_t len = LENGTH_LEN + plain.len + CRYPT_OVERHEAD;
	char *to = buf_reserve(out, len);

	if (to == NULL)
		return;
	le_put16(to, (uint16_t)plain.len);
	crypt_stream_encrypt(&s->out, (unsigned char *)to + LENGTH_LEN, plain, last);
	out->len += len;
}

void channel_encrypt(struct channel *s, struct span plain, struct buf *out)
{
	assert(s->open && !s->final_record_sent);
	while (plain.len > 0) {
		size_t n = plain.len < CHANNEL_RECORD_MAX ? plain.len : CHANNEL_RECORD_MAX;

		encrypt_record(s, span_take(&plain, n), false, out);
	}
}

void channel_put_final_record(struct channel *s, struct buf *out)
{
	assert(s->open && !s->final_record_sent);
	s->final_record_sent = true;
	encrypt_record(s, (struct span){"", 0}, true, out);
}
