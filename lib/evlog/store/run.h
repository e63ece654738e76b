/*
 * run: an immutable index file that maps 64-bit keys to sequences for a range of sealed segments.
 *
 * The entries are sorted by key in a table with gaps, each at or shortly after the slot that its
 * key points to.  A lookup therefore touches one block, and runs can be merged in a single pass.
 * The file consists of blocks of RUN_BLOCK bytes.  Each block ends in a CRC32C that also covers the
 * block's number, so that a block that never reached the disk is detected.  A run that fails this
 * check is deleted and rebuilt from the log.
 *
 * Block 0 has "evlidx1" and a NUL, the first and last sequence, and the numbers of entries and of
 * slots.  Each other block has 255 slots with a key and a sequence, or zeros.  All these fields
 * have 8 bytes.  A block ends in its number, 4 zero bytes and the CRC.  With s slots before the
 * last block, the key k points to slot k * s / 2^64.
 *
 * The file name is FAMILY.FIRST-LAST, with the covered sequences as 16 hex digits each.  The family
 * `heads` maps a stream to its newest event; of equal keys, the newer entry wins.  The family `ids`
 * maps an event id to its event; equal keys are all kept, and are told apart by reading the log.
 */
#ifndef SHOAL_EVLOG_STORE_RUN_H
#define SHOAL_EVLOG_STORE_RUN_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/err.h"
#include "evlog/store/active.h"
#include "os/file.h"

#define RUN_BLOCK    4096u
#define RUN_NAME_MAX 64

enum run_family { RUN_HEADS, RUN_IDS };

struct run {
	const unsigned char *map; /* NULL if the run is read through `reader`. */
	struct block_reader *reader;
	size_t size;
	uint64_t first, last; /* The range of sequences that the run covers. */
	uint64_t entries;
	uint64_t slots; /* Number of slots in the table, a multiple of the slots per block. */
	/* Bitmap of the blocks whose CRC this process has already checked. */
	unsigned char *verified;
};

void run_name(char name[RUN_NAME_MAX], enum run_family f, uint64_t first, uint64_t last);
/*
 * Parses the file name of a run into its family and range.  Returns false if the name is not that
 * of a run.
 */
bool run_parse_name(const char *name, enum run_family *f, uint64_t *first, uint64_t *last);

/* Opens and maps a run.  Fails with EBADMSG if the file is not a valid run. */
int run_open(struct run *r, int dir, const char *name, struct err *e);
/*
 * Works like run_open(), but a large run keeps its descriptor and is read block by block.  Lookups
 * are spread over the whole file, so all of a mapping would soon be resident.
 */
int run_open_unmapped(struct run *r, int dir, const char *name, struct err *e);
void run_close(struct run *r);

/*
 * Initial value of *at for run_next(), which iterates over the entries under a key.  It returns 1
 * and sets *seq for each entry, 0 at the end, or -1 with EBADMSG if a block is damaged.
 */
#define RUN_FIRST UINT64_MAX
int run_next(const struct run *r, uint64_t key, uint64_t *at, uint64_t *seq, struct err *e);

/*
 * Iterates over all entries in key order; *at starts at 0. Returns 1 for each entry, 0 at the end,
 * or -1 with EBADMSG if a block is damaged.
 */
int run_file_next_entry(const struct run *r, uint64_t *at, struct active_slot *entry,
                        struct err *e);

/*
 * Writes a run from n entries that are sorted by key and then by sequence.  If `durable` is set,
 * the file is synced before it is renamed into place.  An existing run of the same name is
 * replaced.
 */
int run_write(const struct io *io, int dir, mode_t mode, enum run_family f, uint64_t first,
              uint64_t last, const struct active_slot *sorted, size_t n, bool durable,
              struct err *e);

/* Works like run_write() followed by run_open(), but uses no disk space. */
int run_create_in_memory(struct run *ret, uint64_t first, uint64_t last,
                         const struct active_slot *sorted, size_t n, struct err *e);

/* Merges n adjacent runs, given oldest first, into one new run. */
int run_merge(const struct io *io, int dir, mode_t mode, enum run_family f, const struct run *runs,
              size_t n, bool durable, struct err *e);

/* Returns 1 to keep the entry with this sequence, 0 to drop it, or -1 on error. */
typedef int run_keep_fn(void *arg, uint64_t seq, struct err *e);
struct run_filter {
	run_keep_fn *keeps;
	void *arg;
	uint64_t dropped_min; /* Nothing is written if fewer entries would be dropped. */
};

/* Writes an open run again, durably and under the same name, without some of its entries. */
int run_rewrite(const struct io *io, int dir, mode_t mode, enum run_family f, const struct run *old,
                const struct run_filter *filter, struct err *e);

void run_prefetch(const struct run *r, uint64_t key);

#endif
