#include "dcache/cell.h"

#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/le.h"

#define MAGIC    "dcel"
#define QUICK_NS 100 /* Nanoseconds per byte at 10 MB/s. */

/*
 * The offsets are: 0 magic, 4 CRC-32C of the rest, 8 version, 16 writer, 24 stamp, 32 size, 40 end,
 * 48 piece, 52 took_ms.
 */
void cell_encode(char to[CELL_LEN], const struct cell *c)
{
	memcpy(to, MAGIC, 4);
	le_put64(to + 8, c->version);
	le_put64(to + 16, c->writer);
	le_put64(to + 24, c->stamp);
	le_put64(to + 32, c->size);
	le_put64(to + 40, c->end);
	le_put32(to + 48, c->piece);
	le_put32(to + 52, c->took_ms);
	le_put32(to + 4, crc32c(0, to + 8, CELL_LEN - 8));
}

bool cell_decode(struct span value, struct cell *ret)
{
	if (value.len < CELL_LEN || memcmp(value.p, MAGIC, 4) != 0 ||
	    le_get32(value.p + 4) != crc32c(0, value.p + 8, CELL_LEN - 8))
		return false;
	*ret = (struct cell){.version = le_get64(value.p + 8),
	                     .writer = le_get64(value.p + 16),
	                     .stamp = le_get64(value.p + 24),
	                     .size = le_get64(value.p + 32),
	                     .end = le_get64(value.p + 40),
	                     .piece = le_get32(value.p + 48),
	                     .took_ms = le_get32(value.p + 52)};
	return true;
}

/* The version is the time when the computation of the value began. */
bool cell_is_fresh(const struct cell *c, uint64_t now_us, int64_t fresh_ns)
{
	uint64_t made_us = c->version + (uint64_t)c->took_ms * 1000;

	return now_us < made_us || now_us - made_us < (uint64_t)fresh_ns / 1000;
}

int64_t cell_read_timeout_ns(const struct cell *c, bool is_fresh)
{
	const int64_t least_ns = (int64_t)c->size * QUICK_NS;
	const int64_t took_ns = (int64_t)c->took_ms * 1000000;

	return is_fresh ? MAX(least_ns, MIN(took_ns, (int64_t)c->size * CELL_SLOW_NS)) : least_ns;
}

bool cell_is_newer(const struct cell *a, const struct cell *b)
{
	return a->version != b->version ? a->version > b->version : a->writer > b->writer;
}

static bool is_copy_invalidated(const struct cell_copy *copy)
{
	return copy->cell.stamp <= copy->invalid_to;
}

int cell_find_current(const struct cell_copy *copies, size_t count)
{
	int found = -1;

	for (size_t i = 0; i < count; i++) {
		const struct cell_copy *c = &copies[i];

		if (!c->exists)
			continue;
		/* Among equal versions, prefer the first copy that is valid. */
		if (found < 0 || cell_is_newer(&c->cell, &copies[found].cell) ||
		    (!cell_is_newer(&copies[found].cell, &c->cell) &&
		     is_copy_invalidated(&copies[found])))
			found = (int)i;
	}
	return found >= 0 && is_copy_invalidated(&copies[found]) ? -1 : found;
}

bool cell_needs_repair(const struct cell_copy *copy, const struct cell *current)
{
	return copy->is_known &&
	       (!copy->exists || is_copy_invalidated(copy) || cell_is_newer(current, &copy->cell));
}

uint64_t cell_next_version(const struct cell_copy *copies, size_t count, uint64_t now_us)
{
	for (size_t i = 0; i < count; i++)
		if (copies[i].exists)
			now_us = MAX(now_us, copies[i].cell.version + 1);
	return now_us;
}

uint64_t cell_next_stamp(const struct cell_copy *copies, size_t count, uint64_t now_us)
{
	for (size_t i = 0; i < count; i++)
		now_us = MAX(now_us, copies[i].invalid_to + 1);
	return now_us;
}

uint64_t cell_next_mark(uint64_t old, uint64_t now_us)
{
	/* Copies that were written since the old mark may have the stamp old + 1. */
	return MAX(now_us + CELL_SKEW_US, old + 2);
}
