/*
 * create: creates a new store.
 *
 * FORMAT is written last.  A directory without it is not a store yet, and an interrupted creation
 * continues where it stopped.  If two processes create the same store, one waits for the other and
 * then finds that the store exists.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "evlog/admin/backup_impl.h"
#include "evlog/store/store_impl.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/mount/tmpfiles.h"

static bool is_store_file_name(const char *name)
{
	static const char *const ours[] = {"lock", "log", "index", "lost", "ctl"};

	for (size_t i = 0; i < COUNT(ours); i++)
		if (strcmp(name, ours[i]) == 0)
			return true;
	return strncmp(name, "FORMAT", 6) == 0;
}

static int store_exists_error(struct err *e)
{
	return err_set(e, EEXIST, "there is a store already");
}

static int check_local_filesystem(int dir, const char *path, struct err *e)
{
	const char *remote = file_shared_type(dir);

	if (remote == NULL)
		return 0;
	/*
	 * Remove the directory, which we may have just created.  This does nothing if it is not
	 * empty.
	 */
	(void)rmdir(path);
	return err_set(e, EVLOG_FOREIGN, STORE_REMOTE, remote);
}

/* Fails with ENOTEMPTY if the directory holds anything but the files of a partly created store. */
static int check_no_foreign_files(int dir, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (strncmp(name, RESTORING, sizeof(RESTORING) - 1) == 0)
			r = err_set(e, ENOTEMPTY,
			            "a restore into this directory is running or was interrupted; "
			            "run 'evlog restore' to start it again");
		else if (!is_store_file_name(name))
			r = err_set(e, ENOTEMPTY,
			            "the directory is not empty ('%.100s' is in it) and is not a "
			            "store; use -s to choose a separate directory",
			            name);
	buf_done(&names);
	return r;
}

/*
 * Checks that a store can be created in the directory, and fails with EEXIST if it holds one
 * already.  FORMAT is read after the listing, because a store in use has files that
 * check_no_foreign_files() rejects, and may gain them during that check.
 */
static int check_no_store(int dir, struct err *e)
{
	struct format f;
	struct err ignored;

	if (check_no_foreign_files(dir, e) == 0)
		return 0;
	return format_read(dir, &f, &ignored) == 0 ? store_exists_error(e) : -1;
}

/*
 * Creates a directory with mode 0700. Returns 1 if it was created, 0 if it existed, or -1 on error.
 */
static int create_store_dir(const struct io *io, int at, const char *name, struct err *e)
{
	if (io->mkdirat(at, name, 0700) == 0)
		return 1;
	return errno == EEXIST ? 0 : err_sys(e, "make directory '%s'", name);
}

/*
 * Gives the group access to a directory.  The mode argument of mkdir would be subject to the umask,
 * and cannot set the setgid bit.
 */
static int share_dir_with_group(int fd, const char *name, struct err *e)
{
	return fchmod(fd, 02770) < 0 ? err_sys(e, "set the mode of '%s'", name) : 0;
}

int store_open_dir_in(const struct evlog *s, int parent, const char *name, bool make, struct err *e)
{
	int fd = untrusted_open_dir(s->io, parent, name, e);
	int made;

	if (fd >= 0 || e->code != ENOENT || !make)
		return fd;
	made = create_store_dir(s->io, parent, name, e);
	fd = made < 0 ? -1 : untrusted_open_dir(s->io, parent, name, e);
	if (fd < 0 || made == 0 || s->mode != 0660 || share_dir_with_group(fd, name, e) == 0)
		return fd;
	file_close(s->io, fd);
	return -1;
}

/*
 * Only subdirectories are locked against systemd-tmpfiles, because scripts may use flock(1) on the
 * store's own directory.
 */
int store_open_subdir(const struct evlog *s, const char *name, bool make, struct err *e)
{
	const int fd = store_open_dir_in(s, s->dir, name, make, e);

	if (fd >= 0)
		tmpfiles_hold_dir(fd);
	return fd;
}

/*
 * Creates the subdirectories, the first segment and finally FORMAT.  The caller holds the writer
 * lock.
 */
static int create_store_files(struct evlog *s, const char *path, const struct evlog_init *init,
                              struct err *e)
{
	static const char *const dirs[] = {"index", "lost"};
	struct format f;
	int r, fd;

	if (format_read(s->dir, &f, e) == 0)
		return store_exists_error(e);
	if (e->code != EVLOG_NO_STORE)
		return -1;
	r = format_recover(s->io, s->dir, init->now_ns, &f, e);
	if (r < 0 && e->code == EVLOG_NO_STORE)
		e->code = ENOTEMPTY;
	if (r != 0)
		return r < 0 ? -1 : store_exists_error(e);
	for (size_t i = 0; i < COUNT(dirs); i++) {
		fd = store_open_subdir(s, dirs[i], true, e);
		if (fd < 0)
			return -1;
		file_close(s->io, fd);
	}
	s->log_dir = store_open_subdir(s, "log", true, e);
	if (s->log_dir < 0)
		return -1;
	memcpy(s->uuid, init->uuid, sizeof(s->uuid));
	r = segment_create(s, 1, e);
	file_close(s->io, s->log_dir);
	/* Make everything else durable first, because a process that finds FORMAT relies on it. */
	if (r < 0 || file_sync_dir(s->io, s->dir, e) < 0 || file_sync_parent(s->io, path, e) < 0)
		return -1;
	return format_write(s->io, s->dir, init, 1, e);
}

/*
 * New files inherit the directory's group only through the setgid bit, which only the directory's
 * owner can set.  Without the bit, the store would be shared with our primary group instead.
 */
static int share_existing_dir(int dir, struct err *e)
{
	struct stat st;

	if (faccessat(dir, "FORMAT", F_OK, 0) == 0 || fstat(dir, &st) < 0 ||
	    (st.st_mode & S_ISGID) != 0)
		return 0;
	(void)fchmod(dir, (st.st_mode & 07777) | S_ISGID | S_IRWXG);
	if (st.st_gid == getegid() || (fstat(dir, &st) == 0 && (st.st_mode & S_ISGID) != 0))
		return 0;
	return err_set(e, EPERM,
	               "you may not share the directory with its group; run 'chmod g+s' on "
	               "it as root, and repeat this command");
}

int dir_create(const char *path, const struct evlog_init *init, struct err *e)
{
	struct evlog s = {.io = init->io != NULL ? init->io : &io_store, .dir = -1, .lock = -1};
	int made = create_store_dir(s.io, AT_FDCWD, path, e);
	int r = -1;

	s.mode = init->shared ? 0660 : 0600;
	if (made >= 0)
		s.dir = file_open_dir(s.io, AT_FDCWD, path, e);
	if (s.dir < 0 || (made > 0 && init->shared && share_dir_with_group(s.dir, path, e) < 0))
		goto out;
	if (check_local_filesystem(s.dir, path, e) < 0 || check_no_store(s.dir, e) < 0)
		goto out;
	if (made == 0 && init->shared && share_existing_dir(s.dir, e) < 0)
		goto out;
	s.lock = untrusted_open(&io_store, s.dir, "lock", O_RDWR | O_CREAT, s.mode, e);
	if (s.lock < 0)
		goto out;
	(void)fchmod(s.lock, s.mode | TMPFILES_KEEP);
	if (file_lock(s.lock, LOCK_WRITER, FILE_LOCK_EXCLUSIVE, -1, e) < 0 ||
	    create_store_files(&s, path, init, e) < 0)
		goto out;
	r = 0;
out:
	file_close(s.io, s.lock);
	file_close(s.io, s.dir);
	return r < 0 ? err_wrap(e, "create store '%s'", path) : 0;
}
