/*
 * dry_run: the verb `test`, which simulates faults in each step and prints the outcome of the saga.
 */
#include <stdlib.h>

#include "saga/saga.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/run/dry_run.h"
#include "tool/report/json_row.h"
#include "verbs/verbs.h"

static const char *const fault_names[] = {"fails", "outcome unknown", "processes killed"};

/*
 * Appends the name of a step.  This avoids printf, because the number of calls can be the square of
 * the number of steps.
 */
static void put_step_name(struct buf *to, const struct saga_def *d, size_t step)
{
	buf_add_char(to, ' ');
	buf_add_str(to, d->steps[step].name);
}

/* Appends the steps that remain in effect after the rollback, because nothing undoes them. */
static void put_remaining_steps(struct buf *to, const struct saga_def *d,
                                const struct dry_run_result *result)
{
	const char *before = "; left:";

	for (size_t i = 0; i < d->count; i++)
		if (result->done[i]) {
			buf_add_str(to, before);
			put_step_name(to, d, i);
			before = "";
		}
}

static void put_dry_run_result(struct buf *to, const struct saga_def *d,
                               const struct dry_run_result *result)
{
	if (result->end == SAGA_STUCK) {
		buf_add_str(to, "stuck");
	} else if (result->state == SAGA_COMMITTED) {
		buf_add_str(to, "committed");
	} else {
		buf_add_str(to, "undone:");
		for (size_t i = 0; i < result->undone_count; i++)
			put_step_name(to, d, result->undone[i]);
		if (result->undone_count == 0)
			buf_add_str(to, " -");
		put_remaining_steps(to, d, result);
	}
}

static void print_dry_run_json(const struct saga_def *d, size_t step, int fault,
                               const struct dry_run_result *result)
{
	static const char *const faults[DRY_RUN_FAULTS] = {"failed", "unknown", "killed"};
	const bool is_stuck = result->end == SAGA_STUCK;
	const bool is_undone = !is_stuck && result->state != SAGA_COMMITTED;
	struct buf row = {0};

	json_row_str(&row, "step", d->steps[step].name);
	json_row_str(&row, "fault", faults[fault]);
	json_row_str(&row, "outcome", is_stuck ? "stuck" : is_undone ? "undone" : "committed");
	json_row_raw(&row, "undone", span_str("["));
	for (size_t i = 0; is_undone && i < result->undone_count; i++)
		json_row_element(&row, d->steps[result->undone[i]].name);
	buf_add_char(&row, ']');
	json_row_raw(&row, "left", span_str("["));
	for (size_t i = 0; is_undone && i < d->count; i++)
		if (result->done[i])
			json_row_element(&row, d->steps[i].name);
	buf_add_char(&row, ']');
	json_row_print(&row);
}

int sagarun_test(struct opts *o)
{
	struct saga_def *d = read_definition_operand(o);
	struct dry_run_result *result = tool_alloc(1, sizeof(*result));
	struct buf b = {0};
	struct err e;

	for (uint16_t i = 0; i < (uint16_t)d->count; i++)
		for (int t = 0; t < DRY_RUN_FAULTS; t++) {
			if (step_needs_no_process(&d->steps[i]))
				continue;
			if (dry_run_with_fault(d, i, (enum dry_run_fault)t, result, &e) < 0)
				tool_fail(&e);
			if (o->json) {
				print_dry_run_json(d, i, t, result);
				continue;
			}
			buf_clear(&b);
			put_dry_run_result(&b, d, result);
			tool_printf("%-20s %-16s %.*s\n", t == 0 ? d->steps[i].name : "",
			            fault_names[t], (int)b.len, b.data);
		}
	buf_done(&b);
	free(result);
	saga_def_free(d);
	return TOOL_OK;
}
