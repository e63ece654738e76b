/* pg_impl: the definition of struct pg, and the functions that the files of lib/net/pg share. */
#ifndef SHOAL_NET_PG_PG_IMPL_H
#define SHOAL_NET_PG_PG_IMPL_H

#include <sys/types.h>

#include "net/pg/libpq.h"
#include "net/pg/pg.h"

#define PG_STATEMENTS_MAX 16

enum pg_route { PG_ROUTE_UNKNOWN, PG_ROUTE_DIRECT, PG_ROUTE_POOLED };

/* A query with may_prepare that the current connection has run. */
struct pg_statement {
	uint64_t hash; /* The hash of its text. */
	unsigned runs;
	uint64_t plan_epoch;
	bool is_prepared;
	char name[32];
};

/* The forms of a parameter, in pg_query.form. */
enum pg_form { PG_FORM_NULL, PG_FORM_TEXT, PG_FORM_BINARY };

struct pg {
	struct libpq lib;
	struct buf url_text;
	struct url url;
	const char *schema; /* It points into `url`. */
	pg_stop_fn *stop;
	void *stop_arg;
	struct buf sql;    /* The text of the current query, with the name of the schema. */
	size_t first_host; /* The host to try first, which is the host that worked last. */
	bool has_logged_in;
	/* The ticket of the last pg_send_ahead(), and its reply once that has been read. */
	struct pg_query ahead;
	uint64_t tickets; /* The number of such requests so far. */

	/* The remaining members describe the current connection. */
	PGconn *conn; /* NULL if there is no connection. */
	pid_t owner;  /* The process that has opened it. */
	ino_t socket_inode;
	enum pg_route route;
	struct pg_statement statements[PG_STATEMENTS_MAX];
	size_t statement_count;
	bool is_listening;
	bool has_unread_reply; /* The reply to pg_send_ahead() has not been read yet. */
	bool has_warning;
};

/* Returns true if this process has a connection.  A connection of the parent is given up. */
bool pg_is_connected(struct pg *pg);
int pg_connect(struct pg *pg, int64_t deadline_ns, struct err *e);

/* The state of one call that waits for the server. */
struct pg_waiting {
	int64_t begin_ns, deadline_ns;
};

/* Waits for these poll(2) events on the connection.  Fails with ETIMEDOUT or EINTR. */
int pg_await_socket(const struct pg *pg, short events, struct pg_waiting w, struct err *e);

/*
 * Reads the reply to a request that the client makes before its caller's query.  `was_sent` is the
 * result of libpq's function.  After an error, the outcome of the caller's query is known.
 */
int pg_await_own_request(struct pg *pg, int was_sent, struct pg_query *reply, struct pg_waiting w,
                         struct err *e);

/* Queries whether a new connection accepts writes.  Fails with EAGAIN if it is read-only. */
int pg_check_writable(struct pg *pg, struct pg_waiting w, struct err *e);

/* Reads the reply to pg_send_ahead() into pg->ahead.  If that fails, the connection is closed. */
void pg_read_pending_reply(struct pg *pg, int64_t deadline_ns);

/* Returns the code of struct err for an error of the server. */
int pg_code_of_error(const char *sqlstate, const char *message);

/* Sets an error from the first line of a message of libpq, and returns -1. */
int pg_set_error(struct err *e, int code, const char *message);

/* Sets an error from libpq's verbose message about a failed connection, and returns -1. */
int pg_set_connect_error(struct err *e, const char *message);

/* Sets pg->route from a result of pg_backend_pid(). */
void pg_set_route(struct pg *pg, int64_t backend_pid);

#endif
