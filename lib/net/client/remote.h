/*
 * remote: a blocking client, with retries, for the HTTP API of a daemon on one or several hosts.
 *
 * remote_call() sends a request through httpc.h, and retries with backoff for as long as that is
 * safe and there is time.  A write has one of three outcomes: it was executed, it was certainly not
 * executed, or its reply was lost and the outcome is unknown (REMOTE_UNKNOWN).  A write can carry
 * an idempotency key, by which the daemon recognizes a repeat and executes the write only once.
 *
 *	struct remote_request q = {.writes = true, .has_idempotency_key = true, .body = value};
 *	remote_request_begin(&q, "PUT", "/v1/kv/", span_str(key));
 *	n = remote_call(&r, &q, &reply, &e);
 *	remote_request_done(&q);
 *
 * The error codes are EPERM (not permitted), EXDEV (another cluster replied), EKEYREJECTED (as in
 * net/client/httpc.h), ENOMEM, and the REMOTE_ codes below.  A running client may retry after
 * EPERM, because an operator needs a moment to replace its token.  If the token is still refused
 * after REMOTE_LONG_NS, the code becomes EKEYREVOKED, which is final.
 */
#ifndef SHOAL_NET_CLIENT_REMOTE_H
#define SHOAL_NET_CLIENT_REMOTE_H

#include <stdint.h>

#include "base/buf.h"
#include "net/client/credentials.h"
#include "net/client/httpc.h"

#define REMOTE_UNKNOWN     1501 /* The outcome is unknown: the write may have been executed. */
/* A host replied, but cannot serve the request now.  Nothing was executed. */
#define REMOTE_BUSY        1502
#define REMOTE_UNREACHABLE 1503 /* No host replied.  Nothing was executed. */
#define REMOTE_REFUSED     1504 /* The daemon rejected the request as invalid. */
/* The server is the wrong kind of daemon, or does not have this endpoint. */
#define REMOTE_UNSUPPORTED 1505

struct remote;

/* Describes how to talk to one kind of daemon. */
struct remote_kind {
	/*
	 * Classifies a reply.  Returns 0 if the reply is to be passed to the caller, or else an
	 * error code.
	 */
	int (*classify_reply)(const struct http_in *reply, enum httpc_outcome outcome, bool writes);
	/*
	 * A path that exists only on daemons that support idempotency keys.  Other servers with the
	 * same API would execute a repeated write twice.
	 */
	const char *idempotency_probe_path;
	/* How long the daemon may wait before it replies that it cannot serve a request now. */
	int64_t hold_ns;
	/*
	 * Optional callback after REMOTE_BUSY, which asks the daemon for the cause and adds it to
	 * the error message.
	 */
	void (*explain)(struct remote *r, struct err *e);
};

#define REMOTE_LONG_NS INT64_C(10000000000)

struct remote {
	const struct remote_kind *kind;
	struct httpc *http;
	/* Value of the Authorization header (borrowed), or empty to send no such header. */
	struct span bearer;
	struct span (*read_bearer)(void); /* As in struct credentials. */
	/* Default deadline for requests that have none, on the clock_mono_ns() clock. */
	int64_t deadline_ns;
	/* Keep retrying until the deadline, even while no host is reachable. */
	bool retry_unreachable;
	/* The caller has other cluster keys to try, so return EKEYREJECTED without retrying. */
	bool has_other_keys;
	/*
	 * The caller does its own retries, and its requests are safe to execute twice.  Each
	 * request then gets a single attempt, with failover across the hosts.  A lost reply is
	 * reported by its cause, and never as REMOTE_UNKNOWN.
	 */
	bool caller_retries;
	/* Optional callback, called once when a request has been retried for REMOTE_LONG_NS. */
	void (*waits)(const struct err *why);
	/* Text to put before the error message when a connection is refused, or NULL. */
	const char *advice;

	/* Results of the last request, which the caller may read. */
	unsigned status;     /* HTTP status of the last reply, or 0 if there was no reply. */
	int transport_error; /* If there was no reply, the error code from httpc_call(). */
	bool wrote;          /* The last request was a write. */

	int64_t refused_ns; /* Private: when the current series of refusals began, or 0. */
	bool refused_write; /* Private: a successful read does not end that series. */
};

struct remote_request {
	const char *method;
	struct buf target;
	struct span body;
	struct http_field field; /* An additional header.  It is not sent if its name is empty. */
	/*
	 * The request is a write.  A lost reply gives REMOTE_UNKNOWN, unless one of the next two
	 * members allows a retry.
	 */
	bool writes;
	/* Executing the write twice has the same effect as once, so it may be retried. */
	bool idempotent;
	/* Send an idempotency key, so that the write is executed once however often it is sent. */
	bool has_idempotency_key;
	/* This member, answer_ns, on_body_piece and ctx are as in struct httpc_request. */
	bool safe_at_any_cluster;
	/* Deadline of this request, or 0 to use the deadline in struct remote. */
	int64_t deadline_ns;
	int64_t answer_ns;
	int64_t poll_ms; /* Longest wait of a blocking query, or 0 for the default. */
	int (*on_body_piece)(void *ctx, struct span data);
	void *ctx;
};

/* Puts the credentials into r, and into the configuration for its connection. */
void remote_set_credentials(struct remote *r, struct httpc_config *cfg,
                            const struct credentials *c);

/*
 * A path in a daemon's URL means that the daemon is served by a reverse proxy.  Its requests then
 * begin with that path, and the default port is that of the scheme.  The path is returned without
 * final slashes, and is empty if the URL has no path.
 */
struct span remote_base_path(const struct url *url);
uint16_t remote_default_port(const struct url *url, uint16_t daemon_port);
/* Sets a request target to the encoded base path, followed by `route`. */
void remote_set_target(struct buf *target, const struct url *url, const char *route);

/*
 * Sets the request's method, and starts its target with `path` followed by `rest`, which is
 * percent-encoded here and may be empty.
 */
void remote_request_begin(struct remote_request *q, const char *method, const char *path,
                          struct span rest);
/* Appends the query parameter NAME=VALUE to the target, or only NAME if `value` is NULL. */
void remote_request_param(struct remote_request *q, const char *name, const char *value);
void remote_request_param_u64(struct remote_request *q, const char *name, uint64_t value);
void remote_request_done(struct remote_request *q);

/*
 * Sends the request, with retries.  Returns 0 and sets *ret to the reply, which is borrowed until
 * the next request, or returns -1 on error.
 */
int remote_call(struct remote *r, const struct remote_request *q, const struct http_in **ret,
                struct err *e);

/*
 * Returns the text of a reply for use in messages: at most the first 200 bytes of its body, without
 * trailing line breaks.
 */
struct span remote_reply_text(const struct http_in *reply);
/* Sets e to `code`, with the host and the reply's text and status as the message.  Returns -1. */
int remote_set_reply_error(const struct remote *r, const struct http_in *reply, int code,
                           struct err *e);

/* Returns the code for a refused token.  *since_ns is 0 at the first of a series of refusals. */
int remote_refusal_code(int64_t *since_ns);

/* Returns 64 random bits, for backoff jitter, idempotency keys and the choice of the first host. */
uint64_t remote_random(void);

#endif
