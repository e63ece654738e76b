/*
 * api_direct: handles POST /v1/run, with which `vigil run` reports from a job without a disk.
 *
 * The body is the text of the run's file.  Like a ping, the run belongs to PING_HOST, which sends
 * no heartbeats and so is never gone.
 */
#include <string.h>

#include "os/clock.h"
#include "ping_job.h"
#include "vigild.h"

/* The due times in a record come from the client's clock. */
#define CLOCK_ERROR_MAX_NS (600 * CLOCK_NS_PER_SEC)

static void reply_to_run(struct vigild *d, struct intake_wait *wait)
{
	(void)d;
	api_reply_text(wait->pending.call, 200, "OK");
}

/* Returns the reason why the request is invalid, or NULL. */
static const char *parse_run_request(const struct api_request *r, const char *id,
                                     struct run_record *ret, struct err *e)
{
	int64_t error_ns;

	if (!id_is_uuid(id, strlen(id)))
		return "id: the run id must be a UUID";
	if (record_read_file(r->body, ret, e) < 0)
		return e->msg;
	if (ret->kind != RECORD_BEGAN && ret->kind != RECORD_ENDED)
		return "the body is not the record of a run";
	error_ns = (ret->kind == RECORD_ENDED ? ret->end_ns : ret->at_ns) - clock_wall_ns();
	if (error_ns > CLOCK_ERROR_MAX_NS || error_ns < -CLOCK_ERROR_MAX_NS)
		return "the clocks of the job and the server differ by more than ten minutes";
	return NULL;
}

void api_add_run(const struct api_request *r)
{
	struct intake_wait wait = {.done = reply_to_run};
	struct vigild *d = vigild_of(r);
	char id[ID_UUID_LEN + 1] = "";
	struct run_record record;
	struct ping_context c;
	const char *invalid;
	struct err e;

	if (ping_job_get_text(r, "id", id, sizeof(id)) < 0)
		return;
	invalid = parse_run_request(r, id, &record, &e);
	if (invalid != NULL) {
		api_reply_text(r->call, 400, invalid);
		return;
	}
	if (!ping_job_find(r, record.job, &c))
		return;
	record.host = record.user = span_str(PING_HOST);
	record.id = span_str(id);
	record.is_open = true;
	/* A run whose machine has vanished never ends, so only the latest start is monitored. */
	(void)ping_find_run(&c, PING_START);
	if (record.kind == RECORD_BEGAN && strcmp(c.run, id) != 0)
		record.replaces = span_str(c.run);
	if (intake_add(&d->intake, &record, &e) < 0) {
		api_reply_store_error(r->call, &e);
		return;
	}
	d->stat.pings++;
	intake_wait_for(&d->intake, &wait, sizeof(wait), r->call);
}
