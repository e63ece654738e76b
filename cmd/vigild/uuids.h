/*
 * uuids: the registered ping UUIDs, and the job of each.
 *
 * A UUID is a secret, so only its hash is stored: BLAKE2b-256 of its text in lower case.  The file
 * has a line "HASH JOB" for each UUID.  It is kept separately from the events, because events
 * expire.
 */
#ifndef SHOAL_VIGILD_UUIDS_H
#define SHOAL_VIGILD_UUIDS_H

#include "base/hash.h"
#include "os/log.h"
#include "vigil/protocol/ping.h"

#define UUIDS_MAX      20000
#define UUIDS_HASH_LEN (2 * (size_t)HASH_BLAKE2B_LEN)
/* This many leading digits of the hash serve as the public id of a UUID. */
#define UUIDS_ID_LEN   12

struct uuid_entry {
	char hash[UUIDS_HASH_LEN + 1];
	char job[PING_SLUG_MAX + 1];
};

struct uuids {
	struct uuid_entry *list;
	size_t count;
	int dir;
};

/*
 * Loads the registered UUIDs.  A damaged line is logged and skipped, so that the other jobs are
 * still monitored.
 */
int uuids_open(struct uuids *u, const char *dir, const struct log *log, struct err *e);
void uuids_close(struct uuids *u);

/* Writes the hash of a UUID in hexadecimal. `uuid` must satisfy id_is_uuid(). */
void uuids_hash(char to[UUIDS_HASH_LEN + 1], struct span uuid);
/* Returns the job of a UUID, or NULL if the text is not a registered UUID. */
const char *uuids_find(const struct uuids *u, struct span text);

/*
 * Registers a UUID, or does nothing if it is already registered.  Fails with EOVERFLOW if UUIDS_MAX
 * are registered.  Like uuids_remove(), it changes nothing unless the change is durable.
 */
int uuids_add(struct uuids *u, const struct uuid_entry *entry, struct err *e);
/*
 * Removes those UUIDs of a job whose hash begins with `id`.  Returns their number, or -1 on error.
 */
int uuids_remove(struct uuids *u, const char *job, const char *id, struct err *e);

#endif
