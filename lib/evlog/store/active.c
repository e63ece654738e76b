#include "evlog/store/active.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/file.h"

#define ACTIVE_NAME  "active"
#define ACTIVE_TEMP  "active.new"
#define ACTIVE_MAGIC "evlact1"
#define PAGE         4096u

/* The header in the first page of index/active. */
struct active_header {
	char magic[8];
	uint64_t base;
	uint64_t seq; /* The last sequence that has been entered in the tables. */
	uint32_t capacity;
};

static uint32_t capacity_for(uint32_t events)
{
	uint32_t n = ACTIVE_EVENTS_MIN;

	while (n < events)
		n *= 2;
	return n;
}

static size_t active_slot_count(const struct active *a)
{
	return (size_t)a->capacity * 2;
}

static size_t active_file_size(uint32_t capacity)
{
	size_t n = PAGE;

	n += (size_t)capacity * sizeof(uint32_t);
	n += 2 * (size_t)capacity * 2 * sizeof(struct active_slot);
	return n;
}

/* Calls mmap, but returns NULL on failure, with errno set. */
static void *map_pages(size_t size, int prot, int flags, int fd)
{
	void *p = mmap(NULL, size, prot, flags, fd, 0);

	return p == MAP_FAILED ? NULL : p;
}

static void set_table_pointers(struct active *a, void *map, uint64_t base, uint32_t capacity)
{
	char *p = map;

	a->map = map;
	a->size = active_file_size(capacity);
	a->capacity = capacity;
	a->base = base;
	a->shift = 64;
	for (size_t n = active_slot_count(a); n > 1; n /= 2)
		a->shift--;
	a->heads = (struct active_slot *)(void *)(p + PAGE);
	a->ids = a->heads + active_slot_count(a);
	a->offset = (uint32_t *)(void *)(a->ids + active_slot_count(a));
}

/*
 * This function bypasses the caller's I/O table.  The file is written only through its mapping and
 * can be rebuilt from the log, so its state after a power loss does not matter.
 */
int active_prepare(struct active *a, int dir, mode_t mode, uint64_t base, uint32_t events,
                   struct err *e)
{
	uint32_t capacity = capacity_for(events);
	size_t size = active_file_size(capacity);
	struct active_header *head;
	void *map;
	int fd = -1;

	if (dir >= 0) {
		fd = file_open_new(&io_store, dir, ACTIVE_TEMP, mode, e);
		if (fd < 0)
			return err_wrap(e, "'index'");
		/*
		 * Allocate the blocks now.  Writing to a hole through the mapping would raise
		 * SIGBUS if the disk is full.
		 */
		if (file_allocate_mapped(fd, (off_t)size, e) < 0) {
			close(fd);
			return err_wrap(e, "'index/" ACTIVE_TEMP "'");
		}
	}
	map = map_pages(size, PROT_READ | PROT_WRITE,
	                fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED, fd);
	if (map == NULL)
		err_sys(e, "map 'index/" ACTIVE_NAME "'");
	if (fd >= 0)
		close(fd);
	if (map == NULL)
		return -1;
	head = map;
	memcpy(head->magic, ACTIVE_MAGIC, sizeof(head->magic));
	head->base = base;
	head->capacity = capacity;
	set_table_pointers(a, map, base, capacity);
	return 0;
}

int active_publish(struct active *a, int dir, struct err *e)
{
	if (dir < 0 || renameat(dir, ACTIVE_TEMP, dir, ACTIVE_NAME) == 0)
		return 0;
	err_sys(e, "rename 'index/" ACTIVE_TEMP "'");
	active_close(a);
	return -1;
}

int active_create(struct active *a, int dir, mode_t mode, uint64_t base, uint32_t events,
                  struct err *e)
{
	return active_prepare(a, dir, mode, base, events, e) < 0 ? -1 : active_publish(a, dir, e);
}

int active_open(struct active *a, int dir, bool writable, uint64_t base, struct err *e)
{
	struct active_header head;
	struct stat st;
	void *map = NULL;
	int fd = untrusted_open(&io_os, dir, ACTIVE_NAME, writable ? O_RDWR : O_RDONLY, 0, e);

	if (fd < 0)
		return -1;
	if (fstat(fd, &st) < 0 || pread(fd, &head, sizeof(head), 0) != sizeof(head) ||
	    memcmp(head.magic, ACTIVE_MAGIC, sizeof(head.magic)) != 0 || head.base != base ||
	    head.capacity < ACTIVE_EVENTS_MIN || head.capacity > ACTIVE_EVENTS_MAX ||
	    (head.capacity & (head.capacity - 1)) != 0 ||
	    (size_t)st.st_size != active_file_size(head.capacity)) {
		close(fd);
		return err_set(e, EBADMSG,
		               "'index/" ACTIVE_NAME "' does not belong to this segment");
	}
	map = map_pages((size_t)st.st_size, writable ? PROT_READ | PROT_WRITE : PROT_READ,
	                MAP_SHARED, fd);
	if (map == NULL)
		err_sys(e, "map 'index/" ACTIVE_NAME "'");
	close(fd);
	if (map == NULL)
		return -1;
	set_table_pointers(a, map, base, head.capacity);
	return 0;
}

void active_close(struct active *a)
{
	if (a->map != NULL)
		munmap(a->map, a->size);
	*a = (struct active){0};
}

static void insert_active_slot(const struct active *a, struct active_slot *table, uint64_t key,
                               uint64_t seq)
{
	size_t mask = active_slot_count(a) - 1;
	size_t i = (size_t)(key >> a->shift);

	while (table[i].key != 0)
		i = (i + 1) & mask;
	__atomic_store_n(&table[i].seq, seq, __ATOMIC_RELEASE);
	__atomic_store_n(&table[i].key, key, __ATOMIC_RELEASE);
}

int active_enlarge(struct active *a, int dir, mode_t mode, uint32_t events, struct err *e)
{
	struct active old = *a;
	struct active now = {0};

	assert(events > old.capacity && old.offset != NULL);
	if (active_prepare(&now, dir, mode, old.base, events, e) < 0)
		return -1;
	assert(now.offset != NULL);
	/* The copy touches nearly every page, and this one call is faster than their faults. */
	if (file_check_mapped(now.map, now.size, e) < 0) {
		active_close(&now);
		return -1;
	}
	memcpy(now.offset, old.offset, (size_t)old.capacity * sizeof(*old.offset));
	for (size_t i = 0; i < active_slot_count(&old); i++) {
		if (old.heads[i].key != 0)
			insert_active_slot(&now, now.heads, old.heads[i].key, old.heads[i].seq);
		if (old.ids[i].key != 0)
			insert_active_slot(&now, now.ids, old.ids[i].key, old.ids[i].seq);
	}
	if (active_publish(&now, dir, e) < 0)
		return -1;
	/*
	 * Set the sequence last, so that the tables are recognized as incomplete if this process is
	 * killed earlier.
	 */
	active_set_seq(&now, active_seq(&old));
	active_close(&old);
	*a = now;
	return 0;
}

uint64_t active_seq(const struct active *a)
{
	const struct active_header *h = a->map;

	return __atomic_load_n(&h->seq, __ATOMIC_ACQUIRE);
}

void active_set_seq(struct active *a, uint64_t seq)
{
	struct active_header *h = a->map;

	__atomic_store_n(&h->seq, seq, __ATOMIC_RELEASE);
}

/*
 * Probes linearly from slot i, wrapping around.  Returns the first slot that holds the key or is
 * empty.
 */
static size_t probe_slot(const struct active *a, const struct active_slot *table, uint64_t key,
                         size_t i)
{
	size_t mask = active_slot_count(a) - 1;

	for (size_t n = 0; n <= mask; n++, i = (i + 1) & mask) {
		uint64_t k = __atomic_load_n(&table[i].key, __ATOMIC_ACQUIRE);

		if (k == key || k == 0)
			break;
	}
	return i;
}

uint64_t active_head(const struct active *a, uint64_t key)
{
	size_t i = probe_slot(a, a->heads, key, (size_t)(key >> a->shift));

	return a->heads[i].key == 0 ? 0 : __atomic_load_n(&a->heads[i].seq, __ATOMIC_ACQUIRE);
}

void active_set_head(struct active *a, uint64_t key, uint64_t seq)
{
	size_t i = probe_slot(a, a->heads, key, (size_t)(key >> a->shift));

	__atomic_store_n(&a->heads[i].seq, seq, __ATOMIC_RELEASE);
	__atomic_store_n(&a->heads[i].key, key, __ATOMIC_RELEASE);
}

uint64_t active_next_id(const struct active *a, uint64_t key, size_t *at)
{
	size_t i = *at == ACTIVE_FIRST ? (size_t)(key >> a->shift)
	                               : (*at + 1) & (active_slot_count(a) - 1);

	i = probe_slot(a, a->ids, key, i);
	*at = i;
	return a->ids[i].key == 0 ? 0 : __atomic_load_n(&a->ids[i].seq, __ATOMIC_ACQUIRE);
}

void active_add_id(struct active *a, uint64_t key, uint64_t seq)
{
	insert_active_slot(a, a->ids, key, seq);
}

static bool slot_is_less(const struct active_slot *x, const struct active_slot *y)
{
	return x->key != y->key ? x->key < y->key : x->seq < y->seq;
}

/*
 * Uses insertion sort, because the table is nearly sorted already.  An entry lies at or shortly
 * after the slot given by the upper bits of its key, except for the few entries that wrapped around
 * the end.
 */
ssize_t active_sorted_entries(const struct active *a, const struct active_slot *table,
                              struct active_slot **ret, struct err *e)
{
	size_t n = 0, wrapped = 0;
	struct active_slot *out = malloc((active_slot_count(a) + 1) * sizeof(*out));

	if (out == NULL)
		return err_set(e, ENOMEM, "out of memory");
	while (wrapped < active_slot_count(a) && table[wrapped].key != 0 &&
	       (size_t)(table[wrapped].key >> a->shift) > wrapped)
		wrapped++;
	for (size_t k = 0; k < active_slot_count(a); k++) {
		size_t from = k + wrapped < active_slot_count(a)
		                  ? k + wrapped
		                  : k + wrapped - active_slot_count(a);
		struct active_slot s = table[from];
		size_t i = n;

		if (s.key == 0)
			continue;
		for (; i > 0 && slot_is_less(&s, &out[i - 1]); i--)
			out[i] = out[i - 1];
		out[i] = s;
		n++;
	}
	*ret = out;
	return (ssize_t)n;
}
