/* describe: makes complete alerts, with summary and output, from the incidents in the table. */
#ifndef SHOAL_VIGIL_NOTIFY_DESCRIBE_H
#define SHOAL_VIGIL_NOTIFY_DESCRIBE_H

#include <stddef.h>

#include "base/arena.h"
#include "base/err.h"
#include "vigil/store/job_store.h"
#include "vigil/table/alert.h"

struct describer {
	struct job_store *store;
	/* Owns the texts of the alerts, which therefore stay valid when the table changes. */
	struct arena *memory;
	size_t outputs_left; /* How many more alerts may include the output of their run. */
};

/*
 * Makes the alert or resolution for an incident.  It includes the output of the run that caused the
 * incident, except in the resolution of an alert that was already sent.  Output that cannot be read
 * is replaced by the error.  Fails with ENOMEM.
 */
int describe_alert(struct describer *d, const struct incident_ref *ref, struct alert *ret,
                   struct err *e);

/* Appends the job's program and crontab line, as they were last recorded. */
void describe_job_command(struct buf *b, struct job_store *store, const struct job_entry *job);

#endif
