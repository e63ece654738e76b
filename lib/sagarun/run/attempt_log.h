/*
 * attempt_log: keeps the beginning and the end of the output of a job's attempt.
 *
 * The supervisor copies the output into memory that it shares with the runner, so the command never
 * waits for a disk or a server, and the output outlives a killed supervisor.  The runner saves the
 * new bytes whenever it wakes up, as an attachment of the attempt's start record.  The
 * output stays outside the event log, which every worker reads and only compaction frees.
 *
 * If the runner dies, the supervisor opens the store itself.  Each second it saves the output and
 * reads the journal, so `sagarun abort` still stops the command.  The rollback waits for the next
 * worker.
 */
#ifndef SHOAL_SAGARUN_RUN_ATTEMPT_LOG_H
#define SHOAL_SAGARUN_RUN_ATTEMPT_LOG_H

#include "sagarun/journal/journal.h"

#define ATTEMPT_LOG_DEFAULT (1u << 20)
#define ATTEMPT_LOG_MAX     (16u << 20)

/*
 * If this variable is set, records get no output of commands either.  A worker with --log-size 0
 * sets it, so that it also applies to the sagas that its jobs start.
 */
#define ATTEMPT_LOG_OFF "SAGA_NO_OUTPUT"

/* All functions accept NULL, which stands for a log that keeps nothing. */
struct attempt_log;

/* Returns a log of `size` bytes that later children share, or NULL if size is 0 or on error. */
struct attempt_log *attempt_log_new(size_t size);
void attempt_log_free(struct attempt_log *l);

/* Empties the log, for the attempt whose start record has this sequence. */
void attempt_log_begin(struct attempt_log *l, uint64_t seq);

/* Only one process may add bytes, and only one may save them. */
void attempt_log_add(struct attempt_log *l, struct span bytes);
uint64_t attempt_log_total(const struct attempt_log *l);

enum attempt_log_save {
	LOG_SAVE_PROGRESS, /* The command is running. */
	LOG_SAVE_END,      /* The command has ended. */
	LOG_SAVE_LAST /* The same, and a failure is reported, because no further call follows. */
};

/* Saves the bytes that are new or have failed before.  An error never affects the job. */
void attempt_log_save(struct attempt_log *l, const struct saga_journal *j,
                      enum attempt_log_save when);

/* Makes the next call save everything, because the process that saved so far has died. */
void attempt_log_take_over(struct attempt_log *l);

#endif
