/*
 * jobs_members: jobs that several hosts share, by the rules in docs/vigil/design.md.
 *
 * Such a job has a single entry, which the records of all its members change.  The entry is listed
 * under the member that ran it last, whose downtime and mute therefore apply to it.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "vigil/table/jobs_impl.h"

/* ---- Members */

uint32_t host_tag(struct span name)
{
	return crc32c(0, name.p, name.len);
}

const struct host_entry *job_host_at(const struct job_entry *job, size_t i)
{
	if (!job_is_shared(job))
		return i == 0 ? job->host : NULL;
	return i < job->member_count ? job->members[i] : NULL;
}

bool job_has_host(const struct job_entry *job, struct span name)
{
	const struct host_entry *host;

	for (size_t i = 0; (host = job_host_at(job, i)) != NULL; i++)
		if (span_is(span_str(host->name), name))
			return true;
	return false;
}

struct job_entry *jobs_find_shared(const struct jobs *j, struct span host, struct span user,
                                   struct span name)
{
	for (struct job_entry *job = j->shared; job != NULL; job = job->next_shared)
		if (span_is(span_str(job->name), name) && span_is(span_str(job->user), user) &&
		    job_has_host(job, host))
			return job;
	return NULL;
}

int job_add_member(struct jobs *j, struct job_entry *job, struct host_entry *host, struct err *e)
{
	struct host_entry **members;

	if (job_has_host(job, span_str(host->name)))
		return 0;
	members = reallocarray(job->members, job->member_count + 2, sizeof(struct host_entry *));
	if (members == NULL)
		return err_set(e, ENOMEM, "out of memory");
	job->members = members;
	if (!job_is_shared(job)) {
		members[job->member_count++] = job->host;
		job->next_shared = j->shared;
		j->shared = job;
	}
	members[job->member_count++] = host;
	return 0;
}

void job_clear_members(struct jobs *j, struct job_entry *job)
{
	struct job_entry **link = &j->shared;

	if (!job_is_shared(job))
		return;
	while (*link != job)
		link = &(*link)->next_shared;
	*link = job->next_shared;
	job->member_count = 0;
}

static void drop_runs_of_host(struct job_entry *job, const struct host_entry *host)
{
	for (uint32_t i = job->running_count; i-- > 0;)
		if (job->running[i].host_tag == host_tag(span_str(host->name)))
			job_remove_running_at(job, i);
}

void job_remove_member(struct jobs *j, struct job_entry *job, const struct host_entry *host)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < job->member_count; i++)
		if (job->members[i] != host)
			job->members[kept++] = job->members[i];
	job->member_count = kept;
	drop_runs_of_host(job, host);
	if (job->host == host)
		job_move(j, job, job->members[0]);
	if (kept == 1)
		job_clear_members(j, job);
}

int64_t job_time_ns(const struct job_entry *job)
{
	int64_t time_ns = job->host->time_ns;

	for (uint32_t i = 0; i < job->member_count; i++)
		if (!incident_is_open(&job->members[i]->gone))
			time_ns = MIN(time_ns, job->members[i]->time_ns);
	return time_ns;
}

/* ---- The host under which a job is listed */

static bool has_sent_alert(const struct job_entry *job)
{
	struct incident_ref ref;

	for (size_t slot = 0; job_incident_at(job, slot, &ref); slot++)
		if (ref.incident->notified_ns != 0 || ref.incident->replaced.notified_ns != 0)
			return true;
	return false;
}

const char *job_alert_host(const struct job_entry *job)
{
	return job->alert_host[0] != '\0' ? job->alert_host : job->host->name;
}

void job_release_alert_host(struct job_entry *job)
{
	if (!has_sent_alert(job))
		job->alert_host[0] = '\0';
}

void job_move(struct jobs *j, struct job_entry *job, struct host_entry *host)
{
	if (job->host == host)
		return;
	if (job->alert_host[0] == '\0' && has_sent_alert(job))
		jobs_copy_text(job->alert_host, sizeof(job->alert_host), span_str(job->host->name));
	jobs_set_host_of_job(j, job, host);
}

/* A host's mute or silence covers what happened on that host, but not the job on other hosts. */
static int rank_member(const struct job_entry *job, const struct host_entry *host)
{
	const bool has_failed = job->failed > 0 && !incident_is_lateness(&job->incident);

	if (incident_is_open(&host->gone))
		return 0;
	for (uint32_t i = 0; job->incident.kind == INCIDENT_HUNG && i < job->running_count; i++)
		if (strcmp(job->running[i].id, job->incident.run) == 0 &&
		    job->running[i].host_tag == host_tag(span_str(host->name)))
			return 3;
	return host_is_muted(host) && !(host == job->host && has_failed) ? 1 : 2;
}

void jobs_place_shared(struct jobs *j)
{
	for (struct job_entry *job = j->shared; job != NULL; job = job->next_shared)
		for (uint32_t i = 0; i < job->member_count; i++) {
			if (incident_is_open(&job->members[i]->gone))
				drop_runs_of_host(job, job->members[i]);
			if (rank_member(job, job->members[i]) > rank_member(job, job->host))
				job_move(j, job, job->members[i]);
		}
}

/* ---- Joining */

static void merge_runs_in_progress(struct job_entry *job, const struct job_entry *other)
{
	for (uint32_t i = 0; i < other->running_count; i++) {
		(void)job_remove_running(job, span_str(other->running[i].id));
		if (job->running_count < JOBS_RUNNING_MAX)
			job->running[job->running_count++] = other->running[i];
	}
}

static void drop_skips_from_history(struct job_entry *job)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < job->history_len; i++)
		if (job->history[i].end != RUN_SKIPPED)
			job->history[kept++] = job->history[i];
	job->history_len = kept;
}

/* Takes over the schedule and the last results, and keeps everything that is merged. */
static void take_latest_results(struct job_entry *job, const struct job_entry *other)
{
	memcpy(job, other, offsetof(struct job_entry, running));
}

/* An alert that was sent stays open, so that it gets a resolution and is not repeated. */
static void merge_alerts(struct jobs *j, struct job_entry *job, const struct job_entry *other,
                         bool is_newer)
{
	struct incident *t = &job->incident;

	if (other->incident.notified_ns != 0 && !has_sent_alert(job)) {
		if (t->kind != INCIDENT_NONE)
			job->past[0] = other->past[0];
		*t = other->incident;
		jobs_copy_text(job->alert_host, sizeof(job->alert_host),
		               span_str(job_alert_host(other)));
	} else if (has_sent_alert(other)) {
		jobs_note_forgotten_job(j, other);
	}
	/* Whether the job is late depends on all members, so the next heartbeat decides that. */
	if (is_newer && incident_is_open(&other->incident) &&
	    !incident_is_lateness(&other->incident))
		incident_open(t, other->incident.kind, other->incident.since_ns,
		              other->incident.run);
	if (job->failed == 0 && job->ok_ns > job_last_problem_ns(job))
		incident_resolve(t, job->ok_ns, true);
}

/*
 * A new server learns the members one by one, so the member that has done the latest work may still
 * be unknown.  What a host has counted as on time before it joined therefore stays on time.
 */
static bool has_counted_work(const struct job_entry *other)
{
	return skip_is_done_elsewhere(other->skip) || other->work_due_ns > other->ran_due_ns;
}

void job_absorb(struct jobs *j, struct job_entry *job, const struct job_entry *other)
{
	const bool is_newer = job_last_work_ns(other) > job_last_work_ns(job);
	const struct job_entry before = *job;

	if (is_newer) {
		take_latest_results(job, other);
		job_move(j, job, other->host);
	}
	job->ok_ns = MAX(before.ok_ns, other->ok_ns);
	job->due_ns = MAX(before.due_ns, other->due_ns);
	job->work_due_ns = before.work_due_ns;
	if (is_newer || has_counted_work(other))
		job->work_due_ns = MAX(job->work_due_ns, other->work_due_ns);
	job->ran_due_ns = job->work_due_ns;
	drop_skips_from_history(job);
	drop_runs_of_host(job, other->host);
	merge_runs_in_progress(job, other);
	job_merge_history(job, other);
	merge_alerts(j, job, other, is_newer);
	if (mute_set_ns(&other->mute) > mute_set_ns(&job->mute))
		job->mute = other->mute;
}

static struct job_entry *find_job_with_share(const struct jobs *j, const struct job_entry *job,
                                             struct span share)
{
	for (size_t i = 0; !j->is_local && i < j->host_count; i++) {
		struct job_entry *other = jobs_find_listed(
		    j, span_str(j->hosts[i]->name), span_str(job->user), span_str(job->name));

		if (other != NULL && span_is(span_str(other->share), share) &&
		    !span_is(share, span_str(RECORD_SHARE_LOCAL)))
			return other;
	}
	return NULL;
}

/* Gives a member an entry of its own, which keeps the job's mute and history. */
static struct job_entry *split_off(struct jobs *j, struct job_entry *job, struct host_entry *host,
                                   struct err *e)
{
	struct job_entry *own;

	job_remove_member(j, job, host);
	own = jobs_find_or_add_job(j, host, span_str(job->user), span_str(job->name), e);
	if (own != NULL) {
		own->mute = job->mute;
		job_merge_history(own, job);
	}
	return own;
}

struct job_entry *job_set_share(struct jobs *j, struct job_entry *job, struct host_entry *host,
                                struct span share, struct err *e)
{
	struct job_entry *shared;

	if (share.len == 0 || span_is(share, span_str(RECORD_SHARE_NO_STORE)) ||
	    span_is(span_str(job->share), share))
		return job;
	if (job_is_shared(job) && (job = split_off(j, job, host, e)) == NULL)
		return NULL;
	shared = find_job_with_share(j, job, share);
	if (shared == NULL) {
		jobs_copy_text(job->share, sizeof(job->share), share);
		return job;
	}
	if (job_add_member(j, shared, host, e) < 0)
		return NULL;
	jobs_unlist_job(j, job);
	job_absorb(j, shared, job);
	job_free(job);
	return shared;
}
