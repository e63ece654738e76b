#include "vigil/run_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"
#include "os/untrusted.h"

#define NEW_NS     (60 * CLOCK_NS_PER_SEC) /* a file without a line may still get one */
#define UID_DIGITS (TEXT_U64_LEN + 1)

/* ---- The directories. */

static void put_uid(char to[UID_DIGITS], uid_t uid)
{
	to[text_put_u64(to, uid)] = '\0';
}

/* Is it the directory of that user alone?  The owner of a file says whose run it is. */
static int check_owner(int dir, uid_t uid, struct err *e)
{
	struct stat st;

	if (fstat(dir, &st) < 0)
		return err_sys(e, "look at the directory of the runs");
	if (st.st_uid != uid || (st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
		return err_set(e, EPERM, "the directory of the runs of user %ju is not his alone",
		               (uintmax_t)uid);
	return 0;
}

static int make_and_open(int dir, const char *name, struct err *e)
{
	int fd;

	if (io_os.mkdirat(dir, name, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make the directory '%s'", name);
	fd = untrusted_open_dir(&io_os, dir, name, e);
	return fd;
}

static int make_own(const char *store, const char *uid, struct err *e)
{
	/* Users may search root's store, but not list it. */
	int top = file_open(&io_os, AT_FDCWD, store, O_PATH | O_DIRECTORY, 0, e);
	int runs = top >= 0 ? make_and_open(top, RUN_DIR, e) : -1;
	int own = runs >= 0 ? make_and_open(runs, uid, e) : -1;

	file_close(&io_os, top);
	file_close(&io_os, runs);
	return own;
}

int run_dir_open(const char *store, struct err *e)
{
	char uid[UID_DIGITS];
	char path[PATH_MAX];
	int dir;

	put_uid(uid, geteuid());
	if (snprintf(path, sizeof(path), "%s/" RUN_DIR "/%s", store, uid) >= (int)sizeof(path))
		return err_set(e, ENAMETOOLONG, "the path of the store is too long");
	dir = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (dir < 0)
		dir = make_own(store, uid, e);
	if (dir >= 0 && check_owner(dir, geteuid(), e) < 0) {
		file_close(&io_os, dir);
		return -1;
	}
	return dir;
}

/* ---- Writing a run. */

static int lock_run(const struct run_file *f, struct err *e)
{
	int r = file_try_lock(f->fd, 0, FILE_LOCK_EXCLUSIVE, e);

	if (r == 0)
		return err_set(e, EAGAIN, "the file of a run is locked by somebody else");
	return r < 0 ? -1 : 0;
}

int run_file_make(struct run_file *f, int dir, struct err *e)
{
	unsigned char random[10];
	int r;

	*f = (struct run_file){.fd = -1, .dir = dir};
	if (rand_bytes(random, sizeof(random), e) < 0)
		return -1;
	id_uuid7(f->name, (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS), random);
	f->fd = file_open(&io_os, dir, f->name, O_RDWR | O_CREAT | O_EXCL, 0600, e);
	if (f->fd < 0)
		return -1;
	r = lock_run(f, e);
	if (r < 0)
		run_file_remove(f);
	return r;
}

int run_file_again(struct run_file *f, int dir, const char *name, struct err *e)
{
	struct stat st;

	*f = (struct run_file){.dir = dir};
	memcpy(f->name, name, sizeof(f->name));
	f->fd = untrusted_open(&io_os, dir, name, O_RDWR, 0, e);
	if (f->fd < 0)
		return -1;
	if (lock_run(f, e) == 0 && fstat(f->fd, &st) == 0) {
		f->first = st.st_size;
		return 0;
	}
	run_file_close(f);
	return -1;
}

static int write_line(struct run_file *f, const struct buf *b, struct err *e)
{
	return buf_ok(b, e) < 0 ? -1 : file_write_all(&io_os, f->fd, b->data, b->len, f->first, e);
}

int run_file_begin(struct run_file *f, const struct run_record *r, struct err *e)
{
	struct buf b = {0};
	int result;

	record_put_begin(&b, r);
	result = write_line(f, &b, e);
	if (result == 0)
		f->first = (off_t)b.len;
	buf_done(&b);
	return result;
}

/* Where the first line has found room, a short second one mostly does, too: in the same block. */
int run_file_end(struct run_file *f, const struct run_record *r, struct span output, struct err *e)
{
	struct run_record brief = *r;
	struct buf b = {0};
	int result;

	for (int try = 0;; try++) {
		buf_clear(&b);
		if (f->first == 0)
			record_put_begin(&b, r);
		record_put_end(&b, &brief, output);
		result = write_line(f, &b, e);
		if (result == 0 || try == 1)
			break;
		(void)io_os.ftruncate(f->fd, f->first);
		output = brief.tree = (struct span){0};
	}
	if (result < 0)
		(void)io_os.ftruncate(f->fd, f->first);
	buf_done(&b);
	return result;
}

void run_file_close(struct run_file *f)
{
	file_close(&io_os, f->fd);
	f->fd = -1;
}

void run_file_remove(struct run_file *f)
{
	if (f->fd >= 0)
		(void)io_os.unlinkat(f->dir, f->name);
	run_file_close(f);
}

int run_file_order(int dir, const struct run_record *r, struct err *e)
{
	struct run_file f;
	struct buf b = {0};
	int result = run_file_make(&f, dir, e);

	if (result < 0)
		return -1;
	record_put_order(&b, r);
	result = write_line(&f, &b, e);
	buf_done(&b);
	if (result < 0)
		run_file_remove(&f);
	run_file_close(&f);
	return result;
}

/* ---- Reading them. */

struct run_reader {
	run_found_fn *fn;
	run_bad_fn *bad;
	void *arg;
	uid_t uid;
	struct buf text;
	struct buf names;
};

/* A file without a line: its wrapper is about to write it, or has died before. */
static int judge_empty(const struct stat *st, struct err *e)
{
	int64_t age_ns = clock_wall_ns() - st->st_mtim.tv_sec * CLOCK_NS_PER_SEC;

	return age_ns < NEW_NS && age_ns > -NEW_NS
	           ? 0
	           : err_set(e, ENODATA, "no command was run for it");
}

/* 1: found->record is filled in; 0: it is not there yet, or any more. */
static int read_run(struct run_reader *r, int dir, struct run_found *found, struct err *e)
{
	struct stat st;
	int result = -1;
	int fd;

	/* It becomes the id of an event. */
	if (record_check_name("run", span_str(found->name), RECORD_ID_MAX, e) < 0)
		return -1;
	fd = untrusted_open(&io_os, dir, found->name, O_RDONLY, 0, e);
	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	/* First the lock: when it is free, all that will ever be written is there. */
	found->is_locked = file_is_locked(fd, 0);
	buf_clear(&r->text);
	if (fstat(fd, &st) < 0)
		err_sys(e, "look at a run");
	else if (st.st_uid != r->uid || st.st_nlink > 1)
		err_set(e, EPERM, "it belongs to somebody else, or has several names");
	else if (file_read_fd(fd, found->name, RECORD_FILE_MAX, &r->text, e) == 0)
		result = 1;
	file_close(&io_os, fd);
	if (result < 0)
		return -1;
	if (r->text.len == 0 || memchr(r->text.data, '\n', r->text.len) == NULL)
		return found->is_locked ? 0 : judge_empty(&st, e);
	result = record_read_file((struct span){r->text.data, r->text.len}, &found->record, e);
	found->record.id = span_str(found->name);
	return result < 0 ? -1 : 1;
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The names in *b, sorted; free() it. */
static const char **sort_names(const struct buf *b, size_t *ret_count, struct err *e)
{
	const char **names;
	size_t count = 0;

	for (size_t i = 0; i < b->len; i++)
		count += b->data[i] == '\0';
	names = reallocarray(NULL, count + 1, sizeof(*names));
	if (names == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	*ret_count = count;
	count = 0;
	for (const char *p = b->data; count < *ret_count; p += strlen(p) + 1)
		names[count++] = p;
	qsort(names, count, sizeof(*names), compare_names);
	return names;
}

/* Is it no fault of the file?  Then the next look finds a run in it. */
static bool is_for_now(const struct err *why)
{
	return why->code == ENOMEM || why->code == EMFILE || why->code == ENFILE ||
	       why->code == EIO;
}

static int read_files(struct run_reader *r, int dir, struct err *e)
{
	const char **names;
	size_t count;
	int result = 0;

	buf_clear(&r->names);
	if (file_list(&io_os, dir, &r->names, e) < 0)
		return -1;
	names = sort_names(&r->names, &count, e);
	if (names == NULL)
		return -1;
	for (size_t i = 0; i < count && i < RUN_FILES_MAX && result == 0; i++) {
		struct run_found found = {.uid = r->uid, .name = names[i]};
		struct err why;
		int n = read_run(r, dir, &found, &why);

		if (n > 0)
			result = r->fn(&found, r->arg, e);
		else if (n < 0 && is_for_now(&why))
			result = err_set(e, why.code, "%s", why.msg);
		else if (n < 0 && r->bad != NULL)
			r->bad(r->uid, names[i], &why, r->arg);
	}
	free(names);
	return result;
}

int run_files_of(int dir, run_found_fn *fn, void *arg, struct err *e)
{
	struct run_reader r = {.fn = fn, .arg = arg, .uid = geteuid()};
	int result = read_files(&r, dir, e);

	buf_done(&r.text);
	buf_done(&r.names);
	return result;
}

/*
 * A directory that we may not read is not for us.  Where all users can write to runs/, somebody may
 * have made that of another one, whose runs are then written nowhere.
 */
static int read_user(struct run_reader *r, int runs, const char *name, struct err *e)
{
	uint64_t uid;
	struct err why;
	int dir, result = 0;

	if (text_u64(name, 0, UINT32_MAX, &uid, &why) < 0)
		return 0;
	r->uid = (uid_t)uid;
	dir = untrusted_open_dir(&io_os, runs, name, &why);
	if (dir < 0 && is_for_now(&why))
		return err_set(e, why.code, "%s", why.msg);
	if (dir < 0 && (why.code == ENOENT || why.code == EACCES))
		return 0;
	if (dir >= 0 && check_owner(dir, r->uid, &why) == 0)
		result = read_files(r, dir, e);
	else if (r->bad != NULL)
		r->bad(r->uid, "", &why, r->arg);
	file_close(&io_os, dir);
	return result;
}

int run_files_each(int store, run_found_fn *fn, run_bad_fn *bad, void *arg, struct err *e)
{
	struct run_reader r = {.fn = fn, .bad = bad, .arg = arg};
	struct buf users = {0};
	int runs = untrusted_open_dir(&io_os, store, RUN_DIR, e);
	int result = 0;

	if (runs < 0)
		return e->code == ENOENT ? 0 : -1;
	if (file_list(&io_os, runs, &users, e) < 0 && e->code != EACCES)
		result = -1;
	for (size_t at = 0; at < users.len && result == 0; at += strlen(users.data + at) + 1)
		result = read_user(&r, runs, users.data + at, e);
	buf_done(&users);
	buf_done(&r.text);
	buf_done(&r.names);
	file_close(&io_os, runs);
	return result;
}

bool run_file_exists(int store, const char *name)
{
	struct buf users = {0};
	struct err e;
	int runs = untrusted_open_dir(&io_os, store, RUN_DIR, &e);
	bool exists = runs < 0 ? e.code != ENOENT : file_list(&io_os, runs, &users, &e) < 0;

	for (size_t at = 0; at < users.len && !exists; at += strlen(users.data + at) + 1) {
		char path[NAME_MAX + 1 + RECORD_ID_MAX + 1];
		struct stat st;

		snprintf(path, sizeof(path), "%s/%s", users.data + at, name);
		exists = fstatat(runs, path, &st, AT_SYMLINK_NOFOLLOW) == 0 || errno == EIO ||
		         errno == ENOMEM;
	}
	buf_done(&users);
	file_close(&io_os, runs);
	return exists;
}

int run_file_forget(int store, uid_t uid, const char *name, struct err *e)
{
	char number[UID_DIGITS];
	int runs = untrusted_open_dir(&io_os, store, RUN_DIR, e);
	int dir = -1, result = -1;

	put_uid(number, uid);
	if (runs >= 0)
		dir = untrusted_open_dir(&io_os, runs, number, e);
	if (dir >= 0 && check_owner(dir, uid, e) == 0)
		result = io_os.unlinkat(dir, name) < 0 && errno != ENOENT
		             ? err_sys(e, "remove a run that was taken")
		             : 0;
	file_close(&io_os, dir);
	file_close(&io_os, runs);
	return result;
}
