/* check: the verb `check`, which reports errors and likely mistakes in a definition. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/count.h"
#include "sagarun.h"
#include "sagarun/definition/shell_text.h"
#include "sagarun/step/step.h"
#include "sagarun/step/when.h"
#include "tool/json_row.h"
#include "tool/out.h"

#define SHOWN_MAX 60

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

void warn_of_saga_variable(const struct saga_def *d, const char *where, struct span name)
{
	const size_t prefix = strlen("SAGA_PARAM_");

	for (size_t i = 0; i < d->param_count; i++) {
		const char *param = d->params[i].name;

		if (name.len != prefix + strlen(param) ||
		    strncasecmp(name.p + prefix, param, name.len - prefix) != 0)
			continue;
		report_def_warning(
		    "%s: sagarun does not set $%.*s; the parameter is $SAGA_PARAM_%s", where,
		    (int)name.len, name.p, param);
		return;
	}
	report_def_warning("%s: sagarun does not set $%.*s; see ENVIRONMENT in sagarun(1)", where,
	                   (int)name.len, name.p);
}

static void lint_step_command(const struct saga_def *d, const char *where,
                              const struct saga_command *c)
{
	struct span command;
	struct span name;
	enum shell_text_risk risk;
	const char *at;

	if (c->argv == NULL)
		return;
	if (c->argv[0][strspn(c->argv[0], " \t\r\n")] == '\0')
		report_def_warning("%s: its command is empty", where);
	if (!c->shell)
		return;
	risk = shell_text_find_unchecked(c->argv[0], c->shell_words, &command);
	if (risk != SHELL_TEXT_FINE)
		report_def_warning(
		    "%s: a failure of '%.*s'%s would be ignored; to stop at such a failure, set "
		    "\"shell\": [\"bash\", \"-eo\", \"pipefail\", \"-c\"]",
		    where, (int)(command.len < SHOWN_MAX ? command.len : SHOWN_MAX), command.p,
		    risk == SHELL_TEXT_PIPE ? " before a pipe" : "");
	at = c->argv[0];
	while (shell_text_next_missing(d, c->argv[0], &at, &name))
		if (shell_text_is_saga_name(name))
			warn_of_saga_variable(d, where, name);
		else
			report_def_warning("%s: $%.*s is not in \"env\", so it will be missing if "
			                   "cron resumes the saga",
			                   where, (int)name.len, name.p);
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

static void lint_step(const struct saga_def *d, const struct saga_step_def *s)
{
	static const char *const parts[] = {"step", "check of", "undo of"};
	const struct saga_command *const commands[] = {&s->run, &s->check, &s->undo};

	for (size_t i = 0; i < COUNT(commands); i++) {
		char where[SAGA_NAME_MAX + 16];

		snprintf(where, sizeof(where), "%s '%s'", parts[i], s->name);
		lint_step_command(d, where, commands[i]);
	}
}

int sagarun_check(struct opts *o)
{
	struct saga_def *d = read_definition_operand(o);

	prints_json = o->json;
	for (size_t i = 0; i < d->count; i++) {
		check_when(&d->steps[i]);
		check_inner_saga_file(&d->steps[i], o->operands[0]);
	}
	for (size_t i = 0; i < d->count; i++) {
		lint_step(d, &d->steps[i]);
		check_duplicate_signal(d, i);
	}
	for (size_t i = 0; i < SAGA_HOOKS; i++)
		lint_step_command(d, "'on'", &d->hooks[i]);
	saga_def_free(d);
	return TOOL_OK;
}
