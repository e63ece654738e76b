/*
 * target_sqlite: the sqlite: target, a read model in an SQLite database.  The helper evlog-sqlite
 * (cmd/evlog-sqlite) accesses the database.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog/store/remote.h"
#include "helper.h"
#include "os/wait.h"
#include "project_impl.h"
#include "util.h"

#define CLOSE_MS 10000 /* How long the helper may take to close the database. */

/* ---- The helper. */

int helper_start(struct helper *h, const char *db, const struct project *p, struct err *e)
{
	struct buf path = {0};
	char *argv[] = {NULL, (char *)(uintptr_t)db, NULL};
	struct coproc_spec spec = {.argv = argv, .kill_after_ms = PROJECT_KILL_AFTER_MS};
	int r = tool_helper_path("evlog-sqlite", &path, e);

	*h = (struct helper){.running = false};
	if (p != NULL) {
		spec.sig = &p->sig;
		spec.watchdog_fd = cursor_lock_fd(p->cursor);
		spec.lease_fd = evlog_lease_fd(p->s);
	}
	if (r == 0) {
		argv[0] = path.data;
		r = coproc_start(&h->child, &spec, e);
	}
	buf_done(&path);
	h->running = r == 0;
	return r;
}

void helper_done(struct helper *h)
{
	if (h->running)
		coproc_done(&h->child);
	h->running = false;
}

/* Reports that the helper exited without a reply, and returns the exit status. */
static int report_sqlite_helper_exit(struct helper *h, int64_t deadline_ns)
{
	struct err e;

	if (coproc_wait(&h->child, deadline_ns, &e) == COPROC_READY &&
	    h->child.command.proc.signal != 0)
		tool_warn("evlog-sqlite was killed by signal %d (%s)", h->child.command.proc.signal,
		          sig_name(h->child.command.proc.signal));
	else
		tool_warn("evlog-sqlite exited without a reply");
	return TOOL_OSERR;
}

enum coproc_result helper_read_reply(struct helper *h, struct json_doc *d, int *ret_status,
                                     int64_t deadline_ns, struct err *e)
{
	struct span line;
	enum coproc_result r = coproc_read_line(&h->child, SIZE_MAX / 2, &line, deadline_ns, e);
	const struct json_value *v;
	struct buf text = {0};
	uint64_t status;

	*ret_status = PROJECT_CONTINUE;
	if (r == COPROC_END) {
		*ret_status = report_sqlite_helper_exit(h, deadline_ns);
		return COPROC_READY;
	}
	if (r != COPROC_READY)
		return r;
	if (json_scan(line.p, line.len, d, e) < 0)
		return COPROC_FAILED;
	v = json_find(d, "error");
	if (v == NULL)
		return COPROC_READY;
	if (json_get_u64(v, &status, e) < 0)
		return COPROC_FAILED;
	v = json_find(d, "message");
	if (v != NULL && v->type == JSON_STRING &&
	    json_unescape(&text, v->p + 1, v->len - 2, e) == 0)
		tool_warn("%.*s", (int)text.len, text.data);
	buf_done(&text);
	*ret_status = (int)status;
	return COPROC_READY;
}

/* ---- The target. */

struct sqlite_target {
	struct helper helper;
	struct buf request;
};

/*
 * Waits for the helper's reply, even after a first signal. Returns PROJECT_CONTINUE or an exit
 * status.
 */
static int await_sqlite_reply(struct project *p, struct json_doc *d)
{
	struct sqlite_target *own = p->target_state;
	int64_t deadline = project_deadline(p);
	int status;
	struct err e;

	for (;;) {
		enum coproc_result r = helper_read_reply(&own->helper, d, &status, deadline, &e);

		if (r == COPROC_READY)
			return status;
		status = project_check_wait_result(p, r, "the database", &e);
		if (status != PROJECT_CONTINUE)
			return status;
	}
}

static int send_sqlite_request(struct project *p, struct buf *b)
{
	struct sqlite_target *own = p->target_state;
	struct err e;

	buf_add_char(b, '\n');
	if (buf_ok(b, &e) < 0)
		return report_error_status(&e);
	coproc_send(&own->helper.child, b->data, b->len);
	return PROJECT_CONTINUE;
}

static int report_bad_sqlite_reply(void)
{
	tool_warn("evlog-sqlite sent an unexpected reply");
	return TOOL_INTERNAL;
}

static void copy_reply_string(const struct json_doc *d, const char *key, char *to, size_t max)
{
	const struct json_value *v = json_find(d, key);
	struct buf b = {0};
	struct err e;

	*to = '\0';
	if (v != NULL && v->type == JSON_STRING &&
	    json_unescape(&b, v->p + 1, v->len - 2, &e) == 0 && b.len <= max) {
		memcpy(to, b.data, b.len);
		to[b.len] = '\0';
	}
	buf_done(&b);
}

int helper_parse_checkpoint(const struct json_doc *d, struct checkpoint *ret)
{
	const struct json_value *seq = json_find(d, "sequence");
	const struct json_value *recorded = json_find(d, "recorded");
	struct err e;

	*ret = (struct checkpoint){.is_of_old_store = json_find(d, "old_store") != NULL};
	if (seq == NULL || json_get_u64(seq, &ret->sequence, &e) < 0)
		return report_bad_sqlite_reply();
	if (recorded != NULL && json_get_u64(recorded, &ret->event_ns, &e) < 0)
		return report_bad_sqlite_reply();
	copy_reply_string(d, "program", ret->program, CURSOR_PROGRAM_LEN);
	copy_reply_string(d, "selector", ret->selector, CURSOR_SELECTOR_MAX);
	return PROJECT_CONTINUE;
}

static void put_sqlite_open_request(const struct project *p, struct buf *b)
{
	buf_clear(b);
	buf_add_str(b, "{\"do\":\"open\"");
	json_add_str(b, "name", p->name);
	json_add_str(b, "store", p->store);
	json_add_str(b, "old_store", p->old_store);
	json_add_str(b, "program", p->map.hash);
	json_add_str(b, "selector", p->selector);
	if (p->schema.len > 0)
		json_add_span(b, "schema", buf_span(&p->schema));
	buf_printf(b, ",\"rebuild\":%s,\"wait_ms\":%jd}", p->rebuild ? "true" : "false",
	           (intmax_t)target_wait_ms(p));
}

static int open_sqlite_target(struct project *p)
{
	struct sqlite_target *own = tool_alloc(1, sizeof(*own));
	struct json_doc d;
	struct err e;
	int status;

	p->target_state = own;
	if (helper_start(&own->helper, p->path.data, p, &e) < 0) {
		tool_warn("%s", e.msg);
		return TOOL_OSERR;
	}
	put_sqlite_open_request(p, &own->request);
	status = send_sqlite_request(p, &own->request);
	if (status == PROJECT_CONTINUE)
		status = await_sqlite_reply(p, &d);
	if (status == PROJECT_CONTINUE)
		status = helper_parse_checkpoint(&d, &p->checkpoint);
	p->has_other_schema = status == PROJECT_CONTINUE && json_find(&d, "other_schema") != NULL;
	if (status == PROJECT_CONTINUE && p->rebuild)
		p->checkpoint = (struct checkpoint){.sequence = 0};
	return status;
}

static int call_sqlite_helper(struct project *p, const char *action)
{
	struct sqlite_target *own = p->target_state;
	struct json_doc d;
	int status;

	buf_clear(&own->request);
	buf_add_char(&own->request, '{');
	json_add_str(&own->request, "do", action);
	json_add_u64_string(&own->request, "to", p->checkpoint.sequence);
	json_add_u64_string(&own->request, "recorded", p->checkpoint.event_ns);
	buf_add_char(&own->request, '}');
	status = send_sqlite_request(p, &own->request);
	return status == PROJECT_CONTINUE ? await_sqlite_reply(p, &d) : status;
}

static int accept_sqlite_program(struct project *p)
{
	return call_sqlite_helper(p, "accept");
}

static int publish_sqlite_model(struct project *p)
{
	return call_sqlite_helper(p, "publish");
}

static int begin_sqlite_change(struct project *p, const struct target_change *c)
{
	struct sqlite_target *own = p->target_state;
	struct buf *b = &own->request;
	size_t count = 0;
	struct err e;

	for (size_t i = 0; i < c->count; i++)
		count += c->events->events[i].why == NULL;
	buf_clear(b);
	buf_printf(b,
	           "{\"do\":\"apply\",\"count\":%zu,\"from\":%ju,\"to\":%ju,\"recorded\":%ju,"
	           "\"park\":%s,\"erase\":%s}",
	           count, (uintmax_t)p->checkpoint.sequence, (uintmax_t)c->to.sequence,
	           (uintmax_t)c->to.event_ns, p->park ? "true" : "false",
	           c->count > 0 && c->batch->has_erasure ? "true" : "false");
	for (size_t i = 0; i < c->count; i++) {
		struct span outputs = mapped_outputs(c->events, i);

		if (c->events->events[i].why != NULL)
			continue;
		buf_printf(b, "\n%020ju ", (uintmax_t)c->events->events[i].seq);
		buf_add(b, outputs.p, outputs.len);
	}
	if (send_sqlite_request(p, b) != PROJECT_CONTINUE)
		return TOOL_OSERR;
	return coproc_flush(&own->helper.child, 0, &e) == COPROC_FAILED ? report_error_status(&e)
	                                                                : PROJECT_CONTINUE;
}

static void flush_sqlite(struct project *p)
{
	struct sqlite_target *own = p->target_state;
	struct err ignored; /* An error will be seen again by end_sqlite_change(). */

	(void)coproc_flush(&own->helper.child, 0, &ignored);
}

/* Parses a line "SEQ REASON" from the helper, and marks that event of the change as poison. */
static int parse_poison_reason(const struct target_change *c, struct span line)
{
	struct buf why = {0};
	struct err e;
	uint64_t seq;
	size_t i = 0;

	if (line.len <= TEXT_U64_LEN ||
	    text_get_u64(line.p, TEXT_U64_LEN, 0, UINT64_MAX, &seq, &e) < 0)
		return report_bad_sqlite_reply();
	while (i < c->count && c->events->events[i].seq != seq)
		i++;
	if (i == c->count)
		return report_bad_sqlite_reply();
	buf_add(&why, line.p + TEXT_U64_LEN + 1, line.len - TEXT_U64_LEN - 1);
	buf_add_char(&why, '\0');
	if (buf_ok(&why, &e) < 0)
		return report_error_status(&e);
	mapped_mark_poison(c->events, i, why.data);
	buf_done(&why);
	return PROJECT_CONTINUE;
}

static int read_poison_reasons(struct project *p, const struct target_change *c, uint64_t count)
{
	struct sqlite_target *own = p->target_state;
	int64_t deadline = project_deadline(p);
	struct span line;
	struct err e;

	for (uint64_t n = 0; n < count;) {
		enum coproc_result r =
		    coproc_read_line(&own->helper.child, SIZE_MAX / 2, &line, deadline, &e);
		int status = r == COPROC_READY ? parse_poison_reason(c, line)
		             : r == COPROC_END
		                 ? report_sqlite_helper_exit(&own->helper, deadline)
		                 : project_check_wait_result(p, r, "the database", &e);

		if (status != PROJECT_CONTINUE)
			return status;
		n += r == COPROC_READY;
	}
	return PROJECT_CONTINUE;
}

static int end_sqlite_change(struct project *p, const struct target_change *c, bool *ret_poison)
{
	const struct json_value *v;
	struct json_doc d;
	struct err e;
	uint64_t n;
	int status = await_sqlite_reply(p, &d);

	*ret_poison = false;
	if (status != PROJECT_CONTINUE)
		return status;
	v = json_find(&d, "poison");
	if (v == NULL)
		return PROJECT_CONTINUE;
	if (json_get_u64(v, &n, &e) < 0)
		return report_bad_sqlite_reply();
	*ret_poison = true;
	return read_poison_reasons(p, c, n);
}

/* Removes the temporary database of a rebuild, in case the helper could not remove it. */
static void remove_rebuild_database(const struct project *p, pid_t pid)
{
	struct buf path = {0};
	struct err e;

	buf_printf(&path, "%s.rebuild-%d", p->path.data, (int)pid);
	buf_add_char(&path, '\0');
	if (buf_ok(&path, &e) == 0)
		(void)unlink(path.data);
	buf_done(&path);
}

static void close_sqlite_target(struct project *p)
{
	struct sqlite_target *own = p->target_state;
	pid_t pid;
	struct err ignored;

	if (own == NULL)
		return;
	pid = own->helper.child.command.proc.pid;
	if (own->helper.running) {
		coproc_end_input(&own->helper.child);
		while (!p->must_exit_now &&
		       coproc_wait(&own->helper.child, wait_deadline_ms(CLOSE_MS), &ignored) ==
		           COPROC_SIGNAL)
			(void)project_read_signals(p);
		if (!own->helper.child.command.proc.ended)
			(void)coproc_stop(&own->helper.child, &ignored);
		helper_done(&own->helper);
		remove_rebuild_database(p, pid);
	}
	buf_done(&own->request);
	free(own);
	p->target_state = NULL;
}

const struct target target_sqlite = {
    .open = open_sqlite_target,
    .accept = accept_sqlite_program,
    .begin = begin_sqlite_change,
    .flush = flush_sqlite,
    .end = end_sqlite_change,
    .publish = publish_sqlite_model,
    .close = close_sqlite_target,
};
