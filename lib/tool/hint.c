#include "tool/hint.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define PATTERN_MAX 64

/* These hints apply to every tool and verb, after the tool's own. */
static const struct hint common_hints[] = {
    {NULL, "unknown verb 'version'", "use --version"},
    {NULL, "*'[0-9]*[a-z][a-z]' is not a duration *", "write the unit as s, m, h or d"},
    {0},
};

static const struct hint *tool_hints;
static const char *first_word;

void hint_set_table(const struct hint *hints, const char *first_argument)
{
	tool_hints = hints;
	first_word = first_argument != NULL ? first_argument : "";
}

static bool matches_guess(const char *guesses, const char *message, const char *word)
{
	char plain[PATTERN_MAX], quoted[PATTERN_MAX + 4];

	for (const char *p = guesses; *p != '\0'; p += *p == '|') {
		const int len = (int)strcspn(p, "|");

		snprintf(plain, sizeof(plain), "%.*s", len, p);
		snprintf(quoted, sizeof(quoted), "*'%s'*", plain);
		if (fnmatch(plain, message, 0) == 0 || fnmatch(quoted, message, 0) == 0 ||
		    fnmatch(plain, word, 0) == 0)
			return true;
		p += len;
	}
	return false;
}

const char *hint_find(const char *verb, const char *message)
{
	for (const struct hint *h = tool_hints; h != NULL && h->guesses != NULL; h++)
		if (strcmp(h->verb != NULL ? h->verb : "", verb) == 0 &&
		    matches_guess(h->guesses, message, first_word))
			return h->text;
	for (const struct hint *h = common_hints; h->guesses != NULL; h++)
		if (matches_guess(h->guesses, message, ""))
			return h->text;
	return NULL;
}
