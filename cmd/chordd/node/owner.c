#include "node/owner.h"

#include <assert.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "chordd/large.h"
#include "chordd/replica/holders.h"
#include "node/node.h"
#include "node/outdated.h"

/* A read or write that has not completed within this time fails with CHORD_NO_QUORUM. */
#define OWNER_OP_TIMEOUT_NS UINT64_C(2000000000)

/* Above this total size of requests, the senders of further large requests have to retry. */
#define OWNER_BYTES_MAX     (24u << 20)
#define LARGE_REQUEST_BYTES (64u << 10)
/* A client chooses the version of a head, and must not move the clocks further ahead than this. */
#define UPLOAD_AHEAD_MS     UINT64_C(3600000)

struct owner_op_peer {
	struct ring_rpc q; /* Must be the first member.  Its ctx is the struct owner_op. */
	/* True if this node is a holder of the key, and not just a successor that is queried. */
	bool is_holder;
	bool rpc_running; /* True while `q` is in flight. */
	bool replied;
	struct chord_version version; /* The version that this node reported. */
};

enum owner_op_phase {
	OWNER_OP_QUERYING, /* Collecting the versions of the other nodes. */
	OWNER_OP_FETCHING, /* Fetching the newest version from another node. */
	OWNER_OP_WRITING,
	/* The reply was sent.  Late version replies may still trigger a read repair. */
	OWNER_OP_REPLIED,
};

/* A read or write that this node is coordinating as the owner of the key. */
struct owner_op {
	struct alarm alarm; /* Must be the first member. */
	struct ring_node *node;
	struct ring_rpc_caller from;
	struct buf bytes; /* A copy of the encoded request, which `a` points into. */
	struct chord_request a;
	struct chord_id key;
	enum owner_op_phase phase;
	unsigned quorum;
	/* True if the key is not settled, so that every reachable successor must reply. */
	bool query_all;
	struct owner_op_peer holder[CHORD_PEERS_MAX];
	size_t holders;
	unsigned waiting, replies, unreachable;
	struct ring_rpc fetch;
	struct disk_wait own;
	bool own_durable;
	bool has_full_holder;
	struct buf room; /* Storage that `record` points into. */
	/* The record to write or, in a read, to send to outdated holders. */
	struct chord_record record;
	bool has_record;
};

static void free_owner_op_if_done(struct owner_op *o)
{
	if (o->phase != OWNER_OP_REPLIED || o->waiting > 0 || o->own.is_waiting)
		return;
	alarms_clear(&o->node->alarms, &o->alarm);
	o->node->owner_bytes -= o->bytes.len;
	buf_done(&o->bytes);
	buf_done(&o->room);
	free(o);
}

static void send_owner_reply(struct owner_op *o, const struct chord_reply *r)
{
	assert(o->phase != OWNER_OP_REPLIED);
	ring_rpc_reply(o->node, &o->from, r);
	o->phase = OWNER_OP_REPLIED;
}

static void send_owner_status(struct owner_op *o, enum chord_status status)
{
	send_owner_reply(o, &(struct chord_reply){.status = status});
}

/* ---- Read repair. */

static void on_read_repair_done(struct ring_rpc *q, const struct chord_reply *)
{
	free(q);
}

/*
 * Sends the newest record to a holder whose copy is outdated.  The result is ignored, because the
 * replicator's next comparison finds a copy that is still missing.
 */
static void send_read_repair(struct owner_op *o, const struct owner_op_peer *h)
{
	const struct chord_request a = {.type = CHORD_REQ_STORE, .record = o->record};
	struct ring_rpc *q;

	if (o->a.type != CHORD_REQ_GET || !h->is_holder || !h->replied || !o->has_record ||
	    chord_version_compare(&h->version, &o->record.version) >= 0)
		return;
	q = calloc(1, sizeof(*q));
	if (q == NULL)
		return;
	q->done = on_read_repair_done;
	o->node->stat.repairs++;
	ring_rpc_start(o->node, q, &h->q.to, &a, RING_RPC_TIMEOUT_NS);
}

/* ---- Writing. */

static void check_write_quorum(struct owner_op *o)
{
	unsigned copies = o->own_durable + o->replies;
	unsigned possible = 1 + o->replies + o->waiting;

	if (o->phase != OWNER_OP_WRITING)
		return;
	if (o->own_durable && copies >= o->quorum)
		send_owner_reply(o, &(struct chord_reply){.status = CHORD_DONE,
		                                          .version = o->record.version,
		                                          .copies = copies});
	else if (possible < o->quorum)
		send_owner_status(o, o->has_full_holder ? CHORD_HOLDER_FULL : CHORD_NO_QUORUM);
}

static void on_holder_store_reply(struct ring_rpc *q, const struct chord_reply *r)
{
	struct owner_op_peer *h = (struct owner_op_peer *)q;
	struct owner_op *o = q->ctx;

	h->rpc_running = false;
	o->waiting--;
	if (r != NULL && r->status == CHORD_DONE) {
		o->replies++;
	} else {
		o->has_full_holder |= r != NULL && r->status == CHORD_DISK_FULL;
		replicator_recheck_holder(&o->node->replicator, &q->to);
		if (o->record.deleted)
			stale_note_failed_deletion(&o->node->stale, &q->to, o->record.expires_ms);
	}
	check_write_quorum(o);
	free_owner_op_if_done(o);
}

static void on_local_write_durable(struct disk_wait *w)
{
	struct owner_op *o = container_of(w, struct owner_op, own);

	o->own_durable = true;
	check_write_quorum(o);
	free_owner_op_if_done(o);
}

static void send_holder_request(struct owner_op *o, struct owner_op_peer *h,
                                const struct chord_request *a, uint64_t timeout_ns)
{
	h->rpc_running = true;
	o->waiting++;
	ring_rpc_start(o->node, &h->q, &h->q.to, a, timeout_ns);
}

static void replicate_owner_write(struct owner_op *o)
{
	const struct chord_request a = {.type = CHORD_REQ_STORE, .record = o->record};

	o->phase = OWNER_OP_WRITING;
	o->replies = 0;
	if (disk_put(&o->node->disk, &o->record, &o->own) < 0) {
		send_owner_status(o, CHORD_DISK_FULL);
		return;
	}
	for (size_t i = 0; i < o->holders; i++) {
		struct owner_op_peer *h = &o->holder[i];

		/* A holder that has not reported its version yet still receives the write. */
		if (h->rpc_running) {
			ring_rpc_cancel(&h->q);
			o->waiting--;
			h->rpc_running = false;
		}
		h->q.done = on_holder_store_reply;
		if (h->is_holder)
			send_holder_request(o, h, &a, OWNER_OP_TIMEOUT_NS);
	}
	check_write_quorum(o);
}

static bool is_record_visible(const struct chord_record *r, uint64_t now)
{
	return !r->deleted && !chord_has_expired(r->expires_ms, now);
}

/*
 * Checks the write's condition against the existing record.  If the condition fails, sends the
 * reply and returns true.
 */
static bool reject_failed_condition(struct owner_op *o, const struct chord_record *old, bool exists)
{
	if (o->a.condition == CHORD_IF_EXISTS && !exists) {
		send_owner_status(o, CHORD_NOT_FOUND);
		return true;
	}
	if (o->a.condition != CHORD_IF_VERSION ||
	    (exists ? chord_version_compare(&old->version, &o->a.version) == 0
	            : chord_version_is_none(&o->a.version)))
		return false;
	send_owner_reply(o, &(struct chord_reply){
				.status = CHORD_CONFLICT,
				.version = exists ? old->version : (struct chord_version){0, 0}});
	return true;
}

static bool is_repeated_write(const struct chord_request *a, const struct chord_record *old)
{
	return old->version.write_id == a->record.version.write_id ||
	       (a->condition == CHORD_IF_LOST && chord_version_is_restored(&old->version) &&
	        old->is_head == a->record.is_head && span_is(old->value, a->record.value));
}

/* ---- Large values. */

static bool has_old_peer(const struct owner_op *o)
{
	for (size_t i = 0; i < o->holders; i++)
		if (ring_peers_is_old(o->node->peers, &o->holder[i].q.to))
			return true;
	return false;
}

/* Checks a put's beginning, pieces and head.  Returns CHORD_DONE if the request may proceed. */
static enum chord_status check_large_write(const struct owner_op *o, uint64_t now)
{
	const struct chord_record *r = &o->a.record;
	const struct chord_version upload =
	    r->is_head ? chord_head_decode(r->value).upload : chord_label_decode(r->name).upload;
	const uint64_t began_ms = upload.time >> CHORD_COUNTER_BITS;

	if (has_old_peer(o))
		return CHORD_OLD_NODE;
	if (r->deleted)
		return CHORD_DONE;
	if (r->is_cached && chord_store_is_filled(o->node->disk.store, CHORD_CACHE_FULL_PERCENT))
		return CHORD_NO_CACHE_ROOM;
	if (o->a.type == CHORD_REQ_BEGIN)
		return CHORD_DONE;
	if (chord_has_expired(r->expires_ms, now) || began_ms + CHORD_UPLOAD_MS < now ||
	    (began_ms > now + UPLOAD_AHEAD_MS && upload.time > o->node->clock))
		return CHORD_TOO_LATE;
	/* A write from after the start of the put may have been lost with its holders. */
	if (r->is_head &&
	    (chord_version_predates(&upload, outdated_before(o->node, &o->key)) ||
	     (o->has_record && chord_version_compare(&o->record.version, &upload) > 0)))
		return CHORD_SUPERSEDED;
	return CHORD_DONE;
}

static bool reject_large_write(struct owner_op *o, uint64_t now)
{
	const enum chord_status status =
	    chord_record_is_large(&o->a.record) ? check_large_write(o, now) : CHORD_DONE;

	if (status != CHORD_DONE)
		send_owner_status(o, status);
	return status != CHORD_DONE;
}

static void execute_owner_peek(struct owner_op *o)
{
	struct chord_reply r = {.status = o->has_record ? CHORD_DONE : CHORD_NOT_FOUND};

	if (o->has_record)
		r.version = o->record.version;
	if (o->has_record && o->record.is_head)
		r.upload = chord_head_decode(o->record.value).upload;
	send_owner_reply(o, &r);
}

/* ---- Executing a write. */

/*
 * Checks the condition of a write, assigns its version and stores it.  This node must already have
 * the newest existing version, if any, in o->record.
 */
static void execute_owner_write(struct owner_op *o)
{
	struct ring_node *n = o->node;
	uint64_t now = ring_node_wall_ms();
	const struct chord_record old = o->record;
	const bool has_old = o->has_record;
	bool exists = has_old && is_record_visible(&old, now);
	uint64_t write = o->a.record.version.write_id;

	/*
	 * This write was already applied but its reply was lost, so only the replication has to be
	 * repeated.
	 */
	if (has_old && o->a.type == CHORD_REQ_SET && is_repeated_write(&o->a, &old)) {
		replicate_owner_write(o);
		return;
	}
	if (o->a.condition == CHORD_IF_LOST && has_old) {
		send_owner_status(o, CHORD_CONFLICT);
		return;
	}
	if (reject_large_write(o, now) || reject_failed_condition(o, &old, exists))
		return;
	o->record = o->a.record;
	/* This write must not look outdated, even if the wall clock is behind the loss. */
	chord_clock_observe(&n->clock, outdated_before(n, &o->key));
	o->record.version = (struct chord_version){chord_clock_next(&n->clock, now), write};
	if (o->a.type == CHORD_REQ_BEGIN) {
		send_owner_reply(
		    o, &(struct chord_reply){.status = CHORD_DONE, .version = o->record.version});
		return;
	}
	if (o->record.is_head)
		o->record.version = chord_head_decode(o->record.value).upload;
	/* If the former holders return, their writes must win over a restored record. */
	if (o->a.condition == CHORD_IF_LOST) {
		o->record.version.time = (o->record.version.time >> CHORD_COUNTER_BITS) + 1;
		if (disk_find(&n->disk, &o->key) != NULL)
			outdated_discard_key(n, &o->key);
	}
	if (o->record.deleted)
		o->record.expires_ms = now;
	/*
	 * Adding an existing value must not shorten its lifetime, because the earlier clients rely
	 * on their own expiry times.
	 */
	if (o->record.kind == CHORD_VALUE && !o->record.deleted && exists &&
	    o->record.expires_ms != 0 &&
	    (old.expires_ms == 0 || old.expires_ms > o->record.expires_ms))
		o->record.expires_ms = old.expires_ms;
	replicate_owner_write(o);
}

/* ---- Reading. */

static void execute_owner_read(struct owner_op *o)
{
	struct chord_reply r = {.status = CHORD_NOT_FOUND};

	if (o->has_record && is_record_visible(&o->record, ring_node_wall_ms())) {
		r.status = CHORD_DONE;
		r.record = o->record;
	}
	send_owner_reply(o, &r);
	for (size_t i = 0; i < o->holders; i++)
		send_read_repair(o, &o->holder[i]);
}

static void execute_owner_op(struct owner_op *o)
{
	struct ring_node *n = o->node;
	const bool needs_record = !chord_request_has_record(o->a.type) ||
	                          o->a.condition == CHORD_IF_VERSION ||
	                          o->a.condition == CHORD_IF_EXISTS;
	const struct chord_entry *own = disk_find(&n->disk, &o->key);
	const bool is_outdated =
	    own != NULL && chord_version_predates(&own->version, outdated_before(n, &o->key));
	const bool lacks_record = needs_record && (own == NULL || is_outdated);

	o->has_record = !is_outdated && disk_read(&n->disk, &o->key, &o->room, &o->record);
	/* The read has dropped a damaged copy, so the sender's retry fetches another copy. */
	if (needs_record && !lacks_record && !o->has_record) {
		send_owner_status(o, CHORD_NO_QUORUM);
		return;
	}
	if (lacks_record && (chord_losses_contain_key(&n->restart.missing, &o->key) ||
	                     chord_losses_contain_key(&n->replicator.losses, &o->key)))
		send_owner_status(o, CHORD_LOST);
	else if (needs_record && replicator_key_may_be_lost(&n->replicator, &o->key) &&
	         (lacks_record ||
	          chord_version_predates(&o->record.version, n->replicator.changed_time)))
		send_owner_status(o, CHORD_NO_QUORUM);
	else if (chord_request_has_record(o->a.type))
		execute_owner_write(o);
	else if (o->a.type == CHORD_REQ_PEEK)
		execute_owner_peek(o);
	else
		execute_owner_read(o);
}

static void on_newest_record_fetched(struct ring_rpc *q, const struct chord_reply *r)
{
	struct owner_op *o = q->ctx;

	o->waiting--;
	if (o->phase == OWNER_OP_FETCHING) {
		if (r != NULL && r->status == CHORD_DONE &&
		    chord_id_equal(&r->record.id, &o->key) &&
		    chord_record_id_is_valid(&r->record) &&
		    disk_put(&o->node->disk, &r->record, NULL) >= 0)
			execute_owner_op(o);
		else
			send_owner_status(o, o->node->disk.is_full ? CHORD_DISK_FULL
			                                           : CHORD_NO_QUORUM);
	}
	free_owner_op_if_done(o);
}

/*
 * Called once enough nodes have reported their versions.  Fetches the newest version if it is on
 * another node, and then executes the request.
 */
static void fetch_newest_version(struct owner_op *o)
{
	const struct chord_entry *own = disk_find(&o->node->disk, &o->key);
	struct chord_version newest = own != NULL ? own->version : (struct chord_version){0, 0};
	const struct chord_request a = {.type = CHORD_REQ_COPY, .id = o->key};
	const struct owner_op_peer *from = NULL;

	for (size_t i = 0; i < o->holders; i++) {
		const struct owner_op_peer *h = &o->holder[i];

		if (h->replied && chord_version_compare(&h->version, &newest) > 0) {
			newest = h->version;
			from = h;
		}
	}
	if (from == NULL) {
		execute_owner_op(o);
		return;
	}
	o->phase = OWNER_OP_FETCHING;
	o->fetch.done = on_newest_record_fetched;
	o->fetch.ctx = o;
	o->waiting++;
	ring_rpc_start(o->node, &o->fetch, &from->q.to, &a, RING_RPC_TIMEOUT_NS);
}

static void check_version_quorum(struct owner_op *o)
{
	unsigned needed = o->quorum - 1;

	if (o->phase != OWNER_OP_QUERYING)
		return;
	if (o->query_all && o->replies + o->unreachable < o->holders) {
		/*
		 * Every reachable successor must reply, because a silent node may have the newest
		 * version.
		 */
		if (o->waiting == 0)
			send_owner_status(o, CHORD_NO_QUORUM);
		return;
	}
	if (o->replies >= needed)
		fetch_newest_version(o);
	else if (o->replies + o->waiting < needed)
		send_owner_status(o, CHORD_NO_QUORUM);
}

static void on_holder_version_reply(struct ring_rpc *q, const struct chord_reply *r)
{
	struct owner_op_peer *h = (struct owner_op_peer *)q;
	struct owner_op *o = q->ctx;

	h->rpc_running = false;
	o->waiting--;
	if (r != NULL) {
		h->replied = true;
		h->version = r->version;
		o->replies++;
		chord_clock_observe(&o->node->clock, r->version.time);
	}
	o->unreachable += q->unreachable;
	if (o->phase == OWNER_OP_REPLIED)
		send_read_repair(o, h);
	check_version_quorum(o);
	free_owner_op_if_done(o);
}

/* ---- Starting an operation. */

static void on_owner_op_timeout(struct alarm *a)
{
	struct owner_op *o = (struct owner_op *)a;

	if (o->phase != OWNER_OP_REPLIED)
		send_owner_status(o, CHORD_NO_QUORUM);
	free_owner_op_if_done(o);
}

/*
 * Selects the nodes to contact: the key's holders and, if query_all is set, all other successors.
 */
static void choose_owner_op_peers(struct owner_op *o)
{
	struct chord_peer keeps[CHORD_REPLICAS_MAX];
	const struct chord_view v = ring_get_view(&o->node->ring);
	size_t n;

	n = chord_choose_holders(v.me, v.successors, v.successor_count, o->node->cfg.replicas - 1,
	                         keeps);
	for (size_t i = 0, k = 0; i < v.successor_count; i++) {
		bool is_holder = k < n && chord_id_equal(&keeps[k].id, &v.successors[i].id);

		k += is_holder;
		if (!is_holder && !o->query_all)
			continue;
		o->holder[o->holders].is_holder = is_holder;
		o->holder[o->holders].q.ctx = o;
		o->holder[o->holders].q.to = v.successors[i];
		o->holders++;
	}
}

static void start_owner_op(struct owner_op *o)
{
	const struct chord_request a = {.type = CHORD_REQ_VERSION, .id = o->key};
	bool only_writes =
	    o->a.type == CHORD_REQ_SET && o->a.condition == CHORD_ALWAYS && !o->a.record.is_head;

	/* The replies to the beginning of a put also show whether any successor is too old. */
	o->query_all = o->a.type == CHORD_REQ_BEGIN ||
	               !replicator_key_is_settled(&o->node->replicator, &o->key);
	choose_owner_op_peers(o);
	if (only_writes && !o->query_all) {
		execute_owner_op(o);
		return;
	}
	for (size_t i = 0; i < o->holders; i++) {
		o->holder[i].q.done = on_holder_version_reply;
		send_holder_request(o, &o->holder[i], &a, RING_RPC_TIMEOUT_NS);
	}
	check_version_quorum(o);
}

/*
 * Allocates an operation with its own copy of the request, because `bytes` belongs to the network
 * buffer.
 */
static struct owner_op *new_owner_op(struct ring_node *n, const struct ring_rpc_caller *from,
                                     struct span bytes)
{
	struct owner_op *o = calloc(1, sizeof(*o));
	struct err ignored;

	if (o == NULL)
		return NULL;
	buf_add(&o->bytes, bytes.p, bytes.len);
	if (o->bytes.failed || chord_request_decode(buf_span(&o->bytes), &o->a, &ignored) < 0) {
		buf_done(&o->bytes);
		free(o);
		return NULL;
	}
	n->owner_bytes += bytes.len;
	o->node = n;
	o->from = *from;
	o->own.done = on_local_write_durable;
	o->key = *chord_request_key(&o->a);
	o->quorum = o->a.quorum;
	if (o->quorum == 0)
		o->quorum =
		    chord_request_has_record(o->a.type) ? n->cfg.write_quorum : n->cfg.read_quorum;
	return o;
}

void owner_serve(struct ring_node *n, const struct ring_rpc_caller *from,
                 const struct chord_request *a, struct span bytes)
{
	struct owner_op *o;

	if (!ring_owns_key(&n->ring, chord_request_key(a)) ||
	    (bytes.len > LARGE_REQUEST_BYTES && n->owner_bytes > OWNER_BYTES_MAX)) {
		ring_rpc_reply(n, from, &(struct chord_reply){.status = CHORD_NOT_OWNER});
		return;
	}
	o = new_owner_op(n, from, bytes);
	if (o == NULL)
		return; /* Out of memory.  The sender will time out. */
	o->alarm.fire = on_owner_op_timeout;
	alarms_set(&n->alarms, &o->alarm, alarms_now() + OWNER_OP_TIMEOUT_NS);
	if (chord_request_has_record(a->type) && !chord_record_id_is_valid(&o->a.record))
		send_owner_status(o, CHORD_NOT_FOUND);
	else
		start_owner_op(o);
	free_owner_op_if_done(o);
}
