/*
 * claim: locks the cursor of a consumer or projection, and checks that it may be used.
 *
 * A plain (ungrouped) consumer and the members of a group with the same name must never run at the
 * same time, and neither may two groups of different sizes, because they would process the same
 * events.  A plain consumer locks its cursor and then looks for members.  A new member creates its
 * cursor while it holds the lock of the plain cursor.  The process that comes second therefore
 * always sees the first.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "evlog.h"
#include "evlog/store/remote.h"
#include "feed.h"
#include "os/clock.h"
#include "os/proc/proc.h"
#include "util.h"

#define ALL_SELECTOR   "--all"
/* A wait for a cursor that has no time limit is reported after this time. */
#define SILENT_WAIT_MS 1000

const char *claim_parse_selector(const char *operand, struct query *q)
{
	if (operand == NULL)
		return ALL_SELECTOR;
	query_parse_selector(q, operand);
	if (strlen(operand) > CURSOR_SELECTOR_MAX)
		tool_usage("the selector is longer than %d bytes", CURSOR_SELECTOR_MAX);
	return operand;
}

void claim_parse_group_option(struct cursor_id *id, const struct opts *o)
{
	const char *slash = strchr(o->arg, '/');
	struct err e;
	uint64_t k;
	uint64_t n;

	if (slash == NULL)
		opts_bad(o, "'%s' is not K/N", o->arg);
	if (text_u64(slash + 1, 1, CURSOR_GROUP_MAX, &n, &e) < 0 ||
	    text_get_u64(o->arg, (size_t)(slash - o->arg), 1, n, &k, &e) < 0)
		opts_bad(o, "%s", e.msg);
	id->member = (uint32_t)k;
	id->members = (uint32_t)n;
}

/* ---- Helpers for the verbs that move a cursor manually. */

uint64_t claim_parse_sequence(const char *text)
{
	struct err e;
	uint64_t seq;

	if (text_u64(text, 0, FRAME_SEQ_MAX, &seq, &e) < 0)
		tool_usage("sequence: %s", e.msg);
	return seq;
}

void claim_check_within_log(struct evlog *s, uint64_t seq)
{
	uint64_t end = evlog_durable(s);

	if (seq > end)
		tool_dief(TOOL_DATA, "the store ends at sequence %ju, before sequence %ju",
		          (uintmax_t)end, (uintmax_t)seq);
}

void claim_save_cursor(struct cursor *c)
{
	struct err e;

	if (cursor_save(c, clock_wall_ns(), &e) < 0)
		tool_fail(&e);
}

void claim_save_attempt(struct cursor *c)
{
	const int64_t saved_ns = cursor_state(c)->time_ns;
	struct err e;

	if (cursor_save(c, saved_ns != 0 ? saved_ns : clock_wall_ns(), &e) < 0)
		tool_fail(&e);
}

/* ---- Groups. */

static int collect_group_cursor(const struct cursor_id *id, const struct cursor_state *state,
                                bool held, void *arg, struct err *)
{
	struct group *g = arg;

	(void)held;
	if (strcmp(id->name, g->name) != 0)
		return 0;
	if (id->members == 0) {
		g->has_plain = state != NULL;
		if (state != NULL)
			g->plain = *state;
		return 0;
	}
	if (g->members != 0 && g->members != id->members) {
		g->other_size = id->members;
		return 0;
	}
	g->members = id->members;
	g->has[id->member - 1] = true;
	if (state != NULL && strcmp(state->selector, "-") != 0)
		memcpy(g->selector, state->selector, sizeof(g->selector));
	/* The position of a damaged cursor is unknown, so assume 0. */
	g->sequence[id->member - 1] = state != NULL ? state->sequence : 0;
	return 0;
}

void cursor_group_load(struct evlog *s, const char *name, struct group *g)
{
	struct err e;

	*g = (struct group){.name = name};
	if (cursor_each(s, collect_group_cursor, g, &e) < 0)
		tool_fail(&e);
	for (uint32_t i = 0; i < g->members; i++)
		if (!g->has[i])
			g->sequence[i] = g->has_plain ? g->plain.sequence : 0;
}

uint64_t cursor_group_min_sequence(const struct group *g)
{
	uint64_t lowest = g->members > 0 ? g->sequence[0] : g->plain.sequence;

	for (uint32_t i = 1; i < g->members; i++)
		if (g->sequence[i] < lowest)
			lowest = g->sequence[i];
	return lowest;
}

/* ---- Locking and checking a cursor. */

struct cursor *claim_lock_cursor(struct evlog *s, const struct store_option *p,
                                 const struct cursor_id *id, bool *ret_new)
{
	struct cursor *c;
	char text[CURSOR_TEXT_MAX];
	struct err e;

	cursor_id_text(text, id);
	c = cursor_open(s, id, p->has_wait ? p->wait_ms : SILENT_WAIT_MS, ret_new, &e);
	if (c == NULL && e.code == ETIMEDOUT && !p->has_wait) {
		tool_warn("waiting for cursor '%s': another process holds it", text);
		c = cursor_open(s, id, -1, ret_new, &e);
	}
	if (c == NULL && e.code == ETIMEDOUT && p->has_held_status)
		tool_exit(p->held_status);
	if (c == NULL && e.code == EVLOG_DAMAGED)
		tool_dief(STATUS_DAMAGED,
		          "%s; to recreate the cursor, run 'evlog cursor rm %s', then 'evlog "
		          "cursor set %s SEQUENCE'",
		          e.msg, text, text);
	if (c == NULL)
		tool_fail(&e);
	return c;
}

void claim_check_no_events_lost(struct evlog *s, const struct cursor_id *id,
                                const struct cursor_state *state)
{
	uint64_t end = evlog_durable(s);

	if (cursor_matches_log(s, state))
		return;
	if (state->sequence > end)
		tool_dief(TOOL_CONFIG,
		          "cursor '%s' is at %ju and the store ends at %ju: the store has lost "
		          "events that were already processed; run 'evlog cursor set %s %ju' to "
		          "continue after the remaining events",
		          id->name, (uintmax_t)state->sequence, (uintmax_t)end, id->name,
		          (uintmax_t)end);
	tool_dief(TOOL_CONFIG,
	          "cursor '%s' is at %ju, but that sequence is now a different event: the store "
	          "has lost events that were already processed, and reused their sequences; run "
	          "'evlog cursor set %s SEQUENCE' to choose where to continue",
	          id->name, (uintmax_t)state->sequence, id->name);
}

bool claim_is_provisional(const struct cursor_id *id, const struct cursor_state *state)
{
	return id->members == 0 && state->sequence == 0 && state->tries == 0 &&
	       strcmp(state->selector, "-") != 0;
}

static void check_cursor_selector(const struct cursor_id *id, const struct cursor_state *state,
                                  const char *selector)
{
	/* Consumers and projections share one namespace. */
	if (strcmp(state->program, "-") != 0)
		tool_dief(TOOL_CONFIG, "'%s' is the name of a projection; use another name",
		          id->name);
	if (strcmp(state->selector, "-") == 0 || strcmp(state->selector, selector) == 0 ||
	    claim_is_provisional(id, state))
		return;
	tool_dief(TOOL_CONFIG,
	          "cursor '%s' is for %s, not for %s: use another name, or 'evlog cursor set %s "
	          "%ju' to continue with another selector, or 'evlog cursor rm %s' to start over",
	          id->name, state->selector, selector, id->name, (uintmax_t)state->sequence,
	          id->name);
}

static void check_group_size(struct evlog *s, const struct cursor_id *id)
{
	struct group g = {0};
	uint32_t other;

	cursor_group_load(s, id->name, &g);
	other = g.members != id->members ? g.members : g.other_size;
	if (other == 0)
		return;
	tool_dief(TOOL_CONFIG,
	          "'%s' has cursors of a group of %u: to change the group size, merge them with "
	          "'evlog cursor set %s %ju'; events may be delivered again unless all members are "
	          "at the same position",
	          id->name, other, id->name, (uintmax_t)cursor_group_min_sequence(&g));
}

/*
 * Exits if other members of the group use a different selector.  Each member handles a share of the
 * streams, so with different selectors some streams would never be consumed.
 */
static void check_group_selector(struct evlog *s, const struct cursor_id *id, const char *selector)
{
	struct group g = {0};

	if (id->members == 0)
		return;
	cursor_group_load(s, id->name, &g);
	if (g.selector[0] == '\0' || strcmp(g.selector, selector) == 0)
		return;
	tool_dief(TOOL_CONFIG,
	          "the group of '%s' is for %s, not for %s: use another name, or 'evlog cursor set "
	          "%s %ju' to continue with another selector",
	          id->name, g.selector, selector, id->name,
	          (uintmax_t)cursor_group_min_sequence(&g));
}

static void set_cursor_selector(struct cursor_state *state, const char *selector)
{
	memcpy(state->selector, selector, strlen(selector) + 1);
}

/*
 * Creates the cursor of a new group member at the position of the plain cursor.  The new cursor is
 * saved before the plain cursor is unlocked.
 */
static void create_member_cursor(struct evlog *s, const struct store_option *p,
                                 const struct claim *c, const char *selector,
                                 struct cursor_state *state, struct cursor *cursor)
{
	const struct cursor_id plain = {.name = c->id.name};
	bool is_new;
	struct cursor *from = claim_lock_cursor(s, p, &plain, &is_new);
	const bool is_provisional = claim_is_provisional(&plain, cursor_state(from));
	struct err ignored;

	check_group_size(s, &c->id); /* Check again, now that no other consumer can start. */
	claim_check_no_events_lost(s, &plain, cursor_state(from));
	if (c->any_selector)
		selector = cursor_state(from)->selector;
	check_cursor_selector(&plain, cursor_state(from), selector);
	if (!c->any_selector)
		check_group_selector(s, &c->id, selector);
	state->sequence = cursor_state(from)->sequence;
	set_cursor_selector(state, selector);
	claim_save_cursor(cursor);
	cursor_close(from);
	/* The group never advances the plain cursor, which would hold back compaction for ever. */
	if (is_provisional)
		(void)cursor_remove(s, &plain, &ignored);
}

/*
 * Marks a cursor without a selector, so that it is monitored even if this run fails.  Saving the
 * selector instead would make a mistyped selector binding.  The mark is `tries` = 1, which does
 * not count as a retry.
 */
static void mark_cursor_attempted(struct evlog *s, struct cursor *cursor)
{
	struct cursor_state *state = cursor_state(cursor);

	if (state->tries == 0 && state->sequence > 0 && state->sequence < evlog_durable(s)) {
		state->tries = 1;
		claim_save_attempt(cursor);
	}
	state->tries = 0;
}

struct cursor *claim_cursor(struct evlog *s, const struct store_option *p, const struct claim *c,
                            struct query *q, bool *ret_new)
{
	const char *selector = c->any_selector ? NULL : claim_parse_selector(c->operand, q);
	struct cursor *cursor = claim_lock_cursor(s, p, &c->id, ret_new);
	struct cursor_state *state = cursor_state(cursor);
	bool must_save;

	check_group_size(s, &c->id);
	if (*ret_new && c->id.members > 0) {
		create_member_cursor(s, p, c, selector, state, cursor);
		return cursor;
	}
	claim_check_no_events_lost(s, &c->id, state);
	if (c->any_selector)
		return cursor;
	check_cursor_selector(&c->id, state, selector);
	check_group_selector(s, &c->id, selector);
	if (strcmp(state->selector, "-") == 0)
		mark_cursor_attempted(s, cursor);
	must_save = *ret_new ||
	            (claim_is_provisional(&c->id, state) && strcmp(state->selector, selector) != 0);
	set_cursor_selector(state, selector);
	if (must_save)
		claim_save_attempt(cursor);
	return cursor;
}

uint32_t claim_select_members(struct evlog *s, struct cursor_id *id)
{
	struct group g = {0};

	cursor_group_load(s, id->name, &g);
	if (!g.has_plain && g.members == 0)
		tool_dief(TOOL_NO, "there is no consumer '%s'; see 'evlog cursor ls'", id->name);
	if (g.has_plain && strcmp(g.plain.program, "-") != 0)
		tool_dief(TOOL_CONFIG,
		          "'%s' is a projection; to retry its parked events, run 'evlog project' "
		          "with --rebuild",
		          id->name);
	if (id->members > 0 && id->members != g.members)
		tool_dief(TOOL_CONFIG, "'%s' is not a group of %u; omit --group", id->name,
		          id->members);
	if (id->members > 0)
		return id->member;
	*id = (struct cursor_id){id->name, g.members > 0 ? 1 : 0, g.members};
	return g.members;
}

/* ---- After the loss of a lease. */

bool claim_is_lost(const struct evlog *s)
{
	return proc_is_lease_lost(evlog_lease_fd(s));
}

int claim_error_status(const struct err *e)
{
	return e->code == EVLOG_LEASE_LOST ? CLAIM_LOST : report_error_status(e);
}

int claim_start_error_status(const struct evlog *s, const struct err *e)
{
	if (claim_is_lost(s))
		return CLAIM_LOST;
	tool_warn("%s", e->msg);
	return proc_start_error_status(e);
}

int claim_report_loss(const char *name)
{
	tool_warn(
	    "%s: the lease in PostgreSQL was not renewed in time, so another process may have "
	    "taken over; run the command again",
	    name);
	return TOOL_TEMPFAIL;
}

/* Waiting first lets the release succeed, so the old lease need not expire before the next one. */
struct cursor_state claim_close_lost(struct evlog *s, struct cursor *c)
{
	const struct cursor_state known = *cursor_state(c);
	struct err e;

	if (evlog_refresh(s, &e) < 0)
		tool_fail(&e);
	cursor_close(c);
	(void)evlog_drop_lost_leases(s);
	return known;
}

void claim_resume(struct evlog *s, struct cursor *c, const char *name,
                  const struct cursor_state *known)
{
	struct cursor_state *stored = cursor_state(c);

	/* The failed save was counted.  Any save by another process has raised the stored count. */
	if (stored->save + 1 == known->save && cursor_matches_log(s, known)) {
		stored->sequence = known->sequence;
		stored->tries = known->tries;
		claim_save_cursor(c);
	}
	tool_warn("%s: the lease was lost and has been acquired again; continuing", name);
}
