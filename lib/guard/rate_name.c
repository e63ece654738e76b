/* rate_name: validates the name of a rate limit. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/state_name.h"
#include "guard/rate_store.h"

int rate_name_check(const char *name, struct err *e)
{
	bool is_valid = strlen(name) <= STATE_NAME_MAX;
	char text[STATE_NAME_MAX + 1];

	for (struct span rest = span_str(name); is_valid && rest.p != NULL;) {
		const struct span part = span_cut(&rest, '/');

		snprintf(text, sizeof(text), "%.*s", (int)part.len, part.p);
		is_valid = state_name_check(text, e) == 0;
	}
	if (!is_valid)
		return err_set(e, EINVAL,
		               "'%s' is not a valid name: use letters, digits, '.', '_' and '-', "
		               "with '/' between parts, up to %d characters",
		               name, STATE_NAME_MAX);
	return 0;
}
