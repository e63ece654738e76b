#include "sagarun/journal/journal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array_grow.h"
#include "base/count.h"
#include "base/json/json.h"
#include "evlog/read/read.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/environment/cipher.h"
#include "sagarun/journal/journal_impl.h"

void journal_init(struct saga_journal *j, struct evlog *store, const char *id)
{
	*j = (struct saga_journal){.store = store};
	snprintf(j->id, sizeof(j->id), "%s", id);
	snprintf(j->stream, sizeof(j->stream), SAGA_STREAM_PREFIX "%s", j->id);
}

void journal_rewind(struct saga_journal *j)
{
	saga_free(j->saga);
	saga_def_free(j->def);
	free(j->outputs);
	free(j->printed);
	free(j->steps);
	free(j->output_order);
	arena_done(&j->memory);
	buf_clear(&j->definition);
	buf_clear(&j->params);
	buf_clear(&j->dir);
	buf_clear(&j->transcript);
	j->saga = NULL;
	j->def = NULL;
	j->outputs = j->printed = NULL;
	j->steps = NULL;
	j->variables = j->env = j->keys = j->environment = j->last_environment = span_str("");
	j->output_order = NULL;
	j->capacity = j->output_count = 0;
	j->next = 0;
	j->last_seq = j->read_through = 0;
	buf_done(&j->job.text);
	j->job = (struct journal_job){0};
	j->is_partial = j->is_outdated = j->has_rollback = j->was_interrupted = false;
}

void journal_done(struct saga_journal *j)
{
	journal_rewind(j);
	commit_free(j->commit);
	buf_done(&j->definition);
	buf_done(&j->params);
	buf_done(&j->dir);
	buf_done(&j->data);
	buf_done(&j->copy);
	buf_done(&j->transcript);
	*j = (struct saga_journal){0};
}

/* ---- Reading. */

/*
 * Grows the arrays that have an element per step.  At least one element is allocated, because a
 * script begins with no steps.
 */
static int reserve_journal_steps(struct saga_journal *j, struct err *e)
{
	size_t count = j->def->count;
	size_t room = j->capacity == 0 ? count + 1 : 2 * count;
	bool failed = false;

	if (count < j->capacity)
		return 0;
	j->outputs = array_grow(j->outputs, j->capacity, room, sizeof(*j->outputs), &failed);
	j->printed = array_grow(j->printed, j->capacity, room, sizeof(*j->printed), &failed);
	j->steps = array_grow(j->steps, j->capacity, room, sizeof(*j->steps), &failed);
	j->output_order =
	    array_grow(j->output_order, j->capacity, room, sizeof(*j->output_order), &failed);
	if (failed)
		return err_set(e, ENOMEM, "out of memory");
	j->capacity = room;
	return 0;
}

/*
 * Loads the record SagaBegun, which has the definition that is needed to parse all later records.
 * In a job it replaces the empty definition and state of the time in the queue.
 */
static int load_begun_record(struct saga_journal *j, const struct saga_record *r, struct err *e)
{
	struct saga_def *def;
	struct saga *saga = NULL;

	buf_add(&j->definition, r->definition.p, r->definition.len);
	buf_add(&j->params, r->params.p, r->params.len);
	if (r->dir.len > 2 && json_unescape(&j->dir, r->dir.p + 1, r->dir.len - 2, e) < 0)
		return -1;
	buf_add_char(&j->dir, '\0');
	if (buf_ok(&j->dir, e) < 0 || buf_ok(&j->definition, e) < 0 || buf_ok(&j->params, e) < 0)
		return -1;
	def = saga_def_parse(r->definition, e);
	if (def != NULL && def->script && journal_is_job(j))
		err_set(e, EBADMSG, "a job cannot be the saga of a script");
	else if (def != NULL && saga_def_set_params(def, r->params, e) == 0 &&
	         (saga = saga_new(def, span_str(j->id))) == NULL)
		err_set(e, ENOMEM, "out of memory");
	if (saga == NULL) {
		saga_def_free(def);
		return -1;
	}
	saga_free(j->saga);
	saga_def_free(j->def);
	def->format = r->format;
	def->is_parallel = r->is_parallel || def->wrapping == SAGA_WRAPPED_PARALLEL;
	def->has_consumer = r->has_consumer;
	j->has_event_note = r->has_event_note;
	j->def = def;
	j->saga = saga;
	saga->is_job = journal_is_job(j);
	if (r->parent.len > 2 && saga_id_is_valid(r->parent.p + 1, r->parent.len - 2))
		memcpy(j->job.parent, r->parent.p + 1, r->parent.len - 2);
	/*
	 * A variable such as LD_PRELOAD can run any code.  The recorded variables are therefore
	 * applied here only if this journal is responsible for verifying the record's signature.
	 */
	if (!saga->is_job && !j->is_checked_by_caller &&
	    saga_env_add_json(def, &def->env, r->env, e) < 0)
		return -1;
	return reserve_journal_steps(j, e);
}

static int store_journal_json(struct saga_journal *j, struct span *at, struct span json,
                              struct err *e)
{
	const char *copy = j->is_brief ? "" : arena_copy(&j->memory, json.p, json.len, e);

	*at = (struct span){copy, copy != NULL && !j->is_brief ? json.len : 0};
	return copy == NULL ? -1 : 0;
}

/* A partial read may have missed the environment whose id a record has, and then keeps that id. */
static int store_record_environment(struct saga_journal *j, const struct saga_record *r,
                                    struct err *e)
{
	struct span text = r->environment;

	if (j->is_brief && text.len > CIPHER_ID_LEN)
		text.len = CIPHER_ID_LEN;
	if (!span_has_prefix(j->last_environment, text)) {
		text.p = arena_copy(&j->memory, text.p, text.len, e);
		if (text.p == NULL)
			return -1;
		j->last_environment = text;
	}
	if (r->kind == SAGA_BEGUN)
		j->environment = j->last_environment;
	else if (r->kind == SAGA_ADDED_STEP)
		j->steps[j->def->count - 1].environment = j->last_environment;
	else if (r->kind == SAGA_STARTED)
		j->steps[r->step].environment = j->last_environment;
	return 0;
}

/* Adds a step to the saga of a script. */
static int load_added_step(struct saga_journal *j, struct span step, struct err *e)
{
	if (saga_def_add_step(j->def, step, e) < 0 || reserve_journal_steps(j, e) < 0)
		return -1;
	if (saga_grow(j->saga) < 0)
		return err_set(e, ENOMEM, "out of memory");
	return store_journal_json(j, &j->steps[j->def->count - 1].text, step, e);
}

static int set_step_output(struct saga_journal *j, size_t step, struct span json, struct err *e)
{
	bool is_first = j->outputs[step].len == 0;

	if (store_journal_json(j, &j->outputs[step], json, e) < 0)
		return -1;
	if (!is_first)
		j->outputs_replaced++;
	else if (j->outputs[step].len > 0)
		j->output_order[j->output_count++] = (uint16_t)step;
	return 0;
}

/*
 * Stores the output of a step for later steps.  For a step that waits for a signal, the output is
 * the data of the signal.
 */
static int store_record_output(struct saga_journal *j, const struct saga_record *r, struct err *e)
{
	if (r->kind == SAGA_ENDED && r->phase != SAGA_UNDO && r->result == SAGA_OK &&
	    !step_needs_no_process(&j->def->steps[r->step])) {
		if (r->printed.len > 0 &&
		    store_journal_json(j, &j->printed[r->step], r->printed, e) < 0)
			return -1;
		return set_step_output(j, r->step, r->output, e);
	}
	for (size_t i = 0; r->kind == SAGA_SIGNALLED && i < j->def->count; i++)
		if (saga_step_awaits_signal(&j->def->steps[i], r->name) &&
		    set_step_output(j, i, r->output, e) < 0)
			return -1;
	return 0;
}

/*
 * Returns true if a script's record is to be ignored, because its writer missed an earlier record
 * that was not durable yet.  Such a record had no effect.
 */
static bool is_ignored_record(const struct saga_journal *j, const struct saga_record *r)
{
	enum saga_state way;

	if (j->def == NULL || !j->def->script)
		return false;
	way = j->saga->state;
	if (r->kind == SAGA_FINISHED)
		return way == SAGA_COMMITTED || way == SAGA_ROLLED_BACK;
	return r->kind == SAGA_ADDED_STEP &&
	       (way != SAGA_FORWARD ||
	        saga_def_find_step(j->def, saga_find_text(r->definition, "id")) != SAGA_NO_STEP);
}

/*
 * Returns true if the event is at the position for which it was written.  The id of an event
 * contains its version, except for the end of an attempt, which may be at any position.
 */
static bool has_expected_version(const struct saga_journal *j, const struct frame *f)
{
	char id[64];

	if (j->def != NULL && f->version != j->next)
		return false;
	if (span_is(f->type, span_str(saga_record_type(SAGA_ENDED))))
		return j->def != NULL;
	snprintf(id, sizeof(id), "%.*s-%u", (int)f->type.len, f->type.p, f->version);
	return span_is(f->id, span_str(id));
}

static int fail_untrusted_journal(const struct saga_journal *j, const char *why, struct err *e)
{
	if (j->sign->is_restored)
		return err_set(
		    e, EPERM,
		    "the saga is from a backup of a store that other users may have written, and "
		    "its commands would run with your rights; review 'sagarun log %s', then pass "
		    "--trust-store",
		    j->id);
	return err_set(
	    e, EPERM,
	    "%s, and %s can write to the store; the saga's commands would run with your rights, so "
	    "review 'sagarun log %s', then pass --trust-store",
	    why, j->sign->others, j->id);
}

/*
 * The records of a job are not signed, because its submitter and its workers may be different
 * users.  Only a worker runs a job, and it checks the definition instead.
 */
static bool is_job_record(const struct saga_journal *j, const struct frame *f)
{
	return j->def != NULL ? journal_is_job(j)
	                      : span_is(f->type, span_str(saga_record_type(SAGA_SUBMITTED)));
}

static int verify_record_signature(const struct saga_journal *j, const struct frame *f,
                                   struct err *e)
{
	const struct sign_record r = {f->stream, f->id, f->type, f->data};

	if (j->sign == NULL || j->trusts || j->is_checked_by_caller || is_job_record(j, f))
		return 0;
	if (j->sign->has_key && span_is(f->stream, span_str(j->stream)) &&
	    has_expected_version(j, f) && sign_verify(f->attrs, j->sign, &r))
		return 0;
	return fail_untrusted_journal(j, "some records are not signed by you", e);
}

/*
 * If other users can write the store, copies the event to private memory and points its spans
 * there.  They cannot change the copy after it was verified.
 */
static int copy_event(struct saga_journal *j, struct frame *f, struct err *e)
{
	struct span *const parts[] = {&f->stream, &f->id, &f->type, &f->attrs, &f->data};
	const size_t count = COUNT(parts);
	size_t at = 0;

	if (j->sign == NULL && !j->trusts && !is_job_record(j, f))
		return 0;
	buf_clear(&j->copy);
	for (size_t i = 0; i < count; i++)
		buf_add(&j->copy, parts[i]->p, parts[i]->len);
	if (buf_ok(&j->copy, e) < 0)
		return -1;
	for (size_t i = 0; i < count; at += parts[i]->len, i++)
		parts[i]->p = j->copy.data + at;
	return 0;
}

/*
 * Returns true if a partially read journal can apply this record.  Other kinds of records concern
 * the whole saga or a step that may not have been read.
 */
static bool applies_to_partial(const struct saga_record *r)
{
	return r->kind == SAGA_BEGUN || r->kind == SAGA_ADDED_STEP || r->kind == SAGA_STARTED ||
	       r->kind == SAGA_ENDED;
}

static bool is_in_valid_position(const struct saga_journal *j, const struct saga_record *r)
{
	if (r->kind == SAGA_BEGUN)
		return j->def == NULL || saga_is_queued(j->saga);
	return (r->kind == SAGA_SUBMITTED) == (j->def == NULL);
}

int journal_apply_event(struct saga_journal *j, struct frame *f, struct err *e)
{
	struct saga_record r;

	if (copy_event(j, f, e) < 0 || verify_record_signature(j, f, e) < 0)
		return -1;
	if (saga_record_decode(f->type, f->data, j->def, &r, e) < 0)
		return -1;
	/* `sagarun change` or a signal has replaced the job since it was read. */
	if (r.kind == SAGA_SUBMITTED && j->def != NULL && saga_is_queued(j->saga) &&
	    f->version > j->next)
		journal_rewind(j);
	if (!is_in_valid_position(j, &r))
		return err_set(e, EBADMSG,
		               "the journal must have exactly one SagaBegun record, at its start");
	j->has_rollback |= r.kind == SAGA_UNDOING;
	if (j->is_partial && !applies_to_partial(&r)) {
		j->is_outdated = true;
		return 0;
	}
	if (is_ignored_record(j, &r)) {
		j->next = f->version + 1;
		return 0;
	}
	if (j->def == NULL)
		j->first = f->version;
	if (j->keeps_transcript)
		journal_add_to_transcript(j, f);
	r.seq = f->seq;
	r.time_ns = (int64_t)event_recorded_ns(f);
	if ((r.kind == SAGA_SUBMITTED && journal_load_submission(j, f, e) < 0) ||
	    (r.kind == SAGA_BEGUN && load_begun_record(j, &r, e) < 0) ||
	    saga_apply(j->saga, &r, e) < 0 ||
	    (r.kind == SAGA_ADDED_STEP && load_added_step(j, r.definition, e) < 0))
		return -1;
	if (store_record_output(j, &r, e) < 0)
		return -1;
	if (r.kind == SAGA_ENDED &&
	    store_journal_json(j, &j->steps[r.step].message, r.message, e) < 0)
		return -1;
	if (r.variables.len > 0 && store_journal_json(j, &j->variables, r.variables, e) < 0)
		return -1;
	if (r.env.len > 0 && store_journal_json(j, &j->env, r.env, e) < 0)
		return -1;
	if (r.keys.len > 0 && store_journal_json(j, &j->keys, r.keys, e) < 0)
		return -1;
	if (r.kind == SAGA_STARTED && r.phase == SAGA_RUN && r.dir.len > 0 &&
	    store_journal_json(j, &j->steps[r.step].dir, r.dir, e) < 0)
		return -1;
	if (r.environment.len > 0 && store_record_environment(j, &r, e) < 0)
		return -1;
	j->was_interrupted |= r.is_interrupted;
	journal_note_job_record(j, &r);
	j->next = f->version + 1;
	j->last_seq = f->seq;
	j->last_version = f->version;
	if (j->on_record != NULL && f->version >= j->reported_until)
		j->on_record(j->on_record_arg, &r);
	if (j->reported_until < j->next)
		j->reported_until = j->next;
	return 0;
}

/*
 * Compares the length of the journal with the greatest length that any process of this user has
 * seen, to detect removed records.
 */
int journal_check_length(const struct saga_journal *j, struct err *e)
{
	if (j->sign == NULL || !j->sign->has_key || j->def == NULL || journal_is_job(j))
		return 0;
	if (j->next < j->sign->next && !j->trusts && !j->is_checked_by_caller)
		return fail_untrusted_journal(j, "records are missing from the journal", e);
	if (j->sign->keep != NULL)
		j->sign->keep(j->sign->arg, j->next);
	return 0;
}

int journal_read(struct saga_journal *j, struct err *e)
{
	const uint64_t end = evlog_durable(j->store);
	struct seqs seqs = {0};
	struct frame f;
	int r;

	if (end == j->read_through)
		return 0;
	r = evlog_stream_seqs(j->store, span_str(j->stream), j->next, UINT32_MAX, end, &seqs, e);
	for (size_t i = 0; r >= 0 && i < seqs.len && !j->is_outdated; i++) {
		r = evlog_get(j->store, seqs.v[i], &f, e);
		if (r >= 0)
			r = r > 0 ? journal_apply_event(j, &f, e)
			          : err_set(e, EVLOG_DAMAGED, "an event is missing");
	}
	r = r < 0 || journal_check_length(j, e) < 0 ? -1 : (int)seqs.len;
	seqs_done(&seqs);
	if (r < 0 && e->code == EVLOG_DELETED)
		return err_set(
		    e, EVLOG_DELETED,
		    "the journal of saga '%s' was deleted with 'evlog rm --hard', so it cannot be "
		    "shown, continued or undone; use another id for a new saga",
		    j->id);
	if (r < 0)
		return err_wrap(e, "read '%s'", j->stream);
	j->read_through = end;
	return r;
}
