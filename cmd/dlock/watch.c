/* watch: the verb `dlock watch`, which prints a line whenever a lock is acquired or released. */
#include "base/json/json_each.h"
#include "dlock.h"
#include "os/wait.h"

#define RETRY_MS 1000 /* Delay between retries while the store is unavailable. */

struct lock_watch {
	struct lock_query query;
	struct buf previous;    /* The output of the previous lock_holders() call. */
	uint64_t last_released; /* The greatest fencing token whose holder has released the lock. */
	bool has_read;
	bool has_reported_outage;
};

static bool has_token(const struct buf *lines, uint64_t token)
{
	struct holder h;

	for (struct span rest = buf_span(lines); holder_parse_next(&rest, &h);)
		if (h.token == token)
			return true;
	return false;
}

/*
 * Prints an event with the holder's description.  "left_ms" is omitted, because it was valid only
 * when the holders were read.
 */
static void print_holder_event(const char *event, const struct holder *h)
{
	struct json_doc d;
	struct json_member m;
	struct json_each it;
	struct err ignored;

	tool_printf("{\"event\":\"%s\"", event);
	if (json_scan(h->line.p, h->line.len, &d, &ignored) == 0) {
		json_each_begin(&it, &d.value);
		while (json_each_next(&it, &m)) {
			if (json_key_is(&m, "left_ms"))
				continue;
			tool_print(",\"");
			tool_show(m.key, m.key_len);
			tool_print("\":");
			tool_show(m.value.p, m.value.len);
		}
	}
	tool_print("}\n");
}

/*
 * Finds the new holder with the smallest token greater than `after`, and returns false if there is
 * none.  In a directory, a new holder has the lock shortly before it writes its token, so the
 * previous holder briefly seems to be back.  That holder's token is therefore ignored.
 */
static bool find_next_new_holder(const struct lock_watch *w, const struct buf *now, uint64_t after,
                                 struct holder *ret)
{
	struct span rest = buf_span(now);
	struct holder h;
	bool found = false;

	while (holder_parse_next(&rest, &h)) {
		if (h.token <= after || h.token == w->last_released ||
		    has_token(&w->previous, h.token) || (found && h.token > ret->token))
			continue;
		*ret = h;
		found = true;
	}
	return found;
}

static void print_holder_changes(struct lock_watch *w, const struct buf *now)
{
	struct span rest = {w->previous.data, w->previous.len};
	uint64_t gone = w->last_released;
	struct holder h;

	while (holder_parse_next(&rest, &h)) {
		if (h.token == w->last_released || has_token(now, h.token))
			continue;
		print_holder_event("released", &h);
		gone = h.token > gone ? h.token : gone;
	}
	w->last_released = gone;
	for (uint64_t after = 0; find_next_new_holder(w, now, after, &h); after = h.token)
		print_holder_event("taken", &h);
	tool_flush();
}

/*
 * Handles an error of the store.  Exits unless the error is transient and the store has replied
 * before; otherwise warns once and pauses before the retry.
 */
static void wait_for_store(struct lock_watch *w, const struct err *e)
{
	struct err ignored;

	if (!w->has_read || !lock_error_is_transient(e))
		tool_fail(e);
	if (!w->has_reported_outage)
		tool_warn("%s; trying again", e->msg);
	w->has_reported_outage = true;
	(void)wait_ready(NULL, 0, wait_deadline_ms(RETRY_MS), &ignored);
}

/* Returns false if the store is unavailable. */
static bool poll_lock_holders(struct lock_watch *w)
{
	struct buf now = {0};
	struct err e;

	if (lock_holders(w->query.lock, &now, wait_deadline_ms(REPLY_TIMEOUT_MS), &e) < 0) {
		if (w->has_read)
			treat_refusal_as_outage(&e);
		wait_for_store(w, &e);
		buf_done(&now);
		return false;
	}
	print_holder_changes(w, &now);
	buf_done(&w->previous);
	w->previous = now;
	w->has_read = true;
	return true;
}

int run_dlock_watch(struct opts *o)
{
	const char *store;
	struct lock_watch w = {.has_read = false};
	struct err e;

	(void)lock_query_parse_options(o, &store);
	opts_need(o, 1, 1, "NAME");
	warn_if_name_is_path(o);
	if (o->operands[0][0] == '\0')
		tool_usage("the name of a lock is empty");
	lock_query_open(store, o->operands[0], &w.query);
	/* The store may not exist yet, and the first change may be its creation. */
	create_lock_store_parents(&w.query.target);
	for (;;) {
		if (!poll_lock_holders(&w))
			continue;
		if (lock_watch(w.query.lock, WAIT_FOREVER, &e) == 0)
			w.has_reported_outage = false;
		/* A refusal is a missing right if reading still works, and otherwise an outage. */
		else if (poll_lock_holders(&w))
			wait_for_store(&w, &e);
	}
}
