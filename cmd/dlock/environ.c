#include "environ.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/clock.h"
#include "slot.h"
#include "tool/out.h"
#include "tool/wrap/due_env.h"

#define VARIABLES 12

/*
 * Terminates the buffer with a NUL and returns its data, which the caller frees.  Exits if memory
 * ran out.
 */
static char *finish_env_string(struct buf *out)
{
	buf_add_char(out, '\0');
	out_check_memory(out);
	return out->data;
}

/*
 * Returns a formatted entry of the environment, which the caller frees.  An entry without '='
 * removes the variable.
 */
__attribute__((format(printf, 1, 2))) static char *format_env_entry(const char *fmt, ...)
{
	char *text;
	va_list ap;

	va_start(ap, fmt);
	if (vasprintf(&text, fmt, ap) < 0)
		tool_dief(TOOL_OSERR, "out of memory");
	va_end(ap);
	return text;
}

static char *env_dlock_name(const struct lock_set *set)
{
	struct buf out = {0};

	for (size_t i = 0; i < set->count; i++)
		buf_printf(&out, "%s%s", i == 0 ? "DLOCK_NAME=" : ",",
		           lock_absolute_name(set->locks[i].lock));
	return finish_env_string(&out);
}

/*
 * Builds DLOCK_TOKEN.  If the store issues no fencing tokens, the variable is removed, so that the
 * token of an enclosing lock is not mistaken for ours.
 */
static char *env_dlock_token(const struct lock_set *set)
{
	struct buf out = {0};

	if (set->locks[0].token == 0)
		return format_env_entry("DLOCK_TOKEN");
	for (size_t i = 0; i < set->count; i++)
		buf_printf(&out, "%s%" PRIu64, i == 0 ? "DLOCK_TOKEN=" : ",", set->locks[i].token);
	return finish_env_string(&out);
}

/* Builds DLOCK_HELD, the owner ids of all locks that enclose the command. */
static char *env_dlock_held(const struct lock_set *set)
{
	const char *inherited = tool_env("DLOCK_HELD");

	if (inherited == NULL)
		return format_env_entry("DLOCK_HELD=%s", set->owner);
	if (strstr(inherited, set->owner) != NULL)
		return format_env_entry("DLOCK_HELD=%s", inherited);
	return format_env_entry("DLOCK_HELD=%s %s", inherited, set->owner);
}

/* Returns NULL if we inherit no lock.  The variable also has our mark, if DLOCK_HELD lacks it. */
static char *env_dlock_turns(const struct lock_set *set)
{
	struct buf own = {0};
	struct buf out = {0};

	for (size_t i = 0; i < set->count; i++)
		if (set->locks[i].state == LOCK_STATE_INHERITED)
			turn_put(&own, &set->locks[i].turn, set->job->pid > 0 ? getpid() : 0,
			         set->mark);
	out_check_memory(&own);
	if (own.len == 0)
		return NULL;
	buf_add_str(&out, TURN_VARIABLE "=");
	turn_put_variable(&out, buf_span(&own));
	buf_done(&own);
	return finish_env_string(&out);
}

/*
 * Inner locks inherit our store only if no store is configured.  They would otherwise stop
 * excluding the callers that use the configured store.  A directory gets its absolute path, so that
 * an inner dlock finds it from any working directory.
 */
char **lock_environ_make(const struct lock_set *set, int64_t end_ns)
{
	const struct url *url = &set->target->url;
	char *dir =
	    url->scheme == URL_FILE && !set->job->no_export ? realpath(url->path, NULL) : NULL;
	const char *store = dir != NULL ? dir : set->target->text;
	char **env = tool_alloc(VARIABLES + 1, sizeof(*env));
	struct buf timeout = {0};
	size_t n = 0;

	if (end_ns != 0 && set->job->pid == 0)
		tool_put_boot_timeout(&timeout, end_ns, set->job->kill_after_ns);
	if (timeout.len > 0)
		env[n++] = finish_env_string(&timeout);
	if (!set->job->no_export) {
		env[n++] = env_dlock_name(set);
		env[n++] = env_dlock_token(set);
		env[n++] = format_env_entry("DLOCK_OWNER=%s", set->owner);
		env[n++] = format_env_entry("DLOCK_TTL_MS=%jd",
		                            (intmax_t)(set->job->ttl_ns / CLOCK_NS_PER_MS));
		if (store != NULL)
			env[n++] = format_env_entry("DLOCK_HELD_STORE=%s", store);
		if (store != NULL && !set->job->keeps_store)
			env[n++] = format_env_entry("DLOCK_OUTER_STORE=%s", store);
		if (dir != NULL && set->job->store == NULL && tool_env("DLOCK_STORE") != NULL)
			env[n++] = format_env_entry("DLOCK_STORE=%s", dir);
	}
	env[n++] = env_dlock_held(set);
	if (set->slot != 0)
		env[n++] = format_env_entry("DLOCK_SLOT=%jd", (intmax_t)slot_start(set));
	if (set->listener.variable[0] != '\0')
		env[n++] = format_env_entry("%s", set->listener.variable);
	env[n] = env_dlock_turns(set);
	free(dir);
	return env;
}

void lock_environ_free(char **env)
{
	for (char **v = env; *v != NULL; v++)
		free(*v);
	free(env);
}
