#include "net/pg/pg.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "net/pg/pg_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define SCHEMA_NAME_MAX 63
#define STOP_CHECK_MS   100
#define LAST_REPLY_MS   1000 /* How long to wait for a reply that no caller needs yet. */

/*
 * ---- Preparing the queries that a connection repeats
 *
 * Parsing and planning are a large part of the cost of a short call.  A prepared statement
 * belongs to one server process, so only a direct connection can use it.
 */

/* Preparing costs round trips, which a process that makes only a few requests would not regain. */
#define RUNS_BEFORE_PREPARING 4

/* A pooler makes up the process id that it reports at login. */
void pg_set_route(struct pg *pg, int64_t backend_pid)
{
	pg->route = backend_pid == pg->lib.backendPID(pg->conn) ? PG_ROUTE_DIRECT : PG_ROUTE_POOLED;
}

/* Returns 1 if the connection goes directly to the server, 0 for a pooler, or -1 on error. */
static int pg_is_direct(struct pg *pg, struct pg_waiting w, struct err *e)
{
	struct pg_query q = {0};

	if (pg->route == PG_ROUTE_UNKNOWN &&
	    pg_await_own_request(pg, pg->lib.sendQuery(pg->conn, "select pg_backend_pid()"), &q, w,
	                         e) == 0)
		pg_set_route(pg, pg_int(&q, 0, 0));
	pg_query_done(&q);
	return pg->route == PG_ROUTE_UNKNOWN ? -1 : pg->route == PG_ROUTE_DIRECT;
}

/* Returns the entry for the text in pg->sql, or NULL if the table is full. */
static struct pg_statement *find_pg_statement(struct pg *pg)
{
	static const unsigned char key[HASH_SIP_KEY_LEN] = {0};
	const uint64_t hash = hash_sip(key, pg->sql.data, pg->sql.len);
	struct pg_statement *s = pg->statements;

	for (; s < pg->statements + pg->statement_count; s++)
		if (s->hash == hash)
			return s;
	if (pg->statement_count == PG_STATEMENTS_MAX)
		return NULL;
	pg->statement_count++;
	*s = (struct pg_statement){.hash = hash};
	/* If a proxy shares sessions unnoticed, a name still cannot stand for another query. */
	snprintf(s->name, sizeof(s->name), "shoal_%016" PRIx64, hash);
	return s;
}

static int prepare_pg_statement(struct pg *pg, struct pg_statement *s, struct pg_waiting w,
                                struct err *e)
{
	char deallocate[sizeof("deallocate ") + sizeof(s->name)];
	struct pg_query q = {0};
	int r = pg_is_direct(pg, w, e);

	if (r <= 0)
		return r;
	snprintf(deallocate, sizeof(deallocate), "deallocate %s", s->name);
	r = s->is_prepared
	        ? pg_await_own_request(pg, pg->lib.sendQuery(pg->conn, deallocate), &q, w, e)
	        : 0;
	if (r == 0)
		r = pg_await_own_request(
		    pg, pg->lib.sendPrepare(pg->conn, s->name, pg->sql.data, 0, NULL), &q, w, e);
	s->is_prepared = r == 0;
	/* If the server rejects the text, running it unprepared reports that in the usual way. */
	if (q.sqlstate[0] != '\0' && pg->lib.status(pg->conn) == CONNECTION_OK)
		r = 0;
	pg_query_done(&q);
	return r;
}

/*
 * Sets *ret to the prepared statement for the text in pg->sql, or to NULL if the query is not
 * prepared.
 */
static int pg_choose_statement(struct pg *pg, uint64_t plan_epoch, struct pg_waiting w,
                               struct pg_statement **ret, struct err *e)
{
	struct pg_statement *s = find_pg_statement(pg);
	bool is_due;

	*ret = NULL;
	if (s == NULL)
		return 0;
	if (s->is_prepared)
		is_due = s->plan_epoch != plan_epoch;
	else
		is_due = s->runs <= RUNS_BEFORE_PREPARING && s->runs++ == RUNS_BEFORE_PREPARING;
	if (is_due && prepare_pg_statement(pg, s, w, e) < 0)
		return -1;
	s->plan_epoch = plan_epoch;
	if (s->is_prepared)
		*ret = s;
	return 0;
}

/* ---- The client. */

/* The name goes into the text of queries, and needs no quoting with these characters. */
static int check_schema_name(const char *name, struct err *e)
{
	const size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_");

	if (len > 0 && len <= SCHEMA_NAME_MAX && name[len] == '\0' &&
	    (name[0] < '0' || name[0] > '9') && strncmp(name, "pg_", 3) != 0)
		return 0;
	return err_set(e, EOPNOTSUPP,
	               "'%s' is not a valid name for ?store=: use up to %d lower-case letters, "
	               "digits and '_', and do not begin with a digit or with pg_",
	               name, SCHEMA_NAME_MAX);
}

static bool is_relative_file_param(const struct url_param *p)
{
	static const char *const names[] = {"password-file", "passfile", "sslcert",    "sslcrl",
	                                    "sslcrldir",     "sslkey",   "sslrootcert"};

	/* This value selects the certificates of the operating system. */
	if (strcmp(p->name, "sslrootcert") == 0 && strcmp(p->value, "system") == 0)
		return false;
	for (size_t i = 0; i < COUNT(names); i++)
		if (strcmp(p->name, names[i]) == 0)
			return p->value[0] != '/';
	return false;
}

static int copy_store_url(struct pg *pg, const struct url *url, const char *default_schema,
                          struct err *e)
{
	struct url absolute = *url;
	char *paths[URL_PARAMS_MAX] = {0};

	/* This process and its children may change their directory before they connect. */
	for (size_t i = 0; i < url->params; i++)
		if (is_relative_file_param(&url->param[i]) &&
		    (paths[i] = realpath(url->param[i].value, NULL)) != NULL)
			absolute.param[i].value = paths[i];
	url_put(&pg->url_text, &absolute);
	for (size_t i = 0; i < url->params; i++)
		free(paths[i]);
	if (url_param(url, "store") == NULL)
		buf_printf(&pg->url_text, "%cstore=%s", url->params > 0 ? '&' : '?',
		           default_schema);
	buf_add_char(&pg->url_text, '\0');
	if (buf_ok(&pg->url_text, e) < 0 || url_parse(&pg->url, pg->url_text.data, e) < 0)
		return -1;
	pg->schema = url_param(&pg->url, "store");
	return check_schema_name(pg->schema, e);
}

struct pg *pg_new(const struct url *url, const char *default_schema, struct err *e)
{
	struct pg *pg = calloc(1, sizeof(*pg));

	if (pg == NULL)
		err_set(e, ENOMEM, "out of memory");
	else if (copy_store_url(pg, url, default_schema, e) == 0 && libpq_load(&pg->lib, e) == 0)
		return pg;
	pg_free(pg);
	return NULL;
}

void pg_free(struct pg *pg)
{
	if (pg == NULL)
		return;
	/* A pooler drops its connection to the server if a client leaves during a query. */
	pg_read_pending_reply(pg, wait_deadline_ms(LAST_REPLY_MS));
	pg_disconnect(pg);
	pg_query_done(&pg->ahead);
	url_done(&pg->url);
	buf_done(&pg->url_text);
	buf_done(&pg->sql);
	free(pg);
}

const struct url *pg_url(const struct pg *pg)
{
	return &pg->url;
}

const char *pg_url_text(const struct pg *pg)
{
	return pg->url_text.data;
}

const char *pg_schema(const struct pg *pg)
{
	return pg->schema;
}

void pg_set_stop(struct pg *pg, pg_stop_fn *stop, void *arg)
{
	pg->stop = stop;
	pg->stop_arg = arg;
}

/*
 * libpq may read only a part of a large TLS record, as proxies send them.  The rest is then in
 * OpenSSL's buffer, where poll(2) does not see it.
 */
static bool has_buffered_input(const struct pg *pg)
{
	const void *ssl = pg->lib.ssl_pending != NULL ? pg->lib.getssl(pg->conn) : NULL;

	return ssl != NULL && pg->lib.ssl_pending(ssl) > 0;
}

int pg_await_socket(const struct pg *pg, short events, struct pg_waiting w, struct err *e)
{
	if ((events & POLLIN) != 0 && has_buffered_input(pg))
		return 0;
	for (;;) {
		struct pollfd fd = {.fd = pg->lib.socket(pg->conn), .events = events};
		const int64_t check_ns = wait_deadline_ms(pg->stop != NULL ? STOP_CHECK_MS : -1);
		const int ready =
		    wait_ready(&fd, 1, check_ns < w.deadline_ns ? check_ns : w.deadline_ns, e);
		const int64_t now_ns = ready == 0 ? clock_mono_ns() : 0;

		if (ready != 0)
			return ready < 0 ? -1 : 0;
		if (now_ns >= w.deadline_ns)
			return err_set(e, ETIMEDOUT, "PostgreSQL has not replied in time");
		if (pg->stop != NULL &&
		    pg->stop(pg->stop_arg, (now_ns - w.begin_ns) / CLOCK_NS_PER_MS))
			return err_set(e, EINTR,
			               "stopped by a signal while waiting for PostgreSQL");
	}
}

/* ---- Running a query. */

/* libpq also drops the connection if a reply does not fit into memory, which no retry can fix. */
static int fail_broken_connection(const struct pg *pg, struct err *e)
{
	const char *message = pg->lib.errorMessage(pg->conn);

	return pg_set_error(e, pg_code_of_error("", message) == ENOMEM ? ENOMEM : ECONNRESET,
	                    message);
}

static void put_sql_with_schema(struct pg *pg, const struct pg_query *q)
{
	const char *rest = q->sql;

	buf_clear(&pg->sql);
	for (const char *at; !q->is_literal && (at = strstr(rest, "@s")) != NULL; rest = at + 2) {
		buf_add(&pg->sql, rest, (size_t)(at - rest));
		buf_printf(&pg->sql, "\"%s\"", pg->schema);
	}
	buf_add(&pg->sql, rest, strlen(rest) + 1);
}

static int flush_pg_request(struct pg *pg, int was_sent, struct pg_waiting w, struct err *e)
{
	int left = -1;

	/* The server may not read more until we have read its notices. */
	while (was_sent && (left = pg->lib.flush(pg->conn)) > 0) {
		if (pg_await_socket(pg, POLLIN | POLLOUT, w, e) < 0)
			return -1;
		if (!pg->lib.consumeInput(pg->conn))
			break;
	}
	return left == 0 ? 0 : fail_broken_connection(pg, e);
}

/* Sends the statement `prepared`, or the text in pg->sql if that is NULL. */
static int send_pg_query(struct pg *pg, const struct pg_query *q,
                         const struct pg_statement *prepared, struct pg_waiting w, struct err *e)
{
	const char *values[PG_PARAMS_MAX];
	int lengths[PG_PARAMS_MAX], formats[PG_PARAMS_MAX];
	int was_sent;

	for (size_t i = 0; i < q->count; i++) {
		values[i] = q->form[i] == PG_FORM_NULL ? NULL : q->bytes.data + q->at[i];
		lengths[i] = (int)((i + 1 < q->count ? q->at[i + 1] : q->bytes.len) - q->at[i]);
		formats[i] = q->form[i] == PG_FORM_BINARY;
	}
	if (prepared != NULL)
		was_sent = pg->lib.sendQueryPrepared(pg->conn, prepared->name, (int)q->count,
		                                     values, lengths, formats, 0);
	else if (q->count > 0)
		was_sent = pg->lib.sendQueryParams(pg->conn, pg->sql.data, (int)q->count, NULL,
		                                   values, lengths, formats, 0);
	else
		was_sent = pg->lib.sendQuery(pg->conn, pg->sql.data);
	return flush_pg_request(pg, was_sent, w, e);
}

static bool has_error_result(const struct pg *pg, const struct pg_query *q)
{
	return q->result != NULL && pg->lib.resultStatus(q->result) == PGRES_FATAL_ERROR;
}

/* Reads all results of a query, and keeps the first error or else the last result in q->result. */
static int receive_pg_results(struct pg *pg, struct pg_query *q, struct pg_waiting w, struct err *e)
{
	for (;;) {
		PGresult *next;
		int status;

		while (pg->lib.isBusy(pg->conn)) {
			if (pg_await_socket(pg, POLLIN, w, e) < 0)
				return -1;
			if (!pg->lib.consumeInput(pg->conn))
				return fail_broken_connection(pg, e);
		}
		next = pg->lib.getResult(pg->conn);
		if (next == NULL)
			return pg->lib.status(pg->conn) == CONNECTION_OK
			           ? 0
			           : fail_broken_connection(pg, e);
		status = pg->lib.resultStatus(next);
		if (has_error_result(pg, q)) {
			pg->lib.clear(next);
			continue;
		}
		pg->lib.clear(q->result);
		q->result = next;
		if (status > PGRES_TUPLES_OK && status != PGRES_FATAL_ERROR)
			return err_set(e, EOPNOTSUPP,
			               "COPY to or from the client is not supported");
	}
}

static int check_pg_result(struct pg *pg, struct pg_query *q, struct err *e)
{
	const char *sqlstate, *message;

	if (!has_error_result(pg, q))
		return 0;
	sqlstate = pg->lib.resultErrorField(q->result, PG_DIAG_SQLSTATE);
	message = pg->lib.resultErrorField(q->result, PG_DIAG_MESSAGE_PRIMARY);
	if (sqlstate == NULL || message == NULL)
		return fail_broken_connection(pg, e);
	snprintf(q->sqlstate, sizeof(q->sqlstate), "%s", sqlstate);
	return pg_set_error(e, pg_code_of_error(sqlstate, message), message);
}

/*
 * Replaces the error of a broken connection by the reason that the server gave before it closed the
 * connection.  The outcome stays unknown, unless a pooler says that it has not sent the query.
 */
static void explain_broken_connection(struct pg *pg, struct pg_query *q, struct err *e)
{
	if (e->code == ECONNRESET && check_pg_result(pg, q, e) < 0 &&
	    strcmp(q->sqlstate, "08P01") != 0) {
		e->code = ECONNRESET;
		q->sqlstate[0] = '\0';
	}
}

int pg_await_own_request(struct pg *pg, int was_sent, struct pg_query *reply, struct pg_waiting w,
                         struct err *e)
{
	reply->lib = &pg->lib;
	if (flush_pg_request(pg, was_sent, w, e) < 0 || receive_pg_results(pg, reply, w, e) < 0)
		explain_broken_connection(pg, reply, e);
	else if (check_pg_result(pg, reply, e) == 0)
		return 0;
	if (e->code == ECONNRESET || e->code == ETIMEDOUT)
		e->code = ECONNREFUSED;
	return -1;
}

int pg_check_writable(struct pg *pg, struct pg_waiting w, struct err *e)
{
	struct pg_query q = {0};
	int r = pg_await_own_request(pg, pg->lib.sendQuery(pg->conn, "show transaction_read_only"),
	                             &q, w, e);

	if (r == 0 && strcmp(pg_text(&q, 0, 0).p, "off") != 0)
		r = err_set(e, EAGAIN, "PostgreSQL: the server at '%s' is read-only",
		            pg->lib.host(pg->conn));
	pg_query_done(&q);
	return r;
}

void pg_read_pending_reply(struct pg *pg, int64_t deadline_ns)
{
	struct err ignored;

	if (!pg_is_connected(pg) || !pg->has_unread_reply)
		return;
	pg->has_unread_reply = false;
	if (receive_pg_results(pg, &pg->ahead, (struct pg_waiting){clock_mono_ns(), deadline_ns},
	                       &ignored) == 0)
		return;
	pg_query_done(&pg->ahead);
	pg_disconnect(pg);
}

/*
 * Returns false if the server has closed the connection while it was idle.  Noticing this before a
 * query is sent avoids an unknown outcome after each restart of the server.
 */
static bool is_idle_connection_alive(struct pg *pg)
{
	struct err ignored;

	while (wait_readable(pg->lib.socket(pg->conn), 0, &ignored) > 0)
		if (!pg->lib.consumeInput(pg->conn))
			return false;
	return pg->lib.status(pg->conn) == CONNECTION_OK;
}

int pg_socket(struct pg *pg)
{
	return pg_is_connected(pg) && is_idle_connection_alive(pg) ? pg->lib.socket(pg->conn) : -1;
}

static int ensure_pg_connection(struct pg *pg, int64_t deadline_ns, struct err *e)
{
	PGTransactionStatusType transaction;

	pg_read_pending_reply(pg, deadline_ns);
	if (!pg_is_connected(pg))
		return pg_connect(pg, deadline_ns, e);
	transaction = pg->lib.transactionStatus(pg->conn);
	if (is_idle_connection_alive(pg))
		return 0;
	/* The rest of a lost transaction must not run on a new connection. */
	if (transaction == PQTRANS_INTRANS || transaction == PQTRANS_INERROR)
		return fail_broken_connection(pg, e);
	pg_disconnect(pg);
	return pg_connect(pg, deadline_ns, e);
}

static struct pg_waiting begin_pg_waiting(int64_t deadline_ns)
{
	return (struct pg_waiting){clock_mono_ns(), deadline_ns != 0 ? deadline_ns : WAIT_FOREVER};
}

/* Runs the text in pg->sql.  Sets *ret_prepared to the statement that was used, or to NULL. */
static int run_pg_text(struct pg *pg, struct pg_query *q, struct pg_statement **ret_prepared,
                       struct err *e)
{
	const struct pg_waiting w = begin_pg_waiting(q->deadline_ns);

	pg->lib.clear(q->result);
	q->result = NULL;
	q->sqlstate[0] = '\0';
	pg->has_warning = false;
	*ret_prepared = NULL;
	if (ensure_pg_connection(pg, w.deadline_ns, e) < 0 ||
	    (q->may_prepare && pg_choose_statement(pg, q->plan_epoch, w, ret_prepared, e) < 0) ||
	    send_pg_query(pg, q, *ret_prepared, w, e) < 0 || receive_pg_results(pg, q, w, e) < 0) {
		explain_broken_connection(pg, q, e);
		pg_disconnect(pg);
		return -1;
	}
	q->has_warning = pg->has_warning;
	if (check_pg_result(pg, q, e) == 0)
		return 0;
	/* A server that has become read-only may have a successor among the URL's hosts. */
	if (e->code == ECONNRESET || strcmp(q->sqlstate, "25006") == 0 ||
	    strcmp(q->sqlstate, "08P01") == 0)
		pg_disconnect(pg);
	return -1;
}

void pg_send_ahead(struct pg *pg, struct pg_query *q)
{
	const struct pg_waiting w = begin_pg_waiting(wait_deadline_ms(LAST_REPLY_MS));
	struct pg_statement *prepared = NULL;
	struct err ignored;

	pg_read_pending_reply(pg, w.deadline_ns);
	put_sql_with_schema(pg, q);
	if (!pg_is_connected(pg) || pg->sql.failed || q->bytes.failed)
		return;
	pg_query_done(&pg->ahead);
	pg->ahead.lib = &pg->lib;
	pg->ahead.ticket = q->ticket = ++pg->tickets;
	pg->has_unread_reply = true;
	if ((q->may_prepare &&
	     pg_choose_statement(pg, q->plan_epoch, w, &prepared, &ignored) < 0) ||
	    send_pg_query(pg, q, prepared, w, &ignored) < 0)
		pg_disconnect(pg);
}

/* Returns true if pg_send_ahead() has sent this query, and its rows have arrived. */
static bool take_pending_reply(struct pg *pg, struct pg_query *q)
{
	if (q->ticket == 0 || q->ticket != pg->ahead.ticket)
		return false;
	q->ticket = 0;
	pg_read_pending_reply(pg, begin_pg_waiting(q->deadline_ns).deadline_ns);
	if (pg->ahead.result == NULL || has_error_result(pg, &pg->ahead))
		return false;
	pg->lib.clear(q->result);
	q->result = pg->ahead.result;
	pg->ahead.result = NULL;
	return true;
}

int pg_run(struct pg *pg, struct pg_query *q, struct err *e)
{
	struct pg_statement *prepared;

	q->lib = &pg->lib;
	if (take_pending_reply(pg, q))
		return 0;
	put_sql_with_schema(pg, q);
	if (buf_ok(&pg->sql, e) < 0 || buf_ok(&q->bytes, e) < 0)
		return -1;
	if (run_pg_text(pg, q, &prepared, e) == 0)
		return 0;
	/* After a restore of the schema, a statement may refer to a procedure that is gone. */
	if (prepared != NULL && !pg_error_is_transient(e))
		prepared->is_prepared = false;
	/* The session does not know the statement, so nothing has run. */
	return prepared != NULL && strcmp(q->sqlstate, "26000") == 0
	           ? run_pg_text(pg, q, &prepared, e)
	           : -1;
}

/* ---- Notifications. */

int pg_connects_directly(struct pg *pg, int64_t deadline_ns, struct err *e)
{
	const struct pg_waiting w = begin_pg_waiting(deadline_ns);
	const int r = ensure_pg_connection(pg, w.deadline_ns, e) < 0 ? -1 : pg_is_direct(pg, w, e);

	if (r < 0)
		pg_disconnect(pg);
	return r;
}

int pg_listen(struct pg *pg, int64_t deadline_ns, struct err *e)
{
	/* The advisory lock is how has_listeners() sees this connection. */
	struct pg_query q = {
	    .sql = "listen @s; select pg_advisory_lock_shared(hashtext('shoal'), hashtext('@s'))",
	    .deadline_ns = deadline_ns};
	int r;

	if (pg_is_connected(pg) && (pg->is_listening || pg->route == PG_ROUTE_POOLED))
		return pg->is_listening;
	/* A pooler accepts LISTEN but delivers nothing. */
	r = pg_connects_directly(pg, deadline_ns, e);
	if (r > 0 && pg_run(pg, &q, e) < 0)
		r = -1;
	pg_query_done(&q);
	pg->is_listening = r > 0;
	return r;
}

static bool take_pg_notifications(struct pg *pg, const char *topic)
{
	bool has_topic = false;

	for (PGnotify *n; (n = pg->lib.notifies(pg->conn)) != NULL; pg->lib.freemem(n))
		has_topic |= topic == NULL || n->extra[0] == '\0' || strcmp(n->extra, topic) == 0;
	return has_topic;
}

bool pg_wait(struct pg *pg, const char *topic, int64_t deadline_ns)
{
	struct err ignored;

	pg_read_pending_reply(pg, wait_deadline_ms(LAST_REPLY_MS));
	if (!pg_is_connected(pg) || !pg->is_listening) {
		wait_pause(deadline_ns);
		return false;
	}
	while (!take_pg_notifications(pg, topic)) {
		if (!has_buffered_input(pg) &&
		    wait_readable(pg->lib.socket(pg->conn), deadline_ns, &ignored) <= 0)
			return false;
		if (!pg->lib.consumeInput(pg->conn)) {
			pg_disconnect(pg);
			break;
		}
	}
	return true;
}

void pg_notify(struct pg *pg, const char *topic)
{
	struct pg_query q = {.sql = "select pg_notify($1, $2)"};

	pg_add_str(&q, pg->schema);
	pg_add_str(&q, topic);
	pg_send_ahead(pg, &q);
	pg_query_done(&q);
}
