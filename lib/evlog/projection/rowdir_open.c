/* rowdir_open: opens a read model's directory, and writes and reads the files of its rows. */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "evlog/event/model.h"
#include "evlog/projection/row.h"
#include "evlog/projection/rowdir_impl.h"
#include "os/access/untrusted.h"

/* A larger batch is synced with syncfs(), which also waits for the writes of other programs. */
#define FSYNC_ROWS_MAX 32

/* ---- Replacing files. */

static mode_t dir_mode(mode_t mode)
{
	return mode | ((mode & 0444) >> 2);
}

/* Opens the directory of a table, creating it if necessary. */
static int open_table(struct rowdir *d, const char *table, struct err *e)
{
	int fd = untrusted_open_dir(d->io, d->dir, table, e);

	if (fd >= 0 || e->code != ENOENT)
		return fd >= 0 ? fd : err_wrap(e, "'%s'", d->path);
	if (d->io->mkdirat(d->dir, table, dir_mode(d->mode)) < 0)
		return err_sys(e, "create '%s/%s'", d->path, table);
	if (file_sync_dir(d->io, d->dir, e) < 0)
		return -1;
	return untrusted_open_dir(d->io, d->dir, table, e);
}

/*
 * Readers of a live model may have mapped a row's file, so it is replaced by a rename and never
 * truncated.  All new files of a batch are synced before the first rename, so that a power cut
 * cannot leave an empty row.
 */
enum row_step {
	ROW_WRITE_IN_PLACE, /* For a rebuild, which has no readers. */
	ROW_WRITE,
	ROW_WRITE_AND_SYNC,
	ROW_RENAME
};

/* A pass over rows.  A table's directory stays open, because most rows belong to the same table. */
struct row_pass {
	enum row_step step;
	bool syncs_dirs;
	size_t
	    position; /* The position of the current row, which makes its temporary name unique. */
	char name[ROW_NAME_MAX + 1];
	int fd; /* The directory's descriptor, or -1 if none is open. */
};

static int write_row(struct rowdir *d, const struct row_pass *t, const char *name, struct span row,
                     struct err *e)
{
	const int fd = file_open_new(d->io, t->fd, name, d->mode, e);
	int r = fd < 0 ? -1 : file_write_all(d->io, fd, row.p, row.len, 0, e);

	if (r == 0)
		r = file_write_all(d->io, fd, "\n", 1, (off_t)row.len, e);
	if (r == 0 && t->step == ROW_WRITE_AND_SYNC && d->io->fsync(fd) < 0)
		r = err_sys(e, "sync");
	file_close(d->io, fd);
	if (r < 0)
		(void)d->io->unlinkat(t->fd, name);
	return r;
}

/* Does the step of a pass for the row `name`.  An empty row is to be removed. */
static int do_row_step(struct rowdir *d, const struct row_pass *t, const char *name,
                       struct span row, struct err *e)
{
	char temp[32];

	snprintf(temp, sizeof(temp), ROWDIR_NEW_NAME "%.0zu", t->position);
	if (t->step == ROW_WRITE || t->step == ROW_WRITE_AND_SYNC)
		return row.len > 0 ? write_row(d, t, temp, row, e) : 0;
	if (row.len == 0)
		return d->io->unlinkat(t->fd, name) < 0 && errno != ENOENT ? err_sys(e, "remove")
		                                                           : 0;
	if (t->step == ROW_WRITE_IN_PLACE)
		return write_row(d, t, name, row, e);
	return d->io->renameat(t->fd, temp, t->fd, name) < 0 ? err_sys(e, "rename") : 0;
}

static int close_table_dir(struct rowdir *d, struct row_pass *t, struct err *e)
{
	int r = t->fd >= 0 && t->syncs_dirs ? file_sync_dir(d->io, t->fd, e) : 0;

	file_close(d->io, t->fd);
	t->fd = -1;
	return r;
}

static int switch_table_dir(struct rowdir *d, struct row_pass *t, struct span name, struct err *e)
{
	if (t->fd >= 0 && span_is(span_str(t->name), name))
		return 0;
	if (close_table_dir(d, t, e) < 0)
		return -1;
	if (name.len > ROW_NAME_MAX)
		return err_set(e, ENAMETOOLONG, "a table's name is too long");
	memcpy(t->name, name.p, name.len);
	t->name[name.len] = '\0';
	t->fd = open_table(d, t->name, e);
	return t->fd < 0 ? -1 : 0;
}

static int update_row_file(struct rowdir *d, struct row_pass *t, struct span path, struct span row,
                           struct err *e)
{
	const char *slash = memchr(path.p, '/', path.len);
	char name[NAME_MAX + 1];
	size_t len = path.len - (size_t)(slash + 1 - path.p);

	if (len >= sizeof(name))
		return err_set(e, ENAMETOOLONG, "'%.*s': the name is too long", (int)path.len,
		               path.p);
	memcpy(name, slash + 1, len);
	name[len] = '\0';
	if (switch_table_dir(d, t, (struct span){path.p, (size_t)(slash - path.p)}, e) < 0)
		return -1;
	if (do_row_step(d, t, name, row, e) < 0)
		return err_wrap(e, "'%s/%.*s'", d->path, (int)path.len, path.p);
	return 0;
}

/*
 * Marks the state file as applied.  This only saves the next process from repeating the batch, so
 * it need not be synced.
 */
static int mark_applied(struct rowdir *d, struct err *e)
{
	int fd = untrusted_open(d->io, d->own_dir, STATE_NAME, O_WRONLY, 0, e);
	int r;

	if (fd < 0)
		return -1;
	r = file_write_all(d->io, fd, STATE_APPLIED, STATE_WORD_LEN, STATE_WORD_AT, e);
	file_close(d->io, fd);
	return r;
}

static int pass_over_pending(struct rowdir *d, const struct rowdir_state *s, struct row_pass t,
                             struct err *e)
{
	struct span rest = s->rows;
	struct span path;
	struct span row;
	struct err ignored;

	for (t.fd = -1; rowdir_state_next_row(&rest, &path, &row); t.position++)
		if (update_row_file(d, &t, path, row, e) < 0) {
			(void)close_table_dir(d, &t, &ignored);
			return -1;
		}
	return close_table_dir(d, &t, e);
}

int rowdir_apply_pending(struct rowdir *d, const struct rowdir_state *s, struct err *e)
{
	const bool uses_syncfs = s->row_count > FSYNC_ROWS_MAX && file_has_reliable_syncfs(d->dir);
	const struct row_pass passes[] = {{.step = uses_syncfs ? ROW_WRITE : ROW_WRITE_AND_SYNC},
	                                  {.step = ROW_RENAME, .syncs_dirs = !uses_syncfs}};

	for (size_t i = 0; i < COUNT(passes); i++) {
		if (pass_over_pending(d, s, passes[i], e) < 0)
			return -1;
		if (uses_syncfs && syncfs(d->dir) < 0)
			return err_sys(e, "sync '%s'", d->path);
	}
	return mark_applied(d, e);
}

int rowdir_write_buffered(struct rowdir *d, struct err *e)
{
	struct row_pass t = {.step = ROW_WRITE_IN_PLACE, .fd = -1};
	struct err ignored;
	int r = 0;

	for (size_t i = 0; r == 0 && i < d->row_count; i++) {
		const struct row *row = &d->rows[i];

		if (row->held)
			r = update_row_file(d, &t, buf_span(&row->path), buf_span(&row->old), e);
	}
	if (r < 0)
		(void)close_table_dir(d, &t, &ignored);
	return r < 0 ? -1 : close_table_dir(d, &t, e);
}

static int limit_table_sequences(struct rowdir *d, const char *table, uint64_t limit, struct err *e)
{
	static const struct output no_change = {.kind = OUTPUT_UPSERT};
	struct row_pass t = {.syncs_dirs = true, .fd = open_table(d, table, e)};
	struct buf files = {0}, row = {0};
	int r = t.fd < 0 ? -1 : file_list(d->io, t.fd, &files, e);
	uint64_t seq;

	for (const char *file = NULL; r == 0 && span_next_name(buf_span(&files), &file);) {
		if (fnmatch("*.json", file, 0) != 0)
			continue;
		buf_clear(&row);
		buf_clear(&d->merged);
		r = untrusted_read(t.fd, file, ROW_MAX + 1, &row, e);
		if (row.len > 0 && row.data[row.len - 1] == '\n')
			row.len--;
		if (r < 0 || row_check(buf_span(&row), &seq, e) < 0 || seq <= limit)
			continue;
		r = row_merge(&d->merged, buf_span(&row), &no_change, limit, e);
		for (t.step = ROW_WRITE_AND_SYNC; r == 0 && t.step <= ROW_RENAME; t.step++)
			r = do_row_step(d, &t, file, buf_span(&d->merged), e);
	}
	buf_done(&files);
	buf_done(&row);
	return close_table_dir(d, &t, e) < 0 ? -1 : r;
}

int rowdir_limit_sequences(struct rowdir *d, uint64_t limit, struct err *e)
{
	struct buf tables = {0};
	int r = rowdir_list_tables(d->path, &tables, e);

	for (const char *table = NULL; r == 0 && span_next_name(buf_span(&tables), &table);)
		r = limit_table_sequences(d, table, limit, e);
	buf_done(&tables);
	return r;
}

/* ---- Opening. */

int rowdir_check_owner(const char *path, const struct rowdir_owner *o, const struct rowdir_state *s,
                       struct err *e)
{
	if (!span_is(s->name, span_str(o->name)))
		return err_set(e, EVLOG_FOREIGN, "'%s' holds the projection '%.*s'", path,
		               (int)s->name.len, s->name.p);
	if (!span_is(s->store, span_str(o->store)) &&
	    (o->old_store == NULL || !span_is(s->store, span_str(o->old_store))))
		return err_set(
		    e, EVLOG_FOREIGN,
		    "'%s' holds the projection '%s' of another store" CHECKPOINT_MOVE_ADVICE, path,
		    o->name);
	return 0;
}

/*
 * Fails with EVLOG_FOREIGN if the directory for a new model holds unrelated files, which could
 * collide with tables.
 */
static int check_rowdir_empty(struct rowdir *d, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, d->dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (strcmp(name, ROWDIR_OWN_DIR) != 0)
			r = err_set(e, EVLOG_FOREIGN,
			            "'%s' holds '%s', which is not part of a model; use an empty "
			            "or new directory",
			            d->path, name);
	buf_done(&names);
	return r;
}

static int make_rowdir_dirs(struct rowdir *d, struct err *e)
{
	mode_t mode = dir_mode(d->mode);

	if (d->io->mkdirat(AT_FDCWD, d->path, mode) < 0) {
		if (errno != EEXIST)
			return err_sys(e, "create '%s'", d->path);
	} else if (file_sync_parent(d->io, d->path, e) < 0) {
		return -1;
	}
	d->dir = file_open_dir(d->io, AT_FDCWD, d->path, e);
	if (d->dir < 0)
		return -1;
	d->own_dir = untrusted_open_dir(d->io, d->dir, ROWDIR_OWN_DIR, e);
	if (d->own_dir >= 0)
		return 0;
	if (e->code != ENOENT)
		return err_wrap(e, "'%s'", d->path);
	if (check_rowdir_empty(d, e) < 0)
		return -1;
	if (d->io->mkdirat(d->dir, ROWDIR_OWN_DIR, mode) < 0 && errno != EEXIST)
		return err_sys(e, "create '%s/" ROWDIR_OWN_DIR "'", d->path);
	if (file_sync_dir(d->io, d->dir, e) < 0)
		return -1;
	d->own_dir = untrusted_open_dir(d->io, d->dir, ROWDIR_OWN_DIR, e);
	return d->own_dir < 0 ? -1 : 0;
}

static int open_state(struct rowdir *d, const struct rowdir_owner *owner, struct checkpoint *ret,
                      struct err *e)
{
	struct rowdir_state s;
	int r = rowdir_read_state(d->dir, d->path, &d->state, &s, e);

	*ret = (struct checkpoint){.sequence = 0};
	if (r <= 0)
		return r < 0 ? -1 : check_rowdir_empty(d, e);
	if (rowdir_check_owner(d->path, owner, &s, e) < 0)
		return -1;
	*ret = s.checkpoint;
	ret->is_of_old_store = !span_is(s.store, span_str(owner->store));
	d->sequence = s.checkpoint.sequence;
	return s.applied ? 0 : rowdir_apply_pending(d, &s, e);
}

struct rowdir *rowdir_open(const char *path, const struct rowdir_config *cfg,
                           struct checkpoint *ret, struct err *e)
{
	struct rowdir *d = calloc(1, sizeof(*d));

	if (d == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	d->io = cfg->io != NULL ? cfg->io : &io_os;
	d->mode = cfg->mode;
	d->building = cfg->building;
	d->dir = d->own_dir = -1;
	d->path = path;
	d->name = cfg->owner.name;
	d->store = cfg->owner.store;
	if (make_rowdir_dirs(d, e) == 0 && open_state(d, &cfg->owner, ret, e) == 0)
		return d;
	rowdir_close(d);
	return NULL;
}

void rowdir_close(struct rowdir *d)
{
	if (d == NULL)
		return;
	file_close(d->io, d->own_dir);
	file_close(d->io, d->dir);
	rowdir_drop_rows(d);
	free(d->rows);
	free(d->slots);
	free(d->changed);
	buf_done(&d->path_buf);
	buf_done(&d->merged);
	buf_done(&d->state);
	free(d);
}

/* ---- Reading. */

int rowdir_read_row_at(int dir, struct span path, struct buf *ret, struct err *e)
{
	char name[ROW_NAME_MAX + NAME_MAX + 2];
	size_t before = ret->len;
	char *slash;
	int table, r;

	if (path.len >= sizeof(name))
		return 0;
	memcpy(name, path.p, path.len);
	name[path.len] = '\0';
	slash = strchr(name, '/');
	*slash = '\0';
	table = untrusted_open_dir(&io_os, dir, name, e);
	r = table < 0 ? -1 : untrusted_read(table, slash + 1, ROW_MAX + 1, ret, e);
	file_close(&io_os, table);
	if (r < 0)
		return e->code == ENOENT ? 0 : -1;
	if (ret->len > before && ret->data[ret->len - 1] == '\n')
		ret->len--;
	return 1;
}
