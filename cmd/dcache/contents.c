#include "contents.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/le.h"
#include "os/clock.h"
#include "os/fast_hash.h"
#include "os/file.h"
#include "os/wait.h"
#include "stamp_variables.h"
#include "tool/out.h"

#define DEPTH_MAX    64 /* Maximum depth of a directory in --file. */
#define CHUNK        65536
/* Timestamps with fractions of a second come from a clock that ticks at least every 10 ms. */
#define FINE_TICK_NS (20 * CLOCK_NS_PER_MS)

bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/*
 * Hashes all data from a descriptor, and copies it to the spool `to` unless that is NULL.  `left`
 * is the size of a regular file, or 0.  A short read that ends at that size is the last.
 */
static int hash_descriptor_data(int from, off_t left, struct spool *to, struct hash_blake2b *h,
                                struct contents_walk *w, struct err *e)
{
	/* The end of the previous chunk stays before the next, because a name may span both. */
	char data[STAMP_VARIABLE_MAX + CHUNK];
	char *chunk = data + STAMP_VARIABLE_MAX;

	memset(data, 0, STAMP_VARIABLE_MAX);
	for (;;) {
		const ssize_t n = wait_read(from, chunk, CHUNK);

		if (n == 0)
			return 0;
		if (n < 0)
			return err_sys(e, "read");
		hash_blake2b_update(h, chunk, (size_t)n);
		w->size += (uint64_t)n;
		w->mentions |=
		    stamp_variables_find((struct span){data, STAMP_VARIABLE_MAX + (size_t)n});
		fast_hash_enable_for(w->size);
		if (to != NULL && spool_add(to, (struct span){chunk, (size_t)n}, e) < 0)
			return -1;
		left -= n;
		if (left == 0 && n < CHUNK)
			return 0;
		memmove(data, data + n, STAMP_VARIABLE_MAX);
	}
}

void contents_begin(struct contents_walk *w)
{
	hash_blake2b_init(&w->stamps);
	(void)fstat(STDOUT_FILENO, &w->outputs[0]);
	(void)fstat(STDERR_FILENO, &w->outputs[1]);
}

bool contents_is_own_output(const struct contents_walk *w, const struct stat *st)
{
	return is_same_file(st, &w->outputs[0]) || is_same_file(st, &w->outputs[1]);
}

static void hash_file_stamp(struct contents_walk *w, const struct stat *st)
{
	const int64_t stamp[] = {(int64_t)st->st_dev, (int64_t)st->st_ino, st->st_size,
	                         st->st_mtim.tv_sec,  st->st_mtim.tv_nsec, st->st_ctim.tv_sec,
	                         st->st_ctim.tv_nsec};

	if (contents_is_own_output(w, st) ||
	    !(S_ISREG(st->st_mode) || S_ISDIR(st->st_mode) || S_ISLNK(st->st_mode)))
		return;
	hash_blake2b_update(&w->stamps, stamp, sizeof(stamp));
	if (st->st_ctim.tv_sec > w->changed_s)
		w->changed_s = st->st_ctim.tv_sec;
}

/* Our own output is skipped, because `>log` gives it a new time in every run. */
static void hash_file_mtime(struct contents_walk *w, const struct stat *st, struct hash_blake2b *h)
{
	const struct timespec t = st->st_mtim;
	const int64_t tick_ns = t.tv_nsec != 0 ? FINE_TICK_NS : STAMP_TICK_S * CLOCK_NS_PER_SEC;
	const int64_t now_ns = clock_wall_ns();
	unsigned char fields[24];
	int64_t mtime_ns;

	if (st->st_mode == 0 || (S_ISREG(st->st_mode) && contents_is_own_output(w, st)))
		return;
	le_put64(fields, (uint64_t)t.tv_sec);
	le_put64(fields + 8, (uint64_t)t.tv_nsec);
	le_put64(fields + 16, S_ISREG(st->st_mode) ? (uint64_t)st->st_size : 0);
	hash_blake2b_update(h, fields, sizeof(fields));
	if (t.tv_sec < 0 || t.tv_sec > now_ns / CLOCK_NS_PER_SEC)
		return;
	mtime_ns = t.tv_sec * CLOCK_NS_PER_SEC + t.tv_nsec;
	if (mtime_ns <= now_ns && mtime_ns + tick_ns > w->settled_ns)
		w->settled_ns = mtime_ns + tick_ns;
}

size_t common_directory_length(const char *a, const char *b)
{
	size_t common = 0;

	for (size_t i = 0;; i++) {
		if ((a[i] == '/' || a[i] == '\0') && (b[i] == '/' || b[i] == '\0'))
			common = i;
		if (a[i] != b[i] || a[i] == '\0')
			return common;
	}
}

/*
 * Hashes the path that leads from the directory `from` to `to`, so that the location of a checkout
 * does not matter.  If the two share only the root directory, the absolute path is hashed.
 */
static void hash_relative_path(struct hash_blake2b *h, const char *from, const char *to)
{
	const size_t common = common_directory_length(from, to);

	hash_length_prefixed(h, span_str(common > 0 ? "." : "/"));
	for (const char *p = from + common; common > 0 && *p != '\0'; p++)
		if (*p == '/')
			hash_length_prefixed(h, span_str(".."));
	hash_length_prefixed(h, span_str(to + common));
}

/*
 * Hashes where a name leads, because a link may be switched to another file with the same size and
 * time.  In a path from the command line any component may be a link, so it is always resolved.
 */
static int hash_resolved_name(int dir, const char *name, struct hash_blake2b *h, struct err *e)
{
	char base[32] = ".", path[PATH_MAX + sizeof(base)], from[PATH_MAX] = "/", to[PATH_MAX];

	if (dir != AT_FDCWD) {
		if (readlinkat(dir, name, to, 1) < 0)
			return 0;
		snprintf(base, sizeof(base), "/proc/self/fd/%d", dir);
	}
	snprintf(path, sizeof(path), "%s/%s", name[0] == '/' ? "" : base, name);
	if ((name[0] != '/' && realpath(base, from) == NULL) || realpath(path, to) == NULL)
		return err_sys(e, "resolve '%s'", name);
	hash_relative_path(h, from, to);
	return 0;
}

/*
 * Hashes a regular file.  A recheck treats our own output as empty: with `dcache run --file .  --
 * COMMAND >log`, the log was empty when the cache key was computed.
 */
static int hash_regular_file(int fd, const struct stat *st, struct hash_blake2b *h,
                             struct contents_walk *w, struct err *e)
{
	if (w->has_execute_bit)
		hash_blake2b_update(h, (st->st_mode & S_IXUSR) != 0 ? "x" : "-", 1);
	if (w->mode == CONTENTS_STAMPS ||
	    (w->mode == CONTENTS_RECHECK && contents_is_own_output(w, st)))
		return 0;
	return hash_descriptor_data(fd, st->st_size, NULL, h, w, e);
}

static int hash_tree(int dir, unsigned depth, struct hash_blake2b *h, struct contents_walk *w,
                     struct err *e);

/*
 * Hashes an entry of a directory.  Symbolic links are followed, as the command would follow them.
 * For other special files only the name is hashed.
 */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds the depth. */
static int hash_entry(int dir, const char *name, unsigned depth, struct hash_blake2b *h,
                      struct contents_walk *w, struct err *e)
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	struct hash_blake2b inner;
	struct stat st = {0};
	int fd, result;

	hash_length_prefixed(h, span_str(name));
	if (fstatat(dir, name, &st, 0) < 0 && errno != ENOENT)
		return err_sys(e, "stat '%s'", name);
	hash_length_prefixed(h, span_str(S_ISDIR(st.st_mode)   ? "directory"
	                                 : S_ISREG(st.st_mode) ? "file"
	                                                       : ""));
	if (w->mode == CONTENTS_MTIMES)
		hash_file_mtime(w, &st, h);
	else
		hash_file_stamp(w, &st);
	if (w->mode == CONTENTS_MTIMES && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode)) &&
	    hash_resolved_name(dir, name, h, e) < 0)
		return -1;
	if (!S_ISDIR(st.st_mode) &&
	    (!S_ISREG(st.st_mode) || w->mode == CONTENTS_STAMPS || w->mode == CONTENTS_MTIMES))
		return 0;
	fd = file_open(&io_os, dir, name, O_RDONLY, 0, e);
	if (fd < 0)
		return -1;
	hash_blake2b_init(&inner);
	result = S_ISDIR(st.st_mode) ? hash_tree(fd, depth + 1, &inner, w, e)
	                             : hash_regular_file(fd, &st, &inner, w, e);
	file_close(&io_os, fd);
	hash_blake2b_final(&inner, sum);
	hash_blake2b_update(h, sum, sizeof(sum));
	return result;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static int hash_tree(int dir, unsigned depth, struct hash_blake2b *h, struct contents_walk *w,
                     struct err *e)
{
	struct buf names = {0};
	int result;

	if (depth > DEPTH_MAX)
		return err_set(e, ELOOP,
		               "directories are nested more than %d levels deep, or symbolic links "
		               "form a loop",
		               DEPTH_MAX);
	result = file_list(&io_os, dir, &names, e);
	buf_sort_names(&names);
	out_check_memory(&names);
	for (const char *name = NULL; result == 0 && span_next_name(buf_span(&names), &name);)
		result = hash_entry(dir, name, depth, h, w, e);
	buf_done(&names);
	return result;
}

int contents_hash(struct contents_walk *w, int from, const struct stat *st, struct spool *to,
                  unsigned char ret[HASH_BLAKE2B_LEN], struct err *e)
{
	struct hash_blake2b h;
	struct stat own;
	int result;

	w->size = 0;
	w->mentions = 0;
	hash_blake2b_init(&h);
	if (st == NULL && fstat(from, &own) == 0)
		st = &own;
	if (to != NULL || st == NULL || !(S_ISDIR(st->st_mode) || S_ISREG(st->st_mode))) {
		result = hash_descriptor_data(from, 0, to, &h, w, e);
	} else if (S_ISDIR(st->st_mode)) {
		hash_file_stamp(w, st);
		hash_length_prefixed(&h, span_str("directory"));
		result = hash_tree(from, 0, &h, w, e);
	} else {
		hash_file_stamp(w, st);
		result = hash_regular_file(from, st, &h, w, e);
	}
	hash_blake2b_final(&h, ret);
	return result;
}

int contents_hash_mtimes(struct contents_walk *w, const char *path, struct stat *ret_stat,
                         unsigned char ret[HASH_BLAKE2B_LEN], struct err *e)
{
	struct hash_blake2b h;
	int result;

	if (stat(path, ret_stat) < 0)
		*ret_stat = (struct stat){0};
	hash_blake2b_init(&h);
	result = hash_entry(AT_FDCWD, path, 0, &h, w, e);
	hash_blake2b_final(&h, ret);
	return result;
}

/* Links to descriptors are skipped, because they differ from process to process. */
void contents_stamp_link(struct contents_walk *w, const char *path)
{
	struct stat st;

	if (strstr(path, "/fd/") == NULL && lstat(path, &st) == 0 && S_ISLNK(st.st_mode))
		hash_file_stamp(w, &st);
}
