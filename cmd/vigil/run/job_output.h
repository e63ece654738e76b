/*
 * job_output: captures the end of a job's output for its record.
 *
 * Standard output that is redirected apart from standard error is the job's data, such as a dump,
 * and is not captured.
 *
 * If the output is a terminal, the command keeps it and nothing is captured.  If it is a regular
 * file, the command writes to it directly, so that it notices a full disk, and the end of the file
 * is read afterwards.  All other output goes through a relay.
 *
 * If the job prints a number, its standard output always goes through the relay.  It is passed on
 * only to a terminal, because cron would mail the number after each run.
 */
#ifndef SHOAL_CMD_VIGIL_JOB_OUTPUT_H
#define SHOAL_CMD_VIGIL_JOB_OUTPUT_H

#include "os/proc/command.h"
#include "vigil/run/measurement.h"

struct job_output {
	struct relay relay;
	/* The offset at which the command starts to write to standard error, or -1 for no file. */
	off_t start;
	struct buf tail;
	bool keeps_tail;
	/*
	 * The start of the last line of standard output that is not blank, without leading blanks.
	 */
	char line[2 * MEASUREMENT_TEXT_MAX];
	size_t line_len;
	bool has_line_ended;
};

/*
 * Prepares to capture the command's output.  Unless `keep` or needs_number is true, the command
 * gets both streams unchanged.
 */
int job_output_open(struct job_output *o, bool keep, bool needs_number, struct err *e);

/*
 * Reads the remaining output after the command has ended.  Returns the number of a terminating
 * signal that arrived meanwhile, or 0.
 */
int job_output_collect(struct job_output *o, const struct command *c);

/* Appends the reason why standard output could not be written, so that an alert shows it. */
void job_output_add_error(struct job_output *o);

/*
 * Returns the last RECORD_OUTPUT_MAX bytes of output at most, starting at a UTF-8 character
 * boundary, with its secrets masked.
 */
struct span job_output_tail(struct job_output *o);

#endif
