/*
 * cell: the header that a cache server holds under a key, and the rules for choosing among its
 * copies.
 *
 * Pure.  The copy with the greatest version wins.  A cell of size 0 is a tombstone for a removed
 * key.
 *
 * The servers (nodes) do not know of each other, and a node that was unreachable comes back with
 * its old data.  A writer that cannot reach a node therefore leaves an invalidation mark on the
 * other nodes, which invalidates the earlier copies on that node.  Marks are compared with the
 * stamp of a cell, the time when that copy was written.  A copy that is repaired from another node
 * keeps its version and gets a new stamp.
 *
 * Versions, stamps and marks are microseconds since 1970 by the clocks of the writers, raised above
 * all values that the writer has seen.  Clocks may differ by up to CELL_SKEW_US.
 */
#ifndef SHOAL_DCACHE_CELL_H
#define SHOAL_DCACHE_CELL_H

#include <stddef.h>
#include <stdint.h>

#include "base/span.h"

#define CELL_LEN     56
#define CELL_SKEW_US 60000000u
/* Nanoseconds per byte at 100 kB/s, the slowest transfer that is waited for. */
#define CELL_SLOW_NS 10000

struct cell {
	uint64_t version, writer; /* Between equal versions, the greater writer wins. */
	uint64_t stamp;
	uint64_t size; /* Size of the value, or 0 for a tombstone. */
	uint64_t end;  /* Expiry time, which a repaired copy keeps, or 0 for never. */
	/*
	 * Size of the pieces in which the value is stored under separate keys, or 0 if the value
	 * follows the cell.
	 */
	uint32_t piece;
	uint32_t took_ms; /* Time that it took to compute the value, or 0 if unknown. */
};

void cell_encode(char to[CELL_LEN], const struct cell *c);
/*
 * Decodes the cell at the start of a value.  Returns false if there is no valid cell, as in a
 * reservation.
 */
bool cell_decode(struct span value, struct cell *ret);

/* Returns true if the value is younger than fresh_ns. */
bool cell_is_fresh(const struct cell *c, uint64_t now_us, int64_t fresh_ns);

/*
 * Returns the time allowed for reading the pieces of a value, which is at least 0.1 s per megabyte.
 * A fresh value may take as long as it took to compute, since that is the time it saves, but at
 * most CELL_SLOW_NS per byte.
 */
int64_t cell_read_timeout_ns(const struct cell *c, bool is_fresh);

struct cell_copy {
	bool is_known; /* The node has replied. */
	bool exists;   /* The node has a cell for this key. */
	struct cell cell;
	/*
	 * The greatest invalidation mark for this node on the other nodes.  Copies with a stamp up
	 * to this value are invalid.
	 */
	uint64_t invalid_to;
};

bool cell_is_newer(const struct cell *a, const struct cell *b);

/*
 * Returns the index of the newest copy, or -1 if there is none.  Also returns -1 if the newest copy
 * is invalid, since older copies must not be used either.
 */
int cell_find_current(const struct cell_copy *copies, size_t count);

/* Returns true if this copy is missing, invalid or older than `current`, and should be repaired. */
bool cell_needs_repair(const struct cell_copy *copy, const struct cell *current);

/*
 * For a new cell, these functions return a version above all existing versions, and a stamp above
 * all invalidation marks.
 */
uint64_t cell_next_version(const struct cell_copy *copies, size_t count, uint64_t now_us);
uint64_t cell_next_stamp(const struct cell_copy *copies, size_t count, uint64_t now_us);

/*
 * Returns a mark that invalidates everything written until now.  `old` is the existing mark, or 0.
 */
uint64_t cell_next_mark(uint64_t old, uint64_t now_us);

#endif
