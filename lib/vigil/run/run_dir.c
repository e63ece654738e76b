#include "vigil/run/run_dir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"

#define SPARE        ".spare-"
#define REJECTED     "rejected-"
#define NAME_LEN     64    /* Buffer size for the names that this module creates. */
#define REPAIRS_MAX  10000 /* Maximum number of renames in one call of run_dirs_repair(). */
/*
 * An empty spare directory can be removed after it has been idle this long, as no wrapper is then
 * about to write to it.
 */
#define SPARE_IDLE_S 30

/* ---- Names. */

static void format_uid_name(char to[NAME_LEN], uid_t uid)
{
	to[text_put_u64(to, uid)] = '\0';
}

/*
 * Parses a UID without leading zeros at the start of a name.  Returns the rest of the name, or NULL
 * if it does not start with a UID.
 */
static const char *parse_uid_prefix(const char *name, uid_t *ret)
{
	size_t len = strspn(name, "0123456789");
	struct err ignored;
	uint64_t uid;

	if (len == 0 || (len > 1 && name[0] == '0') ||
	    text_get_u64(name, len, 0, UINT32_MAX - 1, &uid, &ignored) < 0)
		return NULL;
	*ret = (uid_t)uid;
	return name + len;
}

static bool is_spare_suffix(const char *rest)
{
	return rest != NULL && strncmp(rest, SPARE, sizeof(SPARE) - 1) == 0;
}

/*
 * Makes a name with a random suffix, so that another user cannot guess the name and create it
 * first.
 */
static int put_random_name(char to[NAME_LEN], const char *first, const char *second, struct err *e)
{
	uint64_t random;

	if (rand_bytes(&random, sizeof(random), e) < 0)
		return -1;
	snprintf(to, NAME_LEN, "%.20s%.20s%016jx", first, second, (uintmax_t)random);
	return 0;
}

int run_dir_each_name(int dir, run_name_fn *fn, void *arg, struct err *e)
{
	int fd = file_open_dir(&io_os, dir, ".", e);
	DIR *list = fd >= 0 ? fdopendir(fd) : NULL;
	const struct dirent *d;
	int result = 0;

	if (list == NULL) {
		if (fd >= 0)
			err_sys(e, "list a directory of runs");
		file_close(&io_os, fd);
		return -1;
	}
	do {
		errno = 0;
		d = readdir(list);
		if (d == NULL && errno != 0)
			result = err_sys(e, "list a directory of runs");
	} while (d != NULL && (strcmp(d->d_name, ".") == 0 || strcmp(d->d_name, "..") == 0 ||
	                       fn(d->d_name, arg)));
	(void)closedir(list);
	return result;
}

/* ---- Opening. */

static bool is_dir_of(int runs, const char *name, uid_t uid, struct stat *ret)
{
	return fstatat(runs, name, ret, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(ret->st_mode) &&
	       ret->st_uid == uid;
}

/*
 * Opens a directory that must belong to `uid`.  The owner is checked on the open descriptor,
 * because the entry can be replaced at any time.
 */
static int open_dir_owned_by(int runs, const char *name, uid_t uid, struct err *e)
{
	int dir = untrusted_open_dir(&io_os, runs, name, e);
	struct stat st;

	if (dir < 0 && e->code != ENOTDIR && e->code != EOPNOTSUPP)
		return -1;
	if (dir >= 0 && fstat(dir, &st) == 0 && st.st_uid == uid)
		return dir;
	file_close(&io_os, dir);
	return err_set(e, EPERM, "'" RUN_DIR "/%s' is not a directory of user %ju", name,
	               (uintmax_t)uid);
}

/*
 * Creates a directory with mode 0700. The umask is cleared first, because it could remove the
 * owner's own permissions.
 */
static int make_private_run_dir(int dir, const char *name, struct err *e)
{
	mode_t mask = umask(0);
	int made = io_store.mkdirat(dir, name, 0700);

	umask(mask);
	return made < 0 && errno != EEXIST ? err_sys(e, "make the directory '%s'", name) : 0;
}

struct spare_search {
	int runs, found;
};

static bool open_if_own_spare(const char *name, void *arg)
{
	struct spare_search *s = arg;
	struct err ignored;
	uid_t uid;

	if (is_spare_suffix(parse_uid_prefix(name, &uid)) && uid == geteuid())
		s->found = open_dir_owned_by(s->runs, name, uid, &ignored);
	return s->found < 0;
}

static int open_spare_dir(int runs, const char *uid, struct err *e)
{
	struct spare_search search = {.runs = runs, .found = -1};
	char name[NAME_LEN];

	if (run_dir_each_name(runs, open_if_own_spare, &search, e) == 0 && search.found >= 0)
		return search.found;
	if (put_random_name(name, uid, SPARE, e) < 0 || make_private_run_dir(runs, name, e) < 0)
		return -1;
	return open_dir_owned_by(runs, name, geteuid(), e);
}

static int make_run_dir_for_owner(int runs, uid_t owner, struct err *e)
{
	char name[NAME_LEN];

	format_uid_name(name, owner);
	return make_private_run_dir(runs, name, e) < 0 ? -1
	                                               : open_dir_owned_by(runs, name, owner, e);
}

static int make_own_dir_in_runs(int runs, const char *uid, struct err *e)
{
	struct stat st;

	if (owner_is_other(runs, &st))
		return make_run_dir_for_owner(runs, st.st_uid, e);
	if (make_private_run_dir(runs, uid, e) < 0)
		return -1;
	if (!is_dir_of(runs, uid, geteuid(), &st))
		return open_spare_dir(runs, uid, e);
	/*
	 * Only its owner can replace an entry of runs/, so the name cannot have become a symbolic
	 * link since the check.
	 */
	if ((st.st_mode & 0777) != 0700 && fchmodat(runs, uid, 0700, 0) < 0)
		return err_sys(e, "change the mode of '" RUN_DIR "/%s'", uid);
	return open_dir_owned_by(runs, uid, geteuid(), e);
}

static int make_own_run_dir(const char *store, const char *uid, struct err *e)
{
	/* Users may search root's store but not list it, so it is opened with O_PATH. */
	int top = file_open(&io_os, AT_FDCWD, store, O_PATH | O_DIRECTORY, 0, e);
	int runs = -1, own = -1;

	if (top >= 0 && make_private_run_dir(top, RUN_DIR, e) == 0)
		runs = untrusted_open_dir(&io_os, top, RUN_DIR, e);
	if (runs >= 0)
		own = make_own_dir_in_runs(runs, uid, e);
	file_close(&io_os, top);
	file_close(&io_os, runs);
	return own;
}

int run_dir_open(const char *store, struct err *e)
{
	char uid[NAME_LEN];
	char path[PATH_MAX];
	struct stat st;
	int dir;

	format_uid_name(uid, geteuid());
	if (snprintf(path, sizeof(path), "%s/" RUN_DIR "/%s", store, uid) >= (int)sizeof(path))
		return err_set(e, ENAMETOOLONG, "the path of the store is too long");
	dir = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (dir >= 0 && fstat(dir, &st) == 0 && st.st_uid == geteuid() &&
	    (st.st_mode & 0777) == 0700)
		return dir;
	file_close(&io_os, dir);
	return make_own_run_dir(store, uid, e);
}

int run_dir_open_user(int store, uid_t uid, struct err *e)
{
	char name[NAME_LEN];
	int runs = untrusted_open_dir(&io_os, store, RUN_DIR, e);
	int dir;

	if (runs < 0)
		return -1;
	format_uid_name(name, uid);
	dir = open_dir_owned_by(runs, name, uid, e);
	file_close(&io_os, runs);
	return dir;
}

/* ---- Visiting all directories */

struct dir_walk {
	int runs;
	run_dir_fn *fn;
	void *arg;
	int result;
	struct err *e;
};

/*
 * Opens a user's directory and calls the walk's function.  Errors from opening are ignored, because
 * a user can provoke them.  Only a lack of our own resources, or an I/O error in our own directory,
 * stops the walk.
 */
static void visit_user_run_dir(struct dir_walk *w, uid_t uid)
{
	char name[NAME_LEN];
	int dir;

	format_uid_name(name, uid);
	dir = open_dir_owned_by(w->runs, name, uid, w->e);
	if (dir >= 0)
		w->result = w->fn(dir, uid, w->arg, w->e);
	else if (w->e->code == ENOMEM || w->e->code == EMFILE || w->e->code == ENFILE ||
	         (w->e->code == EIO && uid == geteuid()))
		w->result = -1;
	file_close(&io_os, dir);
}

static bool visit_other_user(const char *name, void *arg)
{
	struct dir_walk *w = arg;
	uid_t uid;
	const char *rest = parse_uid_prefix(name, &uid);

	if (rest != NULL && *rest == '\0' && uid != geteuid())
		visit_user_run_dir(w, uid);
	return w->result == 0;
}

int run_dirs_each(int store, run_dir_fn *fn, void *arg, struct err *e)
{
	struct dir_walk w = {.fn = fn, .arg = arg, .e = e};

	w.runs = untrusted_open_dir(&io_os, store, RUN_DIR, e);
	if (w.runs < 0)
		return e->code == ENOENT ? 0 : -1;
	if (run_dir_each_name(w.runs, visit_other_user, &w, e) < 0)
		w.result = -1;
	/*
	 * Visit our own directory last, so that root's mute and forget records are applied after
	 * the other users' runs.
	 */
	if (w.result == 0)
		visit_user_run_dir(&w, geteuid());
	file_close(&io_os, w.runs);
	return w.result;
}

/* ---- Removing and repairing. */

static int rename_to_rejected(int from, const char *name, int runs, bool keeps_name, struct err *e)
{
	char prefix[NAME_LEN];
	char to[NAME_MAX + 1];

	if (put_random_name(prefix, REJECTED, "", e) < 0)
		return -1;
	snprintf(to, sizeof(to), "%s%s%.180s", prefix, keeps_name ? "-" : "",
	         keeps_name ? name : "");
	return io_os.renameat(from, name, runs, to) < 0 && errno != ENOENT
	           ? err_sys(e, "cannot move it aside")
	           : 0;
}

static int move_out_of_run_dir(int dir, const char *name, bool keeps_name, struct err *e)
{
	int runs = file_open_dir(&io_os, dir, "..", e);
	int result = runs < 0 ? -1 : rename_to_rejected(dir, name, runs, keeps_name, e);

	file_close(&io_os, runs);
	return result;
}

int run_dir_remove_entry(int dir, const char *name, struct err *e)
{
	if (io_os.unlinkat(dir, name) == 0 || errno == ENOENT)
		return 0;
	if (errno != EISDIR)
		return err_sys(e, "cannot remove it");
	if (unlinkat(dir, name, AT_REMOVEDIR) == 0)
		return 0;
	return move_out_of_run_dir(dir, name, false, e);
}

int run_dir_set_aside(int dir, const char *name, struct err *e)
{
	return move_out_of_run_dir(dir, name, true, e);
}

struct dir_repair {
	int runs;
	run_problem_fn *fn;
	void *arg;
	int renames;
	/* The source and target directories while a spare directory is being merged. */
	int from, to;
};

static void report_runs_entry(const struct dir_repair *r, const char *name, const char *why)
{
	char path[sizeof(RUN_DIR) + NAME_MAX + 1];

	snprintf(path, sizeof(path), RUN_DIR "/%s", name);
	r->fn(path, why, r->arg);
}

static void repair_user_dir(struct dir_repair *r, const char *name, uid_t uid)
{
	struct err why;
	struct stat st;
	int dir = open_dir_owned_by(r->runs, name, uid, &why);

	if (dir >= 0) {
		if (fstat(dir, &st) == 0 && (st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
			(void)fchmod(dir, 0700);
		file_close(&io_os, dir);
	} else if (why.code == EPERM) {
		r->renames++;
		report_runs_entry(r, name,
		                  rename_to_rejected(r->runs, name, r->runs, false, &why) < 0
		                      ? why.msg
		                      : "it was not a directory of that user, and was moved aside");
	} else if (why.code != ENOENT && (why.code != EACCES || geteuid() == 0)) {
		report_runs_entry(r, name, why.msg);
	}
}

static bool move_to_user_dir(const char *name, void *arg)
{
	struct dir_repair *r = arg;

	(void)io_os.renameat(r->from, name, r->to, name);
	return ++r->renames < REPAIRS_MAX;
}

static void merge_spare_dir(struct dir_repair *r, const char *spare, uid_t uid)
{
	char name[NAME_LEN];
	struct err why;
	struct stat st;

	if (!is_dir_of(r->runs, spare, uid, &st))
		return;
	format_uid_name(name, uid);
	repair_user_dir(r, name, uid);
	r->from = open_dir_owned_by(r->runs, spare, uid, &why);
	r->to = open_dir_owned_by(r->runs, name, uid, &why);
	if (r->to < 0) {
		r->renames++;
		if (io_os.renameat(r->runs, spare, r->runs, name) < 0)
			report_runs_entry(r, spare,
			                  "its runs cannot be moved to the user's directory");
	} else if (r->from >= 0) {
		int64_t idle_s = clock_wall_ns() / CLOCK_NS_PER_SEC - st.st_mtim.tv_sec;

		(void)run_dir_each_name(r->from, move_to_user_dir, r, &why);
		if (idle_s > SPARE_IDLE_S || idle_s < 0)
			(void)unlinkat(r->runs, spare, AT_REMOVEDIR);
	}
	file_close(&io_os, r->from);
	file_close(&io_os, r->to);
}

static bool repair_runs_entry(const char *name, void *arg)
{
	struct dir_repair *r = arg;
	uid_t uid;
	const char *rest = parse_uid_prefix(name, &uid);

	/* A spare directory has real runs, so a flood of other entries must not delay it. */
	if (is_spare_suffix(rest))
		merge_spare_dir(r, name, uid);
	else if (rest != NULL && *rest == '\0' && r->renames < REPAIRS_MAX)
		repair_user_dir(r, name, uid);
	return true;
}

void run_dirs_repair(int store, run_problem_fn *fn, void *arg)
{
	struct dir_repair r = {.fn = fn, .arg = arg};
	struct err ignored;

	r.runs = untrusted_open_dir(&io_os, store, RUN_DIR, &ignored);
	if (r.runs >= 0)
		(void)run_dir_each_name(r.runs, repair_runs_entry, &r, &ignored);
	file_close(&io_os, r.runs);
}
