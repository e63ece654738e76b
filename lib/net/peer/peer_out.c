#include "net/peer/peer_impl.h"

static void on_peer_written(uv_write_t *req, int status)
{
	struct peer_dial *d = req->handle->data;

	buf_clear(&d->sending);
	if (d->peer == NULL)
		return;
	if (status < 0)
		peer_fail_uv(d->peer, "connection lost", status);
	else
		peer_flush(d->peer);
}

/*
 * Encrypts the pending output if the link is encrypted, and returns the buffer to write to the
 * socket.
 */
static struct buf *encrypt_peer_output(struct peer *p)
{
	struct peer_dial *d = p->dial;

	if (d->channel == NULL || p->out.failed)
		return &p->out;
	if (p->out.len > 0 && channel_is_open(d->channel)) {
		channel_encrypt(d->channel, buf_span(&p->out), &d->ciphertext);
		buf_clear(&p->out);
	}
	return &d->ciphertext;
}

/*
 * Starts the replacement connection for a pending key change.  Called when all output is written.
 * The old connection stays open until the other side has accepted the new connection, because the
 * other side assumes that data was lost if its only connection ends.
 */
static void start_pending_rekey(struct peer *p)
{
	if (!p->rekey_pending || !p->up || p->old != NULL)
		return;
	p->rekey_pending = false;
	p->old = p->dial;
	p->old->peer = NULL;
	p->dial = NULL;
	peer_start_connecting(p);
}

void peer_flush(struct peer *p)
{
	struct peer_dial *d = p->dial;
	struct buf spare;
	struct buf *wire;
	uv_buf_t b;
	int r;

	if (d == NULL || d->sending.len > 0)
		return;
	wire = encrypt_peer_output(p);
	if (wire->len == 0 && !wire->failed) {
		start_pending_rekey(p);
		return;
	}
	b = uv_buf_init(wire->data, (unsigned)wire->len);
	r = wire->failed ? UV_ENOMEM : uv_try_write(&d->uv.stream, &b, 1);
	if (r == (int)wire->len) {
		buf_clear(wire);
		start_pending_rekey(p);
		return;
	}
	if (r >= 0 || r == UV_EAGAIN) {
		spare = d->sending;
		d->sending = *wire;
		*wire = spare;
		b = uv_buf_init(d->sending.data + (r > 0 ? r : 0),
		                (unsigned)d->sending.len - (unsigned)(r > 0 ? r : 0));
		r = uv_write(&d->write, &d->uv.stream, &b, 1, on_peer_written);
		if (r == 0)
			return;
		buf_clear(&d->sending);
	}
	peer_fail_uv(p, "connection lost", r);
}

struct buf *peer_out(struct peer *p)
{
	struct buf *out = p->old != NULL ? &p->held : &p->out;

	return p->up && out->len < PEER_QUEUE_MAX ? out : NULL;
}

bool peer_is_congested(const struct peer *p)
{
	return p->old != NULL || (p->dial != NULL && p->dial->sending.len > 0);
}

void peer_reconnect(struct peer *p)
{
	/*
	 * This also applies to a connection that is not up yet, because its handshake may have
	 * started with the old key.
	 */
	p->rekey_pending = p->cfg.key != NULL;
	peer_flush(p);
}
