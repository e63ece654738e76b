/*
 * compact_pg: the queries of a compaction in PostgreSQL.  compact_plan.c decides what to remove.
 *
 * The events are deleted in slices, each in a durable transaction of its own.  A slice takes the
 * oldest events of its streams, so every stream stays contiguous after an interruption, and also if
 * several compactions run at once.  Writers never wait for a compaction.
 */
#include <errno.h>

#include "evlog/pg/pg_log.h"
#include "evlog/read/parked.h"
#include "evlog/shrink/compact_impl.h"

#define SLICE_EVENTS 4096

/* The bytes that a frame has in addition to its texts, as in pg_get_frame(). */
#define FRAME_OVERHEAD (FRAME_FIXED + 5)

static int begin_pg_compaction(struct evlog *s, bool dry_run, struct err *e)
{
	(void)dry_run;
	return pg_log_refresh(s, e);
}

/* ---- Finding the hidden events */

/* Only a later query for many streams shows whether the hidden events are still in the log. */
static int locate_pg_cut(struct compact_plan *p, struct stream_cut *c, struct frame head,
                         struct err *e)
{
	if (c->is_foreign)
		return 0;
	if (rules_find_hidden(p->s, cut_stream_name(p, c), head.version, p->end, &c->hidden, e) < 0)
		return -1;
	return head.version > 0 || c->drops_stream;
}

static void add_hidden_limits(struct pg_query *q, const struct stream_cut *cuts, size_t count)
{
	for (int column = 0; column < 3; column++) {
		pg_add_array(q, PG_BIGINTS);
		for (const struct stream_cut *c = cuts; c < cuts + count; c++) {
			const int64_t limits[] = {c->hidden.last, c->hidden.below,
			                          (int64_t)c->hidden.old};

			pg_push_int(q, limits[column]);
		}
	}
}

/* Looks up a page of cuts, and moves those with hidden events to the index *kept and after it. */
static int resolve_cut_page(struct compact_plan *p, size_t at, size_t *kept, struct err *e)
{
	const size_t count = p->count - at < PG_PAGE_ROWS ? p->count - at : PG_PAGE_ROWS;
	struct pg_query q = {.sql = "select * from @s.hidden_prefixes($1, $2, $3, $4) order by 1"};
	int r;

	pg_add_array(&q, PG_TEXTS);
	for (size_t i = 0; i < count; i++)
		pg_push_text(&q, cut_stream_name(p, &p->cuts[at + i]));
	add_hidden_limits(&q, p->cuts + at, count);
	r = pg_log_run(p->s, &q, e);
	for (size_t i = 0, row = 0; r == 0 && i < count; i++) {
		struct stream_cut c = p->cuts[at + i];

		if (pg_int(&q, row, 0) == (int64_t)i + 1) {
			c.oldest = c.kept = (uint32_t)pg_int(&q, row, 1);
			c.version = (uint32_t)pg_int(&q, row, 2);
			if (pg_bool(&q, row++, 3) && c.keeps_deletion)
				c.version--;
			c.drops_stream = false;
		} else if (c.drops_stream) {
			c.oldest = c.kept = c.hidden.last;
			c.version = c.hidden.last + 1;
		} else {
			continue;
		}
		p->cuts[(*kept)++] = c;
	}
	pg_query_done(&q);
	return r;
}

static int resolve_pg_cuts(struct compact_plan *p, struct err *e)
{
	size_t kept = 0;

	for (size_t at = 0; at < p->count; at += PG_PAGE_ROWS)
		if (resolve_cut_page(p, at, &kept, e) < 0)
			return -1;
	p->count = kept;
	return 0;
}

/* ---- Slices */

/* Ranges of versions in up to PG_PAGE_ROWS streams, which have up to SLICE_EVENTS events. */
struct slice {
	bool only_removed; /* Leave out the hidden events that are still needed. */
	size_t next_cut;   /* The next slice begins in this cut, after `done` of its events. */
	uint32_t done;
	size_t count;
	struct slice_range {
		struct stream_cut *cut;
		uint32_t first, last;
	} ranges[PG_PAGE_ROWS];
};

/* Returns false if there are no more events. */
static bool choose_next_slice(const struct compact_plan *p, struct slice *sl)
{
	uint32_t room = SLICE_EVENTS;

	for (sl->count = 0; sl->next_cut < p->count && sl->count < PG_PAGE_ROWS && room > 0;) {
		struct stream_cut *c = &p->cuts[sl->next_cut];
		const uint32_t first = c->oldest + sl->done;
		const uint32_t left = (sl->only_removed ? c->kept : c->version) - first;
		const uint32_t taken = left < room ? left : room;

		if (taken > 0)
			sl->ranges[sl->count++] = (struct slice_range){c, first, first + taken - 1};
		room -= taken;
		sl->done = taken < left ? sl->done + taken : 0;
		sl->next_cut += taken == left;
	}
	return sl->count > 0;
}

static void add_slice_params(const struct compact_plan *p, const struct slice *sl,
                             struct pg_query *q)
{
	pg_add_array(q, PG_TEXTS);
	for (size_t i = 0; i < sl->count; i++)
		pg_push_text(q, cut_stream_name(p, sl->ranges[i].cut));
	pg_add_array(q, PG_BIGINTS);
	for (size_t i = 0; i < sl->count; i++)
		pg_push_int(q, sl->ranges[i].first);
	pg_add_array(q, PG_BIGINTS);
	for (size_t i = 0; i < sl->count; i++)
		pg_push_int(q, sl->ranges[i].last);
}

static int count_pg_cuts(struct compact_plan *p, struct err *e)
{
	struct slice sl = {.only_removed = false};
	int r = 0;

	while (r == 0 && choose_next_slice(p, &sl)) {
		struct pg_query q = {.sql = "select * from @s.measure_events($1, $2, $3)"};

		add_slice_params(p, &sl, &q);
		r = pg_log_run(p->s, &q, e);
		for (size_t row = 0; row < pg_rows(&q); row++) {
			const size_t i = ((size_t)pg_int(&q, row, 0) - 1) % sl.count;
			struct stream_cut *c = sl.ranges[i].cut;
			const struct frame f = {.seq = (uint64_t)pg_int(&q, row, 1),
			                        .version = (uint32_t)pg_int(&q, row, 2),
			                        .len =
			                            (uint32_t)pg_int(&q, row, 3) + FRAME_OVERHEAD};

			if (!compact_plan_count(p, c, &f))
				continue;
			p->planned.events++;
			p->planned.bytes += f.len;
			if (f.version >= c->kept)
				c->kept = f.version + 1;
		}
		pg_query_done(&q);
	}
	return r;
}

/*
 * Concurrent compactions take turns at the row of `store`, so each event is counted once.
 *
 * Another compaction may have dropped a stream that has since begun again with the same versions,
 * so only events before the plan's end are removed.  After a failover, sequences may have been
 * reused too, so the log's newest event and a stream's newest data are never removed.
 */
static const char remove_slice_sql[] =
    "with gone as (delete from @s.log l where seq = any (array("
    "  select seq from @s.measure_events($1, $2, $3)"
    "  where seq < least($4, (select max(seq) from @s.log))"
    "  and exists (select from @s.store for update)))"
    " and (is_deletion or version < (select max(version) from @s.log where stream = l.stream))"
    " returning octet_length(stream) + octet_length(type) + octet_length(id)"
    "  + octet_length(attrs) + octet_length(data) as bytes),"
    " total as (select count(*) as events, coalesce(sum(bytes), 0) from gone)"
    " update @s.store set removed = removed + events from total where @s.commit_durably()"
    " returning total.*";

/* Only the owner may run remove_slice_sql.  Revision 4 lacks the routine for the other roles. */
static const char erase_slice_sql[] = "select * from @s.erase_removed_sagas($1, $2, $3, $4)";

static int remove_pg_slice(struct compact_plan *p, const struct slice *sl, const char *sql,
                           struct compact_total *total, struct err *e)
{
	struct pg_query q = {.sql = sql};
	int r;

	add_slice_params(p, sl, &q);
	pg_add_seq(&q, p->end);
	r = pg_log_run(p->s, &q, e);
	total->events += (uint64_t)pg_int(&q, 0, 0);
	total->bytes += (uint64_t)(pg_int(&q, 0, 1) + pg_int(&q, 0, 0) * FRAME_OVERHEAD);
	pg_query_done(&q);
	return r;
}

static int remove_pg_events(struct compact_plan *p, bool dry_run, struct compact_total *total,
                            struct err *e)
{
	const char *sql = p->hooks->is_own != NULL ? erase_slice_sql : remove_slice_sql;
	struct slice sl = {.only_removed = true};
	int r = 0;

	if (dry_run) {
		*total = p->planned;
		return 0;
	}
	while (r == 0 && choose_next_slice(p, &sl)) {
		r = remove_pg_slice(p, &sl, sql, total, e);
		if (r < 0 && e->code == ENOENT && sql == erase_slice_sql) {
			sql = remove_slice_sql;
			r = remove_pg_slice(p, &sl, sql, total, e);
		}
	}
	if (r < 0 && e->code == EPERM && p->hooks->is_own != NULL)
		err_set(e, EPERM, "the role may not erase events; as the schema's owner, %s",
		        sql == erase_slice_sql ? "apply 'shoal grants worker'"
		                               : "run 'shoal upgrade'");
	/* The cached page may have removed events, which masking would take for kept events. */
	pg_log_drop_cache(p->s);
	return r;
}

/* ---- Parked records */

static int mask_pg_record(struct evlog *s, uint64_t seq, struct buf *data, struct err *e)
{
	struct pg_query q = {
	    .sql = "update @s.log set data = $2 where seq = $1 and @s.commit_durably()"};
	struct frame f;
	int r = evlog_get(s, seq, &f, e);

	if (r <= 0)
		return r;
	buf_clear(data);
	buf_add(data, f.data.p, f.data.len);
	if (buf_ok(data, e) < 0)
		return -1;
	parked_mask_data(data->data, &f);
	pg_add_seq(&q, seq);
	pg_add_text(&q, buf_span(data));
	r = pg_log_run(s, &q, e);
	pg_query_done(&q);
	return r;
}

static int mask_pg_records(struct compact_plan *p, struct err *e)
{
	struct buf data = {0};
	int r = 0;

	for (size_t i = 0; r == 0 && i < p->masked.len; i++)
		r = mask_pg_record(p->s, p->masked.v[i], &data, e);
	buf_done(&data);
	pg_log_drop_cache(p->s);
	return r;
}

const struct compact_backend pg_compaction = {
    .begin = begin_pg_compaction,
    .locate_cut = locate_pg_cut,
    .resolve_cuts = resolve_pg_cuts,
    .read_header = evlog_get,
    .count = count_pg_cuts,
    .remove = remove_pg_events,
    .mask = mask_pg_records,
};
