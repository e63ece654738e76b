/*
 * wal_model: the expected contents of a log, for tests of lib/raftd/wal.
 *
 * Each call applies an operation to the log and records it.  A recovered log must match a prefix of
 * the operations that includes all durable operations.  The data of an entry is derived from its
 * index and term.
 *
 * The functions use cmocka assertions, except for wal_model_check(), which only fills in *e.
 */
#ifndef SHOAL_TESTS_LIB_WAL_MODEL_H
#define SHOAL_TESTS_LIB_WAL_MODEL_H

#include <stddef.h>
#include <stdint.h>

#include "raftd/wal/wal.h"

#define WAL_MODEL_OPS     2000
#define WAL_MODEL_ENTRIES 1000 /* the highest index */
/* An entry has fewer bytes of data than this, unless wal_model.large is set. */
#define WAL_MODEL_DATA    300

#define WAL_MODEL_CLUSTER 0xc1ull
#define WAL_MODEL_NODE    0x0dull

struct wal_model_op {
	enum { MODEL_HARD, MODEL_APPEND, MODEL_TRUNCATE, MODEL_RESET, MODEL_COMPACT } type;
	uint64_t term, vote;
	struct raft_point point;
	uint64_t index; /* used only by MODEL_COMPACT */
};

struct wal_model {
	struct wal *w; /* NULL: only the model is changed */
	struct wal_model_op ops[WAL_MODEL_OPS];
	size_t n;
	struct raft_point last;
	uint64_t term;
	size_t large; /* the data size of each entry; if 0, it varies with index and term */
};

/* Returns a log configuration with this io and directory, and with segments of 4 KiB. */
struct wal_config wal_model_config(const struct io *io, int dir);

void wal_model_hard(struct wal_model *m, uint64_t term, uint64_t vote);
void wal_model_append(struct wal_model *m, uint64_t term, size_t n);
void wal_model_truncate(struct wal_model *m, uint64_t last);
/* Resets the log so that it begins after a committed snapshot at `base`. */
void wal_model_reset(struct wal_model *m, struct raft_point base);
/* Compacts the log for a committed snapshot at `point`. Entries up to `index` may be removed. */
int wal_model_compact(struct wal_model *m, struct raft_point point, uint64_t index, struct err *e);
uint64_t wal_model_term(const struct wal_model *m, uint64_t index);

/* Writes the buffered records, and syncs the log. */
int wal_model_sync(struct wal_model *m, struct err *e);

/* Writes a snapshot whose content is derived from `at`. */
int wal_model_snapshot(const struct io *io, int dir, struct raft_point at, struct err *e);

/* Returns 0 if the recovered log matches the first k operations, for some k >= least. */
int wal_model_check(const struct wal_model *m, size_t least, const struct wal_recovered *r,
                    struct err *e);

#endif
