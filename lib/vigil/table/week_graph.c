#include "vigil/table/week_graph.h"

#include <float.h>
#include <string.h>

#define DAY_HOURS      24
#define ROW_STEPS      8 /* A block character fills a row in eighths. */
#define LABEL_MAX      (WEEK_GRAPH_MARGIN - 2)
#define SECOND_NS      1e9
#define DURATION_MAX_S 86400e3 /* The label of a longer duration would not fit. */

struct graph_symbols {
	const char *bars[ROW_STEPS + 1];
	const char *side, *corner, *axis, *limit;
};

static const struct graph_symbols utf8_symbols = {
    {" ", "\u2581", "\u2582", "\u2583", "\u2584", "\u2585", "\u2586", "\u2587", "\u2588"},
    "\u2502",
    "\u2514",
    "\u2500",
    "\u254c"};
static const struct graph_symbols ascii_symbols = {
    {" ", ".", ".", ".", ":", ":", ":", "#", "#"}, "|", "+", "-", "-"};

struct graph_layout {
	const struct week_graph *g;
	const struct graph_symbols *symbols;
	struct week_hour columns[WEEK_HOURS];
	size_t count;
	int64_t first_hour, column_hours;
	struct week_hour all; /* All columns merged. */
	double bottom, top;
};

static double clamp_number(double number, double low, double high)
{
	return number < low ? low : number > high ? high : number;
}

/* Chooses a number of hours that divides a day, so that all days are equally wide. */
static int64_t choose_column_hours(size_t width)
{
	int64_t hours = 1;

	while (hours < DAY_HOURS &&
	       (DAY_HOURS % hours != 0 || WEEK_GRAPH_MARGIN + (size_t)(WEEK_HOURS / hours) > width))
		hours++;
	return hours;
}

/* Returns false if no entry is in the last week. */
static bool fill_graph_columns(struct graph_layout *l)
{
	bool has_entries = false;

	l->column_hours = choose_column_hours(l->g->width);
	l->count = (size_t)(WEEK_HOURS / l->column_hours);
	l->first_hour = l->g->now_ns / WEEK_HOUR_NS - WEEK_HOURS + 1;
	for (uint32_t i = 0; i < l->g->week->count; i++) {
		const struct week_hour entry = l->g->week->hours[i];
		const int64_t at = (int64_t)entry.hour - l->first_hour;

		if (at < 0 || at >= WEEK_HOURS)
			continue;
		week_merge_hour(&l->columns[at / l->column_hours], entry);
		week_merge_hour(&l->all, entry);
		has_entries = true;
	}
	return has_entries;
}

static void extend_graph_scale(struct graph_layout *l, bool is_set, double number)
{
	number = is_set ? clamp_number(number, -FLT_MAX, FLT_MAX) : 0;
	if (number < l->bottom)
		l->bottom = number;
	if (number > l->top)
		l->top = number;
}

static void choose_graph_scale(struct graph_layout *l)
{
	extend_graph_scale(l, l->all.has_sample, l->all.low);
	extend_graph_scale(l, l->all.has_sample, l->all.high);
	extend_graph_scale(l, l->g->bounds.has_min, l->g->bounds.min);
	extend_graph_scale(l, l->g->bounds.has_max, l->g->bounds.max);
	if (l->top <= l->bottom)
		l->top = 1;
}

/* Returns the height of a number in steps.  It is at least 1, so that every sample is visible. */
static int height_in_steps(const struct graph_layout *l, double number)
{
	const int most = WEEK_GRAPH_ROWS * ROW_STEPS;

	return (int)clamp_number((number - l->bottom) / (l->top - l->bottom) * most + 0.5, 1, most);
}

static void put_graph_number(struct buf *b, const struct week_graph *g, double number, int digits)
{
	if (g->bounds.is_expected || number <= 0)
		buf_printf(b, "%.*g", digits, number);
	else
		run_put_duration(b, (int64_t)(clamp_number(number, 0, DURATION_MAX_S) * SECOND_NS +
		                              SECOND_NS / 2000));
}

/* Appends a number that is aligned to the right, with as many digits as the margin allows. */
static void put_row_label(struct buf *b, const struct week_graph *g, const double *number)
{
	struct buf text = {0};

	for (int digits = LABEL_MAX; number != NULL && digits > 0; digits--) {
		buf_clear(&text);
		put_graph_number(&text, g, *number, digits);
		if (text.len <= LABEL_MAX)
			break;
	}
	buf_printf(b, "%*.*s ", LABEL_MAX, (int)text.len, text.len > 0 ? text.data : "");
	b->failed |= text.failed;
	buf_done(&text);
}

static const double *find_limit_in_row(const struct graph_layout *l, int row)
{
	const struct measurement *m = &l->g->bounds;

	if (m->has_max && (height_in_steps(l, m->max) - 1) / ROW_STEPS == row)
		return &m->max;
	return m->has_min && (height_in_steps(l, m->min) - 1) / ROW_STEPS == row ? &m->min : NULL;
}

static void end_graph_line(struct buf *b)
{
	while (b->len > 0 && b->data[b->len - 1] == ' ')
		b->len--;
	buf_add_char(b, '\n');
}

static void put_graph_row(struct buf *b, const struct graph_layout *l, int row)
{
	const double *limit = find_limit_in_row(l, row);

	put_row_label(b, l->g, limit == NULL && row == WEEK_GRAPH_ROWS - 1 ? &l->top : limit);
	buf_add_str(b, l->symbols->side);
	for (size_t i = 0; i < l->count; i++) {
		const struct week_hour *c = &l->columns[i];
		const int steps = c->has_sample ? height_in_steps(l, c->high) - row * ROW_STEPS : 0;

		if (steps > 0)
			buf_add_str(b, l->symbols->bars[steps < ROW_STEPS ? steps : ROW_STEPS]);
		else
			buf_add_str(b, limit != NULL ? l->symbols->limit : " ");
	}
	end_graph_line(b);
}

static void put_graph_axis(struct buf *b, const struct graph_layout *l)
{
	put_row_label(b, l->g, &l->bottom);
	buf_add_str(b, l->symbols->corner);
	for (size_t i = 0; i < l->count; i++)
		buf_add_str(b, l->columns[i].has_failed ? "x" : l->symbols->axis);
	end_graph_line(b);
}

/* Returns the local day of the last hour of a column, in days since 1970. */
static int64_t day_of_column(const struct graph_layout *l, int64_t column)
{
	const int64_t hour = l->first_hour + (column + 1) * l->column_hours - 1;

	return (hour * 3600 + l->g->east_s(hour * WEEK_HOUR_NS)) / 86400;
}

/* Writes the name of each day below the column in which it begins, as far as there is room. */
static void put_day_names(struct buf *b, const struct graph_layout *l)
{
	static const char *const names[] = {"Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"};
	const size_t name_len = DAY_HOURS / l->column_hours > 3 ? 3 : 1;
	char line[WEEK_HOURS];

	memset(line, ' ', sizeof(line));
	for (size_t i = 0; i + name_len <= l->count; i++) {
		const int64_t day = day_of_column(l, (int64_t)i);

		if (day != day_of_column(l, (int64_t)i - 1))
			memcpy(line + i, names[(uint64_t)day % 7], name_len);
	}
	buf_printf(b, "%*s%.*s", WEEK_GRAPH_MARGIN, "", (int)l->count, line);
	end_graph_line(b);
}

static void put_graph_caption(struct buf *b, const struct graph_layout *l)
{
	buf_printf(b, "%-*s", WEEK_GRAPH_MARGIN, "week");
	if (l->all.has_sample) {
		put_graph_number(b, l->g, l->all.low, LABEL_MAX);
		buf_add_str(b, " to ");
		put_graph_number(b, l->g, l->all.high, LABEL_MAX);
		buf_add_str(b, ", ");
	}
	buf_printf(b, "%jdh per column\n", (intmax_t)l->column_hours);
}

void week_graph_put(struct buf *b, const struct week_graph *g)
{
	struct graph_layout l = {.g = g, .symbols = g->is_utf8 ? &utf8_symbols : &ascii_symbols};

	if (!fill_graph_columns(&l))
		return;
	choose_graph_scale(&l);
	put_graph_caption(b, &l);
	for (int row = WEEK_GRAPH_ROWS; row-- > 0;)
		put_graph_row(b, &l, row);
	put_graph_axis(b, &l);
	put_day_names(b, &l);
}
