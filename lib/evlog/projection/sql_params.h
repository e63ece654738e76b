/*
 * sql_params: rewrites the placeholders of an SQL statement from SQLite's form to PostgreSQL's, and
 * reduces a script to its tokens.
 *
 * Pure.  "?" becomes "$N" with the next number, and "?N" becomes "$N".  Strings, quoted names and
 * comments are recognized by PostgreSQL's rules, and copied unchanged.
 */
#ifndef SHOAL_EVLOG_PROJECTION_SQL_PARAMS_H
#define SHOAL_EVLOG_PROJECTION_SQL_PARAMS_H

#include "base/buf.h"

/*
 * Appends the statement without a final semicolon.  A question mark is also an operator of
 * PostgreSQL, so it is left alone if the statement has no arguments or already uses "$N".  Fails
 * with EBADMSG unless the text is exactly one statement.
 */
int sql_put_dollar_params(struct buf *out, struct span sql, bool has_args, struct err *e);

enum sql_dialect { SQL_POSTGRES, SQL_SQLITE };

/*
 * Appends a form of a script that does not depend on comments, white space and empty statements.
 * It serves only to compare scripts.  Models store its hash, so the form must not change.
 */
void sql_put_tokens(struct buf *out, struct span sql, enum sql_dialect dialect);

#endif
