/* lint: reports errors and likely mistakes in a definition. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "saga/saga.h"
#include "sagarun/call/missing.h"
#include "sagarun/call/when.h"
#include "sagarun/definition/shell_text.h"
#include "sagarun/definition/step_kind.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "tool/warn_once.h"

#define SHOWN_MAX  60
#define WHERE_SIZE (SAGA_NAME_MAX + 16)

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

static void warn_of_saga_variable(const struct saga_def *d, const char *where, struct span name)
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

void warn_of_unset_variables(const struct saga_def *d, const char *where, const char *code)
{
	struct span name;

	for (const char *at = code; shell_text_next_missing(d, code, &at, &name);) {
		char variable[SAGA_NAME_MAX + 1];

		snprintf(variable, sizeof(variable), "%.*s", (int)name.len, name.p);
		if (getenv(variable) != NULL)
			continue;
		if (shell_text_is_saga_name(name))
			warn_of_saga_variable(d, where, name);
		else if (shell_text_variable_place(code, name) == VALUE_ENDS_PATH &&
		         !shell_text_allows_unset(code, name) && !shell_text_reads_code(code))
			tool_warn("%s: $%s is not in the environment, so its path names the parent "
			          "directory; export the variable, and write ${%s:?}%s",
			          where, variable, variable,
			          d->script ? ", or use 'sagarun on-rollback'" : "");
	}
}

/* Describes the first command of the shell code whose failure would go unnoticed. */
static enum shell_text_risk find_ignored_failure(const char *where, const struct saga_command *c,
                                                 char ret[TOOL_LINE_MAX])
{
	struct span command;
	const enum shell_text_risk risk =
	    shell_text_find_unchecked(c->argv[0], c->shell_words, &command);

	if (risk != SHELL_TEXT_FINE)
		snprintf(
		    ret, TOOL_LINE_MAX,
		    "%s: a failure of '%.*s'%s would be ignored; to stop at such a failure, set "
		    "\"shell\": [\"bash\", \"-eo\", \"pipefail\", \"-c\"]",
		    where, (int)(command.len < SHOWN_MAX ? command.len : SHOWN_MAX), command.p,
		    risk == SHELL_TEXT_PIPE ? " before a pipe" : "");
	return risk;
}

static const char *name_step_command(char ret[WHERE_SIZE], const struct saga_step_def *s,
                                     enum saga_phase phase)
{
	static const char *const parts[] = {"step", "check of", "undo of"};

	snprintf(ret, WHERE_SIZE, "%s '%s'", parts[phase], s->name);
	return ret;
}

/* An ignored failure may be intended, so only the first of each kind is reported, and only once. */
void warn_of_shell_mistakes(const struct saga_store *store, const struct saga_def *d,
                            const char *verb)
{
	const struct warning_store warned = {evlog_dir_path(store->log), evlog_uuid(store->log)};
	bool is_seen[SHELL_TEXT_LINE + 1] = {[SHELL_TEXT_FINE] = true};
	char where[WHERE_SIZE], subject[3 * WHERE_SIZE], text[TOOL_LINE_MAX];

	for (const struct saga_step_def *s = d->steps; s < d->steps + d->count; s++)
		for (enum saga_phase phase = SAGA_RUN; phase < SAGA_PHASES; phase++) {
			const struct saga_command *c = saga_phase_command(s, phase);
			struct buf room = {0};
			enum shell_text_risk risk;

			warn_of_unset_variables(d, name_step_command(where, s, phase),
			                        missing_get_shell_code(c, &room));
			buf_done(&room);
			if (!c->shell)
				continue;
			risk = find_ignored_failure(where, c, text);
			if (is_seen[risk])
				continue;
			is_seen[risk] = true;
			snprintf(subject, sizeof(subject), "%s %s %s %d", verb, d->name, where,
			         (int)risk);
			warn_once(warned, span_str(subject), "'%s': %s", d->name, text);
		}
}

static void lint_step_command(const struct saga_def *d, const char *where,
                              const struct saga_command *c)
{
	char text[TOOL_LINE_MAX];
	struct span name;
	const char *at;

	if (c->argv == NULL)
		return;
	if (c->argv[0][strspn(c->argv[0], " \t\r\n")] == '\0')
		report_def_warning("%s: its command is empty", where);
	if (!c->shell)
		return;
	if (find_ignored_failure(where, c, text) != SHELL_TEXT_FINE)
		report_def_warning("%s", text);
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
	char where[WHERE_SIZE];

	for (enum saga_phase phase = SAGA_RUN; phase < SAGA_PHASES; phase++)
		lint_step_command(d, name_step_command(where, s, phase),
		                  saga_phase_command(s, phase));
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
		lint_step(d, &d->steps[i]);
		check_duplicate_signal(d, i);
	}
	for (size_t i = 0; i < d->param_count; i++)
		if (d->params[i].has_required &&
		    d->params[i].required != (d->params[i].value == NULL))
			report_def_warning("parameter '%s': \"required\" is ignored; a parameter "
			                   "is required unless it has a \"default\"",
			                   d->params[i].name);
	for (size_t i = 0; i < SAGA_HOOKS; i++)
		lint_step_command(d, "'on'", &d->hooks[i]);
}
