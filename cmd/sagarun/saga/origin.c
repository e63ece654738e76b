/* origin: the variables, directory and keys that a saga takes from the process that begins it. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/json/json_out.h"
#include "saga/saga.h"
#include "sagarun/call/call.h"
#include "sagarun/job/keys.h"
#include "tool/out.h"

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

char *copy_current_dir(void)
{
	char *dir = getcwd(NULL, 0);

	if (dir == NULL)
		tool_dief(TOOL_OSERR, "get the current directory: %s", strerror(errno));
	return dir;
}

/* The directory is recorded because cron may resume the saga from another directory. */
void put_current_dir_json(struct buf *to)
{
	char *dir = copy_current_dir();

	json_out_string(to, dir, strlen(dir));
	out_check_memory(to);
	free(dir);
}

bool is_current_dir(const char *path)
{
	char here[PATH_MAX];

	return getcwd(here, sizeof(here)) != NULL && strcmp(here, path) == 0;
}

void add_inherited_keys(struct buf *table, const char *id)
{
	const char *inherited = getenv(KEYS_VARIABLE);

	if (inherited != NULL)
		keys_select(table, span_str(inherited), span_str(id));
	out_check_memory(table);
}

static bool is_equal_without(struct span text, const char *part, struct span other)
{
	const size_t len = strlen(part);
	const char *at = memmem(text.p, text.len, part, len);
	const size_t head = at != NULL ? (size_t)(at - text.p) : 0;

	return at != NULL && text.len == other.len + len && memcmp(text.p, other.p, head) == 0 &&
	       memcmp(at + len, other.p + head, other.len - head) == 0;
}

bool has_same_definition(const struct saga_journal *j, struct span definition)
{
	/* Versions 0.4.0 and 0.5.0 inserted one of these texts into some definitions. */
	static const char *const insertions[] = {"\"secret\":[\"SAGA_NEEDS_SAGARUN_0_4\"],",
	                                         "\"SAGA_NEEDS_SAGARUN_0_4\",",
	                                         "\"SAGA_NEEDS_SAGARUN_0_4\""};
	const struct span stored = buf_span(&j->definition);

	for (size_t i = 0; i < COUNT(insertions); i++)
		if (is_equal_without(stored, insertions[i], definition))
			return true;
	return span_is(stored, definition);
}
