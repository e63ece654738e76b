/*
 * missing: detects that part of a store has been deleted, so that it is not silently recreated
 * empty.
 *
 * A missing FORMAT file is reconstructed from the log, whose headers also contain the store's uuid.
 * A missing segment in the middle shows as a gap in the sequences.  A missing newest segment is
 * detected through its predecessor: a sealed segment is made read-only once it has a successor, so
 * if the last segment is sealed and read-only, its successor is lost.  The control page would show
 * that too, but may have been deleted as well.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define WRITE_BITS 0222

void segment_protect(const struct evlog *s, uint64_t base)
{
	struct err ignored;
	struct stat st;
	int fd = segment_open(s, &io_os, base, O_RDONLY, &ignored);

	if (fd < 0)
		return;
	/*
	 * In a shared store the file may belong to another user.  Then fchmod fails, and the mode
	 * stays.
	 */
	if (fstat(fd, &st) == 0 && (st.st_mode & WRITE_BITS) != 0)
		(void)fchmod(fd, st.st_mode & 07777 & ~(mode_t)WRITE_BITS);
	file_close(&io_os, fd);
}

bool segment_is_protected(const struct evlog *s, uint64_t base)
{
	char name[SEGMENT_NAME_MAX];
	struct stat st;

	segment_name(name, base);
	return fstatat(s->log_dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	       (st.st_mode & WRITE_BITS) == 0;
}

int log_missing_error(struct err *e)
{
	return err_set(e, EVLOG_DAMAGED,
	               "the log is gone: there is no segment in 'log'; restore it from a backup "
	               "('evlog restore'), or remove the directory to start over");
}

enum log_content { FOUND_NOTHING, FOUND_EMPTY, FOUND_EVENTS };

/*
 * Finds out whether the log has segments and events, and if so reads the header of the first
 * segment into *ret.  Returns an enum log_content, or -1 on error.
 */
static int probe_log_dir(int log_dir, struct frame_head *ret, struct err *e)
{
	char name[SEGMENT_NAME_MAX], line[FRAME_HEAD_LEN + 1];
	uint64_t *base = NULL;
	ssize_t n = segment_list_bases(log_dir, &base, e);
	ssize_t got;
	int fd;
	uint64_t first = n > 0 ? base[0] : 0;

	free(base);
	if (n <= 0)
		return n < 0 ? -1 : FOUND_NOTHING;
	segment_name(name, first);
	fd = untrusted_open(&io_os, log_dir, name, O_RDONLY, 0, e);
	if (fd < 0)
		return -1;
	got = file_read_at(&io_os, fd, line, sizeof(line), 0, e);
	file_close(&io_os, fd);
	if (got < 0)
		return -1;
	/* A store that is still being created has one segment with only a header. */
	if (n == 1 && first == 1 && got <= (ssize_t)FRAME_HEAD_LEN)
		return FOUND_EMPTY;
	return frame_get_head(line, FRAME_HEAD_LEN, ret)
	           ? FOUND_EVENTS
	           : err_set(e, EVLOG_DAMAGED,
	                     "FORMAT is missing, and the header of 'log/%s' is damaged", name);
}

int format_recover(const struct io *io, int dir, int64_t now_ns, struct format *f, struct err *e)
{
	struct evlog_init init = {.now_ns = now_ns};
	struct frame_head head;
	struct err ignored;
	struct stat st;
	int log_dir = untrusted_open_dir(&io_os, dir, "log", &ignored);
	int r = log_dir < 0 ? FOUND_NOTHING : probe_log_dir(log_dir, &head, e);

	if (r == FOUND_EVENTS && fstat(log_dir, &st) < 0)
		r = err_sys(e, "stat 'log'");
	file_close(&io_os, log_dir);
	/*
	 * The first process that opens a store creates ctl.  That file outlasts a store which
	 * systemd-tmpfiles has removed, but the index does not.
	 */
	if (r == FOUND_NOTHING && faccessat(dir, CTL_NAME, F_OK, 0) == 0 &&
	    faccessat(dir, "index", F_OK, 0) == 0)
		return log_missing_error(e);
	if (r != FOUND_EVENTS)
		return r < 0 ? -1 : 0;
	/*
	 * Without ctl and lock the store was never opened.  This is an interrupted restore, which
	 * writes FORMAT last.
	 */
	if (faccessat(dir, CTL_NAME, F_OK, 0) < 0 && faccessat(dir, "lock", F_OK, 0) < 0)
		return err_set(e, EVLOG_NO_STORE,
		               "there are events in 'log' but no FORMAT file; a restore may have "
		               "been interrupted");
	/* The log does not record the format, and only the newest is safe for all its events. */
	*f = (struct format){.number = EVLOG_FORMAT,
	                     .segment_size = EVLOG_SEGMENT_DEFAULT,
	                     .shared = (st.st_mode & S_IWGRP) != 0};
	memcpy(f->uuid, head.uuid, sizeof(f->uuid));
	memcpy(init.uuid, head.uuid, sizeof(init.uuid));
	init.shared = f->shared;
	/*
	 * Ignore errors: a process without write permission can still read with the reconstructed
	 * settings.
	 */
	(void)format_write(io, dir, &init, f->number, &ignored);
	return 1;
}
