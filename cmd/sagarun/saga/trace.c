/* trace: records each attempt of a step as a trace span, which is a child of the runner's span. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "os/clock.h"
#include "saga/saga.h"
#include "tool/store/state_store.h"
#include "tool/trace/new_span.h"
#include "tool/trace/otlp_self.h"
#include "tool/trace/trace_keep.h"

/* In the runner of a worker, the span of the current job takes the place of the process's span. */
static struct new_span job_span;
static int job_span_dir = -1; /* The trace store while that span is open, or -1. */

static void open_job_span(const struct saga_journal *j)
{
	struct err ignored;

	job_span.begin = (struct trace_span){.name = j->job.request.name,
	                                     .parent = "",
	                                     .labels = span_str("{}"),
	                                     .resource = otlp_self_resource(NULL),
	                                     .executable = tool_name(),
	                                     .pid = getpid()};
	job_span_dir = state_store_try_dir("span", NULL, &ignored);
	if (job_span_dir >= 0 && new_span_begin(&job_span, job_span_dir, getpid(), &ignored) == 0)
		return;
	trace_report_lost(job_span_dir, 1);
	file_close_and_clear(&job_span_dir);
}

/* setenv(3) never frees a value, so a worker would grow with each job. */
void trace_set_variable(const char *value)
{
	static char variable[sizeof("TRACEPARENT=") + TRACE_TEXT_LEN];

	if (value == NULL) {
		(void)unsetenv("TRACEPARENT");
		return;
	}
	snprintf(variable, sizeof(variable), "TRACEPARENT=%s", value);
	(void)putenv(variable);
}

void trace_begin_job(const struct saga_journal *j)
{
	enum span_sampling sampling = SPAN_UNTRACED;

	job_span.is_root = !trace_context_parse(&job_span.place, j->job.trace);
	if (tool_env("SHOAL_TRACE") != NULL)
		sampling = new_span_sample(&job_span, j->job.trace);
	if (sampling == SPAN_RECORDED)
		open_job_span(j);
	(void)unsetenv("TRACESTATE");
	if (job_span_dir >= 0 || sampling == SPAN_UNSAMPLED)
		trace_set_variable(job_span.text);
	else
		trace_set_variable(job_span.is_root ? NULL : j->job.trace);
}

void trace_end_job(const struct saga_journal *j)
{
	struct err ignored;

	if (job_span_dir >= 0)
		(void)new_span_end(&job_span, job_span_dir, j->saga->state == SAGA_ROLLED_BACK,
		                   clock_wall_ns() - job_span.begin.begin_ns, &ignored);
	file_close_and_clear(&job_span_dir);
}

static int attempt_span_status(const struct saga_record *r)
{
	if (r->result == SAGA_OK)
		return 0;
	return r->why == SAGA_EXIT && r->status > 0 ? r->status : 1;
}

/*
 * Computes the trace id and span id of an attempt, which are the same as in its command's
 * TRACEPARENT.
 */
static bool find_attempt_span_ids(const struct saga_journal *j, const struct saga_record *r,
                                  struct trace_context *ret)
{
	const struct saga_attempt attempt = {j->def->steps[r->step].name, r->phase, r->attempt};
	char text[TRACE_TEXT_LEN + 1];

	return saga_make_traceparent(text, j->trace, span_str(j->id), &attempt) &&
	       trace_context_parse(ret, text);
}

void trace_attempt(const struct saga_journal *j, const struct saga_record *r)
{
	int dir = job_span_dir;
	const struct new_span *runner = dir >= 0 ? &job_span : own_span(&dir);
	char name[SAGA_NAME_MAX + sizeof(" check")];
	struct buf line = {0};
	struct trace_context place;
	struct trace_span s;
	struct err ignored;

	/* Skip the records of earlier runners, which belong to their own traces. */
	if (runner == NULL || r->time_ns < runner->begin.begin_ns ||
	    (r->kind != SAGA_STARTED && r->kind != SAGA_ENDED) ||
	    !find_attempt_span_ids(j, r, &place))
		return;
	snprintf(name, sizeof(name), r->phase == SAGA_RUN ? "%s" : "%s %s",
	         j->def->steps[r->step].name, saga_phase_words[r->phase]);
	s = (struct trace_span){.id = place.span,
	                        .parent = runner->place.span,
	                        .name = name,
	                        .process = runner->process,
	                        .labels = span_str("{}"),
	                        .resource = runner->begin.resource,
	                        .state = runner->begin.state,
	                        .flags = runner->begin.flags,
	                        .begin_ns = r->time_ns,
	                        .end_ns = r->time_ns,
	                        .end = TRACE_ENDED,
	                        .status = attempt_span_status(r)};
	if (r->kind == SAGA_STARTED)
		trace_put_begin(&line, &s);
	else
		trace_put_end(&line, &s);
	/* Errors are ignored, because a saga must not fail because of tracing. */
	if (r->kind != SAGA_STARTED)
		(void)trace_store(dir, place.trace, &line, TRACE_ADD_END, &ignored);
	else if (trace_store(dir, place.trace, &line, TRACE_ADD_NEW, &ignored) < 0)
		trace_report_lost(dir, 1);
	buf_done(&line);
}
