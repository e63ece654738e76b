/*
 * raftd_read: reads keys from raftd or Consul, including keys that Consul mistakes for file paths.
 *
 * In a GET, Consul normalizes "//", "."  and ".."  between slashes and replies with status 301, and
 * one version refuses most non-letter characters with status 400. Such keys are read through a
 * transaction, which takes a key unchanged, just as it did when the lock was acquired.  A
 * transaction cannot block, so waiting for a change is done by polling.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dlock/raftd/raftd_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define TXN_POLL_MS  250
#define SLACK_MAX_MS 5000 /* Maximum extra time for the reply to a blocking query. */

static int raftd_lock_error_code(const struct raftd_lock *h, const struct err *e)
{
	const unsigned status = h->remote.status;

	/* The server has accepted us before, so the token's file may be about to be replaced. */
	if (e->code == EPERM && h->session.len > 0 && strstr(e->msg, "token is unknown") != NULL)
		return LOCK_BUSY;
	if (e->code == ENOMEM || e->code == EPERM || e->code == EKEYREVOKED)
		return e->code;
	/*
	 * The reply came from the wrong cluster.  If we have reached the right cluster before, it
	 * may come back, so the error is transient.
	 */
	if (e->code == EXDEV)
		return httpc_cluster(h->remote.http)[0] == '\0' ? LOCK_WRONG_STORE
		                                                : LOCK_UNREACHABLE;
	if (status == 0 &&
	    (h->remote.transport_error == ENXIO || h->remote.transport_error == EKEYREJECTED))
		return LOCK_NO_SERVER;
	if (status == 0)
		return h->remote.transport_error == EAGAIN ? LOCK_BUSY : LOCK_UNREACHABLE;
	return status >= 500 || status == 429 || status == 408 ? LOCK_BUSY : LOCK_DAMAGED;
}

int raftd_lock_map_error(const struct raftd_lock *h, struct err *e)
{
	/* Waiting for a TTL gives a holder from the old cluster the time to stop. */
	const int64_t limit_ns = h->lock.ttl_ns > 0 ? h->lock.ttl_ns : RAFTD_REPLACED_NS;

	e->code = raftd_lock_error_code(h, e);
	if (!lock_error_is_transient(e) || httpc_cluster_replaced_ns(h->remote.http) < limit_ns)
		return -1;
	e->code = LOCK_STORE_REPLACED;
	return err_wrap(e, "another cluster has replaced the store");
}

/* ---- Reading through a transaction */

struct raftd_txn_read {
	struct span key;
	bool all; /* Also read all keys that start with `key`. */
	int64_t until_ns;
};

/* Converts the results of a transaction into the JSON array of entries that a GET would return. */
static void format_txn_results_as_entries(struct buf *to, const struct json_value *results,
                                          const struct raftd_txn_read *r)
{
	struct json_member m;
	struct json_each it;

	buf_add_char(to, '[');
	json_each_begin(&it, results);
	while (json_each_next(&it, &m)) {
		struct json_value kv = json_each_find(&m.value, "KV");
		struct json_value key = json_each_find(&kv, "Key");

		if (kv.type != JSON_OBJECT || (!r->all && !json_string_is(&key, r->key.p)))
			continue;
		if (to->len > 1)
			buf_add_char(to, ',');
		buf_add(to, kv.p, kv.len);
	}
	buf_add_char(to, ']');
}

static int read_keys_by_txn(struct raftd_lock *h, const struct raftd_txn_read *what, struct buf *to,
                            struct err *e)
{
	struct raftd_txn t = {.consistent = true};
	struct json_value results;
	struct json_doc d;

	raftd_txn_add(&t, &(struct raftd_operation){.verb = "get-tree", .key = what->key});
	if (raftd_txn_commit(&h->remote, &t, &d, e) < 0)
		return raftd_lock_map_error(h, e);
	results = json_each_find(&d.value, "Results");
	format_txn_results_as_entries(to, &results, what);
	return buf_ok(to, e);
}

/*
 * Reads through a transaction into h->txn_entries.  To emulate a blocking query, it repeats the
 * read until the result differs from the previous result or what->until_ns has passed.
 */
static int poll_keys_by_txn(struct raftd_lock *h, const struct raftd_txn_read *what, struct err *e)
{
	for (;;) {
		struct buf now = {0};
		bool same;

		if (read_keys_by_txn(h, what, &now, e) < 0) {
			buf_done(&now);
			return -1;
		}
		same = now.len > 0 && span_is(buf_span(&now), buf_span(&h->txn_entries));
		buf_done(&h->txn_entries);
		h->txn_entries = now;
		if (!same || clock_mono_ns() >= what->until_ns)
			return 0;
		if (wait_ready(NULL, 0, wait_deadline_ms(TXN_POLL_MS), e) < 0)
			return -1;
	}
}

/* ---- Reading with a GET */

/*
 * A client that acquires a lock starts with a read, but the right to read would not help it.  The
 * refusal of a session names the right that it needs.
 */
static void name_missing_right(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	struct err refusal;

	if (h->lock.options.owner[0] != '\0' && h->session.len == 0 &&
	    strstr(e->msg, "lacks the right 'read'") != NULL &&
	    raftd_lock_ensure_session(h, 0, deadline_ns, &refusal) < 0 && refusal.code == EPERM)
		*e = refusal;
}

int raftd_lock_read(struct raftd_lock *h, const char *key, const char *query, int64_t deadline_ns,
                    struct json_doc *d, struct err *e)
{
	const char *wait = strstr(query, "&wait=");
	struct remote_request q = {.answer_ns = wait != NULL ? INT64_MAX : 0};
	const struct http_in *reply;
	int n;

	h->remote.deadline_ns = deadline_ns;
	remote_request_begin(&q, "GET", RAFTD_KV, span_str(key));
	buf_add_str(&q.target, query);
	n = remote_call(&h->remote, &q, &reply, e);
	remote_request_done(&q);
	if (n < 0 && (h->remote.status == 301 || h->remote.status == 400)) {
		struct raftd_txn_read r = {.key = span_str(key),
		                           .all = strstr(query, "?recurse") != NULL};

		if (wait != NULL)
			r.until_ns = wait_deadline_ms(strtol(wait + strlen("&wait="), NULL, 10));
		h->index = 0;
		return poll_keys_by_txn(h, &r, e) < 0
		           ? -1
		           : json_scan(h->txn_entries.data, h->txn_entries.len, d, e);
	}
	if (n < 0) {
		name_missing_right(h, deadline_ns, e);
		return raftd_lock_map_error(h, e);
	}
	h->index = raftd_reply_index(reply);
	if (http_in_status(reply) == 404)
		return json_scan("[]", 2, d, e);
	if (raftd_parse_reply_json(&h->remote, reply, d, e) == 0 && d->value.type == JSON_ARRAY)
		return 0;
	raftd_unexpected_reply(&h->remote, reply, e);
	return raftd_lock_map_error(h, e);
}

int raftd_lock_directory_len(const struct raftd_lock *h)
{
	const char *name = h->lock.options.name;
	const char *slash = strrchr(name, '/');

	return slash != NULL && httpc_cluster(h->remote.http)[0] != '\0' ? (int)(slash + 1 - name)
	                                                                 : 0;
}

int raftd_lock_read_all(struct raftd_lock *h, const char *base, int64_t deadline_ns,
                        struct json_doc *d, struct err *e)
{
	char key[RAFTD_LOCK_KEY_SIZE];

	if (raftd_lock_read(h, base, "?recurse", deadline_ns, d, e) == 0)
		return 0;
	if (e->code != EPERM)
		return -1;
	if (h->lock.options.name[0] == '\0')
		return raftd_list_own_keys(&h->remote, base, "recurse", &h->txn_entries, d, e) < 0
		           ? raftd_lock_map_error(h, e)
		           : 0;
	snprintf(key, sizeof(key), "%s%.*s", base, raftd_lock_directory_len(h),
	         h->lock.options.name);
	return raftd_lock_read(h, key, "?recurse", deadline_ns, d, e);
}

/* ---- Entries */

int raftd_lock_parse_entry(const struct json_value *v, struct raftd_entry *ret, struct err *e)
{
	if (raftd_entry_read(v, ret, e) < 0) {
		e->code = LOCK_DAMAGED;
		return -1;
	}
	/* A forced release gives the key a new fence, and saves the holder's token in the flags. */
	if (ret->flags != 0)
		ret->fence = ret->flags;
	return 0;
}

int raftd_lock_get(struct raftd_lock *h, const char *key, const char *query, int64_t deadline_ns,
                   struct raftd_entry *ret, struct err *e)
{
	struct json_value first;
	struct json_doc d;

	*ret = (struct raftd_entry){0};
	if (raftd_lock_read(h, key, query, deadline_ns, &d, e) < 0)
		return -1;
	first = json_each_first(&d.value);
	return first.type != JSON_NONE ? raftd_lock_parse_entry(&first, ret, e) : 0;
}

int raftd_lock_await_change(struct raftd_lock *h, const char *key, bool all, int64_t until_ns,
                            struct raftd_entry *ret, struct err *e)
{
	int64_t left_ms = (until_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;
	int64_t slack_ns = lock_min_ns(h->lock.ttl_ns / 4, SLACK_MAX_MS * CLOCK_NS_PER_MS);
	int64_t late_ns;
	char query[80];

	if (left_ms < 0)
		left_ms = 0;
	if (left_ms > RAFTD_LOCK_WAIT_MS)
		left_ms = RAFTD_LOCK_WAIT_MS;
	late_ns = clock_mono_ns() + left_ms * CLOCK_NS_PER_MS + slack_ns;
	snprintf(query, sizeof(query), "?%sindex=%ju&wait=%jdms", all ? "recurse&" : "",
	         (uintmax_t)h->index, (intmax_t)left_ms + 1);
	if (raftd_lock_get(h, key, query, late_ns, ret, e) == 0)
		return 0;
	return e->code == LOCK_UNREACHABLE && clock_mono_ns() >= late_ns ? 0 : -1;
}

void raftd_lock_decode_value(const struct raftd_entry *entry, struct buf *ret)
{
	struct err ignored;

	(void)raftd_entry_value(entry, ret, &ignored);
}

void raftd_lock_format_holder(struct buf *to, const struct raftd_entry *entry, int64_t left_ms)
{
	struct buf holder = {0};

	raftd_lock_decode_value(entry, &holder);
	lock_format_holder(to, entry->fence, left_ms, buf_span(&holder));
	buf_done(&holder);
}
