/*
 * events: saves and restores event stores by running evlog.
 *
 * For another user's store, evlog runs as that user and works on a temporary copy of the backup.
 * Root only copies bytes between that copy and the real backup, which the user can never access.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/contents.h"
#include "backup/copy.h"
#include "backup/place.h"
#include "base/id.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"
#include "tool/tool.h"

#define TEMP_PREFIX       "shoal-backup.tmp."
#define FALLBACK_TEMP_DIR "/var/tmp"

struct temp_dir {
	struct tree_dir dir;
	int parent;
	const char *name, *path;
};

static int remove_abandoned_temp_dir(int dir, const char *name, void *, struct err *e)
{
	const size_t len = strlen(TEMP_PREFIX);
	char *end = NULL;
	const long pid = strncmp(name, TEMP_PREFIX, len) == 0 ? strtol(name + len, &end, 10) : 0;

	if (pid > 0 && *end == '\0' &&
	    (pid == getpid() || (kill((pid_t)pid, 0) < 0 && errno == ESRCH)))
		(void)untrusted_remove_tree(dir, name, e);
	return 0;
}

static int make_backup_temp_dir_in(struct temp_dir *t, const char *path, struct err *e)
{
	struct err ignored;

	t->name = format_permanent(TEMP_PREFIX "%ld", (long)getpid());
	t->path = format_permanent("%s/%s", path, t->name);
	t->parent = file_open_dir(&io_os, AT_FDCWD, path, e);
	if (t->parent >= 0 && strcmp(path, FALLBACK_TEMP_DIR) != 0)
		(void)tree_each(t->parent, remove_abandoned_temp_dir, NULL, &ignored);
	t->dir.fd = t->parent < 0 ? -1 : tree_make_dir(t->parent, t->name, e);
	if (t->dir.fd < 0)
		file_close(&io_os, t->parent);
	return t->dir.fd;
}

/*
 * Creates a temporary directory in `near`, or in /var/tmp if that fails.  On the store's own file
 * system, evlog can hard-link complete segments and so needs little space.
 */
static int make_backup_temp_dir(struct temp_dir *t, const struct account *as, const char *near,
                                struct err *e)
{
	int fd;

	t->dir.as = as;
	account_enter(as);
	fd = make_backup_temp_dir_in(t, near, e);
	if (fd < 0)
		fd = make_backup_temp_dir_in(t, FALLBACK_TEMP_DIR, e);
	account_leave(as);
	return fd < 0 ? -1 : 0;
}

static void remove_backup_temp_dir(const struct temp_dir *t)
{
	struct err e;

	account_enter(t->dir.as);
	if (untrusted_remove_tree(t->parent, t->name, &e) < 0)
		tool_warn("'%s': %s", t->path, e.msg);
	account_leave(t->dir.as);
	file_close(&io_os, t->dir.fd);
	file_close(&io_os, t->parent);
}

static int run_evlog(const struct account *as, const char *store, const char *verb,
                     const char *first, const char *second, struct err *e)
{
	struct tool_call q = {.argv = {"evlog", "-s", store, verb, first, second}, .as = as};

	return tool_call_checked(&q, e);
}

/* The caller copies the files of sagas, so evlog need not refuse a store that has some. */
static int run_evlog_backup(const struct account *as, const char *store, const char *to, bool copy,
                            struct err *e)
{
	struct tool_call q = {
	    .argv = {"evlog", "-s", store, "backup", "--log-only", to, copy ? "--copy" : NULL},
	    .as = as};

	return tool_call_checked(&q, e);
}

/*
 * ---- Saving.  The store is verified first, because a copy of damaged events would get valid
 * checksums.
 */

static int save_events_as_owner(const struct save_job *j, int to, int previous, struct err *e)
{
	const char *path = j->store->path;
	struct temp_dir t;
	int done;

	if (run_evlog(j->from.as, path, "verify", "-q", NULL, e) < 0 ||
	    make_backup_temp_dir(&t, j->from.as, path, e) < 0)
		return -1;
	done = run_evlog_backup(j->from.as, path, t.path, false, e);
	if (done == 0)
		done = tree_copy_events(t.dir, (struct tree_dir){to, NULL}, previous, e);
	remove_backup_temp_dir(&t);
	return done;
}

/*
 * Runs `evlog backup` with our own rights.  Another user's files are copied rather than
 * hard-linked, because links would let that user change the backup.
 */
static int save_events_directly(const struct save_job *j, const char *to, struct err *e)
{
	const bool is_ours = strcmp(j->store->dir.owner, account_by_uid(geteuid())->name) == 0;

	if (run_evlog(NULL, j->store->path, "verify", "-q", NULL, e) < 0)
		return -1;
	return run_evlog_backup(NULL, j->store->path, to, !is_ours, e);
}

static int try_save_events(const struct save_job *j, bool uses_previous, struct err *e)
{
	const char *name = j->store->name;
	const char *path = format_permanent("%s/%s", tree_safe_path(j->backup), name);
	struct err ignored;
	int previous = uses_previous ? untrusted_open_dir(&io_os, j->previous, name, &ignored) : -1;
	int to =
	    untrusted_remove_tree(j->backup, name, e) < 0 ? -1 : tree_make_dir(j->backup, name, e);
	int done = -1;

	if (to >= 0 && j->from.as != NULL) {
		done = save_events_as_owner(j, to, previous, e);
	} else if (to >= 0) {
		if (previous >= 0)
			tree_link_events(previous, to);
		done = save_events_directly(j, path, e);
	}
	file_close(&io_os, to);
	file_close(&io_os, previous);
	return done < 0 ? -1 : run_evlog(NULL, path, "restore", "--check", path, e);
}

bool events_has_id(int dir, const char *id)
{
	char text[ID_HEX_LEN + 1] = "";
	struct err ignored;
	struct format f;

	if (id == NULL || format_read(dir, &f, &ignored) < 0)
		return false;
	id_put_hex(text, f.uuid);
	return strcmp(text, id) == 0;
}

int events_save(struct save_job *j, struct err *e)
{
	const bool uses_previous =
	    j->previous >= 0 && events_has_id(j->from.fd, j->previous_store->id);
	int done = try_save_events(j, uses_previous, e);

	if (done < 0 && uses_previous && j->from.as == NULL) {
		done = try_save_events(j, false, e);
		j->previous_was_damaged = done == 0;
	}
	return done < 0 ? -1 : contents_read_manifest(j->store, j->backup, e);
}

/* ---- Restoring. */

static int restore_events_as_owner(const struct restore_job *j, struct err *e)
{
	const char *path = tree_real_path(j->to.fd);
	struct tree_dir from = {untrusted_open_dir(&io_os, j->backup, j->store->name, e), NULL};
	struct temp_dir t;
	int done = from.fd < 0
	               ? -1
	               : make_backup_temp_dir(&t, j->to.as, format_permanent("%s/..", path), e);

	if (done == 0) {
		done = tree_copy_events(from, t.dir, -1, e);
		if (done == 0)
			done = run_evlog(j->to.as, path, "restore", t.path, NULL, e);
		remove_backup_temp_dir(&t);
	}
	file_close(&io_os, from.fd);
	return done;
}

/*
 * Gives a file or subdirectory of a restored event store its recorded ownership.  The store's owner
 * could plant other files here meanwhile, so symbolic links, files with several hard links and
 * files of other users are skipped.  Otherwise root could give away a file that is not part of the
 * store.
 */
/* NOLINTNEXTLINE(misc-no-recursion): a store has two levels */
static int set_entry_ownership(int dir, const char *name, void *arg, struct err *e)
{
	const struct restore_job *j = arg;
	const bool is_dir =
	    dir == j->to.fd && (strcmp(name, "log") == 0 || strcmp(name, "cursors") == 0);
	struct err ignored;
	struct stat st;
	int fd = is_dir ? untrusted_open_dir(&io_os, dir, name, &ignored)
	                : untrusted_open(&io_os, dir, name, O_RDONLY, 0, &ignored);
	int done = 0;

	if (fd >= 0 && fstat(fd, &st) == 0 && (is_dir || st.st_nlink == 1) &&
	    (j->to.as == NULL || st.st_uid == j->to.as->user.uid)) {
		if (is_dir)
			done = tree_each(fd, set_entry_ownership, arg, e);
		if (done == 0)
			done =
			    place_set_ownership(fd, is_dir ? &j->store->dir : &j->store->files, e);
	}
	file_close(&io_os, fd);
	return done;
}

/*
 * Handles a restore onto a store that still exists.  The store was not lost, but it may be damaged,
 * so it is verified.
 */
static enum restore_result verify_existing_event_store(const struct restore_job *j, struct err *e)
{
	if (run_evlog(j->to.as, tree_real_path(j->to.fd), "verify", "-q", NULL, e) < 0 &&
	    e->code != CALL_STATUS_BASE + TOOL_NOPERM)
		return err_set(
		    e, EEXIST,
		    "'%s' exists, but cannot be verified; move it away, then restore again",
		    j->target);
	if (!j->is_repeated)
		return err_set(e, EEXIST,
		               "'%s' already contains this store, and was left unchanged",
		               j->target);
	return RESTORE_NOT_NEEDED;
}

/*
 * Gives the empty target directory to the store's owner.  It may belong to root, for example as a
 * mount point.  Root refuses a directory that belongs to a third user.
 */
static int give_dir_to_store_owner(const struct restore_job *j, struct err *e)
{
	struct stat st;

	if (j->store->dir.owner == NULL)
		return 0;
	if (fstat(j->to.fd, &st) < 0)
		return err_sys(e, "stat '%s'", j->target);
	if (st.st_uid != geteuid() && (j->to.as == NULL || st.st_uid != j->to.as->user.uid))
		return geteuid() != 0 ? 0
		                      : err_set(e, EPERM,
		                                "'%s' belongs to user '%s', and the store to '%s'; "
		                                "remove that directory, then restore again",
		                                j->target, account_by_uid(st.st_uid)->name,
		                                j->store->dir.owner);
	return place_set_ownership(j->to.fd, &j->store->dir, e);
}

static int reject_nonempty_target(int, const char *name, void *arg, struct err *e)
{
	const struct restore_job *j = arg;

	if (strcmp(name, "lost+found") == 0)
		return 0;
	return err_set(e, ENOTEMPTY,
	               "'%s' is not empty ('%s' is in it); move it away, then restore again",
	               j->target, name);
}

enum restore_result events_restore(const struct restore_job *job, struct err *e)
{
	struct restore_job j = *job;
	const char *from = format_permanent("%s/%s", j.backup_path, j.store->name);
	const bool is_begun = faccessat(j.to.fd, "FORMAT.restore", F_OK, 0) == 0 ||
	                      faccessat(j.to.fd, "FORMAT.restore.part", F_OK, 0) == 0;
	int done;

	if (events_has_id(j.to.fd, j.store->id))
		return verify_existing_event_store(&j, e);
	if (faccessat(j.to.fd, "FORMAT", F_OK, 0) == 0)
		return err_set(e, EEXIST,
		               "'%s' has a store already; move it away, then restore again",
		               j.target);
	if ((!is_begun && tree_each(j.to.fd, reject_nonempty_target, &j, e) < 0) ||
	    give_dir_to_store_owner(&j, e) < 0)
		return RESTORE_FAILED;
	if (j.to.as != NULL && j.store->user == NULL &&
	    !account_can_access(j.to.as, tree_real_path(j.to.fd), X_OK))
		j.to.as = NULL;
	if (j.to.as != NULL)
		done = restore_events_as_owner(&j, e);
	else
		done = run_evlog(NULL, tree_real_path(j.to.fd), "restore", from, NULL, e);
	if (done == 0)
		done = tree_each(j.to.fd, set_entry_ownership, &j, e);
	return done < 0 ? RESTORE_FAILED : RESTORE_DONE;
}
