/*
 * opt: the command line of every tool, from one table.
 *
 * A tool describes its verbs and options once; parsing, --help, --version, `TOOL help VERB` and
 * the completion scripts of bash, zsh and fish (--completion SHELL) come from that description.
 *
 *	static const struct opt append_options[] = {
 *	    {'t', "type", "TYPE", NULL, "type of the events"},
 *	    {'x', "expect", "VERSION", "any none exists", "expected version of the stream"},
 *	    {OPT_LONG + 1, "each", NULL, NULL, "commit every line"},
 *	    {0},
 *	};
 *	static const struct verb verbs[] = {
 *	    {"append", append_run, "STREAM [FILE|-]", "add events", append_options, 0, "file",
 *	     "evlog append order-42 events.json"},
 *	    {0},
 *	};
 *	static const struct tool_spec spec = {
 *	    .name = "evlog", .synopsis = "VERB [ARGUMENT]...", .summary = "an event log",
 *	    .verbs = verbs, .options = common_options,
 *	};
 *	int main(int argc, char **argv) { return tool_main(&spec, argc, argv); }
 *
 *	static int append_run(struct opts *o)
 *	{
 *		for (int c; (c = opts_next(o)) != -1;)
 *			switch (c) { case 't': type = o->arg; break; ... }
 *		opts_need(o, 1, 2, "STREAM");
 *		... o->operands[0] ...
 *
 * Grammar: options and operands in any order, also with POSIXLY_CORRECT set; "--" ends the
 * options; a lone "-" is an operand, and so is a number such as -5 behind another word; `-n5`,
 * `-n 5`, `--count=5` and `--count 5` are the same;
 * long options are not abbreviated.  The options of the tool may stand before and after the verb,
 * the verb's own after it.  Wrong usage is one line on stderr and exit 64.  Tables are borrowed
 * for the life of the process.
 *
 * Every tool gets the habits that shoal(7) describes from here: -h, the synonyms of verbs and
 * suggestions (tool/spelling.h), hints (tool/hint.h), and the message for a missing "--"
 * (tool/opt_command.h).
 */
#ifndef SHOAL_TOOL_OPT_H
#define SHOAL_TOOL_OPT_H

#include <limits.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/span.h"
#include "tool/exit_status.h"
#include "tool/hint.h"
#include "tool/tool.h"

#define OPT_LONG 256 /* Option ids from this value up have no short form. */
#define OPT_MAX  64  /* Maximum number of options of a verb and its tool together. */

/* TAB completions that several tools share. */
#define COMPLETE_SIGNALS  "TERM INT HUP QUIT KILL USR1 USR2"
#define COMPLETE_FAILURES "temp timeout signal"

#define OPT_DURATION_MAX_NS (INT64_MAX / 4) /* 73 years */

struct opt {
	int id;           /* a letter or digit, or OPT_LONG + n; 0 ends the table */
	const char *name; /* the long name without "--" */
	/*
	 * Name of the argument, or NULL for a flag.  "[SLOT]" means that the argument is optional
	 * and is given as --name=SLOT.
	 */
	const char *arg;
	/*
	 * The TAB completions for the argument: "file", "dir", "command", a list of words such as
	 * "any none", or "@KIND" for names that the tool lists (struct name_list).  NULL offers
	 * nothing.
	 */
	const char *complete;
	/* A few words without a full stop.  NULL hides the option from help and completion. */
	const char *help;
};

enum verb_flags {
	VERB_HIDDEN = 1, /* The verb is hidden from help and completion. */
	/*
	 * The syntax is NAME [--] COMMAND [ARG]... The options end at the first operand, which
	 * belongs to the tool.  The remaining words become o->command, without a "--" that directly
	 * follows that operand.
	 */
	VERB_COMMAND = 2,
	/* The words after "--" are o->command, the operands are before it. */
	VERB_DASHES = 4,
	VERB_HAS_SPAN = 8, /* Like has_span in struct tool_spec, but only for this verb. */
	VERB_NO_SPAN = 16, /* The verb runs a server, so its whole run is not recorded as a span. */
	/*
	 * The verb joins an existing trace but never starts one, because cron runs it every minute.
	 */
	VERB_NO_TRACE = 32,
	/* The verb calls location_check() itself, because its command has to run in any case. */
	VERB_CHECKS_PLACES = 64,
	/* The verb accepts --json, which sets o->json, without an entry in its table of options. */
	VERB_REPORTS = 128,
	VERB_PRINTS_JSON = 256, /* Like VERB_REPORTS, for a verb that always prints JSON. */
	VERB_RUNS_STEPS = 512,  /* The verb runs commands that are not on its command line. */
	/*
	 * The second or third operand is a value, which opts_value() returns.  Any word in that
	 * position that is not one of the verb's options is the value, even with a leading dash.
	 */
	VERB_VALUE_SECOND = 1024,
	VERB_VALUE_THIRD = 2048,
};

struct opts;
struct opt_table;

struct verb {
	const char *name; /* NULL ends the table */
	int (*run)(struct opts *o);
	/*
	 * The rest of the line after "TOOL VERB "; '\n' separates forms.  If each form begins with
	 * a lower-case word, those are sub-verbs, and opts_next() checks the first operand.
	 */
	const char *synopsis;
	const char *help;          /* A one-line description. */
	const struct opt *options; /* The verb's own options, or NULL. */
	int flags;                 /* enum verb_flags */
	/*
	 * The TAB completions for the operands, as in struct opt.  Operands of different kinds are
	 * listed in order: "@stream, file".  The last kind applies to all further operands, and "-"
	 * means that nothing is offered.
	 */
	const char *complete;
	/*
	 * Shell commands for the end of the help, in lines of at most 78 columns.  Only a hidden
	 * verb may have none.  tests/docs/help.bats runs them.  If scripts pass the verb's output
	 * to eval, the example must not start other programs, because the help may be passed too.
	 */
	const char *example;
};

/* A section of the help of a tool with many verbs.  Verbs without a group are listed last. */
struct verb_group {
	const char *task;  /* NULL ends the table. */
	const char *verbs; /* Names separated by spaces, with the usual verbs first. */
};

/*
 * Describes how a tool lists the names of one kind for TAB completion
 * (tool/main/complete_names.h).
 */
struct name_list {
	const char *kind; /* The KIND of "@KIND", such as "stream". */
	/* The listing verb and its arguments.  '%' stands for the typed prefix. */
	const char *command;
	/*
	 * The output format of the listing verb.  NULL means NUL-terminated names.  ".id" means
	 * JSON lines with the name in that member.  Anything else is a line pattern such as "*\t%",
	 * in which '%' is the name and '*' is any text.
	 */
	const char *form;
};

struct tool_spec {
	const char *name;
	const char *summary;  /* A one-line description. */
	const char *synopsis; /* the rest of the line after "TOOL "; '\n' separates forms */
	/* NULL for a tool without verbs, which uses run, flags and complete. */
	const struct verb *verbs;
	const char *usual;         /* The default verb, or NULL if a verb is required. */
	const struct opt *options; /* The tool's options, which all of its verbs accept. */
	int (*run)(struct opts *o);
	int flags;            /* enum verb_flags */
	const char *complete; /* The TAB completions for the operands, as in struct verb. */
	/* Verbs that may be given in place of the first operand. */
	const struct tool_spec *instead;
	/* Names for TAB completion, ending with a zeroed entry.  May be NULL. */
	const struct name_list *names;
	/* The tool's own mapping of errors to exit statuses, or NULL. */
	const struct error_status *statuses;
	bool has_span; /* Each run is recorded as a trace span; see tool/trace/new_span.h. */
	/*
	 * The tool only monitors a command, so an invalid line in the settings file is just a
	 * warning; see tool/settings.h.
	 */
	bool only_watches;
	bool has_verb_pages; /* Each verb has a man page, or a link to one, named TOOL-VERB. */
	/* As in struct verb.  If NULL, the help shows the example of the first verb. */
	const char *example;
	const struct hint *hints;        /* Hints for common wrong guesses, or NULL. */
	const struct verb_group *groups; /* NULL lists the verbs in the order of their table. */
	const char *more_help;           /* A section of the help before the example, or NULL. */
};

/*
 * The state of option parsing.  The first eight members are public.  Except for arg, they are valid
 * only after opts_next() has returned -1.
 */
struct opts {
	const char *arg; /* Argument of the option returned last, or NULL if it had none. */
	char **operands; /* ends with NULL; borrowed from argv */
	int operand_count;
	char **command; /* The wrapped command, ending with NULL, or NULL if none was given. */
	int command_count;
	/*
	 * With VERB_COMMAND, all words from the first operand on, unchanged, or NULL if there are
	 * none.
	 */
	char **rest;
	bool dashes; /* the options ended with "--" */
	bool json;   /* --json was given to a verb with VERB_REPORTS or VERB_PRINTS_JSON */

	const struct tool_spec *spec;
	const struct verb *verb;
	const struct opt *now; /* the option returned last */
	int now_long;          /* Whether that option was given by its long name. */
	int operands_before_dashes;
	int argc;
	char **argv;
	struct opt_table *table; /* for getopt_long() */
};

/*
 * Initializes the tool with tool_init(), finds the verb and runs it.  Returns the exit status for
 * main() to return.
 */
int tool_main(const struct tool_spec *spec, int argc, char **argv);

/*
 * Runs the verb at the start of o->rest, as described by `verbs`, and returns the exit status.
 * This is for tools whose first operand may be either a verb or an ordinary operand.
 */
int opts_run_verb(const struct opts *o, const struct tool_spec *verbs);

/*
 * Parses the command line of another tool that is linked into this program, and runs it in this
 * process under that tool's name.  Returns the exit status.
 */
int tool_run_as(const struct tool_spec *spec, int argc, char **argv);

/*
 * Returns the id of the next option and sets o->arg, or returns -1 after the last option.  Exits
 * with status 64 if an option is invalid.
 */
int opts_next(struct opts *o);

/*
 * Exits with status 64 unless there are between min and max operands.  A negative max means no
 * limit.  `what` names the missing operand for the message, as in "missing STREAM".
 */
void opts_need(const struct opts *o, int min, int max, const char *what);

/* Returns the position of the verb's value among its operands, or -1 if it takes no value. */
int opts_value_position(const struct opts *o);
/* Returns true if the value follows "--", so that it has no special meaning. */
bool opts_value_is_literal(const struct opts *o);
/*
 * Returns the value operand, or all of stdin if that operand is absent or is a "-" that does not
 * directly follow "--".  Exits with status 65 if stdin is empty or has more than `max` bytes.  The
 * result is borrowed from the operand or from *storage.
 */
struct span opts_value(const struct opts *o, size_t max, struct buf *storage);
/* Like opts_value(), but a result above `max` bytes continues in stdin. */
struct span opts_value_start(const struct opts *o, size_t max, struct buf *storage);

/*
 * Appends a shell-quoted word to the suggested command line.  Returns false if the word is
 * unprintable or may contain a secret.
 */
bool opts_put_word(struct buf *line, const char *word);

/* Returns true if the word names an executable file, directly or through PATH. */
bool opts_is_program(const char *word);
/* The same, but also stores the path of that file. */
bool opts_find_program(const char *word, char ret[PATH_MAX]);

/* Exits with status 64 unless a command was given after "--".  Used by verbs with VERB_DASHES. */
void opts_need_command(const struct opts *o);

/*
 * Returns the argument of an option that selects what a verb acts on.  Exits with status 64 if it
 * differs from `earlier`, unless that is NULL, because the verb would skip the earlier target.
 */
const char *opts_single(const struct opts *o, const char *earlier);

/*
 * These functions parse the argument of the option returned last, and exit with status 64 and the
 * option's name if it is invalid.  A duration looks like 500ms or 1m30s, and a bare number means
 * seconds.  It is at most OPT_DURATION_MAX_NS, so that adding it to a clock cannot overflow.  In a
 * size, K, M and G are powers of 1024.
 */
uint64_t opts_u64(const struct opts *o, uint64_t min, uint64_t max);
int64_t opts_duration_ns(const struct opts *o);
/* Parses the age at which data is removed.  Such ages are usually days, so it needs a unit. */
int64_t opts_removal_age_ns(const struct opts *o);
/*
 * Returns the word after the option returned last if it is a duration with a unit, and otherwise
 * NULL.  After an option without a required argument, that word becomes an operand.
 */
const char *opts_peek_duration(const struct opts *o);
/*
 * Parses the option's argument as a point in time, and returns nanoseconds since 1970. Accepts a
 * duration (2h means two hours ago), @SECONDS, or a date as date(1) prints it with -I, -Is or
 * --rfc-3339.  A bare day means midnight, and the default time zone is the local zone.
 */
int64_t opts_time_ns(const struct opts *o);
uint64_t opts_size(const struct opts *o, uint64_t min, uint64_t max);
/* Parses a signal that is given as "TERM", "SIGTERM" or "15". */
int opts_signal(const struct opts *o);

/*
 * Exits with status 64 and prints "option -x: message" for the option returned last.  Callers use
 * it for their own checks.
 */
[[noreturn]] void opts_bad(const struct opts *o, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

#endif
