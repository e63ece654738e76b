#include "script/undo_check.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "sagarun/call/missing.h"
#include "sagarun/definition/shell_text.h"
#include "sagarun/job/job_def.h"
#include "tool/ci.h"

#define SHELL_FORM "sh -euc 'CODE' sh ARGUMENT..."

void undo_check_command(char *const *command, const char *dir)
{
	const char *program = command[0];
	bool is_text = output_is_text(span_str(dir));

	if (!opts_is_program(program) ||
	    (strchr(program, '/') == NULL && (strchr(program, '=') != NULL || *program == '-')))
		tool_dief(TOOL_USAGE,
		          "'%s' is not a program; give a program and its arguments as separate "
		          "words, or shell code as: " SHELL_FORM,
		          program);
	for (char *const *word = command; *word != NULL; word++)
		is_text &= output_is_text(span_str(*word));
	if (!is_text)
		tool_dief(
		    TOOL_DATA,
		    "cannot register '%s': an argument or the current directory is not UTF-8 text",
		    program);
	if (own_input_exists())
		tool_dief(TOOL_USAGE,
		          "cannot register '%s' with input; pass the data as an argument or as a "
		          "file's name, or add </dev/null if it is not meant for the undo",
		          program);
}

/*
 * Unlike a trap, the undo's shell has neither the script's arguments nor its unexported variables.
 */
static bool find_empty_value(const struct saga_def *def, char *const *command, struct span *ret)
{
	const char *code = job_def_find_shell_operand(command, false);

	if (code == NULL || shell_text_reads_code(code))
		return false;
	for (const char *at = code; shell_text_next_missing(def, code, &at, ret);)
		if (find_own_variable(*ret) == NULL && !shell_text_allows_unset(code, *ret))
			return true;
	return shell_text_find_argument(code, VALUE_ALONE, ret) &&
	       missing_find_shell_argument(command, (unsigned)(*ret->p - '0')) == NULL;
}

static bool has_fixed_file_name(char *const *command)
{
	const char *dir = tool_env("SAGA_UNDO_DIR");

	for (; dir != NULL && *command != NULL; command++)
		if (span_has_prefix(span_str(*command), span_str(dir)) &&
		    strstr(*command + strlen(dir), "/tmp.") == NULL)
			return true;
	return false;
}

void undo_check_advise(const struct saga_script *s, char *const *command)
{
	struct span name;

	/* This warning also goes to cron, because the undo could remove a parent directory. */
	if (find_empty_value(s->journal.def, command, &name))
		tool_warn("$%.*s will be empty in the undo '%s'; pass the value as in: " SHELL_FORM,
		          (int)name.len, name.p, s->step);
	if (!ci_has_log())
		return;
	if (own_output_is_possible())
		tool_warn("a '|' or '>' after the undo '%s' takes effect now, and not at a "
		          "rollback; put it into " SHELL_FORM ", or add >/dev/null if it is not "
		          "meant for the undo",
		          s->step);
	if (strcmp(command[0], "kill") == 0)
		tool_warn("a rollback first stops the script's processes, and 'kill' then fails; "
		          "omit this undo, or start the process with setsid");
	if (s->journal.def->wrapping != SAGA_WRAPPED_WITHOUT_ID && has_fixed_file_name(command))
		tool_warn("a continued run could overwrite the file for the undo '%s'; name it "
		          "with mktemp -p \"$SAGA_UNDO_DIR\"",
		          s->step);
}
