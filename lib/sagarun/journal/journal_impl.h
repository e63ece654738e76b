/* journal_impl: functions that the files lib/sagarun/journal/journal*.c share. */
#ifndef SHOAL_SAGARUN_JOURNAL_JOURNAL_IMPL_H
#define SHOAL_SAGARUN_JOURNAL_JOURNAL_IMPL_H

#include "evlog/event/event.h"
#include "sagarun/journal/journal.h"

/*
 * Verifies and applies *f, the event with version j->next.  Afterwards the spans of *f may point
 * into j->copy.
 */
int journal_apply_event(struct saga_journal *j, struct frame *f, struct err *e);

/* Fails if the journal that was just read is shorter than it was at an earlier read. */
int journal_check_length(const struct saga_journal *j, struct err *e);

void journal_add_to_transcript(struct saga_journal *j, const struct frame *f);

/* Loads the first record of a job, and the definition without steps that it has while queued. */
int journal_load_submission(struct saga_journal *j, const struct frame *f, struct err *e);

/* Updates j->job from a record of a job, or of the inner saga of a job. */
void journal_note_job_record(struct saga_journal *j, const struct saga_record *r);

#endif
