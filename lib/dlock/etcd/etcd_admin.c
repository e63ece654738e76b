/*
 * etcd_admin: lists, watches and forcibly releases the locks in etcd (dlock/admin.h).
 *
 * The holders of a lock are the keys at the front of its queue, as many as the modes of all those
 * keys allow.  The record of a forced release is the key dlock-forced/TOKEN, which is written
 * before the grants are revoked.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "dlock/etcd/etcd_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define RECORDS            "dlock-forced/"
#define RECORDS_END        "dlock-forced0" /* End of the key range: '0' follows '/' in ASCII. */
#define LOCKS_END          "dlock0"
#define RECORDS_LISTED_MAX 100
#define PAGE               1000 /* Number of keys per reply when all locks are listed. */

struct etcd_queue_entry {
	uint64_t token, lease;
	size_t at, len; /* Offset and length of the holder's description in the queue's `text`. */
	unsigned max_holders;
	bool is_revoked;
	char key[ETCD_KEY_SIZE];
};

struct etcd_queue {
	size_t count;
	size_t holders; /* Number of entries at the front that hold the lock. */
	struct buf text;
	struct etcd_queue_entry *entries;
};

/* ---- Reading a queue */

static int etcd_add_queue_entry(struct etcd_lock *c, struct etcd_queue *q,
                                const struct json_value *entry, struct err *e)
{
	struct json_value key = json_each_find(entry, "key");
	struct json_value value = json_each_find(entry, "value");
	struct etcd_queue_entry *p = &q->entries[q->count];

	if (key.type != JSON_STRING || key.escaped || key.len - 2 >= ETCD_KEY_SIZE)
		return etcd_link_bad_reply(&c->link, e);
	*p = (struct etcd_queue_entry){.token = json_each_u64(entry, "create_revision", 0),
	                               .lease = json_each_u64(entry, "lease", 0),
	                               .is_revoked = json_each_u64(entry, "version", 0) > 1,
	                               .at = q->text.len,
	                               .max_holders = etcd_key_max_holders(&key)};
	snprintf(p->key, sizeof(p->key), "%.*s", (int)key.len - 2, key.p + 1);
	if (value.type == JSON_STRING)
		(void)base64_decode(&q->text, value.p + 1, value.len - 2, e);
	p->len = q->text.len - p->at;
	q->count++;
	return 0;
}

/*
 * Returns how many keys at the front of the queue hold the lock: one exclusive holder, the holders
 * of a semaphore, or all shared holders.
 */
static size_t etcd_count_holders(const struct etcd_queue *q)
{
	unsigned max_holders = ETCD_HOLDERS_UNLIMITED;
	size_t n = 0;

	for (; n < q->count; n++) {
		if (max_holders > q->entries[n].max_holders)
			max_holders = q->entries[n].max_holders;
		if (n >= max_holders)
			break;
	}
	return n;
}

/* Reads the whole queue.  The caller must call etcd_queue_done() even after a failure. */
static int etcd_read_queue(struct etcd_lock *c, struct etcd_queue *q, int64_t deadline_ns,
                           struct err *e)
{
	struct json_value entries;
	struct json_value header;
	struct buf body = {0};
	struct json_member m;
	struct json_each it;
	struct json_doc d;

	etcd_add_queue_range(&body, c, 0, false);
	if (etcd_link_call_ok(&c->link, "/v3/kv/range", &body, deadline_ns, &d, e) < 0)
		return -1;
	header = json_each_find(&d.value, "header");
	c->revision = json_each_u64(&header, "revision", 0);
	entries = json_each_find(&d.value, "kvs");
	q->entries = calloc(json_each_count(&entries) + 1, sizeof(*q->entries));
	if (q->entries == NULL)
		return err_set(e, ENOMEM, "out of memory");
	json_each_begin(&it, &entries);
	while (json_each_next(&it, &m))
		if (etcd_add_queue_entry(c, q, &m.value, e) < 0)
			return -1;
	q->holders = etcd_count_holders(q);
	return buf_ok(&q->text, e);
}

static void etcd_queue_done(struct etcd_queue *q)
{
	buf_done(&q->text);
	free(q->entries);
}

/* Returns the member "TTL" (remaining) or "grantedTTL" of a lease in ms, or -1 on error. */
static int64_t etcd_lease_ms(struct etcd_lock *c, uint64_t lease, const char *member,
                             int64_t deadline_ns, struct err *e)
{
	struct json_doc d;
	const int n =
	    etcd_link_call_lease(&c->link, "/v3/lease/timetolive", lease, deadline_ns, &d, e);

	return n <= 0 ? n : (int64_t)json_each_u64(&d.value, member, 0) * 1000;
}

int etcd_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                   struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct etcd_queue q = {0};
	const int r = etcd_read_queue(c, &q, deadline_ns, e);
	const bool is_holder = role == LOCK_HOLDERS;
	const size_t count = is_holder ? q.holders : q.count - q.holders;
	struct err ignored;

	for (size_t i = 0; r == 0 && i < count; i++) {
		const struct etcd_queue_entry *p =
		    &q.entries[is_holder ? count - 1 - i : q.holders + i];
		const int64_t left_ms =
		    is_holder ? etcd_lease_ms(c, p->lease, "TTL", deadline_ns, &ignored) : -1;

		lock_format_holder(ret, is_holder ? p->token : 0, left_ms,
		                   (struct span){q.text.data + p->at, p->len});
	}
	etcd_queue_done(&q);
	return r < 0 || buf_ok(ret, e) < 0 ? -1 : (int)count;
}

/* ---- Listing all locks */

/*
 * Reads one page of keys, starting at *from, and appends their lock names to *names, each
 * followed by a NUL.  Sets *from to the start of the next page.  Returns the number of keys, or -1
 * on error.
 */
static int etcd_read_lock_names(struct etcd_lock *c, struct buf *from, struct buf *names,
                                int64_t deadline_ns, struct err *e)
{
	struct buf body = {0};
	struct buf key = {0};
	struct json_member m;
	struct json_each it;
	int count = 0;
	int n;

	buf_add_char(&body, '{');
	etcd_add_bytes(&body, "key", buf_span(from));
	etcd_add_bytes(&body, "range_end", span_str(LOCKS_END));
	buf_printf(&body, ",\"limit\":\"%d\",\"keys_only\":true}", PAGE);
	n = etcd_link_get_range(&c->link, &body, deadline_ns, &it, e);
	if (n <= 0)
		return n;
	for (; json_each_next(&it, &m); count++) {
		struct json_value v = json_each_find(&m.value, "key");
		const char *comma;
		size_t len;

		buf_clear(&key);
		if (v.type != JSON_STRING || base64_decode(&key, v.p + 1, v.len - 2, e) < 0)
			break;
		comma = memrchr(key.data, ',', key.len);
		len = comma != NULL ? (size_t)(comma - key.data) : key.len;
		if (len <= strlen(ETCD_PREFIX) || len - strlen(ETCD_PREFIX) > LOCK_NAME_MAX)
			continue;
		len -= strlen(ETCD_PREFIX);
		buf_add(names, key.data + strlen(ETCD_PREFIX), len);
		buf_add_char(names, '\0');
	}
	buf_clear(from);
	buf_add(from, key.data, key.len);
	buf_add_char(from, '\0'); /* Appending a NUL gives the next possible key. */
	buf_done(&key);
	return buf_ok(names, e) < 0 || buf_ok(from, e) < 0 ? -1 : count;
}

int etcd_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct buf names = {0};
	struct buf from = {0};
	int count = 0;
	int n;

	buf_add_str(&from, ETCD_PREFIX);
	do
		n = etcd_read_lock_names(c, &from, &names, deadline_ns, e);
	while (n == PAGE);
	buf_sort_names(&names);
	if (n >= 0)
		n = buf_ok(&names, e);
	for (const char *name = NULL; n >= 0 && span_next_name(buf_span(&names), &name);) {
		if (etcd_encode_key(c->from, name, ",", e) < 0 ||
		    etcd_encode_key(c->to, name, "-", e) < 0)
			n = -1;
		else
			n = etcd_processes(l, LOCK_HOLDERS, ret, deadline_ns, e);
		count += n;
	}
	buf_done(&names);
	buf_done(&from);
	return n < 0 ? -1 : count;
}

/* ---- Watching, forced releases and health */

int etcd_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	char keys[2 * ETCD_KEY_SIZE + 64];

	snprintf(keys, sizeof(keys), "\"key\":\"%s\",\"range_end\":\"%s\"", c->from, c->to);
	return etcd_watch_keys(c, keys, deadline_ns, e);
}

/*
 * Moves a holder's key to a new lease that is never renewed, which keeps the key's place in the
 * queue, and ends the holder's own lease.  The new lease is then restarted, because the holder may
 * have renewed in between.
 */
static int etcd_revoke_grant(struct etcd_lock *c, const struct etcd_queue_entry *p,
                             int64_t deadline_ns, struct err *e)
{
	const int64_t ttl_ms = etcd_lease_ms(c, p->lease, "grantedTTL", deadline_ns, e);
	struct buf body = {0};
	struct json_doc d;
	int n;

	if (ttl_ms <= 0)
		return (int)ttl_ms;
	c->link.ttl_ns = ttl_ms * CLOCK_NS_PER_MS;
	if (etcd_link_ensure_lease(&c->link, deadline_ns, e) < 0)
		return -1;
	buf_printf(&body,
	           "{\"compare\":[{\"target\":\"VERSION\",\"version\":\"1\",\"key\":\"%s\"}],"
	           "\"success\":[{\"request_put\":"
	           "{\"key\":\"%s\",\"ignore_value\":true,\"lease\":\"%" PRIu64 "\"}}]}",
	           p->key, p->key, c->link.lease);
	n = etcd_link_call_ok(&c->link, "/v3/kv/txn", &body, deadline_ns, &d, e);
	if (n >= 0)
		n = etcd_link_call_lease(&c->link, "/v3/lease/revoke", p->lease, deadline_ns, &d,
		                         e);
	if (n >= 0)
		n = etcd_link_renew(&c->link, deadline_ns, e);
	c->link.lease = 0; /* Closing the link would otherwise revoke the new lease. */
	return n;
}

static int etcd_store_record(struct etcd_lock *c, uint64_t token, struct span record,
                             int64_t deadline_ns, struct err *e)
{
	char key[sizeof(RECORDS) + 20];
	struct buf body = {0};
	struct json_doc d;

	snprintf(key, sizeof(key), RECORDS "%020" PRIu64, token);
	buf_add_char(&body, '{');
	etcd_add_bytes(&body, "key", span_str(key));
	etcd_add_bytes(&body, "value", record);
	buf_add_char(&body, '}');
	return etcd_link_call_ok(&c->link, "/v3/kv/put", &body, deadline_ns, &d, e);
}

int etcd_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct etcd_queue q = {0};
	int n = etcd_read_queue(c, &q, deadline_ns, e);

	if (n == 0 && q.holders > 0 && !q.entries[q.holders - 1].is_revoked)
		n = etcd_store_record(c, q.entries[q.holders - 1].token, record, deadline_ns, e);
	for (size_t i = 0; n >= 0 && i < q.holders; i++)
		if (!q.entries[i].is_revoked)
			n = etcd_revoke_grant(c, &q.entries[i], wait_deadline_ms(LOCK_REVOKE_MS),
			                      e);
	etcd_queue_done(&q);
	return n < 0 ? -1 : q.holders > 0;
}

/*
 * Requests the newest records first, because only RECORDS_LISTED_MAX fit into a reply, and then
 * appends them oldest first.
 */
int etcd_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct json_value found[RECORDS_LISTED_MAX];
	struct buf body = {0};
	struct json_member m;
	struct json_each it;
	int count = 0;
	int n;

	buf_add_char(&body, '{');
	etcd_add_bytes(&body, "key", span_str(RECORDS));
	etcd_add_bytes(&body, "range_end", span_str(RECORDS_END));
	buf_printf(&body, ",\"limit\":\"%d\",\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\"}",
	           RECORDS_LISTED_MAX);
	n = etcd_link_get_range(&c->link, &body, deadline_ns, &it, e);
	if (n <= 0)
		return n;
	while (count < RECORDS_LISTED_MAX && json_each_next(&it, &m))
		found[count++] = json_each_find(&m.value, "value");
	for (int i = count - 1; i >= 0; i--) {
		/* cppcheck-suppress uninitvar ; the first `count` elements are set. */
		if (found[i].type == JSON_STRING)
			(void)base64_decode(ret, found[i].p + 1, found[i].len - 2, e);
		buf_add_char(ret, '\n');
	}
	return buf_ok(ret, e) < 0 ? -1 : count;
}

int etcd_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct json_value version;
	struct buf body = {0};
	struct json_doc d;

	buf_add_str(&body, "{}");
	/*
	 * Some versions of etcd show the status only to administrators.  Locks do not depend on it,
	 * so a refusal is not an error.
	 */
	if (etcd_link_call_ok(&c->link, "/v3/maintenance/status", &body, deadline_ns, &d, e) < 0)
		return e->code == EPERM ? 0 : -1;
	version = json_each_find(&d.value, "version");
	if (version.type == JSON_STRING)
		snprintf(ret->server, sizeof(ret->server), "etcd %.*s", (int)version.len - 2,
		         version.p + 1);
	if (json_each_find(&d.value, "errors").type == JSON_ARRAY) {
		ret->problem_id = "server-errors";
		ret->problem = "etcd reports errors, such as a full database";
		ret->remedy =
		    "check the output of 'etcdctl endpoint status' and 'etcdctl alarm list'";
	}
	return 0;
}
