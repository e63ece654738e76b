/*
 * ttl: implements `put --ttl`, which writes a key with a time to live.
 *
 * The key is locked by a session named SESSION_NAME, which deletes the key when it expires.
 * Another put with the same TTL renews the session.  A put with a different TTL moves the key to a
 * new session in one transaction.  `--ttl never` releases the key from its session.  A key that is
 * locked by any other session is not written.
 */
#include <unistd.h>

#include "base/text.h"
#include "live_keys.h"
#include "raftctl.h"

#define SESSION_NAME "raftctl put --ttl"
/*
 * Maximum number of attempts.  An attempt fails only if another client changes the key at the same
 * moment.
 */
#define TRIES        5

enum ttl_result { TTL_DONE, TTL_AGAIN, TTL_NOT_OURS };

/*
 * Appends the id of the session that holds the key.  Appends nothing if the key is missing or not
 * locked.
 */
static void get_ttl_key_holder(const struct ttl_put *p, struct buf *session)
{
	struct remote_request a = {.writes = false};
	const struct http_in *in;
	struct key_entry e = {.index = 0};
	struct json_member m;
	struct json_each it;

	remote_request_begin(&a, "GET", RAFTD_KV, span_str(p->key));
	in = client_request_or_die(p->st, &a);
	if (reply_has_data(p->st, in)) {
		begin_reply_array(p->st, in, &it);
		if (json_each_next(&it, &m))
			key_entry_parse(p->st, &m.value, &e);
		buf_add(session, e.session.data, e.session.len);
		out_check_memory(session);
	}
	key_entry_done(&e);
	remote_request_done(&a);
}

/*
 * Sets the value and locks the key with `session`.  Returns false if another session holds the key.
 */
static bool acquire_ttl_key(const struct ttl_put *p, const struct buf *session)
{
	struct raftd_write w = {
	    .acquire = buf_span(session), .has_flags = p->has_flags, .flags = p->flags};
	struct err e;

	return client_check(raftd_put(&p->st->remote, span_str(p->key), p->value, &w, &e), &e) == 1;
}

static void create_ttl_session(const struct ttl_put *p, struct buf *id)
{
	struct raftd_session s = {.name = span_str(SESSION_NAME),
	                          .behavior = "delete",
	                          .ttl_ns = p->ttl_ns,
	                          .has_lock_delay = true};
	struct err e;

	(void)client_check(raftd_session_create(&p->st->remote, &s, false, id, &e), &e);
}

static void destroy_ttl_session(const struct ttl_put *p, const struct buf *id)
{
	struct err e;

	(void)client_check(raftd_session_destroy(&p->st->remote, buf_span(id), &e), &e);
}

static enum ttl_result put_unlocked_ttl_key(const struct ttl_put *p)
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

static void add_ttl_operation(struct raftd_txn *t, const struct ttl_put *p, const char *verb,
                              const struct buf *session)
{
	raftd_txn_add(t, &(struct raftd_operation){.verb = verb,
	                                           .key = span_str(p->key),
	                                           .has_value = true,
	                                           .value = p->value,
	                                           .has_flags = true,
	                                           .flags = p->flags,
	                                           .session = buf_span(session)});
}

/* Moves the key from the session `from` to a new session with the requested TTL. */
static enum ttl_result move_to_new_ttl_session(const struct ttl_put *p, const struct buf *from)
{
	enum ttl_result result;
	struct raftd_txn t = {0};
	struct buf id = {0};
	struct json_doc d;
	struct err e;

	if (!text_is_utf8(p->key, span_str(p->key).len))
		tool_dief(TOOL_CONFIG,
		          "key '%s': cannot change its time to live, because the key is not UTF-8",
		          p->key);
	create_ttl_session(p, &id);
	add_ttl_operation(&t, p, "unlock", from);
	add_ttl_operation(&t, p, "lock", &id);
	result = client_check(raftd_txn_commit(&p->st->remote, &t, &d, &e), &e) == 1 ? TTL_DONE
	                                                                             : TTL_AGAIN;
	destroy_ttl_session(p, result == TTL_DONE ? from : &id);
	buf_done(&id);
	return result;
}

/*
 * Writes the key and releases it from `holder`, which may be empty.  The session is left to expire:
 * a concurrent `put --ttl` may lock the key with it again, and destroying it would delete that key.
 */
static enum ttl_result put_permanent_key(const struct ttl_put *p, const struct buf *holder)
{
	struct raftd_write w = {
	    .release = buf_span(holder), .has_flags = p->has_flags, .flags = p->flags};
	struct buf new_holder = {0};
	struct err e;
	bool is_done;

	if (client_check(raftd_put(&p->st->remote, span_str(p->key), p->value, &w, &e), &e) == 0)
		return TTL_AGAIN;
	/* A plain write keeps a time to live that another client has set since the key was read. */
	if (holder->len == 0)
		get_ttl_key_holder(p, &new_holder);
	is_done = new_holder.len == 0;
	buf_done(&new_holder);
	return is_done ? TTL_DONE : TTL_AGAIN;
}

static enum ttl_result put_locked_ttl_key(const struct ttl_put *p, const struct buf *holder)
{
	struct buf name = {0};
	struct err e;
	bool exists = get_session_field(p->st, buf_span(holder), "Name", &name);
	bool ours = exists && span_is(buf_span(&name), span_str(SESSION_NAME));

	buf_done(&name);
	if (!exists)
		return TTL_AGAIN;
	if (!ours)
		return TTL_NOT_OURS;
	if (p->ttl_ns == TTL_NEVER)
		return put_permanent_key(p, holder);
	if (get_session_ttl_ns(p->st, buf_span(holder)) != p->ttl_ns)
		return move_to_new_ttl_session(p, holder);
	if (client_check(raftd_session_renew(&p->st->remote, buf_span(holder), &e), &e) == 0)
		return TTL_AGAIN;
	return acquire_ttl_key(p, holder) ? TTL_DONE : TTL_AGAIN;
}

int ttl_put(const struct ttl_put *p)
{
	enum ttl_result result = TTL_AGAIN;
	struct buf holder = {0};

	for (int i = 0; i < TRIES && result == TTL_AGAIN; i++) {
		buf_clear(&holder);
		get_ttl_key_holder(p, &holder);
		if (holder.len > 0)
			result = put_locked_ttl_key(p, &holder);
		else if (p->ttl_ns == TTL_NEVER)
			result = put_permanent_key(p, &holder);
		else
			result = put_unlocked_ttl_key(p);
	}
	if (result == TTL_NOT_OURS)
		explain_no("key '%s' is locked by session %.*s", p->key, (int)holder.len,
		           holder.data);
	buf_done(&holder);
	if (result == TTL_AGAIN)
		tool_dief(TOOL_TEMPFAIL, "key '%s' keeps being changed by other clients", p->key);
	return result == TTL_DONE ? TOOL_OK : TOOL_NO;
}

static bool is_ttl_session(struct daemon_client *st, struct span id)
{
	struct json_member session;
	struct json_value name;
	struct json_each it;
	struct json_doc d;
	struct err ignored;

	if (raftd_session_list(&st->remote, id, &d, &ignored) < 0)
		return false;
	json_each_begin(&it, &d.value);
	if (!json_each_next(&it, &session))
		return false;
	name = json_each_find(&session.value, "Name");
	return json_string_is(&name, SESSION_NAME);
}

void ttl_explain_kept_expiry(struct daemon_client *st, struct span key)
{
	struct key_entry entry = {.index = 0};
	struct err ignored;

	if (tool_is_terminal(STDERR_FILENO) && fetch_key_entry(st, key, &entry, &ignored) > 0 &&
	    entry.session.len > 0 && is_ttl_session(st, buf_span(&entry.session)))
		tool_warn(
		    "key '%.*s' keeps its time to live and will expire; to make it permanent, "
		    "use 'raftctl put KEY VALUE --ttl never'",
		    (int)key.len, key.p);
	key_entry_done(&entry);
}
