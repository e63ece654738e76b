/* pause: the verbs `pause` and `continue`. */
#include <string.h>

#include "job/job.h"
#include "verbs/verbs.h"

int sagarun_pause(struct opts *o)
{
	const bool pauses = strcmp(o->verb->name, "pause") == 0;
	struct saga_store store;
	const char *name;

	(void)next_verb_option(o);
	opts_need(o, 1, 1, "NAME");
	name = o->operands[0];
	if (!saga_name_is_valid(name, strlen(name)))
		tool_usage("'%s' is not the name of a job: use up to %u letters, digits, _ and -",
		           name, SAGA_NAME_MAX);
	saga_store_open(&store, false);
	saga_store_sync(&store);
	/* A mistyped name would leave the intended name paused. */
	if (!pauses && !is_job_name_paused(store.log, name) && !has_had_worker(&store, name))
		tool_dief(TOOL_NOINPUT,
		          "'%s' is not paused and has never had a worker; check the name with "
		          "'sagarun queues'",
		          name);
	if (!pauses && !is_job_name_paused(store.log, name))
		tool_warn("'%s' is not paused", name);
	else
		saga_store_put_decision(&store, join_store_name(PAUSE_PREFIX, name).text,
		                        pauses ? PAUSED_TYPE : "JobsContinued", NULL);
	if (pauses && !has_had_worker(&store, name))
		tool_warn("no worker for '%s' has been started yet; check the name with 'sagarun "
		          "queues'",
		          name);
	saga_store_done(&store);
	return TOOL_OK;
}
