/*
 * jobs: the table of all jobs of all hosts, and their incidents.
 *
 * Pure.  vigil check and vigil serve keep the same kind of table.  Three functions change it:
 *
 *	jobs_apply_record()     applies a run, or a mute or forget (vigil/run/run_record.h)
 *	jobs_apply_heartbeat()  a host is alive and has reported all its runs up to a time
 *	jobs_tick()             time passes for the program that keeps the table
 *
 * When a job or a host has a problem, the table opens an incident.  The start of an incident needs
 * an alert, and its end needs a resolution.  After each batch of changes, jobs_next_to_notify()
 * lists these pending notifications.  It lists each of them again until the caller has applied the
 * record that jobs_make_notified_record() returns.  Thus no notification is lost if a mail cannot
 * be sent, and each is sent once.  These records are kept in the event store with all others
 * (vigil/store/job_store.h), so replaying the events of a store always gives the same table.
 *
 * Whether a job is late is decided by the clock of its host, at the time up to which the host has
 * reported its runs.  The clocks of hosts may therefore differ, and a server that was down for a
 * day raises no alert for runs that were on time.  A silent host gets a single incident
 * (INCIDENT_GONE), whose alert names its late jobs; the jobs get no alerts of their own.  Only a
 * successful run resolves the incident of a job.  For jobs whose host sends no heartbeats, such as
 * jobs that are known by pings, the server calls jobs_apply_heartbeat() itself.
 *
 * A skipped run is never a success and never resolves an incident.  It keeps the job on time only
 * if another host does the work; see jobs_skip.c.  On a server, a job that several hosts share is
 * one entry; see jobs_members.c.
 *
 * If the clock of a host jumps while the machine is running, the times of its jobs are shifted by
 * the same amount, except for due times that come from cron fields.
 */
#ifndef SHOAL_VIGIL_TABLE_JOBS_H
#define SHOAL_VIGIL_TABLE_JOBS_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "vigil/run/problem_list.h"
#include "vigil/run/run_record.h"
#include "vigil/schedule/schedule.h"
#include "vigil/table/week.h"

/* Maximum number of jobs in a table.  Adding another job fails with ENOSPC. */
#define JOBS_MAX               100000
#define JOBS_HOST_MAX          20000 /* Maximum number of jobs of one host. */
/* Maximum number of jobs of one user on a host, so that one user cannot crowd out the others. */
#define JOBS_USER_MAX          10000
/* A user can have this many jobs even if other users have filled the host. */
#define JOBS_USER_MIN          200
#define JOBS_HOSTS_MAX         10000
/* Maximum number of concurrent runs of one job that are tracked.  The oldest runs are kept. */
#define JOBS_RUNNING_MAX       8
#define JOBS_HISTORY           32 /* Number of recent runs in the history of a job. */
#define JOBS_PAST_INCIDENTS    8  /* Number of recent incidents that a job remembers. */
#define JOBS_HOST_PROBLEMS_MAX 16 /* Maximum number of problems of one host, such as a full disk. */
/*
 * Maximum number of listed problems of all jobs of one user on a host.  The count includes resolved
 * problems whose resolution has not been sent yet.
 */
#define JOBS_PROBLEMS_MAX      ((size_t)4 * PROBLEMS_MAX)
#define JOBS_RECEIPT_MAX       40
#define JOBS_ADDRESSES_MAX     255 /* Longest list of a host's addresses, in bytes. */

/* The host name and user name of all jobs that are known by pings. */
#define PING_HOST "ping"

/* A host counts as gone after it has been silent for this long. */
#define JOBS_GONE_NS (300 * INT64_C(1000000000))

/*
 * An incident: the time from the start of a problem until it is resolved.
 *
 * All times in this file are wall-clock times in UTC, and 0 means never.  The times of a job are by
 * the clock of its host.
 */
struct incident {
	enum incident_kind kind;
	int64_t since_ns;
	int64_t resolved_ns;         /* When the incident was resolved, or 0 while it is open. */
	int64_t notified_ns;         /* When the alert or its last reminder was sent, or 0. */
	int64_t muted_until_ns;      /* The end of a mute of this problem alone, or 0. */
	char run[RECORD_ID_MAX + 1]; /* Id of the run that revealed the problem, or "". */
	/* The incident that this one has replaced, if its alert was sent but no resolution. */
	struct replaced_incident {
		enum incident_kind kind;
		int64_t since_ns, notified_ns;
	} replaced;
};

static inline bool incident_is_open(const struct incident *t)
{
	return t->kind != INCIDENT_NONE && t->resolved_ns == 0;
}

/* A time without notifications. */
struct mute {
	int64_t until_ns;
	/* The requested duration, which limits a mute from a clock that was ahead; 0 if unknown. */
	int64_t length_ns;
};

/* A run that has begun and not yet ended.  The members are as in struct run_record. */
struct job_run {
	char id[RECORD_ID_MAX + 1];
	char rid[RECORD_ID_MAX + 1];
	int64_t begin_ns, due_ns, limit_ns;
	uint32_t host_tag; /* A checksum of the name of the run's host. */
};

/* The last failed run of a job.  Later runs that were skipped or succeeded do not change it. */
struct job_failure {
	bool is_lost, timed_out;
	int status, signal;
	uint32_t count; /* Consecutive failures, including this run. */
	int64_t begin_ns, end_ns, took_ns;
	char broken_rule[RECORD_RULE_MAX + 1];
};

/* A recent incident of a job, which may still be open.  The members are as in struct incident. */
struct past_incident {
	enum incident_kind kind;
	int64_t since_ns, resolved_ns;
};

/* The result of jobs_merge_shared_problems(), which is not saved with the table. */
enum problem_role {
	PROBLEM_ON_ITS_OWN,
	PROBLEM_IS_COVERED,     /* The alert of another host's problem stands for this problem. */
	PROBLEM_LASTS_ELSEWHERE /* Its alert stays open for other hosts, whatever this host does. */
};

/* A problem that a run of a job has listed; see vigil/run/problem_list.h. */
struct job_problem {
	char id[PROBLEM_ID_MAX + 1];
	char text[PROBLEM_TEXT_MAX + 1];
	char scope[PROBLEM_SCOPE_MAX + 1];
	char node[PROBLEM_NODE_MAX + 1];
	enum problem_role role;
	/* Its kind is INCIDENT_LISTED.  The kind INCIDENT_NONE marks an unused entry. */
	struct incident incident;
};

/* A job in the table.  Callers must not modify this struct or any other struct of the table. */
struct job_entry {
	/* The members up to `running` follow from the latest runs alone; see job_absorb(). */
	char every[RECORD_EVERY_MAX + 1];
	char zone[RECORD_ZONE_MAX + 1];
	uint32_t fails;
	/* True if the schedule was read from a crontab and no run has begun since. */
	bool is_from_crontab;
	enum line_presence line;
	bool is_grace_derived; /* As in struct run_record. */
	int64_t scheduled_ns;  /* When the schedule was last set without a run. */
	int64_t begin_ns;      /* When the latest run began. */
	int64_t due_ns;        /* When the next run must begin, or 0 if the job has no schedule. */
	int64_t period_ns;
	int64_t grace_ns;

	/*
	 * The following members describe the run that ended last.  end_ns is 0 if no run has ended.
	 */
	char last[RECORD_ID_MAX + 1];
	enum run_end end;
	int64_t end_ns, took_ns, cpu_ns;
	uint64_t memory;
	int status, signal;
	bool timed_out;
	enum skip_reason skip;
	char skip_detail[RECORD_DETAIL_MAX + 1];

	int64_t ok_ns;      /* When the last successful run ended. */
	int64_t ran_due_ns; /* The due time that followed the last run that was not skipped. */
	/* The due time that followed the last run that was not refused; see job_is_refused(). */
	int64_t work_due_ns;
	/* When the current series of runs that exit with status 75 began, or 0. */
	int64_t tempfail_since_ns;
	/* The limit of the first run that a new start has replaced since a run last ended, or 0. */
	int64_t replaced_limit_ns;
	/* The following members come from runs that this host skipped in favor of another host: */
	int64_t other_holds_ns; /* When the other host last held the lock. */
	/* Number of time slots in which the other host has failed since the last success. */
	uint32_t other_failed;
	struct job_failure failure;
	uint32_t failed; /* Number of consecutive failed runs. */
	struct {
		uint8_t end; /* An enum run_end. */
		uint32_t took_ms;
	} history[JOBS_HISTORY]; /* Recent runs, newest first. */
	uint32_t history_len;
	/* The number and the bounds of the last run that was not skipped. */
	struct measurement measured;

	struct job_run running[JOBS_RUNNING_MAX]; /* Runs in progress, newest last. */
	uint32_t running_count;
	struct host_entry *host;
	char *user, *name;
	struct week week;
	struct mute mute; /* The job's own mute; see job_muted_until(). */
	struct incident incident;
	/* Its incidents, newest first.  Unused entries have the kind INCIDENT_NONE. */
	struct past_incident past[JOBS_PAST_INCIDENTS];
	struct job_problem *problems;
	uint32_t problem_count;
	char overview_run[RECORD_ID_MAX + 1]; /* Id of the last run that had an overview, or "". */

	char share[RECORD_SHARE_MAX + 1]; /* As in struct run_record. */
	/* The hosts that share the job, including `host`.  A job of one host has no members. */
	struct host_entry **members;
	uint32_t member_count;
	struct job_entry *next_shared;
	/* Why a member has last skipped the job.  Such a skip does not count as its last run. */
	char member_skip[RECORD_DETAIL_MAX + 1];
	/* The host that an unresolved alert names, if the job has moved since, or "". */
	char alert_host[RECORD_HOST_MAX + 1];
};

static inline bool job_is_shared(const struct job_entry *job)
{
	return job->member_count > 0;
}

/* A problem of a host itself, such as a full disk.  JSON and alert labels call it a "note". */
struct host_problem {
	/* Identifies the problem, such as "disk /".  Each name has its own incident. */
	char name[32];
	char text[128]; /* Details, such as "91% full, 3.1 GiB free". */
	struct incident incident;
};

struct host_entry {
	const struct jobs *table;
	char *name;
	/*
	 * The mutes that were set on the host and on the server.  They are separate, so that a
	 * short mute in a reboot script does not end an operator's maintenance.  The host's own
	 * table never learns of server_mute.
	 */
	struct mute local_mute, server_mute;
	int64_t received_ns; /* When the last heartbeat arrived, by our own clock. */
	int64_t returned_ns; /* When the host last reported after it was gone, by our own clock. */
	char addresses[JOBS_ADDRESSES_MAX + 1]; /* As in struct heartbeat. */
	/* The host's own clocks, as of its last heartbeat: */
	int64_t time_ns;
	int64_t boot_ns, awake_ns;
	unsigned char boot_id[16];
	/* The latest period in which the host was off or asleep. */
	int64_t downtime_begin_ns, downtime_end_ns;
	int64_t jumped_ns; /* Sum of all jumps of the host's clock. */
	/* Only in a view: the time of the last check if the checks have stopped, or else 0. */
	int64_t unchecked_since_ns;
	bool is_current; /* A heartbeat has been applied since the table was loaded. */
	bool is_copy;    /* As in struct heartbeat. */
	struct incident gone;
	struct host_problem problems[JOBS_HOST_PROBLEMS_MAX];
	uint32_t problem_count;
	/* A server uses the following members to detect two machines with the same name: */
	uint64_t source; /* Identifies the host's store, as in struct heartbeat. */
	uint32_t uid;
	uint64_t previous; /* Hash of the boot id and the source before they last changed. */
	uint32_t changes; /* How often the boot id or the source has changed in quick succession. */
	int64_t changed_ns; /* When that series of changes began, by our own clock. */
	/* When two machines with this name were last detected, by our own clock. */
	int64_t clash_ns;
	/*
	 * True while the host resends its state.  Notifications about its jobs are held back until
	 * its next complete report.
	 */
	bool is_resyncing;
	/*
	 * Only on the host itself: the last receipt from its server; see vigil/protocol/report.h.
	 */
	char receipt[JOBS_RECEIPT_MAX + 1];
};

struct jobs {
	/* Callers may set the first three members.  Only is_local is saved with the table. */
	int64_t silence_ns;  /* How long a host may be silent, or 0 for JOBS_GONE_NS. */
	int64_t reminder_ns; /* How often jobs_next_to_notify() repeats an open alert, or 0. */
	/*
	 * True for the table of a single host.  Any other host in it is then an earlier name, which
	 * cannot report again, so that jobs_tick() gives it no extra time, and it shares no job.
	 */
	bool is_local;
	struct mute mute; /* The mute of all hosts. */

	/* The remaining members are private. */
	struct job_entry **jobs; /* Sorted by host, name and user. */
	size_t count, cap;
	struct host_entry **hosts; /* Sorted by name. */
	size_t host_count, host_cap;
	int64_t tick_ns;     /* Time of the last jobs_tick(). */
	int64_t up_since_ns; /* Since this time, jobs_tick() has been called without a long gap. */
	int64_t removed_ns;  /* When a host was last removed, or 0.  This is not saved. */
	struct buf name_mutes;    /* An array of struct name_mute. */
	struct job_entry *shared; /* The list of the jobs that have members. */
	/* The array of struct alert for jobs_take_forgotten(), and the owner of its texts. */
	struct buf forgotten;
	struct arena forgotten_texts;
};

struct jobs *jobs_new(void); /* Returns NULL if memory runs out. */
void jobs_free(struct jobs *j);

/*
 * Applies a record, whose host and user must be set, to the table.  Each record must be applied
 * only once; only repeats of the begin and the end of the run that ended last are ignored.  Runs
 * may come in any order.
 *
 * Fails with EINVAL if a name is invalid, with ENOMEM, or with ENOSPC if there are too many jobs to
 * monitor this job.  ENOSPC also opens an incident for the host.
 */
int jobs_apply_record(struct jobs *j, const struct run_record *r, struct err *e);

/*
 * Completes the record of a run, before it is stored or applied.  A run without a
 * schedule gets the job's schedule, which it borrows from the table, and a run that is older than
 * the job's last run is marked as superseded.  A host does this for its own runs, because a server
 * knows neither its time zone nor whether its clock was just set back.  If now_ns is 0, no run
 * counts as older.
 */
typedef schedule_east *schedule_zone_fn(const struct schedule *s);
void jobs_complete_run(const struct jobs *j, struct run_record *r, schedule_zone_fn *zone_of,
                       int64_t now_ns);

/*
 * Returns 0 if the job is in the table or may be added to it.  Otherwise fails with ENOSPC and a
 * message that names the limit.
 */
int jobs_check_limits(const struct jobs *j, struct span host, struct span user, struct span name,
                      struct err *e);

/* The heartbeat that a host sends once a minute, after it has reported its runs. */
struct heartbeat {
	struct span host;
	int64_t received_ns; /* When the heartbeat arrived, by our own wall clock. */
	/* The host's wall clock.  The host has reported everything up to this time. */
	int64_t time_ns;
	int64_t boot_ns; /* The value of clock_boot_ns() on the host. */
	/* The host's clock_mono_ns(), which stops during sleep, or 0 if unknown. */
	int64_t awake_ns;
	unsigned char boot_id[16];
	int64_t downtime_begin_ns, downtime_end_ns, jumped_ns; /* As in struct host_entry. */
	int64_t unchecked_since_ns;
	/*
	 * The host's current problems, with name and text.  An earlier problem that is missing from
	 * this list is resolved.
	 */
	const struct host_problem *problems;
	size_t problem_count;
	/*
	 * The following members are set only in reports of vigil check; see
	 * vigil/protocol/report.h.
	 */
	uint64_t source; /* Identifies the host's store, or is 0 if unknown. */
	uint32_t uid;    /* The user who ran the check. */
	struct span receipt;
	struct span addresses; /* The host's IP addresses, separated by spaces. */
	bool is_resync;
	bool is_copy; /* The report goes to a standby, and the primary server sends the alerts. */
	/* Only from a standby: the first sequence number of the records that it requests, or 0. */
	uint64_t mutes_from;
	struct span reported; /* Only from a standby: the incidents that it has reported itself. */
};
/*
 * Applies a heartbeat: updates the host's clocks and problems, and checks which of its jobs are
 * late or hung as of the heartbeat's time.
 */
int jobs_apply_heartbeat(struct jobs *j, const struct heartbeat *hb, struct err *e);

/*
 * Compares a new heartbeat of the local host with its previous heartbeat in the table, to find out
 * whether the host was down or its clock has jumped in between.  Sets the downtime members and
 * jumped_ns of the heartbeat accordingly.  vigil check calls this once a minute; the code that
 * reports to a server later copies the values from struct host_entry.
 */
void heartbeat_compare_with_previous(struct heartbeat *hb, const struct jobs *j);

/*
 * Advances our own clock to now_ns, and opens an incident for each host that has been silent for
 * too long.  After a period in which this program itself was not running, each host gets another
 * JOBS_GONE_NS to send a heartbeat.
 */
void jobs_tick(struct jobs *j, int64_t now_ns);

/*
 * Gives the problems that several hosts have found in one store a single alert and a single
 * resolution.  A server calls this before it iterates over the incidents.
 */
void jobs_merge_shared_problems(struct jobs *j);

/*
 * These functions return when a mute ends, which may be in the past.  A mute of the table applies
 * to all hosts, and a mute of a host applies to its jobs.
 */
int64_t host_own_mute_until(const struct host_entry *host);
int64_t host_muted_until(const struct host_entry *host);
int64_t job_muted_until(const struct job_entry *job);
bool host_is_muted(const struct host_entry *host);
bool job_is_muted(const struct job_entry *job);

/*
 * An incident together with the host or job that it belongs to.  The pointers point into the table.
 */
struct incident_ref {
	enum incident_kind kind;
	bool is_resolved; /* True if the incident has been resolved. */
	bool is_reminder; /* True if the incident is open, and its alert is to be sent again. */
	const struct incident *incident;
	const struct host_entry *host;
	const struct job_entry *job; /* NULL for an incident of the host. */
	/* For INCIDENT_LISTED, either the host's problem or the job's problem is set. */
	const struct host_problem *host_problem;
	const struct job_problem *problem;
};

/*
 * Gets the next incident whose alert or resolution has yet to be sent.  *at is the iterator and
 * must be 0 for the first call.  Hosts come before jobs.  Muted hosts and jobs, and the jobs of a
 * host that is gone, are skipped.  Returns false at the end.
 */
bool jobs_next_to_notify(const struct jobs *j, size_t *at, struct incident_ref *ret);

/*
 * Iterates like jobs_next_to_notify(), but over all open incidents that are not muted, whether or
 * not their alert has been sent.
 */
bool jobs_next_open_incident(const struct jobs *j, size_t *at, struct incident_ref *ret);

/*
 * These functions list all incidents of a host or a job, in any state.  Slot 0 is its own incident,
 * and its problems follow.  They return false after the last slot.
 */
bool host_incident_at(const struct host_entry *host, size_t slot, struct incident_ref *ret);
bool job_incident_at(const struct job_entry *job, size_t slot, struct incident_ref *ret);

/* Returns the host's problem with this name, or NULL.  `host` may be NULL. */
struct host_problem *host_find_problem(struct host_entry *host, struct span name);
/* Works like host_find_problem(), but returns NULL if the problem is resolved. */
struct host_problem *host_find_open_problem(struct host_entry *host, struct span name);
/* Returns the host that has reported from one of these names or addresses, or NULL. */
const struct host_entry *jobs_host_of_node(const struct jobs *j, const char *node);
/* Returns the host of the raftd member or ring node that a listed problem is about, or NULL. */
const struct host_entry *incident_node_host(const struct incident_ref *ref);

/*
 * Finds the open problem with this id, and fills in a RECORD_PROBLEM_MUTE for it.  The caller must
 * set at_ns and until_ns.  `host` is the host that has found the problem, or NULL.  The record
 * borrows from the table.  Fails with ENOENT, or with EINVAL if several hosts have such a problem.
 */
int jobs_make_problem_mute(const struct jobs *j, const char *id, const char *host,
                           struct run_record *ret, struct err *e);

/*
 * Makes the RECORD_NOTIFIED that says that the alert or resolution of an incident has been sent.
 * The record borrows from the table.
 */
void jobs_make_notified_record(const struct incident_ref *ref, int64_t now_ns,
                               struct run_record *ret);

/*
 * A time zone: returns how many seconds local time is ahead of UTC at wall_ns, like
 * clock_utc_offset_s().
 */
typedef int64_t zone_fn(int64_t wall_ns);
/*
 * Appends the one-line summary of an alert or resolution, without a newline, such as "backup on db1
 * failed: ...".
 */
void jobs_put_alert_summary(struct buf *b, const struct jobs *j, const struct incident_ref *ref,
                            zone_fn *east_s);

/* Appends why a run failed, such as "exit 3". */
void job_put_failure_cause(struct buf *b, const struct job_failure *f);

/* Appends the reason why the last run was skipped, such as "the breaker is open (api)". */
void job_put_skip_reason(struct buf *b, const struct job_entry *job);

/* Appends a time in the local time zone, such as "2026-12-24 03:00". */
void jobs_put_local_time(struct buf *b, int64_t wall_ns, zone_fn *east_s);

/* Accessors for all jobs, sorted by host, name and user, and for all hosts, sorted by name. */
size_t jobs_count(const struct jobs *j);
const struct job_entry *jobs_at(const struct jobs *j, size_t i);
size_t jobs_host_count(const struct jobs *j);
const struct host_entry *jobs_host_at(const struct jobs *j, size_t i);
/* Returns the index of the first job of a host.  The host's other jobs follow it directly. */
size_t jobs_first_index_of_host(const struct jobs *j, const struct host_entry *host);
/* Returns the host with this name, or NULL. */
struct host_entry *jobs_find_host(const struct jobs *j, struct span name);
const struct host_entry *jobs_host_named(const struct jobs *j, const char *name);
struct job_entry *jobs_find(const struct jobs *j, struct span host, struct span user,
                            struct span name); /* Returns NULL if there is no such job. */

/* Lists the host of a job, or the members of a shared job.  Returns NULL after the last. */
const struct host_entry *job_host_at(const struct job_entry *job, size_t i);
bool job_has_host(const struct job_entry *job, struct span name);
/* Returns the host for the labels of alerts, which must not change before the resolution. */
const char *job_alert_host(const struct job_entry *job);

/* Returns a record about the job.  The record borrows its names from the table. */
struct run_record job_make_record(const struct job_entry *job, enum run_record_kind kind,
                                  int64_t at_ns);
/* Likewise returns a RECORD_SCHEDULED with the job's current schedule. */
struct run_record job_make_schedule_record(const struct job_entry *job, int64_t at_ns);

/*
 * Returns true if the job's due time plus its grace period is before now_ns.  This is used with our
 * own clock for the jobs of a host that is gone.
 */
bool job_is_overdue(const struct job_entry *job, int64_t now_ns);

/*
 * Returns the time after which the job is late unless a run begins, or 0 if there is no such time.
 */
int64_t job_late_at_ns(const struct job_entry *job);
/*
 * Returns the time at which a job that was due at due_ns becomes late.  Sets *ret_missed if that
 * time is postponed because the host was down.
 */
int64_t job_deadline(const struct job_entry *job, int64_t due_ns, bool *ret_missed);
/* Returns the longest time between two runs, or 0 without a schedule. */
int64_t job_longest_gap_ns(struct span every);

/*
 * Returns true if the last run was refused, which means that it was skipped although no other host
 * does the work.
 */
bool job_is_refused(const struct job_entry *job);

/* Returns true if a late job still starts, but its runs are skipped. */
bool job_is_late_by_skips(const struct job_entry *job);

/* Returns the number of the job's listed problems that are not resolved. */
size_t job_count_problems(const struct job_entry *job);

enum job_state {
	STATE_GONE,
	STATE_HUNG,
	STATE_LATE,
	STATE_FLAPPING,
	STATE_FAILED,
	STATE_RUNNING,
	STATE_SKIPPED,
	STATE_OK,
	STATE_NEW,
};

/* Returns the state as of the host's last heartbeat, by the table in docs/vigil/design.md. */
enum job_state job_state_of(const struct job_entry *job);
/* Returns that state as tables and web pages show it, such as "ok" or "LATE". */
const char *job_state_name(const struct job_entry *job);

/* Appends a job as a JSON object, as vigil ls --json and the server's API show it. */
void job_put_json(struct buf *b, const struct job_entry *job);

/* Appends the member "hosts" if the job is shared. */
void job_put_hosts(struct buf *b, const struct job_entry *job);

/* Appends the member "problems" if the job has open problems.  Returns the first, or NULL. */
const struct incident *job_put_open_problems(struct buf *b, const struct job_entry *job);

/* Appends the complete state of a job as a JSON object, which is the `state` of a RECORD_STATE. */
void job_put_state(struct buf *b, const struct job_entry *job);

/*
 * Copies the jobs of old_host to new_host unchanged, except for jobs that have a successor.  A
 * successor is a job with the same user and name whose last run began later on the new host.  Fails
 * with ENOMEM or ENOSPC.
 */
int jobs_adopt(struct jobs *j, const char *old_host, const char *new_host, struct err *e);
bool job_has_successor(const struct jobs *j, const struct job_entry *job, const char *host);

/*
 * Holds back the notifications about a host's jobs until the next jobs_apply_heartbeat(), because
 * the host is about to resend their state.
 */
void jobs_begin_resync(struct jobs *j, struct span host);

/* Stores the server's receipt in the table entry of a host. */
void jobs_set_receipt(struct jobs *j, const char *host, struct span receipt);

/* Mutes a peer server for this long after its last heartbeat, because its host is muted there. */
void jobs_set_own_mute(struct jobs *j, const char *host, int64_t length_ns);

/*
 * jobs_save() serializes the table, so that it can be stored next to its events.  It includes only
 * the jobs of `user`, or all jobs if that is NULL.
 *
 * jobs_load() fails with EBADMSG if the bytes are damaged or come from a later version.  The caller
 * then replays the events, which loses the jobs whose events have all expired.
 */
void jobs_save(const struct jobs *j, const char *user, struct buf *b);
struct jobs *jobs_load(struct span bytes, struct err *e);

/* ---- Saving the table in parts, so that a large table needs no large buffer. */

/* The caller sets `jobs` and `user` as for jobs_save(), and the other members to 0. */
struct jobs_saver {
	const struct jobs *jobs;
	const char *user;
	/* After the last part, the caller must copy this over the first bytes of the first part. */
	uint32_t crc;
	bool has_begun;
	size_t at;
};

/*
 * Appends the next part of the bytes of jobs_save(), until the buffer has at least `len` bytes.
 * Returns true if more parts follow.
 */
bool jobs_save_part(struct jobs_saver *s, struct buf *b, size_t len);

/*
 * Appends the JSON member "table", a string with the lines of a table that has only this job.  A
 * server sends it to vigil show, which adds the lines to an empty table with jobs_load_lines().
 */
void jobs_put_excerpt(struct buf *b, const struct job_entry *job);
int jobs_load_lines(struct jobs *j, struct span rest, struct err *e);

/* ---- jobs_forgotten.c */

struct alert;
/*
 * Sets *ret to the resolutions for the incidents of removed jobs and hosts, and returns their
 * number.  The caller must then call jobs_clear_forgotten(), which frees them.
 */
size_t jobs_take_forgotten(struct jobs *j, int64_t now_ns, const struct alert **ret);
void jobs_clear_forgotten(struct jobs *j);

#endif
