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

const char *ring_walk_summary(struct ring_walk *w)
{
	static char text[2 * ERR_MSG_MAX];
	const struct ring_finding *first = (const void *)w->findings.data;
	const bool has_more = w->findings.len > sizeof(*first);

	out_check_memory(&w->findings);
	snprintf(text, sizeof(text), "%.*s%s", (int)first->len, w->problems.data + first->at,
	         has_more ? "; 'chordctl check' lists further problems" : "");
	return text;
}

void ring_walk_add_problem(struct ring_walk *w, enum ring_problem kind, const char *name,
                           const char *fmt, ...)
{
	struct ring_finding f = {.kind = kind, .at = w->problems.len};
	char text[ERR_MSG_MAX + 2 * CHORD_ADDRESS_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	f.len = strlen(text);
	snprintf(f.name, sizeof(f.name), "%s", name);
	buf_printf(&w->problems, "%s\n", text);
	buf_add(&w->findings, &f, sizeof(f));
	out_check_memory(&w->problems);
	out_check_memory(&w->findings);
}

struct short_id short_id(const struct chord_id *id)
{
	struct short_id s = {""};
	char text[CHORD_ID_TEXT];

	chord_id_print(text, id);
	memcpy(s.text, text, SHORT_ID);
	return s;
}

/* ---- Parsing the reply to /v1/node. */

static bool parse_json_id(const struct json_value *v, const char *name, struct chord_id *ret)
{
	struct json_value id = json_each_find(v, name);

	return id.type == JSON_STRING &&
	       chord_id_parse((struct span){id.p + 1, id.len - 2}, ret) == 0;
}

static bool parse_json_peer(const struct json_value *v, struct chord_peer *ret)
{
	struct json_value address = json_each_find(v, "address");
	char text[CHORD_ADDRESS_MAX];

	if (address.type != JSON_STRING || address.len - 2 >= sizeof(text) ||
	    !parse_json_id(v, "id", &ret->id))
		return false;
	memcpy(text, address.p + 1, address.len - 2);
	text[address.len - 2] = '\0';
	return chord_address_parse(text, ret) == 0;
}

static size_t parse_peer_list(const struct json_value *v, const char *name,
                              struct chord_peer ret[CHORD_PEERS_MAX])
{
	struct json_value list = json_each_find(v, name);
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	if (list.type != JSON_ARRAY)
		return 0;
	json_each_begin(&it, &list);
	while (count < CHORD_PEERS_MAX && json_each_next(&it, &m))
		count += parse_json_peer(&m.value, &ret[count]);
	return count;
}

size_t ring_walk_parse_arcs(const struct json_value *v, const char *name,
                            struct chord_arc ret[LOST_MAX])
{
	struct json_value list = json_each_find(v, name);
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	if (list.type != JSON_ARRAY)
		return 0;
	json_each_begin(&it, &list);
	while (count < LOST_MAX && json_each_next(&it, &m))
		count += parse_json_id(&m.value, "from", &ret[count].from) &&
		         parse_json_id(&m.value, "to", &ret[count].to);
	return count;
}

static void parse_absent_list(const struct json_value *v, struct walked_node *p)
{
	struct json_value list = json_each_find(v, "absent");
	struct json_each it;
	struct json_member m;

	if (list.type != JSON_ARRAY)
		return;
	json_each_begin(&it, &list);
	while (p->absent_count < ABSENT_MAX && json_each_next(&it, &m)) {
		struct reported_absent_node *a = &p->absent[p->absent_count];
		const struct json_value node = json_each_find(&m.value, "node");
		const struct json_value since = json_each_find(&m.value, "since");
		struct chord_peer at;

		if (!parse_json_peer(&node, &at) || since.type != JSON_STRING ||
		    since.len > sizeof(a->since))
			continue;
		chord_address_print(a->address, &at);
		memcpy(a->since, since.p + 1, since.len - 2);
		p->absent_count++;
	}
}

static void parse_ring_id_field(const struct json_value *v, struct walked_node *p)
{
	const struct json_value ring = json_each_find(v, "ring");
	uint64_t id;

	if (ring.type == JSON_STRING && ring.len == HTTPC_CLUSTER_ID_LEN + 2 &&
	    text_get_hex(ring.p + 1, HTTPC_CLUSTER_ID_LEN, &id) == 0 && id != 0)
		memcpy(p->ring, ring.p + 1, HTTPC_CLUSTER_ID_LEN);
}

static bool is_json_member_true(const struct json_value *v, const char *name)
{
	const struct json_value member = json_each_find(v, name);

	return member.type == JSON_BOOL && *member.p == 't';
}

bool walked_node_parse(const struct http_in *in, struct walked_node *p)
{
	struct span body = http_in_body(in);
	struct json_value node;
	struct json_value pred;
	struct json_value number;
	struct json_value state;
	struct json_value waiting;
	struct json_doc d;
	struct err e;

	*p = (struct walked_node){.replicas = 0};
	if (http_in_status(in) != 200 || json_scan(body.p, body.len, &d, &e) < 0)
		return false;
	node = json_each_find(&d.value, "node");
	pred = json_each_find(&d.value, "predecessor");
	state = json_each_find(&d.value, "state");
	number = json_each_find(&d.value, "replicas");
	if (!parse_json_peer(&node, &p->at) || json_get_u64(&number, &p->replicas, &e) < 0)
		return false;
	number = json_each_find(&d.value, "records");
	if (json_get_u64(&number, &p->records, &e) < 0)
		return false;
	number = json_each_find(&d.value, "read_quorum");
	(void)json_get_u64(&number, &p->read_quorum, &e);
	chord_address_print(p->address, &p->at);
	p->has_pred = parse_json_peer(&pred, &p->pred);
	node = json_each_find(&d.value, "duplicate");
	(void)parse_json_peer(&node, &p->duplicate);
	p->is_member = json_string_is(&state, "member");
	p->settled = is_json_member_true(&d.value, "settled");
	p->merging = is_json_member_true(&d.value, "merging");
	p->is_disk_full = is_json_member_true(&d.value, "disk_full");
	p->has_large_values = is_json_member_true(&d.value, "large_values");
	p->has_invalid_tokens = is_json_member_true(&d.value, "token_file_invalid");
	waiting = json_each_find(&d.value, "waiting");
	/* Escapes are not decoded, so that the text cannot contain control characters. */
	if (waiting.type == JSON_STRING)
		snprintf(p->waiting, sizeof(p->waiting), "%.*s", (int)waiting.len - 2,
		         waiting.p + 1);
	parse_ring_id_field(&d.value, p);
	p->successors = parse_peer_list(&d.value, "successors", p->successor);
	p->fingers = parse_peer_list(&d.value, "fingers", p->finger);
	p->lost_count = ring_walk_parse_arcs(&d.value, "lost", p->lost);
	p->forgotten_count = ring_walk_parse_arcs(&d.value, "forgotten", p->forgotten);
	parse_absent_list(&d.value, p);
	return true;
}

/* ---- Walking the ring. */

static struct walked_node *reserve_walked_node(struct ring_walk *w)
{
	if (w->count == w->room) {
		size_t room = w->room == 0 ? 16 : 2 * w->room;

		w->nodes = tool_grow_array(w->nodes, w->room, room, sizeof(*w->nodes));
		w->room = room;
	}
	return &w->nodes[w->count];
}

/*
 * Requests the state of the node `at` and appends it to the walk.  Records a problem and returns
 * false if the node does not reply or is not the expected node.
 */
static bool visit_ring_node(const struct daemon_client *st, struct ring_walk *w,
                            const struct chord_peer *at)
{
	struct walked_node *p = reserve_walked_node(w);
	char address[CHORD_ADDRESS_MAX];
	struct remote_request a = {.deadline_ns = clock_mono_ns() + NODE_TIMEOUT_NS};
	const struct http_in *in;
	struct daemon_client node;
	struct err e;
	bool ok;

	chord_address_print(address, at);
	chordd_open_at(&node, st, address);
	node.has_timeout = false; /* Do not retry if the node is down. */
	remote_request_begin(&a, "GET", "/v1/node", span_str(""));
	ok = client_try_request(&node, &a, &in, &e) == TOOL_OK;
	if (!ok)
		ring_walk_add_problem(w, RING_NODE, address, "%s does not reply: %s", address,
		                      e.msg);
	else if (!walked_node_parse(in, p) || !chord_id_equal(&p->at.id, &at->id))
		ring_walk_add_problem(w, RING_NODE, address,
		                      "%s did not reply with the expected node id", address);
	else
		w->count++;
	remote_request_done(&a);
	client_close(&node);
	return ok && w->count > 0 && chord_id_equal(&w->nodes[w->count - 1].at.id, &at->id);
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
				ring_walk_add_problem(
				    w, RING_INCONSISTENT, "",
				    "the ring has a loop: the successor of %s leads back to %s",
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
	if (!walked_node_parse(in, reserve_walked_node(w)))
		chordd_die_unexpected_reply(st, in);
	one_ring_prefer_member(st, &w->nodes[0]);
	w->count = 1;
	while (w->count < NODES_MAX && visit_next_successor(st, w))
		;
	remote_request_done(&a);
	one_ring_check_walk(st, w);
	out_check_memory(&w->problems);
}

void ring_walk_done(struct ring_walk *w)
{
	free(w->nodes);
	buf_done(&w->problems);
	buf_done(&w->findings);
	*w = (struct ring_walk){0};
}

const struct chord_id *ring_walk_arc_start(const struct ring_walk *w, size_t i)
{
	return &w->nodes[(i + w->count - 1) % w->count].at.id;
}

bool ring_walk_node_is_settled(const struct ring_walk *w, size_t i)
{
	const struct walked_node *p = &w->nodes[i];

	return p->settled &&
	       (!p->has_pred || chord_id_equal(&p->pred.id, ring_walk_arc_start(w, i)));
}

void ring_walk_put_arc(const struct chord_arc *arc, struct remote_request *a)
{
	char id[CHORD_ID_TEXT + 1] = "";

	chord_id_print(id, &arc->from);
	remote_request_param(a, "from", id);
	chord_id_print(id, &arc->to);
	remote_request_param(a, "to", id);
}

static int read_node_arc(const struct daemon_client *st, const struct ring_walk *w, size_t i,
                         const struct arc_reader *reader, struct err *e)
{
	char from[CHORD_ID_TEXT + 1] = "";
	char to[CHORD_ID_TEXT + 1] = "";
	struct remote_request a = {0};
	struct daemon_client node;
	int status;

	chordd_open_at(&node, st, w->nodes[i].address);
	chord_id_print(from, ring_walk_arc_start(w, i));
	chord_id_print(to, &w->nodes[i].at.id);
	for (;;) {
		const struct http_in *in;
		struct span next;

		remote_request_begin(&a, "GET", reader->path, span_str(""));
		remote_request_param(&a, "from", from);
		remote_request_param(&a, "to", to);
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
		next = http_in_header(in, "X-Chordd-Next");
		if (next.len != CHORD_ID_TEXT)
			break;
		memcpy(from, next.p, CHORD_ID_TEXT);
	}
	remote_request_done(&a);
	client_close(&node);
	return status;
}

/* Fails if the walk shows that a listing of the ring could be incomplete or outdated. */
static int check_ring_is_complete(struct ring_walk *w, struct err *e)
{
	if (w->problems.len > 0)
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
