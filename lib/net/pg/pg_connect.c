/* pg_connect: opens and closes the connection of a client. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/count.h"
#include "net/pg/pg_impl.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/wait.h"

#define CONNECT_TIMEOUT_S 10 /* For each host, unless connect_timeout is set. */

/* A later setting replaces an earlier one, so the URL can change these. */
static const char *const default_settings[][2] = {
    {"target_session_attrs", "read-write"},
    {"fallback_application_name", "shoal"},
    /* Without these, a query to a host that has vanished would wait for hours. */
    {"tcp_user_timeout", "20000"},
    {"keepalives_idle", "10"},
    {"keepalives_interval", "3"},
};

struct pg_settings {
	/* list_pg_settings() adds up to six more settings, and connect_to_host() adds one. */
	const char *names[COUNT(default_settings) + URL_PARAMS_MAX + 7 + 1];
	const char *values[COUNT(default_settings) + URL_PARAMS_MAX + 7 + 1];
	size_t count;
	char port[8];
};

static void add_pg_setting(struct pg_settings *s, const char *name, const char *value)
{
	if (value == NULL || value[0] == '\0')
		return;
	s->names[s->count] = name;
	s->values[s->count++] = value;
}

static void list_pg_settings(struct pg_settings *s, const struct url *url, size_t host,
                             const char *password)
{
	for (size_t i = 0; i < COUNT(default_settings); i++)
		add_pg_setting(s, default_settings[i][0], default_settings[i][1]);
	if (url->host[host].port != 0)
		snprintf(s->port, sizeof(s->port), "%u", url->host[host].port);
	add_pg_setting(s, "user", url->user);
	add_pg_setting(s, "host", url->host[host].name);
	add_pg_setting(s, "port", s->port);
	add_pg_setting(s, "dbname", url->path + (url->path[0] == '/'));
	add_pg_setting(s, "password", password);
	for (size_t i = 0; i < url->params; i++)
		/* libpq accepts JDBC's ssl=true only when it parses a URL itself. */
		if (strcmp(url->param[i].name, "ssl") == 0 &&
		    strcmp(url->param[i].value, "true") == 0)
			add_pg_setting(s, "sslmode", "require");
		else if (strcmp(url->param[i].name, "store") != 0 &&
		         strcmp(url->param[i].name, "password-file") != 0)
			add_pg_setting(s, url->param[i].name, url->param[i].value);
	add_pg_setting(s, "client_encoding", "UTF8");
}

static void note_pg_warning(void *arg, const PGresult *notice)
{
	struct pg *pg = arg;
	const char *severity = pg->lib.resultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);

	pg->has_warning |= severity != NULL && strcmp(severity, "WARNING") == 0;
}

static int fail_to_connect(const struct pg *pg, struct err *e)
{
	if (pg->lib.connectionNeedsPassword(pg->conn))
		return err_set(
		    e, EPERM,
		    "PostgreSQL needs a password; set PGPASSWORD, add it to ~/.pgpass, or "
		    "use ?password-file=FILE");
	return pg_set_connect_error(e, pg->lib.errorMessage(pg->conn));
}

static int check_pg_encoding(const struct pg *pg, struct err *e)
{
	const char *encoding = pg->lib.parameterStatus(pg->conn, "server_encoding");

	if (encoding == NULL || strcmp(encoding, "UTF8") == 0)
		return 0;
	return err_set(e, EOPNOTSUPP,
	               "the database has the encoding %s; use a database that was created with "
	               "'createdb -E UTF8 -T template0'",
	               encoding);
}

/*
 * Shortens a deadline by connect_timeout, which libpq ignores when it connects without blocking.
 * The value may come from the URL, the environment or a service file, and zero means no limit.
 */
static int64_t apply_connect_timeout(const struct pg *pg, int64_t deadline_ns)
{
	PQconninfoOption *options = pg->lib.conninfo(pg->conn);
	long seconds = CONNECT_TIMEOUT_S;
	int64_t own_ns;

	for (const PQconninfoOption *o = options; o != NULL && o->keyword != NULL; o++)
		if (strcmp(o->keyword, "connect_timeout") == 0 && o->val != NULL &&
		    o->val[0] != '\0')
			seconds = strtol(o->val, NULL, 10);
	pg->lib.conninfoFree(options);
	own_ns = seconds > 0 && seconds < 86400 ? wait_deadline_ms(seconds * 1000) : WAIT_FOREVER;
	return own_ns < deadline_ns ? own_ns : deadline_ns;
}

static int open_pg_connection(struct pg *pg, const struct pg_settings *s, struct pg_waiting w,
                              struct err *e)
{
	PostgresPollingStatusType step = PGRES_POLLING_WRITING;
	struct stat st = {0};

	pg->conn = pg->lib.connectStartParams(s->names, s->values, 0);
	pg->owner = getpid();
	if (pg->conn == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (pg->lib.status(pg->conn) == CONNECTION_BAD)
		return fail_to_connect(pg, e);
	w.deadline_ns = apply_connect_timeout(pg, w.deadline_ns);
	pg->lib.setErrorVerbosity(pg->conn, PQERRORS_VERBOSE);
	pg->lib.setNoticeReceiver(pg->conn, note_pg_warning, pg);
	while (step == PGRES_POLLING_READING || step == PGRES_POLLING_WRITING) {
		if (pg_await_socket(pg, step == PGRES_POLLING_READING ? POLLIN : POLLOUT, w, e) < 0)
			return e->code != ETIMEDOUT
			           ? -1
			           : err_set(e, ECONNREFUSED,
			                     "PostgreSQL: the connection to '%s' timed out",
			                     pg->lib.host(pg->conn));
		step = pg->lib.connectPoll(pg->conn);
	}
	if (step != PGRES_POLLING_OK || pg->lib.setnonblocking(pg->conn, 1) != 0)
		return fail_to_connect(pg, e);
	(void)fstat(pg->lib.socket(pg->conn), &st);
	pg->socket_inode = st.st_ino;
	return check_pg_encoding(pg, e);
}

/*
 * libpq 14 and later decide whether a server accepts writes from the values that it reports at
 * login.  PgBouncer repeats the values of its first connection to the server, even after a
 * promotion or while the server is down.  A query therefore checks each rejection, and also each
 * success if the URL has another host to try.
 */
static int connect_to_host(struct pg *pg, struct pg_settings *s, struct pg_waiting w, struct err *e)
{
	int r = open_pg_connection(pg, s, w, e);

	if (url_param(&pg->url, "target_session_attrs") != NULL || (r == 0 && pg->url.hosts <= 1))
		return r;
	if (r < 0 && e->code == EAGAIN &&
	    strstr(pg->lib.errorMessage(pg->conn), "session is read-only") != NULL) {
		pg_disconnect(pg);
		add_pg_setting(s, "target_session_attrs", "any");
		r = open_pg_connection(pg, s, w, e);
	}
	if (r < 0)
		return -1;
	w.deadline_ns = apply_connect_timeout(pg, w.deadline_ns);
	return pg_check_writable(pg, w, e);
}

static int connect_to_any_host(struct pg *pg, const char *password, int64_t deadline_ns,
                               struct err *e)
{
	const size_t hosts = pg->url.hosts > 0 ? pg->url.hosts : 1;
	const int64_t begin_ns = clock_mono_ns();

	for (size_t i = 0; i < hosts; i++) {
		const size_t host = (pg->first_host + i) % hosts;
		const int64_t now_ns = clock_mono_ns();
		/* The hosts share the time that is left, so that a dead host cannot use it up. */
		const struct pg_waiting w = {begin_ns, now_ns + (deadline_ns - now_ns) /
		                                                    (int64_t)(hosts - i)};
		struct pg_settings settings = {.count = 0};
		struct err why;

		list_pg_settings(&settings, &pg->url, host, password);
		if (connect_to_host(pg, &settings, w, &why) == 0) {
			pg->first_host = host;
			pg->has_warning = false; /* A warning at login is not about the query. */
			return 0;
		}
		pg_disconnect(pg);
		/* The error of a server that has replied says more than that of a dead host. */
		if (i == 0 || why.code != ECONNREFUSED)
			*e = why;
		if (why.code != ECONNREFUSED && why.code != EAGAIN)
			break;
	}
	return -1;
}

static int read_pg_password(const struct pg *pg, struct buf *ret, struct err *e)
{
	if (secret_read_for_url(&pg->url, ret, e) < 0) {
		e->code = EPERM; /* ENOENT would mean that the store does not exist. */
		return -1;
	}
	buf_add_char(ret, '\0');
	return buf_ok(ret, e);
}

static void add_read_only_hint(struct err *e)
{
	const struct err why = *e;

	if (why.code == EAGAIN && strstr(why.msg, "is read-only") != NULL)
		err_set(e, EAGAIN, "%s; to only read, add ?target_session_attrs=any to the URL",
		        why.msg);
}

/* The password is read for each connection, so that a long-running process sees a new password. */
int pg_connect(struct pg *pg, int64_t deadline_ns, struct err *e)
{
	struct buf password = {0};
	const int r = read_pg_password(pg, &password, e) < 0
	                  ? -1
	                  : connect_to_any_host(pg, password.data, deadline_ns, e);

	secret_done(&password);
	/* After an earlier login, a read-only server means that a failover is in progress. */
	if (r < 0 && !pg->has_logged_in)
		add_read_only_hint(e);
	/* During a rotation, the server and the password file change at different times. */
	if (r < 0 && e->code == EPERM && pg->has_logged_in)
		e->code = EAGAIN;
	pg->has_logged_in |= r == 0;
	return r;
}

static void forget_pg_connection(struct pg *pg)
{
	pg->conn = NULL;
	pg->route = PG_ROUTE_UNKNOWN;
	pg->statement_count = 0;
	pg->is_listening = false;
	pg->has_unread_reply = false;
}

/*
 * Frees a connection that was inherited from the parent.  PQfinish() would end the parent's
 * session, so our copy of the socket is first replaced by /dev/null.  If the socket was closed
 * after the fork and its number is in use again, PQfinish() would close that file, and the memory
 * is left alone.
 */
static void free_inherited_connection(struct pg *pg)
{
	const int fd = pg->lib.socket(pg->conn);
	struct stat st;
	int null;

	if (fstat(fd, &st) == 0 && !(S_ISSOCK(st.st_mode) && st.st_ino == pg->socket_inode))
		return;
	null = open("/dev/null", O_RDWR | O_CLOEXEC);
	if (null >= 0 && (null == fd || dup2(null, fd) >= 0))
		pg->lib.finish(pg->conn);
	else
		close(fd);
	if (null >= 0 && null != fd)
		close(null);
}

bool pg_is_connected(struct pg *pg)
{
	if (pg->conn == NULL || pg->owner == getpid())
		return pg->conn != NULL;
	free_inherited_connection(pg);
	forget_pg_connection(pg);
	return false;
}

void pg_disconnect(struct pg *pg)
{
	if (pg_is_connected(pg))
		pg->lib.finish(pg->conn);
	forget_pg_connection(pg);
}
