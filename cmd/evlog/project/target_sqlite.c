/*
 * target_sqlite: the sqlite: target, a read model in an SQLite database.  The helper evlog-sqlite
 * (cmd/evlog-sqlite) accesses the database.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog/store/remote.h"
#include "helper.h"
#include "os/wait.h"
#include "project_impl.h"
#include "tool/out.h"
#include "util.h"

#define CLOSE_MS 10000 /* How long the helper may take to close the database. */

/* ---- The helper. */

int helper_start(struct helper *h, const char *db, const struct project *p)
{
	struct err e;
	struct buf path = {0};
	char *argv[] = {NULL, (char *)(uintptr_t)db, NULL};
	struct coproc_spec spec = {.argv = argv, .kill_after_ms = PROJECT_KILL_AFTER_MS};
	int r = tool_helper_path("evlog-sqlite", &path, &e);

	*h = (struct helper){.running = false};
	if (p != NULL) {
		spec.sig = &p->sig;
		spec.watchdog_fd = cursor_lock_fd(p->cursor);
		spec.lease_fd = evlog_lease_fd(p->s);
	}
	if (r == 0) {
		argv[0] = path.data;
		r = coproc_start(&h->child, &spec, &e);
	}
	buf_done(&path);
	h->running = r == 0;
	if (h->running)
		return PROJECT_CONTINUE;
	tool_warn("%s", e.msg);
	return TOOL_OSERR;
}

void helper_done(struct helper *h)
{
	if (h->running)
		coproc_done(&h->child);
	h->running = false;
}

/* Returns the status for a helper that has exited.  The helper prints its own errors. */
static int report_sqlite_helper_exit(struct helper *h, int64_t deadline_ns)
{
	const struct proc *proc = &h->child.command.proc;
	struct err e;
	const bool has_ended = coproc_wait(&h->child, deadline_ns, &e) == COPROC_READY;

	if (has_ended && proc->code >= TOOL_USAGE && proc->code <= TOOL_CONFIG)
		return proc->code;
	if (has_ended && proc->signal != 0)
		tool_warn("evlog-sqlite was killed by signal %d (%s)", proc->signal,
		          sig_name(proc->signal));
	else
		tool_warn("evlog-sqlite exited without a reply");
	return TOOL_OSERR;
}

enum coproc_result helper_read_reply(struct helper *h, struct json_doc *d, int *ret_status,
                                     int64_t deadline_ns, struct err *e)
{
	struct span line;
	enum coproc_result r = coproc_read_line(&h->child, SIZE_MAX / 2, &line, deadline_ns, e);

	*ret_status =
	    r == COPROC_END ? report_sqlite_helper_exit(h, deadline_ns) : PROJECT_CONTINUE;
	if (r == COPROC_READY && json_scan(line.p, line.len, d, e) < 0)
		return COPROC_FAILED;
	return r == COPROC_END ? COPROC_READY : r;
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

static void send_sqlite_request(struct sqlite_target *own)
{
	buf_add_char(&own->request, '\n');
	out_check_memory(&own->request);
	coproc_send(&own->helper.child, own->request.data, own->request.len);
	buf_clear(&own->request);
}

static void copy_reply_string(const struct json_doc *d, const char *key, char *to, size_t size)
{
	struct buf b = {0};

	if (json_each_text(&d->value, key, &b) && b.len > 0)
		snprintf(to, size, "%.*s", (int)b.len, b.data);
	buf_done(&b);
}

struct checkpoint helper_parse_checkpoint(const struct json_doc *d)
{
	struct checkpoint c = {.sequence = json_each_u64(&d->value, "sequence", 0),
	                       .event_ns = json_each_u64(&d->value, "recorded", 0),
	                       .is_of_old_store = json_find(d, "old_store") != NULL};

	copy_reply_string(d, "program", c.program, sizeof(c.program));
	copy_reply_string(d, "selector", c.selector, sizeof(c.selector));
	return c;
}

static int open_sqlite_target(struct project *p)
{
	struct sqlite_target *own = tool_alloc(1, sizeof(*own));
	struct buf *b = &own->request;
	struct json_doc d;
	int status = helper_start(&own->helper, p->path.data, p);

	p->target_state = own;
	if (status != PROJECT_CONTINUE)
		return status;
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
	send_sqlite_request(own);
	status = await_sqlite_reply(p, &d);
	if (status == PROJECT_CONTINUE && !p->rebuild) {
		p->checkpoint = helper_parse_checkpoint(&d);
		p->has_other_schema = json_find(&d, "other_schema") != NULL;
	}
	return status;
}

static int call_sqlite_helper(struct project *p, const char *action)
{
	struct sqlite_target *own = p->target_state;
	struct json_doc d;

	buf_printf(&own->request, "{\"do\":\"%s\",\"to\":%ju,\"recorded\":%ju}", action,
	           (uintmax_t)p->checkpoint.sequence, (uintmax_t)p->checkpoint.event_ns);
	send_sqlite_request(own);
	return await_sqlite_reply(p, &d);
}

static int accept_sqlite_program(struct project *p)
{
	return call_sqlite_helper(p, "accept");
}

static int publish_sqlite_model(struct project *p)
{
	return call_sqlite_helper(p, "publish");
}

static void flush_sqlite(struct project *p)
{
	struct sqlite_target *own = p->target_state;
	struct err ignored; /* An error will be seen again by end_sqlite_change(). */

	(void)coproc_flush(&own->helper.child, 0, &ignored);
}

static void begin_sqlite_change(struct project *p, const struct target_change *c)
{
	struct sqlite_target *own = p->target_state;
	struct buf *b = &own->request;

	buf_printf(b,
	           "{\"do\":\"apply\",\"count\":%zu,\"from\":%ju,\"to\":%ju,\"recorded\":%ju,"
	           "\"park\":%s,\"erase\":%s}",
	           c->count, (uintmax_t)p->checkpoint.sequence, (uintmax_t)c->to.sequence,
	           (uintmax_t)c->to.event_ns, p->park ? "true" : "false",
	           c->count > 0 && c->batch->has_erasure ? "true" : "false");
	for (size_t i = 0; i < c->count; i++) {
		const struct span outputs = mapped_outputs(c->events, i);

		buf_add_char(b, '\n');
		buf_add(b, outputs.p, outputs.len);
	}
	send_sqlite_request(own);
	flush_sqlite(p);
}

static int end_sqlite_change(struct project *p, const struct target_change *c, bool *ret_poison)
{
	struct json_each reasons;
	struct json_member m;
	struct json_doc d;
	const int status = await_sqlite_reply(p, &d);

	*ret_poison = status == PROJECT_CONTINUE && json_find(&d, "poison") != NULL;
	if (!*ret_poison)
		return status;
	json_each_begin(&reasons, json_find(&d, "poison"));
	for (size_t i = 0; i < c->count && json_each_next(&reasons, &m); i++)
		if (m.value.type == JSON_STRING)
			mapped_mark_poison_json(c->events, i,
			                        (struct span){m.value.p, m.value.len});
	return PROJECT_CONTINUE;
}

static void close_sqlite_target(struct project *p)
{
	struct sqlite_target *own = p->target_state;
	char rebuilt[PATH_MAX + 32];
	struct err ignored;

	if (own == NULL)
		return;
	if (own->helper.running) {
		snprintf(rebuilt, sizeof(rebuilt), "%s.rebuild-%d", p->path.data,
		         (int)own->helper.child.command.proc.pid);
		coproc_end_input(&own->helper.child);
		while (!p->must_exit_now &&
		       coproc_wait(&own->helper.child, wait_deadline_ms(CLOSE_MS), &ignored) ==
		           COPROC_SIGNAL)
			(void)project_read_signals(p);
		if (!own->helper.child.command.proc.ended)
			(void)coproc_stop(&own->helper.child, &ignored);
		helper_done(&own->helper);
		(void)unlink(rebuilt); /* A helper that has failed leaves this database. */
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
