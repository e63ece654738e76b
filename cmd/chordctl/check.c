/*
 * check: implements `chordctl check`.  It visits every node, and verifies that each knows its
 * neighbours and that all holders of an arc have the same records.
 */
#include <stdio.h>
#include <string.h>

#include "base/json/json_each.h"
#include "chordctl.h"
#include "chordd/replica/holders.h"
#include "chordd/replica/request.h"
#include "net/client/httpc.h"
#include "os/wait.h"
#include "tool/report/finding.h"

#define SUCCESSORS      8 /* Length of a node's successor list in a ring that has enough nodes. */
#define POLL_NS         (200 * CLOCK_NS_PER_MS)
/* How long a holder may take to receive a write. */
#define COPY_LAG_NS     (500 * CLOCK_NS_PER_MS)
/* Limits the search for a lasting difference between two copies of an arc. */
#define COMPARISONS_MAX 2000

const struct opt check_options[] = {
    {'w', "wait", "DURATION", NULL, "retry for up to this long until there is no problem"},
    {'q', "quiet", NULL, NULL, "print nothing if there is no problem"},
    {OPT_NODES, "nodes", "N", NULL, "the minimum number of nodes"},
    {OPT_FORGET, "forget", NULL, NULL, "forget lost records and absent nodes"},
    {OPT_JSON, "json", NULL, NULL, "print JSON, one object per line"},
    {0},
};

static const char *const kind_names[] = {
    [RING_NODE] = "node",
    [RING_INCONSISTENT] = "inconsistent",
    [RING_SAME_ID] = "same-id",
    [RING_LOST] = "lost",
    [RING_TOO_FEW] = "too-few-nodes",
    [RING_DISK] = "disk",
    [RING_INCOMPLETE] = "incomplete",
    [RING_TOKENS] = "tokens",
    [RING_RAFTD] = "raftd-tokens",
};

struct ring_check {
	struct daemon_client st;
	struct ring_walk w;
	uint64_t records;
	/* The minimum number of nodes (--nodes), or 0 if any number is acceptable. */
	uint64_t nodes;
	bool json, quiet, forgets, waits;
	/* A difference was found, so the check no longer waits for lagging holders. */
	bool has_difference;
};

/* ---- Neighbours. */

static void check_node_neighbours(struct ring_check *c, size_t i)
{
	const struct ring_walk *w = &c->w;
	const struct walked_node *p = &w->nodes[i];
	size_t others = w->count - 1;
	size_t wanted = others < SUCCESSORS ? others : SUCCESSORS;

	if (p->is_disk_full)
		ring_walk_add_problem(
		    &c->w, RING_DISK, p->address,
		    "%s: the disk is full; free some space, " CHORD_DISK_FULL_ADVICE, p->address);
	if (!p->is_member)
		ring_walk_add_inconsistency(&c->w, "%s is not a member of a ring", p->address);
	if (p->waiting[0] != '\0')
		ring_walk_add_inconsistency(&c->w, "%s: %s", p->address, p->waiting);
	if (p->merging)
		ring_walk_add_inconsistency(
		    &c->w, "%s is still merging records after the return of a node", p->address);
	if (others > 0 && (!p->has_pred || !chord_id_equal(&p->pred.id, ring_walk_arc_start(w, i))))
		ring_walk_add_inconsistency(&c->w, "%s has a wrong or missing predecessor",
		                            p->address);
	if (p->successors != wanted)
		ring_walk_add_inconsistency(&c->w, "%s knows %zu successor%s, expected %zu",
		                            p->address, p->successors,
		                            p->successors == 1 ? "" : "s", wanted);
	for (size_t k = 0; k < p->successors && k < wanted; k++)
		if (!chord_id_equal(&p->successor[k].id, &w->nodes[(i + 1 + k) % w->count].at.id)) {
			ring_walk_add_inconsistency(&c->w, "%s has a wrong list of successors",
			                            p->address);
			break;
		}
	/* All holders of an arc report its loss. */
	for (size_t k = 0; k < p->lost_count; k++)
		if (!has_ring_finding(w, RING_LOST, short_id(&p->lost[k].to).text))
			ring_walk_add_problem(
			    &c->w, RING_LOST, short_id(&p->lost[k].to).text,
			    "lost: all nodes that held the records from id %s to %s "
			    "failed at once (reported by %s)",
			    short_id(&p->lost[k].from).text, short_id(&p->lost[k].to).text,
			    p->address);
}

/* ---- Copies. */

/* A node's checksum of a range of ids. */
struct arc_checksum {
	uint64_t records;
	struct chord_id digest; /* The hash of the whole reply. */
};

struct copy_comparison {
	struct ring_check *check;
	const char *owner, *holder;
	unsigned count;  /* Number of comparisons so far. */
	bool has_failed; /* True if a node did not reply. */
};

/* Requests a checksum from the node at `address`.  Records a problem if the request fails. */
static struct arc_checksum request_arc_checksum(struct copy_comparison *p,
                                                const struct chord_arc *arc, const char *address)
{
	struct arc_checksum sum = {0};
	struct remote_request a = {0};
	const struct http_in *in;
	struct daemon_client node;
	struct json_doc d;
	struct err e;
	int status;

	chordd_open_at(&node, &p->check->st, address);
	node.has_timeout = false;
	remote_request_begin(&a, "GET", "/v1/sum", span_str(""));
	ring_walk_put_arc(arc, &a);
	status = client_try_request(&node, &a, &in, &e);
	if (status == TOOL_NOPERM)
		tool_die(status, &e);
	if (status == TOOL_OK && http_in_status(in) == 200 &&
	    json_scan(http_in_body(in).p, http_in_body(in).len, &d, &e) == 0) {
		sum.records = json_each_u64(&d.value, "records", 0);
		sum.digest = chord_id_of_value(http_in_body(in));
	} else {
		ring_walk_add_problem(&p->check->w, RING_NODE, address, "%s does not reply",
		                      address);
		p->has_failed = true;
	}
	remote_request_done(&a);
	client_close(&node);
	return sum;
}

/*
 * Returns true if the holder's copy of a record stays at `before`.  The copies of a record that is
 * rewritten constantly may never be seen equal, but they do change.
 */
static bool is_copy_stuck(struct copy_comparison *p, const struct chord_arc *arc,
                          const struct chord_id *before)
{
	const int64_t until = clock_mono_ns() + (p->check->has_difference ? 0 : COPY_LAG_NS);

	do {
		const struct arc_checksum now = request_arc_checksum(p, arc, p->holder);

		if (p->has_failed || !chord_id_equal(&now.digest, before))
			return false;
		wait_pause(clock_mono_ns() + COPY_LAG_NS / 100);
	} while (clock_mono_ns() < until);
	return true;
}

/*
 * Any write between the two requests makes the checksums differ.  The arc is therefore halved until
 * its parts are equal, or until the difference is narrowed down to one record.  The holder is
 * queried first, because it must not appear to be ahead of the owner.
 */
/* NOLINTNEXTLINE(misc-no-recursion): each call halves a distance of 64 bits. */
static bool do_copies_differ(struct copy_comparison *p, const struct chord_arc *arc)
{
	const struct arc_checksum copy = request_arc_checksum(p, arc, p->holder);
	const struct arc_checksum own = request_arc_checksum(p, arc, p->owner);
	const uint64_t half = chord_id_distance(&arc->from, &arc->to).w[0] / 2;
	struct chord_id middle = arc->from;

	if (p->has_failed || chord_id_equal(&own.digest, &copy.digest))
		return false;
	if (++p->count > COMPARISONS_MAX)
		return true;
	if (half == 0 || (own.records <= 1 && copy.records <= 1))
		return is_copy_stuck(p, arc, &copy.digest);
	middle.w[0] += half;
	return do_copies_differ(p, &(struct chord_arc){arc->from, middle}) ||
	       (!p->has_failed && do_copies_differ(p, &(struct chord_arc){middle, arc->to}));
}

static void check_arc_copies(struct ring_check *c, size_t i)
{
	const struct ring_walk *w = &c->w;
	const struct walked_node *p = &w->nodes[i];
	struct chord_peer next[CHORD_PEERS_MAX];
	struct chord_peer holder[CHORD_REPLICAS_MAX];
	const struct chord_arc arc = {*ring_walk_arc_start(w, i), p->at.id};
	struct copy_comparison own = {.check = c};
	size_t n = 0;

	while (n + 1 < w->count && n < SUCCESSORS) {
		next[n] = w->nodes[(i + 1 + n) % w->count].at;
		n++;
	}
	if (p->replicas == 0 || p->replicas > CHORD_REPLICAS_MAX)
		return;
	c->records += request_arc_checksum(&own, &arc, p->address).records;
	n = chord_choose_holders(&p->at, next, n, p->replicas - 1, holder);
	for (size_t k = 0; k < n && !own.has_failed; k++) {
		const struct chord_address address = chord_address_format(&holder[k]);
		struct copy_comparison pair = {
		    .check = c, .owner = p->address, .holder = address.text};

		if (!do_copies_differ(&pair, &arc))
			continue;
		c->has_difference = true;
		ring_walk_add_inconsistency(
		    &c->w, "the records of %s and %s differ in the id range from %s to %s",
		    address.text, p->address, short_id(&arc.from).text, short_id(&arc.to).text);
	}
}

/* ---- The whole check. */

static void report_broken_value(void *walk, struct span name, const struct http_in *)
{
	ring_walk_add_problem(
	    walk, RING_INCOMPLETE, "",
	    "'%.*s' lacks a piece; restore it with 'chordctl import --lost FILE', "
	    "write it again, or delete it",
	    (int)name.len, name.p);
}

/* Pieces only seem to be missing while nodes are away or records are moving. */
static void check_large_values(struct ring_check *c)
{
	struct err e;

	for (size_t i = 0; i < c->w.finding_count; i++)
		if (c->w.findings[i].kind == RING_NODE ||
		    c->w.findings[i].kind == RING_INCONSISTENT)
			return;
	if (find_broken_values(&c->st, &c->w, report_broken_value, &c->w, &e) != TOOL_OK)
		ring_walk_add_inconsistency(&c->w, "cannot count the pieces: %s", e.msg);
}

/* Each node has its own file, so a removed token works for as long as any node still has it. */
static void check_token_files(struct ring_walk *w)
{
	const struct walked_node *first = NULL, *different = NULL;

	for (const struct walked_node *p = w->nodes; p < w->nodes + w->count; p++)
		if (p->has_invalid_tokens)
			ring_walk_add_problem(w, RING_TOKENS, p->address,
			                      "%s: the token file is invalid or unreadable, so the "
			                      "node keeps its old tokens; see its log",
			                      p->address);
		else if (first == NULL && p->tokens_digest != 0)
			first = p;
		else if (p->tokens_digest != 0 && p->tokens_digest != first->tokens_digest)
			different = p;
	if (different != NULL)
		ring_walk_add_problem(w, RING_TOKENS, "",
		                      "the token files of %s and %s differ, so a removed token may "
		                      "still work; copy the correct file to every node",
		                      first->address, different->address);
}

/*
 * An outage of raftd affects all nodes, and is a single problem.  --tokens-from is added to one
 * node at a time, with a waiting check after each, which must not wait for the remaining nodes.
 */
static void check_raftd_tokens(struct ring_walk *w, bool waits)
{
	const struct walked_node *failing = NULL, *without = NULL;
	size_t failures = 0;
	bool has_teams = false;

	for (const struct walked_node *p = w->nodes; p < w->nodes + w->count; p++) {
		failures += p->lacks_raftd_tokens;
		has_teams |= p->raftd_tokens > 0;
		if (p->lacks_raftd_tokens)
			failing = p;
		if (p->is_member && !p->uses_raftd_tokens)
			without = p;
	}
	if (failing != NULL)
		ring_walk_add_problem(
		    w, RING_RAFTD, "",
		    "teams are refused by %zu of %zu nodes, which cannot read the "
		    "tokens from raftd; see the log of %s",
		    failures, w->count, failing->address);
	else if (has_teams && without != NULL && !waits)
		ring_walk_add_problem(w, RING_RAFTD, "",
		                      "%s refuses teams, because it lacks the option --tokens-from",
		                      without->address);
}

static void inspect_ring(struct ring_check *c)
{
	c->records = 0;
	c->has_difference = false;
	ring_walk_all(&c->st, &c->w);
	one_ring_check_ids(&c->st, &c->w);
	for (size_t i = 0; i < c->w.count; i++)
		check_node_neighbours(c, i);
	if (c->w.count < c->w.nodes[0].replicas)
		ring_walk_add_problem(&c->w, RING_TOO_FEW, "",
		                      "too few nodes for %llu copies: the ring has %zu",
		                      (unsigned long long)c->w.nodes[0].replicas, c->w.count);
	if (c->w.count < c->nodes)
		ring_walk_add_problem(&c->w, RING_TOO_FEW, "",
		                      "the ring has %zu node%s, expected at least %ju", c->w.count,
		                      c->w.count == 1 ? "" : "s", (uintmax_t)c->nodes);
	for (size_t i = 0; i < c->w.count; i++)
		check_arc_copies(c, i);
	/* Most other problems also make nodes fetch records, and are more useful to report. */
	for (size_t i = 0; i < c->w.count && c->w.finding_count == 0; i++)
		if (!c->w.nodes[i].settled)
			ring_walk_add_inconsistency(&c->w, "%s is still fetching its records",
			                            c->w.nodes[i].address);
	check_large_values(c);
	check_token_files(&c->w);
	check_raftd_tokens(&c->w, c->waits);
}

/*
 * Returns true if an absent node need not be reported: either an earlier node of the walk has
 * reported it, or it is back in the ring.  The node that lists it may not know that, if new nodes
 * have joined between the two.
 */
static bool is_reported_or_back(const struct ring_walk *w, size_t place, const char *address)
{
	for (size_t i = 0; i < place; i++)
		for (size_t k = 0; k < w->nodes[i].absent_count; k++)
			if (strcmp(w->nodes[i].absent[k].address, address) == 0)
				return true;
	return find_walked_node(w, address) != NULL;
}

/*
 * Reports the nodes that disappeared without leaving.  The ring works without them, but the
 * operator should know.
 */
static void report_absent_nodes(const struct ring_walk *w, bool json)
{
	const char *advice = "";
	char text[ERR_MSG_MAX];

	for (size_t i = 0; i < w->count; i++)
		if (w->nodes[i].lost_count > 0)
			advice =
			    ", but first restore its records with 'chordctl import --lost FILE'";
	for (size_t i = 0; i < w->count; i++)
		for (size_t k = 0; k < w->nodes[i].absent_count; k++) {
			const struct reported_absent_node *a = &w->nodes[i].absent[k];

			if (is_reported_or_back(w, i, a->address))
				continue;
			snprintf(text, sizeof(text),
			         "%s has been unreachable since %s; use --forget if it does not "
			         "come back%s",
			         a->address, a->since, advice);
			if (json)
				finding_print_json(
				    &(struct tool_finding){.kind = kind_names[RING_NODE],
				                           .name = span_str(a->address),
				                           .text = span_str(text),
				                           .node = a->address});
			else
				tool_warn("%s", text);
		}
}

/*
 * If the ring has one node fewer than its number of replicas, writes the address of the missing
 * node.  Writes "" if that node is unknown, or if the other nodes are not a majority.  The ring no
 * longer lists a node that has left, so the address is that of the URL's only unreachable host.
 */
static void find_missing_node(const struct ring_check *c, char ret[HTTPC_HOST_MAX])
{
	const struct ring_walk *w = &c->w;
	size_t count = 0;

	*ret = '\0';
	if (w->count + 1 != w->nodes[0].replicas || w->count < 2)
		return;
	for (size_t i = 0; i < c->st.store.url.hosts; i++)
		if (w->is_unreachable[i] && count++ == 0)
			httpc_host_name(ret, &c->st.store.url, i, c->st.kind->port);
	if (count != 1)
		snprintf(ret, HTTPC_HOST_MAX, "%s",
		         w->nodes[0].absent_count == 1 ? w->nodes[0].absent[0].address : "");
}

/*
 * Prints the problems as JSON.  If a node does not reply or has a full disk, inconsistencies are
 * attributed to that node, because they are symptoms of the same problem.
 */
static void print_findings_json(const struct ring_check *c)
{
	const struct ring_walk *w = &c->w;
	char missing[HTTPC_HOST_MAX];
	const struct ring_finding *all = w->findings;
	const struct ring_finding *faulty = NULL;

	find_missing_node(c, missing);
	for (size_t i = 0; i < w->finding_count && faulty == NULL; i++)
		if (all[i].kind == RING_NODE || all[i].kind == RING_DISK)
			faulty = &all[i];
	for (size_t i = 0; i < w->finding_count; i++) {
		const struct ring_finding *cause =
		    all[i].kind == RING_INCONSISTENT && faulty != NULL ? faulty : &all[i];
		const char *node = cause->kind == RING_TOO_FEW ? missing : "";

		if (cause->kind == RING_NODE || cause->kind == RING_DISK ||
		    cause->kind == RING_TOKENS)
			node = cause->name;
		finding_print_json(&(struct tool_finding){.kind = kind_names[cause->kind],
		                                          .name = span_str(cause->name),
		                                          .text = span_str(all[i].text),
		                                          .is_partial = cause->kind == RING_NODE,
		                                          .node = node});
	}
}

/* This is only a warning, because the ring is healthy without these hosts. */
static void warn_about_joining_hosts(const struct ring_check *c)
{
	char host[HTTPC_HOST_MAX];

	for (size_t i = 0; i < c->st.store.url.hosts; i++) {
		if (!c->w.is_joining[i])
			continue;
		httpc_host_name(host, &c->st.store.url, i, c->st.kind->port);
		tool_warn("%s is in the URL, but has not joined the ring; see its log, or wait for "
		          "it with -w and --nodes",
		          host);
	}
}

static void print_ring_check_result(const struct ring_check *c)
{
	const uintmax_t records = c->records, copies = c->w.nodes[0].replicas;
	const bool has_summary = c->w.finding_count == 0 && !c->quiet;

	if (c->json && has_summary)
		tool_printf("{\"nodes\":%zu,\"records\":%ju,\"copies\":%ju}\n", c->w.count, records,
		            copies);
	if (c->json)
		print_findings_json(c);
	else
		for (size_t i = 0; i < c->w.finding_count; i++)
			tool_printf("%s\n", c->w.findings[i].text);
	if (!c->forgets)
		report_absent_nodes(&c->w, c->json);
	if (has_summary || (c->w.finding_count > 0 && !c->json))
		warn_about_joining_hosts(c);
	if (!c->json && has_summary)
		tool_printf("%zu node%s, %ju record%s, %ju %s of each\n", c->w.count,
		            c->w.count == 1 ? "" : "s", records, records == 1 ? "" : "s", copies,
		            copies == 1 ? "copy" : "copies");
}

/*
 * Waits until the first node replies or the deadline passes, because the node may be about to
 * start.  Otherwise the first failed request would end the command.
 */
static void wait_for_node(struct ring_check *c, int64_t until)
{
	struct remote_request a = {0};
	const struct http_in *in;
	struct err e;

	remote_request_begin(&a, "GET", "/v1/node", span_str(""));
	while (clock_mono_ns() + POLL_NS < until &&
	       client_try_request(&c->st, &a, &in, &e) != TOOL_OK) {
		wait_pause(clock_mono_ns() + POLL_NS);
		client_restart_timeout(&c->st);
	}
	remote_request_done(&a);
}

static void report_forgotten_arcs(const struct walked_node *p, struct span reply)
{
	struct chord_arc arcs[LOST_MAX];
	struct json_doc d;
	struct err e;
	size_t count;

	/* The reply is empty if the node had no lost arcs. */
	if (json_scan(reply.p, reply.len, &d, &e) < 0)
		return;
	count = ring_walk_parse_arcs(&d.value, "forgotten", arcs);
	for (size_t i = 0; i < count; i++)
		tool_warn("the records from id %s to %s were lost (reported by %s); to restore "
		          "them, run 'chordctl import --lost FILE' within a day",
		          short_id(&arcs[i].from).text, short_id(&arcs[i].to).text, p->address);
}

/* Clears the lists of lost arcs and absent nodes on all nodes of the last walk. */
static void clear_losses_on_all_nodes(struct ring_check *c)
{
	for (size_t i = 0; i < c->w.count; i++) {
		struct remote_request a = {.writes = true, .idempotent = true};
		struct daemon_client node;

		chordd_open_at(&node, &c->st, c->w.nodes[i].address);
		remote_request_begin(&a, "DELETE", "/v1/lost", span_str(""));
		report_forgotten_arcs(&c->w.nodes[i],
		                      http_in_body(client_request_or_die(&node, &a)));
		remote_request_done(&a);
		client_close(&node);
	}
}

int chordctl_check(struct opts *o)
{
	struct ring_check c = {0};
	int64_t wait_ns = 0;
	int64_t until;
	bool is_healthy;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 'w')
			wait_ns = opts_duration_ns(o);
		else if (id == 'q')
			c.quiet = true;
		else if (id == OPT_JSON)
			c.json = true;
		else if (id == OPT_FORGET)
			c.forgets = true;
		else if (id == OPT_NODES)
			c.nodes = opts_u64(o, 1, 100000);
		else
			client_option(&c.st, o, id);
	opts_need(o, 0, 0, NULL);
	chordd_open_for_walk(&c.st);
	c.waits = wait_ns > 0;
	until = clock_mono_ns() + wait_ns;
	wait_for_node(&c, until);
	if (c.forgets) {
		ring_walk_all(&c.st, &c.w);
		clear_losses_on_all_nodes(&c);
		ring_walk_done(&c.w);
	}
	for (;;) {
		client_restart_timeout(&c.st);
		inspect_ring(&c);
		is_healthy = c.w.finding_count == 0;
		/* A ring that is still repairing itself may detect the same failure again. */
		if (c.forgets)
			clear_losses_on_all_nodes(&c);
		if (is_healthy || clock_mono_ns() + POLL_NS > until)
			break;
		ring_walk_done(&c.w);
		wait_pause(clock_mono_ns() + POLL_NS);
	}
	print_ring_check_result(&c);
	ring_walk_done(&c.w);
	client_close(&c.st);
	return is_healthy ? TOOL_OK : TOOL_NO;
}
