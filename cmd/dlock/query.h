/* query: lets a verb read the state of a lock without acquiring it. */
#ifndef SHOAL_CMD_DLOCK_QUERY_H
#define SHOAL_CMD_DLOCK_QUERY_H

#include "holder.h"
#include "target.h"
#include "tool/opt.h"

/* Ids of the options of the verbs. */
enum { VERB_STORE = OPT_LONG, VERB_JSON, VERB_FORCE, VERB_OWN };

/*
 * A handle with which a verb queries a lock without acquiring it.  lock_query_open() opens the
 * store of --store, and exits on failure.
 */
struct lock_query {
	struct store_target target;
	struct lock *lock;
};

void lock_query_open(const char *store, const char *name, struct lock_query *ret);
void lock_query_close(struct lock_query *query);

/*
 * Parses the options of a verb that has only --store and possibly --json.  Sets *ret_store to the
 * store or to NULL, and returns true if --json is given.
 */
bool lock_query_parse_options(struct opts *o, const char **ret_store);

/* Calls lock_holders() and returns the number of holders.  Exits on error. */
int lock_query_holders(struct lock_query *query, struct buf *lines);

/*
 * Reads the holders into *lines.  Returns true if an enclosing dlock is among them, and stores that
 * holder in *ret.  Exits on error.
 */
bool lock_query_find_enclosing(struct lock_query *query, struct buf *lines, struct holder *ret);

#endif
