/* ring: the verbs that concern the ring as a whole: ring, trace and leave. */
#include <string.h>

#include "base/json/json_each.h"
#include "chordctl.h"
#include "tool/control_chars.h"
#include "tool/report/json_row.h"

const struct opt ring_options[] = {
    {'o', "output", "FORMAT", "text dot json", "text, dot (for Graphviz) or json"},
    {OPT_FINGERS, "fingers", "ADDRESS", NULL, "print the finger table of that node instead"},
    {0},
};
const struct opt trace_options[] = {
    {OPT_ID, "id", "ID", NULL, "find this id"},
    {OPT_JSON, "json", NULL, NULL, "print a line of JSON"},
    {0},
};

/* ---- ring */

/* Returns the percentage of the id space that node number i owns. */
static double arc_share_percent(const struct ring_walk *w, size_t i)
{
	struct chord_id d = chord_id_distance(ring_walk_arc_start(w, i), &w->nodes[i].at.id);

	return w->count == 1 ? 100 : 100 * ((double)d.w[0] / 18446744073709551616.0);
}

static void print_ring_table(const struct ring_walk *w)
{
	tool_printf("%-*s  %-21s  %6s  %9s  %s\n", SHORT_ID, "NODE", "ADDRESS", "SHARE", "RECORDS",
	            "STATE");
	for (size_t i = 0; i < w->count; i++) {
		const struct walked_node *p = &w->nodes[i];

		tool_printf("%s  %-21s  %5.1f%%  %9llu  %s\n", short_id(&p->at.id).text, p->address,
		            arc_share_percent(w, i), (unsigned long long)p->records,
		            !p->is_member ? "no member"
		            : p->settled  ? "serves"
		                          : "fetches its records");
	}
}

static void print_ring_dot(const struct ring_walk *w)
{
	tool_print("digraph ring {\n\tlayout=circo;\n\tnode [shape=box];\n");
	for (size_t i = 0; i < w->count; i++)
		tool_printf("\t\"%s\" [label=\"%s\\n%s\\n%.1f%%\"];\n",
		            short_id(&w->nodes[i].at.id).text, short_id(&w->nodes[i].at.id).text,
		            w->nodes[i].address, arc_share_percent(w, i));
	for (size_t i = 0; i < w->count; i++)
		if (w->nodes[i].successors > 0)
			tool_printf("\t\"%s\" -> \"%s\";\n", short_id(&w->nodes[i].at.id).text,
			            short_id(&w->nodes[i].successor[0].id).text);
	tool_print("}\n");
}

static void print_ring_json(const struct ring_walk *w)
{
	struct buf row = {0};

	for (const struct walked_node *p = w->nodes; p < w->nodes + w->count; p++) {
		json_row_str(&row, "id", chord_id_format(&p->at.id).text);
		json_row_str(&row, "address", p->address);
		json_row_str(&row, "ring", p->ring);
		json_row_number(&row, "records", p->records);
		json_row_bool(&row, "member", p->is_member);
		json_row_bool(&row, "settled", p->settled);
		json_row_print(&row);
	}
}

static void print_finger(const struct chord_peer *p, unsigned exponent, bool json)
{
	const struct chord_address address = chord_address_format(p);
	struct buf row = {0};

	if (!json) {
		tool_printf("2^%-6u  %s  %s\n", exponent, short_id(&p->id).text, address.text);
		return;
	}
	json_row_number(&row, "exponent", exponent);
	json_row_str(&row, "id", chord_id_format(&p->id).text);
	json_row_str(&row, "address", address.text);
	json_row_print(&row);
}

/* A node stores no fingers for the distances that its successors cover, so both lists count. */
static void print_finger_table(const struct ring_walk *w, const char *address, bool json)
{
	const struct walked_node *p = find_walked_node(w, address);
	unsigned next_exponent = 0;

	if (p == NULL)
		tool_dief(TOOL_NO,
		          "the ring has no node at '%s'; 'chordctl ring' lists the addresses",
		          address);
	if (!json)
		tool_printf("DISTANCE  %-*s  ADDRESS\n", SHORT_ID, "NODE");
	for (size_t i = 0; i < p->successors + p->fingers; i++) {
		const struct chord_peer *to =
		    i < p->successors ? &p->successor[i] : &p->finger[i - p->successors];
		const unsigned exponent = chord_octave(&p->at.id, &to->id);

		if (exponent < next_exponent)
			continue;
		print_finger(to, exponent, json);
		next_exponent = exponent + 1;
	}
}

int chordctl_ring(struct opts *o)
{
	struct daemon_client st = {0};
	struct ring_walk w = {0};
	const char *format = NULL, *fingers_of = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'o')
			format = o->arg;
		else if (id == OPT_FINGERS)
			fingers_of = o->arg;
		else
			client_option(&st, o, id);
	opts_need(o, 0, 0, NULL);
	if (format == NULL)
		format = o->json ? "json" : "text";
	if (strcmp(format, "text") != 0 && strcmp(format, "dot") != 0 &&
	    strcmp(format, "json") != 0)
		tool_usage("-o: '%s' is not one of text, dot, json", format);
	if (fingers_of != NULL && *format == 'd')
		tool_usage("--fingers prints only text or json");
	chordd_open_for_walk(&st);
	ring_walk_all(&st, &w);
	if (fingers_of != NULL)
		print_finger_table(&w, fingers_of, *format == 'j');
	else if (*format == 't')
		print_ring_table(&w);
	else if (*format == 'd')
		print_ring_dot(&w);
	else
		print_ring_json(&w);
	if (w.finding_count > 0)
		tool_warn("%s", ring_walk_summary(&w));
	ring_walk_done(&w);
	client_close(&st);
	return TOOL_OK;
}

/* ---- trace */

/* Appends a node as "ID ADDRESS", with an abbreviated id. */
static void put_node_label(struct buf *b, struct json_value node)
{
	const struct span id = get_raw_json_string(&node, "id");

	buf_add(b, id.p, id.len < SHORT_ID ? id.len : SHORT_ID);
	buf_add_char(b, ' ');
	(void)json_each_text(&node, "address", b);
}

static int print_lookup_trace(const struct daemon_client *st, struct span text, bool json)
{
	struct json_value steps;
	struct json_value owner;
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	struct buf b = {0};
	struct err e;

	if (json_scan(text.p, text.len, &d, &e) < 0)
		tool_dief(TOOL_CONFIG, "'%s': the reply is not valid JSON: %s",
		          httpc_host(st->remote.http), e.msg);
	steps = json_each_find(&d.value, "steps");
	owner = json_each_find(&d.value, "owner");
	if (json) {
		tool_show(text.p, text.len);
		return owner.type == JSON_OBJECT ? TOOL_OK : TOOL_TEMPFAIL;
	}
	json_each_begin(&it, &steps);
	for (unsigned i = 1; json_each_next(&it, &m); i++) {
		buf_printf(&b, "%u ", i);
		put_node_label(&b, json_each_find(&m.value, "node"));
		buf_printf(&b, " %.2f ms ",
		           (double)json_each_u64(&m.value, "microseconds", 0) / 1000);
		(void)json_each_text(&m.value, "answer", &b);
		out_line(&b, '\n');
	}
	if (owner.type != JSON_OBJECT) {
		explain_no("no node owns the key at the moment");
		buf_done(&b);
		return TOOL_TEMPFAIL;
	}
	buf_add_str(&b, "owner ");
	put_node_label(&b, owner);
	out_line(&b, '\n');
	buf_done(&b);
	return TOOL_OK;
}

int chordctl_trace(struct opts *o)
{
	struct daemon_client st = {0};
	struct remote_request a = {0};
	const struct http_in *in;
	const char *key = NULL;
	bool json = false;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_ID)
			key = o->arg;
		else if (id == OPT_JSON)
			json = true;
		else
			client_option(&st, o, id);
	opts_need(o, key == NULL, key == NULL, "NAME, or --id ID");
	chordd_open(&st);
	remote_request_begin(&a, "GET", "/v1/trace", span_str(""));
	remote_request_param(&a, key != NULL ? "id" : "name", key != NULL ? key : o->operands[0]);
	in = client_request_or_die(&st, &a);
	if (http_in_status(in) != 200)
		chordd_die_unexpected_reply(&st, in);
	status = print_lookup_trace(&st, http_in_body(in), json);
	remote_request_done(&a);
	client_close(&st);
	return status;
}

/* ---- leave */

static void request_handover(struct daemon_client *st, const char *node)
{
	struct remote_request a = {.writes = true};
	const struct http_in *in;
	struct err e;
	int status;

	remote_request_begin(&a, "POST", "/v1/leave", span_str(""));
	a.field = (struct http_field){span_str("X-Chordd-Wait"), span_str("1")};
	status = client_try_request(st, &a, &in, &e);
	remote_request_done(&a);
	if (status == TOOL_OK && http_in_status(in) != 202)
		return;
	if (status != TOOL_OK && e.code != REMOTE_UNKNOWN)
		(void)client_check(-1, &e);
	/* The node replies with 202 at once if another client is already waiting for it. */
	if (status == TOOL_OK || clock_mono_ns() >= st->remote.deadline_ns)
		tool_dief(TOOL_TEMPFAIL, "'%s' is still handing over its records", node);
	tool_dief(TOOL_TEMPFAIL,
	          "'%s' could not hand over all its records; keep its directory, "
	          "and run 'chordctl check'",
	          node);
}

int chordctl_leave(struct opts *o)
{
	struct daemon_client like = {0};
	struct daemon_client st;
	struct chord_peer at;

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&like, o, id);
	opts_need(o, 1, 1, "HOST:PORT");
	refuse_control_chars("the address", o->operands[0]);
	if (chord_address_parse(span_str(o->operands[0]), &at) < 0)
		tool_usage("'%s' is not ADDRESS:PORT; 'chordctl ring' lists the addresses",
		           o->operands[0]);
	if (!like.has_timeout)
		like.timeout_ns = 60 * CLOCK_NS_PER_SEC;
	like.has_timeout = true;
	chordd_open_at(&st, &like, o->operands[0]);
	st.has_timeout = false; /* Do not retry: a node that no longer replies has left. */
	request_handover(&st, o->operands[0]);
	client_close(&st);
	return TOOL_OK;
}
