/*
 * vigild: declarations that the parts of the server behind `vigil serve` share.
 *
 * Records arrive through intake.h and are stored in a job_store (vigil/store/job_store.h), whose
 * table the HTTP routes show.  notifier.c turns new and resolved incidents into notifications,
 * which wait in a queue for each receiver (see targets.h).  Everything runs on the event
 * loop's thread, except for calls to other programs and servers, and compaction.
 */
#ifndef SHOAL_VIGILD_VIGILD_H
#define SHOAL_VIGILD_VIGILD_H

#include <stdint.h>

#include <uv.h>

#include "alertmanagers.h"
#include "base/buf.h"
#include "daemon/dispatch.h"
#include "intake.h"
#include "os/rand.h"
#include "outbox.h"
#include "peers.h"
#include "targets.h"
#include "tool/main/service.h"
#include "uuids.h"
#include "vigil/protocol/ping_record.h"
#include "vigil/store/job_store.h"
#include "vigil/table/jobs.h"

#define VIGILD_URL_MAX     320
#define VIGILD_PROBLEM_MAX (sizeof(struct err) + 32)

struct vigild_stat {
	uint64_t reports, records, refused, pings;
};

#define NOTIFIER_GATHER_NS (INT64_C(10) * 1000000000)

struct notifier {
	int64_t gather_ns;
	int64_t reminder_ns; /* The interval between reminders, or 0. */
	/*
	 * The value of clock_mono_ns() when the first pending alert was seen, or 0 if nothing is
	 * pending.
	 */
	int64_t since_ns;
	uint64_t made;
};

struct daily_compactor {
	uv_work_t work;
	bool is_busy, has_failed;
	struct err error;
};

struct vigild {
	struct service service;
	const char *store_option;
	struct buf dir; /* The server's data directory, as a C string. */
	struct job_store store;
	struct intake intake;
	struct outbox outbox;
	struct notifier notifier;
	struct targets targets;
	struct alertmanagers managers;
	struct peers peers;
	struct daily_compactor compactor;
	struct uuids uuids;
	struct buf watched_runs;            /* An array that belongs to api_direct.c. */
	struct ping_settings ping_defaults; /* Settings for new ping jobs. */
	uv_timer_t clock;                   /* Fires once a second. */
	int64_t worked_ns;                  /* Wall-clock time of the last periodic work. */
	int64_t silence_ns;                 /* The value of --silence, or 0 for JOBS_GONE_NS. */
	struct vigild_stat stat;
	char url[VIGILD_URL_MAX];    /* URL of the web page, for use in notifications. */
	char origin[VIGILD_URL_MAX]; /* SCHEME://HOST[:PORT] of --advertise URL. */
	/* Describes a problem that keeps this server from doing its work, or is "". */
	char own_problem[VIGILD_PROBLEM_MAX];
};

extern const struct api_spec vigild_api;

static inline struct vigild *vigild_of(const struct api_request *r)
{
	return r->api;
}

static inline bool vigild_has_receivers(const struct vigild *d)
{
	return d->targets.count + d->managers.count > 0;
}

/* Logs an event with the field "error". */
static inline void vigild_log_error(const struct vigild *d, enum log_level level, const char *what,
                                    const struct err *why)
{
	log_event(&d->service.serve.log, level, what,
	          (const struct log_field[]){{.name = "error", .text = why->msg}}, 1);
}

/* ---- notifier.c */

/*
 * Checks for pending alerts and resolutions, and makes a notification once they have waited for
 * gather_ns.
 */
void notifier_poll(struct vigild *d);

/* ---- standby.c */

/* Appends the members of a reply to a standby, and the lines of the records that it requests. */
void standby_put_reply(struct vigild *d, uint64_t from, struct buf *reply, struct buf *records);
void standby_apply_reply(struct vigild *d, const struct json_doc *reply, struct span records);
/* On the standby: appends the list of the incidents that it has reported itself. */
void standby_put_list(struct vigild *d, struct buf *list);
void standby_note_resolution(struct vigild *d, const struct incident_ref *ref);
/* On the primary: keeps that list, and records the pending notifications in it as sent. */
void standby_keep_list(struct vigild *d, struct span list);
void standby_record_its_alerts(struct vigild *d);
/* Returns true if any host sends this server copies of its reports. */
bool standby_has_hosts(const struct vigild *d);
/* Returns true if the primary has stopped replying, or if there is none. */
bool standby_has_taken_over(const struct vigild *d);
/* Returns true if this server sends the notification only after it has taken over. */
bool standby_leaves_to_primary(const struct incident_ref *ref);

/* ---- periodic.c */

#define HEARTBEAT_SECONDS 60

/* Does the work of one tick of the timer, which fires every second. */
void vigild_do_periodic_work(struct vigild *d, int64_t now_ns);

/* Saves the job table.  A failure is only logged, because the table can be rebuilt. */
void vigild_save_job_table(struct vigild *d);

/*
 * Does any periodic work that is due by the wall clock.  It is called at the end of each iteration
 * of the event loop, so any request makes the server catch up after its clock has jumped.
 */
void vigild_work_if_due(struct vigild *d);

/*
 * Applies a heartbeat on behalf of a host that the server represents: the host of ping jobs, or a
 * server.  `text` describes a problem of that host, or is "".
 */
void vigild_apply_proxy_heartbeat(struct vigild *d, struct span host, const char *text,
                                  int64_t now_ns);
/*
 * Fills in the host problem with which a server's heartbeat reports `text`.  Returns the number of
 * problems: 0 if the text is empty, and 1 otherwise.
 */
size_t vigild_make_server_problem(struct host_problem *problem, const char *text);

/* ---- job_log.c */

/*
 * Appends the most recent text that a run has logged, up to RECORD_OUTPUT_MAX bytes, with a newline
 * after each entry.  If `run` is empty, appends the text of all running runs.  Text that was logged
 * outside any run is included from since_ns on.  Records that cannot be read
 * are omitted.
 */
void job_log_put(struct job_store *s, const struct job_entry *job, struct span run,
                 int64_t since_ns, struct buf *to);

/* ---- fleet_problems.c */

/* A problem names at most this many of the hosts that have found it. */
#define FLEET_PROBLEM_HOSTS_MAX 10

struct problem_query {
	const struct host_entry *host; /* Selects the problems of this host, unless it is NULL. */
	const struct job_entry *job;   /* Selects the problems of this job, unless it is NULL. */
	uint64_t count_max;
	int64_t now_ns;
};

/* Appends the members "count", "muted_count", "since" and "problems" to a JSON object. */
void fleet_problems_put(struct buf *b, struct job_store *store, const struct problem_query *q);

/* Appends "title", "advice" and "command" of a listed problem, if its host sent them. */
void overview_put_details(struct buf *b, struct job_store *store, const struct incident_ref *ref);

/* ---- The routes */

/* overview.c */
api_route_fn api_system; /* GET /v1/system */

/* api_report.c */
api_route_fn api_report; /* POST /v1/report */
api_route_fn api_copy;   /* POST /v1/copy */

/* api_test.c */
api_route_fn api_test; /* POST /v1/test */

/* api_direct.c */
api_route_fn api_add_run; /* POST /v1/run */
/* Records the runs of that route as killed if their clients have been silent for too long. */
void direct_runs_check(struct vigild *d, int64_t before_ns, int64_t now_ns);
void direct_runs_close(struct vigild *d);

/* api_ping.c */
api_route_fn api_ping; /* /ping/UUID, /ping/KEY/JOB */
/* Checks the credential in the URL of a ping.  Returns false after replying with an error. */
bool api_admit_ping(const struct api_request *r);
/* api_ping_setup.c */
api_route_fn api_set_schedule;  /* POST /v1/schedule */
api_route_fn api_list_uuids;    /* GET /v1/uuids */
api_route_fn api_register_uuid; /* POST /v1/uuids */
api_route_fn api_revoke_uuids;  /* DELETE /v1/uuids */
/* api_jobs.c */
/*
 * Copies a query parameter as a C string.  Returns 1 if it is present, 0 if it is missing, or -1
 * after replying with an error.
 */
int api_get_text(const struct api_request *r, const char *name, char *to, size_t size);
/* Works like api_get_text() for a number.  If the parameter is missing, *count is unchanged. */
int api_get_count(const struct api_request *r, const char *name, uint64_t max, uint64_t *count);

api_route_fn api_jobs; /* /v1/jobs */
/* job_detail.c */
api_route_fn api_job; /* /v1/job */
api_route_fn api_run; /* /v1/run */
/* api_job.c */
#define API_RUNS 20 /* The default number of runs in a reply. */
/* Returns the job that the request's parameters name, or NULL after replying with an error. */
const struct job_entry *api_find_job(const struct api_request *r);
api_route_fn api_problems; /* /v1/problems */
api_route_fn api_runs;     /* /v1/runs */
api_route_fn api_mute;     /* POST /v1/mute */
api_route_fn api_forget;   /* POST /v1/forget */
/* Defined in api_report.c and metrics.c. */
/* Replies with status 507 if the disk is full, and with 503 for any other error. */
void api_reply_store_error(struct http_call *c, const struct err *why);
void vigild_put_metrics(struct buf *to, const struct api_request *r);

#endif
