/* pg_schema: creates and checks the parts of a schema, and describes the server. */
#ifndef SHOAL_NET_PG_PG_SCHEMA_H
#define SHOAL_NET_PG_PG_SCHEMA_H

#include "net/pg/pg.h"

/* ---- Schemas. */

/*
 * A set of tables and functions in a schema, with a version.  The table `parts` lists the parts of
 * a schema.  Each part also gets the function @s.has_listeners(), which shows a writer whether a
 * notification is needed.
 */
struct pg_part {
	const char *name;
	int format;
	const char *sql;     /* The statements that create the part. */
	const char *routine; /* A routine that those statements create. */
};

/*
 * Checks that this program can use a part of the schema.  If the part is missing, creates it if
 * `create` is set, and otherwise fails with ENOENT.  Returns 1 if this call has created it, or 0.
 * Fails with EOPNOTSUPP if the part exists without its initial rows, which `shoal init` adds.
 */
int pg_open_part(struct pg *pg, const struct pg_part *part, bool create, int64_t deadline_ns,
                 struct err *e);

/* ---- The server. */

/*
 * An SQL condition that is true if the operator has accepted a problem in the comment on the
 * database.  The comment applies to all hosts, any role can read it, and it needs no superuser.
 */
#define PG_IS_ACCEPTED(id)                                                         \
	"exists (select from pg_database d where datname = current_database() and" \
	" shobj_description(d.oid, 'pg_database') like '%shoal: accept " id "%')"

struct pg_server {
	char version[32];
	int64_t now_ns;
	bool is_pooled;
	bool has_fsync;          /* fsync and full_page_writes are on, or need not be. */
	bool has_sync_standby;   /* The setting synchronous_standby_names is not empty. */
	bool is_async_accepted;  /* The operator has accepted asynchronous standbys. */
	unsigned standbys;       /* Number of connected standbys. */
	unsigned sync_needed;    /* Number of standbys that must confirm each commit. */
	unsigned sync_connected; /* Number of connected standbys that the setting names. */
};

int pg_describe_server(struct pg *pg, struct pg_server *ret, int64_t deadline_ns, struct err *e);

/*
 * Returns 1 if one transaction keeps an exclusive lock on a table of the schema for held_ms, and
 * sets *ret_pid to its server process, or to 0 for a prepared transaction.  Returns 0 as soon as
 * the table is free, has another holder or does not exist, or -1 on error.
 */
int pg_find_long_lock(struct pg *pg, const char *table, int64_t held_ms, int64_t *ret_pid,
                      int64_t deadline_ns, struct err *e);

#endif
