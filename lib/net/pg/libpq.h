/*
 * libpq: the functions of PostgreSQL's client library, which is loaded at run time.
 *
 * libpq's header is included only for types and constants, so the programs run without the library.
 * Version 12 is the oldest that has all of these functions.  PQresultMemorySize() is never called:
 * it was added in that version, and looking it up rejects older libraries.
 */
#ifndef SHOAL_NET_PG_LIBPQ_H
#define SHOAL_NET_PG_LIBPQ_H

#include <libpq-fe.h>

#include "base/err.h"

/* Each row is the name of a function without "PQ". */
#define LIBPQ_FUNCTIONS(ROW)         \
	ROW(connectStartParams)      \
	ROW(conninfo)                \
	ROW(conninfoFree)            \
	ROW(connectPoll)             \
	ROW(finish)                  \
	ROW(status)                  \
	ROW(transactionStatus)       \
	ROW(host)                    \
	ROW(socket)                  \
	ROW(backendPID)              \
	ROW(connectionNeedsPassword) \
	ROW(errorMessage)            \
	ROW(parameterStatus)         \
	ROW(setErrorVerbosity)       \
	ROW(setNoticeReceiver)       \
	ROW(setnonblocking)          \
	ROW(sendQuery)               \
	ROW(sendQueryParams)         \
	ROW(sendPrepare)             \
	ROW(sendQueryPrepared)       \
	ROW(flush)                   \
	ROW(consumeInput)            \
	ROW(isBusy)                  \
	ROW(getResult)               \
	ROW(notifies)                \
	ROW(freemem)                 \
	ROW(resultStatus)            \
	ROW(resultErrorField)        \
	ROW(resultMemorySize)        \
	ROW(ntuples)                 \
	ROW(cmdTuples)               \
	ROW(getvalue)                \
	ROW(getisnull)               \
	ROW(getssl)                  \
	ROW(clear)

struct libpq {
/* NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is part of a declaration */
#define LIBPQ_MEMBER(name) typeof(PQ##name) *name;
	LIBPQ_FUNCTIONS(LIBPQ_MEMBER)
#undef LIBPQ_MEMBER
	int (*ssl_pending)(const void *ssl); /* SSL_pending(), or NULL if libpq has no OpenSSL. */
};

/* Loads the library, which is never unloaded.  Fails with EOPNOTSUPP if it is not installed. */
int libpq_load(struct libpq *ret, struct err *e);

#endif
