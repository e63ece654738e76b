/* count: the verbs that update a metric: inc, set, observe and time. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/count.h"
#include "metrics/textfile.h"
#include "os/clock.h"
#include "tally.h"
#include "tool/control_chars.h"
#include "tool/store/state_store.h"
#include "tool/wrap/wrapped.h"

const struct opt change_options[] = {
    {OPT_ABOUT, "about", "TEXT", NULL, "a description of the metric"},
    {OPT_TEXTFILE, "textfile", "DIR", "dir", "also write a node_exporter file to DIR"},
    {0},
};

const struct opt observe_options[] = {
    {OPT_ABOUT, "about", "TEXT", NULL, "a description of the metric"},
    {OPT_BUCKETS, "buckets", "LIST", NULL, "upper bounds of buckets (0.005 to 3600)"},
    {OPT_TEXTFILE, "textfile", "DIR", "dir", "also write a node_exporter file to DIR"},
    {0},
};

struct metric_args {
	const char *store, *textfile, *name;
	double bounds[METRIC_BOUNDS_MAX];
	struct buf labels;
	struct series_change change;
	bool has_bad_buckets;
};

/* ---- The command line. */

static void parse_metric_option(struct metric_args *w, const struct opts *o, int id)
{
	struct err e;
	int n = 0;

	if (id == 's')
		w->store = o->arg;
	else if (id == OPT_TEXTFILE)
		w->textfile = o->arg;
	else if (id == OPT_ABOUT)
		n = metric_check_description(w->change.about = o->arg, &e);
	else
		n = metric_add_bounds(o->arg, w->bounds, (int)w->change.bound_count, &e);
	if (n < 0 && (o->verb->flags & VERB_DASHES) == 0)
		opts_bad(o, "%s", e.msg);
	if (n < 0)
		tool_warn("option '--%s': %s", id == OPT_ABOUT ? "about" : "buckets", e.msg);
	if (n < 0 && id == OPT_ABOUT)
		w->change.about = NULL;
	if (id == OPT_BUCKETS) {
		w->has_bad_buckets |= n < 0;
		w->change.bound_count = n < 0 ? 0 : (size_t)n;
	}
}

/* Returns the VALUE operand, or NULL if no value is given. */
static const char *get_value_operand(const struct opts *o)
{
	return o->operand_count > 1 && strchr(o->operands[1], '=') == NULL ? o->operands[1] : NULL;
}

static void parse_metric_options(struct metric_args *w, struct opts *o, enum metric_type type)
{
	*w = (struct metric_args){.change.type = type};
	for (int id; (id = opts_next(o)) != -1;)
		parse_metric_option(w, o, id);
	opts_need(o, 1, -1, "NAME");
	w->name = o->operands[0];
	w->change.bounds = w->bounds;
}

/*
 * Validates the metric's name and parses the labels.  The labels follow the optional value, which
 * is recognized by having no '='.
 */
static int parse_name_and_labels(struct metric_args *w, const struct opts *o, struct err *e)
{
	const int at = get_value_operand(o) != NULL ? 2 : 1;

	if (metric_check_name(w->name, w->change.type, e) < 0 ||
	    metric_parse_labels(o->operands + at, (size_t)(o->operand_count - at), &w->labels, e) <
	        0)
		return -1;
	w->change.labels = buf_span(&w->labels);
	return 0;
}

/* ---- Updating the metric. */

static bool is_stored_histogram(int dir, const char *name)
{
	struct series_file f;
	struct err ignored;
	bool is_histogram;

	if (series_file_open(&f, dir, name, false, &ignored) < 0)
		return false;
	is_histogram = f.bytes.len > 0 && series_head_of(&f.bytes)->type == METRIC_HISTOGRAM;
	(void)series_file_close(&f, 0, &ignored);
	return is_histogram;
}

/*
 * Refuses a new metric if a histogram X would then exist beside a metric such as X_count, which
 * makes a scrape fail.  Only shorter names are locked here, so two callers cannot deadlock.
 */
static int check_histogram_conflict(const struct metric_args *w, int dir, struct err *e)
{
	static const char *const suffixes[] = {"_bucket", "_count", "_sum"};
	const char *last = strrchr(w->name, '_');
	char other[METRIC_NAME_MAX + sizeof("_bucket" SERIES_ENDING)];
	struct stat st;

	for (size_t i = 0; i < COUNT(suffixes); i++) {
		snprintf(other, sizeof(other), "%s%s" SERIES_ENDING, w->name, suffixes[i]);
		if (w->change.type == METRIC_HISTOGRAM && fstatat(dir, other, &st, 0) == 0 &&
		    st.st_size > 0)
			return err_set(e, EINVAL,
			               "a histogram needs the name '%s%s', which another metric "
			               "has; choose another name",
			               w->name, suffixes[i]);
		if (last == NULL || strcmp(last, suffixes[i]) != 0)
			continue;
		other[last - w->name] = '\0';
		if (is_stored_histogram(dir, other))
			return err_set(
			    e, EINVAL,
			    "the histogram '%s' already uses this name; choose another name",
			    other);
	}
	return 0;
}

static int change_metric(struct metric_args *w, int dir, struct err *e)
{
	struct series_file f;
	struct err why;
	int r;

	w->change.now_ns = clock_wall_ns();
	if (series_file_open(&f, dir, w->name, true, e) < 0)
		return -1;
	r = f.bytes.len == 0 ? check_histogram_conflict(w, dir, e) : 0;
	if (r == 0)
		r = series_file_change(&f, &w->change, e);
	/*
	 * Write the node_exporter file while holding the lock, so that another process cannot
	 * overwrite it with older values.
	 */
	if (r == 0 && textfile_update(w->textfile, dir, w->name, &f.bytes, &why) < 0)
		r = err_set(e, TEXTFILE_FAILED,
		            "the metric was updated, but its node_exporter file was not: %s",
		            why.msg);
	if (series_file_close(&f, clock_boot_ns(), &why) < 0 && r == 0) {
		*e = why;
		r = -1;
	}
	buf_done(&w->labels);
	return r;
}

/* ---- The verbs. */

static int run_update_verb(struct opts *o, enum metric_type type)
{
	struct metric_args w;
	const char *value;
	struct err e;

	parse_metric_options(&w, o, type);
	w.textfile = textfile_dir(w.textfile);
	if (parse_name_and_labels(&w, o, &e) < 0)
		tool_fail(&e);
	value = get_value_operand(o);
	if (value == NULL && type != METRIC_COUNTER)
		tool_usage("missing VALUE");
	if (metric_parse_value(value != NULL ? value : "1", &w.change.value, &e) < 0)
		tool_fail(&e);
	if (type == METRIC_COUNTER && w.change.value < 0)
		tool_usage("a counter cannot decrease: use 'tally set' for a value that can");
	if (change_metric(&w, state_store_open_dir("tally", w.store), &e) < 0)
		die_metric_error(w.name, &e);
	return TOOL_OK;
}

int tally_inc(struct opts *o)
{
	return run_update_verb(o, METRIC_COUNTER);
}

int tally_set(struct opts *o)
{
	return run_update_verb(o, METRIC_GAUGE);
}

int tally_observe(struct opts *o)
{
	return run_update_verb(o, METRIC_HISTOGRAM);
}

/*
 * Records the duration of the command.  Names and labels may come from data, so they are checked
 * only after the command has run, and an error is only a warning.
 */
static void record_command_duration(struct metric_args *w, const struct opts *o)
{
	struct err e;
	int dir;

	if (w->textfile == NULL)
		w->textfile = tool_env("TALLY_TEXTFILE");
	if (w->textfile != NULL && location_check("the textfile directory", w->textfile, &e) < 0) {
		tool_warn("no file is written for node_exporter: %s", e.msg);
		w->textfile = NULL;
	}
	/*
	 * Do not fall back to the default buckets, because a histogram keeps the buckets with which
	 * it was created.
	 */
	if (w->has_bad_buckets)
		tool_warn("the duration is not recorded: the buckets are not valid");
	else if (get_value_operand(o) != NULL)
		tool_warn("the duration is not recorded: '%s' is not of the form LABEL=VALUE",
		          get_value_operand(o));
	else if (parse_name_and_labels(w, o, &e) < 0)
		tool_warn("the duration is not recorded: %s", e.msg);
	else if ((dir = state_store_try_dir("tally", w->store, &e)) < 0 ||
	         change_metric(w, dir, &e) < 0)
		tool_warn("%s'%s': %s",
		          e.code == TEXTFILE_FAILED ? "" : "the duration is not recorded: ",
		          w->name, e.msg);
	buf_done(&w->labels);
}

int tally_time(struct opts *o)
{
	struct command command;
	struct metric_args w;
	struct err e;

	parse_metric_options(&w, o, METRIC_HISTOGRAM);
	opts_need_command(o);
	wrapped_ignore_write_signals();
	command = wrapped_command(o->command, NULL);
	if (wrapped_run(&command, &e) < 0)
		tool_fail(&e);
	w.change.value = (double)command.took_ns / CLOCK_NS_PER_SEC;
	record_command_duration(&w, o);
	return wrapped_status(wrapped_end_of(&command));
}
