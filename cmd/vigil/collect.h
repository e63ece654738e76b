/*
 * collect: moves the files of runs into the event store, for vigil check.
 *
 * A run is on disk before its file is removed.  After a kill in between, the store recognizes the
 * run by its id.  On a full disk the files stay until there is room, and only the table has them.
 */
#ifndef SHOAL_CMD_VIGIL_COLLECT_H
#define SHOAL_CMD_VIGIL_COLLECT_H

#include "vigil/job_store.h"

#define COLLECT_NOTES_MAX 4

struct collector {
	struct job_store *store;
	int64_t now_ns;
	/* Results: */
	struct err full; /* code 0: the disk of the store has room */
	/* Problems of the host, by name and text.  Each is reported once, and once when it ends. */
	struct host_note notes[COLLECT_NOTES_MAX];
	size_t note_count;
	/* Private: */
	struct buf done; /* files that can be removed when their records are on disk */
};

int collect_runs(struct collector *c, struct err *e);

/* Commits the added records.  A full disk is not an error: it sets c->full. */
int collector_commit(struct collector *c, struct err *e);

#endif
