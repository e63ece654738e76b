/*
 * model: the sequential specification of one key of a store.
 *
 * Pure.  A key has a value, a version and, if it is a lock, an owner.  All three are numbers, so
 * the caller interns strings.  Two numbers are reserved: LIN_NONE means an absent key or no owner,
 * and LIN_ANY means unknown.  The model matches single keys of raftd, Consul and etcd.
 *
 * The version in the reply to a write must be greater than all earlier versions, or may be equal if
 * the write changed nothing.  If the reply has no version, the key's version becomes LIN_ANY with a
 * lower bound, until a later reply reveals it.  A refused compare of versions always fits LIN_ANY
 * and reveals nothing, so in that case the model allows a little more than the store does.
 */
#ifndef SHOAL_LINEARIZABILITY_MODEL_H
#define SHOAL_LINEARIZABILITY_MODEL_H

#include <stdint.h>

#define LIN_NONE  UINT64_C(0)
#define LIN_ANY   UINT64_MAX
#define LIN_NEVER UINT64_MAX /* the return time of an operation without a reply */

/*
 * "Writes value" below: the key then has op->value and the version from the reply.  In an
 * acquire, a release and a drop, LIN_ANY as the value leaves value and version as they are.
 */
enum lin_kind {
	LIN_GET,            /* returns value, version and owner, each LIN_ANY if unknown */
	LIN_PUT,            /* writes value */
	LIN_CAS,            /* if the key's value is `expect` (LIN_NONE: absent), writes value */
	LIN_CAS_VERSION,    /* like LIN_CAS, but compares the version (0: absent) */
	LIN_DELETE,         /* clears value and owner; LIN_NO means the key was absent */
	LIN_DELETE_VERSION, /* deletes if the version is `expect`; also LIN_OK if absent */
	LIN_ACQUIRE,        /* if `owner` or nobody owns it: owner = op->owner, writes value */
	LIN_RELEASE,        /* if `owner` owns it: no owner, writes value */
	LIN_DROP,           /* a session ends: like release, but also fits a non-owner */
	LIN_KINDS
};

enum lin_result {
	LIN_UNKNOWN, /* no reply: it may take effect at any time after its call, or never */
	LIN_OK,
	LIN_NO, /* refused, without any change */
};

/*
 * An operation, which took effect at one moment in the closed interval [call_ns, ret_ns].  Two
 * operations that share a timestamp are concurrent.  `client` is used only in reports.
 */
struct lin_op {
	uint64_t call_ns;
	uint64_t ret_ns;  /* >= call_ns; not looked at when the result is LIN_UNKNOWN */
	uint64_t value;   /* the value written, or the value that a get returned */
	uint64_t expect;  /* the value or version that a compare expects */
	uint64_t version; /* the version in the reply, or LIN_ANY */
	uint64_t owner;   /* the acquiring or releasing session, or the owner that a get saw */
	uint64_t client;
	uint8_t kind;   /* enum lin_kind */
	uint8_t result; /* enum lin_result */
};

struct lin_state {
	uint64_t value;
	uint64_t version; /* 0 if the key is absent; LIN_ANY if unknown, but above floor */
	uint64_t floor;   /* later versions must exceed it; 0 if the version is known */
	uint64_t owner;
};

/* Returns an operation that has no reply yet, with its values set to LIN_ANY. */
static inline struct lin_op lin_op(enum lin_kind kind, uint64_t client, uint64_t call_ns)
{
	return (struct lin_op){
	    .call_ns = call_ns,
	    .ret_ns = LIN_NEVER,
	    .value = LIN_ANY,
	    .expect = LIN_ANY,
	    .version = LIN_ANY,
	    .owner = LIN_ANY,
	    .client = client,
	    .kind = (uint8_t)kind,
	    .result = LIN_UNKNOWN,
	};
}

/* Returns the state of a key that was never written: absent, version 0, no owner. */
static inline struct lin_state lin_absent(void)
{
	return (struct lin_state){.value = LIN_NONE, .version = 0, .floor = 0, .owner = LIN_NONE};
}

static inline bool lin_state_is(const struct lin_state *a, const struct lin_state *b)
{
	return a->value == b->value && a->version == b->version && a->floor == b->floor &&
	       a->owner == b->owner;
}

/*
 * Returns true and updates *s if the operation can have its result in this state.  Otherwise *s is
 * unchanged.  An operation of unknown outcome fits only if it changes the state, because it is
 * otherwise equivalent to an operation that never happened.
 */
bool lin_step(const struct lin_op *op, struct lin_state *s);

#endif
