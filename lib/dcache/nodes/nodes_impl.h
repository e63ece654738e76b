/*
 * nodes_impl: the internals of the distributed cache.
 *
 * Results and values are stored on unmodified memcached or Redis servers, called nodes, which do
 * not know of each other.  Replication is done entirely by the clients.  batch.c sends commands to
 * several nodes in parallel, in the protocol of memcached.c or redis.c.  health.c tracks which
 * nodes are down.  copies.c compares and writes the copies of a key (dcache/cell.h).  result.c,
 * pieces.c, lease.c, value.c and nodes.c implement the operations of dcache/store.h.
 */
#ifndef SHOAL_DCACHE_NODES_NODES_IMPL_H
#define SHOAL_DCACHE_NODES_NODES_IMPL_H

#include "dcache/cell.h"
#include "dcache/place.h"
#include "dcache/store.h"
#include "net/memcache/memcache_links.h"
#include "net/redis/redis_links.h"

#define NODES_COPIES_MAX   4
#define NODES_OPS_MAX      MEMCACHE_LINKS_REPLIES /* Maximum commands for one node in one batch. */
#define NODES_KEY_MAX      (MEMCACHE_KEY_MAX + 1)
#define NODES_NAME_MAX     (URL_HOST_LEN_MAX + 10)
/* Size of a piece of a large result.  memcached accepts items of up to 1 MiB. */
#define NODES_PIECE        (1000u << 10)
/* Smallest piece size, for a memcached with a lower limit. */
#define NODES_PIECE_MIN    (NODES_PIECE / 16)
/* A larger result is stored in pieces, separately from its cell. */
#define NODES_INLINE_MAX   (64u << 10)
#define NODES_RESERVED_S   86400
#define NODES_TOMBSTONE_NS (30 * INT64_C(86400000000000))
/* The extended timeout; see rides_out_pauses. */
#define NODES_PAUSE_NS     (2 * INT64_C(1000000000))
#define NODES_TRIES        8 /* Maximum tries when other clients write the same key concurrently. */

/* ---- Commands for one server, and their results. */

/*
 * A compare-and-swap (CAS) token for the state that was read.  A write with this token does nothing
 * if the key was changed or removed since then.
 */
struct node_cas_token {
	bool is_set; /* If false, the write is unconditional. */
	uint64_t cas;
	char head[CELL_LEN]; /* For Redis, the first bytes of the value serve as the token. */
	size_t head_len;
};

enum node_verb {
	NODE_LOOK, /* Read the value and its CAS token. */
	/* Like NODE_LOOK, but create a placeholder if the key is missing, to get a token. */
	NODE_RESERVE,
	NODE_PUT,  /* Write if the token matches, and get a new token. */
	NODE_DROP, /* Delete if the token matches. */
	NODE_SET,  /* This verb and the following ones work on plain values, without tokens. */
	NODE_GET,
	NODE_DEL,
	NODE_TOUCH,
	NODE_INCR,
	NODE_MEASURE, /* Get the size and remaining time to live. */
	NODE_INFO,    /* Get the server's statistics. */
};

enum node_result {
	NODE_SILENT,  /* The node did not reply. */
	NODE_YES,     /* The command succeeded, or the value was found. */
	NODE_NO,      /* The key is missing, or the token does not match. */
	NODE_REFUSED, /* The server replied with an error, whose text is in `value`. */
};

struct node_op {
	enum node_verb verb;
	struct span key;
	struct span data;            /* The data to write. */
	struct node_cas_token token; /* The token to compare with, which the reply may replace. */
	int64_t ttl_ns;              /* Time to live, or 0 for no expiry. */
	/* INCR: the amount to add, and then the new value.  MEASURE: the size in bytes. */
	uint64_t number;
	enum node_result result;
	/* With NODE_REFUSED: the server is configured in a way that can never work. */
	bool is_unfit;
	struct span value; /* The data of the reply, valid until the next batch. */
	int64_t left_ns;   /* MEASURE: the remaining time to live, or -1 for no expiry. */
};

struct cache_nodes;

struct node_kind {
	uint16_t port;
	int (*start)(struct cache_nodes *n, struct err *e);
	void (*end)(struct cache_nodes *n);
	void (*begin)(struct cache_nodes *n);
	void (*put)(struct cache_nodes *n, size_t i, const struct node_op *op);
	void (*send)(struct cache_nodes *n, size_t i, unsigned count);
	/* Stores the result of the k-th reply of node i in *op. */
	void (*get)(struct cache_nodes *n, size_t i, unsigned k, struct node_op *op);
	/* The server's statistics that `dcache nodes` and `dcache stat` show. */
	const char *const *info; /* Pairs of the server's name and our name, terminated by NULL. */
};

/*
 * Defines a kind of server.  Its file must define functions with these names, and the array `info`.
 */
#define NODE_KIND(name, its_port)                                  \
	const struct node_kind name = {.port = (its_port),         \
	                               .start = open_node_links,   \
	                               .end = close_node_links,    \
	                               .begin = begin_node_batch,  \
	                               .put = encode_node_command, \
	                               .send = send_node_commands, \
	                               .get = parse_node_reply,    \
	                               .info = info}

extern const struct node_kind node_memcached, node_redis;

/* ---- The set of all servers. */

/* The last heartbeat that was seen from another process that holds the lease. */
struct seen_heartbeat {
	uint64_t writer, beat;
	int64_t since_ns; /* Time of clock_mono_ns() when this heartbeat was first seen, or 0. */
};

enum node_evictions { EVICTIONS_UNKNOWN, EVICTIONS_NONE, EVICTIONS_SOME };

struct copies_view {
	struct span key;
	size_t count;                  /* Number of copies. */
	size_t node[NODES_COPIES_MAX]; /* The node of each copy. */
	struct cell_copy copy[NODES_COPIES_MAX];
	struct node_cas_token token[NODES_COPIES_MAX];
	/* The raw value of each copy, valid until the next batch. */
	struct span value[NODES_COPIES_MAX];
};

/* The lease of this process, and the result that it is computing. */
struct node_lease {
	bool is_held;
	char key[NODES_KEY_MAX], lease_key[NODES_KEY_MAX];
	uint64_t version, writer, beat;
	struct copies_view view; /* The copies of the result when the lease was acquired. */
	struct node_cas_token token[NODES_COPIES_MAX]; /* CAS tokens of the lease on each node. */
};

struct cache_nodes {
	struct cache cache;
	const struct url *url;
	const struct node_kind *kind;
	struct links *links; /* Points into by.memcache or by.redis. */
	union {
		struct memcache_links memcache;
		struct redis_links redis;
	} by;
	struct placement place;
	size_t count, copies;
	int64_t timeout_ns; /* A node that is silent for this long counts as unreachable. */
	/* The user has set the timeout, so a call may take that long even beyond its deadline. */
	bool has_user_timeout;
	/* All nodes of the last batch have replied, so the next batch gets the full timeout. */
	bool all_replied;
	/* The lease is being renewed while the command runs, so the deadline is not extended. */
	bool is_renewing;
	/*
	 * Set once the command is running here or elsewhere, since giving up would run it again.
	 * Until any node replies, a batch then waits for NODES_PAUSE_NS and ignores the breakers.
	 */
	bool rides_out_pauses;
	/* Extra time for each byte transferred, or 0 for the default in batch.c. */
	int64_t byte_ns;
	uint64_t random; /* State of the random generator (prng.h). */
	const char *host_dir;
	int health_dir;      /* Descriptor of the directory `nodes` in host_dir, or -1. */
	struct err why;      /* The last error of any node. */
	bool was_refused;    /* That error is an error reply from the server. */
	unsigned lost_races; /* Races for a lease that were lost since a holder was last seen. */
	enum node_evictions evictions[URL_HOSTS_MAX];
	struct node_lease lease;
	char seen_id[CACHE_ID_LEN];
	/* Heartbeats of the lease for seen_id, on each of its nodes. */
	struct seen_heartbeat seen[NODES_COPIES_MAX];
	struct node_health {
		/* This process skips the node until this time of clock_mono_ns(). */
		int64_t skip_until_ns;
		/* Descriptor whose lock makes this process the breaker's probe, or -1. */
		int probe;
	} health[URL_HOSTS_MAX];
	unsigned ops[URL_HOSTS_MAX]; /* Number of commands that are queued for each node. */
	struct node_op op[URL_HOSTS_MAX][NODES_OPS_MAX];
	char mark_key[URL_HOSTS_MAX][NODES_KEY_MAX];
};

/* Builds the key of the result with this id. */
struct span nodes_result_key(char to[NODES_KEY_MAX], const char *id);
/* Formats the name of node i as HOST:PORT. */
void nodes_format_name(const struct cache_nodes *n, size_t i, char ret[NODES_NAME_MAX]);
/* After NODE_INFO: returns true if the node has evicted items since it was started. */
bool nodes_has_evicted(const struct cache_nodes *n, size_t i);
uint64_t nodes_random(struct cache_nodes *n);
uint64_t nodes_now_us(void);

/* ---- batch.c */

void nodes_begin_batch(struct cache_nodes *n);
/* Queues a command for node i.  The key and data are borrowed until the next batch. */
struct node_op *nodes_add_command(struct cache_nodes *n, size_t i, enum node_verb verb,
                                  struct span key);
/*
 * Sends the queued commands, and waits until all nodes have replied or timed out.  Returns the
 * number of nodes that have replied.
 */
unsigned nodes_run_batch(struct cache_nodes *n, int64_t deadline_ns);
/*
 * Runs a batch that sends the same command to the nodes of the copies in the bit mask `to`.
 * Returns the number of nodes that have replied.
 */
unsigned nodes_send_to_copies(struct cache_nodes *n, const struct copies_view *v, unsigned to,
                              enum node_verb verb, struct span key, int64_t deadline_ns);
/*
 * Runs a batch that sends `op` to the nodes of the copies in `to`.  Unless `tokens` is NULL, each
 * command has the CAS token of its copy, and a write that succeeds updates that token.
 */
void nodes_write_to_copies(struct cache_nodes *n, const struct copies_view *v, unsigned to,
                           struct node_op op, struct node_cas_token *tokens, int64_t deadline_ns);
/* Returns those copies in `among` whose first command in the last batch had this result. */
unsigned nodes_select_copies(const struct cache_nodes *n, const struct copies_view *v,
                             unsigned among, enum node_result result);
/*
 * Fails with the last error of a node: CACHE_UNAVAILABLE, CACHE_UNSUPPORTED, EOPNOTSUPP or EPERM.
 */
int nodes_fail_unavailable(const struct cache_nodes *n, struct err *e);

/* ---- health.c: the state of the nodes, shared by all processes of a user on this host. */

void health_open(struct cache_nodes *n, const char *host_dir);
void health_close(struct cache_nodes *n);
/*
 * Returns true if node i should be contacted.  If so, report with health_record() whether it has
 * replied in time.
 */
bool health_allows(struct cache_nodes *n, size_t i);
void health_record(struct cache_nodes *n, size_t i, bool has_replied);
/* Returns the time until node i is tried again, for display, or 0 if it is not being skipped. */
int64_t health_retry_delay_ns(struct cache_nodes *n, size_t i);

/* ---- copies.c */

/*
 * Reads the copies of a key from its nodes into *v.  With `reserve`, missing copies get CAS tokens
 * too, so that a later write fails if the key is written or removed in between.  Fails if no node
 * replies.
 */
int nodes_read_copies(struct cache_nodes *n, struct span key, bool reserve, struct copies_view *v,
                      int64_t deadline_ns, struct err *e);

/*
 * Writes a cell and its value to the copies in the bit mask `to`, using and updating the CAS tokens
 * of the view.  Returns the mask of the copies that stored it.  *ret_unreachable gets the copies
 * whose nodes did not reply, and *ret_refused those whose nodes replied with an error and hold
 * nothing now.  The pieces of the replaced cells are deleted.
 */
unsigned nodes_write_copies(struct cache_nodes *n, struct copies_view *v, unsigned to,
                            struct span packet, int64_t ttl_ns, unsigned *ret_unreachable,
                            unsigned *ret_refused, int64_t deadline_ns);

/*
 * Invalidates the copies in the mask `unreachable`, which may be outdated, by writing marks on the
 * nodes of the copies in `on`.  Returns false if no node has stored the marks, so that a later
 * reader may get outdated data.
 */
bool nodes_invalidate_copies(struct cache_nodes *n, const struct copies_view *v,
                             unsigned unreachable, unsigned on, int64_t deadline_ns);

/*
 * Writes a tombstone whose version is greater than all existing versions and than `above`, so that
 * no earlier result is served any more.  Returns that version, or 0 with an error if the removal is
 * not certain.  With only_new, an existing cell is kept and its version is returned.  *ret_existed
 * is set if a result existed.
 */
uint64_t nodes_write_tombstone(struct cache_nodes *n, struct span key, uint64_t above,
                               bool only_new, bool *ret_existed, int64_t deadline_ns,
                               struct err *e);

/* ---- pieces.c: the pieces of large results. */

uint64_t pieces_count(const struct cell *c);
struct span pieces_key(char to[NODES_KEY_MAX], struct span key, const struct cell *c,
                       uint64_t number);
/* Deletes the pieces of a cell from the copies in the bit mask `from`. */
void pieces_delete(struct cache_nodes *n, const struct copies_view *v, unsigned from,
                   const struct cell *c, int64_t deadline_ns);

/* ---- The operations of dcache/store.h. */

int nodes_read_result(struct cache *c, const char *id, struct buf *ret,
                      struct cache_archive *archive, int64_t deadline_ns, struct err *e);
int nodes_write_result(struct cache *c, struct buf *result, const struct cache_archive *archive,
                       int64_t keep_ns, int64_t deadline_ns, struct err *e);
int nodes_remove_result(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);
int nodes_acquire_lease(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);
void nodes_renew_lease(struct cache *c, int64_t deadline_ns);
int nodes_wait_for_lease(struct cache *c, const char *id, int64_t deadline_ns, struct err *e);
void nodes_release_lease(struct cache *c);
/*
 * Returns the version that the result of the current lease holder will have, or 0 if there is no
 * holder.
 */
uint64_t nodes_holder_version(struct cache_nodes *n, const char *id, int64_t deadline_ns);
void nodes_execute_ops(struct cache *c, struct cache_op *ops, size_t count, int64_t deadline_ns);

#endif
