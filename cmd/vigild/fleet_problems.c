/*
 * fleet_problems: lists the open problems of all hosts and jobs for /v1/problems.
 *
 * Unlike the iterators of vigil/table/jobs.h, the list includes muted problems.  The jobs of a host
 * that is gone are omitted, because their state is outdated.  So are the problems of its nodes.
 */

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/json/json_out.h"
#include "vigil/member.h"
#include "vigild.h"

/* An open incident of one host or job. */
struct problem_finding {
	struct incident_ref ref;
	size_t position; /* The order in the table. */
};

/* The findings of one problem.  There are several if hosts have examined the same store. */
struct fleet_problem {
	const struct problem_finding *findings;
	size_t count;
	int64_t since_ns, notified_ns;
	int64_t muted_ns; /* When the first of its mutes ends, or 0 if a finding is not muted. */
	bool is_muted_alone, is_job_muted;
};

/* ---- Collecting the findings, as an array in a buffer */

static void add_finding_if_open(struct buf *list, struct incident_ref ref)
{
	if (incident_is_open(ref.incident))
		buf_add(list, &(struct problem_finding){ref, list->len},
		        sizeof(struct problem_finding));
}

static void add_host_findings(struct buf *list, const struct host_entry *host)
{
	struct incident_ref ref;

	for (size_t slot = 0; host_incident_at(host, slot, &ref); slot++)
		add_finding_if_open(list, ref);
}

static void add_job_findings(struct buf *list, const struct job_entry *job, bool wants_all)
{
	struct incident_ref ref;

	for (size_t slot = 0; job_incident_at(job, slot, &ref); slot++) {
		const struct host_entry *node_host = wants_all ? NULL : incident_node_host(&ref);

		if (node_host == NULL || !incident_is_open(&node_host->gone))
			add_finding_if_open(list, ref);
	}
}

static void add_selected_findings(struct buf *list, const struct jobs *jobs,
                                  const struct problem_query *q)
{
	if (q->job != NULL) {
		struct incident_ref gone;

		(void)host_incident_at(q->job->host, 0, &gone);
		add_finding_if_open(list, gone);
		add_job_findings(list, q->job, true);
		return;
	}
	for (size_t i = 0; i < jobs_host_count(jobs); i++)
		if (q->host == NULL || q->host == jobs_host_at(jobs, i))
			add_host_findings(list, jobs_host_at(jobs, i));
	for (size_t i = 0; i < jobs_count(jobs); i++) {
		const struct job_entry *job = jobs_at(jobs, i);

		if ((q->host == NULL || job_has_host(job, span_str(q->host->name))) &&
		    !incident_is_open(&job->host->gone))
			add_job_findings(list, job, q->host != NULL);
	}
}

/* ---- Merging and sorting */

static bool is_shared_finding(const struct problem_finding *f)
{
	return f->ref.problem != NULL && f->ref.problem->scope[0] != '\0';
}

static int compare_scopes_and_ids(const struct problem_finding *x, const struct problem_finding *y)
{
	int order;

	if (!is_shared_finding(x) || !is_shared_finding(y))
		return is_shared_finding(x) - is_shared_finding(y);
	order = strcmp(x->ref.problem->scope, y->ref.problem->scope);
	return order != 0 ? order : strcmp(x->ref.problem->id, y->ref.problem->id);
}

static int compare_finding_positions(const struct problem_finding *x,
                                     const struct problem_finding *y)
{
	return (x->position > y->position) - (x->position < y->position);
}

static int compare_findings(const void *a, const void *b)
{
	const int order = compare_scopes_and_ids(a, b);

	return order != 0 ? order : compare_finding_positions(a, b);
}

/* Sorts muted problems last, and otherwise the newest problem first. */
static int compare_fleet_problems(const void *a, const void *b)
{
	const struct fleet_problem *x = a, *y = b;

	if ((x->muted_ns != 0) != (y->muted_ns != 0))
		return x->muted_ns != 0 ? 1 : -1;
	if (x->since_ns != y->since_ns)
		return x->since_ns > y->since_ns ? -1 : 1;
	return compare_finding_positions(x->findings, y->findings);
}

static void merge_finding(struct fleet_problem *p, const struct incident_ref *ref, int64_t now_ns)
{
	const struct host_entry *node_host = incident_node_host(ref);
	int64_t muted_ns =
	    ref->job != NULL ? job_muted_until(ref->job) : host_muted_until(ref->host);

	muted_ns = MAX(muted_ns, node_host != NULL ? host_muted_until(node_host) : 0);
	if (p->count == 0 || ref->incident->since_ns < p->since_ns)
		p->since_ns = ref->incident->since_ns;
	if (!p->is_muted_alone && (p->count == 0 || muted_ns < p->muted_ns))
		p->muted_ns = muted_ns > now_ns ? muted_ns : 0;
	/* A host that has found the problem after it was muted does not end that mute. */
	if (ref->incident->muted_until_ns > now_ns) {
		p->muted_ns = ref->incident->muted_until_ns;
		p->is_muted_alone = true;
	}
	p->is_job_muted |= ref->job != NULL && ref->job->mute.until_ns > now_ns;
	if (ref->incident->notified_ns > p->notified_ns)
		p->notified_ns = ref->incident->notified_ns;
	p->count++;
}

/*
 * Fills the zeroed array `ret`, which has room for all findings.  Returns the number of problems.
 */
static size_t merge_findings(struct buf *list, int64_t now_ns, struct fleet_problem *ret)
{
	struct problem_finding *items = (void *)list->data;
	size_t count = 0;

	if (list->len > 0)
		qsort(items, list->len / sizeof(*items), sizeof(*items), compare_findings);
	for (size_t i = 0; i < list->len / sizeof(*items); i++) {
		const struct problem_finding *f = &items[i];

		if (i == 0 || !is_shared_finding(f) || compare_scopes_and_ids(f, f - 1) != 0)
			ret[count++].findings = f;
		merge_finding(&ret[count - 1], &f->ref, now_ns);
	}
	qsort(ret, count, sizeof(*ret), compare_fleet_problems);
	return count;
}

/* ---- JSON */

/* The text contains no times, because the page shows all times in the zone of the browser. */
static void put_problem_text(struct buf *b, const struct incident_ref *ref)
{
	static const char *const texts[INCIDENT_KINDS] = {
	    [INCIDENT_LATE] = "has not started on time",
	    [INCIDENT_MISSED] = "was due during a downtime, and has not started since",
	    [INCIDENT_HUNG] = "a run has taken too long",
	    [INCIDENT_FAILED] = "has failed",
	    [INCIDENT_FLAPPING] = "alternates between failure and success",
	    [INCIDENT_GONE] = "does not report",
	    [INCIDENT_LISTED] = ""};

	if (ref->problem != NULL) {
		buf_add_str(b, ref->problem->text);
	} else if (ref->host_problem != NULL) {
		buf_add_str(b, ref->host_problem->text);
	} else if (ref->job != NULL && ref->kind == INCIDENT_FAILED &&
	           ref->job->failure.count > 0) {
		job_put_failure_cause(b, &ref->job->failure);
		if (ref->job->failure.count > 1)
			buf_printf(b, "; %u times in a row", ref->job->failure.count);
	} else if (ref->job != NULL && ref->kind == INCIDENT_LATE &&
	           job_is_late_by_skips(ref->job)) {
		buf_add_str(b, "was skipped: ");
		job_put_skip_reason(b, ref->job);
	} else {
		buf_add_str(b, texts[ref->kind]);
	}
}

/* The findings are in the order of the table, so the findings of each host are adjacent. */
static void put_problem_hosts(struct buf *b, const struct fleet_problem *p)
{
	size_t count = 0;

	member_begin_array(b, "hosts");
	for (size_t i = 0; i < p->count; i++) {
		const struct host_entry *host = p->findings[i].ref.host;

		if (i > 0 && host == p->findings[i - 1].ref.host)
			continue;
		/* A valid host name contains no character that JSON would escape. */
		if (count++ < FLEET_PROBLEM_HOSTS_MAX)
			buf_printf(b, "%s\"%s\"", i > 0 ? "," : "", host->name);
	}
	buf_add_char(b, ']');
	json_add_u64(b, "host_count", count);
}

static void put_fleet_problem(struct buf *b, struct job_store *store, const struct fleet_problem *p)
{
	const struct incident_ref *ref = &p->findings->ref;
	struct buf text = {0};

	member_begin_element(b);
	json_add_str(b, "kind",
	             ref->kind == INCIDENT_LISTED ? "problem" : incident_kind_name(ref->kind));
	put_problem_hosts(b, p);
	if (ref->job != NULL) {
		json_add_str(b, "user", ref->job->user);
		json_add_str(b, "job", ref->job->name);
	}
	if (ref->problem != NULL) {
		json_add_str(b, "id", ref->problem->id);
		overview_put_details(b, store, ref);
	}
	if (ref->host_problem != NULL)
		json_add_str(b, "id", ref->host_problem->name);
	put_problem_text(&text, ref);
	member_put_text(b, "text", buf_span(&text));
	member_put_time(b, "since", p->since_ns);
	member_put_time(b, "told", p->notified_ns);
	member_put_time(b, "muted", p->muted_ns);
	member_put_true(b, "muted_alone", p->is_muted_alone);
	member_put_true(b, "muted_job", p->is_job_muted);
	buf_add_char(b, '}');
	b->failed |= text.failed;
	buf_done(&text);
}

static void put_problem_members(struct buf *b, struct job_store *store,
                                const struct fleet_problem *problems, size_t count,
                                size_t count_max)
{
	size_t muted = 0;
	int64_t since_ns = 0;

	for (size_t i = 0; i < count; i++)
		if (problems[i].muted_ns != 0)
			muted++;
		else if (since_ns == 0 || problems[i].since_ns < since_ns)
			since_ns = problems[i].since_ns;
	json_add_u64(b, "count", count);
	json_add_u64(b, "muted_count", muted);
	member_put_time(b, "since", since_ns);
	member_begin_array(b, "problems");
	for (size_t i = 0; i < count && i < count_max; i++)
		put_fleet_problem(b, store, &problems[i]);
	buf_add_char(b, ']');
}

void fleet_problems_put(struct buf *b, struct job_store *store, const struct problem_query *q)
{
	struct buf list = {0};
	struct fleet_problem *problems;

	add_selected_findings(&list, store->jobs, q);
	problems = calloc(list.len / sizeof(struct problem_finding) + 1, sizeof(*problems));
	b->failed |= problems == NULL || list.failed;
	if (problems != NULL)
		put_problem_members(b, store, problems, merge_findings(&list, q->now_ns, problems),
		                    q->count_max);
	buf_done(&list);
	free(problems);
}
