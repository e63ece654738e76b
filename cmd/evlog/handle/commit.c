/* commit: commits the events that DECIDE printed, and prepares another attempt after a conflict. */
#include <errno.h>
#include <stdio.h>

#include "append/append.h"
#include "base/id.h"
#include "evlog/store/remote.h"
#include "handle_impl.h"
#include "interrupt.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/out.h"

#define SLICE_MS 20 /* While waiting for the retry lock, check for signals at this interval. */

/* ---- Signals and the retry lock. */

bool handle_should_stop_waiting(void *arg, int64_t waited_ms)
{
	const struct handle *h = arg;
	struct err ignored;

	warn_of_stopped_writer(h->s, waited_ms);
	return wait_readable(h->sig.fd, 0, &ignored) > 0;
}

static void exit_if_signal_pending(const struct handle *h)
{
	struct sig_received got;

	if (sig_next(&h->sig, &got) == 1)
		tool_exit(TOOL_SIGNAL + got.signal);
}

static void sleep_after_conflict(const struct handle *h, int64_t delay_ns)
{
	struct err e;

	if (wait_readable(h->sig.fd, clock_mono_ns() + delay_ns, &e) < 0)
		tool_fail(&e);
	exit_if_signal_pending(h);
	/* Without the events that were appended during the pause, the next attempt must lose. */
	if (evlog_refresh(h->s, &e) < 0) {
		exit_if_signal_pending(h);
		tool_fail(&e);
	}
}

void handle_await_retry_lock(struct handle *h)
{
	int64_t deadline = wait_deadline_ms(RETRY_LOCK_MAX_MS);
	struct err e;
	int r;

	while ((r = retry_lock_wait_free(&h->retry_lock, SLICE_MS, &e)) == 0 &&
	       clock_mono_ns() < deadline)
		exit_if_signal_pending(h);
	if (r < 0)
		tool_fail(&e);
}

static void acquire_stream_retry_lock(struct handle *h)
{
	struct err e;
	int r;

	if (h->retry_lock.held && clock_mono_ns() < h->retry_lock_until_ns)
		return;
	retry_lock_release(&h->retry_lock);
	while ((r = retry_lock_acquire(&h->retry_lock, SLICE_MS, &e)) == 0 &&
	       clock_mono_ns() < h->retry.deadline_ns)
		exit_if_signal_pending(h);
	if (r < 0)
		tool_fail(&e);
	h->retry_lock_until_ns = wait_deadline_ms(RETRY_LOCK_MAX_MS);
}

/* ---- Reporting the result. */

void handle_write_status(struct handle *h)
{
	struct err e;

	if (status_end(&h->status, &e) < 0)
		tool_fail(&e);
}

static void add_status_version(struct handle *h, const char *key, bool exists, uint32_t version)
{
	struct expect x = {exists ? EXPECT_VERSION : EXPECT_NONE, version};
	char text[EXPECT_TEXT_MAX];

	expect_text(text, &x);
	status_text(&h->status, key, text);
}

int handle_print_receipt(struct handle *h, const struct command_outcome *o)
{
	struct buf out = {0};

	command_outcome_put_receipt(&out, h->stream, o);
	out_check_memory(&out);
	if (!h->quiet && !h->dry_run) {
		tool_show(out.data, out.len);
		tool_flush();
	}
	buf_done(&out);
	status_begin(&h->status, o->duplicate ? "duplicate" : "appended");
	if (o->count + o->known > 0)
		add_status_version(h, "first", true, o->first);
	add_status_version(h, "last", o->exists, o->last);
	status_seq(&h->status, "sequence", o->exists ? o->seq : 0);
	handle_write_status(h);
	return TOOL_OK;
}

/* ---- The commit. */

/*
 * Generates the id of event number n, for which DECIDE gave no id.  The id is "COMMAND_ID:n" if the
 * command has an id, and a UUIDv7 otherwise.
 */
static struct span generate_decided_event_id(struct handle *h, uint32_t n,
                                             char id[FRAME_NAME_MAX + 1])
{
	const unsigned char *random;
	struct err e;

	if (h->id.len > 0) {
		int len = snprintf(id, FRAME_NAME_MAX + 1, "%.*s:%u", (int)h->id.len, h->id.p, n);

		return (struct span){id, (size_t)len};
	}
	random = rand_pool_bytes(&h->pool, 10, &e);
	if (random == NULL)
		tool_fail(&e);
	id_uuid7(id, (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS), random);
	return (struct span){id, ID_UUID_LEN};
}

static bool is_event_stored(const struct handle *h, const struct event *ev)
{
	struct frame f;
	struct err ignored;

	return ev->id_given &&
	       evlog_find_by_id(h->s, h->stream, ev->id, h->fold.seq, &f, &ignored) > 0;
}

/*
 * Adds DECIDE's events to the commit, and checks that the evolve program can apply them.  A commit
 * whose first event is a duplicate writes nothing, so its events must not be applied a second time.
 */
static void add_decided_events(struct handle *h, struct command_outcome *o)
{
	char id[FRAME_NAME_MAX + 1];
	struct decide_cursor at = {0};
	bool is_new = false;
	struct event ev;
	struct frame f;
	struct err e;
	int r;

	while ((r = decide_next_event(&h->decide, &h->decided, &at, &h->parser, &ev, &e)) > 0) {
		if (ev.id.len == 0) {
			ev.id = generate_decided_event_id(h, o->count, id);
			ev.id_given = h->id.len > 0;
		}
		if (o->count == 0) {
			ev.expect = handle_expected_version(h);
			is_new = !h->fold.exists || !is_event_stored(h, &ev);
			if (evlog_next_version(h->s, h->stream, &o->first, &e) < 0)
				tool_fail(&e);
		}
		if (commit_add(h->commit, h->s, &ev, &e) < 0)
			tool_fail(&e);
		f = evolve_make_frame(&ev, o->first + o->count, evlog_durable(h->s) + 1 + o->count,
		                      clock_wall_ns());
		if (is_new)
			fold_try_event(&h->fold, &f);
		o->count++;
	}
	if (r < 0)
		tool_fail(&e);
	if (is_new)
		fold_end_try(&h->fold, buf_span(&h->state));
}

void handle_build_commit(struct handle *h, struct command_outcome *o)
{
	struct err e;

	commit_clear(h->commit);
	*o = (struct command_outcome){
	    .exists = h->fold.exists, .last = h->fold.version, .seq = h->fold.seq};
	add_decided_events(h, o);
	if (o->count > 0) {
		o->last = o->first + o->count - 1;
		o->exists = true;
	}
	if (h->id.len == 0)
		return;
	if (handled_add(&h->handled, h->s, h->commit, o, &e) < 0 ||
	    (o->count == 0 &&
	     commit_add_check(h->commit, h->stream, handle_expected_version(h), &e) < 0))
		tool_fail(&e);
}

/*
 * Fills in the outcome of a commit whose events all existed already, using their original versions
 * and sequence.
 */
static void set_duplicate_outcome(struct handle *h, const struct commit_result *r,
                                  struct command_outcome *o)
{
	const struct receipt *first = &r->receipts[0];

	if (h->id.len > 0 && handled_find(&h->handled, h->s, o))
		return;
	*o = (struct command_outcome){.exists = true,
	                              .first = first->first,
	                              .last = first->last,
	                              .seq = first->sequence,
	                              .known = first->known,
	                              .duplicate = true};
}

/* Returns true if the commit wrote nothing because all of its events already existed. */
static bool is_duplicate_commit(const struct commit_result *r)
{
	uint32_t written = 0;

	for (size_t i = 0; i < r->receipt_count; i++)
		written += r->receipts[i].count;
	return written == 0;
}

/*
 * Syncs the committed events, including duplicates that another process wrote.  Then releases the
 * retry lock and completes the outcome.
 */
static void sync_command_commit(struct handle *h, const struct commit_result *r,
                                struct command_outcome *o)
{
	struct err e;

	if (evlog_sync(h->s, last_sequence_to_sync(r), &e) < 0)
		tool_fail(&e);
	retry_lock_release(&h->retry_lock);
	if (is_duplicate_commit(r)) {
		set_duplicate_outcome(h, r, o);
	} else if (o->count > 0) {
		o->first = r->receipts[0].first;
		o->last = r->receipts[0].last;
		o->seq = r->receipts[0].sequence;
	}
}

/*
 * Returns true if the stream's version differs from the folded version, and describes the conflict
 * in *r.  This extra check is needed because a commit compares ids before versions: a duplicate id
 * may come from a decision that the newer state would change.
 */
static bool is_folded_state_stale(struct handle *h, struct commit_result *r)
{
	struct expect folded = handle_expected_version(h);
	struct frame head;
	struct err e;
	int found = evlog_stream_head(h->s, h->stream, evlog_durable(h->s), &head, &e);

	if (found < 0)
		tool_fail(&e);
	r->stream = h->stream;
	r->expected = folded;
	r->actual = found > 0 ? (struct expect){EXPECT_VERSION, head.version}
	                      : (struct expect){.kind = EXPECT_NONE};
	return r->actual.kind != folded.kind || (found > 0 && r->actual.version != folded.version);
}

/*
 * Handles a commit that lost against other events, or against another process with the same
 * command.  Returns 1 if that process has executed the command.  Otherwise backs off or acquires
 * the retry lock, and returns 0 for another attempt.  Exits when the time for retries is over.
 */
static int handle_commit_conflict(struct handle *h, struct commit_result *r, struct err *why,
                                  struct command_outcome *o)
{
	int64_t delay_ns;
	uint64_t random;
	struct err e;

	if (h->id.len > 0 && handled_find(&h->handled, h->s, o))
		return 1;
	if (why->code == EVLOG_ID_REUSED && !is_folded_state_stale(h, r))
		tool_fail(why);
	why->code = EVLOG_CONFLICT;
	status_begin(&h->status, "conflict");
	status_u64(&h->status, "try", h->tries);
	add_status_version(h, "expected", r->expected.kind == EXPECT_VERSION, r->expected.version);
	add_status_version(h, "actual", r->actual.kind == EXPECT_VERSION, r->actual.version);
	handle_write_status(h);
	if (rand_bytes(&random, sizeof(random), &e) < 0)
		tool_fail(&e);
	switch (retry_after_conflict(&h->retry, clock_mono_ns(), random, &delay_ns)) {
	case RETRY_PAUSE:
		sleep_after_conflict(h, delay_ns);
		break;
	case RETRY_WITH_LOCK:
		acquire_stream_retry_lock(h);
		break;
	case RETRY_GIVE_UP:
		exit_with_conflict(r, why);
	}
	return 0;
}

int handle_commit(struct handle *h, struct command_outcome *o)
{
	struct commit_result r = {0};
	struct err e;

	if (commit_count(h->commit) == 0)
		return 1;
	/* Last check: once the commit has the writer lock, a signal cannot stop it. */
	exit_if_signal_pending(h);
	if (evlog_commit(h->s, h->commit, COMMIT_ATOMIC, clock_wall_ns(), &r, &e) < 0) {
		if (e.code == EINTR)
			exit_if_signal_pending(h);
		if (e.code != EVLOG_CONFLICT && e.code != EVLOG_ID_REUSED)
			tool_fail(&e);
		return handle_commit_conflict(h, &r, &e, o);
	}
	sync_command_commit(h, &r, o);
	if (is_duplicate_commit(&r) && h->id.len == 0 && is_folded_state_stale(h, &r))
		return handle_commit_conflict(h, &r, &e, o);
	return 1;
}
