/*
 * raftd_admin: lists, watches and forcibly releases the locks in raftd (dlock/admin.h).
 *
 * Every holder and waiter has a session whose name contains its description.  The waiters are the
 * sessions that name the lock but do not hold it.  The record of a forced release is the key
 * dlock,forced/[DIRECTORY/]TOKEN, with the lock's directory and the token of the revoked grant.
 * These keys are outside dlock/, so they cannot be mistaken for locks.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "dlock/raftd/raftd_impl.h"
#include "net/http/http_date.h"
#include "os/clock.h"
#include "os/wait.h"

#define RECORDS          "dlock,forced/"
#define SESSION_NAME_MAX 1024 /* Maximum length in bytes of a session name in raftd. */
#define NAME_PREFIX      "dlock "
#define WATCH_SLACK_MS   5000

void raftd_lock_session_name(struct buf *to, struct span holder)
{
	size_t at = to->len;
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	struct err ignored;

	buf_add_str(to, NAME_PREFIX);
	buf_add(to, holder.p, holder.len);
	if (to->len - at <= SESSION_NAME_MAX)
		return;
	/*
	 * The name is too long.  Drop the member "command", which is the only long member and is
	 * not essential.
	 */
	to->len = at;
	buf_add_str(to, NAME_PREFIX "{");
	if (json_scan(holder.p, holder.len, &d, &ignored) < 0 || d.value.type != JSON_OBJECT)
		return;
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m)) {
		if (json_key_is(&m, "command"))
			continue;
		if (to->data[to->len - 1] != '{')
			buf_add_char(to, ',');
		buf_add(to, m.key - 1, m.key_len + 2);
		buf_add_char(to, ':');
		buf_add(to, m.value.p, m.value.len);
	}
	buf_add_char(to, '}');
}

/* ---- Sorting a list by an index */

struct indexed_value {
	uint64_t index;
	struct json_value value;
};

static int compare_indexes(const void *a, const void *b)
{
	const struct indexed_value *x = a;
	const struct indexed_value *y = b;

	return x->index < y->index ? -1 : x->index > y->index;
}

/* Sorts the elements of an array by a member.  Returns their number, or -1.  Free *ret. */
static int sort_by_index(const struct json_value *list, const char *key, struct indexed_value **ret,
                         struct err *e)
{
	struct json_member m;
	struct json_each it;
	int count = 0;

	*ret = calloc(json_each_count(list) + 1, sizeof(**ret));
	if (*ret == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (json_each_begin(&it, list); json_each_next(&it, &m);)
		(*ret)[count++] = (struct indexed_value){json_each_u64(&m.value, key, 0), m.value};
	qsort(*ret, (size_t)count, sizeof(**ret), compare_indexes);
	return count;
}

/* ---- Sessions and holders */

/* Reads the list of all sessions, or only the session `id` if that is not empty. */
static int fetch_lock_sessions(struct raftd_lock *h, struct span id, int64_t deadline_ns,
                               struct json_doc *d, struct err *e)
{
	h->remote.deadline_ns = deadline_ns;
	return raftd_session_list(&h->remote, id, d, e) < 0 ? raftd_lock_map_error(h, e) : 0;
}

int raftd_lock_session_index(struct raftd_lock *h, uint64_t *ret, int64_t deadline_ns,
                             struct err *e)
{
	struct json_value session;
	struct json_doc d;

	if (fetch_lock_sessions(h, raftd_lock_session(h), deadline_ns, &d, e) < 0)
		return -1;
	session = json_each_first(&d.value);
	*ret = json_each_u64(&session, "CreateIndex", 0);
	if (*ret == 0)
		buf_clear(&h->session);
	return *ret > 0;
}

/* Returns the time in ms until a session expires, or -1 if the server does not report it. */
static int64_t find_session_left_ms(const struct json_value *sessions, struct span id)
{
	struct json_member m;
	struct json_each it;

	json_each_begin(&it, sessions);
	while (json_each_next(&it, &m)) {
		struct json_value v = json_each_find(&m.value, "ID");

		if (v.type == JSON_STRING && span_is((struct span){v.p + 1, v.len - 2}, id))
			return (int64_t)json_each_u64(&m.value, "LeftMs", UINT64_MAX);
	}
	return -1;
}

static int list_raftd_holders(struct raftd_lock *h, struct buf *ret, int64_t deadline_ns,
                              struct err *e)
{
	char session[RAFTD_SESSION_MAX + 1];
	struct buf holder = {0};
	struct raftd_entry entry;
	struct json_doc d;

	if (raftd_lock_get(h, h->key, "", deadline_ns, &entry, e) < 0)
		return -1;
	if (entry.session.p == NULL) {
		struct buf ignored = {0};
		int n = raftd_seat_holders(h, ret, &ignored, deadline_ns, e);

		buf_done(&ignored);
		return n;
	}
	raftd_lock_decode_value(&entry, &holder);
	snprintf(session, sizeof(session), "%.*s", (int)entry.session.len, entry.session.p);
	if (fetch_lock_sessions(h, span_str(session), deadline_ns, &d, e) < 0)
		d.value.type = JSON_NONE;
	lock_format_holder(ret, entry.fence, find_session_left_ms(&d.value, span_str(session)),
	                   buf_span(&holder));
	buf_done(&holder);
	return buf_ok(ret, e) < 0 ? -1 : 1;
}

/* ---- Waiters */

/*
 * Returns true if the name of a session shows that it belongs to a holder or waiter of our lock.
 * *ret then contains the description of that process.
 */
static bool session_is_for_lock(const struct raftd_lock *h, const struct json_value *session,
                                struct buf *ret)
{
	const size_t prefix = strlen(NAME_PREFIX);
	const struct json_value *lock;
	struct json_doc d;
	struct err ignored;

	buf_clear(ret);
	if (!json_each_text(session, "Name", ret) || ret->len <= prefix ||
	    memcmp(ret->data, NAME_PREFIX, prefix) != 0)
		return false;
	buf_consume(ret, prefix);
	if (json_scan(ret->data, ret->len, &d, &ignored) < 0)
		return false;
	lock = json_find(&d, "name");
	return lock != NULL && json_string_is(lock, h->lock.options.name);
}

/* Appends the ids of the sessions that hold the lock to *ret, each followed by a space. */
static int get_holder_session_ids(struct raftd_lock *h, struct buf *ret, int64_t deadline_ns,
                                  struct err *e)
{
	struct buf ignored = {0};
	struct raftd_entry entry;
	int n;

	if (raftd_lock_get(h, h->key, "", deadline_ns, &entry, e) < 0)
		return -1;
	if (entry.session.p != NULL)
		buf_add(ret, entry.session.p, entry.session.len);
	buf_add_char(ret, ' ');
	n = raftd_seat_holders(h, &ignored, ret, deadline_ns, e);
	buf_done(&ignored);
	return n < 0 ? -1 : 0;
}

static bool session_id_is_listed(const struct buf *sessions, const struct json_value *id)
{
	return id->type == JSON_STRING && id->len > 2 &&
	       memmem(sessions->data, sessions->len, id->p + 1, id->len - 2) != NULL;
}

static int list_raftd_waiters(struct raftd_lock *h, struct buf *ret, int64_t deadline_ns,
                              struct err *e)
{
	struct indexed_value *sessions = NULL;
	struct buf holders = {0};
	struct buf waiter = {0};
	struct json_doc d;
	int n = -1, count = 0;

	if (get_holder_session_ids(h, &holders, deadline_ns, e) == 0 &&
	    fetch_lock_sessions(h, (struct span){NULL, 0}, deadline_ns, &d, e) == 0)
		n = sort_by_index(&d.value, "CreateIndex", &sessions, e);
	for (int i = 0; i < n; i++) {
		const struct json_value id = json_each_find(&sessions[i].value, "ID");

		if (session_id_is_listed(&holders, &id) ||
		    !session_is_for_lock(h, &sessions[i].value, &waiter))
			continue;
		lock_format_holder(ret, 0, -1, buf_span(&waiter));
		count++;
	}
	free(sessions);
	buf_done(&holders);
	buf_done(&waiter);
	return n < 0 || buf_ok(ret, e) < 0 ? -1 : count;
}

int raftd_lock_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                         struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;

	return role == LOCK_HOLDERS ? list_raftd_holders(h, ret, deadline_ns, e)
	                            : list_raftd_waiters(h, ret, deadline_ns, e);
}

/* ---- Listing all locks */

/* Copies a reply into *copy, so that *d stays valid after the next request. */
static int copy_reply(struct json_doc *d, struct buf *copy, struct err *e)
{
	buf_add(copy, d->value.p, d->value.len);
	return buf_ok(copy, e) < 0 ? -1 : json_scan(copy->data, copy->len, d, e);
}

int raftd_lock_list(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	struct json_doc sessions;
	struct json_doc keys;
	struct buf copy = {0};
	struct json_member m;
	struct json_each it;
	int count = 0;
	int r = fetch_lock_sessions(h, (struct span){NULL, 0}, deadline_ns, &sessions, e);

	if (r == 0 && (r = copy_reply(&sessions, &copy, e)) == 0)
		r = raftd_lock_read_all(h, RAFTD_LOCK_KEYS, deadline_ns, &keys, e);
	if (r == 0)
		json_each_begin(&it, &keys.value);
	while (r == 0 && json_each_next(&it, &m)) {
		struct raftd_entry entry;

		r = raftd_lock_parse_entry(&m.value, &entry, e);
		if (r < 0 || entry.session.p == NULL)
			continue;
		raftd_lock_format_holder(ret, &entry,
		                         find_session_left_ms(&sessions.value, entry.session));
		count++;
	}
	buf_done(&copy);
	return r < 0 || buf_ok(ret, e) < 0 ? -1 : count;
}

/* ---- Watching, forced releases and health */

/*
 * Watches all keys that start with the lock's key, to include the seats.  The watch keeps its own
 * index, because the index of a single key can lag behind that of the prefix, and the query would
 * then return immediately every time.
 */
int raftd_lock_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	int64_t until_ns = lock_min_ns(deadline_ns, wait_deadline_ms(RAFTD_LOCK_WAIT_MS));
	int64_t left_ms = (until_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;
	struct raftd_entry entry;
	char query[80];
	int r;

	if (left_ms <= 0)
		return 0;
	snprintf(query, sizeof(query), "?recurse&index=%" PRIu64 "&wait=%" PRId64 "ms",
	         h->watch_index, left_ms);
	r = raftd_lock_get(h, h->key, query, until_ns + WATCH_SLACK_MS * CLOCK_NS_PER_MS, &entry,
	                   e);
	if (r == 0)
		h->watch_index = h->index;
	return r;
}

static int store_forced_release_record(struct raftd_lock *h, uint64_t fence, struct span record,
                                       struct err *e)
{
	char key[sizeof(RECORDS) + LOCK_NAME_MAX + TEXT_U64_LEN];
	int n;

	snprintf(key, sizeof(key), RECORDS "%.*s%020" PRIu64, raftd_lock_directory_len(h),
	         h->lock.options.name, fence);
	n = raftd_put(&h->remote, span_str(key), record, &(struct raftd_write){.repeats = true}, e);
	return n < 0 ? raftd_lock_map_error(h, e) : 0;
}

/* Creates a session with the same TTL as another.  Returns 0 if the other session has ended. */
static int create_session_like(struct raftd_lock *h, struct span other, struct buf *ret_id,
                               struct err *e)
{
	struct raftd_session s = {.name = span_str("revoked by dlock"),
	                          .key = span_str(h->key),
	                          .has_lock_delay = true,
	                          .no_checks = true};
	struct json_value session, ttl;
	struct json_doc d;
	char text[32] = "";

	if (raftd_session_list(&h->remote, other, &d, e) < 0)
		return -1;
	session = json_each_first(&d.value);
	if (session.type == JSON_NONE)
		return 0;
	ttl = json_each_find(&session, "TTL");
	if (ttl.type == JSON_STRING)
		snprintf(text, sizeof(text), "%.*s", (int)ttl.len - 2, ttl.p + 1);
	if (text_duration_ns(text, &s.ttl_ns, e) < 0)
		s.ttl_ns = LOCK_TTL_NS;
	return raftd_session_create(&h->remote, &s, true, ret_id, e) < 0 ? -1 : 1;
}

/*
 * Moves a holder's key to a new session that is never renewed, and ends the holder's own session.
 * The key's flags keep the holder's token.  The new session is then restarted, because the holder
 * may have renewed in between.
 */
static int revoke_grant(struct raftd_lock *h, const struct raftd_entry *entry, struct span key,
                        struct err *e)
{
	struct raftd_txn t = {.repeats = true};
	struct buf session = {0};
	struct buf holder = {0};
	struct json_doc d;
	int n = create_session_like(h, entry->session, &session, e);

	if (n > 0) {
		raftd_lock_decode_value(entry, &holder);
		raftd_txn_add(&t, &(struct raftd_operation){
				      .verb = "unlock", .key = key, .session = entry->session});
		raftd_txn_add(&t, &(struct raftd_operation){.verb = "lock",
		                                            .key = key,
		                                            .has_value = true,
		                                            .value = buf_span(&holder),
		                                            .has_flags = true,
		                                            .flags = entry->fence,
		                                            .session = buf_span(&session)});
		if (raftd_txn_commit(&h->remote, &t, &d, e) < 0 ||
		    raftd_session_renew(&h->remote, buf_span(&session), e) < 0 ||
		    raftd_session_destroy(&h->remote, entry->session, e) < 0)
			n = -1;
	}
	buf_done(&session);
	buf_done(&holder);
	return n < 0 ? raftd_lock_map_error(h, e) : 0;
}

/* Returns true if the entry is the lock's key or a seat, and is held.  Stores its key in *ret. */
static bool is_grant_of_lock(const struct raftd_lock *h, const struct raftd_entry *entry,
                             struct buf *ret)
{
	const size_t len = strlen(h->key);
	struct err ignored;

	buf_clear(ret);
	return entry->session.p != NULL && raftd_entry_key(entry, ret, &ignored) == 0 &&
	       (ret->len == len || (ret->len > len && ret->data[len] == *RAFTD_SEATS));
}

int raftd_lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	bool is_held = false, is_recorded = false;
	struct buf copy = {0}, key = {0};
	struct raftd_entry entry;
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	int r = raftd_lock_read(h, h->key, "?recurse", deadline_ns, &d, e);

	if (r == 0 && (r = copy_reply(&d, &copy, e)) == 0)
		json_each_begin(&it, &d.value);
	while (r == 0 && json_each_next(&it, &m)) {
		r = raftd_lock_parse_entry(&m.value, &entry, e);
		if (r < 0 || !is_grant_of_lock(h, &entry, &key))
			continue;
		is_held = true;
		if (entry.flags != 0)
			continue;
		h->remote.deadline_ns = wait_deadline_ms(LOCK_REVOKE_MS);
		if (!is_recorded)
			r = store_forced_release_record(h, entry.fence, record, e);
		is_recorded = true;
		if (r == 0)
			r = revoke_grant(h, &entry, buf_span(&key), e);
	}
	buf_done(&copy);
	buf_done(&key);
	return r < 0 ? -1 : is_held;
}

int raftd_lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct indexed_value *records = NULL;
	struct json_doc d;
	int count;

	if (raftd_lock_read_all((struct raftd_lock *)l, RECORDS, deadline_ns, &d, e) < 0)
		return -1;
	count = sort_by_index(&d.value, "ModifyIndex", &records, e);
	for (int i = 0; i < count; i++) {
		const struct raftd_entry entry = {.value =
		                                      json_each_find(&records[i].value, "Value")};

		raftd_lock_decode_value(&entry, ret);
		buf_add_char(ret, '\n');
	}
	free(records);
	return buf_ok(ret, e) < 0 ? -1 : count;
}

int raftd_lock_own_prefixes(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;

	h->remote.deadline_ns = deadline_ns;
	if (e->code != EPERM)
		return -1;
	return raftd_own_prefixes(&h->remote, true, ret, e) < 0 ? raftd_lock_map_error(h, e) : 0;
}

int raftd_lock_check_health(struct lock *l, struct lock_health *ret, int64_t deadline_ns,
                            struct err *e)
{
	struct remote_request q = {.deadline_ns = deadline_ns};
	struct raftd_lock *h = (struct raftd_lock *)l;
	const struct http_in *reply;
	struct json_value version;
	struct json_value now;
	struct json_doc d;
	int n;

	remote_request_begin(&q, "GET", "/v1/status/raft", (struct span){NULL, 0});
	n = remote_call(&h->remote, &q, &reply, e);
	remote_request_done(&q);
	if (n < 0 && (h->remote.status == 0 || e->code == EPERM))
		return raftd_lock_map_error(h, e);
	/* Consul lacks this endpoint, but gives its time in the Date header of every reply. */
	if (n == 0 && http_in_status(reply) != 200 &&
	    http_date_parse(http_in_header(reply, "Date"), &ret->now_ns, e) == 0)
		return 0;
	if (h->remote.status != 200)
		return err_set(e, LOCK_UNSUPPORTED, "'%s' is not a raftd server",
		               httpc_host(h->remote.http));
	if (raftd_parse_reply_json(&h->remote, reply, &d, e) < 0)
		return raftd_lock_map_error(h, e);
	now = json_each_find(&d.value, "Time");
	if (now.type == JSON_STRING && text_get_time(now.p + 1, now.len - 2, &ret->now_ns, e) < 0)
		ret->now_ns = 0;
	version = json_each_find(&d.value, "Version");
	snprintf(ret->server, sizeof(ret->server), "raftd %.*s",
	         version.type == JSON_STRING ? (int)version.len - 2 : 0,
	         version.type == JSON_STRING ? version.p + 1 : "");
	return 0;
}
