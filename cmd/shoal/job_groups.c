#include "job_groups.h"

#include <stdlib.h>
#include <string.h>

#include "base/printable.h"
#include "base/text.h"
#include "os/clock.h"
#include "tool/tool.h"

void job_groups_add(struct job_groups *g, struct affected_job job)
{
	if (g->count == g->capacity) {
		g->capacity = g->capacity * 2 + 8;
		g->jobs = tool_grow_array(g->jobs, g->count, g->capacity, sizeof(job));
	}
	g->jobs[g->count++] = job;
}

static int compare_job_texts(struct span a, struct span b)
{
	return a.len != b.len ? (a.len > b.len) - (a.len < b.len) : memcmp(a.p, b.p, a.len);
}

/* Sorts by name, and then from oldest to newest. */
static int compare_affected_jobs(const void *a, const void *b)
{
	const struct affected_job *x = a, *y = b;
	int order = compare_job_texts(x->name, y->name);

	if (order == 0)
		order = compare_job_texts(x->since, y->since);
	return order != 0 ? order : compare_job_texts(x->id, y->id);
}

static bool is_within_grace(const struct affected_job *job, const struct job_symptom *s)
{
	struct err ignored;
	int64_t since_ns;

	return s->grace_ns > 0 &&
	       text_get_time(job->since.p, job->since.len, &since_ns, &ignored) == 0 &&
	       since_ns > clock_wall_ns() - s->grace_ns;
}

static void add_job_group_problem(const struct affected_job *oldest, size_t count,
                                  const struct job_symptom *s, struct problems *to)
{
	struct problem *p = problems_add(to, span_str(s->kind), oldest->name);

	buf_printf(&p->text, "%zu job%s of '", count, count == 1 ? "" : "s");
	printable_add(&p->text, oldest->name.p, oldest->name.len);
	buf_printf(&p->text, "' %s: sagarun status ", count == 1 ? s->singular : s->plural);
	printable_add(&p->text, oldest->id.p, oldest->id.len);
}

void job_groups_report(struct job_groups *g, const struct job_symptom *s, struct problems *to)
{
	if (g->count == 0)
		return;
	qsort(g->jobs, g->count, sizeof(*g->jobs), compare_affected_jobs);
	for (size_t first = 0, end = 0; first < g->count; first = end) {
		while (end < g->count && span_is(g->jobs[end].name, g->jobs[first].name))
			end++;
		if (!is_within_grace(&g->jobs[first], s))
			add_job_group_problem(&g->jobs[first], end - first, s, to);
	}
}

void job_groups_done(struct job_groups *g)
{
	free(g->jobs);
	*g = (struct job_groups){0};
}
