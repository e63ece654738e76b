/* plan: the verbs `plan` and `check`, which inspect a definition without running it. */
#include <stdlib.h>

#include "base/printable.h"
#include "saga/saga.h"
#include "sagarun/definition/step_kind.h"
#include "tool/report/json_row.h"
#include "verbs/verbs.h"

/* ---- plan */

static void print_plan_command(const char *what, const struct saga_command *c)
{
	struct buf line = {0};

	if (c->kind == NULL || c->kind->describe == NULL)
		return;
	buf_printf(&line, "    %-6s", what);
	c->kind->describe(&line, c);
	line.len = printable_replace(line.data, line.len, ' ');
	buf_add_char(&line, '\n');
	tool_write(line.data, line.len);
	buf_done(&line);
}

/*
 * Computes the level of each step, which is the length of the longest chain of dependencies that
 * ends in it.  Steps of the same level can run in parallel.  Returns the highest level.
 */
static unsigned compute_step_levels(const struct saga_def *d, unsigned *levels)
{
	unsigned last = 1;

	for (size_t i = 0; i < d->count; i++)
		levels[i] = 1;
	for (bool changed = true; changed;) {
		changed = false;
		for (size_t a = 0; a < d->count; a++)
			for (size_t b = 0; b < d->count; b++)
				if (saga_def_precedes(d, a, b) && levels[b] <= levels[a]) {
					levels[b] = levels[a] + 1;
					changed = true;
				}
	}
	for (size_t i = 0; i < d->count; i++)
		last = levels[i] > last ? levels[i] : last;
	return last;
}

/* The pivot and the steps after it are never undone. */
static bool can_be_undone(const struct saga_def *d, size_t step)
{
	return saga_command_is_set(&d->steps[step].undo) && step != d->pivot &&
	       (d->pivot == SAGA_NO_STEP || !saga_def_precedes(d, d->pivot, step));
}

static void put_plan_command_json(struct buf *row, const char *key, const struct saga_command *c)
{
	struct buf text = {0};

	if (c->kind == NULL || c->kind->describe == NULL)
		return;
	c->kind->describe(&text, c);
	json_row_text(row, key, buf_span(&text));
	buf_done(&text);
}

static void print_step_json(const struct saga_def *d, size_t step, unsigned level)
{
	const struct saga_step_def *s = &d->steps[step];
	struct buf row = {0};

	json_row_str(&row, "step", s->name);
	json_row_number(&row, "level", level);
	put_plan_command_json(&row, "run", &s->run);
	put_plan_command_json(&row, "check", &s->check);
	put_plan_command_json(&row, "undo", &s->undo);
	json_row_bool(&row, "pivot", s->pivot);
	json_row_bool(&row, "undoable", can_be_undone(d, step));
	json_row_print(&row);
}

static void print_undos(const struct saga_def *d, const unsigned *levels, unsigned last)
{
	const char *before = "if a step fails, undone in this order:";

	for (unsigned level = last; level > 0; level--)
		for (size_t i = d->count; i > 0; i--) {
			const struct saga_step_def *s = &d->steps[i - 1];

			if (levels[i - 1] != level || !can_be_undone(d, i - 1))
				continue;
			tool_printf("%s %s", before, s->name);
			before = "";
		}
	tool_print(*before == '\0' ? "\n" : "nothing is undone\n");
	if (d->pivot != SAGA_NO_STEP)
		tool_printf("no rollback is possible after %s\n", d->steps[d->pivot].name);
}

int sagarun_plan(struct opts *o)
{
	struct saga_def *d = read_definition_operand(o);
	unsigned *levels = tool_alloc(d->count, sizeof(*levels));
	unsigned last = compute_step_levels(d, levels);

	for (unsigned level = 1; level <= last; level++)
		for (size_t i = 0; i < d->count; i++) {
			if (levels[i] != level)
				continue;
			if (o->json) {
				print_step_json(d, i, level);
				continue;
			}
			tool_printf("%3u %s\n", level, d->steps[i].name);
			print_plan_command("run", &d->steps[i].run);
			print_plan_command("check", &d->steps[i].check);
			print_plan_command("undo", &d->steps[i].undo);
		}
	if (!o->json)
		print_undos(d, levels, last);
	free(levels);
	saga_def_free(d);
	return TOOL_OK;
}

/* ---- check */

int sagarun_check(struct opts *o)
{
	struct saga_def *d = read_definition_operand(o);

	check_definition(d, o->json);
	saga_def_free(d);
	return TOOL_OK;
}
