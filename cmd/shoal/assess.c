/* assess: derives the state and the problems of each part from the output of its tools. */
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/printable.h"
#include "base/stall.h"
#include "base/text.h"
#include "os/clock.h"
#include "problems.h"
#include "shoal.h"
#include "tool/out.h"
#include "tool/tool.h"

/* The next checks retry a message, so a short outage of a receiver is not a problem. */
#define PENDING_GRACE_NS (600 * CLOCK_NS_PER_SEC)

uint64_t max_lag = 1000;
bool has_max_lag;
int64_t max_age_ns = STALL_DEFAULT_NS;

static bool has_waited_for(struct span since, int64_t limit_ns)
{
	struct err ignored;
	int64_t since_ns;

	return text_get_time(since.p, since.len, &since_ns, &ignored) == 0 &&
	       stall_is_overdue(since_ns, limit_ns, clock_wall_ns());
}

/*
 * ---- Queue jobs with the same symptom are reported as one problem for each job name
 *
 * A missing worker or a broken command affects all jobs of a name, and there may be many thousands.
 * A zero-initialized list is empty.  These functions exit if memory runs out.
 */

/* The spans are borrowed. */
struct affected_job {
	struct span name, id;
	struct span since; /* When the symptom began, as an RFC 3339 time in UTC. */
};

struct job_groups {
	struct affected_job *jobs;
	size_t count, capacity;
};

struct job_symptom {
	const char *kind; /* The first part of the problem's id. */
	/* The text after "1 job of 'NAME'" and "2 jobs of 'NAME'". */
	const char *singular, *plural;
	/* A name is reported once its oldest job has had the symptom this long. */
	int64_t grace_ns;
	bool is_of_sagas;
	/* If not NULL, appends how to resolve the problem. */
	void (*put_advice)(struct buf *to, struct span name);
};

static void job_groups_add(struct job_groups *g, struct affected_job job)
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

static void add_job_group_problem(const struct affected_job *oldest, size_t count,
                                  const struct job_symptom *s, struct problems *to)
{
	struct problem *p = problems_add(to, span_str(s->kind), oldest->name);

	buf_printf(&p->text, "%zu %s%s of '", count, s->is_of_sagas ? "saga" : "job",
	           count == 1 ? "" : "s");
	printable_add(&p->text, oldest->name.p, oldest->name.len);
	buf_printf(&p->text, "' %s: sagarun status ", count == 1 ? s->singular : s->plural);
	printable_add(&p->text, oldest->id.p, oldest->id.len);
	if (s->put_advice != NULL)
		s->put_advice(&p->text, oldest->name);
}

/* Adds a problem for each name, with the number of its jobs and the id of the oldest job. */
static void job_groups_report(struct job_groups *g, const struct job_symptom *s,
                              struct problems *to)
{
	if (g->count == 0)
		return;
	qsort(g->jobs, g->count, sizeof(*g->jobs), compare_affected_jobs);
	for (size_t first = 0, end = 0; first < g->count; first = end) {
		while (end < g->count && span_is(g->jobs[end].name, g->jobs[first].name))
			end++;
		if (s->grace_ns == 0 || has_waited_for(g->jobs[first].since, s->grace_ns))
			add_job_group_problem(&g->jobs[first], end - first, s, to);
	}
}

static void job_groups_done(struct job_groups *g)
{
	free(g->jobs);
	*g = (struct job_groups){0};
}

static const char *count_plural_suffix(uint64_t count)
{
	return count == 1 ? "" : "s";
}

/* ---- Creating problems. */

/*
 * Adds a problem about a named object.  The name is the member `key` of d.  It becomes part of the
 * problem's id, and follows `noun` at the start of the text.
 */
static struct problem *add_named_problem(struct part_report *r, const char *kind, const char *noun,
                                         const struct json_doc *d, const char *key)
{
	struct problem *p = problems_add(&r->problems, span_str(kind), raw_string_member(d, key));

	buf_printf(&p->text, "%s ", noun);
	add_printable_member(&p->text, d, key);
	return p;
}

static const char *describe_failure(const struct tool_call *q)
{
	return q->status == TOOL_NOPERM ? "permission denied" : "no reply";
}

/*
 * Adds a problem for a tool that failed.  All failures of a tool share one id, because the error
 * often changes in the course of an outage.  Only permission and configuration errors get separate
 * ids.  A tool that exits with status 1 has finished its work, so its messages count as warnings.
 */
static struct problem *add_failure_problem(struct part_report *r, const char *kind, int status)
{
	struct problem *p;

	if (status == TOOL_NO)
		kind = "warning";
	else if (status == TOOL_NOPERM)
		kind = "denied";
	else if (status == TOOL_CONFIG || status == TOOL_USAGE)
		kind = "config";
	p = problems_add(&r->problems, span_str(kind), span_str(""));
	p->is_partial = status != TOOL_NO;
	return p;
}

/*
 * If the tool failed, adds a problem for each of its messages.  An indented line continues the
 * previous message.
 */
static void add_problems_from_stderr(struct part_report *r, const struct tool_call *q,
                                     const char *kind)
{
	struct problem *p = NULL;
	struct span line;

	if (q->status == 0)
		return;
	for (const char *at = q->messages.data; next_tool_output_line(&at, &line);) {
		const size_t blanks = strspn(line.p, " \t");

		if (blanks >= line.len)
			continue;
		if (blanks > 0 && p != NULL)
			buf_add_str(&p->text, ": ");
		else
			p = add_failure_problem(r, kind, q->status);
		printable_add(&p->text, line.p + blanks, line.len - blanks);
	}
	if (p == NULL && r->problems.count == 0)
		buf_printf(&add_failure_problem(r, kind, q->status)->text, "%s %s: exit %d",
		           q->argv[0], q->argv[1], q->status);
	/*
	 * Mark the list as incomplete: the tool may have been killed in the middle of its output.
	 */
	else if (p == NULL && q->status != TOOL_NO)
		r->problems.items[0].is_partial = true;
}

/*
 * Adds the problems that a tool reports itself, as lines of JSON in the format of
 * tool/report/finding.h.
 */
static void add_problems_from_findings(struct part_report *r, const struct tool_call *q)
{
	struct json_doc d;

	for (const char *rest = q->out; next_tool_output_object(&rest, &d);) {
		struct problem *p;

		if (raw_string_member(&d, "id").len == 0)
			continue;
		p = problems_add(&r->problems, raw_string_member(&d, "id"), span_str(""));
		p->is_partial = is_member_true(&d, "partial");
		if (has_member_of_type(&d, "node", JSON_STRING))
			add_printable_member(&p->node, &d, "node");
		if (has_member_of_type(&d, "about", JSON_STRING)) {
			add_printable_member(&p->text, &d, "about");
			buf_add_str(&p->text, ": ");
		}
		add_printable_member(&p->text, &d, "text");
		if (has_member_of_type(&d, "remedy", JSON_STRING)) {
			buf_add(&p->title, p->text.data, p->text.len);
			add_printable_member(&p->advice, &d, "remedy");
			buf_add_str(&p->text, ": ");
			add_printable_member(&p->text, &d, "remedy");
		}
	}
}

/*
 * Adds the problems of a tool that has listed `count` objects.  Returns false, and sets the part's
 * state, if the tool failed without listing any object.
 */
static bool check_listing(struct part_report *r, const struct tool_call *q, size_t count)
{
	add_problems_from_stderr(r, q, "unavailable");
	if (count > 0 || q->status == 0)
		return true;
	buf_add_str(&r->state, "cannot be read");
	return false;
}

/* ---- The parts. */

/*
 * A cluster in which no member replies gets the same problem id as a cluster without a leader,
 * because it is the same outage.
 */
void assess_raftd(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	struct json_each it;
	struct json_member m;
	struct json_value members;
	size_t up = 0, count = 0;

	add_problems_from_findings(r, &q[1]);
	add_problems_from_stderr(r, &q[1], "no-leader");
	if (!next_tool_output_object(&rest, &d)) {
		buf_add_str(&r->state, describe_failure(&q[0]));
		if (r->problems.count == 0)
			add_problems_from_stderr(r, &q[0], "no-leader");
		return;
	}
	members = json_each_find(&d.value, "members");
	json_each_begin(&it, &members);
	for (; json_each_next(&it, &m); count++) {
		const struct json_value link = json_each_find(&m.value, "link");

		up += json_string_is(&link, "up");
	}
	buf_printf(&r->state, "%zu of %zu members up, ", up, count);
	if (raw_string_member(&d, "leader").len == 0) {
		buf_add_str(&r->state, "no leader");
	} else {
		add_printable_member(&r->state, &d, "leader");
		buf_add_str(&r->state, " is the leader");
	}
}

void assess_chordd(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;

	add_problems_from_findings(r, &q[0]);
	add_problems_from_stderr(r, &q[0], "unavailable");
	if (!next_tool_output_object(&rest, &d))
		buf_add_str(&r->state, describe_failure(&q[0]));
	else if (has_member_of_type(&d, "nodes", JSON_NUMBER))
		buf_printf(&r->state, "%ju nodes, %ju records, %ju copies of each",
		           (uintmax_t)number_member_or_zero(&d, "nodes"),
		           (uintmax_t)number_member_or_zero(&d, "records"),
		           (uintmax_t)number_member_or_zero(&d, "copies"));
	else
		add_printable_member(&r->state, &d, "text");
}

bool is_users_lock(const struct json_doc *d)
{
	return raw_string_member(d, "name").len > 0 &&
	       !member_equals_string(d, "name", "dlock-doctor");
}

void assess_dlock(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[1].out;
	struct json_doc d;
	size_t held = 0;

	add_problems_from_findings(r, &q[0]);
	if (r->problems.count == 0)
		add_problems_from_stderr(r, &q[0], "unavailable");
	if (q[1].argv[0] == NULL)
		return;
	while (next_tool_output_object(&rest, &d))
		held += is_users_lock(&d);
	if (q[1].status == 0)
		buf_printf(&r->state, "%zu held", held);
	else
		buf_add_str(&r->state, describe_failure(&q[1]));
	if (r->problems.count == 0)
		add_problems_from_stderr(r, &q[1], "unavailable");
}

/* Returns true if the consumer selects few of the events, or is working through them. */
static bool is_lag_harmless(const struct json_doc *d)
{
	const struct span since = raw_string_member(d, "waiting_since");

	if (has_member_of_type(d, "pending", JSON_NUMBER))
		return number_member_or_zero(d, "pending") <= max_lag;
	return is_member_true(d, "held") && number_member_or_zero(d, "tries") == 0 &&
	       since.len > 0 && !has_waited_for(since, STALL_NO_WORKER_NS);
}

static void assess_cursor(struct part_report *r, const struct json_doc *d, struct span *previous)
{
	const struct span cursor = raw_string_member(d, "name");
	const struct span name = {cursor.p, strcspn(cursor.p, "@\"")};
	const uint64_t lag = number_member_or_zero(d, "lag"),
		       parked = number_member_or_zero(d, "parked");
	struct problem *p;

	if (lag > max_lag && (has_max_lag || !is_lag_harmless(d))) {
		p = add_named_problem(r, "lag", "consumer", d, "name");
		buf_printf(&p->text, " is %ju events behind", (uintmax_t)lag);
	}
	/* Both symptoms share an id, so that a consumer that has stopped causes only one alert. */
	if (has_waited_for(raw_string_member(d, "waiting_since"), max_age_ns)) {
		p = add_named_problem(r, "lag", "consumer", d, "name");
		buf_add_str(&p->text, " is stalled: events have been waiting since ");
		add_printable_member(&p->text, d, "waiting_since");
		buf_add_str(&p->text, "; run it, or remove it with 'evlog cursor rm'");
	}
	if (has_waited_for(raw_string_member(d, "absent_since"), max_age_ns)) {
		p = add_named_problem(r, "lag", "consumer", d, "absent");
		buf_add_str(&p->text, " has never run: events have been waiting since ");
		add_printable_member(&p->text, d, "absent_since");
		buf_add_str(&p->text, "; start all members of its group");
	}
	/*
	 * The cursors of a group are listed together and share their parked events.  The problem
	 * has the id of the first cursor, because open alerts refer to cursors.
	 */
	if (parked > 0 && !span_is(name, *previous)) {
		p = problems_add(&r->problems, span_str("parked"), cursor);
		buf_printf(&p->text,
		           "consumer %.*s has parked %ju events: evlog read '$parked-%.*s'",
		           (int)name.len, name.p, (uintmax_t)parked, (int)name.len, name.p);
	}
	*previous = name;
}

void assess_evlog(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	const char *failure = "unavailable";
	struct json_doc d;
	uint64_t events, streams;
	struct span previous = span_str("");
	size_t consumers = 0;

	if (!next_tool_output_object(&rest, &d)) {
		buf_add_str(&r->state, "cannot be read");
		add_problems_from_stderr(r, &q[0], failure);
		return;
	}
	events = number_member_or_zero(&d, "events");
	streams = number_member_or_zero(&d, "streams");
	buf_printf(&r->state, "%ju event%s, %ju stream%s", (uintmax_t)events,
	           count_plural_suffix(events), (uintmax_t)streams, count_plural_suffix(streams));
	if (is_member_true(&d, "damaged")) {
		failure = "damaged";
		buf_add_str(&problems_add(&r->problems, span_str(failure), span_str(""))->text,
		            "the store is damaged: see evlog-recovery(7)");
	} else if (number_member_or_zero(&d, "poison") != 0) {
		failure = "damaged";
		buf_add_str(&problems_add(&r->problems, span_str(failure), span_str(""))->text,
		            "a sync has failed, so all writes are refused: see evlog-recovery(7)");
	}
	rest = q[1].out;
	for (; next_tool_output_object(&rest, &d); consumers++)
		assess_cursor(r, &d, &previous);
	add_problems_from_stderr(r, &q[1], failure);
	if (consumers > 0)
		buf_printf(&r->state, ", %zu consumer%s", consumers,
		           count_plural_suffix(consumers));
}

struct saga_counts {
	size_t all, open, stuck, queued, removed_failures;
	struct job_groups stuck_jobs, unserved_jobs, stalled_jobs, failed_jobs;
	struct job_groups stalled_sagas, hung_sagas;
};

static void add_affected_job(struct job_groups *g, const struct json_doc *d, const char *since_key)
{
	job_groups_add(g, (struct affected_job){.name = raw_string_member(d, "saga"),
	                                        .id = raw_string_member(d, "id"),
	                                        .since = raw_string_member(d, since_key)});
}

static void add_stuck_saga_problem(struct part_report *r, const struct json_doc *d)
{
	struct problem *p = add_named_problem(r, "stuck", "saga", d, "id");
	const struct span since = raw_string_member(d, "since");
	const struct span name = raw_string_member(d, "saga"), step = raw_string_member(d, "step");
	const char *place = is_member_true(d, "undo") ? " while undoing step " : " at step ";

	buf_add_str(&p->text, " is stuck: sagarun status ");
	add_printable_member(&p->text, d, "id");
	buf_add(&p->since, since.p, since.len);
	buf_printf(&p->title, "Saga %.*s is stuck%s%.*s", (int)name.len, name.p,
	           step.len > 0 ? place : "", (int)step.len, step.p);
}

static void put_resume_advice(struct buf *to, struct span name)
{
	(void)name;
	buf_add_str(to, "; run 'sagarun resume --due', also from cron; for a script, run it again");
}

static void put_clear_advice(struct buf *to, struct span name)
{
	buf_add_str(to, "clear with 'sagarun abort --failed ");
	printable_add(to, name.p, name.len);
	buf_add_str(to, " --why TEXT'");
}

static void put_failure_advice(struct buf *to, struct span name)
{
	buf_add_str(to, "; retry with 'sagarun submit --failed ");
	printable_add(to, name.p, name.len);
	buf_add_str(to, "', or ");
	put_clear_advice(to, name);
}

static void add_removed_failures(struct part_report *r, struct saga_counts *c,
                                 const struct json_doc *d)
{
	const size_t count = (size_t)number_member_or_zero(d, "removed");
	const struct span name = raw_string_member(d, "saga");
	struct buf *text = &problems_add(&r->problems, span_str("failed-jobs"), name)->text;

	c->removed_failures += count;
	buf_printf(text, "%zu removed job%s of '", count, count_plural_suffix(count));
	printable_add(text, name.p, name.len);
	buf_add_str(text, "' had failed: ");
	put_clear_advice(text, name);
}

static void assess_saga(struct part_report *r, struct saga_counts *c, const struct json_doc *d)
{
	/* Only jobs have a priority. */
	const bool is_job = has_member_of_type(d, "priority", JSON_NUMBER);

	c->all++;
	if (is_member_true(d, "failed"))
		add_affected_job(&c->failed_jobs, d, "since");
	if (has_member_of_type(d, "stalled_since", JSON_STRING))
		add_affected_job(is_job ? &c->stalled_jobs : &c->stalled_sagas, d, "stalled_since");
	if (is_member_true(d, "hung"))
		add_affected_job(&c->hung_sagas, d, "since");
	if (has_member_of_type(d, "no_worker_since", JSON_STRING))
		add_affected_job(&c->unserved_jobs, d, "no_worker_since");
	if (member_equals_string(d, "state", "stuck")) {
		c->stuck++;
		if (is_job)
			add_affected_job(&c->stuck_jobs, d, "since");
		else
			add_stuck_saga_problem(r, d);
	} else if (member_equals_string(d, "state", "queued")) {
		c->queued++;
	} else if (!member_equals_string(d, "state", "committed") &&
	           !member_equals_string(d, "state", "undone")) {
		c->open++;
	}
}

void assess_sagarun(struct part_report *r, const struct tool_call q[2])
{
	static const struct job_symptom stuck = {"stuck-jobs", "is stuck", "are stuck",
	                                         .grace_ns = 0};
	static const struct job_symptom unserved = {"no-worker", "has no worker", "have no worker",
	                                            .grace_ns = STALL_NO_WORKER_NS};
	static const struct job_symptom stalled = {"stalled-jobs", "is stalled", "are stalled",
	                                           .grace_ns = 0};
	static const struct job_symptom suspended = {"stalled", "is stalled", "are stalled",
	                                             .is_of_sagas = true,
	                                             .put_advice = put_resume_advice};
	static const struct job_symptom hung = {"hung", "hangs in a step", "hang in a step",
	                                        .is_of_sagas = true};
	static const struct job_symptom failed = {"failed-jobs", "has failed", "have failed",
	                                          .put_advice = put_failure_advice};
	struct saga_counts c = {0};
	struct json_doc d;

	for (const char *rest = q[0].out; next_tool_output_object(&rest, &d);)
		if (json_find(&d, "removed") != NULL)
			add_removed_failures(r, &c, &d);
		else if (json_find(&d, "id") == NULL)
			c.all += (size_t)(number_member_or_zero(&d, "committed") +
			                  number_member_or_zero(&d, "undone"));
		else
			assess_saga(r, &c, &d);
	job_groups_report(&c.stuck_jobs, &stuck, &r->problems);
	job_groups_report(&c.unserved_jobs, &unserved, &r->problems);
	job_groups_report(&c.stalled_jobs, &stalled, &r->problems);
	job_groups_report(&c.stalled_sagas, &suspended, &r->problems);
	job_groups_report(&c.hung_sagas, &hung, &r->problems);
	job_groups_report(&c.failed_jobs, &failed, &r->problems);
	if (check_listing(r, &q[0], c.all))
		buf_printf(&r->state, "%zu saga%s, %zu in progress, %zu stuck", c.all,
		           count_plural_suffix(c.all), c.open, c.stuck);
	if (c.queued > 0)
		buf_printf(&r->state, ", %zu queued", c.queued);
	if (c.unserved_jobs.count > 0)
		buf_printf(&r->state, ", %zu without a worker", c.unserved_jobs.count);
	if (c.stalled_jobs.count + c.stalled_sagas.count > 0)
		buf_printf(&r->state, ", %zu stalled",
		           c.stalled_jobs.count + c.stalled_sagas.count);
	if (c.failed_jobs.count + c.removed_failures > 0)
		buf_printf(&r->state, ", %zu failed", c.failed_jobs.count + c.removed_failures);
	job_groups_done(&c.stalled_jobs);
	job_groups_done(&c.stalled_sagas);
	job_groups_done(&c.hung_sagas);
	job_groups_done(&c.failed_jobs);
	job_groups_done(&c.stuck_jobs);
	job_groups_done(&c.unserved_jobs);
}

static bool should_report_job(const struct json_doc *d)
{
	const char *current_job = tool_env("VIGIL_JOB");
	struct json_value kind;

	if (!has_member_of_type(d, "trouble", JSON_OBJECT) ||
	    has_member_of_type(d, "muted", JSON_STRING))
		return false;
	/* Skip a job that only relays problems, since doctor lists those itself while they last. */
	kind = json_each_find(json_find(d, "trouble"), "kind");
	if (json_string_is(&kind, "problems"))
		return false;
	/* Skip the job that runs doctor.  Otherwise its last failure would make it fail forever. */
	return current_job == NULL || !member_equals_string(d, "job", current_job);
}

static void add_job_problem(struct part_report *r, const struct json_doc *d)
{
	struct buf name = {0};
	struct problem *p;

	add_printable_member(&name, d, "host");
	buf_add_char(&name, ':');
	add_printable_member(&name, d, "user");
	buf_add_char(&name, ':');
	add_printable_member(&name, d, "job");
	out_check_memory(&name);
	p = problems_add(&r->problems, span_str("job"), buf_span(&name));
	p->is_known_to_vigil = true;
	buf_add_str(&p->text, "job ");
	add_printable_member(&p->text, d, "job");
	buf_add_str(&p->text, " on ");
	add_printable_member(&p->text, d, "host");
	buf_add_str(&p->text, ": ");
	add_printable_member(&p->text, d, "state");
	buf_done(&name);
}

static void add_vigil_server_problem(struct part_report *r, const struct json_doc *d)
{
	struct problem *p = problems_add(&r->problems, span_str("server"), span_str(""));

	p->is_known_to_vigil = true;
	buf_add_str(&p->text, "the server does not accept this host's reports: ");
	add_printable_member(&p->text, d, "error");
}

static void add_receiver_problem(struct part_report *r, const struct json_doc *d)
{
	const struct span since = raw_string_member(d, "since");
	struct problem *p;

	if (member_equals_string(d, "receiver", "server")) {
		add_vigil_server_problem(r, d);
		return;
	}
	if (!has_waited_for(since, PENDING_GRACE_NS))
		return;
	p = add_named_problem(r, "receiver", "receiver", d, "receiver");
	p->is_known_to_vigil = true;
	buf_add_str(&p->text, " does not accept its messages: ");
	add_printable_member(&p->text, d, "error");
}

/* Checks may be a day apart on purpose, so that is a problem only if an alert is waiting. */
static void add_check_problem(struct part_report *r, struct span since, bool has_alerts)
{
	struct problem *p;

	if (since.len == 0 ||
	    !(has_alerts || has_waited_for(since, 25 * (3600 * CLOCK_NS_PER_SEC))))
		return;
	p = problems_add(&r->problems, span_str("check"), span_str(""));
	p->is_known_to_vigil = true;
	buf_printf(
	    &p->text,
	    "no check since %.10s %.5s UTC, so no alerts are sent: does cron run 'vigil check'?",
	    since.p, since.p + 11);
}

void assess_vigil(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	struct span unchecked_since = {0};
	size_t all = 0, bad = 0;

	for (; next_tool_output_object(&rest, &d); all++) {
		if (unchecked_since.len == 0)
			unchecked_since = raw_string_member(&d, "unchecked_since");
		if (should_report_job(&d) || (member_equals_string(&d, "state", "GONE") &&
		                              !has_member_of_type(&d, "muted", JSON_STRING))) {
			bad++;
			add_job_problem(r, &d);
		}
	}
	add_check_problem(r, unchecked_since, bad > 0);
	for (rest = q[1].out; next_tool_output_object(&rest, &d);)
		add_receiver_problem(r, &d);
	if (check_listing(r, &q[0], all))
		buf_printf(&r->state, "%zu job%s, %zu with problems", all, count_plural_suffix(all),
		           bad);
}

/* The server sends its own alerts for its jobs, so failed jobs are only counted here. */
void assess_vigil_server(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	size_t all = 0, bad = 0;

	for (; next_tool_output_object(&rest, &d); all++)
		bad += should_report_job(&d);
	for (rest = q[1].out; next_tool_output_object(&rest, &d);)
		add_receiver_problem(r, &d);
	if (check_listing(r, &q[0], all))
		buf_printf(&r->state, "%zu job%s of all hosts, %zu failed or late", all,
		           count_plural_suffix(all), bad);
}

void assess_dcache(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	size_t all = 0, away = 0;

	for (; next_tool_output_object(&rest, &d); all++)
		if (member_equals_string(&d, "state", "away")) {
			struct problem *p = add_named_problem(r, "server", "server", &d, "node");

			away++;
			buf_add_str(&p->text, " is down: ");
			add_printable_member(&p->text, &d, "error");
		}
	add_problems_from_stderr(r, &q[0], "unavailable");
	buf_printf(&r->state, "%zu of %zu servers up", all - away, all);
}

/* The command reads a limit that does not exist, so status 1 shows that the server is usable. */
void assess_ratelimit(struct part_report *r, const struct tool_call q[2])
{
	const struct span guard_name = span_str("ratelimit: ");
	struct tool_call call = q[0];

	/* The verb lists all guards, so its error repeats the name of this part. */
	if (span_has_prefix(buf_span(&call.messages), guard_name))
		call.messages.data += guard_name.len;
	if (call.status != TOOL_NO)
		add_problems_from_stderr(r, &call, "unavailable");
	buf_add_str(&r->state, r->problems.count == 0 ? "reachable" : describe_failure(&call));
}

/*
 * A breaker counts as a problem until it is closed, because it becomes half-open merely by waiting.
 */
void assess_breaker(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;
	size_t all = 0, open = 0;

	for (; next_tool_output_object(&rest, &d); all++)
		if (!member_equals_string(&d, "state", "closed")) {
			struct problem *p = add_named_problem(r, "open", "breaker", &d, "name");

			open++;
			buf_add_str(&p->text, member_equals_string(&d, "state", "tripped")
			                          ? " was tripped, and is open until"
			                          : " is open until a call succeeds, or until");
			buf_add_str(&p->text, " 'breaker reset ");
			add_printable_member(&p->text, &d, "name");
			buf_add_char(&p->text, '\'');
		}
	if (check_listing(r, &q[0], all))
		buf_printf(&r->state, "%zu breaker%s, %zu open", all, count_plural_suffix(all),
		           open);
}
