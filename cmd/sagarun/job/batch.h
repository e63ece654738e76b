/* batch: submits many jobs with one write and one sync, and prints the ids of the accepted jobs. */
#ifndef SHOAL_CMD_SAGARUN_BATCH_H
#define SHOAL_CMD_SAGARUN_BATCH_H

#include "job/job.h"

#define BATCH_JOBS_MAX  1024u
#define BATCH_BYTES_MAX (4u << 20)

struct batch_job {
	char id[SAGA_ID_MAX + 1];
	size_t line;  /* The number of the job's input line, or 0. */
	bool is_new;  /* If this is false, the job had been submitted before. */
	size_t event; /* For a new job, the index of its event in the commit. */
};

/* Zero the struct, and set the members up to `wait`. */
struct job_batch {
	struct saga_store *store;
	bool replaces; /* A job that has ended is submitted again. */
	bool json;
	bool is_silent;            /* The ids are not printed. */
	struct wait_request *wait; /* Collects the ids instead of printing them, or NULL. */
	size_t accepted, repeated; /* Totals of the jobs that were flushed. */
	int status;                /* The exit status so far. */
	/* The encrypted environment of new commands, whose requests have its id. */
	struct buf environment;
	/* private: */
	bool has_added_environment; /* The commit has it. */
	struct commit *commit;
	struct buf data;
	struct buf keys;    /* The generations of the keys of the job that is being added. */
	struct buf signals; /* The signals that this job keeps from its earlier run. */
	size_t bytes;
	struct batch_job *jobs;
	size_t count;
};

/*
 * Adds a job, and flushes the batch when it is full.  If `id` is NULL, the job gets a new id.
 * Fails with EEXIST if a different saga has this id.
 */
int batch_add_job(struct job_batch *b, const char *id, const struct job_request *r, size_t line,
                  struct err *e);

/* Submits the job of this journal again, with the request `r`.  An error sets b->status. */
void batch_add_job_again(struct job_batch *b, const struct saga_journal *j, struct job_request r);

/* Makes the added jobs durable, and then prints their ids. */
void batch_flush(struct job_batch *b);
void batch_done(struct job_batch *b);

#endif
