/*
 * spec: `evlog test`, which checks examples of the form "given these events, when this command,
 * then those events".
 *
 * No store is used.  The given events are folded as a stream named "test", DECIDE is run as in
 * `evlog handle`, and jq compares the actual result with the expected result.  spec.c reads the
 * file and evaluates the results, and example.c runs one example.
 */
#ifndef SHOAL_EVLOG_CMD_SPEC_H
#define SHOAL_EVLOG_CMD_SPEC_H

#include "base/json/json_each.h"
#include "decide.h"
#include "fold.h"

#define SPEC_ARGS_MAX 256

struct spec_args {
	char *v[SPEC_ARGS_MAX]; /* The strings are owned by this struct. */
	size_t count;
};

struct spec {
	const char *file;
	uint64_t line;
	struct fold_spec fold;
	/* Set on the command line, which overrides the file. */
	bool evolve_given, init_given, decide_given;
	char *evolve_file; /* Path of the evolve program (owned). */
	struct buf init;   /* The initial state from a settings line of the file. */
	/* DECIDE's command line, and the extra arguments of the current example. */
	struct spec_args decide, args;
	struct jq comparer;
	bool json; /* Print JSON instead of TAP. */
	unsigned number, failed;
	struct buf report;

	/* example.c */
	struct evolve *evolve; /* The evolve program, or NULL if it must be started. */
	struct event_parser parser;
	struct event_writer writer;
	uint32_t version; /* Version of the next event. */
	struct buf input, command;
	/* The result of the current example: */
	const char *outcome; /* "none", "decided", "rejected" or "failed". */
	struct err why;      /* The error if the outcome is "failed". */
	struct buf state;    /* The final state. */
	struct buf got;      /* JSON array of the events that DECIDE printed. */
	struct decide_result decided;
};

/*
 * Starts iterating over a JSON array, or over no elements if `v` is NULL.  Exits with status 65 if
 * the value is not an array.
 */
void spec_begin_array(const struct spec *sp, const struct json_value *v, const char *name,
                      struct json_each *ret);

/* Prints the error with the prefix "'FILE' line N: " and exits with status 65. */
[[noreturn]] void spec_fail_at_line(const struct spec *sp, struct err *e);

/* Runs one example and stores its result in *sp. */
void example_run(struct spec *sp, const struct json_doc *doc);

#endif
