#include "vigil/run/run_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"
#include "vigil/run/claim.h"

/* An empty file that is younger than this may still get its first line. */
#define NEW_NS    (60 * CLOCK_NS_PER_SEC)
/* Maximum number of names of one directory that are sorted to find the oldest runs. */
#define NAMES_MAX 1000000

/* ---- Writing run files */

static int lock_run_file(const struct run_file *f, struct err *e)
{
	int r = file_try_lock(f->fd, 0, FILE_LOCK_EXCLUSIVE, e);

	if (r == 0)
		return err_set(e, EAGAIN, "the run file is locked by another process");
	return r < 0 ? -1 : 0;
}

int run_file_create(struct run_file *f, int dir, struct err *e)
{
	struct stat st;

	*f = (struct run_file){.fd = -1, .dir = dir, .names_root = owner_is_other(dir, &st)};
	if (rand_uuid7(f->name, clock_wall_ns(), e) < 0)
		return -1;
	f->fd = file_open(f->names_root ? &io_store : &io_os, dir, f->name,
	                  O_RDWR | O_CREAT | O_EXCL, 0600, e);
	if (f->fd < 0)
		return -1;
	if (lock_run_file(f, e) == 0)
		return 0;
	run_file_remove(f);
	return -1;
}

int run_file_reopen(struct run_file *f, int dir, const char *name, struct err *e)
{
	struct stat st;

	*f = (struct run_file){.dir = dir};
	memcpy(f->name, name, sizeof(f->name));
	f->fd = untrusted_open(&io_os, dir, name, O_RDWR, 0, e);
	if (f->fd < 0)
		return -1;
	if (lock_run_file(f, e) == 0 && fstat(f->fd, &st) == 0) {
		f->first_line_len = st.st_size;
		return 0;
	}
	run_file_close(f);
	return -1;
}

static int write_run_line(struct run_file *f, const struct buf *b, struct err *e)
{
	return buf_ok(b, e) < 0
	           ? -1
	           : file_write_all(&io_os, f->fd, b->data, b->len, f->first_line_len, e);
}

static void put_run_first_line(struct buf *b, const struct run_file *f, const struct run_record *r)
{
	struct run_record named = *r;

	named.user = span_str(f->names_root ? "root" : "");
	record_put_begin(b, &named);
}

int run_file_begin(struct run_file *f, const struct run_record *r, struct err *e)
{
	struct buf b = {0};
	int result;

	put_run_first_line(&b, f, r);
	result = write_run_line(f, &b, e);
	if (result == 0)
		f->first_line_len = (off_t)b.len;
	buf_done(&b);
	return result;
}

/*
 * If the write fails, it is retried without the output and the tree.  On a full disk, a short
 * second line usually still fits into the block of the first line.
 */
int run_file_end(struct run_file *f, const struct run_record *r, struct span output, struct err *e)
{
	struct run_record brief = *r;
	struct buf b = {0};
	int result;

	for (int try = 0;; try++) {
		buf_clear(&b);
		if (f->first_line_len == 0)
			put_run_first_line(&b, f, r);
		record_put_end(&b, &brief, output);
		result = write_run_line(f, &b, e);
		if (result == 0 || try == 1)
			break;
		(void)io_os.ftruncate(f->fd, f->first_line_len);
		output = brief.tree = (struct span){0};
	}
	if (result < 0)
		(void)io_os.ftruncate(f->fd, f->first_line_len);
	buf_done(&b);
	return result;
}

void run_file_close(struct run_file *f)
{
	file_close_and_clear(&f->fd);
}

void run_file_remove(struct run_file *f)
{
	if (f->fd >= 0)
		(void)io_os.unlinkat(f->dir, f->name);
	run_file_close(f);
}

int run_file_write_control(int dir, const struct run_record *r, struct err *e)
{
	struct run_file f;
	struct buf b = {0};
	int result = run_file_create(&f, dir, e);

	if (result < 0)
		return -1;
	record_put_line(&b, r);
	result = write_run_line(&f, &b, e);
	buf_done(&b);
	if (result < 0)
		run_file_remove(&f);
	run_file_close(&f);
	return result;
}

/* ---- Reading run files */

struct run_reader {
	int dir;
	uid_t uid;
	const struct run_visitor *visitor;
	struct buf text;
	struct buf names;
	size_t name_count;
	size_t bad_count;
	size_t bytes; /* Total size of the files that have been read. */
};

/*
 * Checks the age of a file that has no complete line.  Returns 0 if the file is so new that its
 * wrapper may be about to write.  Otherwise the wrapper has died, and the function fails with
 * ENODATA.
 */
static int check_empty_file_age(const struct stat *st, struct err *e)
{
	int64_t age_ns = clock_wall_ns() - st->st_mtim.tv_sec * CLOCK_NS_PER_SEC;

	return age_ns < NEW_NS && age_ns > -NEW_NS
	           ? 0
	           : err_set(e, ENODATA, "its command was never started");
}

/*
 * Reads a run file.  Returns 1 if found->record was filled in, 0 if the file is not ready yet or
 * has been removed, or -1 on error.
 */
static int read_run_file(struct run_reader *r, struct run_found *found, struct err *e)
{
	struct stat st;
	int result = -1;
	int fd = untrusted_open(&io_os, r->dir, found->name, O_RDONLY, 0, e);

	/*
	 * EAGAIN means that the owner holds a lease on the file, which our open() has started to
	 * break.
	 */
	if (fd < 0)
		return e->code == ENOENT || e->code == EAGAIN ? 0 : -1;
	/*
	 * Test the lock before reading.  If the lock is free, the file already has its final
	 * contents.
	 */
	found->is_locked = file_is_locked(fd, 0);
	buf_clear(&r->text);
	if (fstat(fd, &st) < 0)
		err_sys(e, "stat a run file");
	else if (st.st_uid != r->uid || st.st_nlink > 1)
		err_set(e, EPERM, "it has the wrong owner or hard links");
	else if (st.st_size > RECORD_FILE_MAX)
		err_set(e, EFBIG, "it has more than %u bytes", RECORD_FILE_MAX);
	else if (file_read_fd(fd, found->name, RECORD_FILE_MAX, &r->text, e) == 0)
		result = 1;
	file_close(&io_os, fd);
	if (result < 0)
		return -1;
	r->bytes += r->text.len;
	if (r->text.len == 0 || memchr(r->text.data, '\n', r->text.len) == NULL)
		return found->is_locked ? 0 : check_empty_file_age(&st, e);
	result = record_read_file(buf_span(&r->text), &found->record, e);
	found->record.id = span_str(found->name);
	found->may_name_user = result == 0 && found->record.user.len > 0 &&
	                       fstatat(r->dir, "../..", &st, 0) == 0 && st.st_uid == r->uid;
	return result < 0 ? -1 : 1;
}

static void report_bad_run_file(const struct run_reader *r, const char *name, const struct err *why)
{
	if (r->visitor->bad != NULL)
		r->visitor->bad(r->dir, name, why, r->visitor->arg);
}

/*
 * Adds a directory entry to the list of names.  A name becomes the id of an event, so an invalid
 * name is rejected without opening the file.
 */
static bool add_run_name(const char *name, void *arg)
{
	struct run_reader *r = arg;
	struct err why;
	struct stat st;

	if (record_check_name("run", span_str(name), RECORD_ID_MAX, &why) == 0) {
		buf_add(&r->names, name, strlen(name) + 1);
		return ++r->name_count < NAMES_MAX;
	}
	/*
	 * Skip claim files, and recent temporary files of a claim.  An old temporary file was left
	 * by a killed check, and is reported as bad.
	 */
	if (strncmp(name, CLAIM_FILE, sizeof(CLAIM_FILE) - 1) == 0 &&
	    (fstatat(r->dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	     (S_ISREG(st.st_mode) &&
	      (strcmp(name, CLAIM_FILE) == 0 || strcmp(name, CLAIM_EXPIRED) == 0 ||
	       check_empty_file_age(&st, &why) == 0))))
		return true;
	if (++r->bad_count <= RUN_FILES_MAX)
		report_bad_run_file(r, name, &why);
	return r->bad_count < NAMES_MAX;
}

/*
 * Returns true if the error is temporary and not the file's fault.  The file is then kept for the
 * next check.
 */
static bool is_transient_read_error(const struct err *why)
{
	return why->code == ENOMEM || why->code == EMFILE || why->code == ENFILE ||
	       why->code == EIO;
}

int run_files_visit_dir(int dir, uid_t uid, const struct run_visitor *v, struct err *e)
{
	struct run_reader r = {.dir = dir, .uid = uid, .visitor = v};
	const char *name = NULL;
	int result = run_dir_each_name(dir, add_run_name, &r, e);

	buf_sort_names(&r.names);
	if (result == 0)
		result = buf_ok(&r.names, e);
	for (size_t i = 0; result == 0 && i < RUN_FILES_MAX && r.bytes < RUN_BYTES_MAX &&
	                   span_next_name(buf_span(&r.names), &name);
	     i++) {
		struct run_found found = {.uid = uid, .name = name};
		struct err why;
		int n = read_run_file(&r, &found, &why);

		if (n > 0)
			result = v->found(&found, v->arg, e);
		else if (n < 0 && is_transient_read_error(&why))
			result = err_set(e, why.code, "%s", why.msg);
		else if (n < 0)
			report_bad_run_file(&r, name, &why);
	}
	buf_done(&r.text);
	buf_done(&r.names);
	return result;
}

int run_files_visit_own(int dir, run_found_fn *fn, void *arg, struct err *e)
{
	const struct run_visitor v = {.found = fn, .arg = arg};
	struct stat st;

	return run_files_visit_dir(dir, owner_is_other(dir, &st) ? st.st_uid : geteuid(), &v, e);
}

static int visit_dir_if_unclaimed(int dir, uid_t uid, void *arg, struct err *e)
{
	struct run_claim claim = {.state = CLAIM_NONE};

	if (uid != geteuid())
		claim_read(dir, &claim, NULL);
	return claim.state == CLAIM_NONE ? run_files_visit_dir(dir, uid, arg, e) : 0;
}

int run_files_visit_all(int store, run_found_fn *fn, run_bad_fn *bad, void *arg, struct err *e)
{
	struct run_visitor v = {.found = fn, .bad = bad, .arg = arg};

	return run_dirs_each(store, visit_dir_if_unclaimed, &v, e);
}
