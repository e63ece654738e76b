/*
 * ttl: writes a key with or without a time to live.
 *
 * A key with a time to live is locked by a session named SESSION_NAME, which deletes the key when
 * it expires.  Another put with the same TTL renews the session.  A put with a different TTL moves
 * the key to a new session in one transaction.  A write without a TTL also unlocks the key, and
 * leaves the session to expire: a concurrent `put --ttl` may lock the key with that session again,
 * and destroying the session would then delete the key.
 *
 * The client does this with ordinary operations, so that it works with Consul, and so that the
 * meaning of a log entry does not depend on the release of the node that applies it.
 */
#include <errno.h>
#include <string.h>

#include "raftctl.h"

#define SESSION_NAME "raftctl put --ttl"
/*
 * Maximum number of attempts.  An attempt fails only if another client changes the key at the same
 * moment.
 */
#define TRIES        5

enum ttl_result { TTL_DONE, TTL_AGAIN, TTL_NOT_OURS };

/* Writes the value under the conditions in `w`.  Returns false if a condition is not met. */
static bool send_value(const struct key_write *p, struct raftd_write w)
{
	struct err e;

	w.has_flags = p->flags != 0;
	w.flags = p->flags;
	return client_check(raftd_put(&p->st->remote, p->key, p->value, &w, &e), &e) == 1;
}

/* Sets the value and locks the key.  Returns false if another session holds the key. */
static bool acquire_ttl_key(const struct key_write *p, const struct buf *session)
{
	return send_value(p, (struct raftd_write){.acquire = buf_span(session)});
}

/* Sets the value and unlocks the key.  Returns false if `session` no longer holds the key. */
static bool release_ttl_key(const struct key_write *p, const struct buf *session)
{
	return send_value(p, (struct raftd_write){.release = buf_span(session)});
}

enum key_holder { HOLDER_NONE, HOLDER_TTL, HOLDER_CLIENT, HOLDER_ENDED };

static enum key_holder classify_key_holder(struct daemon_client *st, const struct key_entry *entry)
{
	struct json_value session, name;
	struct json_doc d;
	struct err e;
	int n;

	if (entry->session.len == 0)
		return HOLDER_NONE;
	n = raftd_session_list(&st->remote, buf_span(&entry->session), &d, &e);
	/* A session of `put --ttl` has the rights of its key, so a hidden session is a client's. */
	if (n < 0 && e.code == EPERM && strstr(e.msg, "this session") != NULL)
		return HOLDER_CLIENT;
	(void)client_check(n, &e);
	session = json_each_first(&d.value);
	if (session.type == JSON_NONE)
		return HOLDER_ENDED;
	name = json_each_find(&session, "Name");
	return json_string_is(&name, SESSION_NAME) ? HOLDER_TTL : HOLDER_CLIENT;
}

bool key_has_ttl(struct daemon_client *st, const struct key_entry *entry)
{
	return classify_key_holder(st, entry) == HOLDER_TTL;
}

/* ---- Writes with a time to live */

static void create_ttl_session(const struct key_write *p, struct buf *id)
{
	struct raftd_session s = {.name = span_str(SESSION_NAME),
	                          .key = p->key,
	                          .behavior = "delete",
	                          .ttl_ns = p->ttl_ns,
	                          .has_lock_delay = true};
	struct err e;

	(void)client_check(raftd_session_create(&p->st->remote, &s, false, id, &e), &e);
}

static void destroy_ttl_session(const struct key_write *p, const struct buf *id)
{
	struct err e;

	(void)client_check(raftd_session_destroy(&p->st->remote, buf_span(id), &e), &e);
}

static enum ttl_result put_unlocked_ttl_key(const struct key_write *p)
{
	enum ttl_result result = TTL_DONE;
	struct buf id = {0};

	create_ttl_session(p, &id);
	if (!acquire_ttl_key(p, &id)) {
		destroy_ttl_session(p, &id);
		result = TTL_AGAIN;
	}
	buf_done(&id);
	return result;
}

static void add_ttl_operation(struct raftd_txn *t, const struct key_write *p, const char *verb,
                              const struct buf *session)
{
	raftd_txn_add(t, &(struct raftd_operation){.verb = verb,
	                                           .key = p->key,
	                                           .has_value = true,
	                                           .value = p->value,
	                                           .has_flags = true,
	                                           .flags = p->flags,
	                                           .session = buf_span(session)});
}

/* Moves the key from the session `from` to a new session with the requested TTL. */
static enum ttl_result move_to_new_ttl_session(const struct key_write *p, const struct buf *from)
{
	enum ttl_result result;
	struct raftd_txn t = {0};
	struct buf id = {0};
	struct json_doc d;
	struct err e;

	require_txn_key(p->st, p->key);
	create_ttl_session(p, &id);
	add_ttl_operation(&t, p, "unlock", from);
	add_ttl_operation(&t, p, "lock", &id);
	result = client_check(raftd_txn_commit(&p->st->remote, &t, &d, &e), &e) == 1 ? TTL_DONE
	                                                                             : TTL_AGAIN;
	destroy_ttl_session(p, result == TTL_DONE ? from : &id);
	buf_done(&id);
	return result;
}

static enum ttl_result renew_ttl_key(const struct key_write *p, const struct buf *holder)
{
	struct err e;

	if (get_session_ttl_ns(p->st, buf_span(holder)) != p->ttl_ns)
		return move_to_new_ttl_session(p, holder);
	if (client_check(raftd_session_renew(&p->st->remote, buf_span(holder), &e), &e) == 0)
		return TTL_AGAIN;
	return acquire_ttl_key(p, holder) ? TTL_DONE : TTL_AGAIN;
}

/* ---- Permanent writes */

void key_remove_late_ttl(const struct key_write *written)
{
	struct key_entry now = {.index = 0};

	if (fetch_key_or_die(written->st, written->key, &now) &&
	    span_is(buf_span(&now.value), written->value) && key_has_ttl(written->st, &now))
		(void)release_ttl_key(written, &now.session);
	key_entry_done(&now);
}

/*
 * The index proves that the key has no time to live at the moment of the write.  If another client
 * was faster, the second write has no condition, so that a busy key cannot starve this client.
 */
static void put_key_without_ttl(const struct key_write *p, const struct key_entry *old)
{
	if (send_value(p, (struct raftd_write){RAFTD_IF_INDEX(old->index)}))
		return;
	(void)send_value(p, (struct raftd_write){0});
	key_remove_late_ttl(p);
}

static bool cas_key_with_ttl(const struct key_write *p, const struct key_entry *old)
{
	struct raftd_txn t = {0};
	struct json_doc d;
	struct err e;

	require_txn_key(p->st, p->key);
	raftd_txn_add(&t, &(struct raftd_operation){
			      .verb = "check-index", .key = p->key, RAFTD_IF_INDEX(old->index)});
	add_ttl_operation(&t, p, "unlock", &old->session);
	return client_check(raftd_txn_commit(&p->st->remote, &t, &d, &e), &e) == 1;
}

bool key_cas(const struct key_write *p, uint64_t index)
{
	struct key_entry old = {.index = 0};
	const bool has_ttl = index != 0 && fetch_key_for_write(p->st, p->key, &old) &&
	                     old.index == index && key_has_ttl(p->st, &old);
	const bool is_done = has_ttl ? cas_key_with_ttl(p, &old)
	                             : send_value(p, (struct raftd_write){RAFTD_IF_INDEX(index)});

	key_entry_done(&old);
	return is_done;
}

/* ---- Choosing the write */

static enum ttl_result try_key_put(const struct key_write *p, const struct key_entry *old)
{
	const enum key_holder holder = classify_key_holder(p->st, old);

	if (holder == HOLDER_ENDED)
		return TTL_AGAIN;
	if (holder == HOLDER_CLIENT && p->ttl_ns != 0)
		return TTL_NOT_OURS;
	if (p->ttl_ns != 0 && p->ttl_ns != TTL_NEVER)
		return holder == HOLDER_TTL ? renew_ttl_key(p, &old->session)
		                            : put_unlocked_ttl_key(p);
	if (holder != HOLDER_TTL || !release_ttl_key(p, &old->session))
		put_key_without_ttl(p, old);
	return TTL_DONE;
}

bool key_put(const struct key_write *p)
{
	enum ttl_result result = TTL_AGAIN;
	struct key_entry old = {.index = 0};

	for (int i = 0; i < TRIES && result == TTL_AGAIN; i++) {
		(void)fetch_key_for_write(p->st, p->key, &old);
		result = try_key_put(p, &old);
	}
	if (result == TTL_NOT_OURS)
		explain_no("key '%.*s' is locked by session %.*s", (int)p->key.len, p->key.p,
		           (int)old.session.len, old.session.data);
	key_entry_done(&old);
	if (result == TTL_AGAIN)
		tool_dief(TOOL_TEMPFAIL, "key '%.*s' keeps being changed by other clients",
		          (int)p->key.len, p->key.p);
	return result == TTL_DONE;
}
