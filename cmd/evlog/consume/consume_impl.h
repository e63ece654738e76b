/*
 * consume_impl: declarations shared by the two modes of `evlog consume`.
 *
 * batch.c starts a command for each batch, and stream.c sends all batches to one long-running
 * command.
 *
 * Every condition that ends a consumer is returned up to consume_run() as an exit status, so that
 * the final status line is always written.  The result CONSUME_CONTINUE means that the consumer
 * keeps running.
 */
#ifndef SHOAL_EVLOG_CMD_CONSUME_IMPL_H
#define SHOAL_EVLOG_CMD_CONSUME_IMPL_H

#include "feed.h"
#include "os/proc/coproc.h"
#include "replay.h"
#include "tool/report/status.h"

#define CONSUME_CONTINUE      (-1)
#define CONSUME_PAUSE         (-3) /* The consumer must release its cursor for a replay. */
#define CONSUME_KILL_AFTER_MS 5000 /* Milliseconds between SIGTERM and SIGKILL. */
/* How often to save a cursor that only moves past unselected events. */
#define CONSUME_SAVE_NS       CLOCK_NS_PER_SEC

struct consumer {
	struct store_option store;
	struct claim claim;
	struct query q;
	char **command;
	size_t count;
	bool follow, stream, skip_damaged, force;
	bool is_replay;     /* --parked: the cursor is locked, but never saved. */
	uint64_t max_tries; /* Park a batch after this many failures; 0 means no limit. */
	int64_t timeout_ns; /* Time limit for one batch, or 0 for no limit. */
	/* Runtime state: */
	struct evlog *s;
	struct cursor *cursor;
	struct feed *feed;
	struct sig sig;
	struct proc_spare_watchdog spare_watchdog; /* Watches the command of each batch in turn. */
	/* The first signal received, or 0. The consumer exits after the current batch. */
	int signal;
	bool is_parking, has_parked;
	struct status status;
	int64_t saved_ns; /* Monotonic time at which the cursor was last saved. */
	struct parked_replay replay;
	char replay_lock[CURSOR_TEXT_MAX]; /* The name of the lock that a replay holds. */
	int64_t checked_ns;                /* Monotonic time at which that lock was last checked. */
};

/* The action that a command requests for a batch. */
enum verdict { VERDICT_OK, VERDICT_RETRY, VERDICT_PARK, VERDICT_END };

struct batch_reply {
	enum verdict verdict;
	int status; /* The command's exit status.  In stream mode, the equivalent of its reply. */
	char text[32]; /* Description for messages, such as "exit 65" or "park". */
};

/*
 * Converts a command's exit status to a reply: 0 acknowledges the batch, 75 retries it, 65 parks
 * it, and any other status ends the consumer.
 */
void batch_reply_from_status(struct batch_reply *a, int status);

/* Reports on --status-fd that a batch is about to be delivered. */
int consume_report_batch(struct consumer *c, const struct feed_batch *b);

/*
 * Acts on the command's reply to a batch: advances the cursor, parks the batch, waits for a retry
 * (and sets *ret_again), or ends the consumer.  `err` is the command's stderr, which is stored with
 * parked events.
 */
int consume_handle_reply(struct consumer *c, const struct feed_batch *b,
                         const struct batch_reply *a, struct span err, bool *ret_again);

/* Moves the cursor to `seq` in memory.  This is the first step of acknowledging a batch. */
void consume_advance_cursor(struct consumer *c, uint64_t seq);
/* Writes the cursor to disk and syncs it.  Returns CONSUME_CONTINUE or an exit status. */
int consume_save_cursor(struct consumer *c);
/* Reports the cursor's position on --status-fd.  Returns CONSUME_CONTINUE or an exit status. */
int consume_report_ack(struct consumer *c);

/*
 * Reads pending signals.  Returns true after a second signal, which means that the consumer must
 * not wait for the current batch.
 */
bool consume_read_signals(struct consumer *c);

/*
 * Returns `status`, unless that is CONSUME_CONTINUE and the consumer has to exit after a signal or
 * pause for a replay.  Call it between batches.
 */
int consume_check_interruption(struct consumer *c, int status);

/* Returns the deadline for a batch that starts now. */
int64_t consume_deadline(const struct consumer *c);

/* Stops the command after a timeout or a second signal, and returns the consumer's exit status. */
int consume_stop_command(struct consumer *c, struct coproc *child, enum coproc_result why);

/*
 * Handles a result `r` of feed_next() that is not a batch, and advances the cursor past unselected
 * events.  Returns CONSUME_CONTINUE to keep waiting, or an exit status.
 */
int consume_handle_no_batch(struct consumer *c, enum feed_result r, const struct err *e);

/* batch.c */
int consume_in_batch_mode(struct consumer *c);

/* stream.c */
int consume_in_stream_mode(struct consumer *c);

#endif
