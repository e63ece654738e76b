/* report: prints the final message after a saga has run, and chooses the exit status. */
#ifndef SHOAL_CMD_SAGARUN_REPORT_H
#define SHOAL_CMD_SAGARUN_REPORT_H

#include "saga/saga.h"

struct run_report {
	struct saga_store *store;
	const struct saga_journal *journal;
	bool quiet;
	bool undoes; /* The user has asked for the rollback. */
	bool is_old; /* The saga had already ended before this run. */
};

/* Reports the outcome on stderr unless it is a success, and returns its exit status. */
int report_outcome(const struct run_report *r, enum saga_outcome outcome);

/* Prints the commands that continue, undo and dismiss the saga of a script. */
void advise_on_unfinished_run(struct saga_store *p, const struct saga_journal *j);

#endif
