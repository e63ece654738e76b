/*
 * job: the request with which a job is submitted, the data of the record SagaSubmitted.
 *
 *	{"saga":"thumb","params":{"arg":"a.jpg"},"priority":5,"tags":["gpu"],
 *	 "at":"2026-12-24T18:00:00.000000Z","by":"ann@web1"}
 *
 * Pure.  A job is a saga that one process submits and a worker runs.  Its request names a
 * definition but does not contain one: the worker takes that from its own disk.  The exception is a
 * request with "command" and "dir", which a worker runs only if it trusts the store.
 */
#ifndef SHOAL_SAGARUN_JOB_JOB_H
#define SHOAL_SAGARUN_JOB_JOB_H

#include "base/buf.h"
#include "base/json/json.h"
#include "sagarun/definition/def.h"

#define JOB_PRIORITY_MAX 1000   /* Priorities range from the negative of this number to it. */
#define JOB_TAGS_MAX     16u    /* Maximum tags of a job or of a worker. */
#define JOB_TAG_MAX      64u    /* Maximum bytes of a tag, which may be a host name. */
#define JOB_VALUE_MAX    65536u /* Maximum bytes of a parameter's value. */
#define JOB_ENV_MAX      64u    /* Maximum variables that --env records. */
#define JOB_SIGNALS_MAX  16u    /* Maximum signals that are kept for a queued job. */
#define JOB_WORKER_MAX   96u    /* Maximum bytes of a worker's name, HOST:PID. */

/* The parameter that a job's command gets as its last argument. */
#define JOB_ARGUMENT     "arg"
/* The name of the jobs that bring their own command. */
#define JOB_COMMAND_NAME "command"

/* The spans are borrowed JSON values, and empty if absent. */
struct job_request {
	char name[SAGA_NAME_MAX + 1];
	struct span params;      /* An object of strings, which is never absent. */
	struct span tags;        /* An array of the tags that a worker needs to run the job. */
	struct span keys;        /* For encoding: the generations of the keys; see keys.h. */
	struct span environment; /* The id of a command's environment (cipher.h), without quotes. */
	struct span variables;   /* Written by 0.5.0: the names that were set for a command. */
	struct span env;     /* An array with the variables of --env; see saga_env_add_json(). */
	struct span command; /* An array with a command and its arguments. */
	struct span dir;     /* A string with the working directory of that command. */
	struct span by;      /* A string with the name of the submitter. */
	struct span why;     /* For encoding: a string with the reason of `sagarun retry`. */
	struct span parent;  /* The id of the submitting job, without quotes. */
	struct span signals; /* An array of the signals that arrived while the job was queued. */
	/* After a change, the sequence of the first request, which keeps the job's place. */
	uint64_t order;
	bool had_pipe; /* The submitting call had input, which the job does not get. */
	int priority;  /* Jobs with a higher priority start first. */
	int64_t at_ns; /* The job does not start before this time, or 0 for no delay. */
};

void job_request_encode(struct buf *to, const struct job_request *r);

/* Parses and validates a request.  Its spans point into `data`.  Fails with EBADMSG. */
int job_request_decode(struct span data, struct job_request *ret, struct err *e);

/* Returns when a job is first due.  A changed request keeps its job's waiting time in at_ns. */
static inline int64_t job_request_due_ns(const struct job_request *r, int64_t recorded_ns)
{
	return r->at_ns > recorded_ns || (r->order != 0 && r->at_ns != 0) ? r->at_ns : recorded_ns;
}

/* The members are borrowed JSON values, as in a record SagaSignalled. */
struct job_signal {
	struct span name, output, by;
};

/* Stores the valid signals of a request in the order of their arrival.  Returns their number. */
size_t job_list_signals(const struct job_request *r, struct job_signal ret[JOB_SIGNALS_MAX]);

/* Returns true if two requests ask for the same work.  Times and priorities may differ. */
bool job_requests_match(const struct job_request *a, const struct job_request *b);

/* Returns true if this is a valid tag: 1 to JOB_TAG_MAX letters, digits and "._-". */
bool job_tag_is_valid(struct span tag);

/* Returns true if each tag in the array `needed` is also in the array `offered`. */
bool job_tags_are_met(struct span needed, struct span offered);

/* Returns the host in the name of a worker. */
struct span job_worker_host(const char *worker);

#endif
