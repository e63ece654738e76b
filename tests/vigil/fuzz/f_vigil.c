/*
 * vigil: parses arbitrary input as a run file, an event and a saved job table.  Any accepted record
 * can be applied to a table, and its alerts can be formatted.
 */
#include <string.h>

#include "fuzz.h"
#include "vigil/table/jobs.h"

static int64_t utc(int64_t wall_ns)
{
	(void)wall_ns;
	return 0;
}

static void tell_all(struct jobs *j)
{
	struct incident_ref n;
	struct buf b = {0};
	size_t at = 0;

	while (jobs_next_to_notify(j, &at, &n))
		jobs_put_alert_summary(&b, j, &n, utc);
	for (size_t i = 0; i < jobs_count(j); i++)
		job_put_json(&b, jobs_at(j, i));
	buf_done(&b);
}

static void use_record(const struct run_record *r)
{
	struct jobs *j = jobs_new();
	struct heartbeat w = {.host = {"a", 1}, .time_ns = r->at_ns, .received_ns = r->at_ns};
	struct err e;

	CHECK(j != NULL);
	if (jobs_apply_record(j, r, &e) == 0 && jobs_apply_heartbeat(j, &w, &e) == 0) {
		w.time_ns += INT64_C(9000) * 86400 * 1000000000;
		heartbeat_compare_with_previous(&w, j);
		(void)jobs_apply_heartbeat(j, &w, &e);
		tell_all(j);
	}
	jobs_free(j);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span text = {(const char *)data, size};
	struct run_record r;
	struct jobs *j;
	struct err e;

	if (record_read_file(text, &r, &e) == 0) {
		r.host = r.user = (struct span){"a", 1};
		use_record(&r);
	}
	for (int i = 0; i < RECORD_KINDS; i++)
		if (record_read_event(span_str(record_types[i]), text, &r, &e) == 0)
			use_record(&r);
	j = jobs_load(text, &e);
	jobs_free(j);
	return 0;
}
