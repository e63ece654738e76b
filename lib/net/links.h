/*
 * links: sends a request to several servers in parallel, over persistent connections.
 *
 *	links_begin()
 *	links_request_buf() and links_send_request() for some of the servers
 *	links_poll() until enough servers have replied
 *	links_end()
 *
 * The caller need not wait for a slow server, because replies that arrive after links_end() are
 * discarded.  If a reused connection turns out to be closed, the request is sent once more on a new
 * connection, so a server may receive it twice.
 *
 * A new connection starts with a "greeting": setup commands such as a login.  Each step of the
 * greeting must be accepted before anything else is sent.  Otherwise a request could run as the
 * wrong user or in the wrong database.  An empty greeting costs no round trip.
 *
 * With TLS, the handshake comes before the greeting (links_wire.h).
 *
 * Only this module resolves names and uses sockets, which are all close-on-exec.  A protocol is
 * described by a struct links_kind; see redis_links.h and memcache_links.h.
 */
#ifndef SHOAL_NET_LINKS_H
#define SHOAL_NET_LINKS_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/url/url.h"
#include "net/dial.h"
#include "net/secure/tls_client.h"

/* Maximum number of bytes that a server may send before its replies are complete. */
#define LINKS_BYTES_MAX      (72u << 20)
#define LINKS_GREETING_STEPS 3

enum link_state { LINK_IDLE, LINK_PENDING, LINK_REPLIED, LINK_FAILED };

struct links_server {
	const struct url_host *host;
	enum link_state state;
	/*
	 * Set in state LINK_FAILED.  `cause` is the original system or protocol error.  `why` adds
	 * the host name, and its code is EPERM, EOPNOTSUPP (the wrong kind of server) or
	 * REMOTE_UNREACHABLE.
	 */
	struct err why, cause;
	unsigned replies; /* Number of replies received so far for the current request. */
	struct buf in;    /* Received bytes, for the protocol to parse. */
	size_t in_used;   /* Number of bytes of `in` that the protocol has parsed. */

	/* The remaining members are private to links.c, links_wire.c and redis_router.c. */
	int fd; /* The socket, or -1 if not connected. */
	struct dial dial;
	struct tls_stream *tls; /* The TLS state of the connection, or NULL. */
	struct buf encrypted;   /* With TLS, bytes that the socket has not accepted yet. */
	bool has_replied;       /* The server has sent a valid reply on this connection. */
	struct buf request;
	size_t sent; /* Number of bytes sent, counting the greeting followed by the request. */
	/* Number of outstanding replies to the greeting.  They arrive before all other replies. */
	unsigned greeting_replies_due;
	/* Number of outstanding replies to earlier requests, which will be discarded. */
	unsigned stale;
	/* When the first request since the server's last input began, or 0. */
	int64_t silent_since_ns;
	unsigned wanted; /* Number of replies that the current request expects. */
	/* The connection is reused from an earlier request, and has not replied since. */
	bool is_reused;
	bool is_receiving; /* links_receive() is running for this server. */
	bool has_received;
	int64_t bytes_transferred; /* Total number of bytes sent and received, over all requests. */
};

struct links;

enum links_reply { LINKS_GREETING, LINKS_STALE, LINKS_WANTED };

struct links_kind {
	uint16_t port;
	/* Advice for a TCP connection without TLS that fails before its first reply, or NULL. */
	const char *tls_advice;
	/*
	 * Parses the next reply from the `in` buffer of server i.  Returns 1 if a reply was parsed,
	 * 0 if more input is needed, or -1 if the input is invalid or the greeting was refused.
	 * Replies of kind LINKS_WANTED are kept until free_replies() is called.
	 */
	int (*read)(struct links *l, size_t i, enum links_reply what, struct err *e);
	void (*free_replies)(struct links *l, size_t i);
	/* Called when the connection has ended.  Discards any partly received reply. */
	void (*reset)(struct links *l, size_t i);
	/*
	 * Set for a link without a socket of its own, which passes its requests on through other
	 * links.  This function does the work of links_poll().
	 */
	bool (*poll)(struct links *l, int64_t deadline_ns);
};

struct links {
	const struct links_kind *kind;
	const struct url *url;
	size_t count;
	bool is_single; /* Avoid sending a request to the same server twice. */
	/*
	 * If a reused connection is closed, fail instead of reconnecting, because the caller
	 * retries.
	 */
	bool never_reconnects;
	struct tls *tls; /* A borrowed context from tls_client_open(), or NULL for no TLS. */
	/* If set, certificates must have this name instead of the name of their host. */
	const char *tls_name;
	/* If set, the certificate at a numeric address may name any host of this URL. */
	const struct url *tls_aliases;
	/* Setup commands, such as a login, that are sent first on each connection. */
	struct buf greeting;
	size_t step_end[LINKS_GREETING_STEPS]; /* End offset of each step within `greeting`. */
	unsigned steps;
	struct links_server servers[URL_HOSTS_MAX];
};

/*
 * Initializes a link to each host of the URL, which is borrowed, without connecting yet.  If the
 * URL has a single host, its ?socket= parameter can name a Unix socket to use instead.
 */
void links_open(struct links *l, const struct links_kind *kind, const struct url *url);
void links_close(struct links *l);

/* Ends one step of the greeting at the current end of l->greeting.  Each step expects one reply. */
void links_end_greeting_step(struct links *l);

/* Closes the connection to server i.  The next request opens a new connection. */
void links_disconnect(struct links *l, size_t i);

/* Between requests, returns true if the connection to server i is still open. */
bool links_is_connected(struct links *l, size_t i);

/* Puts the link to server i in LINK_FAILED with this cause, and closes its connection. */
void links_fail(struct links *l, size_t i, const struct err *cause);

/* Returns true if server i may have received a part of the current request. */
bool links_has_sent_request(const struct links *l, size_t i);

/* Returns the text to put after "no reply in time", if the link to server i is not yet open. */
const char *links_timeout_detail(const struct links *l, size_t i);

/* Ends the previous request, if any, and starts a new, empty request. */
void links_begin(struct links *l);

/*
 * Returns the buffer into which the caller writes the encoded request for server i, before it calls
 * links_send_request().
 */
struct buf *links_request_buf(struct links *l, size_t i);

/*
 * Sends the current request to server i, and expects `replies` replies.  Does nothing if that
 * server was already sent the request.
 */
void links_send_request(struct links *l, size_t i, unsigned replies);

/*
 * Waits until any server with a pending request is ready, and handles its input and output.
 * Returns false if the deadline has passed or no request is pending.
 */
bool links_poll(struct links *l, int64_t deadline_ns);

/*
 * Waits for the lookups of names, and the greetings of connected servers.  A caller that does not
 * need all replies, but wants every server to get the request, calls this before links_end().
 */
void links_finish_greetings(struct links *l, int64_t deadline_ns);

/*
 * Waits for the unsolicited messages that a server pushes, and discards them.  Returns 1 if any
 * arrived, 0 at the deadline, or -1 if the connection is lost.  It does not reconnect, because a
 * new connection would lack the subscriptions of the old one.
 */
int links_receive(struct links *l, size_t i, int64_t deadline_ns, struct err *e);

/*
 * Returns the number of bytes transferred to and from server i so far.  A server for which this
 * number grows is slow, but not down.
 */
int64_t links_bytes_transferred(const struct links *l, size_t i);

/* Ends the current request and frees its replies. */
void links_end(struct links *l);

#endif
