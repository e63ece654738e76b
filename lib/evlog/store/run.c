#include "evlog/store/run.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"
#include "os/access/untrusted.h"

#define RUN_MAGIC     "evlidx1"
#define BLOCK_SLOTS   ((RUN_BLOCK - 16) / sizeof(struct active_slot))
#define WRITE_BATCH   64        /* Number of blocks written per system call. */
#define SMALL_RUN_MAX (1 << 20) /* run_open_unmapped() still maps runs of up to this size. */

/* The header at the start of block 0. Every block ends with a struct run_trailer. */
struct run_head {
	char magic[8];
	uint64_t first, last, entries, slots;
};

struct run_trailer {
	uint64_t number;
	uint32_t zero;
	uint32_t crc; /* CRC32C of all preceding bytes of the block. */
};

struct block_reader {
	int fd;
	uint64_t number; /* The number of the block below, or UINT64_MAX if it is empty. */
	unsigned char block[RUN_BLOCK];
};

static const char *const family_names[] = {"heads", "ids"};

void run_name(char name[RUN_NAME_MAX], enum run_family f, uint64_t first, uint64_t last)
{
	snprintf(name, RUN_NAME_MAX, "%s.%016llx-%016llx", family_names[f],
	         (unsigned long long)first, (unsigned long long)last);
}

bool run_parse_name(const char *name, enum run_family *f, uint64_t *first, uint64_t *last)
{
	for (int i = RUN_HEADS; i <= RUN_IDS; i++) {
		size_t n = strlen(family_names[i]);

		if (strncmp(name, family_names[i], n) != 0 || name[n] != '.' ||
		    strlen(name) != n + 34 || name[n + 17] != '-')
			continue;
		*f = (enum run_family)i;
		return text_get_hex(name + n + 1, 16, first) == 0 &&
		       text_get_hex(name + n + 18, 16, last) == 0 && *first <= *last;
	}
	return false;
}

static void write_block_trailer(unsigned char block[RUN_BLOCK], uint64_t number)
{
	struct run_trailer t = {.number = number};

	memcpy(&block[RUN_BLOCK - sizeof(t)], &t, sizeof(t));
	t.crc = crc32c(1, block, RUN_BLOCK - sizeof(t.crc));
	memcpy(&block[RUN_BLOCK - sizeof(t.crc)], &t.crc, sizeof(t.crc));
}

static bool run_block_is_valid(const unsigned char block[RUN_BLOCK], uint64_t number)
{
	struct run_trailer t;

	memcpy(&t, &block[RUN_BLOCK - sizeof(t)], sizeof(t));
	return t.number == number && t.crc == crc32c(1, block, RUN_BLOCK - sizeof(t.crc));
}

/* Returns a block of the run, which is valid until the next call, or NULL on error. */
static const unsigned char *get_run_block(const struct run *r, uint64_t number, struct err *e)
{
	struct block_reader *in = r->reader;
	ssize_t n;

	if (in == NULL)
		return r->map + number * RUN_BLOCK;
	if (in->number == number)
		return in->block;
	n = file_read_at(&io_os, in->fd, in->block, RUN_BLOCK, (off_t)(number * RUN_BLOCK), e);
	in->number = n == RUN_BLOCK ? number : UINT64_MAX;
	if (n >= 0 && n != RUN_BLOCK)
		err_set(e, EBADMSG, "index block %llu is truncated", (unsigned long long)number);
	return n == RUN_BLOCK ? in->block : NULL;
}

/* Maps the file or gives the run a reader for it, and takes over the descriptor. */
static int attach_run_file(struct run *r, int fd, bool is_mapped)
{
	void *map;

	if (!is_mapped && (r->reader = malloc(sizeof(*r->reader))) != NULL) {
		*r->reader = (struct block_reader){.fd = fd, .number = UINT64_MAX};
		return 0;
	}
	map = mmap(NULL, r->size, PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
	if (map == MAP_FAILED)
		return -1;
	r->map = map;
	return 0;
}

/* Takes over the descriptor, also on error. */
static int load_run_file(struct run *r, int fd, const char *name, size_t map_max, struct err *e)
{
	const unsigned char *block;
	struct run_head h;
	struct stat st;

	*r = (struct run){0};
	if (fd < 0)
		return -1;
	if (fstat(fd, &st) < 0 || st.st_size < RUN_BLOCK || st.st_size % RUN_BLOCK != 0) {
		close(fd);
		return err_set(e, EBADMSG, "'index/%s' has an invalid size for an index file",
		               name);
	}
	r->size = (size_t)st.st_size;
	if (attach_run_file(r, fd, r->size <= map_max) < 0)
		return err_sys(e, "map 'index/%s'", name);
	block = get_run_block(r, 0, e);
	if (block == NULL) {
		run_close(r);
		return err_wrap(e, "'index/%s'", name);
	}
	memcpy(&h, block, sizeof(h));
	r->verified = calloc(r->size / RUN_BLOCK / 8 + 1, 1);
	if (r->verified == NULL || memcmp(h.magic, RUN_MAGIC, sizeof(h.magic)) != 0 ||
	    !run_block_is_valid(block, 0) || h.slots != (r->size / RUN_BLOCK - 1) * BLOCK_SLOTS) {
		run_close(r);
		return err_set(e, EBADMSG, "'index/%s' is damaged", name);
	}
	r->first = h.first;
	r->last = h.last;
	r->entries = h.entries;
	r->slots = h.slots;
	return 0;
}

int run_open(struct run *r, int dir, const char *name, struct err *e)
{
	return load_run_file(r, untrusted_open(&io_os, dir, name, O_RDONLY, 0, e), name, SIZE_MAX,
	                     e);
}

int run_open_unmapped(struct run *r, int dir, const char *name, struct err *e)
{
	return load_run_file(r, untrusted_open(&io_os, dir, name, O_RDONLY, 0, e), name,
	                     SMALL_RUN_MAX, e);
}

void run_close(struct run *r)
{
	if (r->reader != NULL)
		close(r->reader->fd);
	free(r->reader);
	if (r->map != NULL)
		munmap((void *)(uintptr_t)r->map, r->size);
	free(r->verified);
	*r = (struct run){0};
}

/*
 * Returns the preferred slot of a key.  No key maps to the last block, which takes the entries that
 * collisions push past the end.
 */
static uint64_t home_slot(uint64_t slots, uint64_t key)
{
	__extension__ typedef unsigned __int128 wide;

	return (uint64_t)(((wide)key * (slots - BLOCK_SLOTS)) >> 64);
}

static int read_run_slot(const struct run *r, uint64_t i, struct active_slot *s, struct err *e)
{
	uint64_t number = i / BLOCK_SLOTS + 1;
	const unsigned char *block =
	    r->map != NULL ? r->map + number * RUN_BLOCK : get_run_block(r, number, e);

	if (block == NULL)
		return -1;
	if ((r->verified[number / 8] >> (number % 8) & 1) == 0) {
		if (!run_block_is_valid(block, number))
			return err_set(e, EBADMSG, "index block %llu is damaged",
			               (unsigned long long)number);
		r->verified[number / 8] |= (unsigned char)(1u << (number % 8));
	}
	memcpy(s, block + i % BLOCK_SLOTS * sizeof(*s), sizeof(*s));
	return 0;
}

int run_next(const struct run *r, uint64_t key, uint64_t *at, uint64_t *seq, struct err *e)
{
	uint64_t i = *at == RUN_FIRST ? home_slot(r->slots, key) : *at + 1;
	struct active_slot s = {0};

	for (; i < r->slots; i++) {
		if (read_run_slot(r, i, &s, e) < 0)
			return -1;
		if (s.key == 0 || s.key > key)
			return 0;
		if (s.key == key) {
			*at = i;
			*seq = s.seq;
			return 1;
		}
	}
	return 0;
}

int run_file_next_entry(const struct run *r, uint64_t *at, struct active_slot *entry, struct err *e)
{
	for (; *at < r->slots; (*at)++) {
		if (read_run_slot(r, *at, entry, e) < 0)
			return -1;
		if (entry->key != 0) {
			(*at)++;
			return 1;
		}
	}
	return 0;
}

void run_prefetch(const struct run *r, uint64_t key)
{
	uint64_t i = home_slot(r->slots, key);

	if (r->map == NULL)
		return;
	__builtin_prefetch(r->map + (i / BLOCK_SLOTS + 1) * RUN_BLOCK +
	                   i % BLOCK_SLOTS * sizeof(struct active_slot));
}

/* The state of writing a run.  Entries must be added in key order. */
struct run_writer {
	const struct io *io;
	int fd;
	/* The total number of slots, and the first slot that is still free. */
	uint64_t slots, next;
	uint64_t entries;
	uint64_t done; /* Number of slots already written to the file. */
	unsigned char *blocks;
	char name[RUN_NAME_MAX]; /* The final name of the file. */
	/* The temporary name of the file, or empty once it has been renamed. */
	char temp[FILE_TEMP_MAX];
	struct err *e;
};

static int flush_blocks(struct run_writer *w)
{
	uint64_t block = w->done / BLOCK_SLOTS;

	uint64_t n = (w->slots - w->done) / BLOCK_SLOTS;

	if (n > WRITE_BATCH)
		n = WRITE_BATCH;
	for (uint64_t i = 0; i < n; i++)
		write_block_trailer(w->blocks + i * RUN_BLOCK, block + i + 1);
	if (file_write_all(w->io, w->fd, w->blocks, n * RUN_BLOCK, (off_t)((block + 1) * RUN_BLOCK),
	                   w->e) < 0)
		return -1;
	memset(w->blocks, 0, (size_t)WRITE_BATCH * RUN_BLOCK);
	w->done += n * BLOCK_SLOTS;
	return 0;
}

static int run_writer_add(struct run_writer *w, const struct active_slot *s)
{
	uint64_t i = home_slot(w->slots, s->key);

	if (i < w->next)
		i = w->next;
	while (i >= w->done + WRITE_BATCH * BLOCK_SLOTS)
		if (flush_blocks(w) < 0)
			return -1;
	if (i >= w->slots)
		return err_set(w->e, ENOSPC, "index keys are too close together");
	memcpy(w->blocks + (i - w->done) / BLOCK_SLOTS * RUN_BLOCK +
	           (i - w->done) % BLOCK_SLOTS * sizeof(*s),
	       s, sizeof(*s));
	w->next = i + 1;
	w->entries++;
	return 0;
}

/*
 * Creates the temporary file for a run of n entries, in memory if `dir` is negative.  The table is
 * sized to be three quarters full, plus one overflow block at the end.
 */
static int run_writer_open(struct run_writer *w, const struct io *io, int dir, mode_t mode,
                           const char *name, uint64_t n, struct err *e)
{
	uint64_t slots = n + n / 3 + 1;

	*w = (struct run_writer){.io = io, .e = e};
	w->slots = ((slots + BLOCK_SLOTS - 1) / BLOCK_SLOTS + 1) * BLOCK_SLOTS;
	w->blocks = calloc(WRITE_BATCH, RUN_BLOCK);
	if (w->blocks == NULL)
		return err_set(e, ENOMEM, "out of memory");
	snprintf(w->name, sizeof(w->name), "%s", name);
	if (dir < 0)
		w->fd = file_from_bytes("", 0, e);
	else if ((w->fd = file_temp_name(w->temp, name, e)) == 0)
		w->fd = file_open_new(io, dir, w->temp, mode, e);
	if (w->fd < 0) {
		free(w->blocks);
		return -1;
	}
	return 0;
}

static int run_writer_finish(struct run_writer *w, int dir, uint64_t first, uint64_t last,
                             bool durable)
{
	struct run_head h = {
	    .first = first, .last = last, .entries = w->entries, .slots = w->slots};
	unsigned char block[RUN_BLOCK] = {0};

	while (w->done < w->slots)
		if (flush_blocks(w) < 0)
			return -1;
	memcpy(h.magic, RUN_MAGIC, sizeof(h.magic));
	memcpy(block, &h, sizeof(h));
	write_block_trailer(block, 0);
	if (file_write_all(w->io, w->fd, block, sizeof(block), 0, w->e) < 0)
		return -1;
	if (dir < 0)
		return 0;
	if (durable && w->io->fsync(w->fd) < 0)
		return err_sys(w->e, "sync 'index/%s'", w->temp);
	if (w->io->renameat(dir, w->temp, dir, w->name) < 0)
		return err_sys(w->e, "rename 'index/%s'", w->temp);
	w->temp[0] = '\0';
	return durable ? file_sync_dir(w->io, dir, w->e) : 0;
}

static void run_writer_close(struct run_writer *w, int dir)
{
	file_close(w->io, w->fd);
	if (w->temp[0] != '\0')
		(void)w->io->unlinkat(dir, w->temp);
	free(w->blocks);
}

int run_write(const struct io *io, int dir, mode_t mode, enum run_family f, uint64_t first,
              uint64_t last, const struct active_slot *sorted, size_t n, bool durable,
              struct err *e)
{
	char name[RUN_NAME_MAX];
	struct run_writer w;
	int r = -1;

	run_name(name, f, first, last);
	if (run_writer_open(&w, io, dir, mode, name, n, e) < 0)
		return -1;
	for (size_t i = 0; i < n; i++)
		if (run_writer_add(&w, &sorted[i]) < 0)
			goto out;
	r = run_writer_finish(&w, dir, first, last, durable);
out:
	run_writer_close(&w, dir);
	return r;
}

int run_create_in_memory(struct run *ret, uint64_t first, uint64_t last,
                         const struct active_slot *sorted, size_t n, struct err *e)
{
	struct run_writer w;
	int r = 0;

	if (run_writer_open(&w, &io_os, -1, 0, "memory", n, e) < 0)
		return -1;
	for (size_t i = 0; r == 0 && i < n; i++)
		r = run_writer_add(&w, &sorted[i]);
	if (r == 0 && (r = run_writer_finish(&w, -1, first, last, false)) == 0) {
		r = load_run_file(ret, w.fd, w.name, SIZE_MAX, e);
		w.fd = -1;
	}
	run_writer_close(&w, -1);
	return r;
}

/* Counts the entries that the filter keeps, and adds them to the writer unless that is NULL. */
static int64_t filter_run_entries(const struct run *old, const struct run_filter *filter,
                                  struct run_writer *w, struct err *e)
{
	struct active_slot entry;
	int64_t kept = 0;
	int r;

	for (uint64_t at = 0; (r = run_file_next_entry(old, &at, &entry, e)) > 0; kept += r) {
		r = filter->keeps(filter->arg, entry.seq, e);
		if (r < 0 || (r > 0 && w != NULL && run_writer_add(w, &entry) < 0))
			return -1;
	}
	return r < 0 ? -1 : kept;
}

int run_rewrite(const struct io *io, int dir, mode_t mode, enum run_family f, const struct run *old,
                const struct run_filter *filter, struct err *e)
{
	const int64_t kept = filter_run_entries(old, filter, NULL, e);
	char name[RUN_NAME_MAX];
	struct run_writer w;
	int r;

	if (kept < 0 || old->entries - (uint64_t)kept < filter->dropped_min)
		return kept < 0 ? -1 : 0;
	run_name(name, f, old->first, old->last);
	if (run_writer_open(&w, io, dir, mode, name, (uint64_t)kept, e) < 0)
		return -1;
	r = filter_run_entries(old, filter, &w, e) < 0
	        ? -1
	        : run_writer_finish(&w, dir, old->first, old->last, true);
	run_writer_close(&w, dir);
	return r;
}

#define MERGE_MAX 64

/* An input run of a merge, with its position and its current entry. */
struct merge_input {
	const struct run *run;
	uint64_t at;
	struct active_slot entry;
	bool live;
};

static int advance_merge_input(struct merge_input *s, struct err *e)
{
	int r = run_file_next_entry(s->run, &s->at, &s->entry, e);

	s->live = r > 0;
	return r < 0 ? -1 : 0;
}

/*
 * Returns the input with the smallest current key, or NULL if all are exhausted.  The inputs are
 * ordered oldest first, so the oldest wins a tie.
 */
static struct merge_input *smallest_merge_input(struct merge_input *s, size_t n)
{
	struct merge_input *best = NULL;

	for (size_t i = 0; i < n; i++)
		if (s[i].live && (best == NULL || s[i].entry.key < best->entry.key))
			best = &s[i];
	return best;
}

/* Returns true if a newer input has an entry with the same key, which supersedes this entry. */
static bool has_newer_entry(const struct merge_input *s, const struct merge_input *end)
{
	for (const struct merge_input *o = s + 1; o < end; o++)
		if (o->live && o->entry.key == s->entry.key)
			return true;
	return false;
}

int run_merge(const struct io *io, int dir, mode_t mode, enum run_family f, const struct run *runs,
              size_t n, bool durable, struct err *e)
{
	struct merge_input src[MERGE_MAX];
	struct merge_input *s;
	struct run_writer w;
	char name[RUN_NAME_MAX];
	uint64_t entries = 0;
	int r = -1;

	assert(n > 1 && n <= MERGE_MAX);
	for (size_t i = 0; i < n; i++)
		entries += runs[i].entries;
	run_name(name, f, runs[0].first, runs[n - 1].last);
	if (run_writer_open(&w, io, dir, mode, name, entries, e) < 0)
		return -1;
	for (size_t i = 0; i < n; i++) {
		src[i] = (struct merge_input){.run = &runs[i]};
		if (advance_merge_input(&src[i], e) < 0)
			goto out;
	}
	while ((s = smallest_merge_input(src, n)) != NULL) {
		if (!(f == RUN_HEADS && has_newer_entry(s, src + n)) &&
		    run_writer_add(&w, &s->entry) < 0)
			goto out;
		if (advance_merge_input(s, e) < 0)
			goto out;
	}
	r = run_writer_finish(&w, dir, runs[0].first, runs[n - 1].last, durable);
out:
	run_writer_close(&w, dir);
	return r;
}
