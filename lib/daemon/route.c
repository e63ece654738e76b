#include "daemon/route.h"

#include <stdio.h>
#include <string.h>

#include "daemon/api.h"

/*
 * Returns true if the path matches a group's prefix, and stores the rest of the path, without the
 * separating '/', in *ret_rest.
 */
static bool match_group_prefix(const char *prefix, struct span path, struct span *ret_rest)
{
	*ret_rest = path;
	if (!span_take_prefix(ret_rest, prefix))
		return false;
	if (span_has_suffix(span_str(prefix), span_str("/")))
		return ret_rest->len == 0;
	return ret_rest->len == 0 || span_take_prefix(ret_rest, "/");
}

static bool route_path_matches(const char *path, struct span rest, struct span *ret_rest)
{
	size_t n = strlen(path);
	bool may_end = n > 0 && path[n - 1] == '?';

	n -= may_end;
	if (may_end && n > 0 && rest.len == n - 1 && memcmp(rest.p, path, n - 1) == 0) {
		*ret_rest = (struct span){"", 0};
		return true;
	}
	if (rest.len < n || memcmp(rest.p, path, n) != 0)
		return false;
	*ret_rest = (struct span){rest.p + n, rest.len - n};
	if (may_end)
		return true;
	return n > 0 && path[n - 1] == '/' ? ret_rest->len > 0 : ret_rest->len == 0;
}

enum grant_right route_grant_right(enum route_right needed)
{
	static const enum grant_right rights[] = {
	    [ROUTE_CLOSED] = GRANT_ADMIN,   [ROUTE_OPEN] = GRANT_NOTHING,
	    [ROUTE_METRICS] = GRANT_READ,   [ROUTE_STATUS] = GRANT_READ,
	    [ROUTE_READ_KEYS] = GRANT_READ, [ROUTE_WRITE_KEYS] = GRANT_WRITE,
	    [ROUTE_PING] = GRANT_PING,      [ROUTE_ADD] = GRANT_ADD,
	    [ROUTE_READ] = GRANT_READ,      [ROUTE_WRITE] = GRANT_WRITE,
	    [ROUTE_ADMIN] = GRANT_ADMIN,    [ROUTE_NODE] = GRANT_NOTHING,
	};

	return rights[needed];
}

bool route_allows(enum route_right needed, const struct grant *g)
{
	const bool admits_limited = needed >= ROUTE_OPEN && needed <= ROUTE_WRITE_KEYS;

	return grant_has_right(g, route_grant_right(needed)) &&
	       (g->prefixes.len == 0 || admits_limited);
}

static enum route_right right_of_clients(const struct route *r)
{
	return r->right == ROUTE_NODE ? ROUTE_OPEN : r->right;
}

/* Returns the first route at or after r that matches the path, or NULL if there is none. */
static const struct route *next_matching_route(const struct route *r, struct span path,
                                               struct span *ret_rest)
{
	for (; r->path != NULL; r++)
		if (r->right != ROUTE_CLOSED && route_path_matches(r->path, path, ret_rest))
			return r;
	return NULL;
}

/*
 * Fills in *ret for a request that no route matches, listing the methods that its path does
 * support.  The request still needs an access right, so that an unauthorized client cannot discover
 * which paths exist.
 */
static void describe_missing_route(struct span method, struct span path, struct route_found *ret)
{
	const struct route *r = ret->group->routes;
	struct span ignored;

	ret->needed = api_is_safe_method(method) ? ROUTE_STATUS : ROUTE_WRITE_KEYS;
	for (; (r = next_matching_route(r, path, &ignored)) != NULL; r++) {
		size_t len = strlen(ret->methods);

		snprintf(ret->methods + len, sizeof(ret->methods) - len, "%s%s", len > 0 ? "," : "",
		         r->methods);
		if (right_of_clients(r) == ROUTE_OPEN)
			ret->needed = ROUTE_OPEN;
	}
}

void route_find(const struct route_group *groups, struct span method, struct span path,
                struct route_found *ret)
{
	const struct route *r;
	struct span below;

	ret->group = NULL;
	ret->route = NULL;
	ret->rest = (struct span){"", 0};
	ret->methods[0] = '\0';
	ret->needed = ROUTE_OPEN;
	while (groups->path != NULL && !match_group_prefix(groups->path, path, &below))
		groups++;
	if (groups->path == NULL)
		return;
	ret->group = groups;
	r = groups->routes;
	for (; (r = next_matching_route(r, below, &ret->rest)) != NULL; r++)
		if (api_method_allowed(method, r->methods)) {
			ret->route = r;
			ret->needed = right_of_clients(r);
			return;
		}
	describe_missing_route(method, below, ret);
}

/* ---- Printing the route table */

static void put_route_path(struct buf *to, const struct route_group *g, const struct route *r)
{
	size_t n = strlen(r->path);
	bool may_end = n > 0 && r->path[n - 1] == '?';

	buf_add_str(to, g->path);
	if (r->path[0] != '\0' || g->path[0] == '\0')
		buf_add_char(to, '/');
	buf_add(to, r->path, n - may_end);
	if (may_end || (n > 0 && r->path[n - 1] == '/'))
		buf_add_char(to, '*');
}

static const char *route_right_name(enum route_right right)
{
	if (right == ROUTE_CLOSED)
		return "closed";
	if (right == ROUTE_OPEN)
		return "open";
	return right == ROUTE_NODE ? "node" : grant_right_name(route_grant_right(right));
}

void route_put_table(struct buf *to, const struct route_group *groups)
{
	for (; groups->path != NULL; groups++)
		for (const struct route *r = groups->routes; r->path != NULL; r++)
			for (struct span methods = span_str(r->methods); methods.len > 0;) {
				const struct span method = span_cut(&methods, ',');

				buf_printf(to, "%.*s ", (int)method.len, method.p);
				put_route_path(to, groups, r);
				buf_printf(to, " %s\n", route_right_name(r->right));
			}
}
