/*
 * route: describes the requests that a daemon serves, and the access right that each of them needs.
 *
 *	static const struct route session[] = {
 *	    {"create", "PUT", ROUTE_WRITE, create},
 *	    {"info/", "GET", ROUTE_READ, info},
 *	    {NULL, NULL, ROUTE_CLOSED, NULL},
 *	};
 *	const struct route_group routes[] = {{"/v1/session", session, 0}, {NULL, NULL, 0}};
 *
 * A request goes to the first group that matches its path, and then to the first matching route in
 * that group.  Several routes may have the same path with different methods.  tests/cross/routes
 * has the tables that the daemons print with --routes.
 */
#ifndef SHOAL_DAEMON_ROUTE_H
#define SHOAL_DAEMON_ROUTE_H

#include "base/buf.h"
#include "base/span.h"
#include "daemon/grant.h"
#include "net/server/http_server.h"

struct api_request; /* Defined in dispatch.h. */
typedef void api_route_fn(const struct api_request *r);

enum route_right {
	/*
	 * The route is not served.  This is 0, so that a route whose right was forgotten is closed.
	 */
	ROUTE_CLOSED,
	ROUTE_OPEN, /* Every client may use the route. */
	/* As ROUTE_STATUS, but open to all local users of a daemon that has no token file. */
	ROUTE_METRICS,
	ROUTE_STATUS, /* The reply shows no key, so the right to read any prefix is enough. */
	/* A limited grant is admitted, and the route itself must check each key that it touches. */
	ROUTE_READ_KEYS,
	ROUTE_WRITE_KEYS,
	/* These routes need the right of the same name, without prefixes. */
	ROUTE_PING,
	ROUTE_ADD,
	ROUTE_READ,
	ROUTE_WRITE,
	ROUTE_ADMIN,
	/* The route is for other nodes of the cluster, and authenticates them itself. */
	ROUTE_NODE,
};

struct route {
	/*
	 * The path after the group's path.  "info" matches exactly, "info/" requires more text
	 * after the slash, "info/?"  allows more text, and "?"  matches everything.
	 */
	const char *path;
	const char *methods; /* The methods as a list such as "GET,PUT".  GET includes HEAD. */
	enum route_right right;
	api_route_fn *serve;
};

struct route_group {
	/*
	 * A path prefix such as "/v1/session", or "" for all paths.  A path that ends in '/' must
	 * match exactly.
	 */
	const char *path;
	const struct route *routes;
	unsigned flags; /* Flags whose meaning the daemon defines. */
};

struct route_found {
	const struct route_group *group; /* The matching group, or NULL if there is none. */
	/* The matching route, or NULL if no route has this path and method. */
	const struct route *route;
	struct span rest; /* The part of the request's path after the route's path. */
	/*
	 * If `route` is NULL: the methods that this path does support, or "" if the path is
	 * unknown.
	 */
	char methods[64];
	enum route_right needed; /* The route's right, or ROUTE_OPEN for ROUTE_NODE. */
};

/* Finds the group and route for a request's method and path, and the access right that it needs. */
void route_find(const struct route_group *groups, struct span method, struct span path,
                struct route_found *ret);

/* Returns the right that a grant needs for a route, apart from the route's keys. */
enum grant_right route_grant_right(enum route_right needed);
/* Returns true if the grant admits a request to a route with this right. */
bool route_allows(enum route_right needed, const struct grant *g);

/* Appends one line for each route and method, such as "PUT /v1/session/create write". */
void route_put_table(struct buf *to, const struct route_group *groups);

#endif
