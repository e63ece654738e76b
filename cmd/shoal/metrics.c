/*
 * metrics: the verb that prints the current state of this host's stores as Prometheus gauges.
 *
 * The label `store` has the same value on all hosts that share a store, so that an alerting rule
 * can merge their samples into one alert.
 */
#include "metrics.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/prometheus.h"
#include "host/store.h"
#include "metrics/series_file.h"
#include "metrics/textfile.h"
#include "os/clock.h"
#include "os/lock/state_file.h"
#include "store_identity.h"
#include "tool/out.h"
#include "tool/store/state_store.h"
#include "tool/trace/trace_keep.h"

#define PROBLEM_SERIES_MAX 1000 /* Maximum number of named problems of one part. */
#define LOCK_SERIES_MAX    200
#define FAMILIES_MAX       32 /* More than the number of gauges that this program defines. */

const struct opt metrics_options[] = {
    {OPT_ALL_USERS, "all-users", NULL, NULL, "as root, also examine the stores of other users"},
    {OPT_TEXTFILE, "textfile", "DIR", "dir", "write files for node_exporter to this directory"},
    {0},
};

/* Prometheus requires each metric to be described once, followed by the samples of all stores. */
static struct gauge_family {
	const char *name;
	struct buf text;
} families[FAMILIES_MAX];

static struct buf *find_or_add_family(const struct gauge *g)
{
	struct gauge_family *f = families;

	while (f->name != NULL && strcmp(f->name, g->name) != 0)
		f++;
	assert(f < families + FAMILIES_MAX - 1);
	if (f->name == NULL)
		prometheus_put_head(&f->text, g->name, "gauge", g->help);
	f->name = g->name;
	return &f->text;
}

static void flush_families(struct buf *to)
{
	for (struct gauge_family *f = families; f->name != NULL; f++) {
		out_check_memory(&f->text);
		buf_add(to, f->text.data, f->text.len);
		buf_done(&f->text);
		f->name = NULL;
	}
}

void gauge_put(struct gauge *g, double value, const char *const *labels)
{
	struct buf *to = find_or_add_family(g);

	buf_add_str(to, g->name);
	for (const char *const *l = labels; *l != NULL; l += 2) {
		buf_add_char(to, l == labels ? '{' : ',');
		prometheus_put_label(to, l[0], l[1]);
	}
	buf_add_str(to, *labels != NULL ? "} " : " ");
	prometheus_put_number(to, value);
	buf_add_char(to, '\n');
}

/* ---- The parts. */

/* The ids omit the owner, so that the same rules match.  The label `store` distinguishes users. */
static void put_problem_metrics(struct part_views views)
{
	struct gauge count = {.name = "shoal_problems",
	                      .help = "Problems that shoal doctor finds in a part."};
	struct gauge each = {.name = "shoal_problem",
	                     .help = "1 for each problem that shoal doctor finds."};

	for (struct part_view *l = views.at; l < views.at + views.count; l++) {
		struct problems *list = &l->report.problems;
		const char *store;

		if (l->part == NULL)
			continue;
		store = store_identity_label(l);
		problems_merge(list);
		gauge_put(&count, (double)list->count,
		          (const char *[]){"store", store, "part", l->part->name, NULL});
		problems_limit(list, PROBLEM_SERIES_MAX);
		for (size_t i = 0; i < list->count; i++) {
			const char *id =
			    format_permanent("%s/%s", l->part->name, list->items[i].id);

			gauge_put(&each, 1,
			          (const char *[]){"store", store, "part", l->part->name, "id", id,
			                           NULL});
		}
	}
}

/* Appends a sample for an object of a listing, with the object's name as the label `label`. */
static void put_named_sample(struct gauge *g, double value, const char *store, const char *label,
                             const struct json_doc *d)
{
	gauge_put(g, value,
	          (const char *[]){"store", store, label, printable_member(d, "name"), NULL});
}

static void put_evlog_metrics(const char *store, const struct tool_call q[2])
{
	struct gauge events = {.name = "evlog_events", .help = "Events in the store."};
	struct gauge lag = {.name = "evlog_consumer_lag_events",
	                    .help = "Events in the store after the consumer's cursor."};
	struct gauge parked = {.name = "evlog_parked_events",
	                       .help = "Events that the consumer has parked."};
	struct gauge waited = {.name = "shoal_consumer_waiting_seconds",
	                       .help = "Time that events have waited without progress."};
	const char *rest = q[0].out;
	struct json_doc d;

	if (next_tool_output_object(&rest, &d))
		gauge_put(&events, (double)number_member_or_zero(&d, "events"),
		          (const char *[]){"store", store, NULL});
	for (rest = q[1].out; next_tool_output_object(&rest, &d);) {
		int64_t age_s = 0;

		if (json_find(&d, "lag") != NULL) /* A damaged cursor has no lag. */
			put_named_sample(&lag, (double)number_member_or_zero(&d, "lag"), store,
			                 "consumer", &d);
		if (json_find(&d, "parked") != NULL)
			put_named_sample(&parked, (double)number_member_or_zero(&d, "parked"),
			                 store, "consumer", &d);
		(void)raise_age(&age_s, raw_string_member(&d, "waiting_since"), clock_wall_ns());
		put_named_sample(&waited, (double)age_s, store, "consumer", &d);
	}
}

/*
 * The name differs from breaker_open, which `breaker --metrics-file` may write to the same
 * directory: node_exporter refuses a metric that two files describe differently.
 */
static void put_breaker_metrics(const char *store, const char *rest)
{
	struct gauge is_open = {.name = "shoal_breaker_open",
	                        .help = "1 if the breaker is open, half-open or tripped."};
	struct json_doc d;

	while (next_tool_output_object(&rest, &d))
		put_named_sample(&is_open, !member_equals_string(&d, "state", "closed"), store,
		                 "name", &d);
}

/*
 * The listing has a line for each holder, sorted by name.  Contended and other locks are
 * limited separately, so that many uncontended locks cannot hide a lock that needs an alert.
 */
static void put_lock_metrics(const char *store, const char *rest)
{
	struct gauge held = {.name = "shoal_lock_held_seconds", .help = "Age of a held lock."};
	struct gauge waiting = {.name = "shoal_lock_waiters", .help = "Waiters of a held lock."};
	struct gauge standing_by = {.name = "shoal_lock_standbys",
	                            .help = "Waiters of a held lock that run with --restart."};
	struct json_doc d, next;
	size_t listed[2] = {0};
	int64_t age_s = 0;

	while (next_tool_output_object(&rest, &d)) {
		const uint64_t waiters = number_member_or_zero(&d, "waiters");
		const uint64_t standbys = number_member_or_zero(&d, "standbys");
		const char *ahead = rest;

		(void)raise_age(&age_s, raw_string_member(&d, "since"), clock_wall_ns());
		if (next_tool_output_object(&ahead, &next) &&
		    span_is(raw_string_member(&d, "name"), raw_string_member(&next, "name")))
			continue;
		if (is_users_lock(&d) && listed[waiters > standbys]++ < LOCK_SERIES_MAX) {
			put_named_sample(&held, (double)age_s, store, "name", &d);
			if (json_find(&d, "waiters") != NULL) {
				put_named_sample(&waiting, (double)waiters, store, "name", &d);
				put_named_sample(&standing_by, (double)standbys, store, "name", &d);
			}
		}
		age_s = 0;
	}
}

static void put_part_metrics(const struct part_view *l)
{
	if (l->part->assess == assess_evlog)
		put_evlog_metrics(store_identity_label(l), l->q);
	else if (l->part->assess == assess_sagarun)
		put_saga_metrics(store_identity_label(l), l->q[0].out);
	else if (l->part->assess == assess_breaker)
		put_breaker_metrics(store_identity_label(l), l->q[0].out);
	else if (l->part->assess == assess_dlock && l->q[1].out != NULL)
		put_lock_metrics(store_identity_label(l), l->q[1].out);
}

/* ---- The store of tally.  A metric that cannot be read is left out with a warning. */

static bool open_tally_metric(struct series_file *f, int tally, const char *name)
{
	struct err e;

	if (series_file_open(f, tally, name, false, &e) == 0)
		return true;
	if (e.code != ENOENT)
		tool_warn("the metric '%s' is left out: %s", name, e.msg);
	return false;
}

static void close_tally_metric(struct series_file *f)
{
	struct err ignored;

	/* Cannot fail, because the file was not changed. */
	(void)series_file_close(f, clock_boot_ns(), &ignored);
}

static void put_update_times(int tally)
{
	struct gauge updated = {.name = "tally_updated_timestamp_seconds",
	                        .help = "When the stalest series of a tally gauge was last set."};
	struct buf names = {0};
	struct series_file f;
	struct err e;

	if (state_file_list(tally, SERIES_ENDING, &names, &e) < 0)
		tool_warn("the gauges of tally are left out: %s", e.msg);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		int64_t updated_s = 0;

		if (!open_tally_metric(&f, tally, name))
			continue;
		if (f.bytes.len > 0 && series_head_of(&f.bytes)->type == METRIC_GAUGE)
			updated_s = series_sum_matching(&f.bytes, span_str("")).updated_s;
		close_tally_metric(&f);
		if (updated_s > 0)
			gauge_put(&updated, (double)updated_s,
			          (const char *[]){"name", name, NULL});
	}
	buf_done(&names);
}

/* With --textfile, the metric uses the same file as with TALLY_TEXTFILE, to avoid a duplicate. */
static void put_span_metric(struct buf *to, int tally, const char *name, const char *textfile)
{
	struct series_file f;
	struct err e;

	if (textfile != NULL) {
		if (textfile_export(textfile, tally, name, &e) < 0)
			tool_warn("the metric '%s' is left out: %s", name, e.msg);
	} else if (open_tally_metric(&f, tally, name)) {
		if (f.bytes.len > 0)
			series_put_text(&f.bytes, name, to);
		close_tally_metric(&f);
	}
}

static void put_tally_metrics(struct buf *to, const char *textfile)
{
	struct state_store tally;

	state_store_find(&tally, "tally", NULL, STORE_DIR);
	if (tally.dir >= 0)
		put_update_times(tally.dir);
	flush_families(to);
	for (size_t i = 0; tally.dir >= 0 && trace_metric_names[i] != NULL; i++)
		put_span_metric(to, tally.dir, trace_metric_names[i], textfile);
	state_store_close(&tally);
}

/* ---- The verb. */

int shoal_metrics(struct opts *o)
{
	struct part_views views;
	bool all_users = false;
	const char *textfile = NULL;
	struct buf text = {0};
	struct gauge time = {.name = "shoal_metrics_timestamp_seconds",
	                     .help = "When shoal metrics read the stores."};
	const int64_t now_s = clock_wall_ns() / CLOCK_NS_PER_SEC;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_ALL_USERS)
			all_users = true;
		else
			textfile = o->arg;
	opts_need(o, 0, 0, NULL);
	views = examine_all_parts(false, all_users);
	put_problem_metrics(views);
	for (size_t i = 0; i < views.count; i++)
		if (views.at[i].part != NULL)
			put_part_metrics(&views.at[i]);
	free_part_views(views);
	put_tally_metrics(&text, textfile);
	gauge_put(&time, (double)now_s, (const char *[]){NULL});
	flush_families(&text);
	out_check_memory(&text);
	if (textfile == NULL)
		tool_show(text.data, text.len);
	else if (textfile_replace(textfile, "shoal.prom", &text, &e) < 0)
		tool_dief(TOOL_CANTCREAT, "cannot write the metrics: %s; check --textfile", e.msg);
	buf_done(&text);
	return TOOL_OK;
}
