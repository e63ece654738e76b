/* pg_attachment: keeps the pieces of attachments in a table, which revision 1 does not have. */
#include <errno.h>

#include "base/base64.h"
#include "evlog/pg/pg_log.h"
#include "evlog/store/admin_backend.h"
#include "os/wait.h"

#define WRITE_REPLY_MS 5000

static int check_pg_attachments(struct evlog *s, struct err *e)
{
	struct pg_query q = {
	    .sql = "select has_function_privilege(to_regproc('@s.attach'), 'execute')"};
	int r = pg_log_run(s, &q, e);

	if (r == 0 && pg_is_null(&q, 0, 0))
		r = err_set(e, EOPNOTSUPP, "the schema is too old; run 'shoal upgrade'");
	else if (r == 0 && !pg_bool(&q, 0, 0))
		r = err_set(e, EPERM, "the role lacks a right; see 'shoal grants worker'");
	pg_query_done(&q);
	return r;
}

static int write_pg_attachment(struct evlog *s, struct attachment a, enum attachment_write how,
                               const struct attachment_piece *pieces, size_t count, struct err *e)
{
	struct pg_query q = {.sql = "select @s.attach($1, $2, $3, $4, $5)",
	                     .deadline_ns = wait_deadline_ms(WRITE_REPLY_MS)};
	struct buf text = {0};
	int r;

	pg_add_str(&q, a.stream);
	pg_add_seq(&q, a.seq);
	pg_add_bool(&q, how == ATTACHMENT_REPLACE);
	pg_add_array(&q, PG_BIGINTS);
	for (size_t i = 0; i < count; i++)
		pg_push_int(&q, (int64_t)pieces[i].position);
	pg_add_array(&q, PG_TEXTS);
	for (size_t i = 0; i < count && !text.failed; i++) {
		buf_clear(&text);
		base64_encode(&text, pieces[i].bytes.p, pieces[i].bytes.len);
		pg_push_text(&q, buf_span(&text));
	}
	r = buf_ok(&text, e);
	buf_done(&text);
	pg_log_begin_call(s);
	if (r == 0)
		r = pg_log_run_once(s, &q, e);
	pg_query_done(&q);
	return r;
}

static int read_pg_attachment(struct evlog *s, struct attachment a, uint64_t from,
                              attachment_fn *fn, void *arg, struct err *e)
{
	struct pg_query q = {
	    .sql = "select position, replace(encode(bytes, 'base64'), chr(10), '') from ("
		   " select *, sum(length(bytes)) over (order by position) as total"
		   " from @s.attachments where stream = $1 and seq = $2"
		   " and position >= 0 and position + length(bytes) > $3) pieces"
		   " where total <= $4 order by position"};
	struct buf bytes = {0};
	int r;

	pg_add_str(&q, a.stream);
	pg_add_seq(&q, a.seq);
	pg_add_seq(&q, from);
	pg_add_int(&q, ATTACHMENT_BYTES_MAX);
	r = pg_log_run(s, &q, e);
	for (size_t row = 0; r == 0 && row < pg_rows(&q); row++) {
		buf_clear(&bytes);
		r = base64_decode(&bytes, pg_text(&q, row, 1).p, pg_text(&q, row, 1).len, e);
		if (r == 0)
			fn(&(struct attachment_piece){(uint64_t)pg_int(&q, row, 0),
			                              buf_span(&bytes)},
			   arg);
	}
	buf_done(&bytes);
	pg_query_done(&q);
	return r < 0 && e->code != ENOENT ? -1 : 0;
}

static int sweep_pg_attachments(struct evlog *s, struct err *e)
{
	struct pg_query q = {.sql = "delete from @s.attachments a where not exists ("
	                            " select from @s.log where seq = a.seq and stream = a.stream)"};
	const int r = pg_log_run(s, &q, e);

	pg_query_done(&q);
	/* A role that was allowed to compact before the table existed can still do so. */
	return r < 0 && e->code != ENOENT && e->code != EPERM ? -1 : 0;
}

const struct attachment_backend pg_attachments = {.check = check_pg_attachments,
                                                  .write = write_pg_attachment,
                                                  .read = read_pg_attachment,
                                                  .sweep = sweep_pg_attachments};
