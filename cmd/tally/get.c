/* get: the verb that prints the value of a counter or gauge as a single number. */
#include <errno.h>

#include "base/prometheus.h"
#include "base/text.h"
#include "os/clock.h"
#include "tally.h"
#include "tool/out.h"
#include "tool/store/state_store.h"

const struct opt get_options[] = {
    {OPT_MAX_AGE, "max-age", "D", NULL, "fail if the value was not updated within this time"},
    {0},
};

/* Returns a sum of no series if the metric does not exist.  Exits on error. */
static struct series_sum read_metric_sum(int dir, const char *name, struct span labels)
{
	struct series_sum sum = {0};
	struct series_file f;
	struct err e;

	if (dir < 0)
		return sum;
	if (series_file_open(&f, dir, name, false, &e) < 0) {
		if (e.code == ENOENT)
			return sum;
		die_metric_error(name, &e);
	}
	if (f.bytes.len > 0 && series_head_of(&f.bytes)->type == METRIC_HISTOGRAM)
		tool_dief(TOOL_CONFIG,
		          "'%s' is a histogram, which has no single value; use 'tally show %s'",
		          name, name);
	sum = series_sum_matching(&f.bytes, labels);
	if (sum.count > 1 && series_head_of(&f.bytes)->type == METRIC_GAUGE)
		tool_dief(
		    TOOL_CONFIG,
		    "several series of the gauge '%s' match, and their sum could hide a low value; "
		    "select one with LABEL=VALUE, as 'tally show %s' lists them",
		    name, name);
	/* Cannot fail, because the file was not changed. */
	(void)series_file_close(&f, clock_boot_ns(), &e);
	return sum;
}

static void check_metric_age(const char *name, int64_t updated_s, int64_t max_age_ns)
{
	char time[TEXT_TIME_LEN];

	if (updated_s == 0)
		tool_dief(
		    TOOL_NO,
		    "'%s' has no time of its last update, so its age is unknown; update it again",
		    name);
	/* The stored time is rounded down, so the update may have been up to a second later. */
	if (clock_wall_ns() - (updated_s + 1) * CLOCK_NS_PER_SEC <= max_age_ns)
		return;
	text_put_time(time, updated_s * CLOCK_NS_PER_SEC);
	tool_dief(
	    TOOL_NO,
	    "'%s' is too old: it was last updated at %.19sZ; check the script that updates it",
	    name, time);
}

int tally_get(struct opts *o)
{
	struct buf labels = {0}, line = {0};
	const char *store = NULL, *name;
	int64_t max_age_ns = -1;
	struct state_store place;
	struct series_sum sum;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			store = o->arg;
		else
			max_age_ns = opts_duration_ns(o);
	name = parse_series_selector(o, &labels);
	state_store_find(&place, "tally", store, STORE_DIR);
	sum = read_metric_sum(place.dir, name, buf_span(&labels));
	state_store_close(&place);
	buf_done(&labels);
	if (sum.count == 0)
		tool_dief(TOOL_NO, "there is no metric '%s'%s", name,
		          o->operand_count > 1 ? " with these labels" : "");
	if (max_age_ns >= 0)
		check_metric_age(name, sum.updated_s, max_age_ns);
	prometheus_put_number(&line, sum.value);
	out_line(&line, '\n');
	buf_done(&line);
	return TOOL_OK;
}
