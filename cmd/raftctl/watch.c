/*
 * watch: reports changes of a key, or of all keys under a prefix, by printing a line or running a
 * command for each.
 */
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/json/json_out.h"
#include "os/proc/coproc.h"
#include "os/wait.h"
#include "raftd/consul/dump.h"
#include "watch.h"

const struct opt watch_options[] = {
    {OPT_PREFIX, "prefix", "PREFIX", "@key", "all keys with this prefix"},
    {OPT_SINCE, "since", "INDEX", NULL, "first report what has changed after this index"},
    {OPT_SYNCED, "synced", NULL, NULL, "report when everything that exists has been printed"},
    {OPT_BATCH, "batch", NULL, NULL, "run the command once for changes that arrive together"},
    {OPT_ONCE, "once", NULL, NULL, "exit after the first change"},
    {0},
};

#define KILL_AFTER_MS 5000

static const struct backoff retry_delays = {CLOCK_NS_PER_SEC, 30 * CLOCK_NS_PER_SEC};

/* ---- Events from /v1/changes, where raftd lists only the keys that have changed */

static void add_change_event(struct key_watch *w, const struct json_value *v, struct key_entry *e)
{
	key_entry_parse(&w->st, v, e);
	if (e->is_deletion) {
		/*
		 * With --once and --since 0, the caller waits for a key that exists, so ignore
		 * deletions from before the watch.
		 */
		if (!w->once || w->query.requested_since.index != 0)
			watch_add_delete_event(w, buf_span(&e->key), e->index);
		return;
	}
	e->has_value = true;
	watch_add_put_event(w, e);
}

/*
 * Returns true if changes were missed and the watch must list all keys again.  Exits if deletions
 * were missed without --synced, because nothing else could report them.  X-Raftd-Missed says which
 * changes raftd has forgotten.  X-Raftd-Removed says that the keys removed by a restore are
 * included in the deletions.
 */
static bool needs_full_resync(struct key_watch *w, const struct http_in *in)
{
	const struct span missed = http_in_header(in, "X-Raftd-Missed");
	const uint64_t since = w->query.requested_since.index;
	const bool lists_all = span_is(missed, span_str("all"));

	w->is_all |= lists_all;
	if (missed.len == 0 || since == 0)
		return false;
	if (lists_all && since > raftd_reply_index(in))
		tool_warn("the store has not reached index %ju, which must be from another "
		          "cluster; reporting all current keys",
		          (uintmax_t)since);
	else if (!w->prints_markers && http_in_header(in, "X-Raftd-Removed").len == 0)
		tool_dief(
		    TOOL_UNAVAILABLE,
		    "the store no longer knows which keys were deleted after index %ju; start "
		    "again with --since 0, or add --synced to get a full list in this case",
		    (uintmax_t)since);
	return !lists_all;
}

/*
 * Extracts the events from a reply of /v1/changes, in which raftd lists the changes.  Returns false
 * if the query must be repeated with the updated w->query.
 */
static bool watch_parse_changes(struct key_watch *w, const struct http_in *in)
{
	struct key_entry e = {.index = 0};
	struct json_member m;
	struct json_each it;

	w->is_all = w->query.requested_since.is_known && w->query.requested_since.index == 0;
	if (needs_full_resync(w, in)) {
		w->query.since = (struct raftd_since){.is_known = true};
		return false;
	}
	begin_reply_array(&w->st, in, &it);
	while (json_each_next(&it, &m))
		add_change_event(w, &m.value, &e);
	key_entry_done(&e);
	return true;
}

/* ---- Queries and output */

void *watch_grow_array(void *v, size_t n, size_t *cap, size_t size)
{
	const size_t from = *cap;

	if (n < *cap)
		return v;
	*cap = *cap == 0 ? 16 : 2 * *cap;
	return tool_grow_array(v, from, *cap, size);
}

/* ---- Collecting events */

/* Adds the event whose line is at the end of the text.  It replaces a retry for the same key. */
static void finish_watch_event(struct key_watch *w, struct span key, struct key_event event)
{
	for (size_t i = 0; i < w->retry_count; i++) {
		struct key_event *old = &w->events[i];

		if (span_is(key, (struct span){w->text.data + old->at + old->len, old->key_len}))
			old->due_ns = EVENT_FINISHED;
	}
	buf_add_char(&w->text, '\n');
	event.len = w->text.len - event.at;
	event.key_len = key.len;
	buf_add(&w->text, key.p, key.len);
	out_check_memory(&w->text);
	w->events = watch_grow_array(w->events, w->event_count, &w->event_cap, sizeof(*w->events));
	w->events[w->event_count++] = event;
}

void watch_add_put_event(struct key_watch *w, const struct key_entry *e)
{
	size_t at = w->text.len;

	key_entry_put_json(&w->text, e, "put");
	finish_watch_event(w, buf_span(&e->key), (struct key_event){.index = e->index, .at = at});
}

void watch_add_delete_event(struct key_watch *w, struct span key, uint64_t index)
{
	size_t at = w->text.len;

	buf_add_str(&w->text, "{\"event\":\"delete\"");
	dump_put_bytes(&w->text, "key", key);
	json_add_u64_string(&w->text, "index", index);
	buf_add_char(&w->text, '}');
	finish_watch_event(w, key,
	                   (struct key_event){.index = index, .at = at, .is_deletion = true});
}

static bool has_pending_retry(const struct key_watch *w)
{
	return w->retry_count > 0 || w->batch.due_ns != 0;
}

/* Removes the finished events, so that only the events that await a retry remain. */
static void drop_finished_events(struct key_watch *w)
{
	struct buf text = {0};

	w->retry_count = 0;
	for (size_t i = 0; i < w->event_count; i++) {
		struct key_event event = w->events[i];
		const char *line = w->text.data + event.at;

		if (event.due_ns == EVENT_FINISHED)
			continue;
		event.at = text.len;
		buf_add(&text, line, event.len + event.key_len);
		w->events[w->retry_count++] = event;
	}
	out_check_memory(&text);
	buf_done(&w->text);
	w->text = text;
	w->event_count = w->retry_count;
	/* A retry runs only after a fresh reply, which shows that its value is still the latest. */
	w->query.returns_unchanged = has_pending_retry(w);
}

static int compare_watch_events(const void *a, const void *b)
{
	const struct key_event *x = a;
	const struct key_event *y = b;

	if (x->index != y->index)
		return x->index < y->index ? -1 : 1;
	return x->at < y->at ? -1 : 1;
}

/* ---- Reporting events */

/*
 * Waits for the command and returns its exit status.  If a signal arrives, stops the command and
 * dies of that signal.
 */
static int wait_for_watch_command(struct coproc *c, const struct sig *s)
{
	enum coproc_result r;
	struct sig_received got;
	struct err e;

	while ((r = coproc_wait(c, WAIT_FOREVER, &e)) == COPROC_SIGNAL)
		if (sig_next(s, &got) == 1) {
			(void)coproc_stop(c, &e);
			tool_die_by_signal(got.signal);
		}
	if (r == COPROC_FAILED)
		tool_die(TOOL_OSERR, &e);
	return c->command.proc.code;
}

static int run_watch_command(struct key_watch *w, struct span lines)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, 0};
	struct sig s;
	struct coproc_spec spec = {.argv = w->command,
	                           .reach = COPROC_SESSION,
	                           .sig = &s,
	                           .no_replies = true,
	                           .kill_after_ms = KILL_AFTER_MS};
	struct coproc c = {.end_input = false};
	struct err e;
	int status;

	if (sig_open(&s, signals, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	if (coproc_start(&c, &spec, &e) < 0) {
		/* A command that has run before may be missing only during a deployment. */
		if (!w->has_started_command)
			tool_die(proc_start_error_status(&e), &e);
		tool_warn("%s", e.msg);
		sig_close(&s);
		return proc_start_error_status(&e);
	}
	w->has_started_command = true;
	coproc_send(&c, lines.p, lines.len);
	coproc_end_input(&c);
	status = wait_for_watch_command(&c, &s);
	coproc_done(&c);
	sig_close(&s);
	return status;
}

/*
 * Prints event lines, or passes them to the command on stdin.  Returns the command's exit status,
 * or TOOL_OK if there is no command.
 */
static int report_watch_lines(struct key_watch *w, struct span lines)
{
	int status;

	if (w->command == NULL) {
		tool_show(lines.p, lines.len);
		tool_flush();
		return TOOL_OK;
	}
	status = run_watch_command(w, lines);
	if (status != 0 && !w->once)
		tool_warn("the command '%s' exited with status %d, and will be retried",
		          w->command[0], status);
	return status;
}

/*
 * Appends a "syncing" or "synced" marker.  These enclose a listing of all existing keys, and do not
 * count as changes.
 */
static void put_sync_marker(struct buf *to, const char *event, uint64_t index)
{
	buf_printf(to, "{\"event\":\"%s\",\"index\":\"%ju\"}\n", event, (uintmax_t)index);
}

static int64_t next_watch_retry_ns(uint32_t failures)
{
	return clock_mono_ns() + backoff_delay_ns(&retry_delays, failures, remote_random());
}

/*
 * Reports a marker unless its retry is not due yet.  Returns true if the command has accepted it.
 */
static bool report_sync_marker(struct key_watch *w, const char *event, uint64_t index, int *status)
{
	struct watch_batch *b = &w->batch;
	struct buf line = {0};

	if (b->due_ns > clock_mono_ns())
		return false;
	put_sync_marker(&line, event, index);
	out_check_memory(&line);
	*status = report_watch_lines(w, buf_span(&line));
	buf_done(&line);
	b->failures = *status == TOOL_OK ? 0 : b->failures + 1;
	b->due_ns = *status == TOOL_OK ? 0 : next_watch_retry_ns(b->failures);
	w->has_reported_event |= *status != TOOL_OK;
	return *status == TOOL_OK;
}

/*
 * A command that keeps a copy removes the keys that it has not seen between the two markers.  The
 * events therefore wait for "syncing" to succeed, and "synced" waits for all events.
 */
static void report_each_watch_event(struct key_watch *w, uint64_t index, int *status)
{
	struct watch_batch *b = &w->batch;
	bool is_complete = true;

	if (b->has_syncing && !report_sync_marker(w, "syncing", index, status))
		return;
	b->has_syncing = false;
	for (size_t i = 0; i < w->event_count; i++) {
		struct key_event *event = &w->events[i];

		if (event->due_ns <= clock_mono_ns()) {
			w->has_reported_event = true;
			*status = report_watch_lines(
			    w, (struct span){w->text.data + event->at, event->len});
			event->due_ns = *status != TOOL_OK ? next_watch_retry_ns(++event->failures)
			                                   : EVENT_FINISHED;
			if (w->once)
				return;
		}
		is_complete &= event->due_ns == EVENT_FINISHED;
	}
	if (b->has_synced && is_complete && report_sync_marker(w, "synced", index, status))
		b->has_synced = false;
}

/*
 * Reports all events and markers together.  A batch that awaits a retry is merged with the next
 * changes, because the command would otherwise get a later transaction before an earlier one.
 */
static void report_watch_batch(struct key_watch *w, uint64_t index, int *status)
{
	struct watch_batch *b = &w->batch;
	struct buf lines = {0};

	if (w->event_count == w->retry_count && b->due_ns > clock_mono_ns())
		return;
	if (b->has_syncing)
		put_sync_marker(&lines, "syncing", index);
	for (size_t i = 0; i < w->event_count; i++)
		if (w->events[i].due_ns != EVENT_FINISHED) {
			buf_add(&lines, w->text.data + w->events[i].at, w->events[i].len);
			w->has_reported_event = true;
		}
	if (b->has_synced)
		put_sync_marker(&lines, "synced", index);
	out_check_memory(&lines);
	*status = lines.len > 0 ? report_watch_lines(w, buf_span(&lines)) : TOOL_OK;
	buf_done(&lines);
	if (*status != TOOL_OK) {
		b->due_ns = next_watch_retry_ns(++b->failures);
		return;
	}
	*b = (struct watch_batch){0};
	for (size_t i = 0; i < w->event_count; i++)
		w->events[i].due_ns = EVENT_FINISHED;
}

/* Reports the events of one reply in the order of their indexes. */
static void report_watch_events(struct key_watch *w, uint64_t index, int *status)
{
	/*
	 * A list of all keys has a new event for each key that still exists, so only deletions
	 * still need their pending retries.
	 */
	for (size_t i = 0; i < w->retry_count && w->is_all; i++)
		if (!w->events[i].is_deletion)
			w->events[i].due_ns = EVENT_FINISHED;
	if (w->event_count > 0)
		qsort(w->events, w->event_count, sizeof(*w->events), compare_watch_events);
	w->batch.has_syncing |= w->prints_markers && w->is_all;
	w->batch.has_synced |= w->prints_markers && (w->is_all || !w->has_reported_reply);
	if (w->is_batched)
		report_watch_batch(w, index, status);
	else
		report_each_watch_event(w, index, status);
	w->has_reported_reply = true;
}

/*
 * Queries `path` and reports events until the watch ends.  Returns false if the store does not
 * support that path.
 */
static bool run_watch_loop(struct key_watch *w, const char *path, int *status)
{
	struct remote_request a = {.writes = false};
	const struct http_in *in;

	remote_request_begin(&a, "GET", path, span_str(w->key != NULL ? w->key : w->prefix));
	if (w->key == NULL && !w->query.uses_changes_api)
		remote_request_param(&a, "recurse", NULL);
	while (!(w->once && w->has_reported_event) &&
	       blocking_query_next(&w->st, &a, &w->query, &in)) {
		uint64_t index = raftd_reply_index(in);

		if (w->query.uses_changes_api ? watch_parse_changes(w, in) : watch_diff_keys(w, in))
			report_watch_events(w, index, status);
		drop_finished_events(w);
	}
	remote_request_done(&a);
	return !w->query.is_unsupported;
}

static int watch_keys(struct key_watch *w)
{
	int status = TOOL_OK;

	blocking_query_init(&w->st, &w->query);
	w->query.uses_changes_api = w->key == NULL;
	w->query.since = (struct raftd_since){.is_known = w->has_since, .index = w->since};
	if (w->key != NULL || !run_watch_loop(w, "/v1/changes/", &status)) {
		/*
		 * For a single key, and for Consul, which has no /v1/changes, compare the replies
		 * of /v1/kv.  Continue from the index reached so far.
		 */
		w->query.uses_changes_api = w->query.is_unsupported = false;
		w->has_since = w->has_since || w->query.since.is_known;
		w->since = w->query.since.index;
		(void)run_watch_loop(w, RAFTD_KV, &status);
	}
	if (!w->has_reported_event)
		return TOOL_NO;
	if (w->once)
		return status;
	return has_pending_retry(w) ? TOOL_TEMPFAIL : TOOL_OK;
}

int raftctl_watch(struct opts *o)
{
	struct key_watch w = {.once = false};
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_PREFIX:
			w.prefix = opts_single(o, w.prefix);
			break;
		case OPT_SINCE:
			w.since = opts_u64(o, 0, UINT64_MAX);
			w.has_since = true;
			break;
		case OPT_SYNCED:
			w.prints_markers = true;
			break;
		case OPT_BATCH:
			w.is_batched = true;
			break;
		case OPT_ONCE:
			w.once = true;
			break;
		default:
			client_option(&w.st, o, id);
		}
	opts_need(o, w.prefix == NULL ? 1 : 0, w.prefix == NULL ? 1 : 0, "KEY or --prefix PREFIX");
	w.key = o->operands[0];
	if (w.key != NULL && *w.key != '\0' && w.key[strlen(w.key) - 1] == '/') {
		w.prefix = w.key;
		w.key = NULL;
	}
	if (w.key != NULL && *w.key == '\0')
		tool_usage("the key is empty; use --prefix '' to watch all keys");
	w.command = o->command;
	raftd_open(&w.st);
	status = watch_keys(&w);
	known_list_done(&w.known);
	free(w.events);
	buf_done(&w.text);
	client_close(&w.st);
	return status;
}
