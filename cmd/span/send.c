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
#include <stdlib.h>

#include "metrics/textfile.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/detached.h"
#include "span.h"
#include "tool/ci.h"
#include "tool/control_chars.h"
#include "tool/store/state_store.h"
#include "tool/trace/otlp_config.h"
#include "tool/trace/otlp_self.h"

/* This many of the newest traces are kept for `span tree` after they have been sent. */
#define SENT_TRACES_KEPT 1000
#define LOCK_WAIT_MS     50000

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
 * Adds the unsent spans of a trace to the batch.  If `is_old` is set and the trace has no unsent or
 * open spans, it is removed.
 */
static void batch_or_expire_trace(struct delivery *d, const char *trace, bool is_old)
{
	size_t first = d->batch.count;
	struct buf text = {0};
	struct trace_log t;
	struct err e;

	if (trace_load(d->dir, trace, &t, &text, &e) < 0) {
		if (e.code != ENOENT)
			tool_warn("trace %s is not sent: %s", trace, e.msg);
		buf_done(&text);
		return;
	}
	trace_batch_add(&d->batch, &t, trace, t.sent);
	trace_batch_sort(&d->batch, first);
	if (is_old && d->batch.count == first && !d->batch.text.failed && !has_open_span(&t))
		(void)trace_file_remove(d->dir, trace, text.len);
	trace_log_done(&t);
	buf_done(&text);
}

static void send_all_traces(struct delivery *d)
{
	size_t count = 0;
	struct err e;
	struct trace_entry *all = trace_files_list(d->dir, &count, &e);

	if (all == NULL)
		tool_fail(&e);
	for (size_t i = 0; i < count; i++) {
		batch_or_expire_trace(d, all[i].trace, i + SENT_TRACES_KEPT < count);
		if (d->batch.text.len >= OTLP_REQUEST_MAX)
			deliver_batch(d);
	}
	deliver_batch(d);
	free(all);
}

static void record_send_metrics(const struct delivery *d)
{
	int64_t now_ns = clock_wall_ns();
	int64_t old_s = d->oldest_ns > 0 && d->oldest_ns < now_ns
	                    ? (now_ns - d->oldest_ns) / CLOCK_NS_PER_SEC
	                    : 0;

	if (d->sent > 0)
		trace_update_metric(d->tally, "spans_sent_total", (double)d->sent,
		                    "Spans accepted by a collector.");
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
	d->tally = state_store_try_dir("tally", NULL, &e);
	send_all_traces(d);
	if (delivery_begin_second_pass(d))
		send_all_traces(d);
	trace_prune(d->dir);
	lost = trace_reset_lost_count(d->dir);
	if (lost > 0)
		tool_warn("%" PRIu64 " spans were lost since the last send, because a trace or the "
		          "store was full or could not be written; see span(1)",
		          lost);
	record_send_metrics(d);
	export_send_metrics(d->tally);
	file_close(&io_os, d->tally);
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

static int send_spans_or_die(const struct opts *o, const struct otlp_options *options,
                             const char *store)
{
	struct delivery d = {.bytes_max = OTLP_REQUEST_MAX,
	                     .traces_max = DELIVERY_TRACES_MAX,
	                     .spans_max = SIZE_MAX};
	struct state_store place;

	if (otlp_config_is_disabled(OTLP_TRACES))
		return TOOL_OK;
	otlp_config_url(&d.sender, o, OTLP_TRACES);
	otlp_config_apply(&d.sender, options);
	d.resource = otlp_self_sender("span");
	state_store_find(&place, "span", store, STORE_DIR);
	d.dir = d.sender.dir = place.dir;
	if (d.dir >= 0)
		send_trace_store(&d);
	state_store_close(&place);
	otlp_sender_done(&d.sender);
	if (d.status != TOOL_OK)
		tool_dief(d.status, "%zu %s kept for the next send: %s%s", d.kept,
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
	return send_spans_or_die(o, &options, store);
}

static int send_with_defaults(void *store)
{
	return send_spans_or_die(&(struct opts){0}, &(struct otlp_options){0},
	                         *(const char **)store);
}

void send_trace_if_ci_job(const char *store, int dir, const char *trace)
{
	const struct detached_spec spec = {
	    .run = send_with_defaults, .arg = &store, .name = "span", .ends_with_us = true};
	struct trace_log log = {0};
	struct buf text = {0};
	struct detached sender;
	struct err e;

	if (!ci_is_job() || !otlp_config_has_endpoint(OTLP_TRACES))
		return;
	/* A child process sends, because an error must not replace the status of the command. */
	if (trace_load(dir, trace, &log, &text, &e) == 0 && !has_open_span(&log)) {
		if (detached_fork(&sender, &spec, &e) < 0)
			tool_warn("the spans are not sent: %s", e.msg);
		else
			(void)detached_wait(&sender);
	}
	trace_log_done(&log);
	buf_done(&text);
}
