/*
 * pg_prepare: prepares the queries that a connection repeats.
 *
 * Parsing and planning are a large part of the cost of a short call.  A prepared statement
 * belongs to one server process, so only a direct connection can use it.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "net/pg/pg_impl.h"

/* Preparing costs round trips, which a process that makes only a few requests would not regain. */
#define RUNS_BEFORE_PREPARING 4

int pg_is_direct(struct pg *pg, struct pg_waiting w, struct err *e)
{
	struct pg_query q = {0};

	/* A pooler makes up the process id that it reports at login. */
	if (pg->route == PG_ROUTE_UNKNOWN &&
	    pg_await_own_request(pg, pg->lib.sendQuery(pg->conn, "select pg_backend_pid()"), &q, w,
	                         e) == 0)
		pg->route = pg_int(&q, 0, 0) == pg->lib.backendPID(pg->conn) ? PG_ROUTE_DIRECT
		                                                             : PG_ROUTE_POOLED;
	pg_query_done(&q);
	return pg->route == PG_ROUTE_UNKNOWN ? -1 : pg->route == PG_ROUTE_DIRECT;
}

/* Returns the entry for the text in pg->sql, or NULL if the table is full. */
static struct pg_statement *find_pg_statement(struct pg *pg)
{
	static const unsigned char key[HASH_SIP_KEY_LEN] = {0};
	const uint64_t hash = hash_sip(key, pg->sql.data, pg->sql.len);
	struct pg_statement *s = pg->statements;

	for (; s < pg->statements + pg->statement_count; s++)
		if (s->hash == hash)
			return s;
	if (pg->statement_count == PG_STATEMENTS_MAX)
		return NULL;
	pg->statement_count++;
	*s = (struct pg_statement){.hash = hash};
	/* If a proxy shares sessions unnoticed, a name still cannot stand for another query. */
	snprintf(s->name, sizeof(s->name), "shoal_%016" PRIx64, hash);
	return s;
}

static int prepare_pg_statement(struct pg *pg, struct pg_statement *s, struct pg_waiting w,
                                struct err *e)
{
	struct pg_query q = {0};
	int r = pg_is_direct(pg, w, e);

	if (r <= 0)
		return r;
	r = pg_await_own_request(pg, pg->lib.sendPrepare(pg->conn, s->name, pg->sql.data, 0, NULL),
	                         &q, w, e);
	s->is_prepared = r == 0;
	/* If the server rejects the text, running it unprepared reports that in the usual way. */
	if (q.sqlstate[0] != '\0' && pg->lib.status(pg->conn) == CONNECTION_OK)
		r = 0;
	pg_query_done(&q);
	return r;
}

int pg_choose_statement(struct pg *pg, struct pg_waiting w, struct pg_statement **ret,
                        struct err *e)
{
	struct pg_statement *s = find_pg_statement(pg);

	*ret = NULL;
	if (s == NULL)
		return 0;
	if (s->runs <= RUNS_BEFORE_PREPARING && s->runs++ == RUNS_BEFORE_PREPARING &&
	    prepare_pg_statement(pg, s, w, e) < 0)
		return -1;
	if (s->is_prepared)
		*ret = s;
	return 0;
}
