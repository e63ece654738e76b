/*
 * consume: delivers batches of events to a command, and advances a cursor past the batches that the
 * command has processed.
 *
 * The order of the steps keeps the cursor accurate.  First the command exits or replies.  Then the
 * cursor is written and synced.  Only after that is the position reported on --status-fd, and the
 * next batch may be delivered.
 *
 * A replay of parked events locks the cursor too, so that the command never runs twice at once.  It
 * first takes the lock NAME@parked, which makes a consumer with -f release the cursor and wait.
 */
#include "consume_impl.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/count.h"
#include "consume.h"
#include "evlog.h"
#include "interrupt.h"
#include "os/clock.h"
#include "os/wait.h"
#include "park.h"
#include "tool/ci.h"
#include "tool/progress.h"
#include "util.h"

const struct opt consume_options[] = {
    {OPT_ALL, "all", NULL, NULL, "events of all streams (the default)"},
    {'f', "follow", NULL, NULL, "continue with new events"},
    {OPT_ONCE, "once", NULL, NULL, "exit when all present events are processed (the default)"},
    {'n', "count", "N", NULL, "pass up to N events at a time (1, or 100 with --stream)"},
    {OPT_GROUP, "group", "K/N", NULL, "run as member K of a consumer group of N"},
    {OPT_STREAM, "stream", NULL, NULL,
     "use one command for all batches; it replies on descriptor 3"},
    {OPT_PARK, "parked", NULL, NULL, "retry the parked events, one at a time, and exit"},
    {OPT_FORCE, "force", NULL, NULL,
     "with --parked: also after a later event or the deletion of the stream"},
    {OPT_MAX_TRIES, "max-tries", "N", NULL, "park a batch that has failed N times"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL,
     "time limit for a batch; exit with 124 if it is exceeded"},
    {OPT_SKIP_DAMAGED, "skip-damaged", NULL, NULL,
     "continue after damage in the log, and exit with 8 at the end"},
    {'E', "conflict-exit-code", "N", NULL,
     "exit silently with N if the cursor is still held after -w"},
    {OPT_STATUS_FD, "status-fd", "N", NULL, "write a line of JSON for each step"},
    {0},
};

#define REASON_MAX      64
#define STREAM_COUNT    100
/* The consumer is paused during a replay, so a replay must not retry for ever by default. */
#define REPLAY_TRIES    3
#define REPLAY_WAIT_MS  5000
#define REPLAY_CHECK_NS CLOCK_NS_PER_SEC

/* ---- The command line. */

static void parse_consume_operands(struct consumer *c, struct opts *o, bool all)
{
	opts_need(o, 1, all ? 1 : 2, "NAME");
	c->claim.id.name = o->operands[0];
	c->claim.operand = o->operands[1];
	opts_need_command(o);
	c->command = o->command;
	require_cursor_name(c->claim.id.name);
	claim_parse_selector(c->claim.operand, &c->q);
}

static void parse_consume_options(struct consumer *c, struct opts *o)
{
	bool all = false;
	bool once = false;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_ALL:
			all = true;
			break;
		case 'f':
			c->follow = true;
			break;
		case OPT_ONCE:
			once = true;
			break;
		case 'n':
			c->count = (size_t)opts_u64(o, 1, FEED_BATCH_MAX);
			break;
		case OPT_GROUP:
			claim_parse_group_option(&c->claim.id, o);
			break;
		case OPT_STREAM:
			c->stream = true;
			break;
		case OPT_PARK:
			c->is_replay = true;
			break;
		case OPT_FORCE:
			c->force = true;
			break;
		case OPT_MAX_TRIES:
			c->max_tries = opts_u64(o, 1, UINT32_MAX);
			break;
		case OPT_TIMEOUT:
			c->timeout_ns = opts_duration_ns(o);
			break;
		case OPT_SKIP_DAMAGED:
			c->skip_damaged = true;
			break;
		case OPT_STATUS_FD:
			status_option(&c->status, o);
			break;
		default:
			parse_store_option(&c->store, o, id);
		}
	if (once && c->follow)
		tool_usage("--once and -f exclude each other");
	if (c->force && !c->is_replay)
		tool_usage("--force applies only to --parked");
	/* A command that reads one event and exits with 0 would lose the rest of a larger batch. */
	if (c->count == 0)
		c->count = c->stream ? STREAM_COUNT : 1;
	parse_consume_operands(c, o, all);
}

/* ---- Code shared by batch mode and stream mode. */

static int write_consumer_status_line(struct consumer *c)
{
	struct err e;

	return status_end(&c->status, &e) < 0 ? report_error_status(&e) : CONSUME_CONTINUE;
}

int consume_report_batch(struct consumer *c, const struct feed_batch *b)
{
	status_begin(&c->status, "batch");
	status_seq(&c->status, "first", b->events[0].seq);
	status_seq(&c->status, "last", b->events[b->count - 1].seq);
	status_u64(&c->status, "count", b->count);
	status_u64(&c->status, "try", (uint64_t)cursor_state(c->cursor)->tries + 1);
	return write_consumer_status_line(c);
}

int consume_save_cursor(struct consumer *c)
{
	struct err e;

	if (!c->is_replay && cursor_save(c->cursor, clock_wall_ns(), &e) < 0)
		return claim_error_status(&e);
	c->saved_ns = clock_mono_ns();
	return CONSUME_CONTINUE;
}

void consume_advance_cursor(struct consumer *c, uint64_t seq)
{
	struct cursor_state *state = cursor_state(c->cursor);

	assert(seq > state->sequence);
	state->sequence = seq;
	state->tries = 0;
	progress_step(seq);
}

int consume_report_ack(struct consumer *c)
{
	status_begin(&c->status, "acked");
	status_seq(&c->status, "last", cursor_state(c->cursor)->sequence);
	return write_consumer_status_line(c);
}

static int acknowledge_batch(struct consumer *c, const struct feed_batch *b)
{
	int status;

	consume_advance_cursor(c, b->events[b->count - 1].seq);
	status = consume_save_cursor(c);
	return status == CONSUME_CONTINUE ? consume_report_ack(c) : status;
}

bool consume_read_signals(struct consumer *c)
{
	struct sig_received got;
	bool second = false;

	while (sig_next(&c->sig, &got) == 1) {
		second = c->signal != 0;
		if (c->signal == 0)
			c->signal = got.signal;
	}
	return second;
}

int consume_check_interruption(struct consumer *c, int status)
{
	consume_read_signals(c);
	if (status != CONSUME_CONTINUE)
		return status;
	if (c->signal != 0)
		return TOOL_SIGNAL + c->signal;
	if (!c->follow || clock_mono_ns() - c->checked_ns < REPLAY_CHECK_NS)
		return CONSUME_CONTINUE;
	c->checked_ns = clock_mono_ns();
	return cursor_is_held(c->s, c->replay_lock) ? CONSUME_PAUSE : CONSUME_CONTINUE;
}

int64_t consume_deadline(const struct consumer *c)
{
	return c->timeout_ns > 0 ? clock_mono_ns() + c->timeout_ns : WAIT_FOREVER;
}

int consume_stop_command(struct consumer *c, struct coproc *child, enum coproc_result why)
{
	struct err e;

	if (coproc_stop(child, &e) < 0)
		return report_error_status(&e);
	if (why == COPROC_SIGNAL)
		return TOOL_SIGNAL + c->signal;
	tool_warn("'%s' was stopped: a batch took longer than --timeout", c->command[0]);
	return TOOL_TIMEOUT;
}

void batch_reply_from_status(struct batch_reply *a, int status)
{
	*a = (struct batch_reply){.verdict = VERDICT_END, .status = status};
	if (status == TOOL_OK)
		a->verdict = VERDICT_OK;
	else if (status == TOOL_TEMPFAIL)
		a->verdict = VERDICT_RETRY;
	else if (status == TOOL_DATA)
		a->verdict = VERDICT_PARK;
	snprintf(a->text, sizeof(a->text), "exit %d", status);
}

/*
 * Stop callback for waits on other writers.  Such a wait can be long, so a single signal ends it,
 * even if the signal arrived before the wait began.
 */
static bool consumer_should_stop_waiting(void *arg, int64_t waited_ms)
{
	struct consumer *c = arg;

	/* At other times the wait is for a server, whose outage the store has reported. */
	if (c->is_parking)
		warn_of_stopped_writer(c->s, waited_ms);
	consume_read_signals(c);
	return c->signal != 0;
}

static void report_parked_batch(const struct consumer *c, const struct feed_batch *b,
                                const char *reason)
{
	const char *name = c->claim.id.name;
	uintmax_t first = b->events[0].seq;

	if (b->count == 1)
		tool_warn("parked: sequence %ju of stream '%.*s': %s; it is in '" PARK_PREFIX "%s'",
		          first, (int)feed_stream(b, 0).len, feed_stream(b, 0).p, reason, name);
	else
		tool_warn("parked: %zu events, sequences %ju to %ju: %s; they are in '" PARK_PREFIX
		          "%s'",
		          b->count, first, (uintmax_t)b->events[b->count - 1].seq, reason, name);
}

static int park_batch(struct consumer *c, const struct feed_batch *b, const char *reason,
                      struct span err)
{
	const struct park p = {.name = c->claim.id.name, .reason = reason, .err = err};
	struct err e;
	int status;

	c->is_parking = true;
	status = park_events(c->s, &p, b, 0, b->count, &e);
	c->is_parking = false;
	if (status < 0)
		return e.code == EINTR ? TOOL_SIGNAL + c->signal : report_error_status(&e);
	c->has_parked = true;
	report_parked_batch(c, b, reason);
	status_begin(&c->status, "parked");
	status_seq(&c->status, "first", b->events[0].seq);
	status_seq(&c->status, "last", b->events[b->count - 1].seq);
	status_u64(&c->status, "count", b->count);
	status = write_consumer_status_line(c);
	return status == CONSUME_CONTINUE ? acknowledge_batch(c, b) : status;
}

/* Sleeps before a retry.  Returns an exit status if a signal interrupts the sleep. */
static int sleep_before_batch_retry(struct consumer *c, int64_t delay_ns)
{
	int64_t deadline = clock_mono_ns() + delay_ns;
	struct err e;

	/* Skip the sleep if a signal has already arrived. */
	if (c->signal == 0 && !ci_await_gitlab_term() && wait_readable(c->sig.fd, deadline, &e) < 0)
		return report_error_status(&e);
	return consume_check_interruption(c, CONSUME_CONTINUE);
}

static int schedule_batch_retry(struct consumer *c, const struct batch_reply *a)
{
	struct cursor_state *state = cursor_state(c->cursor);
	struct err e;
	int64_t delay = batch_retry_delay_ns(state->tries, &e);
	int status;

	if (delay < 0)
		return report_error_status(&e);
	status = consume_save_cursor(c);
	if (status != CONSUME_CONTINUE)
		return status;
	status_begin(&c->status, "retry");
	status_u64(&c->status, "status", (uint64_t)a->status);
	status_u64(&c->status, "tries", state->tries);
	status_u64(&c->status, "delay_ms", (uint64_t)(delay / CLOCK_NS_PER_MS));
	status = write_consumer_status_line(c);
	return status == CONSUME_CONTINUE ? sleep_before_batch_retry(c, delay) : status;
}

/*
 * Returns true if the command asked for a retry and --max-tries allows it, counting the failed
 * attempt.  Otherwise `reason` holds the reason for parking the batch.
 */
static bool should_retry_batch(struct consumer *c, const struct batch_reply *a,
                               char reason[REASON_MAX])
{
	struct cursor_state *state = cursor_state(c->cursor);

	snprintf(reason, REASON_MAX, "%s", a->text);
	if (a->verdict != VERDICT_RETRY)
		return false;
	if (state->tries < UINT32_MAX)
		state->tries++;
	snprintf(reason, REASON_MAX, "%s, %u tries", a->text, state->tries);
	return c->max_tries == 0 || state->tries < c->max_tries;
}

int consume_handle_reply(struct consumer *c, const struct feed_batch *b,
                         const struct batch_reply *a, struct span err, bool *ret_again)
{
	char reason[REASON_MAX];
	struct err e;

	*ret_again = false;
	switch (a->verdict) {
	case VERDICT_OK:
		if (c->is_replay && replay_note_success(&c->replay, b, &e) < 0)
			return report_error_status(&e);
		return acknowledge_batch(c, b);
	case VERDICT_END:
		if (a->status != 0 && err.len == 0)
			tool_warn("'%s' exited with status %d and no error message at sequence %ju "
			          "of stream '%.*s'; the event will be delivered again",
			          c->command[0], a->status, (uintmax_t)b->events[0].seq,
			          (int)feed_stream(b, 0).len, feed_stream(b, 0).p);
		return a->status;
	default:
		*ret_again = should_retry_batch(c, a, reason);
		return *ret_again ? schedule_batch_retry(c, a) : park_batch(c, b, reason, err);
	}
}

/* Advances the cursor past events that were read but not selected, and saves it. */
static int skip_unselected_events(struct consumer *c)
{
	struct cursor_state *state = cursor_state(c->cursor);

	if (feed_scanned_sequence(c->feed) <= state->sequence)
		return CONSUME_CONTINUE;
	state->sequence = feed_scanned_sequence(c->feed);
	return consume_save_cursor(c);
}

int consume_handle_no_batch(struct consumer *c, enum feed_result r, const struct err *e)
{
	bool now = r != FEED_END || !c->follow || clock_mono_ns() - c->saved_ns >= CONSUME_SAVE_NS;
	int status;

	/* Do not advance the cursor: the failed batch may hold events that were never delivered. */
	if (r == FEED_FAILED)
		return report_error_status(e);
	if (r == FEED_END && c->follow && claim_is_lost(c->s))
		return CLAIM_LOST;
	status = now ? skip_unselected_events(c) : CONSUME_CONTINUE;
	if (status != CONSUME_CONTINUE)
		return status;
	switch (r) {
	case FEED_SIGNAL:
		consume_read_signals(c);
		return TOOL_SIGNAL + c->signal;
	case FEED_DAMAGED:
		return STATUS_DAMAGED;
	default:
		return c->follow ? CONSUME_CONTINUE : TOOL_OK;
	}
}

/* ---- The verb. */

/* Delivers events from the position of the locked cursor.  Returns CLAIM_LOST or an exit status. */
static int consume_from_cursor(struct consumer *c)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, 0};
	struct feed_spec spec = {.query = &c->q,
	                         .after = cursor_state(c->cursor)->sequence,
	                         .member = c->claim.id.member,
	                         .members = c->claim.id.members,
	                         .count_max = c->count,
	                         .only = c->is_replay ? &c->replay.selected : NULL,
	                         .follow = c->follow,
	                         .skip_damaged = c->skip_damaged,
	                         .sig = &c->sig};
	struct err e;
	int status;

	tool_propagate_ctrl_c();
	if (sig_open(&c->sig, signals, &e) < 0)
		tool_fail(&e);
	evlog_set_stop(c->s, EVLOG_STOP_SLICES, consumer_should_stop_waiting, c);
	feed_close(c->feed);
	c->feed = feed_open(c->s, &spec);
	if (!c->follow)
		progress_begin_lines("consume", "events", evlog_durable(c->s));
	status_begin(&c->status, "taken");
	status_seq(&c->status, "last", spec.after);
	status = write_consumer_status_line(c);
	if (status != CONSUME_CONTINUE)
		return status;
	return c->stream ? consume_in_stream_mode(c) : consume_in_batch_mode(c);
}

/* As at the start, a signal then ends a wait for a cursor at once. */
static void restore_default_signals(struct consumer *c)
{
	evlog_set_stop(c->s, EVLOG_STOP_SLICES, NULL, NULL);
	sig_close(&c->sig);
}

static struct cursor *take_replay_lock(struct consumer *c, const struct store_option *p)
{
	bool is_new;

	return claim_lock_cursor(c->s, p, &(struct cursor_id){.name = c->replay_lock}, &is_new);
}

/* Replays the events of the ungrouped consumer, or of the member in c->claim.id. */
static int replay_with_cursor(struct consumer *c)
{
	/*
	 * Wait at least REPLAY_WAIT_MS, because a running consumer needs time to notice the replay.
	 * The status of -E is not copied, so that it cannot hide a failed replay.
	 */
	struct store_option wait = {.has_wait = c->store.has_wait, .wait_ms = c->store.wait_ms};
	bool is_new;
	struct err e;

	if (wait.wait_ms < REPLAY_WAIT_MS)
		wait.wait_ms = REPLAY_WAIT_MS;
	if (c->cursor != NULL)
		restore_default_signals(c);
	cursor_close(c->cursor);
	c->cursor = claim_lock_cursor(c->s, &wait, &c->claim.id, &is_new);
	if (replay_select_events(&c->replay, &c->claim.id, cursor_state(c->cursor)->sequence, &e) <
	    0)
		tool_fail(&e);
	*cursor_state(c->cursor) = (struct cursor_state){0};
	return consume_from_cursor(c);
}

static int replay_parked_events(struct consumer *c)
{
	struct cursor_id *id = &c->claim.id;
	struct cursor *lock;
	uint32_t last;
	struct err e;
	int status = TOOL_OK;

	c->replay = (struct parked_replay){.s = c->s, .id = *id, .query = &c->q, .force = c->force};
	c->follow = false;
	c->count = 1; /* An event that fails again must not keep others parked. */
	c->max_tries = c->max_tries > 0 ? c->max_tries : REPLAY_TRIES;
	last = claim_select_members(c->s, id);
	lock = take_replay_lock(c, &c->store);
	if (replay_update_records(&c->replay, &e) < 0)
		tool_fail(&e);
	for (; status == TOOL_OK && id->member <= last; id->member++)
		status = replay_with_cursor(c);
	if (status == CLAIM_LOST)
		status = claim_report_loss(id->name);
	else if (replay_update_records(&c->replay, &e) < 0)
		status = report_error_status(&e);
	cursor_close(lock);
	if (c->replay.events.len > 0)
		tool_warn("events that are still parked: %zu; see evlog read '" PARK_PREFIX "%s'",
		          c->replay.events.len, id->name);
	if (status == TOOL_OK && (c->replay.events.len > 0 || c->replay.has_lost_events))
		status = TOOL_DATA;
	seqs_done(&c->replay.events);
	seqs_done(&c->replay.selected);
	return status;
}

/* Like consume_from_cursor(), but releases the cursor for the duration of each replay. */
static int consume_between_replays(struct consumer *c)
{
	const struct store_option no_timeout = {0};
	bool is_new;
	int status;

	while ((status = consume_from_cursor(c)) == CONSUME_PAUSE && c->signal == 0) {
		restore_default_signals(c);
		(void)claim_close_lost(c->s, c->cursor);
		cursor_close(take_replay_lock(c, &no_timeout));
		c->cursor = claim_cursor(c->s, &no_timeout, &c->claim, &c->q, &is_new);
	}
	return status == CONSUME_PAUSE ? TOOL_SIGNAL + c->signal : status;
}

static int run_consumer(struct consumer *c)
{
	const struct store_option no_timeout = {.url = c->store.url};
	bool is_new;
	int status;

	signal(SIGPIPE, SIG_IGN); /* Keep working even if the reader of stderr exits. */
	/* -w applies only to the cursor lock.  Parking waits for other writers without a limit. */
	c->s = open_event_store_in_mode(&no_timeout, c->follow ? OPEN_TO_FOLLOW : OPEN_NORMALLY);
	snprintf(c->replay_lock, sizeof(c->replay_lock), "%s@parked", c->claim.id.name);
	if (c->is_replay)
		return replay_parked_events(c);
	c->cursor = claim_cursor(c->s, &c->store, &c->claim, &c->q, &is_new);
	while ((status = consume_between_replays(c)) == CLAIM_LOST && c->follow && c->signal == 0) {
		struct cursor_state known;

		restore_default_signals(c);
		known = claim_close_lost(c->s, c->cursor);
		c->cursor = claim_cursor(c->s, &c->store, &c->claim, &c->q, &is_new);
		claim_resume(c->s, c->cursor, c->claim.id.name, &known);
	}
	return status == CLAIM_LOST ? claim_report_loss(c->claim.id.name) : status;
}

static int close_consumer(struct consumer *c, int status)
{
	struct err e;

	if (feed_has_skipped_damage(c->feed) && status == TOOL_OK)
		status = STATUS_DAMAGED;
	if (c->has_parked && status == TOOL_OK)
		status = TOOL_DATA;
	status_begin(&c->status, "ended");
	status_u64(&c->status, "status", (uint64_t)status);
	status_seq(&c->status, "last", cursor_state(c->cursor)->sequence);
	if (status_end(&c->status, &e) < 0 && status == TOOL_OK)
		status = report_error_status(&e);
	status_done(&c->status);
	feed_close(c->feed);
	cursor_close(c->cursor);
	evlog_close(c->s);
	query_done(&c->q);
	return status;
}

int consume_run(struct opts *o)
{
	struct consumer *c = tool_alloc(1, sizeof(*c));
	int status;

	c->status = STATUS_NONE;
	query_init(&c->q);
	parse_consume_options(c, o);
	status = close_consumer(c, run_consumer(c));
	free(c);
	return status;
}
