/*
 * dispatch: checks the access rights of each request to a daemon, and passes the request to its
 * route.
 *
 * A daemon describes its API in a struct api_spec, and lists DISPATCH_ROUTES next to its own
 * routes:
 *
 *	static const struct route routes[] = {
 *	    {"v1/jobs", "GET", ROUTE_READ, list_jobs},
 *	    DISPATCH_ROUTES,
 *	    {NULL, NULL, ROUTE_CLOSED, NULL},
 *	};
 *	static const struct route_group groups[] = {{"", routes, 0}, {NULL, NULL, 0}};
 *	static const struct api_spec api = {
 *	    .name = "jobd", .routes = groups, .page = &page_html,
 *	    .greeting = "jobd: see /v1/jobs",
 *	};
 */
#ifndef SHOAL_DAEMON_DISPATCH_H
#define SHOAL_DAEMON_DISPATCH_H

#include "base/buf.h"
#include "base/span.h"
#include "daemon/api.h"
#include "daemon/page.h"
#include "daemon/route.h"
#include "daemon/serve.h"
#include "net/http/consul_query.h"
#include "net/server/http_server.h"

/* A parsed request.  Its byte spans are borrowed from the call. */
struct api_request {
	const struct api_spec *spec;
	void *api; /* The daemon's state for its routes.  Each daemon uses its own struct type. */
	struct serve *serve;
	struct http_call *call;
	struct span method;
	/*
	 * The part of the path after the route, still percent-encoded, such as KEY in /v1/kv/KEY.
	 */
	struct span rest;
	/*
	 * The query string.  Only its `text` is set, unless admit() parses the common parameters.
	 */
	struct consul_query query;
	struct span body;
};

struct api_spec {
	const char *name; /* Name of the daemon, which is also the prefix of its metrics. */
	const struct route_group *routes;
	/* The text that programs get for GET /.  Browsers get the status page instead. */
	const char *greeting;
	const struct span *page; /* That page, which is usually &page_html. */
	const char *not_found; /* The body of a reply with status 404, or NULL for an empty body. */
	/* The checks of /readyz.  NULL means only dispatch_check_process(). */
	const struct api_check *checks;
	/* Appends the daemon's metrics.  NULL means only dispatch_put_traffic(). */
	void (*put_metrics)(struct buf *to, const struct api_request *r);
	/*
	 * Size limits for requests.  body_max_of() receives the `api` of struct dispatch as its
	 * argument.  A route that needs no access right accepts a body of at most 4 KiB.
	 */
	struct http_limits limits;
	uint32_t uploads_max;  /* As in struct http_server_config. */
	const char *too_large; /* Likewise. */

	/*
	 * Decides from the request's headers alone whether to serve it.  Returns false after
	 * sending an error reply.  If NULL, dispatch_admit() is called with dispatch_grant().
	 */
	bool (*admit)(struct api_request *r, const struct route_found *to);
	/* Returns the client's rights.  If NULL, access_grant() is called with the bearer token. */
	struct grant (*grant)(void *api, struct http_call *c);
	/* Tries the daemon's own tokens, as described at channel_accept_tokens().  May be NULL. */
	void (*find_token_key)(void *api, struct channel *s);
	/* Says how other users get a token.  NULL refers them to --token-file. */
	const char *token_advice;
	/*
	 * Decides whether a complete and admitted request can be served now.  Returns false after
	 * sending an error reply.  If NULL, all such requests are served.
	 */
	bool (*is_ready)(const struct api_request *r, const struct route_found *to);
	/*
	 * Called if the client disconnects before it has its reply.  If NULL, the call's struct
	 * pending_call is cancelled.
	 */
	void (*gone)(void *api, struct http_call *c);
};

/*
 * The first member of the state of a route that replies later.  The route attaches it to the call
 * with http_call_set_user().
 */
struct pending_call {
	struct http_call *call;
	/*
	 * Called if the client has disconnected, to free the state.  The call is no longer valid.
	 */
	void (*cancel)(struct pending_call *p);
};

/* The API of one running daemon. */
struct dispatch {
	const struct api_spec *spec;
	void *api; /* The daemon's state, which routes receive as `api` in struct api_request. */
	struct serve *serve;
};

/*
 * Listens as serve_listen() does, and serves the routes of d->spec.  d must stay valid as long as
 * the server runs.
 */
int dispatch_listen(struct dispatch *d, struct err *e);

/* Returns the current rights of the request's client. */
struct grant dispatch_grant(const struct api_request *r);
/*
 * Returns true if the grant admits the request to a route with the right `needed`.  Otherwise
 * replies with status 403 and returns false.
 */
bool dispatch_admit(const struct api_request *r, const struct grant *g, enum route_right needed);
/* Replies with status 403, because g lacks the right `needed` for the key, or for all keys. */
void dispatch_refuse(const struct api_request *r, const struct grant *g, enum grant_right needed,
                     struct span key);
/* Passes an admitted request to its route.  For an is_ready() that has postponed the request. */
void dispatch_serve(const struct api_request *r, const struct route_found *to);

/*
 * Appends the decoded value of the query parameter `name`, or the decoded rest of the path if
 * `name` is NULL.  Returns 1 if there is a value, 0 if there is none, or -1 after sending an error
 * reply.
 */
int dispatch_get_param(const struct api_request *r, const char *name, struct buf *to);

/* ---- Routes that every daemon has */

api_route_fn dispatch_metrics; /* Serves /metrics. */
/* Serves /healthz, which shows that the process is alive.  ?verbose lists each check. */
api_route_fn dispatch_healthz;
/* Serves /readyz, which succeeds if all of the daemon's checks pass. */
api_route_fn dispatch_readyz;
api_route_fn dispatch_page; /* Serves /, the status page. */

/* clang-format off */
#define DISPATCH_ROUTES \
	{"metrics", "GET", ROUTE_METRICS, dispatch_metrics}, \
	{"healthz", "GET", ROUTE_OPEN, dispatch_healthz}, \
	{"readyz", "GET", ROUTE_OPEN, dispatch_readyz}, \
	{"", "GET", ROUTE_OPEN, dispatch_page}
/* clang-format on */

/* A check for /readyz that fails while the process is shutting down. */
void dispatch_check_process(const struct api_request *r, struct buf *why);

/* Appends NAME_build_info, and metrics about connections and requests such as NAME_connections. */
void dispatch_put_traffic(struct buf *to, const struct api_request *r);

#endif
