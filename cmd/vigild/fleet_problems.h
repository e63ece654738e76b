/*
 * fleet_problems: lists the open problems of all hosts and jobs for /v1/problems.
 *
 * Unlike the iterators of vigil/table/jobs.h, the list includes muted problems.  The jobs of a host
 * that is gone are omitted, because their state is outdated.
 */
#ifndef SHOAL_VIGILD_FLEET_PROBLEMS_H
#define SHOAL_VIGILD_FLEET_PROBLEMS_H

#include "base/buf.h"
#include "vigil/table/jobs.h"

/* A problem names at most this many of the hosts that have found it. */
#define FLEET_PROBLEM_HOSTS_MAX 10

struct problem_query {
	const struct host_entry *host; /* Selects the problems of this host, unless it is NULL. */
	const struct job_entry *job;   /* Selects the problems of this job, unless it is NULL. */
	uint64_t count_max;
	int64_t now_ns;
};

/* Appends the members "count", "muted_count", "since" and "problems" to a JSON object. */
void fleet_problems_put(struct buf *b, const struct jobs *jobs, const struct problem_query *q);

#endif
