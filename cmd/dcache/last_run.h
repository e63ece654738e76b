/*
 * last_run: a note in the store about the last run of a command, from which a miss is explained.
 *
 * Everybody who can read the store gets the note, and could test guesses of a secret against its
 * hash.  The note therefore has only 8 bits of the hash of each part and ignored file, which fit
 * one guess in 256.  A directory is private, and gets 64 bits.
 */
#ifndef SHOAL_CMD_DCACHE_LAST_RUN_H
#define SHOAL_CMD_DCACHE_LAST_RUN_H

#include "cached.h"

#define SECRET_FINGERPRINT_BITS 8

struct last_run {
	bool is_known;
	unsigned secret_bits;
	struct file_table parts, files; /* The manifests of that run. */
	struct file_table own_parts;    /* The parts of our own key. */
	struct buf ids;                 /* The ids of the command's latest results, newest first. */
	struct buf differences; /* A C string that names what differed from the run before it. */
};

/* Returns a record with the hash of a part's value. */
struct file_record hash_key_part(const struct cache_key_part *part);

void last_run_load(const struct cache_run *r, int64_t timeout_ns, struct last_run *ret);
void last_run_done(struct last_run *last);

/* Advances a comparison with `parts` or `files` to the next entry that differs. */
bool last_run_next_change(const struct last_run *last, struct file_diff *d);
/* Returns true if part i of the key differs from that of the last run. */
bool last_run_has_other_part(const struct last_run *last, const struct cache_key *k, size_t i);

/* Replaces the note by that of our run. */
void last_run_save(const struct cache_run *r);

#endif
