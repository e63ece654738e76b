/*
 * dispatch: the main function of the static program, which contains all tools, daemons and helpers.
 *
 * mk/static.mk renames the main function of each program to main_NAME.
 */
#include <limits.h>
#include <nss.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/count.h"
#include "programs.h"
#include "tool/tool.h"

#define LINKS_MAX 8

static const char *base_name(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL ? slash + 1 : path;
}

/* A copy may have a suffix, as in dlock-0.3, so the longest matching name is chosen. */
static const struct static_program *find_program(const char *path)
{
	const struct static_program *best = NULL;

	for (const struct static_program *p = static_programs; p->name != NULL; p++)
		if (strncmp(base_name(path), p->name, strlen(p->name)) == 0 &&
		    (best == NULL || strlen(p->name) > strlen(best->name)))
			best = p;
	return best;
}

/* Follows a user's link to a tool one step at a time, because all links end at `shoal`. */
static const struct static_program *find_linked_program(const char *start)
{
	const struct static_program *found = find_program(start);
	char path[PATH_MAX], target[PATH_MAX];

	snprintf(path, sizeof(path), "%s", start);
	for (int i = 0; found == NULL && i < LINKS_MAX; i++) {
		const ssize_t len = readlink(path, target, sizeof(target));
		const size_t kept =
		    len > 0 && target[0] != '/' ? (size_t)(base_name(path) - path) : 0;

		if (len <= 0 || kept + (size_t)len >= sizeof(path))
			break;
		memcpy(path + kept, target, (size_t)len);
		path[kept + (size_t)len] = '\0';
		found = find_program(path);
	}
	return found;
}

/* For other sources in nsswitch.conf, glibc would load a module, which can crash this program. */
static void use_built_in_name_services(void)
{
	static const char *const databases[] = {"passwd", "group", "initgroups", "services"};

	for (size_t i = 0; i < COUNT(databases); i++)
		(void)__nss_configure_lookup(databases[i], "files");
	(void)__nss_configure_lookup("hosts", "files dns");
}

int main(int argc, char **argv)
{
	const char *file = (const char *)getauxval(AT_EXECFN);
	const struct static_program *p = argc > 0 ? find_program(argv[0]) : NULL;

	if (p == NULL)
		p = find_linked_program(file);
	if (p == NULL) {
		tool_init("shoal");
		tool_dief(TOOL_USAGE,
		          "'%s' is not the name of a tool; rename it, for example to 'dlock'",
		          base_name(file));
	}
	use_built_in_name_services();
	return p->main(argc, argv);
}
