/*
 * etcd_store: keeps locks in etcd, using transactions and watches.
 *
 * The holders and the waiters of a lock form one queue of keys, ordered by their creation.  Each
 * key has the form dlock/NAME,MODELEASE, and its value is the holder's description:
 *
 *	dlock/NAME,x30a36b31bd1ccf82    HOLDER
 *
 * MODE is "x" for an exclusive lock, "s" for a shared lock, or for example "x3."  for a semaphore
 * with three seats.  LEASE is the hex id of the lease to which the key is attached.  Lock names
 * contain no comma, so the key ranges of two queues never overlap.
 *
 * A process holds the lock if no earlier key conflicts with its own key.  Otherwise it watches the
 * last conflicting key, or the whole queue in the case of a semaphore, where any holder can free a
 * seat.  The fencing token is the revision at which the key was created, a store-wide number that
 * only rises.
 *
 * A process that only tries the lock creates its key only if there is no conflict, so a failed
 * attempt never blocks other processes.
 *
 * The gateway's own lock service is not used.  A client that disconnects while it waits there stays
 * in the queue, and a client whose lease expires during the wait is told that it has the lock.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/text.h"
#include "dlock/etcd/etcd_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define QUEUE_MAX    1000 /* Maximum number of keys that are read from a queue. */
#define PAUSE_MS     250  /* Pause after a failed watch request. */
/*
 * A member that hangs or has lost its leader keeps a watch open without sending events.  After this
 * time the caller therefore reads the keys again, from the next member.
 */
#define WATCH_MAX_MS 3000

/* Internal error code: we have no key in the queue, or our lease has expired or is unconfirmed. */
#define NOT_QUEUED 1490

int etcd_encode_key(char to[ETCD_KEY_SIZE], const char *name, const char *tail, struct err *e)
{
	char key[ETCD_KEY_MAX];
	struct buf text = {0};
	int len = snprintf(key, sizeof(key), ETCD_PREFIX "%s%s", name, tail);

	base64_encode(&text, key, (size_t)len);
	buf_add_char(&text, '\0');
	if (buf_ok(&text, e) < 0)
		return -1;
	memcpy(to, text.data, text.len);
	buf_done(&text);
	return 0;
}

/*
 * Renews or creates our lease.  A new lease changes the name of our key, so we are then no longer
 * in the queue.
 */
static int etcd_ensure_lease_and_key_name(struct etcd_lock *c, int64_t deadline_ns, struct err *e)
{
	char tail[ETCD_TAIL_MAX + 1];
	char kind[ETCD_KIND_MAX + 1] = "x";
	int n = etcd_link_ensure_lease(&c->link, deadline_ns, e);

	if (n < 0)
		return -1;
	c->lock.ttl_ns = c->link.ttl_ns;
	if (n > 0)
		return 0;
	c->queued = false;
	if (c->lock.options.shared)
		kind[0] = 's';
	else if (c->lock.options.seats > 0)
		snprintf(kind, sizeof(kind), "x%u.", c->lock.options.seats);
	snprintf(tail, sizeof(tail), ",%s%0*jx", kind, ETCD_LEASE_LEN, (uintmax_t)c->link.lease);
	return etcd_encode_key(c->own_key, c->lock.options.name, tail, e);
}

/* ---- The queue */

void etcd_add_queue_range(struct buf *b, const struct etcd_lock *c, unsigned limit, bool keys_only)
{
	buf_printf(b,
	           "{\"key\":\"%s\",\"range_end\":\"%s\",\"sort_order\":\"ASCEND\","
	           "\"sort_target\":\"CREATE\",\"limit\":\"%u\",\"keys_only\":%s}",
	           c->from, c->to, limit, keys_only ? "true" : "false");
}

unsigned etcd_key_max_holders(const struct json_value *key)
{
	struct buf text = {0};
	struct err ignored;
	const char *comma = NULL;
	uint64_t max_holders = 1;

	if (base64_decode(&text, key->p + 1, key->len - 2, &ignored) == 0)
		comma = memrchr(text.data, ',', text.len);
	if (comma != NULL) {
		size_t len = (size_t)(text.data + text.len - comma);
		const char *dot = memchr(comma, '.', len);

		if (len > 1 && comma[1] == 's')
			max_holders = ETCD_HOLDERS_UNLIMITED;
		else if (dot != NULL)
			(void)text_get_u64(comma + 2, (size_t)(dot - comma) - 2, 1, LOCK_SEATS_MAX,
			                   &max_holders, &ignored);
	}
	buf_done(&text);
	return (unsigned)max_holders;
}

/*
 * Finds our key among the entries of the queue.  Returns 1 if no earlier key conflicts with ours,
 * or 0 if c->blocker does.  Returns -1 with NOT_QUEUED if our key is not among the entries, unless
 * we are known to be queued beyond the QUEUE_MAX keys that were read.
 */
static int etcd_find_own_key(struct etcd_lock *c, const struct json_value *entries, struct err *e)
{
	const bool shared = c->lock.options.shared;
	unsigned max_holders = c->lock.options.seats;
	struct json_each it;
	struct json_member m;
	unsigned n = 0;

	c->blocker[0] = '\0';
	json_each_begin(&it, entries);
	while (json_each_next(&it, &m)) {
		struct json_value key = json_each_find(&m.value, "key");

		if (key.type != JSON_STRING || key.escaped || key.len - 2 >= ETCD_KEY_SIZE)
			return etcd_link_bad_reply(&c->link, e);
		if (span_is((struct span){key.p + 1, key.len - 2}, span_str(c->own_key))) {
			c->lock.token = json_each_u64(&m.value, "create_revision", 0);
			return c->blocker[0] == '\0';
		}
		if (max_holders > etcd_key_max_holders(&key))
			max_holders = etcd_key_max_holders(&key);
		if (++n == QUEUE_MAX || (max_holders > 0 ? n >= max_holders
		                                         : !shared || etcd_key_max_holders(&key) !=
		                                                          ETCD_HOLDERS_UNLIMITED))
			snprintf(c->blocker, ETCD_KEY_SIZE, "%.*s", (int)key.len - 2, key.p + 1);
	}
	if (n == QUEUE_MAX && c->queued)
		/* The queue is longer than the part that we read, and our key comes later. */
		return 0;
	return err_set(e, NOT_QUEUED, "this client is not in the lock's queue");
}

static int etcd_parse_queue_reply(struct etcd_lock *c, const struct json_value *reply,
                                  const struct json_value *range, struct err *e)
{
	struct json_value header = json_each_find(reply, "header");
	struct json_value entries = json_each_find(range, "kvs");

	if (!etcd_link_confirms_renewal(&c->link, reply))
		return err_set(e, NOT_QUEUED, "the cluster has a new leader");
	c->revision = json_each_u64(&header, "revision", 0);
	return etcd_find_own_key(c, &entries, e);
}

/* Reads the queue and finds our position in it, with the results of etcd_find_own_key(). */
static int etcd_check_position(struct etcd_lock *c, int64_t deadline_ns, struct err *e)
{
	struct buf body = {0};
	struct json_doc d;

	etcd_add_queue_range(&body, c, QUEUE_MAX, true);
	if (etcd_link_call_ok(&c->link, "/v3/kv/range", &body, deadline_ns, &d, e) < 0)
		return -1;
	return etcd_parse_queue_reply(c, &d.value, &d.value, e);
}

/*
 * Appends the condition of the transaction that creates our key.  With `even_if_blocked`, the key
 * must only not exist yet.  Otherwise no conflicting key may exist.  For a semaphore the caller has
 * already counted the keys, so the condition is that no key was added since.
 */
static void etcd_add_enqueue_condition(struct buf *b, const struct etcd_lock *c,
                                       bool even_if_blocked)
{
	if (even_if_blocked)
		buf_printf(b, "\"target\":\"CREATE\",\"create_revision\":\"0\",\"key\":\"%s\"",
		           c->own_key);
	else if (c->lock.options.seats > 0)
		buf_printf(b,
		           "\"target\":\"MOD\",\"result\":\"LESS\",\"mod_revision\":\"%ju\","
		           "\"key\":\"%s\",\"range_end\":\"%s\"",
		           (uintmax_t)c->revision + 1, c->from, c->to);
	else
		buf_printf(b,
		           "\"target\":\"CREATE\",\"create_revision\":\"0\",\"key\":\"%s\","
		           "\"range_end\":\"%s\"",
		           c->conflict_from, c->conflict_to);
}

/*
 * Creates our key in the queue: always if `even_if_blocked` is set, and otherwise only if that
 * acquires the lock.  The results are those of etcd_find_own_key().  The request is safe to repeat,
 * because it then finds the existing key.
 */
static int etcd_enqueue(struct etcd_lock *c, bool even_if_blocked, int64_t deadline_ns,
                        struct err *e)
{
	struct buf body = {0};
	struct json_value responses;
	struct json_value range = {0};
	struct json_each it;
	struct json_member m;
	struct json_doc d;
	int n;

	buf_add_str(&body, "{\"compare\":[{");
	etcd_add_enqueue_condition(&body, c, even_if_blocked);
	buf_printf(&body, "}],\"success\":[{\"request_put\":{\"key\":\"%s\",\"lease\":\"%ju\"",
	           c->own_key, (uintmax_t)c->link.lease);
	etcd_add_bytes(&body, "value", c->lock.options.holder);
	buf_add_str(&body, "}},{\"request_range\":");
	etcd_add_queue_range(&body, c, QUEUE_MAX, true);
	buf_add_str(&body, "}],\"failure\":[{\"request_range\":");
	etcd_add_queue_range(&body, c, QUEUE_MAX, true);
	buf_add_str(&body, "}]}");
	n = etcd_link_call(&c->link, "/v3/kv/txn", &body, deadline_ns, &d, e);
	if (n == 0)
		c->link.lease = 0;
	if (n <= 0)
		return n < 0 ? -1 : err_set(e, NOT_QUEUED, "the lease has ended");
	responses = json_each_find(&d.value, "responses");
	if (responses.type != JSON_ARRAY)
		return etcd_link_bad_reply(&c->link, e);
	json_each_begin(&it, &responses);
	while (range.type == JSON_NONE && json_each_next(&it, &m))
		range = json_each_find(&m.value, "response_range");
	c->queued = even_if_blocked;
	n = etcd_parse_queue_reply(c, &d.value, &range, e);
	c->queued = n >= 0;
	return n;
}

/* ---- Acquiring, renewing, releasing and waiting */

/*
 * Revokes our lease after we have died.  This runs in the on_death process, which does not have our
 * connections.
 */
static void etcd_leave_queue_on_death(void *arg)
{
	struct etcd_lock *c = arg;

	httpc_next_host(c->link.http);
	etcd_link_revoke(&c->link, lock_reply_deadline());
}

/*
 * Tries to acquire a free seat of a semaphore: counts the keys in the queue, adds our key if there
 * is room, and repeats if the queue changed in between.  The results are those of
 * etcd_find_own_key().
 */
static int etcd_try_seats(struct etcd_lock *c, int64_t deadline_ns, struct err *e)
{
	int n;

	do {
		n = etcd_check_position(c, deadline_ns, e);
		if (n >= 0)
			/*
			 * Our key already exists, because the reply to an earlier request was lost.
			 */
			c->queued = true;
		if (n >= 0 || e->code != NOT_QUEUED || c->blocker[0] != '\0')
			return n;
		n = etcd_enqueue(c, false, deadline_ns, e);
	} while (n < 0 && e->code == NOT_QUEUED && c->link.lease != 0 &&
	         clock_mono_ns() < deadline_ns);
	return n;
}

static int etcd_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	int n;

	if (etcd_ensure_lease_and_key_name(c, deadline_ns, e) < 0)
		return -1;
	n = c->queued ? etcd_check_position(c, deadline_ns, e)
	              : err_set(e, NOT_QUEUED, "this client has not joined the lock's queue");
	if (n < 0 && e->code == NOT_QUEUED)
		n = l->options.seats > 0 ? etcd_try_seats(c, deadline_ns, e)
		                         : etcd_enqueue(c, false, deadline_ns, e);
	if (n > 0)
		on_death_cancel(&c->on_death);
	return n < 0 && e->code == NOT_QUEUED ? 0 : n;
}

/* Returns true if a list in the reply has our key, and no forced release has rewritten the key. */
static bool etcd_lists_valid_grant(const struct json_value *reply, const char *list)
{
	const struct json_value keys = json_each_find(reply, list);
	const struct json_value key = json_each_first(&keys);

	return json_each_u64(&key, "version", 0) == 1;
}

/* Renews the lease and also checks our key, which can be deleted or revoked by itself. */
static int etcd_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct buf body = {0};
	struct json_doc d;
	int n = etcd_link_renew(&c->link, deadline_ns, e);

	if (n <= 0)
		return n;
	l->ttl_ns = c->link.ttl_ns;
	buf_printf(&body, "{\"key\":\"%s\",\"keys_only\":true}", c->own_key);
	if (etcd_link_call_ok(&c->link, "/v3/kv/range", &body, deadline_ns, &d, e) < 0)
		return -1;
	if (!etcd_link_confirms_renewal(&c->link, &d.value))
		return err_set(e, LOCK_UNREACHABLE, "etcd has a new leader");
	return etcd_lists_valid_grant(&d.value, "kvs");
}

/*
 * The deletion shows whether we still held the lock, so it cannot be repeated.  If its member
 * fails, the remaining time is used to revoke the lease through another member.
 */
static int etcd_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	const int64_t reserve_ns = c->link.url.hosts > 1 ? (deadline_ns - clock_mono_ns()) / 2 : 0;
	struct buf body = {0};
	struct json_doc d;
	int n;

	buf_printf(&body, "{\"key\":\"%s\",\"prev_kv\":true}", c->own_key);
	if (etcd_link_call_ok(&c->link, "/v3/kv/deleterange", &body, deadline_ns - reserve_ns, &d,
	                      e) < 0)
		return reserve_ns > 0 && etcd_link_revoke(&c->link, deadline_ns) ? 1 : -1;
	n = etcd_lists_valid_grant(&d.value, "prev_kvs");
	etcd_link_revoke(&c->link, deadline_ns);
	return n;
}

/*
 * Receives data from a watch, which sends one line per event.  Returns 0 to keep reading until the
 * first line has confirmed the watch, and 1 to end the request at any other line.
 */
static int etcd_on_watch_data(void *arg, struct span data)
{
	struct buf *line = arg;
	struct json_value result;
	struct json_doc d;
	struct err ignored;
	bool begun;

	buf_add(line, data.p, data.len);
	if (line->failed || line->len == 0 || line->data[line->len - 1] != '\n')
		return line->failed;
	if (json_scan(line->data, line->len, &d, &ignored) < 0)
		return 1; /* Two lines arrived together, so there was an event as well. */
	result = json_each_find(&d.value, "result");
	begun = json_each_find(&result, "created").type != JSON_NONE &&
	        json_each_find(&result, "canceled").type == JSON_NONE;
	buf_clear(line);
	return !begun;
}

int etcd_watch_keys(struct etcd_lock *c, const char *keys, int64_t deadline_ns, struct err *e)
{
	struct buf body = {0};
	struct buf line = {0};
	struct httpc_request r = {.method = "POST",
	                          .target = span_str("/v3/watch"),
	                          .idempotent = true,
	                          .deadline_ns =
	                              lock_min_ns(deadline_ns, wait_deadline_ms(WATCH_MAX_MS)),
	                          .answer_ns = INT64_MAX,
	                          .on_body_piece = etcd_on_watch_data,
	                          .ctx = &line};
	const struct http_in *in;
	int n;

	buf_printf(&body, "{\"create_request\":{%s,\"start_revision\":\"%ju\"}}", keys,
	           (uintmax_t)c->revision + 1);
	r.body = buf_span(&body);
	n = buf_ok(&body, e) < 0 ? -1 : etcd_link_send(&c->link, &r, &in, e);
	buf_done(&body);
	buf_done(&line);
	if (n < 0 && (e->code == ECANCELED || e->code == ETIMEDOUT))
		return 0;
	if (n < 0 && !lock_error_is_transient(e) && e->code != EPERM)
		return -1;
	return wait_ready(NULL, 0, lock_min_ns(wait_deadline_ms(PAUSE_MS), deadline_ns), e);
}

/*
 * Waits until the key that blocks us is deleted.  For a semaphore, waits until any key of the queue
 * is deleted.
 */
static int etcd_wait_for_blocker(struct etcd_lock *c, int64_t deadline_ns, struct err *e)
{
	char keys[2 * ETCD_KEY_SIZE + 64];

	if (c->lock.options.seats > 0)
		snprintf(keys, sizeof(keys),
		         "\"key\":\"%s\",\"range_end\":\"%s\",\"filters\":[\"NOPUT\"]", c->from,
		         c->to);
	else
		snprintf(keys, sizeof(keys), "\"key\":\"%s\",\"filters\":[\"NOPUT\"]", c->blocker);
	return etcd_watch_keys(c, keys, deadline_ns, e);
}

static int etcd_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	int n = 0;

	if (!c->queued) {
		on_death_cancel(&c->on_death);
		if (etcd_ensure_lease_and_key_name(c, lock_reply_deadline(), e) < 0 ||
		    on_death_start(&c->on_death, etcd_leave_queue_on_death, c, e) < 0)
			return -1;
		n = etcd_enqueue(c, true, lock_reply_deadline(), e);
	}
	if (n != 0)
		return n < 0 && e->code != NOT_QUEUED ? -1 : 0;
	return etcd_wait_for_blocker(c, lock_min_ns(deadline_ns, c->link.renew_ns), e);
}

static void etcd_close(struct lock *l)
{
	struct etcd_lock *c = (struct etcd_lock *)l;

	on_death_cancel(&c->on_death);
	etcd_link_close(&c->link);
}

static int etcd_open(struct lock *l, const struct url *url, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	const struct lock_options *o = &l->options;

	/* The ranges end at '-', which follows ',' in ASCII, and at 'y', which follows 'x'. */
	if (etcd_encode_key(c->from, o->name, ",", e) < 0 ||
	    etcd_encode_key(c->to, o->name, "-", e) < 0 ||
	    etcd_encode_key(c->conflict_from, o->name, o->shared ? ",x" : ",", e) < 0 ||
	    etcd_encode_key(c->conflict_to, o->name, o->shared ? ",y" : "-", e) < 0)
		return -1;
	return etcd_link_open(&c->link, url, o, e);
}

const struct lock_store etcd_store = {
    .schemes = 1u << URL_ETCD,
    .size = sizeof(struct etcd_lock),
    .init = etcd_open,
    .try_acquire = etcd_try_acquire,
    .renew = etcd_renew,
    .release = etcd_release,
    .wait = etcd_wait,
    .processes = etcd_processes,
    .read_text = etcd_read_text,
    .write_text = etcd_write_text,
    .close = etcd_close,
    .list = etcd_list,
    .watch = etcd_watch,
    .force_release = etcd_force_release,
    .forced_releases = etcd_forced_releases,
    .check_health = etcd_check_health,
};
