/*
 * job_world: plays a history of job_history.h with the pure core of vigil.
 *
 * It calls the table, the records and the delivery queue as the programs do.  Its reading of
 * crontabs and its adoption are stand-ins; vigil-model.bats tests the real code.
 */
#ifndef SHOAL_TESTS_VIGIL_LIB_JOB_WORLD_H
#define SHOAL_TESTS_VIGIL_LIB_JOB_WORLD_H

#include "job_model.h"

struct job_world;

struct job_world *job_world_new(bool has_server);
void job_world_free(struct job_world *w);

/* Returns the alerts of the step.  All lists have the format of job_model.h. */
const char *job_world_apply(struct job_world *w, const struct history_step *s);
const char *job_world_host_view(const struct job_world *w, char ret[MODEL_TEXT_MAX]);
const char *job_world_checked_view(const struct job_world *w, char ret[MODEL_TEXT_MAX]);

/* Retries pending messages.  Returns true if all have arrived once, except the rejected ones. */
bool job_world_deliver_rest(struct job_world *w);

#endif
