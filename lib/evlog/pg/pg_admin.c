#include "evlog/pg/pg_admin.h"

#include <stdio.h>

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

int pg_get_stat(struct evlog *s, struct evlog_stat *st, struct err *e)
{
	struct pg_query q = {
	    .sql = "select durable, written, removed, (select count(*) from @s.heads(durable)),"
		   " pg_table_size('@s.log'), pg_indexes_size('@s.log')"
		   " from @s.log_end(), @s.store"};
	const int r = pg_log_run(s, &q, e);

	st->durable_sequence = (uint64_t)pg_int(&q, 0, 0);
	st->last_sequence = (uint64_t)pg_int(&q, 0, 1);
	st->events_removed = (uint64_t)pg_int(&q, 0, 2);
	st->streams = (uint64_t)pg_int(&q, 0, 3);
	st->log_bytes = (uint64_t)pg_int(&q, 0, 4);
	st->index_bytes = (uint64_t)pg_int(&q, 0, 5);
	st->events = st->durable_sequence - st->events_removed;
	pg_query_done(&q);
	if (r < 0)
		return -1;
	pg_log_set_end(s, st->durable_sequence);
	if (get_pg_event_time(s, 1, &st->first_time_ns, e) < 0)
		return -1;
	return get_pg_event_time(s, st->durable_sequence, &st->last_time_ns, e);
}

/* ---- verify.  Each check is one statement, so a concurrent compaction cannot disturb it. */

static int verify_pg_event_count(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	struct pg_query q = {.sql = "select (select count(*) from @s.log where seq <= durable),"
	                            " durable - removed from @s.log_end(), @s.store"};
	struct finding f = {.kind = FINDING_DAMAGE};
	int r = pg_log_run(s, &q, e);

	if (r == 0 && pg_int(&q, 0, 0) != pg_int(&q, 0, 1)) {
		snprintf(f.text, sizeof(f.text),
		         "found %jd events, expected %jd: the table 'log' was changed directly",
		         (intmax_t)pg_int(&q, 0, 0), (intmax_t)pg_int(&q, 0, 1));
		r = fn(&f, arg, e);
	}
	pg_query_done(&q);
	return r;
}

static int verify_pg_versions(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	struct pg_query q = {
	    .sql = "select seq, stream, version, previous from (select seq, stream, version,"
		   "  lag(version) over (partition by stream order by seq) as previous"
		   "  from @s.log) e where version <> previous + 1 order by seq limit $1"};
	int r;

	pg_add_int(&q, VERSION_FINDINGS_MAX);
	r = pg_log_run(s, &q, e);
	for (size_t row = 0; r == 0 && row < pg_rows(&q); row++) {
		const uint64_t seq = (uint64_t)pg_int(&q, row, 0);
		struct finding f = {.kind = FINDING_ORDER, .where = {.first = seq, .last = seq}};

		snprintf(
		    f.text, sizeof(f.text),
		    "sequence %ju, stream '%s' version %jd: the previous event has version %jd",
		    (uintmax_t)seq, pg_text(&q, row, 1).p, (intmax_t)pg_int(&q, row, 2),
		    (intmax_t)pg_int(&q, row, 3));
		r = fn(&f, arg, e);
	}
	pg_query_done(&q);
	return r;
}

int pg_verify_rows(struct evlog *s, bool deep, finding_fn *fn, void *arg, struct err *e)
{
	if (verify_pg_event_count(s, fn, arg, e) < 0)
		return -1;
	return deep ? verify_pg_versions(s, fn, arg, e) : 0;
}

const struct admin_backend pg_admin = {.get_stat = pg_get_stat};
