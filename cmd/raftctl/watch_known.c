/*
 * watch_known: derives watch events by comparing successive replies, for stores that report only
 * the current keys.
 */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "watch.h"

#define REPLY_TIMEOUT_NS (10 * CLOCK_NS_PER_SEC)

/* ---- The list of known keys */

static uint32_t entry_checksum(const struct key_entry *e)
{
	return crc32c(crc32c(0, &e->flags, sizeof(e->flags)), e->value.data, e->value.len);
}

static void known_list_add(struct known_list *l, const struct key_entry *e)
{
	char *key = tool_alloc(1, e->key.len + 1);

	if (e->key.len > 0)
		memcpy(key, e->key.data, e->key.len);
	l->v = watch_grow_array(l->v, l->n, &l->cap, sizeof(*l->v));
	l->v[l->n++] = (struct known_key){key, e->key.len, e->index, entry_checksum(e)};
}

void known_list_done(struct known_list *l)
{
	for (size_t i = 0; i < l->n; i++)
		free(l->v[i].key);
	free(l->v);
	*l = (struct known_list){0};
}

static int compare_known_keys(const void *a, const void *b)
{
	const struct known_key *x = a;
	const struct known_key *y = b;

	return span_compare((struct span){x->key, x->len}, (struct span){y->key, y->len});
}

static struct known_key *find_known_key(const struct known_list *l, const struct key_entry *e)
{
	struct known_key k = {.key = e->key.data, .len = e->key.len};

	return l->n == 0 ? NULL : bsearch(&k, l->v, l->n, sizeof(*l->v), compare_known_keys);
}

/* ---- Finding the changes */

/*
 * Returns true if the entry is new or has changed.  Also marks the key in the old list as still
 * existing, by setting its index to 0.
 */
static bool is_new_or_changed(struct key_watch *w, const struct key_entry *e)
{
	struct known_key *was = find_known_key(&w->known, e);
	uint64_t index = was != NULL ? was->index : 0;

	if (was != NULL)
		was->index = 0;
	if (!w->compared)
		return w->has_since && e->index > w->since;
	return was == NULL || index != e->index || was->sum != entry_checksum(e);
}

static void collect_changed_entries(struct key_watch *w, const struct http_in *in,
                                    struct known_list *now)
{
	struct key_entry e = {.index = 0};
	struct json_member m;
	struct json_each it;

	begin_reply_array(&w->st, in, &it);
	while (json_each_next(&it, &m)) {
		key_entry_parse(&w->st, &m.value, &e);
		e.has_value = true;
		/* Use the key from the command line, since JSON may have mangled its bytes. */
		if (w->key != NULL) {
			buf_clear(&e.key);
			buf_add_str(&e.key, w->key);
		}
		if (is_new_or_changed(w, &e))
			watch_add_put_event(w, &e);
		known_list_add(now, &e);
	}
	key_entry_done(&e);
}

/*
 * Resets --since to 0 if the store has not reached that index.  Such an index comes from another
 * store and would hide the current keys.  The node has just served a read, so its own index is up
 * to date.
 */
static void reset_since_if_ahead(struct key_watch *w)
{
	const struct http_in *in;
	struct json_doc d;
	uint64_t last;
	struct err e;
	const int status = request_node_status(&w->st, 0, &in, &e);

	if (status != TOOL_OK)
		tool_die(status, &e);
	if (http_in_status(in) != 200) /* Consul does not report its latest index. */
		return;
	parse_reply_or_die(&w->st, in, &d);
	last = json_each_u64(&d.value, "Index", 0);
	if (last == 0 || last >= w->since)
		return;
	tool_warn("the store has not reached index %ju, which must be from another cluster; "
	          "reporting all current keys",
	          (uintmax_t)w->since);
	w->since = 0;
}

/*
 * Adds a delete event if the watched key, which does not exist at the start of the watch, was
 * deleted after the --since index.
 */
static void report_earlier_deletion(struct key_watch *w)
{
	struct raftd_since since = {.is_known = true, .index = w->since};
	struct remote_request a = {.writes = false};
	struct key_entry e = {.index = 0};
	const struct http_in *in;
	struct json_member m;
	struct json_each it;
	struct err unused;
	bool is_known = false;

	remote_request_begin(&a, "GET", "/v1/changes/", span_str(w->key));
	/*
	 * The store has just replied, so do not retry.  If this request fails, the key is simply
	 * treated as absent.
	 */
	if (raftd_fetch_changes(&w->st.remote, &a, &since, clock_mono_ns() + REPLY_TIMEOUT_NS, &in,
	                        &unused) == 0) {
		begin_reply_array(&w->st, in, &it);
		while (json_each_next(&it, &m)) {
			key_entry_parse(&w->st, &m.value, &e);
			if (!e.is_deletion || !span_is(buf_span(&e.key), span_str(w->key)))
				continue;
			watch_add_delete_event(w, buf_span(&e.key), e.index);
			is_known = true;
		}
		/*
		 * The store has forgotten some deletions.  Report a deletion anyway, because the
		 * reader may still know the key.
		 */
		if (!is_known && http_in_header(in, "X-Raftd-Missed").len > 0)
			watch_add_delete_event(w, span_str(w->key), raftd_reply_index(in));
	}
	key_entry_done(&e);
	remote_request_done(&a);
}

/* Compares the reply with the known keys, and then makes the reply's keys the known keys. */
bool watch_diff_keys(struct key_watch *w, const struct http_in *in)
{
	struct known_list now = {0};
	uint64_t index = raftd_reply_index(in);

	if (!w->since_checked && index < w->since) {
		w->since_checked = true;
		reset_since_if_ahead(w);
		w->query.index = 0;
		return false;
	}
	w->is_all = !w->compared && w->has_since && w->since == 0;
	if (reply_has_data(&w->st, in))
		collect_changed_entries(w, in, &now);
	else if (!w->compared && w->key != NULL && w->has_since && !(w->once && w->since == 0))
		report_earlier_deletion(w);
	for (size_t i = 0; i < w->known.n; i++)
		if (w->known.v[i].index != 0)
			watch_add_delete_event(
			    w, (struct span){w->known.v[i].key, w->known.v[i].len}, index);
	if (now.n > 0)
		qsort(now.v, now.n, sizeof(*now.v), compare_known_keys);
	known_list_done(&w->known);
	w->known = now;
	w->compared = true;
	return true;
}
