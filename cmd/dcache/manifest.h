/*
 * manifest: a list of files that says how a run found each file, and how it left it.
 *
 * Unlike a file table, a manifest is shared between hosts.  Each entry has these fields, with the
 * numbers in little-endian order:
 *
 *	found  64 bits: the fingerprint of the file before the run, or 0 if it was missing
 *	left   64 bits: the same after the run
 *	kind   8 bits
 *	name   ends in a NUL
 */
#ifndef SHOAL_CMD_DCACHE_MANIFEST_H
#define SHOAL_CMD_DCACHE_MANIFEST_H

#include "file_table.h"

struct manifest_entry {
	uint64_t found, left;
	uint8_t kind;
};

/* Returns the first `bits` bits of a record's sum, changed so that only a missing file has 0. */
uint64_t file_fingerprint(const struct file_record *record, unsigned bits);

void manifest_add(struct buf *manifest, const char *name, struct manifest_entry entry);

/*
 * Fills an empty table, which can then be compared with the files by file_diff_next().  An
 * incomplete entry at the end is ignored.
 */
void manifest_decode(struct span manifest, struct file_table *ret);
/* Returns the entry for a record of such a table. */
struct manifest_entry manifest_entry_of(const struct file_record *record);

#endif
