/*
 * otlp: encodes JSON requests for OpenTelemetry collectors (OTLP 1 over HTTP).
 *
 * Pure.  buf_ok() reports a lack of memory.
 */
#ifndef SHOAL_TRACE_OTLP_H
#define SHOAL_TRACE_OTLP_H

#include <stdint.h>

#include "base/buf.h"
#include "base/json/json.h"
#include "base/span.h"
#include "metrics/series.h"

#define OTLP_TRACES_PATH   "/v1/traces"
#define OTLP_METRICS_PATH  "/v1/metrics"
#define OTLP_JSON_TYPE     "application/json"
#define OTLP_PROTOBUF_TYPE "application/x-protobuf"

/*
 * The size of JSON at which a request is full.  The last span or data point may exceed it.  Proxies
 * often accept only 1 MiB.
 */
#define OTLP_REQUEST_MAX (512u << 10)

enum otlp_signal { OTLP_TRACES, OTLP_METRICS };
enum otlp_encoding { OTLP_JSON, OTLP_PROTOBUF };

/* A request consists of otlp_begin(), any number of groups, and otlp_end(). */
void otlp_begin(struct buf *to, enum otlp_signal signal);
void otlp_end(struct buf *to);

/*
 * A group has the spans or metrics of one resource.  Its attributes are those of `defaults`,
 * overridden and extended by those of `own`; see otlp_put_merged().
 */
void otlp_begin_group(struct buf *to, enum otlp_signal signal, struct span defaults,
                      struct span own);
void otlp_end_group(struct buf *to);

/* Wraps bytes that hold a valid JSON object in a json_value.  Empty bytes stand for {}. */
struct json_value otlp_object(struct span object);

/* Appends the members of two JSON objects of strings as attributes; `over` wins a conflict. */
void otlp_put_merged(struct buf *to, struct span base, struct span over);

/*
 * Appends the attribute {"key":KEY,"value":{"stringValue":VALUE}}, preceded by a comma if needed.
 */
void otlp_put_text(struct buf *to, struct span key, struct span value);
void otlp_put_int(struct buf *to, const char *key, int64_t value);

/* Appends the member "KEY":"NS", preceded by a comma if needed. */
void otlp_put_time(struct buf *to, const char *key, int64_t unix_ns);

/* A metric, and the position in it up to which its series have been appended. */
struct otlp_metric {
	const char *name;
	const struct buf *series;
	struct span removals; /* See series_start_ns(). */
	int64_t now_ns;
	struct series_item done; /* Initially zeroed. */
};

/*
 * Appends the remaining series of a metric as an element of the "metrics" array, or nothing if it
 * has no series.  `to` holds only the current request.  Returns false if that request is full
 * before the last series; the caller then calls again with a new request.
 */
bool otlp_put_metric(struct buf *to, struct otlp_metric *m);

#endif
