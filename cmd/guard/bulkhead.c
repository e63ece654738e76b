/* bulkhead: the guard that limits how many commands run at once. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/count.h"
#include "base/deadline.h"
#include "base/json/json_out.h"
#include "bulkhead.h"
#include "dlock/admin.h"
#include "dlock/blockers.h"
#include "dlock/dir/file_floor.h"
#include "dlock/lease.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"
#include "tool/control_chars.h"
#include "tool/out.h"
#include "tool/service_dir.h"
#include "tool/store/key.h"
#include "tool/wrap/turn.h"

#define HOST_MAX 64

enum { OPT_QUEUE = GUARD_OPTIONS, OPT_CLOSE, OPT_STRICT, OPT_TTL, OPT_ON_AWAY };

static const struct opt options[] = {
    {'N', "name", "NAME", NULL, "the name of the bulkhead"},
    {'j', "jobs", "N", NULL, "how many commands can run at once"},
    {'w', "wait", "DURATION", NULL, "wait no longer than this for a place"},
    {OPT_QUEUE, "queue", "N", NULL, "wait only if fewer than N commands are waiting"},
    {OPT_CLOSE, "close", NULL, NULL, "free the place when the command ends"},
    {OPT_STRICT, "strict", NULL, NULL, "has no effect; nested commands always keep the limit"},
    {OPT_TTL, "ttl", "DURATION", NULL, "the lease of a place on a server (10s, S3: 1m)"},
    ON_AWAY_OPTION(OPT_ON_AWAY),
    {'s', "store", "URL", "dir", "where places are kept; default: $DLOCK_STORE"},
    COMMON_GUARD_OPTIONS,
    {0},
};

/* ---- Acquiring a place in the bulkhead */

struct bulkhead_place {
	const struct bulkhead_link *b;
	const struct chain *c;
	struct lock *lock;
	struct turn turn;
	struct buf holder; /* Our JSON description, which `dlock who` shows. */
};

static void describe_bulkhead_holder(const struct chain *c, const struct bulkhead_link *b,
                                     struct buf *to)
{
	char host[HOST_MAX + 1] = "";

	(void)gethostname(host, HOST_MAX);
	buf_add_char(to, '{');
	json_add_str(to, "name", b->name);
	json_add_span(to, "owner", (struct span){c->id, ID_HEX_LEN});
	json_add_str(to, "host", host);
	json_add_u64(to, "pid", (uint64_t)getpid());
	json_add_time(to, "since", clock_wall_ns());
	json_add_bool(to, "shared", false);
	json_add_u64(to, "holders", b->jobs);
	json_add_span(to, "command",
	              (struct span){c->command[0], strnlen(c->command[0], HOST_MAX)});
	buf_add_char(to, '}');
}

struct lock *open_bulkhead_lock(const struct store_target *t, const struct lock_options *requested,
                                struct err *e)
{
	struct lock_options all = *requested;

	all.credentials = store_target_credentials(t);
	all.ca = location_env("SHOAL_CA_FILE");
	all.ttl_ns = LOCK_TTL_NS;
	all.locks_path = true;
	return lock_open(&t->url, &all, e);
}

static int open_bulkhead_place(struct bulkhead_place *p, const struct chain *c, struct err *e)
{
	const struct bulkhead_link *b = p->b;

	p->c = c;
	if (b->store.is_default && tool_make_parents(b->store.url.path, e) < 0)
		return -1;
	if (b->store.is_default && service_dir_is_new_lock_store(b->store.url.path) &&
	    file_floor_start_at_clock(b->store.url.path, e) < 0)
		return -1;
	describe_bulkhead_holder(c, b, &p->holder);
	if (buf_ok(&p->holder, e) < 0)
		return -1;
	p->lock =
	    open_bulkhead_lock(&b->store,
	                       &(struct lock_options){.name = b->name,
	                                              .owner = c->id,
	                                              .seats = b->jobs,
	                                              .in_order = true,
	                                              .no_token = true,
	                                              .restores_file = true,
	                                              .holder = {p->holder.data, p->holder.len}},
	                       e);
	return p->lock != NULL ? 0 : -1;
}

static void close_bulkhead_place(struct bulkhead_place *p)
{
	lock_close(p->lock);
	p->lock = NULL;
	buf_done(&p->holder);
}

static bool waiters_reach_limit(const struct bulkhead_place *p)
{
	struct buf lines = {0};
	struct err ignored;
	int n = 0;

	if (p->b->queue_max != UINT32_MAX && lock_may_have_waiters(p->lock, p->b->queue_max))
		n = lock_waiters(p->lock, &lines, chain_request_deadline_ns(p->c), &ignored);
	buf_done(&lines);
	return n >= 0 && (uint32_t)n >= p->b->queue_max;
}

/* Returns the id of the innermost command around us that holds a place, or NULL. */
static const char *find_enclosing_holder(const struct bulkhead_place *p)
{
	const char *const lists[] = {tool_env("DLOCK_HELD"), tool_env("SHOAL_GUARDS"),
	                             p->c->first != &p->b->link ? p->c->id : NULL};
	const char *found = NULL;
	struct buf holders = {0};
	struct err ignored;

	if (lists[0] != NULL || lists[1] != NULL || lists[2] != NULL)
		(void)lock_holders(p->lock, &holders, chain_request_deadline_ns(p->c), &ignored);
	for (size_t i = 0; i < COUNT(lists) && holders.len > 0; i++)
		for (struct span rest = span_str(lists[i] != NULL ? lists[i] : ""); rest.len > 0;) {
			const struct span id = span_cut(&rest, ' ');

			if (id.len == ID_HEX_LEN &&
			    memmem(holders.data, holders.len, id.p, id.len) != NULL)
				found = id.p;
		}
	buf_done(&holders);
	return found;
}

bool bulkhead_queue_is_full(struct chain *c, const struct bulkhead_link *b)
{
	struct bulkhead_place p = {.b = b};
	struct err ignored;
	bool is_full = b->queue_max != UINT32_MAX && open_bulkhead_place(&p, c, &ignored) == 0 &&
	               waiters_reach_limit(&p) && find_enclosing_holder(&p) == NULL;

	close_bulkhead_place(&p);
	return is_full;
}

enum place_result { PLACE_FAILED, PLACE_TAKEN, PLACE_LENT, PLACE_NONE_FREE, PLACE_QUEUE_FULL };

/* A call inside a holder takes a free place or its turn in the holder's place, whichever comes. */
static enum place_result acquire_bulkhead_place(struct bulkhead_place *p, int64_t until_ns,
                                                struct err *e)
{
	const char *outer = NULL;

	for (bool first = true;; first = false) {
		int n = lock_try_acquire(p->lock, chain_request_deadline_ns(p->c), e);
		int64_t next_ns;

		if (n != 0)
			return n > 0 ? PLACE_TAKEN : PLACE_FAILED;
		if (first || outer != NULL)
			outer = find_enclosing_holder(p);
		if (outer != NULL &&
		    (n = turn_try_take(&p->turn, outer, lock_absolute_name(p->lock), getpid(),
		                       e)) != 0)
			return n > 0 ? PLACE_LENT : PLACE_FAILED;
		if (clock_mono_ns() >= until_ns)
			return PLACE_NONE_FREE;
		if (first && outer == NULL && waiters_reach_limit(p))
			return PLACE_QUEUE_FULL;
		next_ns = outer != NULL ? turn_next_attempt_ns(&p->turn) : until_ns;
		if (lock_wait(p->lock, next_ns < until_ns ? next_ns : until_ns, e) < 0)
			return PLACE_FAILED;
	}
}

/* ---- Running the command */

/*
 * Waits for a place in the bulkhead with the original signal mask.  A signal may simply kill us
 * here, because there is no command yet to forward it to.
 */
static enum place_result await_bulkhead_place(const struct chain *c, struct bulkhead_place *p,
                                              struct err *e)
{
	int64_t left_ns = chain_left_ns(c);
	int64_t wait_ns = left_ns < p->b->wait_ns ? left_ns : p->b->wait_ns;
	enum place_result result;
	sigset_t blocked;

	sigprocmask(SIG_SETMASK, &c->sig.before, &blocked);
	result = acquire_bulkhead_place(p, deadline_after(clock_mono_ns(), wait_ns), e);
	sigprocmask(SIG_SETMASK, &blocked, NULL);
	return result;
}

static void export_turn(const struct turn *turn)
{
	struct buf own = {0};
	struct buf turns = {0};

	turn_put(&own, turn, 0, "");
	out_check_memory(&own);
	turn_put_variable(&turns, buf_span(&own));
	buf_done(&own);
	buf_add_char(&turns, '\0');
	out_check_memory(&turns);
	set_guard_variable(TURN_VARIABLE, turns.data);
	buf_done(&turns);
}

/* Frees the place, or leaves it to a keeper process until the command's leftovers have ended. */
static void release_place(struct chain *c, const struct bulkhead_place *p)
{
	struct command last = c->last;
	pid_t keeper = -1;
	struct err e;

	last.owner = c->id;
	/* As in dlock, a borrowed place is returned when its command exits by itself. */
	if (!p->b->closes_fd && (p->lock != NULL || !last.proc.leftovers.spares_daemons) &&
	    command_has_leftovers(&last)) {
		keeper = command_fork_keeper(&last);
		while (keeper <= 0 &&
		       command_wait(&last, NULL, 0, WAIT_FOREVER, &e) == COMMAND_READY)
			;
		file_close(&io_os, last.listener > 0 ? last.listener : -1);
	}
	if (keeper <= 0 && p->lock != NULL)
		(void)lock_release(p->lock, WAIT_FOREVER, &e);
	if (keeper == 0)
		_exit(TOOL_OK);
}

static void run_holding_place(struct chain *c, const struct bulkhead_place *p,
                              struct guard_result *ret)
{
	const bool is_lent = p->lock == NULL;
	const bool held_place = c->holds_place;
	size_t at = 0;

	while (c->keep[at] != 0)
		at++;
	if (is_lent)
		export_turn(&p->turn);
	c->keep[at] = is_lent ? p->turn.fd : p->lock->fd;
	c->is_hidden[at] = p->b->closes_fd || is_lent;
	c->holds_place |= !p->b->closes_fd;
	chain_run_inner(c, &p->b->link, ret);
	c->keep[at] = 0;
	c->is_hidden[at] = false;
	c->holds_place = held_place;
	release_place(c, p);
}

static void refuse_for_lack_of_place(struct chain *c, const struct bulkhead_place *p,
                                     const char *why, struct guard_result *ret)
{
	struct buf holders = {0};
	struct buf names = {0};
	struct err ignored;

	refuse_bulkhead_call(c, p->b, why, ret);
	(void)lock_holders(p->lock, &holders, chain_request_deadline_ns(c), &ignored);
	if (lock_is_kept_by_leftovers(buf_span(&holders), &names))
		guard_result_set_message(
		    ret, p->b->link.name,
		    "'%s' was not run: '%s' is held only by processes that ended "
		    "commands have left: %.*s",
		    c->command[0], p->b->name, (int)names.len, names.data);
	buf_done(&holders);
	buf_done(&names);
}

void count_bulkhead_outcome(const struct bulkhead_link *b, const char *outcome, int64_t wait_ns)
{
	static const struct metric_name commands = {"bulkhead_commands_total",
	                                            "Commands that asked for a place, by outcome: "
	                                            "run, refused or away (store unavailable)."};
	static const struct metric_name waits = {"bulkhead_wait_seconds_total",
	                                         "How long commands have waited for a place."};

	metrics_add(&commands, 1, (const char *[]){"name", b->name, "outcome", outcome, NULL});
	metrics_add(&waits, (double)wait_ns / CLOCK_NS_PER_SEC,
	            (const char *[]){"name", b->name, NULL});
}

void refuse_bulkhead_call(struct chain *c, const struct bulkhead_link *b, const char *why,
                          struct guard_result *ret)
{
	struct err message;

	count_bulkhead_outcome(b, "refused", 0);
	err_set(&message, EBUSY, "%s in '%s' (limit: %u)", why, b->name, b->jobs);
	write_refusal_status(c, b->name, -1, message.msg);
	*ret = (struct guard_result){.status = TOOL_TEMPFAIL, .refused = true};
	guard_result_set_message(
	    ret, b->link.name, "'%s' was not run: %s%s", c->command[0], message.msg,
	    strcmp(why, NO_REPLY) == 0 ? "" : "; try again when a running command has ended");
}

/*
 * Handles an error of the directory store.  With --on-away run, the command runs without a place,
 * so that a cleanup job can still run on a full disk.
 */
static void handle_bulkhead_dir_error(struct chain *c, const struct bulkhead_link *b,
                                      const struct err *e, struct guard_result *ret)
{
	if (b->runs_without_store && e->code != LOCK_UNSUPPORTED) {
		count_bulkhead_outcome(b, "away", 0);
		tool_warn("continuing without the bulkhead '%s': %s", b->name, e->msg);
		chain_run_inner(c, &b->link, ret);
		return;
	}
	guard_result_set_error(ret, b->link.name, e);
	if (e->code == ENOSPC || e->code == EDQUOT || e->code == EROFS)
		guard_result_set_message(ret, b->link.name,
		                         "%s; '--on-away run' runs the command without a place",
		                         e->msg);
}

static void run_bulkhead(struct chain *c, struct chain_link *l, struct guard_result *ret)
{
	struct bulkhead_place p = {.b = container_of(l, struct bulkhead_link, link)};
	int64_t from_ns = clock_mono_ns();
	enum place_result result;
	struct err e;

	tool_set_name(l->name);
	if (l->ends_chain) {
		run_server_bulkhead(c, p.b, ret);
		return;
	}
	result =
	    open_bulkhead_place(&p, c, &e) < 0 ? PLACE_FAILED : await_bulkhead_place(c, &p, &e);
	if (result == PLACE_NONE_FREE || result == PLACE_QUEUE_FULL)
		refuse_for_lack_of_place(c, &p, result == PLACE_QUEUE_FULL ? QUEUE_FULL : NONE_FREE,
		                         ret);
	/* Closing the lock leaves the queue, where other commands would wait for us. */
	if (result != PLACE_TAKEN)
		close_bulkhead_place(&p);
	if (result == PLACE_TAKEN || result == PLACE_LENT) {
		count_bulkhead_outcome(p.b, "run", clock_mono_ns() - from_ns);
		run_holding_place(c, &p, ret);
	} else if (result == PLACE_FAILED) {
		handle_bulkhead_dir_error(c, p.b, &e, ret);
	}
	close_bulkhead_place(&p);
	turn_done(&p.turn);
}

/* ---- The command line */

static void parse_bulkhead_option(struct bulkhead_link *b, const struct opts *o, int id)
{
	struct err e;

	switch (id) {
	case 'N':
		if (lock_check_name(o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		b->name = o->arg;
		break;
	case 'j':
		b->jobs = (unsigned)opts_u64(o, 1, LOCK_SEATS_MAX);
		break;
	case 'w':
		b->wait_ns = opts_duration_ns(o);
		break;
	case OPT_QUEUE:
		b->queue_max = (uint32_t)opts_u64(o, 0, UINT32_MAX - 1);
		break;
	case OPT_CLOSE:
		b->closes_fd = true;
		break;
	case OPT_STRICT:
		break;
	case OPT_TTL:
		b->ttl_ns = opts_duration_ns(o);
		if (b->ttl_ns < LEASE_TTL_MIN_NS || b->ttl_ns > LEASE_TTL_MAX_NS)
			opts_bad(o, "'%s' is not between 500ms and 1d", o->arg);
		break;
	case OPT_ON_AWAY:
		b->runs_without_store = parse_on_away_option(o);
		break;
	default:
		b->store_option = o->arg;
		break;
	}
}

static void check_bulkhead_count(const struct chain *c)
{
	unsigned count = 0;

	for (const struct chain_link *l = c->first; l != NULL; l = l->inner)
		count += l->run == run_bulkhead;
	if (count >= CHAIN_BULKHEADS_MAX)
		tool_usage("more than %d bulkheads in one chain of guards", CHAIN_BULKHEADS_MAX);
}

void find_bulkhead_store(const char *given, struct store_target *ret)
{
	static const struct store_rules rules = {
	    .variable = "DLOCK_STORE", .inherited = "DLOCK_OUTER_STORE", .kinds = STORE_ANY};
	const char *own_name = tool_name();

	/* Use dlock's name, so that the default store is dlock's directory. */
	tool_set_name("dlock");
	store_target_find(ret, &rules, given);
	tool_set_name(own_name);
}

static const struct verb verbs[] = {STATUS_VERB("bulkhead"), {0}};

static const struct tool_spec bulkhead_verbs =
    GUARD_VERBS("bulkhead", "limit how many commands run at once", verbs);

static int bulkhead_main(struct opts *o)
{
	struct bulkhead_link *b = chain_alloc(sizeof(*b));

	*b = (struct bulkhead_link){.link = {.run = run_bulkhead, .name = bulkhead_spec.name},
	                            .wait_ns = INT64_MAX,
	                            .queue_max = UINT32_MAX};
	for (int id; (id = next_guard_option(o)) != -1;)
		parse_bulkhead_option(b, o, id);
	if (is_guard_verb(o))
		return run_guard_verb(o, NULL);
	require_guard_name(o, b->name);
	if (b->jobs == 0)
		tool_usage("missing -j N");
	opts_need_command(o);
	check_bulkhead_count(current_chain());
	find_bulkhead_store(b->store_option, &b->store);
	b->link.ends_chain = b->store.url.scheme != URL_FILE;
	return chain_add(current_chain(), &b->link, o->command, o->command_count);
}

static const struct hint hints[] = {
    {NULL, "-n|-P|--max|--limit", "use -j"},
    {0},
};

const struct tool_spec bulkhead_spec = {
    .name = "bulkhead",
    .synopsis = "-N NAME -j N [OPTION]... -- COMMAND [ARGUMENT]...\nstatus [NAME]... [--json]",
    .summary = "limit how many commands run at once",
    .options = options,
    .run = bulkhead_main,
    .flags = VERB_COMMAND | VERB_DASHES,
    .complete = "status help",
    .instead = &bulkhead_verbs,
    .statuses = guard_statuses,
    .has_span = true,
    .example = "bulkhead -N transcode -j 4 -- ./transcode.sh",
    .hints = hints,
};
