/*
 * graph: the verb `graph`, which shows the dependencies of a saga's steps as text, DOT, Mermaid or
 * JSON.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "manage/selection.h"
#include "tool/report/json_row.h"
#include "verbs/verbs.h"

const struct opt graph_options[] = {
    {'o', "output", "FORMAT", "text dot mermaid json", "text, dot (Graphviz), mermaid or json"},
    {0},
};

/* How the state of a step is displayed: as a word, a terminal colour and a fill colour. */
struct state_style {
	const char *word;
	const char *escape; /* Escape sequence that sets the colour on a terminal. */
	const char *fill;
};

static struct state_style step_state_style(const struct saga_step *st)
{
	static const struct state_style styles[] = {
	    [SAGA_STEP_IDLE] = {"", "", "white"},
	    [SAGA_STEP_ACTIVE] = {"running", "\033[33m", "khaki"},
	    [SAGA_STEP_SCHEDULED] = {"waits", "\033[33m", "khaki"},
	    [SAGA_STEP_WAITING] = {"waits", "\033[33m", "khaki"},
	    [SAGA_STEP_DONE] = {"done", "\033[32m", "palegreen"},
	    [SAGA_STEP_FAILED] = {"failed", "\033[31m", "lightcoral"},
	    [SAGA_STEP_SKIPPED] = {"left out", "\033[2m", "lightgrey"},
	    [SAGA_STEP_STUCK] = {"stuck", "\033[1;31m", "lightcoral"},
	    [SAGA_STEP_UNDONE] = {"undone", "\033[36m", "lightblue"},
	};

	return styles[st != NULL ? st->state : SAGA_STEP_IDLE];
}

/* ---- A drawing in the style of `git log --graph`. */

#define LANES_MAX 16
#define NO_STEP   UINT16_MAX

/*
 * State of the drawing.  Each step gets a row below its dependencies.  If other steps depend on a
 * step, a vertical line continues in its lane (column) until the last of them is drawn.
 */
struct drawing {
	const struct saga_def *d;
	const struct saga_step *steps; /* States of the steps, or NULL if the saga has not begun. */
	uint16_t *waiting; /* For each step, the number of its dependents that are not drawn yet. */
	uint16_t lane[LANES_MAX]; /* The step whose line occupies each lane, or NO_STEP. */
	size_t width;             /* Number of lanes used so far. */
	/* Lane of the step in the previous row if it has no dependents, or LANES_MAX. */
	size_t ended;
	bool prints;
};

/*
 * Draws a horizontal line that connects the joined lanes and passes under the lanes between them.
 */
static void draw_lane_connector(const struct drawing *g, const bool joined[LANES_MAX])
{
	char row[2 * LANES_MAX + 1];
	size_t first = 0, last = LANES_MAX - 1, len = 0;

	while (!joined[first])
		first++;
	while (!joined[last])
		last--;
	for (size_t i = 0; i < LANES_MAX; i++) {
		char between = g->lane[i] != NO_STEP ? '|' : i > first && i < last ? '-' : ' ';

		row[2 * i] = (char)(joined[i] ? '+' : between);
		row[2 * i + 1] = i >= first && i < last ? '-' : ' ';
		len = row[2 * i] != ' ' ? 2 * i + 1 : len;
	}
	if (g->prints)
		tool_printf("%.*s\n", (int)len, row);
}

/*
 * Returns the lane for a step: the lane of a dependency that no other step still needs, or else a
 * free lane.  Returns LANES_MAX if all lanes are in use.
 */
static size_t choose_lane(struct drawing *g, const struct saga_step_def *s, bool joined[LANES_MAX])
{
	size_t own = LANES_MAX, count = 0;

	for (size_t k = 0; k < s->need_count; k++)
		g->waiting[s->needs[k]]--;
	for (size_t i = LANES_MAX; i-- > 0;)
		for (size_t k = 0; g->lane[i] != NO_STEP && k < s->need_count; k++)
			if (g->lane[i] == s->needs[k]) {
				joined[i] = true;
				count++;
				own = g->waiting[g->lane[i]] == 0 ? i : own;
			}
	for (size_t i = 0; own == LANES_MAX && i < LANES_MAX; i++)
		if (g->lane[i] == NO_STEP && i != g->ended)
			own = i;
	if (own == LANES_MAX)
		return own;
	count += !joined[own];
	joined[own] = true;
	if (count > 1 && s->need_count > 0)
		draw_lane_connector(g, joined);
	return own;
}

/* Draws the row of a step.  Returns false if it needs too many lanes. */
static bool draw_step(struct drawing *g, uint16_t step, size_t width)
{
	const struct saga_step_def *s = &g->d->steps[step];
	struct state_style style = step_state_style(g->steps != NULL ? &g->steps[step] : NULL);
	const bool colour = tool_has_colour(STDOUT_FILENO) && *style.escape != '\0';
	bool joined[LANES_MAX] = {false};
	size_t own = choose_lane(g, s, joined);

	if (own == LANES_MAX)
		return false;
	g->width = own >= g->width ? own + 1 : g->width;
	for (size_t i = 0; i < LANES_MAX; i++)
		if (g->lane[i] != NO_STEP && g->waiting[g->lane[i]] == 0)
			g->lane[i] = NO_STEP;
	for (size_t i = 0; i < width; i++)
		tool_print(i == own ? "* " : g->lane[i] != NO_STEP ? "| " : "  ");
	if (g->prints)
		tool_printf("%s%s%s%s%s%s\n", colour ? style.escape : "", s->name,
		            *style.word != '\0' ? "  " : "", style.word, colour ? "\033[0m" : "",
		            s->pivot ? "  (pivot)" : "");
	g->ended = g->waiting[step] == 0 ? own : LANES_MAX;
	if (g->waiting[step] > 0)
		g->lane[own] = step;
	return true;
}

static bool are_dependencies_drawn(const struct saga_step_def *s, const bool *drawn)
{
	for (size_t k = 0; k < s->need_count; k++)
		if (!drawn[s->needs[k]])
			return false;
	return true;
}

/*
 * Draws all steps, or only measures the drawing if `width` is 0. Returns the number of lanes, or 0
 * if there are too many.
 */
static size_t draw_steps(const struct saga_def *d, const struct saga_step *steps, size_t width)
{
	struct drawing g = {.d = d, .steps = steps, .ended = LANES_MAX, .prints = width > 0};
	bool *drawn = tool_alloc(d->count, sizeof(*drawn));
	size_t first = 0;
	bool fits = true;

	g.waiting = tool_alloc(d->count, sizeof(*g.waiting));
	for (size_t i = 0; i < LANES_MAX; i++)
		g.lane[i] = NO_STEP;
	for (size_t i = 0; i < d->count; i++)
		for (size_t k = 0; k < d->steps[i].need_count; k++)
			g.waiting[d->steps[i].needs[k]]++;
	while (fits && first < d->count) {
		size_t i = first;

		while (drawn[i] || !are_dependencies_drawn(&d->steps[i], drawn))
			i++;
		fits = draw_step(&g, (uint16_t)i, width);
		drawn[i] = true;
		while (first < d->count && drawn[first])
			first++;
	}
	free(g.waiting);
	free(drawn);
	return fits ? g.width : 0;
}

/* ---- Output formats. */

static void print_graph_text(const struct saga_def *d, const struct saga_step *steps)
{
	bool colour = tool_has_colour(STDOUT_FILENO);
	size_t width = tool_is_terminal(STDOUT_FILENO) ? draw_steps(d, steps, 0) : 0;

	if (width > 0) {
		(void)draw_steps(d, steps, width);
		return;
	}
	for (size_t i = 0; i < d->count; i++) {
		const struct saga_step_def *s = &d->steps[i];
		struct state_style style = step_state_style(steps != NULL ? &steps[i] : NULL);

		tool_printf("%s%-20s %-8s%s", colour ? style.escape : "", s->name, style.word,
		            colour && *style.escape != '\0' ? "\033[0m" : "");
		tool_print(s->need_count > 0 ? "  after" : "  at the start");
		for (size_t k = 0; k < s->need_count; k++)
			tool_printf(" %s", d->steps[s->needs[k]].name);
		tool_print(s->pivot ? "  (pivot)\n" : "\n");
	}
}

static void print_graph_dot(const struct saga_def *d, const struct saga_step *steps)
{
	tool_printf("digraph \"%s\" {\n\tnode [shape=box, style=filled];\n", d->name);
	for (size_t i = 0; i < d->count; i++) {
		const struct saga_step_def *s = &d->steps[i];

		tool_printf("\t\"%s\" [fillcolor=%s%s];\n", s->name,
		            step_state_style(steps != NULL ? &steps[i] : NULL).fill,
		            s->pivot ? ", peripheries=2" : "");
		for (size_t k = 0; k < s->need_count; k++)
			tool_printf("\t\"%s\" -> \"%s\";\n", d->steps[s->needs[k]].name, s->name);
	}
	tool_print("}\n");
}

static void print_graph_mermaid(const struct saga_def *d, const struct saga_step *steps)
{
	tool_print("graph TD\n");
	for (size_t i = 0; i < d->count; i++) {
		const struct saga_step_def *s = &d->steps[i];

		tool_printf("\ts%zu[\"%s\"]\n\tstyle s%zu fill:%s\n", i, s->name, i,
		            step_state_style(steps != NULL ? &steps[i] : NULL).fill);
		for (size_t k = 0; k < s->need_count; k++)
			tool_printf("\ts%u --> s%zu\n", (unsigned)s->needs[k], i);
	}
}

static void print_graph_json(const struct saga_def *d, const struct saga_step *steps)
{
	for (size_t i = 0; i < d->count; i++) {
		const struct saga_step_def *s = &d->steps[i];
		const char *state = step_state_style(steps != NULL ? &steps[i] : NULL).word;
		struct buf row = {0};

		json_row_str(&row, "step", s->name);
		if (*state != '\0')
			json_row_str(&row, "state", state);
		json_row_raw(&row, "needs", span_str("["));
		for (size_t k = 0; k < s->need_count; k++)
			json_row_element(&row, d->steps[s->needs[k]].name);
		buf_add_char(&row, ']');
		json_row_bool(&row, "pivot", s->pivot);
		json_row_print(&row);
	}
}

static void print_graph(const char *format, const struct saga_def *d, const struct saga_step *steps)
{
	if (strcmp(format, "text") == 0)
		print_graph_text(d, steps);
	else if (strcmp(format, "dot") == 0)
		print_graph_dot(d, steps);
	else if (strcmp(format, "mermaid") == 0)
		print_graph_mermaid(d, steps);
	else if (strcmp(format, "json") == 0)
		print_graph_json(d, steps);
	else
		tool_usage("'%s' is not a format: use text, dot, mermaid or json", format);
}

/* The operand names a definition file if such a file exists, and a saga id otherwise. */
int sagarun_graph(struct opts *o)
{
	const char *format = NULL;
	struct saga_journal j;
	struct buf text = {0};
	struct saga_store store;

	while (next_verb_option(o) != -1)
		format = o->arg;
	opts_need(o, 1, 1, "ID or FILE");
	if (format == NULL)
		format = o->json ? "json" : "text";
	if (strcmp(o->operands[0], "-") == 0 || access(o->operands[0], F_OK) == 0) {
		struct saga_def *d = read_definition(o->operands[0], &text);

		print_graph(format, d, NULL);
		saga_def_free(d);
		buf_done(&text);
		return TOOL_OK;
	}
	saga_store_open(&store, false);
	read_saga(&j, store.log, expand_saga_id(store.log, o->operands[0]));
	print_graph(format, j.def, j.saga->steps);
	journal_done(&j);
	saga_store_done(&store);
	return TOOL_OK;
}
