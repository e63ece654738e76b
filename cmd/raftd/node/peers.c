#include "peers.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/le.h"
#include "daemon/inbound.h"
#include "net/peer/frame.h"
#include "net/peer/peer.h"

/* Silence is counted in probe intervals, so that a pause of this process does not count. */
#define SILENT_INTERVALS 9
/* A link that delivers nothing for this many further intervals is replaced. */
#define STUCK_INTERVALS  3

/* The outbound and inbound link of one other node. */
struct cluster_peer {
	struct cluster_peers *peers;
	uint64_t id; /* Id of the node, or 0 if this slot is free. */
	char address[HELLO_ADDRESS_MAX + 1];
	/* The address last passed to cluster_peers_dial(). */
	char configured[HELLO_ADDRESS_MAX + 1];
	struct hello hello; /* The latest hello received from the node. */
	struct peer *to;
	bool overflowed; /* True if a frame was dropped because the send queue was full. */
	/* The snapshot's checksum and the offset in the last snapshot chunk that was sent. */
	uint64_t chunk_sum, chunk_offset;
	struct inbound from;
	uint64_t silent_intervals; /* Probe intervals since bytes last arrived from the node. */
	uint64_t stuck_intervals;  /* Probe intervals for which our link has seemed to be stuck. */
	size_t partial_len;        /* Bytes of an incomplete inbound frame at the last probe. */
	bool is_not_receiving;     /* The node's last probe was PROBE_NOT_RECEIVING. */
	/*
	 * The following members detect two processes with this node id.  All are loop times in
	 * milliseconds.
	 */
	/* Time at which a second process first connected, or 0 if there is no such process. */
	uint64_t duplicate_since_ms;
	/* Deadline for the first process to reconnect after we closed its link as a test. */
	uint64_t reconnect_deadline;
	/* Until this time the first process counts as alive, because it has reconnected. */
	uint64_t alive_until;
};

struct cluster_peers {
	struct cluster_peers_config cfg;
	struct cluster_peer link[CLUSTER_PEERS_MAX];
};

/* Returns the slot of the node `id`, or NULL if there is none.  An id of 0 finds a free slot. */
static struct cluster_peer *find_cluster_peer(struct cluster_peers *peers, uint64_t id)
{
	for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
		if (peers->link[i].id == id)
			return &peers->link[i];
	return NULL;
}

/* ---- Outbound links */

static void put_peer_hello(void *ctx, struct buf *to)
{
	const struct cluster_peer *peer = ctx;
	struct hello h = *peer->peers->cfg.self;

	h.to = peer->id;
	memcpy(h.at, peer->address, sizeof(h.at));
	h.seen = peer->peers->cfg.seen(peer->peers->cfg.ctx, peer->id);
	hello_put_request(to, &h);
}

static bool on_peer_hello_reply(void *ctx, const struct http_in *reply, char *why)
{
	struct cluster_peer *peer = ctx;
	uint64_t cluster;
	uint64_t id;
	struct span follow;
	struct seen seen;

	hello_parse_reply(reply, &cluster, &id, &follow);
	if (id == peer->id && cluster == peer->peers->cfg.self->cluster) {
		if (hello_parse_seen(reply, &seen))
			peer->peers->cfg.duplicate_id(peer->peers->cfg.ctx, NULL, peer->address);
		else
			peer->peers->cfg.was_seen(peer->peers->cfg.ctx, id, seen);
		return true;
	}
	if (id != 0 && cluster != 0 && cluster != peer->peers->cfg.self->cluster)
		snprintf(why, PEER_WHY_MAX, "a node of another cluster replies there");
	else if (id != 0 && id != peer->id)
		snprintf(why, PEER_WHY_MAX, HELLO_ELSEWHERE);
	return false;
}

static void on_outbound_link_lost(void *ctx, bool was_up)
{
	const struct cluster_peer *peer = ctx;

	if (was_up)
		peer->peers->cfg.down(peer->peers->cfg.ctx, peer->id, LINK_SEND_FAILED);
}

static void dial_cluster_peer(struct cluster_peer *peer)
{
	const struct peer_config cfg = {.loop = peer->peers->cfg.loop,
	                                .address = peer->address,
	                                .key = peer->peers->cfg.self->key,
	                                .prover = peer->peers->cfg.self->prover,
	                                .id = peer->id,
	                                .build_request = put_peer_hello,
	                                .on_reply = on_peer_hello_reply,
	                                .lost = on_outbound_link_lost,
	                                .ctx = peer};
	struct err ignored;

	/*
	 * An error (an invalid address or lack of memory) is ignored; the node then counts as
	 * unreachable.
	 */
	peer_close(peer->to);
	peer->to = peer_open(&cfg, &ignored);
}

static struct cluster_peer *find_or_add_cluster_peer(struct cluster_peers *peers, uint64_t id)
{
	struct cluster_peer *peer = find_cluster_peer(peers, id);

	if (peer != NULL)
		return peer;
	peer = find_cluster_peer(peers, 0);
	if (peer != NULL)
		*peer = (struct cluster_peer){.peers = peers, .id = id};
	return peer;
}

static void set_cluster_peer_address(struct cluster_peer *peer, const char *address)
{
	if (strcmp(peer->address, address) == 0)
		return;
	snprintf(peer->address, sizeof(peer->address), "%s", address);
	dial_cluster_peer(peer);
}

void cluster_peers_dial(struct cluster_peers *peers, uint64_t id, const char *address)
{
	struct cluster_peer *peer = find_or_add_cluster_peer(peers, id);

	/*
	 * Ignore an unchanged configured address, because the node may have reported a newer
	 * address since.
	 */
	if (peer == NULL || strcmp(peer->configured, address) == 0)
		return;
	snprintf(peer->configured, sizeof(peer->configured), "%s", address);
	if (peer->from.call == NULL)
		set_cluster_peer_address(peer, address);
}

bool cluster_peers_send(struct cluster_peers *peers, uint64_t to, enum frame_type type,
                        struct span a, struct span b)
{
	struct cluster_peer *peer = find_cluster_peer(peers, to);
	struct buf *out = peer == NULL || peer->to == NULL ? NULL : peer_out(peer->to);

	if (out == NULL) {
		if (peer != NULL && peer->to != NULL && peer_is_up(peer->to))
			peer->overflowed = true;
		return false;
	}
	frame_put(out, (uint8_t)type, a, b);
	return true;
}

void cluster_peers_send_raft(struct cluster_peers *peers, const struct raft_message *m,
                             struct span bytes)
{
	struct cluster_peer *peer =
	    m->type == RAFT_SNAPSHOT ? find_cluster_peer(peers, m->to) : NULL;

	if (peer != NULL && peer->to != NULL) {
		if (m->sum == peer->chunk_sum && m->offset <= peer->chunk_offset &&
		    peer_has_backlog(peer->to))
			return;
		peer->chunk_sum = m->sum;
		peer->chunk_offset = m->offset;
	}
	(void)cluster_peers_send(peers, m->to, FRAME_RAFT, bytes, (struct span){NULL, 0});
}

bool cluster_peers_is_congested(struct cluster_peers *peers, uint64_t id)
{
	const struct cluster_peer *peer = find_cluster_peer(peers, id);

	return peer != NULL && peer->to != NULL && peer_is_congested(peer->to);
}

void cluster_peers_flush(struct cluster_peers *peers)
{
	for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++) {
		struct cluster_peer *peer = &peers->link[i];

		if (peer->overflowed) {
			peer->overflowed = false;
			peers->cfg.down(peers->cfg.ctx, peer->id, LINK_SEND_FAILED);
		}
		if (peer->to != NULL)
			peer_flush(peer->to);
	}
}

void cluster_peers_reconnect(struct cluster_peers *peers)
{
	for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
		if (peers->link[i].to != NULL)
			peer_reconnect(peers->link[i].to);
}

/* ---- Probes */

bool frame_is_probe(enum frame_type type, struct span payload)
{
	return type == FRAME_FORWARD && payload.len == PROBE_LEN &&
	       payload.p[PROBE_LEN - 1] == PROBE_KIND;
}

static bool cluster_peer_is_silent(const struct cluster_peer *peer)
{
	return peer->silent_intervals >= SILENT_INTERVALS;
}

/*
 * Replaces our link once if either node has received nothing for a while, as happens when a proxy
 * has lost its other connection.  Time does not count while TCP is delivering data, because a slow
 * link may take seconds to retransmit a lost packet.
 */
static void replace_stuck_link(struct cluster_peer *peer)
{
	/* Closing a link can start an election, so the election timeout must pass first. */
	const uint64_t limit =
	    STUCK_INTERVALS + 2 * peer->peers->cfg.election_ms / PROBE_INTERVAL_MS;

	if (!cluster_peer_is_silent(peer) && !peer->is_not_receiving)
		peer->stuck_intervals = 0;
	else if (peer_is_up(peer->to) && !peer_is_transmitting(peer->to) &&
	         ++peer->stuck_intervals == limit)
		peer_time_out(peer->to);
}

static void probe_cluster_peer(struct cluster_peer *peer)
{
	char probe[PROBE_LEN] = {[PROBE_LEN - 1] = PROBE_KIND};

	if (peer->from.reader.part.len > peer->partial_len)
		peer->silent_intervals = 0;
	peer->partial_len = peer->from.reader.part.len;
	peer->silent_intervals++;
	replace_stuck_link(peer);
	le_put64(probe, cluster_peer_is_silent(peer) ? PROBE_NOT_RECEIVING : PROBE_RECEIVING);
	if (!peer_is_congested(peer->to))
		(void)cluster_peers_send(peer->peers, peer->id, FRAME_FORWARD,
		                         (struct span){probe, sizeof(probe)},
		                         (struct span){NULL, 0});
}

void cluster_peers_probe(struct cluster_peers *peers)
{
	for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
		if (peers->link[i].to != NULL)
			probe_cluster_peer(&peers->link[i]);
}

/* ---- Inbound links */

static void forget_cluster_peer(struct cluster_peer *peer)
{
	peer_close(peer->to);
	inbound_close(&peer->from);
	*peer = (struct cluster_peer){.id = 0};
}

static void on_inbound_link_frame(void *ctx, uint8_t type, struct span payload)
{
	struct cluster_peer *peer = ctx;
	const struct cluster_peers_config *cfg = &peer->peers->cfg;

	peer->silent_intervals = 0;
	if (frame_is_probe(type, payload))
		peer->is_not_receiving = le_get64(payload.p) == PROBE_NOT_RECEIVING;
	cfg->receive(cfg->ctx, peer->id, type, payload);
}

static void on_inbound_link_closed(void *ctx)
{
	const struct cluster_peer *peer = ctx;

	peer->peers->cfg.down(peer->peers->cfg.ctx, peer->id, LINK_INBOUND_CLOSED);
}

static const struct inbound_calls inbound = {.payload_max = FRAME_MAX,
                                             .type_end = FRAME_END,
                                             .receive = on_inbound_link_frame,
                                             .gone = on_inbound_link_closed};

/*
 * Returns true if the hello comes from a different process than the node's previous hello.  The
 * incarnation is 0 if the process has not recorded its start, for example on a full disk.
 */
static bool is_different_process(const struct cluster_peer *peer, const struct hello *from)
{
	return peer->hello.start.incarnation != 0 && from->start.incarnation != 0 &&
	       peer->hello.start.incarnation != from->start.incarnation;
}

void cluster_peers_update(struct cluster_peers *peers, const struct hello *from)
{
	struct cluster_peer *peer = find_or_add_cluster_peer(peers, from->from);

	if (peer == NULL || (peer->from.call != NULL && is_different_process(peer, from)))
		return;
	/*
	 * Skip the reconnect delay for a node that has restarted.  If the leader died during that
	 * delay, the election would have to wait for this link.
	 */
	if (is_different_process(peer, from) && peer->to != NULL && !peer_is_up(peer->to))
		dial_cluster_peer(peer);
	peer->hello = *from;
	set_cluster_peer_address(peer, from->address);
}

const struct hello *cluster_peers_hello(struct cluster_peers *peers, uint64_t id)
{
	const struct cluster_peer *peer = find_cluster_peer(peers, id);

	return peer == NULL || peer->from.call == NULL ? NULL : &peer->hello;
}

/*
 * Refuses the call and returns true if another process with the same node id may still be alive.
 * An existing link does not prove that: its machine may have died, or we may not have read the end
 * of the connection yet.  So the new process gets status 503 until we have closed the old link and
 * seen whether the old process reconnects.
 */
static bool refuse_duplicate_id(struct cluster_peer *peer, struct http_call *c,
                                const struct hello *from)
{
	const struct cluster_peers_config *cfg = &peer->peers->cfg;
	uint64_t now = uv_now(cfg->loop);

	if (!is_different_process(peer, from)) {
		if (now < peer->reconnect_deadline)
			peer->alive_until = now + CLUSTER_PEERS_PROVEN_MS;
		peer->reconnect_deadline = 0;
		return false;
	}
	if (peer->from.call != NULL && now < peer->alive_until) {
		cfg->duplicate_id(cfg->ctx, from, peer->hello.address);
		hello_refuse_duplicate(c, cfg->self);
		return true;
	}
	if (peer->from.call == NULL && now >= peer->reconnect_deadline)
		return false;
	if (peer->duplicate_since_ms == 0 ||
	    now - peer->duplicate_since_ms > CLUSTER_PEERS_PROVEN_MS) {
		peer->duplicate_since_ms = now;
	} else if (peer->from.call != NULL && now - peer->duplicate_since_ms >= PEER_BACKOFF_MS) {
		inbound_close(&peer->from);
		peer->reconnect_deadline = now + CLUSTER_PEERS_PROOF_MS;
		peer->duplicate_since_ms = 0;
	}
	hello_refuse(c, cfg->self, 503,
	             "still checking whether another process with this node identity is running",
	             NULL);
	return true;
}

void cluster_peers_accept(struct cluster_peers *peers, struct http_call *c,
                          const struct hello *from)
{
	struct cluster_peer *peer = find_or_add_cluster_peer(peers, from->from);
	struct hello self = *peers->cfg.self;
	struct http_link link;

	if (peer == NULL) {
		hello_refuse(c, peers->cfg.self, 503, "too many nodes are connected to this node",
		             NULL);
		return;
	}
	if (refuse_duplicate_id(peer, c, from))
		return;
	inbound_close(&peer->from);
	cluster_peers_update(peers, from);
	peer->silent_intervals = 0;
	peer->is_not_receiving = false;
	inbound_open(&peer->from, c, &inbound, peer, &link);
	self.seen = peers->cfg.seen(peers->cfg.ctx, peer->id);
	hello_accept(c, &self, &link);
	peers->cfg.connected(peers->cfg.ctx, peer->id);
}

/* ---- The set of peers */

struct cluster_peers *cluster_peers_new(const struct cluster_peers_config *cfg, struct err *e)
{
	struct cluster_peers *peers = calloc(1, sizeof(*peers));

	if (peers == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	peers->cfg = *cfg;
	return peers;
}

void cluster_peers_prune(struct cluster_peers *peers, bool (*keep)(void *ctx, uint64_t id))
{
	for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++) {
		struct cluster_peer *peer = &peers->link[i];

		if (peer->id != 0 && peer->from.call == NULL && !keep(peers->cfg.ctx, peer->id))
			forget_cluster_peer(peer);
	}
}

void cluster_peers_close(struct cluster_peers *peers)
{
	if (peers == NULL)
		return;
	for (size_t i = 0; i < CLUSTER_PEERS_MAX; i++)
		forget_cluster_peer(&peers->link[i]);
	free(peers);
}

const char *cluster_peers_link_error(struct cluster_peers *peers, uint64_t id)
{
	const struct cluster_peer *peer = find_cluster_peer(peers, id);

	if (peer == NULL)
		return NULL;
	if (peer->to != NULL && peer_is_up(peer->to) &&
	    (cluster_peer_is_silent(peer) || peer->is_not_receiving))
		return PEER_NO_REPLY;
	return peer->to == NULL ? "the member's address is invalid" : peer_error(peer->to);
}

const char *cluster_peers_address(struct cluster_peers *peers, uint64_t id)
{
	const struct cluster_peer *peer = find_cluster_peer(peers, id);

	return peer == NULL ? NULL : peer->address;
}
