/*
 * sign: signs the records of a journal, so that a user can recognize the records that they wrote.
 *
 * In a shared store, any writer could add a step or an output to another user's saga, and that
 * user's sagarun would then run it.  Each record in such a store therefore has an attribute "mac",
 * a keyed hash of the stream and of the event's id, type and data.  Only the writer knows the
 * signing key.  The key is simply hashed first, which is safe because BLAKE2b is not open to length
 * extension.
 *
 * Each saga has a new key, so a record cannot be replayed in another saga, even a later saga with
 * the same id.  The id of a record contains its version, or the number of the attempt that it ends,
 * so a record cannot be moved either.  Truncation is detected by remembering the length of the
 * journal.
 *
 * Pure.
 */
#ifndef SHOAL_SAGARUN_JOURNAL_SIGN_H
#define SHOAL_SAGARUN_JOURNAL_SIGN_H

#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"

#define SIGN_KEY_LEN 32

struct saga_sign {
	bool has_key; /* Without a key, no record is accepted as the caller's. */
	unsigned char key[SIGN_KEY_LEN];
	uint32_t next; /* Version of the next record when the journal was last read. */
	/* For messages: the other users that can write the store, or have written to it. */
	const char *others;
	/* For messages: other users may have written to the store before it was restored. */
	bool is_restored;
	/* Called with each new value of `next`, to save it for later runs.  May be NULL. */
	void (*keep)(void *arg, uint32_t next);
	void *arg;
};

struct sign_record {
	struct span stream, id, type, data;
};

/* Appends the attribute "mac":"...", without a comma. */
void sign_put_mac(struct buf *to, const struct saga_sign *s, const struct sign_record *r);

/* Returns true if the attributes contain the correct signature for the record. */
bool sign_verify(struct span attributes, const struct saga_sign *s, const struct sign_record *r);

#endif
