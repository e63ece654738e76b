/* command_line: parses the options that tool/opt.h describes, and runs the verb. */
#include <assert.h>
#include <ctype.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "os/proc/proc_init.h"
#include "tool/ci.h"
#include "tool/complete/complete.h"
#include "tool/control_chars.h"
#include "tool/help.h"
#include "tool/main/complete_names.h"
#include "tool/opt.h"
#include "tool/opt_command.h"
#include "tool/settings.h"
#include "tool/spelling.h"
#include "tool/trace/new_span.h"

#define LETTER_MAX 64

enum {
	GOT_OPERAND =
	    1, /* returned by getopt_long() for an operand when the short options begin with "-" */
	GOT_VERSION,
	GOT_COMPLETION,
	GOT_JSON,
	GOT_HELP = 'h',
};

struct opt_table {
	struct option longs[OPT_MAX + 5];
	char letters[3 * LETTER_MAX + 4];
	int long_count;
	size_t letters_len;
	char subverb[SPELLING_MAX]; /* the first operand, as the synopsis spells it */
};

static int argument_kind(const struct opt *o)
{
	if (o->arg == NULL)
		return no_argument;
	return *o->arg == '[' ? optional_argument : required_argument;
}

static void opt_table_add_long(struct opt_table *t, const char *name, int kind, int id)
{
	assert(t->long_count < OPT_MAX + 4);
	t->longs[t->long_count++] = (struct option){name, kind, NULL, id};
}

static void opt_table_add_options(struct opt_table *t, const struct opt *options)
{
	for (const struct opt *o = options; o != NULL && o->id != 0; o++) {
		int kind = argument_kind(o);

		assert(o->id != GOT_HELP);
		if (o->name != NULL)
			opt_table_add_long(t, o->name, kind, o->id);
		if (o->id >= OPT_LONG)
			continue;
		assert(t->letters_len + 4 < sizeof(t->letters));
		t->letters[t->letters_len++] = (char)o->id;
		for (; kind > 0; kind--)
			t->letters[t->letters_len++] = ':';
	}
}

/*
 * Builds the tables for getopt_long().  With mode '+', the options end at the first operand.  With
 * '-', operands are returned like options, so that POSIXLY_CORRECT has no effect.  The leading ':'
 * keeps getopt_long() from printing errors.
 */
static void opt_table_fill(struct opt_table *t, char mode, const struct opt *own,
                           const struct opt *common)
{
	memset(t, 0, sizeof(*t));
	t->letters[t->letters_len++] = mode;
	t->letters[t->letters_len++] = ':';
	t->letters[t->letters_len++] = GOT_HELP;
	opt_table_add_options(t, own);
	if (common != own)
		opt_table_add_options(t, common);
	opt_table_add_long(t, "help", no_argument, GOT_HELP);
	opt_table_add_long(t, "version", no_argument, GOT_VERSION);
	optind = 0; /* restart getopt_long() */
}

static const struct opt *find_option(const struct opts *o, int id)
{
	const struct opt *tables[] = {o->verb->options, o->spec->options};

	for (size_t i = 0; i < 2; i++)
		for (const struct opt *p = tables[i]; p != NULL && p->id != 0; p++)
			if (p->id == id)
				return p;
	return NULL;
}

[[noreturn]] static void show_help(const struct tool_spec *spec, const struct verb *verb)
{
	help_print(spec, verb);
	tool_flush();
	tool_exit(TOOL_OK);
}

[[noreturn]] static void show_version(const struct tool_spec *spec)
{
	help_print_version(spec);
	tool_flush();
	tool_exit(TOOL_OK);
}

[[noreturn]] static void show_completion(const struct tool_spec *spec, const char *shell)
{
	struct buf b = {0};
	struct err e;

	if (complete_script(spec, shell, &b, &e) < 0)
		tool_usage("%s", e.msg);
	tool_write(b.data, b.len);
	buf_done(&b);
	tool_flush();
	tool_exit(TOOL_OK);
}

/*
 * Reports an option that getopt_long() refused, and exits.  `at` is the argv index that it was
 * reading.
 */
[[noreturn]] static void refuse_option(const struct opts *o, int at, int got)
{
	const char *word = o->argv[at];
	char letter[3] = {'-', (char)optopt, '\0'};
	int len = (int)strcspn(word, "=");

	if (strncmp(word, "--", 2) != 0) {
		word = letter;
		len = 2;
	}
	if (got == ':')
		tool_usage("option '%.*s' needs an argument", len, word);
	if (word != letter && optopt != 0)
		tool_usage("option '%.*s' takes no argument", len, word);
	spelling_refuse_option(o->verb, o->spec->options, o->argv[at], word);
}

/*
 * Exits if a long option was abbreviated.  getopt_long() accepts abbreviations, but they break
 * scripts as soon as an option is added.
 */
static void refuse_abbreviation(const struct opts *o, int at, const struct option *found)
{
	const char *word = o->argv[at];

	if (strlen(found->name) != strcspn(word + 2, "="))
		spelling_refuse_option(o->verb, o->spec->options, word, word);
}

/* Returns true for a word such as "-5" or "-.5", unless that digit is an option. */
static bool is_negative_number(const struct opt_table *t, const char *word)
{
	const char *digit = word[0] == '-' && word[1] == '.' ? word + 2 : word + 1;

	return word[0] == '-' && *digit >= '0' && *digit <= '9' &&
	       strchr(t->letters, *digit) == NULL;
}

/*
 * Returns true if a word that begins with a dash spells an option.  A letter with an attached
 * argument counts only if the argument is an address, because "-server" is a plausible value.
 */
static bool is_option_word(const struct opt_table *t, const char *word)
{
	const size_t len = strcspn(word, "=");

	if (word[1] != '-')
		return isalnum((unsigned char)word[1]) && strchr(t->letters, word[1]) != NULL &&
		       (word[2] == '\0' || (word[1] == 's' && strchr(word, ':') != NULL));
	for (int i = 0; i < t->long_count; i++)
		if (span_is((struct span){word + 2, len - 2}, span_str(t->longs[i].name)))
			return true;
	return false;
}

static bool is_at_value(const struct opts *o)
{
	return o->verb != NULL && o->operand_count == opts_value_position(o);
}

/* Returns true for an operand that getopt_long() would mistake for an option. */
static bool is_dashed_operand(const struct opts *o, const char *word)
{
	if (word[0] != '-' || strcmp(word, "--") == 0 || o->table->letters[0] != '-')
		return false;
	return is_negative_number(o->table, word) ||
	       (is_at_value(o) && !is_option_word(o->table, word));
}

/* Calls getopt_long() once and returns its result.  Exits if the option is invalid. */
static int next_option(const struct opts *o, int *ret_long)
{
	const struct opt_table *t = o->table;
	char **argv = o->argv;
	int at = optind > 0 ? optind : 1;
	int index = -1;
	int got;

	/* While optind is 0, getopt_long() has not been initialized yet and must be called. */
	if (optind > 0 && optind < o->argc && is_dashed_operand(o, argv[optind])) {
		*ret_long = 0;
		optarg = argv[optind++];
		return GOT_OPERAND;
	}
	got = getopt_long(o->argc, argv, t->letters, t->longs, &index);
	if (got == '?' || got == ':')
		refuse_option(o, at, got);
	/* A value such as "-hX9q" must not print the help and exit with status 0. */
	if (got == GOT_HELP && index < 0 && strcmp(argv[at], "-h") != 0)
		tool_usage(
		    "option '-h' cannot be combined with other letters; a long option has two "
		    "dashes, and a value that begins with '-' comes after '--'");
	if ((got == GOT_VERSION || (got == GOT_HELP && index >= 0)) && is_at_value(o))
		tool_usage("nothing was written, because '%s' is an option; to store it as the "
		           "value, put '--' before it",
		           argv[at]);
	if (got != -1 && got != GOT_OPERAND && index >= 0)
		refuse_abbreviation(o, at, &t->longs[index]);
	*ret_long = index >= 0;
	return got;
}

static void end_of_options(struct opts *o, int at)
{
	bool dashes = optind == at + 1; /* getopt_long() has just stepped over "--" */
	int flags = o->verb->flags;

	o->dashes = dashes;
	o->operands_before_dashes = o->operand_count;
	if (flags & VERB_DASHES && dashes) {
		o->command = o->argv + optind;
	} else if (flags & VERB_COMMAND && optind < o->argc) {
		o->rest = o->argv + optind;
		o->operands[o->operand_count++] = o->argv[optind++];
		if (optind < o->argc && strcmp(o->argv[optind], "--") == 0)
			optind++;
		o->command = o->argv + optind;
	} else {
		while (optind < o->argc)
			o->operands[o->operand_count++] = o->argv[optind++];
	}
	o->command_count = o->command != NULL ? o->argc - optind : 0;
	if (o->command_count == 0)
		o->command = NULL;
	optind = o->argc;
}

/*
 * Refuses control characters in an option argument that names a store, a path or an address.  Such
 * options are recognized by the name of their argument, such as DIR or URL.
 */
static void check_location_argument(const struct opts *o)
{
	static const char *const places[] = {"DIR", "FILE", "STORE", "URL", "ADDRESS", "HOST:PORT"};
	char room[SPELLING_MAX], from[SPELLING_MAX + 16];

	if (o->arg == NULL || o->now->arg == NULL || (o->verb->flags & VERB_CHECKS_PLACES) != 0)
		return;
	for (size_t i = 0; i < COUNT(places); i++)
		if (strcmp(o->now->arg, places[i]) == 0) {
			snprintf(from, sizeof(from), "option '%s'", spelling_of_option(o, room));
			refuse_control_chars(from, o->arg);
		}
}

static void check_operands(struct opts *o)
{
	if (o->operand_count > 0 &&
	    spelling_find_subverb(o->verb, o->operands[0], o->table->subverb))
		o->operands[0] = o->table->subverb;
	if (o->verb->complete == NULL || strcmp(o->verb->complete, "dir") != 0)
		return;
	for (int i = 0; i < o->operand_count; i++)
		refuse_control_chars("the directory name", o->operands[i]);
}

/*
 * After an operand, -h may be a value or an option of a command.  The help is still useful, but
 * status 0 would claim that the work was done.
 */
static void check_short_help(struct opts *o, int at)
{
	opts_check_dashes(o, at, true);
	if (o->operand_count == 0 ||
	    (o->operand_count == 1 &&
	     spelling_find_subverb(o->verb, o->operands[0], o->table->subverb)))
		return;
	help_print(o->spec, o->spec->verbs != NULL ? o->verb : NULL);
	tool_dief(TOOL_USAGE, "nothing was done, because '-h' asks for the help");
}

int opts_next(struct opts *o)
{
	for (;;) {
		int at = optind > 0 ? optind : 1;
		int got = next_option(o, &o->now_long);

		switch (got) {
		case -1:
			end_of_options(o, at);
			check_operands(o);
			return -1;
		case GOT_OPERAND:
			o->operands[o->operand_count++] = optarg;
			opts_check_dashes(o, optind, false);
			break;
		case GOT_JSON:
			o->json = true;
			break;
		case GOT_HELP:
			if (!o->now_long)
				check_short_help(o, at);
			show_help(o->spec, o->spec->verbs != NULL ? o->verb : NULL);
		case GOT_VERSION:
			show_version(o->spec);
		case GOT_COMPLETION:
			show_completion(o->spec, optarg);
		default:
			o->now = find_option(o, got);
			o->arg = optarg;
			assert(o->now != NULL);
			check_location_argument(o);
			return got;
		}
	}
}

/* Parses o->argv with the option tables of one verb, and runs the verb. */
static int parse_and_run(struct opts *o, const struct verb *verb)
{
	int result;

	o->verb = verb;
	o->operands = tool_alloc((size_t)o->argc + 1, sizeof(*o->operands));
	opt_table_fill(o->table, verb->flags & VERB_COMMAND ? '+' : '-', verb->options,
	               o->spec->options);
	if (o->spec->verbs == NULL)
		opt_table_add_long(o->table, "completion", required_argument, GOT_COMPLETION);
	if (help_json_option(verb) != NULL)
		opt_table_add_long(o->table, "json", no_argument, GOT_JSON);
	if ((verb->flags & (VERB_COMMAND | VERB_DASHES | VERB_RUNS_STEPS)) != 0)
		ci_watch_step();
	result = verb->run(o);
	free(o->operands);
	return result;
}

/* Implements `TOOL help [VERB]`. */
[[noreturn]] static void show_help_of(const struct tool_spec *spec, int argc, char **argv)
{
	const struct verb *verb = NULL;

	if (argc > 2)
		tool_usage("unexpected operand '%s'", argv[2]);
	if (argc == 2 && strcmp(argv[1], "help") != 0 && strcmp(argv[1], "-h") != 0 &&
	    strcmp(argv[1], "--help") != 0) {
		verb = spelling_find_verb(spec->verbs, argv[1]);
		if (verb == NULL)
			spelling_refuse_verb(spec->verbs, argv[1]);
	}
	show_help(spec, verb);
}

/*
 * Returns the argv index of the verb, skipping the options before it.  opts_next() later reads them
 * again, together with the verb's own options.
 */
static int find_verb_word(struct opts *o, bool *ret_dashes)
{
	for (;;) {
		int at = optind > 0 ? optind : 1;
		int is_long;

		switch (next_option(o, &is_long)) {
		case -1:
			*ret_dashes = optind == at + 1;
			return optind;
		case GOT_HELP:
			show_help(o->spec, NULL);
		case GOT_VERSION:
			show_version(o->spec);
		case GOT_COMPLETION:
			show_completion(o->spec, optarg);
		default:
			break;
		}
	}
}

static int run_verb(struct opts *o)
{
	const struct verb *verb;
	const char *name;
	bool dashes;
	int at;
	int from;

	opt_table_fill(o->table, '+', NULL, o->spec->options);
	opt_table_add_long(o->table, "completion", required_argument, GOT_COMPLETION);
	/* Accept --json here: default verbs are reports, and parse it again. */
	if (o->spec->usual != NULL)
		opt_table_add_long(o->table, "json", no_argument, GOT_JSON);
	at = find_verb_word(o, &dashes);
	if (at >= o->argc && o->spec->usual == NULL)
		tool_usage("missing verb");
	name = at >= o->argc ? o->spec->usual : o->argv[at];
	verb = spelling_find_verb(o->spec->verbs, name);
	if (verb == NULL && strcmp(name, "help") == 0)
		show_help_of(o->spec, o->argc - at, o->argv + at);
	if (verb == NULL)
		spelling_refuse_verb(o->spec->verbs, name);
	tool_set_verb(verb->name);
	if ((o->spec->has_span && (verb->flags & VERB_NO_SPAN) == 0) ||
	    (verb->flags & VERB_HAS_SPAN) != 0)
		own_span_begin(o->spec->name, verb->name, (verb->flags & VERB_NO_TRACE) == 0);
	if (at >= o->argc)
		return parse_and_run(o, verb);
	from = dashes ? at - 1 : at; /* remove the verb, and a "--" before it */
	memmove(o->argv + from, o->argv + at + 1, (size_t)(o->argc - at) * sizeof(*o->argv));
	o->argc -= at + 1 - from;
	return parse_and_run(o, verb);
}

/* Runs the tool on a copy of argv, because the verb is removed from the array. */
static int run_tool(const struct tool_spec *spec, int argc, char **argv)
{
	struct verb only = {.run = spec->run, .flags = spec->flags, .options = spec->options};
	struct opts o = {.spec = spec, .argc = argc};
	int result;

	o.argv = tool_alloc((size_t)argc + 2, sizeof(*o.argv));
	o.table = tool_alloc(1, sizeof(*o.table));
	if (argc > 0)
		memcpy(o.argv, argv, (size_t)argc * sizeof(*o.argv));
	hint_set_table(spec->hints, o.argv[1]);
	result = spec->verbs != NULL ? run_verb(&o) : parse_and_run(&o, &only);
	free(o.argv);
	free(o.table);
	return result;
}

static bool runs_commands(const struct tool_spec *spec)
{
	int flags = spec->flags;

	for (const struct verb *v = spec->verbs; v != NULL && v->name != NULL; v++)
		flags |= v->flags;
	return (flags & (VERB_COMMAND | VERB_DASHES)) != 0;
}

int tool_main(const struct tool_spec *spec, int argc, char **argv)
{
	if (runs_commands(spec))
		proc_init_fork();
	tool_init(spec->name);
	tool_set_statuses(spec->statuses);
	if (argc > 1 && strcmp(argv[1], NAMES_OPTION) == 0)
		complete_names(spec, argc - 2, argv + 2);
	if (spec->only_watches)
		settings_warn_only();
	if (spec->has_span && spec->verbs == NULL)
		own_span_begin(spec->name, argc > 1 ? argv[1] : NULL, true);
	return tool_end(run_tool(spec, argc, argv));
}

int tool_run_as(const struct tool_spec *spec, int argc, char **argv)
{
	tool_set_name(spec->name);
	tool_set_statuses(spec->statuses);
	return run_tool(spec, argc, argv);
}

/*
 * The verb's command line starts at the word before o->rest, which serves as argv[0].  Earlier
 * words were already parsed as the tool's options.
 */
int opts_run_verb(const struct opts *o, const struct tool_spec *verbs)
{
	char **from = o->rest - 1;

	return run_tool(verbs, (int)(o->argv + o->argc - from), from);
}
