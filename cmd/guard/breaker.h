/* breaker: declarations shared by the breaker guard and its verbs. */
#ifndef SHOAL_CMD_GUARD_BREAKER_H
#define SHOAL_CMD_GUARD_BREAKER_H

#include "guard.h"
#include "guard/breaker_call.h"

enum {
	OPT_RATE = GUARD_OPTIONS,
	OPT_MIN_CALLS,
	OPT_IN_A_ROW,
	OPT_LAST,
	OPT_WINDOW,
	OPT_OPEN,
	OPT_OPEN_MAX,
	BREAKER_OPTIONS, /* The first option id that other option tables may use. */
};

/* Rows of an option table for the options that determine when a breaker opens. */
#define BREAKER_RULES                                                                              \
	{OPT_IN_A_ROW, "in-a-row", "N", NULL, "open after N consecutive failures; default: 5"},    \
	    {OPT_RATE, "rate", "SHARE", NULL, "open at this recent failure rate; default: 50%"},   \
	    {OPT_MIN_CALLS, "min-calls", "N", NULL,                                                \
	     "minimum number of calls for --rate; default: 10"},                                   \
	    {OPT_LAST, "last", "N", NULL, "how many calls count as recent; default: 100"},         \
	    {OPT_WINDOW, "window", "DURATION", NULL,                                               \
	     "how long a call counts as recent; default: 1m"},                                     \
	    {OPT_OPEN, "open", "DURATION", NULL, "how long it stays open at first; default: 10s"}, \
	{                                                                                          \
		OPT_OPEN_MAX, "open-max", "DURATION", NULL,                                        \
		    "the longest time it stays open; default: 5m"                                  \
	}

/* Parses one of the BREAKER_RULES options into *rules.  Returns false for any other option. */
bool parse_breaker_rule_option(struct breaker_rules *rules, const struct opts *o, int id);
/* Makes the rules consistent with each other, after all options have been parsed. */
void normalize_breaker_rules(struct breaker_rules *rules);

/*
 * Updates the state of a breaker for --metrics-file.  It is also called if nothing has changed,
 * because a process without that option may have changed the state, and so that the counter of
 * openings starts at 0.
 */
void set_breaker_metrics(const char *name, const struct breaker *b, enum breaker_change change);

extern const struct tool_spec breaker_verbs;

/* ---- breaker_open.c */

#define BREAKER_STORE_OPTION                                                                   \
	{                                                                                      \
		's', "store", "URL", "dir", "where breakers are kept; default: $BREAKER_STORE" \
	}

/* The store of breakers, with the settings that it borrows. */
struct breakers {
	struct state_store place;
	struct buf local_path;
	struct breaker_store store;
};

/*
 * Opens b->store at b->place, which the caller has opened with STORE_ANY.  Exits if that place
 * cannot keep breakers.  Local copies are available only if `uses_copies` is set.
 */
void open_breakers(struct breakers *b, bool uses_copies);
/* Closes b->store, which may be zeroed, and b->place. */
void close_breakers(struct breakers *b);

/* Warns and counts for --metrics-file if the store has switched to its local copy. */
void report_breaker_fallback(const struct breaker_store *s, const char *name);

/* ---- breaker_status.c */

/*
 * Returns the name of the state that the store has last loaded: "closed", "half-open", "open" or
 * "tripped".  Sets *ret_wait_ns as breaker_decide() does.
 */
const char *breaker_state_name(const struct breaker_store *s, int64_t *ret_wait_ns);

enum breaker_read { READ_FOUND, READ_MISSING, READ_UNREADABLE, READ_STORE_FAILED };

/*
 * Loads the state of a breaker, and warns if only this breaker is unreadable.  Sets *e for
 * READ_STORE_FAILED.
 */
enum breaker_read read_breaker_state(struct breaker_store *s, const char *name, struct err *e);

/* Appends the name, state and counters of the loaded breaker as members of a JSON object. */
void add_breaker_json_members(struct buf *line, const char *name, const struct breaker_store *s);

/*
 * These functions implement the verbs `status` and `watch` for the breakers that the operands name,
 * and return the exit status.
 */
int show_breakers(const struct opts *o, const char *store, bool json);
int watch_breakers(const struct opts *o, const char *store, bool json);

#endif
