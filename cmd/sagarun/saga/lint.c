/* lint: reports errors and likely mistakes in a definition. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "saga/saga.h"
#include "sagarun/call/missing.h"
#include "sagarun/call/when.h"
#include "tool/out.h"
#include "tool/report/json_row.h"

static bool prints_json; /* Set only by `sagarun check --json`. */

static __attribute__((format(printf, 1, 2))) void report_def_warning(const char *fmt, ...)
{
	char text[TOOL_LINE_MAX];
	struct buf row = {0};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (!prints_json) {
		tool_warn("%s", text);
		return;
	}
	json_row_str(&row, "text", text);
	json_row_print(&row);
}

static void check_when(const struct saga_step_def *s)
{
	struct err e;

	if (s->when == NULL || when_check_syntax(s->when, &e) == 0)
		return;
	if (e.code != EBADMSG)
		report_def_warning("step '%s': 'when' is not checked: %s", s->name, e.msg);
	else
		tool_dief(TOOL_DATA, "step '%s': when: %s", s->name, e.msg);
}

static void check_undo(const struct saga_step_def *s)
{
	if (s->undo_on != SAGA_UNDO_DONE && !saga_command_is_set(&s->check) &&
	    missing_blocks_undo(s))
		report_def_warning(
		    "undo of '%s' has the step's output in a path, so the saga will be "
		    "stuck if the step is interrupted; undo by the idempotency key",
		    s->name);
}

void check_definition(const struct saga_def *d, bool json)
{
	prints_json = json;
	for (size_t i = 0; i < d->count; i++) {
		check_when(&d->steps[i]);
		check_undo(&d->steps[i]);
	}
}
