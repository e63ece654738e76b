#include "os/proc/proc_env.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool names_same(const char *a, const char *b)
{
	size_t n = strcspn(a, "=");

	return n == strcspn(b, "=") && memcmp(a, b, n) == 0;
}

static bool is_changed(const char *var, const char *const *changes)
{
	for (; *changes != NULL; changes++)
		if (names_same(var, *changes))
			return true;
	return false;
}

const char **proc_env_make(const char *const *changes, struct err *e)
{
	size_t count = 1;
	const char **env;
	size_t n = 0;

	for (char **v = environ; *v != NULL; v++)
		count++;
	for (const char *const *c = changes; *c != NULL; c++)
		count++;
	env = calloc(count, sizeof(*env));
	if (env == NULL) {
		err_sys(e, "set the environment");
		return NULL;
	}
	for (char **v = environ; *v != NULL; v++)
		if (!is_changed(*v, changes))
			env[n++] = *v;
	for (const char *const *c = changes; *c != NULL; c++)
		if (strchr(*c, '=') != NULL)
			env[n++] = *c;
	return env;
}

char **proc_env_enter(const char *const *changes, struct err *e)
{
	const char **env = proc_env_make(changes != NULL ? changes : (const char *[]){NULL}, e);
	char **previous = environ;

	if (env == NULL)
		return NULL;
	environ = (char **)(uintptr_t)env; /* The cast is safe: getenv() changes no string. */
	return previous;
}

void proc_env_leave(char **previous)
{
	free(environ);
	environ = previous;
}
