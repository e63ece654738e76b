/*
 * pg_snapshot: keeps snapshots in a table, where all hosts share them and compaction reaches them.
 *
 * A fold works without its snapshot, so reading and writing a snapshot are never retried.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "evlog/pg/pg_log.h"
#include "evlog/store/admin_backend.h"
#include "os/wait.h"

#define SNAPSHOT_REPLY_MS 30000

static int run_snapshot_query_once(struct evlog *s, struct pg_query *q, struct err *e)
{
	q->deadline_ns = wait_deadline_ms(SNAPSHOT_REPLY_MS);
	pg_log_begin_call(s);
	return pg_log_run_once(s, q, e);
}

static int read_pg_snapshot(struct evlog *s, const char *name, struct buf *ret, struct err *e)
{
	struct pg_query q = {.sql = "select head || state from @s.snapshots where name = $1"
	                            " and octet_length(head) + octet_length(state) <= $2"};
	int r;

	pg_add_str(&q, name);
	pg_add_int(&q, SNAPSHOT_HEAD_MAX + SNAPSHOT_STATE_MAX + 1);
	r = run_snapshot_query_once(s, &q, e);
	if (r == 0 && pg_rows(&q) == 0)
		r = err_set(e, ENOENT, "there is no snapshot '%s'", name);
	if (r == 0)
		buf_add(ret, pg_text(&q, 0, 0).p, pg_text(&q, 0, 0).len);
	pg_query_done(&q);
	return r < 0 ? -1 : buf_ok(ret, e);
}

static int write_pg_snapshot(struct evlog *s, const char *name, struct span text, struct err *e)
{
	struct pg_query q = {
	    .sql = "insert into @s.snapshots values ($1, $2, $3) on conflict (name) do update"
		   " set head = excluded.head, state = excluded.state, time_us = excluded.time_us"};
	const size_t head_len = (size_t)((const char *)memchr(text.p, '\n', text.len) - text.p) + 1;
	int r;

	pg_add_str(&q, name);
	pg_add_text(&q, (struct span){text.p, head_len});
	pg_add_text(&q, (struct span){text.p + head_len, text.len - head_len});
	r = run_snapshot_query_once(s, &q, e);
	pg_query_done(&q);
	return r;
}

static int visit_pg_snapshot(const struct pg_query *q, size_t row, snapshot_fn *fn, void *arg,
                             struct err *e)
{
	const struct span head = pg_text(q, row, 1);
	struct snapshot_info info = {.name = pg_text(q, row, 0).p,
	                             .time_ns = pg_int(q, row, 2) * 1000};

	snapshot_describe(head, &info);
	return fn(&info, arg, e);
}

static int visit_pg_snapshots(struct evlog *s, snapshot_fn *fn, void *arg, struct err *e)
{
	char after[SNAPSHOT_NAME_LEN + 1] = "";
	size_t rows = PG_PAGE_ROWS;
	int r = 0;

	while (r == 0 && rows == PG_PAGE_ROWS) {
		struct pg_query q = {.sql = "select name, left(head, $3), time_us from @s.snapshots"
		                            " where name > $1 order by name limit $2"};

		pg_add_str(&q, after);
		pg_add_int(&q, PG_PAGE_ROWS);
		pg_add_int(&q, SNAPSHOT_HEAD_MAX);
		r = pg_log_run(s, &q, e);
		rows = pg_rows(&q);
		for (size_t row = 0; r == 0 && row < rows; row++)
			r = visit_pg_snapshot(&q, row, fn, arg, e);
		if (rows > 0)
			snprintf(after, sizeof(after), "%s", pg_text(&q, rows - 1, 0).p);
		pg_query_done(&q);
	}
	return r;
}

static int remove_pg_snapshot(struct evlog *s, const char *name, struct err *e)
{
	struct pg_query q = {.sql = "delete from @s.snapshots where name = $1"};
	int r;

	pg_add_str(&q, name);
	r = pg_log_run(s, &q, e);
	pg_query_done(&q);
	return r;
}

const struct snapshot_backend pg_snapshots = {.read = read_pg_snapshot,
                                              .write = write_pg_snapshot,
                                              .each = visit_pg_snapshots,
                                              .remove = remove_pg_snapshot};
