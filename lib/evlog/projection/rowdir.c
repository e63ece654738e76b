#include "evlog/projection/rowdir.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "evlog/projection/row.h"
#include "evlog/projection/rowdir_impl.h"

/* ---- The cache of the rows that a batch touches */

static uint64_t row_path_hash(struct span path)
{
	static const unsigned char key[HASH_SIP_KEY_LEN];

	return hash_sip(key, path.p, path.len);
}

/* Returns the hash slot that holds a path, or the empty slot where it would be inserted. */
static size_t find_row_slot(const struct rowdir *d, struct span path)
{
	size_t at = (size_t)row_path_hash(path) & (d->slot_count - 1);

	while (d->slots[at] != 0) {
		const struct row *r = &d->rows[d->slots[at] - 1];

		if (span_is(buf_span(&r->path), path))
			break;
		at = (at + 1) & (d->slot_count - 1);
	}
	return at;
}

static int grow_row_cache(struct rowdir *d, struct err *e)
{
	size_t n = d->slot_count == 0 ? 256 : 2 * d->slot_count;
	uint32_t *slots = calloc(n, sizeof(*slots));
	struct row *rows = reallocarray(d->rows, n / 2, sizeof(*rows));
	uint32_t *changed = reallocarray(d->changed, n / 2, sizeof(*changed));

	if (rows != NULL)
		d->rows = rows;
	if (changed != NULL)
		d->changed = changed;
	if (slots == NULL || rows == NULL || changed == NULL) {
		free(slots);
		return err_set(e, ENOMEM, "out of memory");
	}
	free(d->slots);
	d->slots = slots;
	d->slot_count = n;
	for (size_t i = 0; i < d->row_count; i++)
		d->slots[find_row_slot(d, buf_span(&d->rows[i].path))] = (uint32_t)i + 1;
	return 0;
}

static int load_row_file(const struct rowdir *d, struct row *r, struct err *e)
{
	struct span path = {r->path.data, r->path.len};
	struct err why;
	int found = rowdir_read_row_at(d->dir, path, &r->old, e);

	if (found <= 0)
		return found;
	if (row_check(buf_span(&r->old), &r->old_seq, &why) < 0)
		return err_set(e, EIO, "'%s/%.*s' is not a valid row: %s", d->path, (int)path.len,
		               path.p, why.msg);
	return 0;
}

/*
 * Returns the cached row for a path, reading it from its file on first use.  Returns NULL on error.
 */
static struct row *get_cached_row(struct rowdir *d, struct span path, struct err *e)
{
	struct row *r;
	size_t at;

	if (2 * (d->row_count + 1) > d->slot_count && grow_row_cache(d, e) < 0)
		return NULL;
	at = find_row_slot(d, path);
	if (d->slots[at] != 0)
		return &d->rows[d->slots[at] - 1];
	r = &d->rows[d->row_count];
	*r = (struct row){.changed = false};
	buf_add(&r->path, path.p, path.len);
	if (buf_ok(&r->path, e) < 0 || load_row_file(d, r, e) < 0) {
		buf_done(&r->path);
		buf_done(&r->old);
		return NULL;
	}
	d->row_count++;
	d->slots[at] = (uint32_t)d->row_count;
	return r;
}

void rowdir_drop_rows(struct rowdir *d)
{
	for (size_t i = 0; i < d->row_count; i++) {
		buf_done(&d->rows[i].path);
		buf_done(&d->rows[i].old);
		buf_done(&d->rows[i].now);
	}
	d->row_count = 0;
	d->changed_count = 0;
	d->held = 0;
	if (d->slot_count > 0)
		memset(d->slots, 0, d->slot_count * sizeof(*d->slots));
}

/* ---- Applying outputs in memory */

static int apply_output(struct rowdir *d, const struct output *o, uint64_t seq, struct err *e)
{
	struct row *r;

	buf_clear(&d->path_buf);
	row_put_path(&d->path_buf, o);
	if (buf_ok(&d->path_buf, e) < 0)
		return -1;
	r = get_cached_row(d, buf_span(&d->path_buf), e);
	if (r == NULL)
		return -1;
	if (seq <= r->old_seq)
		return 0;
	buf_clear(&d->merged);
	/* Merge into the changes that this batch has made to the row so far, if there are any. */
	if (o->kind == OUTPUT_UPSERT &&
	    row_merge(&d->merged, buf_span(r->changed ? &r->now : &r->old), o, seq, e) < 0)
		return -1;
	buf_clear(&r->now);
	buf_add(&r->now, d->merged.data, d->merged.len);
	if (!r->changed)
		d->changed[d->changed_count++] = (uint32_t)(r - d->rows);
	r->changed = true;
	return buf_ok(&r->now, e);
}

/*
 * Applies all outputs of one event in memory.  Returns 0 on success, 1 if this event cannot be
 * applied, or -1 on any other error.
 */
static int apply_event(struct rowdir *d, const struct rowdir_event *ev, struct err *e)
{
	struct outputs all;
	struct output o;
	unsigned n = 0;

	if (outputs_begin(&all, OUTPUT_ACCEPTS_ROWS, ev->outputs.p, ev->outputs.len, e) < 0)
		return e->code == EBADMSG ? 1 : -1;
	while (outputs_next(&all, &o)) {
		n++;
		if (apply_output(d, &o, ev->seq, e) < 0) {
			err_wrap(e, "output %u", n);
			return e->code == EBADMSG ? 1 : -1;
		}
	}
	return 0;
}

/* Discards the changes that this batch has made to the cached rows. */
static void discard_batch_changes(struct rowdir *d)
{
	for (size_t i = 0; i < d->changed_count; i++)
		d->rows[d->changed[i]].changed = false;
	d->changed_count = 0;
}

/*
 * Applies in memory the events of a batch that are not marked as failed.  An event that fails may
 * already have changed rows, so with `all` the batch is restarted without it.  Returns 1 if an
 * event failed, 0 if not, or -1 on error.
 */
static int apply_batch_in_memory(struct rowdir *d, struct rowdir_event *events, size_t count,
                                 bool all, struct err *e)
{
	bool has_failed_event = false;

	for (size_t i = 0; i < count;) {
		int r = events[i].why != NULL ? 0 : apply_event(d, &events[i], e);

		if (r < 0)
			return -1;
		if (r == 0) {
			i++;
			continue;
		}
		has_failed_event = true;
		events[i].why = strdup(e->msg);
		if (events[i].why == NULL)
			return err_set(e, ENOMEM, "out of memory");
		if (!all)
			return 1;
		discard_batch_changes(d);
		i = 0;
	}
	return has_failed_event ? 1 : 0;
}

/* ---- Committing a batch */

/*
 * Writes the state file with the new checkpoint and the buffered rows.  Returns 1 if there are row
 * files to replace, 0 if not, or -1 on error.
 */
static int write_rowdir_state(struct rowdir *d, const struct checkpoint *to, struct err *e)
{
	struct rowdir_state s = {.before = d->sequence,
	                         .checkpoint = *to,
	                         .name = {d->name, strlen(d->name)},
	                         .store = {d->store, strlen(d->store)}};

	for (size_t i = 0; i < d->row_count; i++)
		s.row_count += d->rows[i].held;
	s.applied = s.row_count == 0;
	rowdir_state_begin(&d->state, &s);
	for (size_t i = 0; i < d->row_count; i++)
		if (d->rows[i].held)
			rowdir_state_put_row(&d->state, buf_span(&d->rows[i].path),
			                     buf_span(&d->rows[i].old));
	rowdir_state_finish(&d->state);
	if (buf_ok(&d->state, e) < 0 || file_replace(d->io, d->own_dir, STATE_NAME, d->state.data,
	                                             d->state.len, d->mode, e) < 0)
		return err_wrap(e, "'%s/" ROWDIR_OWN_DIR "'", d->path);
	return s.row_count > 0 ? 1 : 0;
}

/* Makes the changed rows of a batch the basis for the next batch. */
static void buffer_changed_rows(struct rowdir *d)
{
	for (size_t i = 0; i < d->changed_count; i++) {
		struct row *r = &d->rows[d->changed[i]];
		struct buf old = r->old;

		d->held += r->now.len + r->path.len + sizeof(*r);
		r->old = r->now;
		r->now = old;
		r->held = true;
		r->changed = false;
	}
	d->changed_count = 0;
}

void rowdir_buffer_until(struct rowdir *d, uint64_t sequence)
{
	d->buffers_until = sequence;
}

int rowdir_finish(struct rowdir *d, const struct checkpoint *to, struct err *e)
{
	assert(d->building);
	if (rowdir_write_buffered(d, e) < 0)
		return -1;
	rowdir_drop_rows(d);
	d->sequence = to->sequence;
	return write_rowdir_state(d, to, e);
}

/* Commits a batch by first making the state file durable, and then replacing the row files. */
static int write_batch(struct rowdir *d, const struct checkpoint *to, struct err *e)
{
	struct rowdir_state s;
	int r = write_rowdir_state(d, to, e);

	if (r > 0)
		r = rowdir_state_parse(&s, buf_span(&d->state), e) < 0
		        ? -1
		        : rowdir_apply_pending(d, &s, e);
	d->sequence = to->sequence;
	return r;
}

int rowdir_apply(struct rowdir *d, struct rowdir_event *events, size_t count, bool all,
                 const struct checkpoint *to, struct err *e)
{
	int r;

	if (d->failed)
		return err_set(e, EIO, "'%s': an earlier write has failed", d->path);
	discard_batch_changes(d);
	r = apply_batch_in_memory(d, events, count, all, e);
	if (r != 0)
		return r;
	buffer_changed_rows(d);
	if ((d->building || to->sequence < d->buffers_until) && d->held < ROWDIR_HOLD_MAX)
		return 0;
	r = d->building ? rowdir_write_buffered(d, e) : write_batch(d, to, e);
	rowdir_drop_rows(d);
	/*
	 * After a failure the state on disk is unknown, so refuse further batches.  The next open
	 * recovers it.
	 */
	d->failed = r < 0;
	return r;
}
