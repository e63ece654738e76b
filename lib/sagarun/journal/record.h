/*
 * record: converts between the records of a saga and the events of the stream saga-ID.
 *
 *	SagaSubmitted  {"saga":"order","params":{"order":"7"}}, only in a job; see job.h
 *	SagaBegun      {"token":"1","saga":"order","format":2,"dir":"/srv/shop",
 *	                "params":{"order":"7"},"definition":{...},"environment":"..."}
 *	StepStarted    {"token":"1","step":"charge","phase":"run","attempt":1}
 *	StepEnded      {"step":"charge","phase":"run","attempt":1,"result":"ok","why":"exit",
 *	                "status":0,"output":{"id":"c-9"}}
 *	SagaUndoing    {"token":"1","step":"ship"}
 *	               or, from an operator, {"by":"ann","said":"wrong order"}
 *	StepRuled      {"step":"charge","verdict":"done","by":"ann","said":"seen in the bank"}
 *	StepAdded      {"token":"1","definition":{"id":"dns",...}}, only in a script
 *	StepLeftOut    {"token":"1","step":"gift"}
 *	SagaSignalled  {"name":"approved","output":{"by":"ann"},"by":"ann@host"}
 *	SagaEnded      {"token":"1","outcome":"committed"}
 *
 * In a script, StepAdded has an environment too, and so has the StepStarted of a later call.
 * The records that a worker writes also have its name, as in "worker":"web1:4711".
 * The last record of a commit may begin with the job's new "state", for the view `jobs` in SQL.
 *
 * These members determine how later work runs:
 *
 *	format       2, in SagaBegun.  A journal without it has format 1, which has no saved
 *	             environment and runs strings with `sh -c`; lost.h protects its variables.
 *	environment  The encrypted variables and umask of a call: an id of 32 hex digits, whose
 *	             first 8 identify the key, and then the ciphertext in base64.  An id alone
 *	             refers to the previous environment in the journal.
 *	parallel     In SagaBegun: a JSON saga was started with --parallel.
 *	consumed     In SagaBegun: a consumer has started a JSON saga.
 *	event_file   In SagaBegun: a local file names the event that has started the saga.
 *	piped        In SagaSubmitted: the call had unread input.
 *	saved        In SagaSubmitted: the id of a command's environment, which is the event
 *	             EnvironmentSaved in the stream $env-ID.
 *	interrupted  In SagaUndoing: a signal or a crash, and not a failure, has ended a script.
 *
 * An attempt that was withheld has "why":"stopped", and its real reason in "cause".  It does not
 * count towards the limit of attempts.
 *
 * Pure.  The id of a StepEnded event is the id of its attempt.  The store rejects
 * duplicate ids, so an attempt ends only once even if several processes write its end.
 */
#ifndef SHOAL_SAGARUN_JOURNAL_RECORD_H
#define SHOAL_SAGARUN_JOURNAL_RECORD_H

#include <stdio.h>

#include "base/buf.h"
#include "base/json/json_each.h"
#include "base/trace.h"
#include "sagarun/state/saga.h"

#define SAGA_ID_MAX        128u
/* Maximum seconds that a server or guard can make a retry wait. */
#define SAGA_AFTER_MAX     86400u
#define SAGA_STREAM_PREFIX "saga-"

/*
 * Returns true if this is a valid saga id: 1 to SAGA_ID_MAX letters, digits and "._+~@=-", starting
 * with a letter or digit.
 */
bool saga_id_is_valid(const char *p, size_t len);

/*
 * Returns true if a deletion with this id and version has removed a saga.  Users may have streams
 * named saga-ID, but only journal_add_removal() chooses this id.
 */
static inline bool saga_is_removal_id(struct span id, uint32_t version)
{
	char text[sizeof("removed-4294967295")];

	snprintf(text, sizeof(text), "removed-%u", version);
	return span_is(id, span_str(text));
}

/* Appends the id of an attempt: ID:STEP:ATTEMPT, or ID:STEP:PHASE:ATTEMPT for a check or undo. */
void saga_put_attempt_id(struct buf *to, struct span id, const char *step, enum saga_phase phase,
                         uint32_t attempt);

struct saga_attempt {
	const char *step;
	enum saga_phase phase;
	uint32_t number;
};

/*
 * Makes the W3C traceparent of an attempt within the trace of `parent`.  The span id is a hash, so
 * every caller gets the same value.  `a` is NULL for the saga itself.  Returns false if `parent` is
 * NULL or invalid.
 */
bool saga_make_traceparent(char ret[TRACE_TEXT_LEN + 1], const char *parent, struct span id,
                           const struct saga_attempt *a);

const char *saga_record_type(enum saga_record_kind kind);

/* Finds the kind of record for the type of an event.  Returns false if there is no such kind. */
bool saga_record_find_kind(struct span type, enum saga_record_kind *ret);

/* Returns the id in the name of a saga's stream, or an empty span for any other stream. */
struct span saga_id_of_stream(struct span stream);

/* Returns a member of a JSON text, with the type JSON_NONE if it is missing or the text invalid. */
struct json_value saga_find_member(struct span json, const char *key);
/* Returns the text between the quotes of such a member, or an empty span if it is no string. */
struct span saga_find_text(struct span json, const char *key);

/* Appends the JSON data of a record.  The definition provides the names of the steps. */
void saga_record_encode(struct buf *to, const struct saga_record *r, const struct saga_def *def);

/*
 * Parses an event into a record, except for seq and time_ns.  The spans of the record point into
 * `data`.  `def` may be NULL for SagaBegun.  Fails with EBADMSG.
 */
int saga_record_decode(struct span type, struct span data, const struct saga_def *def,
                       struct saga_record *ret, struct err *e);

/* Names of the enum values, as used in messages and records.  Each list ends with NULL. */
extern const char *const saga_phase_words[];
extern const char *const saga_result_words[];
extern const char *const saga_why_words[];
extern const char *const saga_verdict_words[];

#endif
