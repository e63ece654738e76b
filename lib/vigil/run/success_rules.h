/*
 * success_rules: the options of vigil run that change whether a run counts as a success.
 *
 * Pure.  The wrapper applies them and records the result, so readers of a record need no rules.
 */
#ifndef SHOAL_VIGIL_RUN_SUCCESS_RULES_H
#define SHOAL_VIGIL_RUN_SUCCESS_RULES_H

#include "vigil/run/run_record.h"

#define RULES_STATUS_MAX 255

struct success_rules {
	bool is_ok[RULES_STATUS_MAX + 1]; /* The exit statuses besides 0 that count as success. */
	int64_t min_ns;                   /* A shorter run has failed. */
	struct measurement bounds;        /* It has no value. */
};

/* Adds the statuses of a list such as "1,24" or "100-102".  Fails with EINVAL. */
int success_rules_add_statuses(struct success_rules *rules, const char *list, struct err *e);

/*
 * Applies the rules to a run that has ended.  `line` is the last line of its standard output that
 * is not blank.  If a rule makes the run fail, r->broken_rule points into *text.
 */
void success_rules_apply(const struct success_rules *rules, struct run_record *r, struct span line,
                         struct buf *text);

#endif
