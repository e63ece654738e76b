/* query: lets a verb read the state of a lock without acquiring it. */
#ifndef SHOAL_CMD_DLOCK_QUERY_H
#define SHOAL_CMD_DLOCK_QUERY_H

#include "holder.h"
#include "target.h"
#include "tool/opt.h"

/* Ids of the options of the verbs. */
enum { VERB_STORE = OPT_LONG, VERB_JSON, VERB_FORCE, VERB_TEXT };

struct verb_options {
	const char *store; /* The argument of --store, or NULL. */
	const char *text;  /* The argument of the verb's option VERB_TEXT, or NULL. */
	bool json, is_forced, is_quiet;
};

struct verb_options parse_verb_options(struct opts *o);

/* Returns the only operand of a verb, which is the name of a lock.  Exits if it is missing. */
const char *need_lock_name(const struct opts *o);

/*
 * Prints the rows, if there are any, under headings that are separated by spaces, and frees them.
 */
void print_verb_table(struct table *rows, const char *headings);

/*
 * A handle with which a verb queries a lock without acquiring it.  lock_query_open() opens the
 * store of --store, and exits on failure.
 */
struct lock_query {
	struct store_target target;
	struct lock *lock;
	struct buf holders; /* The result of the last lock_query_holders(). */
};

void lock_query_open(const char *store, const char *name, struct lock_query *ret);
void lock_query_close(struct lock_query *query);

/* Reads the lines of lock_holders() into query->holders, and returns them.  Exits on error. */
struct span lock_query_holders(struct lock_query *query);

/*
 * Reads the holders.  Returns true if an enclosing dlock is among them, and stores that holder in
 * *ret.  Exits on error.
 */
bool lock_query_find_enclosing(struct lock_query *query, struct holder *ret);

#endif
