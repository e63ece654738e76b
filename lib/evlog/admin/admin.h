/* admin: the administration of a store: verify, repair, reindex, stat, backup and restore. */
#ifndef SHOAL_EVLOG_ADMIN_ADMIN_H
#define SHOAL_EVLOG_ADMIN_ADMIN_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/read/read.h"
#include "evlog/store/store.h"

enum finding_kind {
	FINDING_DAMAGE, /* Bytes in the middle of the log are not valid frames. */
	FINDING_LOST,   /* Acknowledged events were lost at the end of the log. */
	/* The log has a torn tail, which the next writer will truncate.  Not a fault. */
	FINDING_TORN,
	FINDING_ORDER,    /* A sequence, version, back pointer or timestamp is out of order. */
	FINDING_INDEX,    /* The index disagrees with the log.  `evlog reindex` fixes that. */
	FINDING_POISONED, /* A sync has failed, so the store is poisoned. */
	FINDING_SEAL,     /* The seal (last line) of a sealed segment is missing or wrong. */
	FINDING_CLOCK     /* An event has a timestamp in the future.  Not a fault. */
};

struct finding {
	enum finding_kind kind;
	struct damage where;
	char text[160];
};

static inline bool finding_is_fault(enum finding_kind k)
{
	return k != FINDING_TORN && k != FINDING_CLOCK;
}

/* Returns the name of a kind of finding for output, such as "damage" or "lost". */
const char *finding_name(enum finding_kind k);
typedef int finding_fn(const struct finding *f, void *arg, struct err *e);

/*
 * Checks the durable part of the log without changing it: every CRC, and that no sequence is
 * missing.  With `deep`, also checks versions, back pointers and the index.  Calls fn for each
 * finding.  Returns the number of faults (see finding_is_fault()), or -1 on error.
 */
int64_t evlog_verify(struct evlog *s, bool deep, finding_fn *fn, void *arg, struct err *e);

/*
 * Makes a damaged or poisoned store writable again.  Replaces damaged events by stubs, after saving
 * the original segment in lost/.  Truncates the events that a failed sync left unacknowledged, and
 * marks recorded losses as accepted.  Reports each action through fn.
 */
int evlog_repair(struct evlog *s, finding_fn *fn, void *arg, struct err *e);

/* Deletes the index and rebuilds it from the log. */
int evlog_reindex(struct evlog *s, struct err *e);

struct evlog_stat {
	char uuid[33];
	uint64_t events, streams, segments;
	uint64_t events_removed; /* Total number of events that compaction has ever removed. */
	uint64_t last_sequence, durable_sequence;
	uint64_t log_bytes, index_bytes;
	/* Recorded times of the first and last event, or 0 if the store is empty. */
	uint64_t first_time_ns, last_time_ns;
	uint64_t lost_events; /* Total number of acknowledged events that were ever lost. */
	uint64_t lost_open;   /* Number of lost events that repair has not yet accepted. */
	uint32_t poison;      /* The errno value of a failed sync, or 0. */
	bool damaged;
	uint64_t segment_size;
	uint64_t commits, syncs, conflicts, rolls; /* Counters since the machine booted. */
};
int evlog_get_stat(struct evlog *s, struct evlog_stat *st, struct err *e);

/* Calls fn for each recorded loss of acknowledged events that repair has not yet accepted. */
int evlog_each_open_loss(struct evlog *s, finding_fn *fn, void *arg, struct err *e);

/*
 * Backs up a store while it is in use.  Sealed segments are hard-linked where possible, unless
 * `copy` is set, and the active segment is copied up to its last durable event.  The file MANIFEST
 * lists each file with its length and BLAKE2b hash.  An existing backup of the same store is
 * updated.  Sets *ret_last to the last sequence in the backup.
 */
int evlog_backup(struct evlog *s, const char *to, bool copy, uint64_t *ret_last, struct err *e);

/*
 * Creates a store from a backup, checking each file against MANIFEST.  The directory `to` must be
 * missing, empty, or left over from an interrupted restore.
 */
int evlog_restore(const char *from, const char *to, const struct io *io, struct err *e);

/* Reads and checks a backup like evlog_restore(), but creates nothing. */
int evlog_check_backup(const char *from, const struct io *io, struct err *e);

#endif
