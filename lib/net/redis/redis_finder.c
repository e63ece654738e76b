/*
 * redis_finder: asks Sentinels for the primary, or Cluster nodes for the owners of all slots.
 *
 * The seeds are asked in order.  A seed that is slow keeps its chance to reply while the next seed
 * is asked, so that neither a dead host nor a distant server makes the search fail.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/count.h"
#include "base/text.h"
#include "net/redis/redis_router.h"
#include "net/redis/redis_text.h"
#include "os/clock.h"
#include "os/wait.h"

#define NEXT_SEED_MS 100

static bool uses_sentinels(const struct redis_router *r)
{
	return r->owner->all.url->topology == URL_SENTINEL;
}

/* ---- Seeds. */

static void add_seed(struct redis_seeds *s, const struct redis_address *address)
{
	for (size_t i = 0; i < s->count; i++)
		if (redis_address_is(&s->at[i], address))
			return;
	if (s->count < URL_HOSTS_MAX)
		s->at[s->count++] = *address;
}

static void add_url_seeds(struct redis_seeds *s, const struct url *url)
{
	for (const struct url_host *h = url->host; h < url->host + url->hosts; h++) {
		struct redis_address address = {.port = h->port != 0 ? h->port
		                                                     : redis_default_port(url)};

		memcpy(address.host, h->name, strlen(h->name) + 1);
		add_seed(s, &address);
	}
}

/* Puts the seed that has replied first, and forgets the nodes that earlier replies have named. */
static void restart_seeds(struct redis_router *r, const struct redis_address *first)
{
	const struct url *url = r->owner->all.url;
	struct redis_seeds old = *r->seeds;

	r->seeds->count = 0;
	add_seed(r->seeds, first);
	/* Sentinels keep their order, so that rotating the list reaches each of them. */
	for (size_t i = 0; uses_sentinels(r) && i < old.count; i++)
		add_seed(r->seeds, &old.at[i]);
	add_url_seeds(r->seeds, url);
}

void redis_finder_rotate_seeds(struct redis_router *r)
{
	struct redis_seeds *s = r->seeds;
	const struct redis_address first = s->at[0];

	memmove(&s->at[0], &s->at[1], (s->count - 1) * sizeof(first));
	s->at[s->count - 1] = first;
}

/* ---- Replies. */

static struct span reply_text(const redisReply *reply)
{
	return reply->type == REDIS_REPLY_STRING ? (struct span){reply->str, (size_t)reply->len}
	                                         : span_str("");
}

static int fail_invalid_reply(struct err *e)
{
	return err_set(e, EBADMSG, "its reply does not name a valid primary");
}

static int read_sentinel_reply(struct redis_router *r, const redisReply *reply,
                               const struct redis_address *sender, struct err *e)
{
	const struct span name = r->owner->settings.primary_name;
	struct redis_address primary;
	struct span digits;
	uint64_t port;

	if (reply->type == REDIS_REPLY_NIL) {
		r->finder.unknown++;
		return err_set(e, EAGAIN, "it does not know a primary named '%.*s'", (int)name.len,
		               name.p);
	}
	if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2)
		return fail_invalid_reply(e);
	digits = reply_text(reply->element[1]);
	if (text_get_u64(digits.p, digits.len, 1, UINT16_MAX, &port, e) < 0 ||
	    !redis_address_set(&primary, reply_text(reply->element[0]), (long long)port, sender))
		return fail_invalid_reply(e);
	restart_seeds(r, sender);
	redis_slot_map_done(&r->map);
	return redis_slot_map_assign(&r->map, 0, REDIS_SLOTS - 1, &primary, e);
}

/* Reads [HOST, PORT, ...]. */
static bool read_cluster_node(const redisReply *node, const struct redis_address *sender,
                              struct redis_address *ret)
{
	return node->type == REDIS_REPLY_ARRAY && node->elements >= 2 &&
	       node->element[1]->type == REDIS_REPLY_INTEGER &&
	       redis_address_set(ret, reply_text(node->element[0]), node->element[1]->integer,
	                         sender);
}

/* Returns true for [FIRST, LAST, PRIMARY, REPLICA...]. */
static bool is_slot_range(const redisReply *range)
{
	return range->type == REDIS_REPLY_ARRAY && range->elements >= 3 &&
	       range->element[0]->type == REDIS_REPLY_INTEGER &&
	       range->element[1]->type == REDIS_REPLY_INTEGER;
}

/* The nodes become seeds, so that the search still works after the URL's hosts have failed. */
static void learn_cluster_seeds(struct redis_router *r, const redisReply *reply,
                                const struct redis_address *sender)
{
	struct redis_address node;

	restart_seeds(r, sender);
	for (size_t i = 0; i < reply->elements; i++)
		for (size_t k = 2; k < reply->element[i]->elements; k++)
			if (read_cluster_node(reply->element[i]->element[k], sender, &node))
				add_seed(r->seeds, &node);
}

static int read_cluster_reply(struct redis_router *r, const redisReply *reply,
                              const struct redis_address *sender, struct err *e)
{
	if (reply->type != REDIS_REPLY_ARRAY || reply->elements > REDIS_SLOTS)
		return fail_invalid_reply(e);
	if (reply->elements == 0)
		return err_set(e, EAGAIN, "no slot is assigned to any node");
	redis_slot_map_done(&r->map);
	for (size_t i = 0; i < reply->elements; i++) {
		const redisReply *range = reply->element[i];
		struct redis_address node;

		if (!is_slot_range(range) || !read_cluster_node(range->element[2], sender, &node))
			return fail_invalid_reply(e);
		if (redis_slot_map_assign(&r->map, range->element[0]->integer,
		                          range->element[1]->integer, &node, e) < 0)
			return -1;
	}
	learn_cluster_seeds(r, reply, sender);
	return 0;
}

static int read_seed_error(const struct redis_router *r, const char *error, struct err *e)
{
	if (redis_classify_error(error) == REDIS_ERROR_COMMAND && uses_sentinels(r))
		return err_set(e, EOPNOTSUPP,
		               "it is not a Sentinel; check the port, which is usually %d",
		               REDIS_SENTINEL_PORT);
	if (redis_classify_error(error) == REDIS_ERROR_COMMAND ||
	    strstr(error, "cluster support disabled") != NULL)
		return err_set(e, EOPNOTSUPP,
		               "it is not a node of a Redis Cluster; remove +cluster from the URL");
	return redis_set_error(error, e);
}

/* Returns 0 if the reply on this link has given us the map. */
static int read_seed_link(struct redis_router *r, size_t i, struct err *e)
{
	const struct redis_pool *p = r->finder.pool;
	const redisReply *reply = redis_links_reply(&p->links, i, 0);

	if (reply == NULL) {
		*e = p->links.all.servers[i].cause;
		return -1;
	}
	if (reply->type == REDIS_REPLY_ERROR)
		return read_seed_error(r, reply->str, e);
	return uses_sentinels(r) ? read_sentinel_reply(r, reply, &p->address[i], e)
	                         : read_cluster_reply(r, reply, &p->address[i], e);
}

/* ---- Errors. */

void redis_router_show(struct redis_router *r, const struct redis_address *address)
{
	snprintf(r->shown_name, sizeof(r->shown_name),
	         strchr(address->host, ':') != NULL ? "[%s]:%u" : "%s:%u", address->host,
	         (unsigned)address->port);
}

/*
 * Of several errors, a wrong setting is reported first.  An unknown host name comes last, because
 * callers do not retry after it.
 */
static int error_rank(int code)
{
	if (code == EPERM || code == EOPNOTSUPP)
		return 3;
	return code == 0 ? 0 : code == ENXIO ? 1 : 2;
}

static void record_seed_error(struct redis_router *r, size_t i, const struct err *e)
{
	struct redis_finder *f = &r->finder;

	if (error_rank(e->code) <= error_rank(f->why.code))
		return;
	f->why = *e;
	redis_router_show(r, &f->pool->address[i]);
}

/* A default user that is restricted, instead of disabled, gets NOPERM and not NOAUTH. */
static bool asks_for_login(const struct err *e)
{
	const enum redis_error kind = redis_classify_error(e->msg);

	return kind == REDIS_ERROR_PASSWORD || kind == REDIS_ERROR_RIGHTS;
}

static const char *no_seed_text(const struct redis_router *r)
{
	return uses_sentinels(r) ? "no Sentinel" : "no node of the Cluster";
}

static void summarize_seed_errors(struct redis_router *r)
{
	const struct span name = r->owner->settings.primary_name;
	struct err *why = &r->finder.why;

	if (r->finder.unknown == r->seeds->count)
		err_set(
		    why, EOPNOTSUPP,
		    "no Sentinel knows a primary named '%.*s'; SENTINEL MASTERS lists the names",
		    (int)name.len, name.p);
	else if (uses_sentinels(r) && asks_for_login(why))
		err_wrap(why,
		         "log in to the Sentinel (see ?sentinel-password-file in shoal-redis(7))");
	else if (why->code != EPERM && why->code != EOPNOTSUPP)
		err_wrap(why, "%s is available", no_seed_text(r));
}

void redis_finder_time_out(const struct redis_router *r, struct err *e)
{
	const struct redis_finder *f = &r->finder;

	if (f->why.code == EPERM || f->why.code == EOPNOTSUPP)
		*e = f->why;
	else
		err_set(e, ETIMEDOUT, "%s has replied in time%s", no_seed_text(r),
		        links_timeout_detail(&f->pool->links.all, f->link[0]));
}

/* ---- The search. */

int redis_finder_open(struct redis_router *r, struct err *e)
{
	const struct redis_settings *s = &r->owner->settings;
	const struct url login = {.scheme = URL_REDIS,
	                          .topology = URL_SENTINEL,
	                          .user = s->sentinel_user,
	                          .param = {{"password-file", s->sentinel_password_file}},
	                          .params = 1};

	if (r->seeds->count == 0)
		add_url_seeds(r->seeds, r->owner->all.url);
	redis_pool_init(&r->seed_links, r->owner);
	r->finder.pool = &r->seed_links;
	r->seed_links.has_login = s->sentinel_password_file != NULL;
	return r->seed_links.has_login
	           ? redis_add_login(&r->seed_links.links, &login, span_str(""), e)
	           : 0;
}

void redis_finder_begin(struct redis_router *r, struct redis_pool *pool)
{
	struct err ignored; /* Without its login, the search fails and reports that. */

	r->finder = (struct redis_finder){.pool = pool};
	if (!uses_sentinels(r) && !pool->has_login) {
		pool->has_login = true;
		(void)redis_add_login(&pool->links, r->owner->all.url, span_str(""), &ignored);
	}
	redis_links_clear(&pool->links);
}

static void ask_next_seed(struct redis_router *r)
{
	struct redis_finder *f = &r->finder;
	const struct span sentinel[] = {span_str("SENTINEL"), span_str("get-master-addr-by-name"),
	                                r->owner->settings.primary_name};
	const struct span cluster[] = {span_str("CLUSTER"), span_str("SLOTS")};
	/* The pool has a link for each seed. */
	const size_t i = (size_t)redis_pool_link(f->pool, &r->seeds->at[f->asked]);

	f->link[f->asked++] = i;
	if (uses_sentinels(r))
		redis_links_add(&f->pool->links, i, sentinel, COUNT(sentinel));
	else
		redis_links_add(&f->pool->links, i, cluster, COUNT(cluster));
	redis_links_send(&f->pool->links, i);
	f->next_ns = f->asked < r->seeds->count ? wait_deadline_ms(NEXT_SEED_MS) : WAIT_FOREVER;
}

/*
 * Sentinels need a password only in some installations, and then usually that of the primary.  If
 * the error asks for a password, starts the search again with the URL's login, and returns true.
 */
static bool restart_with_login(struct redis_router *r, struct err *e)
{
	struct redis_links *l = &r->finder.pool->links;

	if (r->finder.pool->has_login || !asks_for_login(e))
		return false;
	r->finder.pool->has_login = true;
	if (redis_add_login(l, r->owner->all.url, span_str(""), e) < 0)
		return false;
	redis_finder_begin(r, r->finder.pool);
	for (size_t i = 0; i < l->all.count; i++)
		links_disconnect(&l->all, i);
	return true;
}

/* Returns true if one of the new replies has given us the map. */
static bool read_new_replies(struct redis_router *r)
{
	struct redis_finder *f = &r->finder;
	struct err e;

	for (size_t k = 0; k < f->asked; k++) {
		if (f->is_done[k] || f->pool->links.all.servers[f->link[k]].state == LINK_PENDING)
			continue;
		f->is_done[k] = true;
		if (read_seed_link(r, f->link[k], &e) == 0)
			return true;
		if (restart_with_login(r, &e))
			return false;
		record_seed_error(r, f->link[k], &e);
		if (f->asked < r->seeds->count)
			f->next_ns = 0;
	}
	return false;
}

enum finder_result redis_finder_advance(struct redis_router *r)
{
	struct redis_finder *f = &r->finder;

	while (!read_new_replies(r)) {
		if (clock_mono_ns() >= f->next_ns) {
			ask_next_seed(r);
		} else if (redis_pool_has_pending(f->pool)) {
			return FINDER_WAITING;
		} else {
			summarize_seed_errors(r);
			return FINDER_FAILED;
		}
	}
	redis_pool_abandon(f->pool);
	return FINDER_FOUND;
}
