/* pg_modelref: keeps the location of a read model in the row of the projection's cursor. */
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "evlog/pg/pg_log.h"
#include "evlog/store/admin_backend.h"

static void add_own_host_name(struct pg_query *q)
{
	char host[HOST_NAME_MAX + 1] = "";

	(void)gethostname(host, sizeof(host) - 1);
	pg_add_str(q, host);
}

static int save_pg_modelref(struct evlog *s, const char *name, const char *target, struct err *e)
{
	struct pg_query q = {.sql = "update @s.cursors set model = $2, model_host = $3"
	                            " where name = $1 and @s.commit_durably()"
	                            " and (model, model_host) is distinct from ($2, $3)"};
	int r;

	pg_add_str(&q, name);
	pg_add_str(&q, target);
	if (strncmp(target, "sqlite:", 7) == 0 || strncmp(target, "file:", 5) == 0)
		add_own_host_name(&q);
	else
		pg_add_str(&q, NULL);
	r = pg_log_run(s, &q, e);
	pg_query_done(&q);
	return r < 0 ? err_wrap(e, "record the location of the model") : 0;
}

static int read_pg_modelref(struct evlog *s, const char *name, struct buf *target, struct err *e)
{
	struct pg_query q = {.sql = "select model, model_host, model_host <> $2 from @s.cursors"
	                            " where name = $1 and model is not null"};
	int r;

	pg_add_str(&q, name);
	add_own_host_name(&q);
	r = pg_log_run(s, &q, e) < 0 ? -1 : pg_rows(&q) > 0;
	if (r > 0 && pg_bool(&q, 0, 2))
		r = err_set(e, EVLOG_FOREIGN,
		            "%s: its model %s is on the host '%s'; run the command there, or use "
		            "'evlog project --rebuild' to build the model on this host",
		            name, pg_text(&q, 0, 0).p, pg_text(&q, 0, 1).p);
	if (r > 0)
		buf_add(target, pg_text(&q, 0, 0).p, pg_text(&q, 0, 0).len + 1);
	pg_query_done(&q);
	return r > 0 && buf_ok(target, e) < 0 ? -1 : r;
}

const struct modelref_backend pg_modelrefs = {.read = read_pg_modelref, .save = save_pg_modelref};
