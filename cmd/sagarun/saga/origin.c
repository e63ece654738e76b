/* origin: the variables, directory and keys that a saga takes from the process that begins it. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "saga/saga.h"
#include "sagarun/call/missing.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/job/keys.h"
#include "tool/out.h"

/* The names of variables are passed to an inner saga in one argument, which limits their size. */
#define VARIABLE_NAMES_MAX 65536u

/*
 * Variables are checked before any step runs.  Otherwise a wrong environment would make a step fail
 * and cause a needless rollback.
 */
const char *find_missing_variable(const struct saga_def *def)
{
	const struct call_context x = {.def = def, .variable = tool_env};

	for (size_t i = 0; i < def->variable_count; i++)
		if (call_get_variable(&x, def->variables[i]) == NULL)
			return def->variables[i];
	return NULL;
}

void list_saga_variables(struct buf *to, const struct saga_def *def, const char *outer)
{
	const struct call_context x = {
	    .def = def, .variable = tool_env, .variables = span_str(outer != NULL ? outer : "")};
	struct buf names = {0};
	bool has_inner = false;

	for (size_t i = 0; i < def->count; i++)
		has_inner |= def->steps[i].run.kind == &step_saga;
	if (!has_inner) {
		missing_list_variables(to, &x, VALUE_ALONE);
		out_check_memory(to);
		return;
	}
	/* The definition of an inner saga is read later, so any variable may matter. */
	buf_printf(&names, "%s ", x.variables.p);
	for (char **v = environ; *v != NULL && names.len < VARIABLE_NAMES_MAX; v++) {
		const size_t len = strcspn(*v, "=");

		if (strlen(*v) > len + 1)
			buf_printf(&names, "%.*s ", (int)len, *v);
	}
	out_check_memory(&names);
	json_out_string(to, names.data, names.len);
	out_check_memory(to);
	buf_done(&names);
}

/* The directory is recorded because cron may resume the saga from another directory. */
void put_current_dir_json(struct buf *to)
{
	char *dir = getcwd(NULL, 0);

	if (dir == NULL)
		tool_dief(TOOL_OSERR, "get the current directory: %s", strerror(errno));
	json_out_string(to, dir, strlen(dir));
	out_check_memory(to);
	free(dir);
}

void add_inherited_keys(struct buf *table, const char *id)
{
	const char *inherited = getenv(KEYS_VARIABLE);

	if (inherited != NULL)
		keys_select(table, span_str(inherited), span_str(id));
	out_check_memory(table);
}

/* The work of a dismissed run was not undone, so it counts like that of a committed run. */
bool needs_new_saga(const struct saga_journal *j, const char *name, bool again)
{
	return j->def == NULL ||
	       (again && j->saga->state == SAGA_ROLLED_BACK && !j->saga->is_dismissed &&
	        !journal_is_job(j) && strcmp(j->def->name, name) == 0);
}

/*
 * Adds a variable to the definition's list of secrets that older releases never set.  They refuse
 * to run a saga while a variable in that list is not set.
 */
void require_this_release(struct buf *definition)
{
	struct buf changed = {0};
	struct json_value secret;
	size_t at;

	out_check_memory(definition);
	secret = json_each_find(&(struct json_value){.p = definition->data,
	                                             .len = definition->len,
	                                             .type = JSON_OBJECT},
	                        "secret");
	at = secret.type == JSON_ARRAY ? (size_t)(secret.p - definition->data) + 1 : 1;
	buf_add(&changed, definition->data, at);
	if (secret.type == JSON_ARRAY)
		buf_printf(&changed, "\"" CALL_RELEASE_0_4_VARIABLE "\"%s",
		           secret.len > 2 ? "," : "");
	else
		buf_add_str(&changed, "\"secret\":[\"" CALL_RELEASE_0_4_VARIABLE "\"],");
	buf_add(&changed, definition->data + at, definition->len - at);
	out_check_memory(&changed);
	buf_done(definition);
	*definition = changed;
}
