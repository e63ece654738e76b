/* main: selects the guard by the name under which the program was invoked. */
#include <string.h>

#include "guard.h"

int main(int argc, char **argv)
{
	const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
	const char *name = slash != NULL ? slash + 1 : argc > 0 ? argv[0] : "";
	const struct tool_spec *spec = find_guard_spec(name);

	if (spec != NULL)
		return tool_main(spec, argc, argv);
	tool_init("guard");
	tool_dief(TOOL_USAGE,
	          "'%s' is not a name of this program; run it as one of backoff, breaker, "
	          "bulkhead, deadline, ratelimit",
	          name);
}
