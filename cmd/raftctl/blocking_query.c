/* blocking_query: waits for changes with blocking queries, and survives outages of the store. */
#include <errno.h>

#include "dlock/error.h"
#include "os/clock.h"
#include "os/wait.h"
#include "raftctl.h"

#define SHORT_POLL_MS   1000
#define SMALL_REPLY_MAX 16384
#define TOKEN_POLL_MS   250

void blocking_query_init(const struct daemon_client *st, struct blocking_query *b)
{
	b->deadline_ns = st->has_timeout ? st->remote.deadline_ns : WAIT_FOREVER;
	store_retry_begin(&b->retry, clock_mono_ns(), b->deadline_ns);
}

static bool blocking_query_expired(const struct blocking_query *b)
{
	return clock_mono_ns() >= b->deadline_ns;
}

/*
 * Sends the query once, without the client's own retries, because the caller decides how to
 * continue.  Returns a positive value if the index has changed, 0 if it has not, or -1 on error.
 */
static int send_blocking_query(struct daemon_client *st, struct remote_request *a,
                               struct blocking_query *b, const struct http_in **ret, struct err *e)
{
	int64_t deadline_ns = b->deadline_ns;
	int64_t least_ns = clock_mono_ns() + st->remote.kind->hold_ns;
	int n;

	/*
	 * Give the first request enough time for the store to report why it is unavailable, even if
	 * the deadline is sooner.
	 */
	if (!b->has_replied && deadline_ns < least_ns)
		deadline_ns = least_ns;
	a->poll_ms = b->polls_often || b->returns_unchanged ? SHORT_POLL_MS : 0;
	st->remote.caller_retries = true;
	if (b->uses_changes_api) {
		b->requested_since = b->since;
		n = raftd_fetch_changes(&st->remote, a, &b->since, deadline_ns, ret, e) < 0 ? -1
		                                                                            : 1;
	} else {
		n = raftd_wait_for_change(&st->remote, a, &b->index, deadline_ns, ret, e);
	}
	st->remote.caller_retries = false;
	return n;
}

/*
 * Returns true if the store is unreachable for a reason that may be temporary.  An unknown host
 * name or a wrong cluster key is permanent.
 */
static bool is_temporarily_unreachable(const struct remote *r, const struct err *e)
{
	return e->code == REMOTE_UNREACHABLE && r->transport_error != ENXIO &&
	       r->transport_error != EKEYREJECTED;
}

/* Handles a failed request: sleeps until the next retry, or exits if the retry policy gives up. */
static void retry_or_die(struct daemon_client *st, struct blocking_query *b, const struct err *e)
{
	struct err why = *e;
	int64_t next_ns;

	if (e->code == REMOTE_BUSY)
		why.code = LOCK_BUSY;
	else if (is_temporarily_unreachable(&st->remote, e))
		why.code = LOCK_UNREACHABLE;
	next_ns = store_retry_next(&b->retry, &why, clock_mono_ns(), remote_random());
	if (next_ns == 0 && why.code == LOCK_BUSY)
		tool_die(TOOL_TEMPFAIL, &why);
	if (next_ns == 0)
		tool_die(why.code == LOCK_UNREACHABLE ? TOOL_UNAVAILABLE : client_exit_status(e),
		         &why);
	if (!b->is_unreachable)
		tool_warn("%s; trying again", e->msg);
	b->is_unreachable = true;
	b->since.waits = false;
	wait_pause(next_ns);
}

/*
 * Handles a refusal after an earlier success.  An operator who removes a token and adds it again
 * needs a moment to replace SHOAL_TOKEN_FILE, which is read again after each refusal.
 */
static void await_new_token_or_die(struct blocking_query *b, const struct err *e)
{
	if (blocking_query_expired(b))
		tool_die(TOOL_NOPERM, e);
	b->since.waits = false;
	wait_pause(wait_deadline_ms(TOKEN_POLL_MS));
}

/*
 * Resets the query and returns true if the error shows that a new cluster has replaced the old one
 * at the same address.  Indexes of the old cluster mean nothing in the new one.
 */
static bool restart_if_new_cluster(struct daemon_client *st, struct blocking_query *b,
                                   const struct err *e)
{
	const bool is_replaced =
	    e->code == EXDEV || httpc_cluster_replaced_ns(st->remote.http) >= RAFTD_REPLACED_NS;

	if (!is_replaced || !b->has_replied || b->is_new_cluster)
		return false;
	tool_warn("%s; starting over with the new cluster", e->msg);
	httpc_forget_cluster(st->remote.http);
	b->is_new_cluster = true;
	b->index = 0;
	b->since = (struct raftd_since){.is_known = true};
	return true;
}

static void record_store_reply(struct daemon_client *st, struct blocking_query *b)
{
	if (b->is_unreachable)
		tool_warn("'%s' is reachable again", httpc_host(st->remote.http));
	b->is_unreachable = false;
	b->has_replied = true;
	b->is_new_cluster = false;
	store_retry_succeeded(&b->retry);
}

/*
 * A hung member looks the same as an unchanged key until the query's wait ends.  Short waits are
 * worthwhile if there is another member of raftd to move to, and repeating the reply is cheap.
 */
static bool should_poll_often(const struct daemon_client *st, const struct blocking_query *b,
                              const struct http_in *reply)
{
	return st->store.url.hosts > 1 && httpc_cluster(st->remote.http)[0] != '\0' &&
	       (b->uses_changes_api || http_in_body(reply).len <= SMALL_REPLY_MAX);
}

bool blocking_query_next(struct daemon_client *st, struct remote_request *a,
                         struct blocking_query *b, const struct http_in **ret)
{
	do {
		struct err e;
		int n = send_blocking_query(st, a, b, ret, &e);

		if (n >= 0) {
			record_store_reply(st, b);
			b->polls_often = should_poll_often(st, b, *ret);
			if (n > 0 || b->returns_unchanged)
				return true;
		} else if (b->uses_changes_api && e.code == REMOTE_UNSUPPORTED) {
			b->is_unsupported = true;
			return false;
		} else if (b->has_replied && e.code == EPERM) {
			await_new_token_or_die(b, &e);
		} else if (b->has_replied && blocking_query_expired(b)) {
			return false;
		} else if (!restart_if_new_cluster(st, b, &e)) {
			retry_or_die(st, b, &e);
		}
	} while (!b->has_replied || !blocking_query_expired(b));
	return false;
}
