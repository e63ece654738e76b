#include "net/server/http_server_impl.h"

#include "os/rand.h"

/* ---- Starting encryption. */

static bool start_server_channel(struct http_call *c)
{
	struct http_server *s = c->server;
	/* The second value stands in for a missing cluster key, and no client can know it. */
	unsigned char random[2][CRYPT_KEY_LEN];
	struct err e;

	if (rand_bytes(random, sizeof(random), &e) == 0)
		c->channel =
		    channel_new(CHANNEL_SERVER, s->cfg.key != NULL ? s->cfg.key : random[1],
		                random[0], &c->ciphertext, &e);
	if (c->channel != NULL)
		channel_accept_tokens(c->channel, s->cfg.find_token_key, s->cfg.ctx);
	if (c->channel != NULL && s->cfg.other_key != NULL)
		channel_set_other_key(c->channel, s->cfg.other_key);
	crypt_wipe(random, sizeof(random));
	return c->channel != NULL;
}

bool conn_detect_encryption(struct http_call *c, char first)
{
	const struct http_server *s = c->server;
	struct err e;

	if (c->received_input)
		return true;
	if ((unsigned char)first == CHANNEL_FIRST_BYTE &&
	    (s->cfg.key != NULL || (s->cfg.find_token_key != NULL && !c->local)))
		return start_server_channel(c);
	if (s->tls == NULL || first != TLS_FIRST_BYTE)
		return true;
	c->tls = tls_stream_new(s->tls, &e);
	return c->tls != NULL;
}

/* ---- Input. */

/*
 * Reports a handshake or decryption error, and ends the connection.  c->ciphertext may hold a
 * message that explains the error to the client, so it is still sent if possible.
 */
static void handle_encryption_error(struct http_call *c, const struct err *e)
{
	struct http_server *s = c->server;

	s->stat.encryption_errors++;
	if (s->cfg.encryption_error != NULL)
		s->cfg.encryption_error(s->cfg.ctx, c->peer, e);
	/*
	 * The encrypted stream is broken, so the reply to the call in progress could not be
	 * delivered.
	 */
	if (c->in_call) {
		conn_close(c);
		return;
	}
	c->last = true;
	conn_schedule_flush(c);
	conn_wait(c, CONN_LINGER);
}

bool conn_decrypt_input(struct http_call *c, struct span bytes, struct buf *plain)
{
	struct err e;
	int r;

	conn_acquire_buf(c->server, plain);
	r = c->channel != NULL ? channel_feed(c->channel, bytes, plain, &c->ciphertext, &e)
	                       : tls_feed(c->tls, bytes, plain, &c->ciphertext, &e);
	if (r < 0) {
		handle_encryption_error(c, &e);
		return false;
	}
	if (!conn_check_revocation(c))
		return false;
	if (c->ciphertext.len > 0)
		conn_schedule_flush(c);
	if (c->channel != NULL ? channel_is_open(c->channel) : tls_has_client_certificate(c->tls))
		/* The client has proved that it has a key or a valid certificate. */
		http_call_trust(c);
	conn_reclassify_anonymous(c);
	conn_update_wait(c);
	return true;
}

bool conn_has_partial_record(const struct http_call *c)
{
	return (c->channel != NULL && channel_has_partial_input(c->channel)) ||
	       (c->tls != NULL && !tls_is_open(c->tls));
}

bool conn_received_final_record(const struct http_call *c)
{
	return c->channel != NULL ? channel_has_ended(c->channel) : tls_has_ended(c->tls);
}

/* ---- Output. */

static bool is_handshake_complete(const struct http_call *c)
{
	return c->channel != NULL ? channel_is_open(c->channel)
	                          : c->tls != NULL && tls_is_open(c->tls);
}

struct buf *conn_encrypt_output(struct http_call *c)
{
	const struct span plain = {c->out.data, c->out.len};

	if (!http_call_is_encrypted(c))
		return &c->out;
	if (plain.len > 0 && is_handshake_complete(c)) {
		conn_acquire_buf(c->server, &c->ciphertext);
		if (c->channel != NULL)
			channel_encrypt(c->channel, plain, &c->ciphertext);
		else
			tls_encrypt(c->tls, plain, &c->ciphertext);
	}
	conn_release_buf(c->server, &c->out);
	return &c->ciphertext;
}

bool conn_put_final_record(struct http_call *c)
{
	if (c->final_record_sent || !is_handshake_complete(c))
		return false;
	c->final_record_sent = true;
	if (c->channel != NULL)
		channel_put_final_record(c->channel, &c->ciphertext);
	else
		tls_put_close_notify(c->tls, &c->ciphertext);
	return true;
}
