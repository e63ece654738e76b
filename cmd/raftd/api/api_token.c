#include "api_token.h"

#include <string.h>

#include "api_route.h"
#include "cluster/members.h"
#include "net/secure/channel.h"
#include "raftd/client/token.h"
#include "raftd/kv/token.h"

static_assert(HASH_BLAKE2B_LEN + GRANT_PREFIXES_MAX <= KV_NOTE_MAX, "a token fits in a note");

/* ---- Reading tokens */

static struct tokens_line token_of_session(const struct kv_session *s)
{
	struct tokens_line line = {
	    .grant = {.is_token = true, .name = s->spec.name, .prefixes = s->spec.note}};

	if (s->spec.note.len >= sizeof(line.hash)) {
		line.grant.right = grant_right_by_name(s->spec.node);
		memcpy(line.hash, span_take(&line.grant.prefixes, sizeof(line.hash)).p,
		       sizeof(line.hash));
	}
	return line;
}

static bool find_token_by_name(const struct raftd_api *api, struct span name,
                               struct tokens_line *ret)
{
	unsigned char id[ID_LEN];
	struct kv_session s;

	kv_token_id(id, name);
	if (api->node == NULL || !kv_session_get(node_kv(api->node), id, &s))
		return false;
	*ret = token_of_session(&s);
	return true;
}

struct grant api_token_grant(const struct raftd_api *api, struct span token)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct tokens_line line;

	hash_blake2b_256(token.p, token.len, hash);
	if (find_token_by_name(api, raftd_token_name(token), &line) &&
	    hash_is_equal(hash, line.hash, sizeof(hash)))
		return line.grant;
	return (struct grant){.is_token = true};
}

static bool try_token_key(struct channel *s, const struct kv_session_spec *spec)
{
	return kv_is_token_id(spec->id) && spec->note.len >= HASH_BLAKE2B_LEN &&
	       channel_try_key(s, (const unsigned char *)spec->note.p);
}

void api_find_token_key(void *state, struct channel *s)
{
	struct raftd_node *node = ((const struct raftd_api *)state)->node;
	const struct raft_entry *entry;
	struct kv_command c;
	struct err ignored;

	if (node == NULL)
		return;
	for (struct kv_session t = {0}; kv_token_next(node_kv(node), &t);)
		if (try_token_key(s, &t.spec))
			return;
	/*
	 * A node that has just started has not applied its log, and must not report that a token is
	 * unknown.  The handshake grants no right, so an entry need not be committed.
	 */
	for (uint64_t i = kv_applied_index(node_kv(node)) + 1;
	     (entry = raft_entry(node_raft(node), i)) != NULL; i++)
		if (entry->type == RAFT_ENTRY_COMMAND &&
		    kv_command_get(&c, entry->data, &ignored) == 0 && c.type == KV_SESSION_CREATE &&
		    try_token_key(s, &c.session))
			return;
}

static void send_token_list(struct api_read *r)
{
	const struct kv *kv = node_kv(r->wait.api->node);
	const uint64_t index = kv_sessions_index(kv);
	struct api_head h = {0};
	struct buf text = {0};
	struct err e;

	for (struct kv_session s = {0}; kv_token_next(kv, &s);) {
		const struct tokens_line line = token_of_session(&s);

		tokens_put_line(&text, &line);
		buf_add_char(&text, '\n');
	}
	api_add_read_headers(&h, r->wait.api, &r->query, index > 0 ? index : 1);
	if (buf_ok(&text, &e) < 0)
		api_reply_text(api_wait_end(&r->wait), 500, e.msg);
	else
		api_send_text(api_wait_end(&r->wait), 200, &h, buf_span(&text));
	buf_done(&text);
}

/* chordd follows the list with blocking queries. */
static void serve_token_list(const struct api_request *r)
{
	struct api_read *read = api_read_new(r, sizeof(*read));

	if (read == NULL)
		return;
	read->query.stale = false;
	read->watch.kind = KV_WATCH_SESSIONS;
	read->reply = send_token_list;
	api_read_begin(read);
}

static void send_own_rights(const struct api_request *r)
{
	const struct grant g = dispatch_grant(r);
	struct buf json = {0};

	buf_add_char(&json, '{');
	grant_put_json(&json, &g);
	buf_add_char(&json, '}');
	api_send_json(r->call, &json);
}

/* ---- Adding and removing tokens */

static const char name_in_use_text[] = "a token with this name exists already";

static void on_token_command_applied(void *arg, enum node_outcome outcome, uint64_t,
                                     struct span result)
{
	struct api_wait *w = arg;
	struct http_call *c;
	struct kv_result got;
	struct err e;

	w->ticket = NULL;
	c = api_wait_end(w);
	if (outcome != NODE_DONE)
		api_reply_outcome(c, outcome);
	else if (kv_result_get(&got, result, &e) < 0)
		api_reply_text(c, 500, e.msg);
	else if (got.code == KV_OK)
		api_reply_text(c, 200, "true");
	else
		api_reply_text(c, 409,
		               got.code == KV_SESSION_EXISTS ? name_in_use_text
		                                             : "the cluster has too many sessions");
}

static void propose_token_command(const struct api_request *r, struct kv_command *c)
{
	struct api_wait *w = api_wait_new(r, sizeof(*w));

	kv_token_id(c->session.id, r->rest);
	if (w != NULL)
		api_propose(w, c, on_token_command_applied);
}

/*
 * An old member would ignore the token, and drop it at a restore.  Once a token exists, all members
 * have been upgraded, so that a member that is down no longer prevents a new token.
 */
static bool refuse_if_member_is_old(const struct api_request *r, size_t token_count)
{
	const struct raftd_api *api = r->api;
	struct members m;

	members_get(api, &m);
	for (const struct member *p = m.member; p < m.member + m.count; p++) {
		const struct hello *h =
		    cluster_peers_hello(cluster_get_peers(api->cluster), p->node);

		if (p->is_self || (h != NULL ? h->supports_tokens : token_count > 0))
			continue;
		api_reply_textf(r->call, h != NULL ? 501 : 503, "member '%s' at %s %s", p->name,
		                p->address,
		                h != NULL ? "is too old for tokens; upgrade it first"
		                          : "is down, and the first token needs all members");
		return true;
	}
	return false;
}

static void create_token_session(const struct api_request *r, const struct tokens_line *line)
{
	struct kv_command c = {.type = KV_SESSION_CREATE};
	char note[KV_NOTE_MAX];

	memcpy(note, line->hash, sizeof(line->hash));
	memcpy(note + sizeof(line->hash), line->grant.prefixes.p, line->grant.prefixes.len);
	c.session =
	    (struct kv_session_spec){.behavior = KV_RELEASE,
	                             .name = line->grant.name,
	                             .node = span_str(grant_right_name(line->grant.right)),
	                             .note = {note, sizeof(line->hash) + line->grant.prefixes.len}};
	propose_token_command(r, &c);
}

static void add_token(const struct api_request *r)
{
	const size_t count = kv_token_count(node_kv(raftd_api_of(r)->node));
	struct span body = r->body;
	struct tokens_line line, old;
	struct err e;
	const bool exists = find_token_by_name(r->api, r->rest, &old);
	const int found = tokens_parse_line(span_cut(&body, '\n'), &line, &e);

	if (found < 0)
		api_reply_text(r->call, 400, e.msg);
	else if (found == 0 || body.len > 0 || !line.grant.is_token ||
	         line.grant.right < GRANT_READ || !span_is(line.grant.name, r->rest) ||
	         !raftd_token_name_is_valid(r->rest))
		api_reply_text(r->call, 400, "the body must be the line of a token with this name");
	else if (exists && hash_is_equal(line.hash, old.hash, sizeof(old.hash)))
		api_reply_text(r->call, 200, "true"); /* The client has lost the first reply. */
	else if (exists)
		api_reply_text(r->call, 409, name_in_use_text);
	else if (count >= TOKENS_MAX)
		api_reply_textf(r->call, 409, "a cluster can have at most %d tokens", TOKENS_MAX);
	else if (!refuse_if_member_is_old(r, count))
		create_token_session(r, &line);
}

static void remove_token(const struct api_request *r)
{
	struct tokens_line old;

	if (find_token_by_name(r->api, r->rest, &old))
		propose_token_command(r, &(struct kv_command){.type = KV_SESSION_DESTROY});
	else
		api_reply_text(r->call, 200, "false");
}

static void serve_token_change(const struct api_request *r)
{
	struct api_request current = *r;

	current.query.stale = false;
	api_confirm_read(&current, span_is(r->method, span_str("PUT")) ? add_token : remove_token);
}

static void serve_own_rights(const struct api_request *r)
{
	api_confirm_read(r, send_own_rights);
}

const struct route api_token_routes[] = {
    {"", "GET", ROUTE_ADMIN, serve_token_list},
    {"?", "PUT,DELETE", ROUTE_ADMIN, serve_token_change},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};

const struct route api_self_routes[] = {
    {"", "GET", ROUTE_STATUS, serve_own_rights},
    {NULL, NULL, ROUTE_CLOSED, NULL},
};
