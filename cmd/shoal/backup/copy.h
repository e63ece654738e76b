/*
 * copy: saves one store to a backup or restores it, with a pair of functions for each store form.
 */
#ifndef SHOAL_CMD_SHOAL_BACKUP_COPY_H
#define SHOAL_CMD_SHOAL_BACKUP_COPY_H

#include "base/err.h"
#include "host/store.h"
#include "host/tree.h"
#include "shoal.h"

struct save_job {
	struct host_store *store;
	struct tree_dir from; /* The store's directory, accessed with the rights of its owner. */
	int backup;
	int previous; /* Directory of the latest backup that has this store, or -1. */
	const struct host_store *previous_store; /* The store's entry in the previous backup. */
	/* Set if the copy in the previous backup turned out to be damaged. */
	bool previous_was_damaged;
};

struct restore_job {
	const struct host_store *store;
	int backup;
	const char *backup_path;
	const char *target;
	/* The directory at `target`, accessed with the rights of the store's owner. */
	struct tree_dir to;
	bool replaces;    /* Overwrite existing files. */
	bool is_repeated; /* An earlier, incomplete restore has already restored this store. */
};

enum restore_result {
	RESTORE_FAILED = -1,
	RESTORE_DONE,
	RESTORE_NOT_NEEDED, /* The store needs nothing from the backup. */
};

int events_save(struct save_job *j, struct err *e);
enum restore_result events_restore(const struct restore_job *j, struct err *e);

/* Returns true if the directory is an event store with this UUID. */
bool events_has_id(int dir, const char *id);

int files_save(struct save_job *j, struct err *e);
enum restore_result files_restore(const struct restore_job *j, struct err *e);

int fence_save(struct save_job *j, struct err *e);
enum restore_result fence_restore(const struct restore_job *j, struct err *e);

/* ---- shared.c: the keys of raftd's cluster and the records of chordd's ring. */

/* The reason of a store that is left out because it has refused a team's token. */
#define SHARED_TEAM_TOKEN "the access token is limited to prefixes"

struct shared_backup {
	struct host_store *keys, *records; /* NULL if this host uses no cluster, or no ring. */
	const char *host;
	bool always;
	bool has_team_token; /* A server has replied that the token is limited to prefixes. */
	/* Identifies the hour and the ring.  NULL if hosts do not coordinate. */
	const char *prefix;
	struct tool_call lock; /* The dlock process that makes other hosts wait. */
};

/*
 * Saves the cluster and the ring, and records the results in their states.  Unless `always` is set,
 * they are left out if another host has saved both in this hour.  Other hosts wait until
 * shared_finish() is called or this process exits.
 */
void shared_save(struct shared_backup *b, int backup);
/* Lets other hosts skip the stores that were saved.  The backup must already be durable. */
void shared_finish(struct shared_backup *b);
enum restore_result shared_restore(const struct restore_job *j, struct err *e);
/* Returns false if the copy of a cluster or ring is known to have no data apart from locks. */
bool shared_copy_has_data(const char *backup_path, const struct host_store *s);

#endif
