/*
 * report: an arbitrary body is parsed without reading out of bounds.  Each line is either rejected
 * or gives a record of the reporting host.
 */
#include <errno.h>

#include "fuzz.h"
#include "vigil/protocol/report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span body = {(const char *)data, size};
	struct host_report r;
	struct run_record record;
	struct err e;
	size_t lines = 0;
	int n;

	if (report_read_heartbeat(body, &r, &e) < 0) {
		CHECK(e.code == EBADMSG);
		return 0;
	}
	CHECK(r.heartbeat.host.len > 0 && r.heartbeat.time_ns > 0 &&
	      r.heartbeat.problem_count <= JOBS_HOST_PROBLEMS_MAX);
	for (size_t i = 0; i < r.heartbeat.problem_count; i++)
		CHECK(r.problems[i].name[0] != '\0' &&
		      memchr(r.problems[i].text, '\0', sizeof(r.problems[i].text)) != NULL);
	while ((n = report_next_record(&r, &record, &e)) != 0) {
		CHECK(++lines <= size);
		if (n < 0) {
			CHECK(e.code == EBADMSG);
			continue;
		}
		CHECK(span_is(record.host, r.heartbeat.host) && record.kind != RECORD_NOTIFIED);
		CHECK(record.id.len > 0 && record.id.len <= RECORD_ID_MAX);
	}
	return 0;
}
