/* api_ring: the HTTP routes that show a node's view of the ring, trace lookups, and list names. */
#include <stdlib.h>
#include <sys/stat.h>

#include "api/api.h"
#include "base/container_of.h"
#include "base/json/json_out.h"
#include "chordd/address.h"
#include "chordd/large.h"

#define GROUPS_PAGE_ENTRIES 4096
#define NAMES_MAX           1000 /* Maximum number of names that one reply covers. */
/* How long a node with a duplicate id is listed after its last message. */
#define DUPLICATE_NS        UINT64_C(30000000000)

/* ---- /v1/node */

static void put_peer_json(struct buf *b, const struct chord_peer *p)
{
	buf_printf(b, "{\"id\":\"%s\",\"address\":\"%s\"}", chord_id_format(&p->id).text,
	           chord_address_format(p).text);
}

static void put_peers_json(struct buf *b, const char *name, const struct chord_peer *peers,
                           size_t count)
{
	json_out_key(b, name);
	buf_add_char(b, '[');
	for (size_t i = 0; i < count; i++) {
		if (i > 0)
			buf_add_char(b, ',');
		put_peer_json(b, &peers[i]);
	}
	buf_add_char(b, ']');
}

/* Appends an object member whose value is the node `p`, or null if `p` is NULL. */
static void put_peer_member(struct buf *b, const char *name, const struct chord_peer *p)
{
	json_out_key(b, name);
	if (p != NULL)
		put_peer_json(b, p);
	else
		buf_add_str(b, "null");
}

static void put_arcs_json(struct buf *b, const char *name, const struct chord_losses *l)
{
	json_out_key(b, name);
	buf_add_char(b, '[');
	for (size_t i = 0; i < l->count; i++)
		buf_printf(b, "%s{\"from\":\"%s\",\"to\":\"%s\"}", i > 0 ? "," : "",
		           chord_id_format(&l->loss[i].arc.from).text,
		           chord_id_format(&l->loss[i].arc.to).text);
	buf_add_char(b, ']');
}

static void put_replication_json(struct buf *b, const struct replicator *k)
{
	struct chord_peer holders[CHORD_REPLICAS_MAX];
	const struct chord_losses lost = replicator_lost_arcs(k);
	const struct chord_losses forgotten = replicator_forgotten_arcs(k);

	if (k->node->restart.missing.count > 0 && ring_is_member(&k->node->ring))
		json_add_str(
		    b, "waiting",
		    "nodes with the only copies of some records have not returned since the ring "
		    "stopped; start them, or accept the loss with 'chordctl check --forget'");
	for (size_t i = 0; i < k->holders; i++)
		holders[i] = k->holder[i].at;
	put_peers_json(b, "holders", holders, k->holders);
	json_add_bool(b, "settled", replicator_is_settled(k));
	json_add_bool(b, "copied", replicator_is_fully_copied(k));
	put_arcs_json(b, "lost", &lost);
	put_arcs_json(b, "forgotten", &forgotten);
}

static void put_absent_nodes_json(struct buf *b, struct absent_nodes *a)
{
	absent_expire(a, ring_node_wall_ms());
	json_out_key(b, "absent");
	buf_add_char(b, '[');
	for (size_t i = 0; i < a->count; i++) {
		buf_add_str(b, i > 0 ? ",{" : "{");
		put_peer_member(b, "node", &a->node[i].at);
		json_add_time(b, "since", (int64_t)a->node[i].since_ms * 1000000);
		buf_add_char(b, '}');
	}
	buf_add_char(b, ']');
}

/* After a failed reload the node keeps its old tokens, so a removed token would still work. */
static bool is_token_file_invalid(const char *path)
{
	struct tokens tokens;
	struct stat st;
	struct err ignored;

	/* A pipe can be read only once. */
	if (path == NULL || (stat(path, &st) == 0 && S_ISFIFO(st.st_mode)))
		return false;
	if (tokens_load(&tokens, path, &ignored) < 0)
		return true;
	tokens_done(&tokens);
	return false;
}

void api_node(const struct api_request *r)
{
	static const char *const states[] = {
	    [CHORD_OUTSIDE] = "outside", [CHORD_JOINING] = "joining", [CHORD_MEMBER] = "member"};
	struct ring_node *n = chordd_api_of(r)->node;
	const struct chord_store_stat st = chord_store_get_stat(n->disk.store);
	const struct chord_view v = ring_get_view(&n->ring);
	struct buf b = {0}, waiting = {0};

	buf_add_char(&b, '{');
	put_peer_member(&b, "node", v.me);
	api_put_hex(&b, "ring", n->ring.id);
	json_add_str(&b, "state", chordd_api_of(r)->leaving ? "leaving" : states[v.state]);
	json_add_str(&b, "version", SHOAL_VERSION);
	json_add_u64(&b, "replicas", n->cfg.replicas);
	json_add_u64(&b, "write_quorum", n->cfg.write_quorum);
	json_add_u64(&b, "read_quorum", n->cfg.read_quorum);
	put_peer_member(&b, "predecessor", v.pred);
	put_peers_json(&b, "successors", v.successors, v.successor_count);
	put_peers_json(&b, "fingers", v.fingers, v.finger_count);
	put_replication_json(&b, &n->replicator);
	put_absent_nodes_json(&b, &n->absent);
	json_add_bool(&b, "merging", n->merge.running);
	json_add_bool(&b, "disk_full", n->disk.is_full);
	json_add_bool(&b, "token_file_invalid", is_token_file_invalid(r->serve->cfg.token_file));
	if (r->serve->cfg.token_file != NULL)
		json_add_u64_string(&b, "tokens_digest", tokens_digest(serve_tokens(r->serve)));
	if (r->serve->cfg.has_own_tokens) {
		json_add_u64(&b, "raftd_tokens", chordd_api_of(r)->raftd.tokens.count);
		json_add_bool(&b, "raftd_tokens_missing", !chordd_api_of(r)->raftd.is_valid);
	}
	json_add_bool(&b, "large_values", chord_store_has_large_values(n->disk.store));
	json_add_bool(&b, "restores_lost", true); /* The previous chordctl requires this. */
	if (n->duplicate_ns != 0 && alarms_now() - n->duplicate_ns < DUPLICATE_NS)
		put_peer_member(&b, "duplicate", &n->duplicate);
	if (v.state != CHORD_MEMBER && !n->ring.leaving) {
		ring_describe_wait(&n->ring, &waiting);
		json_add_span(&b, "waiting", buf_span(&waiting));
		buf_done(&waiting);
	}
	json_add_u64(&b, "records", st.records);
	json_add_u64(&b, "bytes", st.bytes);
	buf_add_char(&b, '}');
	api_send_json(r->call, &b);
}

/* The reply lists the cleared arcs, because the client may not have seen the newest of them. */
void api_lost(const struct api_request *r)
{
	struct replicator *k = &chordd_api_of(r)->node->replicator;
	const struct chord_losses lost = replicator_lost_arcs(k);
	struct buf b = {0};
	struct err e;

	if (replicator_forget_losses(k, &e) < 0) {
		api_reply_text(r->call, 500, e.msg);
		return;
	}
	neighbours_forget_absent(chordd_api_of(r)->neighbours, chordd_api_of(r)->node);
	if (lost.count == 0) {
		api_reply_text(r->call, 200, "");
		return;
	}
	buf_add_char(&b, '{');
	put_arcs_json(&b, "forgotten", &lost);
	buf_add_char(&b, '}');
	api_send_json(r->call, &b);
}

/* ---- /v1/trace */

struct trace {
	struct pending_call wait; /* Must be the first member. */
	struct ring_lookup lookup;
	struct ring_lookup_step steps[CHORD_LOOKUP_REQUESTS_MAX];
};

static void on_trace_cancelled(struct pending_call *w)
{
	struct trace *t = (struct trace *)w;

	ring_lookup_cancel(&t->lookup);
	free(t);
}

static void put_lookup_step_json(struct buf *b, const struct ring_lookup_step *s)
{
	static const char *const asked[] = {[CHORD_FIND_OWNER] = "who owns it",
	                                    [CHORD_FIND_ALL] = "all before it",
	                                    [CHORD_FIND_CONFIRM] = "is it yours"};
	static const char *const found[] = {[0] = "none",
	                                    [CHORD_MINE] = "it is mine",
	                                    [CHORD_OWNER] = "this one owns it",
	                                    [CHORD_NEARER] = "these are nearer",
	                                    [CHORD_BEFORE] = "one before me",
	                                    [CHORD_UNSURE] = "ask again"};

	buf_add_char(b, '{');
	put_peer_member(b, "node", &s->at);
	json_add_str(b, "asked", asked[s->how]);
	json_add_str(b, "answer", s->replied_ns == 0 ? "silence" : found[s->found]);
	json_add_u64(b, "microseconds",
	             s->replied_ns == 0 ? 0 : (s->replied_ns - s->sent_ns) / 1000);
	buf_add_char(b, '}');
}

static void on_trace_done(struct ring_lookup *f)
{
	struct trace *t = container_of(f, struct trace, lookup);
	struct http_call *c = t->wait.call;
	struct buf b = {0};

	http_call_set_user(c, NULL);
	buf_add_char(&b, '{');
	json_add_str(&b, "id", chord_id_format(&f->l.key).text);
	put_peer_member(&b, "from", &f->l.from);
	put_peer_member(&b, "owner", f->l.state == CHORD_LOOKUP_FOUND ? &f->l.owner : NULL);
	json_out_key(&b, "steps");
	buf_add_char(&b, '[');
	for (size_t i = 0; i < f->step_count; i++) {
		if (i > 0)
			buf_add_char(&b, ',');
		put_lookup_step_json(&b, &t->steps[i]);
	}
	buf_add_str(&b, "]}");
	api_send_json(c, &b);
	free(t);
}

void api_trace(const struct api_request *r)
{
	struct buf name = {0};
	struct chord_id key;
	struct trace *t;
	const int has_name = dispatch_get_param(r, "name", &name);
	const bool is_admitted = has_name >= 0 && api_admit_name(r, GRANT_READ, buf_span(&name));

	if (has_name > 0)
		key = chord_id_of_name(buf_span(&name));
	buf_done(&name);
	if (!is_admitted || (has_name == 0 && !api_get_id(r, "id", &key)))
		return;
	t = calloc(1, sizeof(*t));
	if (t == NULL) {
		api_reply_text(r->call, 500, "out of memory");
		return;
	}
	t->wait = (struct pending_call){.call = r->call, .cancel = on_trace_cancelled};
	t->lookup.done = on_trace_done;
	t->lookup.steps = t->steps;
	http_call_set_user(r->call, t);
	ring_lookup_start(&chordd_api_of(r)->node->ring, &t->lookup, &key);
}

/* ---- /v1/sum and /v1/names: the records on this node. */

void api_sum(const struct api_request *r)
{
	struct chord_arc arc;
	struct chord_sum sum;
	struct buf b = {0};

	if (!api_get_arc(r, &arc))
		return;
	chord_index_sum(chord_store_index(chordd_api_of(r)->node->disk.store), &arc,
	                ring_node_wall_ms(), &sum);
	buf_add_char(&b, '{');
	json_add_u64(&b, "records", sum.records);
	api_put_hex(&b, "sum", sum.mix[0]);
	api_put_hex(&b, "sum2", sum.mix[1]);
	buf_add_char(&b, '}');
	api_send_json(r->call, &b);
}

static void put_name_line(struct buf *b, const struct chord_record *record)
{
	buf_add_char(b, '{');
	json_add_span(b, "name", record->name);
	json_add_str(b, "version", chord_version_format(&record->version).text);
	json_add_u64(b, "size", chord_value_size(record));
	api_put_expiry(b, record->expires_ms);
	buf_add_str(b, "}\n");
}

/*
 * Appends one page of the names in an arc that start with `prefix`, in id order.  Sets *ret_next to
 * the position at which the next page starts.
 */
static void put_names_page(struct ring_node *n, const struct chord_arc *arc, struct span prefix,
                           struct buf *lines, struct chord_id *ret_next)
{
	const struct chord_index *ix = chord_store_index(n->disk.store);
	struct chord_arc rest = *arc;
	uint64_t now = ring_node_wall_ms();
	struct buf room = {0};
	struct chord_record record;
	size_t count = 0;

	do {
		const struct chord_entry *at = chord_index_first_named(ix, &rest, prefix);

		rest.from = at != NULL ? at->id : rest.to;
		if (at != NULL && !chord_has_expired(at->expires_ms, now) &&
		    disk_read(&n->disk, &rest.from, &room, &record)) {
			put_name_line(lines, &record);
			count++;
		}
	} while (count < NAMES_MAX && !chord_id_equal(&rest.from, &rest.to));
	*ret_next = rest.from;
	buf_done(&room);
}

void api_names(const struct api_request *r)
{
	struct chord_arc arc;
	struct chord_id next;
	struct buf prefix = {0};
	struct buf lines = {0};

	if (api_get_arc(r, &arc) && dispatch_get_param(r, "prefix", &prefix) >= 0 &&
	    api_admit_name(r, GRANT_READ, buf_span(&prefix))) {
		put_names_page(chordd_api_of(r)->node, &arc, buf_span(&prefix), &lines, &next);
		api_send_lines(r, &lines, &arc, &next);
	}
	buf_done(&lines);
	buf_done(&prefix);
}

/* Appends "GROUP" for a piece, and "GROUP SIZE NAME" for a head. */
static void put_group_line(struct ring_node *n, const struct chord_entry *entry, struct buf *lines)
{
	struct chord_group group = chord_group_of_id(&entry->id);
	struct chord_record r = {0};
	struct chord_head head = {0};
	struct buf room = {0};

	if (entry->is_head && disk_read(&n->disk, &entry->id, &room, &r)) {
		head = chord_head_decode(r.value);
		group = chord_group_of_upload(r.name, &head.upload);
	}
	buf_printf(lines, "%016jx%016jx", (uintmax_t)group.w[0], (uintmax_t)group.w[1]);
	if (head.size > 0)
		buf_printf(lines, " %ju %.*s", (uintmax_t)head.size, (int)r.name.len, r.name.p);
	buf_add_char(lines, '\n');
	buf_done(&room);
}

/* Lists the heads and pieces of an arc, so that `chordctl check` can count them. */
void api_groups(const struct api_request *r)
{
	struct ring_node *n = chordd_api_of(r)->node;
	const struct chord_index *ix = chord_store_index(n->disk.store);
	const struct chord_entry *at;
	struct buf lines = {0};
	struct chord_arc arc;
	struct chord_id id = {0};

	if (!api_get_arc(r, &arc))
		return;
	at = chord_index_first(ix, &arc);
	for (int visited = 0; at != NULL && visited < GROUPS_PAGE_ENTRIES; visited++) {
		id = at->id;
		if ((at->kind == CHORD_PIECE || at->is_head) && !at->deleted && !at->is_cached)
			put_group_line(n, at, &lines);
		at = chord_index_next(ix, &arc, &id);
	}
	api_send_lines(r, &lines, &arc, at != NULL ? &id : &arc.to);
	buf_done(&lines);
}
