/* pg_error: sorts the errors of PostgreSQL, PgBouncer and libpq into the codes of pg.h. */
#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "net/pg/pg_impl.h"

#define SQLSTATE_LEN 5

struct error_rule {
	const char *text;
	int code;
};

/* The first rule whose text begins the SQLSTATE applies. */
static const struct error_rule by_sqlstate[] = {
    {"08", ECONNRESET},    /* connection_exception */
    {"0A", EOPNOTSUPP},    /* feature_not_supported */
    {"22", EBADMSG},       /* data_exception */
    {"23", EBADMSG},       /* integrity_constraint_violation */
    {"25006", EAGAIN},     /* read_only_sql_transaction */
    {"28", EPERM},         /* invalid_authorization_specification */
    {"3D000", ENOENT},     /* invalid_catalog_name */
    {"3F000", ENOENT},     /* invalid_schema_name */
    {"40003", ECONNRESET}, /* statement_completion_unknown */
    {"40", EAGAIN},        /* transaction_rollback */
    {"42501", EPERM},      /* insufficient_privilege */
    {"42883", ENOENT},     /* undefined_function */
    {"42P01", ENOENT},     /* undefined_table */
    {"53100", ENOSPC},     /* disk_full */
    {"53300", EAGAIN},     /* too_many_connections */
    {"55P03", EAGAIN},     /* lock_not_available */
    {"57P03", EAGAIN},     /* cannot_connect_now */
    /* A shutdown or a cancel may hit a procedure after it has committed. */
    {"57", ECONNRESET},
};

/* PgBouncer reports all of its errors as 08P01, and libpq's own errors have no SQLSTATE. */
static const struct error_rule by_message[] = {
    {"authentication failed", EPERM},
    {"no such user", EPERM},
    {"login rejected", EPERM},
    {"no such database", ENOENT},
    {"no more connections allowed", EAGAIN},
    {"client connections exceeded", EAGAIN},
    {"query_wait_timeout", EAGAIN},
    {"server login has been failing", ECONNREFUSED},
    {"pgbouncer cannot connect to server", ECONNREFUSED},
    {"client_login_timeout", ECONNREFUSED},
    {"session is read-only", EAGAIN},
    {"server is in hot standby mode", EAGAIN},
    {"could not make a writable connection", EAGAIN},
    {"cannot allocate memory for", ENOMEM},
    {"out of memory", ENOMEM},
    {"unsupported startup parameter", EOPNOTSUPP},
    {"invalid connection option", EOPNOTSUPP},
    {"invalid integer value", EOPNOTSUPP},
    {"invalid port number", EOPNOTSUPP},
    {" value: \"", EOPNOTSUPP}, /* invalid sslmode value: "x", and the same for other options */
    {"could not parse network address", EOPNOTSUPP},
    {"SSL protocol version range", EOPNOTSUPP},
    {"weak sslmode", EOPNOTSUPP},
    {"require_auth method", EOPNOTSUPP},
    {"requirepeer", EOPNOTSUPP},
    {"could not match", EOPNOTSUPP},
    {"definition of service", EOPNOTSUPP},
    {"service file", EOPNOTSUPP},
    {"channel binding", EOPNOTSUPP},
    {"GSSAPI encryption", EOPNOTSUPP},
    {"authentication method requirement", EOPNOTSUPP},
    {"private key file", EOPNOTSUPP},
    {"SSL required", EOPNOTSUPP},
    {"statement pooling mode", EOPNOTSUPP},
    {"server does not support SSL", EOPNOTSUPP},
    {"certificate ", EOPNOTSUPP},
};

int pg_code_of_error(const char *sqlstate, const char *message)
{
	const bool is_vague = sqlstate[0] == '\0' || strcmp(sqlstate, "08P01") == 0;

	for (size_t i = 0; is_vague && i < COUNT(by_message); i++)
		if (strstr(message, by_message[i].text) != NULL)
			return by_message[i].code;
	for (size_t i = 0; i < COUNT(by_sqlstate); i++)
		if (strncmp(sqlstate, by_sqlstate[i].text, strlen(by_sqlstate[i].text)) == 0)
			return by_sqlstate[i].code;
	return EIO;
}

int pg_set_error(struct err *e, int code, const char *message)
{
	return err_set(e, code, "PostgreSQL: %.*s", (int)strcspn(message, "\n"), message);
}

/*
 * Returns the first SQLSTATE in a message such as "FATAL:  28P01: password authentication failed",
 * or NULL.  The server translates the word FATAL, so only the punctuation is reliable.
 */
static const char *find_sqlstate(const char *message)
{
	for (const char *at = message; (at = strstr(at, ":  ")) != NULL;) {
		at += strlen(":  ");
		if (strspn(at, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == SQLSTATE_LEN &&
		    strncmp(at + SQLSTATE_LEN, ": ", 2) == 0)
			return at;
	}
	return NULL;
}

/* libpq has no error codes for connections, but its message contains the code of the server. */
int pg_set_connect_error(struct err *e, const char *message)
{
	const char *found = find_sqlstate(message);
	char sqlstate[SQLSTATE_LEN + 1] = "";
	int code;

	if (found != NULL) {
		memcpy(sqlstate, found, SQLSTATE_LEN);
		message = found + SQLSTATE_LEN + strlen(": ");
	}
	code = pg_code_of_error(sqlstate, message);
	/* The server rejects an invalid setting in the parameter `options` with these codes. */
	if (code == EBADMSG || strcmp(sqlstate, "42704") == 0)
		code = EOPNOTSUPP;
	return pg_set_error(e, code == ECONNRESET || code == EIO ? ECONNREFUSED : code, message);
}

bool pg_error_is_transient(const struct err *e)
{
	return e->code == ECONNREFUSED || e->code == EAGAIN || e->code == ECONNRESET ||
	       e->code == ETIMEDOUT;
}

bool pg_error_is_unknown(const struct err *e)
{
	return e->code == ECONNRESET || e->code == ETIMEDOUT || e->code == EINTR ||
	       e->code == ENOMEM;
}
