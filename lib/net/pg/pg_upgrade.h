/* pg_upgrade: builds the statement that upgrades a part of a schema; see docs/dev/schemas.md. */
#ifndef SHOAL_NET_PG_PG_UPGRADE_H
#define SHOAL_NET_PG_PG_UPGRADE_H

#include "base/buf.h"

#define PG_REVISION 5

/* Replaces each occurrence of `name` in the C string in *text. */
void pg_fill_placeholder(struct buf *text, const char *name, const char *value);

/* Returns false if the name cannot go into the quoted strings of the statement. */
bool pg_can_upgrade_schema(const char *schema);

/* Appends the statement as a C string.  `routine` is the part's main routine. */
void pg_put_upgrade(struct buf *sql, const char *schema, const char *part, const char *routine,
                    const char *const *files);

#endif
