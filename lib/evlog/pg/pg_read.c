/*
 * pg_read: reads events from PostgreSQL.
 *
 * Callers first search for sequences and then get the events one by one.  To avoid a round trip for
 * each event, a search loads the first page of its result, and evlog_get() reads ahead.  It also
 * finds the events that a scan has just loaded.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/container_of.h"
#include "evlog/pg/pg_log.h"
#include "os/clock.h"
#include "os/wait.h"

#define SEQS_PAGE_ROWS   8192
/* evlog_get() reads further ahead while each sequence is at most this far from the previous. */
#define NEAR_EVENTS      32
#define KEPT_PAGES       8
#define KEPT_PAGE_ROWS   64
/* The limits for a page after which a scan requests a page in advance. */
#define AHEAD_PAGE_BYTES (512u << 10)
#define AHEAD_PAGE_MS    1000

struct pg_scan {
	struct scan common;
	struct pg_page page;
	size_t row;      /* The next row of the page. */
	uint64_t loaded; /* All events up to this sequence have been in a page. */
	/*
	 * The newest event up to `loaded`, or 0.  An asynchronous failover loses events and reuses
	 * their sequences, so each page begins with this event, to check that it is still the same.
	 */
	uint64_t newest_seq;
	int64_t newest_us;
	/* The last small pages before `page`, for evlog_get(). */
	struct pg_query kept[KEPT_PAGES];
	size_t kept_count;
	/* The query for the next page, if its last sequence next_last is not 0. */
	struct pg_query next;
	uint64_t next_last;
	/* The bytes that the caller has read from the page, and the time until which it is fast. */
	size_t page_bytes;
	int64_t fast_until_ns;
};

/* ---- Single events. */

/* Runs a query for at most one frame, and takes it over.  Returns 1 if there is a frame. */
static int look_up_pg_frame(struct evlog *s, struct pg_query *q, struct frame *f, struct err *e)
{
	struct pg_query *kept = &s->pg->lookups[s->pg->last_lookup ^= 1];
	const int r = pg_log_run(s, q, e);

	pg_query_done(kept);
	*kept = *q;
	return r < 0 ? -1 : pg_rows(kept) == 0 ? 0 : pg_get_frame(kept, 0, f, e);
}

/*
 * Loads the wanted events from the index `first` on.  A range of one stream's versions costs the
 * server much less than a lookup of each sequence.  The limit makes it use the index's order.
 */
static int load_wanted_page(struct evlog *s, size_t first, uint64_t seq, struct err *e)
{
	struct pg_log *p = s->pg;
	struct pg_query q = {.sql = "select * from @s.frames where stream = $1 and version between"
	                            " $2 and $2::bigint + 1023 and seq + 0 <= $3"
	                            " order by version limit (select 1024)"};

	if (p->wanted_stream[0] != '\0') {
		pg_add_str(&q, p->wanted_stream);
		pg_add_seq(&q, p->wanted_version + first);
		pg_add_seq(&q, p->wanted.v[p->wanted.len - 1]);
		if (pg_page_load(s, &p->page, &q, e) < 0)
			return -1;
		if (pg_page_find(&p->page.rows, seq) >= 0)
			return 0;
		/* The caller wants other events by now, or they have been removed. */
		p->wanted_stream[0] = '\0';
	}
	return pg_page_load_seqs(s, &p->page, p->wanted.v + first, p->wanted.len - first, e);
}

/* Loads the page that a caller who wants this sequence is most likely to continue with. */
static int read_pg_ahead(struct evlog *s, uint64_t seq, struct err *e)
{
	struct pg_log *p = s->pg;
	const size_t at = seqs_position(&p->wanted, seq);
	const bool is_backward = seq < p->last_miss;
	uint64_t first, before;

	p->last_miss = seq;
	if (at < p->wanted.len) {
		const bool is_last = seq < p->last_get || at + 1 == p->wanted.len;

		first = !is_last ? at : at < PG_PAGE_ROWS ? 0 : at + 1 - PG_PAGE_ROWS;
		return load_wanted_page(s, first, seq, e);
	}
	if (seq > p->last_get + NEAR_EVENTS || seq + NEAR_EVENTS < p->last_get)
		p->read_ahead = 0;
	else if (p->read_ahead < PG_PAGE_ROWS / 4)
		p->read_ahead = p->read_ahead * 4 + 3;
	/* A small part of the page lies on the other side, for sequences that are out of order. */
	before = is_backward ? p->read_ahead - p->read_ahead / 16 : p->read_ahead / 16;
	first = seq > before ? seq - before : 1;
	return pg_page_load_range(
	    s, &p->page, first,
	    first + p->read_ahead < p->durable ? first + p->read_ahead : p->durable, e);
}

/* Returns 1 if the scan has the whole event in one of its pages, 0 if not, or -1 on error. */
static int get_scanned_pg_event(const struct pg_scan *sc, uint64_t seq, struct frame *f,
                                struct err *e)
{
	for (size_t i = 0; sc != NULL && i <= KEPT_PAGES; i++) {
		const struct pg_query *rows = i < KEPT_PAGES ? &sc->kept[i] : &sc->page.rows;
		const ssize_t row = pg_page_find(rows, seq);

		if (row >= 0 && !pg_is_null(rows, (size_t)row, PG_DATA))
			return pg_get_frame(rows, (size_t)row, f, e);
	}
	return 0;
}

static int get_pg_event(struct evlog *s, uint64_t seq, struct frame *f, struct err *e)
{
	struct pg_log *p = s->pg;
	ssize_t row = pg_page_find(&p->page.rows, seq);
	const int found = row < 0 ? get_scanned_pg_event(p->scan, seq, f, e) : 0;

	if (row < 0 && found == 0) {
		if (read_pg_ahead(s, seq, e) < 0)
			return -1;
		row = pg_page_find(&p->page.rows, seq);
	}
	p->last_get = seq;
	return row < 0 ? found : pg_page_get(s, &p->page, (size_t)row, f, e);
}

static int read_next_pg_frame(struct evlog *s, uint64_t *seq, uint64_t at_most, struct frame *f,
                              struct err *e)
{
	struct pg_query q = {.sql = "select " PG_FRAME
	                            " from @s.log where seq = (select min(seq) from @s.log"
	                            " where seq >= $1) and seq <= $2"};
	int r;

	pg_add_seq(&q, *seq);
	pg_add_seq(&q, at_most);
	r = look_up_pg_frame(s, &q, f, e);
	if (r > 0)
		*seq = f->seq;
	return r;
}

static int read_newest_pg_frame(struct evlog *s, struct span stream, uint64_t at_most,
                                struct frame *f, struct err *e)
{
	struct pg_query q = {.sql = "select " PG_FRAME " from @s.log where stream = $1"
	                            " and seq + 0 <= $2 order by version desc limit 1"};

	/* Each read of a stream asks for the retention rules, and most stores have none. */
	if (at_most <= s->pg->rules_seen && s->pg->rules_head == 0 &&
	    span_is(stream, span_str(RETAIN_STREAM)))
		return 0;
	pg_add_text(&q, stream);
	pg_add_seq(&q, at_most);
	return look_up_pg_frame(s, &q, f, e);
}

static int read_previous_pg_frame(struct evlog *s, struct frame *f, struct err *e)
{
	struct pg_query q = {.sql = "select " PG_FRAME " from @s.log where stream = $1"
	                            " and version = $2"};

	if (f->version == 0)
		return 0;
	pg_add_text(&q, f->stream);
	pg_add_int(&q, f->version - 1);
	return look_up_pg_frame(s, &q, f, e);
}

static int seek_oldest_pg_frame(struct evlog *s, struct frame *f, struct err *e)
{
	struct pg_query q = {.sql = "select " PG_FRAME ", has_previous from @s.log"
	                            " where stream = $1 order by version limit 1"};
	int r;

	pg_add_text(&q, f->stream);
	r = look_up_pg_frame(s, &q, f, e);
	return r <= 0 ? r : pg_bool(&s->pg->lookups[s->pg->last_lookup], 0, PG_DATA + 1);
}

static int has_removed_pg_events(struct evlog *s, struct err *e)
{
	struct pg_query q = {
	    .sql = "select from @s.log group by stream having min(version) > 0 limit 1"};
	const int r = pg_log_run(s, &q, e) < 0 ? -1 : pg_rows(&q) > 0;

	pg_query_done(&q);
	return r;
}

static int find_pg_erasures(struct evlog *s, uint64_t *after, uint64_t last, struct err *e)
{
	static const char narrow[] = "select stream from @s.log where is_deletion and data = $1"
				     " and seq > $2 and seq <= $3";
	/* The order and "seq + 0" keep the planner on the index of deletions. */
	static const char wide[] = "select stream from @s.log where is_deletion and data = $1"
				   " and seq + 0 > $2 and seq + 0 <= $3 order by stream, version";
	struct pg_query q = {.sql = last - *after <= PG_PAGE_ROWS ? narrow : wide};
	int r;

	if (q.sql == wide)
		*after = 0;
	pg_add_str(&q, FRAME_DELETED_HARD);
	pg_add_seq(&q, *after);
	pg_add_seq(&q, last);
	r = pg_log_run(s, &q, e);
	for (size_t row = 0; r == 0 && row < pg_rows(&q); row++)
		r = erasures_add(s, pg_text(&q, row, 0), e);
	pg_query_done(&q);
	return r;
}

static int find_pg_event_by_id(struct evlog *s, const struct stream_range *in, struct span id,
                               struct frame *f, struct err *e)
{
	struct pg_query q = {
	    .sql = "select " PG_FRAME " from @s.log where id = $1 and stream = $2 and seq + 0 <= $3"
		   " and version + 0 > coalesce((select max(version) from @s.log"
		   " where stream = $2 and is_deletion), -1) order by seq + 0 limit 1"};

	pg_add_text(&q, id);
	pg_add_text(&q, in->stream);
	pg_add_seq(&q, in->at_most);
	return look_up_pg_frame(s, &q, f, e);
}

/* ---- Streams. */

/* A range of a stream, without the events that retention hides. */
struct pg_stream_read {
	char name[FRAME_NAME_MAX];
	struct stream_range range;
	struct hidden hidden;
};

static int begin_pg_stream_read(struct evlog *s, struct pg_stream_read *r,
                                const struct stream_range *range, struct err *e)
{
	int rules;

	/* The name may be part of a frame that the queries below replace. */
	*r = (struct pg_stream_read){.range = *range};
	r->range.stream.len =
	    range->stream.len < FRAME_NAME_MAX ? range->stream.len : FRAME_NAME_MAX;
	r->range.stream.p = memcpy(r->name, range->stream.p, r->range.stream.len);
	rules = rules_count(s, range->at_most, e);
	if (rules < 0 ||
	    (rules > 0 && evlog_get_hidden(s, r->range.stream, range->at_most, &r->hidden, e) < 0))
		return -1;
	if (r->hidden.below > r->hidden.last)
		r->hidden.below = r->hidden.last;
	if (r->range.from < r->hidden.below)
		r->range.from = r->hidden.below;
	return 0;
}

static void add_pg_stream_params(struct pg_query *q, const struct pg_stream_read *r, int64_t rows)
{
	pg_add_text(q, r->range.stream);
	pg_add_int(q, r->range.from);
	pg_add_int(q, r->range.to);
	pg_add_seq(q, r->range.at_most);
	pg_add_seq(q, r->hidden.old);
	pg_add_int(q, r->hidden.last);
	pg_add_int(q, rows);
}

/* Loads the first events of a range into a page.  Returns the first row that is an event, or -1. */
static int load_pg_stream(struct evlog *s, struct pg_page *page, const struct pg_stream_read *r,
                          int64_t rows, struct err *e)
{
	struct pg_query q = {.sql = "select * from @s.read_stream($1, $2, $3, $4, $5, $6, $7)",
	                     .may_prepare = true};

	add_pg_stream_params(&q, r, rows);
	if (pg_page_load(s, page, &q, e) < 0)
		return -1;
	if (!pg_bool(&page->rows, 0, PG_DELETION))
		return 0;
	if (span_is(pg_text(&page->rows, 0, PG_DATA), span_str(FRAME_DELETED_HARD)))
		return err_set(e, EVLOG_DELETED, "stream '%.*s' was permanently deleted",
		               (int)r->range.stream.len, r->range.stream.p);
	return 1;
}

static int get_pg_version(struct evlog *s, const struct stream_range *one, struct frame *f,
                          struct err *e)
{
	const struct pg_recent *recent = &s->pg->recent;
	struct pg_stream_read r;
	int row;

	for (size_t i = 0; one->at_most == UINT64_MAX && i < recent->count; i++) {
		if (recent->frames[i].version != one->from ||
		    !span_is(recent->frames[i].stream, one->stream))
			continue;
		*f = recent->frames[i];
		return 1;
	}
	row = begin_pg_stream_read(s, &r, one, e) < 0 ? -1
	                                              : load_pg_stream(s, &s->pg->page, &r, 1, e);
	if (row < 0 || (size_t)row == pg_rows(&s->pg->page.rows))
		return row < 0 ? -1 : 0;
	return pg_page_get(s, &s->pg->page, (size_t)row, f, e);
}

static int find_first_pg_version(struct evlog *s, struct span stream, uint64_t at_most,
                                 uint32_t *ret, struct err *e)
{
	const struct stream_range all = {stream, 0, UINT32_MAX, at_most};
	struct pg_page page = {0};
	struct pg_stream_read r;
	const int row =
	    begin_pg_stream_read(s, &r, &all, e) < 0 ? -1 : load_pg_stream(s, &page, &r, 1, e);
	const int found = row < 0 ? -1 : (size_t)row < pg_rows(&page.rows);

	*ret = found > 0 ? (uint32_t)pg_int(&page.rows, (size_t)row, PG_VERSION) : 0;
	pg_page_done(&page);
	return found;
}

/* Appends the first column of the rows from `row` on. */
static int add_pg_seqs(struct seqs *to, const struct pg_query *q, size_t row, struct err *e)
{
	for (; row < pg_rows(q); row++)
		if (seqs_add(to, (uint64_t)pg_int(q, row, 0), e) < 0)
			return -1;
	return 0;
}

/* Appends the sequences of a range that is too long for one page of frames. */
static int add_remaining_pg_seqs(struct evlog *s, struct pg_stream_read *r, struct seqs *to,
                                 struct err *e)
{
	struct pg_query q = {.sql = "select seq, version from @s.log where stream = $1"
	                            " and version between $2 and least($3::bigint, $2 + $7::bigint "
	                            "- 1) and seq + 0 <= $4"
	                            " and (seq + 0 > $5 or version = $6) order by version"};
	size_t rows = SEQS_PAGE_ROWS;
	int result = 0;

	while (result == 0 && rows == SEQS_PAGE_ROWS) {
		add_pg_stream_params(&q, r, SEQS_PAGE_ROWS);
		result = pg_log_run(s, &q, e) < 0 ? -1 : add_pg_seqs(to, &q, 0, e);
		rows = pg_rows(&q);
		r->range.from = (uint32_t)pg_int(&q, rows - 1, 1) + 1;
		pg_query_done(&q);
	}
	return result;
}

static int copy_seqs(struct seqs *to, const struct seqs *from, struct err *e)
{
	for (size_t i = 0; i < from->len; i++)
		if (seqs_add(to, from->v[i], e) < 0)
			return -1;
	return 0;
}

static int list_pg_stream_seqs(struct evlog *s, const struct stream_range *range, struct seqs *seqs,
                               struct err *e)
{
	struct pg_log *p = s->pg;
	const struct pg_query *rows = &p->page.rows;
	struct pg_stream_read r;
	const int row = begin_pg_stream_read(s, &r, range, e) < 0
	                    ? -1
	                    : load_pg_stream(s, &p->page, &r, PG_PAGE_ROWS, e);

	p->wanted.len = 0;
	if (row < 0 || add_pg_seqs(&p->wanted, rows, (size_t)row, e) < 0)
		return -1;
	if (p->wanted.len > 0)
		seqs->first = (uint32_t)pg_int(rows, (size_t)row, PG_VERSION);
	p->wanted_version = seqs->first;
	snprintf(p->wanted_stream, sizeof(p->wanted_stream), "%.*s", (int)r.range.stream.len,
	         r.name);
	r.range.from = (uint32_t)pg_int(rows, pg_rows(rows) - 1, PG_VERSION) + 1;
	if (p->wanted.len == PG_PAGE_ROWS && add_remaining_pg_seqs(s, &r, &p->wanted, e) < 0)
		return -1;
	return copy_seqs(seqs, &p->wanted, e);
}

/* ---- All streams. */

static int visit_pg_page(struct evlog *s, struct pg_page *page, head_fn *fn, void *arg,
                         struct err *e)
{
	int r = 0;

	for (size_t row = 0; r == 0 && row < pg_rows(&page->rows); row++) {
		struct frame f;

		r = pg_page_get(s, page, row, &f, e);
		if (r > 0)
			r = fn(&f, 0, arg, e);
	}
	return r;
}

static int add_pg_head_seq(const struct frame *head, void *seqs, struct err *e)
{
	return seqs_add(seqs, head->seq, e);
}

static int visit_pg_heads(struct evlog *s, uint64_t at_most, head_fn *fn, void *arg, struct err *e)
{
	struct pg_page page = {0};
	struct seqs heads = {0};
	int r = pg_page_heads(s, at_most, add_pg_head_seq, &heads, e);

	seqs_sort(&heads);
	for (size_t at = 0; r == 0 && at < heads.len; at += PG_PAGE_ROWS)
		r = pg_page_load_seqs(s, &page, heads.v + at, heads.len - at, e) < 0
		        ? -1
		        : visit_pg_page(s, &page, fn, arg, e);
	pg_page_done(&page);
	seqs_done(&heads);
	return r < 0 ? -1 : 0;
}

/* Selected streams with up to SEQS_PAGE_ROWS versions in all, or a single longer stream. */
struct pg_stream_batch {
	struct evlog *s;
	const struct stream_selection *which;
	struct buf names; /* Each name ends with a NUL. */
	uint64_t versions;
};

/* Appends the selected sequences of the batch to `wanted`, and empties the batch. */
static int flush_pg_stream_batch(struct pg_stream_batch *b, struct err *e)
{
	struct pg_query q = {
	    .sql = "select e.* from unnest($1::text[]) n, lateral (select seq from @s.log"
		   " where stream = n and version between $2 and $3"
		   " and seq + 0 between $4 and $5 offset 0) e"};
	int r = buf_ok(&b->names, e);

	for (uint64_t from = 0; r == 0 && from < b->versions; from += SEQS_PAGE_ROWS) {
		pg_add_array(&q, PG_TEXTS);
		for (const char *name = NULL; span_next_name(buf_span(&b->names), &name);)
			pg_push_text(&q, span_str(name));
		pg_add_seq(&q, from);
		pg_add_seq(&q, from + SEQS_PAGE_ROWS - 1);
		pg_add_seq(&q, b->which->first);
		pg_add_seq(&q, b->which->last);
		r = pg_log_run(b->s, &q, e) < 0 ? -1 : add_pg_seqs(&b->s->pg->wanted, &q, 0, e);
		pg_query_done(&q);
	}
	buf_clear(&b->names);
	b->versions = 0;
	return r;
}

static int add_selected_pg_stream(const struct frame *head, void *arg, struct err *e)
{
	struct pg_stream_batch *b = arg;

	if (head->seq < b->which->first || !b->which->selects(head->stream, b->which->arg))
		return 0;
	if (b->versions + head->version >= SEQS_PAGE_ROWS && flush_pg_stream_batch(b, e) < 0)
		return -1;
	buf_add(&b->names, head->stream.p, head->stream.len + 1);
	b->versions += head->version + UINT64_C(1);
	return 0;
}

static int list_selected_pg_seqs(struct evlog *s, const struct stream_selection *which,
                                 struct seqs *seqs, struct err *e)
{
	struct pg_stream_batch b = {.s = s, .which = which};
	struct seqs *wanted = &s->pg->wanted;
	int r;

	seqs->len = wanted->len = 0;
	r = pg_page_heads(s, which->last, add_selected_pg_stream, &b, e) < 0
	        ? -1
	        : flush_pg_stream_batch(&b, e);
	buf_done(&b.names);
	seqs_sort(wanted);
	return r < 0 || copy_seqs(seqs, wanted, e) < 0 ? -1 : 1;
}

/* ---- Scans. */

static void note_newest_scanned(struct pg_scan *sc)
{
	const struct pg_query *rows = &sc->page.rows;

	if (pg_rows(rows) == 0)
		return;
	sc->newest_seq = (uint64_t)pg_int(rows, pg_rows(rows) - 1, PG_SEQ);
	sc->newest_us = pg_int(rows, pg_rows(rows) - 1, PG_TIME);
}

static struct scan *new_pg_scan(struct evlog *s, uint64_t first, struct err *e)
{
	struct pg_scan *sc = malloc(sizeof(*sc));
	struct err ignored;

	if (sc == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	*sc = (struct pg_scan){.common = {&pg_reader, s}, .loaded = first - 1};
	/* If the server is away, the first page reports that. */
	if (first > 1 && sc->loaded <= s->pg->durable &&
	    pg_page_load_range(s, &sc->page, sc->loaded, sc->loaded, &ignored) == 0)
		note_newest_scanned(sc);
	sc->row = pg_rows(&sc->page.rows);
	return &sc->common;
}

static int fail_lost_events(struct pg_scan *sc, struct err *e)
{
	pg_log_drop_cache(sc->common.s);
	return err_set(e, EVLOG_FOREIGN,
	               "the store has lost events up to sequence %ju that were already read, as "
	               "happens in an asynchronous failover; run the command again",
	               (uintmax_t)sc->newest_seq);
}

static void drop_kept_scan_pages(struct pg_scan *sc)
{
	for (size_t i = 0; i < KEPT_PAGES; i++)
		pg_query_done(&sc->kept[i]);
}

/* Runs the query sc->next, makes its rows the scan's page, and offers the pages to evlog_get(). */
static int replace_scan_page(struct pg_scan *sc, struct err *e)
{
	struct pg_query *old = &sc->page.rows;

	if (pg_log_run(sc->common.s, &sc->next, e) < 0)
		return -1;
	/* The handle forgets its scan when the server has lost events. */
	if (sc->common.s->pg->scan != sc)
		drop_kept_scan_pages(sc);
	else if (pg_rows(old) <= KEPT_PAGE_ROWS)
		old = &sc->kept[sc->kept_count++ % KEPT_PAGES];
	pg_query_done(old);
	*old = sc->page.rows;
	sc->page.rows = sc->next;
	sc->next = (struct pg_query){0};
	sc->common.s->pg->scan = sc;
	return 0;
}

/* After a page without gaps, the next page is probably a narrow range too, which is cheaper. */
static void choose_next_scan_page(struct pg_scan *sc, uint64_t last)
{
	const uint64_t first = sc->newest_seq > 0 ? sc->newest_seq : sc->loaded + 1;

	if (first == sc->loaded && last - first >= PG_PAGE_ROWS &&
	    (uint64_t)pg_int(&sc->page.rows, 0, PG_SEQ) + PG_PAGE_ROWS - 1 == first)
		last = first + PG_PAGE_ROWS - 1;
	pg_query_done(&sc->next);
	pg_page_query_range(sc->common.s, &sc->next, first, last);
	sc->next_last = last;
}

/*
 * Lets the server read the next page while the caller reads this page.  A reply that does not fit
 * into the socket's buffers keeps the server's snapshot open until we read it, so the previous page
 * must have been small and quickly read.  A pager or a slow consumer thus holds no snapshot.
 */
static void request_next_scan_page(struct pg_scan *sc, uint64_t last)
{
	if (sc->loaded < last && sc->page_bytes <= AHEAD_PAGE_BYTES &&
	    clock_mono_ns() < sc->fast_until_ns) {
		choose_next_scan_page(sc, last);
		pg_send_ahead(sc->common.s->pg->client, &sc->next);
	}
	sc->page_bytes = 0;
	sc->fast_until_ns = sc->loaded < last ? wait_deadline_ms(AHEAD_PAGE_MS) : 0;
}

static int load_next_scan_page(struct pg_scan *sc, uint64_t last, struct err *e)
{
	const struct pg_query *rows = &sc->page.rows;
	uint64_t page_last;

	if (sc->next_last == 0)
		choose_next_scan_page(sc, last);
	page_last = sc->next_last;
	sc->next_last = 0;
	if (replace_scan_page(sc, e) < 0)
		return -1;
	/* If the event is missing, compaction has removed it. */
	if (pg_rows(rows) > 0 && (uint64_t)pg_int(rows, 0, PG_SEQ) == sc->newest_seq &&
	    pg_int(rows, 0, PG_TIME) != sc->newest_us) {
		sc->row = pg_rows(rows);
		return fail_lost_events(sc, e);
	}
	for (sc->row = 0; sc->row < pg_rows(rows); sc->row++)
		if ((uint64_t)pg_int(rows, sc->row, PG_SEQ) > sc->loaded)
			break;
	note_newest_scanned(sc);
	sc->loaded = pg_rows(rows) < PG_PAGE_ROWS ? page_last : sc->newest_seq;
	request_next_scan_page(sc, last);
	return 0;
}

static enum scan_result read_pg_scan(struct scan *base, uint64_t last, struct frame *f,
                                     struct damage *, struct err *e)
{
	struct pg_scan *sc = container_of(base, struct pg_scan, common);
	int r = 0;

	if (last > sc->common.s->pg->durable)
		last = sc->common.s->pg->durable;
	if (sc->newest_seq > sc->common.s->pg->durable)
		r = fail_lost_events(sc, e);
	while (r == 0) {
		if (sc->row < pg_rows(&sc->page.rows)) {
			if (sc->loaded > last &&
			    (uint64_t)pg_int(&sc->page.rows, sc->row, PG_SEQ) > last)
				return SCAN_END;
			r = pg_page_get(sc->common.s, &sc->page, sc->row, f, e);
			sc->row += r >= 0;
			sc->page_bytes += r > 0 ? f->len : 0;
		} else if (sc->loaded >= last) {
			return SCAN_END;
		} else {
			r = load_next_scan_page(sc, last, e);
		}
	}
	return r < 0 ? SCAN_ERROR : SCAN_EVENT;
}

static void free_pg_scan(struct scan *base)
{
	struct pg_scan *sc = container_of(base, struct pg_scan, common);

	if (sc->common.s->pg->scan == sc)
		sc->common.s->pg->scan = NULL;
	drop_kept_scan_pages(sc);
	pg_query_done(&sc->next);
	pg_page_done(&sc->page);
	free(sc);
}

static void set_wanted_pg_seqs(struct evlog *s, const struct seqs *sorted)
{
	struct err ignored;

	s->pg->wanted.len = 0;
	(void)copy_seqs(&s->pg->wanted, sorted, &ignored);
}

const struct evlog_reader pg_reader = {
    .get = get_pg_event,
    .next_frame = read_next_pg_frame,
    .newest_frame = read_newest_pg_frame,
    .previous_frame = read_previous_pg_frame,
    .seek_oldest = seek_oldest_pg_frame,
    .has_removed = has_removed_pg_events,
    .first_version = find_first_pg_version,
    .get_version = get_pg_version,
    .stream_seqs = list_pg_stream_seqs,
    .find_by_id = find_pg_event_by_id,
    .selected_seqs = list_selected_pg_seqs,
    .each_head = visit_pg_heads,
    .find_erasures = find_pg_erasures,
    .prefetch_seqs = set_wanted_pg_seqs,
    .scan_new = new_pg_scan,
    .scan_next = read_pg_scan,
    .scan_free = free_pg_scan,
};
