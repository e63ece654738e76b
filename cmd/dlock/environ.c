/* environ: builds the DLOCK_* environment variables of the command. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dlock.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/wrap/due_env.h"

#define VARIABLES 10

/*
 * Terminates the buffer with a NUL and returns its data, which the caller frees.  Exits if memory
 * ran out.
 */
static char *finish_env_string(struct buf *b)
{
	buf_add_char(b, '\0');
	out_check_memory(b);
	return b->data;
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

static char *env_dlock_name(const struct lock_set *g)
{
	struct buf b = {0};

	for (size_t i = 0; i < g->count; i++)
		buf_printf(&b, "%s%s", i == 0 ? "DLOCK_NAME=" : ",", g->locks[i].name);
	return finish_env_string(&b);
}

/*
 * Builds DLOCK_TOKEN.  If the store issues no fencing tokens, the variable is removed, so that the
 * token of an enclosing lock is not mistaken for ours.
 */
static char *env_dlock_token(const struct lock_set *g)
{
	struct buf b = {0};

	if (g->locks[0].token == 0)
		return format_env_entry("DLOCK_TOKEN");
	for (size_t i = 0; i < g->count; i++)
		buf_printf(&b, "%s%" PRIu64, i == 0 ? "DLOCK_TOKEN=" : ",", g->locks[i].token);
	return finish_env_string(&b);
}

/*
 * Builds DLOCK_HELD, the owner ids of all locks that enclose the command, by which the processes of
 * each holder are found.  When it re-enters a lock, --max-hold adds a separate id, so that it stops
 * only the inner command.
 */
static char *env_dlock_held(const struct lock_set *g)
{
	const char *inherited = tool_env("DLOCK_HELD");
	const char *id = g->job->max_hold_ns != INT64_MAX ? g->mark : g->owner;

	if (inherited == NULL)
		return format_env_entry("DLOCK_HELD=%s", id);
	if (strstr(inherited, id) != NULL)
		return format_env_entry("DLOCK_HELD=%s", inherited);
	return format_env_entry("DLOCK_HELD=%s %s", inherited, id);
}

/*
 * For a directory store, DLOCK_STORE is set to its absolute path, so that an inner dlock finds the
 * same locks from any working directory.
 */
char **lock_environ_make(const struct lock_set *g, int64_t end_ns)
{
	const struct url *url = &g->target->url;
	char *dir =
	    url->scheme == URL_FILE && !g->job->no_export ? realpath(url->path, NULL) : NULL;
	char **env = tool_alloc(VARIABLES + 1, sizeof(*env));
	struct buf timeout = {0};
	size_t n = 0;

	if (end_ns != 0 && g->job->pid == 0)
		tool_put_boot_timeout(&timeout, end_ns, g->job->kill_after_ns);
	if (timeout.len > 0)
		env[n++] = finish_env_string(&timeout);
	if (!g->job->no_export) {
		env[n++] = env_dlock_name(g);
		env[n++] = env_dlock_token(g);
		env[n++] = format_env_entry("DLOCK_OWNER=%s", g->owner);
		env[n++] = format_env_entry("DLOCK_TTL_MS=%jd",
		                            (intmax_t)(g->job->ttl_ns / CLOCK_NS_PER_MS));
		/*
		 * DLOCK_HELD_STORE names the server that has the lock, and is removed for a
		 * directory.  Setting DLOCK_STORE instead would move the inner locks of existing
		 * scripts to that server.
		 */
		if (url->scheme != URL_FILE)
			env[n++] = format_env_entry("DLOCK_HELD_STORE=%s", g->target->text);
		else if (tool_env("DLOCK_HELD_STORE") != NULL)
			env[n++] = format_env_entry("DLOCK_HELD_STORE");
	}
	env[n++] = env_dlock_held(g);
	if (g->slot != 0)
		env[n++] = format_env_entry("DLOCK_SLOT=%jd", (intmax_t)slot_start(g));
	if (g->listener.variable[0] != '\0')
		env[n++] = format_env_entry("%s", g->listener.variable);
	env[n] = dir != NULL ? format_env_entry("DLOCK_STORE=%s", dir) : NULL;
	free(dir);
	return env;
}

void lock_environ_free(char **env)
{
	for (char **v = env; *v != NULL; v++)
		free(*v);
	free(env);
}
