/* lint: reports errors and likely mistakes in a definition. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "saga/saga.h"
#include "sagarun/call/missing.h"
#include "sagarun/call/when.h"
#include "sagarun/definition/step_kind.h"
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

/*
 * Warns if the definition file of an inner saga is neither in the current directory nor beside the
 * outer definition.  Paths with placeholders cannot be checked.  This is not an error, because the
 * saga may begin in another directory, or an earlier step may create the file.
 */
static void check_inner_saga_file(const struct saga_step_def *s, const char *definition)
{
	const char *file = s->run.kind == &step_saga ? s->run.spec : NULL;
	const char *slash = strrchr(definition, '/');
	struct buf beside = {0};
	bool is_there;

	if (file == NULL || strstr(file, "${") != NULL || (s->dir != NULL && *file != '/'))
		return;
	buf_add(&beside, definition, slash != NULL ? (size_t)(slash + 1 - definition) : 0);
	buf_printf(&beside, "%s%c", file, 0);
	out_check_memory(&beside);
	is_there = access(file, R_OK) == 0 || access(beside.data, R_OK) == 0;
	buf_done(&beside);
	if (!is_there)
		report_def_warning("step '%s': the saga '%s': %s", s->name, file, strerror(errno));
}

static bool is_empty_command(const struct saga_command *c)
{
	return c->argv != NULL && c->argv[0][strspn(c->argv[0], " \t\r\n")] == '\0';
}

/*
 * Warns if two steps wait for the same signal. A signal is stored, so it releases every step that
 * waits for it, now or later.
 */
static void check_duplicate_signal(const struct saga_def *d, size_t step)
{
	const struct saga_step_def *s = &d->steps[step];

	for (size_t i = 0; s->run.signal != NULL && i < step; i++) {
		const char *other = d->steps[i].run.signal;

		if (other == NULL || strcmp(other, s->run.signal) != 0)
			continue;
		report_def_warning(
		    "steps '%s' and '%s' both wait for the signal '%s', so one signal lets both "
		    "pass; use two names for two approvals",
		    d->steps[i].name, s->name, other);
		return;
	}
}

static void lint_step(const struct saga_step_def *s)
{
	static const char *const parts[] = {"step", "check of", "undo of"};

	for (enum saga_phase phase = SAGA_RUN; phase < SAGA_PHASES; phase++)
		if (is_empty_command(saga_phase_command(s, phase)))
			report_def_warning("%s '%s': its command is empty", parts[phase], s->name);
	if (s->undo_on != SAGA_UNDO_DONE && !saga_command_is_set(&s->check) &&
	    missing_blocks_undo(s))
		report_def_warning(
		    "undo of '%s' has the step's output in a path, so the saga will be "
		    "stuck if the step is interrupted; undo by the idempotency key",
		    s->name);
}

void check_definition(const struct saga_def *d, const char *path, bool json)
{
	prints_json = json;
	for (size_t i = 0; i < d->count; i++) {
		check_when(&d->steps[i]);
		check_inner_saga_file(&d->steps[i], path);
	}
	for (size_t i = 0; i < d->count; i++) {
		lint_step(&d->steps[i]);
		check_duplicate_signal(d, i);
	}
	for (size_t i = 0; i < d->param_count; i++)
		if (d->params[i].has_required &&
		    d->params[i].required != (d->params[i].value == NULL))
			report_def_warning("parameter '%s': \"required\" is ignored; a parameter "
			                   "is required unless it has a \"default\"",
			                   d->params[i].name);
	for (size_t i = 0; i < SAGA_HOOKS; i++)
		if (is_empty_command(&d->hooks[i]))
			report_def_warning("'on': its command is empty");
}
