/* step_input: the standard input of `sagarun step`, which its command reads. */
#ifndef SHOAL_CMD_SAGARUN_STEP_INPUT_H
#define SHOAL_CMD_SAGARUN_STEP_INPUT_H

#include <sys/stat.h>

#include "os/spool.h"
#include "sagarun/run/attempt.h"

/* This checksum has only 16 bits too; see input_checksum(). */
#define INPUT_CHECKSUM_SIZE sizeof("ffff")

#define STEP_INPUT_MISSING                                                                         \
	"step '%s' is not run: it had input in an earlier run, and needs all of it again; repeat " \
	"the command line with its pipe or file"

struct step_input {
	struct attempt_input attempts;
	struct stat st;
	bool is_spooled; /* The caller sets this member for --stdin. */
	struct spool spool;
	char checksum[INPUT_CHECKSUM_SIZE]; /* Of a whole file or of --stdin, or "". */
	bool may_be_shared;                 /* The input is that of the run. */
};

/* Call this before the saga is locked, because the writer of the input may be another step. */
void step_input_open(struct step_input *in);

/* Returns true if the input is a file or a pipe that has data, or that may still get data. */
bool step_input_may_have_data(const struct step_input *in);

/*
 * Prepares the input for the next attempts of a step, while the saga is locked.  Returns false,
 * after a message, if the step would not get the input that it had in an earlier run.
 */
bool step_input_begin(struct step_input *in, const struct saga_step_def *d,
                      const struct saga_step *st);

/*
 * Consumes the input that a settled step has used in an earlier run, for the sake of later readers
 * and of the writer, which would otherwise die of SIGPIPE.  Returns false if the input has changed.
 * The saga must be unlocked.
 */
bool step_input_replay(const struct step_input *in, struct saga_input_use use, bool was_empty);

/* Leaves a file at the end of the part that this call's command has used. */
void step_input_close(struct step_input *in, struct saga_input_use use);

#endif
