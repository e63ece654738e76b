/* dirs: opens the directory of the locks, and the caller's private directory. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/id.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "sagarun/run/attempt.h"
#include "store/ops.h"
#include "tool/service_dir.h"

#define LOCKS     "sagarun"
#define ROOT_KEYS "/var/lib/shoal/sagarun-keys"
#define USER_KEYS ".local/state/shoal/sagarun-keys"

/* ---- The directory of locks, which all writers of the store share. */

/*
 * Makes a file that we own readable and writable for the group of its directory.  The file may date
 * from a time when the store was private.
 */
static void share_file_with_group(int dir, const char *name)
{
	struct err ignored;
	struct stat above;
	struct stat st;
	int fd;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode) ||
	    st.st_uid != geteuid() || (st.st_mode & 0777) == 0660)
		return;
	fd = untrusted_open(&io_os, dir, name, O_RDONLY, 0, &ignored);
	if (fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == geteuid() && st.st_nlink == 1 &&
	    fstat(dir, &above) == 0) {
		(void)!fchown(fd, (uid_t)-1, above.st_gid);
		(void)fchmod(fd, 0660);
	}
	file_close(&io_os, fd);
}

/*
 * Gives the directory of locks in a shared store the group of the store and mode 02770. Older
 * versions created it with mode 0700.
 */
static void share_lock_dir(int store, int dir)
{
	struct buf names = {0};
	struct err ignored;
	struct stat above;
	struct stat st;

	/*
	 * Create the file here, because attempt_start() would give it a mode restricted by the
	 * umask.
	 */
	file_close(&io_os, file_open(&io_store, dir, ATTEMPT_LOCK_NAME, O_RDWR | O_CREAT | O_EXCL,
	                             0660, &ignored));
	if (fstat(store, &above) < 0 || fstat(dir, &st) < 0 || (st.st_mode & 07777) == 02770 ||
	    st.st_uid != geteuid())
		return;
	(void)!fchown(dir, (uid_t)-1, above.st_gid);
	/*
	 * Share the existing files only if the directory was private.  Otherwise another user could
	 * have moved any file of ours into it.
	 */
	if ((st.st_mode & 077) == 0)
		(void)file_list(&io_os, dir, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		share_file_with_group(dir, name);
	buf_done(&names);
	(void)fchmod(dir, 02770);
}

/*
 * Creates the directory of locks with its final permissions, because another member of the group
 * may use it immediately.
 */
static int create_saga_lock_dir(struct saga_store *p, int store, struct err *e)
{
	mode_t was = umask(0);
	int r = io_store.mkdirat(store, LOCKS, evlog_is_shared(p->log) ? 0770 : 0700);

	if (r < 0 && errno != EEXIST)
		err_sys(e, "make directory '" LOCKS "'");
	else
		r = 0;
	umask(was);
	return r;
}

int saga_store_open_locks(struct saga_store *p, bool make, struct err *e)
{
	return p->dir >= 0 ? 0 : p->ops->open_locks(p, make, e);
}

int open_locks_in_directory(struct saga_store *p, bool make, struct err *e)
{
	const int store = file_open_dir(&io_os, AT_FDCWD, evlog_path(p->log), e);

	if (store < 0)
		return -1;
	p->dir = untrusted_open_dir(&io_os, store, LOCKS, e);
	if (p->dir < 0 && e->code == ENOENT && make && create_saga_lock_dir(p, store, e) == 0)
		p->dir = untrusted_open_dir(&io_os, store, LOCKS, e);
	if (p->dir >= 0 && evlog_is_shared(p->log))
		share_lock_dir(store, p->dir);
	file_close(&io_os, store);
	if (p->dir < 0)
		return err_wrap(e, "'%s'", evlog_path(p->log));
	/*
	 * Refer to the directory through its descriptor, since its real path could lead to another
	 * directory by the time lib/dlock opens it.
	 */
	buf_printf(&p->locks, "/proc/self/fd/%d%c", p->dir, '\0');
	return buf_ok(&p->locks, e);
}

/* ---- The caller's private directory. */

const struct writers *saga_store_writers(struct saga_store *p)
{
	struct err e;

	if (!p->knows_writers && evlog_writers(p->log, &p->writers, &e) < 0)
		tool_fail(&e);
	p->knows_writers = true;
	return &p->writers;
}

void saga_store_put_writers(struct buf *to, const struct writers *w)
{
	if (w->scope == WRITERS_DATABASE)
		buf_add_str(to, "other clients of the database");
	else
		writers_put(to, w);
}

/*
 * Builds the path of the directory for signing keys.  It uses the password database, because HOME
 * and STATE_DIRECTORY differ between cron and a systemd unit.  In a container, the UID may have no
 * entry there.
 */
static int build_key_dir_path(struct buf *ret, struct err *e)
{
	const char *given = tool_env("SAGARUN_KEYS"), *home = tool_env("HOME");
	const struct passwd *us = getpwuid(geteuid());

	if (given != NULL)
		buf_add_str(ret, given);
	else if (geteuid() == 0)
		buf_add_str(ret, ROOT_KEYS);
	else if (us != NULL && us->pw_dir[0] == '/')
		buf_printf(ret, "%s/" USER_KEYS, us->pw_dir);
	else if (us == NULL && home != NULL && home[0] == '/' &&
	         tool_env("STATE_DIRECTORY") == NULL)
		buf_printf(ret, "%s/" USER_KEYS, home);
	else
		return err_set(e, EPERM, "you have no home directory");
	buf_add_char(ret, '\0');
	return buf_ok(ret, e);
}

static int make_private_dir(const char *path, struct err *e)
{
	if (io_os.mkdirat(AT_FDCWD, path, 0700) == 0)
		return file_sync_parent(&io_os, path, e);
	return errno == EEXIST ? 0 : err_sys(e, "make directory '%s'", path);
}

static int check_no_other_writers(const char *path, struct err *e)
{
	struct writers w = {.scope = WRITERS_US};
	struct buf others = {0};

	if (writers_add_path(&w, path, e) < 0)
		return -1;
	if (w.scope == WRITERS_US)
		return 0;
	writers_put(&others, &w);
	err_set(e, EPERM, "%.*s can write '%s'", (int)others.len, others.data, path);
	buf_done(&others);
	return -1;
}

/* Opens this store's subdirectory of the key directory as the private directory. */
static int open_store_key_dir(struct saga_store *p, const char *keys, bool make, struct err *e)
{
	char uuid[ID_HEX_LEN + 1] = "";
	char *full;

	if (make && (tool_make_parents(keys, e) < 0 || make_private_dir(keys, e) < 0))
		return -1;
	full = realpath(keys, NULL);
	if (full == NULL)
		return err_sys(e, "open '%s'", keys);
	id_put_hex(uuid, evlog_uuid(p->log));
	buf_clear(&p->private_path);
	buf_printf(&p->private_path, "%s/%s%c", full, uuid, '\0');
	free(full);
	if (buf_ok(&p->private_path, e) < 0 || check_no_other_writers(keys, e) < 0 ||
	    (make && make_private_dir(p->private_path.data, e) < 0))
		return -1;
	p->private_dir = file_open_dir(&io_os, AT_FDCWD, p->private_path.data, e);
	return p->private_dir < 0 ? -1 : 0;
}

/* A service may have no home directory, or may be allowed to write only its state directory. */
int open_private_for_server(struct saga_store *p, bool make, struct err *e)
{
	struct buf path = {0};
	int r = build_key_dir_path(&path, e) < 0 ? -1 : open_store_key_dir(p, path.data, make, e);

	if (r < 0 && tool_env("SAGARUN_KEYS") == NULL && service_dir_get(&path) &&
	    buf_ok(&path, e) == 0)
		r = open_store_key_dir(p, path.data, make, e);
	buf_done(&path);
	if (r < 0 && e->code != ENOENT)
		err_wrap(e,
		         "a store on a server needs a private local directory, which you can set "
		         "with SAGARUN_KEYS");
	return r;
}

int saga_store_open_private(struct saga_store *p, bool make, struct err *e)
{
	return p->private_dir >= 0 ? 0 : p->ops->open_private(p, make, e);
}

int open_private_for_directory(struct saga_store *p, bool make, struct err *e)
{
	struct buf keys = {0};
	int r;

	if (saga_store_writers(p)->scope == WRITERS_US) {
		if (saga_store_open_locks(p, make, e) < 0)
			return -1;
		p->private_dir = p->dir;
		buf_printf(&p->private_path, "%s/" LOCKS "%c", evlog_path(p->log), '\0');
		return buf_ok(&p->private_path, e);
	}
	r = build_key_dir_path(&keys, e);
	if (r == 0)
		r = open_store_key_dir(p, keys.data, make, e);
	buf_done(&keys);
	if (r < 0 && e->code != ENOENT)
		err_wrap(e, "a store that several users share needs a private key directory, which "
		            "you can set with SAGARUN_KEYS");
	return r;
}

int saga_store_open_old_keys(const struct saga_store *p, struct err *e)
{
	struct saga_store shared = {.log = p->log, .private_dir = -1};
	struct buf keys = {0};

	if (build_key_dir_path(&keys, e) == 0)
		(void)open_store_key_dir(&shared, keys.data, false, e);
	buf_done(&keys);
	buf_done(&shared.private_path);
	return shared.private_dir;
}
