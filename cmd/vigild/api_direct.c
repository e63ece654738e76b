/*
 * api_direct: handles POST /v1/run, with which `vigil run` reports from a job without a disk.
 *
 * The body is the text of the run's file.  Like a ping, the run belongs to PING_HOST, which sends
 * no heartbeats and so is never gone.  Instead, the client repeats the beginning of a run for as
 * long as the run lasts, and a run that is no longer repeated was killed.
 */
#include <string.h>

#include "os/clock.h"
#include "ping_job.h"
#include "vigild.h"

/* The due times in a record come from the client's clock. */
#define CLOCK_ERROR_MAX_NS (600 * CLOCK_NS_PER_SEC)

#define WATCHED_RUNS_MAX   10000
/* A longer pause between two checks means that this server could not have heard its clients. */
#define CHECK_PAUSE_MAX_NS (150 * CLOCK_NS_PER_SEC)
#define LOST_RUN_KEEP_NS   (86400 * CLOCK_NS_PER_SEC)

struct watched_run {
	char id[ID_UUID_LEN + 1];
	struct buf beginning;
	int64_t silence_ns;
	bool is_lost;
};

static struct watched_run *get_watched_runs(const struct vigild *d, size_t *ret_count)
{
	*ret_count = d->watched_runs.len / sizeof(struct watched_run);
	return (struct watched_run *)(void *)d->watched_runs.data;
}

static struct watched_run *find_watched_run(const struct vigild *d, const char *id)
{
	size_t count;
	struct watched_run *runs = get_watched_runs(d, &count);

	for (size_t i = 0; i < count; i++)
		if (strcmp(runs[i].id, id) == 0)
			return &runs[i];
	return NULL;
}

/* A run that cannot be watched still counts as hung when its time is up. */
static void watch_run(struct vigild *d, const char *id, struct span beginning)
{
	struct watched_run run = {0};

	if (d->watched_runs.len / sizeof(run) >= WATCHED_RUNS_MAX || beginning.len > 4096 ||
	    buf_reserve(&d->watched_runs, sizeof(run)) == NULL)
		return;
	memcpy(run.id, id, sizeof(run.id));
	buf_add(&run.beginning, beginning.p, beginning.len);
	buf_add(&d->watched_runs, &run, sizeof(run));
}

static void forget_watched_run(struct vigild *d, struct watched_run *run)
{
	size_t count;
	const struct watched_run *runs = get_watched_runs(d, &count);

	buf_done(&run->beginning);
	*run = runs[count - 1];
	d->watched_runs.len -= sizeof(*run);
}

static void assign_run_to_ping_host(struct run_record *r, const char *id)
{
	r->host = r->user = span_str(PING_HOST);
	r->id = span_str(id);
	r->is_open = true;
}

static bool store_lost_run(struct vigild *d, const struct watched_run *run, int64_t now_ns)
{
	const struct job_entry *job;
	struct run_record r;
	struct err ignored;

	if (record_read_file(buf_span(&run->beginning), &r, &ignored) < 0)
		return true;
	assign_run_to_ping_host(&r, run->id);
	r.kind = RECORD_ENDED;
	r.end = RUN_LOST;
	r.end_ns = now_ns - run->silence_ns > r.at_ns ? now_ns - run->silence_ns : r.at_ns;
	job = jobs_find(d->store.jobs, r.host, r.user, r.job);
	r.is_superseded = job != NULL && job->ok_ns > r.end_ns; /* A retry has succeeded. */
	return intake_add(&d->intake, &r, &ignored) == 0 &&
	       intake_commit(&d->intake, &ignored) == 0;
}

void direct_runs_check(struct vigild *d, int64_t before_ns, int64_t now_ns)
{
	const int64_t limit_ns = d->silence_ns > JOBS_GONE_NS ? d->silence_ns : JOBS_GONE_NS;
	size_t count;
	struct watched_run *runs = get_watched_runs(d, &count);

	if (now_ns < before_ns || now_ns - before_ns > CHECK_PAUSE_MAX_NS)
		return;
	while (count-- > 0) {
		struct watched_run *run = &runs[count];

		run->silence_ns += now_ns - before_ns;
		if (!run->is_lost && run->silence_ns > limit_ns)
			run->is_lost = store_lost_run(d, run, now_ns);
		else if (run->is_lost && run->silence_ns > LOST_RUN_KEEP_NS)
			forget_watched_run(d, run);
	}
}

void direct_runs_close(struct vigild *d)
{
	for (size_t count; d->watched_runs.len > 0;)
		forget_watched_run(d, get_watched_runs(d, &count));
	buf_done(&d->watched_runs);
}

/* ---- The route. */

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
	if (error_ns > CLOCK_ERROR_MAX_NS ||
	    (ret->kind == RECORD_ENDED && error_ns < -CLOCK_ERROR_MAX_NS))
		return "the clocks of the job and the server differ by more than ten minutes";
	return NULL;
}

void api_add_run(const struct api_request *r)
{
	struct intake_wait wait = {.done = reply_to_run};
	struct vigild *d = vigild_of(r);
	char id[RECORD_ID_MAX + 1] = "";
	struct watched_run *watched;
	struct run_record record;
	struct ping_context c;
	const char *invalid;
	struct err e;

	if (ping_job_get_text(r, "id", id, ID_UUID_LEN + 1) < 0)
		return;
	invalid = parse_run_request(r, id, &record, &e);
	if (invalid != NULL) {
		api_reply_text(r->call, 400, invalid);
		return;
	}
	if (!ping_job_find(r, record.job, &c))
		return;
	watched = find_watched_run(d, id);
	if (record.kind == RECORD_BEGAN && watched == NULL)
		watch_run(d, id, r->body);
	else if (record.kind == RECORD_BEGAN)
		watched->silence_ns = 0;
	else if (watched != NULL && watched->is_lost)
		memcpy(id + ID_UUID_LEN, ".end",
		       sizeof(".end")); /* The run was only unreachable. */
	else if (watched != NULL)
		forget_watched_run(d, watched);
	assign_run_to_ping_host(&record, id);
	/* A run that vanishes while this server is down never ends, so a new start replaces it. */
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
