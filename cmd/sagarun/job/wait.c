/* wait: the verb `wait`, which collects the ids of the jobs to wait for. */
#include <string.h>

#include "catalog.h"
#include "job/job.h"
#include "os/clock.h"
#include "os/wait.h"

const struct opt wait_options[] = {
    {'w', "wait", "DURATION", NULL, "exit with status 4 after this time; default: no limit"},
    {'q', "quiet", NULL, NULL, "do not report failed jobs or missing workers"},
    {0},
};

static void read_ids_from_stdin(struct wait_request *r)
{
	struct stdin_lines reader = {.separator = '\n', .max = SAGA_ID_MAX};
	enum line_result result;
	struct span id;

	while ((result = stdin_lines_next(&reader, r->deadline_ns, &id)) != LINE_END) {
		if (result == LINE_TIMEOUT)
			tool_dief(STATUS_SUSPENDED, "the list of ids has not ended in time");
		if (!saga_id_is_valid(id.p, id.len))
			tool_dief(TOOL_DATA,
			          "line %zu: '%.*s' is not the id of a job; give each id a line of "
			          "its own",
			          reader.number, (int)(id.len < 60 ? id.len : 60), id.p);
		buf_add(&r->ids, id.p, id.len);
		buf_add_char(&r->ids, '\0');
	}
	if (r->ids.len == 0 && !r->quiet)
		tool_warn("there are no ids on standard input, so there is nothing to wait for");
	buf_done(&reader.text);
}

/* The jobs that `wait` without ids is about. */
struct job_selection {
	const struct span *parent; /* The job that has submitted them, or NULL for all jobs. */
	uint64_t before_seq;
	size_t count, failed;
};

static void select_jobs(struct saga_catalog *c, struct job_selection *s, struct buf *ret_unfinished)
{
	for (size_t i = 0; i < c->count; i++) {
		struct saga_journal *j = catalog_read(c, i);

		if (j == NULL || !journal_is_job(j) || j->job.seq >= s->before_seq ||
		    (s->parent != NULL && !span_is(j->job.request.parent, *s->parent)))
			continue;
		if (!saga_has_ended(j->saga))
			buf_add(ret_unfinished, j->id, strlen(j->id) + 1);
		s->failed += c->is_open_failure || has_job_failed(j);
		s->count++;
	}
}

/* Finds children that a summary only counts.  An earlier job with this id may have had some too. */
static bool has_submitted_jobs(const struct saga_journal *j)
{
	struct job_request request;
	struct job_event ev;
	struct job_feed feed;
	struct err ignored;
	bool has = false;
	const bool is_first =
	    evlog_get(j->store, j->job.seq, &ev.frame, &ignored) > 0 && ev.frame.version == 0;

	job_feed_open(&feed, j->store, is_first ? j->job.seq : 0);
	while (!has && job_feed_next(&feed, evlog_durable(j->store), &ev))
		has = !ev.is_removal && ev.kind == SAGA_SUBMITTED &&
		      job_request_decode(ev.frame.data, &request, &ignored) == 0 &&
		      span_is(request.parent, span_str(j->id));
	job_feed_close(&feed);
	return has;
}

/*
 * Lists the jobs that have not ended.  Returns the exit status for journals that cannot be read.
 * A job waits only for its children, or else for its older siblings, so these waits form no cycle.
 */
static int list_unfinished_jobs(struct saga_store *store, struct wait_request *r)
{
	const struct span own = span_str(r->job);
	struct job_selection s = {.parent = own.len > 0 ? &own : NULL, .before_seq = UINT64_MAX};
	struct saga_catalog c;
	struct saga_journal j;

	/* To save time, `submit` has not looked for its job in this environment. */
	if (own.len > 0 && tool_env("SAGA_ID") == NULL)
		tool_usage(
		    "cannot find the jobs that '%s' has submitted, because SAGA_ID is not set; "
		    "pass their ids, or use 'submit --wait'",
		    r->job);
	catalog_open(&c, store, CATALOG_SUMMARY);
	select_jobs(&c, &s, &r->ids);
	if (own.len > 0 && s.count == 0) {
		read_saga(&j, store->log, r->job);
		s.parent = &j.job.request.parent;
		s.before_seq = j.job.seq;
		if (!has_submitted_jobs(&j))
			select_jobs(&c, &s, &r->ids);
		journal_done(&j);
	}
	if (s.failed > 0 && !r->quiet)
		tool_warn("the exit status ignores %zu job%s that had already failed (see 'sagarun "
		          "list --state failed'); pass the ids, or use 'submit --wait'",
		          s.failed, s.failed == 1 ? "" : "s");
	catalog_close(&c);
	return c.status;
}

int sagarun_wait(struct opts *o)
{
	struct wait_request request = {.deadline_ns = WAIT_FOREVER};
	const char *store_url = NULL;
	struct saga_store store;
	int listed = TOOL_OK;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			store_url = o->arg;
		else if (id == 'w')
			request.deadline_ns = clock_mono_ns() + opts_duration_ns(o);
		else
			request.quiet = true;
	request.json = o->json;
	for (char **id = o->operands; *id != NULL; id++)
		if (strcmp(*id, "-") == 0) {
			read_ids_from_stdin(&request);
		} else {
			check_saga_id(*id);
			buf_add(&request.ids, *id, strlen(*id) + 1);
		}
	/* The store is opened last, because the `submit` that prints the ids may create it. */
	saga_store_open_until(&store, store_url, request.deadline_ns);
	find_enclosing_job(store.log, request.job);
	if (o->operand_count == 0)
		listed = list_unfinished_jobs(&store, &request);
	status = wait_for_jobs(&store, &request);
	buf_done(&request.ids);
	saga_store_done(&store);
	return listed != TOOL_OK ? listed : status;
}
