/*
 * send: sends what has ended to a collector, again and again until that has it.
 *
 * How many spans were sent and lost, and how old the oldest one is that was not sent yet, are
 * metrics of tally(1).
 */
#include <errno.h>
#include <string.h>

#include "net/post.h"
#include "os/clock.h"
#include "os/file.h"
#include "span.h"
#include "tally/otlp.h"
#include "tool/guard_store.h"
#include "tool/otlp_self.h"
#include "tool/out.h"
#include "tool/state_place.h"

#define TRACES_PATH "/v1/traces"

/* ---- One trace. */

struct sending {
	struct posting post;
	int dir, tally;
	bool is_away; /* the collector does not answer, or cannot now */
	size_t sent;
	int64_t oldest_ns; /* end of the oldest span that is unsent; 0: none */
	struct err why;
};

/* 0: the collector has them, or will never take them. */
static int post_spans(struct sending *x, const struct trace_log *t, const char *trace)
{
	struct buf body = {0};
	size_t count;
	int r;

	otlp_begin(&body, otlp_self("span"), "Spans", "spans");
	count = trace_put_otlp(&body, t, trace, t->sent);
	otlp_end(&body);
	out_check_memory(&body);
	x->post.body = (struct span){body.data, body.len};
	r = post_bytes(&x->post, &x->why);
	buf_done(&body);
	if (r == 0) {
		x->sent += count;
		return 0;
	}
	/* OTLP: these may be sent again; other refusals are for ever. */
	if (x->post.status == 0 || x->post.status == 429 || x->post.status >= 500) {
		x->is_away = true;
		return -1;
	}
	tool_warn("%zu spans of trace %s are lost: %s", count, trace, x->why.msg);
	trace_count_lost(x->tally, count);
	return 0;
}

static void send_trace(struct sending *x, const char *trace)
{
	struct buf text = {0}, line = {0};
	int64_t oldest_ns = 0;
	struct trace_log t;
	struct err e;

	if (trace_load(x->dir, trace, &t, &text, &e) < 0) {
		tool_warn("trace %s: %s", trace, e.msg);
		buf_done(&text);
		return;
	}
	if (trace_count_unsent(&t, &oldest_ns) > 0) {
		if (!x->is_away && post_spans(x, &t, trace) == 0) {
			buf_printf(&line, "{\"sent\":\"%zu\"}\n", text.len);
			out_check_memory(&line);
			if (trace_file_add(x->dir, trace, (struct span){line.data, line.len}, false,
			                   &e) < 0)
				tool_warn("trace %s will be sent again: %s", trace, e.msg);
		} else if (x->oldest_ns == 0 || oldest_ns < x->oldest_ns) {
			x->oldest_ns = oldest_ns;
		}
	}
	trace_log_done(&t);
	buf_done(&text);
	buf_done(&line);
}

/* ---- All of them. */

static void choose_url(struct sending *x, const char *url)
{
	size_t len = strcspn(url, "?");
	size_t end = sizeof(TRACES_PATH) - 1;
	struct err e;

	if (post_check_url(url, &e) < 0)
		tool_usage("%s", e.msg);
	x->post = (struct posting){.url = url, .path = TRACES_PATH, .type = "application/json"};
	if (len > end && memcmp(url + len - end, TRACES_PATH, end) == 0)
		x->post.path = "";
}

static void keep_metrics(const struct sending *x)
{
	int64_t now_ns = clock_wall_ns();
	int64_t old_s = x->oldest_ns > 0 && x->oldest_ns < now_ns
	                    ? (now_ns - x->oldest_ns) / CLOCK_NS_PER_SEC
	                    : 0;

	if (x->sent > 0)
		trace_keep_metric(x->tally, "spans_sent_total", (double)x->sent,
		                  "Spans that a collector has taken.");
	trace_keep_metric(x->tally, "spans_oldest_unsent_seconds", (double)old_s,
	                  "Age of the oldest span that no collector has yet.");
}

int span_send(struct opts *o)
{
	struct sending x = {0};
	struct guard_store place;
	const char *store = NULL;
	struct buf names = {0};
	size_t count = 0;
	struct err e;

	while (opts_next(o) != -1)
		store = o->arg;
	opts_need(o, 1, 1, "URL");
	choose_url(&x, o->operands[0]);
	guard_store_find(&place, "span", store, STORE_DIR);
	if (place.dir < 0)
		return TOOL_OK;
	x.dir = place.dir;
	x.tally = state_place_open("tally", NULL, &e);
	trace_tidy(x.dir);
	if (trace_files_list(x.dir, &names, &count, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < count; i++)
		send_trace(&x, names.data + i * (TRACE_ID_LEN + 1));
	keep_metrics(&x);
	buf_done(&names);
	file_close(&io_os, x.tally);
	guard_store_close(&place);
	if (x.is_away)
		tool_dief(TOOL_UNAVAILABLE, "nothing is lost, and the next send has the rest: %s",
		          x.why.msg);
	return TOOL_OK;
}
