/*
 * metrics: the Prometheus metrics of the server: the values that alerting rules need for each job,
 * and the server's own counters.
 *
 * A job's labels are name, host and user, because a scrape overwrites `job` and `instance` with its
 * own labels.
 */
#include <fcntl.h>

#include "base/count.h"
#include "base/url/url.h"
#include "daemon/prometheus.h"
#include "metrics/series_file.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/tool.h"
#include "vigild.h"

static void put_further_label(struct buf *b, const char *name, const char *value)
{
	buf_add_char(b, ',');
	prometheus_put_label(b, name, value);
}

/* Appends a metric's name and the job's labels.  The caller appends the closing brace. */
static void put_job_series(struct buf *b, const char *metric, const struct job_entry *job)
{
	buf_printf(b, "%s{", metric);
	prometheus_put_label(b, "name", job->name);
	put_further_label(b, "host", job_alert_host(job));
	put_further_label(b, "user", job->user);
}

/*
 * Returns the value of a job's sample multiplied by 1000, so milliseconds for a time.  Returns -1
 * if the job has no such sample.
 */
typedef int64_t sample_fn(const struct job_entry *job);

static int64_t sample_last_start(const struct job_entry *job)
{
	return job->begin_ns != 0 ? job->begin_ns / CLOCK_NS_PER_MS : -1;
}

static int64_t sample_last_success(const struct job_entry *job)
{
	return job->ok_ns != 0 ? job->ok_ns / CLOCK_NS_PER_MS : -1;
}

/*
 * Returns the exit status of the last run.  A skipped run counts as 0, because it is not a failure,
 * and a lost run counts as 255.
 */
static int64_t sample_exit_code(const struct job_entry *job)
{
	if (job->end_ns == 0)
		return -1;
	if (job->end == RUN_LOST)
		return 255000;
	return job->end == RUN_SKIPPED ? 0 : job->status * 1000;
}

static int64_t sample_last_duration(const struct job_entry *job)
{
	return job->end_ns != 0 ? job->took_ns / CLOCK_NS_PER_MS : -1;
}

static int64_t sample_is_running(const struct job_entry *job)
{
	return job->running_count > 0 ? 1000 : 0;
}

static int64_t sample_max_age(const struct job_entry *job)
{
	return job->begin_ns != 0 && job->due_ns > job->begin_ns
	           ? (job->due_ns - job->begin_ns + job->grace_ns) / CLOCK_NS_PER_MS
	           : -1;
}

static int64_t sample_late_time(const struct job_entry *job)
{
	const int64_t late_ns = job_late_at_ns(job);

	return late_ns > 0 ? late_ns / CLOCK_NS_PER_MS : -1;
}

static const struct {
	const char *name, *help;
	sample_fn *of;
} families[] = {
    {"job_last_start_timestamp_seconds", "When the job last started.", sample_last_start},
    {"job_last_success_timestamp_seconds", "When the job's last successful run ended.",
     sample_last_success},
    {"job_last_exit_code", "Exit status of the job's last run; 0 if it was skipped.",
     sample_exit_code},
    {"job_last_duration_seconds", "How long the job's last run took.", sample_last_duration},
    {"job_running", "1 while the job is running.", sample_is_running},
    {"job_max_age_seconds",
     "Time allowed from the job's last start to its next, including the grace period.",
     sample_max_age},
    {"job_late_timestamp_seconds", "When the job becomes late unless a run starts.",
     sample_late_time},
};

static void put_job_metrics(struct buf *b, const struct jobs *jobs)
{
	size_t count = jobs_count(jobs);

	for (size_t f = 0; f < COUNT(families); f++) {
		size_t samples = 0;

		for (size_t i = 0; i < count; i++) {
			const struct job_entry *job = jobs_at(jobs, i);
			int64_t ms = families[f].of(job);

			if (ms < 0)
				continue;
			if (samples++ == 0)
				prometheus_put_head(b, families[f].name, "gauge", families[f].help);
			put_job_series(b, families[f].name, job);
			buf_printf(b, "} %lld.%03d\n", (long long)(ms / 1000), (int)(ms % 1000));
		}
	}
}

/* This gauge is not in families[], because a value may be negative or have any precision. */
static void put_job_value_metrics(struct buf *b, const struct jobs *jobs)
{
	static const char name[] = "job_last_value";
	size_t samples = 0;

	for (size_t i = 0; i < jobs_count(jobs); i++) {
		const struct job_entry *job = jobs_at(jobs, i);

		if (!job->measured.has_value)
			continue;
		if (samples++ == 0)
			prometheus_put_head(b, name, "gauge",
			                    "The number that the job's last run printed.");
		put_job_series(b, name, job);
		buf_add_str(b, "} ");
		prometheus_put_number(b, job->measured.value);
		buf_add_char(b, '\n');
	}
}

static const char *incident_kind_label(const struct incident_ref *ref)
{
	if (ref->problem != NULL)
		return "problem";
	return incident_kind_name(ref->kind == INCIDENT_MISSED ? INCIDENT_LATE : ref->kind);
}

static void put_job_alert_metrics(struct buf *b, const struct jobs *jobs)
{
	static const char name[] = "job_alert";
	size_t samples = 0;
	struct incident_ref ref;

	for (size_t at = 0; jobs_next_open_incident(jobs, &at, &ref);) {
		if (ref.job == NULL)
			continue;
		if (samples++ == 0)
			prometheus_put_head(b, name, "gauge",
			                    "1 for each alert that is not muted.");
		put_job_series(b, name, ref.job);
		put_further_label(b, "kind", incident_kind_label(&ref));
		if (ref.problem != NULL)
			put_further_label(b, "note", ref.problem->id);
		buf_add_str(b, "} 1\n");
	}
}

static void put_host_alert_metrics(struct buf *b, const struct jobs *jobs)
{
	static const char name[] = "vigil_host_alert";
	size_t samples = 0;
	struct incident_ref ref;

	/* Stop at the first job, because the incidents of hosts come first. */
	for (size_t at = 0; jobs_next_open_incident(jobs, &at, &ref) && ref.job == NULL;) {
		if (samples++ == 0)
			prometheus_put_head(b, name, "gauge", "1 for each problem of a host.");
		buf_printf(b, "%s{", name);
		prometheus_put_label(b, "host", ref.host->name);
		put_further_label(b, "note",
		                  ref.host_problem != NULL ? ref.host_problem->name : "gone");
		buf_add_str(b, "} 1\n");
	}
}

static void put_host_metrics(struct buf *b, const struct jobs *jobs)
{
	static const char name[] = "vigil_host_last_heard_timestamp_seconds";
	size_t gone = 0;

	if (jobs_host_count(jobs) > 0)
		prometheus_put_head(b, name, "gauge", "When the host last reported.");
	for (size_t i = 0; i < jobs_host_count(jobs); i++) {
		const struct host_entry *host = jobs_host_at(jobs, i);

		gone += incident_is_open(&host->gone);
		buf_printf(b, "%s{", name);
		prometheus_put_label(b, "host", host->name);
		buf_printf(b, "} %lld\n", (long long)(host->received_ns / CLOCK_NS_PER_SEC));
	}
	prometheus_put_value(b, "vigil_hosts", "gauge", "Hosts that are known.",
	                     jobs_host_count(jobs));
	prometheus_put_value(b, "vigil_hosts_gone", "gauge",
	                     "Known hosts that have stopped reporting.", gone);
}

/*
 * Appends the metrics that this user's scripts keep with tally(1).  A metric that cannot be read
 * now is omitted.
 */
static void put_tally_metrics(struct buf *to)
{
	const char *named = tool_env("TALLY_STORE");
	struct buf path = {0};
	struct url url = {0};
	struct err ignored;
	int dir = -1;

	if (named == NULL && tool_state_dir("tally", &path, &ignored) == 0)
		named = path.data;
	if (named != NULL && url_parse(&url, named, &ignored) == 0 && url.scheme == URL_FILE)
		dir = file_open_dir(&io_os, AT_FDCWD, url.path, &ignored);
	url_done(&url);
	if (dir >= 0)
		(void)series_files_put_text(dir, to, &ignored);
	file_close(&io_os, dir);
	buf_done(&path);
}

void vigild_put_metrics(struct buf *to, const struct api_request *r)
{
	const struct vigild *d = vigild_of(r);

	jobs_merge_shared_problems(d->store.jobs);
	put_job_metrics(to, d->store.jobs);
	put_job_value_metrics(to, d->store.jobs);
	put_job_alert_metrics(to, d->store.jobs);
	put_host_metrics(to, d->store.jobs);
	put_host_alert_metrics(to, d->store.jobs);
	prometheus_put_value(to, "vigil_jobs", "gauge", "Jobs that are known.",
	                     jobs_count(d->store.jobs));
	prometheus_put_value(to, "vigil_reports_total", "counter", "Reports received from hosts.",
	                     d->stat.reports);
	prometheus_put_value(to, "vigil_records_total", "counter", "Records received in reports.",
	                     d->stat.records);
	prometheus_put_value(to, "vigil_refused_records_total", "counter",
	                     "Invalid records in reports.", d->stat.refused);
	prometheus_put_value(to, "vigil_pings_total", "counter", "Pings.", d->stat.pings);
	prometheus_put_value(to, "vigil_messages_total", "counter", "Notifications created.",
	                     d->notifier.made);
	prometheus_put_value(to, "vigil_messages_waiting", "gauge",
	                     "Notifications not yet delivered to all targets.",
	                     targets_waiting(&d->targets));
	prometheus_put_value(to, "vigil_message_failures_total", "counter",
	                     "Failed attempts to deliver a notification.",
	                     d->targets.failures + d->managers.failures);
	dispatch_put_traffic(to, r);
	put_tally_metrics(to);
}
