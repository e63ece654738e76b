/*
 * attachment: bytes that belong to an event but are kept outside the log, such as a job's output.
 *
 * Readers of the log never load an attachment, and it can change after its event was written.  It
 * consists of pieces, between which bytes may be missing.  It is not synced, backed up or exported.
 * The commit that deletes a stream also removes its attachments.
 */
#ifndef SHOAL_EVLOG_STORE_ATTACHMENT_H
#define SHOAL_EVLOG_STORE_ATTACHMENT_H

#include "evlog/store/store.h"

#define ATTACHMENT_BYTES_MAX (32u << 20) /* Readers refuse or ignore more than this. */

struct attachment {
	const char *stream;
	uint64_t seq; /* Sequence of the event. */
};

struct attachment_piece {
	uint64_t position;
	struct span bytes;
};

enum attachment_write { ATTACHMENT_APPEND, ATTACHMENT_REPLACE };

/* Fails with EOPNOTSUPP or EPERM if this handle can never write attachments. */
int attachment_check_store(struct evlog *s, struct err *e);

/*
 * Writes pieces in the order of their positions.  The first write, and the write after a failure,
 * must replace.  A server gets a single request with a short time limit.
 */
int attachment_write(struct evlog *s, struct attachment a, enum attachment_write how,
                     const struct attachment_piece *pieces, size_t count, struct err *e);

/*
 * Calls fn for the pieces that end after the position `from`, in the order of their positions.
 * Pieces may overlap.  A missing attachment has no pieces.
 */
typedef void attachment_fn(const struct attachment_piece *piece, void *arg);
int attachment_read(struct evlog *s, struct attachment a, uint64_t from, attachment_fn *fn,
                    void *arg, struct err *e);

#endif
