/* dir_values: stores plain values in a directory, one file per value. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#include "base/hash.h"
#include "base/le.h"
#include "base/text.h"
#include "dcache/dir/dir_impl.h"
#include "os/clock.h"

/* The file name and expiry time of the value that a request refers to. */
struct value_file {
	char name[DIR_NAME_SIZE];
	const char *id; /* The hex digits in the file name. */
	struct span key;
	int64_t until_ns;
	int64_t now_ns;
};

static void init_value_file(struct value_file *f, struct span key)
{
	memcpy(f->name, "v-", 2);
	cache_put_hash(f->name + 2, key);
	f->name[2 + CACHE_ID_LEN] = '\0';
	f->id = f->name + 2;
	f->key = key;
	f->now_ns = clock_wall_ns();
}

/* The modification time is the expiry time.  Returns 0 if the value has expired. */
static int check_value_expiry(struct value_file *f, const struct stat *st)
{
	f->until_ns = st->st_mtim.tv_sec * CLOCK_NS_PER_SEC + st->st_mtim.tv_nsec;
	return f->until_ns == DIR_NEVER || f->until_ns > f->now_ns;
}

/*
 * Appends a value to *ret.  Returns 1 if found, 0 if it is missing, expired or damaged, or -1 on
 * error.
 */
static int read_value_file(struct dir_cache *d, struct value_file *f, struct buf *ret,
                           struct err *e)
{
	int fd = file_open(&io_os, d->dir, f->name, O_RDONLY, 0, e);
	struct buf file = {0};
	struct stat st;
	int r = 0;

	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	if (fstat(fd, &st) < 0)
		r = err_sys(e, "stat '%s'", f->name);
	else if (check_value_expiry(f, &st) == 1)
		r = file_read_fd(fd, f->name, VALUE_HEAD_LEN + CACHE_VALUE_MAX, &file, e) < 0 ? -1
		                                                                              : 1;
	file_close(&io_os, fd);
	if (r == 1) {
		const char *p = file.data;
		size_t len = file.len - VALUE_HEAD_LEN;

		r = file.len >= VALUE_HEAD_LEN && memcmp(p, DIR_VALUE_MAGIC, 4) == 0 &&
		    le_get64(p + 8) == len && le_get32(p + 4) == crc32c(0, p + VALUE_HEAD_LEN, len);
		if (r == 1)
			buf_add(ret, p + VALUE_HEAD_LEN, len);
	}
	buf_done(&file);
	return r == 1 && buf_ok(ret, e) < 0 ? -1 : r;
}

/*
 * Locks a value, so that it is not changed while another process increments it.  Returns 1 if
 * locked, 0 if this directory does not support locks, in which case increments are impossible too,
 * or -1 on error.
 */
static int lock_value(struct dir_cache *d, const struct value_file *f, struct err *e)
{
	if (dir_open_lock(d, e) < 0)
		return 0;
	return dir_lock_name(d, f->id, e) < 0 ? -1 : 1;
}

static void unlock_value(struct dir_cache *d, const struct value_file *f, int locked)
{
	if (locked == 1)
		dir_unlock_name(d, f->id);
}

/*
 * Stores the key in an extended attribute, because the file name is only a hash.  Without such
 * attributes, the value does not appear in listings.
 */
static void save_key_attribute(const struct dir_cache *d, const char *name, struct span key)
{
	char path[PATH_MAX];
	int len = snprintf(path, sizeof(path), "%s/%s", d->path, name);

	if (len > 0 && (size_t)len < sizeof(path) && !cache_is_own_key(key))
		(void)setxattr(path, DIR_KEY_ATTRIBUTE, key.p, key.len, 0);
}

/*
 * Writes a value, and returns 1 or -1.  is_locked means that the caller has already locked the
 * value.
 */
static int write_value_file(struct dir_cache *d, const struct value_file *f, struct span value,
                            bool is_locked, struct err *e)
{
	char head[VALUE_HEAD_LEN] = DIR_VALUE_MAGIC;
	const struct span parts[] = {{head, sizeof(head)}, value};
	char temp[FILE_TEMP_MAX];
	int locked;
	int r = -1;

	le_put32(head + 4, crc32c(0, value.p, value.len));
	le_put64(head + 8, value.len);
	if (dir_write_temp(d, f->name, parts, 2, NULL, f->until_ns, temp, e) < 0)
		return -1;
	save_key_attribute(d, temp, f->key);
	locked = is_locked ? 0 : lock_value(d, f, e);
	if (locked >= 0)
		r = dir_rename_temp(d, temp, f->name, e);
	unlock_value(d, f, locked);
	if (r < 0) {
		(void)io_os.unlinkat(d->dir, temp);
		return -1;
	}
	dir_count_written(d, f->name, value.len);
	return 1;
}

/* Returns 1 if the value exists.  A file whose header does not match its size is damaged. */
static int stat_value_file(const struct dir_cache *d, struct value_file *f, struct stat *st,
                           struct err *e)
{
	const int fd = file_open(&io_os, d->dir, f->name, O_RDONLY, 0, e);
	char head[VALUE_HEAD_LEN] = "";
	int r;

	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	if (fstat(fd, st) < 0)
		r = err_sys(e, "stat '%s/%s'", d->path, f->name);
	else if (file_read_at(&io_os, fd, head, sizeof(head), 0, e) < 0)
		r = -1;
	else
		r = check_value_expiry(f, st) == 1 && st->st_size >= VALUE_HEAD_LEN &&
		    memcmp(head, DIR_VALUE_MAGIC, 4) == 0 &&
		    le_get64(head + 8) == (uint64_t)st->st_size - VALUE_HEAD_LEN;
	file_close(&io_os, fd);
	return r;
}

static int touch_value(struct dir_cache *d, struct value_file *f, int64_t ttl_ns, struct err *e)
{
	int64_t until_ns = dir_expiry_time(ttl_ns);
	const struct timespec times[2] = {
	    {.tv_nsec = UTIME_OMIT},
	    {.tv_sec = until_ns / CLOCK_NS_PER_SEC, .tv_nsec = until_ns % CLOCK_NS_PER_SEC}};
	struct buf value = {0};
	int r = read_value_file(d, f, &value, e);

	buf_done(&value);
	if (r == 1 && utimensat(d->dir, f->name, times, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : err_sys(e, "touch '%s/%s'", d->path, f->name);
	return r;
}

static int remove_value(struct dir_cache *d, struct value_file *f, struct err *e)
{
	struct stat st;
	int r = stat_value_file(d, f, &st, e);

	if (r >= 0 && io_os.unlinkat(d->dir, f->name) < 0)
		return errno == ENOENT ? 0 : err_sys(e, "remove '%s/%s'", d->path, f->name);
	return r;
}

/* Adds to a counter.  The sum wraps around at 2^64, as in memcached. */
static int add_to_counter_file(struct dir_cache *d, struct value_file *f, struct cache_op *op,
                               struct err *e)
{
	char digits[TEXT_U64_LEN];
	size_t len;
	struct buf old = {0};
	uint64_t number = 0;
	int r = read_value_file(d, f, &old, e);

	if (r == 0)
		f->until_ns = dir_expiry_time(op->ttl_ns);
	if (r == 1 && text_get_u64(old.data, old.len, 0, UINT64_MAX, &number, e) < 0)
		r = err_set(e, EBADMSG, "the value of '%.*s' is not a number", (int)op->key.len,
		            op->key.p);
	buf_done(&old);
	if (r < 0)
		return -1;
	op->number = number + op->add;
	len = text_put_u64(digits, op->number);
	return write_value_file(d, f, (struct span){digits, len}, true, e);
}

/* Removes, touches or increments a value while holding its lock. */
static int change_locked_value(struct dir_cache *d, struct value_file *f, struct cache_op *op)
{
	const int locked = lock_value(d, f, &op->err);
	int r;

	if (locked < 0 || (locked == 0 && op->verb == CACHE_INCR))
		return -1;
	if (op->verb == CACHE_INCR)
		r = add_to_counter_file(d, f, op, &op->err);
	else if (op->verb == CACHE_DEL)
		r = remove_value(d, f, &op->err);
	else
		r = touch_value(d, f, op->ttl_ns, &op->err);
	unlock_value(d, f, locked);
	return r;
}

static int measure_value(struct dir_cache *d, struct value_file *f, struct cache_op *op,
                         struct err *e)
{
	struct stat st = {0};
	int r = stat_value_file(d, f, &st, e);

	if (r == 1) {
		op->number = (uint64_t)st.st_size - VALUE_HEAD_LEN;
		op->left_ns = f->until_ns == DIR_NEVER ? -1 : f->until_ns - f->now_ns;
	}
	return r;
}

/* As on memcached, a value that is too large removes the value that it was meant to replace. */
static int set_value(struct dir_cache *d, struct value_file *f, struct cache_op *op)
{
	struct cache_op removal = {.verb = CACHE_DEL};

	if (dir_check_size(d, VALUE_HEAD_LEN + op->value.len, &op->err) < 0) {
		(void)change_locked_value(d, f, &removal);
		return err_wrap(&op->err, "'%.*s'", (int)op->key.len, op->key.p);
	}
	f->until_ns = dir_expiry_time(op->ttl_ns);
	return write_value_file(d, f, op->value, false, &op->err);
}

static int execute_dir_op(struct dir_cache *d, struct cache_op *op)
{
	struct value_file f;

	init_value_file(&f, op->key);
	switch (op->verb) {
	case CACHE_GET:
		return read_value_file(d, &f, &op->value_got, &op->err);
	case CACHE_SET:
		return set_value(d, &f, op);
	case CACHE_DEL:
	case CACHE_TOUCH:
	case CACHE_INCR:
		return change_locked_value(d, &f, op);
	case CACHE_STAT:
		return measure_value(d, &f, op, &op->err);
	}
	return err_set(&op->err, EINVAL, "unknown type of request");
}

void dir_execute_ops(struct cache *c, struct cache_op *ops, size_t count, int64_t)
{
	for (size_t i = 0; i < count; i++)
		ops[i].result = execute_dir_op((struct dir_cache *)c, &ops[i]);
}

static void add_key_if_matching(const struct dir_cache *d, const char *name, struct span prefix,
                                struct buf *ret)
{
	char path[PATH_MAX], key[CACHE_KEY_MAX];
	int path_len = snprintf(path, sizeof(path), "%s/%s", d->path, name);
	ssize_t len = path_len > 0 && (size_t)path_len < sizeof(path)
	                  ? getxattr(path, DIR_KEY_ATTRIBUTE, key, sizeof(key))
	                  : -1;
	struct err ignored;

	if (len < 0 || !span_has_prefix((struct span){key, (size_t)len}, prefix) ||
	    cache_check_key((struct span){key, (size_t)len}, &ignored) < 0)
		return;
	buf_add(ret, key, (size_t)len);
	buf_add_char(ret, '\0');
}

int dir_list_keys(struct cache *c, struct span prefix, struct buf *ret, struct err *e)
{
	const struct dir_cache *d = (struct dir_cache *)c;
	struct buf names = {0};
	int r = file_list(&io_os, d->dir, &names, e);

	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		bool is_temp;

		if (dir_classify_name(name, &is_temp) == DIR_VALUE && !is_temp)
			add_key_if_matching(d, name, prefix, ret);
	}
	buf_done(&names);
	return r < 0 ? -1 : buf_ok(ret, e);
}
