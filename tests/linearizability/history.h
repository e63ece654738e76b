/*
 * history: operations as JSON lines, and as one array for each key.
 *
 *	{"c":1,"op":"put","k":"x","in":7,"out":true,"t0":10,"t1":20}
 *	{"c":2,"op":"get","k":"x","out":7,"v":3,"t0":12,"t1":30}
 *	{"c":1,"op":"cas","k":"x","in":[7,8],"out":false,"t0":31,"t1":40}
 *	{"c":2,"op":"del","k":"x","t0":35,"t1":null}
 *
 *	c    the client, for failure reports; also the session if "s" is missing
 *	op   get, put, cas, del, acquire, release, drop (see model.h)
 *	k    the key; operations on different keys are independent
 *	in   the value written; of a cas [expected,value], and null is "absent"; of acquire, release
 *	     and drop it may be missing, and the value stays
 *	out  true or false; of a get the value, or null if the key was absent
 *	t0   the time of the call; t1 is the time of the reply, or is null or missing if the
 *	     outcome is unknown.  All times come from one clock, with any unit and epoch
 *	if   of cas and del: the version that is expected, 0 for absent; "in" is then just the value
 *	v    the version in the reply
 *	s    the session that acquires, releases or is dropped; of a get, the lock's holder in the
 *	     reply, or null if the lock was free
 *
 * Values, keys, clients and sessions are strings, numbers, true or false; a number and the string
 * of its digits are the same.  t0, t1, v and if are whole numbers below 2^63, as numbers or, where
 * a reader like jq would round them, as strings.  Other members are ignored; so are empty
 * lines and lines that begin with '#'.
 *
 * Pure.  The text has to stay valid only during history_read().
 */
#ifndef SHOAL_LINEARIZABILITY_HISTORY_H
#define SHOAL_LINEARIZABILITY_HISTORY_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "lin.h"

#define HISTORY_LINE_MAX (1u << 20)
#define HISTORY_OPS_MAX  (1u << 26)

struct history_key {
	struct span name;
	struct lin_op *ops; /* the key's operations, in input order */
	size_t ops_n;
};

struct history {
	struct history_key *keys; /* sorted by name */
	size_t keys_n;
	struct span *names; /* the name with the number n is names[n - 1] */
	size_t names_n;
	struct lin_op *ops; /* the operations of all keys */
	size_t ops_n;
	char *text; /* the storage for all names */
};

/*
 * Parses a history and overwrites *h.  Fails with ENOMEM, or with EBADMSG and a message that names
 * the line; *h is then empty.  Call history_done() in either case.
 */
int history_read(struct history *h, const char *p, size_t len, struct err *e);
void history_done(struct history *h);

/*
 * Appends an operation as a JSON line.  A number is printed as it is if `names` is NULL or has no
 * name for it.
 */
void history_put_op(struct buf *to, const struct history *names, struct span key,
                    const struct lin_op *op);

/*
 * Appends an explanation of a LIN_BAD report: the end of the longest valid order, the state after
 * each of its operations, and the operations that cannot follow it.
 */
void history_explain(struct buf *to, const struct history *names, const struct history_key *key,
                     const struct lin_state *begin, const struct lin_report *report);

#endif
