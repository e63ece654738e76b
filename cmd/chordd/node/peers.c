#include "node/peers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/text.h"
#include "chordd/address.h"
#include "daemon/api.h"
#include "daemon/inbound.h"
#include "net/peer/frame.h"
#include "net/peer/peer.h"
#include "node/node.h"

#define HISTORY     "X-Chordd-History"
#define ROSTER      "X-Chordd-Roster"
#define PROTOCOL    "chordd/1"
#define BUCKETS     256
#define IDLE_MS     30000
#define SWEEP_MS    5000
#define RING_DIGITS 16
#define PAYLOAD_MAX (CHORD_REQUEST_BYTES_MAX + 8)

/* The outgoing and incoming links between this node and one other node. */
struct ring_peer {
	struct ring_peer *next; /* The next peer in the same hash bucket. */
	struct ring_peers *peers;
	struct chord_peer at;
	uint64_t used_ms;
	struct peer *to;   /* The outgoing link, or NULL if it has not been dialed. */
	struct buf queued; /* Frames that are queued until the outgoing link is up. */
	struct inbound from;
	bool is_old;
	char why[PEER_WHY_MAX]; /* The error of the last connection attempt, or "". */
};

struct ring_peers {
	struct ring_node *node;
	uv_timer_t sweep;
	struct ring_peer *bucket[BUCKETS];
	size_t links;
	struct buf loopback;        /* Queued frames from this node to itself. */
	struct buf history, roster; /* The values of the last report headers. */
	bool reading_loopback, closing;
};

static struct ring_peer **find_ring_peer_slot(struct ring_peers *m, const struct chord_peer *at)
{
	struct ring_peer **p =
	    &m->bucket[(at->port * 31u + at->ip[14] * 7u + at->ip[15]) % BUCKETS];

	while (*p != NULL && !chord_address_equal(&(*p)->at, at))
		p = &(*p)->next;
	return p;
}

static struct ring_peer *find_or_add_ring_peer(struct ring_peers *m, const struct chord_peer *at)
{
	struct ring_peer **place = find_ring_peer_slot(m, at);

	if (*place != NULL || m->links == RING_PEERS_MAX)
		return *place;
	*place = calloc(1, sizeof(**place));
	if (*place == NULL)
		return NULL;
	**place = (struct ring_peer){.peers = m, .at = *at, .used_ms = uv_now(m->node->cfg.loop)};
	m->links++;
	return *place;
}

/* ---- Outgoing links. */

static struct span format_ring_id(const struct ring_peers *m, char room[RING_DIGITS])
{
	if (m->node->ring.id == 0)
		return span_str("none");
	text_put_hex(room, m->node->ring.id, RING_DIGITS);
	return (struct span){room, RING_DIGITS};
}

/* Builds the two headers with this node's reports.  They are valid until the next call. */
static void make_report_headers(struct ring_peers *m, struct http_field ret[2])
{
	buf_done(&m->history);
	buf_done(&m->roster);
	stale_put_reports(&m->node->stale, &m->history, &m->roster);
	ret[0] = (struct http_field){span_str(HISTORY),
	                             m->history.failed ? span_str("") : buf_span(&m->history)};
	ret[1] = (struct http_field){span_str(ROSTER),
	                             m->roster.failed ? span_str("") : buf_span(&m->roster)};
}

static const char *check_report_headers(const struct ring_peers *m, const struct chord_peer *from,
                                        const struct http_in *in)
{
	const struct chord_link_reports link = {*from, http_in_header(in, HISTORY),
	                                        http_in_header(in, ROSTER)};

	return stale_check_link(&m->node->stale, &link);
}

static void put_link_request(void *ctx, struct buf *to)
{
	const struct ring_peer *k = ctx;
	const struct ring_peers *m = k->peers;
	char ring[RING_DIGITS];
	char replicas[TEXT_U64_LEN];
	const struct chord_address own = chord_address_format(&m->node->cfg.self);
	const struct chord_address dialed = chord_address_format(&k->at);
	struct http_field fields[9] = {
	    {span_str("Connection"), span_str("Upgrade")},
	    {span_str("Upgrade"), span_str(PROTOCOL)},
	    {span_str("X-Chordd-Ring"), format_ring_id(m, ring)},
	    {span_str("X-Chordd-Address"), span_str(own.text)},
	    {span_str("X-Chordd-Replicas"),
	     {replicas, text_put_u64(replicas, m->node->cfg.replicas)}},
	    {span_str("X-Chordd-To"), span_str(dialed.text)},
	    {span_str(RING_PEERS_LARGE), span_str("1")},
	};

	make_report_headers(k->peers, &fields[7]);
	http_put_request(to, "GET", span_str(RING_PEERS_PATH), "chordd", fields, 9, 0);
}

/* Returns the number that identifies the peer at this address in lib/daemon/peer_auth. */
static uint64_t peer_auth_id_of_address(const struct chord_peer *at)
{
	return (uint64_t)crc32c(0, at->ip, sizeof(at->ip)) << 16 | at->port;
}

static bool check_link_reply(void *ctx, const struct http_in *reply, char *why)
{
	struct ring_peer *k = ctx;
	const char *refusal;

	if (http_in_status(reply) != 101 && http_in_header(reply, HISTORY).len == 0)
		return true;
	k->why[0] = '\0';
	refusal = check_report_headers(k->peers, &k->at, reply);
	if (refusal != NULL)
		snprintf(why, PEER_WHY_MAX, "%s", refusal);
	return refusal == NULL;
}

static void on_ring_link_lost(void *ctx, bool was_up)
{
	struct ring_peer *k = ctx;
	struct chord_peer at = k->at;
	const struct ring_peers *m = k->peers;

	/*
	 * A link that was up is dialed again, and only the failure of that attempt shows that the
	 * peer is down.
	 */
	if (was_up)
		return;
	snprintf(k->why, sizeof(k->why), "%s", peer_error(k->to));
	peer_close(k->to);
	k->to = NULL;
	buf_done(&k->queued);
	ring_node_peer_down(m->node, &at);
}

static void dial_ring_peer(struct ring_peer *k)
{
	const struct chord_address address = chord_address_format(&k->at);
	const struct peer_config cfg = {.loop = k->peers->node->cfg.loop,
	                                .address = address.text,
	                                .key = k->peers->node->cfg.key,
	                                .prover = peer_auth_prover(k->peers->node->cfg.auth),
	                                .id = peer_auth_id_of_address(&k->at),
	                                .build_request = put_link_request,
	                                .on_reply = check_link_reply,
	                                .lost = on_ring_link_lost,
	                                .ctx = k};
	/* If memory runs out, frames are queued until they reach RING_PEERS_WAIT_MAX. */
	struct err ignored;

	k->to = peer_open(&cfg, &ignored);
}

void ring_peers_send(struct ring_peers *m, const struct chord_peer *to, enum ring_frame type,
                     struct span a, struct span b)
{
	struct buf *out;
	struct ring_peer *k;

	if (m->closing)
		return;
	if (chord_address_equal(to, &m->node->cfg.self)) {
		frame_put(&m->loopback, (uint8_t)type, a, b);
		return;
	}
	k = find_or_add_ring_peer(m, to);
	if (k == NULL)
		return;
	k->used_ms = uv_now(m->node->cfg.loop);
	if (k->to == NULL)
		dial_ring_peer(k);
	out = k->to == NULL || k->queued.len > 0 ? NULL : peer_out(k->to);
	if (out == NULL && k->queued.len < RING_PEERS_WAIT_MAX)
		out = &k->queued;
	if (out != NULL)
		frame_put(out, (uint8_t)type, a, b);
}

static void flush_ring_link(struct ring_peer *k)
{
	struct buf *out = k->queued.len > 0 && k->to != NULL ? peer_out(k->to) : NULL;

	if (out != NULL) {
		buf_add(out, k->queued.data, k->queued.len);
		buf_done(&k->queued);
	}
	if (k->to != NULL)
		peer_flush(k->to);
}

static bool deliver_loopback_frame(void *ctx, uint8_t type, struct span payload)
{
	const struct ring_peers *m = ctx;

	ring_node_receive(m->node, &m->node->cfg.self, type, payload);
	return true;
}

/*
 * Delivers the frames that this node sent to itself.  It loops because handling them may queue more
 * such frames.
 */
static void drain_loopback_frames(struct ring_peers *m)
{
	struct frame_reader r = {.max = PAYLOAD_MAX, .on_frame = deliver_loopback_frame, .ctx = m};

	while (m->loopback.len > 0) {
		struct buf now = m->loopback;

		m->loopback = (struct buf){0};
		(void)frame_read(&r, buf_span(&now));
		buf_done(&now);
	}
	frame_reader_done(&r);
}

void ring_peers_flush(struct ring_peers *m)
{
	if (!m->reading_loopback) {
		m->reading_loopback = true;
		drain_loopback_frames(m);
		m->reading_loopback = false;
	}
	for (size_t i = 0; i < BUCKETS; i++)
		for (struct ring_peer *k = m->bucket[i]; k != NULL; k = k->next)
			flush_ring_link(k);
}

void ring_peers_reconnect(struct ring_peers *m)
{
	for (size_t i = 0; i < BUCKETS; i++)
		for (struct ring_peer *k = m->bucket[i]; k != NULL; k = k->next)
			if (k->to != NULL)
				peer_reconnect(k->to);
}

/* ---- Incoming links. */

static void on_ring_link_frame(void *ctx, uint8_t type, struct span payload)
{
	struct ring_peer *k = ctx;
	const struct ring_peers *m = k->peers;

	k->used_ms = uv_now(m->node->cfg.loop);
	ring_node_receive(m->node, &k->at, type, payload);
}

static const struct inbound_calls link_calls = {
    .payload_max = PAYLOAD_MAX, .type_end = RING_FRAME_END, .receive = on_ring_link_frame};

/*
 * Validates a request to open a link.  Returns the reason for refusing it, or NULL with the
 * sender's address in *ret.
 */
static const char *validate_link_request(const struct ring_peers *m, const struct http_in *in,
                                         struct chord_peer *ret)
{
	struct span ring = http_in_header(in, "X-Chordd-Ring");
	struct span replicas = http_in_header(in, "X-Chordd-Replicas");
	uint64_t n = 0;
	struct err ignored;

	if (!http_in_upgrades(in) || !span_is(http_in_header(in, "Upgrade"), span_str(PROTOCOL)))
		return "this route requires the protocol " PROTOCOL;
	if (chord_address_parse(http_in_header(in, "X-Chordd-Address"), ret) < 0)
		return "the X-Chordd-Address header is missing or invalid";
	if (m->node->ring.id != 0 && ring.len == RING_DIGITS &&
	    (text_get_hex(ring.p, RING_DIGITS, &n) < 0 || n != m->node->ring.id))
		return "this node belongs to another ring";
	if (text_get_u64(replicas.p, replicas.len, 1, UINT16_MAX, &n, &ignored) < 0 ||
	    n != m->node->cfg.replicas)
		return "this ring keeps a different number of copies; check --replicas";
	return NULL;
}

/*
 * Returns true if this node has an outgoing link to `at` that is up, and thus expects replies from
 * that node.
 */
static bool has_outgoing_link(struct ring_peers *m, const struct chord_peer *at)
{
	const struct ring_peer *k = *find_ring_peer_slot(m, at);

	return k != NULL && k->to != NULL && peer_is_up(k->to);
}

static bool admit_ring_peer(struct ring_peers *m, struct http_call *c, const struct chord_peer *at)
{
	const struct chord_address address = chord_address_format(at);
	const struct peer_auth_caller caller = {.id = peer_auth_id_of_address(at),
	                                        .address = address.text,
	                                        .is_known = has_outgoing_link(m, at) ||
	                                                    ring_knows_address(&m->node->ring, at),
	                                        .now_ms = uv_now(m->node->cfg.loop)};

	return peer_auth_admit(m->node->cfg.auth, c, &caller);
}

/*
 * Returns true if the sender dialed this node's own address.  This prevents a relay attack: a host
 * that has taken over the address of a dead node could otherwise forward the token proofs that it
 * receives to this node.
 */
static bool was_dialed_directly(const struct ring_peers *m, const struct http_call *c,
                                struct span to)
{
	char here[HTTP_CALL_ADDRESS_MAX];

	http_call_address(c, here);
	return span_is(to, span_str(chord_address_format(&m->node->cfg.self).text)) ||
	       span_is(to, span_str(here));
}

void ring_peers_accept(struct ring_peers *m, struct http_call *c)
{
	const struct http_call_proof *proof = http_call_proof(c);
	struct http_field fields[] = {{span_str("Connection"), span_str("Upgrade")},
	                              {span_str("Upgrade"), span_str(PROTOCOL)},
	                              {span_str(HISTORY), {"", 0}},
	                              {span_str(ROSTER), {"", 0}},
	                              {span_str(PEER_PROOF), {"", 0}}};
	struct span to = http_in_header(http_call_request(c), "X-Chordd-To");
	struct chord_peer at = {.port = 0};
	const char *why = validate_link_request(m, http_call_request(c), &at);
	struct http_link link;
	struct ring_peer *k;

	if (why == NULL && !admit_ring_peer(m, c, &at))
		return;
	if (proof != NULL)
		fields[4].value = span_str(proof->shown);
	if (why == NULL && fields[4].value.len > 0 && !was_dialed_directly(m, c, to))
		why = "another node replies at that address; a node with access tokens must be "
		      "contacted at its --advertise or --listen address";
	if (why == NULL && !m->closing) {
		why = check_report_headers(m, &at, http_call_request(c));
		make_report_headers(m, &fields[2]);
		/* The refusal includes our reports, so that a stale sender stops. */
		if (why != NULL) {
			struct api_head head = {.fields = {fields[2], fields[3]}, .count = 2};

			api_send_text(c, 409, &head, span_str(why));
			return;
		}
	}
	k = why != NULL || m->closing ? NULL : find_or_add_ring_peer(m, &at);
	if (k == NULL) {
		api_reply_text(c, why != NULL ? 409 : 503,
		               why != NULL ? why : "too many peer connections");
		return;
	}
	k->used_ms = uv_now(m->node->cfg.loop);
	k->is_old = http_in_header(http_call_request(c), RING_PEERS_LARGE).len == 0;
	inbound_open(&k->from, c, &link_calls, k, &link);
	http_call_upgrade(c, fields, fields[4].value.len > 0 ? 5 : 4, &link);
}

/* ---- The table of peers. */

static void free_ring_peer(struct ring_peer **place)
{
	struct ring_peer *k = *place;

	*place = k->next;
	k->peers->links--;
	inbound_close(&k->from);
	peer_close(k->to);
	buf_done(&k->queued);
	free(k);
}

/* Closes the links that have been idle for more than IDLE_MS. */
static void close_idle_links(uv_timer_t *timer)
{
	struct ring_peers *m = timer->data;
	uint64_t now = uv_now(m->node->cfg.loop);

	for (size_t i = 0; i < BUCKETS; i++)
		for (struct ring_peer **p = &m->bucket[i]; *p != NULL;)
			if (now - (*p)->used_ms > IDLE_MS)
				free_ring_peer(p);
			else
				p = &(*p)->next;
}

struct ring_peers *ring_peers_open(struct ring_node *n, struct err *e)
{
	struct ring_peers *m = calloc(1, sizeof(*m));

	if (m == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	m->node = n;
	(void)uv_timer_init(n->cfg.loop, &m->sweep);
	m->sweep.data = m;
	uv_timer_start(&m->sweep, close_idle_links, SWEEP_MS, SWEEP_MS);
	return m;
}

static void on_ring_peers_closed(uv_handle_t *handle)
{
	struct ring_peers *m = handle->data;

	buf_done(&m->loopback);
	buf_done(&m->history);
	buf_done(&m->roster);
	free(m);
}

void ring_peers_stop(struct ring_peers *m)
{
	m->closing = true;
	buf_clear(&m->loopback);
	for (size_t i = 0; i < BUCKETS; i++)
		while (m->bucket[i] != NULL)
			free_ring_peer(&m->bucket[i]);
}

void ring_peers_close(struct ring_peers *m)
{
	ring_peers_stop(m);
	uv_close((uv_handle_t *)&m->sweep, on_ring_peers_closed);
}

const char *ring_peers_last_error(struct ring_peers *m, const struct chord_peer *at)
{
	const struct ring_peer *k = *find_ring_peer_slot(m, at);

	return k != NULL ? k->why : "";
}

bool ring_peers_is_old(struct ring_peers *m, const struct chord_peer *at)
{
	const struct ring_peer *k = *find_ring_peer_slot(m, at);

	return k != NULL && k->is_old;
}

size_t ring_peers_count(const struct ring_peers *m)
{
	size_t count = 0;

	for (size_t i = 0; i < BUCKETS; i++)
		for (const struct ring_peer *k = m->bucket[i]; k != NULL; k = k->next)
			count += k->to != NULL && peer_is_up(k->to);
	return count;
}
