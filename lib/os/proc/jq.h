/*
 * jq: runs one jq process for many JSON values, because starting jq takes longer than processing a
 * thousand values.
 *
 * jq 1.6 is sufficient.  The program runs with -n and reads its own input with `inputs`.  jq
 * buffers its results until it has 4 KiB of them.  A program that must reply at once therefore
 * outputs the string $flush, which is longer than that buffer, after its result.  jq_line() skips
 * such lines.
 *
 * jq 1.6 converts all numbers to doubles, so integers beyond 2^53 lose digits.
 */
#ifndef SHOAL_OS_PROC_JQ_H
#define SHOAL_OS_PROC_JQ_H

#include "os/proc/coproc.h"

/* Maximum bytes in a result, not counting the brackets around it. */
#define JQ_LINE_MAX    (16u << 20)
/* Maximum bytes in a program, which is passed as one argument. */
#define JQ_PROGRAM_MAX (100u << 10)

struct jq_spec {
	const char *program;   /* The source text of the program. */
	const char *dir;       /* Directory in which `import` looks for modules, or NULL. */
	const struct sig *sig; /* as in coproc.h */
};

struct jq {
	struct coproc child;
};

/*
 * jq loads the file ~/.jq before every program, and has no option against that.  Returns the change
 * to jq's environment that hides this file, or NULL if there is no such file.  HOME is otherwise
 * left alone, because a version manager's wrapper for jq may need it.
 */
const char *jq_home_setting(void);

/*
 * Starts jq.  Fails with PROC_NOT_FOUND and installation advice if jq is missing, or with E2BIG if
 * the program is too long.  A compile error is reported by the first jq_line().
 */
int jq_start(struct jq *j, const struct jq_spec *spec, struct err *e);

/* Sends one or more JSON values to jq, followed by an LF. */
void jq_put(struct jq *j, const void *json, size_t n);

/* Closes jq's input, so that the program ends. */
void jq_end_input(struct jq *j);

/*
 * Reads the next result, a line of compact JSON that is borrowed until the next call.  Returns
 * COPROC_END if the program has finished successfully, or COPROC_FAILED with EBADMSG and jq's
 * message after a compile or runtime error.
 */
enum coproc_result jq_line(struct jq *j, struct span *ret, int64_t deadline_ns, struct err *e);

void jq_done(struct jq *j);

#endif
