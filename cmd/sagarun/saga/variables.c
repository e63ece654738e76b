/* variables: the variables that --env records. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "base/patterns.h"
#include "saga/saga.h"
#include "tool/out.h"

static bool is_variable_name(struct span name)
{
	for (size_t i = 0; i < name.len; i++)
		if (!isalnum((unsigned char)name.p[i]) && name.p[i] != '_')
			return false;
	return name.len > 0 && !isdigit((unsigned char)name.p[0]);
}

void set_own_variable(const char *name, const char *value)
{
	if ((value != NULL ? setenv(name, value, 1) : unsetenv(name)) < 0)
		tool_dief(TOOL_OSERR, "out of memory");
}

void extend_own_variable(const char *name, const char *word)
{
	const char *earlier = getenv(name);
	struct buf words = {0};

	buf_printf(&words, "%s %s%c", earlier != NULL ? earlier : "", word, '\0');
	out_check_memory(&words);
	set_own_variable(name, words.data);
	buf_done(&words);
}

/* ---- The option --env. */

void parse_env_option(const struct opts *o)
{
	if (!is_variable_name(span_str(o->arg)) || strncmp(o->arg, "SAGA_", 5) == 0)
		opts_bad(o, "expected the name of one of your variables, without its value");
	extend_own_variable(SAGA_ENV_NAMES, o->arg);
}

void put_recorded_variables(struct buf *to)
{
	const char *list = saga_env_find((const char *const *)environ, span_str(SAGA_ENV_NAMES));
	const char *at = getenv(SAGA_ENV_NAMES);
	struct span name;

	if (list == NULL)
		return;
	buf_add_char(to, '[');
	json_out_string(to, list, strlen(list));
	for (unsigned count = 1; patterns_next(&at, &name); count++) {
		const char *entry = saga_env_find((const char *const *)environ, name);
		const struct span text = entry != NULL ? span_str(entry) : name;

		if (count > JOB_ENV_MAX || to->len + text.len > JOB_VALUE_MAX ||
		    !output_is_text(text))
			tool_dief(TOOL_DATA,
			          "cannot record '%.*s': --env takes up to %u variables, with %u "
			          "bytes of UTF-8 text in all",
			          (int)name.len, name.p, JOB_ENV_MAX, JOB_VALUE_MAX);
		buf_add_char(to, ',');
		json_out_string(to, text.p, text.len);
	}
	buf_add_char(to, ']');
	out_check_memory(to);
}

void check_recorded_variables(const struct saga_journal *j, struct span env)
{
	if (env.len > 0 && !span_is(env, j->env))
		tool_dief(STATUS_CONFLICT,
		          "the saga '%s' was started with other variables for --env; repeat them, "
		          "or use a new id",
		          j->id);
}
