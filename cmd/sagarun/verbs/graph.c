/*
 * graph: the verb `graph`, which shows the dependencies of a saga's steps as text, DOT, Mermaid or
 * JSON.
 */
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

static void print_graph_text(const struct saga_def *d, const struct saga_step *steps)
{
	bool colour = tool_has_colour(STDOUT_FILENO);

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
	struct saga_store store;

	while (next_verb_option(o) != -1)
		format = o->arg;
	opts_need(o, 1, 1, "ID or FILE");
	if (format == NULL)
		format = o->json ? "json" : "text";
	if (strcmp(o->operands[0], "-") == 0 || access(o->operands[0], F_OK) == 0) {
		struct saga_def *d = read_definition(o->operands[0], NULL);

		print_graph(format, d, NULL);
		saga_def_free(d);
		return TOOL_OK;
	}
	saga_store_open(&store, false);
	read_saga(&j, store.log, expand_saga_id(store.log, o->operands[0]));
	print_graph(format, j.def, j.saga->steps);
	journal_done(&j);
	saga_store_done(&store);
	return TOOL_OK;
}
