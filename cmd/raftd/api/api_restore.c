/*
 * api_restore: serves PUT /v1/snapshot, which restores a backup.
 *
 * 1. A worker thread unpacks and checks the request body, and loads it into a temporary store.
 * 2. The loop raises our indexes and fencing tokens above those of the backup (offset_raise.h).
 * 3. The loop sends the backup's keys through the Raft log in pieces.
 * 4. A final command replaces all existing keys with the staged keys (raftd/kv/stage.h).
 *
 * Every member therefore switches to the restored keys at the same index, and a restore that is
 * interrupted before the final command changes no key.
 */
#include "api_restore.h"

#include <errno.h>
#include <stdlib.h>

#include "base/text.h"
#include "node/offset_raise.h"
#include "os/rand.h"
#include "raftd/consul/archive.h"
#include "raftd/kv/lock_check.h"

/*
 * Maximum number of bytes of keys and values in one log entry.  A single larger key and value get
 * an entry of their own.
 */
#define PIECE_MAX (256u << 10)
/* Number of pieces that are proposed concurrently, so that they can share syncs. */
#define WINDOW    16

struct restore_call;

struct restore_piece {
	struct restore_call *restore;
	/* Ticket of the piece's proposal, or NULL if this slot is free. */
	struct node_ticket *ticket;
};

struct restore_call {
	struct api_wait wait;
	uv_work_t work;
	bool is_working; /* True while the worker thread uses this struct. */
	bool is_gone;    /* True if the client disconnected while the worker thread was running. */
	struct buf body;
	/* The temporary store with the loaded backup, or NULL if loading failed with `error`. */
	struct kv *kv;
	struct err error;
	struct kv_cursor cursor;
	struct kv_entry next;
	bool has_cursor, has_next, is_last;
	struct kv_stage stage; /* Id of this restore and number of the next piece. */
	struct restore_piece pieces[WINDOW];
	unsigned in_flight;
	struct offset_raise offsets;
};

/*
 * Frees the temporary store.  Runs on a worker thread if possible, because freeing many keys is
 * slow.
 */
static void free_loaded_backup(uv_work_t *work)
{
	struct restore_call *r = work->data;

	if (r->has_cursor)
		kv_cursor_done(&r->cursor);
	kv_free(r->kv);
	buf_done(&r->body);
}

static void on_loaded_backup_freed(uv_work_t *work, int)
{
	free(work->data);
}

static void free_restore(struct api_wait *w)
{
	struct restore_call *r = (struct restore_call *)(void *)w;

	if (r->is_working) {
		r->is_gone = true;
		return;
	}
	offset_raise_cancel(&r->offsets);
	for (int i = 0; i < WINDOW; i++)
		if (r->pieces[i].ticket != NULL)
			node_cancel(w->api->node, r->pieces[i].ticket);
	if (r->kv != NULL && uv_queue_work(&w->api->serve->loop, &r->work, free_loaded_backup,
	                                   on_loaded_backup_freed) == 0)
		return;
	free_loaded_backup(&r->work);
	free(r);
}

/* ---- Loading the backup on a worker thread */

static int write_unpacked_backup(void *arg, const char *p, size_t n, struct err *e)
{
	return kv_restore_write(arg, p, n, e);
}

static int unpack_backup_body(struct restore_call *r, struct kv_restore *to)
{
	struct consul_archive_in *archive = consul_archive_open(write_unpacked_backup, to);
	int failed;

	if (archive == NULL)
		return err_set(&r->error, ENOMEM, "out of memory");
	failed = consul_archive_feed(archive, r->body.data, r->body.len, &r->error) < 0 ||
	         consul_archive_check(archive, NULL, &r->error) < 0;
	consul_archive_free(archive);
	return failed ? -1 : 0;
}

static void load_backup_body(uv_work_t *work)
{
	struct restore_call *r = work->data;
	struct kv_restore *from = kv_restore_begin();
	struct kv *kv = kv_new();
	struct kv_output out = {0};

	if (from == NULL || kv == NULL)
		(void)err_set(&r->error, ENOMEM, "out of memory");
	else if (unpack_backup_body(r, from) == 0 &&
	         kv_restore_commit(from, kv, &out, &r->error) == 0)
		r->kv = kv;
	if (r->kv == NULL) {
		kv_restore_abort(from);
		kv_free(kv);
	}
	kv_output_done(&out);
	buf_done(&r->body);
}

/* ---- Proposing the pieces */

/*
 * Returns true if the key r->next is to be restored.  Sessions are not restored, so a locked key
 * becomes unlocked, or is dropped if its session has the behavior "delete".
 */
static bool should_restore_key(const struct restore_call *r)
{
	struct kv_session s;

	return id_is_zero(r->next.session) || !kv_session_get(r->kv, r->next.session, &s) ||
	       s.spec.behavior != KV_DELETE_KEYS;
}

static void find_next_restored_key(struct restore_call *r)
{
	do
		r->has_next = kv_cursor_next(&r->cursor, &r->next);
	while (r->has_next && !should_restore_key(r));
}

static void fill_restore_piece(struct restore_call *r, struct kv_command *c)
{
	size_t bytes = 0;

	for (; r->has_next && c->op_count < KV_OPS_MAX; find_next_restored_key(r)) {
		const struct kv_entry *entry = &r->next;

		bytes += entry->key.len + entry->value.len;
		if (c->op_count > 0 && bytes > PIECE_MAX)
			break;
		c->ops[c->op_count++] = (struct kv_op){.verb = KV_SET,
		                                       .key = entry->key,
		                                       .value = entry->value,
		                                       .flags = entry->flags};
	}
}

static void propose_more_pieces(struct restore_call *r);

static void send_restore_reply(struct restore_call *r)
{
	struct api_head h = {0};

	api_head_add(&h, API_HEADER_NUMBERS, "raised");
	api_send(api_wait_end(&r->wait), 200, &h, (struct span){"", 0});
}

static void send_new_lock_reply(struct restore_call *r)
{
	struct api_head h = {0};

	api_head_add(&h, "X-Raftd-New-Lock", "yes");
	api_send_text(api_wait_end(&r->wait), 409, &h,
	              span_str("a lock was acquired during this restore, which changed nothing"));
}

static void on_restore_piece_done(void *arg, enum node_outcome outcome, uint64_t,
                                  struct span result)
{
	struct restore_piece *p = arg;
	struct restore_call *r = p->restore;
	struct kv_result got;
	struct err e;

	p->ticket = NULL;
	r->in_flight--;
	/*
	 * No key changes without the final command, so report an earlier piece with an unknown
	 * outcome as having had no effect.
	 */
	if (outcome == NODE_UNKNOWN && !r->is_last)
		outcome = NODE_NO_LEADER;
	if (outcome != NODE_DONE)
		api_reply_outcome(api_wait_end(&r->wait), outcome);
	else if (kv_result_get(&got, result, &e) < 0)
		api_reply_text(api_wait_end(&r->wait), 500, e.msg);
	else if (got.code == KV_HELD)
		send_new_lock_reply(r);
	else if (got.code != KV_OK)
		api_reply_text(
		    api_wait_end(&r->wait), 409,
		    "this restore was superseded by another restore and changed nothing");
	else if (r->is_last)
		send_restore_reply(r);
	else
		propose_more_pieces(r);
}

/*
 * Proposes the next piece, or the final command.  Returns false if it has sent an error reply and
 * freed r.
 */
static bool propose_restore_piece(struct restore_call *r, struct restore_piece *p)
{
	struct kv_command c = {.type = r->is_last ? KV_REPLACE : KV_STAGE, .stage = r->stage};
	struct buf bytes = {0};
	struct err e;

	fill_restore_piece(r, &c);
	if (kv_command_put(&bytes, &c, &e) == 0) {
		p->restore = r;
		p->ticket =
		    node_propose(r->wait.api->node, buf_span(&bytes), on_restore_piece_done, p);
		if (p->ticket == NULL)
			(void)err_set(&e, ENOMEM, "out of memory");
	}
	buf_done(&bytes);
	if (p->ticket == NULL) {
		api_reply_text(api_wait_end(&r->wait), 500, e.msg);
		return false;
	}
	r->stage.piece++;
	r->in_flight++;
	return true;
}

/*
 * Proposes pieces until the window is full.  The final command is held back until all pieces have
 * been applied, so that it is known to find them complete.
 */
static void propose_more_pieces(struct restore_call *r)
{
	for (int i = 0; i < WINDOW; i++) {
		r->is_last = !r->has_next;
		if (r->is_last && r->in_flight > 0)
			break;
		if (r->pieces[i].ticket == NULL && !propose_restore_piece(r, &r->pieces[i]))
			return;
		if (r->is_last)
			return;
	}
	r->is_last = false;
}

static void on_restore_offsets_raised(void *arg, enum node_outcome outcome)
{
	struct restore_call *r = arg;

	if (outcome != NODE_DONE) {
		/* No key has changed yet, so never report the outcome as unknown. */
		api_reply_outcome(api_wait_end(&r->wait),
		                  outcome == NODE_UNKNOWN ? NODE_NO_LEADER : outcome);
		return;
	}
	kv_scan(r->kv, (struct span){"", 0}, &r->cursor);
	r->has_cursor = true;
	find_next_restored_key(r);
	propose_more_pieces(r);
}

/*
 * Raises our indexes and fencing tokens above those in the backup, and above any that the backup's
 * cluster can have issued later.
 */
static void raise_restore_offsets(struct restore_call *r)
{
	struct raftd_api *api = r->wait.api;
	struct kv_offset offset = kv_offset_get(r->kv);
	uint64_t now = offset_raise_now_ms();
	uint64_t index = kv_offset_to_client(offset.index, kv_applied_index(r->kv));
	uint64_t fence = kv_offset_to_client(offset.fence, kv_applied_index(r->kv));

	if (index < offset.index || index > KV_OFFSET_MAX || fence > KV_OFFSET_MAX) {
		api_reply_text(api_wait_end(&r->wait), 400, "snapshot: its index is out of range");
		return;
	}
	r->offsets =
	    (struct offset_raise){.node = api->node, .done = on_restore_offsets_raised, .arg = r};
	r->offsets.above.index = index > now ? index : now;
	r->offsets.above.fence = fence > now ? fence : now;
	offset_raise_start(&r->offsets);
}

static void on_backup_loaded(uv_work_t *work, int)
{
	struct restore_call *r = work->data;

	r->is_working = false;
	if (r->is_gone) {
		free_restore(&r->wait);
		return;
	}
	if (r->kv == NULL) {
		struct err e = r->error;

		api_reply_text(api_wait_end(&r->wait), e.code == ENOMEM ? 500 : 400, e.msg);
		return;
	}
	raise_restore_offsets(r);
}

void api_serve_restore(const struct api_request *request)
{
	struct restore_call *r = api_wait_new(request, sizeof(*r));
	const struct span seen =
	    http_in_header(http_call_request(request->call), "X-Raftd-Lock-Index");
	uint64_t index = 0;
	struct err e;

	if (r == NULL)
		return;
	r->wait.free = free_restore;
	r->work.data = r;
	if (rand_bytes(r->stage.id, sizeof(r->stage.id), &e) < 0) {
		api_reply_text(api_wait_end(&r->wait), 500, e.msg);
		return;
	}
	if (seen.p != NULL) {
		const struct kv_offset offset = kv_offset_get(node_kv(r->wait.api->node));

		/* An invalid index counts as 0, so that every held lock stops the restore. */
		(void)text_get_u64(seen.p, seen.len, 0, UINT64_MAX, &index, &e);
		kv_lock_check_attach(&r->stage, kv_offset_from_client(offset.index, index));
	}
	http_call_move_body(request->call, &r->body);
	r->is_working = true;
	if (uv_queue_work(&request->serve->loop, &r->work, load_backup_body, on_backup_loaded) == 0)
		return;
	r->is_working = false;
	api_reply_text(api_wait_end(&r->wait), 500, "cannot start a thread to load the snapshot");
}
