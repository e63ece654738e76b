/*
 * etcd_link: sends requests to etcd's JSON gateway (version 3.4 or later), and maintains one etcd
 * lease.
 *
 * Any node that believes it is the leader renews a lease, even if it has been partitioned away and
 * replaced.  A renewal therefore counts only after a later request that needs a majority was
 * handled in the same Raft term; see etcd_link_confirms_renewal().
 *
 * The error codes are those of dlock/lock.h.
 */
#ifndef SHOAL_DLOCK_ETCD_ETCD_LINK_H
#define SHOAL_DLOCK_ETCD_ETCD_LINK_H

#include "base/json/json_each.h"
#include "dlock/lock.h"
#include "net/client/httpc.h"
#include "net/secure/tls_client.h"

struct etcd_link {
	struct url url; /* The store's URL, converted for httpc.  Its strings are borrowed. */
	struct tls_client_config tls;
	struct httpc *http;
	bool has_replied;
	struct buf token; /* The access token that etcd issued for the user's password, or empty. */
	/*
	 * Raft term of the node that last renewed the lease.  It is 0 for a new lease, which a
	 * majority has already confirmed.
	 */
	uint64_t term;

	/* Callers may read the following members. */
	uint64_t lease; /* Id of the lease, or 0 if there is none. */
	/* Duration of the lease, in whole seconds because etcd counts in seconds. */
	int64_t ttl_ns;
	int64_t renew_ns; /* When a waiter should renew the lease, by clock_mono_ns(). */
};

/*
 * Prepares the link without sending a request.  The URL is borrowed until etcd_link_close(), which
 * also revokes the lease.
 */
int etcd_link_open(struct etcd_link *l, const struct url *store, const struct lock_options *options,
                   struct err *e);
void etcd_link_close(struct etcd_link *l); /* Also accepts a zeroed struct. */

/*
 * Sends a request and returns the HTTP status.  The reply *ret is borrowed until the next request.
 * Returns -1 with EPERM for the statuses 401 and 403, or with a code of dlock/error.h if there is
 * no reply.  For a streaming request, ECANCELED and ETIMEDOUT are passed on unchanged.
 */
int etcd_link_send(struct etcd_link *l, struct httpc_request *r, const struct http_in **ret,
                   struct err *e);

/*
 * Posts `body` to `path`, frees the body, and parses the reply into *d, which is borrowed until the
 * next request.  Returns 1 on success, 0 for status 404 (the lease does not exist), or -1 on error.
 * A deletion is never repeated, because a second reply would not show what the first request did.
 */
int etcd_link_call(struct etcd_link *l, const char *path, struct buf *body, int64_t deadline_ns,
                   struct json_doc *d, struct err *e);

/*
 * Works like etcd_link_call() for a request that involves no lease, so that status 404 is an error.
 * Returns 1 on success or -1 on error.
 */
int etcd_link_call_ok(struct etcd_link *l, const char *path, struct buf *body, int64_t deadline_ns,
                      struct json_doc *d, struct err *e);

/*
 * Sends the range request in `body`.  Returns 1 and sets *ret to an iterator over the keys, 0 if
 * there are no keys, or -1 on error.
 */
int etcd_link_get_range(struct etcd_link *l, struct buf *body, int64_t deadline_ns,
                        struct json_each *ret, struct err *e);

/* Sets LOCK_DAMAGED for a reply that is not in etcd's format, and returns -1. */
int etcd_link_bad_reply(const struct etcd_link *l, struct err *e);

/* Works like etcd_link_call() for a request that consists of the id of a lease. */
int etcd_link_call_lease(struct etcd_link *l, const char *path, uint64_t lease, int64_t deadline_ns,
                         struct json_doc *d, struct err *e);

/* Appends a member with a key or a value, which etcd expects in base64. */
void etcd_add_bytes(struct buf *to, const char *member, struct span bytes);

/*
 * Renews the lease, or creates a new lease if we have none or it has expired.  Returns 1 if it was
 * renewed, 0 if it was created, or -1 on error.
 */
int etcd_link_ensure_lease(struct etcd_link *l, int64_t deadline_ns, struct err *e);

/* Renews the lease.  Returns 1 on success, 0 if the lease has expired, or -1 on error. */
int etcd_link_renew(struct etcd_link *l, int64_t deadline_ns, struct err *e);

/* Revokes the lease, which deletes the keys that are attached to it.  Returns false on error. */
bool etcd_link_revoke(struct etcd_link *l, int64_t deadline_ns);

/*
 * Returns true if `reply` comes from the same Raft term as the last renewal, which proves that the
 * real leader renewed the lease.  It must be the reply to a later request that needs a majority.
 */
bool etcd_link_confirms_renewal(const struct etcd_link *l, const struct json_value *reply);

#endif
