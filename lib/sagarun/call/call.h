/*
 * call: builds the arguments, environment and context for a command of a saga.
 *
 * Pure.  The caller provides the environment variables.
 */
#ifndef SHOAL_SAGARUN_CALL_CALL_H
#define SHOAL_SAGARUN_CALL_CALL_H

#include <errno.h>

#include "base/arena.h"
#include "base/buf.h"
#include "sagarun/state/saga.h"

/* Descriptors that a command can read through the paths in $SAGA_CONTEXT and $SAGA_OUT. */
#define CALL_CONTEXT_FD 8
#define CALL_OUT_FD     9

/* Error codes for a command that must not run; see missing.h and lost.h. */
#define CALL_NO_OUTPUT     ENODATA
#define CALL_LOST_VARIABLE ENOKEY

/*
 * The state of a saga and the paths of programs, as needed to build its commands and requests.  All
 * pointers are borrowed.
 */
struct call_context {
	struct span id;
	const struct saga_def *def;
	const char *const *step_env; /* call_build() sets this to the `env` of the step. */
	struct span params;          /* The parameters, as a JSON object of strings. */
	const struct span *outputs;  /* The output of each step as JSON, or an empty span. */
	const struct span *printed;  /* How the exact outputs differ; see output.h. */
	const struct saga *saga;
	struct span keys;      /* The generations of the idempotency keys; see keys.h. */
	struct span variables; /* The list " A B " of lost.h, or an empty span. */
	uint16_t failed_step;  /* The step that caused the rollback, or SAGA_NO_STEP. */
	/* Returns an environment variable, or NULL if it is not set. */
	const char *(*variable)(const char *name);
	const char *sagarun, *dlock; /* Paths of these two programs. */
	const char *store;           /* Path of the saga's store. */
	bool trusts;                 /* --trust-store was given, and is passed on to inner sagas. */
	const char *worker;          /* The worker that runs the saga or its outer saga, or NULL. */
	uint64_t
	    token;     /* For a step: its fencing token, which is greater for each later attempt. */
	bool is_probe; /* The command only finds out whether the step's locks are free. */
	const char *listener; /* The entry of a struct refusal_listener, or NULL. */
	const char *signal;   /* For a hook: the signal that the saga waits for, or NULL. */
};

/* Returns a variable from the definition's `env`, or else from the environment, or NULL. */
const char *call_get_variable(const struct call_context *x, const char *name);

enum call_escaping {
	CALL_PLAIN,
	CALL_IN_JSON, /* Values are escaped, so that they cannot break out of a JSON string. */
	CALL_IN_URL   /* Values are percent-encoded, except at the very beginning of the URL. */
};

/*
 * Appends a word of the definition with its placeholders expanded.  Fails with ENOENT like
 * call_build().
 */
int call_expand_word(struct buf *to, const struct call_context *x, size_t step, const char *word,
                     enum call_escaping form, struct err *e);

/* The same without escaping, and with a final NUL. */
int call_expand_string(struct buf *to, const struct call_context *x, size_t step, const char *word,
                       struct err *e);

struct saga_call {
	char *const *argv;
	const char *const *env; /* Changes to the environment, as in struct proc_spec. */
	struct buf entries;     /* The text of sagarun's own variables in `env`. */
	struct arena memory;
};

/*
 * Builds the command for an attempt.  Fails with ENOENT if a placeholder refers to a missing
 * variable or a missing member of an output.  The error message is meant for the attempt's record.
 */
int call_build(struct saga_call *c, const struct call_context *x, size_t step,
               enum saga_phase phase, uint32_t attempt, struct err *e);

/*
 * These functions append parts of the context,
 * {"id","saga","params":{},"steps":{"NAME":{"output":...}}}: the text before the first step, and
 * the member for one step.  The caller adds the commas between steps.
 */
void call_put_context_head(struct buf *to, const struct call_context *x);
void call_put_output(struct buf *to, const struct call_context *x, size_t step);

/* Appends the whole context as JSON, followed by a newline. */
void call_put_context(struct buf *to, const struct call_context *x);

/* Like call_build(), but for a hook, which gets SAGA_OUTCOME instead of a step's key and output. */
int call_build_hook(struct saga_call *c, const struct call_context *x, enum saga_hook hook,
                    struct err *e);

void call_done(struct saga_call *c); /* Accepts a zeroed struct. */

#endif
