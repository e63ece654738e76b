/* consumer: adapts `sagarun run` to running under `evlog consume`. */
#ifndef SHOAL_CMD_SAGARUN_SAGA_CONSUMER_H
#define SHOAL_CMD_SAGARUN_SAGA_CONSUMER_H

#include "sagarun/run/run.h"
#include "store/store.h"

/* Returns true if this process descends from the command of `evlog consume`. */
bool has_consumer(void);

/*
 * Under a consumer, turns status 65 into 78.  An invalid definition has to stop the consumer, and
 * status 65 would park every event.
 */
int status_for_consumer(int status);

/*
 * Returns the exit status of `run`, and asks a consumer to park the event if the saga has failed.
 * `s` is NULL if the saga had ended before this run.
 */
int outcome_for_consumer(const struct saga *s, enum saga_outcome outcome, int status);

/* Returns a step whose program is certainly not in the PATH, or NULL. */
const struct saga_step_def *find_step_without_program(const struct saga_def *def);

/* Under a consumer, exits with status 78 if a command of the definition is not in the PATH. */
void consumer_check_commands(const struct saga_def *def);

/*
 * Under a consumer, returns true if the saga was rolled back for a reason that would affect all
 * events, such as a missing command.
 */
bool consumer_is_saga_broken(const struct saga *s);

/*
 * Under a consumer, records which event has started a new saga, and returns true.  Exits if that
 * fails, because gc could then remove the saga before the event is delivered again.
 */
bool consumer_save_event(struct saga_store *p, const char *id);

/*
 * Returns true if the consumer has not yet passed the event that started the saga.  If the event's
 * store cannot be read, returns true unless its path is lost_store.
 */
bool consumer_may_redeliver(struct saga_store *p, const struct saga_journal *j,
                            const char *lost_store);
void consumer_remove_event(struct saga_store *p, const char *id);

#endif
