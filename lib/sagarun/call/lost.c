#include "sagarun/call/lost.h"

#include <stdio.h>

#include "sagarun/call/missing.h"
#include "sagarun/definition/shell_text.h"

#define VARIABLE_NAME_SIZE 256

static bool find_lost_variable(const struct call_context *x, size_t step, const char *code,
                               char ret[VARIABLE_NAME_SIZE])
{
	const char *of_step = step != SAGA_NO_STEP ? x->def->steps[step].variables : NULL;
	const struct span names = of_step != NULL ? span_str(of_step) : x->variables;
	struct span use;

	for (const char *at = code; names.len > 0 && shell_text_next_variable(code, &at, &use);) {
		/* A hook is never retried, and its alert matters more than a complete text. */
		if (step == SAGA_NO_STEP && shell_text_variable_place(code, use) == VALUE_ALONE)
			continue;
		snprintf(ret, VARIABLE_NAME_SIZE, "%.*s", (int)use.len, use.p);
		if (shell_text_lists_name(names, use) && call_get_variable(x, ret) == NULL &&
		    !shell_text_is_assigned(code, use))
			return true;
	}
	return false;
}

/* The text of a script's undo does not get the arguments of the script. */
static bool has_argument_in_path(const char *code)
{
	struct span use;

	for (const char *at = code; shell_text_next_variable(code, &at, &use);)
		if (*use.p >= '1' && *use.p <= '9' &&
		    shell_text_variable_place(code, use) != VALUE_ALONE)
			return true;
	return false;
}

bool lost_is_left_to_shell(const struct call_context *x, size_t step, const struct saga_command *c)
{
	char name[VARIABLE_NAME_SIZE];

	if (!c->shell || c->shell_words != NULL)
		return false;
	if (find_lost_variable(x, step, c->argv[0], name))
		return x->def->script || shell_text_reads_code(c->argv[0]);
	return x->def->script && has_argument_in_path(c->argv[0]);
}

int lost_check_command(const struct call_context *x, size_t step, const struct saga_command *c,
                       struct err *e)
{
	char name[VARIABLE_NAME_SIZE];
	struct buf room = {0};
	const bool is_lost = find_lost_variable(x, step, missing_get_shell_code(c, &room), name);

	buf_done(&room);
	if (!is_lost || lost_is_left_to_shell(x, step, c))
		return 0;
	return err_set(e, CALL_LOST_VARIABLE,
	               "the variable '%s' was set when the saga began, but is unset or empty now; "
	               "export it, and %s",
	               name,
	               step == SAGA_NO_STEP ? "run the hook by hand"
	               : x->worker != NULL  ? "restart the worker"
	                                    : "use 'sagarun resume'");
}

int lost_check_inner_saga(const struct saga_def *d, const char *(*variable)(const char *name),
                          struct err *e)
{
	const char *names = variable(LOST_OUTER_VARIABLE);
	const struct call_context x = {
	    .def = d, .variable = variable, .variables = span_str(names != NULL ? names : "")};

	for (size_t i = 0; i < d->count; i++)
		for (enum saga_phase phase = SAGA_RUN; phase < SAGA_PHASES; phase++)
			if (lost_check_command(&x, i, saga_phase_command(&d->steps[i], phase), e) <
			    0)
				return -1;
	return 0;
}
