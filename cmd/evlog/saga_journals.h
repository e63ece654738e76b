/* saga_journals: recognizes the streams of sagarun(1) for the verbs that copy or delete events. */
#ifndef SHOAL_EVLOG_CMD_SAGA_JOURNALS_H
#define SHOAL_EVLOG_CMD_SAGA_JOURNALS_H

#include "base/err.h"
#include "base/span.h"
#include "evlog/event/event.h"
#include "evlog/event/frame.h"
#include "evlog/store/store.h"

/*
 * Call this before importing an event.  An export does not say which format its store had, so each
 * record of a saga needs the newest; see evlog_require_format().
 */
int saga_journal_require_format(struct evlog *s, const struct event *ev, struct err *e);

/* Returns true if sagarun has written this deletion to remove a saga. */
bool saga_journal_is_removal(const struct frame *deletion);

/* Removes the files with the long outputs of sagas whose journals were deleted permanently. */
int saga_journals_remove_erased_outputs(struct evlog *s, struct err *e);

#endif
