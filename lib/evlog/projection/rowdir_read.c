/* rowdir_read: reads a model on behalf of processes other than the one that updates it. */
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "evlog/projection/row.h"
#include "evlog/projection/rowdir_impl.h"
#include "os/access/untrusted.h"

/* A model that is open for reading. */
struct row_reader {
	int dir;
	struct buf text;
	struct rowdir_state state;
};

int rowdir_read_state(int dir, const char *path, struct buf *text, struct rowdir_state *s,
                      struct err *e)
{
	const int own_dir = untrusted_open_dir(&io_os, dir, ROWDIR_OWN_DIR, e);
	const int r = own_dir < 0 ? -1 : untrusted_read(own_dir, STATE_NAME, STATE_MAX, text, e);

	file_close(&io_os, own_dir);
	if (r < 0 && e->code == ENOENT)
		return 0;
	if (r == 0 && rowdir_state_parse(s, buf_span(text), e) == 0)
		return 1;
	if (e->code == EBADMSG)
		e->code = EIO;
	return err_wrap(e, "'%s/" ROWDIR_OWN_DIR "/" STATE_NAME "'", path);
}

/* Returns the same results as rowdir_read_state().  Call close_row_reader() in any case. */
static int open_row_reader(struct row_reader *m, const char *path, struct err *e)
{
	*m = (struct row_reader){.dir = file_open_dir(&io_os, AT_FDCWD, path, e)};
	if (m->dir < 0)
		return e->code == ENOENT ? 0 : -1;
	return rowdir_read_state(m->dir, path, &m->text, &m->state, e);
}

static void close_row_reader(struct row_reader *m)
{
	file_close(&io_os, m->dir);
	buf_done(&m->text);
}

int rowdir_read_checkpoint(const char *path, const struct rowdir_owner *owner,
                           struct checkpoint *ret, uint64_t *ret_in_files, struct err *e)
{
	struct row_reader m;
	int r = open_row_reader(&m, path, e);

	if (r > 0 && rowdir_check_owner(path, owner, &m.state, e) < 0)
		r = -1;
	if (r > 0) {
		*ret = m.state.checkpoint;
		*ret_in_files = m.state.applied ? ret->sequence : m.state.before;
	}
	close_row_reader(&m);
	return r;
}

/*
 * Looks for a row in a batch that is still being applied.  If the row is found there, that version
 * overrides the row's file.
 */
static bool find_pending(const struct rowdir_state *s, struct span path, struct span *ret)
{
	struct span rest = s->rows;
	struct span at;

	if (s->applied)
		return false;
	while (rowdir_state_next_row(&rest, &at, ret))
		if (span_is(at, path))
			return true;
	return false;
}

int rowdir_read_row(const char *path, struct span row, struct buf *ret, struct err *e)
{
	struct row_reader m;
	struct span found;
	int r = open_row_reader(&m, path, e);

	if (r > 0 && find_pending(&m.state, row, &found)) {
		buf_add(ret, found.p, found.len);
		r = buf_ok(ret, e) < 0 ? -1 : found.len > 0;
	} else if (r > 0) {
		r = rowdir_read_row_at(m.dir, row, ret, e);
	}
	close_row_reader(&m);
	return r;
}

struct row_search {
	const char *table;
	struct span prefix;
	struct row_reader model;
	struct buf *rows;
};

static void add_row_if_matching(const struct row_search *s, struct span name, struct span row)
{
	if (row.len == 0 || !row_has_key_prefix(name, row, s->prefix))
		return;
	buf_add(s->rows, row.p, row.len);
	buf_add_char(s->rows, '\n');
}

/* Searches the files, except those that the pending batch replaces or removes. */
static int search_row_files(const struct row_search *s, struct err *e)
{
	const int dir = s->model.dir;
	const int table = untrusted_open_dir(&io_os, dir, s->table, e);
	struct buf names = {0}, path = {0}, row = {0};
	int r = table >= 0 ? file_list(&io_os, table, &names, e) : e->code == ENOENT ? 0 : -1;
	struct span pending;

	for (const char *name = NULL; r >= 0 && span_next_name(buf_span(&names), &name);) {
		if (!row_name_may_have_prefix(span_str(name), s->prefix) ||
		    fnmatch("*.json", name, 0) != 0)
			continue;
		buf_clear(&path);
		buf_clear(&row);
		buf_printf(&path, "%s/%s", s->table, name);
		r = buf_ok(&path, e);
		if (r == 0 && !find_pending(&s->model.state, buf_span(&path), &pending))
			r = rowdir_read_row_at(dir, buf_span(&path), &row, e);
		add_row_if_matching(s, span_str(name), buf_span(&row));
	}
	file_close(&io_os, table);
	buf_done(&names);
	buf_done(&path);
	buf_done(&row);
	return r < 0 ? -1 : buf_ok(s->rows, e);
}

int rowdir_read_rows(const char *path, const char *table, struct span prefix, struct buf *ret,
                     struct err *e)
{
	struct row_search s = {.table = table, .prefix = prefix, .rows = ret};
	int r = open_row_reader(&s.model, path, e);
	struct span name, row;

	if (r > 0) {
		for (struct span rest = s.model.state.rows;
		     !s.model.state.applied && rowdir_state_next_row(&rest, &name, &row);)
			if (span_is(span_cut(&name, '/'), span_str(table)) &&
			    row_name_may_have_prefix(name, prefix))
				add_row_if_matching(&s, name, row);
		r = search_row_files(&s, e);
	}
	close_row_reader(&s.model);
	return r;
}

int rowdir_list_tables(const char *path, struct buf *names, struct err *e)
{
	int fd = file_open_dir(&io_os, AT_FDCWD, path, e);
	struct buf all = {0};
	const int r = fd < 0 ? -1 : file_list(&io_os, fd, &all, e);
	struct stat st;

	for (const char *name = NULL; span_next_name(buf_span(&all), &name);)
		if (name[0] != '.' && fstatat(fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
		    S_ISDIR(st.st_mode))
			buf_add(names, name, strlen(name) + 1);
	file_close(&io_os, fd);
	buf_done(&all);
	return r < 0 ? -1 : buf_ok(names, e);
}
