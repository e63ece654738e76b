#include "dlock/redis/redis_quorum.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "net/client/remote.h"
#include "net/redis/redis_text.h"
#include "os/clock.h"
#include "os/wait.h"

#define SERVERS_MIN        3
#define RELEASE_TIMEOUT_MS 1000
/*
 * Minimum pause after an attempt without a majority.  It doubles with each failure, up to PAUSES
 * times.
 */
#define PAUSE_MS           16
#define PAUSES             4
/* A time estimate that makes the script trust the server's own clock. */
#define FAR_AHEAD          "100000000000000000"

#define LOGIN_MS 100 /* Maximum wait for a server outside the majority to finish its login. */

/*
 * We wait for a single server for at most the TTL divided by this number, if other servers can
 * reply instead.
 */
#define SERVER_WAIT_DIVISOR 20

/* Returns true if so many servers have failed with this code that no majority is left. */
static bool rules_out_majority(const struct quorum_lock *q, int code)
{
	size_t failed = 0;

	for (size_t i = 0; i < q->links.all.count; i++)
		failed += q->links.all.servers[i].state == LINK_FAILED &&
		          q->links.all.servers[i].cause.code == code;
	return failed > q->links.all.count - q->majority;
}

/* Maps the failure of a server to a code of dlock/error.h. */
static int quorum_error_code(const struct quorum_lock *q, const struct links_server *k)
{
	enum redis_error kind = redis_classify_error(k->why.msg);

	if (k->why.code == EPERM)
		return EPERM;
	if (rules_out_majority(q, ENXIO))
		return LOCK_NO_SERVER;
	if (kind == REDIS_ERROR_CLUSTER || rules_out_majority(q, EOPNOTSUPP))
		return LOCK_UNSUPPORTED;
	return kind == REDIS_ERROR_TEMPORARY ? LOCK_BUSY : LOCK_UNREACHABLE;
}

int quorum_unreachable(const struct quorum_lock *q, struct err *e)
{
	const struct links_server *bad = NULL;
	struct redis_count n = redis_links_count(&q->links);
	int preferred_code = rules_out_majority(q, EOPNOTSUPP) ? EOPNOTSUPP : EPERM;

	for (size_t i = 0; i < q->links.all.count; i++)
		if (q->links.all.servers[i].state == LINK_FAILED &&
		    (bad == NULL || q->links.all.servers[i].why.code == preferred_code))
			bad = &q->links.all.servers[i];
	return err_set(e, bad != NULL ? quorum_error_code(q, bad) : LOCK_UNREACHABLE,
	               "redis+quorum: %u of %zu servers replied%s%s", n.yes + n.no,
	               q->links.all.count, bad != NULL ? ": " : "",
	               bad != NULL ? bad->why.msg : "");
}

/*
 * Returns 1 if a majority granted the request, 0 if so many refused it that a majority is
 * impossible, or -1 if too few servers replied.
 */
static int quorum_vote_result(const struct quorum_lock *q, struct redis_count n, struct err *e)
{
	if (n.yes >= q->majority)
		return 1;
	return n.no > q->links.all.count - q->majority ? 0 : quorum_unreachable(q, e);
}

/*
 * Sends the request to all servers, and waits until a majority has granted it, or until that is no
 * longer possible.  Returns the result of the vote.
 */
static int quorum_vote(struct quorum_lock *q, int64_t deadline_ns, struct err *e)
{
	struct redis_count n;

	redis_links_send_all(&q->links);
	do
		n = redis_links_count(&q->links);
	while (n.yes < q->majority && n.yes + n.pending >= q->majority &&
	       redis_links_poll(&q->links, deadline_ns));
	return quorum_vote_result(q, n, e);
}

struct redis_count quorum_ask_all(struct quorum_lock *q, int64_t deadline_ns)
{
	struct redis_count n;
	bool has_majority = false;

	redis_links_send_all(&q->links);
	while ((n = redis_links_count(&q->links)).pending > 0) {
		if (!has_majority && n.yes + n.no >= q->majority) {
			has_majority = true;
			deadline_ns = lock_min_ns(
			    deadline_ns, clock_mono_ns() + q->lock.ttl_ns / SERVER_WAIT_DIVISOR);
		}
		if (!redis_links_poll(&q->links, deadline_ns))
			break;
	}
	return n;
}

/* ---- Acquiring, renewing and releasing */

/*
 * Releases the lock on all servers, including those that did not reply, because they may have
 * granted it.  It waits for all replies, because the next client may contact any of the servers
 * first.
 */
static int quorum_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;

	redis_links_begin_script(&q->links, redis_release_script, q->key,
	                         (const char *[]){q->lock.options.owner, NULL});
	return quorum_vote_result(q, quorum_ask_all(q, deadline_ns), e);
}

/* Remembers the first server that refused the lock, so that we can wait there for the release. */
static void remember_refusing_server(struct quorum_lock *q)
{
	q->refused.hosts = 0;
	for (size_t i = 0; i < q->links.all.count && q->refused.hosts == 0; i++) {
		const redisReply *reply = redis_links_reply(&q->links, i, 0);

		if (reply == NULL || reply->type != REDIS_REPLY_ARRAY || reply->elements < 2 ||
		    reply->element[0]->integer != 0 ||
		    reply->element[1]->type != REDIS_REPLY_INTEGER)
			continue;
		q->refused = *q->links.all.url;
		q->refused.hosts = 1;
		q->refused.host[0] = *q->links.all.servers[i].host;
		q->blocker_expiry_ns =
		    wait_deadline_ms(reply->element[1]->integer + REDIS_EXPIRY_MARGIN_MS);
	}
}

/*
 * Sends the request to one server after another until a server replies.  Returns false if that
 * server refused the lock.
 */
static bool quorum_try_first_server(struct quorum_lock *q, int64_t deadline_ns)
{
	int64_t patience_ns = q->lock.ttl_ns / SERVER_WAIT_DIVISOR;

	for (size_t i = 0; i < q->links.all.count; i++) {
		int64_t until_ns = clock_mono_ns() + patience_ns;
		struct redis_count n;

		redis_links_send(&q->links, i);
		do {
			n = redis_links_count(&q->links);
			if (n.yes + n.no > 0)
				return n.no == 0;
		} while (q->links.all.servers[i].state == LINK_PENDING &&
		         redis_links_poll(&q->links, lock_min_ns(until_ns, deadline_ns)));
	}
	return true;
}

/*
 * Closes the lock through which we waited.  With `skips_leave`, no request is sent to leave the
 * queue, for example because acquiring the lock has already removed us from it.
 */
static void quorum_close_waiter(struct quorum_lock *q, bool skips_leave)
{
	if (q->waiter != NULL && skips_leave)
		((struct redis_lock *)q->waiter)->queue_refresh_ns = 0;
	lock_close(q->waiter);
	q->waiter = NULL;
}

static void quorum_prepare_acquire(struct quorum_lock *q)
{
	redis_links_begin_script(&q->links, redis_acquire_script, q->key,
	                         (const char *[]){q->lock.options.owner,
	                                          q->lock.options.shared ? "s" : "x", q->ttl,
	                                          q->holder, "0", FAR_AHEAD, NULL});
}

/*
 * A server gets the request only after its login.  Without this wait the slowest server would never
 * hold the lock, and the lock would not survive the loss of another server.
 */
static void finish_logins(struct quorum_lock *q, int64_t deadline_ns)
{
	int64_t wait_ns =
	    lock_min_ns(q->lock.ttl_ns / SERVER_WAIT_DIVISOR, LOGIN_MS * CLOCK_NS_PER_MS);

	links_finish_greetings(&q->links.all, lock_min_ns(clock_mono_ns() + wait_ns, deadline_ns));
}

static int quorum_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	struct redis_count n;
	struct err ignored;
	int r = 0;

	memcpy(q->holder, l->options.holder.p, l->options.holder.len);
	quorum_prepare_acquire(q);
	if (quorum_try_first_server(q, deadline_ns)) {
		r = quorum_vote(q, deadline_ns, e);
		q->failures++;
	} else {
		q->failures = 0;
	}
	if (r == 1) {
		q->failures = 0;
		finish_logins(q, deadline_ns);
		quorum_close_waiter(q, true);
		return 1;
	}
	remember_refusing_server(q);
	n = redis_links_count(&q->links);
	if (n.yes + n.pending > 0)
		(void)quorum_release(l, wait_deadline_ms(RELEASE_TIMEOUT_MS), &ignored);
	return r;
}

/*
 * Renews the lease on all servers.  If a majority agrees, it also acquires the lock again on the
 * servers that have forgotten it or were down when we acquired it.  Otherwise a rolling restart of
 * the servers would lose the lock.
 */
static int quorum_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	bool has[URL_HOSTS_MAX] = {false};
	int r;

	redis_links_begin_script(&q->links, redis_renew_script, q->key,
	                         (const char *[]){l->options.owner, q->ttl, NULL});
	r = quorum_vote(q, deadline_ns, e);
	if (r < 1)
		return r;
	for (size_t i = 0; i < q->links.all.count; i++)
		has[i] = redis_links_reply_is_positive(&q->links, i);
	quorum_prepare_acquire(q);
	for (size_t i = 0; i < q->links.all.count; i++)
		if (!has[i])
			redis_links_send(&q->links, i); /* The reply is ignored. */
	finish_logins(q, deadline_ns);
	return 1;
}

/* ---- Waiting */

/*
 * Returns a random pause that grows with the number of failures, so that clients that split the
 * vote retry at different times.
 */
static int64_t quorum_retry_delay_ns(const struct quorum_lock *q)
{
	const unsigned least_ms = PAUSE_MS << (q->failures < PAUSES ? q->failures : PAUSES);

	return (int64_t)(least_ms + remote_random() % least_ms) * CLOCK_NS_PER_MS;
}

static int quorum_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	int64_t until_ns = clock_mono_ns() + quorum_retry_delay_ns(q);
	struct err ignored;

	if (q->failures > 0 || q->refused.hosts == 0)
		if (wait_ready(NULL, 0, lock_min_ns(until_ns, deadline_ns), e) < 0)
			return -1;
	if (q->refused.hosts == 0)
		return 0;
	if (q->waiter == NULL)
		q->waiter = lock_new(&redis_store, &q->refused, &l->options, e);
	if (q->waiter == NULL)
		return -1;
	((struct redis_lock *)q->waiter)->blocker_expiry_ns = q->blocker_expiry_ns;
	/*
	 * A server that granted our failed attempt has removed us from its queue, so join it again.
	 */
	if (q->failures > 0)
		((struct redis_lock *)q->waiter)->queue_refresh_ns = 0;
	if (lock_wait(q->waiter, deadline_ns, &ignored) < 0) {
		/* The server has failed, so wait at another server next time. */
		quorum_close_waiter(q, true);
		q->refused.hosts = 0;
	}
	return 0;
}

static void quorum_close(struct lock *l)
{
	struct quorum_lock *q = (struct quorum_lock *)l;

	quorum_close_waiter(q, false);
	redis_links_close(&q->links);
}

/* ---- Opening */

static int check_quorum_url(const struct url *store, struct err *e)
{
	if (store->hosts < SERVERS_MIN)
		return err_set(e, LOCK_UNSUPPORTED,
		               "redis+quorum:// needs three servers or more, but %zu were given: "
		               "use redis:// for a single server",
		               store->hosts);
	if (url_param(store, "socket") != NULL)
		return err_set(e, LOCK_UNSUPPORTED, "redis+quorum:// does not support ?socket");
	for (size_t i = 0; i < store->hosts; i++)
		for (size_t k = 0; k < i; k++)
			if (store->host[i].port == store->host[k].port &&
			    strcmp(store->host[i].name, store->host[k].name) == 0)
				return err_set(e, LOCK_UNSUPPORTED,
				               "redis+quorum://: '%s' is listed twice, but a "
				               "server has only one vote",
				               store->host[i].name);
	return 0;
}

static int quorum_open(struct lock *l, const struct url *url, struct err *e)
{
	struct quorum_lock *q = (struct quorum_lock *)l;
	const char *prefix = redis_key_prefix(url);

	if (check_quorum_url(url, e) < 0)
		return -1;
	if (l->options.seats > 0)
		return lock_error_unsupported("cannot give a lock to a limited number of holders",
		                              e);
	if (l->options.in_order)
		return lock_error_unsupported("cannot serve waiters in order", e);
	q->majority = (unsigned)url->hosts / 2 + 1;
	snprintf(q->key, sizeof(q->key), "%s" REDIS_PREFIX "%s", prefix, l->options.name);
	snprintf(q->records_key, sizeof(q->records_key), "%s" REDIS_RECORDS, prefix);
	q->ttl[text_put_u64(q->ttl, (uint64_t)(l->ttl_ns / CLOCK_NS_PER_MS))] = '\0';
	return redis_links_open(&q->links, url, e);
}

const struct lock_store quorum_store = {
    .schemes = 1u << URL_REDIS_QUORUM,
    .size = sizeof(struct quorum_lock),
    .init = quorum_open,
    .try_acquire = quorum_try_acquire,
    .renew = quorum_renew,
    .release = quorum_release,
    .wait = quorum_wait,
    .processes = quorum_processes,
    .close = quorum_close,
    .force_release = quorum_force_release,
    .forced_releases = quorum_forced_releases,
    .check_health = quorum_check_health,
};
