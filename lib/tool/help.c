#include "tool/help.h"

#include <stdio.h>
#include <string.h>

#include "base/span.h"
#include "tool/spelling.h"

#define COLUMN_MAX 28 /* The description of an option wider than this starts on the next line. */

#define HELP_WIDTH 80
#define FORM_FROM  7  /* Length of "usage: ". */
#define FORM_NEXT  11 /* Indentation of the continuation lines of a synopsis. */

/* Returns the length of the word at p.  Text in square brackets counts as one word. */
static int word_len(const char *p, int len)
{
	int depth = 0;
	int n = 0;

	for (; n < len && (p[n] != ' ' || depth > 0); n++)
		depth += (p[n] == '[') - (p[n] == ']');
	return n;
}

/*
 * Prints text with word wrapping.  The cursor is at column `at`, and continuation lines are
 * indented to column `next`.
 */
static void print_wrapped(const char *p, int len, int at, int next)
{
	for (const char *between = ""; len > 0; between = " ") {
		int n = word_len(p, len);

		if (at > next && at + (int)strlen(between) + n > HELP_WIDTH) {
			tool_printf("\n%*s", next, "");
			at = next;
			between = "";
		}
		tool_printf("%s%.*s", between, n, p);
		at += (int)strlen(between) + n;
		n += n < len; /* Skip the space. */
		p += n;
		len -= n;
	}
	tool_print("\n");
}

static void print_synopsis(const char *tool, const char *verb, const char *forms)
{
	const char *lead = "usage: ";
	const char *name = verb != NULL ? verb : "";
	int at = FORM_FROM + (int)strlen(tool) + (verb != NULL) + (int)strlen(name);

	for (;;) {
		size_t n = strcspn(forms, "\n");

		tool_printf("%s%s%s%s%s", lead, tool, verb != NULL ? " " : "", name,
		            n > 0 ? " " : "");
		print_wrapped(forms, (int)n, at + 1, FORM_NEXT);
		if (forms[n] == '\0')
			return;
		forms += n + 1;
		lead = "       ";
	}
}

/*
 * Formats the left column of an option's help line, such as "-t, --type TYPE" or "-0".  Returns its
 * length.
 */
static int option_text(const struct opt *o, char *to, size_t max)
{
	char letter[8] = "    ";
	const char *arg = o->arg != NULL ? o->arg : "";
	const char *before = " ";

	if (o->arg == NULL)
		before = "";
	else if (*o->arg == '[')
		before = o->name != NULL ? "[=" : "[";
	if (*before == '[')
		arg++; /* "[SLOT]" becomes "[=SLOT]" */
	if (o->id < OPT_LONG)
		snprintf(letter, sizeof(letter), "-%c%s", o->id, o->name != NULL ? ", " : "");
	return snprintf(to, max, "%s%s%s%s%s", letter, o->name != NULL ? "--" : "",
	                o->name != NULL ? o->name : "", before, arg);
}

static int option_column_width(const struct opt *options, int width)
{
	char text[128];

	for (const struct opt *o = options; o != NULL && o->id != 0; o++) {
		int n = o->help != NULL ? option_text(o, text, sizeof(text)) : 0;

		if (n > width && n <= COLUMN_MAX)
			width = n;
	}
	return width;
}

static void print_row(const char *left, const char *right, int width)
{
	if ((int)strlen(left) > width)
		tool_printf("  %s\n  %*s  ", left, width, "");
	else
		tool_printf("  %-*s  ", width, left);
	print_wrapped(right, (int)strlen(right), width + 4, width + 4);
}

static void print_options(const struct opt *options, int width)
{
	char text[128];

	for (const struct opt *o = options; o != NULL && o->id != 0; o++) {
		if (o->help == NULL)
			continue;
		option_text(o, text, sizeof(text));
		print_row(text, o->help, width);
	}
}

static void print_verb(const struct verb *v, int width)
{
	const char *synonym = spelling_synonym(v->name);
	char text[256];

	if (synonym != NULL)
		snprintf(text, sizeof(text), "%s; also '%s'", v->help, synonym);
	print_row(v->name, synonym != NULL ? text : v->help, width);
}

static bool is_in_group(const struct verb_group *groups, const char *name)
{
	for (const struct verb_group *g = groups; g != NULL && g->task != NULL; g++)
		for (struct span rest = span_str(g->verbs); rest.len > 0;)
			if (span_is(span_cut(&rest, ' '), span_str(name)))
				return true;
	return false;
}

static void print_verb_group(const struct verb_group *g, const struct verb *verbs, int width)
{
	tool_printf("\nVerbs: %s\n", g->task);
	for (struct span rest = span_str(g->verbs); rest.len > 0;) {
		const struct span name = span_cut(&rest, ' ');

		for (const struct verb *v = verbs; v->name != NULL; v++)
			if (span_is(name, span_str(v->name)))
				print_verb(v, width);
	}
}

/* Each heading begins with "Verbs:", because scripts find the verbs by that word. */
static void print_verbs(const struct verb *verbs, const struct verb_group *groups)
{
	int width = 4; /* Length of the built-in verb "help". */

	for (const struct verb *v = verbs; v->name != NULL; v++)
		if ((v->flags & VERB_HIDDEN) == 0 && (int)strlen(v->name) > width)
			width = (int)strlen(v->name);
	for (const struct verb_group *g = groups; g != NULL && g->task != NULL; g++)
		print_verb_group(g, verbs, width);
	tool_print(groups != NULL ? "\nVerbs: other\n" : "\nVerbs:\n");
	for (const struct verb *v = verbs; v->name != NULL; v++)
		if ((v->flags & VERB_HIDDEN) == 0 && !is_in_group(groups, v->name))
			print_verb(v, width);
	print_row("help", "show the help of a verb", width);
}

const struct opt *help_json_option(const struct verb *verb)
{
	static const struct opt reports[] = {
	    {OPT_LONG, "json", NULL, NULL, "print JSON, one object per line"},
	    {0},
	};
	static const struct opt prints_json[] = {
	    {OPT_LONG, "json", NULL, NULL, "print JSON, which is the default"},
	    {0},
	};

	if (verb->flags & VERB_REPORTS)
		return reports;
	return verb->flags & VERB_PRINTS_JSON ? prints_json : NULL;
}

static void print_example_and_page(const struct tool_spec *spec, const struct verb *verb)
{
	const char *example = verb != NULL ? verb->example : spec->example;

	if (example == NULL && verb == NULL && spec->verbs != NULL)
		example = spec->verbs[0].example;
	if (example != NULL) {
		tool_print("\nExample:\n");
		for (struct span rest = span_str(example), line; span_next_line(&rest, &line);)
			tool_printf("  %.*s\n", (int)line.len, line.p);
	}
	if (verb != NULL && spec->has_verb_pages && (verb->flags & VERB_HIDDEN) == 0)
		tool_printf("\nManual: man %s-%s\n", spec->name, verb->name);
	else
		tool_printf("\nManual: man %s\n", spec->name);
}

void help_print(const struct tool_spec *spec, const struct verb *verb)
{
	static const struct opt builtin[] = {
	    {'h', "help", NULL, NULL, "show this help"},
	    {OPT_LONG, "version", NULL, NULL, "show the version"},
	    {0},
	};
	const struct opt *own = verb != NULL ? verb->options : spec->options;
	const char *forms = verb != NULL ? verb->synopsis : spec->synopsis;
	int width = option_column_width(
	    own, option_column_width(spec->options, option_column_width(builtin, 0)));

	print_synopsis(spec->name, verb != NULL ? verb->name : NULL, forms != NULL ? forms : "");
	tool_printf("\n%s\n", verb != NULL ? verb->help : spec->summary);
	if (verb == NULL && spec->verbs != NULL)
		print_verbs(spec->verbs, spec->groups);
	tool_print("\nOptions:\n");
	print_options(own, width);
	if (verb != NULL) {
		print_options(help_json_option(verb), width);
		print_options(spec->options, width);
	}
	print_options(builtin, width);
	if (verb == NULL && spec->verbs != NULL)
		tool_printf("\n'%s VERB --help' shows the options of a verb.\n", spec->name);
	if (verb == NULL && spec->more_help != NULL)
		tool_printf("\n%s", spec->more_help);
	print_example_and_page(spec, verb);
}

void help_print_version(const struct tool_spec *spec)
{
	tool_printf("%s (shoal) %s\n", spec->name, SHOAL_VERSION);
}
