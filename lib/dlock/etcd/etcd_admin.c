/*
 * etcd_admin: lists, watches and forcibly releases the locks in etcd (dlock/admin.h).
 *
 * The holders of a lock are the keys at the front of its queue, as many as the modes of all those
 * keys allow.  The record of a forced release is the key dlock-forced/TOKEN, which is written in
 * the same transaction as the release.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "dlock/etcd/etcd_impl.h"

#define RECORDS            "dlock-forced/"
#define RECORDS_END        "dlock-forced0" /* End of the key range: '0' follows '/' in ASCII. */
#define LOCKS_END          "dlock0"
/* Maximum number of keys that are read from a queue, which keeps the reply within 1 MiB. */
#define QUEUE_LISTED_MAX   150
#define RECORDS_LISTED_MAX 100
#define PAGE               1000 /* Number of keys per reply when all locks are listed. */
/* Maximum number of operations in a transaction (etcd's --max-txn-ops). */
#define TXN_MAX            128

struct etcd_queue_entry {
	uint64_t token, lease;
	size_t at, len; /* Offset and length of the holder's description in the queue's `text`. */
	unsigned max_holders;
	char key[ETCD_KEY_SIZE];
};

struct etcd_queue {
	size_t count;
	size_t holders; /* Number of entries at the front that hold the lock. */
	struct buf text;
	struct etcd_queue_entry entries[QUEUE_LISTED_MAX];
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
	*p = (struct etcd_queue_entry){.token = etcd_json_number(entry, "create_revision"),
	                               .lease = etcd_json_number(entry, "lease"),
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

static int etcd_read_queue_entries(struct etcd_lock *c, struct etcd_queue *q, int64_t deadline_ns,
                                   struct err *e)
{
	struct json_value entries;
	struct json_value header;
	struct buf body = {0};
	struct json_member m;
	struct json_each it;
	struct json_doc d;

	etcd_add_queue_range(&body, c, QUEUE_LISTED_MAX, false);
	if (etcd_link_call_ok(&c->link, "/v3/kv/range", &body, false, deadline_ns, &d, e) < 0)
		return -1;
	header = json_each_find(&d.value, "header");
	c->revision = etcd_json_number(&header, "revision");
	entries = json_each_find(&d.value, "kvs");
	if (entries.type != JSON_ARRAY)
		return 0;
	json_each_begin(&it, &entries);
	while (q->count < QUEUE_LISTED_MAX && json_each_next(&it, &m))
		if (etcd_add_queue_entry(c, q, &m.value, e) < 0)
			return -1;
	q->holders = etcd_count_holders(q);
	return buf_ok(&q->text, e);
}

static void etcd_free_queue(struct etcd_queue *q)
{
	if (q != NULL)
		buf_done(&q->text);
	free(q);
}

/*
 * Reads the lock's queue.  Returns a result that the caller frees with etcd_free_queue(), or NULL
 * on failure.
 */
static struct etcd_queue *etcd_read_queue(struct etcd_lock *c, int64_t deadline_ns, struct err *e)
{
	struct etcd_queue *q = calloc(1, sizeof(*q));

	if (q == NULL)
		err_set(e, ENOMEM, "out of memory");
	if (q != NULL && etcd_read_queue_entries(c, q, deadline_ns, e) == 0)
		return q;
	etcd_free_queue(q);
	return NULL;
}

/* Returns the remaining time of a lease in ms, or -1 if the request fails. */
static int64_t etcd_lease_left_ms(struct etcd_lock *c, uint64_t lease, int64_t deadline_ns)
{
	struct buf body = {0};
	struct json_doc d;
	struct err ignored;

	buf_printf(&body, "{\"ID\":\"%" PRIu64 "\"}", lease);
	if (etcd_link_call(&c->link, "/v3/lease/timetolive", &body, false, deadline_ns, &d,
	                   &ignored) <= 0)
		return -1;
	return (int64_t)etcd_json_number(&d.value, "TTL") * 1000;
}

int etcd_holders(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct etcd_queue *q = etcd_read_queue(c, deadline_ns, e);
	size_t holders;

	if (q == NULL)
		return -1;
	holders = q->holders;
	for (size_t i = holders; i-- > 0;) {
		const struct etcd_queue_entry *p = &q->entries[i];

		lock_format_holder(ret, p->token, etcd_lease_left_ms(c, p->lease, deadline_ns),
		                   (struct span){q->text.data + p->at, p->len});
	}
	etcd_free_queue(q);
	return buf_ok(ret, e) < 0 ? -1 : (int)holders;
}

int etcd_waiters(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct etcd_queue *q = etcd_read_queue((struct etcd_lock *)l, deadline_ns, e);
	int count;

	if (q == NULL)
		return -1;
	count = (int)(q->count - q->holders);
	for (size_t i = q->holders; i < q->count; i++)
		lock_format_holder(
		    ret, 0, -1, (struct span){q->text.data + q->entries[i].at, q->entries[i].len});
	etcd_free_queue(q);
	return buf_ok(ret, e) < 0 ? -1 : count;
}

/* ---- Listing all locks */

/*
 * Reads one page of keys, starting at *from, and appends their distinct lock names to *names, each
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
	size_t last = 0; /* Offset of the last name in *names. */
	int count = 0;
	int n;

	buf_add_str(&body, "{\"key\":\"");
	base64_encode(&body, from->data, from->len);
	buf_add_str(&body, "\",\"range_end\":\"");
	base64_encode(&body, LOCKS_END, strlen(LOCKS_END));
	buf_printf(&body, "\",\"limit\":\"%d\",\"keys_only\":true}", PAGE);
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
		if (names->len - last == len + 1 &&
		    memcmp(names->data + last, key.data + strlen(ETCD_PREFIX), len) == 0)
			continue;
		last = names->len;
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
	for (const char *name = NULL; n >= 0 && span_next_name(buf_span(&names), &name);) {
		if (etcd_encode_key(c->from, name, ",", e) < 0 ||
		    etcd_encode_key(c->to, name, "-", e) < 0)
			n = -1;
		else
			n = etcd_holders(l, ret, deadline_ns, e);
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

int etcd_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct etcd_queue *q = etcd_read_queue(c, deadline_ns, e);
	struct buf body = {0};
	char key[sizeof(RECORDS) + 20];
	struct json_doc d;

	if (q == NULL)
		return -1;
	if (q->holders == 0) {
		etcd_free_queue(q);
		return 0;
	}
	snprintf(key, sizeof(key), RECORDS "%020" PRIu64, q->entries[q->holders - 1].token);
	buf_add_str(&body, "{\"success\":[{\"request_put\":{\"key\":\"");
	base64_encode(&body, key, strlen(key));
	buf_add_str(&body, "\",\"value\":\"");
	base64_encode(&body, record.p, record.len);
	buf_add_str(&body, "\"}}");
	/* The transaction has no condition, so it always succeeds. */
	for (size_t i = 0; i < q->holders && i < TXN_MAX - 1; i++)
		buf_printf(&body, ",{\"request_delete_range\":{\"key\":\"%s\"}}",
		           q->entries[i].key);
	buf_add_str(&body, "]}");
	etcd_free_queue(q);
	return etcd_link_call_ok(&c->link, "/v3/kv/txn", &body, false, deadline_ns, &d, e);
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

	buf_add_str(&body, "{\"key\":\"");
	base64_encode(&body, RECORDS, strlen(RECORDS));
	buf_add_str(&body, "\",\"range_end\":\"");
	base64_encode(&body, RECORDS_END, strlen(RECORDS_END));
	buf_printf(&body, "\",\"limit\":\"%d\",\"sort_order\":\"DESCEND\",\"sort_target\":\"MOD\"}",
	           RECORDS_LISTED_MAX);
	n = etcd_link_get_range(&c->link, &body, deadline_ns, &it, e);
	if (n <= 0)
		return n;
	while (count < RECORDS_LISTED_MAX && json_each_next(&it, &m))
		found[count++] = json_each_find(&m.value, "value");
	for (int i = count - 1; i >= 0; i--) {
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
	if (etcd_link_call_ok(&c->link, "/v3/maintenance/status", &body, false, deadline_ns, &d,
	                      e) < 0)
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
