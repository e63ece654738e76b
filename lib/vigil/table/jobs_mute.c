/* jobs_mute: mutes jobs, hosts and the whole table. */
#include "vigil/table/jobs_impl.h"

static int64_t later_of(int64_t a_ns, int64_t b_ns)
{
	return a_ns > b_ns ? a_ns : b_ns;
}

int64_t jobs_muted_until(const struct jobs *j)
{
	return j->mute.until_ns;
}

int64_t host_own_mute_until(const struct host_entry *host)
{
	return later_of(host->local_mute.until_ns, host->server_mute.until_ns);
}

int64_t host_muted_until(const struct host_entry *host)
{
	return later_of(host_own_mute_until(host), jobs_muted_until(host->table));
}

int64_t job_muted_until(const struct job_entry *job)
{
	return later_of(job->mute.until_ns, host_muted_until(job->host));
}

/* The clock of a silent host stands still, so our own clock has to end its mute. */
bool host_is_muted(const struct host_entry *host)
{
	return host_muted_until(host) > later_of(host->time_ns, host->table->tick_ns);
}

bool job_is_muted(const struct job_entry *job)
{
	return job->mute.until_ns > job->host->time_ns || host_is_muted(job->host);
}

/* A record that ends a mute gives the shortest length, because 0 would mean that it is unknown. */
struct mute mute_of_record(const struct run_record *r)
{
	const int64_t until_ns = jobs_clamp(r->until_ns, 0, JOBS_TIME_MAX);
	const int64_t length_ns = until_ns - jobs_clamp(r->at_ns, 0, JOBS_TIME_MAX);

	return (struct mute){until_ns, later_of(length_ns, 1)};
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
