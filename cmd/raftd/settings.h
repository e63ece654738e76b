/* settings: parses the options that raftd has in addition to those of every daemon. */
#ifndef SHOAL_RAFTD_SETTINGS_H
#define SHOAL_RAFTD_SETTINGS_H

#include <stdint.h>

#include "tool/main/service.h"

#define RAFTD_LISTEN "127.0.0.1:8500"

struct raftd_settings {
	const char *name;
	const char *cluster; /* Name of the cluster, or NULL if it has no name. */
	uint64_t ttl_min_ns;
	/* Number of log entries between snapshots, or 0 for the default. */
	uint64_t snapshot_entries;
	uint64_t election_ns; /* Election timeout, or 0 for the default. */
};

extern const struct opt raftd_options[];

/*
 * Parses one option of raftd, as a callback in struct service_spec.  `ctx` points to the struct
 * raftd_settings.
 */
void raftd_parse_option(void *ctx, struct opts *o, int c);

#endif
