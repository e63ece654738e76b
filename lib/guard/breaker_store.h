/*
 * breaker_store: circuit breakers that processes share, in a directory on one host, or in Redis for
 * several hosts.
 *
 *	struct breaker_update u = {.name = "api", .mode = BREAKER_CREATE, .apply = trip};
 *	if (breaker_store_open(&s, &location, &e) == 0)
 *		n = breaker_store_update(&s, &u, &e);
 *	breaker_store_close(&s);
 *
 * A store only loads and saves the state, and provides the clock.  The rules are in breaker.h.
 *
 * Each host keeps a local copy of the last state that it has seen on the server.  If the server
 * fails, the store switches to that copy until it is closed.  The copy is never written back.
 *
 * Calls fail with BREAKER_UNAVAILABLE, EPROTO for the state of a newer version, EOPNOTSUPP if the
 * store cannot keep breakers, or other errno values.
 */
#ifndef SHOAL_GUARD_BREAKER_STORE_H
#define SHOAL_GUARD_BREAKER_STORE_H

#include "guard/breaker_file.h"
#include "net/store_access.h"

/* The server does not reply, or cannot handle the request now. */
#define BREAKER_UNAVAILABLE ECONNREFUSED

struct breaker_location {
	/* If access.dir is -1 and the URL names a directory, the store opens that directory. */
	struct store_access access;
	/* For a server: the directory for local copies, whose parent must exist, or NULL. */
	const char *local_path;
};

struct breaker_store {
	/* The state after the last update, and the time by the store's clock when it was loaded. */
	struct breaker b;
	struct breaker_time now;
	bool was_damaged; /* The last update found the state damaged, and began with a new state. */
	bool is_shared;   /* The store is a server, and has not switched to the local copy. */
	/* Why the store has switched to the local copy.  The code is 0 if it has not. */
	struct err server_error;
	/* Shortens waits, by clock_mono_ns().  breaker_store_open() sets it to WAIT_FOREVER. */
	int64_t deadline_ns;
	/* The ids of the probes that enclose this process (breaker_call.h), or NULL. */
	const char *enclosing_probes;
	/*
	 * apply() sets this if it has only counted a success that cannot close the breaker.  After
	 * a conflict, a server queues the success, so that the update need not be repeated.
	 */
	const struct breaker_ticket *plain_success;

	/* The remaining members are private. */
	const struct breaker_backend *kind; /* NULL if the store is not open. */
	struct breaker_location location;
	int dir; /* The directory of the breakers or of their local copies, or -1. */
	char name[STATE_NAME_MAX + 1];
	struct breaker_file file; /* The file or the local copy of the breaker `name`. */
	struct breaker_server *server;
};

enum breaker_mode {
	BREAKER_INSPECT,  /* Only read.  Never create a breaker or use its local copy. */
	BREAKER_EXISTING, /* Change a breaker if it exists. */
	BREAKER_CREATE,   /* Change a breaker, which is created if it is missing. */
};

enum breaker_write {
	BREAKER_WRITE_NOTHING,
	BREAKER_WRITE_STATE,
	/* Add 1 to the number of refused calls.  This never conflicts with other updates. */
	BREAKER_WRITE_REFUSAL,
};

struct breaker_update {
	const char *name;
	enum breaker_mode mode;
	/*
	 * Examines and changes s->b at the time s->now.  Returns an enum breaker_write, or -1 on
	 * error.  It is called again with a newer state if another host has changed the breaker in
	 * the meantime.  If NULL, the state is only loaded.
	 */
	int (*apply)(struct breaker_store *s, void *arg, struct err *e);
	void *arg;
};

/*
 * Opens the store without sending a request.  The pointers and the descriptor in `location` are
 * borrowed until breaker_store_close(), which must be called even after a failure.
 */
int breaker_store_open(struct breaker_store *s, const struct breaker_location *location,
                       struct err *e);
void breaker_store_close(struct breaker_store *s); /* Also accepts a zeroed struct. */

/*
 * Loads, changes and saves a breaker atomically.  Returns 1 on success, 0 if there is no breaker of
 * that name, or -1 on error.
 */
int breaker_store_update(struct breaker_store *s, const struct breaker_update *u, struct err *e);

/*
 * Tries to make this process the probe.  Call this only from apply(), which must then return
 * BREAKER_WRITE_STATE.  Returns 1 on success, 0 if another probe is running and is not overdue, or
 * -1 on error.  In a directory the claim ends when the store is closed.  On a server it ends when
 * s->b.probed_ns is set to 0.
 */
int breaker_store_claim_probe(struct breaker_store *s, struct err *e);

/* Appends the sorted names of all breakers, each followed by a NUL. */
int breaker_store_list(struct breaker_store *s, struct buf *ret, struct err *e);

/* Returns the current time of this host's clocks, with new random bits. */
struct breaker_time breaker_now(void);

#endif
