#include "vigil/table/describe.h"

#include "os/clock.h"
#include "vigil/run/output_text.h"

static int put_alert_output(const struct run_record *r, void *arg, struct err *e)
{
	static const struct output_format format = {.lines_max = OUTPUT_ALERT_LINES,
	                                            .line_max = OUTPUT_ALERT_LINE_MAX};

	(void)e;
	output_text_put_json(arg, r->output, &format);
	return 1;
}

static bool alert_needs_output(const struct incident_ref *ref)
{
	return ref->job != NULL && ref->incident->run[0] != '\0' &&
	       (!ref->is_resolved || ref->incident->notified_ns == 0);
}

int describe_alert(struct describer *d, const struct incident_ref *ref, struct alert *ret,
                   struct err *e)
{
	struct buf summary = {0}, output = {0};
	struct err ignored;
	int r = -1;

	alert_from_incident(ret, ref);
	jobs_put_alert_summary(&summary, d->store->jobs, ref, clock_utc_offset_s);
	if (d->outputs_left > 0 && alert_needs_output(ref))
		(void)job_store_visit_run(d->store, ref->job, ref->incident->run, put_alert_output,
		                          &output, &ignored);
	d->outputs_left -= output.len > 0;
	ret->summary = buf_span(&summary);
	ret->output = buf_span(&output);
	if (buf_ok(&summary, e) == 0 && buf_ok(&output, e) == 0)
		r = alert_copy_texts(ret, d->memory, e);
	buf_done(&summary);
	buf_done(&output);
	return r;
}
