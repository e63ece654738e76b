#include "script/undo_check.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "script/redirection.h"
#include "script/script.h"

#define SHELL_FORM "sh -euc 'CODE' sh ARGUMENT..."

void undo_check_command(char *const *command)
{
	const char *program = command[0];
	char *dir = copy_current_dir();
	bool is_text = output_is_text(span_str(dir));

	free(dir);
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
	if (redirection_has_input(command))
		tool_dief(TOOL_USAGE,
		          "cannot register '%s' with input; pass the data as an argument or as a "
		          "file's name, or add </dev/null if it is not meant for the undo",
		          program);
	if (redirection_has_output(command))
		tool_dief(
		    TOOL_USAGE,
		    "cannot register '%s' with '|' or '>', which would take effect now and not "
		    "at a rollback; put the whole command into: " SHELL_FORM,
		    program);
}
