/* jobs_mute: mutes hosts and the whole table for maintenance. */
#include "vigil/jobs_impl.h"

static int64_t later_of(int64_t a_ns, int64_t b_ns)
{
	return a_ns > b_ns ? a_ns : b_ns;
}

int64_t jobs_muted_until(const struct jobs *j)
{
	return j->muted_ns;
}

int64_t host_muted_until(const struct host_entry *host)
{
	return later_of(host->muted_ns, host->table->muted_ns);
}

int64_t job_muted_until(const struct job_entry *job)
{
	return later_of(job->muted_ns, host_muted_until(job->host));
}

/* The clock of a silent host stands still, so our own clock has to end its mute. */
bool host_is_muted(const struct host_entry *host)
{
	return host_muted_until(host) > later_of(host->time_ns, host->table->tick_ns);
}

bool job_is_muted(const struct job_entry *job)
{
	return job->muted_ns > job->host->time_ns || host_is_muted(job->host);
}

int jobs_apply_host_mute(struct jobs *j, const struct run_record *r, struct err *e)
{
	const int64_t until_ns = jobs_clamp(r->until_ns, 0, JOBS_TIME_MAX);
	struct host_entry *host;

	if (span_is(r->host, span_str(RECORD_ALL_HOSTS))) {
		j->muted_ns = until_ns;
		return 0;
	}
	host = jobs_find_or_add_host(j, r->host, e);
	if (host == NULL)
		return -1;
	host->muted_ns = until_ns;
	return 0;
}
