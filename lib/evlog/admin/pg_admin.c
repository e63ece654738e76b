/* pg_admin: stat and verify for a store in PostgreSQL. */
#include "evlog/admin/verify_impl.h"
#include "evlog/event/event.h"
#include "evlog/pg/pg_log.h"
#include "evlog/store/admin_backend.h"

#define VERSION_FINDINGS_MAX 1000

/* ---- stat */

/* Sets *ret to the time of the first event from `seq` on, unless that event is damaged. */
static int get_pg_event_time(struct evlog *s, uint64_t seq, uint64_t *ret, struct err *e)
{
	struct frame f;
	const int r = pg_reader.next_frame(s, &seq, s->pg->durable, &f, e);

	if (r > 0)
		*ret = event_recorded_ns(&f);
	return r < 0 && e->code != EVLOG_DAMAGED ? -1 : 0;
}

static int count_pg_stream(const struct frame *, void *count, struct err *)
{
	++*(uint64_t *)count;
	return 0;
}

static int get_pg_stat(struct evlog *s, struct evlog_stat *st, struct err *e)
{
	struct pg_query q = {.sql = "select durable, written, removed,"
	                            " pg_table_size('@s.log'), pg_indexes_size('@s.log')"
	                            " from @s.log_end(), @s.store"};
	const int r = pg_log_run(s, &q, e);

	st->durable_sequence = (uint64_t)pg_int(&q, 0, 0);
	st->last_sequence = (uint64_t)pg_int(&q, 0, 1);
	st->events_removed = (uint64_t)pg_int(&q, 0, 2);
	st->log_bytes = (uint64_t)pg_int(&q, 0, 3);
	st->index_bytes = (uint64_t)pg_int(&q, 0, 4);
	st->events = st->durable_sequence - st->events_removed;
	pg_query_done(&q);
	if (r < 0)
		return -1;
	pg_log_set_end(s, st->durable_sequence);
	if (pg_page_heads(s, st->durable_sequence, count_pg_stream, &st->streams, e) < 0 ||
	    get_pg_event_time(s, 1, &st->first_time_ns, e) < 0)
		return -1;
	return get_pg_event_time(s, st->durable_sequence, &st->last_time_ns, e);
}

static int find_pg_writers(const struct evlog *, struct writers *ret, struct err *)
{
	*ret = (struct writers){.scope = WRITERS_DATABASE};
	return 0;
}

/* ---- verify */

/* Checks the rows up to the sequence `last`, and returns their number. */
static int64_t verify_pg_rows(struct verify *v, uint64_t last)
{
	struct scan *sc = scan_new(v->s, 1, v->e);
	struct damage d;
	struct frame f;
	int64_t rows = 0;
	int r = 0;

	for (; r == 0 && sc != NULL; rows++) {
		const enum scan_result found = scan_next(sc, last, &f, &d, v->e);

		if (found == SCAN_END)
			break;
		if (found == SCAN_EVENT) {
			r = verify_event(v, &f);
			continue;
		}
		/* A scan cannot pass an invalid row, so a new scan begins after it. */
		d = (struct damage){.first = f.seq, .last = f.seq};
		r = v->e->code != EVLOG_DAMAGED
		        ? -1
		        : verify_report(v, FINDING_DAMAGE, &d, "%.140s", v->e->msg);
		scan_free(sc);
		sc = r < 0 ? NULL : scan_new(v->s, f.seq + 1, v->e);
	}
	r = sc == NULL ? -1 : r;
	scan_free(sc);
	return r < 0 ? -1 : rows;
}

/* Compares each event up to the sequence `last` with the previous version of its stream. */
static int verify_pg_versions(struct verify *v, uint64_t last)
{
	struct pg_query q = {
	    .sql = "select * from (select e.*, p.version, max(e.seq) over () as page_end,"
		   " p.version <> e.version - 1 or p.seq > e.seq as is_wrong"
		   " from (select seq, stream, version from @s.log where seq > $1"
		   "  order by seq limit $2) e"
		   " left join lateral (select seq, version from @s.log where stream = e.stream"
		   "  and version < e.version order by version desc limit 1) p on true) page"
		   " where is_wrong or seq = page_end order by seq"};
	const int64_t faults_max = v->faults + VERSION_FINDINGS_MAX;
	int r = 0;

	for (uint64_t seq = 0; r == 0 && seq < last && v->faults < faults_max;) {
		pg_add_seq(&q, seq);
		pg_add_int(&q, PG_PAGE_ROWS);
		r = pg_log_run(v->s, &q, v->e);
		seq = last;
		for (size_t row = 0; r == 0 && row < pg_rows(&q); row++) {
			seq = (uint64_t)pg_int(&q, row, 0);
			if (pg_bool(&q, row, 5))
				r = verify_report(
				    v, FINDING_ORDER, &(struct damage){.first = seq, .last = seq},
				    "sequence %ju, stream '%s' version %jd: the previous event has "
				    "version %jd",
				    (uintmax_t)seq, pg_text(&q, row, 1).p,
				    (intmax_t)pg_int(&q, row, 2), (intmax_t)pg_int(&q, row, 3));
		}
		pg_query_done(&q);
	}
	return r;
}

/*
 * Only compaction may remove events.  It can run during the scan, so its count is read before and
 * after the scan, and the number of rows must lie between the two results.
 */
static int verify_pg_log(struct verify *v, bool deep)
{
	struct pg_query q = {.sql = "select durable, removed from @s.log_end(), @s.store"};
	int r = pg_log_run(v->s, &q, v->e);
	const int64_t last = pg_int(&q, 0, 0), expected = last - pg_int(&q, 0, 1);
	int64_t rows = -1;

	if (r == 0) {
		pg_log_set_end(v->s, (uint64_t)last);
		rows = verify_pg_rows(v, (uint64_t)last);
	}
	r = rows < 0 ? -1 : pg_log_run(v->s, &q, v->e);
	if (r == 0 && (rows > expected || rows < last - pg_int(&q, 0, 1)))
		r = verify_report(
		    v, FINDING_DAMAGE, NULL,
		    "found %jd events, expected %jd: the table 'log' was changed directly",
		    (intmax_t)rows, (intmax_t)expected);
	pg_query_done(&q);
	return r == 0 && deep ? verify_pg_versions(v, (uint64_t)last) : r;
}

const struct admin_backend pg_admin = {
    .name = pg_log_name,
    .get_stat = get_pg_stat,
    .writers = find_pg_writers,
    .verify = verify_pg_log,
    .snapshots = &pg_snapshots,
    .attachments = &pg_attachments,
    .modelrefs = &pg_modelrefs,
    .compaction = &pg_compaction,
};
