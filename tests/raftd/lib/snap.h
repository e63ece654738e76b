/*
 * snap: the shared fixture of the cmocka tests of snapshot files.
 */
#ifndef SHOAL_TESTS_LIB_SNAP_H
#define SHOAL_TESTS_LIB_SNAP_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "raftd/wal/snapfile.h"

#define SNAP_SIZE (2 * SNAPFILE_BLOCK + 1000)

struct snap {
	struct err e;
	struct snapfile_place place;
	/* The metadata of a snapshot with all of `content`, at entry 10 of term 3. */
	struct snapfile_meta meta;
	char content[SNAP_SIZE];
};

extern struct snap snap;

/* Initializes `snap` for the directory of place_open(). */
void snap_setup(void **state);

void snap_must(int r);

/* Writes the bytes [from, to) of snap.content, `step` bytes at a time. */
void snap_write_all(struct snapfile_writer *s, uint64_t from, uint64_t to, size_t step);
struct snapfile_writer *snap_begin(struct raft_point at);
struct snapfile_writer *snap_receive(void);
/* Writes and commits a snapshot with the first `size` bytes of snap.content. */
void snap_make(struct raft_point at, size_t size);

void snap_assert_content(struct raft_point at, size_t size);
size_t snap_count_files(void);
bool snap_is_there(struct raft_point at, const char *end);

#endif
