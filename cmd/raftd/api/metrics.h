/*
 * metrics: reports a node's metrics in the formats of Prometheus and Consul.
 *
 * Metric names are stable.  Prometheus names have the form raftd_PART_WHAT_UNIT.  The JSON for
 * Consul's clients uses Consul's own name if a metric has the same meaning there, and
 * raftd.PART.WHAT otherwise.
 */
#ifndef SHOAL_RAFTD_METRICS_H
#define SHOAL_RAFTD_METRICS_H

#include "api.h"

/* Appends all metrics in the Prometheus text format 0.0.4, as the body of the reply to /metrics. */
void metrics_put_prometheus(struct buf *to, const struct api_request *r);
/* Appends the body of the reply to /v1/agent/metrics: {"Timestamp":..., "Gauges":[...], ...}. */
void metrics_put_json(struct buf *to, const struct raftd_api *api, int64_t wall_ns);

#endif
