/* def_graph: builds and checks the dependency graph of the steps. */
#include <errno.h>

#include "base/json/json_each.h"
#include "sagarun/definition/def_impl.h"

struct graph {
	struct def_reader *r;
	size_t count;
	size_t row;
	uint64_t *before;
	bool *placed;
};

static void add_predecessor(struct graph *g, size_t a, size_t b)
{
	g->before[b * g->row + a / 64] |= UINT64_C(1) << (a % 64);
}

/* Makes every predecessor of step a a predecessor of step b too. */
static void inherit_predecessors(struct graph *g, size_t a, size_t b)
{
	for (size_t i = 0; i < g->row; i++)
		g->before[b * g->row + i] |= g->before[a * g->row + i];
}

/* ---- Resolving the names in `needs`. */

/* A step without `needs` depends on the previous step, so a plain list runs in sequence. */
static int depend_on_previous_step(struct def_reader *r, size_t step)
{
	struct saga_step_def *s = &r->d->steps[step];
	uint16_t *needs = arena_alloc(&r->d->memory, 1, sizeof(*needs), r->e);

	if (needs == NULL)
		return -1;
	*needs = (uint16_t)(step - 1);
	s->needs = needs;
	s->need_count = step > 0 ? 1 : 0;
	return 0;
}

static int resolve_dependency(struct def_reader *r, const struct json_value *v, uint16_t *ret)
{
	const char *name = def_parse_string(r, v);

	if (name == NULL)
		return -1;
	*ret = saga_def_find_step(r->d, span_str(name));
	if (*ret != SAGA_NO_STEP)
		return 0;
	return def_fail_at(r, v->p, "there is no step '%s'", name);
}

static int resolve_dependencies(struct graph *g, size_t step)
{
	const struct json_value *v = &g->r->needs[step];
	struct json_each it;
	struct json_member m;
	uint16_t *needs;
	size_t n = 0;

	if (v->type == JSON_NONE)
		return depend_on_previous_step(g->r, step);
	if (v->type != JSON_ARRAY)
		return def_fail_at(g->r, v->p, "expected an array of the ids of steps");
	needs = arena_alloc(&g->r->d->memory, json_each_count(v), sizeof(*needs), g->r->e);
	if (needs == NULL)
		return -1;
	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		if (resolve_dependency(g->r, &m.value, &needs[n++]) < 0)
			return -1;
	g->r->d->steps[step].needs = needs;
	g->r->d->steps[step].need_count = n;
	return 0;
}

/* ---- Topological order. */

/*
 * Computes all predecessors of a step and marks it as placed.  Returns false if one of its
 * dependencies is not placed yet.
 */
static bool try_to_order_step(struct graph *g, size_t step)
{
	const struct saga_step_def *s = &g->r->d->steps[step];

	for (size_t i = 0; i < s->need_count; i++)
		if (!g->placed[s->needs[i]])
			return false;
	for (size_t i = 0; i < s->need_count; i++) {
		add_predecessor(g, s->needs[i], step);
		inherit_predecessors(g, s->needs[i], step);
	}
	g->placed[step] = true;
	return true;
}

static int order_all_steps(struct graph *g)
{
	size_t left = g->count;
	size_t stuck = 0;

	while (left > 0) {
		size_t before = left;

		for (size_t i = 0; i < g->count; i++)
			if (!g->placed[i] && try_to_order_step(g, i))
				left--;
		if (left == before)
			break;
	}
	if (left == 0)
		return 0;
	while (g->placed[stuck])
		stuck++;
	return def_fail_at(g->r, g->r->needs[stuck].p,
	                   "step '%s' depends on itself through a cycle in 'needs'",
	                   g->r->d->steps[stuck].name);
}

/*
 * Orders all steps that are independent of the pivot before it.  If such a step failed after the
 * pivot, nothing could be undone.
 */
static void order_around_pivot(struct graph *g, size_t pivot)
{
	const struct saga_def *d = g->r->d;

	for (size_t i = 0; i < g->count; i++)
		if (i != pivot && !saga_def_precedes(d, pivot, i))
			add_predecessor(g, i, pivot);
	for (size_t i = 0; i < g->count; i++)
		if (saga_def_precedes(d, pivot, i))
			inherit_predecessors(g, pivot, i);
}

static int check_reference(struct def_reader *r, const struct output_reference *ref)
{
	uint16_t step = saga_def_find_step(r->d, ref->step);
	const char *why = NULL;

	if (step == SAGA_NO_STEP)
		why = "there is no such step";
	else if (r->d->steps[step].output == SAGA_OUTPUT_NONE)
		why = "that step has no 'output'";
	else if (ref->by < r->d->count && !saga_def_precedes(r->d, step, ref->by) &&
	         !(step == ref->by && ref->undoes))
		why = "that step does not come before this one";
	if (why == NULL)
		return 0;
	return def_fail_at(r, ref->at, "cannot use the output of '%.*s': %s", (int)ref->step.len,
	                   ref->step.p, why);
}

static int check_references(struct def_reader *r)
{
	for (const struct output_reference *ref = r->references; ref != NULL; ref = ref->next)
		if (check_reference(r, ref) < 0)
			return -1;
	return 0;
}

static int register_pivot(struct saga_def *d, size_t step, struct err *e)
{
	if (!d->steps[step].pivot)
		return 0;
	if (d->pivot != SAGA_NO_STEP)
		return err_set(e, EBADMSG,
		               "a saga can have only one pivot, but has two: '%s' and '%s'",
		               d->steps[d->pivot].name, d->steps[step].name);
	d->pivot = (uint16_t)step;
	return 0;
}

int def_link_last_step(struct def_reader *r)
{
	size_t last = r->d->count - 1;

	if (depend_on_previous_step(r, last) < 0 || check_references(r) < 0)
		return -1;
	return register_pivot(r->d, last, r->e);
}

/* Builds the matrix d->before, unless no step has `needs`. */
static int build_dependency_matrix(struct graph *g)
{
	struct saga_def *d = g->r->d;
	bool has_needs = false;

	for (size_t i = 0; i < g->count; i++)
		has_needs |= g->r->needs[i].type != JSON_NONE;
	if (!has_needs)
		return 0;
	g->row = (g->count + 63) / 64;
	g->before = arena_alloc(&d->memory, g->count * g->row, sizeof(*g->before), g->r->e);
	g->placed = arena_alloc(&g->r->scratch, g->count, sizeof(*g->placed), g->r->e);
	if (g->before == NULL || g->placed == NULL || order_all_steps(g) < 0)
		return -1;
	d->before = g->before;
	d->row = g->row;
	if (d->pivot != SAGA_NO_STEP)
		order_around_pivot(g, d->pivot);
	return 0;
}

int def_build_graph(struct def_reader *r)
{
	struct graph g = {.r = r, .count = r->d->count};

	for (size_t i = 0; i < g.count; i++)
		if (resolve_dependencies(&g, i) < 0 || register_pivot(r->d, i, r->e) < 0)
			return -1;
	return build_dependency_matrix(&g) < 0 ? -1 : check_references(r);
}
