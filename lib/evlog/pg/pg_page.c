/*
 * pg_page: fetches frames from PostgreSQL in pages, so that no snapshot is held between them.
 *
 * Each page of a scan begins with the last event of the previous page.  If that event's time has
 * changed, a failover has lost the event and reused its sequence.  The scan then fails instead of
 * skipping the new events.
 */
#include "base/hash.h"
#include "evlog/pg/pg_log.h"

#define PLAN_EPOCH_EVENTS 1024

static_assert(PG_PAGE_ROWS == 1024, "the queries of ranges have this limit in their text");

static bool is_valid_name_length(struct span name)
{
	return name.len > 0 && name.len <= FRAME_NAME_MAX;
}

int pg_get_frame(const struct pg_query *q, size_t row, struct frame *f, struct err *e)
{
	*f = (struct frame){.kind = pg_bool(q, row, PG_DELETION) ? FRAME_DELETED : FRAME_EVENT,
	                    .flag = FRAME_PLAIN,
	                    .last = true,
	                    .version = (uint32_t)pg_int(q, row, PG_VERSION),
	                    .seq = (uint64_t)pg_int(q, row, PG_SEQ),
	                    .time_ns = (uint64_t)pg_int(q, row, PG_TIME) * 1000,
	                    .stream = pg_text(q, row, PG_STREAM),
	                    .type = pg_text(q, row, PG_TYPE),
	                    .id = pg_text(q, row, PG_ID),
	                    .attrs = pg_text(q, row, PG_ATTRS),
	                    .data = pg_text(q, row, PG_DATA)};
	/* Readers rely on the limits of a frame, and a role with more rights could break them. */
	if (!is_valid_name_length(f->stream) || !is_valid_name_length(f->type) ||
	    !is_valid_name_length(f->id) || f->attrs.len == 0 || f->attrs.len > FRAME_ATTRS_MAX ||
	    f->data.len == 0 || f->data.len > FRAME_DATA_MAX || f->seq > FRAME_SEQ_MAX)
		return err_set(e, EVLOG_DAMAGED,
		               "the row with sequence %ju in the table 'log' is not a valid event",
		               (uintmax_t)f->seq);
	f->data_crc = crc32c(0, f->data.p, f->data.len);
	f->len = (uint32_t)(FRAME_FIXED + f->stream.len + f->type.len + f->id.len + f->attrs.len +
	                    f->data.len + 5);
	return 1;
}

int pg_page_load(struct evlog *s, struct pg_page *p, struct pg_query *q, struct err *e)
{
	if (pg_log_run(s, q, e) < 0) {
		pg_query_done(q);
		return -1;
	}
	pg_query_done(&p->rows);
	p->rows = *q;
	return 0;
}

int pg_page_load_seqs(struct evlog *s, struct pg_page *p, const uint64_t *seqs, size_t count,
                      struct err *e)
{
	struct pg_query q = {.sql =
	                         "select f.* from unnest($1::bigint[]) n, lateral ("
	                         "select * from @s.frames where seq = n limit 1) f order by seq"};

	pg_add_array(&q, PG_BIGINTS);
	for (size_t i = 0; i < count && i < PG_PAGE_ROWS; i++)
		pg_push_int(&q, (int64_t)seqs[i]);
	return pg_page_load(s, p, &q, e);
}

void pg_page_query_range(const struct evlog *s, struct pg_query *q, uint64_t first, uint64_t last)
{
	/*
	 * Planning costs more than reading a follower's few events, and a fifth of a page.  The
	 * subqueries hide the bounds, or the server would still plan each run, and the hidden limit
	 * makes it avoid a sort.  A plan for a small table may read all of it, so it is kept only
	 * until the log has grown by PLAN_EPOCH_EVENTS.
	 */
	static const char narrow[] = "select * from @s.frames where seq between (select $1::bigint)"
				     " and (select $2::bigint) order by seq limit (select 1024)";
	/* With both bounds in one condition, a planner without statistics sorts the whole range. */
	static const char wide[] = "select * from (select * from @s.frames where seq >= $1"
				   " order by seq limit 1024) page where seq <= $2";
	const bool is_narrow = last - first < PG_PAGE_ROWS;

	*q = (struct pg_query){.sql = is_narrow ? narrow : wide,
	                       .may_prepare = is_narrow,
	                       .plan_epoch = s->pg->durable / PLAN_EPOCH_EVENTS};
	pg_add_seq(q, first);
	pg_add_seq(q, last);
}

int pg_page_load_range(struct evlog *s, struct pg_page *p, uint64_t first, uint64_t last,
                       struct err *e)
{
	struct pg_query q;

	pg_page_query_range(s, &q, first, last);
	return pg_page_load(s, p, &q, e);
}

/* Each page continues below the last name of the previous page, with one probe for each stream. */
int pg_page_heads(struct evlog *s, uint64_t at_most, pg_head_fn *fn, void *arg, struct err *e)
{
	struct pg_page page = {0};
	int r;

	do {
		struct pg_query q = {
		    .sql =
			"with recursive head as ((select seq, version, stream from @s.log"
			"  where $1::text is null or stream < $1 order by stream desc, version "
			"desc limit 1)"
			" union all select below.* from head, lateral (select seq, version, stream"
			"  from @s.log where stream < head.stream"
			"  order by stream desc, version desc limit 1) below)"
			" select case when seq <= $2 then seq else (select seq from @s.log"
			"  where stream = head.stream and seq + 0 <= $2 order by version desc "
			"limit 1) end,"
			" version, stream from head limit $3"};

		pg_add_str(&q, pg_rows(&page.rows) > 0 ? pg_text(&page.rows, PG_PAGE_ROWS - 1, 2).p
		                                       : NULL);
		pg_add_seq(&q, at_most);
		pg_add_int(&q, PG_PAGE_ROWS);
		r = pg_page_load(s, &page, &q, e);
		for (size_t row = 0; r == 0 && row < pg_rows(&page.rows); row++) {
			const struct frame head = {.seq = (uint64_t)pg_int(&page.rows, row, 0),
			                           .version = (uint32_t)pg_int(&page.rows, row, 1),
			                           .stream = pg_text(&page.rows, row, 2)};

			r = head.seq > 0 ? fn(&head, arg, e) : 0;
		}
	} while (r == 0 && pg_rows(&page.rows) == PG_PAGE_ROWS);
	pg_page_done(&page);
	return r;
}

int pg_page_get(struct evlog *s, struct pg_page *p, size_t row, struct frame *f, struct err *e)
{
	struct pg_query *q = &p->long_frame;

	if (!pg_is_null(&p->rows, row, PG_DATA))
		return pg_get_frame(&p->rows, row, f, e);
	if (pg_rows(q) == 0 || pg_int(q, 0, PG_SEQ) != pg_int(&p->rows, row, PG_SEQ)) {
		pg_query_done(q);
		q->sql = "select " PG_FRAME " from @s.log where seq = $1";
		pg_add_text(q, pg_text(&p->rows, row, PG_SEQ));
		if (pg_log_run(s, q, e) < 0)
			return -1;
	}
	return pg_rows(q) == 0 ? 0 : pg_get_frame(q, 0, f, e);
}

ssize_t pg_page_find(const struct pg_query *rows, uint64_t seq)
{
	size_t lo = 0, hi = pg_rows(rows);

	while (lo < hi) {
		const size_t mid = lo + (hi - lo) / 2;
		const uint64_t at = (uint64_t)pg_int(rows, mid, PG_SEQ);

		if (at == seq)
			return (ssize_t)mid;
		if (at < seq)
			lo = mid + 1;
		else
			hi = mid;
	}
	return -1;
}

void pg_page_done(struct pg_page *p)
{
	pg_query_done(&p->rows);
	pg_query_done(&p->long_frame);
}
