/* pg_lock_schema: the part of a schema that keeps locks. */
#ifndef SHOAL_DLOCK_PG_PG_LOCK_SCHEMA_H
#define SHOAL_DLOCK_PG_PG_LOCK_SCHEMA_H

#include "net/pg/pg_schema.h"

#define LOCK_DEFAULT_SCHEMA "shoal_dlock"

/*
 * Creates or checks the tables for locks in a client's schema, like pg_open_part().  They come with
 * two SQL functions for other parts of the schema: @s.holds_lock(name, owner) and
 * @s.lock_is_held(name).  A name that begins with a comma is internal, and `dlock` does not list
 * it.
 */
int lock_open_schema(struct pg *pg, bool create, int64_t deadline_ns, struct err *e);

#endif
