#include "trace/otlp.h"

#include <inttypes.h>
#include <math.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/prometheus.h"

static void otlp_put_comma(struct buf *to)
{
	char last = to->len > 0 ? to->data[to->len - 1] : '[';

	if (last != '[' && last != '{')
		buf_add_char(to, ',');
}

void otlp_put_text(struct buf *to, struct span key, struct span value)
{
	otlp_put_comma(to);
	buf_add_str(to, "{\"key\":");
	json_out_string(to, key.p, key.len);
	buf_add_str(to, ",\"value\":{\"stringValue\":");
	json_out_string(to, value.p, value.len);
	buf_add_str(to, "}}");
}

void otlp_put_int(struct buf *to, const char *key, int64_t value)
{
	otlp_put_comma(to);
	buf_printf(to, "{\"key\":\"%s\",\"value\":{\"intValue\":\"%" PRId64 "\"}}", key, value);
}

void otlp_put_time(struct buf *to, const char *key, int64_t unix_ns)
{
	otlp_put_comma(to);
	buf_printf(to, "\"%s\":\"%" PRId64 "\"", key, unix_ns);
}

struct json_value otlp_object(struct span object)
{
	if (object.len == 0)
		object = span_str("{}");
	return (struct json_value){.p = object.p, .len = object.len, .type = JSON_OBJECT};
}

static bool find_attribute_member(struct span object, const struct json_member *key,
                                  struct json_member *ret)
{
	const struct json_value v = otlp_object(object);
	struct json_each it;

	for (json_each_begin(&it, &v); json_each_next(&it, ret);)
		if (json_key_compare(ret, key) == 0)
			return true;
	return false;
}

static void put_member_as_attribute(struct buf *to, const struct json_member *m)
{
	const struct span value = m->value.type == JSON_STRING
	                              ? (struct span){m->value.p, m->value.len}
	                              : span_str("\"\"");

	otlp_put_comma(to);
	buf_printf(to, "{\"key\":\"%.*s\",\"value\":{\"stringValue\":%.*s}}", (int)m->key_len,
	           m->key, (int)value.len, value.p);
}

void otlp_put_merged(struct buf *to, struct span base, struct span over)
{
	const struct json_value first = otlp_object(base), second = otlp_object(over);
	struct json_member m, other;
	struct json_each it;

	for (json_each_begin(&it, &first); json_each_next(&it, &m);)
		put_member_as_attribute(to, find_attribute_member(over, &m, &other) ? &other : &m);
	for (json_each_begin(&it, &second); json_each_next(&it, &m);)
		if (!find_attribute_member(base, &m, &other))
			put_member_as_attribute(to, &m);
}

static const struct signal_keys {
	const char *suffix, *list;
} signal_keys[] = {[OTLP_TRACES] = {"Spans", "spans"}, [OTLP_METRICS] = {"Metrics", "metrics"}};

void otlp_begin(struct buf *to, enum otlp_signal signal)
{
	buf_printf(to, "{\"resource%s\":[", signal_keys[signal].suffix);
}

void otlp_end(struct buf *to)
{
	buf_add_str(to, "]}");
}

void otlp_begin_group(struct buf *to, enum otlp_signal signal, struct span defaults,
                      struct span own)
{
	otlp_put_comma(to);
	buf_add_str(to, "{\"resource\":{\"attributes\":[");
	otlp_put_merged(to, defaults, own);
	buf_printf(to, "]},\"scope%s\":[{\"scope\":{\"name\":\"shoal\"},\"%s\":[",
	           signal_keys[signal].suffix, signal_keys[signal].list);
}

void otlp_end_group(struct buf *to)
{
	buf_add_str(to, "]}]}");
}

/* ---- Metrics. */

/*
 * Appends a number.  JSON has no infinity or NaN, so these become strings; a counter can overflow
 * to infinity.
 */
static void put_double(struct buf *to, double v)
{
	if (!isfinite(v))
		buf_add_str(to, v > 0 ? "\"Infinity\"" : v < 0 ? "\"-Infinity\"" : "\"NaN\"");
	else
		prometheus_put_number(to, v);
}

static void put_histogram_counts(struct buf *to, const struct series_head *head,
                                 const double *values)
{
	double count = 0;

	for (size_t i = 0; i <= head->bound_count; i++)
		count += values[i];
	buf_printf(to, ",\"count\":\"%.0f\",\"sum\":", count);
	put_double(to, values[head->bound_count + 1]);
	buf_add_str(to, ",\"bucketCounts\":[");
	for (size_t i = 0; i <= head->bound_count; i++)
		buf_printf(to, "%s\"%.0f\"", i > 0 ? "," : "", values[i]);
	buf_add_str(to, "],\"explicitBounds\":[");
	for (size_t i = 0; i < head->bound_count; i++) {
		otlp_put_comma(to);
		put_double(to, head->bounds[i]);
	}
	buf_add_char(to, ']');
}

static void put_point(struct buf *to, const struct otlp_metric *m, const struct series_item *it)
{
	const struct series_head *head = series_head_of(m->series);

	otlp_put_comma(to);
	buf_add_str(to, "{\"attributes\":[");
	for (struct span rest = it->labels, key, value; series_next_label(&rest, &key, &value);)
		otlp_put_text(to, key, value);
	buf_add_char(to, ']');
	if (head->type != METRIC_GAUGE)
		otlp_put_time(to, "startTimeUnixNano",
		              series_start_ns(m->removals, m->series, it->labels));
	otlp_put_time(to, "timeUnixNano", m->now_ns);
	if (head->type == METRIC_HISTOGRAM) {
		put_histogram_counts(to, head, it->values);
	} else {
		buf_add_str(to, ",\"asDouble\":");
		put_double(to, it->values[0]);
	}
	buf_add_char(to, '}');
}

bool otlp_put_metric(struct buf *to, struct otlp_metric *m)
{
	/* An aggregationTemporality of 2 means cumulative. */
	static const char *const kinds[] = {
	    [METRIC_COUNTER] = "sum\":{\"aggregationTemporality\":2,\"isMonotonic\":true,",
	    [METRIC_GAUGE] = "gauge\":{",
	    [METRIC_HISTOGRAM] = "histogram\":{\"aggregationTemporality\":2,"};
	const struct series_head *head = series_head_of(m->series);
	struct series_item it = m->done;
	bool has_more = series_next(m->series, &it);

	if (!has_more || to->len >= OTLP_REQUEST_MAX)
		return !has_more;
	otlp_put_comma(to);
	buf_add_char(to, '{');
	json_add_str(to, "name", m->name);
	json_add_str(to, "description", head->about);
	buf_printf(to, ",\"%s\"dataPoints\":[", kinds[head->type]);
	do {
		put_point(to, m, &it);
		m->done = it;
		has_more = series_next(m->series, &it);
	} while (has_more && to->len < OTLP_REQUEST_MAX);
	buf_add_str(to, "]}}");
	return !has_more;
}
