#include "trace/otlp_split.h"

#include <assert.h>

#include "base/json/json_each.h"
#include "trace/otlp.h"

static struct json_value find_first_element(const struct json_value *object, const char *key)
{
	const struct json_value array = json_each_find(object, key);

	return json_each_first(&array);
}

static struct json_value find_metric_array(struct span request)
{
	const struct json_value root = otlp_object(request);
	const struct json_value resource = find_first_element(&root, "resourceMetrics");
	const struct json_value scope = find_first_element(&resource, "scopeMetrics");

	return json_each_find(&scope, "metrics");
}

/* The only object in a metric is its sum, gauge or histogram. */
static struct json_value find_point_array(const struct json_value *metric)
{
	struct json_member m = {0};
	struct json_each it;

	json_each_begin(&it, metric);
	while (json_each_next(&it, &m) && m.value.type != JSON_OBJECT)
		continue;
	assert(m.value.type == JSON_OBJECT);
	return json_each_find(&m.value, "dataPoints");
}

size_t otlp_count_points(struct span request)
{
	const struct json_value metrics = find_metric_array(request);
	struct json_member metric;
	struct json_each it;
	size_t count = 0;

	for (json_each_begin(&it, &metrics); json_each_next(&it, &metric);) {
		const struct json_value points = find_point_array(&metric.value);

		count += json_each_count(&points);
	}
	return count;
}

/* Appends a text in which the elements of `array` are replaced by `elements`. */
static void put_with_elements(struct buf *to, struct span text, const struct json_value *array,
                              const struct buf *elements)
{
	const char *bracket = array->p + array->len - 1;

	buf_add(to, text.p, (size_t)(array->p + 1 - text.p));
	buf_add(to, elements->data, elements->len);
	buf_add(to, bracket, (size_t)(text.p + text.len - bracket));
	to->failed |= elements->failed;
}

void otlp_put_point_range(struct buf *to, struct span request, size_t from, size_t end)
{
	const struct json_value metrics = find_metric_array(request);
	struct buf kept_metrics = {0}, kept_points = {0};
	struct json_each each_metric, each_point;
	struct json_member metric, point;
	size_t index = 0;

	for (json_each_begin(&each_metric, &metrics); json_each_next(&each_metric, &metric);) {
		const struct json_value points = find_point_array(&metric.value);

		json_each_begin(&each_point, &points);
		for (; json_each_next(&each_point, &point); index++) {
			if (index < from || index >= end)
				continue;
			buf_add_str(&kept_points, kept_points.len > 0 ? "," : "");
			buf_add(&kept_points, point.value.p, point.value.len);
		}
		if (kept_points.len == 0 && !kept_points.failed)
			continue;
		buf_add_str(&kept_metrics, kept_metrics.len > 0 ? "," : "");
		put_with_elements(&kept_metrics, (struct span){metric.value.p, metric.value.len},
		                  &points, &kept_points);
		buf_clear(&kept_points);
	}
	put_with_elements(to, request, &metrics, &kept_metrics);
	buf_done(&kept_points);
	buf_done(&kept_metrics);
}
