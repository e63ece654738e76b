#include "run/notices.h"

#include <stdio.h>

#include "base/container_of.h"
#include "vigil/run/problem_list.h"

/* The last entry of a list is reserved for a problem that says how many problems were omitted. */
#define LISTED_MAX (PROBLEMS_MAX - 1)

static void begin_pending_problems(struct run_notices *n)
{
	buf_clear(&n->pending);
	buf_add_str(&n->pending, "[]");
	n->pending_count = 0;
	n->has_gap = false;
}

static void complete_pending_problems(struct run_notices *n)
{
	const struct buf earlier = n->problems;
	char text[64];

	if (n->pending_count > LISTED_MAX) {
		snprintf(text, sizeof(text), "further problems that are not listed: %u",
		         n->pending_count - LISTED_MAX);
		problem_list_add(&n->pending, &(struct listed_problem){.id = span_str("more"),
		                                                       .text = span_str(text)});
	}
	if (!n->has_gap && !n->pending.failed) {
		n->problems = n->pending;
		n->pending = earlier;
	}
	begin_pending_problems(n);
}

static void on_problem_notice(struct job_listener *l, const struct job_notice *notice)
{
	struct run_notices *n = container_of(l, struct run_notices, listener);
	struct listed_problem p = {.scope = notice->label,
	                           .text = notice->text,
	                           .is_partial = notice->kind == JOB_PARTIAL_PROBLEM};

	(void)span_next_line(&p.scope, &p.id);
	if (notice->number == 0)
		begin_pending_problems(n);
	n->has_gap |= notice->number != n->pending_count;
	if (notice->kind == JOB_PROBLEMS_DONE)
		complete_pending_problems(n);
	else if (n->pending_count++ < LISTED_MAX)
		problem_list_add(&n->pending, &p);
}

void notices_open(struct run_notices *n)
{
	n->listener.on_problem = on_problem_notice;
	job_listener_open(&n->listener);
}

void notices_finish(struct run_notices *n, bool is_shared, struct run_record *r)
{
	struct job_verdict *v = &n->verdict;

	job_listener_close(&n->listener);
	if (r->signal != 0 || r->timed_out)
		*v = (struct job_verdict){.kind = JOB_FAILED, .status = r->status};
	else
		*v = job_verdict_of(&n->listener.evidence, r->status);
	if (is_shared && v->reason == SKIP_TEMPFAIL &&
	    !(v->kind == JOB_FAILED && n->listener.evidence.has_failed)) {
		v->kind = JOB_SKIPPED;
		v->reason = SKIP_LOCKED_ELSEWHERE;
	}
	job_notice_verdict(v);

	r->problems = buf_span(&n->problems);
	r->skip = v->kind == JOB_SKIPPED ? v->reason : SKIP_NONE;
	r->skip_detail = span_str(v->detail);
	r->end =
	    v->kind == JOB_FAILED && v->reason != SKIP_NONE ? RUN_FAILED : record_classify_end(r);
}

void notices_done(struct run_notices *n)
{
	buf_done(&n->problems);
	buf_done(&n->pending);
}
