#include "vigil/notify/describe.h"

#include "base/printable.h"
#include "os/clock.h"
#include "vigil/cron/job_names.h"
#include "vigil/cron/shell_words.h"
#include "vigil/run/output_text.h"

/*
 * A stored command may have arguments, which can be secret, or advice after the place.  Any text
 * but "PROGRAM (PLACE)" is therefore reduced to its program.
 */
static void put_recorded_command(struct buf *b, struct span command)
{
	char program[JOB_NAMES_LEN_MAX + 1];
	struct span place = command, shown;
	const char *advice = shell_find_text(place, "); ");

	if (advice != NULL)
		place.len = (size_t)(advice - place.p) + 1;
	shown = place;
	(void)span_cut(&place, ' ');
	job_names_find_program(command, program);
	if (place.len == 0 || (*place.p == '(' && !span_contains(place, " ")))
		printable_add(b, shown.p, shown.len);
	else
		buf_add_str(b, program);
}

void describe_job_command(struct buf *b, struct job_store *store, const struct job_entry *job)
{
	struct job_records it = {.store = store, .job = job, .count_max = JOB_STORE_RUNS};
	struct run_record r;
	struct err ignored;

	while (job->line != LINE_REMOVED && job_records_next(&it, &r, &ignored) > 0) {
		if (r.command.len > 0)
			put_recorded_command(b, r.command);
		if (r.command.len > 0 || (r.kind == RECORD_ENDED && r.end != RUN_LOST))
			break;
	}
}

static void put_alert_output(struct buf *b, struct job_store *store, const struct incident_ref *ref)
{
	static const struct output_format format = {.lines_max = OUTPUT_ALERT_LINES,
	                                            .line_max = OUTPUT_ALERT_LINE_MAX};
	struct run_record run;
	struct err why;
	const int found = job_store_get_run(store, ref->job, ref->incident->run, &run, &why);

	if (found > 0)
		output_text_put_json(b, run.output, &format);
	if (found < 0)
		buf_printf(b, "(the job's output cannot be read: %s)\n", why.msg);
}

int describe_alert(struct describer *d, const struct incident_ref *ref, struct alert *ret,
                   struct err *e)
{
	/* A resolution does not repeat the details that its alert has shown. */
	const bool has_details = d->outputs_left > 0 && ref->job != NULL &&
	                         (!ref->is_resolved || ref->incident->notified_ns == 0);
	struct buf summary = {0}, output = {0}, command = {0};
	int r = -1;

	alert_from_incident(ret, ref);
	jobs_put_alert_summary(&summary, d->store->jobs, ref, clock_utc_offset_s);
	if (has_details)
		put_alert_output(&output, d->store, ref);
	if (has_details && ref->incident->kind != INCIDENT_LISTED)
		describe_job_command(&command, d->store, ref->job);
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
