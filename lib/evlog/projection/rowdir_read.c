/* rowdir_read: reads a model on behalf of processes other than the one that updates it. */
#include <errno.h>
#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

#include "evlog/projection/row.h"
#include "evlog/projection/rowdir_impl.h"
#include "os/access/untrusted.h"

/*
 * Reads and parses the state file of the model at `path`.  Returns 1 on success, 0 if there is
 * none, or -1 on error.
 */
static int read_model_state_file(const char *path, struct buf *text, struct rowdir_state *s,
                                 struct err *e)
{
	int dir = file_open_dir(&io_os, AT_FDCWD, path, e);
	int own_dir = dir < 0 ? -1 : untrusted_open_dir(&io_os, dir, ROWDIR_OWN_DIR, e);
	int r = own_dir < 0 ? -1 : untrusted_read(own_dir, STATE_NAME, STATE_MAX, text, e);

	file_close(&io_os, own_dir);
	file_close(&io_os, dir);
	if (r < 0)
		return e->code == ENOENT ? 0 : -1;
	if (rowdir_state_parse(s, buf_span(text), e) == 0)
		return 1;
	if (e->code == EBADMSG)
		e->code = EIO;
	return err_wrap(e, "'%s/" ROWDIR_OWN_DIR "/" STATE_NAME "'", path);
}

int rowdir_read_checkpoint(const char *path, const struct rowdir_owner *owner,
                           struct checkpoint *ret, uint64_t *ret_in_files, struct err *e)
{
	struct rowdir_state s;
	struct buf text = {0};
	int r = read_model_state_file(path, &text, &s, e);

	if (r > 0 && rowdir_check_owner(path, owner, &s, e) < 0)
		r = -1;
	if (r > 0) {
		*ret = s.checkpoint;
		*ret_in_files = s.applied ? s.checkpoint.sequence : s.before;
	}
	buf_done(&text);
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
	struct rowdir_state s;
	struct buf text = {0};
	struct span found;
	int r = read_model_state_file(path, &text, &s, e);
	int dir;

	if (r > 0 && find_pending(&s, row, &found)) {
		buf_add(ret, found.p, found.len);
		r = buf_ok(ret, e) < 0 ? -1 : found.len > 0;
	} else if (r > 0) {
		dir = file_open_dir(&io_os, AT_FDCWD, path, e);
		r = dir < 0 ? -1 : rowdir_read_row_at(dir, row, ret, e);
		file_close(&io_os, dir);
	}
	buf_done(&text);
	return r;
}

struct row_search {
	const char *table;
	struct span prefix;
	struct rowdir_state state;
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
static int search_row_files(const struct row_search *s, int dir, struct err *e)
{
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
		if (r == 0 && !find_pending(&s->state, buf_span(&path), &pending))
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
	struct buf text = {0};
	int r = read_model_state_file(path, &text, &s.state, e);
	struct span name, row;

	if (r > 0) {
		const int dir = file_open_dir(&io_os, AT_FDCWD, path, e);

		for (struct span rest = s.state.rows;
		     !s.state.applied && rowdir_state_next_row(&rest, &name, &row);)
			if (span_is(span_cut(&name, '/'), span_str(table)) &&
			    row_name_may_have_prefix(name, prefix))
				add_row_if_matching(&s, name, row);
		r = dir < 0 ? -1 : search_row_files(&s, dir, e);
		file_close(&io_os, dir);
	}
	buf_done(&text);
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
