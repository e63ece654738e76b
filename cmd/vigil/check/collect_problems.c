/*
 * collect_problems: turns what happens during a collection into problems of the host.
 *
 * Most of these conditions are over after one check.  Their problems are kept open for an hour, so
 * that they reach a server that is briefly down, and so that no user can cause a notification every
 * minute.
 */
#include <stdio.h>
#include <string.h>

#include "check/collect.h"
#include "os/clock.h"
#include "vigil.h"

#define PROBLEM_LASTS_NS   (3600 * CLOCK_NS_PER_SEC)
#define FILES_PROBLEM      "run files"
#define CLAIM_PROBLEM      "jobs of "
/* Maximum number of problems that name a user.  One further problem stands for all other users. */
#define CLAIM_PROBLEMS_MAX 3

static void add_collector_problem(struct collector *c, const char *name, const char *text)
{
	struct host_problem *problem = &c->problems[c->problem_count];

	for (size_t i = 0; i < c->problem_count; i++)
		if (strcmp(c->problems[i].name, name) == 0)
			return;
	if (c->problem_count == COLLECT_PROBLEMS_MAX)
		return;
	c->problem_count++;
	snprintf(problem->name, sizeof(problem->name), "%s", name);
	snprintf(problem->text, sizeof(problem->text), "%s", text);
}

void collector_count_bad_file(const char *path, const char *why, void *collector)
{
	struct collector *c = collector;

	if (c->bad_file_count++ > 0)
		return;
	snprintf(c->first_problem, sizeof(c->first_problem), "%.54s: %.70s", path, why);
	/*
	 * Keep only printable ASCII, because a user chooses the file name, and the text may have
	 * been truncated inside a character.
	 */
	for (char *p = c->first_problem; *p != '\0'; p++)
		if ((unsigned char)*p < ' ' || (unsigned char)*p > '~')
			*p = '?';
}

void collector_add_claim_problem(struct collector *c, struct span user)
{
	struct host_problem problem;

	if (c->problem_count >= CLAIM_PROBLEMS_MAX)
		user = span_str("more users");
	snprintf(problem.name, sizeof(problem.name), CLAIM_PROBLEM "%.*s", (int)user.len, user.p);
	add_collector_problem(
	    c, problem.name,
	    "the user's own 'vigil check' reports them now, and the server does not see them");
}

static bool is_recent_collector_problem(const struct collector *c,
                                        const struct host_problem *problem)
{
	const int64_t age_ns = c->now_ns - problem->incident.since_ns;

	return problem->incident.resolved_ns == 0 && age_ns < PROBLEM_LASTS_NS &&
	       age_ns > -PROBLEM_LASTS_NS &&
	       (strcmp(problem->name, FILES_PROBLEM) == 0 ||
	        strncmp(problem->name, CLAIM_PROBLEM, sizeof(CLAIM_PROBLEM) - 1) == 0);
}

void collector_finish_problems(struct collector *c)
{
	const struct host_entry *host = jobs_host_named(c->store->jobs, own_host_name());
	struct host_problem problem;

	if (c->bad_file_count == 1)
		add_collector_problem(c, FILES_PROBLEM, c->first_problem);
	if (c->bad_file_count > 1) {
		snprintf(problem.text, sizeof(problem.text), "%u problems, such as %.98s",
		         (unsigned)c->bad_file_count, c->first_problem);
		add_collector_problem(c, FILES_PROBLEM, problem.text);
	}
	for (uint32_t i = 0; host != NULL && i < host->problem_count; i++)
		if (is_recent_collector_problem(c, &host->problems[i]))
			add_collector_problem(c, host->problems[i].name, host->problems[i].text);
}
