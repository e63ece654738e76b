/*
 * rate_store: rate limits that processes share, in files on one machine, or in Redis, raftd or
 * PostgreSQL for several machines.
 *
 *	struct rate_turn t = {.name = "mail", .rules = rules, .max_ns = INT64_MAX};
 *	if (rate_store_open(&s, &options, &e) == 0)
 *		n = rate_store_reserve(&s, &t, wait_deadline_ms(5000), &e);
 *	rate_store_close(&s);
 *
 * All stores follow the algorithm of guard/rate.h.  They use the store's clock, so the clocks of
 * the clients do not matter: Redis and PostgreSQL report their time, and raftd the remaining time
 * of a session.  Consul is the exception; see rate_raftd.c.
 *
 * Calls fail with the RATE_ codes below, EPERM, EOPNOTSUPP if the store cannot keep rate
 * limits, or other errno values.
 */
#ifndef SHOAL_GUARD_RATE_STORE_H
#define SHOAL_GUARD_RATE_STORE_H

#include "guard/guard_name.h"
#include "guard/rate.h"
#include "net/store_access.h"

/* The store does not reply, or is temporarily unable to handle the request. */
#define RATE_UNAVAILABLE  ECONNREFUSED
/* PostgreSQL is read-only, starting or out of connections, and has reserved no turn. */
#define RATE_BUSY         1750
/* The database that a URL of PostgreSQL names does not exist. */
#define RATE_NO_DATABASE  1751
/* PostgreSQL has reported another error, such as a full disk. */
#define RATE_SERVER_ERROR 1752

struct rate_store {
	struct store_access options;
	/* The operations of this kind of store, or NULL if the store is not open. */
	const struct rate_backend *kind;
	/* If not empty, rate_store_list() may omit limits other than these NUL-terminated names. */
	struct span wanted;
	void *link; /* The connection, whose type depends on the kind of store. */
};

struct rate_turn {
	const char *name; /* Name of the limit, validated by guard_name_check(). */
	struct rate_rules rules;
	/* Longest acceptable wait.  No turn is reserved if the wait would be longer. */
	int64_t max_ns;
	/* Results, for the caller to read: */
	int64_t wait_ns;  /* Time until our turn.  It is also set if no turn was reserved. */
	bool was_damaged; /* The stored state was unreadable, so the limit was reset. */
};

/*
 * Opens the store without sending a request.  The pointers in `options` are borrowed until
 * rate_store_close(), which must be called even after a failure.
 */
int rate_store_open(struct rate_store *s, const struct store_access *options, struct err *e);
void rate_store_close(struct rate_store *s); /* Also accepts a zeroed struct. */

/*
 * Reserves a turn.  Returns 1 if the caller may proceed after t->wait_ns, 0 if the wait would
 * exceed t->max_ns and nothing was reserved, or -1 on error.
 */
int rate_store_reserve(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
                       struct err *e);

/*
 * Removes a limit, including its stored rate.  Returns 1 on success, 0 if there is no limit of that
 * name, or -1 on error.
 */
int rate_store_remove(struct rate_store *s, const char *name, int64_t deadline_ns, struct err *e);

/*
 * rate_store_list() calls show() for each limit, in no particular order.  t->wait_ns is the wait of
 * a request that arrives now.
 */
typedef void rate_show(void *arg, const struct rate_turn *t);
int rate_store_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                    struct err *e);

/* Returns the current time of this machine's clocks. */
struct rate_time rate_time_now(void);

#endif
