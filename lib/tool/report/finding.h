/*
 * finding: prints a problem that a tool's own check has found as a line of JSON, for scripts and
 * for shoal doctor.
 *
 *	{"id":"member/b","text":"b at 10.0.0.2:8500 cannot be reached","remedy":"start it"}
 *
 * The id, KIND or KIND/NAME, stays the same while the problem lasts, whatever its text says.  The
 * symptoms of one problem are findings with the same id.
 */
#ifndef SHOAL_TOOL_REPORT_FINDING_H
#define SHOAL_TOOL_REPORT_FINDING_H

#include "base/span.h"

struct tool_finding {
	const char *kind;
	struct span name; /* If empty, the id consists of the kind alone. */
	struct span text;
	const char *remedy; /* may be NULL */
	bool is_partial;    /* This problem may hide others from the check. */
	/* If the problem concerns only one node, its name and address, separated by a space. */
	const char *node;
};

void finding_print_json(const struct tool_finding *f);

#endif
