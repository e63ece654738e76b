/*
 * jobs_file_v1: reads format 1 of the table, which has the structs as they were in
 * memory, each followed by its names.  The layout of the structs below must never change.
 *
 * The table is saved only in the current format, so the first save completes the upgrade, with one
 * rename.  A verb that only reads the store converts the table in memory.
 *
 * Replaying the events instead would not be enough, because a job that has not run within their
 * retention period exists only in the table.
 */
#include <errno.h>
#include <string.h>

#include "vigil/table/jobs_impl.h"

struct v1_head {
	uint32_t job_size, host_size;
	uint64_t jobs, hosts;
	int64_t tick_ns, up_since_ns;
};

struct v1_incident {
	uint32_t kind;
	int64_t since_ns, resolved_ns, notified_ns;
	char run[41];
};

struct v1_job {
	void *host, *user, *name;
	char every[101];
	uint32_t fails;
	int64_t begin_ns, due_ns, period_ns, grace_ns;
	char last[41];
	uint32_t end;
	int64_t end_ns, took_ns, cpu_ns;
	uint64_t memory;
	int status, signal;
	uint8_t timed_out;
	int64_t ok_ns, ok_due_ns;
	uint32_t failed;
	struct {
		uint8_t end;
		uint32_t took_ms;
	} history[32];
	uint32_t history_len;
	struct {
		char id[41];
		int64_t begin_ns, due_ns;
	} running[8];
	uint32_t running_count;
	int64_t muted_ns;
	struct v1_incident incident;
};

struct v1_host {
	void *name;
	int64_t received_ns, time_ns, boot_ns;
	unsigned char boot_id[16];
	int64_t downtime_begin_ns, downtime_end_ns, jumped_ns;
	struct v1_incident gone;
	struct {
		char name[32], text[128];
		struct v1_incident incident;
	} problems[16];
	uint32_t problem_count;
};

#define COPY_TEXT(to, from) \
	jobs_copy_text(to, sizeof(to), (struct span){from, strnlen(from, sizeof(from))})

static bool v1_read_bytes(struct span *from, void *to, size_t n)
{
	if (from->len < n)
		return false;
	memcpy(to, from->p, n);
	*from = (struct span){from->p + n, from->len - n};
	return true;
}

static bool v1_read_name(struct span *from, struct span *ret)
{
	*ret = span_cut(from, '\0');
	return from->p != NULL;
}

static void v1_convert_incident(struct incident *to, const struct v1_incident *from)
{
	to->kind = from->kind < INCIDENT_KINDS ? (enum incident_kind)from->kind : INCIDENT_NONE;
	to->since_ns = jobs_clamp(from->since_ns, JOBS_TIME_MIN, JOBS_TIME_MAX);
	to->resolved_ns = from->resolved_ns;
	to->notified_ns = from->notified_ns;
	COPY_TEXT(to->run, from->run);
}

static int v1_load_host(struct jobs *j, struct span *from, struct err *e)
{
	struct host_entry *host;
	struct v1_host old;
	struct span name;

	if (!v1_read_bytes(from, &old, sizeof(old)) || !v1_read_name(from, &name) ||
	    old.problem_count > 16)
		return err_set(e, EBADMSG, "the job table is truncated");
	host = jobs_find_or_add_host(j, name, e);
	if (host == NULL)
		return -1;
	*host = (struct host_entry){.table = j,
	                            .name = host->name,
	                            .received_ns = old.received_ns,
	                            .time_ns = old.time_ns,
	                            .boot_ns = old.boot_ns,
	                            .downtime_begin_ns = old.downtime_begin_ns,
	                            .downtime_end_ns = old.downtime_end_ns,
	                            .jumped_ns = old.jumped_ns,
	                            .problem_count = old.problem_count};
	memcpy(host->boot_id, old.boot_id, sizeof(host->boot_id));
	v1_convert_incident(&host->gone, &old.gone);
	for (uint32_t i = 0; i < old.problem_count; i++) {
		COPY_TEXT(host->problems[i].name, old.problems[i].name);
		COPY_TEXT(host->problems[i].text, old.problems[i].text);
		v1_convert_incident(&host->problems[i].incident, &old.problems[i].incident);
	}
	return 0;
}

static void v1_convert_runs(struct job_entry *job, const struct v1_job *old)
{
	job->history_len = old->history_len;
	for (uint32_t i = 0; i < old->history_len; i++) {
		job->history[i].end = old->history[i].end % (RUN_LOST + 1);
		job->history[i].took_ms = old->history[i].took_ms;
	}
	job->running_count = old->running_count;
	for (uint32_t i = 0; i < old->running_count; i++) {
		COPY_TEXT(job->running[i].id, old->running[i].id);
		job->running[i].begin_ns = old->running[i].begin_ns;
		job->running[i].due_ns = old->running[i].due_ns;
	}
	/* Format 1 had no separate record of the last failure, so the last run is used for it. */
	if (old->failed > 0)
		job->failure = (struct job_failure){.is_lost = job->end == RUN_LOST,
		                                    .timed_out = job->timed_out,
		                                    .status = old->status,
		                                    .signal = old->signal,
		                                    .count = old->failed,
		                                    .begin_ns = old->begin_ns,
		                                    .end_ns = old->end_ns,
		                                    .took_ns = old->took_ns};
}

static void v1_convert_job(struct job_entry *job, const struct v1_job *old)
{
	COPY_TEXT(job->every, old->every);
	COPY_TEXT(job->last, old->last);
	job->fails = old->fails;
	job->begin_ns = old->begin_ns;
	job->due_ns = job->work_due_ns = jobs_clamp(old->due_ns, 0, JOBS_TIME_MAX);
	job->ran_due_ns = jobs_clamp(old->ok_due_ns, 0, JOBS_TIME_MAX);
	job->period_ns = jobs_clamp(old->period_ns, 0, JOBS_SPAN_MAX);
	job->grace_ns = old->grace_ns;
	job->end = (enum run_end)old->end;
	job->end_ns = old->end_ns;
	job->took_ns = old->took_ns;
	job->cpu_ns = old->cpu_ns;
	job->memory = old->memory;
	job->status = old->status;
	job->signal = old->signal;
	job->timed_out = old->timed_out != 0;
	job->ok_ns = old->ok_ns;
	job->failed = old->failed;
	job->mute.until_ns = old->muted_ns;
	v1_convert_incident(&job->incident, &old->incident);
	v1_convert_runs(job, old);
}

static int v1_load_job(struct jobs *j, struct span *from, struct err *e)
{
	struct span host_name, name, user;
	struct host_entry *host;
	struct job_entry *job;
	struct v1_job old;

	if (!v1_read_bytes(from, &old, sizeof(old)) || !v1_read_name(from, &host_name) ||
	    !v1_read_name(from, &name) || !v1_read_name(from, &user) || old.history_len > 32 ||
	    old.running_count > 8 || old.end > RUN_LOST)
		return err_set(e, EBADMSG, "the job table is truncated");
	host = jobs_find_or_add_host(j, host_name, e);
	job = host != NULL ? jobs_find_or_add_job(j, host, user, name, e) : NULL;
	if (job == NULL)
		return -1;
	v1_convert_job(job, &old);
	return 0;
}

int jobs_load_v1(struct jobs *j, struct span bytes, struct err *e)
{
	struct v1_head head;

	if (!v1_read_bytes(&bytes, &head, sizeof(head)) || head.job_size != sizeof(struct v1_job) ||
	    head.host_size != sizeof(struct v1_host))
		return err_set(e, EBADMSG, "the job table was written on another kind of machine");
	j->tick_ns = head.tick_ns;
	j->up_since_ns = head.up_since_ns;
	for (uint64_t i = 0; i < head.hosts; i++)
		if (v1_load_host(j, &bytes, e) < 0)
			return -1;
	for (uint64_t i = 0; i < head.jobs; i++)
		if (v1_load_job(j, &bytes, e) < 0)
			return -1;
	return 0;
}
