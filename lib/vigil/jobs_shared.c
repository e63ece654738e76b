/*
 * jobs_shared: merges the problems that several hosts have found in the same store.
 *
 * Problems with the same scope and id form a group, of which one member is the speaker.  Its alert
 * and its resolution stand for the group, so both have the same labels.
 */
#include <stdlib.h>
#include <string.h>

#include "vigil/jobs_impl.h"

struct group_member {
	struct job_problem *problem;
	size_t position; /* The order in the table. */
};

/*
 * A job that has stopped reporting would keep its group open, and would hide the next occurrence of
 * the problem.  So would a resolution that a mute holds back.
 */
static bool may_join_group(const struct job_entry *job, const struct job_problem *p)
{
	if (p->scope[0] == '\0' || p->incident.kind == INCIDENT_NONE ||
	    incident_is_open(&job->host->gone) || incident_is_open(&job->incident))
		return false;
	return !job_is_muted(job) ||
	       (incident_is_open(&p->incident) && p->incident.notified_ns != 0);
}

/* Resets all roles, and returns the number of members.  Lists them unless `ret` is NULL. */
static size_t list_group_members(struct jobs *j, struct group_member *ret)
{
	size_t count = 0;

	for (size_t i = 0; i < j->count; i++)
		for (uint32_t k = 0; k < j->jobs[i]->problem_count; k++) {
			struct job_problem *p = &j->jobs[i]->problems[k];

			p->role = PROBLEM_ON_ITS_OWN;
			if (!may_join_group(j->jobs[i], p))
				continue;
			if (ret != NULL)
				ret[count] = (struct group_member){p, count};
			count++;
		}
	return count;
}

static int compare_problem_groups(const struct job_problem *a, const struct job_problem *b)
{
	const int order = strcmp(a->scope, b->scope);

	return order != 0 ? order : strcmp(a->id, b->id);
}

/* Sorts by group, and puts the speaker first: a member whose alert was sent, or an open member. */
static int compare_group_members(const void *a, const void *b)
{
	const struct group_member *x = a, *y = b;
	const struct incident *s = &x->problem->incident, *t = &y->problem->incident;
	int order = compare_problem_groups(x->problem, y->problem);

	if (order == 0)
		order = (t->notified_ns != 0) - (s->notified_ns != 0);
	if (order == 0)
		order = incident_is_open(t) - incident_is_open(s);
	return order != 0 ? order : (x->position > y->position) - (x->position < y->position);
}

/* Each member whose alert was sent still sends its resolution, so that no alert stays open. */
static void assign_group_roles(const struct group_member *members, size_t count)
{
	struct job_problem *speaker = members[0].problem;

	for (size_t i = 1; i < count; i++) {
		struct job_problem *p = members[i].problem;

		if (p->incident.notified_ns != 0)
			continue;
		p->role = PROBLEM_IS_COVERED;
		if (!incident_is_open(&p->incident))
			p->incident = (struct incident){0};
		else if (!incident_is_open(&speaker->incident))
			speaker->role = PROBLEM_LASTS_ELSEWHERE;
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
