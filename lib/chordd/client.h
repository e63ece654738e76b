/*
 * client: writes and reads values of any size through the HTTP API of a ring.
 *
 * Both directions hold a few pieces in memory, and continue on another host of the URL if a node
 * fails.  Errors have the codes of net/client/remote.h, those below, or that of a callback.
 */
#ifndef SHOAL_CHORDD_CLIENT_H
#define SHOAL_CHORDD_CLIENT_H

#include <sys/types.h>

#include "chordd/large.h"
#include "net/client/remote.h"

#define CHORD_CLIENT_PORT       8510
#define CHORD_CLIENT_INCOMPLETE 1520 /* The value lacks a piece. */

/* Classifies the replies of chordd.  The statuses 404, 409 and 410 go to the caller. */
extern const struct remote_kind chord_client_kind;

struct chord_client {
	struct remote *remote;      /* An open client, which is used for single requests. */
	struct httpc_config config; /* For the further connections of a put. */
	int64_t patience_ns;        /* A transfer fails if it makes no progress for this long. */
};

struct chord_put {
	struct span name;
	const char *ttl;             /* A duration from the start of the put, or NULL. */
	struct chord_version upload; /* Set by chord_client_begin(), or none. */
	uint64_t expires_ms;         /* Without `ttl`: the time of expiry, or 0 for never. */
	const char *copies;          /* The parameter w, or NULL. */
	struct http_field condition; /* If-Match or If-None-Match, or an empty name. */
	bool is_cached;              /* The ring may drop the value, and exports omit it. */
	/*
	 * Reads up to n bytes.  Returns their number, 0 at the end, or -1 to cancel the put.  It
	 * runs on the caller's thread, which is the only thread that receives signals.
	 */
	ssize_t (*read)(void *ctx, char *to, size_t n, struct err *e);
	void *ctx;
};

/*
 * Fixes the version and the expiry of a put, and writes nothing.  Returns like chord_client_put(),
 * which calls this function unless it has already succeeded.
 */
int chord_client_begin(const struct chord_client *c, struct chord_put *p, struct err *e);
/*
 * Stores a value as a head and pieces.  Returns 1, or 0 with the reason in *e if the condition
 * failed or a later write has won.  A put that fails before it sends its head deletes its pieces.
 */
int chord_client_put(const struct chord_client *c, const struct chord_put *p, struct err *e);

/*
 * Looks up a name.  Returns 1 and sets *ret to the reply, which is borrowed until the next request,
 * or returns 0 if the name does not exist.  For a small value, the reply has the value and
 * ret_head->upload is none.  For a large value, pass *ret_head to chord_client_read().
 */
int chord_client_find(const struct chord_client *c, struct span name, const struct http_in **ret,
                      struct chord_head *ret_head, struct err *e);

/* Receives the next bytes of a value.  Returns 0, or -1 to cancel the read. */
typedef int chord_sink_fn(void *ctx, struct span data, struct err *e);
/* Passes the bytes of a large value to sink(), in order. */
int chord_client_read(const struct chord_client *c, struct span name, const struct chord_head *head,
                      chord_sink_fn *sink, void *ctx, struct err *e);

#endif
