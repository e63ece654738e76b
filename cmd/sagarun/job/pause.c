/*
 * pause: the verbs pause and continue.  The newest event of the stream $pause-NAME says whether
 * workers may take jobs of that name.
 */
#include <stdio.h>
#include <string.h>

#include "job/steer.h"
#include "tool/out.h"

#define PAUSE_STREAM_SIZE (sizeof(PAUSE_PREFIX) + SAGA_NAME_MAX)
#define PAUSED_TYPE       "JobsPaused"
#define CONTINUED_TYPE    "JobsContinued"

static const char *make_pause_stream(char ret[PAUSE_STREAM_SIZE], const char *name)
{
	snprintf(ret, PAUSE_STREAM_SIZE, PAUSE_PREFIX "%s", name);
	return ret;
}

bool is_job_name_paused(struct evlog *log, const char *name)
{
	char stream[PAUSE_STREAM_SIZE];
	struct err ignored;
	struct frame f;

	return evlog_stream_head(log, span_str(make_pause_stream(stream, name)), evlog_durable(log),
	                         &f, &ignored) > 0 &&
	       span_is(f.type, span_str(PAUSED_TYPE));
}

void put_pause_advice(struct buf *to, const struct saga_journal *j)
{
	const char *name = j->job.request.name;
	struct saga_todo todo;

	saga_next(j->saga, evlog_clock_ns(j->store), &todo);
	if (journal_is_job(j) && todo.action != SAGA_OVER && todo.active == 0 &&
	    is_job_name_paused(j->store, name))
		buf_printf(to, "'%s' is paused; run 'sagarun continue %s'", name, name);
}

void explain_job_delay(struct saga_store *store, const struct saga_journal *j)
{
	struct worker_list workers = {0};
	struct buf advice = {0};

	if (job_unserved_since(&workers, store, j) != 0)
		put_unserved_advice(&advice, &workers, j);
	else
		put_pause_advice(&advice, j);
	if (advice.len > 0)
		explain_no("'%s' has to wait: %.*s", j->id, (int)advice.len, advice.data);
	buf_done(&workers.lines);
	buf_done(&advice);
}

static bool has_had_worker(struct saga_store *store, const char *name)
{
	struct saga_def *signature = NULL;
	const bool has =
	    strcmp(name, JOB_COMMAND_NAME) == 0 || signature_find(store, name, &signature);

	saga_def_free(signature);
	return has;
}

static void warn_of_ineffective_pause(struct saga_store *store, const char *name)
{
	char worker[JOB_WORKER_MAX + 1];

	if (find_old_worker(store, name, worker))
		tool_warn(
		    "the worker %s is too old to pause, and goes on taking jobs of '%s'; stop "
		    "or upgrade it",
		    worker, name);
	if (!has_had_worker(store, name))
		tool_warn("no worker for '%s' has been started yet; check the name with 'sagarun "
		          "queues'",
		          name);
}

static int set_job_name_paused(struct opts *o, bool pauses)
{
	char stream[PAUSE_STREAM_SIZE];
	struct saga_store store;
	struct buf data = {0};
	const char *store_url = script_parse_store_option(o);
	const char *name;
	struct err e;

	opts_need(o, 1, 1, "NAME");
	name = o->operands[0];
	if (!saga_name_is_valid(name, strlen(name)))
		tool_usage("'%s' is not the name of a job: use up to %u letters, digits, _ and -",
		           name, SAGA_NAME_MAX);
	saga_store_open(&store, store_url, false);
	saga_store_sync(&store);
	buf_add_str(&data, "{\"by\":");
	put_operator_name(&data);
	buf_add_char(&data, '}');
	out_check_memory(&data);
	/* A mistyped name would leave the intended name paused. */
	if (!pauses && !is_job_name_paused(store.log, name) && !has_had_worker(&store, name))
		tool_dief(TOOL_NOINPUT,
		          "'%s' is not paused and has never had a worker; check the name with "
		          "'sagarun queues'",
		          name);
	if (!pauses && !is_job_name_paused(store.log, name))
		tool_warn("'%s' is not paused", name);
	else if (saga_store_replace_stream(&store, make_pause_stream(stream, name),
	                                   pauses ? PAUSED_TYPE : CONTINUED_TYPE, buf_span(&data),
	                                   &e) < 0)
		tool_fail(&e);
	if (pauses)
		warn_of_ineffective_pause(&store, name);
	buf_done(&data);
	saga_store_done(&store);
	return TOOL_OK;
}

int sagarun_pause(struct opts *o)
{
	return set_job_name_paused(o, true);
}

int sagarun_continue(struct opts *o)
{
	return set_job_name_paused(o, false);
}
