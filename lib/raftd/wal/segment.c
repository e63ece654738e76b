/* segment: creates zero-filled segment files before they are needed. */
#include <fcntl.h>
#include <string.h>

#include "base/text.h"
#include "raftd/wal/wal_impl.h"

#define ZEROS ((size_t)64 << 10)

#define NAME_END ".wal"

void wal_segment_name(char name[WAL_NAME_MAX], uint64_t number)
{
	text_put_hex(name, number, 16);
	memcpy(name + 16, NAME_END, sizeof(NAME_END));
}

bool wal_parse_segment_name(const char *name, uint64_t *ret)
{
	return strlen(name) == 16 + strlen(NAME_END) && strcmp(name + 16, NAME_END) == 0 &&
	       text_get_hex(name, 16, ret) == 0 && *ret > 0;
}

int wal_write_zeros(const struct io *io, int fd, uint64_t from, uint64_t to, struct err *e)
{
	static const char zeros[ZEROS];

	while (from < to) {
		size_t n = to - from < ZEROS ? (size_t)(to - from) : ZEROS;

		if (file_write_all(io, fd, zeros, n, (off_t)from, e) < 0)
			return -1;
		from += n;
	}
	return 0;
}

/*
 * Creates the next segment and allocates all its blocks, so that a full disk is detected at once.
 */
static int create_next_segment(struct wal *w, const char *name, uint64_t size, struct err *e)
{
	w->next_fd = file_open(w->io, w->dir, name, O_RDWR | O_CREAT | O_EXCL, w->mode, e);
	if (w->next_fd < 0)
		return -1;
	w->next_zeroed = 0;
	w->next_size = size;
	return file_allocate(w->io, w->next_fd, 0, (off_t)size, e);
}

static int zero_next_segment_slice(struct wal *w, uint64_t n, struct err *e)
{
	uint64_t left = w->next_size - w->next_zeroed;
	uint64_t to = left < n ? w->next_size : w->next_zeroed + n;

	if (wal_write_zeros(w->io, w->next_fd, w->next_zeroed, to, e) < 0)
		return -1;
	w->next_zeroed = to;
	return 0;
}

/*
 * Deletes a partly prepared segment after the error *e, to free disk space that other writers may
 * need.  Returns -1.
 */
static int discard_next_segment(struct wal *w, const char *name, struct err *e)
{
	if (w->next_fd >= 0) {
		file_close(w->io, w->next_fd);
		w->next_fd = -1;
		(void)w->io->unlinkat(w->dir, name);
	}
	return err_wrap(e, "create segment '%s'", name);
}

int wal_build_next_segment(struct wal *w, uint64_t size, uint64_t slice, bool *ret_final,
                           struct err *e)
{
	char name[WAL_NAME_MAX];
	bool ready = w->next_fd >= 0 && w->next_zeroed == w->next_size;

	*ret_final = false;
	if (ready && w->next_size >= size)
		return 0;
	wal_segment_name(name, w->number + 1);
	if (w->next_fd < 0 && create_next_segment(w, name, size, e) < 0)
		return discard_next_segment(w, name, e);
	if (size > w->next_size) {
		if (file_allocate(w->io, w->next_fd, 0, (off_t)size, e) < 0)
			return discard_next_segment(w, name, e);
		w->next_size = size;
	}
	if (zero_next_segment_slice(w, slice, e) < 0)
		return discard_next_segment(w, name, e);
	/*
	 * The sync of the last slice also makes the file's size durable.  The directory is then
	 * synced to make its name durable.
	 */
	*ret_final = true;
	if (w->io->fdatasync(w->next_fd) < 0)
		return err_sys(e, "sync segment '%s'", name);
	if (w->next_zeroed < w->next_size)
		return 1;
	return file_sync_dir(w->io, w->dir, e);
}
