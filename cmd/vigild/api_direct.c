/*
 * api_direct: handles POST /v1/run, with which `vigil run` reports from a job without a disk.
 *
 * The body is the text of the run's file.  Like a ping, the run belongs to PING_HOST, which sends
 * no heartbeats and so is never gone.  Instead, the client repeats the beginning of a run for as
 * long as the run lasts, and a run that is no longer repeated was killed.
 *
 * A restarted server waits five minutes again for each run, so a run that ended while the server
 * was down is reported as killed.
 *
 * The server does not know the client's time zone.  If a job's times of day do not fit the server's
 * zone, a run without a schedule keeps the due time.  If the job was already due, it gets the
 * longest gap of its schedule.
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

struct watched_run {
	char id[ID_UUID_LEN + 1];
	struct buf beginning;
	int64_t silence_ns;
	bool is_confirmed; /* The client has reported since this server started. */
};

static struct watched_run *find_watched_run(const struct vigild *d, const char *id)
{
	struct watched_run *runs = (void *)d->watched_runs.data;

	for (size_t i = 0; i < d->watched_runs.len / sizeof(*runs); i++)
		if (strcmp(runs[i].id, id) == 0)
			return &runs[i];
	return NULL;
}

/* A run that cannot be watched still counts as hung when its time is up. */
static void watch_run(struct vigild *d, const char *id, struct span beginning, bool is_confirmed)
{
	struct watched_run run = {.is_confirmed = is_confirmed};

	if (find_watched_run(d, id) != NULL ||
	    d->watched_runs.len / sizeof(run) >= WATCHED_RUNS_MAX || beginning.len > 4096 ||
	    buf_reserve(&d->watched_runs, sizeof(run)) == NULL)
		return;
	memcpy(run.id, id, ID_UUID_LEN);
	buf_add(&run.beginning, beginning.p, beginning.len);
	buf_add(&d->watched_runs, &run, sizeof(run));
}

static void forget_watched_run(struct vigild *d, struct watched_run *run)
{
	buf_done(&run->beginning);
	d->watched_runs.len -= sizeof(*run);
	memmove(run, d->watched_runs.data + d->watched_runs.len, sizeof(*run));
}

/* ---- Records. */

/* This is global because a schedule_zone_fn has no argument for it. */
static schedule_east *job_zone;

static schedule_east *get_job_zone(const struct schedule *s)
{
	(void)s;
	return job_zone;
}

/*
 * A client computes due times in its own zone, which it does not send.  If the job's due time does
 * not fit our zone, a due time of ours could make the job late too early.  The run then keeps the
 * job's due time, or gets the longest gap of the schedule.
 */
static void allow_for_client_zone(const struct job_entry *job, struct run_record *r)
{
	const struct schedule s = schedule_of(job->every);

	if (r->every.len > 0 || job->due_ns == 0 || !schedule_has_fixed_times(&s) ||
	    schedule_next_ns(&s, job->due_ns - 1, job_zone) == job->due_ns)
		return;
	r->due_ns = job->due_ns > r->at_ns + job->grace_ns ? job->due_ns
	                                                   : r->at_ns + schedule_longest_ns(&s);
}

/* Completes a run as vigil check does on a host, and adds it to the next commit. */
static int add_direct_run(struct vigild *d, struct run_record *r, const char *id, struct err *e)
{
	const struct span host = span_str(PING_HOST);
	const struct job_entry *job = jobs_find(d->store.jobs, host, host, r->job);
	struct ping_context c = {.settings = ping_settings_of(job, &d->ping_defaults)};

	r->host = r->user = host;
	r->id = span_str(id);
	r->is_watched = !r->is_open;
	if (job == NULL)
		return intake_add(&d->intake, r, e);
	job_zone = ping_job_set_zone(&c, job->zone, e) == 0 ? c.east : clock_utc_offset_s;
	allow_for_client_zone(job, r);
	/* Clients report at once, so a run that seems older only comes from a slower clock. */
	jobs_complete_run(d->store.jobs, r, get_job_zone, 0);
	/* A lost run is superseded if the job has succeeded since, as in a retry. */
	r->is_superseded |= r->end == RUN_LOST && job->ok_ns > r->end_ns;
	return intake_add(&d->intake, r, e);
}

static bool store_lost_run(struct vigild *d, const struct watched_run *run, int64_t now_ns)
{
	struct run_record r;
	struct err ignored;

	if (record_read_file(buf_span(&run->beginning), &r, &ignored) < 0)
		return true;
	r.kind = RECORD_ENDED;
	r.end = RUN_LOST;
	if (!run->is_confirmed)
		r.output = span_str("\"vigil: the server was restarted during this run, so the run "
		                    "may have ended normally; check the job's own log\\n\"");
	r.end_ns = now_ns - run->silence_ns > r.at_ns ? now_ns - run->silence_ns : r.at_ns;
	return intake_flush_ping_job(&d->intake, r.job, &ignored) == 0 &&
	       add_direct_run(d, &r, run->id, &ignored) == 0 &&
	       intake_commit(&d->intake, &ignored) == 0;
}

/* ---- Finding lost runs. */

/*
 * A run that a ping has started has is_open set.  It is not watched, because its client does not
 * report again while the run lasts.
 */
static int watch_runs_of_job(struct vigild *d, const struct job_entry *job, struct err *e)
{
	struct job_records it = {.store = &d->store, .job = job, .count_max = JOB_STORE_RUNS};
	struct buf text = {0};
	struct run_record r;
	int found;

	while ((found = job_records_next(&it, &r, e)) > 0) {
		if (r.kind != RECORD_BEGAN)
			continue;
		buf_clear(&text);
		record_put_begin(&text, &r);
		for (uint32_t i = 0; !r.is_open && i < job->running_count; i++)
			if (span_is(r.id, span_str(job->running[i].id)))
				watch_run(d, job->running[i].id, buf_span(&text), false);
		if (span_is(r.id, span_str(job->running[0].id)))
			break;
	}
	buf_done(&text);
	return found;
}

/* A run may have ended or vanished while this server was down. */
static void watch_stored_runs(struct vigild *d)
{
	struct err e;

	for (size_t i = 0; i < jobs_count(d->store.jobs); i++) {
		const struct job_entry *job = jobs_at(d->store.jobs, i);

		if (job->running_count > 0 && strcmp(job->host->name, PING_HOST) == 0 &&
		    watch_runs_of_job(d, job, &e) < 0)
			vigild_log_error(d, LOG_WARN, "cannot read the runs in progress", &e);
	}
}

void direct_runs_check(struct vigild *d, int64_t before_ns, int64_t now_ns)
{
	const int64_t limit_ns = d->silence_ns > JOBS_GONE_NS ? d->silence_ns : JOBS_GONE_NS;
	struct watched_run *runs = (void *)d->watched_runs.data;
	size_t count = d->watched_runs.len / sizeof(*runs);

	if (before_ns == 0)
		watch_stored_runs(d);
	if (now_ns < before_ns || now_ns - before_ns > CHECK_PAUSE_MAX_NS)
		return;
	while (count-- > 0) {
		struct watched_run *run = &runs[count];

		run->silence_ns += now_ns - before_ns;
		if (run->silence_ns > limit_ns && store_lost_run(d, run, now_ns))
			forget_watched_run(d, run);
	}
}

void direct_runs_close(struct vigild *d)
{
	while (d->watched_runs.len > 0)
		forget_watched_run(d, (void *)d->watched_runs.data);
	buf_done(&d->watched_runs);
}

/* ---- The route. */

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
	struct intake_wait wait = {.reply = "OK"};
	struct vigild *d = vigild_of(r);
	char id[RECORD_ID_MAX + 1] = "";
	struct watched_run *watched;
	struct run_record record, stored;
	struct ping_context c;
	const char *invalid;
	struct err e;

	if (api_get_text(r, "id", id, ID_UUID_LEN + 1) < 0)
		return;
	invalid = parse_run_request(r, id, &record, &e);
	if (invalid != NULL) {
		api_reply_text(r->call, 400, invalid);
		return;
	}
	if (!ping_job_find(r, record.job, &c))
		return;
	watched = find_watched_run(d, id);
	if (watched != NULL)
		forget_watched_run(d, watched);
	if (record.kind == RECORD_BEGAN)
		watch_run(d, id, r->body, true);
	/*
	 * An earlier run that is not watched may never report its end, so the new run replaces it,
	 * as the start of a ping would.
	 */
	(void)ping_find_run(&c, PING_START);
	if (c.run[0] != '\0' && strcmp(c.run, id) != 0 && find_watched_run(d, c.run) == NULL) {
		record.is_open = record.kind == RECORD_ENDED;
		record.replaces = span_str(record.is_open ? "" : c.run);
	}
	/* A run that was stored as lost was only unreachable, so its real end needs a new id. */
	if (record.kind == RECORD_ENDED && c.job != NULL &&
	    job_store_get_run(&d->store, c.job, id, &stored, &e) > 0 && stored.end == RUN_LOST)
		memcpy(id + ID_UUID_LEN, ".end", sizeof(".end"));
	if (add_direct_run(d, &record, id, &e) < 0) {
		api_reply_store_error(r->call, &e);
		return;
	}
	d->stat.pings++;
	intake_wait_for(&d->intake, &wait, sizeof(wait), r->call);
}
