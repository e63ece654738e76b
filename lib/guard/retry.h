/*
 * retry: decides whether a failed command is retried, and after what delay.
 *
 * Pure.  The time and the random bits are arguments.
 *
 *	struct retry_state r = {.from_ns = now};
 *	do
 *		... wait for pause_ns, and run the command ...
 *	while (retry_decide(&r, &rules, &end, &at, &pause_ns) == RETRY_AGAIN);
 *
 * The maximum delay doubles from rules.delay_ns up to rules.cap_ns.  The actual delay is uniformly
 * random between rules.min_ns and that maximum (full jitter), so that clients that failed together
 * do not retry together.
 */
#ifndef SHOAL_GUARD_RETRY_H
#define SHOAL_GUARD_RETRY_H

#include <stdint.h>

#include "base/err.h"

#define RETRY_STATUS_MAX 255

struct retry_rules {
	uint32_t tries_max; /* Maximum number of attempts, or 0 for no limit. */
	/* No attempt starts later than this after the first attempt; INT64_MAX for no limit. */
	int64_t for_ns;
	int64_t delay_ns; /* Maximum delay before the first retry, or 0 to retry without delays. */
	int64_t cap_ns;   /* Upper limit of all delays; at least delay_ns. */
	int64_t min_ns;   /* Lower limit of all delays; at most delay_ns. */
	int64_t asked_max_ns; /* No retry follows if retry_end.asked_ns is longer than this. */
	/*
	 * Which failures are retried.  If has_list is set, the members below select them.  By
	 * default all failures are retried except the statuses 125, 126 and 127, with which
	 * wrappers and shells report that the command could not be run.
	 */
	bool has_list;
	bool allows_zero; /* The list may name the status 0, which has no effect. */
	bool on_signal;
	/*
	 * Retry an attempt whose output matched (retry_end.has_match).  This also turns off the
	 * default.
	 */
	bool on_output;
	bool on_status[RETRY_STATUS_MAX + 1];
};

/* The result of one attempt. */
struct retry_end {
	int status;     /* The exit status, or 128 + the signal number. */
	bool by_signal; /* The command was ended by a signal, and not by one of our time limits. */
	/*
	 * A retry is pointless, for example because the command was not found or we were asked to
	 * stop.
	 */
	bool is_final;
	bool has_match;  /* The output matched the pattern of --on-output. */
	int64_t wait_ns; /* Minimum delay before a retry that a refusing guard asked for, or 0. */
	int64_t
	    asked_ns; /* Minimum delay that the command asked for (guard/retry_after.h), or 0. */
};

struct retry_state {
	uint32_t tries;  /* Number of attempts that have ended. */
	int64_t from_ns; /* Start time of the first attempt. */
};

struct retry_time {
	int64_t now_ns;
	int64_t end_ns;  /* Deadline after which nothing may run, or INT64_MAX if there is none. */
	uint64_t random; /* 64 random bits for the jitter. */
};

enum retry_decision {
	RETRY_AGAIN,          /* Retry after *ret_pause_ns. */
	RETRY_DONE,           /* The attempt succeeded. */
	RETRY_NOT_RETRYABLE,  /* The attempt failed in a way that is not retried. */
	RETRY_NO_TRIES,       /* The limit tries_max has been reached. */
	RETRY_NO_TIME,        /* The next attempt would start too late. */
	RETRY_ASKED_TOO_LONG, /* The command asked for a delay above asked_max_ns. */
	/* Only the caller uses the following values. */
	RETRY_NO_BUDGET,     /* The shared retry budget is used up (guard/budget.h). */
	RETRY_NO_INPUT,      /* The input was consumed and cannot be replayed. */
	RETRY_BETWEEN_FAILED /* The command that prepares a retry has failed. */
};

/*
 * Adds a list of failures to retry, such as "7,28,temp,timeout,signal", to any earlier list.  The
 * items are exit statuses from 1 to 255 and the words of retry.on in a saga, where temp is 75 and
 * timeout is 124.  Fails with EINVAL or ERANGE.
 */
int retry_add_list(struct retry_rules *rules, const char *text, struct err *e);

/* Counts an attempt that has ended, and decides whether to retry. */
enum retry_decision retry_decide(struct retry_state *r, const struct retry_rules *rules,
                                 const struct retry_end *end, const struct retry_time *at,
                                 int64_t *ret_pause_ns);

/* Returns true if an attempt may still start after this pause. */
bool retry_has_time(const struct retry_state *r, const struct retry_rules *rules,
                    const struct retry_time *at, int64_t pause_ns);

/* Returns true if the attempt that starts now is the last one that tries_max allows. */
bool retry_is_last(const struct retry_state *r, const struct retry_rules *rules);

#endif
