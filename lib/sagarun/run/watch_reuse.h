/*
 * watch_reuse: a watcher that runs many attempts, one after the other.
 *
 * For a short command, forking a watcher and a watchdog and opening the store cost more than the
 * command itself.  The runners of a worker therefore keep their watcher for the next attempt.  Such
 * a watcher cannot use its copy of the runner's memory, so it reads the job's journal itself.
 */
#ifndef SHOAL_SAGARUN_RUN_WATCH_REUSE_H
#define SHOAL_SAGARUN_RUN_WATCH_REUSE_H

#include "os/proc/detached.h"
#include "sagarun/journal/journal.h"

struct watcher;

struct watcher_process {
	struct detached process;
	int socket; /* For orders and replies, or -1 if the watcher runs only one attempt. */
};

struct watcher_reuse {
	/*
	 * Called in the watcher after it has read the journal.  It must repeat the runner's checks
	 * and changes of the journal, and return false if the job must not run.
	 */
	bool (*accept_job)(void *arg, struct saga_journal *j);
	void *arg;
	struct watcher_process idle; /* Its pid is 0 if no watcher is idle. */
};

/* Passes an attempt to the idle watcher, or else to a new watcher, which is stored in *ret. */
int watcher_reuse_start(struct watcher_reuse *r, const struct watcher *w,
                        struct watcher_process *ret, struct err *e);

/*
 * Takes back a watcher whose socket has become readable.  The watcher becomes the idle watcher if
 * it is able to continue and may_keep is set.  Otherwise this function waits for it to exit.
 */
void watcher_reuse_finish(struct watcher_reuse *r, struct watcher_process *p, bool may_keep);

/* Ends the idle watcher, if any, whose handle of the store keeps old files from being freed. */
void watcher_reuse_close(struct watcher_reuse *r);

#endif
