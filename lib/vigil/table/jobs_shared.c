/*
 * jobs_shared: merges the problems that several hosts have found in the same store.
 *
 * Problems with the same scope and id form a group, of which one member is the speaker.  Its alert
 * and its resolution stand for the group, so both have the same labels.
 */
#include <stdlib.h>
#include <string.h>

#include "vigil/table/jobs_impl.h"

struct group_member {
	struct job_problem *problem;
	size_t position; /* The order in the table. */
	bool is_current; /* The member's view of the store counts for the group. */
};

/* A job that has stopped reporting, or is under maintenance, must not keep its group open. */
static bool is_current_observer(const struct job_entry *job)
{
	return !incident_is_open(&job->host->gone) && !incident_is_open(&job->incident) &&
	       !job_is_muted(job);
}

/* Resets all roles, and returns the number of members.  Lists them unless `ret` is NULL. */
static size_t list_group_members(struct jobs *j, struct group_member *ret)
{
	size_t count = 0;

	for (size_t i = 0; i < j->count; i++)
		for (uint32_t k = 0; k < j->jobs[i]->problem_count; k++) {
			struct job_problem *p = &j->jobs[i]->problems[k];

			p->role = PROBLEM_ON_ITS_OWN;
			if (p->scope[0] == '\0' || p->incident.kind == INCIDENT_NONE)
				continue;
			if (ret != NULL)
				ret[count] = (struct group_member){p, count,
				                                   is_current_observer(j->jobs[i])};
			count++;
		}
	return count;
}

static int compare_problem_groups(const struct job_problem *a, const struct job_problem *b)
{
	const int order = strcmp(a->scope, b->scope);

	return order != 0 ? order : strcmp(a->id, b->id);
}

/*
 * Sorts by group, and puts the speaker first: a member whose alert was sent, or else a current
 * member.
 */
static int compare_group_members(const void *a, const void *b)
{
	const struct group_member *x = a, *y = b;
	const struct incident *s = &x->problem->incident, *t = &y->problem->incident;
	int order = compare_problem_groups(x->problem, y->problem);

	if (order == 0)
		order = (t->notified_ns != 0) - (s->notified_ns != 0);
	if (order == 0)
		order = y->is_current - x->is_current;
	if (order == 0)
		order = incident_is_open(t) - incident_is_open(s);
	return order != 0 ? order : (x->position > y->position) - (x->position < y->position);
}

/* Returns when the current members last resolved the problem, or 0 if it is not over. */
static int64_t group_resolved_at(const struct group_member *members, size_t count)
{
	int64_t resolved_ns = 0;

	for (size_t i = 0; i < count; i++) {
		const struct incident *t = &members[i].problem->incident;

		if (members[i].is_current && incident_is_open(t))
			return 0;
		if (members[i].is_current && t->resolved_ns > resolved_ns)
			resolved_ns = t->resolved_ns;
	}
	return resolved_ns;
}

/* Each member whose alert was sent still sends its resolution, so that no alert stays open. */
static void assign_group_roles(const struct group_member *members, size_t count)
{
	const int64_t resolved_ns = group_resolved_at(members, count);

	for (size_t i = 0; i < count; i++) {
		struct job_problem *p = members[i].problem;

		if (resolved_ns != 0)
			incident_resolve(&p->incident, resolved_ns, false);
		if (i == 0 || p->incident.notified_ns != 0)
			continue;
		p->role = PROBLEM_IS_COVERED;
		if (!incident_is_open(&p->incident))
			p->incident = (struct incident){0};
		else if (members[i].is_current)
			members[0].problem->role = PROBLEM_LASTS_ELSEWHERE;
	}
}

void jobs_merge_shared_problems(struct jobs *j)
{
	const size_t count = list_group_members(j, NULL);
	struct group_member *members = count > 1 ? calloc(count, sizeof(*members)) : NULL;

	/* Without memory, each host's problem gets an alert of its own. */
	if (members == NULL)
		return;
	(void)list_group_members(j, members);
	qsort(members, count, sizeof(*members), compare_group_members);
	for (size_t first = 0, end = 1; first < count; first = end++) {
		while (end < count &&
		       compare_problem_groups(members[first].problem, members[end].problem) == 0)
			end++;
		assign_group_roles(members + first, end - first);
	}
	free(members);
}
