/* direct: reports a run straight to a server, from a job whose host and disk do not last. */
#ifndef SHOAL_CMD_VIGIL_DIRECT_H
#define SHOAL_CMD_VIGIL_DIRECT_H

#include "base/id.h"
#include "os/proc/detached.h"
#include "vigil/run/run_record.h"

/* Set `store`, and zero the other members. */
struct direct_run {
	const char *store; /* The argument of --store, or NULL. */
	char id[ID_UUID_LEN + 1];
	struct detached sender;
};

/* Returns at once. */
void direct_run_begin(struct direct_run *d, const struct run_record *r);

/* Returns false after a warning if the server has not stored the run. */
bool direct_run_end(struct direct_run *d, const struct run_record *r, struct span output);

#endif
