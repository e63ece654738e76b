#include "dlock/dir/file_identity.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/text.h"
#include "dlock/replaced.h"
#include "dlock/token_attr.h"
#include "os/clock.h"
#include "os/mount/inode.h"
#include "os/mount/tmpfiles.h"

static struct side_name second_name(const struct dir_lock *f)
{
	return dir_lock_side_name(f, ".", ".last");
}

/* ---- The second name */

int file_identity_restore_name(const struct dir_lock *f, struct err *e)
{
	if (!f->lock.options.restores_file)
		return 0;
	if (f->io->linkat(f->dir, second_name(f).text, f->dir, f->name) == 0 || errno == EEXIST)
		return 1;
	return errno == ENOENT ? 0 : err_sys(e, "link '%s' to '%s'", second_name(f).text, f->name);
}

void file_identity_link_second(const struct dir_lock *f)
{
	if (f->lock.options.restores_file)
		(void)f->io->linkat(f->dir, f->name, f->dir, second_name(f).text);
}

void file_identity_unlink_second(const struct dir_lock *f)
{
	(void)f->io->unlinkat(f->dir, second_name(f).text);
}

/*
 * Raises f->last_token past the tokens of the file that has the second name, when that is a
 * different file.  This happens if only one of the two names was restored from a backup.
 */
static int skip_tokens_of_second_file(struct dir_lock *f, struct err *e)
{
	char bytes[FILE_SIZE];
	int fd = file_open(f->io, f->dir, second_name(f).text, O_RDONLY | O_NOFOLLOW, 0, e);
	ssize_t n = fd < 0 ? -1 : file_read_at(f->io, fd, bytes, sizeof(bytes), 0, e);

	file_close(f->io, fd);
	if (n < 0)
		return -1;
	for (unsigned i = 0; i < SLOTS && (size_t)n >= (size_t)(i + 1) * SLOT_SIZE; i++) {
		struct span holder;
		uint64_t token;

		/* Add 1, because the other slot of that file may have held the next token. */
		if (slot_decode(bytes + (size_t)i * SLOT_SIZE, &token, &holder) &&
		    token >= f->last_token)
			f->last_token = token < UINT64_MAX ? token + 1 : token;
	}
	f->needs_identity = true;
	return 0;
}

/* ---- The identity slot */

static struct span format_birth_time(char to[TEXT_U64_LEN], const struct inode_id *id)
{
	return (struct span){to, text_put_u64(to, id->birth_ns)};
}

int file_identity_format_slot(char to[SLOT_SIZE], int fd, struct err *e)
{
	struct inode_id id;
	char birth[TEXT_U64_LEN];

	if (inode_get(fd, &id, e) < 0)
		return -1;
	slot_encode(to, id.number, format_birth_time(birth, &id));
	return 0;
}

/*
 * Returns 1 if the identity slot of fd is invalid or describes another file, 0 if it matches or is
 * missing, or -1 on error.  Sets *ret_has_identity to whether the slot exists.  The device number
 * is not compared, because it can change at a reboot.
 */
static int is_copied_lock_file(const struct dir_lock *f, int fd, bool *ret_has_identity,
                               struct err *e)
{
	struct inode_id actual;
	char bytes[SLOT_SIZE];
	char birth[TEXT_U64_LEN];
	ssize_t n = file_read_at(f->io, fd, bytes, sizeof(bytes), FILE_SIZE, e);
	struct span text;
	uint64_t number;

	if (n < 0 || inode_get(fd, &actual, e) < 0)
		return -1;
	*ret_has_identity = n > 0;
	if (n == 0)
		return 0;
	return (size_t)n < sizeof(bytes) || !slot_decode(bytes, &number, &text) ||
	       number != actual.number || !span_is(text, format_birth_time(birth, &actual));
}

/*
 * Raises f->last_token if the extended attribute shows that a backup was copied over the file.
 * The attribute is not synced, so the tokens may have passed it; the current time in ms is used if
 * it is greater.
 */
static void skip_overwritten_tokens(struct dir_lock *f, uint64_t now)
{
	const uint64_t known = f->lock.options.restores_file ? token_attr_get(f->lock.fd) : 0;

	if (known > f->last_token)
		f->last_token = known > now ? known : now;
}

int file_identity_raise_token(struct dir_lock *f, struct err *e)
{
	struct stat first, second;
	uint64_t now = (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
	bool has_identity;
	int copied;

	if (f->is_replaced)
		return 0;
	skip_overwritten_tokens(f, now);
	copied = is_copied_lock_file(f, f->lock.fd, &has_identity, e);
	if (copied < 0)
		return -1;
	f->needs_identity = copied > 0 || !has_identity;
	if (copied > 0 && f->last_token < now)
		f->last_token = now;
	if (!f->lock.options.restores_file)
		return 0;
	if (fstatat(f->dir, second_name(f).text, &second, AT_SYMLINK_NOFOLLOW) < 0) {
		f->needs_identity = true;
		return 0;
	}
	if (fstat(f->lock.fd, &first) < 0)
		return err_sys(e, "stat '%s'", f->name);
	return first.st_ino == second.st_ino ? 0 : skip_tokens_of_second_file(f, e);
}

void file_identity_update(struct dir_lock *f)
{
	char bytes[SLOT_SIZE];
	struct err ignored;

	if (!f->needs_identity)
		return;
	f->needs_identity = false;
	if (file_identity_format_slot(bytes, f->lock.fd, &ignored) < 0 ||
	    file_write_all(f->io, f->lock.fd, bytes, sizeof(bytes), FILE_SIZE, &ignored) < 0)
		return;
	if (f->lock.options.restores_file)
		file_identity_unlink_second(f);
	file_identity_link_second(f);
}

/* ---- Replaced files */

/* Returns the inode that has the lock file's second name, or 0 if there is none. */
static ino_t inode_of_second_name(const struct dir_lock *f)
{
	struct stat st;

	return f->lock.options.restores_file &&
	               fstatat(f->dir, second_name(f).text, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	               S_ISREG(st.st_mode)
	           ? st.st_ino
	           : 0;
}

/*
 * Returns true if the file has issued no token since it received the lock's name, so that it may
 * have replaced a file that is still held.
 */
static bool is_unused_lock_file(const struct dir_lock *f, int fd)
{
	const ino_t second = inode_of_second_name(f);
	struct err ignored;
	struct stat st;
	bool has_identity;

	return is_copied_lock_file(f, fd, &has_identity, &ignored) != 0 || !has_identity ||
	       fstat(fd, &st) < 0 || (second != 0 && second != st.st_ino);
}

/*
 * Opens a file that `current` has replaced and that is still held, ignoring the file that *f has
 * open.  Returns -1 if there is no such file.
 */
static int open_held_predecessor(const struct dir_lock *f, int current)
{
	const ino_t second = inode_of_second_name(f);
	struct err ignored;
	struct stat own;

	if (fstat(f->lock.fd, &own) < 0)
		return -1;
	if (second != 0 && second != own.st_ino) {
		const int fd =
		    file_open(f->io, f->dir, second_name(f).text, O_RDWR | O_NOFOLLOW, 0, &ignored);

		if (fd >= 0 && file_is_locked(fd, LOCK_BYTE))
			return fd;
		file_close(f->io, fd);
	}
	if (f->skips_search)
		return -1;
	return replaced_file_find_and_open(&(struct replaced_search){.current = current,
	                                                             .alias = second_name(f).text,
	                                                             .except = own.st_ino,
	                                                             .byte = LOCK_BYTE});
}

static bool has_held_predecessor(const struct dir_lock *f, int current)
{
	const int fd = open_held_predecessor(f, current);

	file_close(f->io, fd);
	return fd >= 0;
}

void file_identity_follow_holders(struct dir_lock *f)
{
	const int fd =
	    is_unused_lock_file(f, f->lock.fd) ? open_held_predecessor(f, f->lock.fd) : -1;

	if (fd < 0)
		return;
	file_close(f->io, f->lock.fd);
	f->lock.fd = fd;
}

/*
 * Returns true if our lock on a replaced file is valid: that file still has other holders, and the
 * file that replaced it is unused.
 *
 * Every process locks its own file before it checks the other file, so at least one of two
 * competing processes sees the conflict.  The order of the checks matters too, because a holder
 * marks the new file before it unlocks it.
 */
static bool can_join_replaced(const struct dir_lock *f)
{
	struct err ignored;
	const int current = file_open(f->io, f->dir, f->name, O_RDWR | O_NOFOLLOW, 0, &ignored);
	const bool can_join = current >= 0 && file_is_locked(f->lock.fd, LOCK_BYTE) &&
	                      !file_is_locked(current, LOCK_BYTE) &&
	                      is_unused_lock_file(f, current) && !has_held_predecessor(f, current);

	file_close(f->io, current);
	return can_join;
}

bool file_identity_confirm(struct dir_lock *f)
{
	struct stat own, named;
	struct err ignored;

	f->needs_identity = f->is_replaced = false;
	if (fstat(f->lock.fd, &own) < 0)
		return true;
	/* Protect the file from systemd-tmpfiles, unless it is too short to be a lock file. */
	if (f->lock.options.restores_file && own.st_size >= (off_t)FILE_SIZE)
		tmpfiles_keep_file(f->lock.fd, &own);
	if (fstatat(f->dir, f->name, &named, AT_SYMLINK_NOFOLLOW) < 0 &&
	    (file_identity_restore_name(f, &ignored) <= 0 ||
	     fstatat(f->dir, f->name, &named, AT_SYMLINK_NOFOLLOW) < 0))
		return false;
	f->is_replaced = named.st_ino != own.st_ino;
	if (f->is_replaced)
		return can_join_replaced(f);
	f->needs_identity = is_unused_lock_file(f, f->lock.fd);
	return !f->needs_identity || !has_held_predecessor(f, f->lock.fd);
}

void file_identity_follow_dir(struct dir_lock *f)
{
	struct err ignored;
	struct stat st;
	int dir;

	if (f->dir < 0 || fstat(f->dir, &st) < 0 || st.st_nlink > 0)
		return;
	dir = file_open_dir(f->io, AT_FDCWD, f->path, &ignored);
	if (dir < 0)
		return;
	file_close(f->io, f->dir);
	f->dir = dir;
}
