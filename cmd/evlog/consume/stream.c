/*
 * stream: the mode --stream of consume, in which one command receives all batches and replies to
 * each on its descriptor 3.
 *
 * While the command works on a batch, evlog saves the cursor for the previous batch and prepares
 * the next batch.  Between two batches the command therefore waits only for one write to a pipe.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "append/worker.h"
#include "base/count.h"
#include "consume_impl.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/out.h"
#include "util.h"

#define REPLY_MAX     1024u /* Maximum length of a reply in bytes. */
/* How often to check on the command while there is no batch for it. */
#define IDLE_CHECK_NS (CLOCK_NS_PER_SEC / 5)
/* How long a command may take to exit after closing descriptor 3. */
#define GRACE_NS      (5 * CLOCK_NS_PER_SEC)
#define NO_WAIT       0 /* A deadline in the past, which means "do not wait". */

#define CURSOR_ENV "EVLOG_CURSOR="

struct stream_command {
	struct consumer *c;
	struct coproc child;
	bool running;
	bool awaits_reply; /* The command has received a batch and has not replied yet. */
	struct feed_batch batch[2];
	unsigned current; /* Index in batch[] of the current batch. */
	/*
	 * Result of prefetching the next batch.  FEED_END means that the feed must be read again.
	 */
	enum feed_result prefetched;
	struct err why; /* The error for FEED_FAILED. */
	bool unsaved;   /* The cursor in memory is ahead of the cursor on disk. */
	/* Thread that syncs the cursor, or NULL to sync in the main thread. */
	struct worker_thread *saver;
	struct buf store_env;
	char cursor_env[sizeof(CURSOR_ENV) + CURSOR_TEXT_MAX];
};

static struct feed_batch *current_stream_batch(struct stream_command *st)
{
	return &st->batch[st->current];
}

/* ---- The command. */

static int start_stream_command(struct stream_command *st)
{
	const char *env[] = {st->store_env.data, st->cursor_env, "EVLOG_FIRST", "EVLOG_LAST", NULL};
	const struct coproc_spec spec = {.argv = st->c->command,
	                                 .reach = COPROC_SESSION,
	                                 .env = env,
	                                 .sig = &st->c->sig,
	                                 .replies_on_3 = true,
	                                 .tee_stderr = true,
	                                 .kill_after_ms = CONSUME_KILL_AFTER_MS,
	                                 .watchdog_fd = cursor_lock_fd(st->c->cursor),
	                                 .lease_fd = evlog_lease_fd(st->c->s)};
	struct err e;

	if (st->running)
		return CONSUME_CONTINUE;
	if (coproc_start(&st->child, &spec, &e) < 0)
		return claim_start_error_status(st->c->s, &e);
	st->running = true;
	return CONSUME_CONTINUE;
}

/*
 * Reports that the command violated the protocol, stops the command, and returns the exit status.
 */
static int stop_misbehaving_command(struct stream_command *st, const char *what)
{
	struct err e;

	tool_warn("'%s' %s", st->c->command[0], what);
	if (coproc_stop(&st->child, &e) < 0)
		return report_error_status(&e);
	st->running = false;
	return TOOL_OSERR;
}

/*
 * Waits for the command to exit after it has closed descriptor 3. It can no longer reply, so it is
 * stopped if it outlives the deadline.  Returns CONSUME_CONTINUE with the command's exit status in
 * *ret_code, or the consumer's exit status.
 */
static int wait_for_stream_command(struct stream_command *st, int64_t deadline_ns, int *ret_code)
{
	struct consumer *c = st->c;
	enum coproc_result r;
	struct err e;

	do
		r = coproc_wait(&st->child, deadline_ns, &e);
	while (r == COPROC_SIGNAL && !consume_read_signals(c));
	if (r == COPROC_FAILED)
		return report_error_status(&e);
	if (r == COPROC_TIMEOUT && deadline_ns != WAIT_FOREVER)
		return stop_misbehaving_command(st, "closed descriptor 3 but did not exit");
	if (r != COPROC_READY)
		return consume_stop_command(c, &st->child, r);
	*ret_code = st->child.command.proc.code;
	st->running = false;
	/* The end of a lease stops the command, whose own status would then be misleading. */
	return claim_is_lost(c->s) ? CLAIM_LOST : CONSUME_CONTINUE;
}

/* ---- Replies. */

static bool parse_reply_word(struct batch_reply *a, struct span line)
{
	static const struct {
		const char *word;
		int status;
	} words[] = {{"ok", TOOL_OK}, {"retry", TOOL_TEMPFAIL}, {"park", TOOL_DATA}};

	for (size_t i = 0; i < COUNT(words); i++)
		if (span_is(line, span_str(words[i].word))) {
			batch_reply_from_status(a, words[i].status);
			snprintf(a->text, sizeof(a->text), "%s", words[i].word);
			return true;
		}
	return false;
}

static int reply_from_command_exit(struct stream_command *st, int64_t deadline_ns,
                                   struct batch_reply *a)
{
	int64_t grace_ns = clock_mono_ns() + GRACE_NS;
	int code = 0;
	int status =
	    wait_for_stream_command(st, grace_ns < deadline_ns ? grace_ns : deadline_ns, &code);

	if (status != CONSUME_CONTINUE)
		return status;
	batch_reply_from_status(a, code);
	if (a->verdict != VERDICT_OK)
		return CONSUME_CONTINUE;
	tool_warn("'%s' exited without a reply", st->c->command[0]);
	return TOOL_OSERR;
}

/* Waits for the command's reply to the current batch. */
static int receive_batch_reply(struct stream_command *st, int64_t deadline_ns,
                               struct batch_reply *a)
{
	struct consumer *c = st->c;
	enum coproc_result r;
	struct span line;
	char what[100];
	struct err e;

	do
		r = coproc_read_line(&st->child, REPLY_MAX, &line, deadline_ns, &e);
	while (r == COPROC_SIGNAL && !consume_read_signals(c));
	switch (r) {
	case COPROC_READY:
		if (parse_reply_word(a, line))
			return CONSUME_CONTINUE;
		snprintf(what, sizeof(what), "replied '%.*s'; expected ok, retry or park",
		         line.len < 40 ? (int)line.len : 40, line.p);
		return stop_misbehaving_command(st, what);
	case COPROC_END:
		return reply_from_command_exit(st, deadline_ns, a);
	case COPROC_FAILED:
		return e.code == EMSGSIZE
		           ? stop_misbehaving_command(st, "sent a reply line that is too long")
		           : report_error_status(&e);
	default:
		st->running = false;
		return consume_stop_command(c, &st->child, r);
	}
}

/*
 * Checks the command while it has no batch to work on.  A command that has exited with status 0 or
 * 75 is restarted for the next batch.  Any other status, or an unexpected reply, ends the consumer.
 */
static int check_idle_command(struct stream_command *st)
{
	enum coproc_result r;
	struct span line;
	int code = 0;
	int status;
	struct err e;

	if (!st->running)
		return CONSUME_CONTINUE;
	r = coproc_read_line(&st->child, REPLY_MAX, &line, NO_WAIT, &e);
	if (r == COPROC_READY)
		return stop_misbehaving_command(st, "sent a reply when no batch was pending");
	if (r == COPROC_FAILED)
		return report_error_status(&e);
	if (r != COPROC_END)
		return CONSUME_CONTINUE;
	status = wait_for_stream_command(st, clock_mono_ns() + GRACE_NS, &code);
	if (status != CONSUME_CONTINUE)
		return status;
	coproc_done(&st->child);
	return code == 0 || code == TOOL_TEMPFAIL ? CONSUME_CONTINUE : code;
}

/* ---- Batches. */

static int sync_cursor(void *arg, struct err *e)
{
	struct stream_command *st = arg;

	return cursor_sync(st->c->cursor, e);
}

/*
 * Saves the cursor for the previous batch.  If `prefetch` is set, reads the next batch while the
 * cursor is being synced.
 */
static int save_cursor_and_prefetch(struct stream_command *st, bool prefetch)
{
	struct consumer *c = st->c;
	bool saves = st->unsaved;
	struct err e;
	int r;

	st->unsaved = false;
	if (saves && cursor_write(c->cursor, clock_wall_ns(), &e) < 0)
		return claim_error_status(&e);
	if (saves && st->saver != NULL)
		worker_begin(st->saver);
	if (prefetch && st->prefetched == FEED_END)
		st->prefetched = feed_next(c->feed, &st->batch[1 - st->current], NO_WAIT, &st->why);
	if (!saves)
		return CONSUME_CONTINUE;
	r = st->saver != NULL ? worker_wait(st->saver, &e) : cursor_sync(c->cursor, &e);
	if (r < 0)
		return report_error_status(&e);
	c->saved_ns = clock_mono_ns();
	return consume_report_ack(c);
}

/*
 * Sends the current batch to the command.  While the command works, saves the cursor and prefetches
 * the next batch.
 */
static int send_stream_batch(struct stream_command *st)
{
	const struct feed_batch *b = current_stream_batch(st);
	struct err e;

	st->awaits_reply = true;
	buf_clear(&st->child.err);
	coproc_send(&st->child, b->text.data, b->text.len);
	coproc_send(&st->child, "\n", 1);
	if (coproc_flush(&st->child, NO_WAIT, &e) == COPROC_FAILED)
		return report_error_status(&e);
	return save_cursor_and_prefetch(st, true);
}

static int attempt_stream_batch(struct stream_command *st, struct batch_reply *a)
{
	int64_t deadline = consume_deadline(st->c);
	int status = check_idle_command(st);

	if (status == CONSUME_CONTINUE)
		status = start_stream_command(st);
	if (status == CONSUME_CONTINUE)
		status = consume_report_batch(st->c, current_stream_batch(st));
	if (status == CONSUME_CONTINUE)
		status = send_stream_batch(st);
	return status == CONSUME_CONTINUE ? receive_batch_reply(st, deadline, a) : status;
}

static int deliver_stream_batch(struct stream_command *st)
{
	struct consumer *c = st->c;
	const struct feed_batch *b = current_stream_batch(st);
	bool again = true;
	int status = CONSUME_CONTINUE;

	while (again && status == CONSUME_CONTINUE) {
		struct batch_reply a = {VERDICT_END, 0, ""};

		again = false;
		status = attempt_stream_batch(st, &a);
		if (status == CONSUME_CONTINUE)
			st->awaits_reply = false;
		if (status == CONSUME_CONTINUE && a.verdict == VERDICT_OK && !c->is_replay) {
			consume_advance_cursor(c, b->events[b->count - 1].seq);
			st->unsaved = true;
		} else if (status == CONSUME_CONTINUE) {
			status = consume_handle_reply(c, b, &a, buf_span(&st->child.err), &again);
		}
		if (!st->running)
			coproc_done(&st->child);
	}
	return status;
}

/*
 * Makes the next batch the current batch, and sets *ret_got.  If the result is CONSUME_CONTINUE and
 * *ret_got is false, the caller should try again.
 */
static int advance_to_next_batch(struct stream_command *st, bool *ret_got)
{
	enum feed_result r = st->prefetched;
	int status;

	*ret_got = false;
	st->prefetched = FEED_END;
	if (r == FEED_BATCH) {
		st->current = 1 - st->current;
		*ret_got = true;
		return CONSUME_CONTINUE;
	}
	status = save_cursor_and_prefetch(st, false);
	if (status != CONSUME_CONTINUE)
		return status;
	if (r == FEED_END)
		r = feed_next(st->c->feed, current_stream_batch(st),
		              clock_mono_ns() + IDLE_CHECK_NS, &st->why);
	*ret_got = r == FEED_BATCH;
	if (*ret_got)
		return CONSUME_CONTINUE;
	status = consume_handle_no_batch(st->c, r, &st->why);
	return status == CONSUME_CONTINUE ? check_idle_command(st) : status;
}

/* ---- Shutdown. */

/*
 * Closes the command's stdin and waits for it to exit by itself.  Called when all batches have been
 * replied to.
 */
static int close_command_input_and_wait(struct stream_command *st, int status)
{
	struct consumer *c = st->c;
	int64_t deadline = consume_deadline(c);
	enum coproc_result r;
	struct span line;
	int code = 0;
	int ended;
	struct err e;

	coproc_end_input(&st->child);
	do
		r = coproc_read_line(&st->child, REPLY_MAX, &line, deadline, &e);
	while (r == COPROC_SIGNAL && !consume_read_signals(c));
	if (r == COPROC_READY || r == COPROC_FAILED)
		return stop_misbehaving_command(st, "sent a reply when no batch was pending");
	if (r != COPROC_END)
		return consume_stop_command(c, &st->child, r);
	ended = wait_for_stream_command(st, deadline, &code);
	if (ended != CONSUME_CONTINUE)
		return ended;
	return status == TOOL_OK ? code : status;
}

/*
 * Saves the cursor for all acknowledged batches, whatever the reason for exiting, and then ends the
 * command.
 */
static int shut_down_stream_command(struct stream_command *st, int status)
{
	struct err e;
	int saved = save_cursor_and_prefetch(st, false);

	if (saved != CONSUME_CONTINUE)
		status = saved;
	if (st->running && !st->awaits_reply)
		return close_command_input_and_wait(st, status);
	if (st->running && coproc_stop(&st->child, &e) < 0)
		return report_error_status(&e);
	return status;
}

int consume_in_stream_mode(struct consumer *c)
{
	struct stream_command *st = tool_alloc(1, sizeof(*st));
	int status = CONSUME_CONTINUE;

	st->c = c;
	buf_printf(&st->store_env, "EVLOG_STORE=%s%c", evlog_path(c->s), '\0');
	out_check_memory(&st->store_env);
	memcpy(st->cursor_env, CURSOR_ENV, strlen(CURSOR_ENV));
	cursor_id_text(st->cursor_env + strlen(CURSOR_ENV), &c->claim.id);
	/*
	 * The first save replaces the cursor file.  Do it now, because the watchdog holds the lock
	 * of the file that exists when the command starts.
	 */
	if (cursor_state(c->cursor)->save == 0)
		status = consume_save_cursor(c);
	st->saver = worker_thread_start(sync_cursor, st);
	while (status == CONSUME_CONTINUE) {
		bool got;

		status = advance_to_next_batch(st, &got);
		if (status == CONSUME_CONTINUE && got)
			status = deliver_stream_batch(st);
		status = consume_check_interruption(c, status);
	}
	status = shut_down_stream_command(st, status);
	worker_thread_stop(st->saver);
	coproc_done(&st->child);
	feed_batch_done(&st->batch[0]);
	feed_batch_done(&st->batch[1]);
	buf_done(&st->store_env);
	free(st);
	return status;
}
