/* watch: the verb `dlock watch`, which prints a line whenever a lock is acquired or released. */
#include "dlock/admin.h"
#include "os/wait.h"
#include "query.h"
#include "verbs.h"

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
	struct holder holder;

	for (struct span rest = buf_span(lines); holder_parse_next(&rest, &holder);)
		if (holder.token == token)
			return true;
	return false;
}

/*
 * Prints an event with the holder's description.  "left_ms" is omitted, because it was valid only
 * when the holders were read.
 */
static void print_holder_event(const char *event, const struct holder *holder)
{
	struct json_member member;
	struct json_each it;

	tool_printf("{\"event\":\"%s\"", event);
	for (json_each_begin(&it, &holder->json); json_each_next(&it, &member);) {
		if (json_key_is(&member, "left_ms"))
			continue;
		tool_print(",\"");
		tool_show(member.key, member.key_len);
		tool_print("\":");
		tool_show(member.value.p, member.value.len);
	}
	tool_print("}\n");
}

/*
 * Finds the new holder with the smallest token greater than `after`, and returns false if there is
 * none.  In a directory, a new holder has the lock shortly before it writes its token, so the
 * previous holder briefly seems to be back.  That holder's token is therefore ignored.
 */
static bool find_next_new_holder(const struct lock_watch *watch, const struct buf *now,
                                 uint64_t after, struct holder *ret)
{
	struct span rest = buf_span(now);
	struct holder holder;
	bool found = false;

	while (holder_parse_next(&rest, &holder)) {
		if (holder.token <= after || holder.token == watch->last_released ||
		    has_token(&watch->previous, holder.token) ||
		    (found && holder.token > ret->token))
			continue;
		*ret = holder;
		found = true;
	}
	return found;
}

static void print_holder_changes(struct lock_watch *watch, const struct buf *now)
{
	struct span rest = {watch->previous.data, watch->previous.len};
	uint64_t gone = watch->last_released;
	struct holder holder;

	while (holder_parse_next(&rest, &holder)) {
		if (holder.token == watch->last_released || has_token(now, holder.token))
			continue;
		print_holder_event("released", &holder);
		gone = holder.token > gone ? holder.token : gone;
	}
	watch->last_released = gone;
	for (uint64_t after = 0; find_next_new_holder(watch, now, after, &holder);
	     after = holder.token)
		print_holder_event("taken", &holder);
	tool_flush();
}

/*
 * Handles an error of the store.  Exits unless the error is transient and the store has replied
 * before; otherwise warns once and pauses before the retry.
 */
static void wait_for_store(struct lock_watch *watch, const struct err *e)
{
	if (!watch->has_read || !lock_error_is_transient(e))
		tool_fail(e);
	if (!watch->has_reported_outage)
		tool_warn("%s; trying again", e->msg);
	watch->has_reported_outage = true;
	wait_pause(wait_deadline_ms(RETRY_MS));
}

/* Returns false if the store is unavailable. */
static bool poll_lock_holders(struct lock_watch *watch)
{
	struct buf now = {0};
	struct err e;

	if (lock_holders(watch->query.lock, &now, lock_reply_deadline(), &e) < 0) {
		if (watch->has_read)
			treat_refusal_as_outage(&e);
		wait_for_store(watch, &e);
		buf_done(&now);
		return false;
	}
	print_holder_changes(watch, &now);
	buf_done(&watch->previous);
	watch->previous = now;
	watch->has_read = true;
	return true;
}

int run_dlock_watch(struct opts *o)
{
	const char *store = parse_verb_options(o).store;
	struct lock_watch watch = {.has_read = false};
	struct err e;

	lock_query_open(store, need_lock_name(o), &watch.query);
	/* The store may not exist yet, and the first change may be its creation. */
	create_lock_store_parents(&watch.query.target);
	for (;;) {
		if (!poll_lock_holders(&watch))
			continue;
		if (lock_watch(watch.query.lock, WAIT_FOREVER, &e) == 0)
			watch.has_reported_outage = false;
		/* A refusal is a missing right if reading still works, and otherwise an outage. */
		else if (poll_lock_holders(&watch))
			wait_for_store(&watch, &e);
	}
}
