#include "dlock/pg/pg_lock_schema.h"

#define SCHEMA_FORMAT 1

extern const char lock_schema_sql[];

int lock_open_schema(struct pg *pg, bool create, int64_t deadline_ns, struct err *e)
{
	const struct pg_part part = {
	    .name = "locks", .format = SCHEMA_FORMAT, .sql = lock_schema_sql};

	return pg_open_part(pg, &part, create, deadline_ns, e);
}
