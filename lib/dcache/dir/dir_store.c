/*
 * dir_store: a cache in a directory, for the processes of one user on one machine.
 *
 * There is no daemon.  A lease is a kernel lock on one byte of the file `lock`, so it ends with its
 * process, and other processes can wait for it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/text.h"
#include "dcache/dir/dir_impl.h"
#include "os/access/untrusted.h"
#include "os/access/writers.h"
#include "os/clock.h"
#include "os/wait.h"

/* ---- Locks. */

/* Hex digits of an id that select its lock: 60 bits, so that twice the number fits an offset. */
#define ID_DIGITS  15
#define FIRST_BYTE 16

static off_t lease_lock_offset(const char *id)
{
	uint64_t v = 0;

	(void)text_get_hex(id, ID_DIGITS, &v);
	return (off_t)(FIRST_BYTE + 2 * v);
}

int dir_open_lock(struct dir_cache *d, struct err *e)
{
	const char *remote;

	if (d->lock >= 0)
		return 0;
	d->lock = file_open(&io_os, d->dir, "lock", O_RDWR | O_CREAT, DIR_FILE_MODE, e);
	if (d->lock < 0)
		return err_wrap(e, "'%s'", d->path);
	remote = file_remote_type(d->lock);
	if (remote == NULL)
		return 0;
	file_close_and_clear(&d->lock);
	return err_set(e, EOPNOTSUPP,
	               "'%s': locks cannot be relied on here: the directory is on %s", d->path,
	               remote);
}

int dir_lock_name(struct dir_cache *d, const char *id, struct err *e)
{
	return dir_open_lock(d, e) < 0 ? -1
	                               : file_lock(d->lock, lease_lock_offset(id) + 1,
	                                           FILE_LOCK_EXCLUSIVE, DIR_LOCK_MS, e);
}

void dir_unlock_name(struct dir_cache *d, const char *id)
{
	file_unlock(d->lock, lease_lock_offset(id) + 1);
}

int64_t dir_expiry_time(int64_t keep_ns)
{
	int64_t now_ns = clock_wall_ns();

	if (keep_ns == 0 || keep_ns > INT64_MAX - now_ns)
		return DIR_NEVER;
	return now_ns + keep_ns;
}

/* ---- The directory. */

int dir_check_private(int dir, const char *path, struct err *e)
{
	struct writers w = {0};
	struct buf others = {0};
	struct stat st;

	if (fstat(dir, &st) < 0)
		return err_sys(e, "stat '%s'", path);
	writers_add(&w, &st);
	if (w.scope == WRITERS_US)
		return untrusted_check_path(path, dir, e);
	writers_put(&others, &w);
	buf_add_char(&others, '\0');
	if (buf_ok(&others, e) == 0)
		err_set(e, EPERM,
		        "'%s': %s can write there, and could forge the result of any command: use "
		        "a directory of your own",
		        path, others.data);
	buf_done(&others);
	return -1;
}

static int parse_dir_url_params(struct dir_cache *d, const struct url *url, struct err *e)
{
	const char *size = url_param(url, "size");

	d->size_max = DIR_SIZE_MAX;
	if (size == NULL)
		return 0;
	if (text_size(size, &d->size_max, e) < 0) {
		e->code = CACHE_UNSUPPORTED;
		return err_wrap(e, "invalid size of the store '%s'", d->path);
	}
	if (d->size_max < DIR_SIZE_MIN)
		return err_set(e, CACHE_UNSUPPORTED, "the size of the store '%s' is less than 1M",
		               d->path);
	return 0;
}

static void close_dir_cache(struct cache *c)
{
	struct dir_cache *d = (struct dir_cache *)c;

	file_close(&io_os, d->lock);
	file_close(&io_os, d->dir);
	free(d);
}

static struct cache *open_dir_cache(const struct url *url, const struct cache_options *,
                                    struct err *e)
{
	struct dir_cache *d = calloc(1, sizeof(*d));

	if (d == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	*d = (struct dir_cache){
	    .cache.renew_at_ns = INT64_MAX, .dir = -1, .lock = -1, .path = url->path};
	if (parse_dir_url_params(d, url, e) == 0) {
		d->dir = file_open_dir(&io_os, AT_FDCWD, d->path, e);
		if (d->dir >= 0 && dir_check_private(d->dir, d->path, e) == 0)
			return &d->cache;
	}
	close_dir_cache(&d->cache);
	return NULL;
}

/* ---- Cached results. */

static void make_result_file_name(char name[DIR_NAME_SIZE], const char *id)
{
	snprintf(name, DIR_NAME_SIZE, "a-%.*s", CACHE_ID_LEN, id);
}

/* Returns the size of a result's file, 0 if it marks a removal, or -1 if there is no file. */
static off_t result_file_size(const struct dir_cache *d, const char *name)
{
	struct stat st;

	return fstatat(d->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 ? st.st_size : -1;
}

/* Reads the blob at the start of an open file, and hands the file over to the archive. */
static int read_blob_before_archive(int fd, struct buf *ret, struct cache_archive *archive,
                                    struct err *e)
{
	off_t size = 0;
	ssize_t n = io_os.size(fd, &size) < 0 ? err_sys(e, "examine the result") : 1;

	for (size_t len; n > 0 && (len = result_blob_len(buf_span(ret)) - ret->len) > 0;) {
		char *to = buf_reserve(ret, len);

		n = to != NULL ? file_read_at(&io_os, fd, to, len, (off_t)ret->len, e)
		               : buf_ok(ret, e);
		ret->len += n > 0 ? (size_t)n : 0;
	}
	if (n <= 0 || size <= (off_t)ret->len) {
		file_close(&io_os, fd);
		return n < 0 ? -1 : ret->len > 0;
	}
	archive->fd = fd;
	archive->at = ret->len;
	archive->size = (uint64_t)size - ret->len;
	return 1;
}

static int dir_read_result(struct cache *c, const char *id, struct buf *ret,
                           struct cache_archive *archive, int64_t, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;
	char name[DIR_NAME_SIZE];
	int fd;

	make_result_file_name(name, id);
	if (archive == NULL && file_read(d->dir, name, RESULT_BLOB_MAX, ret, e) == 0)
		return ret->len > 0;
	if (archive != NULL && (fd = file_open(&io_os, d->dir, name, O_RDONLY, 0, e)) >= 0)
		return read_blob_before_archive(fd, ret, archive, e);
	return e->code == ENOENT ? 0 : -1;
}

/*
 * Records that we hold the lease.  Deletes any earlier removal marker, which must not invalidate
 * our result.
 */
static int begin_lease(struct dir_cache *d, const char *id, struct err *e)
{
	char name[DIR_NAME_SIZE];

	make_result_file_name(name, id);
	memcpy(d->lease, id, CACHE_ID_LEN);
	if (result_file_size(d, name) != 0 || io_os.unlinkat(d->dir, name) == 0 || errno == ENOENT)
		return 1;
	return err_sys(e, "remove '%s/%s'", d->path, name);
}

static int dir_acquire_lease(struct cache *c, const char *id, int64_t, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;
	int r;

	if (dir_open_lock(d, e) < 0)
		return -1;
	r = file_try_lock(d->lock, lease_lock_offset(id), FILE_LOCK_EXCLUSIVE, e);
	return r == 1 ? begin_lease(d, id, e) : r;
}

/*
 * Waits for the lease.  The kernel grants it to the waiters in turn, and each then finds the result
 * of the first holder.
 */
static int dir_wait_for_lease(struct cache *c, const char *id, int64_t deadline_ns, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;
	const int64_t left_ns = deadline_ns - clock_mono_ns();
	const int64_t left_ms =
	    deadline_ns == WAIT_FOREVER ? -1 : MAX(left_ns, 0) / CLOCK_NS_PER_MS;

	if (dir_open_lock(d, e) < 0)
		return -1;
	if (file_lock(d->lock, lease_lock_offset(id), FILE_LOCK_EXCLUSIVE, left_ms, e) < 0)
		return e->code == ETIMEDOUT ? 0 : -1;
	memcpy(d->lease, id, CACHE_ID_LEN);
	return 1;
}

static void dir_release_lease(struct cache *c)
{
	struct dir_cache *d = (struct dir_cache *)c;

	if (d->lease[0] != '\0')
		file_unlock(d->lock, lease_lock_offset(d->lease));
	d->lease[0] = '\0';
}

/*
 * Renames the new result into place, unless it was removed meanwhile.  The name is locked, so that
 * no removal can come between the check and the rename.
 */
static int publish_result_file(struct dir_cache *d, const char *temp, const char *name,
                               struct err *e)
{
	int r;

	if (dir_lock_name(d, d->lease, e) < 0)
		return -1;
	if (result_file_size(d, name) == 0) {
		(void)io_os.unlinkat(d->dir, name);
		r = err_set(e, CACHE_LOST, "the result was removed while it was being computed");
	} else {
		r = dir_rename_temp(d, temp, name, e);
	}
	dir_unlock_name(d, d->lease);
	return r;
}

static int dir_write_result(struct cache *c, struct buf *result,
                            const struct cache_archive *archive, int64_t keep_ns, int64_t,
                            struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;
	struct span blob = buf_span(result);
	char temp[FILE_TEMP_MAX];
	char name[DIR_NAME_SIZE];
	int r;

	if (d->lease[0] == '\0')
		return err_set(e, CACHE_LOST, "another process is now computing this result");
	make_result_file_name(name, d->lease);
	r = dir_check_size(d, blob.len + archive->size, e);
	if (r == 0)
		r = dir_write_temp(d, name, &blob, 1, archive, dir_expiry_time(keep_ns), temp, e);
	if (r == 0) {
		r = publish_result_file(d, temp, name, e);
		if (r < 0)
			(void)io_os.unlinkat(d->dir, temp);
	}
	dir_release_lease(c);
	if (r == 0)
		dir_count_written(d, name, result->len + archive->size);
	return r;
}

/* Lifetime of a removal marker.  No command is expected to run longer. */
#define REMOVAL_MARKER_NS (CLOCK_NS_PER_SEC * 86400 * 30)

/* Replaces a result with an empty file, which makes the current lease holder discard its result. */
static int write_removal_marker(struct dir_cache *d, const char *id, const char *name,
                                struct err *e)
{
	char temp[FILE_TEMP_MAX];
	int r;

	if (dir_write_temp(d, name, NULL, 0, NULL, dir_expiry_time(REMOVAL_MARKER_NS), temp, e) < 0)
		return -1;
	if (dir_lock_name(d, id, e) < 0) {
		(void)io_os.unlinkat(d->dir, temp);
		return -1;
	}
	r = result_file_size(d, name) > 0;
	if (dir_rename_temp(d, temp, name, e) < 0)
		r = -1;
	dir_unlock_name(d, id);
	return r;
}

static int dir_remove_result(struct cache *c, const char *id, int64_t, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;
	char name[DIR_NAME_SIZE];
	int r;

	make_result_file_name(name, id);
	if (dir_open_lock(d, e) < 0)
		return -1;
	r = file_try_lock(d->lock, lease_lock_offset(id), FILE_LOCK_EXCLUSIVE, e);
	if (r < 0)
		return -1;
	if (r == 0) {
		r = write_removal_marker(d, id, name, e);
	} else {
		r = result_file_size(d, name) > 0;
		if (io_os.unlinkat(d->dir, name) < 0 && errno != ENOENT)
			r = err_sys(e, "remove '%s/%s'", d->path, name);
		file_unlock(d->lock, lease_lock_offset(id));
	}
	return r == 1 && file_sync_dir(&io_os, d->dir, e) < 0 ? -1 : r;
}

/* ---- Tags. */

/* A prefix may contain slashes, so the file of a tag with a prefix is named by a hash. */
static void make_tag_file_name(const struct cache *c, const char *tag, char ret[DIR_NAME_SIZE])
{
	char joined[CACHE_KEY_MAX], hash[CACHE_ID_LEN];
	char spaced[1 + CACHE_TAG_MAX + 1];

	if (c->prefix.len == 0) {
		snprintf(ret, DIR_NAME_SIZE, "t-%s", tag);
		return;
	}
	snprintf(spaced, sizeof(spaced), " %s", tag);
	cache_put_hash(hash, cache_join_key(joined, c->prefix, span_str(spaced)));
	snprintf(ret, DIR_NAME_SIZE, "t-%.*s", CACHE_ID_LEN, hash);
}

static int write_tag(struct dir_cache *d, const char *name, uint64_t number, struct err *e)
{
	char text[TEXT_U64_LEN];
	const size_t len = text_put_u64(text, number);

	return file_replace(&io_os, d->dir, name, text, len, DIR_FILE_MODE, e);
}

/*
 * Reads the number of a tag, or sets *ret to 0 if it has none.  Fails for a file with other
 * contents, which must not be replaced.
 */
static int read_tag(struct dir_cache *d, const char *name, uint64_t *ret, struct err *e)
{
	struct buf text = {0};
	struct err ignored;
	int r = file_read(d->dir, name, TEXT_U64_LEN, &text, e);
	const bool is_blank = r == 0 && (text.len == 0 || text.data[0] == '\0');

	*ret = 0;
	if (r < 0 && e->code != EFBIG)
		r = e->code == ENOENT ? 0 : -1;
	else if (!is_blank &&
	         (r < 0 || text_get_u64(text.data, text.len, 1, UINT64_MAX, ret, &ignored) < 0 ||
	          text.len < DIR_TAG_DIGITS_MIN))
		r = err_set(e, EEXIST,
		            "'%s/%s' was not written by dcache: move it, or use another tag",
		            d->path, name);
	buf_done(&text);
	return r;
}

/*
 * Gives a tag a new number.  The numbers are timestamps, so an old number is not reused even if the
 * tag's file was lost.
 */
static int dir_invalidate_tag(struct cache *c, const char *tag, int64_t, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;
	uint64_t now = (uint64_t)clock_wall_ns();
	char name[DIR_NAME_SIZE];
	uint64_t number;

	make_tag_file_name(c, tag, name);
	if (read_tag(d, name, &number, e) < 0)
		return -1;
	return write_tag(d, name, now > number ? now : number + 1, e);
}

static int dir_get_tag_numbers(struct cache *c, const char *const *names, size_t count,
                               uint64_t *ret, int64_t, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)c;

	for (size_t i = 0; i < count; i++) {
		char name[DIR_NAME_SIZE];

		make_tag_file_name(c, names[i], name);
		if (read_tag(d, name, &ret[i], e) < 0)
			return -1;
		if (ret[i] > 0)
			continue;
		ret[i] = (uint64_t)clock_wall_ns();
		if (write_tag(d, name, ret[i], e) < 0)
			return -1;
	}
	return 0;
}

const struct cache_store cache_dir_store = {
    .schemes = 1u << URL_FILE,
    .name = "a directory",
    .features = CACHE_NEEDS_RESULTS | CACHE_NEEDS_VALUES | CACHE_NEEDS_INCR | CACHE_NEEDS_TAGS |
                CACHE_NEEDS_KEYS | CACHE_NEEDS_LIST,
    .make = open_dir_cache,
    .close = close_dir_cache,
    .read = dir_read_result,
    .acquire = dir_acquire_lease,
    .wait = dir_wait_for_lease,
    .write = dir_write_result,
    .release = dir_release_lease,
    .remove = dir_remove_result,
    .results = dir_list_results,
    .tags = dir_get_tag_numbers,
    .invalidate_tag = dir_invalidate_tag,
    .values = dir_execute_ops,
    .keys = dir_list_keys,
    .stat = dir_stat,
};
