/*
 * result: reads, writes and repairs cached results on the servers.  A large result is split into
 * pieces.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "dcache/nodes/nodes_impl.h"
#include "dcache/result.h"
#include "os/clock.h"

/* A result is kept this much longer than requested, so that it exists while it is recomputed. */
#define SPARE_NS (3600 * CLOCK_NS_PER_SEC)
#define US_NS    CLOCK_NS_PER_US

struct span nodes_result_key(char to[NODES_KEY_MAX], const char *id)
{
	return (struct span){
	    to, (size_t)snprintf(to, NODES_KEY_MAX, CACHE_OWN_KEY "%.*s", CACHE_ID_LEN, id)};
}

static struct span blob_piece(struct span blob, uint64_t piece, uint64_t number)
{
	size_t from = piece * number;

	return (struct span){blob.p + from, blob.len - from < piece ? blob.len - from : piece};
}

static int64_t cell_time_to_live_ns(const struct cell *c)
{
	uint64_t now = nodes_now_us();
	uint64_t left_us = c->end > now ? c->end - now : 0;

	return left_us < RESULT_TIME_MAX_NS / US_NS ? (int64_t)left_us * US_NS : RESULT_TIME_MAX_NS;
}

/*
 * Renews the lease between two pieces if that is due.  Transferring all pieces can take so long
 * that waiters would consider the holder dead.
 */
static void renew_between_pieces(struct cache_nodes *n)
{
	if (n->lease.is_held && n->cache.renew_at_ns <= clock_boot_ns())
		nodes_renew_lease(&n->cache, clock_mono_ns() + n->timeout_ns);
}

/* ---- Reading. */

enum blob_read_status { READ_MISSING, READ_WHOLE, READ_LATE };

/* Reads all pieces of a result from the node of copy i into an empty buffer. */
static enum blob_read_status read_pieces(struct cache_nodes *n, const struct copies_view *v,
                                         size_t i, struct buf *ret, int64_t deadline_ns)
{
	const struct cell *c = &v->copy[i].cell;
	bool is_late = false;

	for (uint64_t k = 0; k < pieces_count(c); k++) {
		char key[NODES_KEY_MAX];
		struct node_op *op;

		renew_between_pieces(n);
		nodes_begin_batch(n);
		op = nodes_add_command(n, v->node[i], NODE_GET, pieces_key(key, v->key, c, k));
		nodes_run_batch(n, deadline_ns);
		is_late = op->result == NODE_SILENT;
		if (op->result != NODE_YES || op->value.len > c->size - ret->len)
			break;
		buf_add(ret, op->value.p, op->value.len);
	}
	if (ret->len == c->size && !ret->failed)
		return READ_WHOLE;
	ret->len = 0;
	return is_late ? READ_LATE : READ_MISSING;
}

/* Appends the blob of the current copy, or of another copy with the same version. */
static enum blob_read_status read_result_blob(struct cache_nodes *n, const struct copies_view *v,
                                              size_t found, struct buf *ret, int64_t deadline_ns)
{
	const struct cell *current = &v->copy[found].cell;
	enum blob_read_status all = READ_MISSING;

	if (current->piece == 0) {
		const struct span *value = &v->value[found];

		if (value->len - CELL_LEN != current->size)
			return READ_MISSING;
		buf_add(ret, value->p + CELL_LEN, current->size);
		return READ_WHOLE;
	}
	for (size_t k = 0; k < v->count; k++) {
		size_t i = (found + k) % v->count;
		enum blob_read_status one = READ_MISSING;

		if (v->copy[i].exists && !cell_needs_repair(&v->copy[i], current))
			one = read_pieces(n, v, i, ret, deadline_ns);
		if (one == READ_WHOLE)
			return one;
		if (one == READ_LATE)
			all = one;
	}
	return all;
}

/* ---- Writing. */

/*
 * Writes all pieces to the copies in the bit mask `to`.  Returns the mask of those that have them
 * all.
 */
static unsigned write_pieces_to_copies(struct cache_nodes *n, const struct copies_view *v,
                                       unsigned to, const struct cell *c, struct span blob,
                                       int64_t deadline_ns)
{
	unsigned refused = 0;

	for (uint64_t k = 0; k < pieces_count(c) && to != 0; k++) {
		char key[NODES_KEY_MAX];
		const struct node_op piece = {.verb = NODE_SET,
		                              .key = pieces_key(key, v->key, c, k),
		                              .data = blob_piece(blob, c->piece, k),
		                              .ttl_ns = cell_time_to_live_ns(c)};

		renew_between_pieces(n);
		nodes_write_to_copies(n, v, to, piece, NULL, deadline_ns);
		refused |= nodes_select_copies(n, v, to, NODE_REFUSED);
		to = nodes_select_copies(n, v, to, NODE_YES);
	}
	pieces_delete(n, v, refused, c, deadline_ns);
	return to;
}

static int encode_cell_with_blob(struct buf *to, const struct cell *c, struct span blob,
                                 struct err *e)
{
	char head[CELL_LEN];

	cell_encode(head, c);
	buf_clear(to);
	buf_add(to, head, CELL_LEN);
	if (c->piece == 0)
		buf_add(to, blob.p, blob.len);
	return buf_ok(to, e);
}

/*
 * Rewrites the copies that are missing, outdated or invalid (read repair).  The CAS tokens are
 * obtained before the current copy is checked again, so a result that was removed in the meantime
 * is not brought back.
 */
static void repair_result_copies(struct cache_nodes *n, struct span key, const struct cell *current,
                                 struct span blob, int64_t deadline_ns)
{
	struct cell c = *current;
	struct buf packet = {0};
	unsigned outdated = 0, unreachable, refused;
	struct copies_view v;
	struct err ignored;
	int found;

	if (cell_time_to_live_ns(current) == 0 ||
	    nodes_read_copies(n, key, true, &v, deadline_ns, &ignored) < 0)
		return;
	found = cell_find_current(v.copy, v.count);
	if (found < 0 || v.copy[found].cell.version != current->version ||
	    v.copy[found].cell.writer != current->writer)
		return;
	for (size_t i = 0; i < v.count; i++)
		outdated |= (unsigned)cell_needs_repair(&v.copy[i], current) << i;
	c.stamp = cell_next_stamp(v.copy, v.count, nodes_now_us());
	outdated = write_pieces_to_copies(n, &v, outdated, &c, blob, deadline_ns);
	if (outdated != 0 && encode_cell_with_blob(&packet, &c, blob, &ignored) == 0)
		(void)nodes_write_copies(n, &v, outdated, buf_span(&packet),
		                         cell_time_to_live_ns(&c), &unreachable, &refused,
		                         deadline_ns);
	buf_done(&packet);
}

int nodes_read_result(struct cache *cache, const char *id, struct buf *ret,
                      struct cache_archive *archive, int64_t deadline_ns, struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	char text[NODES_KEY_MAX];
	bool needs_repair = false;
	bool is_fresh;
	enum blob_read_status status;
	struct cell current;
	struct copies_view v;
	int found;

	if (nodes_read_copies(n, nodes_result_key(text, id), false, &v, deadline_ns, e) < 0)
		return -1;
	found = cell_find_current(v.copy, v.count);
	if (found < 0)
		return 0;
	current = v.copy[found].cell;
	if (current.size == 0 || current.size > RESULT_BLOB_MAX)
		return 0;
	for (size_t i = 0; i < v.count; i++)
		needs_repair |= cell_needs_repair(&v.copy[i], &current);
	is_fresh = cell_is_fresh(&current, nodes_now_us(), cache->fresh_ns);
	status = read_result_blob(n, &v, (size_t)found, ret,
	                          deadline_ns + cell_read_timeout_ns(&current, is_fresh));
	/*
	 * An expired result that arrives late is simply recomputed.  For a fresh result that is
	 * pointless, since the new result would arrive just as slowly.
	 */
	if (status == READ_LATE && is_fresh)
		return err_set(e, CACHE_UNAVAILABLE,
		               "reading the cached result from the servers takes too long");
	if (status != READ_WHOLE || ret->failed)
		return buf_ok(ret, e);
	if (needs_repair)
		repair_result_copies(n, v.key, &current, buf_span(ret), deadline_ns);
	return archive != NULL && cache_archive_split(ret, archive, e) < 0 ? -1 : 1;
}

/* ---- Writing the result of the lease holder. */

struct result_write {
	struct cache_nodes *n;
	struct copies_view *v;
	struct cell cell;
	unsigned pending, done, unreachable, refused;
	/* The result was removed since the lease was acquired, or a newer result exists. */
	bool is_lost;
};

/*
 * Rereads the pending copies, whose CAS tokens did not match or whose nodes were unreachable when
 * the lease was acquired, and decides whether to retry each.
 */
static void recheck_pending_copies(struct result_write *w, unsigned had_token, int64_t deadline_ns)
{
	struct err ignored;
	struct copies_view now;

	if (nodes_read_copies(w->n, w->v->key, true, &now, deadline_ns, &ignored) < 0) {
		w->unreachable |= w->pending;
		w->pending = 0;
		return;
	}
	for (size_t i = 0; i < now.count; i++) {
		const struct cell_copy *c = &now.copy[i];
		unsigned bit = 1u << i;

		if ((w->pending & bit) == 0)
			continue;
		w->v->token[i] = now.token[i];
		w->v->copy[i] = *c;
		if (!c->is_known)
			w->unreachable |= bit;
		else if (c->exists && c->cell.writer == w->cell.writer)
			w->done |= bit; /* Our earlier write succeeded, but its reply was lost. */
		else if (c->exists && (cell_is_newer(&c->cell, &w->cell) ||
		                       (c->cell.size == 0 && (had_token & bit) != 0)))
			w->is_lost = true;
		else if (c->exists ? c->cell.size > 0 : (had_token & bit) == 0)
			continue;
		w->pending &= ~bit;
	}
}

/* Writes the cell with retries, until each copy either has it or cannot receive it. */
static void write_cell_to_copies(struct result_write *w, struct span packet, int64_t ttl_ns,
                                 int64_t deadline_ns)
{
	unsigned had_token = 0;

	for (size_t i = 0; i < w->v->count; i++)
		had_token |= (unsigned)w->v->token[i].is_set << i;
	for (int tries = 0; tries < NODES_TRIES && w->pending != 0 && !w->is_lost; tries++) {
		unsigned to = tries == 0 ? w->pending & had_token : w->pending;
		unsigned unreachable, refused, done;

		done = nodes_write_copies(w->n, w->v, to, packet, ttl_ns, &unreachable, &refused,
		                          deadline_ns);
		w->done |= done;
		w->unreachable |= unreachable;
		w->refused |= refused;
		w->pending &= ~(done | unreachable | refused);
		if (w->pending != 0)
			recheck_pending_copies(w, had_token, deadline_ns);
	}
	w->unreachable |= w->pending;
}

static int finish_result_write(struct result_write *w, int64_t deadline_ns, struct err *e)
{
	if (w->is_lost) {
		/*
		 * Delete the copies that we have written, because the removal may not have reached
		 * their nodes.
		 */
		nodes_write_to_copies(w->n, w->v, w->done,
		                      (struct node_op){.verb = NODE_DROP, .key = w->v->key},
		                      w->v->token, deadline_ns);
		w->done = 0;
		return err_set(e, CACHE_LOST, "the result was removed while it was being computed");
	}
	if (w->unreachable != 0 && w->done != 0)
		(void)nodes_invalidate_copies(w->n, w->v, w->unreachable, w->done, deadline_ns);
	if (w->done != 0)
		return 0;
	if (w->refused != 0)
		return err_set(e, ENOSPC, "%s", w->n->why.msg);
	return w->unreachable != 0 ? nodes_fail_unavailable(w->n, e)
	                           : err_set(e, CACHE_LOST, "the nodes have lost the lease");
}

static uint32_t blob_run_time_ms(const char *blob)
{
	int64_t ms = result_run_time_ns(blob) / CLOCK_NS_PER_MS;

	return ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

/*
 * Writes the pieces, and halves their size as long as a memcached with a low item limit rejects
 * them.
 */
static unsigned write_pieces_that_fit(struct result_write *w, struct span blob, int64_t deadline_ns)
{
	const unsigned all = (1u << w->v->count) - 1;

	for (;; w->cell.piece /= 2) {
		unsigned done;

		w->n->was_refused = false;
		done = write_pieces_to_copies(w->n, w->v, all, &w->cell, blob, deadline_ns);
		if (!w->n->was_refused || strstr(w->n->why.msg, "too large") == NULL ||
		    w->cell.piece / 2 < NODES_PIECE_MIN)
			return done;
	}
}

int nodes_write_result(struct cache *cache, struct buf *result, const struct cache_archive *archive,
                       int64_t keep_ns, int64_t deadline_ns, struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	struct node_lease *l = &n->lease;
	struct result_write w = {.n = n, .v = &l->view};
	struct span blob;
	struct buf packet = {0};
	unsigned all, with_pieces;
	int r;

	if (!l->is_held)
		return err_set(e, CACHE_LOST, "another process is now computing this result");
	if (cache_archive_join(result, archive, e) < 0)
		return -1;
	blob = buf_span(result);
	n->rides_out_pauses = true;
	l->view.key = span_str(l->key);
	w.cell = (struct cell){.version = l->version,
	                       .writer = l->writer,
	                       .stamp = cell_next_stamp(w.v->copy, w.v->count, nodes_now_us()),
	                       .size = blob.len,
	                       .end = nodes_now_us() + (uint64_t)((keep_ns + SPARE_NS) / US_NS),
	                       .piece = blob.len > NODES_INLINE_MAX ? NODES_PIECE : 0,
	                       .took_ms = blob_run_time_ms(result->data)};
	deadline_ns += (int64_t)blob.len * CELL_SLOW_NS;
	all = (1u << w.v->count) - 1;
	with_pieces = write_pieces_that_fit(&w, blob, deadline_ns);
	w.pending = with_pieces;
	w.unreachable = all & ~with_pieces;
	r = encode_cell_with_blob(&packet, &w.cell, blob, e);
	if (r == 0) {
		write_cell_to_copies(&w, buf_span(&packet), cell_time_to_live_ns(&w.cell),
		                     deadline_ns);
		r = finish_result_write(&w, deadline_ns, e);
	}
	/*
	 * Delete unused pieces, except on nodes that have not replied: they may have stored the
	 * cell, which needs its pieces.
	 */
	pieces_delete(n, w.v, with_pieces & ~w.done & ~w.unreachable, &w.cell, deadline_ns);
	buf_done(&packet);
	nodes_release_lease(cache);
	return r;
}

int nodes_remove_result(struct cache *cache, const char *id, int64_t deadline_ns, struct err *e)
{
	struct cache_nodes *n = (struct cache_nodes *)cache;
	uint64_t above = nodes_holder_version(n, id, deadline_ns);
	char text[NODES_KEY_MAX];
	bool was;

	if (nodes_write_tombstone(n, nodes_result_key(text, id), above, false, &was, deadline_ns,
	                          e) == 0)
		return -1;
	return was;
}
