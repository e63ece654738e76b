/*
 * walk: visits all nodes of the ring by following successors until the first node is reached again.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/text.h"
#include "chordctl.h"

#define NODES_MAX 100000

const char *ring_walk_summary(const struct ring_walk *w)
{
	static char text[2 * ERR_MSG_MAX];

	snprintf(text, sizeof(text), "%s%s", w->findings[0].text,
	         w->finding_count > 1 ? "; 'chordctl check' lists further problems" : "");
	return text;
}

/* Returns the array with room for an element after the first `count`. */
static void *reserve_element(void *array, size_t count, size_t *room, size_t size)
{
	if (count < *room)
		return array;
	*room = 2 * count + 16;
	return tool_grow_array(array, count, *room, size);
}

void ring_walk_add_problem(struct ring_walk *w, enum ring_problem kind, const char *name,
                           const char *fmt, ...)
{
	struct ring_finding *f;
	va_list ap;

	w->findings = reserve_element(w->findings, w->finding_count, &w->finding_room, sizeof(*f));
	f = &w->findings[w->finding_count++];
	f->kind = kind;
	snprintf(f->name, sizeof(f->name), "%s", name);
	va_start(ap, fmt);
	vsnprintf(f->text, sizeof(f->text), fmt, ap);
	va_end(ap);
}

struct short_id short_id(const struct chord_id *id)
{
	struct short_id s = {""};

	memcpy(s.text, chord_id_format(id).text, SHORT_ID);
	return s;
}

/* ---- Parsing the reply to /v1/node. */

struct span get_raw_json_string(const struct json_value *v, const char *name)
{
	const struct json_value s = json_each_find(v, name);

	return s.type == JSON_STRING ? (struct span){s.p + 1, s.len - 2} : span_str("");
}

static bool parse_json_peer(struct json_value v, struct chord_peer *ret)
{
	return chord_id_parse(get_raw_json_string(&v, "id"), &ret->id) == 0 &&
	       chord_address_parse(get_raw_json_string(&v, "address"), ret) == 0;
}

static size_t parse_peer_list(const struct json_value *v, const char *name,
                              struct chord_peer ret[CHORD_PEERS_MAX])
{
	struct json_value list = json_each_find(v, name);
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	json_each_begin(&it, &list);
	while (count < CHORD_PEERS_MAX && json_each_next(&it, &m))
		count += parse_json_peer(m.value, &ret[count]);
	return count;
}

size_t ring_walk_parse_arcs(const struct json_value *v, const char *name,
                            struct chord_arc ret[LOST_MAX])
{
	struct json_value list = json_each_find(v, name);
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	json_each_begin(&it, &list);
	while (count < LOST_MAX && json_each_next(&it, &m))
		count +=
		    chord_id_parse(get_raw_json_string(&m.value, "from"), &ret[count].from) == 0 &&
		    chord_id_parse(get_raw_json_string(&m.value, "to"), &ret[count].to) == 0;
	return count;
}

static void parse_absent_list(const struct json_value *v, struct walked_node *p)
{
	struct json_value list = json_each_find(v, "absent");
	struct json_each it;
	struct json_member m;

	json_each_begin(&it, &list);
	while (p->absent_count < ABSENT_MAX && json_each_next(&it, &m)) {
		struct reported_absent_node *a = &p->absent[p->absent_count];
		const struct span since = get_raw_json_string(&m.value, "since");
		struct chord_peer at;

		if (!parse_json_peer(json_each_find(&m.value, "node"), &at))
			continue;
		memcpy(a->address, chord_address_format(&at).text, CHORD_ADDRESS_MAX);
		snprintf(a->since, sizeof(a->since), "%.*s", (int)since.len, since.p);
		p->absent_count++;
	}
}

static bool is_json_member_true(const struct json_value *v, const char *name)
{
	const struct json_value member = json_each_find(v, name);

	return member.type == JSON_BOOL && *member.p == 't';
}

static bool parse_walked_node(const struct http_in *in, struct walked_node *p)
{
	const struct span body = http_in_body(in);
	struct span ring, waiting;
	struct json_doc d;
	struct err e;
	uint64_t id;

	*p = (struct walked_node){.replicas = 0};
	if (http_in_status(in) != 200 || json_scan(body.p, body.len, &d, &e) < 0)
		return false;
	p->replicas = json_each_u64(&d.value, "replicas", UINT64_MAX);
	p->records = json_each_u64(&d.value, "records", UINT64_MAX);
	if (!parse_json_peer(json_each_find(&d.value, "node"), &p->at) ||
	    p->replicas == UINT64_MAX || p->records == UINT64_MAX)
		return false;
	p->read_quorum = json_each_u64(&d.value, "read_quorum", 0);
	memcpy(p->address, chord_address_format(&p->at).text, CHORD_ADDRESS_MAX);
	p->has_pred = parse_json_peer(json_each_find(&d.value, "predecessor"), &p->pred);
	(void)parse_json_peer(json_each_find(&d.value, "duplicate"), &p->duplicate);
	p->is_member = span_is(get_raw_json_string(&d.value, "state"), span_str("member"));
	p->settled = is_json_member_true(&d.value, "settled");
	p->merging = is_json_member_true(&d.value, "merging");
	p->is_disk_full = is_json_member_true(&d.value, "disk_full");
	p->has_large_values = is_json_member_true(&d.value, "large_values");
	p->has_invalid_tokens = is_json_member_true(&d.value, "token_file_invalid");
	p->uses_raftd_tokens = json_each_find(&d.value, "raftd_tokens_missing").type == JSON_BOOL;
	p->lacks_raftd_tokens = is_json_member_true(&d.value, "raftd_tokens_missing");
	p->raftd_tokens = json_each_u64(&d.value, "raftd_tokens", 0);
	p->tokens_digest = json_each_u64(&d.value, "tokens_digest", 0);
	/* Escapes are not decoded, so that the text cannot contain control characters. */
	waiting = get_raw_json_string(&d.value, "waiting");
	snprintf(p->waiting, sizeof(p->waiting), "%.*s", (int)waiting.len, waiting.p);
	ring = get_raw_json_string(&d.value, "ring");
	if (ring.len == HTTPC_CLUSTER_ID_LEN &&
	    text_get_hex(ring.p, HTTPC_CLUSTER_ID_LEN, &id) == 0 && id != 0)
		memcpy(p->ring, ring.p, ring.len);
	p->successors = parse_peer_list(&d.value, "successors", p->successor);
	p->fingers = parse_peer_list(&d.value, "fingers", p->finger);
	p->lost_count = ring_walk_parse_arcs(&d.value, "lost", p->lost);
	p->forgotten_count = ring_walk_parse_arcs(&d.value, "forgotten", p->forgotten);
	parse_absent_list(&d.value, p);
	return true;
}

int walked_node_fetch(struct daemon_client *node, struct walked_node *ret, struct err *e)
{
	struct remote_request a = {.deadline_ns = clock_mono_ns() + NODE_TIMEOUT_NS};
	const struct http_in *in;
	int r;

	node->has_timeout = false; /* Do not retry if the node is down. */
	remote_request_begin(&a, "GET", "/v1/node", span_str(""));
	r = client_try_request(node, &a, &in, e) == TOOL_OK ? parse_walked_node(in, ret) : -1;
	remote_request_done(&a);
	return r;
}

/* ---- Walking the ring. */

static struct walked_node *reserve_walked_node(struct ring_walk *w)
{
	w->nodes = reserve_element(w->nodes, w->count, &w->room, sizeof(*w->nodes));
	return &w->nodes[w->count];
}

/*
 * Requests the state of the node `at` and appends it to the walk.  Records a problem and returns
 * false if the node does not reply or is not the expected node.
 */
static bool visit_ring_node(const struct daemon_client *st, struct ring_walk *w,
                            const struct chord_peer *at)
{
	const struct chord_address address = chord_address_format(at);
	struct walked_node *p = reserve_walked_node(w);
	struct daemon_client node;
	struct err e;
	int r;

	chordd_open_at(&node, st, address.text);
	r = walked_node_fetch(&node, p, &e);
	client_close(&node);
	if (r > 0 && chord_id_equal(&p->at.id, &at->id)) {
		w->count++;
		return true;
	}
	ring_walk_add_problem(w, RING_NODE, address.text, "%s does not reply: %s", address.text,
	                      r < 0 ? e.msg : "the server at that address has another node id");
	return false;
}

/*
 * Visits the first successor of the last visited node that replies.  Returns false if no successor
 * replies or the walk has returned to a visited node.
 */
static bool visit_next_successor(const struct daemon_client *st, struct ring_walk *w)
{
	const struct walked_node last = w->nodes[w->count - 1];

	for (size_t i = 0; i < last.successors; i++) {
		const struct chord_peer *next = &last.successor[i];

		if (chord_id_equal(&next->id, &w->nodes[0].at.id))
			return false;
		for (size_t k = 0; k < w->count; k++)
			if (chord_id_equal(&next->id, &w->nodes[k].at.id)) {
				ring_walk_add_inconsistency(
				    w, "the ring has a loop: the successor of %s leads back to %s",
				    last.address, w->nodes[k].address);
				return false;
			}
		if (visit_ring_node(st, w, next))
			return true;
	}
	return false;
}

void ring_walk_all(struct daemon_client *st, struct ring_walk *w)
{
	struct remote_request a = {0};
	const struct http_in *in;

	remote_request_begin(&a, "GET", "/v1/node", span_str(""));
	in = client_request_or_die(st, &a);
	if (!parse_walked_node(in, reserve_walked_node(w)))
		chordd_die_unexpected_reply(st, in);
	one_ring_prefer_member(st, &w->nodes[0]);
	w->count = 1;
	while (w->count < NODES_MAX && visit_next_successor(st, w))
		;
	remote_request_done(&a);
	one_ring_check_walk(st, w);
}

void ring_walk_done(struct ring_walk *w)
{
	free(w->nodes);
	free(w->findings);
	*w = (struct ring_walk){0};
}

const struct chord_id *ring_walk_arc_start(const struct ring_walk *w, size_t i)
{
	return &w->nodes[(i + w->count - 1) % w->count].at.id;
}

void ring_walk_put_arc(const struct chord_arc *arc, struct remote_request *a)
{
	remote_request_param(a, "from", chord_id_format(&arc->from).text);
	remote_request_param(a, "to", chord_id_format(&arc->to).text);
}

static int read_node_arc(const struct daemon_client *st, const struct ring_walk *w, size_t i,
                         const struct arc_reader *reader, struct err *e)
{
	struct chord_arc rest = {*ring_walk_arc_start(w, i), w->nodes[i].at.id};
	const struct http_in *in;
	struct remote_request a = {0};
	struct daemon_client node;
	int status;

	chordd_open_at(&node, st, w->nodes[i].address);
	do {
		remote_request_begin(&a, "GET", reader->path, span_str(""));
		ring_walk_put_arc(&rest, &a);
		if (reader->prefix != NULL)
			remote_request_param(&a, "prefix", reader->prefix);
		if (reader->accepts_partial)
			remote_request_param(&a, "partial", "1");
		client_restart_timeout(&node);
		status = client_try_request(&node, &a, &in, e);
		if (status != TOOL_OK)
			break;
		if (http_in_status(in) != 200)
			chordd_die_unexpected_reply(&node, in);
		if (!reader->accepts_partial && http_in_header(in, "X-Chordd-Partial").len > 0) {
			err_set(e, EAGAIN, "records are moving to or from %s", w->nodes[i].address);
			status = TOOL_TEMPFAIL;
			break;
		}
		reader->on_page(reader->arg, http_in_body(in));
	} while (chord_id_parse(http_in_header(in, "X-Chordd-Next"), &rest.from) == 0);
	remote_request_done(&a);
	client_close(&node);
	return status;
}

/* Fails if the walk shows that a listing of the ring could be incomplete or outdated. */
static int check_ring_is_complete(struct ring_walk *w, struct err *e)
{
	if (w->finding_count > 0)
		return err_set(e, EAGAIN, "%s", ring_walk_summary(w));
	for (const struct walked_node *p = w->nodes; p < w->nodes + w->count; p++) {
		if (p->waiting[0] != '\0')
			return err_set(e, EAGAIN, "%s: %s", p->address, p->waiting);
		if (p->lost_count > 0)
			return err_set(
			    e, EAGAIN,
			    "%s reports lost records; start a node that had them, or run "
			    "'chordctl import --lost FILE' and then 'chordctl check --forget'",
			    p->address);
	}
	if (w->count < w->nodes[0].read_quorum)
		return err_set(
		    e, EAGAIN,
		    "a read needs %ju nodes, but the ring has only %zu; start the other nodes",
		    (uintmax_t)w->nodes[0].read_quorum, w->count);
	return 0;
}

int ring_walk_read_arcs(const struct daemon_client *st, struct ring_walk *w,
                        const struct arc_reader *reader, struct err *e)
{
	int status = TOOL_OK;

	if (!reader->accepts_partial && check_ring_is_complete(w, e) < 0)
		return TOOL_TEMPFAIL;
	for (size_t i = 0; status == TOOL_OK && i < w->count; i++)
		if (!reader->needs_large_values || w->nodes[i].has_large_values)
			status = read_node_arc(st, w, i, reader, e);
	return status;
}
