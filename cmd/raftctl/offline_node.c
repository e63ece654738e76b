/* offline_node: opens and replaces the data directories of stopped nodes. */
#include "offline_node.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "raftctl.h"
#include "raftd/replica/others.h"

#define NEW_IDENTITY NODEDIR_IDENTITY ".recovered"

static void lock_offline_node(struct offline_node *p)
{
	struct err e;

	p->lock = nodedir_lock(&p->dir, &e);
	if (p->lock < 0)
		tool_fail(&e);
	p->log = file_open_dir(&io_os, p->dir.fd, NODEDIR_LOG, &e);
	if (p->log < 0 && e.code != ENOENT)
		tool_die(TOOL_CONFIG, &e);
}

/*
 * Returns the resolved path of a symbolic link as an allocated string, or NULL if `path` is not a
 * link.
 */
static char *resolve_dir_symlink(const char *path)
{
	char target[2];

	return readlink(path, target, sizeof(target)) > 0 ? realpath(path, NULL) : NULL;
}

int offline_node_open(struct offline_node *p, const char *path, struct err *e)
{
	int promised;

	*p = (struct offline_node){.real = resolve_dir_symlink(path), .lock = -1, .log = -1};
	if (p->real != NULL)
		path = p->real;
	p->dir.path = path;
	p->dir.fd = file_open_dir(&io_os, AT_FDCWD, path, e);
	if (p->dir.fd < 0)
		tool_die(TOOL_NOINPUT, e);
	promised = nodedir_check(&p->dir, e);
	if (promised < 0 && tool_status_of(e) != STATUS_DAMAGED)
		tool_fail(e);
	if (promised == 0 && p->dir.node == 0)
		tool_dief(TOOL_CONFIG, "'%s' is not a raftd data directory", path);
	if (promised == 0)
		tool_dief(TOOL_CONFIG, "the node in '%s' does not belong to a cluster yet", path);
	lock_offline_node(p);
	return promised < 0 ? -1 : 0;
}

void offline_node_open_or_die(struct offline_node *p, const char *path)
{
	struct err e;

	if (offline_node_open(p, path, &e) < 0)
		tool_dief(STATUS_DAMAGED, "%s; see raftctl wal repair", e.msg);
}

struct wal_config offline_node_wal_config(const struct offline_node *p)
{
	return (struct wal_config){.io = &io_os,
	                           .dir = p->log,
	                           .cluster = p->dir.cluster,
	                           .node = p->dir.node,
	                           .mode = 0600,
	                           .must_exist = true};
}

void offline_node_close(const struct offline_node *p)
{
	file_close(&io_os, p->log);
	file_close(&io_os, p->lock);
	file_close(&io_os, p->dir.fd);
	free(p->real);
}

void print_recovery_note(struct buf *note)
{
	if (note->len > 0)
		tool_stderr_line(note->data, note->len - 1);
	buf_done(note);
}

/* ---- Replacing the directory */

static void unlink_dir_entries(int dir)
{
	struct buf names = {0};
	struct err ignored;

	if (dir >= 0 && file_list(&io_os, dir, &names, &ignored) == 0)
		for (const char *p = NULL; span_next_name(buf_span(&names), &p);)
			(void)io_os.unlinkat(dir, p);
	buf_done(&names);
}

/* Returns true if the directory contains only files that a recovery would have created. */
static bool has_only_node_files(int dir)
{
	struct buf names = {0};
	struct err ignored;
	bool r = file_list(&io_os, dir, &names, &ignored) == 0;

	for (const char *p = NULL; r && span_next_name(buf_span(&names), &p);)
		r = strcmp(p, NODEDIR_LOG) == 0 ||
		    strncmp(p, NODEDIR_IDENTITY, strlen(NODEDIR_IDENTITY)) == 0;
	buf_done(&names);
	return r && !nodedir_log_has_foreign_files(dir);
}

/*
 * Removes a new directory that was never put in place.  Returns false with errno set to EEXIST if
 * the directory has other contents.
 */
static bool remove_unused_new_dir(const char *path)
{
	struct err ignored;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	int log;

	if (dir < 0 || !has_only_node_files(dir)) {
		file_close(&io_os, dir);
		errno = EEXIST;
		return false;
	}
	log = file_open_dir(&io_os, dir, NODEDIR_LOG, &ignored);
	unlink_dir_entries(log);
	file_close(&io_os, log);
	(void)unlinkat(dir, NODEDIR_LOG, AT_REMOVEDIR);
	unlink_dir_entries(dir);
	file_close(&io_os, dir);
	return rmdir(path) == 0;
}

/*
 * Renaming "." always fails, and fails with EXDEV if the parent is on another mount.  A comparison
 * of device numbers would miss bind mounts, which containers use for volumes.
 */
static bool can_rename_dir(int dir)
{
	return faccessat(dir, "..", W_OK, 0) == 0 && renameat(dir, ".", dir, "../.") < 0 &&
	       errno != EXDEV;
}

void dir_swap_begin(struct dir_swap *s, const struct offline_node *old, const char *what,
                    uint64_t id)
{
	const char *path = old->dir.path;
	const bool is_inside = !can_rename_dir(old->dir.fd);
	const char *stem = is_inside ? "/raftd" : "";
	size_t len = strlen(path);

	while (len > 1 && path[len - 1] == '/')
		len--;
	*s = (struct dir_swap){.old = old, .is_inside = is_inside};
	buf_printf(&s->path, "%.*s%s.new%c", (int)len, path, stem, '\0');
	buf_printf(&s->aside, "%.*s%s.%s-%016jx%c", (int)len, path, stem, what, (uintmax_t)id,
	           '\0');
	out_check_memory(&s->path);
	out_check_memory(&s->aside);
	/*
	 * Only the process that has locked the old directory creates this one, so an existing one
	 * was left by a dead process.
	 */
	if (mkdir(s->path.data, 0700) < 0 &&
	    (errno != EEXIST || !remove_unused_new_dir(s->path.data) ||
	     mkdir(s->path.data, 0700) < 0))
		tool_dief(TOOL_CANTCREAT, "create directory '%s': %s", s->path.data,
		          strerror(errno));
}

/* Gives a directory and its files to `owner`.  raftctl often runs as root, but raftd does not. */
static int chown_dir_and_files(int dir, const struct stat *owner)
{
	struct buf names = {0};
	struct err ignored;
	int r = file_list(&io_os, dir, &names, &ignored);

	for (const char *p = NULL; r == 0 && span_next_name(buf_span(&names), &p);)
		r = fchownat(dir, p, owner->st_uid, owner->st_gid, AT_SYMLINK_NOFOLLOW);
	buf_done(&names);
	return r < 0 ? -1 : fchown(dir, owner->st_uid, owner->st_gid);
}

static void chown_new_dir(const struct dir_swap *s)
{
	struct stat owner;
	struct err ignored;
	int dir = file_open_dir(&io_os, AT_FDCWD, s->path.data, &ignored);
	int log = dir < 0 ? -1 : file_open_dir(&io_os, dir, NODEDIR_LOG, &ignored);

	if (dir < 0 || fstat(s->old->dir.fd, &owner) < 0 || chown_dir_and_files(dir, &owner) < 0 ||
	    (log >= 0 && chown_dir_and_files(log, &owner) < 0))
		tool_dief(
		    TOOL_CANTCREAT,
		    "nothing was changed: the new files cannot be given to the owner of '%s'; run "
		    "this command as that owner or as root",
		    s->old->dir.path);
	file_close(&io_os, log);
	file_close(&io_os, dir);
}

/*
 * Renames the new directory to the name that the old directory will have after the exchange.  Adds
 * -2, -3 and so on if that name is taken.
 */
static void rename_to_aside_name(struct dir_swap *s)
{
	size_t len = s->aside.len - 1;

	for (unsigned n = 2; linux_rename_new(AT_FDCWD, s->path.data, AT_FDCWD, s->aside.data) < 0;
	     n++) {
		if (errno != EEXIST)
			tool_dief(TOOL_CANTCREAT, "rename '%s': %s", s->path.data, strerror(errno));
		s->aside.len = len;
		buf_printf(&s->aside, "-%u%c", n, '\0');
		out_check_memory(&s->aside);
	}
}

/* Checks the result of a rename and makes it durable.  Either directory may lack the file. */
static void finish_file_move(const struct dir_swap *s, int aside, int result)
{
	struct err e;

	if (result < 0 && errno != ENOENT)
		tool_dief(TOOL_CANTCREAT,
		          "move files to '%s': %s; fix that, and run raftctl wal repair",
		          s->aside.data, strerror(errno));
	if (file_sync_dir(&io_os, aside, &e) < 0 || file_sync_dir(&io_os, s->old->dir.fd, &e) < 0)
		tool_die(TOOL_IOERR, &e);
}

/*
 * The old identity is moved first and the new identity last.  After a crash in between, the
 * directory has a complete old or new log but no identity.  raftd then refuses to start, and `wal
 * repair` rebuilds the identity from that log.
 */
static void exchange_node_files(const struct dir_swap *s)
{
	struct err e;
	const int dir = s->old->dir.fd;
	const int aside = file_open_dir(&io_os, AT_FDCWD, s->aside.data, &e);

	if (aside < 0)
		tool_die(TOOL_IOERR, &e);
	finish_file_move(s, aside, renameat(aside, NODEDIR_IDENTITY, aside, NEW_IDENTITY));
	finish_file_move(s, aside, renameat(dir, NODEDIR_IDENTITY, aside, NODEDIR_IDENTITY));
	finish_file_move(s, aside, renameat(dir, OTHERS_NAME, aside, OTHERS_NAME));
	if (faccessat(aside, NODEDIR_LOG, F_OK, 0) == 0)
		finish_file_move(s, aside, linux_exchange(dir, NODEDIR_LOG, aside, NODEDIR_LOG));
	else
		finish_file_move(s, aside, renameat(dir, NODEDIR_LOG, aside, NODEDIR_LOG));
	finish_file_move(s, aside, renameat(aside, NEW_IDENTITY, dir, NODEDIR_IDENTITY));
	file_close(&io_os, aside);
}

/* The exchange is the last step, so a crash before it leaves the node's directory unchanged. */
void dir_swap_commit(struct dir_swap *s)
{
	const char *path = s->old->dir.path;
	struct err e;

	chown_new_dir(s);
	rename_to_aside_name(s);
	if (s->is_inside)
		exchange_node_files(s);
	else if (linux_exchange(AT_FDCWD, s->aside.data, AT_FDCWD, path) < 0)
		tool_dief(TOOL_CANTCREAT,
		          "exchange '%s' and '%s': %s; the first directory is complete: move it to "
		          "the second path by hand",
		          s->aside.data, path, strerror(errno));
	if (file_sync_parent(&io_os, s->aside.data, &e) < 0)
		tool_die(TOOL_IOERR, &e);
	tool_warn("done; the old directory is '%s'", s->aside.data);
}

void dir_swap_end(struct dir_swap *s, bool committed)
{
	if (!committed)
		(void)remove_unused_new_dir(s->path.data);
	buf_done(&s->path);
	buf_done(&s->aside);
}
