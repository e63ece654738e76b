/*
 * def_impl: the internals of the definition parser, for lib/sagarun/definition/def*.c.  Pure.
 *
 * Parsing functions return 0, or -1 with an error in r->e that includes the line and column.
 */
#ifndef SHOAL_SAGARUN_DEFINITION_DEF_IMPL_H
#define SHOAL_SAGARUN_DEFINITION_DEF_IMPL_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/json/json.h"
#include "sagarun/definition/def.h"

/* A placeholder for the output of a step.  It is checked when the order of the steps is known. */
struct output_reference {
	struct output_reference *next;
	struct span step; /* Name of the step whose output is used. */
	size_t by;        /* Index of the step that contains the placeholder. */
	bool undoes; /* The placeholder is in an undo, which may also use its own step's output. */
	const char *at; /* Position of the placeholder in the text, for error messages. */
};

struct def_reader {
	struct span text;
	struct saga_def *d;
	struct json_value *needs; /* The unparsed `needs` of each step. */
	size_t step_index;        /* Index of the step that is being parsed. */
	/* The member that def_parse_object() is passing to a callback. */
	struct json_member member;
	bool undoes; /* The undo of the current step is being parsed. */
	struct output_reference *references;
	struct arena scratch; /* Temporary memory, freed together with the reader. */
	struct buf room;
	struct err *e;
};

/* Sets the error EBADMSG with this message and the position of `at`.  Returns -1. */
int def_fail_at(struct def_reader *r, const char *at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Unescapes a JSON string into a C string in the definition's memory.  Returns NULL on error. */
char *def_parse_string(struct def_reader *r, const struct json_value *v);
/* Also checks the string with saga_name_is_valid(). */
const char *def_parse_name(struct def_reader *r, const struct json_value *v);

/* Returns "NAME=VALUE" for each member of an object, terminated by NULL, or NULL on error. */
const char **def_parse_assignments(struct def_reader *r, const struct json_value *object,
                                   bool has_placeholders);

int def_parse_number(struct def_reader *r, const struct json_value *v, unsigned min, unsigned max,
                     unsigned *ret);

/* Returns the index of a JSON string in a NULL-terminated list of words, or -1 on error. */
int def_parse_choice(struct def_reader *r, const struct json_value *v, const char *const *words);

/*
 * An entry in the table with which def_parse_object() maps each key of an object to its parser.
 * The last entry has the name NULL.  Its parser, if any, receives all other members, and returns 1
 * for a key that it does not know.
 *
 * The parser gets the address of the member at `offset` in the caller's struct.  A parser that
 * needs the whole struct has the offset 0.
 */
struct def_key {
	const char *name;
	int (*parse)(struct def_reader *r, const struct json_value *v, void *into);
	size_t offset;
};
int def_parse_object(struct def_reader *r, const struct json_value *v, const struct def_key *keys,
                     void *into);

/* Accepts a key that has no effect, or whose value depends on other keys and is parsed later. */
int def_skip_value(struct def_reader *r, const struct json_value *v, void *into);

/* These parsers suit such a table.  The last parameter names the type of the member. */
int def_parse_bool(struct def_reader *r, const struct json_value *v, void *ret_bool);
int def_parse_duration(struct def_reader *r, const struct json_value *v, void *ret_int64_ns);
int def_store_string(struct def_reader *r, const struct json_value *v, void *ret_string);
int def_store_name(struct def_reader *r, const struct json_value *v, void *ret_string);
/* Also checks the string with def_check_placeholders(). */
int def_store_template(struct def_reader *r, const struct json_value *v, void *ret_string);

/* ---- def_command.c */

struct saga_retry def_default_retry(void); /* Returns the settings for steps without `retry`. */

/* Checks the placeholders in a word, and fails if any of them can never be filled. */
int def_check_placeholders(struct def_reader *r, const char *word, const char *at);
/* Adds an environment variable to those that must be set when the saga runs. */
int def_require_variable(struct def_reader *r, struct span name, const char *at);

int def_parse_retry(struct def_reader *r, const struct json_value *v, void *ret_retry);
int def_parse_argv(struct def_reader *r, const struct json_value *v, void *ret_command);
/*
 * Parses the value of r->member if its key names a kind of step (step_kind.h).  Returns 0 on
 * success, 1 if the key does not name a kind, or -1 on error.
 */
int def_parse_kind(struct def_reader *r, const struct json_value *v, bool for_undo,
                   struct saga_command *c);
/* Returns false if the command has no kind, or has the keys of several kinds. */
bool def_has_one_kind(const struct saga_command *c);
/* Parses a command, or an object with a command and its retry and timeout settings. */
int def_parse_command(struct def_reader *r, const struct json_value *v, void *ret_command);
/* Parses the key `shell`: the words that precede shell code, such as ["bash", "-euc"]. */
int def_parse_shell_words(struct def_reader *r, const struct json_value *v, void *ret_words);

/* ---- def_step.c */
int def_parse_undo_on(struct def_reader *r, const struct json_value *v, void *ret_undo_on);
/* Calls def_parse_kind() for the command of the struct saga_step_def `into`. */
int def_parse_step_kind(struct def_reader *r, const struct json_value *v, void *into);
int def_parse_step(struct def_reader *r, const struct json_value *v, struct saga_step_def *s);

/* ---- def_list.c */
/* Parses the next step and adds its name to the hash table.  Its slot must already be allocated. */
int def_add_step(struct def_reader *r, const struct json_value *v);
int def_reserve_steps(struct saga_def *d, size_t count, struct err *e);

/* ---- def_graph.c: resolves dependencies and checks references to outputs. */
int def_build_graph(struct def_reader *r);
/* Like def_build_graph(), but only for a step that a script has added after all others. */
int def_link_last_step(struct def_reader *r);

#endif
