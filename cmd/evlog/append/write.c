/*
 * write: collects events into commits, writes them, and prints receipts.
 *
 * A receipt is printed and flushed as soon as its events are durable, so a reader of the receipts
 * always knows which events are safe.
 */
#include <errno.h>
#include <stdlib.h>

#include "append.h"
#include "append/worker.h"
#include "base/id.h"
#include "base/json/json_out.h"
#include "interrupt.h"
#include "os/clock.h"
#include "read/read.h"
#include "tool/out.h"
#include "util.h"

void writer_init(struct writer *w)
{
	w->commit = commit_new();
	if (w->commit == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	monitor_lock_waits(w->store);
	w->parser.source = default_event_source(&w->source, w->store);
	rand_pool_init(&w->pool);
}

void writer_done(struct writer *w)
{
	worker_thread_stop(w->syncer);
	evlog_close(w->sync_store);
	commit_free(w->commit);
	commit_free(w->written);
	free(w->origins);
	buf_done(&w->source);
	buf_done(&w->out);
	event_parser_done(&w->parser);
}

size_t writer_pending(const struct writer *w)
{
	return commit_count(w->commit);
}

void writer_add(struct writer *w, struct event *ev, const struct input *in)
{
	size_t n = commit_count(w->commit);
	char id[ID_UUID_LEN];
	struct err e;

	if (n == 0)
		w->now_ns = clock_wall_ns();
	if (ev->id.len == 0) {
		const unsigned char *random = rand_pool_bytes(&w->pool, 10, &e);

		if (random == NULL)
			tool_fail(&e);
		id_uuid7(id, (uint64_t)(w->now_ns / CLOCK_NS_PER_MS), random);
		ev->id = (struct span){id, sizeof(id)};
	}
	w->origins = reserve_element_or_die(w->origins, n, &w->origins_cap, sizeof(*w->origins));
	w->origins[n] = input_origin(in);
	w->pending_bytes += ev->attrs.len + ev->data.len;
	if (commit_add(w->commit, w->store, ev, &e) == 0)
		return;
	if (e.code == EVLOG_BAD_EVENT)
		input_prefix_error(in, &e);
	writer_fail(w, &e);
}

/*
 * Appends the receipt for one stream as a line of JSON: {"stream":"a","first":"0","last":"2",...}.
 */
static void put_append_receipt(struct buf *b, const struct receipt *r)
{
	buf_add_char(b, '{');
	json_add_span(b, "stream", r->stream);
	json_add_u64_string(b, "first", r->first);
	json_add_u64_string(b, "last", r->last);
	json_out_key(b, "sequence");
	json_out_seq(b, r->sequence);
	json_add_u64(b, "count", r->count);
	if (r->known > 0)
		json_add_u64(b, "known", r->known);
	buf_add_str(b, r->count == 0 ? ",\"duplicate\":true" : ",\"duplicate\":false");
	buf_add_str(b, ",\"durable\":true}\n");
}

uint64_t last_sequence_to_sync(const struct commit_result *r)
{
	uint64_t last = r->sequence;

	for (size_t i = 0; i < r->receipt_count; i++)
		if (r->receipts[i].sequence > last)
			last = r->receipts[i].sequence;
	return last;
}

/* Prints the receipts of a durable commit and adds them to the writer's totals. */
static void print_receipts(struct writer *w, const struct commit_result *r)
{
	uint64_t last = last_sequence_to_sync(r);

	buf_clear(&w->out);
	for (size_t i = 0; i < r->receipt_count; i++) {
		w->count += r->receipts[i].count;
		w->known += r->receipts[i].known;
		if (w->receipts)
			put_append_receipt(&w->out, &r->receipts[i]);
	}
	if (last > w->last_sequence)
		w->last_sequence = last;
	out_check_memory(&w->out);
	if (w->receipts) {
		tool_show(w->out.data, w->out.len);
		tool_flush();
	}
}

static void sync_and_print_receipts(struct writer *w, const struct commit_result *r)
{
	struct err e;

	if (r->receipt_count == 0)
		return;
	if (evlog_sync(w->store, last_sequence_to_sync(r), &e) < 0)
		tool_fail(&e);
	print_receipts(w, r);
}

/*
 * Waits for the background sync of the previous commit, if there is one, and prints its receipts.
 */
static void await_sync(struct writer *w)
{
	struct err e;

	if (!w->in_flight)
		return;
	w->in_flight = false;
	if (worker_wait(w->syncer, &e) < 0)
		tool_fail(&e);
	print_receipts(w, &w->written_result);
}

static int sync_written_commit(void *writer, struct err *e)
{
	const struct writer *w = writer;

	return evlog_sync(w->sync_store, last_sequence_to_sync(&w->written_result), e);
}

/*
 * Starts syncing the commit in the background, so that the next commit can be built meanwhile.  A
 * thread only pays off when commits follow each other without a pause.  Returns false if the caller
 * must sync by itself, which costs nothing if the commit is already durable, as on a server.
 */
static bool start_async_sync(struct writer *w, const struct commit_result *r)
{
	const struct evlog_config cfg = {.lock_timeout_ms = -1};
	struct commit *written = w->commit;
	struct err ignored;

	if (w->sync_immediately || w->consecutive_commits++ == 0 || r->receipt_count == 0 ||
	    last_sequence_to_sync(r) <= evlog_durable(w->store))
		return false;
	if (w->sync_store == NULL)
		w->sync_store = evlog_open(evlog_path(w->store), &cfg, NULL, &ignored);
	if (w->sync_store != NULL && w->syncer == NULL)
		w->syncer = worker_thread_start(sync_written_commit, w);
	if (w->written == NULL)
		w->written = commit_new();
	if (w->syncer == NULL || w->written == NULL)
		return false;
	evlog_copy_sync_epoch(w->sync_store, w->store);
	w->commit = w->written;
	w->written = written;
	w->written_result = *r;
	w->in_flight = true;
	worker_begin(w->syncer);
	return true;
}

static void put_expect(struct buf *b, const char *key, const struct expect *x)
{
	char text[EXPECT_TEXT_MAX];

	expect_text(text, x);
	json_add_str(b, key, text);
}

void exit_with_conflict(const struct commit_result *r, const struct err *e)
{
	struct buf b = {0};

	buf_add_char(&b, '{');
	json_add_span(&b, "stream", r->stream);
	put_expect(&b, "expected", &r->expected);
	put_expect(&b, "actual", &r->actual);
	buf_add_char(&b, '}');
	tool_flush();
	tool_stderr_line(b.data, b.len);
	if (r->expected.kind == EXPECT_VERSION && r->expected.version == 0 &&
	    r->actual.kind == EXPECT_NONE)
		explain_no("version 0 is that of the first event; for a new stream, use -x none");
	tool_exit(tool_status_of(e));
}

/*
 * Explains a version conflict during an import.  Either the import would skip versions, or it would
 * merge different streams of two stores that have the same name.
 */
static void explain_import_conflict(const struct writer *w, const struct commit_result *r)
{
	struct err why;
	uint32_t next;

	if (evlog_next_version(w->store, r->stream, &next, &why) == 0 && r->expected.version > next)
		err_set(
		    &why, 0,
		    "stream '%.*s' would have a gap: versions %u to %u are missing; if the source "
		    "was compacted, import them from a backup, or start a new copy",
		    (int)r->stream.len, r->stream.p, next, r->expected.version - 1);
	else
		err_set(&why, 0,
		        "stream '%.*s' has a different event with this version, or begins at a "
		        "later version; use 'evlog append STREAM FILE' to add the events of a file "
		        "to another stream",
		        (int)r->stream.len, r->stream.p);
	origin_prefix_error(&w->origins[r->bad_event], &why);
	tool_warn("%s", why.msg);
}

/*
 * Reports a rejected commit and exits.  In COMMIT_EACH mode, the events before the rejected event
 * were written, so their receipts are printed first.
 */
[[noreturn]] static void fail_rejected_commit(struct writer *w, const struct commit_result *r,
                                              struct err *e)
{
	if (w->mode == COMMIT_EACH)
		sync_and_print_receipts(w, r);
	if (e->code == EVLOG_CONFLICT && w->parser.form == EVENT_IMPORT)
		explain_import_conflict(w, r);
	if (e->code == EVLOG_CONFLICT)
		exit_with_conflict(r, e);
	if (writer_pending(w) > 0)
		origin_prefix_error(&w->origins[r->bad_event], e);
	tool_fail(e);
}

void writer_commit(struct writer *w)
{
	struct commit_result r = {0};
	struct err e;
	int done;

	done = evlog_commit(w->store, w->commit, w->mode, clock_wall_ns(), &r, &e);
	await_sync(w);
	if (done < 0 && e.code == EINTR)
		exit_after_interrupted_wait(&e);
	if (done < 0 && !commit_error_is_rejection(&e))
		tool_fail(&e);
	if (done < 0)
		fail_rejected_commit(w, &r, &e);
	if (!start_async_sync(w, &r))
		sync_and_print_receipts(w, &r);
	commit_clear(w->commit);
	w->pending_bytes = 0;
	/* An index that is not merged is still correct, and the next merge includes its runs. */
	(void)evlog_maintain_index(w->store, &e);
}

void writer_flush(struct writer *w)
{
	await_sync(w);
	w->consecutive_commits = 0;
}

void writer_fail(struct writer *w, const struct err *e)
{
	if (w->mode == COMMIT_EACH && writer_pending(w) > 0)
		writer_commit(w);
	writer_flush(w);
	tool_fail(e);
}
