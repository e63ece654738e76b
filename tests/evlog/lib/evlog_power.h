/*
 * evlog_power: records the I/O of a store with record_io, to check its state after a power loss.
 *
 * The functions that check images return errors in *e.  The others fail the cmocka test.
 */
#ifndef SHOAL_TESTS_LIB_EVLOG_POWER_H
#define SHOAL_TESTS_LIB_EVLOG_POWER_H

#include <stddef.h>
#include <stdint.h>

#include "evlog_check.h"
#include "record_io.h"

#define POWER_STORE    "store"
#define POWER_BACKUP   "backup"
#define POWER_RESTORED "restored"

struct power {
	char *root;
	char path[300], backup[300]; /* the directories of the store and its backup */
	const struct io *io;
	struct record_io *r;
	struct record_options o;
	struct evlog *s;
	struct err e;
	struct acks acks;
};

/* Returns true for the files that record_io must treat as memory-mapped, such as ctl. */
bool power_is_mapped(const char *path);
void power_must(struct power *p, int r);

/* Creates a store with `words` as its first commit, or no store if segment_size is 0. */
struct power power_begin(uint64_t segment_size, const char *words);
/* Starts recording.  If base is NULL, io_os is used. */
void power_record(struct power *p, const struct io *base);
void power_open(struct power *p);
/* Commits and syncs the events in `words` (see evlog_check.h), and records them as acknowledged. */
void power_append(struct power *p, const char *words);
/* Marks in the recording that all events in p->acks are now acknowledged. */
void power_mark(struct power *p);
/* Updates the backup, marks that in the recording, and returns the backup's last sequence. */
uint64_t power_back_up(struct power *p, bool copy);
/* Runs `check` on each disk image that a power loss could leave, and cleans up. */
void power_end(struct power *p, record_check *check);

/* Returns the last count that power_mark() recorded before the power loss, or else `before`. */
size_t power_acked(const struct record_image *im, size_t before);
/* Checks the store dir/name, which must contain the first n events of acks. */
int power_check_in(const char *dir, const char *name, const struct acks *acks, size_t n,
                   unsigned checks, struct err *e);
/*
 * Restores the backup of an image as POWER_RESTORED, and sets *ret_acked to the number of events
 * that it must contain.  Returns 1 on success.  If the restore fails, returns 0 if no backup had
 * finished, and -1 otherwise.
 */
int power_restore(const struct record_image *im, size_t *ret_acked, struct err *e);
/* A check for power_end(): the store has all acknowledged events and accepts an append. */
int power_check(const struct record_image *im, void *arg, struct err *e);

#endif
