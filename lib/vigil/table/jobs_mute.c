/* jobs_mute: mutes problems, jobs, hosts and the whole table. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>

#include "vigil/table/jobs_impl.h"

/* The length of a record that ends a mute, because 0 would mean that the length is unknown. */
#define UNMUTE_NS 1

int64_t host_own_mute_until(const struct host_entry *host)
{
	return MAX(host->local_mute.until_ns, host->server_mute.until_ns);
}

int64_t host_muted_until(const struct host_entry *host)
{
	return MAX(host_own_mute_until(host), host->table->mute.until_ns);
}

int64_t job_muted_until(const struct job_entry *job)
{
	return MAX(job->mute.until_ns, host_muted_until(job->host));
}

/* The clock of a silent host stands still, so our own clock has to end its mute. */
bool host_is_muted(const struct host_entry *host)
{
	return host_muted_until(host) > MAX(host->time_ns, host->table->tick_ns);
}

/* An unmute applies at once, although the host has not reported up to its time. */
bool job_is_muted(const struct job_entry *job)
{
	return (job->mute.until_ns > job->host->time_ns && job->mute.length_ns != UNMUTE_NS) ||
	       host_is_muted(job->host);
}

struct mute mute_of_record(const struct run_record *r)
{
	const int64_t until_ns = jobs_clamp(r->until_ns, 0, JOBS_TIME_MAX);
	const int64_t length_ns = until_ns - jobs_clamp(r->at_ns, 0, JOBS_TIME_MAX);

	return (struct mute){until_ns, MAX(length_ns, UNMUTE_NS)};
}

void mute_limit(struct mute *m, int64_t now_ns)
{
	if (m->until_ns - m->length_ns - JOBS_JUMP_NS > now_ns && m->length_ns > 0)
		m->until_ns = now_ns + m->length_ns;
}

int jobs_apply_host_mute(struct jobs *j, const struct run_record *r, struct err *e)
{
	const struct mute mute = mute_of_record(r);
	struct host_entry *host;

	if (span_is(r->host, span_str(RECORD_ALL_HOSTS))) {
		j->mute = mute;
		return 0;
	}
	host = jobs_find_or_add_host(j, r->host, e);
	if (host == NULL)
		return -1;
	if (r->is_from_server) {
		host->server_mute = mute;
		host->local_mute = (struct mute){0};
	} else if (r->at_ns > host->server_mute.until_ns - host->server_mute.length_ns) {
		/* An older mute that arrives late has been replaced by that of the server. */
		host->local_mute = mute;
	}
	return 0;
}

/* ---- Mutes by name */

static bool name_mute_covers(const struct name_mute *m, struct span user, struct span name)
{
	return span_is(span_str(m->name), name) && span_is(span_str(m->user), user);
}

struct mute jobs_mute_of_name(const struct jobs *j, struct span user, struct span name)
{
	const struct name_mute *mutes = (const void *)j->name_mutes.data;

	for (size_t i = 0; i < j->name_mutes.len / sizeof(*mutes); i++)
		if (name_mute_covers(&mutes[i], user, name))
			return mutes[i].mute;
	return (struct mute){0};
}

int jobs_apply_name_mute(struct jobs *j, const struct run_record *r, struct err *e)
{
	struct name_mute *mutes = (void *)j->name_mutes.data;
	struct name_mute added = {.mute = mute_of_record(r)};
	size_t kept = 0;

	jobs_copy_text(added.user, sizeof(added.user), r->user);
	jobs_copy_text(added.name, sizeof(added.name), r->job);
	for (size_t i = 0; i < j->count; i++)
		if (name_mute_covers(&added, span_str(j->jobs[i]->user),
		                     span_str(j->jobs[i]->name)))
			j->jobs[i]->mute = added.mute;
	for (size_t i = 0; i < j->name_mutes.len / sizeof(added); i++)
		if (mutes[i].mute.until_ns > r->at_ns &&
		    !name_mute_covers(&mutes[i], r->user, r->job))
			mutes[kept++] = mutes[i];
	j->name_mutes.len = kept * sizeof(added);
	buf_add(&j->name_mutes, &added, sizeof(added));
	return buf_ok(&j->name_mutes, e);
}

/* ---- Single problems */

static struct job_problem *find_open_problem(const struct job_entry *job, struct span id)
{
	struct job_problem *p = job_find_problem(job, id);

	return p != NULL && incident_is_open(&p->incident) ? p : NULL;
}

static bool is_in_same_store(const struct job_problem *a, const struct job_problem *b)
{
	return a != NULL && a->scope[0] != '\0' && strcmp(a->scope, b->scope) == 0;
}

int jobs_make_problem_mute(const struct jobs *j, const char *id, const char *host,
                           struct run_record *ret, struct err *e)
{
	const struct job_problem *first = NULL, *p;
	size_t count = 0;

	for (size_t i = 0; i < j->host_count; i++)
		if ((host == NULL || strcmp(host, j->hosts[i]->name) == 0) &&
		    host_find_open_problem(j->hosts[i], span_str(id)) != NULL && count++ == 0)
			*ret = (struct run_record){.kind = RECORD_PROBLEM_MUTE,
			                           .host = span_str(j->hosts[i]->name)};
	for (size_t i = 0; i < j->count; i++) {
		const struct job_entry *job = j->jobs[i];

		if ((host != NULL && strcmp(host, job->host->name) != 0) ||
		    (p = find_open_problem(job, span_str(id))) == NULL)
			continue;
		if (count == 0) {
			*ret = job_make_record(job, RECORD_PROBLEM_MUTE, 0);
			first = p;
			count++;
		}
		count += ret->host.p != job->host->name && !is_in_same_store(first, p);
	}
	if (count == 0)
		return err_set(e, ENOENT,
		               "there is no open problem '%s'; 'vigil ls --json' lists the ids",
		               id);
	ret->note = span_str(id);
	return count == 1 ? 0
	                  : err_set(e, EINVAL, "several hosts have a problem '%s'; add --host", id);
}

/* A user's own mute must not silence what the jobs of other users have found in the same store. */
void jobs_apply_problem_mute(struct jobs *j, const struct run_record *r)
{
	struct host_entry *host = jobs_find_host(j, r->host);
	const int64_t until_ns = mute_of_record(r).until_ns;
	const struct job_entry *finder;
	const struct job_problem *found;
	struct host_problem *of_host = host_find_open_problem(host, r->note);

	if (r->job.len == 0) {
		if (of_host != NULL)
			of_host->incident.muted_until_ns = until_ns;
		return;
	}
	finder = jobs_find(j, r->host, r->user, r->job);
	found = finder != NULL ? find_open_problem(finder, r->note) : NULL;
	for (size_t i = 0; found != NULL && i < j->count; i++) {
		const struct job_entry *job = j->jobs[i];
		struct job_problem *p = job_find_problem(job, r->note);

		if (p != NULL && (job->host == host || is_in_same_store(found, p)) &&
		    (r->is_from_server || strcmp(job->user, finder->user) == 0))
			p->incident.muted_until_ns = until_ns;
	}
}
