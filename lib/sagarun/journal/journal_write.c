/* journal_write: appends the records of a saga to its stream as events. */
#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "evlog/read/read.h"
#include "os/clock.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/environment/cipher.h"
#include "sagarun/journal/journal_impl.h"
#include "sagarun/state/owner.h"

/*
 * Appends the attributes of an event: its traceparent, in which each attempt has its own span id,
 * and its signature.
 */
static void put_record_attributes(const struct saga_journal *j, const struct saga_record *r,
                                  const struct saga_def *def, const struct event *ev,
                                  struct buf *to)
{
	const bool has_attempt = r->kind == SAGA_STARTED || r->kind == SAGA_ENDED;
	const struct saga_attempt attempt = {has_attempt ? def->steps[r->step].name : NULL,
	                                     r->phase, r->attempt};
	char trace[TRACE_TEXT_LEN + 1];

	if (saga_make_traceparent(trace, j->trace, span_str(j->id), has_attempt ? &attempt : NULL))
		buf_printf(to, "{\"traceparent\":\"%s\"", trace);
	if (j->sign != NULL && !journal_is_job(j)) {
		buf_add_char(to, to->len == 0 ? '{' : ',');
		sign_put_mac(to, j->sign,
		             &(struct sign_record){ev->stream, ev->id, ev->type, ev->data});
	}
	buf_add_char(to, to->len == 0 ? '-' : '}');
}

/* Returns true for the record of a supervisor, which has no token because it needs no lock. */
static bool is_known_outcome(const struct saga_record *r)
{
	return r->kind == SAGA_ENDED && r->token == 0 && r->why != SAGA_LOST;
}

/* Most journals are only read, so the commit is allocated for the first write. */
static int begin_commit(struct saga_journal *j, struct err *e)
{
	if (j->commit == NULL && (j->commit = commit_new()) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	commit_clear(j->commit);
	return 0;
}

static int add_record_to_commit(struct saga_journal *j, const struct saga_record *r,
                                const struct saga_def *def, struct expect expect, uint32_t version,
                                struct err *e)
{
	const char *type = saga_record_type(r->kind);
	struct saga_record named = *r;
	struct event ev = {.stream = span_str(j->stream), .type = span_str(type), .expect = expect};
	struct buf attributes = {0};
	struct buf worker = {0};
	struct buf id = {0};
	int result;

	/* The id of an attempt would make the copy of its outcome a duplicate. */
	ev.id_given = r->kind == SAGA_ENDED && !r->keeps_steps;
	if (ev.id_given)
		saga_put_attempt_id(&id, span_str(j->id), def->steps[r->step].name, r->phase,
		                    r->attempt);
	else
		buf_printf(&id, "%s-%u", type, version);
	buf_clear(&j->data);
	if (j->worker != NULL && !is_known_outcome(r))
		json_out_string(&worker, j->worker, strlen(j->worker));
	named.worker = buf_span(&worker);
	if (r->kind == SAGA_BEGUN)
		named.format = SAGA_FORMAT;
	if (r->kind == SAGA_STARTED && r->phase == SAGA_RUN)
		named.environment = j->repeat_environment;
	if (r->kind != SAGA_BEGUN && named.environment.len > CIPHER_ID_LEN &&
	    span_has_prefix(j->last_environment, (struct span){named.environment.p, CIPHER_ID_LEN}))
		named.environment.len = CIPHER_ID_LEN;
	named.is_failure = r->kind == SAGA_FINISHED && !r->committed && journal_is_job(j) &&
	                   j->worker != NULL && !j->job.is_cancelled;
	saga_record_encode(&j->data, &named, def);
	j->data.failed |= worker.failed;
	buf_done(&worker);
	ev.id = buf_span(&id);
	ev.data = buf_span(&j->data);
	put_record_attributes(j, r, def, &ev, &attributes);
	result = buf_ok(&id, e) < 0 || buf_ok(&attributes, e) < 0 ? -1 : buf_ok(&j->data, e);
	ev.attrs = buf_span(&attributes);
	if (result == 0)
		result = commit_add(j->commit, j->store, &ev, e);
	buf_done(&attributes);
	buf_done(&id);
	return result;
}

int journal_sync_store(struct evlog *store, struct err *e)
{
	return evlog_refresh(store, e) < 0 ? -1 : evlog_sync(store, evlog_written(store), e);
}

/*
 * An asynchronous failover can lose records that were already read, and a job may be removed while
 * its runner is cut off.  Every write would then be refused for ever, so the saga is given up as
 * after a lost lease, and is read again from the start.
 */
static int check_records_still_exist(struct saga_journal *j, struct err *e)
{
	struct frame last;
	int n;

	/* A worker does not try again with the same journal to begin a job. */
	if (j->def == NULL || (j->worker != NULL && saga_is_queued(j->saga)))
		return 0;
	n = evlog_get_version(j->store, span_str(j->stream), j->last_version, UINT64_MAX, &last, e);
	if (n < 0 || (n > 0 && last.seq == j->last_seq))
		return n < 0 ? -1 : 0;
	return err_set(e, EVLOG_LEASE_LOST,
	               "the store has lost records of '%s', as happens in an asynchronous failover",
	               j->id);
}

/*
 * Commits the collected events.  Returns 1 on success, 0 on a conflict, or -1 on error.  After a
 * conflict, the conflicting events are durable.
 */
static int commit_journal_events(struct saga_journal *j, struct err *e)
{
	struct commit_result r = {0};

	if (evlog_commit(j->store, j->commit, COMMIT_ATOMIC, clock_wall_ns(), &r, e) == 0) {
		j->put = r.sequence > j->put ? r.sequence : j->put;
		return 1;
	}
	if (e->code != EVLOG_CONFLICT && e->code != EVLOG_ID_REUSED)
		return -1;
	/*
	 * The faster writer may have died before its sync.  Sync its events now, so that the caller
	 * can read them and they cannot get lost.
	 */
	return journal_sync_store(j->store, e) < 0 ? -1 : check_records_still_exist(j, e);
}

int journal_sync(const struct saga_journal *j, struct err *e)
{
	return evlog_sync(j->store, j->put, e);
}

/*
 * Applies the records that were just written.  journal_read() would not see them, because they are
 * not durable yet.
 */
static int apply_written_records(struct saga_journal *j, size_t count, struct err *e)
{
	struct frame f;

	for (size_t i = 0; i < count && !j->is_outdated; i++) {
		int r =
		    evlog_get_version(j->store, span_str(j->stream), j->next, UINT64_MAX, &f, e);

		if (r == 0)
			r = err_set(e, EVLOG_DAMAGED, "an event is missing");
		if (r < 0 || journal_apply_event(j, &f, e) < 0)
			return err_wrap(e, "read '%s'", j->stream);
	}
	return journal_check_length(j, e);
}

/* The expected version protects an outcome and the end of a saga, so these need no lease. */
static enum evlog_fence_use choose_fence_use(const struct saga_journal *j,
                                             const struct saga_record *records, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!is_known_outcome(&records[i]) && records[i].kind != SAGA_FINISHED)
			return EVLOG_FENCE_CHECK;
	return j->releases_fence && records[count - 1].kind == SAGA_FINISHED ? EVLOG_FENCE_RELEASE
	                                                                     : EVLOG_FENCE_IGNORE;
}

struct saga *journal_copy_state(const struct saga_journal *j, const struct saga_def *def)
{
	struct saga *copy = saga_new(def, span_str(j->id));

	if (copy != NULL && def == j->def)
		saga_copy(copy, j->saga);
	else if (copy != NULL)
		copy->is_job = true;
	return copy;
}

/*
 * Returns the state that a job has after these records, or NULL if the type of the last record
 * shows it.  SQL cannot derive a state such as "stuck" from the records.
 */
static const char *predict_job_state(const struct saga_journal *j, const struct saga_def *def,
                                     const struct saga_record *records, size_t count)
{
	const struct saga_record *last = &records[count - 1];
	const int64_t now_ns = evlog_clock_ns(j->store);
	const char *state = NULL;
	struct saga *copy;
	struct err ignored;
	size_t applied = 0;

	if (!journal_is_job(j) || last->kind == SAGA_FINISHED ||
	    (last->kind == SAGA_STARTED && !step_needs_no_process(&def->steps[last->step])))
		return NULL;
	copy = journal_copy_state(j, def);
	if (copy == NULL)
		return NULL;
	for (; applied < count; applied++) {
		struct saga_record r = records[applied];

		r.time_ns = now_ns;
		if (saga_apply(copy, &r, &ignored) < 0)
			break;
	}
	if (applied == count)
		state = saga_status_words[saga_get_status(copy, now_ns)];
	saga_free(copy);
	return state;
}

int journal_append_with(struct saga_journal *j, const struct saga_def *def,
                        const struct saga_record *records, size_t count, struct err *e)
{
	uint32_t version = j->next;
	int r;

	if (begin_commit(j, e) < 0)
		return -1;
	for (size_t i = 0; i < count; i++, version++) {
		struct saga_record record = records[i];

		record.state = i + 1 == count ? predict_job_state(j, def, records, count) : NULL;
		if (add_record_to_commit(j, &record, def,
		                         (struct expect){EXPECT_VERSION, version - 1}, version,
		                         e) < 0)
			return -1;
	}
	evlog_use_fence(j->store, choose_fence_use(j, records, count));
	r = commit_journal_events(j, e);
	return r > 0 && apply_written_records(j, count, e) < 0 ? -1 : r;
}

int journal_append(struct saga_journal *j, const struct saga_record *records, size_t count,
                   struct err *e)
{
	return journal_append_with(j, j->def, records, count, e);
}

int journal_append_and_sync(struct saga_journal *j, const struct saga_record *records, size_t count,
                            struct err *e)
{
	int r = journal_append(j, records, count, e);

	return r > 0 && journal_sync(j, e) < 0 ? -1 : r;
}

/* Adds the records that complete a step of the old saga in the new one, after *version. */
static int add_completed_step(struct saga_journal *j, uint16_t step, uint32_t *version,
                              struct err *e)
{
	const struct saga_step_def *d = &j->def->steps[step];
	struct saga_record records[3];
	struct buf signal = {0};
	size_t count = 0;
	int r = 0;

	if (j->def->script)
		records[count++] = (struct saga_record){.kind = SAGA_ADDED_STEP,
		                                        .definition = j->steps[step].text};
	records[count++] = (struct saga_record){.kind = SAGA_STARTED, .step = step, .attempt = 1};
	if (!j->def->script && d->run.signal != NULL) {
		json_out_string(&signal, d->run.signal, strlen(d->run.signal));
		records[count++] = (struct saga_record){
		    .kind = SAGA_SIGNALLED, .name = buf_span(&signal), .output = j->outputs[step]};
	}
	records[count++] = (struct saga_record){.kind = SAGA_ENDED,
	                                        .step = step,
	                                        .attempt = 1,
	                                        .keeps_steps = true,
	                                        .input = j->saga->steps[step].input,
	                                        .output = j->outputs[step],
	                                        .printed = j->printed[step]};
	for (size_t i = 0; i < count && r == 0; i++, ++*version)
		r = add_record_to_commit(j, &records[i], j->def,
		                         (struct expect){EXPECT_VERSION, *version}, *version + 1,
		                         e);
	if (r == 0)
		r = buf_ok(&signal, e);
	buf_done(&signal);
	return r;
}

/* Prepares the commit of journal_begin(), whose records get the versions from *first to *last. */
static int add_beginning(struct saga_journal *j, struct saga_record begun,
                         const struct saga_def *def, uint32_t *first, uint32_t *last, struct err *e)
{
	struct buf keys = {0};
	int r;

	if (j->def != NULL) {
		*first = j->next + 1; /* The removal of the earlier journal takes a version. */
		r = journal_add_removal_with_inner(j, j->commit, &keys, e) < 0 ? -1
		                                                               : buf_ok(&keys, e);
		begun.keys = buf_span(&keys);
	} else {
		/* The version is greater than 0 if a saga with this id was removed earlier. */
		r = evlog_next_version(j->store, span_str(j->stream), first, e);
	}
	begun.kind = SAGA_BEGUN;
	*last = *first;
	if (r == 0)
		r = add_record_to_commit(j, &begun, def, (struct expect){EXPECT_NONE, 0}, *first,
		                         e);
	for (uint16_t i = 0; r == 0 && begun.keeps_steps && i < j->def->count; i++)
		if (j->saga->steps[i].state == SAGA_STEP_DONE)
			r = add_completed_step(j, i, last, e);
	buf_done(&keys);
	return r;
}

int journal_begin(struct saga_journal *j, const struct saga_record *begun, struct err *e)
{
	struct saga_def *def = saga_def_parse(begun->definition, e);
	uint32_t first = 0, last = 0;
	int r;

	if (def == NULL)
		return -1;
	r = begin_commit(j, e) < 0 ? -1 : add_beginning(j, *begun, def, &first, &last, e);
	saga_def_free(def);
	if (j->def != NULL)
		journal_rewind(j);
	if (r == 0)
		r = commit_journal_events(j, e);
	if (r > 0) {
		j->next = first;
		/* Only the first record is news. */
		if (apply_written_records(j, 1, e) < 0)
			return -1;
		j->reported_until = last + 1;
		return apply_written_records(j, last - first, e) < 0 ? -1 : 1;
	}
	return r < 0 || journal_read(j, e) < 0 ? -1 : 0;
}

static int commit_attempt_end(struct saga_journal *j, const struct saga_record *r,
                              struct expect expect, struct err *e)
{
	if (begin_commit(j, e) < 0 || add_record_to_commit(j, r, j->def, expect, 0, e) < 0)
		return -1;
	evlog_use_fence(j->store, choose_fence_use(j, r, 1));
	return commit_journal_events(j, e);
}

/* The first try expects a version.  Its conflict makes sure that the start record still exists. */
int journal_end_attempt(struct saga_journal *j, const struct saga_record *r, struct err *e)
{
	struct saga_record with_state = *r;
	int n;

	with_state.state = predict_job_state(j, j->def, r, 1);
	n = commit_attempt_end(j, &with_state, (struct expect){EXPECT_VERSION, j->next - 1}, e);
	if (n == 0)
		n = commit_attempt_end(j, r, (struct expect){EXPECT_EXISTS, 0}, e);
	return n < 0 ? -1 : journal_sync(j, e);
}

int journal_add_removal(const struct saga_journal *j, struct commit *c, struct err *e)
{
	struct event ev = {.stream = span_str(j->stream),
	                   .attrs = span_str("-"),
	                   .expect = {EXPECT_VERSION, j->next - 1}};
	char id[sizeof("removed-4294967295")];

	snprintf(id, sizeof(id), "removed-%u", j->next);
	ev.id = span_str(id);
	event_make_deletion(&ev, false);
	return commit_add(c, j->store, &ev, e);
}

int journal_add_cancellation(struct evlog *store, const struct queued_job *job,
                             const struct saga_record *undoing, struct commit *c, struct err *e)
{
	const struct saga_record first = {.kind = SAGA_UNDOING,
	                                  .step = SAGA_NO_STEP,
	                                  .message = undoing->message,
	                                  .by = undoing->by};
	const uint32_t version = job->next_version;
	struct saga_journal j;
	int r;

	journal_init(&j, store, job->id);
	j.commit = c;
	r = add_record_to_commit(&j, &first, NULL, (struct expect){EXPECT_VERSION, version - 1},
	                         version, e);
	if (r == 0)
		r = add_record_to_commit(&j, &(struct saga_record){.kind = SAGA_FINISHED}, NULL,
		                         (struct expect){EXPECT_VERSION, version}, version + 1, e);
	buf_done(&j.data);
	return r;
}
