/* rate_postgres: the part of a schema that keeps rate limits. */
#ifndef SHOAL_GUARD_RATE_POSTGRES_H
#define SHOAL_GUARD_RATE_POSTGRES_H

#include "net/pg/pg_schema.h"

extern const struct pg_part rate_part;

#endif
