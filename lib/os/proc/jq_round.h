/*
 * jq_round: detects numbers that jq rounds, so that no program silently returns a wrong one.
 *
 * Pure. jq 1.6 converts all numbers to doubles, 1.7 and later those that it computes with: the id
 * 50000000014435121 becomes 50000000014435120, and two rows become one.  Whether that matters
 * depends on the program.  So a value with such numbers is given to the program in five versions
 * (jq_put_versions): unchanged; with the numbers rounded; with the next smaller doubles; with the
 * next greater ones; and with a different number for each.  The output of the program is right when
 * it is the same for all versions, or when jq has kept the text of the number, which the first two
 * versions show:
 *
 *	[.[] | [program]] | _exact("reason")	# JQ_EXACT; the first one, or an error
 */
#ifndef SHOAL_OS_PROC_JQ_ROUND_H
#define SHOAL_OS_PROC_JQ_ROUND_H

#include "base/buf.h"
#include "base/span.h"

#define JQ_VERSIONS "5"

/* Two jq definitions, for an array of the outputs for each version; _exact fails with $why. */
#define JQ_EXACT                                                      \
	"def _is_exact: .[0] as $x | ([.[2:][] | . == $x] | all) or " \
	"($x | tojson) != (.[1] | tojson); "                          \
	"def _exact($why): if _is_exact then .[0] else error($why) end; "

/* Returns true if the JSON text, which must be valid, contains a number that jq would round. */
bool jq_would_round(struct span json);

/* Appends the five versions of a value (see the top of this file), separated by commas. */
void jq_put_versions(struct buf *out, struct span json);

/*
 * Appends the value with an object like {"number":"50000000014435121"} in place of each number that
 * jq would round.  This suits programs that only compare values.
 */
void jq_put_exact(struct buf *out, struct span json);

/*
 * Appends, as a JSON string, an error message about the first number that jq would round: ".data.id
 * is 50000000014435121, which jq rounds to 50000000014435120: ..."
 */
void jq_put_rounding_error(struct buf *out, struct span json);

#endif
