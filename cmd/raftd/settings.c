#include "settings.h"

#include <string.h>

#include "raftd/replica/hello.h"

#define ELECTION_MIN_NS UINT64_C(100000000)
#define ELECTION_MAX_NS UINT64_C(60000000000)

enum {
	OPT_NAME = OPT_LONG,
	OPT_CLUSTER,
	OPT_TTL_MIN,
	OPT_SNAPSHOT,
	OPT_ELECTION,
};

const struct opt raftd_options[] = {
    SERVICE_NODE_OPTIONS(RAFTD_LISTEN),
    {OPT_NAME, "name", "NAME", NULL, "the node's display name; default: the host name"},
    {OPT_CLUSTER, "cluster", "NAME", NULL, "the name of the cluster, the same on all nodes"},
    {OPT_TTL_MIN, "session-ttl-min", "DURATION", NULL, "the shortest TTL of a session"},
    {OPT_SNAPSHOT, "snapshot-entries", "COUNT", NULL,
     "take a snapshot after this many log entries"},
    {OPT_ELECTION, "election-timeout", "DURATION", NULL, "how long to wait for a silent leader"},
    {0},
};

/*
 * Returns true if s is a valid cluster name.  The name must be safe in URLs, headers and messages.
 * It must not look like a cluster id, because clients may select a cluster by either.
 */
static bool is_valid_cluster_name(const char *s)
{
	static const char letters[] =
	    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
	size_t len = strlen(s);
	uint64_t id;

	return len > 0 && len <= HELLO_NAME_MAX && strspn(s, letters) == len &&
	       (len != 16 || text_get_hex(s, 16, &id) < 0);
}

void raftd_parse_option(void *ctx, struct opts *o, int c)
{
	struct raftd_settings *s = ctx;

	switch (c) {
	case OPT_NAME:
		s->name = o->arg;
		break;
	case OPT_CLUSTER:
		if (!is_valid_cluster_name(o->arg))
			opts_bad(o,
			         "a name must have at most %d letters, digits, '.', '_' and '-', "
			         "and must not look like an id (16 hex digits)",
			         HELLO_NAME_MAX);
		s->cluster = o->arg;
		break;
	case OPT_TTL_MIN:
		s->ttl_min_ns = (uint64_t)opts_duration_ns(o);
		break;
	case OPT_SNAPSHOT:
		s->snapshot_entries = opts_u64(o, 1, UINT64_C(1) << 40);
		break;
	case OPT_ELECTION:
		s->election_ns = (uint64_t)opts_duration_ns(o);
		if (s->election_ns < ELECTION_MIN_NS || s->election_ns > ELECTION_MAX_NS)
			opts_bad(o, "must be between 100ms and 1m");
		break;
	default:
		break;
	}
}
