#include "dlock/pg/pg_lock_schema.h"

#define SCHEMA_FORMAT 1

extern const char lock_schema_sql[];

int lock_open_schema(struct pg *pg, bool create, int64_t deadline_ns, struct err *e)
{
	const struct pg_part part = {"locks", SCHEMA_FORMAT, lock_schema_sql, "lock_acquire"};

	return pg_open_part(pg, &part, create, deadline_ns, e);
}
