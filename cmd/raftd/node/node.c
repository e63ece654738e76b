/*
 * This file connects the replica to the event loop.  It passes timer ticks, messages and finished
 * disk jobs to the replica, and after each step it starts new disk jobs, completes tickets and sets
 * the timer.
 */
#include "node.h"

#include <errno.h>
#include <stdlib.h>

#include "base/count.h"
#include "node_impl.h"
#include "os/clock.h"
#include "os/rand.h"
#include "raftd/replica/nodedir.h"

uint64_t node_now(void)
{
	return (uint64_t)clock_boot_ns();
}

static void fail_node(struct raftd_node *n, const struct err *e)
{
	if (n->failed)
		return;
	n->failed = true;
	n->cfg.failed(n->cfg.ctx, e);
}

/* ---- Hooks that the replica calls during a step */

static void hook_send(void *ctx, const struct raft_message *m, struct span bytes)
{
	const struct raftd_node *n = ctx;

	cluster_peers_send_raft(n->cfg.peers, m, bytes);
}

static void hook_applied(void *ctx, const struct raft_entry *entry, const struct kv_output *out)
{
	tickets_wake_watches(out);
	propose_on_entry_applied(ctx, entry, out);
	forward_on_entry_applied(ctx, entry);
}

static void hook_read(void *ctx, uint64_t context, bool granted)
{
	tickets_finish_read_round(ctx, context, granted);
}

static void hook_installed(void *ctx, struct raft_point at, const struct kv_output *out)
{
	tickets_wake_watches(out);
	propose_on_snapshot_installed(ctx, at);
}

/*
 * Returns true if the replica should defer its remaining work, because this loop iteration has used
 * up its time.
 */
static bool hook_should_pause(void *ctx)
{
	const struct raftd_node *n = ctx;

	return loop_turn_is_over_budget(n->cfg.turn);
}

static void hook_stepped(void *ctx, const struct raft_event *event, const struct raft_output *out)
{
	struct raftd_node *n = ctx;

	if (event->type == RAFT_RECEIVE && out->drop == RAFT_NOT_DROPPED &&
	    event->message->type == RAFT_APPEND)
		n->last_contact_ns = event->now;
	if (event->type == RAFT_SNAPSHOT_TAKEN)
		n->stat.snapshots++;
	n->changed = n->changed || out->changed;
}

/* ---- Stepping the replica */

static void on_node_timer(uv_timer_t *timer)
{
	struct raftd_node *n = timer->data;
	uint64_t now = node_now();

	n->timer_ns = UINT64_MAX;
	tickets_expire(n, now);
	result_parts_send_due(n, now);
	if (replica_deadline(n->replica) <= now) {
		struct raft_event tick = {.type = RAFT_TICK};

		node_step(n, &tick, NULL);
	}
	node_propose_expiry_tick(n, now);
	node_arm_timer(n);
}

static uint64_t earlier_time_ns(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/*
 * Returns the local time at which the next item in the store expires.  Returns UINT64_MAX if
 * nothing expires, if an expiry tick is already proposed, or if this node is not the leader, since
 * only the leader triggers expiry.
 */
static uint64_t next_expiry_ns(const struct raftd_node *n, uint64_t now)
{
	uint64_t next = kv_next_expiry(replica_kv(n->replica));
	uint64_t clock;

	if (next == UINT64_MAX || n->tick_pending || n->leader != n->cfg.id)
		return UINT64_MAX;
	clock = raft_clock(replica_raft(n->replica), now);
	return next <= clock ? now : now + (next - clock);
}

void node_arm_timer(struct raftd_node *n)
{
	const struct heap_node *first = heap_first(&n->timeouts);
	uint64_t now = node_now();
	uint64_t at = earlier_time_ns(replica_deadline(n->replica), next_expiry_ns(n, now));

	if (first != NULL)
		at = earlier_time_ns(at, first->key);
	if (n->sending.first != NULL)
		at = earlier_time_ns(at, n->next_part_ns);
	if (n->isolated_at != 0)
		at = earlier_time_ns(at, n->isolated_at);
	if (n->retry_at != 0)
		at = earlier_time_ns(at, n->retry_at);
	if (n->admin_retry_at != 0)
		at = earlier_time_ns(at, n->admin_retry_at);
	/*
	 * Leave a timer alone if it is set too early: it fires and is then set again, which is
	 * cheaper than moving it after every step.
	 */
	if (at >= n->timer_ns || n->failed)
		return;
	n->timer_ns = at;
	uv_update_time(n->cfg.loop);
	uv_timer_start(&n->timer, on_node_timer, at <= now ? 0 : (at - now + 999999) / 1000000, 0);
}

static void start_disk_jobs(struct raftd_node *n)
{
	for (int i = 0; i < REPLICA_QUEUES; i++)
		if (!disk_thread_is_busy(&n->threads[i]) &&
		    replica_work_begin(n->replica, (enum replica_queue)i))
			disk_thread_submit(&n->threads[i]);
}

static void handle_raft_change(struct raftd_node *n)
{
	struct raft_view v;

	raft_get_view(node_raft(n), &v);
	/* A leader that reconnects in the same term is not a new leader. */
	if (v.leader != 0 && v.term != n->leader_term) {
		n->leader_term = v.term;
		n->stat.leader_changes++;
	}
	/*
	 * The leader has changed, so resume the requests that were held back while there was no
	 * leader.
	 */
	if (v.leader != n->leader)
		node_schedule_flush(n);
	if (v.leader == 0 && n->leader != 0)
		tickets_on_leader_lost(n);
	if (v.leader != 0) {
		n->isolated_at = 0;
		n->is_isolated = n->is_removed = false;
	}
	n->leader = v.leader;
	tickets_check_transfers(n, &v);
	n->cfg.changed(n->cfg.changed_ctx);
}

/*
 * Acts on the results of a step: starts disk jobs, handles a change of leader or members, and sets
 * the timer.
 */
static void finish_node_step(struct raftd_node *n)
{
	if (n->failed)
		return;
	if (replica_has_backlog(n->replica))
		node_schedule_flush(n);
	start_disk_jobs(n);
	if (n->changed || n->transfers.first != NULL) {
		n->changed = false;
		handle_raft_change(n);
	}
	node_arm_timer(n);
}

void node_step(struct raftd_node *n, struct raft_event *event, struct replica_result *ret)
{
	struct err e;

	event->now = node_now();
	if (replica_step(n->replica, event, ret, &e) < 0)
		fail_node(n, &e);
	finish_node_step(n);
}

void node_receive_raft_message(struct raftd_node *n, struct span bytes)
{
	struct replica_result a;
	struct err e;

	if (n->failed)
		return;
	if (replica_receive(n->replica, node_now(), bytes, &a, &e) < 0)
		fail_node(n, &e);
	finish_node_step(n);
}

void node_on_data_loss(struct raftd_node *n)
{
	struct raft_event event = {.type = RAFT_DATA_LOST};

	if (!n->failed)
		node_step(n, &event, NULL);
}

void node_on_link_lost(struct raftd_node *n, uint64_t id, enum link_loss loss)
{
	struct raft_event event = {
	    .type = loss == LINK_INBOUND_CLOSED ? RAFT_DISCONNECTED : RAFT_UNREACHABLE, .node = id};

	forward_on_link_lost(n, id);
	if (!n->failed)
		node_step(n, &event, NULL);
}

static void report_disk_full_change(struct raftd_node *n)
{
	bool is_full = disk_thread_is_full(&n->threads[REPLICA_LOG], &n->full);

	if (is_full == n->is_full)
		return;
	n->is_full = is_full;
	n->cfg.full(n->cfg.ctx, node_disk_full_error(n));
}

static void on_disk_thread_wakeup(uv_async_t *wake)
{
	struct raftd_node *n = wake->data;
	struct err e;

	for (int i = 0; i < REPLICA_QUEUES && !n->failed; i++) {
		uint64_t ns = 0;
		int r = disk_thread_collect(&n->threads[i], &ns, &e);

		if (r > 0 && i == REPLICA_LOG)
			prometheus_add_time(&n->stat.sync_times, ns);
		if (r < 0 || (r > 0 && replica_work_end(n->replica, (enum replica_queue)i,
		                                        node_now(), &e) < 0))
			fail_node(n, &e);
	}
	report_disk_full_change(n);
	finish_node_step(n);
}

/* ---- Work done once per loop iteration */

static void on_node_idle(uv_idle_t *)
{
	/* An active idle handle is enough to keep the loop from blocking. */
}

void node_schedule_flush(struct raftd_node *n)
{
	if (!uv_is_active((uv_handle_t *)&n->idle))
		uv_idle_start(&n->idle, on_node_idle);
}

/*
 * Does part of the work that earlier steps of the replica have deferred.  Runs once per loop
 * iteration.
 */
static void run_deferred_replica_work(struct raftd_node *n)
{
	struct err e;

	if (n->failed || !replica_has_backlog(n->replica))
		return;
	if (replica_process_backlog(n->replica, &e) < 0)
		fail_node(n, &e);
	finish_node_step(n);
}

static void flush_tickets(struct raftd_node *n)
{
	if (uv_is_active((uv_handle_t *)&n->idle)) {
		tickets_flush(n);
		node_propose_expiry_tick(n, node_now());
		if (!tickets_need_flush(n) && (n->failed || !replica_has_backlog(n->replica)))
			uv_idle_stop(&n->idle);
	}
	cluster_peers_flush(n->cfg.peers);
}

static void on_node_check(uv_check_t *check)
{
	run_deferred_replica_work(check->data);
	flush_tickets(check->data);
}

static void on_node_prepare(uv_prepare_t *prepare)
{
	flush_tickets(prepare->data);
}

/* ---- Opening and closing */

static int open_log_dir(struct raftd_node *n, struct err *e)
{
	n->dir = file_open_dir(&io_os, n->cfg.dir, NODEDIR_LOG, e);
	if (n->dir >= 0 || e->code != ENOENT || !n->cfg.is_new)
		return n->dir < 0 ? -1 : 0;
	if (io_os.mkdirat(n->cfg.dir, NODEDIR_LOG, 0700) < 0)
		return err_sys(e, "create directory '%s'", NODEDIR_LOG);
	if (file_sync_dir(&io_os, n->cfg.dir, e) < 0)
		return -1;
	n->dir = file_open_dir(&io_os, n->cfg.dir, NODEDIR_LOG, e);
	return n->dir < 0 ? -1 : 0;
}

static int open_replica(struct raftd_node *n, struct buf *note, struct err *e)
{
	struct replica_config c = {
	    .raft = {.cluster = n->cfg.cluster,
	             .self = n->cfg.id,
	             .heartbeat_ns = n->cfg.heartbeat_ns,
	             .election_ns = n->cfg.election_ns,
	             .trailing = (n->cfg.snapshot_entries + 9) / 10},
	    .wal = {.io = &n->io,
	            .dir = n->dir,
	            .mode = 0600,
	            .pid = (uint64_t)uv_os_getpid(),
	            .must_exist = !n->cfg.is_new},
	    .boot = n->cfg.boot,
	    .may_have_lost_data = n->cfg.unsure,
	    .snapshot_entries = n->cfg.snapshot_entries,
	    .hooks = {.ctx = n,
	              .send = hook_send,
	              .applied = hook_applied,
	              .read = hook_read,
	              .installed = hook_installed,
	              .pause = hook_should_pause,
	              .stepped = hook_stepped},
	};

	/*
	 * Request ids start at a random value, so that a late reply to a request from before a
	 * restart cannot match a new request.
	 */
	if (rand_bytes(&n->request_id, sizeof(n->request_id), e) < 0 ||
	    rand_bytes(&c.raft.seed, sizeof(c.raft.seed), e) < 0 ||
	    rand_bytes(&c.wal.salt, sizeof(c.wal.salt), e) < 0)
		return -1;
	n->replica = replica_open(&c, node_now(), note, e);
	return n->replica == NULL ? -1 : 0;
}

static void start_node_handles(struct raftd_node *n)
{
	uv_loop_t *loop = n->cfg.loop;

	(void)uv_async_init(loop, &n->wake, on_disk_thread_wakeup);
	(void)uv_timer_init(loop, &n->timer);
	(void)uv_check_init(loop, &n->check);
	(void)uv_prepare_init(loop, &n->prepare);
	(void)uv_idle_init(loop, &n->idle);
	n->wake.data = n->timer.data = n->check.data = n->prepare.data = n->idle.data = n;
	uv_check_start(&n->check, on_node_check);
	uv_prepare_start(&n->prepare, on_node_prepare);
	n->handles = 5;
}

struct raftd_node *node_open(const struct raftd_node_config *cfg, struct buf *note, struct err *e)
{
	struct raftd_node *n = calloc(1, sizeof(*n));

	if (n == NULL) {
		(void)err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	n->cfg = *cfg;
	n->io = io_os;
	n->io.unlinkat = disk_thread_unlink;
	n->dir = -1;
	n->timer_ns = UINT64_MAX;
	if (open_log_dir(n, e) < 0 || open_replica(n, note, e) < 0) {
		file_close(&io_os, n->dir);
		free(n);
		return NULL;
	}
	start_node_handles(n);
	for (int i = 0; i < REPLICA_QUEUES; i++)
		if (disk_thread_start(&n->threads[i], n->replica, (enum replica_queue)i, &n->wake,
		                      e) < 0) {
			node_close(n);
			return NULL;
		}
	n->changed = true;
	finish_node_step(n);
	return n;
}

static void on_node_handle_closed(uv_handle_t *handle)
{
	struct raftd_node *n = handle->data;

	if (--n->handles == 0)
		free(n);
}

void node_close(struct raftd_node *n)
{
	uv_handle_t *handles[] = {(uv_handle_t *)&n->wake, (uv_handle_t *)&n->timer,
	                          (uv_handle_t *)&n->check, (uv_handle_t *)&n->prepare,
	                          (uv_handle_t *)&n->idle};

	for (int i = 0; i < REPLICA_QUEUES; i++)
		disk_thread_stop(&n->threads[i]);
	n->failed = true; /* Prevent any further step of the replica. */
	tickets_stop_all(n);
	replica_close(n->replica);
	file_close(&io_os, n->dir);
	for (size_t i = 0; i < COUNT(handles); i++)
		uv_close(handles[i], on_node_handle_closed);
}

/* ---- Inspection */

bool node_is_isolated(const struct raftd_node *n)
{
	return n->is_isolated;
}

bool node_has_caught_up(const struct raftd_node *n)
{
	return replica_has_caught_up(n->replica);
}

bool node_is_removed(const struct raftd_node *n)
{
	return n->is_removed;
}

struct kv *node_kv(struct raftd_node *n)
{
	return replica_kv(n->replica);
}

const struct raft *node_raft(const struct raftd_node *n)
{
	return replica_raft(n->replica);
}

uint64_t node_last_contact_ms(const struct raftd_node *n)
{
	if (n->leader == n->cfg.id)
		return 0;
	return n->last_contact_ns == 0 ? UINT64_MAX
	                               : (node_now() - n->last_contact_ns) / UINT64_C(1000000);
}

const struct err *node_disk_full_error(const struct raftd_node *n)
{
	return n->is_full ? &n->full : NULL;
}

void node_get_stat(const struct raftd_node *n, struct raftd_node_stat *ret)
{
	*ret = n->stat;
	ret->waiting_proposals = n->proposals.count + n->proposed.count + n->forwarded.count;
	ret->waiting_reads = n->reads.count + n->rounds.count;
	ret->waiting_watches = n->watches.count;
}
