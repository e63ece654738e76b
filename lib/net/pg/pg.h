/*
 * pg: a client of PostgreSQL, for the stores that keep their data there.
 *
 * A struct pg connects when it is first used, and again after its connection has broken or after a
 * fork.  It keeps no state in a pooled session, so it also works through a pooler in
 * transaction mode, provided that callers use no SET and no PREPARE.  If the connection
 * breaks between the queries of a transaction, the next query fails with ECONNRESET.
 *
 * Each store lives in a schema.  In the text of a query, "@s" stands for the name of that schema.
 *
 * Errors have these codes, which map to the usual exit statuses:
 *
 *	ECONNREFUSED  no server can be reached; nothing was sent
 *	EAGAIN        the server cannot do this now, and has done nothing: it is starting, is
 *	              read-only, has no free connection, refuses a login that it has accepted
 *	              before, or a wait for a lock has timed out
 *	ECONNRESET    the connection broke during the query, whose outcome is unknown
 *	ETIMEDOUT     the deadline passed during the query, whose outcome is unknown
 *	EINTR         the stop callback ended the query, whose outcome is unknown
 *	ENOMEM        this process has run out of memory; the outcome of the query is unknown
 *	EPERM         the password was refused, or the role lacks a right
 *	ENOENT        the database does not exist, or an object in it
 *	EOPNOTSUPP    libpq is missing, or the URL, the database or the schema cannot be used
 *	ENOSPC        the server's disk is full
 *	EBADMSG       the server has rejected a value (SQLSTATE classes 22 and 23)
 *	EIO           any other error of the server
 */
#ifndef SHOAL_NET_PG_PG_H
#define SHOAL_NET_PG_PG_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/url/url.h"

#define PG_PARAMS_MAX 128

struct pg;

/*
 * Creates a client without connecting.  The schema is the URL's parameter `store`, or else
 * default_schema.  The parameter password-file names a file with the password, and all other
 * parameters go to libpq.  The URL is copied.  Returns NULL on error.
 */
struct pg *pg_new(const struct url *url, const char *default_schema, struct err *e);
void pg_free(struct pg *pg); /* Accepts NULL. */

/* Returns the store's URL, which names the schema and has no password. */
const struct url *pg_url(const struct pg *pg);
const char *pg_url_text(const struct pg *pg);
const char *pg_schema(const struct pg *pg);

/* Returns the socket of the connection, or -1 if there is none or the server has closed it. */
int pg_socket(struct pg *pg);

/* Closes the connection.  The next query opens a new connection. */
void pg_disconnect(struct pg *pg);

/*
 * Sets a function that is called every 100 ms while the client waits for the server, with the time
 * waited so far.  If it returns true, the call fails with EINTR.
 */
typedef bool pg_stop_fn(void *arg, int64_t waited_ms);
void pg_set_stop(struct pg *pg, pg_stop_fn *stop, void *arg);

/* Returns true for the errors after which the same query may succeed later. */
bool pg_error_is_transient(const struct err *e);
/* Returns true for the errors after which the query may have taken effect. */
bool pg_error_is_unknown(const struct err *e);

/* ---- Queries.  Set `sql`, add the parameters in order, run the query, and free it. */

struct pg_query {
	const char *sql;     /* Without parameters it may have several statements. */
	int64_t deadline_ns; /* A time of clock_mono_ns(), or 0 for no deadline. */
	bool is_literal;     /* The text is a user's, so "@s" is not replaced. */
	/*
	 * A direct connection prepares this query if it is repeated.  Set this only for a single
	 * call outside a transaction, because a cached plan for a table may date from when it was
	 * empty.  A query of a table can limit that age: it is prepared again when plan_epoch
	 * changes.
	 */
	bool may_prepare;
	uint64_t plan_epoch;
	/* These two are set by pg_run(). */
	char sqlstate[6]; /* The code of the server's error, or "". */
	bool has_warning; /* The server has sent a WARNING, as after a cancelled commit. */
	/* private: */
	struct buf bytes;
	uint32_t at[PG_PARAMS_MAX];
	unsigned char form[PG_PARAMS_MAX];
	size_t count;
	uint64_t ticket; /* The number that pg_send_ahead() has given to the request, or 0. */
	const struct libpq *lib;
	struct pg_result *result;
};

void pg_add_text(struct pg_query *q, struct span text); /* The text must not contain a NUL. */
void pg_add_str(struct pg_query *q, const char *text);  /* NULL becomes SQL's null. */
void pg_add_int(struct pg_query *q, int64_t n);
void pg_add_bool(struct pg_query *q, bool value);

/* Begins a parameter of type text[] or bigint[], to which the functions below add elements. */
enum pg_element { PG_TEXTS, PG_BIGINTS };
void pg_add_array(struct pg_query *q, enum pg_element type);
void pg_push_text(struct pg_query *q, struct span text);
void pg_push_int(struct pg_query *q, int64_t n);

/*
 * Runs a query, and waits for the result of its last statement.  The query may be run again.  It is
 * never cancelled: after a timeout the connection is closed, and the server may still finish it.
 */
int pg_run(struct pg *pg, struct pg_query *q, struct err *e);

/*
 * Sends a query that only reads, so that the server works while the caller does.  The next pg_run()
 * of this query takes the reply, or runs the query again if anything has gone wrong.  Other queries
 * may run in between, and the caller may also free the query without running it.
 */
void pg_send_ahead(struct pg *pg, struct pg_query *q);

/* Frees the parameters and the result.  The struct can then take new parameters. */
void pg_query_done(struct pg_query *q);

/* These functions read the result.  A null is an empty text, 0 or false. */
size_t pg_rows(const struct pg_query *q);
uint64_t pg_changed_rows(const struct pg_query *q);
struct span pg_text(const struct pg_query *q, size_t row, int column); /* A NUL follows it. */
int64_t pg_int(const struct pg_query *q, size_t row, int column);
bool pg_bool(const struct pg_query *q, size_t row, int column);
bool pg_is_null(const struct pg_query *q, size_t row, int column);

/*
 * Returns 1 if the connection goes directly to the server, 0 for a pooler, or -1 on error.  After
 * pg_open_part() has found its part, this needs no request.
 */
int pg_connects_directly(struct pg *pg, int64_t deadline_ns, struct err *e);

/* ---- Waiting for changes.  A notification is only a hint, so callers must also poll. */

/*
 * Subscribes to the notifications of this schema, unless this connection has done so.  Returns 1 if
 * they will arrive, 0 if the connection goes through a pooler, or -1 on error.  Call it before
 * reading the state that you are going to wait for.
 */
int pg_listen(struct pg *pg, int64_t deadline_ns, struct err *e);

/*
 * Waits for a notification or the deadline.  If `topic` is not NULL, only a notification with that
 * text or with an empty text ends the wait.  Returns true if it makes sense to look again before
 * the deadline.
 */
bool pg_wait(struct pg *pg, const char *topic, int64_t deadline_ns);

/* Sends a notification without waiting for the server. */
void pg_notify(struct pg *pg, const char *topic);

#endif
