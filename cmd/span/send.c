/*
 * send: implements `span send`, which sends ended spans to a collector.  Spans that were not
 * delivered are sent again by the next run.
 *
 * The numbers of sent and lost spans, and the age of the oldest unsent span, are recorded as
 * tally(1) metrics.
 *
 * Requests are always built as JSON, and trace/otlp_protobuf.h converts them.  If the collector
 * refuses, with status 415, an encoding that environment variables selected, the sender continues
 * with uncompressed JSON.  Error messages never contain the URL or a header, since both may be
 * secret.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/count.h"
#include "base/hash.h"
#include "metrics/textfile.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/state_file.h"
#include "os/proc/detached.h"
#include "span.h"
#include "tool/control_chars.h"
#include "tool/store/state_store.h"
#include "tool/trace/otlp_config.h"
#include "tool/trace/otlp_self.h"

/* This many of the newest traces are kept for `span tree` after they have been sent. */
#define SENT_TRACES_KEPT 1000
#define LOCK_WAIT_MS     50000
/* A script waits at most this long for another sender, for a reply, and for retries. */
#define SCRIPT_WAIT_MS   3000

const struct opt send_options[] = {
    OTLP_OPTIONS,
    {0},
};

static bool has_open_span(const struct trace_log *t)
{
	for (size_t i = 0; i < t->count; i++)
		if (!t->spans[i].is_event && t->spans[i].end == TRACE_OPEN)
			return true;
	return false;
}

/*
 * Adds the unsent spans of a trace to the batch.  Returns true if the trace has no unsent or open
 * spans.  Such a trace is removed if `is_old` is set.
 */
static bool batch_or_expire_trace(struct delivery *d, const char *trace, bool is_old)
{
	size_t first = d->batch.count;
	struct buf text = {0};
	struct trace_log t;
	bool is_finished;
	struct err e;

	if (trace_load(d->dir, trace, &t, &text, &e) < 0) {
		if (e.code != ENOENT)
			tool_warn("trace %s is not sent: %s", trace, e.msg);
		buf_done(&text);
		return e.code == ENOENT;
	}
	trace_batch_add(&d->batch, &t, trace, t.sent);
	trace_batch_sort(&d->batch, first);
	is_finished = d->batch.count == first && !d->batch.text.failed && !has_open_span(&t);
	if (is_old && is_finished)
		(void)trace_file_remove(d->dir, trace, text.len);
	trace_log_done(&t);
	buf_done(&text);
	if (d->batch.text.len >= OTLP_REQUEST_MAX)
		deliver_batch(d);
	return is_finished;
}

static void send_all_traces(struct delivery *d)
{
	size_t count = 0;
	struct err e;
	struct trace_entry *all = trace_files_list(d->dir, &count, &e);

	if (all == NULL)
		tool_fail(&e);
	for (size_t i = 0; i < count; i++)
		(void)batch_or_expire_trace(d, all[i].trace, i + SENT_TRACES_KEPT < count);
	deliver_batch(d);
	free(all);
}

static void record_oldest_unsent_age(const struct delivery *d)
{
	int64_t now_ns = clock_wall_ns();
	int64_t old_s = d->oldest_ns > 0 && d->oldest_ns < now_ns
	                    ? (now_ns - d->oldest_ns) / CLOCK_NS_PER_SEC
	                    : 0;

	trace_update_metric(d->tally, "spans_oldest_unsent_seconds", (double)old_s,
	                    "Age of the oldest span not yet sent to a collector.");
}

static void export_send_metrics(int tally)
{
	const char *dir = tool_env("TALLY_TEXTFILE");
	struct err e;
	int r;

	if (dir == NULL || tally < 0)
		return;
	r = location_check("TALLY_TEXTFILE", dir, &e);
	for (size_t i = 0; r == 0 && trace_metric_names[i] != NULL; i++)
		r = textfile_export(dir, tally, trace_metric_names[i], &e);
	if (r < 0)
		tool_warn("the files for node_exporter were not updated: %s", e.msg);
}

static void send_trace_store(struct delivery *d)
{
	struct err e;
	int lock = trace_lock_sending(d->dir, LOCK_WAIT_MS, &e);
	uint64_t lost;

	if (lock < 0 && e.code == ETIMEDOUT)
		tool_dief(TOOL_TEMPFAIL, "another 'span send' is still running; try again later");
	if (lock < 0)
		tool_warn("spans may be sent twice, and lost spans are not reported: %s; check the "
		          "owner and mode of store.state in the store",
		          e.msg);
	send_all_traces(d);
	if (delivery_begin_second_pass(d))
		send_all_traces(d);
	trace_prune(d->dir);
	lost = trace_reset_lost_count(d->dir);
	if (lost > 0)
		tool_warn("%" PRIu64 " %s lost since the last send, because a trace or the "
		          "store was full or could not be written; see span(1)",
		          lost, lost == 1 ? "span was" : "spans were");
	record_oldest_unsent_age(d);
	file_close(&io_os, lock);
}

static const char *get_send_error_hint(const struct delivery *d)
{
	if (d->status == TOOL_NOPERM)
		return "; check the credentials in --header-file or OTEL_EXPORTER_OTLP_HEADERS";
	if (d->status != TOOL_CONFIG)
		return "";
	return d->sender.encoding == OTLP_PROTOBUF
	           ? "; check that the URL accepts OTLP as protobuf over HTTP, or try --protocol "
	             "http/json"
	           : "; check that the URL accepts OTLP as JSON over HTTP, or try --protocol "
	             "http/protobuf";
}

/* Sends spans with `send`, and records their number.  Exits if any spans have to be kept. */
static int send_spans_or_die(const struct opts *o, const struct otlp_options *options,
                             const char *store, void (*send)(struct delivery *d))
{
	struct delivery d = {.bytes_max = OTLP_REQUEST_MAX,
	                     .traces_max = DELIVERY_TRACES_MAX,
	                     .spans_max = SIZE_MAX};
	struct state_store place;
	struct err ignored;

	if (otlp_config_is_disabled(OTLP_TRACES))
		return TOOL_OK;
	otlp_config_url(&d.sender, o, OTLP_TRACES);
	otlp_config_apply(&d.sender, options);
	d.resource = otlp_self_sender("span");
	state_store_find(&place, "span", store, STORE_DIR);
	d.dir = d.sender.dir = place.dir;
	if (d.dir >= 0) {
		d.tally = state_store_try_dir("tally", NULL, &ignored);
		send(&d);
		if (d.sent > 0)
			trace_update_metric(d.tally, "spans_sent_total", (double)d.sent,
			                    "Spans accepted by a collector.");
		export_send_metrics(d.tally);
		file_close(&io_os, d.tally);
	}
	state_store_close(&place);
	otlp_sender_done(&d.sender);
	if (d.status != TOOL_OK)
		tool_dief(d.status, "%s%zu %s kept for the next send: %s%s",
		          d.is_count_partial ? "at least " : "", d.kept,
		          d.kept == 1 ? "span is" : "spans are", d.error.msg,
		          get_send_error_hint(&d));
	return TOOL_OK;
}

int span_send(struct opts *o)
{
	struct otlp_options options = {0};
	const char *store = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (!otlp_config_option(&options, o, id))
			store = o->arg;
	return send_spans_or_die(o, &options, store, send_trace_store);
}

/*
 * ---- Sending at the end of a trace
 *
 * A store also holds the traces of other scripts.  An empty file TRACE.to-HASH therefore marks each
 * trace that is meant for a collector, until the trace has been sent.
 */

struct mark_ending {
	char text[sizeof(".to-12345678")];
};

/* The hash includes the headers, because they often select an account at a shared address. */
static struct mark_ending get_mark_ending(void)
{
	static const char *const names[] = {
	    "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
	    "OTEL_EXPORTER_OTLP_HEADERS", "OTEL_EXPORTER_OTLP_TRACES_HEADERS"};
	struct mark_ending ending;
	uint32_t hash = 0;

	for (size_t i = 0; i < COUNT(names); i++) {
		const char *value = tool_env(names[i]) != NULL ? tool_env(names[i]) : "";

		hash = crc32c(hash, value, strlen(value) + 1);
	}
	snprintf(ending.text, sizeof(ending.text), ".to-%08" PRIx32, hash);
	return ending;
}

static bool has_collector(void)
{
	return otlp_config_has_endpoint(OTLP_TRACES) && !otlp_config_is_disabled(OTLP_TRACES);
}

void mark_trace_for_collector(int dir, const char *trace)
{
	struct err e;
	int fd;

	if (!has_collector())
		return;
	fd = state_file_open(dir, trace, get_mark_ending().text, true, &e);
	if (fd < 0)
		tool_warn("trace %s is kept for 'span send': %s", trace, e.msg);
	file_close(&io_os, fd);
}

/* Sends the traces that are marked for the collector, and removes the marks of finished traces. */
static void send_marked_traces(struct delivery *d)
{
	const struct mark_ending ending = get_mark_ending();
	char mark[TRACE_ID_LEN + sizeof(ending.text)];
	struct buf traces = {0};
	const char *trace = NULL;
	struct err e;

	if (state_file_list(d->dir, ending.text, &traces, &e) < 0)
		tool_fail(&e);
	while (span_next_name(buf_span(&traces), &trace) && !d->is_stopped) {
		snprintf(mark, sizeof(mark), "%.*s%s", TRACE_ID_LEN, trace, ending.text);
		if (batch_or_expire_trace(d, trace, false))
			(void)io_os.unlinkat(d->dir, mark);
	}
	d->is_count_partial = d->is_stopped;
	deliver_batch(d);
	buf_done(&traces);
}

/* Without the lock a span may be sent twice, which is better than losing it with a CI runner. */
static void send_without_long_waits(struct delivery *d)
{
	struct err ignored;
	const int lock = trace_lock_sending(d->dir, SCRIPT_WAIT_MS, &ignored);

	if (d->sender.post.timeout_ms == 0)
		d->sender.post.timeout_ms = SCRIPT_WAIT_MS;
	d->sender.retry_for_ns = SCRIPT_WAIT_MS * CLOCK_NS_PER_MS;
	send_marked_traces(d);
	if (delivery_begin_second_pass(d) || d->status == TOOL_OK)
		send_marked_traces(d);
	file_close(&io_os, lock);
}

static int run_sender_process(void *store)
{
	return send_spans_or_die(&(struct opts){0}, &(struct otlp_options){0},
	                         *(const char **)store, send_without_long_waits);
}

void send_ended_trace(const char *store, int dir, const struct trace_context *place)
{
	const struct detached_spec spec = {
	    .run = run_sender_process, .arg = &store, .name = "span", .ends_with_us = true};
	const struct trace_span *s;
	struct trace_log log = {0};
	struct buf text = {0};
	struct detached sender;
	bool is_outermost;
	struct err e;

	if (!has_collector() || trace_load(dir, place->trace, &log, &text, &e) < 0)
		goto out;
	s = trace_log_find(&log, place->span);
	is_outermost = s != NULL && trace_log_find(&log, s->parent) == NULL;
	if (is_outermost)
		mark_trace_for_collector(dir, place->trace);
	else if (has_open_span(&log))
		goto out;
	/* A child process sends, because an error must not replace the status of the command. */
	if (detached_fork(&sender, &spec, &e) < 0)
		tool_warn("the spans are not sent: %s", e.msg);
	else
		(void)detached_wait(&sender);
out:
	trace_log_done(&log);
	buf_done(&text);
}
