/* verdict: reports to an enclosing vigil run or dlock whether the chain did its work. */
#include "guard.h"

/*
 * Adds the verdict of an attempt to c->evidence.  A later attempt replaces the refusals of earlier
 * attempts, but not their failures.
 */
static void add_attempt(struct chain *c, const struct job_verdict *v)
{
	const struct job_notice n = job_verdict_notice(v);

	job_evidence_add(&c->evidence, &(struct job_notice){.kind = JOB_ADMITTED});
	job_evidence_add(&c->evidence, &n);
}

void verdict_add_command(struct chain *c, const struct job_evidence *inside,
                         const struct guard_result *end)
{
	struct job_verdict v = {.kind = JOB_FAILED, .status = end->status};
	bool is_tempfail;

	if (!end->timed_out && end->signal == 0)
		v = job_verdict_of(inside, end->status);
	is_tempfail = v.reason == SKIP_TEMPFAIL && v.status == TOOL_TEMPFAIL;
	/* A skip by `dlock --once` has a detail, and only repeats the status of an earlier run. */
	c->has_tempfail |= is_tempfail && v.detail[0] == '\0';
	if (c->attempt > 1 && is_tempfail && c->has_tempfail)
		v.kind = JOB_FAILED;
	add_attempt(c, &v);
}

/*
 * Adds a refusal to c->evidence.  It counts as a skip only if the chain exits with status 75, or
 * with 124 if the deadline had passed.  Any other status, such as that of an unreachable store or
 * of a failing --else, remains a failure.
 */
static void add_refusal(struct chain *c, const struct guard_result *end)
{
	struct job_verdict v = {.kind = JOB_SKIPPED,
	                        .reason = end->skip != SKIP_NONE ? end->skip : SKIP_REFUSED,
	                        .status =
	                            end->timed_out && !end->ran ? TOOL_TIMEOUT : TOOL_TEMPFAIL};

	if (end->name != NULL)
		job_detail_printf(v.detail, "%s: %s", end->name, end->why);
	add_attempt(c, &v);
}

void verdict_send(struct chain *c, const struct guard_result *end)
{
	struct job_verdict v;

	if (!c->has_listener)
		return;
	if (end->skip != SKIP_NONE || (!end->ran && !end->stopped)) {
		add_refusal(c, end);
		job_notice_own_skip(end->status);
	}
	v = job_verdict_of(&c->evidence, end->status);
	job_notice_verdict(&v);
}
