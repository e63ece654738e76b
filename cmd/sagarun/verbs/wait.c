/* wait: the verb `wait`, which collects the ids of the jobs to wait for. */
#include <string.h>

#include "manage/selection.h"
#include "os/clock.h"
#include "os/wait.h"
#include "store/catalog.h"
#include "store/failures.h"
#include "verbs/verbs.h"

const struct opt wait_options[] = {
    {'w', "wait", "DURATION", NULL, "exit with status 4 after this time; default: no limit"},
    {'q', "quiet", NULL, NULL, "do not report failed jobs or missing workers"},
    SELECTION_OPTIONS,
    {0},
};

/* The jobs that `wait` without ids is about. */
struct job_selection {
	const struct saga_selection *conditions;
	const struct span *parent; /* The job that has submitted them, or NULL for all jobs. */
	uint64_t before_seq;
	uint64_t
	    failed_after_seq; /* Older failures belong to an earlier job with the parent's id. */
	size_t count;
};

static void select_jobs(struct saga_catalog *c, struct job_selection *s, struct buf *ret_ids)
{
	for (size_t i = 0; i < c->count; i++) {
		struct saga_journal *j = catalog_read(c, i);

		if (j == NULL || !journal_is_job(j) || journal_job_order(j) >= s->before_seq ||
		    (s->parent != NULL && !span_is(j->job.request.parent, *s->parent)))
			continue;
		s->count++;
		if (!selection_matches(s->conditions, j))
			continue;
		if (!saga_has_ended(j->saga) ||
		    (j->last_seq > s->failed_after_seq && c->is_open_failure))
			buf_add(ret_ids, j->id, strlen(j->id) + 1);
	}
}

/* Finds children that a summary only counts.  An earlier job with this id may have had some too. */
static bool has_submitted_jobs(const struct saga_journal *j)
{
	struct job_event ev;
	struct job_feed feed;
	struct err ignored;
	bool has = false;
	const bool is_first =
	    evlog_get(j->store, j->job.seq, &ev.frame, &ignored) > 0 && ev.frame.version == 0;

	job_feed_open(&feed, j->store, is_first ? j->job.seq : 0);
	while (!has && job_feed_next(&feed, evlog_durable(j->store), &ev))
		has = !ev.is_removal && ev.kind == SAGA_SUBMITTED &&
		      span_is(saga_find_text(ev.frame.data, "parent"), span_str(j->id));
	job_feed_close(&feed);
	return has;
}

/* Only the name of a removed job is known, so a selection by state or tag cannot include it. */
static bool report_removed_failures(const struct saga_catalog *c, struct evlog *log,
                                    const struct saga_selection *s, bool quiet)
{
	bool has_failures = false;

	for (size_t i = 0; i < c->count && s->states == 0 && s->tags.len == 0; i++) {
		const struct catalog_entry *x = catalog_get(c, i, CATALOG_FAILURES);
		uint32_t count;

		if (x == NULL || (s->name != NULL && strcmp(s->name, x->name.p) != 0))
			continue;
		count = failures_count_removed(log, x->name.p);
		has_failures |= count > 0;
		if (count > 0 && !quiet)
			tool_warn(
			    "%u removed job%s of '%s' had failed; to clear that, run 'sagarun "
			    "abort --failed %s --why TEXT'",
			    count, count == 1 ? "" : "s", x->name.p, x->name.p);
	}
	return has_failures;
}

/*
 * Lists the jobs that are unfinished, or whose failure has not been cleared.  Returns the exit
 * status for the jobs that cannot be listed, because they are damaged or have been removed.
 *
 * A job waits only for its children, or else for its older siblings, so these waits form no cycle.
 */
static int list_open_jobs(struct saga_store *store, const struct saga_selection *conditions,
                          struct wait_request *r)
{
	const struct span own = span_str(r->job);
	struct job_selection s = {.conditions = conditions,
	                          .parent = own.len > 0 ? &own : NULL,
	                          .before_seq = UINT64_MAX};
	bool has_failures = false;
	struct saga_catalog c;
	struct saga_journal j;

	/* To save time, `submit` has not looked for its job in this environment. */
	if (own.len > 0 && tool_env("SAGA_ID") == NULL)
		tool_usage(
		    "cannot find the jobs that '%s' has submitted, because SAGA_ID is not set; "
		    "pass their ids, or use 'submit --wait'",
		    r->job);
	catalog_open(&c, store, CATALOG_SUMMARY);
	if (own.len == 0) {
		select_jobs(&c, &s, &r->ids);
		has_failures = report_removed_failures(&c, store->log, conditions, r->quiet);
	} else {
		read_saga(&j, store->log, r->job);
		s.failed_after_seq = j.job.seq;
		select_jobs(&c, &s, &r->ids);
		if (s.count == 0 && !has_submitted_jobs(&j)) {
			s = (struct job_selection){.conditions = conditions,
			                           .parent = &j.job.request.parent,
			                           .before_seq = journal_job_order(&j)};
			select_jobs(&c, &s, &r->ids);
		}
		journal_done(&j);
	}
	catalog_close(&c);
	return c.status == TOOL_OK && has_failures ? TOOL_NO : c.status;
}

static void add_waited_id(void *arg, struct saga_journal *j)
{
	struct wait_request *r = arg;

	if (strcmp(j->id, r->job) != 0)
		buf_add(&r->ids, j->id, strlen(j->id) + 1);
}

/* Sets r->ids.  Returns the exit status for the jobs that cannot be listed. */
static int list_waited_jobs(struct saga_store *store, const struct saga_selection *s,
                            struct wait_request *r)
{
	int status = TOOL_OK;

	if (!s->has_ids && !selection_needs_finished_sagas(s))
		status = list_open_jobs(store, s, r);
	else if (selection_has_conditions(s))
		status = selection_each(s, store, add_waited_id, r);
	else
		buf_add(&r->ids, s->ids.data, s->ids.len);
	/* A name that has never had a worker has no finished jobs either. */
	if (r->ids.len == 0 && status == TOOL_OK && s->name != NULL && !s->has_ids &&
	    !has_had_worker(store, s->name))
		tool_dief(TOOL_NOINPUT,
		          "no job named '%s' is selected, and that name has never had a worker; "
		          "see 'sagarun queues'",
		          s->name);
	return status;
}

int sagarun_wait(struct opts *o)
{
	struct saga_selection selection = {0};
	struct wait_request request = {.deadline_ns = WAIT_FOREVER};
	struct saga_store store;
	int listed, status;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == 'w')
			request.deadline_ns = clock_mono_ns() + opts_duration_ns(o);
		else if (!selection_parse_option(&selection, o, id))
			request.quiet = true;
	request.json = o->json;
	selection_add_operands(&selection, o, request.deadline_ns);
	if (selection.has_ids && selection.ids.len == 0 && !request.quiet)
		tool_warn("there are no ids on standard input, so there is nothing to wait for");
	/* The store is opened last, because the `submit` that prints the ids may create it. */
	saga_store_open_until(&store, request.deadline_ns);
	find_enclosing_job(store.log, request.job);
	selection_expand_operands(&selection, o, store.log);
	listed = list_waited_jobs(&store, &selection, &request);
	status = wait_for_jobs(&store, &request);
	buf_done(&request.ids);
	selection_done(&selection);
	saga_store_done(&store);
	return listed > TOOL_NO || status == TOOL_OK ? listed : status;
}
