/* job_request: any accepted request is valid, and asks for the same work after a round trip. */
#include <errno.h>
#include <string.h>

#include "fuzz.h"
#include "sagarun/job/job.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct job_signal signals[JOB_SIGNALS_MAX];
	struct job_request r, again;
	struct buf text = {0};
	struct err e;

	if (job_request_decode((struct span){(const char *)data, size}, &r, &e) < 0) {
		CHECK(e.code == EBADMSG);
		return 0;
	}
	CHECK(saga_name_is_valid(r.name, strlen(r.name)));
	CHECK(r.priority >= -JOB_PRIORITY_MAX && r.priority <= JOB_PRIORITY_MAX);
	job_request_encode(&text, &r);
	CHECK(job_request_decode(buf_span(&text), &again, &e) == 0);
	CHECK(job_requests_match(&r, &again));
	CHECK(again.priority == r.priority && span_is(again.by, r.by));
	CHECK(again.order == r.order);
	CHECK(job_list_signals(&r, signals) == job_list_signals(&again, signals));
	buf_done(&text);
	return 0;
}
