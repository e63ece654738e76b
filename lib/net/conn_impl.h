/*
 * conn_impl: what the parts of conn share.
 *
 * conn.c has the server, the deadlines and the ends of connections, conn_listen.c new connections,
 * conn_in.c input, conn_out.c output, conn_seal.c encryption, conn_key.c the effects of a changed
 * key, conn_anonymous.c the limits for unauthenticated connections.
 *
 * An idle connection has only its struct: the buffer for reading belongs to the server, parsers and
 * buffers for output come from its pools and return there.
 */
#ifndef SHOAL_NET_CONN_IMPL_H
#define SHOAL_NET_CONN_IMPL_H

#include "base/buf.h"
#include "net/conn.h"
#include "net/seal.h"
#include "net/tls.h"

#define CONN_READ_SIZE   (64u << 10)
#define CONN_POOL_MAX    256
#define CONN_POOL_BYTES  16384 /* a larger buffer is freed after use */
#define CONN_PEER_MAX    HTTP_CALL_ADDRESS_MAX
/* The limit for requests that arrive while another one is handled: above it, reading pauses. */
#define CONN_AHEAD_MAX   (64u << 10)
/* The limit for answers that the client has not read: above it, none of its requests is handled. */
#define CONN_OUT_MAX     (256u << 10)
/*
 * For an unauthenticated client: the size of a read, and of the requests that are kept.  While any
 * byte of an answer waits for it, its next request is not handled.
 */
#define CONN_READ_LITTLE (8u << 10)
/* A long body gets a new deadline each time that this much has arrived. */
#define CONN_BODY_STEP   (1u << 20)
/* When memory ran out for a new connection, it is tried again after this, or sooner. */
#define CONN_RETRY_MS    100
/* How long the client may take to read the last answer before the connection is closed. */
#define CONN_LINGER_MS   2000
/* Refused connections that linger; further ones are closed without an answer. */
#define CONN_REFUSED_MAX 256
/* Unauthenticated connections that use more than their struct, up to 80 KiB each. */
#define CONN_MIDWAY_MAX  1024

/*
 * The event that a connection is waiting for; each kind has one timeout, so that its list is in
 * order.
 */
enum conn_wait {
	CONN_IDLE,
	CONN_HEAD,
	CONN_BODY,
	CONN_WRITE,
	CONN_LINGER,
	CONN_CALL, /* for the daemon's answer, without a deadline */
	CONN_WAITS,
};

struct conn_list {
	struct http_call *first, *last;
};

/* Unauthenticated connections, by the memory that they use. */
enum conn_anonymous {
	CONN_TRUSTED,
	CONN_SILENT, /* their struct and their descriptor */
	CONN_MIDWAY, /* a part of a request, an answer that is not read, or the state of TLS, too */
	CONN_ANONYMOUS_KINDS,
};

/* Bytes that the kernel did not take at once. */
struct conn_send {
	uv_write_t req;
	struct buf data;
};

/* A connection.  It is also its call, as it handles one at a time. */
struct http_call {
	union {
		uv_handle_t handle;
		uv_stream_t stream;
		uv_tcp_t tcp;
		uv_pipe_t pipe;
	} uv;
	struct http_server *server;
	struct http_in *in; /* NULL when idle */
	struct buf ahead;   /* input that follows the current request, from ahead_at on */
	size_t ahead_at;
	struct buf out;         /* written at the end of this turn */
	struct conn_send *send; /* NULL: no write is in progress */
	/* The layer between the connection and the network; both NULL: it is plain. */
	struct seal *seal;
	struct tls_stream *tls;
	struct buf sealed;             /* the sealed form of out, for the network */
	struct http_call_proof *proof; /* NULL: there are none */
	void *user;
	struct http_link link;           /* data == NULL: the connection speaks HTTP */
	struct http_call *prev, *next;   /* in the list of `wait` */
	struct http_call *older, *newer; /* in the list of `anonymous` */
	uint64_t number; /* the place among the connections that began as unauthenticated */
	struct http_call *dirty_next;
	uint64_t deadline_ms; /* of uv_now() */
	uint64_t called_ns;   /* of uv_hrtime(), for answered(); 0: there is none */
	unsigned status;      /* of the answer */
	size_t progress; /* the bytes to send, or those of the body, when the deadline was set */
	enum conn_wait wait : 8;
	enum conn_anonymous anonymous : 8;
	bool calling;   /* the daemon is handling the call */
	bool admitted;  /* the body of its request is accepted */
	bool begun;     /* its answer is sent in pieces */
	bool head_only; /* the answer to HEAD has no body */
	bool chunked;
	bool continued;  /* 100 (Continue) was sent */
	bool last;       /* the connection ends after the output in out */
	bool refused;    /* above connections_max */
	bool dirty;      /* it is in the server's list */
	bool processing; /* conn_process() is running */
	bool paused;     /* not reading */
	bool eof;        /* the client sends no more */
	bool heard;      /* some input has arrived */
	bool asked;      /* a request was complete */
	bool sealed_end; /* the last record was written */
	bool closing;    /* uv_close() was called */
	bool leaving;    /* its key or its client CA is no longer valid */
	bool local;
	char peer[CONN_PEER_MAX];
};

struct conn_listener {
	union {
		uv_handle_t handle;
		uv_stream_t stream;
		uv_tcp_t tcp;
		uv_pipe_t pipe;
	} uv;
	struct http_server *server;
	struct conn_listener *next;
	bool is_unix;
	bool waits; /* there was no memory for the connection that libuv holds */
};

struct http_server {
	struct http_server_config cfg;
	struct tls *tls;  /* NULL: TLS is off */
	uint64_t keys[2]; /* the numbers of key and other_key */
	struct conn_listener *listeners;
	struct conn_list list[CONN_WAITS];
	struct conn_list anonymous_lists[CONN_ANONYMOUS_KINDS];
	uint32_t midway; /* the length of that list */
	uint64_t begun;  /* the number of connections that began as unauthenticated */
	struct http_call *dirty;
	struct http_server_stat stat;
	const struct http_field *fields; /* sent with each answer */
	size_t field_count;
	uv_timer_t timer;
	uv_prepare_t prepare; /* handles answers that were given outside of the poll phase, */
	uv_check_t check;     /* and during it */
	uint64_t timer_ms;    /* the time when it fires; 0: not set */
	uint32_t wait_ms[CONN_WAITS];
	uint32_t refused; /* lingering */
	uint32_t handles; /* open handles */
	bool draining, closing;
	void (*closed)(void *ctx);
	struct http_in *ins[CONN_POOL_MAX];
	struct buf bufs[CONN_POOL_MAX];
	unsigned ins_count, bufs_count;
	char read_buf[CONN_READ_SIZE];
};

/* ---- conn.c */

/* Add a connection with an initialized handle to the server; call conn_wait() next. */
void conn_begin(struct http_call *c, struct http_server *s);
/* Wait for this event from now on, with a new deadline. */
void conn_wait(struct http_call *c, enum conn_wait wait);
/* Wait for the next event; the deadline stays when the event has not changed. */
void conn_wait_on(struct http_call *c);
/* Close the connection now; gone() is called for its call. */
void conn_close(struct http_call *c);
/* The same with a reset, so that the peer does not take a partial answer for a complete one. */
void conn_reset(struct http_call *c);
/* A handle of the server is closed; the last one frees the server. */
void conn_handle_closed(struct http_server *s);
/* Process the connection again in this turn, and write its output. */
void conn_mark(struct http_call *c);

struct http_in *conn_take_in(struct http_server *s);
void conn_give_in(struct http_server *s, struct http_in *in);
/* Give b a buffer of the pool if it has none. */
void conn_take_buf(struct http_server *s, struct buf *b);
void conn_give_buf(struct http_server *s, struct buf *b);

/* The server's timer fires by then. */
void conn_set_timer(struct http_server *s, uint64_t deadline_ms);

/* ---- conn_listen.c */

/* Try again to accept connections for which there was no memory. */
void conn_accept_waiting(struct http_server *s);
void conn_listener_close(struct conn_listener *l);

/* ---- conn_in.c */

int conn_read_start(struct http_call *c);
/* May its next request be handled? */
bool conn_may_go_on(const struct http_call *c);
/* Pass the input that follows the request to the link. */
void conn_feed_link(struct http_call *c);
/* Continue with the buffered input, and with reading. */
void conn_resume(struct http_call *c);
/* The peer made an error: send an answer, and close. */
void conn_refuse(struct http_call *c, unsigned status, const char *why);

/* ---- conn_anonymous.c */

/*
 * A new connection is unauthenticated, and may replace an older one; http_call_trust() ends that.
 */
void conn_make_anonymous(struct http_call *c);
/*
 * Update how much memory the connection uses, which may close the oldest one that uses as much;
 * authenticated connections are not counted.
 */
void conn_count_anonymous(struct http_call *c);
/* Close the oldest unauthenticated connection; false: there is none but c (or NULL). */
bool conn_make_room(struct http_server *s, const struct http_call *c);

/* ---- conn_seal.c */

static inline bool conn_is_sealed(const struct http_call *c)
{
	return c->seal != NULL || c->tls != NULL;
}
/* The first byte tells whether it is sealed, by the cluster key or TLS; false: out of memory. */
bool conn_begin_seal(struct http_call *c, char first);
/* Append the plain bytes of this input, if any; false: the connection has ended. */
bool conn_unseal(struct http_call *c, struct span bytes, struct buf *plain);
/* Is the peer in the middle of a handshake or a record, so that a deadline applies? */
bool conn_seal_is_midway(const struct http_call *c);
/* The peer has sent its last record. */
bool conn_seal_has_ended(const struct http_call *c);
/* The bytes for the network: out itself, or its sealed form. */
struct buf *conn_seal(struct http_call *c);
/* Append the last record, if it is due; returns whether there is now one to write. */
bool conn_seal_end(struct http_call *c);

/* ---- conn_key.c */

/* Compute the numbers of the keys. */
void conn_number_keys(struct http_server *s);
/* Marks the connections that rely on a client CA that was replaced as leaving. */
void conn_check_certificates(struct http_server *s);
/* For a connection that is leaving: does it end now? */
bool conn_leave(struct http_call *c);
/* For an encrypted connection, before its input is handled; false: the connection has ended. */
bool conn_may_stay(struct http_call *c);

/* ---- conn_out.c */

/* Write the output, continue with buffered input, and close the connection if it has ended. */
void conn_flush(struct http_call *c);
/* Call answered(), if there is one and it was not called yet; 0: there is no whole answer. */
void conn_tell_answered(struct http_call *c, unsigned status);

#endif
