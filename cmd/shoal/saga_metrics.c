/* saga_metrics: the gauges of sagas and queued jobs, for each name of a definition or queue. */
#include <stdlib.h>

#include "base/count.h"
#include "base/text.h"
#include "host/store.h"
#include "metrics.h"
#include "os/clock.h"

/* Further names are merged, so that generated names cannot flood Prometheus with series. */
#define SAGA_NAMES_MAX 200
#define OTHER_NAMES    "(other)"

/* The states up to STATE_QUEUED do not count as open, because no step has to run now. */
enum { STATE_QUEUED = 2 };
static const char *const states[] = {"committed", "undone",  "queued",  "open",
                                     "running",   "waiting", "undoing", "stuck"};

struct saga_group {
	struct span name; /* Borrowed from the listing. */
	const char *label;
	size_t in_state[COUNT(states)];
	size_t without_worker;
	int64_t open_s, no_worker_s;
};

struct saga_groups {
	struct saga_group *at; /* Has room for SAGA_NAMES_MAX names and for OTHER_NAMES. */
	size_t count;
	int64_t now_ns;
};

static struct saga_group *find_or_add_group(struct saga_groups *all, struct span name)
{
	struct saga_group *g;

	for (size_t i = 0; i < all->count; i++)
		if (i == SAGA_NAMES_MAX || span_is(all->at[i].name, name))
			return &all->at[i];
	g = &all->at[all->count];
	g->name = all->count++ < SAGA_NAMES_MAX ? name : span_str(OTHER_NAMES);
	g->label = keep_printable(g->name);
	return g;
}

bool raise_age(int64_t *age_s, struct span time, int64_t now_ns)
{
	struct err ignored;
	int64_t since_ns, seconds;

	if (text_get_time(time.p, time.len, &since_ns, &ignored) < 0)
		return false;
	seconds = now_ns / CLOCK_NS_PER_SEC - since_ns / CLOCK_NS_PER_SEC;
	if (seconds > *age_s)
		*age_s = seconds;
	return true;
}

static void count_saga(struct saga_groups *all, const struct json_doc *d)
{
	struct saga_group *g = find_or_add_group(all, raw_string_member(d, "saga"));
	size_t state = 0;

	/* Instead of finished sagas, the listing has their number under the name of their state. */
	for (size_t i = 0; i < STATE_QUEUED; i++)
		g->in_state[i] += (size_t)number_member_or_zero(d, states[i]);
	while (state < COUNT(states) && !member_equals_string(d, "state", states[state]))
		state++;
	if (state < COUNT(states))
		g->in_state[state]++;
	if (state > STATE_QUEUED)
		(void)raise_age(&g->open_s, raw_string_member(d, "since"), all->now_ns);
	g->without_worker +=
	    raise_age(&g->no_worker_s, raw_string_member(d, "no_worker_since"), all->now_ns);
}

static void put_group_sample(struct gauge *gauge, double value, const char *store,
                             const struct saga_group *g)
{
	gauge_put(gauge, value, (const char *[]){"store", store, "saga", g->label, NULL});
}

static void put_saga_gauges(const char *store, const struct saga_groups *all)
{
	struct gauge sagas = {.name = "sagarun_sagas", .help = "Sagas and jobs in each state."};
	struct gauge oldest = {.name = "sagarun_oldest_open_seconds",
	                       .help =
	                           "Longest time since a started, unfinished saga last changed."};
	struct gauge unserved = {.name = "sagarun_jobs_without_worker",
	                         .help = "Due jobs that no running worker would take."};
	struct gauge waited = {.name = "sagarun_no_worker_seconds",
	                       .help = "Longest time that a due job has had no worker."};

	for (const struct saga_group *g = all->at; g < all->at + all->count; g++) {
		for (size_t k = 0; k < COUNT(states); k++)
			gauge_put(&sagas, (double)g->in_state[k],
			          (const char *[]){"store", store, "saga", g->label, "state",
			                           states[k], NULL});
		put_group_sample(&oldest, (double)g->open_s, store, g);
		put_group_sample(&unserved, (double)g->without_worker, store, g);
		put_group_sample(&waited, (double)g->no_worker_s, store, g);
	}
}

void put_saga_metrics(const char *store, const char *listing)
{
	struct saga_groups all = {.at = tool_alloc(SAGA_NAMES_MAX + 1, sizeof(*all.at)),
	                          .now_ns = clock_wall_ns()};
	struct json_doc d;

	while (next_tool_output_object(&listing, &d))
		count_saga(&all, &d);
	put_saga_gauges(store, &all);
	free(all.at);
}
