#include "base/patterns.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define PATTERN_SIZE 256
#define SEPARATORS   " ,"

static bool matches_pattern(struct span pattern, struct span name)
{
	char pattern_text[PATTERN_SIZE], name_text[PATTERN_SIZE];

	/* Most patterns differ from a name in their first character. */
	if (name.len == 0 || (*pattern.p != *name.p && strchr("*?[", *pattern.p) == NULL))
		return false;
	snprintf(pattern_text, sizeof(pattern_text), "%.*s", (int)pattern.len, pattern.p);
	snprintf(name_text, sizeof(name_text), "%.*s", (int)name.len, name.p);
	return fnmatch(pattern_text, name_text, 0) == 0;
}

bool patterns_next(const char **at, struct span *ret)
{
	if (*at == NULL)
		return false;
	*at += strspn(*at, SEPARATORS);
	*ret = (struct span){*at, strcspn(*at, SEPARATORS)};
	*at += ret->len;
	return ret->len > 0;
}

bool patterns_match(const char *patterns, struct span name)
{
	for (struct span pattern; patterns_next(&patterns, &pattern);)
		if (matches_pattern(pattern, name))
			return true;
	return false;
}
