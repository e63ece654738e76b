#include "vigil/notify/describe.h"

#include "base/printable.h"
#include "os/clock.h"
#include "vigil/cron/job_names.h"
#include "vigil/cron/shell_words.h"
#include "vigil/run/output_text.h"

static int put_alert_output(const struct run_record *r, void *arg, struct err *e)
{
	static const struct output_format format = {.lines_max = OUTPUT_ALERT_LINES,
	                                            .line_max = OUTPUT_ALERT_LINE_MAX};

	(void)e;
	output_text_put_json(arg, r->output, &format);
	return 1;
}

/*
 * The records that 0.3.0 has stored contain the command's arguments, which may be secret.  Any text
 * but "PROGRAM (PLACE)" is therefore reduced to its program.  Advice that 0.5.0 has added is
 * dropped.
 */
static int put_recorded_command(const struct run_record *r, void *b, struct err *e)
{
	char program[JOB_NAMES_LEN_MAX + 1];
	struct span place = r->command, shown;
	const char *advice = shell_find_text(place, "); ");

	(void)e;
	if (r->command.len == 0)
		return r->kind == RECORD_ENDED && r->end != RUN_LOST;
	if (advice != NULL)
		place.len = (size_t)(advice - place.p) + 1;
	shown = place;
	(void)span_cut(&place, ' ');
	job_names_find_program(r->command, program);
	if (place.len == 0 || (*place.p == '(' && shell_find_text(place, " ") == NULL))
		printable_add(b, shown.p, shown.len);
	else
		buf_add_str(b, program);
	return 1;
}

void describe_job_command(struct buf *b, struct job_store *store, const struct job_entry *job)
{
	struct err ignored;

	if (job->line != LINE_REMOVED)
		(void)job_store_each(store, job, JOB_STORE_RUNS, put_recorded_command, b, &ignored);
}

/* A resolution does not repeat the details that its alert has shown. */
static bool shows_run_details(const struct incident_ref *ref)
{
	return ref->job != NULL && (!ref->is_resolved || ref->incident->notified_ns == 0);
}

void describe_command(struct buf *b, struct job_store *store, const struct incident_ref *ref)
{
	if (shows_run_details(ref) && ref->incident->kind != INCIDENT_LISTED)
		describe_job_command(b, store, ref->job);
}

int describe_alert(struct describer *d, const struct incident_ref *ref, struct alert *ret,
                   struct err *e)
{
	struct buf summary = {0}, output = {0}, command = {0};
	struct err ignored;
	int r = -1;

	alert_from_incident(ret, ref);
	jobs_put_alert_summary(&summary, d->store->jobs, ref, clock_utc_offset_s);
	if (d->outputs_left > 0 && shows_run_details(ref) && ref->incident->run[0] != '\0')
		(void)job_store_visit_run(d->store, ref->job, ref->incident->run, put_alert_output,
		                          &output, &ignored);
	if (d->outputs_left > 0)
		describe_command(&command, d->store, ref);
	ret->command = buf_span(&command);
	d->outputs_left -= output.len > 0;
	ret->summary = buf_span(&summary);
	ret->output = buf_span(&output);
	if (buf_ok(&summary, e) == 0 && buf_ok(&output, e) == 0)
		r = alert_copy_texts(ret, d->memory, e);
	buf_done(&summary);
	buf_done(&output);
	buf_done(&command);
	return r;
}
