/*
 * presence: what workers publish about themselves, so that mistakes are reported to the user.
 *
 * A running worker is a holder of the shared lock worker-NAME for each name of jobs that it takes.
 * The lock's description has its tags and the ids of its definitions.  A worker that stops and
 * leaves jobs copies this description to the stream $worker-NAME.  The stream $job-NAME keeps the
 * parameters of the worker that started last, also after that worker has exited.  No job depends on
 * any of this: it serves only messages and checks.
 *
 * A worker that is frozen, or whose slots are all busy, still holds the lock and counts as running.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_out.h"
#include "evlog/admin/origin.h"
#include "job/job.h"
#include "sagarun/job/job_def.h"
#include "store/ops.h"
#include "store/secret.h"
#include "tool/out.h"

#define SIGNATURE_TYPE "JobDefined"
#define STOPPED_TYPE   "WorkerStopped"
#define ANY_PARAMS     "{}"

/* ---- Running workers. */

struct presence {
	struct store_name name;
	struct buf holder;
	struct saga_lock *lock;
};

static struct store_name name_worker_lock(const char *name)
{
	return name != NULL ? join_store_name("worker-", name) : join_store_name("worker", "");
}

struct presence *presence_publish(struct saga_store *store, const struct worker_offer *offer)
{
	struct presence *p = tool_alloc(1, sizeof(*p));
	struct err e;

	p->name = name_worker_lock(offer->name);
	buf_add_char(&p->holder, '{');
	json_add_optional(&p->holder, "worker", offer->worker);
	json_add_optional(&p->holder, "tags", offer->tags);
	json_add_optional(&p->holder, "definitions", offer->definitions);
	json_add_optional(&p->holder, "missing_keys", offer->missing_keys);
	if (offer->accepts_env)
		json_add_bool(&p->holder, "env", true);
	/* Version 0.5.0 refuses to signal a queued job while a worker lacks this member. */
	json_add_bool(&p->holder, "steerable", true);
	buf_add_char(&p->holder, '}');
	out_check_memory(&p->holder);
	p->lock = saga_store_share_lock(store, p->name.text, buf_span(&p->holder), &e);
	if (p->lock != NULL)
		return p;
	if (e.code != EVLOG_LEASE_LOST)
		fail_unless_stopping(store->log, &e);
	presence_withdraw(p, NULL);
	return NULL;
}

void presence_withdraw(struct presence *p, struct saga_store *record_in)
{
	struct err ignored;

	if (record_in != NULL)
		(void)saga_store_replace_stream(record_in, join_store_name("$", p->name.text).text,
		                                STOPPED_TYPE, buf_span(&p->holder), &ignored);
	saga_store_close_lock(p->lock);
	buf_done(&p->holder);
	free(p);
}

static size_t add_worker_names(struct saga_store *store, const char *name, struct buf *ret)
{
	struct buf lines = {0};
	struct err ignored;
	size_t count = 0;

	(void)saga_store_list_holders(store, name_worker_lock(name).text, &lines, &ignored);
	for (struct span rest = buf_span(&lines), line; span_next_line(&rest, &line);) {
		const struct span worker = saga_find_text(line, "worker");

		if (worker.len > 0)
			buf_printf(ret, "%.*s%c", (int)worker.len, worker.p, '\0');
		count += worker.len > 0;
	}
	buf_done(&lines);
	out_check_memory(ret);
	return count;
}

/* Submitted commands have a lock of their own, but share their name with jobs of that name. */
size_t list_worker_names(struct saga_store *store, const char *name, struct buf *ret)
{
	const size_t count = add_worker_names(store, name, ret);

	return strcmp(name, JOB_COMMAND_NAME) == 0 ? count + add_worker_names(store, NULL, ret)
	                                           : count;
}

void list_job_workers(struct worker_list *ret, struct saga_store *store,
                      const struct job_request *r)
{
	struct err e;

	ret->name = name_worker_lock(r->command.len > 0 ? NULL : r->name);
	ret->is_unknown = saga_store_list_holders(store, ret->name.text, &ret->lines, &e) < 0;
}

static bool has_definition(struct span ids, const struct saga_journal *j)
{
	char id[JOB_DEF_ID_LEN + 1];
	struct buf essence = {0};

	job_def_id(id, buf_span(&j->definition));
	if (span_contains(ids, id) || strcmp(id, JOB_DEF_COMMAND_ID) == 0)
		return span_contains(ids, id);
	if (span_contains(ids, JOB_DEF_ANY_ID) && j->job.seq > evlog_untrusted_through(j->store))
		return true;
	job_def_strip_comments(&essence, buf_span(&j->definition));
	out_check_memory(&essence);
	job_def_id(id, buf_span(&essence));
	buf_done(&essence);
	return span_contains(ids, id);
}

enum worker_fit {
	FIT_NO_WORKER,
	FIT_LACKS_TAGS,
	FIT_OTHER_HOST,
	FIT_LACKS_DEFINITION,
	FIT_LACKS_KEY,
	FIT_TAKES_JOB
};

static enum worker_fit judge_worker(struct span line, const struct saga_journal *j)
{
	const struct json_value *tags, *definitions, *name, *keys;
	char worker[JOB_WORKER_MAX + 1];
	struct err ignored;
	struct json_doc d;

	if (json_scan(line.p, line.len, &d, &ignored) < 0)
		return FIT_NO_WORKER;
	name = json_find(&d, "worker");
	tags = json_find(&d, "tags");
	definitions = json_find(&d, "definitions");
	/* A worker that is just starting has no description yet. */
	if (name == NULL || name->type != JSON_STRING || tags == NULL || tags->type != JSON_ARRAY)
		return FIT_TAKES_JOB;
	if ((j->job.request.env.len > 0 && json_find(&d, "env") == NULL) ||
	    !job_tags_are_met(j->job.request.tags, (struct span){tags->p, tags->len}))
		return FIT_LACKS_TAGS;
	keys = json_find(&d, "missing_keys");
	if (keys != NULL && j->job.request.environment.len > 0 &&
	    memmem(keys->p, keys->len, j->job.request.environment.p, CIPHER_KEY_ID_LEN) != NULL)
		return FIT_LACKS_KEY;
	if (j->definition.len == 0)
		return FIT_TAKES_JOB;
	snprintf(worker, sizeof(worker), "%.*s", (int)name->len - 2, name->p + 1);
	if (j->def->sticky && definitions != NULL &&
	    !span_is(job_worker_host(worker), job_worker_host(j->job.first_worker)))
		return FIT_OTHER_HOST;
	return definitions == NULL ||
	               has_definition((struct span){definitions->p, definitions->len}, j)
	           ? FIT_TAKES_JOB
	           : FIT_LACKS_DEFINITION;
}

static enum worker_fit find_best_fit(const struct worker_list *workers,
                                     const struct saga_journal *j)
{
	enum worker_fit best = workers->is_unknown ? FIT_TAKES_JOB : FIT_NO_WORKER;
	struct span rest = buf_span(&workers->lines);

	for (struct span line; best != FIT_TAKES_JOB && span_next_line(&rest, &line);) {
		const enum worker_fit fit = judge_worker(line, j);

		best = fit > best ? fit : best;
	}
	return best;
}

bool would_worker_take_job(struct span line, const struct saga_journal *j)
{
	return judge_worker(line, j) == FIT_TAKES_JOB;
}

int64_t find_due_time(const struct saga_journal *j)
{
	int64_t ready_ns = j->saga->last_ns;
	struct saga_todo todo;

	saga_next(j->saga, ready_ns, &todo);
	if (todo.action == SAGA_OVER || todo.action == SAGA_STUCK)
		return INT64_MAX;
	if (todo.action == SAGA_QUEUED)
		ready_ns = job_request_due_ns(&j->job.request, ready_ns);
	if (todo.action == SAGA_WAIT && todo.active == 0)
		ready_ns = todo.wake_ns;
	return ready_ns;
}

int64_t find_ready_time(const struct saga_journal *j)
{
	const int64_t due_ns = find_due_time(j);

	return due_ns <= evlog_clock_ns(j->store) ? due_ns : 0;
}

/* Appends nothing if a worker would take the job. */
static void put_unserved_advice(struct buf *to, const struct worker_list *workers,
                                const struct saga_journal *j)
{
	const struct job_request *r = &j->job.request;
	const struct span host = job_worker_host(j->job.first_worker);
	const enum worker_fit fit = find_best_fit(workers, j);

	if (fit == FIT_TAKES_JOB)
		return;
	if (fit == FIT_LACKS_DEFINITION)
		buf_printf(
		    to,
		    "no worker has the version of '%s' with which the job began; give a worker "
		    "that file again, or --trust-store",
		    r->name);
	else if (fit == FIT_LACKS_KEY)
		buf_add_str(to, "no worker has the key of the job's variables; start a worker with "
		                "the " SECRET_VARIABLE " of its submitter");
	else if (fit == FIT_OTHER_HOST)
		buf_printf(to,
		           "no worker for '%s' runs on %.*s, where the job has to continue; a "
		           "worker with --trust-store takes it on any host",
		           r->name, (int)host.len, host.p);
	else if (r->env.len > 0 && workers->lines.len > 0)
		buf_printf(to,
		           "no worker for '%s' accepts a job with --env%s; a worker needs "
		           "--trust-store in a shared store",
		           r->name, r->tags.len > 0 ? " and these tags" : "");
	else if (r->tags.len > 0)
		buf_printf(to,
		           "no worker for '%s' has the tags %.*s; start 'sagarun work --tag TAG'",
		           r->name, (int)r->tags.len, r->tags.p);
	else
		buf_printf(to, "no worker is running for '%s'; start 'sagarun work'%s", r->name,
		           r->command.len > 0 ? ", with --trust-store in a shared store" : "");
}

/* ---- The parameters of jobs. */

void signature_publish(struct saga_store *store, const char *name, struct span signature)
{
	const struct store_name stream = join_store_name(SIGNATURE_PREFIX, name);
	struct frame f;
	struct err e;

	if (signature.len == 0)
		signature = span_str(ANY_PARAMS);
	if (read_newest_event(store->log, stream.text, &f) && span_is(f.data, signature))
		return;
	if (saga_store_replace_stream(store, stream.text, SIGNATURE_TYPE, signature, &e) < 0)
		fail_unless_stopping(store->log, &e);
}

bool signature_find(struct saga_store *store, const char *name, struct saga_def **ret)
{
	struct err ignored;
	struct frame f;

	*ret = NULL;
	if (!read_newest_event(store->log, join_store_name(SIGNATURE_PREFIX, name).text, &f))
		return false;
	*ret = saga_def_parse(f.data, &ignored); /* ANY_PARAMS is not a definition. */
	return true;
}

bool has_had_worker(struct saga_store *store, const char *name)
{
	struct frame f;

	return strcmp(name, JOB_COMMAND_NAME) == 0 ||
	       read_newest_event(store->log, join_store_name(SIGNATURE_PREFIX, name).text, &f);
}

/* ---- Explaining a delay. */

void put_delay_advice(struct buf *to, struct saga_store *store, const struct saga_journal *j)
{
	const char *name = j->job.request.name;
	struct worker_list workers = {0};
	struct saga_todo todo;

	saga_next(j->saga, evlog_clock_ns(j->store), &todo);
	if (!journal_is_job(j) || todo.action == SAGA_OVER)
		return;
	if (todo.active == 0 && is_job_name_paused(j->store, name)) {
		buf_printf(to, "'%s' is paused; run 'sagarun continue %s'", name, name);
	} else if (find_ready_time(j) != 0) {
		list_job_workers(&workers, store, &j->job.request);
		put_unserved_advice(to, &workers, j);
	}
	buf_done(&workers.lines);
}
