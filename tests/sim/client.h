/* client: the simulated clients, which each run one operation at a time, and their histories. */
#ifndef SHOAL_SIM_CLIENT_H
#define SHOAL_SIM_CLIENT_H

#include "base/buf.h"
#include "linearizability/lin.h"
#include "raftd/kv/command.h"
#include "raftd/kv/result.h"
#include "world.h"

#define CLIENTS_MAX     16
#define KEYS            8 /* the keys are named k0 to k7 */
#define LOCKS           3 /* the locks are named l0 to l2 */
#define LOCK_TTL_MAX_MS 12000

enum op_kind {
	OP_PUT,
	OP_GET,
	OP_GET_LOCK,
	OP_STALE,
	OP_CAS,
	OP_DELETE,
	OP_DELETE_CAS,
	OP_TXN,
	OP_ONCE,
	OP_SESSION,
	OP_RENEW,
	OP_DESTROY,
	OP_LOCK,
	OP_UNLOCK,
	OP_KINDS
};

struct client_history {
	struct lin_op *ops;
	size_t count, cap;
};

struct sim_client {
	unsigned place;
	uint64_t name; /* its id in the history; changes after an unknown outcome */
	uint64_t op;   /* the number of the current operation, or 0 */
	enum op_kind kind;
	unsigned key, key2; /* indexes of histories; the locks follow the keys */
	size_t at, at2;     /* the operation's positions in these histories */
	uint64_t value;
	uint64_t begun, sent, patience_ns;
	unsigned tries;
	bool may_be_done; /* an earlier attempt got no reply */
	uint64_t guess;   /* the id of the presumed leader */
	struct buf command;
	uint64_t versions[KEYS];                   /* the version last read of each key */
	uint64_t session, session_ttl_ns, renewed; /* session is 0 without a session */
	uint64_t ending;                           /* the session last requested */
	int lock;                                  /* the key of the held lock, or -1 */
	uint64_t once_name, once_seq;
	uint64_t served; /* when the last completed request was sent */
};

struct clients {
	struct sim_client client[CLIENTS_MAX];
	unsigned count;
	struct client_history history[KEYS + LOCKS];
	uint64_t next_op, next_value, next_session, next_once, next_name;
	unsigned last_key; /* the key of the last completed write */
	bool stop;
	size_t pad; /* the maximum padding after the number in a value */
};

/* A request from a client to a node. */
struct request {
	uint64_t op;
	uint64_t node; /* the id of the destination node */
	bool reads, stale;
	unsigned key;
	size_t len;
	char bytes[];
};

enum client_outcome {
	OUTCOME_DONE,
	OUTCOME_REFUSED, /* the request had no effect; retry at another node */
	OUTCOME_NEVER    /* another leader has overwritten the entry */
};

struct client_answer {
	uint64_t op;
	enum client_outcome outcome;
	uint64_t leader; /* a hint at the current leader */
	uint8_t code;
	uint64_t modify, fence;
	uint64_t value, version, owner; /* the result of a read */
};

/* A proposal whose entry is not applied yet. */
struct pending {
	struct raft_point at;
	unsigned client;
	uint64_t op;
};

/* The name of a key or lock, by its number. */
struct span client_key(unsigned number, char name[8]);

/* op.c: chooses the next operation, encodes its command, and adds it to the histories. */
void op_choose(struct world *w, struct sim_client *c);
/* Records the reply in the history and in the client's state. */
void op_done(struct world *w, struct sim_client *c, const struct client_answer *a);
/* Abandons an operation whose outcome is unknown. */
void op_unknown(struct world *w, struct sim_client *c);
/* Abandons an operation that is known to have had no effect. */
void op_drop(struct world *w, struct sim_client *c);

#endif
