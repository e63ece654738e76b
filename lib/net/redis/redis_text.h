/*
 * redis_text: builds the login command for a Redis server, and classifies its error replies.
 *
 * Pure.  Redis 5 to 8 and Valkey are supported.  They word the same error differently, and
 * differently again if it occurs in a script.
 */
#ifndef SHOAL_NET_REDIS_REDIS_TEXT_H
#define SHOAL_NET_REDIS_REDIS_TEXT_H

#include <stddef.h>

#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"

#define REDIS_LOGIN_ARGS 3

#define REDIS_CLUSTER_ADVICE "it is a node of a Redis Cluster; use redis+cluster:// and database 0"

/*
 * Builds the AUTH command in `ret`, and returns its number of arguments.  The arguments are
 * borrowed from `url` and `password`.
 */
size_t redis_build_auth_command(const struct url *url, struct span password,
                                struct span ret[REDIS_LOGIN_ARGS]);

enum redis_error {
	REDIS_ERROR_OTHER,
	REDIS_ERROR_PASSWORD,  /* The password is wrong or missing. */
	REDIS_ERROR_RIGHTS,    /* The user may not use a command, key or channel. */
	REDIS_ERROR_TEMPORARY, /* The server is loading, full, busy or a replica. */
	REDIS_ERROR_DATA,      /* The key holds data that a script does not expect. */
	REDIS_ERROR_CLUSTER,   /* The key is on another node of a Redis Cluster. */
	REDIS_ERROR_COMMAND,   /* The command is disabled, or the server is a Sentinel. */
	REDIS_ERROR_EVICTING,  /* A script has refused a server that evicts its keys. */
	REDIS_ERROR_NONE       /* A password was given, but the server does not require a login. */
};

enum redis_error redis_classify_error(const char *error);

/*
 * Returns true if the server has refused a command because it is not, or not yet, a working
 * primary.  The command had no effect, and a failover can make it succeed.
 */
bool redis_is_failover_error(const char *error);

/*
 * Sets *e from an error reply, and returns -1.  The message quotes the server.  The code is EPERM
 * for a wrong password or a missing permission, EOPNOTSUPP for a Redis Cluster or a Sentinel, and
 * EPROTO otherwise.
 */
int redis_set_error(const char *error, struct err *e);

#endif
