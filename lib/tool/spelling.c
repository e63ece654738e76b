#include "tool/spelling.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "base/count.h"
#include "base/span.h"
#include "tool/help.h"

#define SHORT_NAME 4 /* a name of up to this length may differ by one edit, a longer one by two */
#define PREFIX_MIN 2

const char *spelling_synonym(const char *word)
{
	static const char *const pairs[][2] = {{"ls", "list"}, {"rm", "del"}};

	for (size_t i = 0; i < COUNT(pairs); i++)
		for (size_t k = 0; k < 2; k++)
			if (strcmp(word, pairs[i][k]) == 0)
				return pairs[i][1 - k];
	return NULL;
}

/* ---- Suggestions. */

struct suggestion {
	struct span typed;
	struct span best; /* The most similar name so far, or empty if there is none. */
	unsigned cost;
};

/* Counts insertions, deletions, replacements and swaps of neighbours, ignoring case. */
static unsigned edit_distance(struct span a, struct span b)
{
	unsigned d[SPELLING_MAX][SPELLING_MAX];

	for (size_t i = 0; i <= a.len; i++)
		for (size_t k = 0; k <= b.len; k++) {
			if (i == 0 || k == 0) {
				d[i][k] = (unsigned)(i + k);
				continue;
			}
			d[i][k] = d[i - 1][k - 1] + (strncasecmp(a.p + i - 1, b.p + k - 1, 1) != 0);
			d[i][k] = MIN(d[i][k], MIN(d[i - 1][k], d[i][k - 1]) + 1);
			if (i > 1 && k > 1 && a.p[i - 1] == b.p[k - 2] && a.p[i - 2] == b.p[k - 1])
				d[i][k] = MIN(d[i][k], d[i - 2][k - 2] + 1);
		}
	return d[a.len][b.len];
}

static void consider_suggestion(struct suggestion *s, struct span name)
{
	const struct span typed = s->typed;
	unsigned cost;
	bool is_prefix;

	if (typed.len < PREFIX_MIN || typed.len >= SPELLING_MAX || name.len >= SPELLING_MAX)
		return;
	is_prefix = typed.len < name.len && memcmp(typed.p, name.p, typed.len) == 0;
	cost = edit_distance(typed, name);
	if (!is_prefix && cost > (name.len <= SHORT_NAME || typed.len <= SHORT_NAME ? 1U : 2U))
		return;
	/* An abbreviation ranks between one edit and two. */
	cost = MIN(2 * cost, is_prefix ? 3 : UINT_MAX);
	if (s->best.len == 0 || cost < s->cost) {
		s->best = name;
		s->cost = cost;
	}
}

static void consider_verb(struct suggestion *s, const char *name)
{
	const char *synonym = spelling_synonym(name);

	consider_suggestion(s, span_str(name));
	if (synonym != NULL)
		consider_suggestion(s, span_str(synonym));
}

/*
 * Returns the word, or a placeholder if it is a URL, which could contain a password or an access
 * token.
 */
static const char *without_url(const char *word)
{
	return strstr(word, "://") != NULL ? "(a URL)" : word;
}

/* ---- Verbs. */

const struct verb *spelling_find_verb(const struct verb *verbs, const char *word)
{
	const char *synonym = spelling_synonym(word);
	const struct verb *found = NULL;

	for (const struct verb *v = verbs; v->name != NULL; v++)
		if (strcmp(v->name, word) == 0)
			return v;
		else if (synonym != NULL && strcmp(v->name, synonym) == 0)
			found = v;
	return found;
}

const char *spelling_similar_verb(const struct verb *verbs, const char *word)
{
	struct suggestion s = {.typed = span_str(word)};

	for (const struct verb *v = verbs; v->name != NULL; v++)
		if ((v->flags & VERB_HIDDEN) == 0)
			consider_verb(&s, v->name);
	consider_verb(&s, "help");
	return s.best.p;
}

void spelling_refuse_verb(const struct verb *verbs, const char *word)
{
	const char *similar = spelling_similar_verb(verbs, word);
	char message[TOOL_LINE_MAX];

	snprintf(message, sizeof(message), "unknown verb '%s'", without_url(word));
	/* A hint knows better than the edit distance, which takes "set" for a typo of "get". */
	if (similar != NULL && hint_find(tool_verb(), message) == NULL)
		tool_usage("%s (did you mean '%s'?)", message, similar);
	tool_usage("%s", message);
}

/* ---- Sub-verbs. */

/* Copies the first word of a form of a synopsis, and returns the next form or NULL. */
static const char *read_form(const char *form, char name[SPELLING_MAX])
{
	const char *end = strchr(form, '\n');

	snprintf(name, SPELLING_MAX, "%.*s", (int)strcspn(form, " \n"), form);
	return end != NULL ? end + 1 : NULL;
}

static bool has_subverbs(const struct verb *verb)
{
	char name[SPELLING_MAX];

	for (const char *form = verb->synopsis; form != NULL;) {
		form = read_form(form, name);
		if (*name < 'a' || *name > 'z')
			return false;
	}
	return verb->synopsis != NULL;
}

[[noreturn]] static void refuse_subverb(const struct verb *verb, const char *word)
{
	struct suggestion s = {.typed = span_str(word)};
	char name[SPELLING_MAX];
	struct buf all = {0};

	for (const char *form = verb->synopsis, *next; form != NULL; form = next) {
		next = read_form(form, name);
		/* A sub-verb may have several forms, which are adjacent. */
		if (next != NULL &&
		    span_is((struct span){next, strcspn(next, " \n")}, span_str(name)))
			continue;
		consider_suggestion(&s, (struct span){form, strlen(name)});
		if (spelling_synonym(name) != NULL)
			consider_suggestion(&s, span_str(spelling_synonym(name)));
		buf_printf(&all, "%s%s", all.len == 0 ? "" : next != NULL ? ", " : " or ", name);
	}
	if (s.best.len > 0)
		tool_usage("unknown verb '%s %s' (did you mean '%s %.*s'?)", verb->name,
		           without_url(word), verb->name, (int)s.best.len, s.best.p);
	tool_usage("unknown verb '%s %s': use %.*s", verb->name, without_url(word), (int)all.len,
	           all.data);
}

static bool find_form_named(const struct verb *verb, const char *name, char ret[SPELLING_MAX])
{
	for (const char *form = verb->synopsis; form != NULL;) {
		form = read_form(form, ret);
		if (strcmp(ret, name) == 0)
			return true;
	}
	return false;
}

bool spelling_find_subverb(const struct verb *verb, const char *word, char ret[SPELLING_MAX])
{
	const char *synonym = spelling_synonym(word);

	if (!has_subverbs(verb))
		return false;
	if (find_form_named(verb, word, ret) ||
	    (synonym != NULL && find_form_named(verb, synonym, ret)))
		return true;
	refuse_subverb(verb, word);
}

/* ---- Options. */

static void consider_options(struct suggestion *s, const struct opt *options)
{
	for (const struct opt *o = options; o != NULL && o->id != 0; o++)
		if (o->name != NULL && o->help != NULL)
			consider_suggestion(s, span_str(o->name));
}

const char *spelling_similar_option(const struct verb *verb, const struct opt *common,
                                    const char *word)
{
	const char *name = word + strspn(word, "-");
	struct suggestion s = {.typed = {name, strcspn(name, "=")}};

	if (verb != NULL) {
		consider_options(&s, verb->options);
		consider_options(&s, help_json_option(verb));
	}
	consider_options(&s, common);
	consider_suggestion(&s, span_str("help"));
	consider_suggestion(&s, span_str("version"));
	/*
	 * After a single dash, suggest only an exact long name.  Anything else is a group of short
	 * options.
	 */
	return word[1] == '-' || s.cost == 0 ? s.best.p : NULL;
}

void spelling_refuse_option(const struct verb *verb, const struct opt *common, const char *word,
                            const char *shown)
{
	const char *similar = spelling_similar_option(verb, common, word);
	const int len = (int)strcspn(shown, "=");

	if (similar != NULL && hint_find(tool_verb(), word) == NULL)
		tool_usage("unknown option '%.*s' (did you mean '--%s'?)", len, shown, similar);
	tool_usage("unknown option '%.*s'", len, shown);
}

const char *spelling_of_option(const struct opts *o, char room[SPELLING_MAX])
{
	if (o->now_long)
		snprintf(room, SPELLING_MAX, "--%s", o->now->name);
	else
		snprintf(room, SPELLING_MAX, "-%c", (char)o->now->id);
	return room;
}
