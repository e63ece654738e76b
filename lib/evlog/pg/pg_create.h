/* pg_create: creates and checks the schema of an event store. */
#ifndef SHOAL_EVLOG_PG_PG_CREATE_H
#define SHOAL_EVLOG_PG_PG_CREATE_H

#include "evlog/store/store.h"
#include "net/pg/pg.h"

#define PG_OPEN_MS 60000 /* The longest time for each query that opens or creates a store. */

/* An SQL expression for the oldest format that a program must know to use the log. */
#define PG_LOG_FORMAT_SQL "(select oldest_client from @s.parts where name = 'log')"

/* The texts of the SQL files that create a log, in their order.  NULL ends the list. */
extern const char *const pg_log_sql_files[];

/* Creates a client for a URL.  Without default_schema, the default is evlog's schema. */
struct pg *pg_log_new_client(const char *text, const char *default_schema, struct err *e);
int pg_log_create(const char *path, const struct evlog_init *init, struct err *e);
/* Fails with EVLOG_NO_STORE if the database has no such store. */
int pg_log_check_part(struct pg *client, int64_t deadline_ns, struct err *e);

#endif
