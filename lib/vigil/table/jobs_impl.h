/*
 * jobs_impl: the internals of the job table, for lib/vigil/table/jobs*.c only.
 *
 * Pure.
 *
 *	jobs.c           the table, its limits, and mute, forget and notified records
 *	jobs_run.c       the begin and end of runs
 *	jobs_problem.c   problems that runs have listed
 *	jobs_rules.c     the state of a job, and when it is late or hung
 *	jobs_skip.c      skipped runs
 *	jobs_members.c   jobs that several hosts share
 *	jobs_clock.c     clock jumps
 *	jobs_host.c      heartbeats, and hosts that are silent
 *	jobs_adopt.c     hosts that have changed their name
 *	jobs_mute.c      mutes
 *	jobs_shared.c    problems that several hosts have found
 *	jobs_node.c      problems of the raftd member or ring node of a host
 *	jobs_history.c   the week of samples and the past incidents
 *	jobs_incident.c  iteration over incidents
 *	jobs_forgotten.c the incidents of jobs and hosts that were removed
 *	jobs_summary.c   the texts of alerts and resolutions
 *	jobs_json.c      a job as JSON for users
 *	jobs_state.c     entries as JSON for the table's file and for servers
 *	jobs_file.c      the table's file; jobs_file_v1.c reads its first format
 */
#ifndef SHOAL_VIGIL_TABLE_JOBS_IMPL_H
#define SHOAL_VIGIL_TABLE_JOBS_IMPL_H

#include "vigil/table/jobs.h"

#define JOBS_S      INT64_C(1000000000)
#define JOBS_MINUTE (60 * JOBS_S)
#define JOBS_HOUR   (60 * JOBS_MINUTE)

/*
 * Times are clamped to the years 1970 to 2100, so that records can hold them and sums cannot
 * overflow.
 */
#define JOBS_TIME_MIN JOBS_S
#define JOBS_TIME_MAX (INT64_C(4102444800) * JOBS_S)
#define JOBS_SPAN_MAX (JOBS_HOUR * 24 * 3660)

/* A longer gap between two checks or ticks counts as downtime. */
#define JOBS_DOWNTIME_NS (3 * JOBS_MINUTE)
/* A smaller change of a clock is a normal correction, not a jump. */
#define JOBS_JUMP_NS     JOBS_MINUTE

/*
 * A job starts flapping when its last FLAP_RUNS runs changed between success and failure
 * FLAP_CHANGES times.  It stops flapping after FLAP_STEADY runs with the same result.
 */
#define FLAP_RUNS    10
#define FLAP_CHANGES 4
#define FLAP_STEADY  5

/* A longer pause between two runs ends flapping.  It allows for delays of an hourly job. */
#define FLAP_PAUSE_MAX_NS (90 * JOBS_MINUTE)

#define LIMIT_PROBLEM "jobs" /* Name of the problem of a host that has too many jobs. */

/* A mute of all jobs with one name, which is kept for the hosts that run such a job later. */
struct name_mute {
	char user[RECORD_USER_MAX + 1], name[RECORD_NAME_MAX + 1];
	struct mute mute;
};

/* Keep the incidents of a job or of a host itself for jobs_take_forgotten(). */
void jobs_note_forgotten_job(struct jobs *j, const struct job_entry *job);
void jobs_note_forgotten_host(struct jobs *j, const struct host_entry *host);

/*
 * These functions find a host or a job, and create it if it is missing.  They return NULL and set
 * *e on failure.
 */
struct host_entry *jobs_find_or_add_host(struct jobs *j, struct span name, struct err *e);
struct job_entry *jobs_find_or_add_job(struct jobs *j, struct host_entry *host, struct span user,
                                       struct span name, struct err *e);
/* Works like jobs_find(), but finds a shared job only by the host under which it is listed. */
struct job_entry *jobs_find_listed(const struct jobs *j, struct span host, struct span user,
                                   struct span name);
/* Takes a job out of the sorted array, without freeing it. */
void jobs_unlist_job(struct jobs *j, const struct job_entry *job);
void jobs_set_host_of_job(struct jobs *j, struct job_entry *job, struct host_entry *host);
void job_free(struct job_entry *job);

/* Returns true if the table or the host has so many jobs that a user may have reached a limit. */
bool jobs_may_be_at_limit(const struct jobs *j, const struct host_entry *host);

/*
 * Copies untrusted text to a C string.  Truncates it to fit, and replaces unprintable characters
 * with '?'.
 */
void jobs_copy_text(char *to, size_t size, struct span from);

/* Opens an incident, unless an incident of the same kind is already open. */
void incident_open(struct incident *t, enum incident_kind kind, int64_t since_ns, const char *run);
/*
 * Resolves an open incident.  If `quiet` is true and the alert has not been sent yet, the incident
 * is dropped with incident_drop().
 */
void incident_resolve(struct incident *t, int64_t now_ns, bool quiet);
/* Discards an unsent incident.  An alert that it has replaced still gets its resolution. */
void incident_drop(struct incident *t, int64_t now_ns);

/*
 * Returns true for an open incident of a late or missed job.  Both kinds count as the same alert.
 */
static inline bool incident_is_lateness(const struct incident *t)
{
	return incident_is_open(t) && (t->kind == INCIDENT_LATE || t->kind == INCIDENT_MISSED);
}

static inline int64_t jobs_clamp(int64_t value, int64_t min, int64_t max)
{
	return value < min ? min : value > max ? max : value;
}

/* Appends why a run was skipped, such as "the breaker is open (api)". */
void skip_put_text(struct buf *b, enum skip_reason skip, struct span detail);

/* Applies a RECORD_SCHEDULED, which sets the schedule of a job without a run. */
void job_set_schedule(struct job_entry *job, const struct run_record *r);
/*
 * Applies a RECORD_STATE, which holds the state of the job in another table.  Fails with EBADMSG or
 * ENOMEM.
 */
int job_merge_state(struct jobs *j, struct job_entry *job, const struct run_record *r,
                    struct err *e);

/* Replaces the problems of a job with a complete list as of at_ns.  Fails with ENOMEM. */
int job_update_problems(const struct jobs *j, struct job_entry *job, struct span list,
                        int64_t at_ns, struct err *e);
/*
 * Returns the host's problem with this name, and adds it if it is missing.  Returns NULL if the
 * host has too many problems.
 */
struct host_problem *host_find_or_add_problem(struct host_entry *host, struct span name);

/* Returns the job's problem with this id, or NULL. */
struct job_problem *job_find_problem(const struct job_entry *job, struct span id);
/* Appends an unused entry to the job's problems.  Returns NULL if memory runs out. */
struct job_problem *job_append_problem(struct job_entry *job);

/*
 * These functions convert table entries to and from JSON objects, without the entries' names.  The
 * readers ignore unknown members.
 */
struct json_value;
struct json_each;
/* Iterates over an array in an object.  A missing member counts as an empty array. */
void iterate_state_array(struct json_each *it, const struct json_value *state, const char *key);
void host_put_state(struct buf *b, const struct host_entry *host);
void host_read_state(struct host_entry *host, const struct json_value *state);
int job_read_state(struct job_entry *job, const struct json_value *state, struct err *e);

/* Loads a table in format 1. The caller has verified its checksum. */
int jobs_load_v1(struct jobs *j, struct span bytes, struct err *e);

/*
 * Adjusts the times of a job after its host's clock has jumped by by_ns.  The clock now shows
 * now_ns, and the previous heartbeat was at last_ns by the new clock.
 */
void job_adjust_for_clock_jump(struct job_entry *job, int64_t by_ns, int64_t last_ns,
                               int64_t now_ns);
/* Corrects times of a job that are in the future because a run saw a clock that was ahead. */
void job_clamp_future_times(struct job_entry *job, int64_t now_ns);

/* Returns the time after which a run counts as hung, or 0 if it has no limit. */
int64_t job_run_limit(const struct job_entry *job, const struct job_run *run);
/* Returns when the job's work is due.  That is before due_ns if skipped runs have not done it. */
int64_t job_work_due_ns(const struct job_entry *job);
/* Returns the time since which skipped runs have made the job late, or 0 if they have not. */
int64_t job_late_by_skips_since(const struct jobs *j, const struct job_entry *job);
/* Returns when the job's incident was opened, or when the job last failed if that is later. */
int64_t job_last_problem_ns(const struct job_entry *job);

/* Applies a RECORD_MUTE that names no job. */
struct mute mute_of_record(const struct run_record *r);
/* Shortens a mute that would last longer from now on than was requested. */
void mute_limit(struct mute *m, int64_t now_ns);
/* Returns when the mute was requested, or 0. */
static inline int64_t mute_set_ns(const struct mute *m)
{
	return m->until_ns - m->length_ns;
}
/* Applies a RECORD_MUTE of a job whose host is RECORD_ALL_HOSTS.  Fails with ENOMEM. */
int jobs_apply_name_mute(struct jobs *j, const struct run_record *r, struct err *e);
/* Returns the mute that a new job starts with. */
struct mute jobs_mute_of_name(const struct jobs *j, struct span user, struct span name);
int jobs_apply_host_mute(struct jobs *j, const struct run_record *r, struct err *e);
void jobs_apply_problem_mute(struct jobs *j, const struct run_record *r);

/* Returns the host of a peer server, given the server's name without its prefix, or NULL. */
const struct host_entry *jobs_host_of_peer(const struct jobs *j, struct span name);
/* Returns true if the host of the problem's node was muted or gone while the problem lasted. */
bool incident_was_part_of_host(const struct incident_ref *ref);
/*
 * Returns true if a problem of a node or a shared store was last listed before an event that may
 * have ended it.  Only the job's next run shows whether the problem lasts.
 */
bool incident_may_be_stale(const struct incident_ref *ref);
/*
 * Returns true if the alert of a node's problem has to wait, because the node's host is muted or
 * gone, may be about to count as gone, or has returned since the problem was last listed.
 */
bool incident_waits_for_host(const struct incident_ref *ref, const struct host_entry *host);

/* Adds a run that has ended to job->week, and sets job->measured. */
void job_add_run_to_week(struct job_entry *job, const struct run_record *r);
/* Adds the week and the past incidents of another entry to those of the job. */
void job_merge_history(struct job_entry *job, const struct job_entry *other);
/* Updates job->past after job->incident may have changed. */
void job_note_incident(struct job_entry *job);

/* Applies the begin or the end of a run to a job. */
void job_apply_run(struct jobs *j, struct job_entry *job, const struct run_record *r);
void job_remove_running_at(struct job_entry *job, uint32_t i);
/* Returns false if no run with this id is in progress. */
bool job_remove_running(struct job_entry *job, struct span id);
/* Returns when the job last worked, with any result. */
int64_t job_last_work_ns(const struct job_entry *job);

/* Checks by the host's clock whether a job is late or hung, and updates its incident. */
void job_check_late_or_hung(const struct jobs *j, struct job_entry *job);

/* ---- jobs_members.c */

uint32_t host_tag(struct span name);
struct job_entry *jobs_find_shared(const struct jobs *j, struct span host, struct span user,
                                   struct span name);
/*
 * Gives a host's job the identity `share`, unless that is empty.  Returns the entry that now stands
 * for the job on that host, or NULL if memory runs out.  The given entry may have been freed.
 */
struct job_entry *job_set_share(struct jobs *j, struct job_entry *job, struct host_entry *host,
                                struct span share, struct err *e);
/* Adds to a shared job what an entry that is not in the table knows about one of its members. */
void job_absorb(struct jobs *j, struct job_entry *job, const struct job_entry *other);
int job_add_member(struct jobs *j, struct job_entry *job, struct host_entry *host, struct err *e);
void job_remove_member(struct jobs *j, struct job_entry *job, const struct host_entry *host);
void job_clear_members(struct jobs *j, struct job_entry *job);
/* Lists a shared job under another of its members.  This changes the order of j->jobs. */
void job_move(struct jobs *j, struct job_entry *job, struct host_entry *host);
/* Moves shared jobs away from hosts that are gone or muted, and to the host of a hung run. */
void jobs_place_shared(struct jobs *j);
/* Lets job_alert_host() follow the job again if all its alerts are finished. */
void job_release_alert_host(struct job_entry *job);
/* Returns the time up to which all hosts of the job that are not gone have reported. */
int64_t job_time_ns(const struct job_entry *job);

#endif
