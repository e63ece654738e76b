/* backoff: declarations that the files of backoff(1) share. */
#ifndef SHOAL_CMD_GUARD_BACKOFF_H
#define SHOAL_CMD_GUARD_BACKOFF_H

#include "guard.h"
#include "guard/retry.h"
#include "streams.h"
#include "tool/store/workdir.h"

struct backoff_link {
	struct chain_link link;
	struct retry_rules rules;
	struct budget_option budget;
	struct line_patterns patterns;
	const char *between;             /* The shell command of --between, or NULL. */
	char attempt_id[ID_HEX_LEN + 1]; /* Only with --between; see struct chain. */
	struct input_options input;
	bool shows_all, reads_retry_after;
};

/* ---- backoff.c */

void run_backoff(struct chain *c, struct chain_link *l, struct guard_result *ret);

/* ---- backoff_after.c */

struct retry_after_file {
	struct workdir dir;
	char *outer; /* A copy of the inherited BACKOFF_RETRY_AFTER, or NULL. */
	bool is_created;
	bool has_warned; /* Unlike the other members, this is kept from one attempt to the next. */
};

/*
 * Creates the file for one attempt, and names it in our environment.  If that fails, warns and
 * names /dev/null instead.
 */
void retry_after_open(struct retry_after_file *f);

/*
 * Removes the file and restores the environment.  Returns the delay that the attempt has asked for,
 * or 0.
 */
int64_t retry_after_close(struct retry_after_file *f);

/* Adds a delay that we have not waited for to the file of an enclosing backoff, if there is any. */
void retry_after_pass_on(int64_t delay_ns);

#endif
