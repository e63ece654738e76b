#include "stamp_variables.h"

#include <string.h>

#include "base/count.h"

static const char *const names[] = {
    "GITHUB_SHA",          "GITHUB_RUN_ID",  "GITHUB_RUN_NUMBER", "CI_COMMIT_SHA",
    "CI_COMMIT_SHORT_SHA", "CI_PIPELINE_ID", "CI_PIPELINE_IID",   "CI_JOB_ID"};

/* Every source is searched, so one pass looks for the first underscore of all names. */
uint32_t stamp_variables_find(struct span text)
{
	const char *end = text.p + text.len;
	uint32_t set = 0;

	for (const char *p = text.p; (p = memchr(p, '_', (size_t)(end - p))) != NULL; p++) {
		const size_t at = (size_t)(p - text.p);

		for (size_t i = 0; at > 0 && (p[-1] == 'B' || p[-1] == 'I') && i < COUNT(names);
		     i++) {
			const size_t before = strcspn(names[i], "_");

			if (before <= at &&
			    span_has_prefix((struct span){p - before, text.len - at + before},
			                    span_str(names[i])))
				set |= UINT32_C(1) << i;
		}
	}
	return set;
}

bool stamp_variable_is_among(struct span name, uint32_t set)
{
	for (size_t i = 0; i < COUNT(names); i++)
		if ((set >> i & 1) != 0 && span_is(name, span_str(names[i])))
			return true;
	return false;
}
