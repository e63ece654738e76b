/*
 * redis_links: the Redis client of all tools, which sends a request to one or several servers in
 * parallel.
 *
 *	redis_links_begin_script(), to run one script on all servers, or
 *	redis_links_clear() and redis_links_add(), for separate commands for each server
 *	redis_links_send() for some of the servers
 *	redis_links_poll() until redis_links_count() shows enough replies
 *
 * Replies are valid until the next request begins.  net/links.h manages the connections, and
 * hiredis only parses replies.  Every new connection logs in and selects its database, if the URL
 * asks for that, and nothing more is sent on it if either step fails.
 *
 * A URL of Sentinels or of a Cluster gives a single link, number 0, whose commands go to the right
 * primary (redis_router.h).  All keys of one script must then be in one slot (redis_slots.h).
 *
 * An error reply closes the connection and puts the link in LINK_FAILED, with the error from
 * redis_set_error() as its cause.  See return_error_replies and redis_links_add_optional() for
 * exceptions.
 */
#ifndef SHOAL_NET_REDIS_REDIS_LINKS_H
#define SHOAL_NET_REDIS_REDIS_LINKS_H

#include <hiredis/hiredis.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"
#include "net/links.h"
#include "net/redis/redis_slots.h"
#include "net/redis/redis_url.h"

#define REDIS_LINKS_ARGS    12 /* Maximum number of arguments of a script's EVAL command. */
#define REDIS_LINKS_REPLIES 64 /* Maximum number of replies to one request. */

/*
 * Script prefix that sets `t` to the reply of TIME.  Redis 5 and 6 can be configured so that a
 * script that reads the time may write only after it has called replicate_commands.  TIME is in
 * none of the usual ACL categories, and Redis before 7.2 does not name a command that it refuses.
 */
#define REDIS_READ_TIME                    \
	"pcall(redis.replicate_commands) " \
	"local t = redis.pcall('TIME') "   \
	"if t.err then return {err = t.err .. ' (TIME, which needs +time)'} end "

/*
 * A part of a script that fails with EOPNOTSUPP if the server has evicted keys, and its policy
 * begins with the Lua pattern `policies`.  `what` names the data at risk.  A server that forbids
 * INFO passes.  Asking for that permission first keeps denials out of the ACL log.
 */
#define REDIS_REFUSE_EVICTION(policies, what)                                                   \
	"local function info(section, pattern) "                                                \
	"  if redis.acl_check_cmd and not select(2, pcall(redis.acl_check_cmd, 'INFO')) then "  \
	"return end "                                                                           \
	"  local text = redis.pcall('INFO', section) "                                          \
	"  return type(text) == 'string' and string.match(text, pattern) "                      \
	"end "                                                                                  \
	"local policy = info('memory', '\\nmaxmemory:[1-9].*\\nmaxmemory_policy:(" policies     \
	"%S*)') "                                                                               \
	"if policy and info('stats', '\\nevicted_keys:[1-9]') then "                            \
	"  return {err = 'EVICTING the server has evicted keys, and its maxmemory-policy ' .. " \
	"    policy .. ' can evict " what "; set it to noeviction, or use another server'} "    \
	"end "

struct redis_replies {
	redisReader *reader;
	size_t fed; /* Number of bytes given to the reader since its last complete reply. */
	redisReply *reply[REDIS_LINKS_REPLIES];
	unsigned count;
	/* Bit i is set if command i of the request may fail without failing the link. */
	uint64_t optional;
};

/* The Sentinels or Cluster nodes to ask for the primaries, in the order in which they are tried. */
struct redis_seeds {
	size_t count;
	struct redis_address at[URL_HOSTS_MAX];
};

struct redis_router;

struct redis_links {
	struct links all; /* The connections to the servers, and their states. */
	/*
	 * Pass error replies to the caller instead of failing the link, unless the error means that
	 * the server is unusable: permission is denied, the server is not ready, or it is a Cluster
	 * node or a Sentinel.
	 */
	bool return_error_replies;
	/*
	 * Optional memory of the caller, zeroed at first, in which the nodes that are discovered
	 * outlive these links.
	 */
	struct redis_seeds *seeds;
	/* With Sentinels or a Cluster, retry until the deadline while no primary is available. */
	bool waits_for_failover;
	/* In a Cluster, a command without a key goes to the node that has this slot. */
	unsigned keyless_slot;

	/* The remaining members are private. */
	struct redis_settings settings;
	struct redis_router *router; /* NULL unless the URL names Sentinels or a Cluster. */
	bool is_pool;                /* These links belong to a router, which handles errors. */
	unsigned commands[URL_HOSTS_MAX];
	struct redis_replies replies[URL_HOSTS_MAX];
};

struct redis_count {
	/*
	 * Number of servers whose first reply is a positive integer (yes), or anything else (no).
	 * For an array, the first element counts.
	 */
	unsigned yes, no;
	/* Number of servers that were sent the request and have not replied yet. */
	unsigned pending;
	unsigned failed;
};

/*
 * Initializes a link to each host of the URL, which is borrowed.  Resets all of *l except
 * return_error_replies and seeds.  The caller must call redis_links_close() even after a failure.
 */
int redis_links_open(struct redis_links *l, const struct url *url, struct err *e);
void redis_links_close(struct redis_links *l);

/*
 * Returns the host name or socket path of a server, for messages.  With Sentinels or a Cluster, it
 * is HOST:PORT of the server that was used last.
 */
const char *redis_links_address(const struct redis_links *l, size_t i);

/* Returns true if the lookup of any server's name is in progress. */
bool redis_links_is_resolving(const struct redis_links *l);

/*
 * Starts a new request that runs a script by EVAL on every server, with one key and a
 * NULL-terminated list of arguments.
 */
void redis_links_begin_script(struct redis_links *l, const char *script, const char *key,
                              const char *const *args);

/* Starts a new, empty request.  Add commands for individual servers with redis_links_add(). */
void redis_links_clear(struct redis_links *l);
void redis_links_add(struct redis_links *l, size_t i, const struct span *args, size_t count);

/*
 * Adds a command whose failure the caller can tolerate.  An error reply to it fails the link only
 * if the login is missing or wrong.
 */
void redis_links_add_optional(struct redis_links *l, size_t i, const struct span *args,
                              size_t count);

/* Returns the argument for a script: "off" if the URL accepts that the server evicts keys. */
const char *redis_eviction_argument(const struct url *url);

/*
 * Sends the current request to server i.  redis_links_send_all() sends it to all servers that were
 * not sent it yet.
 */
void redis_links_send(struct redis_links *l, size_t i);
void redis_links_send_all(struct redis_links *l);

/*
 * Waits until any server with a pending request is ready, and handles its input and output.
 * Returns false if the deadline has passed or no request is pending.
 */
bool redis_links_poll(struct redis_links *l, int64_t deadline_ns);

/*
 * Sends the current request to the only server, and waits for all replies.  Returns 0, or -1 with
 * the link's `why`.  A timeout also fails the link.  The code of the link's `cause` is EAGAIN if
 * Sentinels or a Cluster have replied, but the primary is not available.
 */
int redis_links_run(struct redis_links *l, int64_t deadline_ns, struct err *e);

/* Makes an error of redis_links_run() a tool's error, with its code for an outage.  Returns -1. */
int redis_links_convert_error(struct err *e, int unavailable);

/* Works like links_receive() on the connection that was used last. */
int redis_links_receive(struct redis_links *l, int64_t deadline_ns, struct err *e);

/*
 * For visiting every primary of a Cluster: after a request with keyless_slot 0, each call moves
 * keyless_slot to another primary.  Returns false, and resets keyless_slot, if no primary is left.
 */
bool redis_links_next_primary(struct redis_links *l);

struct redis_count redis_links_count(const struct redis_links *l);

/*
 * Returns true if the first reply from server i is a positive integer, or an array that starts with
 * a positive integer.
 */
bool redis_links_reply_is_positive(const struct redis_links *l, size_t i);

/*
 * Returns reply number n from server i, or NULL if the server has not sent all its replies or there
 * is no such reply.
 */
const redisReply *redis_links_reply(const struct redis_links *l, size_t i, unsigned n);

#endif
