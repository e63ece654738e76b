/*
 * etcd_note: stores the note and the run history of a lock in the etcd keys dlock-note/NAME and
 * dlock-runs/NAME, which are not attached to a lease.
 */
#include <stdint.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "dlock/etcd/etcd_impl.h"

#define NOTE     "dlock-note/"
#define RUNS     "dlock-runs/"
#define RUNS_END "dlock-runs0" /* The first key that sorts after all keys with the prefix RUNS. */

static void add_note_key(struct buf *b, const struct etcd_lock *c, enum lock_text kind)
{
	char key[sizeof(NOTE) + LOCK_NAME_MAX];

	snprintf(key, sizeof(key), "%s%s", kind == LOCK_NOTE ? NOTE : RUNS, c->lock.options.name);
	buf_add_char(b, '{');
	etcd_add_bytes(b, "key", span_str(key));
}

int etcd_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                   struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct buf body = {0};
	struct json_member m;
	struct json_each it;
	int n;

	add_note_key(&body, c, kind);
	if (l->options.name[0] == '\0')
		etcd_add_bytes(&body, "range_end", span_str(RUNS_END));
	buf_add_char(&body, '}');
	n = etcd_link_get_range(&c->link, &body, deadline_ns, &it, e);
	while (n > 0 && json_each_next(&it, &m)) {
		struct json_value value = json_each_find(&m.value, "value");

		if (value.type == JSON_STRING &&
		    base64_decode(ret, value.p + 1, value.len - 2, e) < 0)
			n = -1;
	}
	return n < 0 ? -1 : buf_ok(ret, e);
}

/* The transaction first checks that our key in the queue still exists. */
int etcd_write_text(struct lock *l, enum lock_text kind, struct span text, int64_t deadline_ns,
                    struct err *e)
{
	struct etcd_lock *c = (struct etcd_lock *)l;
	struct buf body = {0};
	struct json_doc d;

	buf_printf(&body,
	           "{\"compare\":[{\"target\":\"CREATE\",\"result\":\"GREATER\",\"key\":\"%s\","
	           "\"create_revision\":\"0\"}],\"success\":[{\"request_put\":",
	           c->own_key);
	add_note_key(&body, c, kind);
	etcd_add_bytes(&body, "value", text);
	buf_add_str(&body, "}}]}");
	if (etcd_link_call_ok(&c->link, "/v3/kv/txn", &body, deadline_ns, &d, e) < 0)
		return -1;
	return json_each_find(&d.value, "succeeded").type != JSON_NONE;
}
