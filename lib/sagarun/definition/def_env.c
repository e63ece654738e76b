/* def_env: the lists of variables that the commands of a saga or of a step get. */
#include <errno.h>
#include <string.h>

#include "base/json/json_each.h"
#include "sagarun/definition/def_impl.h"

struct span saga_env_name(const char *entry)
{
	return (struct span){entry, strcspn(entry, "=")};
}

const char *saga_env_find(const char *const *env, struct span name)
{
	for (; env != NULL && *env != NULL; env++)
		if (span_is(saga_env_name(*env), name))
			return *env;
	return NULL;
}

size_t saga_env_count(const char *const *env)
{
	size_t count = 0;

	while (env != NULL && env[count] != NULL)
		count++;
	return count;
}

int saga_env_add(struct saga_def *d, const char *const **env, struct span entries, struct err *e)
{
	size_t count = saga_env_count(*env), room = count + 1;
	const char **list;

	if (entries.len == 0)
		return 0;
	for (const char *entry = NULL; span_next_name(entries, &entry);)
		room++;
	if (room > SAGA_ENV_MAX)
		return err_set(e, EBADMSG, "more than %u variables", SAGA_ENV_MAX);
	entries.p = arena_copy(&d->memory, entries.p, entries.len, e);
	list = arena_alloc(&d->memory, room, sizeof(*list), e);
	if (entries.p == NULL || list == NULL)
		return -1;
	for (size_t i = 0; i < count; i++)
		list[i] = (*env)[i];
	for (const char *entry = NULL; span_next_name(entries, &entry);)
		if (saga_env_find(list, saga_env_name(entry)) == NULL)
			list[count++] = entry;
	*env = list;
	return 0;
}

int saga_env_add_json(struct saga_def *d, const char *const **env, struct span array, struct err *e)
{
	struct buf entries = {0};
	struct json_each it;
	struct json_member m;
	int r = 0;

	saga_json_begin(&it, array);
	while (r == 0 && json_each_next(&it, &m)) {
		r = m.value.type == JSON_STRING
		        ? json_unescape(&entries, m.value.p + 1, m.value.len - 2, e)
		        : err_set(e, EBADMSG, "a recorded variable is not a string");
		buf_add_char(&entries, '\0');
	}
	if (r == 0)
		r = buf_ok(&entries, e) < 0 ? -1 : saga_env_add(d, env, buf_span(&entries), e);
	buf_done(&entries);
	return r;
}
