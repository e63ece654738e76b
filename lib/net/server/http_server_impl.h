/*
 * http_server_impl: the internal declarations that the source files of the HTTP server share.
 *
 * http_server.c has the server object, deadlines and closing.  http_server_listen.c accepts
 * connections, http_server_in.c handles input, http_server_out.c output, and
 * http_server_encryption.c encryption.  http_server_key.c handles a change of the cluster key, and
 * http_server_anonymous.c limits unauthenticated connections.
 *
 * An idle connection uses no memory except its struct.  The read buffer belongs to the server, and
 * parsers and output buffers are borrowed from the server's pools.
 */
#ifndef SHOAL_NET_SERVER_HTTP_SERVER_IMPL_H
#define SHOAL_NET_SERVER_HTTP_SERVER_IMPL_H

#include "base/buf.h"
#include "net/secure/channel.h"
#include "net/secure/tls.h"
#include "net/server/http_server.h"
#include "net/server/http_server_errors.h"

#define CONN_READ_SIZE           (64u << 10)
#define CONN_POOL_MAX            256
/* Buffers larger than this are freed instead of being returned to the pool. */
#define CONN_POOL_BYTES          16384
#define CONN_PEER_MAX            HTTP_CALL_ADDRESS_MAX
/* Reading pauses when this many bytes of pipelined requests are waiting to be handled. */
#define CONN_READ_AHEAD_MAX      (64u << 10)
/*
 * While this many bytes of replies are waiting to be sent, no further request of that client is
 * handled.
 */
#define CONN_OUT_MAX             (256u << 10)
/*
 * Read size, and limit for buffered pipelined input, for an unauthenticated client.  The next
 * request of such a client is not handled while any byte of a reply is still unsent.
 */
#define CONN_ANONYMOUS_READ_SIZE (8u << 10)
/*
 * A long request body gets a new deadline if at least this many bytes arrived before the previous
 * deadline.
 */
#define CONN_BODY_STEP           (1u << 20)
/* If there is no room for a new connection, accepting is retried after at most this delay. */
#define CONN_RETRY_MS            100
/* Time that the client has to read the last reply before the connection is closed. */
#define CONN_LINGER_MS           2000
/*
 * Maximum number of refused connections that stay open to receive their 503 reply.  Further
 * connections wait in the kernel's queue.  These descriptors come from the daemon's reserve.
 */
#define CONN_REFUSED_MAX         64
/*
 * Maximum number of unauthenticated connections that hold memory beyond their struct.  Each can
 * hold up to 80 KiB.
 */
#define CONN_BUFFERING_MAX       1024

/*
 * The event that a connection is waiting for.  Each kind has a fixed timeout and its own list of
 * connections, so appending keeps that list sorted by deadline.
 */
enum conn_wait {
	CONN_IDLE,
	CONN_HEAD,
	CONN_BODY,
	CONN_WRITE,
	CONN_LINGER,
	CONN_CALL, /* Waiting for the daemon's reply.  There is no deadline. */
	CONN_WAITS,
};

struct conn_list {
	struct http_call *first, *last;
};

/* Whether a connection is authenticated and, if it is not, how much memory it uses. */
enum conn_anonymous {
	CONN_TRUSTED,
	CONN_ANONYMOUS_IDLE, /* Unauthenticated, and uses only its struct and its descriptor. */
	/* Unauthenticated, and also holds a partial request, an unsent reply or TLS state. */
	CONN_ANONYMOUS_BUFFERING,
	CONN_ANONYMOUS_KINDS,
};

/* An asynchronous write of the bytes that the kernel did not accept at once. */
struct conn_send {
	uv_write_t req;
	struct buf data;
};

/*
 * A client connection.  A connection handles one request at a time, so this struct also represents
 * its current call.
 */
struct http_call {
	union {
		uv_handle_t handle;
		uv_stream_t stream;
		uv_tcp_t tcp;
		uv_pipe_t pipe;
	} uv;
	struct http_server *server;
	/* Parser of the current request, or NULL while the connection is idle. */
	struct http_in *in;
	/*
	 * Pipelined input that follows the current request.  The unparsed part starts at
	 * read_ahead_offset.
	 */
	struct buf read_ahead;
	size_t read_ahead_offset;
	struct buf out;         /* Output to be written at the end of this loop iteration. */
	struct conn_send *send; /* The write in progress, or NULL. */
	/*
	 * The encryption layer: either the encrypted channel or TLS.  Both are NULL for a
	 * plain-text connection.
	 */
	struct channel *channel;
	struct tls_stream *tls;
	struct buf ciphertext; /* Encrypted output, ready to be written to the socket. */
	/* State of the authentication between daemons, or NULL until it is first needed. */
	struct http_call_proof *proof;
	void *user;
	/*
	 * Callbacks of an upgraded connection.  link.data is NULL while the connection uses HTTP.
	 */
	struct http_link link;
	/* Neighbors in the server's list of connections with the same `wait` state. */
	struct http_call *prev, *next;
	/* Neighbors in the server's list of connections with the same `anonymous` state. */
	struct http_call *older, *newer;
	/* Position in the order in which unauthenticated connections were accepted. */
	uint64_t accept_order;
	uint64_t token_id; /* The argument of http_call_set_token(), or 0. */
	struct http_call *dirty_next;
	struct http_call *upload_next; /* The next connection that awaits its upload. */
	uint64_t deadline_ms;          /* Deadline of the current wait, on the uv_now() clock. */
	/*
	 * Start time of the call from uv_hrtime(), for the replied() callback, or 0 if no call is
	 * being timed.
	 */
	uint64_t call_start_ns;
	unsigned status; /* HTTP status of the current reply. */
	/*
	 * Number of unsent bytes, or of received body bytes, when the deadline was set.  Used to
	 * detect progress.
	 */
	size_t progress;
	enum conn_wait wait : 8;
	enum conn_anonymous anonymous : 8;
	bool in_call;   /* The daemon is handling a call on this connection. */
	bool admitted;  /* The admit() callback has accepted the body of the current request. */
	bool begun;     /* A streaming reply was started with http_call_begin(). */
	bool head_only; /* The request is HEAD, so the reply has no body. */
	bool chunked;
	bool continue_sent; /* The interim reply 100 (Continue) was sent, or is no longer needed. */
	bool last;          /* Close the connection after the pending output is written. */
	bool refused;       /* The connection was refused because it exceeded connections_max. */
	bool dirty;         /* The connection is in the server's list of connections to flush. */
	bool paused;        /* Reading is paused because too much pipelined input is buffered. */
	bool eof;           /* The client will send no more input. */
	bool received_input;    /* At least one byte has been received. */
	bool received_request;  /* At least one complete request has been received. */
	bool final_record_sent; /* The final record of the encryption layer was written. */
	bool closing;           /* uv_close() was called on the handle. */
	/* The connection must end, because its key, token or client CA is no longer valid. */
	bool revoked;
	/* The request counts against uploads_max, or is paused until it can. */
	bool is_upload, awaits_upload;
	bool local;
	bool has_checked_owner, is_own_user;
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
	/* libuv holds a connection that could not be accepted yet. */
	bool accept_pending;
};

struct http_server {
	struct http_server_config cfg;
	struct tls *tls;     /* TLS context, or NULL if TLS is disabled. */
	uint64_t key_ids[2]; /* The ids of cfg.key and cfg.other_key; see channel_key_id(). */
	struct conn_listener *listeners;
	struct conn_list list[CONN_WAITS];
	struct conn_list anonymous_lists[CONN_ANONYMOUS_KINDS];
	uint32_t buffering_count; /* Number of connections in the CONN_ANONYMOUS_BUFFERING list. */
	uint64_t begun; /* Number of connections so far that started as unauthenticated. */
	struct http_call *dirty;
	struct conn_list awaiting_uploads;
	uint32_t uploads;
	struct http_server_stat stat;
	uint64_t error_counts[HTTP_ERROR_LAST - HTTP_ERROR_FIRST + 1];
	const struct http_field *fields; /* Headers that are sent with every reply. */
	size_t field_count;
	uv_timer_t timer;
	/* Flushes the replies that were given outside the loop's poll phase. */
	uv_prepare_t prepare;
	uv_check_t check;  /* Flushes the replies that were given during the poll phase. */
	uint64_t timer_ms; /* Time at which the timer fires, or 0 if it is not set. */
	uint32_t wait_ms[CONN_WAITS];
	uint32_t refused; /* Number of refused connections that are still open. */
	/* Number of open libuv handles.  The server is freed when this reaches 0. */
	uint32_t handles;
	bool draining, closing;
	void (*closed)(void *ctx);
	struct http_in *parsers[CONN_POOL_MAX];
	struct buf bufs[CONN_POOL_MAX];
	unsigned parser_count, bufs_count;
	char read_buf[CONN_READ_SIZE];
};

/* ---- http_server.c */

/* Adds a connection with an initialized handle to the server.  Call conn_wait() next. */
void conn_register(struct http_call *c, struct http_server *s);
/* Makes the connection wait for the given event, with a new deadline. */
void conn_wait(struct http_call *c, enum conn_wait wait);
/*
 * Works out from the connection's state which event it has to wait for.  The deadline is kept if
 * that event has not changed.
 */
void conn_update_wait(struct http_call *c);
/* Closes the connection immediately, and calls gone() if a call is in progress. */
void conn_close(struct http_call *c);
/*
 * Like conn_close(), but sends a TCP reset, so that the client cannot mistake a partial reply for a
 * complete one.
 */
void conn_reset(struct http_call *c);
/*
 * Records that a libuv handle of the server has closed, and frees the server if it was the last
 * handle.
 */
void conn_handle_closed(struct http_server *s);
/* Schedules conn_flush() for the connection in this loop iteration. */
void conn_schedule_flush(struct http_call *c);

struct http_in *conn_acquire_parser(struct http_server *s);
void conn_release_parser(struct http_server *s, struct http_in *in);
/* Gives b a buffer from the server's pool, unless b already has memory. */
void conn_acquire_buf(struct http_server *s, struct buf *b);
void conn_release_buf(struct http_server *s, struct buf *b);

/* Makes sure that the server's timer fires no later than deadline_ms. */
void conn_set_timer(struct http_server *s, uint64_t deadline_ms);

/* ---- http_server_listen.c */

/* Retries accepting the connections that were postponed. */
void conn_retry_accept(struct http_server *s);
void conn_listener_close(struct conn_listener *l);

/* ---- http_server_in.c */

int conn_read_start(struct http_call *c);
/* Returns true if the connection's next request may be handled now. */
bool conn_may_handle_request(const struct http_call *c);
/* Processes buffered input, and resumes reading if there is room. */
void conn_resume(struct http_call *c);
/* Sends an error reply with `why` as its body, and then closes the connection. */
void conn_send_error_and_close(struct http_call *c, unsigned status, const char *why);

/* ---- http_server_upload.c */

/* Counts an admitted request against uploads_max if its body is large, or makes it wait. */
void conn_begin_upload(struct http_call *c);
void conn_end_upload(struct http_call *c);

/* ---- http_server_anonymous.c */

/*
 * Registers a new connection as unauthenticated.  It counts against the shared limits until
 * http_call_trust() is called.
 */
void conn_register_anonymous(struct http_call *c);
/*
 * Reclassifies an unauthenticated connection by whether it holds memory.  If too many connections
 * then hold memory, closes the oldest of those.  Does nothing for an authenticated connection.
 */
void conn_reclassify_anonymous(struct http_call *c);
/*
 * Closes the oldest unauthenticated connection.  Returns false if there is no such connection, or
 * if the oldest is c, which may be NULL.
 */
bool conn_evict_oldest_anonymous(struct http_server *s, const struct http_call *c);

/* ---- http_server_encryption.c */

/*
 * Starts the encrypted channel or TLS if the first byte of the connection asks for it.  Does
 * nothing on later reads.  Returns false if out of memory.
 */
bool conn_detect_encryption(struct http_call *c, char first);
/*
 * Decrypts the input and appends the plain text, if any, to `plain`.  Returns false if the
 * connection has ended.
 */
bool conn_decrypt_input(struct http_call *c, struct span bytes, struct buf *plain);
/*
 * Returns true if the client is in the middle of a handshake or a record, in which case a deadline
 * applies.
 */
bool conn_has_partial_record(const struct http_call *c);
/* Returns true if the client has sent the final record of its encrypted stream. */
bool conn_received_final_record(const struct http_call *c);
/*
 * Encrypts the pending output if the connection is encrypted.  Returns the buffer to write to the
 * socket: c->ciphertext, or c->out for a plain-text connection.
 */
struct buf *conn_encrypt_output(struct http_call *c);
/*
 * Appends the final record of the encrypted stream, unless that was done already or the stream is
 * not open.  Returns true if a record was appended.
 */
bool conn_put_final_record(struct http_call *c);

/* ---- http_server_key.c */

/* Recomputes the ids of the server's two cluster keys. */
void conn_compute_key_ids(struct http_server *s);
/*
 * Marks as revoked the connections whose client certificate was verified by a CA that has since
 * been replaced.
 */
void conn_check_certificates(struct http_server *s);
/*
 * Closes a connection whose key or certificate was revoked, and returns true.  If a modifying
 * request or a reply is still in progress, sets a short deadline instead and returns false.
 */
bool conn_close_revoked(struct http_call *c);
/*
 * Checks the key of an encrypted connection before its input is handled.  Returns false if the
 * connection was closed.
 */
bool conn_check_revocation(struct http_call *c);

/* ---- http_server_out.c */

/* Writes the output, processes buffered input, and closes the connection if it is finished. */
void conn_flush(struct http_call *c);
/*
 * Calls the replied() callback, if there is one, at most once per call.  Status 0 means that no
 * complete reply was sent.
 */
void conn_notify_replied(struct http_call *c, unsigned status);
/* Counts a reply for http_server_error_count(), if its status is an error. */
void conn_count_error(struct http_server *s, unsigned status);

#endif
