/*
 * metrics: the Prometheus metrics of the server: the values that alerting rules need for each job,
 * and the server's own counters.
 *
 * A job's labels are name, host and user, because a scrape overwrites `job` and `instance` with its
 * own labels.
 */
#include <fcntl.h>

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

/* A gauge is left out if it has no samples. */
struct labeled_gauge {
	const char *name, *help;
	size_t samples;
};

/* Appends the name of a gauge and its first label.  The caller appends the closing brace. */
static void begin_sample(struct buf *b, struct labeled_gauge *g, const char *label,
                         const char *value)
{
	if (g->samples++ == 0)
		prometheus_put_head(b, g->name, "gauge", g->help);
	buf_printf(b, "%s{", g->name);
	prometheus_put_label(b, label, value);
}

static void begin_job_sample(struct buf *b, struct labeled_gauge *g, const struct job_entry *job)
{
	begin_sample(b, g, "name", job->name);
	put_further_label(b, "host", job_alert_host(job));
	put_further_label(b, "user", job->user);
}

enum job_gauge { LAST_START, LAST_SUCCESS, EXIT_CODE, DURATION, RUNNING, MAX_AGE, LATE_TIME };

static const struct labeled_gauge job_gauges[] = {
    [LAST_START] = {"job_last_start_timestamp_seconds", "When the job last started.", 0},
    [LAST_SUCCESS] = {"job_last_success_timestamp_seconds",
                      "When the job's last successful run ended.", 0},
    [EXIT_CODE] = {"job_last_exit_code", "Exit status of the job's last run; 0 if it was skipped.",
                   0},
    [DURATION] = {"job_last_duration_seconds", "How long the job's last run took.", 0},
    [RUNNING] = {"job_running", "1 while the job is running.", 0},
    [MAX_AGE] = {"job_max_age_seconds",
                 "Time allowed from the job's last start to its next, including the grace period.",
                 0},
    [LATE_TIME] = {"job_late_timestamp_seconds", "When the job becomes late unless a run starts.",
                   0},
};

/* Returns a sample in billionths (nanoseconds for a time), or -1 if the job has no such sample. */
static int64_t job_sample(const struct job_entry *job, enum job_gauge gauge)
{
	/* A skipped run is not a failure. */
	const int status = job->end == RUN_LOST ? 255 : job->end == RUN_SKIPPED ? 0 : job->status;

	switch (gauge) {
	case LAST_START:
		return job->begin_ns != 0 ? job->begin_ns : -1;
	case LAST_SUCCESS:
		return job->ok_ns != 0 ? job->ok_ns : -1;
	case EXIT_CODE:
		return job->end_ns != 0 ? status * CLOCK_NS_PER_SEC : -1;
	case DURATION:
		return job->end_ns != 0 ? job->took_ns : -1;
	case RUNNING:
		return job->running_count > 0 ? CLOCK_NS_PER_SEC : 0;
	case MAX_AGE:
		return job->begin_ns != 0 && job->due_ns > job->begin_ns
		           ? job->due_ns - job->begin_ns + job->grace_ns
		           : -1;
	default:
		return job_late_at_ns(job) > 0 ? job_late_at_ns(job) : -1;
	}
}

static void put_job_metrics(struct buf *b, const struct jobs *jobs)
{
	for (enum job_gauge which = LAST_START; which <= LATE_TIME; which++) {
		struct labeled_gauge g = job_gauges[which];

		for (size_t i = 0; i < jobs_count(jobs); i++) {
			const int64_t ns = job_sample(jobs_at(jobs, i), which);

			if (ns < 0)
				continue;
			begin_job_sample(b, &g, jobs_at(jobs, i));
			buf_printf(b, "} %jd.%03d\n", (intmax_t)(ns / CLOCK_NS_PER_SEC),
			           (int)(ns / CLOCK_NS_PER_MS % 1000));
		}
	}
}

/* This gauge is not in job_gauges[], because a value may be negative or have any precision. */
static void put_job_value_metrics(struct buf *b, const struct jobs *jobs)
{
	struct labeled_gauge g = {"job_last_value", "The number that the job's last run printed.",
	                          0};

	for (size_t i = 0; i < jobs_count(jobs); i++) {
		const struct job_entry *job = jobs_at(jobs, i);

		if (!job->measured.has_value)
			continue;
		begin_job_sample(b, &g, job);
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
	struct labeled_gauge g = {"job_alert", "1 for each alert that is not muted.", 0};
	struct incident_ref ref;

	for (size_t at = 0; jobs_next_open_incident(jobs, &at, &ref);) {
		if (ref.job == NULL)
			continue;
		begin_job_sample(b, &g, ref.job);
		put_further_label(b, "kind", incident_kind_label(&ref));
		if (ref.problem != NULL)
			put_further_label(b, "note", ref.problem->id);
		buf_add_str(b, "} 1\n");
	}
}

static void put_host_alert_metrics(struct buf *b, const struct jobs *jobs)
{
	struct labeled_gauge g = {"vigil_host_alert", "1 for each problem of a host.", 0};
	struct incident_ref ref;

	/* Stop at the first job, because the incidents of hosts come first. */
	for (size_t at = 0; jobs_next_open_incident(jobs, &at, &ref) && ref.job == NULL;) {
		begin_sample(b, &g, "host", ref.host->name);
		put_further_label(b, "note",
		                  ref.host_problem != NULL ? ref.host_problem->name : "gone");
		buf_add_str(b, "} 1\n");
	}
}

static void put_host_metrics(struct buf *b, const struct jobs *jobs)
{
	struct labeled_gauge g = {"vigil_host_last_heard_timestamp_seconds",
	                          "When the host last reported.", 0};
	size_t gone = 0;

	for (size_t i = 0; i < jobs_host_count(jobs); i++) {
		const struct host_entry *host = jobs_host_at(jobs, i);

		gone += incident_is_open(&host->gone);
		begin_sample(b, &g, "host", host->name);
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
