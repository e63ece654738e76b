/*
 * detached: runs a function in a process of its own, which continues after our death.
 *
 * It has a session of its own, so that no terminal signals reach it.  SIGPIPE is ignored, as the
 * reader of our output may have exited.  Its memory is a copy of ours.  Blocked signals stay
 * blocked.
 */
#ifndef SHOAL_OS_PROC_DETACHED_H
#define SHOAL_OS_PROC_DETACHED_H

#include <sys/types.h>

#include "base/err.h"

struct detached_spec {
	int (*run)(void *arg); /* returns the exit status */
	void *arg;
	/* The descriptors that stay open besides 0 to 2; negative entries are ignored. */
	const int *keep;
	size_t keep_count;
	bool keeps_inherited; /* also the descriptors that our caller has passed to us */
	const char *name;     /* The name that ps(1) shows, or NULL for "shoal-step". */
	bool ends_with_us;    /* The kernel kills the process when we die. */
};

/* A detached process.  A zeroed struct means that it was not started. */
struct detached {
	pid_t pid;
	int pidfd; /* readable when it has ended */
};

int detached_fork(struct detached *t, const struct detached_spec *spec, struct err *e);

/*
 * Like detached_fork(), with a socket pair for packets.  The child finds its end in *theirs.
 * Returns our end, or -1 on error.
 */
#define DETACHED_KEEP_MAX 8 /* The limit on spec.keep_count. */
int detached_fork_with_socket(struct detached *t, struct detached_spec spec, int *theirs,
                              struct err *e);

/*
 * Replaces a descriptor with /dev/null, for use in the detached process.  Returns false on failure.
 */
bool detached_drop_stream(int fd);

/*
 * Makes exit(3) close `socket`, and then wait a short time until the pipe `done` has no writer.  A
 * helper thereby finishes its work before a container ends.  Only the last pair is remembered.
 */
void detached_await_at_exit(int socket, int done);

/* Closes a socket, which may be the one above.  Without `awaits`, the exit no longer waits. */
void detached_close_socket(int socket, bool awaits);

void detached_signal(const struct detached *t, int signal);

/* Waits for the process to exit.  Returns its exit status, or -1 if a signal killed it. */
int detached_wait(struct detached *t);

#endif
