/* member_events: logs when members join, leave or change their address. */
#ifndef SHOAL_RAFTD_MEMBER_EVENTS_H
#define SHOAL_RAFTD_MEMBER_EVENTS_H

#include <stdint.h>

#include "os/log.h"
#include "raftd/raft/conf.h"

struct member_events {
	const struct log *log;
	uint64_t self; /* Id of this node, whose own joining is not logged. */
	bool has_begun;
	struct raft_conf last;
};

/*
 * Logs the differences between `conf` and the configuration of the previous call.  On the first
 * call, the members are logged as new only if `is_new` is true, meaning that this node has just
 * founded the cluster.
 */
void member_events_report(struct member_events *r, const struct raft_conf *conf, bool is_new);

#endif
