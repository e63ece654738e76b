/*
 * redis_router: sends the commands of a request to the primaries that Sentinels or a Cluster name.
 *
 * This header is internal to redis_links.h, whose caller sees a single link.  A request passes
 * through these phases, as often as necessary:
 *
 *	FINDING   ask one seed after another for the primaries (redis_finder.c)
 *	SENDING   send each unfinished command to the owner of its slot, to all nodes in parallel
 *	PAUSED    wait before the next round
 *
 * Behind Sentinels, one primary owns all slots.  A command is sent again only if it certainly has
 * not run, if links.h would send it again to a single server, or if its node has been replaced
 * while it did not reply and the caller tolerates repetitions.
 */
#ifndef SHOAL_NET_REDIS_REDIS_ROUTER_H
#define SHOAL_NET_REDIS_REDIS_ROUTER_H

#include <errno.h>

#include "net/redis/redis_links.h"

/* Connections to servers whose addresses become known at run time (redis_pool.c). */
struct redis_pool {
	struct redis_links links;
	struct url url;
	struct redis_address address[URL_HOSTS_MAX];
	/* The link that is given to the next new address, unless it is in use. */
	size_t next_victim;
	bool has_login; /* The greeting contains the login, if the URL has one. */
};

struct redis_finder {
	struct redis_pool *pool;
	size_t asked;                /* Number of seeds that have been sent the request. */
	size_t link[URL_HOSTS_MAX];  /* The link in the pool for each of these seeds. */
	bool is_done[URL_HOSTS_MAX]; /* That seed's reply or failure has been handled. */
	size_t unknown;              /* Number of Sentinels that do not know the primary's name. */
	int64_t next_ns;             /* When to ask the next seed as well. */
	struct err why;
};

enum redis_phase { REDIS_FINDING, REDIS_SENDING, REDIS_PAUSED };

struct routed_command {
	size_t end; /* Offset of the end of the encoded command in the request. */
	unsigned slot;
	bool is_sent; /* It is a part of the current round. */
	size_t link;
	unsigned reply; /* Its position among the replies of that link. */
	bool is_asked;  /* The last reply was an ASK redirection to `asked_node`. */
	struct redis_address asked_node;
};

struct redis_router {
	struct redis_links *owner;
	struct redis_seeds *seeds, own_seeds;
	struct redis_slot_map map;
	bool is_map_valid;
	int64_t found_ns; /* When a seed last confirmed the map. */
	struct redis_pool nodes;
	/* The links to Sentinels.  A Cluster needs them only while `nodes` waits for replies. */
	struct redis_pool seed_links;
	int64_t search_bytes; /* The bytes that `seed_links` had transferred at the last search. */
	struct redis_finder finder;
	size_t last_link; /* The link in `nodes` of the last reply or failure. */
	struct url_host shown;
	char shown_name[URL_HOST_LEN_MAX + sizeof("[]:65535")];

	/* The state of the current request. */
	enum redis_phase phase;
	int64_t began_ns;
	int64_t until_ns; /* The end of a pause, or of the wait for Sentinels to confirm the map. */
	int64_t recheck_ns; /* When to ask the seeds whether the silent nodes have been replaced. */
	bool is_rechecking;
	unsigned lookups, redirects, pauses;
	bool may_resend;       /* A command that may have run can be sent again. */
	struct err last_error; /* The reason for the last retry. */
	struct routed_command command[REDIS_LINKS_REPLIES];
};

/* ---- redis_links.c */

extern const struct links_kind redis_kind;

/* Adds the login of a URL to the greeting, and the selection of `database` unless it is empty. */
int redis_add_login(struct redis_links *l, const struct url *url, struct span database,
                    struct err *e);
/* Adds a step to the greeting that fails with EAGAIN on a replica. */
void redis_add_role_check(struct redis_links *l);
/* Checks the reply of server i to command n, and returns -1 if the reply fails the link. */
int redis_check_reply(struct redis_links *l, size_t i, unsigned n, const redisReply *reply,
                      struct err *e);
void redis_free_replies(struct links *all, size_t i);

/* ---- redis_pool.c */

/* Initializes a pool that uses the TLS settings of `owner`. */
void redis_pool_init(struct redis_pool *p, const struct redis_links *owner);
/* Returns the link for an address, or -1 if the current request uses all links. */
int redis_pool_link(struct redis_pool *p, const struct redis_address *address);
bool redis_pool_has_pending(const struct redis_pool *p);
/* Closes the connections on which a reply is outstanding. */
void redis_pool_abandon(struct redis_pool *p);
int64_t redis_pool_bytes_transferred(const struct redis_pool *p);

/* ---- redis_finder.c */

enum finder_result { FINDER_WAITING, FINDER_FOUND, FINDER_FAILED };

int redis_finder_open(struct redis_router *r, struct err *e);
/* Starts a search that uses the links of this pool. */
void redis_finder_begin(struct redis_router *r, struct redis_pool *pool);
/* Handles the replies so far, and asks further seeds.  Sets the map, or else finder.why. */
enum finder_result redis_finder_advance(struct redis_router *r);
/* Makes the next search start at another seed, because the last seed's reply may be outdated. */
void redis_finder_rotate_seeds(struct redis_router *r);
/* Makes this address the name of the owner's link in messages. */
void redis_router_show(struct redis_router *r, const struct redis_address *address);
/* Sets the error for a search that has run out of time. */
void redis_finder_time_out(const struct redis_router *r, struct err *e);

/* ---- redis_router.c */

/* The code of the error with which a link fails if its node has been replaced. */
#define REDIS_REPLACED ESTALE

int redis_router_open(struct redis_links *l, struct err *e);
void redis_router_close(struct redis_links *l);
/* Records command n, which has just been appended to the owner's request. */
void redis_router_add(struct redis_router *r, unsigned n, const struct span *args, size_t count);
void redis_router_send(struct redis_router *r);
/* Gives up the pending request, and sets *e to the reason why it is not finished. */
void redis_router_time_out(struct redis_router *r, struct err *e);

#endif
