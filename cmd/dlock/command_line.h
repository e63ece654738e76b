/* command_line: parses the options and operands, and runs a command under a lock or a verb. */
#ifndef SHOAL_CMD_DLOCK_COMMAND_LINE_H
#define SHOAL_CMD_DLOCK_COMMAND_LINE_H

#include "dlock.h"
#include "tool/opt.h"

extern const struct opt dlock_options[];

/* Runs the command or the verb that the command line names.  Returns the exit status. */
int dlock_run_command_line(struct opts *o);

/* Initializes *job with the defaults of all options. */
void dlock_job_init(struct dlock_job *job);

/*
 * Parses an option that `dlock NAME COMMAND` and `dlock hold` have in common.  Returns false for
 * any other option.
 */
bool dlock_job_parse_option(struct dlock_job *job, const struct opts *o, int id);

/* Checks that the options are compatible and exits if they are not. */
void dlock_job_validate(struct dlock_job *job);

extern const struct opt hold_options[];
enum { OPT_PID = OPT_LONG + 32, OPT_JOB };

#endif
