/*
 * check: collects runs into the store, prints new alerts and resolutions, and sends them to the
 * receivers (pending.h).
 *
 * A run is durable before its file is removed, and a notification is printed and queued before it
 * is recorded as sent.  After a kill in between, the run is recognized by its id, and the
 * notification is printed once more.
 *
 * On a full disk, the run files stay until there is space, and only the table knows the runs and
 * which notifications were sent.  If even the table cannot be saved, each notification is repeated
 * at growing intervals.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "base/patterns.h"
#include "base/text_file.h"
#include "base/url/percent.h"
#include "check/collect.h"
#include "client/send.h"
#include "host_files.h"
#include "notify/pending.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/dir_lock.h"
#include "os/own_addresses.h"
#include "tool/env_duration.h"
#include "tool/fleet_file.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "tool/store/store_timeout.h"
#include "vigil.h"
#include "vigil/notify/describe.h"

#define SECRET_MAX   4096
#define BUSY_STEPS   60
#define BUSY_STEP_US 50000

const struct opt check_options[] = {
    {OPT_DISK, "disk", "SHARE", NULL, "report a disk that is this full (90%)"},
    {OPT_MEMORY, "memory", "SHARE", NULL, "report memory that is this full (95%)"},
    {OPT_LOAD, "load", "N", NULL, "report this load per processor (4)"},
    {OPT_CLOCK, "clock", "DURATION", NULL, "report a clock jump of this size (1m)"},
    {OPT_NO_HOST, "no-host", NULL, NULL, "do not check the host itself"},
    {OPT_SERVER, "server", "URL", NULL, "report to this server"},
    {OPT_KEY_FILE, "key-file", "FILE", "file", "the hosts' key, or a token for https://"},
    RECEIVERS_OPTION,
    {OPT_REMIND, "remind", "DURATION", NULL, "repeat an alert at this interval while it lasts"},
    {0},
};

struct host_check {
	struct job_store store;
	struct server_link server; /* Its url is NULL if this host has no server. */
	struct buf standby_url;    /* A C string if the server has a peer. */
	struct buf secret, muted;
	int64_t now_ns;
	struct collector runs;
	bool json;
	int64_t reminder_ns;
	const char *receivers_file; /* The argument of --receivers, or NULL. */
	struct dispatcher receivers;
	/*
	 * The alerts for the receivers, as an array of struct alert, and the owner of their texts.
	 */
	struct buf alerts;
	struct arena alert_texts;
	size_t output_count; /* The number of those alerts whose runs have output. */
	/*
	 * True if even the table cannot be saved, so the next check will not know what this check
	 * has printed.
	 */
	bool cannot_save_table;
};

/* ---- Notifications */

/*
 * Decides whether to print a notification when we cannot record that it was printed.  The decision
 * depends only on the time since since_ns, which is the time of the incident or of the last saved
 * table.  Returns true in the first minute, and after 1, 2, 4, 8 minutes and so on.
 */
static bool is_time_to_repeat(const struct host_check *c, int64_t since_ns)
{
	int64_t minutes = (c->now_ns - since_ns) / (60 * CLOCK_NS_PER_SEC);

	return since_ns == 0 || minutes < 0 || (minutes & (minutes - 1)) == 0;
}

static bool should_repeat_notification(const struct host_check *c, const struct incident_ref *ref)
{
	if (ref->job == NULL)
		return is_time_to_repeat(c, job_store_saved_ns(&c->store));
	return is_time_to_repeat(c, ref->is_resolved ? ref->incident->resolved_ns
	                                             : ref->incident->since_ns);
}

static void print_alert_json(struct host_check *c, const struct incident_ref *ref, struct span text)
{
	const char *id = ref->incident->notified_ns == 0 ? ref->incident->run : "";
	struct run_record run;
	struct buf row = {0};
	struct err why;
	const int found =
	    ref->job != NULL ? job_store_get_run(&c->store, ref->job, id, &run, &why) : 0;

	json_row_str(&row, "kind", incident_kind_name(ref->kind));
	json_row_str(&row, "host", ref->host->name);
	if (ref->job != NULL) {
		json_row_str(&row, "user", ref->job->user);
		json_row_str(&row, "job", ref->job->name);
	}
	json_row_bool(&row, "resolved", ref->is_resolved);
	if (ref->is_reminder)
		json_row_bool(&row, "reminder", true);
	json_row_time(&row, "since", ref->incident->since_ns);
	json_row_text(&row, "text", text);
	if (found > 0)
		json_add_optional(&row, "output", run.output);
	if (found < 0)
		json_row_str(&row, "output_error", why.msg);
	json_row_print(&row);
}

static void print_alert_text(struct alert alert)
{
	struct buf text = {0};

	if (alert.is_reminder)
		alert.output.len = 0;
	alert_put_text(&text, &alert, 1);
	out_check_memory(&text);
	tool_show(text.data, text.len);
	buf_done(&text);
}

/* Prints an alert or resolution, and adds it to the message for the receivers. */
static int add_incident_alert(struct host_check *c, const struct incident_ref *ref, struct err *e)
{
	struct describer describer = {&c->store, &c->alert_texts, 1};
	struct alert alert;

	if (describe_alert(&describer, ref, &alert, e) < 0)
		return -1;
	if (c->json)
		print_alert_json(c, ref, alert.summary);
	else
		print_alert_text(alert);
	if (alert.output.len > 0 && c->output_count++ >= ALERT_OUTPUTS_MAX)
		alert.output.len = 0;
	buf_add(&c->alerts, &alert, sizeof(alert));
	return 0;
}

static void print_server_status_json(struct span lines)
{
	struct span line;

	for (size_t number = 0; text_file_next_line(&lines, &line, &number);) {
		struct buf row = {0};

		json_row_str(&row, "kind", "server");
		json_row_text(&row, "text", line);
		json_row_print(&row);
	}
}

/* If this host belongs to a fleet, finds the standby server and this host's listed name. */
static void find_fleet_server(struct host_check *c)
{
	struct fleet fleet = {0};
	struct buf url = {0};
	struct err ignored;

	if (fleet_read_record(&fleet, &ignored) == 0 && fleet.host_count > 1) {
		buf_add_str(&url, "http://");
		fleet_put_address(&url, fleet.hosts[0], FLEET_VIGIL_PORT);
		c->server.has_peer = span_is(buf_span(&url), span_str(c->server.url));
		buf_add_str(&c->standby_url, "http://");
		fleet_put_address(&c->standby_url, fleet.hosts[1], FLEET_VIGIL_PORT);
		buf_add_char(&c->standby_url, '\0');
	}
	for (size_t i = 0; i < fleet.host_count; i++) {
		char address[OWN_ADDRESS_MAX];

		if (own_addresses_locate(fleet.hosts[i], address) == ADDRESS_OWN &&
		    strcmp(address, fleet.hosts[i]) != 0)
			memcpy(c->server.own_alias, fleet.hosts[i], sizeof(c->server.own_alias));
	}
	fleet_done(&fleet);
	buf_done(&url);
}

/* Adds an alert about the server.  Its summary is borrowed from the lines of send_reports(). */
static void add_server_alert(struct host_check *c, struct span lines, bool is_open)
{
	struct span rest = lines, last = {0};
	struct alert alert = {.name = "HostTrouble",
	                      .word = "in trouble",
	                      .severity = "warning",
	                      .host = span_str(own_host_name()),
	                      .note = span_str("server"),
	                      .since_ns = c->now_ns,
	                      .resolved_ns = is_open ? 0 : c->now_ns};

	while (span_next_line(&rest, &last))
		alert.summary = last;
	buf_add(&c->alerts, &alert, sizeof(alert));
}

static bool is_muted_on_server(const struct host_check *c, const struct incident_ref *ref)
{
	char name[RECORD_USER_MAX + RECORD_NAME_MAX + 2] = ":";

	if (ref->job != NULL)
		snprintf(name, sizeof(name), "%s:%s", ref->job->user, ref->job->name);
	return c->muted.len > 0 && !c->muted.failed &&
	       patterns_match(c->muted.data, span_str(name));
}

/*
 * Records all pending notifications as sent, after printing and queueing them if `prints` is true.
 * That comes first, so that a kill cannot lose a notification.  `prints` is false if a server sends
 * the notifications instead.
 */
static int print_and_record_notifications(struct host_check *c, bool prints, struct err *e)
{
	struct incident_ref ref;
	struct run_record notified;
	bool any = false;
	size_t at = 0;

	c->store.jobs->reminder_ns = prints ? c->reminder_ns : 0;
	c->cannot_save_table = c->runs.full.code != 0 && job_store_save(&c->store, e) < 0;
	while (!job_store_batch_is_full(&c->store) &&
	       jobs_next_to_notify(c->store.jobs, &at, &ref)) {
		/* The resolution of an alert that was sent never waits. */
		const bool is_muted = !(ref.is_resolved && ref.incident->notified_ns != 0) &&
		                      is_muted_on_server(c, &ref);

		if (c->cannot_save_table && !should_repeat_notification(c, &ref))
			continue;
		/* A problem that begins and ends during a mute is never reported. */
		if (is_muted && !ref.is_resolved)
			continue;
		if (prints && !is_muted && add_incident_alert(c, &ref, e) < 0)
			return -1;
		jobs_make_notified_record(&ref, c->now_ns, &notified);
		if (job_store_add(&c->store, &notified, e) < 0)
			return -1;
		any = true;
	}
	tool_flush();
	if (buf_ok(&c->alerts, e) < 0 ||
	    dispatcher_add_alerts(&c->receivers, (const void *)c->alerts.data,
	                          c->alerts.len / sizeof(struct alert), "", e) < 0)
		return -1;
	return any ? collector_commit(&c->runs, e) : 0;
}

static enum send_result report_to_standby(struct host_check *c, struct buf *why)
{
	struct server_link to = c->server;

	to.url = c->standby_url.data;
	to.is_standby = true;
	to.muted = NULL;
	return send_reports(&c->store, &to, own_host_name(), why);
}

/*
 * Reports to the server, if there is a server, and then handles the notifications.  This host
 * prints alerts only while no server with receivers accepts its reports.
 */
static int report_and_notify(struct host_check *c, struct err *e)
{
	enum send_result sent = SENT_NOTHING;
	struct buf why = {0};
	int r = 0;

	if (c->server.url != NULL) {
		c->server.muted = &c->muted;
		find_fleet_server(c);
		sent = send_reports(&c->store, &c->server, own_host_name(), &why);
	}
	if (c->server.url == NULL || (sent != SENT_LATER && sent != SENT_NOTHING))
		outage_end(c->store.dir);
	if (c->server.has_peer && !c->standby_url.failed) {
		const enum send_result copied = report_to_standby(c, &why);

		sent = sent == SENT_NOTHING ? copied : sent;
	}
	if (c->json)
		print_server_status_json(buf_span(&why));
	else
		tool_show(why.data, why.len);
	if (why.len > 0)
		add_server_alert(c, buf_span(&why),
		                 sent == SENT_NOTHING || sent == SENT_UNDELIVERED ||
		                     sent == SENT_PING_ALERTS);
	if (sent == SENT_UNDELIVERED)
		c->reminder_ns = 1;
	if (sent != SENT_LATER)
		r = print_and_record_notifications(c, sent != SENT_ALL, e);
	buf_done(&c->standby_url);
	buf_done(&c->muted);
	buf_done(&why);
	buf_done(&c->alerts);
	arena_done(&c->alert_texts);
	return r;
}

/*
 * Forgets an earlier name of this host that has no jobs left.  It would otherwise stay in the table
 * as a host that is gone.
 */
static int forget_earlier_names(struct host_check *c, struct err *e)
{
	const struct jobs *j = c->store.jobs;

	for (size_t i = 0; i < jobs_host_count(j); i++) {
		const struct host_entry *host = jobs_host_at(j, i);
		const size_t first = jobs_first_index_of_host(j, host);
		const struct run_record r = {
		    .kind = RECORD_FORGET, .host = span_str(host->name), .at_ns = c->now_ns};

		if ((first == jobs_count(j) || jobs_at(j, first)->host != host) &&
		    strcmp(host->name, own_host_name()) != 0)
			return job_store_add(&c->store, &r, e) < 0 ? -1
			                                           : collector_commit(&c->runs, e);
	}
	return 0;
}

/* ---- The verb. */

static uint32_t parse_percent_option(const struct opts *o)
{
	uint32_t share;
	struct err e;

	if (percent_parse(o->arg, &share, &e) < 0)
		opts_bad(o, "%s", e.msg);
	return share;
}

static void read_server_secret(struct host_check *c, const char *path)
{
	struct err e;

	if (secret_read(path, SECRET_MAX, &c->secret, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	c->server.secret = buf_span(&c->secret);
}

static const char *parse_server_option(const struct opts *o)
{
	if (strchr(o->arg, '?') != NULL)
		tool_dief(TOOL_CONFIG, "option '--server': the URL must not have parameters");
	return o->arg;
}

static const char *parse_check_options(struct opts *o, struct host_limits *l, struct host_check *c)
{
	const char *store = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_DISK)
			l->disk = parse_percent_option(o);
		else if (id == OPT_MEMORY)
			l->memory = parse_percent_option(o);
		else if (id == OPT_LOAD)
			l->load = (uint32_t)opts_u64(o, 1, 10000) * 100;
		else if (id == OPT_CLOCK)
			l->clock_ns = opts_duration_ns(o);
		else if (id == OPT_NO_HOST)
			l->skip_host_checks = true;
		else if (id == OPT_SERVER)
			c->server.url = parse_server_option(o);
		else if (id == OPT_RECEIVERS)
			c->receivers_file = o->arg;
		else if (id == OPT_REMIND)
			c->reminder_ns = opts_duration_ns(o);
		else if (id == OPT_KEY_FILE)
			read_server_secret(c, o->arg);
		else
			store = o->arg;
	opts_need(o, 0, 0, NULL);
	c->json = o->json;
	return store;
}

/*
 * Waiting is needed because the shipped cron file and a user's crontab may both start a check at
 * the same moment.
 */
int open_store_to_write(struct job_store *s, const char *path, int64_t *ret_now_ns, struct err *e)
{
	*ret_now_ns = clock_wall_ns();
	for (int step = 0; job_store_open(s, path, true, *ret_now_ns, e) < 0; step++) {
		if (e->code != DIR_LOCK_BUSY || step == BUSY_STEPS)
			return -1;
		job_store_close(s);
		usleep(BUSY_STEP_US);
		*ret_now_ns = clock_wall_ns();
	}
	return 0;
}

int run_verb_check(struct opts *o)
{
	char runs_dir[32];
	struct host_limits limits = {.disk = PERCENT_WHOLE / 10 * 9,
	                             .memory = PERCENT_WHOLE / 100 * 95,
	                             .load = 400,
	                             .clock_ns = 60 * CLOCK_NS_PER_SEC};
	struct host_check c = {.reminder_ns = env_duration_ns("VIGIL_REMIND"), .receivers.dir = -1};
	const char *store = parse_check_options(o, &limits, &c);
	char *path = store_path_for_check(store, &c.runs.shared_dir);
	struct err e;
	int expected;

	if (path == NULL || fallback_check_yields(path)) {
		free(path);
		return TOOL_OK;
	}
	store_timeout_start(path);
	if (open_store_to_write(&c.store, path, &c.now_ns, &e) < 0) {
		if (file_is_full(&e) && c.store.dir >= 0 &&
		    !is_time_to_repeat(&c, job_store_saved_ns(&c.store)))
			return tool_status_of(&e);
		tool_fail(&e);
	}
	c.runs.store = &c.store;
	c.runs.path = path;
	c.runs.now_ns = c.now_ns;
	c.runs.has_server = c.server.url != NULL;
	if (collect_runs(&c.runs, &e) < 0)
		tool_fail(&e);
	if (c.runs.is_left_to_root)
		goto out;
	expected = cron_expect_jobs(&c.runs, &e);
	if (expected < 0 || (expected > 0 && collector_commit(&c.runs, &e) < 0))
		tool_fail(&e);
	snprintf(runs_dir, sizeof(runs_dir), "/proc/self/fd/%d", c.runs.shared_dir);
	limits.runs_dir = c.runs.shared_dir >= 0 ? runs_dir : NULL;
	pending_open(&c.receivers, c.receivers_file, &c.store);
	limits.receivers = &c.receivers;
	limits.problems = c.runs.problems;
	limits.problem_count = c.runs.problem_count;
	limits.store = c.runs.full.code != 0 ? c.runs.full.msg : NULL;
	if (forget_earlier_names(&c, &e) < 0 ||
	    apply_own_heartbeat(c.store.jobs, path, &limits, &e) < 0)
		tool_fail(&e);
	dispatcher_add_forgotten(&c.receivers, c.store.jobs, c.now_ns);
	if (report_and_notify(&c, &e) < 0 ||
	    (job_store_maintain(&c.store, c.now_ns, &e) < 0 && !file_is_full(&e)))
		tool_fail(&e);
	collect_finish(&c.runs);
	if (!is_fallback_check() && host_store_is_shared(AT_FDCWD, path))
		(void)fallback_renew_lease(path, c.now_ns);
out:
	job_lines_done(&c.runs.lines);
	job_store_close(&c.store);
	store_timeout_stop();
	pending_deliver_and_close(&c.receivers);
	secret_done(&c.secret);
	free(path);
	return c.receivers.is_file_invalid ? TOOL_CONFIG : TOOL_OK;
}
