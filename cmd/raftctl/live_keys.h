/*
 * live_keys: protects the keys that running jobs depend on from being rolled back by an import or
 * restore.
 */
#ifndef SHOAL_RAFTCTL_LIVE_KEYS_H
#define SHOAL_RAFTCTL_LIVE_KEYS_H

#include "raftctl.h"

struct live_keys {
	/* An array of struct key_entry, sorted by key.  Only their keys and values are set. */
	struct buf items;
};

/*
 * Returns true if the key is a lock of dlock, or another key that dlock stores next to its locks.
 */
bool key_belongs_to_dlock(struct span key);
/* Returns true for the keys in which dlock records the slots and runs of --once jobs. */
bool key_is_job_record(struct span key);

/*
 * Lists the keys that are locked by a session.  `prefixes` is empty for all keys, or else the
 * result of raftd_own_prefixes().
 */
void live_keys_held(struct daemon_client *st, struct span prefixes, struct live_keys *ret);
/* Lists the keys in which dlock records the slots and runs of each job. */
void live_keys_slots(struct daemon_client *st, struct live_keys *ret);
bool live_keys_has(const struct live_keys *list, struct span key);
void live_keys_done(struct live_keys *list);

/* Writes the job records from live_keys_slots() back after a restore.  Returns false on error. */
bool restore_job_records(struct daemon_client *st, const struct live_keys *before);

#endif
