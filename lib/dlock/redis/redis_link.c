/*
 * redis_link: sends the requests of a lock to its Redis server, and maps their errors to dlock's
 * codes.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dlock/redis/redis_impl.h"
#include "net/redis/redis_text.h"
#include "os/clock.h"
#include "os/wait.h"

/*
 * Before a login, Redis rejects more than 10 arguments with a misleading error.  Only the second
 * key in a Cluster exceeds that, and a login is needed for finding the node.
 */
#define ARGS_MAX 11

struct lock_request {
	struct span args[ARGS_MAX];
	size_t count;
};

/* ---- Errors */

static int lock_code_of_failure(enum redis_error kind, int code)
{
	if (code == ENXIO)
		return LOCK_NO_SERVER;
	if (kind == REDIS_ERROR_CLUSTER || kind == REDIS_ERROR_COMMAND || code == EOPNOTSUPP)
		return LOCK_UNSUPPORTED;
	if (kind == REDIS_ERROR_PASSWORD || code == EPERM)
		return EPERM;
	return kind == REDIS_ERROR_TEMPORARY || code == EAGAIN ? LOCK_BUSY : LOCK_UNREACHABLE;
}

/*
 * Converts the error of a failed request into a dlock error, and returns -1.  Our advice comes
 * before the server's text, which can be so long that the message is truncated.
 */
static int redis_map_failure(const struct redis_lock *r, const struct redis_links *links,
                             struct err *e)
{
	const char *server = redis_links_address(links, 0);
	const struct err *cause = &links->all.servers[0].cause;
	const char *error = cause->msg;
	const enum redis_error kind = redis_classify_error(error);

	if (kind == REDIS_ERROR_RIGHTS)
		return err_set(e, EPERM,
		               "redis at '%s': the user '%s' needs the rights ~%sdlock:* "
		               "~%sdlock,forced &%sdlock:* +@all -@dangerous +info: %s",
		               server, r->url->user != NULL ? r->url->user : "default", r->prefix,
		               r->prefix, r->prefix, error);
	if (kind == REDIS_ERROR_DATA)
		return err_set(e, LOCK_DAMAGED, "redis at '%s': the key '%s' is not a lock: %s",
		               server, r->key, error);
	return err_set(e, lock_code_of_failure(kind, cause->code), "redis at '%s': %s", server,
	               error);
}

int redis_bad_reply(struct err *e)
{
	return err_set(e, LOCK_DAMAGED, "redis: unexpected reply to a lock script");
}

/* ---- Connections */

void redis_disconnect(struct redis_links **links)
{
	if (*links != NULL)
		redis_links_close(*links);
	free(*links);
	*links = NULL;
}

static int open_lock_connection(struct redis_lock *r, struct redis_links **links, struct err *e)
{
	*links = calloc(1, sizeof(**links));
	if (*links == NULL)
		return err_set(e, ENOMEM, "out of memory");
	(*links)->seeds = &r->seeds;
	if (redis_links_open(*links, r->url, e) < 0) {
		redis_disconnect(links);
		return -1;
	}
	(*links)->all.never_reconnects = true; /* redis_send_with_retry() does the reconnecting. */
	return 0;
}

bool redis_is_cluster(const struct redis_lock *r)
{
	return r->url->topology == URL_CLUSTER;
}

bool redis_is_subscriber_outdated(const struct redis_lock *r)
{
	return r->conn != NULL && r->subscriber != NULL &&
	       strcmp(redis_links_address(r->conn, 0), redis_links_address(r->subscriber, 0)) != 0;
}

/* ---- Commands */

/*
 * Sends a request, connecting first if necessary.  Returns the reply, or NULL after closing the
 * connection.  The next call then reads the password file and resolves the host name again, either
 * of which may have changed in a failover.
 */
static const redisReply *redis_send_lock_request(struct redis_lock *r, struct redis_links **links,
                                                 const struct lock_request *q, int64_t deadline_ns,
                                                 struct err *e)
{
	if (*links == NULL && open_lock_connection(r, links, e) < 0)
		return NULL;
	/*
	 * PUBLISH counts only the subscribers on its own node, so they must be on that of the lock.
	 */
	if (redis_is_cluster(r))
		(*links)->keyless_slot = redis_slot(span_str(r->key));
	redis_links_clear(*links);
	redis_links_add(*links, 0, q->args, q->count);
	if (redis_links_run(*links, deadline_ns, e) == 0)
		return redis_links_reply(*links, 0, 0);
	redis_map_failure(r, *links, e);
	r->must_resubscribe |= e->code == LOCK_UNREACHABLE;
	/* A slow lookup gets more time in the next call. */
	if (e->code != LOCK_UNREACHABLE || !redis_links_is_resolving(*links))
		redis_disconnect(links);
	return NULL;
}

/*
 * Sends a request, and retries once on a new connection if a reused connection fails.  The server
 * may have restarted or become a replica since we connected.
 */
static const redisReply *redis_send_with_retry(struct redis_lock *r, const struct lock_request *q,
                                               int64_t deadline_ns, struct err *e)
{
	bool kept = r->conn != NULL;
	const redisReply *reply = redis_send_lock_request(r, &r->conn, q, deadline_ns, e);

	r->repeated = reply == NULL && kept && clock_mono_ns() < deadline_ns;
	return r->repeated ? redis_send_lock_request(r, &r->conn, q, deadline_ns, e) : reply;
}

const redisReply *redis_command(struct redis_lock *r, const char *const *argv, int64_t deadline_ns,
                                struct err *e)
{
	struct lock_request q = {.count = 0};

	for (; *argv != NULL && q.count < ARGS_MAX; argv++)
		q.args[q.count++] = span_str(*argv);
	return redis_send_with_retry(r, &q, deadline_ns, e);
}

const redisReply *redis_run_script(struct redis_lock *r, const char *script,
                                   const char *const *args, int64_t deadline_ns, struct err *e)
{
	struct lock_request q = {
	    .args = {span_str("EVAL"), span_str(script), span_str("1"), span_str(r->key)},
	    .count = 4};
	const redisReply *reply = NULL;
	struct buf base = {0};

	if (redis_is_cluster(r) && strstr(script, REDIS_BASE) != NULL) {
		buf_printf(&base, "%s" REDIS_PREFIX ",", r->prefix);
		redis_put_slot_tag(&base, span_str(r->key));
		buf_add_str(&base, r->key + strnlen(r->prefix, REDIS_KEY_PREFIX_MAX) +
		                       strlen(REDIS_PREFIX));
		q.args[2] = span_str("2");
		q.args[q.count++] = buf_span(&base);
	}
	for (; *args != NULL && q.count < ARGS_MAX; args++)
		q.args[q.count++] = span_str(*args);
	if (buf_ok(&base, e) == 0)
		reply = redis_send_with_retry(r, &q, deadline_ns, e);
	buf_done(&base);
	return reply;
}

int redis_scan_locks(struct redis_lock *r, struct redis_keys *ret, int64_t deadline_ns,
                     struct err *e)
{
	*ret = (struct redis_keys){0};
	if (r->conn == NULL && open_lock_connection(r, &r->conn, e) < 0)
		return -1;
	if (redis_scan(r->conn, REDIS_PREFIX, deadline_ns - clock_mono_ns(), ret, e) == 0)
		return 0;
	if (r->conn->all.servers[0].state == LINK_FAILED)
		redis_map_failure(r, r->conn, e);
	else
		redis_links_convert_error(e, LOCK_UNREACHABLE);
	redis_disconnect(&r->conn);
	return -1;
}

int redis_run_int_script(struct redis_lock *r, const char *script, const char *const *args,
                         int64_t deadline_ns, struct err *e)
{
	const redisReply *reply = redis_run_script(r, script, args, deadline_ns, e);

	if (reply == NULL)
		return -1;
	if (reply->type != REDIS_REPLY_INTEGER || reply->integer < 0)
		return redis_bad_reply(e);
	return reply->integer < INT32_MAX ? (int)reply->integer : INT32_MAX;
}

/* ---- Channels */

/*
 * Redis confirms each channel with a separate reply.  Only the first is read here, so a second
 * confirmation later counts as a message.
 */
int redis_subscribe(struct redis_lock *r, bool to_releases, const char *suffix, struct err *e)
{
	char other[REDIS_KEY_SIZE + 64];
	struct lock_request q = {.args = {span_str("SUBSCRIBE")}, .count = 1};
	struct redis_links *fresh = NULL;
	const redisReply *reply;

	if (to_releases)
		q.args[q.count++] = span_str(r->key);
	snprintf(other, sizeof(other), "%s,%s", r->key, suffix);
	q.args[q.count++] = span_str(other);
	reply = redis_send_lock_request(r, &fresh, &q, lock_reply_deadline(), e);
	/* Closing the old connection first could cost a waiter its place in the queue. */
	redis_disconnect(&r->subscriber);
	r->subscriber = fresh;
	r->must_resubscribe = false;
	return reply != NULL ? 0 : -1;
}

int redis_await_message(struct redis_lock *r, int64_t until_ns, struct err *e)
{
	int n = redis_links_receive(r->subscriber, until_ns, e);

	if (n >= 0)
		return n;
	redis_disconnect(
	    &r->subscriber); /* The next request shows whether the server is still there. */
	return 1;
}
