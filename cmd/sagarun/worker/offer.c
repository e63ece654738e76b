/* offer: publishes which jobs a worker takes, and checks whose commands it may run. */
#include <string.h>

#include "evlog/admin/origin.h"
#include "tool/out.h"
#include "worker/worker.h"

void refuse_commands_of_others(struct worker *w)
{
	struct buf others = {0};

	w->store.knows_writers = false;
	if (w->kind != WORKER_OF_STORE || w->trusts ||
	    saga_store_writers(&w->store)->scope == WRITERS_US)
		return;
	saga_store_put_writers(&others, saga_store_writers(&w->store));
	tool_dief(
	    TOOL_NOPERM,
	    "%.*s can write to the store, and could submit commands that run with your rights; "
	    "give the worker a definition or 'NAME -- COMMAND', or pass --trust-store",
	    (int)others.len, others.data);
}

void worker_check_privacy(struct worker *w)
{
	if (w->private_after_seq == UINT64_MAX)
		return;
	w->store.knows_writers = false;
	w->private_after_seq = saga_store_writers(&w->store)->scope == WRITERS_US
	                           ? evlog_untrusted_through(w->store.log)
	                           : UINT64_MAX;
}

/* Publishes that this worker takes the jobs of one name.  `def` is NULL for plain commands. */
static struct presence *offer_to_run(struct worker *w, const char *name, const struct saga_def *def)
{
	struct worker_offer offer = {.name = name,
	                             .worker = buf_span(&w->name_json),
	                             .tags = buf_span(&w->tags),
	                             .missing_keys = buf_span(&w->missing_keys),
	                             .accepts_env =
	                                 w->trusts || w->private_after_seq != UINT64_MAX};
	char id[JOB_DEF_ID_LEN + 1];
	struct buf signature = {0};
	struct buf ids = {0};
	struct presence *p;

	for (size_t i = 0; i < w->file_count; i++)
		if (strcmp(w->files[i].def->name, name) == 0) {
			job_def_id(id, buf_span(&w->files[i].text));
			add_to_string_array(&ids, id);
			if (w->files[i].essence.len == w->files[i].text.len)
				continue;
			job_def_id(id, buf_span(&w->files[i].essence));
			add_to_string_array(&ids, id);
		}
	if (def != NULL && w->private_after_seq != UINT64_MAX)
		add_to_string_array(&ids, JOB_DEF_ANY_ID);
	if (def == NULL)
		add_to_string_array(&ids, JOB_DEF_COMMAND_ID);
	else
		job_def_put_signature(&signature, def);
	out_check_memory(&signature);
	if (!w->trusts || def == NULL)
		offer.definitions = buf_span(&ids);
	if (name != NULL)
		signature_publish(&w->store, name, buf_span(&signature));
	p = presence_publish(&w->store, &offer);
	buf_done(&signature);
	buf_done(&ids);
	return p;
}

static void withdraw_group_offer(struct worker_group *g, struct saga_store *record_in)
{
	if (g->offer != NULL)
		presence_withdraw(g->offer, record_in);
	g->offer = NULL;
}

void worker_publish(struct worker *w)
{
	for (struct worker_group *g = w->groups; g < w->groups + w->group_count; g++)
		if (worker_is_group_blocked(w, g))
			withdraw_group_offer(g, NULL);
		else if (g->offer == NULL)
			g->offer = w->kind == WORKER_OF_FILES ? offer_to_run(w, g->name, g->def)
			                                      : offer_to_run(w, w->job_name, NULL);
}

void worker_withdraw(struct worker *w, bool records_stop)
{
	for (size_t i = 0; i < w->group_count; i++)
		withdraw_group_offer(&w->groups[i], records_stop ? &w->store : NULL);
}
