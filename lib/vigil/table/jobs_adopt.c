/* jobs_adopt: copies the entries of one host to another, after a host has changed its name. */
#include <errno.h>
#include <stdlib.h>

#include "vigil/table/jobs_impl.h"

static int copy_job_state(struct job_entry *to, const struct job_entry *from, struct err *e)
{
	struct job_entry own = *to;
	struct job_entry copy = *from;

	copy.problems = NULL;
	copy.problem_count = 0;
	for (uint32_t i = 0; i < from->problem_count; i++) {
		struct job_problem *problem = job_append_problem(&copy);

		if (problem == NULL) {
			free(copy.problems);
			return err_set(e, ENOMEM, "out of memory");
		}
		*problem = from->problems[i];
	}
	copy.week = (struct week){0};
	for (uint32_t i = 0; i < from->week.count; i++)
		week_add(&copy.week, from->week.hours[i]);
	free(own.problems);
	week_done(&own.week);
	*to = copy;
	to->host = own.host;
	to->user = own.user;
	to->name = own.name;
	to->members = own.members;
	to->member_count = own.member_count;
	to->next_shared = own.next_shared;
	return 0;
}

/*
 * Copies the state of a host, except for its name, silence incident and receipt.  The copied time
 * of the last check lets the next check treat the gap as downtime.
 */
static void copy_host_state(struct host_entry *to, const struct host_entry *from)
{
	char *name = to->name;

	*to = *from;
	to->name = name;
	to->gone = (struct incident){0};
	to->receipt[0] = '\0';
}

bool job_has_successor(const struct jobs *j, const struct job_entry *job, const char *host)
{
	const struct job_entry *other =
	    jobs_find(j, span_str(host), span_str(job->user), span_str(job->name));

	return other != NULL && other->begin_ns > job->begin_ns;
}

int jobs_adopt(struct jobs *j, const char *old_host, const char *new_host, struct err *e)
{
	const struct host_entry *from = jobs_find_host(j, span_str(old_host));
	struct host_entry *to = jobs_find_or_add_host(j, span_str(new_host), e);

	if (to == NULL)
		return -1;
	if (from == NULL || from == to)
		return 0;
	if (to->time_ns == 0)
		copy_host_state(to, from);
	/*
	 * Inserting an entry can shift the jobs of the old host, so their index is looked up each
	 * time.
	 */
	for (size_t i = 0; jobs_first_index_of_host(j, from) + i < j->count; i++) {
		const struct job_entry *job = j->jobs[jobs_first_index_of_host(j, from) + i];
		struct job_entry *adopted;

		if (job->host != from)
			break;
		if (job_has_successor(j, job, new_host))
			continue;
		adopted = jobs_find_or_add_job(j, to, span_str(job->user), span_str(job->name), e);
		if (adopted == NULL || copy_job_state(adopted, job, e) < 0)
			return -1;
	}
	return 0;
}
