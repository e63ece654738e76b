#include "dlock/fence.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "dlock/file_slot.h"
#include "dlock/lock.h"
#include "dlock/replaced.h"
#include "dlock/token_attr.h"
#include "os/mount/inode.h"
#include "os/mount/tmpfiles.h"
#include "os/proc/lock_holder.h"

#define SLOTS     2u
#define FILE_SIZE ((size_t)SLOTS * SLOT_SIZE)
#define FILE_MODE 0600
#define LOCK_BYTE 0
#define MARK_SIZE 80
#define NO_MARK   "{}"

struct seen_token {
	uint64_t token; /* Greatest recorded token, or 0 if there is none yet. */
	unsigned slot;  /* Index of the slot that holds the token. */
	ssize_t size;
	/*
	 * The text that a process writes next to its token when it enters.  The text identifies the
	 * inode, so a file without it is new or a copy, and may have replaced a file that is still
	 * held.
	 */
	char mark[MARK_SIZE];
	bool is_marked;
};

/*
 * Reads the greatest token from the slots of a fence file.
 *
 * The first token goes into the first slot.  If the file has no second slot and no valid slot, that
 * first write was interrupted and no process was admitted, so the fence counts as new.  A longer
 * file without a valid slot is damaged.
 */
static int fence_read_slots(const struct io *io, int fd, struct seen_token *ret, struct err *e)
{
	char bytes[FILE_SIZE];
	struct inode_id id;

	*ret = (struct seen_token){.slot = 1};
	if (inode_get(fd, &id, e) < 0)
		return -1;
	snprintf(ret->mark, sizeof(ret->mark), "{\"inode\":\"%" PRIu64 "-%" PRIu64 "\"}", id.number,
	         id.birth_ns);
	ret->size = file_read_at(io, fd, bytes, sizeof(bytes), 0, e);
	if (ret->size < 0)
		return -1;
	for (unsigned i = 0; i < SLOTS && (size_t)ret->size >= (size_t)(i + 1) * SLOT_SIZE; i++) {
		struct span text;
		uint64_t token;

		if (!slot_decode(bytes + (size_t)i * SLOT_SIZE, &token, &text) || token == 0 ||
		    token < ret->token || (token == ret->token && ret->is_marked))
			continue;
		ret->token = token;
		ret->slot = i;
		ret->is_marked = span_is(text, span_str(ret->mark));
	}
	if (ret->token == 0 && (size_t)ret->size > SLOT_SIZE)
		return err_set(e, LOCK_DAMAGED,
		               "the file is damaged, so the latest token is not known");
	if (ret->token == 0 && !slot_may_be_torn((struct span){bytes, (size_t)ret->size}))
		return err_set(e, LOCK_DAMAGED,
		               "the file contains other data: a fence needs a state file of its "
		               "own, not the file that it protects");
	return 0;
}

int fence_read(int fd, uint64_t *ret_token, struct err *e)
{
	struct seen_token seen;

	if (fence_read_slots(&io_os, fd, &seen, e) < 0)
		return -1;
	*ret_token = seen.token;
	return 0;
}

static int fence_write_slot(const struct io *io, int fd, const struct seen_token *seen,
                            uint64_t token, const char *text, struct err *e)
{
	char slot[SLOT_SIZE];

	slot_encode(slot, token, span_str(text));
	return file_write_all(io, fd, slot, sizeof(slot), (off_t)(1 - seen->slot) * SLOT_SIZE, e);
}

static int refuse_if_stale(uint64_t token, uint64_t seen, struct err *e)
{
	if (token >= seen)
		return 0;
	return err_set(e, FENCE_STALE,
	               "token %" PRIu64 " is older than %" PRIu64
	               ", which this fence has already seen",
	               token, seen);
}

/*
 * Copies the token from a replaced fence file that is still held, and waits for the holder of that
 * file.  The new file is unlocked first, because it could be replaced as well and two waiters would
 * then deadlock.
 */
static int wait_for_replaced_fence(const struct io *io, int fd, const struct seen_token *seen,
                                   int old_fd, uint64_t token, struct err *e)
{
	struct err ignored;
	uint64_t old_token = 0;

	if (fence_read(old_fd, &old_token, &ignored) == 0 && old_token > seen->token) {
		if (fence_write_slot(io, fd, seen, old_token, NO_MARK, e) < 0)
			return -1;
		if (io->fdatasync(fd) < 0)
			return err_sys(e, "sync");
	}
	if (refuse_if_stale(token, old_token, e) < 0)
		return -1;
	if (lock_is_held_by(getpid(), old_fd, LOCK_BYTE))
		return err_set(e, FENCE_NESTED, "an enclosing command holds it");
	file_unlock(fd, LOCK_BYTE);
	return file_lock(old_fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, -1, e);
}

/*
 * Records the token durably unless it is stale.  The file is synced even if it already contains
 * this token, because the process that wrote the token may not have synced it.
 */
static int fence_record_token(const struct io *io, int fd, const char *path,
                              const struct seen_token *seen, uint64_t token, struct err *e)
{
	if (refuse_if_stale(token, seen->token, e) < 0)
		return -1;
	if ((token > seen->token || !seen->is_marked) &&
	    fence_write_slot(io, fd, seen, token, seen->mark, e) < 0)
		return -1;
	if (io->fdatasync(fd) < 0)
		return err_sys(e, "sync");
	return (size_t)seen->size <= SLOT_SIZE || !seen->is_marked ? file_sync_parent(io, path, e)
	                                                           : 0;
}

/*
 * Locks an open fence file, and checks and records the token.  Returns 1 if the token was accepted,
 * 0 if the file must be opened again, or -1 on error.
 */
static int fence_try_enter(const struct io *io, int fd, const char *path, uint64_t token,
                           struct err *e)
{
	struct seen_token seen;
	struct stat st, named;
	int old_fd = -1;
	int r;

	if (file_lock(fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, -1, e) < 0 ||
	    fence_read_slots(io, fd, &seen, e) < 0)
		return -1;
	if (fstat(fd, &st) < 0)
		return err_sys(e, "stat");
	/*
	 * Protect the file from systemd-tmpfiles, now that it is known to be a fence.  If it were
	 * removed, any token would be accepted.
	 */
	if (S_ISREG(st.st_mode))
		tmpfiles_keep_file(fd, &st);
	/*
	 * The file may have been removed or replaced while we waited for its lock.  Check our token
	 * against it anyway, and then reopen the path.
	 */
	if (stat(path, &named) < 0 || named.st_ino != st.st_ino || named.st_dev != st.st_dev)
		return refuse_if_stale(token, seen.token, e);
	/*
	 * An empty file is a new fence.  Other contents may have been restored from a backup, so
	 * also check the token in the extended attribute.
	 */
	if (seen.token > 0 && token >= seen.token &&
	    refuse_if_stale(token, token_attr_get(fd), e) < 0)
		return -1;
	if (!seen.is_marked)
		old_fd = replaced_file_find_and_open(&(struct replaced_search){
		    .current = fd, .except = st.st_ino, .byte = LOCK_BYTE});
	if (old_fd < 0) {
		if (fence_record_token(io, fd, path, &seen, token, e) < 0)
			return -1;
		token_attr_set(fd, token);
		return 1;
	}
	r = wait_for_replaced_fence(io, fd, &seen, old_fd, token, e);
	file_close(&io_os, old_fd);
	return r;
}

int fence_enter(const struct io *io, const char *path, uint64_t token, struct err *e)
{
	for (;;) {
		int fd = file_open(io, AT_FDCWD, path, O_RDWR | O_CREAT, FILE_MODE, e);
		int r;

		if (fd < 0)
			return -1;
		r = fence_try_enter(io, fd, path, token, e);
		if (r > 0)
			return fd;
		file_close(io, fd);
		if (r < 0)
			return err_wrap(e, "fence '%s'", path);
	}
}
