/* store_option: finds, creates and opens the store that -s names. */
#ifndef SHOAL_EVLOG_CMD_STORE_OPTION_H
#define SHOAL_EVLOG_CMD_STORE_OPTION_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/store/store.h"
#include "tool/opt.h"

struct store_option {
	const char *url; /* The argument of -s, or NULL to use EVLOG_STORE or the default store. */
	bool has_wait;
	/* How long to wait for other writers (-w).  Without has_wait there is no limit. */
	int64_t wait_ms;
	bool only_appends; /* As in struct evlog_config. */
	bool has_held_status;
	/* The status (-E) with which to exit silently if another process holds the cursor. */
	int held_status;
};

/* Parses an option that several verbs share: -s, -w or -E. */
void parse_store_option(struct store_option *p, const struct opts *o, int id);

/*
 * Returns the path of the store's directory, which the caller must free().  Sets *ret_default if
 * the user did not name a store.
 */
char *find_event_store(const struct store_option *p, bool *ret_default);

/* Creates a store at `path`.  Fails with EEXIST if the store already exists. */
int create_event_store(const char *path, bool is_default, const struct evlog_init *settings,
                       struct err *e);
[[noreturn]] void fail_to_create_store(const struct err *e);

/* Opens an existing store for reading and maintenance, or exits. */
struct evlog *open_event_store(const struct store_option *p);
/* The ways to open a store. */
enum open_mode {
	OPEN_NORMALLY,
	OPEN_TO_APPEND, /* Create the store if it does not exist. */
	/* Wait for the store, because a service may start before the first event or the server. */
	OPEN_TO_FOLLOW,
	OPEN_WITHOUT_RECOVERY /* Change nothing, for verify. */
};

struct evlog *open_event_store_in_mode(const struct store_option *p, enum open_mode mode);

/*
 * Syncs the events that other processes have written, or exits on failure.  Called by verbs whose
 * output is used to decide on an append.
 */
void sync_other_writers(struct evlog *s);

/*
 * Parses the command line of a verb that has no options of its own, checks the number of operands,
 * and opens the store.
 */
struct evlog *parse_args_and_open_store(struct opts *o, int operands, const char *what);

#endif
