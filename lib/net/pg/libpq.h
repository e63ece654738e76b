/*
 * libpq: the functions of PostgreSQL's client library, which is loaded at run time.
 *
 * They are declared here so that building shoal does not need the library.  libpq.so.5 has kept
 * these signatures and constants since version 12, the oldest version that has all of them.
 */
#ifndef SHOAL_NET_PG_LIBPQ_H
#define SHOAL_NET_PG_LIBPQ_H

#include <stddef.h>

#include "base/err.h"

struct pg_conn;
struct pg_result;

struct pg_notification {
	char *channel;
	int sender;
	char *payload;
};

struct libpq_option {
	char *name, *variable, *compiled, *value, *label, *display;
	int display_size;
};

enum { LIBPQ_CONNECTION_OK = 0, LIBPQ_CONNECTION_BAD = 1 };
enum { LIBPQ_POLL_FAILED, LIBPQ_POLL_READING, LIBPQ_POLL_WRITING, LIBPQ_POLL_OK };
enum { LIBPQ_EMPTY_QUERY, LIBPQ_COMMAND_OK, LIBPQ_TUPLES_OK, LIBPQ_FATAL_ERROR = 7 };
enum { LIBPQ_TRANSACTION_OPEN = 2, LIBPQ_TRANSACTION_FAILED = 3 };
enum { LIBPQ_ERRORS_VERBOSE = 2 };
enum { LIBPQ_FIELD_SEVERITY = 'V', LIBPQ_FIELD_SQLSTATE = 'C', LIBPQ_FIELD_MESSAGE = 'M' };

typedef void libpq_notice_fn(void *arg, const struct pg_result *notice);

/* Each row is the return type, the name without "PQ", and the parameters. */
#define LIBPQ_FUNCTIONS(ROW)                                                                       \
	ROW(struct pg_conn *, connectStartParams, (const char *const *, const char *const *, int)) \
	ROW(struct libpq_option *, conninfo, (struct pg_conn *))                                   \
	ROW(void, conninfoFree, (struct libpq_option *))                                           \
	ROW(int, connectPoll, (struct pg_conn *))                                                  \
	ROW(void, finish, (struct pg_conn *))                                                      \
	ROW(int, status, (const struct pg_conn *))                                                 \
	ROW(int, transactionStatus, (const struct pg_conn *))                                      \
	ROW(const char *, host, (const struct pg_conn *))                                          \
	ROW(int, socket, (const struct pg_conn *))                                                 \
	ROW(int, backendPID, (const struct pg_conn *))                                             \
	ROW(int, connectionNeedsPassword, (const struct pg_conn *))                                \
	ROW(const char *, errorMessage, (const struct pg_conn *))                                  \
	ROW(const char *, parameterStatus, (const struct pg_conn *, const char *))                 \
	ROW(int, setErrorVerbosity, (struct pg_conn *, int))                                       \
	ROW(libpq_notice_fn *, setNoticeReceiver, (struct pg_conn *, libpq_notice_fn *, void *))   \
	ROW(int, setnonblocking, (struct pg_conn *, int))                                          \
	ROW(int, sendQuery, (struct pg_conn *, const char *))                                      \
	ROW(int, sendQueryParams,                                                                  \
	    (struct pg_conn *, const char *, int, const unsigned *, const char *const *,           \
	     const int *, const int *, int))                                                       \
	ROW(int, sendPrepare,                                                                      \
	    (struct pg_conn *, const char *, const char *, int, const unsigned *))                 \
	ROW(int, sendQueryPrepared,                                                                \
	    (struct pg_conn *, const char *, int, const char *const *, const int *, const int *,   \
	     int))                                                                                 \
	ROW(int, flush, (struct pg_conn *))                                                        \
	ROW(int, consumeInput, (struct pg_conn *))                                                 \
	ROW(int, isBusy, (struct pg_conn *))                                                       \
	ROW(struct pg_result *, getResult, (struct pg_conn *))                                     \
	ROW(struct pg_notification *, notifies, (struct pg_conn *))                                \
	ROW(void, freemem, (void *))                                                               \
	ROW(int, resultStatus, (const struct pg_result *))                                         \
	ROW(const char *, resultErrorField, (const struct pg_result *, int))                       \
	ROW(size_t, resultMemorySize, (const struct pg_result *))                                  \
	ROW(int, ntuples, (const struct pg_result *))                                              \
	ROW(const char *, cmdTuples, (struct pg_result *))                                         \
	ROW(const char *, getvalue, (const struct pg_result *, int, int))                          \
	ROW(int, getlength, (const struct pg_result *, int, int))                                  \
	ROW(int, getisnull, (const struct pg_result *, int, int))                                  \
	ROW(void *, getssl, (struct pg_conn *))                                                    \
	ROW(void, clear, (struct pg_result *))

struct libpq {
/* NOLINTNEXTLINE(bugprone-macro-parentheses): the arguments are parts of a declaration */
#define LIBPQ_MEMBER(type, name, parameters) type(*name) parameters;
	LIBPQ_FUNCTIONS(LIBPQ_MEMBER)
#undef LIBPQ_MEMBER
	int (*ssl_pending)(const void *ssl); /* SSL_pending(), or NULL if libpq has no OpenSSL. */
};

/* Loads the library, which is never unloaded.  Fails with EOPNOTSUPP if it is not installed. */
int libpq_load(struct libpq *ret, struct err *e);

#endif
