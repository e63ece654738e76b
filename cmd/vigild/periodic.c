/* periodic: the server's timed work, such as health checks, heartbeats and saving the table. */
#include <stdio.h>
#include <string.h>

#include "evlog/shrink/shrink.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigild.h"

#define SELF_SECONDS 5
#define PEER_SECONDS 1 /* A mute must reach the standby before the primary's host shuts down. */
#define SAVE_SECONDS 300
#define PROBE_BYTES  65536

size_t vigild_make_server_problem(struct host_problem *problem, const char *text)
{
	*problem = (struct host_problem){.name = "server"};
	snprintf(problem->text, sizeof(problem->text), "%.*s", (int)sizeof(problem->text) - 1,
	         text);
	return text[0] != '\0';
}

static void apply_heartbeat_with_problems(struct vigild *d, struct span host,
                                          const struct host_problem *problems, size_t count,
                                          int64_t now_ns)
{
	struct heartbeat hb = {.host = host,
	                       .problems = problems,
	                       .problem_count = count,
	                       .received_ns = now_ns,
	                       .time_ns = now_ns,
	                       .boot_ns = clock_boot_ns()};
	struct err e;

	(void)clock_boot_id(hb.boot_id, &e);
	heartbeat_compare_with_previous(&hb, d->store.jobs);
	if (jobs_apply_heartbeat(d->store.jobs, &hb, &e) < 0)
		vigild_log_error(d, LOG_WARN, "cannot add a host to the job table", &e);
}

void vigild_apply_proxy_heartbeat(struct vigild *d, struct span host, const char *text,
                                  int64_t now_ns)
{
	struct host_problem problem;
	const size_t count = vigild_make_server_problem(&problem, text);

	apply_heartbeat_with_problems(d, host, &problem, count, now_ns);
}

void vigild_save_job_table(struct vigild *d)
{
	struct err e;

	if (job_store_save(&d->store, &e) < 0)
		vigild_log_error(d, LOG_WARN,
		                 "cannot save the job table; a restart will take longer", &e);
}

/*
 * Returns true if a test file can be written.  This detects that a full disk has space again, as
 * the next record may not come for a day.
 */
static bool probe_disk_has_space(const struct vigild *d)
{
	static const char bytes[PROBE_BYTES];
	struct err ignored;
	int fd = file_open_unnamed(d->dir.data, &ignored);
	bool ok = fd >= 0 && file_allocate(&io_os, fd, 0, sizeof(bytes), &ignored) == 0 &&
	          file_write_all(&io_os, fd, bytes, sizeof(bytes), 0, &ignored) == 0;

	file_close(&io_os, fd);
	return ok;
}

/*
 * Checks whether this server has a problem with its disk, and stores it in d->own_problem.  The
 * problem is alerted about as that of a host which represents the server.  That host is added to
 * the table at the first problem.
 */
static void check_own_health(struct vigild *d)
{
	const struct intake *in = &d->intake;

	outbox_flush_held(&d->outbox, clock_wall_ns());
	if (in->is_full && probe_disk_has_space(d))
		d->intake.is_full = false;
	d->own_problem[0] = '\0';
	if (in->is_full)
		snprintf(d->own_problem, sizeof(d->own_problem), "cannot store runs: %s",
		         in->why.msg);
	else if (d->outbox.held_count > 0)
		snprintf(d->own_problem, sizeof(d->own_problem), "cannot store notifications: %s",
		         d->outbox.why.msg);
}

/*
 * Applies heartbeats for the hosts that the server represents, and then checks all hosts for
 * silence.  The heartbeats have exactly the time of the tick, so these hosts are never reported as
 * gone, however short --silence is.  This includes the names that this machine had earlier.
 */
static void check_hosts_for_silence(struct vigild *d, int64_t now_ns)
{
	const struct jobs *jobs = d->store.jobs;
	char *self = d->targets.own_host;
	struct host_problem problems[DISPATCHER_PROBLEMS_MAX + 2];
	size_t count = dispatcher_list_problems(d->targets.receivers, problems);

	count += vigild_make_server_problem(&problems[count], d->own_problem);
	if (d->targets.file_error.code != 0)
		problems[count++] = (struct host_problem){
		    .name = "receivers",
		    .text = "the edited file is not used; the server's log has the error"};
	peers_own_name(self, SELF_PREFIX);
	if (count > 0 || jobs_host_named(jobs, self) != NULL)
		apply_heartbeat_with_problems(d, span_str(self), problems, count, now_ns);
	for (size_t i = 0; i < jobs_host_count(jobs); i++) {
		const char *name = jobs_host_at(jobs, i)->name;

		if (strcmp(name, PING_HOST) == 0 ||
		    (strncmp(name, SELF_PREFIX, strlen(SELF_PREFIX)) == 0 &&
		     strcmp(name, self) != 0))
			vigild_apply_proxy_heartbeat(d, span_str(name), "", now_ns);
	}
	jobs_tick(d->store.jobs, now_ns);
}

static int compact_store_at_path(const char *path, bool force, struct err *e)
{
	const struct compact_hooks none = {0};
	struct compact_total total;
	struct evlog *events = job_store_open_log(path, clock_wall_ns(), e);
	int r = events == NULL ? -1 : evlog_compact(events, false, force, &none, &total, e);

	if (events != NULL)
		evlog_close(events);
	return r;
}

/*
 * Compacts both stores.  Reading their paths on this thread is safe, as they never change.
 */
static void compact_stores_on_worker(uv_work_t *work)
{
	struct vigild *d = work->data;
	struct daily_compactor *s = &d->compactor;

	s->has_failed = compact_store_at_path(evlog_path(d->store.events), false, &s->error) < 0 ||
	                compact_store_at_path(evlog_path(d->outbox.events), true, &s->error) < 0;
}

static void on_stores_compacted(uv_work_t *work, int status)
{
	struct vigild *d = work->data;

	(void)status;
	d->compactor.is_busy = false;
	if (d->compactor.has_failed)
		vigild_log_error(d, LOG_WARN, "cannot remove old events; retrying tomorrow",
		                 &d->compactor.error);
}

/*
 * Removes old records and notifications.  The work runs on a thread with its own store handles,
 * because compacting a large store takes longer than a client would wait.
 */
static void compactor_start(struct vigild *d)
{
	struct daily_compactor *s = &d->compactor;

	if (s->is_busy)
		return;
	s->work.data = d;
	s->is_busy = uv_queue_work(&d->service.serve.loop, &s->work, compact_stores_on_worker,
	                           on_stores_compacted) == 0;
}

/*
 * Returns true if the two times are in different intervals of this length.  The clock may have
 * jumped in either direction.
 */
static bool has_interval_elapsed(int64_t before_ns, int64_t now_ns, int64_t seconds)
{
	return before_ns / (seconds * CLOCK_NS_PER_SEC) != now_ns / (seconds * CLOCK_NS_PER_SEC);
}

void vigild_do_periodic_work(struct vigild *d, int64_t now_ns)
{
	int64_t before_ns = d->worked_ns;

	d->worked_ns = now_ns;
	dispatcher_add_forgotten(d->targets.receivers, d->store.jobs, now_ns);
	if (has_interval_elapsed(before_ns, now_ns, SELF_SECONDS))
		check_own_health(d);
	direct_runs_check(d, before_ns, now_ns);
	check_hosts_for_silence(d, now_ns);
	if (has_interval_elapsed(before_ns, now_ns, PEER_SECONDS))
		peers_send_heartbeats(d);
	if (has_interval_elapsed(before_ns, now_ns, HEARTBEAT_SECONDS))
		alertmanagers_send(d);
	if (before_ns != 0 && has_interval_elapsed(before_ns, now_ns, SAVE_SECONDS)) {
		vigild_save_job_table(d);
		if (job_store_compaction_is_due(&d->store, now_ns))
			compactor_start(d);
	}
	if (targets_follow_file(d) && vigild_has_receivers(d))
		notifier_poll(d);
	targets_deliver_pending(d);
}

void vigild_work_if_due(struct vigild *d)
{
	int64_t now_ns = clock_wall_ns();

	if (has_interval_elapsed(d->worked_ns, now_ns, 1))
		vigild_do_periodic_work(d, now_ns);
}
