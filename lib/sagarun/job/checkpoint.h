/*
 * checkpoint: lists the jobs that were unfinished at a position in the log, so that a starting
 * worker does not have to read the events before that position.
 *
 *	{"store":"0f3a...","through":"9120","jobs":[16,1,4000,250]}
 *
 * Pure.  Jobs are named by the sequences of their SagaSubmitted records.  "jobs" has pairs of
 * numbers: how many sequences to skip, and how many sequences follow that are jobs.  The example
 * lists 17 and 4018 to 4267.  Sequences change when events are imported into another store, so a
 * checkpoint is valid only in the store that it names.
 */
#ifndef SHOAL_SAGARUN_JOB_CHECKPOINT_H
#define SHOAL_SAGARUN_JOB_CHECKPOINT_H

#include "base/buf.h"
#include "base/id.h"

#define JOB_CHECKPOINT_STREAM "$jobs"
#define JOB_CHECKPOINT_TYPE   "JobsCheckpoint"

struct job_checkpoint {
	unsigned char store[ID_LEN]; /* The uuid of the store. */
	uint64_t through;            /* The last sequence that the checkpoint accounts for. */
	uint64_t *seqs;              /* The sequences of the jobs, in ascending order. */
	size_t count;
};

void job_checkpoint_encode(struct buf *to, const struct job_checkpoint *c);

/*
 * Parses a checkpoint whose own event has the sequence `seq`.  Returns false if it is invalid, or
 * if memory runs out.  Otherwise the caller must free ret->seqs.
 */
bool job_checkpoint_decode(struct span data, uint64_t seq, struct job_checkpoint *ret);

#endif
