/* parts: the sagas that the command of a job begins, and that end with an interrupted job. */
#ifndef SHOAL_CMD_SAGARUN_PARTS_H
#define SHOAL_CMD_SAGARUN_PARTS_H

#include "saga/saga.h"

/* Like trust_begin_saga(), but also records the enclosing job, and exits after an error. */
void begin_own_saga(struct saga_store *p, struct saga_journal *j, struct saga_record begun);

#endif
