/*
 * handle_impl: the state of `evlog handle` while it executes one command on one stream.
 *
 * It is shared by handle.c, which runs the attempts, and commit.c, which commits their results.
 */
#ifndef SHOAL_EVLOG_CMD_HANDLE_IMPL_H
#define SHOAL_EVLOG_CMD_HANDLE_IMPL_H

#include "decide.h"
#include "evlog/write/retry.h"
#include "fold.h"
#include "handled.h"
#include "os/rand.h"
#include "store_option.h"
#include "tool/report/status.h"

struct handle {
	struct store_option store;
	struct evlog *s;
	struct span stream;
	struct fold_spec spec;
	struct fold fold;
	const char *command_file;
	struct buf command; /* The command, as compact JSON. */
	bool dry_run, quiet;
	struct sig sig;
	struct status status;

	struct decide_spec decide;
	struct decide_result decided;
	struct buf env;
	struct buf state; /* The folded state, on which DECIDE decides. */
	struct buf line;  /* The input line for DECIDE. */
	uint32_t tries;

	struct span id;         /* The command's id (-i), or empty if it has none. */
	struct handled handled; /* Used only if the command has an id. */
	struct event_parser parser;
	struct commit *commit;
	struct rand_pool pool;

	struct retry retry;
	struct retry_lock retry_lock;
	int64_t retry_lock_until_ns;
};

/* Returns the version of the folded state, which the commit expects the stream to have. */
struct expect handle_expected_version(const struct handle *h);

/*
 * Builds the commit from the events that DECIDE printed, and predicts the outcome.  Exits if an
 * event is invalid, or if the evolve program cannot apply it.
 */
void handle_build_commit(struct handle *h, struct command_outcome *o);

/*
 * Commits the result of handle_build_commit().  Returns 1 with the outcome in *o if the events are
 * durable, which includes the case that another process has executed the same command.  Returns 0
 * if other events were written first and the caller should make another attempt.
 */
int handle_commit(struct handle *h, struct command_outcome *o);

/* Prints the receipt and returns the exit status. */
int handle_print_receipt(struct handle *h, const struct command_outcome *o);

/*
 * Waits before an attempt while another handler holds the stream's retry lock, but no longer than
 * the lock may be held.
 */
void handle_await_retry_lock(struct handle *h);

/*
 * Stop callback for evlog_set_stop().  Returns true if a signal is pending.  `arg` is a struct
 * handle.
 */
bool handle_should_stop_waiting(void *arg, int64_t waited_ms);

/* Writes the prepared line to --status-fd, or exits on failure. */
void handle_write_status(struct handle *h);

#endif
