/*
 * jq_lint: finds constructs in a jq program that are slow, or that make its results depend on more
 * than the event.
 *
 * Pure.  The module tokenizes jq 1.6 (names, variables, strings, comments and operators) but does
 * not parse it.  It therefore never fails, but may miss a problem or report a false one.
 */
#ifndef SHOAL_EVLOG_PROJECTION_JQ_LINT_H
#define SHOAL_EVLOG_PROJECTION_JQ_LINT_H

#include "base/span.h"

struct jq_lint_finding {
	unsigned line;    /* Line number, starting at 1. */
	struct span word; /* The offending token, which points into the program's text. */
	const char *what; /* A message that explains the problem. */
};

/* Callback for jq_lint_each(), which reports the findings in the order of the text. */
typedef void jq_lint_fn(const struct jq_lint_finding *found, void *arg);
void jq_lint_each(struct span text, jq_lint_fn *fn, void *arg);

/*
 * Returns true if the program begins with import, include or module.  jq allows these only at the
 * start.
 */
bool jq_lint_has_import(struct span text);

/* Returns true if the program has the definition "def partial: true;". */
bool jq_lint_declares_partial(struct span text);

/*
 * Returns false if `init` or `evolve` may depend on the time or the environment.  A function can
 * call only earlier functions, so the text from a later `def decide` on does not count.
 */
bool jq_lint_is_fold_repeatable(struct span text);

#endif
