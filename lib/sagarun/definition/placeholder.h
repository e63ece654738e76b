/*
 * placeholder: finds the placeholders in the words of a command.
 *
 *	${id}                     the id of the saga
 *	${key}                    the step's idempotency key, the same for all attempts
 *	${failed_step}            the step that caused the rollback, or empty
 *	${params.NAME}            a parameter
 *	${env.NAME}               an environment variable, as it is when the step runs
 *	${steps.NAME.output}      the output of an earlier step
 *	${steps.NAME.output.a.b}  a member of that output, if it is JSON
 *
 * An output may have a default, as in ${steps.NAME.output:-TEXT}.
 * "$${" stands for a literal "${", and any other '$' is literal. A word with placeholders remains
 * one word, whatever their values are.  Pure.
 */
#ifndef SHOAL_SAGARUN_DEFINITION_PLACEHOLDER_H
#define SHOAL_SAGARUN_DEFINITION_PLACEHOLDER_H

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

enum placeholder_kind {
	PLACEHOLDER_ID,
	PLACEHOLDER_KEY,
	PLACEHOLDER_PARAM,
	PLACEHOLDER_ENV,
	PLACEHOLDER_OUTPUT,
	PLACEHOLDER_FAILED_STEP
};

struct placeholder {
	enum placeholder_kind kind;
	struct span name;     /* Name of the parameter, variable or step. */
	struct span path;     /* Path of a member, such as "a.b", or empty for the whole output. */
	struct span fallback; /* The default of an output.  Without a default, `p` is NULL. */
};

enum word_piece { PIECE_END, PIECE_TEXT, PIECE_PLACEHOLDER, PIECE_INVALID };

/*
 * Removes the next piece from the start of *word, which is literal text or a placeholder, and
 * returns its kind.  Returns PIECE_INVALID for an invalid placeholder, whose text is then in
 * *ret_text.
 */
enum word_piece placeholder_next_piece(struct span *word, struct span *ret_text,
                                       struct placeholder *ret_name);

/* Returns the kinds of the placeholders in a word, as a set with the bit 1 << kind for each. */
unsigned placeholder_find_kinds(const char *word);

/* Where a value stands in a text, in the order of the harm that an empty value would do. */
enum value_place {
	VALUE_ALONE,    /* As in "VALUE", "--id=VALUE" or "removed VALUE". */
	VALUE_IN_PATH,  /* As in "VALUE/bin", "data-VALUE" or "http://host/?id=VALUE". */
	VALUE_ENDS_PATH /* As in "builds/VALUE", which would name the parent directory. */
};

/* Returns the place of `use`, a part of `text` that stands for a value.  `breaks` end a path. */
enum value_place placeholder_find_place(const char *text, struct span use, const char *breaks);

/* Appends a text with each "${" escaped, so that it contains no placeholder. */
void placeholder_put_literal(struct buf *to, struct span text);

/*
 * Appends the member at `path` of a JSON text.  A string is unescaped, and any other value is
 * appended as compact JSON.  An empty path selects the whole text.  Fails with ENOENT if there is
 * no such member.
 */
int placeholder_put_member(struct buf *to, struct span json, struct span path, struct err *e);

#endif
