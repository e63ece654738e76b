/*
 * run_record: the record of a run, as a file and as an event.
 *
 * Pure.  vigil run keeps each run in a file of its own, STORE/runs/UID/ID.  ID is a version 7 UUID,
 * so the names sort by the start time of the run.  The first line is written before the command
 * starts, and the second line after it has ended:
 *
 *	{"job":"backup","begin":"2026-11-23T02:00:00.000000Z","every":"24h","due":"2026-11-24T...Z",
 *	 "grace_ms":4200000,"fails":1}
 *	{"end":"2026-11-23T02:04:12.000000Z","took_ms":252000,"status":0,"cpu_ms":9000,
 *	 "memory_kb":30120,"output":"..."}
 *
 * If a rule of vigil/run/success_rules.h has changed the result, "status" is 0 or 1, and "exit" is
 * the status of the command.
 *
 * A traced run has "trace":"ID" in the first line, for use with span tree, and the output of that
 * command as "tree":"..."  in the second line.
 *
 * The wrapper holds a lock on byte 0 of the file (os/file.h) while the command runs.  If the lock
 * is free and there is no second line, the run was killed and its end is unknown.  The exception is
 * an open run, whose first line has "open":true; vigil end will write its second line.  The job's
 * user is the owner of the file, unless root or the owner of the store has named another "user" in
 * the first line.
 *
 * `due` is the time in UTC at which the next run must begin.  The wrapper computes it in local
 * time, so that readers of a record need neither a time zone nor a schedule.
 *
 * Records that are not runs are control records; their key "order" names the kind.  vigil mute and
 * vigil forget leave such a record as a one-line file in the same directory, so that only vigil
 * check writes to the event store.
 *
 * The data of an event is both lines merged into one object, preceded by "host" and "user".  Its
 * stream is HOST:USER:JOB, its id is the name of the file (with ".begin" appended while the command
 * runs), and its type is one of record_types[].  A server receives the same events from its hosts.
 */
#ifndef SHOAL_VIGIL_RUN_RUN_RECORD_H
#define SHOAL_VIGIL_RUN_RUN_RECORD_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/skip_reason.h"
#include "base/span.h"
#include "vigil/run/measurement.h"
#include "vigil/schedule/schedule.h"

#define RECORD_NAME_MAX   100 /* Longest job name, in bytes. */
#define RECORD_HOST_MAX   64
#define RECORD_USER_MAX   64
#define RECORD_EVERY_MAX  100
#define RECORD_ID_MAX     40
#define RECORD_ZONE_MAX   64
#define RECORD_DETAIL_MAX 200
#define RECORD_RULE_MAX   95
#define RECORD_SHARE_MAX  16
#define RECORD_ALL_HOSTS  "@all" /* The host of a RECORD_MUTE for all hosts. */

/* The values of `share` for the option --shared, and for a lock that no other host can reach. */
#define RECORD_SHARE_OPTION   "shared"
#define RECORD_SHARE_LOCAL    "local"
/* dlock could not use its store, so the run did no work, and its job keeps its identity. */
#define RECORD_SHARE_NO_STORE SKIP_NO_STORE

/* A record keeps this many bytes from the end of the command's output. */
#define RECORD_OUTPUT_MAX (64u << 10)
#define RECORD_TREE_MAX   8192u
#define RECORD_FAILS_MAX  1000

#define RECORD_COMMAND_MAX  400
#define RECORD_OVERVIEW_MAX (32u << 10)

/* Largest run file.  JSON escaping can turn each byte of output into six. */
#define RECORD_FILE_MAX  (6 * (RECORD_OUTPUT_MAX + RECORD_TREE_MAX) + 65536)
/* Largest event data.  An event also contains the names of the host and the user. */
#define RECORD_EVENT_MAX (RECORD_FILE_MAX + 1024)

enum run_record_kind {
	RECORD_BEGAN, /* A run whose command is still running. */
	RECORD_ENDED, /* A run that has ended; `end` has the result. */
	/* Suppresses notifications until until_ns.  If `job` is empty, it applies to the host. */
	RECORD_MUTE,
	/* Removes the job until it runs again.  If `job` is empty, removes the host. */
	RECORD_FORGET,
	/* An alert or resolution was sent (vigil/table/jobs.h).  Only in event stores. */
	RECORD_NOTIFIED,
	RECORD_LOGGED,    /* A job that keeps running has logged `output`.  Only in event stores. */
	RECORD_SCHEDULED, /* Sets the schedule of a job without a run.  Only in event stores. */
	RECORD_STATE,     /* The complete state of a job in another table.  Only in event stores. */
	RECORD_PROBLEM_MUTE, /* Mutes the problem `note` of a job or host. */
	RECORD_KINDS
};

static inline bool record_kind_is_mute(enum run_record_kind kind)
{
	return kind == RECORD_MUTE || kind == RECORD_PROBLEM_MUTE;
}

/* The event type of each record kind, indexed by enum run_record_kind. */
extern const char *const record_types[RECORD_KINDS];

enum incident_kind {
	INCIDENT_NONE,
	INCIDENT_LATE,     /* The job has not started, or not done its work, in time. */
	INCIDENT_MISSED,   /* The job was due while its host was down, and has not started since. */
	INCIDENT_HUNG,     /* A run has lasted at least an hour, and the next run is already due. */
	INCIDENT_FAILED,   /* The job has failed `fails` times in a row. */
	INCIDENT_FLAPPING, /* The job alternates between failure and success. */
	INCIDENT_GONE,     /* A host has stopped sending heartbeats. */
	/* A problem that a heartbeat lists (disk, memory, load or clock) or that a run lists. */
	INCIDENT_LISTED,
	INCIDENT_KINDS
};

/* Returns the name of an incident kind, such as "late" or "missed". */
const char *incident_kind_name(enum incident_kind kind);

enum run_end {
	RUN_SUCCEEDED,
	RUN_FAILED,
	RUN_SKIPPED, /* The command was skipped; `skip` has the reason. */
	RUN_LOST     /* The run was killed, and its end is unknown. */
};

/* Returns "good", "failed", "left out" or "lost". */
const char *run_end_name(enum run_end end);

static inline bool run_end_is_failure(enum run_end end)
{
	return end == RUN_FAILED || end == RUN_LOST;
}

/* Whether vigil check has found a line of a job in a crontab.  The values are stored. */
enum line_presence { LINE_UNKNOWN, LINE_PRESENT, LINE_REMOVED };

/*
 * A parsed record.  Its spans are borrowed from the text that was parsed.  Times are wall-clock
 * times in UTC, and 0 means not set.
 */
struct run_record {
	enum run_record_kind kind;
	struct span host, user; /* Empty in a file, except as described at record_put_line(). */
	struct span job;
	/* Id of the run.  It is not part of the text, but is the file's name or the event's id. */
	struct span id;
	int64_t at_ns; /* When the run began.  For other kinds, when the record was made. */
	/*
	 * Runs with the same job name, user and share are one job, on whichever host they run.  It
	 * is a hash of the lock and store of dlock --once, a RECORD_SHARE value, or empty if
	 * unknown.
	 */
	struct span share;

	/* Members for RECORD_BEGAN, RECORD_ENDED and RECORD_SCHEDULED: */
	/* The schedule as the user typed it.  If it is empty, only failures cause alerts. */
	struct span every;
	int64_t due_ns;   /* When the next run must begin. */
	int64_t grace_ns; /* How long after due_ns the next run may still begin. */
	/* Alert only after this many consecutive failures; 1 alerts at the first. */
	uint32_t fails;
	bool is_open; /* True if no process holds a lock for the run, and vigil end will end it. */
	/* A server notices if this run vanishes.  Its JSON still has the released key "open". */
	bool is_watched;
	struct span trace; /* Id of the run's trace, or empty if it is not traced. */
	struct span zone;  /* Time zone of a ping job's schedule, or empty for the server's zone. */
	bool is_from_crontab; /* For RECORD_SCHEDULED: vigil check found the job in a crontab. */
	/*
	 * If this is set, a RECORD_SCHEDULED changes nothing else.
	 */
	enum line_presence line;
	/* For a ping: the grace period was derived from the period, and does not limit a run. */
	bool is_grace_derived;
	bool is_superseded; /* The run is only logged, because a newer or measured run counts. */
	/* "PROGRAM" or "PROGRAM (CRONTAB:LINE)", as member_put_plain() writes it, or empty. */
	struct span command;
	/* Members for RECORD_BEGAN: */
	/*
	 * The run counts as hung after this time.  If 0, the default rule of INCIDENT_HUNG applies.
	 */
	int64_t limit_ns;
	struct span rid; /* The id with which a ping client will report the end of this run. */
	/* Id of an open run that this run replaces, without counting a failure. */
	struct span replaces;
	/* Members for RECORD_ENDED.  RECORD_LOGGED also uses `output`. */
	enum run_end end;
	int64_t end_ns;
	int64_t took_ns; /* Duration of the run, measured with a clock that does not jump. */
	int64_t cpu_ns;
	uint64_t memory; /* Peak memory of the run's largest process, in bytes. */
	int status;      /* Exit status, or 128 plus the signal number. */
	int signal;      /* The signal that killed the command, or 0. */
	bool timed_out;  /* True if --timeout stopped the command. */
	/* The command's output as a quoted JSON string (see json_unescape()), or empty. */
	struct span output;
	/* The tree of spans below the run in its trace, as a quoted JSON string, or empty. */
	struct span tree;
	/* When the next run is due, given this end time.  If 0, it is derived from due_ns. */
	int64_t next_ns;
	/*
	 * Why the run was skipped.  RUN_SKIPPED with SKIP_NONE is exit status 75 in a stored
	 * record that has no reason.
	 */
	enum skip_reason skip;
	/* Details from the wrapper that skipped the run, such as "breaker 'api' is open". */
	struct span skip_detail;
	/* A JSON array (see vigil/run/problem_list.h), or empty if the run sent no list. */
	struct span problems;
	/*
	 * The state of the stores for the web page, or empty; see cmd/shoal/overview.h.  It has the
	 * form {"parts":[...],"problems":[...],"omitted":N}.
	 */
	struct span overview;
	struct measurement measured;
	bool is_status_ok; /* The status is not 0, but counts as success. */
	/* Why the run failed despite its status, such as "it took less than 1m", or empty. */
	struct span broken_rule;

	/* For RECORD_LOGGED: id of the run that logged the output, or empty if unknown. */
	struct span run;
	/* For RECORD_MUTE: when the mute ends.  A RECORD_STATE's mute is void if it is older. */
	int64_t until_ns;
	bool is_from_server; /* A mute or forget was requested from a server, not on the host. */
	/* For RECORD_STATE: a JSON object; see job_put_state() in vigil/table/jobs.h. */
	struct span state;
	/* Members for RECORD_NOTIFIED: */
	enum incident_kind incident;
	/* When the incident began.  For RECORD_STATE, when the job last began or was scheduled. */
	int64_t since_ns;
	/* True if the notification was the resolution, false if it was the alert. */
	bool is_resolved;
	struct span note; /* Name of the host's problem or id of the job's problem, or empty. */
};

/*
 * Checks the name of a job, user, host or run.  A valid name has 1 to `max` bytes, consists of
 * letters, digits and .  _ - + @, and does not begin with '.' or '-'.  Fails with EINVAL and a
 * message that says what is wrong.
 */
int record_check_name(const char *what, struct span name, size_t max, struct err *e);

/*
 * Returns the result of a run, based on its status, skip reason and problems.  A run that lists
 * problems and exits with status 1 (shoal doctor) or 74 (shoal backup) causes alerts for those
 * problems, and does not also count as a failure.  To record a failure regardless of the status,
 * set `end` to RUN_FAILED instead of calling this function.
 */
enum run_end record_classify_end(const struct run_record *r);

/* Sets the overview, unless the text is too long or is not a JSON object on one line. */
void record_set_overview(struct run_record *r, struct span json);

/*
 * Sets due_ns of a run.  If the schedule has fixed times and the run has lasted beyond that time,
 * also sets next_ns.
 */
void record_set_due_times(struct run_record *r, const struct schedule *s, schedule_east *east);

/*
 * These functions append the first and the second line of a run's file, each with its newline.
 * `output` is the raw output of the command.
 */
void record_put_begin(struct buf *b, const struct run_record *r);
void record_put_end(struct buf *b, const struct run_record *r, struct span output);
/*
 * Appends the one-line file of a mute or a RECORD_FORGET.  The record can name a host, and a
 * record from root can also name a user.
 */
void record_put_line(struct buf *b, const struct run_record *r);

/*
 * Parses a run file, which may come from an untrusted user.  An incomplete second line is ignored.
 * The kind is then RECORD_BEGAN, and the file's lock shows the caller whether the run was lost.
 * Fails with EBADMSG and a reason if the text is not a record.
 */
int record_read_file(struct span text, struct run_record *ret, struct err *e);

/*
 * Appends a record as the data of an event.  A lost run is written with the kind RECORD_ENDED and
 * the end RUN_LOST.
 */
void record_put_event(struct buf *b, const struct run_record *r);
/*
 * Parses the data of an event.  The kind of the record comes from the event's type.  Fails with
 * EBADMSG if the event is not a record.
 */
int record_read_event(struct span type, struct span data, struct run_record *ret, struct err *e);

/* Appends the name of a record's stream: HOST:USER:JOB, or just HOST for a record about a host. */
void record_put_stream(struct buf *b, const struct run_record *r);

/* Appends a duration in the form in which users type it, such as 300ms, 4m12s or 2d3h. */
void run_put_duration(struct buf *b, int64_t ns);

/* The prefix that turns a server's name into its host name in a peer's table. */
#define RECORD_PEER_PREFIX "vigil@"

/* Makes a host name that is valid in records, by replacing invalid characters with '-'. */
void record_make_server_name(char to[RECORD_HOST_MAX + 1], const char *prefix, const char *host);

#endif
