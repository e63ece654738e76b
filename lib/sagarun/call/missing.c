#include "sagarun/call/missing.h"

#include <stdio.h>
#include <stdlib.h>

#include "sagarun/call/request.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/definition/shell_text.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/job/job_def.h"

enum value_place missing_find_place(const char *word, struct span use, enum call_escaping form)
{
	const enum value_place place =
	    placeholder_find_place(word, use, form == CALL_IN_JSON ? " \"" : " \t\n;");

	return form == CALL_IN_URL && place == VALUE_ALONE ? VALUE_IN_PATH : place;
}

static bool has_output_in_path(const char *word, const char *step, enum call_escaping form)
{
	struct span rest = span_str(word), text;
	enum word_piece piece;
	struct placeholder p;

	while ((piece = placeholder_next_piece(&rest, &text, &p)) != PIECE_END)
		if (piece == PIECE_PLACEHOLDER && p.kind == PLACEHOLDER_OUTPUT &&
		    p.fallback.p == NULL && span_is(p.name, span_str(step)) &&
		    missing_find_place(word, text, form) != VALUE_ALONE)
			return true;
	return false;
}

bool missing_blocks_undo(const struct saga_step_def *d)
{
	if (d->undo.kind == &step_http)
		return has_output_in_path(saga_http_of(&d->undo)->url, d->name, CALL_IN_URL);
	if (d->undo.shell)
		return shell_text_find_output(d->undo.argv[0], "SAGA_OUT", VALUE_IN_PATH);
	for (char *const *word = d->undo.argv; word != NULL && *word != NULL; word++)
		if (has_output_in_path(*word, d->name, CALL_PLAIN))
			return true;
	return false;
}

static bool has_no_output(const struct call_context *x, size_t step)
{
	/* A check that prints nothing confirms the step, but does not know its output. */
	return x->outputs[step].len == 0 || (x->saga->steps[step].attempts[SAGA_CHECK] > 0 &&
	                                     span_is(x->outputs[step], span_str("\"\"")));
}

/* Outside an undo, "build${steps.debug.output}" may rely on the empty output of a skipped step. */
bool missing_needs_output(const struct call_context *x, size_t step, size_t of,
                          enum value_place place)
{
	const bool is_undo = step < x->def->count && x->saga->steps[step].phase == SAGA_UNDO;

	if (place == VALUE_ENDS_PATH)
		return is_undo || has_no_output(x, of);
	return place == VALUE_IN_PATH && is_undo && has_no_output(x, of);
}

int missing_fail_output(const struct call_context *x, size_t of, const char *text, struct err *e)
{
	return err_set(
	    e, CALL_NO_OUTPUT,
	    "step '%s' has no output, so '%.80s' would act on something else; do this by "
	    "hand, then use 'sagarun done'",
	    x->def->steps[of].name, text);
}

static int check_undo_output(const struct call_context *x, size_t step, const char *code,
                             struct err *e)
{
	const bool is_missing = has_no_output(x, step);
	const enum value_place least = is_missing ? VALUE_IN_PATH : VALUE_ENDS_PATH;
	char member[SAGA_NAME_MAX + sizeof(".steps..output")];

	/* The output of a script's step also looks empty if it is too long for the journal. */
	if (!is_missing &&
	    (x->printed[step].len > 0 || !span_is(x->outputs[step], span_str("\"\""))))
		return 0;
	snprintf(member, sizeof(member), ".steps.%s.output", x->def->steps[step].name);
	return shell_text_find_output(code, "SAGA_OUT", least) ||
	               shell_text_find_output(code, member, least)
	           ? missing_fail_output(x, step, code, e)
	           : 0;
}

/* Returns the word that ["sh", "-c", CODE, ...] passes to its code as $NUMBER, or NULL. */
static const char *find_shell_argument(char *const *argv, unsigned long number)
{
	const char *code = NULL;

	for (; *argv != NULL && *argv != code; argv++)
		if (code == NULL)
			code = job_def_find_shell_operand(argv, false);
	for (unsigned long i = 0; *argv != NULL && i <= number; i++)
		argv++;
	return *argv;
}

/* A placeholder that is a whole argument may still become part of a path, as in builds/$1. */
static int check_shell_arguments(const struct call_context *x, size_t step, char *const *argv,
                                 const char *code, struct err *e)
{
	struct span use, text;
	struct placeholder p;

	for (const char *at = code; shell_text_next_variable(code, &at, &use);) {
		const char *word =
		    *use.p <= '9' ? find_shell_argument(argv, strtoul(use.p, NULL, 10)) : NULL;
		struct span rest = span_str(word != NULL ? word : "");
		uint16_t of;

		if (placeholder_next_piece(&rest, &text, &p) != PIECE_PLACEHOLDER || rest.len > 0 ||
		    p.kind != PLACEHOLDER_OUTPUT || p.fallback.p != NULL)
			continue;
		of = saga_def_find_step(x->def, p.name);
		if ((x->outputs[of].len == 0 || span_is(x->outputs[of], span_str("\"\""))) &&
		    missing_needs_output(x, step, of, shell_text_variable_place(code, use)))
			return missing_fail_output(x, of, code, e);
	}
	return 0;
}

const char *missing_get_shell_code(const struct saga_command *c, struct buf *room)
{
	const char *code = NULL;
	enum word_piece piece;
	struct placeholder name;
	struct span rest, text;

	if (c->shell)
		return c->argv[0];
	for (char *const *word = c->argv; code == NULL && word != NULL && *word != NULL; word++)
		code = job_def_find_shell_operand(word, false);
	if (code == NULL)
		return "";
	rest = span_str(code);
	while ((piece = placeholder_next_piece(&rest, &text, &name)) != PIECE_END &&
	       piece != PIECE_INVALID)
		if (piece == PIECE_TEXT)
			buf_add(room, text.p, text.len);
	buf_add_char(room, '\0');
	return room->failed ? code : room->data;
}

int missing_check_command(const struct call_context *x, size_t step, const struct saga_command *c,
                          struct err *e)
{
	struct buf room = {0};
	const char *code = missing_get_shell_code(c, &room);
	const bool is_undo = step != SAGA_NO_STEP && c == &x->def->steps[step].undo;
	int r = is_undo ? check_undo_output(x, step, code, e) : 0;

	if (r == 0)
		r = check_shell_arguments(x, step, c->argv, code, e);
	buf_done(&room);
	return r;
}
