#include "vigil/table/jobs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/printable.h"
#include "vigil/table/jobs_impl.h"

/* ---- The table */

struct jobs *jobs_new(void)
{
	return calloc(1, sizeof(struct jobs));
}

void job_free(struct job_entry *job)
{
	free(job->members);
	free(job->problems);
	week_done(&job->week);
	free(job);
}

void jobs_free(struct jobs *j)
{
	if (j == NULL)
		return;
	for (size_t i = 0; i < j->count; i++)
		job_free(j->jobs[i]);
	for (size_t i = 0; i < j->host_count; i++)
		free(j->hosts[i]);
	free(j->jobs);
	free(j->hosts);
	buf_done(&j->name_mutes);
	jobs_clear_forgotten(j);
	free(j);
}

static int compare_name_with_span(const char *have, struct span name)
{
	int order = strncmp(have, name.p, name.len);

	return order != 0 ? order : have[name.len] != '\0';
}

/* Returns the index of a host in the sorted array, or the index at which to insert it. */
static size_t search_host_index(const struct jobs *j, struct span name, bool *ret_found)
{
	size_t from = 0, to = j->host_count;

	*ret_found = false;
	while (from < to) {
		size_t middle = (from + to) / 2;
		int order = compare_name_with_span(j->hosts[middle]->name, name);

		*ret_found |= order == 0;
		if (order < 0)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

static size_t search_job_index(const struct jobs *j, struct span host, struct span user,
                               struct span name, bool *ret_found)
{
	size_t from = 0, to = j->count;

	*ret_found = false;
	while (from < to) {
		size_t middle = (from + to) / 2;
		const struct job_entry *job = j->jobs[middle];
		int order = compare_name_with_span(job->host->name, host);

		if (order == 0)
			order = compare_name_with_span(job->name, name);
		if (order == 0)
			order = compare_name_with_span(job->user, user);
		*ret_found |= order == 0;
		if (order < 0)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

/*
 * Inserts a NULL element at index `at` of an array of pointers.  Returns the array, which may have
 * moved, or NULL if memory runs out.
 */
static void *insert_pointer_slot(void *array, size_t *count, size_t *cap, size_t at)
{
	void **a = array;

	if (*count == *cap) {
		size_t more = *cap == 0 ? 16 : 2 * *cap;

		a = reallocarray(array, more, sizeof(void *));
		if (a == NULL)
			return NULL;
		*cap = more;
	}
	memmove(a + at + 1, a + at, (*count - at) * sizeof(void *));
	a[at] = NULL;
	++*count;
	return a;
}

void jobs_copy_text(char *to, size_t size, struct span from)
{
	size_t len = from.len < size ? from.len : size - 1;

	if (len > 0)
		memcpy(to, from.p, len);
	to[printable_replace(to, len, '?')] = '\0';
}

struct host_entry *jobs_find_host(const struct jobs *j, struct span name)
{
	bool found;
	size_t at = search_host_index(j, name, &found);

	return found ? j->hosts[at] : NULL;
}

struct host_entry *jobs_find_or_add_host(struct jobs *j, struct span name, struct err *e)
{
	bool found;
	size_t at = search_host_index(j, name, &found);
	struct host_entry *host;
	struct host_entry **hosts = NULL;

	if (found)
		return j->hosts[at];
	if (record_check_name("host", name, RECORD_HOST_MAX, e) < 0)
		return NULL;
	if (j->host_count == JOBS_HOSTS_MAX) {
		err_set(e, ENOSPC, "the limit of %u hosts has been reached", JOBS_HOSTS_MAX);
		return NULL;
	}
	host = calloc(1, sizeof(*host) + name.len + 1); /* The name follows the entry. */
	if (host != NULL)
		hosts = insert_pointer_slot(j->hosts, &j->host_count, &j->host_cap, at);
	if (host == NULL || hosts == NULL) {
		err_set(e, ENOMEM, "out of memory");
		free(host);
		return NULL;
	}
	host->table = j;
	host->name = memcpy(host + 1, name.p, name.len);
	hosts[at] = host;
	j->hosts = hosts;
	return host;
}

static struct job_entry *new_job(struct host_entry *host, struct span user, struct span name)
{
	/* The names follow the entry. */
	struct job_entry *job = calloc(1, sizeof(*job) + name.len + user.len + 2);

	if (job == NULL)
		return NULL;
	job->host = host;
	job->name = (char *)(job + 1);
	job->user = job->name + name.len + 1;
	job->fails = 1;
	jobs_copy_text(job->name, name.len + 1, name);
	jobs_copy_text(job->user, user.len + 1, user);
	return job;
}

struct job_entry *jobs_find_or_add_job(struct jobs *j, struct host_entry *host, struct span user,
                                       struct span name, struct err *e)
{
	bool found;
	size_t at = search_job_index(j, span_str(host->name), user, name, &found);
	struct job_entry *job;
	struct job_entry **jobs;

	if (found)
		return j->jobs[at];
	if (record_check_name("user", user, RECORD_USER_MAX, e) < 0 ||
	    record_check_name("job", name, RECORD_NAME_MAX, e) < 0)
		return NULL;
	job = new_job(host, user, name);
	jobs = job != NULL ? insert_pointer_slot(j->jobs, &j->count, &j->cap, at) : NULL;
	if (jobs == NULL) {
		err_set(e, ENOMEM, "out of memory");
		free(job);
		return NULL;
	}
	job->mute = jobs_mute_of_name(j, user, name);
	jobs[at] = job;
	j->jobs = jobs;
	return job;
}

static size_t index_of_job(const struct jobs *j, const struct job_entry *job)
{
	bool found;

	return search_job_index(j, span_str(job->host->name), span_str(job->user),
	                        span_str(job->name), &found);
}

void jobs_unlist_job(struct jobs *j, const struct job_entry *job)
{
	const size_t at = index_of_job(j, job);

	j->count--;
	memmove(j->jobs + at, j->jobs + at + 1, (j->count - at) * sizeof(struct job_entry *));
}

void jobs_set_host_of_job(struct jobs *j, struct job_entry *job, struct host_entry *host)
{
	size_t at;

	jobs_unlist_job(j, job);
	job->host = host;
	at = index_of_job(j, job);
	/* The array still has room for the job, so it does not move. */
	(void)insert_pointer_slot(j->jobs, &j->count, &j->cap, at);
	j->jobs[at] = job;
}

size_t jobs_count(const struct jobs *j)
{
	return j->count;
}

const struct job_entry *jobs_at(const struct jobs *j, size_t i)
{
	return j->jobs[i];
}

size_t jobs_host_count(const struct jobs *j)
{
	return j->host_count;
}

const struct host_entry *jobs_host_at(const struct jobs *j, size_t i)
{
	return j->hosts[i];
}

const struct host_entry *jobs_host_named(const struct jobs *j, const char *name)
{
	return jobs_find_host(j, span_str(name));
}

struct job_entry *jobs_find_listed(const struct jobs *j, struct span host, struct span user,
                                   struct span name)
{
	bool found;
	size_t at = search_job_index(j, host, user, name, &found);

	return found ? j->jobs[at] : NULL;
}

struct job_entry *jobs_find(const struct jobs *j, struct span host, struct span user,
                            struct span name)
{
	struct job_entry *job = jobs_find_listed(j, host, user, name);

	return job != NULL ? job : jobs_find_shared(j, host, user, name);
}

size_t jobs_first_index_of_host(const struct jobs *j, const struct host_entry *host)
{
	bool found;

	return search_job_index(j, span_str(host->name), (struct span){"", 0}, (struct span){"", 0},
	                        &found);
}

struct run_record job_make_record(const struct job_entry *job, enum run_record_kind kind,
                                  int64_t at_ns)
{
	return (struct run_record){.kind = kind,
	                           .host = span_str(job->host->name),
	                           .user = span_str(job->user),
	                           .job = span_str(job->name),
	                           .share = span_str(job->share),
	                           .at_ns = at_ns};
}

struct run_record job_make_schedule_record(const struct job_entry *job, int64_t at_ns)
{
	struct run_record r = job_make_record(job, RECORD_SCHEDULED, at_ns);

	r.every = span_str(job->every);
	r.due_ns = job->due_ns;
	r.grace_ns = job->grace_ns;
	r.fails = job->fails;
	return r;
}

/* ---- Limits */

static size_t count_jobs_of_host(const struct jobs *j, struct span name)
{
	bool found;
	size_t at = search_host_index(j, name, &found);

	if (!found)
		return 0;
	return (at + 1 < j->host_count ? jobs_first_index_of_host(j, j->hosts[at + 1]) : j->count) -
	       jobs_first_index_of_host(j, j->hosts[at]);
}

bool jobs_may_be_at_limit(const struct jobs *j, const struct host_entry *host)
{
	return j->count >= JOBS_MAX || count_jobs_of_host(j, span_str(host->name)) >= JOBS_USER_MAX;
}

int jobs_check_limits(const struct jobs *j, struct span host, struct span user, struct span name,
                      struct err *e)
{
	size_t of_host, at, of_user = 0;
	bool found;

	if (jobs_find(j, host, user, name) != NULL)
		return 0;
	if (j->count >= JOBS_MAX)
		return err_set(e, ENOSPC, "there are %u jobs: further jobs are not monitored",
		               JOBS_MAX);
	of_host = count_jobs_of_host(j, host);
	if (of_host < JOBS_USER_MAX)
		return 0;
	at = search_job_index(j, host, span_str(""), span_str(""), &found);
	for (size_t i = at; i < at + of_host; i++)
		of_user += span_is(span_str(j->jobs[i]->user), user);
	if (of_host >= JOBS_HOST_MAX && of_user >= JOBS_USER_MIN)
		return err_set(e, ENOSPC, "the host has %u jobs: further jobs are not monitored",
		               JOBS_HOST_MAX);
	if (of_user < JOBS_USER_MAX)
		return 0;
	return err_set(e, ENOSPC,
	               "user '%.*s' has %u jobs: this user's further jobs are not monitored",
	               (int)user.len, user.p, JOBS_USER_MAX);
}

/*
 * Opens an incident for a host that has too many jobs.  The host's heartbeats do not list this
 * problem, so jobs_apply_heartbeat() keeps it open until there is room again.
 */
static void open_job_limit_incident(struct host_entry *host, int64_t at_ns, const struct err *why)
{
	struct host_problem *problem = host_find_or_add_problem(host, span_str(LIMIT_PROBLEM));

	if (problem == NULL)
		return;
	jobs_copy_text(problem->text, sizeof(problem->text), span_str(why->msg));
	incident_open(&problem->incident, INCIDENT_LISTED, at_ns, "");
}

/* ---- Applying records */

/* A host can remove only itself from a job that other hosts run too. */
static void forget_job(struct jobs *j, const struct host_entry *host, const struct run_record *r)
{
	struct job_entry *job = jobs_find(j, r->host, r->user, r->job);

	if (job != NULL && job_is_shared(job) && !r->is_from_server) {
		job_remove_member(j, job, host);
	} else if (job != NULL && job->begin_ns <= r->at_ns) {
		jobs_note_forgotten_job(j, job);
		job_clear_members(j, job);
		jobs_unlist_job(j, job);
		job_free(job);
	}
}

/* Removes a host and all its jobs.  The host reappears with its next heartbeat or run. */
static void forget_host(struct jobs *j, struct host_entry *host)
{
	bool found;
	size_t first, end, at = search_host_index(j, span_str(host->name), &found);

	for (struct job_entry *job = j->shared; job != NULL; job = job->next_shared)
		if (job_has_host(job, span_str(host->name)))
			job_remove_member(j, job, host);
	first = end = jobs_first_index_of_host(j, host);
	jobs_note_forgotten_host(j, host);
	for (; end < j->count && j->jobs[end]->host == host; end++) {
		jobs_note_forgotten_job(j, j->jobs[end]);
		job_free(j->jobs[end]);
	}
	if (end > first) /* A table without jobs has no array. */
		memmove(j->jobs + first, j->jobs + end,
		        (j->count - end) * sizeof(struct job_entry *));
	j->count -= end - first;
	for (j->host_count--; at < j->host_count; at++)
		j->hosts[at] = j->hosts[at + 1];
	free(host);
}

/*
 * Applies a RECORD_NOTIFIED to an incident.  ok_ns is the end of the last successful run, or 0.
 *
 * When the table is rebuilt from its events, an incident that was opened by the passing of time,
 * and not by a run, is known only from this record.  The record then creates the incident.
 */
static void incident_mark_notified(struct incident *t, const struct run_record *r, int64_t ok_ns)
{
	bool is_this = t->kind == r->incident && t->since_ns == r->since_ns;

	/*
	 * The resolution was sent, so the incident is finished.  When events are replayed, this
	 * record is the only sign that a host has recovered.
	 */
	if (r->is_resolved) {
		if (is_this)
			*t = (struct incident){0};
		return;
	}
	if (!is_this && t->kind != INCIDENT_NONE &&
	    (t->notified_ns == 0 || t->since_ns > r->since_ns))
		return; /* Another incident has been opened in the meantime. */
	if (!is_this)
		*t = (struct incident){.kind = r->incident, .since_ns = r->since_ns};
	if (!is_this && ok_ns > r->since_ns)
		t->resolved_ns = ok_ns;
	t->notified_ns = r->at_ns;
}

static int mark_host_notified(struct host_entry *host, const struct run_record *r, struct err *e)
{
	struct host_problem *problem;

	if (r->incident != INCIDENT_LISTED) {
		incident_mark_notified(&host->gone, r, 0);
		return 0;
	}
	problem = host_find_or_add_problem(host, r->note);
	if (problem == NULL)
		return err_set(e, ENOSPC, "host '%s' has more than %u problems", host->name,
		               JOBS_HOST_PROBLEMS_MAX);
	incident_mark_notified(&problem->incident, r, 0);
	if (problem->incident.kind == INCIDENT_NONE) {
		host->problem_count--;
		memmove(problem, problem + 1,
		        (size_t)(host->problems + host->problem_count - problem) *
		            sizeof(*problem));
	}
	return 0;
}

static void mark_job_notified(struct job_entry *job, const struct run_record *r)
{
	struct job_problem *problem = job_find_problem(job, r->note);

	if (r->incident != INCIDENT_LISTED)
		incident_mark_notified(&job->incident, r, job->ok_ns);
	else if (problem != NULL)
		incident_mark_notified(&problem->incident, r, 0);
}

static int apply_record_to_job(struct jobs *j, struct job_entry *job, const struct run_record *r,
                               struct err *e)
{
	switch (r->kind) {
	case RECORD_MUTE:
		job->mute = mute_of_record(r);
		return 0;
	case RECORD_NOTIFIED:
		mark_job_notified(job, r);
		job_release_alert_host(job);
		return 0;
	case RECORD_SCHEDULED:
		if (r->line != LINE_UNKNOWN)
			job->line = r->line;
		else
			job_set_schedule(job, r);
		return 0;
	case RECORD_BEGAN:
	case RECORD_ENDED:
		job_apply_run(j, job, r);
		return r->problems.len > 0 && !r->is_superseded
		           ? job_update_problems(j, job, r->problems, r->end_ns, e)
		           : 0;
	default:
		return 0;
	}
}

int jobs_apply_record(struct jobs *j, const struct run_record *r, struct err *e)
{
	struct host_entry *host;
	struct job_entry *job;

	if (r->kind == RECORD_MUTE && r->job.len == 0 && r->user.len == 0)
		return jobs_apply_host_mute(j, r, e);
	if (r->kind == RECORD_MUTE && span_is(r->host, span_str(RECORD_ALL_HOSTS)))
		return jobs_apply_name_mute(j, r, e);
	if (r->kind == RECORD_PROBLEM_MUTE) {
		jobs_apply_problem_mute(j, r);
		return 0;
	}
	host = jobs_find_or_add_host(j, r->host, e);
	if (host == NULL)
		return -1;
	if (r->kind == RECORD_NOTIFIED && r->job.len == 0)
		return mark_host_notified(host, r, e);
	if (r->kind == RECORD_FORGET) {
		if (r->job.len == 0)
			forget_host(j, host);
		else
			forget_job(j, host, r);
		return 0;
	}
	job = jobs_find(j, r->host, r->user, r->job);
	/* A change of its line must not bring back a job that was forgotten on the server. */
	if (r->line != LINE_UNKNOWN && job == NULL)
		return 0;
	if (job == NULL && jobs_check_limits(j, r->host, r->user, r->job, e) < 0) {
		open_job_limit_incident(host, r->at_ns, e);
		return -1;
	}
	if (job == NULL)
		job = jobs_find_or_add_job(j, host, r->user, r->job, e);
	/* A state is merged with what is known about its own host, before that host joins. */
	if (job != NULL && r->kind == RECORD_STATE && job_merge_state(j, job, r, e) < 0)
		return -1;
	if (job != NULL)
		job = job_set_share(j, job, host, r->share, e);
	if (job == NULL || apply_record_to_job(j, job, r, e) < 0)
		return -1;
	job_note_incident(job);
	return 0;
}
