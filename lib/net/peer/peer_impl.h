/*
 * peer_impl: the internal declarations that peer.c (connecting and upgrading), peer_out.c
 * (writing) and peer_tcp.c (detecting silence) share.
 */
#ifndef SHOAL_NET_PEER_PEER_IMPL_H
#define SHOAL_NET_PEER_PEER_IMPL_H

#include "net/peer/peer.h"
#include "net/secure/channel.h"

/* An outgoing connection, from the resolution of its address until its handle is closed. */
struct peer_dial {
	union {
		uv_handle_t handle;
		uv_stream_t stream;
		uv_tcp_t tcp;
		uv_pipe_t pipe;
	} uv;
	struct peer *peer; /* The owning peer, or NULL if the connection was detached from it. */
	uv_getaddrinfo_t resolve;
	uv_connect_t connect;
	uv_write_t write;
	struct buf sending; /* Data of the write in progress.  Empty if no write is in progress. */
	struct channel *channel; /* The encrypted channel, or NULL for a plain-text connection. */
	struct buf ciphertext;   /* Encrypted output, ready to be written to the socket. */
	/* Parser of the reply to the upgrade request, or NULL once the upgrade has succeeded. */
	struct http_in *in;
	bool has_handle;
	bool ended;  /* The other side has closed the connection. */
	bool proven; /* The request was repeated with a proof, whose subject is in proof_subject. */
	unsigned char proof_subject[PEER_SUBJECT_LEN];
	char read_buf[4096];
};

struct peer {
	struct peer_config cfg;
	char address[PEER_ADDRESS_MAX + 1];
	struct peer_dial *dial; /* The current connection, or NULL while waiting to reconnect. */
	bool up;
	bool rekey_pending; /* Replace the connection as soon as all output is written. */
	/*
	 * During a key change, the old connection, which stays open until the new one is up.
	 * Otherwise NULL.
	 */
	struct peer_dial *old;
	struct buf out;
	struct buf held; /* Output that is held back until the new connection is up. */
	/* Timer for the reconnect delay, the timeout of an attempt, or the checks for silence. */
	uv_timer_t timer;
	uint64_t attempt_ms; /* Loop time at which the latest connection attempt began. */
	uint32_t failures;
	char why[PEER_WHY_MAX];
};

/* Starts a connection attempt.  If the attempt fails, it is repeated after a delay. */
void peer_start_connecting(struct peer *p);
/* Handles the failure of the connection, or of an attempt to connect, with a libuv error code. */
void peer_fail_uv(struct peer *p, const char *what, int code);

void dial_set_tcp_options(struct peer_dial *d);
/* Returns true if the other host has stopped acknowledging data and keepalive probes. */
bool dial_is_silent(const struct peer_dial *d);
/* Makes closing reset the connection, so that the kernel does not deliver old data much later. */
void dial_discard_on_close(const struct peer_dial *d);

#endif
