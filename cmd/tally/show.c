/* show: the verbs that print metrics (show) and remove them (rm). */
#include <errno.h>
#include <math.h>

#include "base/json/json_out.h"
#include "base/prometheus.h"
#include "metrics/textfile.h"
#include "os/clock.h"
#include "os/lock/state_file.h"
#include "tally.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "tool/store/state_store.h"

const struct opt show_options[] = {
    {OPT_TEXTFILE, "textfile", "DIR", "dir", "write files for node_exporter to this directory"},
    {0},
};

struct show_command {
	const char *store, *textfile;
	struct state_store place;
	struct buf text;
	bool json;
	bool has_failed; /* True if a metric could not be read or written. */
};

static void parse_metric_show_options(struct show_command *s, struct opts *o)
{
	*s = (struct show_command){0};
	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			s->store = o->arg;
		else
			s->textfile = o->arg;
	s->json = o->json;
	if (s->json && s->textfile != NULL)
		tool_usage("--json cannot be combined with --textfile");
	state_store_find(&s->place, "tally", s->store, STORE_DIR);
}

/*
 * Appends a numeric field to a JSON row.  JSON has no infinity or NaN, so these become strings,
 * spelled as in the Prometheus format.
 */
static void put_sample_json(struct buf *row, const char *key, double value)
{
	const char *quote = isfinite(value) ? "" : "\"";

	json_row_raw(row, key, span_str(quote));
	prometheus_put_number(row, value);
	buf_add_str(row, quote);
}

static void put_buckets(struct buf *row, const struct series_head *head, const double *values)
{
	double count = 0;

	json_row_key(row, "buckets");
	for (size_t i = 0; i <= head->bound_count; i++) {
		count += values[i];
		buf_add_str(row, i == 0 ? "[{" : ",{");
		put_sample_json(row, "le",
		                i < head->bound_count ? head->bounds[i] : (double)INFINITY);
		put_sample_json(row, "count", count);
		buf_add_char(row, '}');
	}
	buf_add_char(row, ']');
	put_sample_json(row, "sum", values[head->bound_count + 1]);
	put_sample_json(row, "count", count);
}

static void put_labels(struct buf *row, struct span labels)
{
	json_row_raw(row, "labels", span_str("{"));
	for (struct span name, value; series_next_label(&labels, &name, &value);)
		/* The names of labels need no escapes. */
		json_add_span(row, name.p, value);
	buf_add_char(row, '}');
}

static void put_series_json(const struct buf *file, const char *name, struct buf *rows)
{
	const struct series_head *head = series_head_of(file);

	for (struct series_item it = {0}; series_next(file, &it);) {
		json_row_str(rows, "name", name);
		json_row_str(rows, "type", metric_type_name((enum metric_type)head->type));
		json_row_str(rows, "about", head->about);
		put_labels(rows, it.labels);
		if (head->type == METRIC_HISTOGRAM)
			put_buckets(rows, head, it.values);
		else
			put_sample_json(rows, "value", it.values[0]);
		json_row_end(rows);
	}
}

/*
 * Appends a metric to the output, or writes its node_exporter file.  The file of a removed metric
 * is removed.  Returns false if the metric does not exist.
 */
static bool show_metric(struct show_command *s, const char *name)
{
	struct series_file f;
	bool exists;
	struct err e;

	if (s->place.dir < 0)
		return false;
	if (series_file_open(&f, s->place.dir, name, false, &e) < 0) {
		if (e.code == ENOENT)
			return false;
		tool_warn("'%s': %s", name, e.msg);
		s->has_failed = true;
		return true;
	}
	exists = f.bytes.len > 0;
	if (s->textfile == NULL && exists) {
		(s->json ? put_series_json : series_put_text)(&f.bytes, name, &s->text);
	} else if (s->textfile != NULL &&
	           textfile_write(s->textfile, s->place.dir, name, &f.bytes, &e) < 0) {
		tool_warn("%s", e.msg);
		s->has_failed = true;
	}
	/* Cannot fail, because the file was not changed. */
	(void)series_file_close(&f, clock_boot_ns(), &e);
	return exists;
}

static void show_all_metrics(struct show_command *s)
{
	struct buf names = {0};
	struct err e;

	if (s->place.dir >= 0 && state_file_list(s->place.dir, SERIES_ENDING, &names, &e) < 0)
		tool_fail(&e);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		(void)show_metric(s, name);
	buf_done(&names);
}

int tally_show(struct opts *o)
{
	struct show_command s;
	int status = TOOL_OK;

	parse_metric_show_options(&s, o);
	if (o->operand_count == 0)
		show_all_metrics(&s);
	for (int i = 0; i < o->operand_count; i++)
		if (!show_metric(&s, o->operands[i])) {
			explain_no("there is no metric '%s'", o->operands[i]);
			status = TOOL_NO;
		}
	out_check_memory(&s.text);
	tool_show(s.text.data, s.text.len);
	buf_done(&s.text);
	state_store_close(&s.place);
	return s.has_failed ? TOOL_DATA : status;
}

/* ---- rm */

static void update_textfile_or_die(const char *textfile, int dir, const char *name,
                                   const struct buf *series)
{
	struct err e;

	if (textfile_update(textfile, dir, name, series, &e) < 0)
		tool_dief(TOOL_CANTCREAT,
		          "'%s' was changed, but its node_exporter file was not: %s", name, e.msg);
}

/*
 * Removes the series that have the given labels.  Returns 1 if there were any, or 0 if not.  Exits
 * on error.
 */
static int remove_series(int dir, const char *name, struct span labels, const char *textfile)
{
	struct buf removals = {0};
	struct series_file f;
	struct err e;
	int n;

	if (series_file_open(&f, dir, name, false, &e) < 0) {
		if (e.code == ENOENT)
			return 0;
		die_metric_error(name, &e);
	}
	series_file_read_removals(&f, name, &removals);
	series_note_removals(&removals, &f.bytes, labels, clock_wall_ns());
	if (series_sum_matching(&f.bytes, labels).count > 0 &&
	    series_head_of(&f.bytes)->type != METRIC_GAUGE &&
	    series_file_write_removals(&f, name, &removals, &e) < 0)
		die_metric_error(name, &e);
	buf_done(&removals);
	n = series_file_remove(&f, labels, &e);
	if (n < 0)
		die_metric_error(name, &e);
	if (n > 0)
		update_textfile_or_die(textfile, dir, name, &f.bytes);
	if (series_file_close(&f, clock_boot_ns(), &e) < 0)
		die_metric_error(name, &e);
	return n;
}

static int remove_metric(int dir, const char *name, const char *textfile)
{
	const struct buf none = {0};
	struct err e;
	int n = series_file_remove_metric(dir, name, &e);

	if (n < 0)
		die_metric_error(name, &e);
	if (n > 0)
		update_textfile_or_die(textfile, dir, name, &none);
	return n;
}

const char *parse_series_selector(struct opts *o, struct buf *labels)
{
	struct err e;

	opts_need(o, 1, -1, "NAME");
	if (metric_parse_labels(o->operands + 1, (size_t)o->operand_count - 1, labels, &e) < 0)
		tool_fail(&e);
	/* An empty shell variable must not silently select all series. */
	if (labels->len == 0 && o->operand_count > 1)
		tool_usage("at least one label must have a non-empty value");
	return o->operands[0];
}

int tally_rm(struct opts *o)
{
	struct buf labels = {0};
	const char *name;
	struct show_command s;
	int n = 0;

	parse_metric_show_options(&s, o);
	s.textfile = textfile_dir(s.textfile);
	name = parse_series_selector(o, &labels);
	if (s.place.dir >= 0 && o->operand_count > 1)
		n = remove_series(s.place.dir, name, buf_span(&labels), s.textfile);
	else if (s.place.dir >= 0)
		n = remove_metric(s.place.dir, name, s.textfile);
	buf_done(&labels);
	state_store_close(&s.place);
	if (n == 0)
		tool_dief(TOOL_NO, "there is no such metric or series");
	return TOOL_OK;
}
