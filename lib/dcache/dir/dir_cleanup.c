/*
 * dir_cleanup: counts the files of the store, and removes expired and excess files.
 *
 * A cleanup runs once an hour, and whenever the store exceeds its size limit.  The store is then
 * reduced to three quarters of that limit.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/json/json_out.h"
#include "base/le.h"
#include "base/text.h"
#include "dcache/dir/dir_impl.h"
#include "os/clock.h"
#include "os/proc/detached.h"

#define COUNT_FILE       ".dcache-size"
/* The count file holds the size of the store and the time of the last cleanup. */
#define COUNT_LEN        16
#define CLEANUP_EVERY_NS (3600 * CLOCK_NS_PER_SEC)
/* A temporary file of this age is assumed to have no writer. */
#define ABANDONED_NS     (3600 * CLOCK_NS_PER_SEC)
#define FOREGROUND_MAX   1000 /* With more files, a background process does the cleanup. */

/*
 * The order in which files are evicted.  Unlike a cached result, a counter cannot be computed
 * again.
 */
enum eviction_rank { RANK_EXPIRING, RANK_PERMANENT, RANK_COUNTER };

struct dir_entry {
	const char *name;
	int64_t written_ns;
	uint64_t size;
	enum eviction_rank rank;
	bool may_be_counter;
};

struct dir_census {
	struct buf names;
	size_t name_count;
	struct dir_entry *entries;
	size_t count;
	/* Sizes as they count towards the limit, including DIR_FILE_COST. */
	uint64_t size, expired_size;
	uint64_t results, values;
};

/* ---- Counting. */

static int64_t saturating_timespec_ns(struct timespec t)
{
	return t.tv_sec > INT64_MAX / CLOCK_NS_PER_SEC - 1
	           ? INT64_MAX
	           : t.tv_sec * CLOCK_NS_PER_SEC + t.tv_nsec;
}

static bool is_expired(enum dir_file_kind kind, bool is_temp, const struct stat *st, int64_t now_ns)
{
	const int64_t until_ns = saturating_timespec_ns(st->st_mtim);

	if (is_temp)
		return saturating_timespec_ns(st->st_ctim) < now_ns - ABANDONED_NS;
	return kind != DIR_TAG && until_ns != DIR_NEVER && until_ns < now_ns;
}

static bool remove_own_file(const struct dir_cache *d, const char *name)
{
	return dir_is_own_file(d->dir, name) && io_os.unlinkat(d->dir, name) == 0;
}

/*
 * Adds a file to the census.  An empty result file invalidates a result that is being computed, so
 * it is never evicted.
 */
static void count_file(struct dir_census *c, const char *name, enum dir_file_kind kind,
                       const struct stat *st)
{
	const bool is_value = kind == DIR_VALUE;
	const uint64_t size = (uint64_t)st->st_size + DIR_FILE_COST;

	if (st->st_size == 0)
		return;
	c->results += kind == DIR_RESULT;
	c->values += is_value;
	c->size += size;
	c->entries[c->count++] = (struct dir_entry){
	    .name = name,
	    .written_ns = saturating_timespec_ns(st->st_ctim),
	    .size = size,
	    .rank = is_value && saturating_timespec_ns(st->st_mtim) == DIR_NEVER ? RANK_PERMANENT
	                                                                         : RANK_EXPIRING,
	    .may_be_counter = is_value && st->st_size <= VALUE_HEAD_LEN + TEXT_U64_LEN};
}

static void free_dir_census(struct dir_census *c)
{
	buf_done(&c->names);
	free(c->entries);
}

static int list_cache_dir(const struct dir_cache *d, struct dir_census *c, struct err *e)
{
	if (file_list(&io_os, d->dir, &c->names, e) < 0)
		return -1;
	for (size_t i = 0; i < c->names.len; i++)
		c->name_count += c->names.data[i] == '\0';
	return 0;
}

static int count_files(const struct dir_cache *d, struct dir_census *c, bool removes_expired,
                       struct err *e)
{
	const int64_t now_ns = clock_wall_ns();

	c->entries = calloc(c->name_count + 1, sizeof(c->entries[0]));
	if (c->entries == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (const char *name = NULL; span_next_name(buf_span(&c->names), &name);) {
		bool is_temp;
		const enum dir_file_kind kind = dir_classify_name(name, &is_temp);
		struct stat st;

		if (kind == DIR_FOREIGN || fstatat(d->dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
		    !S_ISREG(st.st_mode) || (kind == DIR_TAG && !dir_is_own_file(d->dir, name)))
			continue;
		if (!is_expired(kind, is_temp, &st, now_ns))
			count_file(c, name, is_temp ? DIR_FOREIGN : kind, &st);
		else if (!removes_expired || !remove_own_file(d, name))
			c->expired_size += (uint64_t)st.st_size + DIR_FILE_COST;
	}
	return 0;
}

/* ---- Evicting. */

static int compare_entries(const void *a, const void *b)
{
	const struct dir_entry *x = a;
	const struct dir_entry *y = b;

	if (x->rank != y->rank)
		return x->rank < y->rank ? -1 : 1;
	return (x->written_ns > y->written_ns) - (x->written_ns < y->written_ns);
}

/*
 * Evicts entries in order until `size` is within the limit, and returns the remaining size.  The
 * file `newest` is evicted only as a last resort.
 */
static uint64_t evict_entries(const struct dir_cache *d, const struct dir_entry *entries,
                              size_t count, uint64_t size, const char *newest)
{
	/* Evict more than necessary, so that the next cleanup is not needed soon. */
	const uint64_t target = d->size_max / 4 * 3;
	uint64_t newest_size = 0;

	for (size_t i = 0; i < count && size > target; i++) {
		if (strcmp(entries[i].name, newest) == 0)
			newest_size = entries[i].size;
		else if (remove_own_file(d, entries[i].name))
			size -= entries[i].size;
	}
	if (size > d->size_max && newest_size > 0 && remove_own_file(d, newest))
		size -= newest_size;
	return size;
}

/* Counters and permanent values are evicted only if they alone take up too much of the store. */
static void evict_excess_files(const struct dir_cache *d, struct dir_census *c, const char *newest)
{
	uint64_t lasting_size = 0;
	size_t expiring = 0;

	for (struct dir_entry *entry = c->entries; entry < c->entries + c->count; entry++) {
		if (entry->may_be_counter && dir_is_counter(d->dir, entry->name))
			entry->rank = RANK_COUNTER;
		if (entry->rank == RANK_EXPIRING)
			expiring++;
		else
			lasting_size += entry->size;
	}
	qsort(c->entries, c->count, sizeof(c->entries[0]), compare_entries);
	c->size -= lasting_size;
	c->size +=
	    evict_entries(d, c->entries + expiring, c->count - expiring, lasting_size, newest);
	c->size = evict_entries(d, c->entries, expiring, c->size, newest);
}

/* ---- The cleanup. */

struct dir_cleanup {
	const struct dir_cache *store;
	const char *newest; /* Name of the file that was just written. */
	int count_file;     /* Descriptor of the count file, which is locked. */
	struct dir_census census;
};

static void write_count(int fd, uint64_t size, uint64_t cleaned_ns)
{
	unsigned char count[COUNT_LEN];
	struct err ignored;

	le_put64(count, size);
	le_put64(count + 8, cleaned_ns);
	(void)file_write_all(&io_os, fd, count, sizeof(count), 0, &ignored);
}

/*
 * Removes expired and excess files.  The time of the cleanup is written last, so the next writer
 * continues a cleanup that was killed.
 */
static void clean_up_cache_dir(struct dir_cleanup *c)
{
	struct err ignored;

	if (count_files(c->store, &c->census, true, &ignored) < 0)
		return;
	if (c->census.size > c->store->size_max)
		evict_excess_files(c->store, &c->census, c->newest);
	write_count(c->count_file, c->census.size, (uint64_t)clock_wall_ns());
}

/*
 * Runs the cleanup in a grandchild, so that a long-lived caller does not have to reap the process.
 */
static int clean_up_detached(void *arg)
{
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
		(void)detached_drop_stream(fd);
	if (fork() <= 0)
		clean_up_cache_dir(arg);
	return 0;
}

static void start_cleanup(const struct dir_cache *d, int count_file, const char *newest)
{
	struct dir_cleanup c = {.store = d, .newest = newest, .count_file = count_file};
	const int keep[] = {d->dir, count_file};
	const struct detached_spec spec = {
	    .run = clean_up_detached, .arg = &c, .keep = keep, .keep_count = 2};
	struct detached child;
	struct err ignored;

	if (list_cache_dir(d, &c.census, &ignored) == 0) {
		if (c.census.name_count > FOREGROUND_MAX &&
		    detached_fork(&child, &spec, &ignored) == 0)
			(void)detached_wait(&child);
		else
			clean_up_cache_dir(&c);
	}
	free_dir_census(&c.census);
}

/*
 * Returns true if the file is our count file: it is new and empty, or begins with a size whose
 * highest byte is 0, unlike a text.
 */
static bool is_count_file(int fd)
{
	unsigned char count[COUNT_LEN];
	struct stat st;

	if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
		return false;
	return st.st_size == 0 || (st.st_size == COUNT_LEN &&
	                           pread(fd, count, COUNT_LEN, 0) == COUNT_LEN && count[7] == 0);
}

/* Opens the count file.  The second name is used if another program's file has the first name. */
static int open_count_file(const struct dir_cache *d)
{
	static const char *const names[] = {COUNT_FILE, COUNT_FILE ".2"};
	struct err ignored;

	for (size_t i = 0; i < COUNT(names); i++) {
		const int fd = file_open(&io_os, d->dir, names[i], O_RDWR | O_CREAT | O_NOFOLLOW,
		                         DIR_FILE_MODE, &ignored);

		if (fd >= 0 && is_count_file(fd))
			return fd;
		file_close(&io_os, fd);
	}
	return -1;
}

/* If another process holds the lock, the new file is only counted by the next cleanup. */
void dir_count_written(struct dir_cache *d, const char *name, uint64_t size)
{
	unsigned char count[COUNT_LEN] = {0};
	struct err ignored;
	const int fd = open_count_file(d);

	if (fd >= 0 && file_try_lock(fd, 0, FILE_LOCK_EXCLUSIVE, &ignored) == 1) {
		uint64_t cleaned_ns;

		(void)file_read_at(&io_os, fd, count, sizeof(count), 0, &ignored);
		size += le_get64(count) + DIR_FILE_COST;
		cleaned_ns = le_get64(count + 8);
		if (size > d->size_max || (uint64_t)clock_wall_ns() - cleaned_ns > CLEANUP_EVERY_NS)
			start_cleanup(d, fd, name);
		else
			write_count(fd, size, cleaned_ns);
	}
	file_close(&io_os, fd);
}

int dir_list_results(struct cache *cache, struct buf *ret, struct err *e)
{
	const struct dir_cache *d = (struct dir_cache *)cache;
	struct buf names = {0};
	const int r = file_list(&io_os, d->dir, &names, e);

	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		struct cache_listed item = {0};
		struct stat st;
		bool is_temp;

		if (dir_classify_name(name, &is_temp) != DIR_RESULT || is_temp ||
		    fstatat(d->dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0 || st.st_size == 0 ||
		    !dir_is_own_file(d->dir, name))
			continue;
		memcpy(item.id, name + 2, CACHE_ID_LEN);
		item.size = (uint64_t)st.st_size;
		item.age_ns = clock_wall_ns() - saturating_timespec_ns(st.st_ctim);
		buf_add(ret, &item, sizeof(item));
	}
	buf_done(&names);
	return r < 0 ? -1 : buf_ok(ret, e);
}

int dir_stat(struct cache *cache, struct buf *ret, int64_t, struct err *e)
{
	struct dir_cache *d = (struct dir_cache *)cache;
	struct dir_census c = {0};

	if (list_cache_dir(d, &c, e) < 0 || count_files(d, &c, false, e) < 0) {
		free_dir_census(&c);
		return -1;
	}
	buf_add_char(ret, '{');
	json_add_str(ret, "store", d->path);
	json_add_u64(ret, "answers", c.results);
	json_add_u64(ret, "values", c.values);
	json_add_u64(ret, "bytes", c.size);
	json_add_u64(ret, "bytes_max", d->size_max);
	json_add_u64(ret, "bytes_expired", c.expired_size);
	buf_add_str(ret, "}\n");
	free_dir_census(&c);
	return buf_ok(ret, e);
}
