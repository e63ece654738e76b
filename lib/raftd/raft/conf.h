/*
 * conf: the configuration of a cluster, which lists its members and says which of them vote.
 *
 * Pure.  Changes use joint consensus (Raft paper, section 6; Ongaro's thesis, 4.3).  While a
 * configuration is joint, an election or a commit needs both a majority of the old voters and a
 * majority of the new voters, so a single change can replace any set of voters with any other.  A
 * node uses a configuration as soon as it is in its log, whether committed or not.
 *
 * Learners receive the log but do not vote.  `info` holds a member's name and address for the other
 * members.  The core replicates it without interpreting it.
 */
#ifndef SHOAL_RAFTD_RAFT_CONF_H
#define SHOAL_RAFTD_RAFT_CONF_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define RAFT_MEMBERS_MAX 16
#define RAFT_INFO_MAX    119

/* The maximum length of an encoded configuration. */
#define RAFT_CONF_BYTES_MAX (16 + RAFT_MEMBERS_MAX * (16 + RAFT_INFO_MAX))

struct raft_member {
	uint64_t id; /* Never 0, and never reused for another node. */
	bool voter;  /* Set if the member votes in the new configuration. */
	/*
	 * Set if the member votes in the old half of a joint configuration.  Equals `voter` if the
	 * configuration is not joint.
	 */
	bool was_voter;
	/* Set for a learner that the leader will make a voter once it has caught up. */
	bool promote;
	bool leaving; /* Set if the member is removed when the joint configuration ends. */
	uint8_t info_len;
	char info[RAFT_INFO_MAX];
};

/* Members sorted by id.  A voter that is being removed stays while the configuration is joint. */
struct raft_conf {
	bool joint;
	uint32_t count;
	struct raft_member member[RAFT_MEMBERS_MAX];
};

enum raft_change_type {
	/* Add a learner.  With `promote`, it becomes a voter once it has caught up. */
	RAFT_ADD = 1,
	RAFT_PROMOTE, /* Make a learner a voter. */
	RAFT_DEMOTE,  /* Make a voter a learner. */
	RAFT_REMOVE,
	RAFT_SET_INFO
};

struct raft_change {
	enum raft_change_type type;
	uint64_t id;
	bool promote;     /* Used by RAFT_ADD. */
	struct span info; /* Used by RAFT_ADD and RAFT_SET_INFO. */
};

/* Returns the member with the given id, or NULL. */
const struct raft_member *conf_find(const struct raft_conf *c, uint64_t id);

/*
 * Applies `n` changes in order, as a single step, and stores the new configuration in *ret, which
 * may be *from.  The result is joint if the set of voters changes.  A removed learner leaves at
 * once, because no quorum depends on it.
 *
 * Fails with EINVAL if a member is added twice, an unknown member is changed, a voter is promoted,
 * there is no change, no voter would remain, or `from` is joint.  Fails with E2BIG if there are too
 * many members or an info is too long.
 */
int conf_change(const struct raft_conf *from, const struct raft_change *changes, size_t n,
                struct raft_conf *ret, struct err *e);

/*
 * Computes the configuration that follows a joint configuration, in which only the new voters vote.
 */
void conf_leave_joint(const struct raft_conf *from, struct raft_conf *ret);

/*
 * conf_has_quorum() returns true if the members with ack[i] set form a majority of the voters.
 * conf_quorum_index() returns the highest index that a majority has reached, given each member's
 * index.  Both arrays are indexed like c->member.  A joint configuration needs a majority of both
 * the old and the new voters.
 */
bool conf_has_quorum(const struct raft_conf *c, const bool ack[RAFT_MEMBERS_MAX]);
uint64_t conf_quorum_index(const struct raft_conf *c, const uint64_t reached[RAFT_MEMBERS_MAX]);

/*
 * Returns true if so many voters have refused that a quorum is no longer possible.  no[i] is set if
 * member[i] has refused.
 */
bool conf_quorum_is_impossible(const struct raft_conf *c, const bool no[RAFT_MEMBERS_MAX]);

/*
 * Encode and decode a configuration, in the format used in log entries and snapshots.  Each
 * configuration has exactly one encoding.  conf_get() fails with EBADMSG for a configuration that
 * conf_change() cannot produce, and with EPROTONOSUPPORT for another format version.
 */
void conf_put(struct buf *b, const struct raft_conf *c);
int conf_get(struct span bytes, struct raft_conf *ret, struct err *e);

#endif
