/* file_move: implements the export and import of locks for a directory. */
#include <stdio.h>
#include <string.h>

#include "base/json/json_each.h"
#include "dlock/dir/file_floor.h"
#include "dlock/dir/file_token.h"
#include "os/clock.h"

static void add_holder_lock_name(struct span holder, struct buf *names)
{
	struct json_doc d;
	struct err ignored;

	if (json_scan(holder.p, holder.len, &d, &ignored) == 0 &&
	    json_each_text(&d.value, "name", names))
		buf_add_char(names, '\0');
}

/*
 * Raises *token to the last token of a lock file.  If the file is named after a hash, the
 * description of its last holder provides the lock's name.
 */
static int inspect_lock_file(const struct dir_lock *f, const char *file, uint64_t *token,
                             struct buf *names, struct err *e)
{
	struct dir_lock entry = {
	    .lock.fd = -1, .io = f->io, .dir = f->dir, .path = f->path, .skips_search = true};
	int r;

	snprintf(entry.name, sizeof(entry.name), "%s", file);
	r = dir_lock_open_existing(&entry, e);
	if (r > 0)
		r = dir_lock_read_slots(&entry, e);
	if (r == 0 && entry.last_token > *token)
		*token = entry.last_token;
	if (r == 0 && file[0] == '%' && entry.holder.len > 0)
		add_holder_lock_name(entry.holder, names);
	file_close(f->io, entry.lock.fd);
	return r;
}

int dir_lock_inventory(struct lock *l, uint64_t *ret_token, struct buf *ret_names,
                       int64_t deadline_ns, struct err *e)
{
	const struct dir_lock *f = (struct dir_lock *)l;
	const uint64_t now_ms = (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
	struct buf files = {0};
	int r;

	(void)deadline_ns;
	if (f->dir < 0)
		return err_set(e, LOCK_NO_STORE, "the directory '%s' does not exist", f->path);
	if (file_floor_read(f->dir, ret_token, e) < 0)
		return err_wrap(e, "'%s'", f->path);
	/* A file that was restored from a backup has lost tokens; see dlock/dir/file_identity.h. */
	if (*ret_token < now_ms)
		*ret_token = now_ms;
	r = file_list(f->io, f->dir, &files, e);
	for (const char *file = NULL; r >= 0 && span_next_name(buf_span(&files), &file);) {
		if (dir_lock_is_file_of(file, FILE_SUFFIX))
			r = inspect_lock_file(f, file, ret_token, ret_names, e);
		else if (dir_lock_is_file_of(file, NOTE_SUFFIX) && file[0] != '%')
			buf_printf(ret_names, "%.*s%c", (int)(strlen(file) - strlen(NOTE_SUFFIX)),
			           file, '\0');
	}
	buf_done(&files);
	return r < 0 ? -1 : buf_ok(ret_names, e);
}

int dir_lock_raise_tokens(struct lock *l, uint64_t token, int64_t deadline_ns, struct err *e)
{
	const struct dir_lock *f = (struct dir_lock *)l;

	(void)deadline_ns;
	return file_floor_raise(f->io, f->dir, token, e) < 0 ? err_wrap(e, "'%s'", f->path) : 0;
}
