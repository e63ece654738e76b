/*
 * call_args: builds the argument list of the command that an attempt runs.
 *
 * Pure.  call_args_build() reports the first error.
 */
#ifndef SHOAL_SAGARUN_CALL_CALL_ARGS_H
#define SHOAL_SAGARUN_CALL_CALL_ARGS_H

#include "base/arena.h"
#include "base/buf.h"
#include "sagarun/call/call.h"

struct call_args {
	const struct call_context *x;
	size_t step; /* Index of the step, or SAGA_NO_STEP for a hook. */
	enum saga_phase phase;
	struct arena *memory; /* Arena in which the arguments are allocated. */
	struct err *e;
	/* private: */
	struct buf pointers; /* The array of the arguments. */
	bool failed;
};

/* Adds an argument unchanged.  The string is borrowed. */
void call_args_add(struct call_args *a, const char *arg);

/* Adds a word of the definition, with its placeholders expanded. */
void call_args_add_expanded(struct call_args *a, const char *word);

/* Adds the contents of a buffer as an argument, and frees the buffer. */
void call_args_add_buf(struct call_args *a, struct buf *text);

/*
 * Builds the whole command: dlock for each lock of the step, followed by the arguments that the
 * kind of c adds.  *ret is terminated by NULL.  Fails with ENOENT like call_build().
 */
int call_args_build(struct call_args *a, const struct saga_command *c, char *const **ret);

#endif
