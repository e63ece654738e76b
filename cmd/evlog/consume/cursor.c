/* cursor: the verb cursor, with its subcommands ls, set, rm and lag. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/stall.h"
#include "base/text.h"
#include "consume.h"
#include "evlog.h"
#include "feed.h"
#include "park.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "util.h"

/* The search for a consumer's next event ends after this many events. */
#define PENDING_SCAN_MAX  100000u
#define PENDING_COUNT_MAX 1000u /* The search also ends after more selected events than this. */
/* This many attempts take about five minutes, after which a failure is no longer transient. */
#define TRANSIENT_TRIES   20u

const struct opt cursor_options[] = {
    {OPT_ALL, "all", NULL, NULL, "lag: print all cursors"},
    {OPT_MAX_LAG, "max", "N", NULL, "lag: exit 1 if a lag is more than N events"},
    {'q', "quiet", NULL, NULL, "lag: print only cursors beyond --max"},
    {0},
};

/* ---- The list of all cursors, sorted by name and then by member. */

struct listed_cursor {
	char name[CURSOR_NAME_MAX + 1];
	struct cursor_id id;
	bool damaged, held;
	struct cursor_state state;
	bool is_attempted; /* See mark_cursor_attempted() in claim.c. */
	/* The rest is set only for `ls --json`; see base/stall.h. */
	bool is_counted; /* `pending` is exact. */
	uint32_t pending;
	int64_t waiting_since_ns, absent_since_ns;
	struct cursor_id absent;
};

struct cursor_list {
	struct listed_cursor *v;
	size_t count, cap;
	bool damaged; /* At least one cursor is damaged. */
};

static int add_cursor_to_list(const struct cursor_id *id, const struct cursor_state *state,
                              bool held, void *arg, struct err *)
{
	struct cursor_list *l = arg;
	struct listed_cursor *c;

	l->v = reserve_element_or_die(l->v, l->count, &l->cap, sizeof(*l->v));
	c = &l->v[l->count++];
	*c = (struct listed_cursor){.id = *id, .damaged = state == NULL, .held = held};
	memcpy(c->name, id->name, strlen(id->name) + 1);
	if (state != NULL)
		c->state = *state;
	c->is_attempted = c->state.tries > 0 && strcmp(c->state.selector, "-") == 0;
	if (c->is_attempted)
		c->state.tries = 0;
	l->damaged = l->damaged || state == NULL;
	return 0;
}

static void load_cursor_list(struct cursor_list *l, struct evlog *s)
{
	struct err e;

	*l = (struct cursor_list){0};
	if (cursor_each(s, add_cursor_to_list, l, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < l->count; i++)
		/* Safe now that the array will not be reallocated. */
		l->v[i].id.name = l->v[i].name;
}

/* Returns true if entry i is a plain cursor that is followed by members of its group. */
static bool has_group_members(const struct cursor_list *l, size_t i)
{
	return l->v[i].id.members == 0 && i + 1 < l->count &&
	       strcmp(l->v[i].name, l->v[i + 1].name) == 0;
}

static uint64_t sequence_lag(uint64_t end, uint64_t sequence)
{
	return end > sequence ? end - sequence : 0;
}

/* ---- cursor ls */

static const char *cursor_state_name(const struct cursor_list *l, size_t i, struct evlog *s)
{
	const struct listed_cursor *c = &l->v[i];

	if (c->damaged)
		return "damaged";
	if (!cursor_matches_log(s, &c->state))
		return "lost";
	if (has_group_members(l, i))
		return "group";
	if (c->state.tries > 0)
		return "retrying";
	return c->held ? "active" : "idle";
}

/*
 * Returns the number of parked events that remain for the cursor's consumer, or for its whole
 * group.  Errors count as 0, so that damage in that stream does not prevent listing the cursors.
 */
static uint64_t count_parked_events(struct evlog *s, const struct listed_cursor *c)
{
	char text[FRAME_NAME_MAX + 1];
	struct span stream = {text,
	                      (size_t)snprintf(text, sizeof(text), PARK_PREFIX "%s", c->name)};
	uint32_t first = 0;
	struct frame head;
	struct err e;
	int found = evlog_stream_head(s, stream, evlog_durable(s), &head, &e);

	if (found > 0)
		found = evlog_first_version(s, stream, evlog_durable(s), &first, &e);
	return found > 0 ? (uint64_t)head.version - first + 1 : 0;
}

struct pending_event {
	int64_t time_ns; /* When the event was stored, or 0 if no event was found. */
	uint32_t member;
	uint32_t count;  /* Number of such events that were found. */
	bool is_counted; /* It is certain that there are no more. */
};

/*
 * Finds the next event for a cursor.  If `present` is not NULL, finds the next event for any member
 * of the cursor's group that is not marked in that array.
 */
static struct pending_event find_pending_event(struct evlog *s, const struct cursor_id *id,
                                               const struct cursor_state *st, const bool *present)
{
	const uint64_t end = evlog_durable(s);
	enum scan_result r = SCAN_EVENT;
	struct pending_event p = {0};
	bool has_damage = false;
	struct err ignored;
	struct scan *sc = scan_new(s, st->sequence + 1, &ignored);
	struct damage damage;
	struct query q;
	struct frame f;

	query_init(&q);
	claim_parse_selector(st->selector[0] == '-' ? NULL : st->selector, &q);
	for (unsigned n = 0;
	     sc != NULL && r > SCAN_END && p.count <= PENDING_COUNT_MAX && n < PENDING_SCAN_MAX;
	     n++) {
		uint32_t member = 0;

		r = scan_next(sc, end, &f, &damage, &ignored);
		has_damage = has_damage || r == SCAN_DAMAGE;
		if (r != SCAN_EVENT || !query_matches_event(&q, &f) ||
		    (q.kind != SELECT_STREAM && f.stream.p[0] == '$'))
			continue;
		if (id->members > 0)
			member = cursor_member_of(f.stream.p, f.stream.len, id->members);
		if ((present != NULL ? present[member - 1] : member != id->member) || p.count++ > 0)
			continue;
		p.member = member;
		p.time_ns = (int64_t)f.time_ns;
	}
	scan_free(sc);
	query_done(&q);
	p.is_counted = r == SCAN_END && !has_damage;
	return p;
}

static void find_cursor_backlog(struct evlog *s, struct listed_cursor *c)
{
	const struct cursor_state *st = &c->state;
	const bool has_selector = strcmp(st->selector, "-") != 0;
	struct pending_event p = {.is_counted = true};

	/* `ack` records no selector, so the events after its cursor may be for other consumers. */
	if (c->damaged || (st->sequence > 0 && !has_selector && !c->is_attempted &&
	                   strcmp(st->program, "-") == 0))
		return;
	if (st->sequence < evlog_durable(s))
		p = find_pending_event(s, &c->id, st, NULL);
	c->pending = p.count;
	c->is_counted = p.is_counted && has_selector && cursor_matches_log(s, st);
	/* Each retry saves the cursor too, which is not progress. */
	c->waiting_since_ns =
	    stall_waiting_since(p.time_ns, st->tries < TRANSIENT_TRIES ? st->time_ns : 0);
}

static uint32_t count_present_members(const struct group *g)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < g->members; i++)
		count += g->has[i];
	return count;
}

/* Members that have never run have no entry, so the first entry of their group reports them. */
static void find_absent_member_backlog(struct evlog *s, struct listed_cursor *first)
{
	struct pending_event p = {.is_counted = true};
	struct group g = {0};

	cursor_group_load(s, first->name, &g);
	if (g.selector[0] == '\0')
		return;
	memcpy(g.plain.selector, g.selector, sizeof(g.selector));
	first->absent = (struct cursor_id){.name = first->name, .members = g.members};
	if (count_present_members(&g) < g.members)
		p = find_pending_event(s, &first->absent, &g.plain, g.has);
	first->absent.member = p.member;
	first->absent_since_ns = stall_waiting_since(p.time_ns, g.plain.time_ns);
	/* The plain cursor of a group is only the starting position of absent members. */
	if (first->id.members == 0) {
		first->pending = p.count;
		first->is_counted = p.is_counted;
	}
}

static void find_cursor_backlogs(struct evlog *s, struct cursor_list *l)
{
	for (size_t i = 0; i < l->count; i++) {
		struct listed_cursor *c = &l->v[i];
		const bool is_first = i == 0 || strcmp(c->name, l->v[i - 1].name) != 0;

		if (!has_group_members(l, i))
			find_cursor_backlog(s, c);
		if (is_first && (c->id.members > 0 || has_group_members(l, i)))
			find_absent_member_backlog(s, c);
	}
}

static void put_cursor_json(struct buf *b, const struct listed_cursor *c, uint64_t end,
                            const char *word, uint64_t parked)
{
	const struct cursor_state *st = &c->state;
	char name[CURSOR_TEXT_MAX];

	cursor_id_text(name, &c->id);
	json_row_str(b, "name", name);
	if (!c->damaged) {
		json_row_sequence(b, "sequence", st->sequence);
		json_row_position(b, "lag", sequence_lag(end, st->sequence));
		json_row_str(b, "selector", st->selector);
		json_row_time(b, "time", st->time_ns);
		json_row_number(b, "tries", st->tries);
		json_row_str(b, "program", st->program);
	}
	json_row_bool(b, "held", c->held);
	json_row_str(b, "state", word);
	json_row_number(b, "parked", parked);
	if (c->waiting_since_ns != 0)
		json_row_time(b, "waiting_since", c->waiting_since_ns);
	if (c->is_counted)
		json_row_number(b, "pending", c->pending);
	if (c->absent_since_ns != 0) {
		cursor_id_text(name, &c->absent);
		json_row_str(b, "absent", name);
		json_row_time(b, "absent_since", c->absent_since_ns);
	}
	json_row_end(b);
}

static void put_cursor_row(struct buf *b, const struct listed_cursor *c, uint64_t end,
                           const char *word, uint64_t parked)
{
	char name[CURSOR_TEXT_MAX], time[TEXT_TIME_LEN];

	cursor_id_text(name, &c->id);
	if (c->damaged) {
		buf_printf(b, "%s\t-\t-\t-\t-\t%s", name, word);
	} else {
		text_put_time(time, c->state.time_ns);
		buf_printf(b, "%s\t%020ju\t%ju\t%s\t%.*s\t%s", name, (uintmax_t)c->state.sequence,
		           (uintmax_t)sequence_lag(end, c->state.sequence), c->state.selector,
		           TEXT_TIME_LEN, time, word);
	}
	buf_printf(b, "\t%ju\n", (uintmax_t)parked);
}

static int list_cursors(struct evlog *s, bool json)
{
	uint64_t end = evlog_durable(s);
	struct buf b = {0};
	struct cursor_list l;

	load_cursor_list(&l, s);
	if (json)
		find_cursor_backlogs(s, &l);
	for (size_t i = 0; i < l.count; i++)
		(json ? put_cursor_json : put_cursor_row)(
		    &b, &l.v[i], end, cursor_state_name(&l, i, s), count_parked_events(s, &l.v[i]));
	out_check_memory(&b);
	if (json)
		tool_show(b.data, b.len);
	else
		show_rows("NAME\tAT\tLAG\tSELECTOR\tSAVED\tSTATE\tPARKED", &b);
	buf_done(&b);
	free(l.v);
	return l.damaged ? STATUS_DAMAGED : TOOL_OK;
}

/* ---- cursor set and rm: a plain name also covers the members of its group. */

[[noreturn]] static void fail_to_remove(const struct err *e)
{
	if (e->code == EBUSY)
		tool_dief(TOOL_TEMPFAIL, "%s; stop that process first", e->msg);
	tool_fail(e);
}

static bool is_member_of(const struct cursor_id *id, const struct cursor_id *plain)
{
	return plain->members == 0 && id->members > 0 && strcmp(id->name, plain->name) == 0;
}

/*
 * Exits if any member of the group is in use.  This is checked before the first member is removed,
 * so that either all members are removed or none.
 */
static void check_no_member_in_use(const struct cursor_list *l, const struct cursor_id *id)
{
	for (size_t i = 0; i < l->count; i++)
		if (l->v[i].held && is_member_of(&l->v[i].id, id))
			tool_dief(
			    TOOL_TEMPFAIL,
			    "cursor '%s@%u-%u': held by another process; stop that process first",
			    l->v[i].name, l->v[i].id.member, l->v[i].id.members);
}

/* Returns true if the group had members. */
static bool remove_members(struct evlog *s, const struct cursor_list *l, const struct cursor_id *id)
{
	bool found = false;
	struct err e;

	for (size_t i = 0; i < l->count; i++)
		if (is_member_of(&l->v[i].id, id)) {
			if (cursor_remove(s, &l->v[i].id, &e) < 0)
				fail_to_remove(&e);
			found = true;
		}
	return found;
}

/*
 * Sets a cursor to `seq` and removes the members of its group.  The cursor is saved first, so if
 * the process is killed in between, repeating the command finishes the job.
 */
static int set_cursor_position(struct evlog *s, const struct store_option *p, struct cursor_id *id,
                               uint64_t seq)
{
	struct cursor_state *state;
	struct cursor_list all;
	struct cursor *c;
	bool is_new;

	claim_check_within_log(s, seq);
	c = claim_lock_cursor(s, p, id, &is_new);
	load_cursor_list(&all, s);
	check_no_member_in_use(&all, id);
	state = cursor_state(c);
	state->sequence = seq;
	state->tries = 0;
	memcpy(state->selector, "-", 2);
	claim_save_cursor(c);
	remove_members(s, &all, id);
	free(all.v);
	cursor_close(c);
	return TOOL_OK;
}

static int remove_cursor_and_members(struct evlog *s, struct cursor_id *id)
{
	struct cursor_list all;
	bool found;
	struct err e;

	load_cursor_list(&all, s);
	check_no_member_in_use(&all, id);
	found = remove_members(s, &all, id);
	free(all.v);
	if (cursor_remove(s, id, &e) == 0)
		return TOOL_OK;
	if (e.code != ENOENT)
		fail_to_remove(&e);
	return found ? TOOL_OK : TOOL_NO;
}

/* ---- cursor lag */

struct lag_report {
	struct evlog *s;
	uint64_t end, max;
	bool all, quiet, json, over, damaged, lost;
};

/*
 * Warns about a damaged cursor, or a cursor whose event the store has lost.  Its consumer is stuck
 * even though the lag is often 0.
 */
static void warn_of_stuck_cursor(struct lag_report *l, const struct listed_cursor *c)
{
	char text[CURSOR_TEXT_MAX];

	cursor_id_text(text, &c->id);
	if (c->damaged) {
		tool_warn("cursor '%s': both copies of its position are damaged", text);
		l->damaged = true;
	} else if (!cursor_matches_log(l->s, &c->state)) {
		tool_warn("cursor '%s' is at %ju, and the store has lost that event; run 'evlog "
		          "cursor set %s SEQUENCE' to choose where to continue",
		          text, (uintmax_t)c->state.sequence, c->name);
		l->lost = true;
	}
}

static void print_lag(struct lag_report *l, const struct cursor_id *id, uint64_t sequence)
{
	uint64_t lag = sequence_lag(l->end, sequence);
	char text[CURSOR_TEXT_MAX];
	struct buf row = {0};

	l->over = l->over || lag > l->max;
	if (l->quiet && lag <= l->max)
		return;
	cursor_id_text(text, id);
	if (l->json) {
		json_row_str(&row, "name", text);
		json_row_position(&row, "lag", lag);
		json_row_print(&row);
	} else {
		tool_printf("%s%s%ju\n", l->all ? text : "", l->all ? "\t" : "", (uintmax_t)lag);
	}
}

/* Prints the lag of each member of a group, including members that have never run. */
static void print_group_lags(struct lag_report *l, const char *name)
{
	struct group g = {0};

	cursor_group_load(l->s, name, &g);
	for (uint32_t k = 1; k <= g.members; k++)
		print_lag(l, &(struct cursor_id){name, k, g.members}, g.sequence[k - 1]);
}

static void print_all_lags(struct lag_report *l, const struct cursor_list *all)
{
	for (size_t i = 0; i < all->count; i++) {
		const struct listed_cursor *c = &all->v[i];

		warn_of_stuck_cursor(l, c);
		if (i > 0 && strcmp(c->name, all->v[i - 1].name) == 0)
			continue;
		if (c->id.members > 0 || has_group_members(all, i))
			print_group_lags(l, c->name);
		else if (!c->damaged)
			print_lag(l, &c->id, c->state.sequence);
	}
}

static const struct listed_cursor *find_listed_cursor(const struct cursor_list *all,
                                                      const struct cursor_id *id)
{
	assert(id->name != NULL);
	for (size_t i = 0; i < all->count; i++)
		if (strcmp(all->v[i].name, id->name) == 0 && all->v[i].id.member == id->member &&
		    all->v[i].id.members == id->members)
			return &all->v[i];
	return NULL;
}

static void print_one_lag(struct lag_report *l, const struct cursor_list *all,
                          const struct cursor_id *id)
{
	const struct listed_cursor *c = find_listed_cursor(all, id);
	struct group g = {0};

	if (id->members == 0)
		cursor_group_load(l->s, id->name, &g);
	if (c == NULL && g.members == 0)
		tool_dief(TOOL_NO, "there is no cursor '%s'", id->name);
	for (size_t i = 0; i < all->count; i++)
		if (&all->v[i] == c || (g.members > 0 && strcmp(all->v[i].name, id->name) == 0))
			warn_of_stuck_cursor(l, &all->v[i]);
	if (l->damaged)
		return;
	print_lag(l, id, g.members > 0 ? cursor_group_min_sequence(&g) : c->state.sequence);
}

/* Prints the lag of one cursor, or of all cursors.  Returns the exit status. */
static int report_cursor_lag(struct lag_report *l, struct evlog *s, const struct cursor_id *id)
{
	struct cursor_list all;

	l->s = s;
	l->end = evlog_durable(s);
	load_cursor_list(&all, s);
	if (l->all)
		print_all_lags(l, &all);
	else
		print_one_lag(l, &all, id);
	free(all.v);
	return l->damaged ? STATUS_DAMAGED : l->lost ? TOOL_CONFIG : l->over ? TOOL_NO : TOOL_OK;
}

/* ---- The verb. */

struct cursor_request {
	struct store_option store;
	bool is_ls, is_set, is_lag; /* The sub-verb, which is otherwise rm. */
	bool has_max;
	struct lag_report lag;
	char name[CURSOR_NAME_MAX + 1];
	struct cursor_id id;
};

static void parse_cursor_options(struct cursor_request *r, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_ALL:
			r->lag.all = true;
			break;
		case OPT_MAX_LAG:
			r->lag.max = opts_u64(o, 0, UINT64_MAX);
			r->has_max = true;
			break;
		case 'q':
			r->lag.quiet = true;
			break;
		default:
			parse_store_option(&r->store, o, id);
		}
	opts_need(o, 1, 3, "ls, set, rm or lag");
	r->lag.json = o->json;
	r->is_ls = strcmp(o->operands[0], "ls") == 0;
	r->is_set = strcmp(o->operands[0], "set") == 0;
	r->is_lag = strcmp(o->operands[0], "lag") == 0;
}

/* Checks that the options and operands fit the subcommand, and parses the cursor name. */
static void check_cursor_request(struct cursor_request *r, const struct opts *o)
{
	int names = r->is_ls || r->lag.all ? 0 : 1;
	struct err e;

	if (o->json && !r->is_ls && !r->is_lag)
		tool_usage("--json applies only to ls and lag");
	if ((r->lag.all || r->has_max || r->lag.quiet) && !r->is_lag)
		tool_usage("--all, --max and -q apply only to lag");
	opts_need(o, 1 + names + r->is_set, 1 + names + r->is_set,
	          r->is_set && o->operand_count == 2 ? "SEQUENCE" : "NAME");
	if (names > 0 && cursor_parse_id(o->operands[1], r->name, &r->id, &e) < 0)
		tool_usage("%s", e.msg);
}

int cursor_run(struct opts *o)
{
	struct cursor_request r = {.lag.max = UINT64_MAX};
	uint64_t seq = 0;
	struct evlog *s;
	int status;

	parse_cursor_options(&r, o);
	check_cursor_request(&r, o);
	if (r.is_set)
		seq = claim_parse_sequence(o->operands[2]);
	s = open_event_store(&r.store);
	if (r.is_ls)
		status = list_cursors(s, o->json);
	else if (r.is_set)
		status = set_cursor_position(s, &r.store, &r.id, seq);
	else if (r.is_lag)
		status = report_cursor_lag(&r.lag, s, &r.id);
	else
		status = remove_cursor_and_members(s, &r.id);
	evlog_close(s);
	return status;
}
