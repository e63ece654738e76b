#include "collect.h"

#include <errno.h>
#include <string.h>

#include "os/file.h"
#include "vigil.h"

struct done_file {
	uid_t uid;
	char name[RECORD_ID_MAX + 1];
};

int collector_commit(struct collector *c, struct err *e)
{
	if (job_store_commit(c->store, c->now_ns, e) == 0)
		return 0;
	if (!file_is_full(e))
		return -1;
	c->full = *e;
	return 0;
}

static int commit_runs(struct collector *c, struct err *e)
{
	struct done_file file;

	if (collector_commit(c, e) < 0)
		return -1;
	if (c->full.code != 0)
		buf_clear(&c->done);
	for (size_t at = 0; at < c->done.len; at += sizeof(file)) {
		memcpy(&file, c->done.data + at, sizeof(file));
		if (run_file_forget(c->store->dir, file.uid, file.name, e) < 0)
			return -1;
	}
	buf_clear(&c->done);
	return 0;
}

/* It will never be a record: it goes, and its user hears why. */
static void drop_file(uid_t uid, const char *name, const struct err *why, void *arg)
{
	struct collector *c = arg;
	struct err ignored;

	if (*name == '\0')
		tool_warn("nobody hears of the jobs of user %ju: %s; remove '" RUN_DIR "/%ju'",
		          (uintmax_t)uid, why->msg, (uintmax_t)uid);
	else if (run_file_forget(c->store->dir, uid, name, &ignored) == 0 && why->code != ENODATA)
		tool_warn("'%s' of user %ju was no run, and is removed: %s", name, (uintmax_t)uid,
		          why->msg);
}

static int take_run(const struct run_found *found, void *arg, struct err *e)
{
	struct collector *c = arg;
	struct done_file file = {.uid = found->uid};
	struct run_record r;

	if (strlen(found->name) >= sizeof(file.name))
		return 0;
	complete_record(&r, found, c->now_ns);
	if (job_store_add(c->store, &r, e) < 0) {
		if (e->code != EINVAL)
			return -1;
		drop_file(found->uid, found->name, e, c);
		return 0;
	}
	memcpy(file.name, found->name, strlen(found->name));
	if (r.kind != RECORD_BEGAN)
		buf_add(&c->done, &file, sizeof(file));
	return job_store_is_full(c->store) ? commit_runs(c, e) : buf_ok(&c->done, e);
}

/*
 * A power cut may take the file of a run of which the begin was taken before: nobody will tell its
 * end, and the job would hang for ever.
 */
static int end_vanished(struct collector *c, struct err *e)
{
	const struct jobs *j = c->store->jobs;
	bool any = false;

	for (size_t i = 0; i < jobs_count(j) && !job_store_is_full(c->store); i++) {
		const struct job_entry *job = jobs_at(j, i);

		if (strcmp(job->host->name, own_host()) != 0)
			continue;
		for (uint32_t k = 0; k < job->running_count; k++) {
			const struct job_run *run = &job->running[k];
			const struct run_record lost = {.kind = RECORD_ENDED,
			                                .host = span_str(job->host->name),
			                                .user = span_str(job->user),
			                                .job = span_str(job->name),
			                                .id = span_str(run->id),
			                                .at_ns = run->begin_ns,
			                                .every = span_str(job->every),
			                                .due_ns = run->due_ns,
			                                .grace_ns = job->grace_ns,
			                                .fails = job->fails,
			                                .end = RUN_LOST,
			                                .end_ns = c->now_ns};

			if (run_file_exists(c->store->dir, run->id))
				continue;
			if (job_store_add(c->store, &lost, e) < 0)
				return -1;
			any = true;
		}
	}
	return any ? collector_commit(c, e) : 0;
}

int collect_runs(struct collector *c, struct err *e)
{
	int result = 0;

	if (run_files_each(c->store->dir, take_run, drop_file, c, e) < 0 || commit_runs(c, e) < 0 ||
	    end_vanished(c, e) < 0)
		result = -1;
	buf_done(&c->done);
	return result;
}
