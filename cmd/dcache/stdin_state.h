/*
 * stdin_state: classifies standard input, for the uses of it that inputs.h cannot detect.
 *
 * Reading empty input leaves no trace, and neither do fstat() and mmap() on a file.  A cached
 * result therefore records such input, and is not used for a caller whose input may differ.
 */
#ifndef SHOAL_CMD_DCACHE_STDIN_STATE_H
#define SHOAL_CMD_DCACHE_STDIN_STATE_H

#include "cache_key.h"
#include "dcache/result.h"

enum stdin_kind {
	STDIN_IGNORED,    /* Covered by the cache key, or closed. */
	STDIN_EMPTY,      /* A read returns end of file, or it is a terminal or other device. */
	STDIN_IDLE,       /* A pipe or socket that has a writer but no data. */
	STDIN_WHOLE_FILE, /* A file at offset 0 that --file does not name. */
	STDIN_HAS_DATA    /* Any other input. */
};

struct stdin_state {
	enum stdin_kind kind;
	/* For STDIN_WHOLE_FILE: a hash of the file's identity, size and times. */
	uint32_t file_hash;
};

struct stdin_state stdin_examine(const struct cache_key *k);

/*
 * Returns true if the result is valid for our standard input.  May wait briefly for a pipe to
 * close, unless *has_waited is set.
 */
bool stdin_matches_result(const struct cache_key *k, const struct cached_result *a,
                          bool *has_waited);

#endif
