/*
 * filter: evaluates Consul's `?filter=` expressions, which select elements from a list.
 *
 *	Node == "db1" and (Meta.rack != "a" or not "wan" in TaggedAddresses)
 *
 * Pure.  An expression is evaluated on the JSON of each element.  It may use parentheses and the
 * operators `==`, `!=`, `in`, `not in`, `contains`, `not contains`, `is empty`, `is not empty`,
 * `and`, `or` and `not`.  The regular expression operator `matches` is refused.  A selector must
 * start with an existing top-level field.  A missing nested field is not an error, but is not equal
 * to any value.
 */
#ifndef SHOAL_RAFTD_CONSUL_FILTER_H
#define SHOAL_RAFTD_CONSUL_FILTER_H

#include "base/err.h"
#include "base/json/json.h"
#include "base/span.h"

/* Maximum number of operators that can be waiting for an operand. */
#define CONSUL_FILTER_DEPTH_MAX 64

/*
 * Returns 1 if the object matches the expression, 0 if it does not, or -1 with EINVAL for an
 * invalid expression or with ENOMEM.
 */
int consul_filter_matches(struct span expression, const struct json_value *object, struct err *e);

#endif
