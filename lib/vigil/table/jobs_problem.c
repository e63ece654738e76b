/* jobs_problem: keeps an incident for each problem that the runs of a job have listed. */
#include <errno.h>
#include <string.h>

#include "base/array_grow.h"
#include "vigil/table/jobs_impl.h"

size_t job_count_problems(const struct job_entry *job)
{
	size_t count = 0;

	for (uint32_t i = 0; i < job->problem_count; i++)
		count += incident_is_open(&job->problems[i].incident);
	return count;
}

struct job_problem *job_find_problem(const struct job_entry *job, struct span id)
{
	for (uint32_t i = 0; i < job->problem_count; i++)
		if (span_is(span_str(job->problems[i].id), id))
			return &job->problems[i];
	return NULL;
}

struct job_problem *job_append_problem(struct job_entry *job)
{
	bool failed = false;

	job->problems = array_grow(job->problems, job->problem_count, job->problem_count + 1,
	                           sizeof(*job->problems), &failed);
	return failed ? NULL : &job->problems[job->problem_count++];
}

/*
 * Returns a problem id up to its first '/', which names the part of the system that was examined.
 */
static struct span problem_id_prefix(struct span id)
{
	return span_cut(&id, '/');
}

/* Returns true for an id such as "sagarun/stuck/7", which is about a thing inside a store. */
static bool names_item_of_store(const char *id)
{
	return strchr(id, '/') != strrchr(id, '/');
}

static bool problem_needs_all_users(struct span id)
{
	return memchr(id.p, '@', problem_id_prefix(id).len) != NULL ||
	       span_has_prefix(id, span_str("sagarun/hung/"));
}

/*
 * Returns true if the new list contains the problem, or says that the problem could not be
 * examined.
 */
static bool problem_may_still_exist(const struct job_problem *problem, struct span list)
{
	const struct span id = span_str(problem->id);
	bool is_examined = !problem_needs_all_users(id);
	struct problem_reader reader;
	struct listed_problem listed;

	problem_list_begin(&reader, list);
	while (problem_list_next(&reader, &listed)) {
		const bool keeps = listed.is_partial || (listed_problem_is_marker(&listed) &&
		                                         names_item_of_store(problem->id));

		if (span_is(listed.id, id) ||
		    (keeps && span_is(problem_id_prefix(listed.id), problem_id_prefix(id))))
			return true;
		is_examined |= span_is(listed.id, span_str(PROBLEM_ALL_USERS));
	}
	return !is_examined;
}

/*
 * Removes unused entries, and all but PROBLEMS_MAX resolved problems.  Resolved problems would
 * otherwise pile up on a server that has no target for its notifications.
 */
static void remove_finished_problems(struct job_entry *job)
{
	uint32_t kept = 0, resolved = 0;

	for (uint32_t i = 0; i < job->problem_count; i++) {
		const struct incident *t = &job->problems[i].incident;

		if (t->kind != INCIDENT_NONE && (t->resolved_ns == 0 || resolved++ < PROBLEMS_MAX))
			job->problems[kept++] = job->problems[i];
	}
	job->problem_count = kept;
}

static size_t count_problems_of_user(const struct jobs *j, const struct job_entry *job)
{
	size_t count = 0;

	for (size_t i = jobs_first_index_of_host(j, job->host);
	     i < j->count && j->jobs[i]->host == job->host; i++)
		if (j->jobs[i]->problem_count > 0 && strcmp(j->jobs[i]->user, job->user) == 0)
			count += j->jobs[i]->problem_count;
	return count;
}

static int open_listed_problems(const struct jobs *j, struct job_entry *job, struct span list,
                                int64_t at_ns, struct err *e)
{
	size_t count = count_problems_of_user(j, job);
	struct problem_reader reader;
	struct listed_problem listed;

	problem_list_begin(&reader, list);
	while (problem_list_next(&reader, &listed)) {
		struct job_problem *problem = job_find_problem(job, listed.id);

		if (listed_problem_is_marker(&listed))
			continue;
		/*
		 * A host that was cut off from the network reports problems of shared stores that
		 * may be healthy.  They are ignored until its next run.
		 */
		if (listed.scope.len > 0 && !j->is_local && incident_is_open(&job->host->gone))
			continue;
		if (problem == NULL && count++ >= JOBS_PROBLEMS_MAX)
			continue;
		if (problem == NULL && (problem = job_append_problem(job)) == NULL)
			return err_set(e, ENOMEM, "out of memory");
		jobs_copy_text(problem->id, sizeof(problem->id), listed.id);
		jobs_copy_text(problem->text, sizeof(problem->text), listed.text);
		jobs_copy_text(problem->scope, sizeof(problem->scope), listed.scope);
		jobs_copy_text(problem->node, sizeof(problem->node), listed.node);
		/*
		 * If a problem returns before its resolution was sent, the same incident continues.
		 */
		if (problem->incident.resolved_ns != 0)
			problem->incident.muted_until_ns = 0;
		problem->incident.resolved_ns = 0;
		incident_open(&problem->incident, INCIDENT_LISTED, at_ns, "");
	}
	return 0;
}

int job_update_problems(const struct jobs *j, struct job_entry *job, struct span list,
                        int64_t at_ns, struct err *e)
{
	struct incident_ref ref;

	for (uint32_t i = 0; job_incident_at(job, i + 1, &ref); i++)
		if (!problem_may_still_exist(ref.problem, list))
			incident_resolve(&job->problems[i].incident, at_ns,
			                 at_ns < job_muted_until(job) ||
			                     incident_was_part_of_host(&ref));
	remove_finished_problems(job);
	return open_listed_problems(j, job, list, at_ns, e);
}
