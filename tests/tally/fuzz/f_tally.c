/*
 * tally: parses arbitrary input as a metric file and as command-line arguments.  Any accepted
 * metric can be printed and updated.
 */
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "metrics/series.h"

static void use_words(const uint8_t *data, size_t size)
{
	double bounds[METRIC_BOUNDS_MAX];
	struct buf labels = {0};
	char text[256];
	char *words[] = {text};
	struct err e;
	double v;

	size = size < sizeof(text) ? size : sizeof(text) - 1;
	memcpy(text, data, size);
	text[size] = '\0';
	if (metric_check_name(text, METRIC_GAUGE, &e) == 0)
		CHECK(strlen(text) <= METRIC_NAME_MAX);
	if (metric_parse_value(text, &v, &e) == 0)
		CHECK(v - v == 0);
	if (metric_add_bounds(text, bounds, 0, &e) > 1)
		CHECK(bounds[0] < bounds[1]);
	if (metric_parse_labels(words, 1, &labels, &e) == 0 && labels.len > 0)
		CHECK(labels.data[labels.len - 1] == '\0');
	buf_done(&labels);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char label[] = "a\0b";
	struct series_change c = {.labels = {label, sizeof(label)}, .value = 1};
	struct series_result result;
	struct buf file = {0};
	struct buf text = {0};
	struct err e;

	use_words(data, size);
	buf_add(&file, data, size);
	if (series_check(&file, &e) == 0 && file.len > 0) {
		c.type = (enum metric_type)series_head_of(&file)->type;
		CHECK(series_apply(&file, &c, &result, &e) == 0);
		series_put_text(&file, "x", &text);
		CHECK(text.len > 0);
		for (size_t page = 0; page * SERIES_PAGE < file.len; page++)
			(void)series_remove(&file, page, c.labels);
		CHECK(series_check(&file, &e) == 0);
	}
	buf_done(&text);
	buf_done(&file);
	return 0;
}
