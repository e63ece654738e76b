/* assess: derives the state and the problems of each part from the output of its tools. */
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/printable.h"
#include "base/stall.h"
#include "base/text.h"
#include "host/store.h"
#include "os/clock.h"
#include "problems.h"
#include "shoal.h"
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

enum symptom {
	STUCK_JOB,
	UNSERVED_JOB,
	STALLED_JOB,
	STALLED_SAGA,
	HUNG_SAGA,
	FAILED_JOB,
	SYMPTOM_COUNT
};

static const struct job_symptom {
	const char *kind; /* The first part of the problem's id. */
	/* The texts around the name, as in "1 job of 'NAME' is stuck". */
	const char *noun, *singular, *plural;
	/* A name is reported once its oldest job has had the symptom this long. */
	int64_t grace_ns;
} symptoms[SYMPTOM_COUNT] = {
    [STUCK_JOB] = {"stuck-jobs", "job", "is stuck", "are stuck", 0},
    [UNSERVED_JOB] = {"no-worker", "job", "has no worker", "have no worker", STALL_NO_WORKER_NS},
    [STALLED_JOB] = {"stalled-jobs", "job", "is stalled", "are stalled", 0},
    [STALLED_SAGA] = {"stalled", "saga", "is stalled", "are stalled", 0},
    [HUNG_SAGA] = {"hung", "saga", "hangs in a step", "hang in a step", 0},
    [FAILED_JOB] = {"failed-jobs", "job", "has failed", "have failed", 0},
};

#define CLEAR_ADVICE "clear with 'sagarun abort --failed %s --why TEXT'"

/* Returns a text such as "1 job" or "2 jobs". */
static const char *format_count(uint64_t count, const char *noun)
{
	return format_permanent("%ju %s%s", (uintmax_t)count, noun, count == 1 ? "" : "s");
}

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
                                  enum symptom symptom, struct problems *to)
{
	const struct job_symptom *s = &symptoms[symptom];
	const char *name = keep_printable(oldest->name);
	struct buf *text = &problems_add(to, s->kind, oldest->name, "")->text;

	buf_printf(text, "%s of '%s' %s: sagarun status %s", format_count(count, s->noun), name,
	           count == 1 ? s->singular : s->plural, keep_printable(oldest->id));
	if (symptom == STALLED_SAGA)
		buf_add_str(
		    text,
		    "; run 'sagarun resume --due', also from cron; for a script, run it again");
	if (symptom == FAILED_JOB)
		buf_printf(text, "; retry with 'sagarun submit --failed %s', or " CLEAR_ADVICE,
		           name, name);
}

/* Adds a problem for each name, with the number of its jobs and the id of the oldest job. */
static void job_groups_report(struct job_groups *g, enum symptom s, struct problems *to)
{
	const int64_t grace_ns = symptoms[s].grace_ns;

	if (g->count == 0)
		return;
	qsort(g->jobs, g->count, sizeof(*g->jobs), compare_affected_jobs);
	for (size_t first = 0, end = 0; first < g->count; first = end) {
		while (end < g->count && span_is(g->jobs[end].name, g->jobs[first].name))
			end++;
		if (grace_ns == 0 || has_waited_for(g->jobs[first].since, grace_ns))
			add_job_group_problem(&g->jobs[first], end - first, s, to);
	}
}

/* ---- Creating problems. */

/*
 * Adds a problem about a named object.  The name is the member `key` of d.  It becomes part of the
 * problem's id, and follows `noun` at the start of the text.
 */
static struct problem *add_named_problem(struct part_report *r, const char *kind, const char *noun,
                                         const struct json_doc *d, const char *key)
{
	return problems_add(&r->problems, kind, raw_string_member(d, key),
	                    format_permanent("%s %s", noun, printable_member(d, key)));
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
	p = problems_add(&r->problems, kind, span_str(""), "");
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
		p = problems_add(&r->problems, keep_span(raw_string_member(&d, "id")), span_str(""),
		                 "");
		p->is_partial = is_member_true(&d, "partial");
		if (has_member_of_type(&d, "node", JSON_STRING))
			p->node = printable_member(&d, "node");
		if (has_member_of_type(&d, "about", JSON_STRING))
			buf_printf(&p->text, "%s: ", printable_member(&d, "about"));
		add_printable_member(&p->text, &d, "text");
		if (has_member_of_type(&d, "remedy", JSON_STRING)) {
			p->title = keep_span(buf_span(&p->text));
			p->advice = printable_member(&d, "remedy");
			buf_printf(&p->text, ": %s", p->advice);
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
	buf_printf(&r->state, "%zu of %s up, ", up, format_count(count, "member"));
	if (raw_string_member(&d, "leader").len == 0)
		buf_add_str(&r->state, "no leader");
	else
		buf_printf(&r->state, "%s is the leader", printable_member(&d, "leader"));
}

void assess_chordd(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	struct json_doc d;

	/* The ring has replied and knows the token.  Its health is the operators' concern. */
	if (q[0].status == TOOL_NOPERM &&
	    span_contains(buf_span(&q[0].messages), "lacks the right")) {
		buf_add_str(&r->state,
		            "reachable, but not checked: the token is limited to prefixes");
		return;
	}
	add_problems_from_findings(r, &q[0]);
	add_problems_from_stderr(r, &q[0], "unavailable");
	if (!next_tool_output_object(&rest, &d))
		buf_add_str(&r->state, describe_failure(&q[0]));
	else if (has_member_of_type(&d, "nodes", JSON_NUMBER))
		buf_printf(&r->state, "%s, %s, %ju %s of each",
		           format_count(number_member_or_zero(&d, "nodes"), "node"),
		           format_count(number_member_or_zero(&d, "records"), "record"),
		           (uintmax_t)number_member_or_zero(&d, "copies"),
		           number_member_or_zero(&d, "copies") == 1 ? "copy" : "copies");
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
		buf_printf(&p->text, lag == 1 ? " is %ju event behind" : " is %ju events behind",
		           (uintmax_t)lag);
	}
	/* Both symptoms share an id, so that a consumer that has stopped causes only one alert. */
	if (has_waited_for(raw_string_member(d, "waiting_since"), max_age_ns)) {
		p = add_named_problem(r, "lag", "consumer", d, "name");
		buf_printf(&p->text,
		           " is stalled: events have been waiting since %s; run it, or remove it "
		           "with 'evlog cursor rm'",
		           printable_member(d, "waiting_since"));
	}
	if (has_waited_for(raw_string_member(d, "absent_since"), max_age_ns)) {
		p = add_named_problem(r, "lag", "consumer", d, "absent");
		buf_printf(&p->text,
		           " has never run: events have been waiting since %s; start all members "
		           "of its group",
		           printable_member(d, "absent_since"));
	}
	/*
	 * The cursors of a group are listed together and share their parked events.  The problem
	 * has the id of the first cursor, because open alerts refer to cursors.
	 */
	if (parked > 0 && !span_is(name, *previous))
		problems_add(&r->problems, "parked", cursor,
		             format_permanent("consumer %s has parked %s: evlog read '$parked-%s'",
		                              keep_span(name), format_count(parked, "event"),
		                              keep_span(name)));
	*previous = name;
}

void assess_evlog(struct part_report *r, const struct tool_call q[2])
{
	const char *rest = q[0].out;
	const char *failure = "unavailable";
	struct json_doc d;
	struct span previous = span_str("");
	size_t consumers = 0;

	if (!next_tool_output_object(&rest, &d)) {
		buf_add_str(&r->state, "cannot be read");
		add_problems_from_stderr(r, &q[0], failure);
		return;
	}
	buf_printf(&r->state, "%s, %s", format_count(number_member_or_zero(&d, "events"), "event"),
	           format_count(number_member_or_zero(&d, "streams"), "stream"));
	if (is_member_true(&d, "damaged") || number_member_or_zero(&d, "poison") != 0) {
		failure = "damaged";
		problems_add(
		    &r->problems, failure, span_str(""),
		    is_member_true(&d, "damaged")
			? "the store is damaged: see evlog-recovery(7)"
			: "a sync has failed, so all writes are refused: see evlog-recovery(7)");
	}
	rest = q[1].out;
	for (; next_tool_output_object(&rest, &d); consumers++)
		assess_cursor(r, &d, &previous);
	add_problems_from_stderr(r, &q[1], failure);
	if (consumers > 0)
		buf_printf(&r->state, ", %s", format_count(consumers, "consumer"));
}

struct saga_counts {
	size_t all, open, stuck, queued, removed_failures;
	struct job_groups with[SYMPTOM_COUNT];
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
	const struct span name = raw_string_member(d, "saga"), step = raw_string_member(d, "step");
	const char *place = is_member_true(d, "undo") ? " while undoing step " : " at step ";

	buf_printf(&p->text, " is stuck: sagarun status %s", printable_member(d, "id"));
	p->since = keep_span(raw_string_member(d, "since"));
	p->title = format_permanent("Saga %.*s is stuck%s%.*s", (int)name.len, name.p,
	                            step.len > 0 ? place : "", (int)step.len, step.p);
}

static void add_removed_failures(struct part_report *r, struct saga_counts *c,
                                 const struct json_doc *d)
{
	const size_t count = (size_t)number_member_or_zero(d, "removed");
	const struct span name = raw_string_member(d, "saga");
	const char *shown = keep_printable(name);

	c->removed_failures += count;
	problems_add(&r->problems, "failed-jobs", name,
	             format_permanent("%s of '%s' had failed: " CLEAR_ADVICE,
	                              format_count(count, "removed job"), shown, shown));
}

static void assess_saga(struct part_report *r, struct saga_counts *c, const struct json_doc *d)
{
	/* Only jobs have a priority. */
	const bool is_job = has_member_of_type(d, "priority", JSON_NUMBER);

	c->all++;
	if (is_member_true(d, "failed"))
		add_affected_job(&c->with[FAILED_JOB], d, "since");
	if (has_member_of_type(d, "stalled_since", JSON_STRING))
		add_affected_job(&c->with[is_job ? STALLED_JOB : STALLED_SAGA], d, "stalled_since");
	if (is_member_true(d, "hung"))
		add_affected_job(&c->with[HUNG_SAGA], d, "since");
	if (has_member_of_type(d, "no_worker_since", JSON_STRING))
		add_affected_job(&c->with[UNSERVED_JOB], d, "no_worker_since");
	if (member_equals_string(d, "state", "stuck")) {
		c->stuck++;
		if (is_job)
			add_affected_job(&c->with[STUCK_JOB], d, "since");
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
	struct saga_counts c = {0};
	size_t stalled, failed;
	struct json_doc d;

	for (const char *rest = q[0].out; next_tool_output_object(&rest, &d);)
		if (json_find(&d, "removed") != NULL)
			add_removed_failures(r, &c, &d);
		else if (json_find(&d, "id") == NULL)
			c.all += (size_t)(number_member_or_zero(&d, "committed") +
			                  number_member_or_zero(&d, "undone"));
		else
			assess_saga(r, &c, &d);
	for (enum symptom s = 0; s < SYMPTOM_COUNT; s++) {
		job_groups_report(&c.with[s], s, &r->problems);
		free(c.with[s].jobs);
	}
	stalled = c.with[STALLED_JOB].count + c.with[STALLED_SAGA].count;
	failed = c.with[FAILED_JOB].count + c.removed_failures;
	if (check_listing(r, &q[0], c.all))
		buf_printf(&r->state, "%s, %zu in progress, %zu stuck", format_count(c.all, "saga"),
		           c.open, c.stuck);
	if (c.queued > 0)
		buf_printf(&r->state, ", %zu queued", c.queued);
	if (c.with[UNSERVED_JOB].count > 0)
		buf_printf(&r->state, ", %zu without a worker", c.with[UNSERVED_JOB].count);
	if (stalled > 0)
		buf_printf(&r->state, ", %zu stalled", stalled);
	if (failed > 0)
		buf_printf(&r->state, ", %zu failed", failed);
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
	const char *host = printable_member(d, "host"), *job = printable_member(d, "job");
	const char *name = format_permanent("%s:%s:%s", host, printable_member(d, "user"), job);
	struct problem *p = problems_add(&r->problems, "job", span_str(name), "");

	p->is_known_to_vigil = true;
	buf_printf(&p->text, "job %s on %s: %s", job, host, printable_member(d, "state"));
}

static void add_receiver_problem(struct part_report *r, const struct json_doc *d)
{
	struct problem *p;

	if (member_equals_string(d, "receiver", "server")) {
		p = problems_add(&r->problems, "server", span_str(""),
		                 "the server does not accept this host's reports: ");
	} else if (has_waited_for(raw_string_member(d, "since"), PENDING_GRACE_NS)) {
		p = add_named_problem(r, "receiver", "receiver", d, "receiver");
		buf_add_str(&p->text, " does not accept its messages: ");
	} else {
		return;
	}
	p->is_known_to_vigil = true;
	add_printable_member(&p->text, d, "error");
}

/* Checks may be a day apart on purpose, so that is a problem only if an alert is waiting. */
static void add_check_problem(struct part_report *r, struct span since, bool has_alerts)
{
	struct problem *p;

	if (since.len == 0 ||
	    !(has_alerts || has_waited_for(since, 25 * (3600 * CLOCK_NS_PER_SEC))))
		return;
	p = problems_add(&r->problems, "check", span_str(""), "");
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
		buf_printf(&r->state, "%s, %zu with problems", format_count(all, "job"), bad);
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
		buf_printf(&r->state, "%s of all hosts, %zu failed or late",
		           format_count(all, "job"), bad);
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
			buf_printf(&p->text, " is down: %s", printable_member(&d, "error"));
		}
	add_problems_from_stderr(r, &q[0], "unavailable");
	buf_printf(&r->state, "%zu of %s up", all - away, format_count(all, "server"));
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
			buf_printf(&p->text, " 'breaker reset %s'", printable_member(&d, "name"));
		}
	if (check_listing(r, &q[0], all))
		buf_printf(&r->state, "%s, %zu open", format_count(all, "breaker"), open);
}
