/* plan: the verbs `plan` and `check`, which inspect a definition without running it. */
#include <stdlib.h>

#include "base/printable.h"
#include "saga/saga.h"
#include "sagarun/call/missing.h"
#include "sagarun/call/when.h"
#include "sagarun/definition/step_kind.h"
#include "tool/report/json_row.h"
#include "verbs/verbs.h"

/* ---- plan */

/* Adds the command to a JSON row, or prints it if `row` is NULL. */
static void show_plan_command(struct buf *row, const char *key, const struct saga_command *c)
{
	struct buf text = {0};

	if (c->kind == NULL || c->kind->describe == NULL)
		return;
	c->kind->describe(&text, c);
	if (row != NULL)
		json_row_text(row, key, buf_span(&text));
	else
		tool_printf("    %-6s%.*s\n", key, (int)printable_replace(text.data, text.len, ' '),
		            text.data);
	buf_done(&text);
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
					last = levels[b] > last ? levels[b] : last;
					changed = true;
				}
	}
	return last;
}

/* The pivot and the steps after it are never undone. */
static bool can_be_undone(const struct saga_def *d, size_t step)
{
	return saga_command_is_set(&d->steps[step].undo) && step != d->pivot &&
	       (d->pivot == SAGA_NO_STEP || !saga_def_precedes(d, d->pivot, step));
}

static void print_step_json(const struct saga_def *d, size_t step, unsigned level)
{
	const struct saga_step_def *s = &d->steps[step];
	struct buf row = {0};

	json_row_str(&row, "step", s->name);
	json_row_number(&row, "level", level);
	show_plan_command(&row, "run", &s->run);
	show_plan_command(&row, "check", &s->check);
	show_plan_command(&row, "undo", &s->undo);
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
			show_plan_command(NULL, "run", &d->steps[i].run);
			show_plan_command(NULL, "check", &d->steps[i].check);
			show_plan_command(NULL, "undo", &d->steps[i].undo);
		}
	if (!o->json)
		print_undos(d, levels, last);
	free(levels);
	saga_def_free(d);
	return TOOL_OK;
}

/* ---- check */

static void report_check_warning(const struct err *e, bool json)
{
	struct buf row = {0};

	if (!json) {
		tool_warn("%s", e->msg);
		return;
	}
	json_row_str(&row, "text", e->msg);
	json_row_print(&row);
}

static void check_step(const struct saga_step_def *s, bool json)
{
	struct err e;

	if (s->when != NULL && when_check_syntax(s->when, &e) < 0) {
		if (e.code == EBADMSG)
			tool_dief(TOOL_DATA, "step '%s': when: %s", s->name, e.msg);
		err_wrap(&e, "step '%s': 'when' is not checked", s->name);
		report_check_warning(&e, json);
	}
	if (s->undo_on != SAGA_UNDO_DONE && !saga_command_is_set(&s->check) &&
	    missing_blocks_undo(s)) {
		err_set(&e, EINVAL,
		        "undo of '%s' has the step's output in a path, so the saga will be "
		        "stuck if the step is interrupted; undo by the idempotency key",
		        s->name);
		report_check_warning(&e, json);
	}
}

int sagarun_check(struct opts *o)
{
	struct saga_def *d = read_definition_operand(o);

	for (size_t i = 0; i < d->count; i++)
		check_step(&d->steps[i], o->json);
	saga_def_free(d);
	return TOOL_OK;
}
