/*
 * pg_commit: plans a commit with the rules of write/plan.c, and sends it to PostgreSQL.
 *
 * The first plan assumes that each stream is as its first event expects and that all ids are new,
 * so a usual commit takes one round trip.  The server checks these assumptions.  If one is wrong,
 * the real state of the streams and ids is fetched, and the commit is planned and sent again.
 *
 * A stream whose events expect no particular version may grow in the meantime.  The server then
 * assigns the versions, and a last plan with those versions produces the receipts.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/count.h"
#include "evlog/pg/pg_log.h"
#include "evlog/write/commit_impl.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"

/*
 * After this time in the queue of writers, the server rejects the request, and the writer looks for
 * the cause and for signals.  It must be well below STOP_QUERY_AFTER_MS of pg_log.c; otherwise a
 * signal would end the wait with an unknown outcome.
 */
#define LOCK_WAIT_MAX_MS 1000
#define REPLY_GRACE_MS   10000 /* How much longer than lock_timeout_ms a reply may take. */
#define CONTENTION_MS    1000  /* How long a writer avoids put_event() after meeting another. */

/* The special values of `expected` in write() of pg_write.sql. */
enum { GUARD_NONE = -1, GUARD_EXISTS = -2, GUARD_ANY = -3 };

enum {
	HEAD_STREAM,
	HEAD_SEQ,
	HEAD_VERSION,
	HEAD_DELETED,
	HEAD_HARD,
	HEAD_FLOOR,
	HEAD_OLDEST_SEQ,
	HEAD_OLDEST_VERSION
};
enum { PUT_DURABLE, PUT_FIRST, PUT_TIME, PUT_BASES, PUT_LISTENERS, PUT_FENCED };

/* The action of a commit on the lease of its fence; see put_stream() in pg_write.sql. */
enum lease_step { STEP_NONE, STEP_CHECK, STEP_ACQUIRE, STEP_RELEASE };

/* The reply of put() or put_stream().  `first` is -1 if the events were not written. */
struct put_reply {
	int64_t durable, first, time_us;
	const char *bases; /* The argument for load_assigned_versions(). */
	bool has_listeners, is_fenced;
};

/* The assumptions of a plan about the stream with the same index in commit.states. */
struct pg_guard {
	struct stream_state was;
	bool is_exact;  /* The plan depends on the stream's version. */
	bool has_moved; /* The events are written, and the stream was at another version. */
	uint32_t base;  /* The version of the first written event. */
	uint32_t slot;  /* The position in the request, from 1, or 0 if no event is written. */
};

struct pg_commit {
	struct commit *c;
	enum commit_mode mode;
	int64_t request;
	struct pg_guard *guards;
	bool has_facts;
	bool is_one_stream;         /* The request is for put_stream(). */
	bool is_one_event;          /* That request goes to put_event() first. */
	bool is_unknown;            /* The server may already have carried out the request. */
	uint64_t seen;              /* The facts describe the log up to this sequence. */
	struct pg_query heads, ids; /* The facts, sorted by stream, and by stream and id. */
	uint32_t end;               /* The entries before this index are planned. */
	int planned;                /* The result of plan_commit(), with plan_error. */
	struct err plan_error;
};

/* ---- The planner's view of the store. */

static int compare_pg_text(const struct pg_query *q, size_t row, int column, struct span b)
{
	const struct span a = pg_text(q, row, column);
	const int order = memcmp(a.p, b.p, a.len < b.len ? a.len : b.len);

	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* Compares a row of the facts with a stream, and with an id unless that is NULL. */
static int compare_pg_fact(const struct pg_query *q, size_t row, struct span stream,
                           const struct span *id)
{
	const int order = compare_pg_text(q, row, id != NULL ? PG_STREAM : HEAD_STREAM, stream);

	return order != 0 || id == NULL ? order : compare_pg_text(q, row, PG_ID, *id);
}

/* Returns the first row that is not less than the stream and id. */
static size_t find_pg_fact(const struct pg_query *q, struct span stream, const struct span *id)
{
	size_t lo = 0, hi = pg_rows(q);

	while (lo < hi) {
		const size_t mid = lo + (hi - lo) / 2;

		if (compare_pg_fact(q, mid, stream, id) < 0)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

static void load_known_stream(const struct pg_commit *k, struct span name,
                              struct commit_stream *ret)
{
	const struct pg_query *q = &k->heads;
	const size_t row = find_pg_fact(q, name, NULL);

	if (row == pg_rows(q) || compare_pg_fact(q, row, name, NULL) != 0)
		return;
	ret->is = (struct stream_state){.exists = true,
	                                .deleted = pg_bool(q, row, HEAD_DELETED),
	                                .hard = pg_bool(q, row, HEAD_HARD),
	                                .version = (uint32_t)pg_int(q, row, HEAD_VERSION)};
	ret->head = (uint64_t)pg_int(q, row, HEAD_SEQ);
	ret->floor = (uint64_t)pg_int(q, row, HEAD_FLOOR);
	ret->oldest_seq = (uint64_t)pg_int(q, row, HEAD_OLDEST_SEQ);
	ret->removed_below = (uint32_t)pg_int(q, row, HEAD_OLDEST_VERSION);
}

static int load_pg_stream_state(struct evlog *s, struct span name, const struct expect *first,
                                struct commit_stream *ret, struct err *)
{
	const struct pg_commit *k = s->pg->commit;
	struct pg_guard *g = &k->guards[k->c->state_count];

	ret->has_floor = ret->has_oldest = true;
	if (k->has_facts)
		load_known_stream(k, name, ret);
	if (first == NULL)
		return 0;
	if (!k->has_facts && (first->kind == EXPECT_VERSION || first->kind == EXPECT_EXISTS))
		ret->is = (struct stream_state){.exists = true, .version = first->version};
	if (g->has_moved) {
		ret->is.exists = g->base > 0;
		ret->is.version = g->base - 1;
	}
	g->was = ret->is;
	return 0;
}

static int next_pg_event_with_id(struct evlog *s, struct span stream, struct span id,
                                 struct id_cursor *at, struct frame *f, struct err *e)
{
	const struct pg_query *q = &s->pg->commit->ids;
	const size_t row = at->run_at > 0 ? (size_t)at->run_at : find_pg_fact(q, stream, &id);

	at->run_at = row + 1;
	if (row >= pg_rows(q) || compare_pg_fact(q, row, stream, &id) != 0)
		return 0;
	return pg_get_frame(q, row, f, e);
}

static void plan_pg_commit(struct evlog *s, struct pg_commit *k, uint64_t written,
                           struct commit_result *r)
{
	static const struct plan_source source = {.load_stream = load_pg_stream_state,
	                                          .next_with_id = next_pg_event_with_id};

	k->c->source = &source;
	k->c->written = written;
	k->planned = plan_commit(s, k->c, k->mode, &k->end, r, &k->plan_error);
}

/* ---- Fetching the facts. */

static struct span checked_stream(const struct commit *c, size_t i)
{
	return (struct span){c->names.data + c->checks[i].at, c->checks[i].len};
}

static bool is_entry_written(const struct pg_commit *k, uint32_t i)
{
	return i < k->end && !k->c->entries[i].known;
}

/* Adds two arrays, with the stream and the text of each id that the caller has given. */
static void add_given_ids(struct pg_query *q, const struct pg_commit *k, bool only_written)
{
	const struct commit *c = k->c;

	for (int is_id = 0; is_id <= 1; is_id++) {
		pg_add_array(q, PG_TEXTS);
		for (uint32_t i = 0; i < c->count; i++) {
			const struct commit_entry *n = &c->entries[i];

			if (!n->id_given || (only_written && !is_entry_written(k, i)))
				continue;
			pg_push_text(q, is_id ? entry_id(c, n) : entry_stream(c, n));
			if (n->old_id_len > 0)
				pg_push_text(q, is_id ? entry_old_id(c, n) : entry_stream(c, n));
		}
	}
}

static int fetch_pg_heads(struct evlog *s, struct pg_commit *k, struct err *e)
{
	const struct commit *c = k->c;
	struct pg_query *q = &k->heads;

	q->sql = "select n.name, h.*, (select seq from @s.log where stream = n.name and is_deletion"
		 "  and seq + 0 <= $2 order by version desc limit 1), o.*"
		 " from (select distinct unnest($1::text[]) collate \"C\" as name) n"
		 " cross join lateral (select seq, version, is_deletion,"
		 "  is_deletion and data = '" FRAME_DELETED_HARD "' from @s.log"
		 "  where stream = n.name and seq + 0 <= $2 order by version desc limit 1) h"
		 " left join lateral (select seq, version, has_previous from @s.log"
		 "  where stream = n.name order by version limit 1) o on o.has_previous"
		 " order by n.name";
	pg_add_array(q, PG_TEXTS);
	for (const struct commit_entry *n = c->entries; n < c->entries + c->count; n++)
		if (n == c->entries || !span_is(entry_stream(c, n), entry_stream(c, n - 1)))
			pg_push_text(q, entry_stream(c, n));
	for (size_t i = 0; i < c->check_count; i++)
		pg_push_text(q, checked_stream(c, i));
	pg_add_seq(q, k->seen);
	return pg_log_run(s, q, e);
}

/* The facts are durable, so a rejection never rests on an event that a crash could take back. */
static int fetch_pg_facts(struct evlog *s, struct pg_commit *k, struct err *e)
{
	k->has_facts = true;
	k->seen = s->pg->durable;
	pg_query_done(&k->heads);
	pg_query_done(&k->ids);
	if (fetch_pg_heads(s, k, e) < 0)
		return -1;
	if (k->c->given == 0 || pg_rows(&k->heads) == 0)
		return 0;
	k->ids.sql =
	    "select f.* from (select distinct * from unnest($1::text[], $2::text[])) n(s, i),"
	    " lateral (select " PG_FRAME " from @s.log where id = n.i and stream = n.s"
	    "  and seq + 0 <= $3 offset 0) f order by stream, id, seq";
	add_given_ids(&k->ids, k, false);
	pg_add_seq(&k->ids, k->seen);
	return pg_log_run(s, &k->ids, e);
}

/* ---- Building the request. */

static int64_t exact_guard(const struct stream_state *was)
{
	return was->exists ? (int64_t)was->version : GUARD_NONE;
}

static int64_t stream_guard(const struct pg_guard *g)
{
	if (g->is_exact)
		return exact_guard(&g->was);
	return g->was.exists && !g->was.deleted ? GUARD_EXISTS : GUARD_ANY;
}

/* Decides which streams are sent with which guard.  Returns the number of events to write. */
static uint32_t choose_pg_guards(struct pg_commit *k)
{
	const struct commit *c = k->c;
	uint32_t slots = 0, events = 0;

	for (uint32_t i = 0; i < c->state_count; i++) {
		k->guards[i].is_exact = false;
		k->guards[i].slot = c->states[i].count > 0 ? ++slots : 0;
		k->guards[i].base = c->states[i].first;
		events += c->states[i].count;
	}
	for (const struct commit_entry *n = c->entries; n < c->entries + k->end; n++)
		k->guards[n->state].is_exact |=
		    n->kind == FRAME_DELETED ||
		    (n->expect.kind != EXPECT_ANY && n->expect.kind != EXPECT_EXISTS);
	return events;
}

enum guard_column { GUARD_STREAM, GUARD_EXPECTED, GUARD_INITIAL, GUARD_COLUMNS };

static void add_guard_column(struct pg_query *q, const struct pg_commit *k,
                             enum guard_column column)
{
	const struct commit *c = k->c;

	pg_add_array(q, column == GUARD_STREAM ? PG_TEXTS : PG_BIGINTS);
	for (uint32_t i = 0; i < c->state_count; i++) {
		const struct pg_guard *g = &k->guards[i];

		if (g->slot > 0 && column == GUARD_STREAM)
			pg_push_text(q, entry_stream(c, &c->entries[c->states[i].entry]));
		else if (g->slot > 0)
			pg_push_int(q, column == GUARD_EXPECTED ? stream_guard(g) : g->base);
	}
	for (size_t i = 0; k->mode == COMMIT_ATOMIC && i < c->check_count; i++) {
		struct commit_stream checked = {0};

		load_known_stream(k, checked_stream(c, i), &checked);
		if (column == GUARD_STREAM)
			pg_push_text(q, checked_stream(c, i));
		else
			pg_push_int(q, column == GUARD_EXPECTED ? exact_guard(&checked.is) : 0);
	}
}

static void add_event_numbers(struct pg_query *q, const struct pg_commit *k)
{
	for (int column = 0; column < 3; column++) {
		pg_add_array(q, PG_BIGINTS);
		for (uint32_t i = 0; i < k->end; i++) {
			const struct commit_entry *n = &k->c->entries[i];
			const struct pg_guard *g = &k->guards[n->state];
			const int64_t numbers[] = {g->slot, n->version - g->base,
			                           n->kind == FRAME_DELETED};

			if (is_entry_written(k, i))
				pg_push_int(q, numbers[column]);
		}
	}
}

static void add_event_texts(struct pg_query *q, const struct pg_commit *k, size_t first_column)
{
	static struct span (*const columns[])(const struct commit *,
	                                      const struct commit_entry *) = {
	    entry_stream, entry_type, entry_id, entry_attrs, entry_data};

	for (size_t column = first_column; column < COUNT(columns); column++) {
		pg_add_array(q, PG_TEXTS);
		for (uint32_t i = 0; i < k->end; i++)
			if (is_entry_written(k, i))
				pg_push_text(q, columns[column](k->c, &k->c->entries[i]));
	}
}

static void add_lock_wait(const struct evlog *s, struct pg_query *q)
{
	const int64_t wait_ms = s->lock_timeout_ms;

	if (q->deadline_ns == 0 && wait_ms >= 0) /* A repeated request keeps its deadline. */
		q->deadline_ns = wait_deadline_ms(wait_ms + REPLY_GRACE_MS);
	/* A lock_timeout of 0 would mean no limit. */
	pg_add_int(q, wait_ms < 0 || wait_ms > LOCK_WAIT_MAX_MS ? LOCK_WAIT_MAX_MS : wait_ms + 1);
}

static enum lease_step choose_lease_step(const struct pg_log *p)
{
	if (p->fence.lock == NULL || p->fence_use == EVLOG_FENCE_IGNORE)
		return STEP_NONE;
	if (p->fence_use == EVLOG_FENCE_RELEASE)
		return STEP_RELEASE;
	return p->fence.is_held ? STEP_CHECK : STEP_ACQUIRE;
}

/* Returns true if the commit is simple enough for put_stream(). */
static bool fits_put_stream(const struct evlog *s, const struct pg_commit *k)
{
	const struct commit *c = k->c;

	for (const struct commit_entry *n = c->entries; n < c->entries + k->end; n++)
		if (n->kind == FRAME_DELETED || n->time_ns != 0 || n->old_id_len > 0 ||
		    n->expect.kind == EXPECT_BECOMES)
			return false;
	return s->pg->has_put_stream && c->state_count == 1 && c->check_count == 0 &&
	       k->end <= PG_RECENT_MAX;
}

/* Returns a version that the commit's stream has reached, or 0. */
static int64_t find_known_version(const struct evlog *s, const struct pg_commit *k)
{
	const struct pg_recent *recent = &s->pg->recent;

	if (k->guards->is_exact)
		return k->guards->was.exists ? k->guards->was.version : 0;
	return recent->count > 0 &&
	               span_is(recent->frames->stream, entry_stream(k->c, k->c->entries))
	           ? recent->frames->version
	           : 0;
}

static void add_lease_array(struct pg_query *q, const struct pg_log *p)
{
	static const char *const words[] = {
	    [STEP_CHECK] = "check", [STEP_ACQUIRE] = "acquire", [STEP_RELEASE] = "release"};
	const int64_t numbers[] = {clock_mono_ns(), p->keeper.ttl_ns / CLOCK_NS_PER_MS};
	char text[24];

	if (choose_lease_step(p) == STEP_NONE) {
		pg_add_str(q, NULL);
		return;
	}
	pg_add_array(q, PG_TEXTS);
	pg_push_text(q, span_str(words[choose_lease_step(p)]));
	pg_push_text(q, span_str(p->fence.name));
	pg_push_text(q, span_str(p->keeper.owner));
	for (size_t i = 0; i < COUNT(numbers); i++) {
		snprintf(text, sizeof(text), "%jd", (intmax_t)numbers[i]);
		pg_push_text(q, span_str(text));
	}
	pg_push_text(q, p->fence.holder);
}

static void build_stream_request(const struct evlog *s, const struct pg_commit *k,
                                 struct pg_query *q)
{
	const struct commit *c = k->c;
	bool is_first = true;

	q->sql = k->is_one_event ? "select @s.put_event($1,$2,$3,$4,$5,$6,$7,$8,$9,$10)"
	                         : "call @s.put_stream($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11,$12)";
	add_lock_wait(s, q);
	pg_add_int(q, k->request);
	if (!k->is_one_event)
		pg_add_seq(q, k->seen);
	pg_add_text(q, entry_stream(c, c->entries));
	pg_add_int(q, stream_guard(k->guards));
	pg_add_int(q, find_known_version(s, k));
	pg_add_array(q, PG_TEXTS);
	for (uint32_t i = 0; i < c->count; i++)
		if (is_entry_written(k, i)) {
			if (c->entries[i].id_given || (is_first && k->is_unknown))
				pg_push_text(q, entry_id(c, &c->entries[i]));
			is_first = false;
		}
	add_event_texts(q, k, 1);
	if (!k->is_one_event)
		add_lease_array(q, s->pg);
}

static void build_put_request(const struct evlog *s, const struct pg_commit *k, struct pg_query *q)
{
	q->sql = "call @s.put($1,$2,$3,$4,$5,$6,$7,$8,$9,$10,$11,$12,$13,$14,$15,$16,$17,$18,$19)";
	add_lock_wait(s, q);
	pg_add_str(q, choose_lease_step(s->pg) == STEP_CHECK ? s->pg->fence.name : NULL);
	pg_add_str(q, s->pg->keeper.owner);
	pg_add_int(q, k->request);
	pg_add_seq(q, k->seen);
	for (enum guard_column column = 0; column < GUARD_COLUMNS; column++)
		add_guard_column(q, k, column);
	add_given_ids(q, k, true);
	add_event_numbers(q, k);
	add_event_texts(q, k, 0);
	pg_add_array(q, PG_BIGINTS);
	for (uint32_t i = 0; i < k->end; i++)
		if (k->c->entries[i].time_ns != 0 && is_entry_written(k, i))
			pg_push_int(q, (int64_t)(k->c->entries[i].time_ns / 1000));
}

/* ---- Sending it. */

/* An application's transaction holds the lock for long after SET CONSTRAINTS or PREPARE. */
static void explain_pg_lock_timeout(struct evlog *s, struct err *e)
{
	struct pg_query q = {.sql = "select coalesce('the session with process id ' || pid,"
	                            " 'a prepared transaction') from pg_locks"
	                            " where relation = '@s.turn'::regclass and granted"
	                            " and mode like '%ExclusiveLock'",
	                     .deadline_ns = wait_deadline_ms(LOCK_WAIT_MAX_MS)};
	struct err ignored;

	(void)pg_run(s->pg->client, &q, &ignored);
	err_set(e, ETIMEDOUT, "wait for other writers: %s is writing",
	        pg_rows(&q) > 0 ? pg_text(&q, 0, 0).p : "another session");
	pg_query_done(&q);
}

/* Acquires the lease of the fence by itself, before a commit that cannot do so. */
static int acquire_fence(struct evlog *s, struct err *e)
{
	int r;

	pg_log_begin_call(s);
	while ((r = lock_try_acquire(s->pg->fence.lock, wait_deadline_ms(REPLY_GRACE_MS), e)) < 0) {
		if (lock_error_is_transient(e))
			e->code = ECONNREFUSED;
		if (!pg_log_may_retry(s, e))
			return -1;
	}
	s->pg->fence.is_held = r > 0;
	return r > 0 ? 0 : pg_lease_lost_error(e);
}

static struct put_reply parse_put_reply(const struct pg_commit *k, const struct pg_query *q)
{
	const char *at[PUT_FENCED + 1];

	if (!k->is_one_stream)
		return (struct put_reply){
		    pg_int(q, 0, PUT_DURABLE),
		    pg_is_null(q, 0, PUT_BASES) ? -1 : pg_int(q, 0, PUT_FIRST),
		    pg_int(q, 0, PUT_TIME),
		    pg_text(q, 0, PUT_BASES).p,
		    pg_bool(q, 0, PUT_LISTENERS),
		    pg_bool(q, 0, PUT_FENCED)};
	/* Each entry points to the "{" or "," before its number.  A missing number reads as -1. */
	for (size_t i = 0; i < COUNT(at); i++) {
		at[i] = strchr(i == 0 ? pg_text(q, 0, 0).p : at[i - 1] + 1, i == 0 ? '{' : ',');
		if (at[i] == NULL)
			at[i] = ",-1";
	}
	return (struct put_reply){strtoll(at[PUT_DURABLE] + 1, NULL, 10),
	                          strtoll(at[PUT_FIRST] + 1, NULL, 10),
	                          strtoll(at[PUT_TIME] + 1, NULL, 10),
	                          at[PUT_BASES],
	                          at[PUT_LISTENERS][1] != '0',
	                          at[PUT_FENCED][1] != '0'};
}

/* The server recognizes a request that it has already carried out, so repeating it is safe. */
static int send_put_request(struct evlog *s, struct pg_commit *k, struct pg_query *q, struct err *e)
{
	k->is_unknown = false;
	pg_log_begin_call(s);
	for (;;) {
		pg_query_done(q);
		(k->is_one_stream ? build_stream_request : build_put_request)(s, k, q);
		if (pg_log_run_once(s, q, e) == 0) {
			if (!k->is_one_event || !pg_is_null(q, 0, 0))
				return 0;
			k->is_one_event = false;
			s->pg->put_event_ns = wait_deadline_ms(CONTENTION_MS);
			continue;
		}
		k->is_unknown |= pg_error_is_unknown(e) || strcmp(q->sqlstate, "57014") == 0;
		if (strcmp(q->sqlstate, "55P03") == 0)
			explain_pg_lock_timeout(s, e);
		if (!pg_log_may_retry(s, e))
			break;
	}
	if (!k->is_unknown)
		return -1;
	e->code = EVLOG_UNKNOWN;
	return err_wrap(e, "the events may or may not have been written");
}

/* Reads the versions that the server has assigned, an array such as "{0,17}". */
static void load_assigned_versions(struct pg_commit *k, const char *array)
{
	for (struct pg_guard *g = k->guards; g < k->guards + k->c->state_count; g++) {
		char *rest;
		uint32_t base;

		if (g->slot == 0 || *array == '\0')
			continue;
		base = (uint32_t)strtoul(array + 1, &rest, 10);
		array = rest;
		g->has_moved = base != g->base;
		g->base = base;
	}
}

/* Events that were moved here are not kept, because their times differ from time_us. */
static void keep_recent_frames(struct pg_recent *recent, const struct pg_commit *k, int64_t time_us)
{
	struct commit copy = *k->c;

	buf_clear(&recent->text);
	if (k->end > PG_RECENT_MAX || copy.frames.len > FRAME_ATTRS_MAX || copy.entries->time_ns)
		return;
	buf_add(&recent->text, k->c->frames.data, k->c->frames.len);
	copy.frames = recent->text;
	for (uint32_t i = 0; !recent->text.failed && i < k->end; i++) {
		const struct commit_entry *n = &copy.entries[i];

		if (n->kind == FRAME_DELETED) /* A deletion hides the events before it. */
			recent->count = 0;
		else if (is_entry_written(k, i))
			recent->frames[recent->count++] =
			    (struct frame){.kind = FRAME_EVENT,
			                   .flag = FRAME_PLAIN,
			                   .len = n->len,
			                   .data_crc = n->data_crc,
			                   .version = n->version,
			                   .seq = n->seq,
			                   .time_ns = (uint64_t)time_us * 1000,
			                   .stream = entry_stream(&copy, n),
			                   .type = entry_type(&copy, n),
			                   .id = entry_id(&copy, n),
			                   .attrs = entry_attrs(&copy, n),
			                   .data = entry_data(&copy, n)};
	}
}

static void accept_written_events(struct evlog *s, struct pg_commit *k,
                                  const struct put_reply *reply, struct commit_result *r)
{
	const enum lease_step step = choose_lease_step(s->pg);

	if (k->is_one_stream && (step == STEP_ACQUIRE || step == STEP_RELEASE))
		s->pg->fence.is_held = step == STEP_ACQUIRE;
	load_assigned_versions(k, reply->bases);
	plan_pg_commit(s, k, (uint64_t)reply->first - 1, r);
	keep_recent_frames(&s->pg->recent, k, reply->time_us);
	if (reply->has_listeners && clock_mono_ns() >= s->pg->next_notify_ns) {
		s->pg->next_notify_ns = wait_deadline_ms(PG_NOTIFY_GAP_MS);
		pg_notify(s->pg->client, PG_LOG_TOPIC);
	}
}

/* Returns 1 if the planned events are durable, 0 if the plan is outdated, or -1 on error. */
static int put_planned_events(struct evlog *s, struct pg_commit *k, uint32_t count,
                              struct commit_result *r, struct err *e)
{
	struct pg_query q = {.may_prepare = true};
	struct put_reply reply;
	int result;

	k->is_one_stream = fits_put_stream(s, k);
	k->is_one_event = k->is_one_stream && count == 1 && s->pg->has_put_event &&
	                  choose_lease_step(s->pg) == STEP_NONE &&
	                  clock_mono_ns() >= s->pg->put_event_ns;
	if (!k->is_one_stream && choose_lease_step(s->pg) == STEP_ACQUIRE &&
	    acquire_fence(s, e) < 0)
		return -1;
	result = send_put_request(s, k, &q, e);
	reply = parse_put_reply(k, &q);
	if (result == 0)
		result = reply.is_fenced ? pg_lease_lost_error(e) : reply.first > 0;
	/* The log has also grown by the events of another writer. */
	if (s->pg->durable > 0 && reply.durable > (int64_t)(s->pg->durable + count))
		s->pg->put_event_ns = wait_deadline_ms(CONTENTION_MS);
	if (result >= 0)
		pg_log_set_end(s, (uint64_t)reply.durable);
	if (result > 0) {
		accept_written_events(s, k, &reply, r);
		r->sequence = (uint64_t)reply.first - 1 + count;
	}
	pg_query_done(&q);
	return result;
}

/* ---- The commit. */

/* Returns true if the events say enough about their streams for a plan without facts. */
static bool can_assume_streams(const struct commit *c)
{
	for (const struct commit_entry *n = c->entries; n < c->entries + c->count; n++)
		if (n->kind == FRAME_DELETED || n->expect.kind == EXPECT_BECOMES)
			return false;
	return c->check_count == 0;
}

static bool has_plan_rejections(const struct pg_commit *k)
{
	for (uint32_t i = 0; i < k->end; i++)
		if (k->c->entries[i].refused)
			return true;
	return k->planned < 0;
}

static int write_pg_commit(struct evlog *s, struct pg_commit *k, struct commit_result *r,
                           struct err *e)
{
	int written = 0;

	if (can_assume_streams(k->c))
		plan_pg_commit(s, k, s->pg->durable, r);
	if (can_assume_streams(k->c) && !has_plan_rejections(k))
		written = put_planned_events(s, k, choose_pg_guards(k), r, e);
	else if (evlog_sync_others(s, e) < 0)
		return -1;
	while (written == 0) {
		uint32_t count;

		if (fetch_pg_facts(s, k, e) < 0)
			return -1;
		plan_pg_commit(s, k, k->seen, r);
		if (k->planned < 0 &&
		    (k->mode == COMMIT_ATOMIC || !commit_error_is_rejection(&k->plan_error))) {
			*e = k->plan_error;
			return -1;
		}
		count = choose_pg_guards(k);
		r->sequence = k->seen;
		written = count == 0 ? 1 : put_planned_events(s, k, count, r, e);
	}
	if (written < 0 || plan_make_receipts(k->c, r, e) < 0)
		return -1;
	if (k->planned < 0)
		*e = k->plan_error;
	return k->planned;
}

int pg_log_commit(struct evlog *s, struct commit *c, enum commit_mode mode, struct commit_result *r,
                  struct err *e)
{
	struct pg_commit k = {
	    .c = c, .mode = mode, .guards = calloc(c->count + 1, sizeof(*k.guards))};
	int result = -1;

	s->pg->commit = &k;
	if (k.guards == NULL)
		err_set(e, ENOMEM, "out of memory");
	else if (rand_bytes(&k.request, sizeof(k.request), e) == 0)
		result = write_pg_commit(s, &k, r, e);
	s->pg->commit = NULL;
	s->pg->fence_use = EVLOG_FENCE_CHECK;
	pg_query_done(&k.heads);
	pg_query_done(&k.ids);
	free(k.guards);
	return result;
}
