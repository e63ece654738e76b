/* file_note: stores the note and the run history of a lock in the files NAME.note and NAME.runs. */
#include <errno.h>
#include <stdio.h>

#include "dlock/dir/file_identity.h"
#include "os/access/untrusted.h"
#include "os/mount/tmpfiles.h"

#define RUNS ".runs"

/*
 * Appends the contents of a file in the store's directory to *ret.  A missing file counts as empty.
 */
static int read_optional_store_file(const struct dir_lock *f, const char *name, size_t max,
                                    struct buf *ret, struct err *e)
{
	if (f->dir < 0)
		return 0;
	return untrusted_read(f->dir, name, max, ret, e) == 0 || e->code == ENOENT ? 0 : -1;
}

/* The records of a job belong to its name as written, even if a symbolic link in it changes. */
static void format_record_name(char to[SIDE_NAME_SIZE], const struct lock *l, enum lock_text kind)
{
	char stem[LOCK_STEM_SIZE];

	lock_name_stem(stem, l->options.name);
	snprintf(to, SIDE_NAME_SIZE, "%s%s", stem, kind == LOCK_NOTE ? NOTE_SUFFIX : RUNS);
}

static int read_all_run_files(const struct dir_lock *f, struct buf *ret, struct err *e)
{
	struct buf names = {0};
	int r = f->dir >= 0 ? file_list(f->io, f->dir, &names, e) : 0;

	for (const char *name = NULL; r >= 0 && span_next_name(buf_span(&names), &name);)
		if (dir_lock_is_file_of(name, RUNS))
			r = read_optional_store_file(f, name, LOCK_RUNS_MAX, ret, e);
	buf_done(&names);
	return r < 0 ? -1 : 0;
}

int dir_lock_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                       struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	char name[SIDE_NAME_SIZE];

	(void)deadline_ns;
	file_identity_follow_dir(f);
	if (l->options.name[0] == '\0')
		return read_all_run_files(f, ret, e);
	format_record_name(name, l, kind);
	return read_optional_store_file(f, name, kind == LOCK_NOTE ? LOCK_NOTE_MAX : LOCK_RUNS_MAX,
	                                ret, e);
}

int dir_lock_write_text(struct lock *l, enum lock_text kind, struct span text, int64_t deadline_ns,
                        struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	char name[SIDE_NAME_SIZE];

	(void)deadline_ns;
	file_identity_follow_dir(f);
	format_record_name(name, l, kind);
	return file_replace(f->io, f->dir, name, text.p, text.len, FILE_MODE | TMPFILES_KEEP, e) < 0
	           ? -1
	           : 1;
}
