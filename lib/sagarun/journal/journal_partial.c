/*
 * journal_partial: reads only the part of a journal that the next step of a script needs.
 *
 * A step of a script begins only when no earlier step is running or stuck, and a settled step does
 * not change until a rollback.  It is therefore enough to know how the last step ended, whether the
 * pivot was passed, and what happened to an earlier step with the same name, if there is any.
 *
 * The records of a step are adjacent, from its StepAdded to the next StepAdded.  They are found
 * through the end record of the step's first attempt, whose id contains the name of the step.  If
 * the journal has any other shape, the caller must read all of it.
 */
#include <string.h>

#include "evlog/read/read.h"
#include "sagarun/journal/journal_impl.h"

#define PARTIAL_MIN_RECORDS 48u /* A journal with fewer records is always read completely. */
#define STEP_RECORDS_MAX    32u /* Maximum number of records that are examined for one step. */

struct partial_reader {
	struct saga_journal *j;
	uint64_t end;         /* Events after this sequence are ignored. */
	uint32_t first, last; /* First and last version of the stream. */
	struct err *e;
};

/* Reads the event with this version.  Returns 1 if found, 0 if not, or -1 on error. */
static int read_journal_event(struct partial_reader *l, uint32_t version, struct frame *f)
{
	return evlog_get_version(l->j->store, span_str(l->j->stream), version, l->end, f, l->e);
}

/* Returns 1 on success, 0 if the event is missing, or -1 on error. */
static int apply_journal_event(struct partial_reader *l, uint32_t version)
{
	struct frame f;
	const int r = read_journal_event(l, version, &f);

	l->j->next = version;
	return r > 0 && journal_apply_event(l->j, &f, l->e) < 0 ? -1 : r;
}

static bool has_record_kind(const struct frame *f, enum saga_record_kind kind)
{
	return span_is(f->type, span_str(saga_record_type(kind)));
}

/*
 * Returns the version of the first record of the step that has a record at `version`, or 0 if it
 * cannot be found.  Also returns 0 if two steps were added in a row, which requires a full read.
 */
static uint32_t find_step_start(struct partial_reader *l, uint32_t version)
{
	struct frame f;

	for (uint32_t n = 0; n < STEP_RECORDS_MAX && version > l->first + 1; n++, version--) {
		if (read_journal_event(l, version, &f) <= 0)
			return 0;
		if (has_record_kind(&f, SAGA_ADDED_STEP))
			return read_journal_event(l, version - 1, &f) > 0 &&
			               !has_record_kind(&f, SAGA_ADDED_STEP)
			           ? version
			           : 0;
	}
	return version == l->first + 1 ? version : 0;
}

/*
 * Applies the records from the StepAdded at `begin` up to the next StepAdded or the end of the
 * journal. Returns false if that fails.
 */
static bool load_step_records(struct partial_reader *l, uint32_t begin)
{
	struct frame f;

	l->j->next = begin;
	for (uint32_t n = 0; n < STEP_RECORDS_MAX && l->j->next <= l->last; n++) {
		if (read_journal_event(l, l->j->next, &f) <= 0)
			return false;
		if (n > 0 && has_record_kind(&f, SAGA_ADDED_STEP))
			return true;
		if (journal_apply_event(l->j, &f, l->e) < 0)
			return false;
	}
	return l->j->next > l->last;
}

/*
 * Finds the first record of the step `name`, through the end record of its first attempt, and
 * stores its version in *ret.  Returns 1 if found, 0 if there is no such step, or -1 if the search
 * failed.
 */
static int locate_step_records(struct partial_reader *l, struct span name, uint32_t *ret)
{
	char text[SAGA_NAME_MAX + 1];
	struct buf id = {0};
	struct frame f = {0};
	int r;

	*ret = 0;
	if (name.len > SAGA_NAME_MAX)
		return 0;
	memcpy(text, name.p, name.len);
	text[name.len] = '\0';
	saga_put_attempt_id(&id, span_str(l->j->id), text, SAGA_RUN, 1);
	r = buf_ok(&id, l->e);
	if (r == 0)
		r = evlog_find_by_id(l->j->store, span_str(l->j->stream), buf_span(&id), l->end, &f,
		                     l->e);
	buf_done(&id);
	if (r > 0)
		*ret = find_step_start(l, f.version);
	return r > 0 && *ret == 0 ? -1 : r;
}

/*
 * Applies the first record, the records of the pivot or of the step `name`, and those of the last
 * step.  Returns false if a full read is needed.
 */
static bool load_needed_records(struct partial_reader *l, struct span name)
{
	uint32_t last = find_step_start(l, l->last);
	uint32_t other;
	int found;

	if (last == 0 || apply_journal_event(l, l->first) <= 0 || !l->j->def->script ||
	    l->j->def->count > 0)
		return false;
	found = locate_step_records(l, name, &other);
	/* A new step could exceed SAGA_STEPS_MAX, and only a full read can count the steps. */
	if (found == 0 && (l->last - l->first) / 3 >= SAGA_STEPS_MAX)
		return false;
	/*
	 * For a new step or the last step, the effect of a failure depends on whether the pivot was
	 * passed.
	 */
	if (found == 0 || (found > 0 && other == last))
		found = locate_step_records(l, span_str("pivot"), &other);
	if (found < 0 || (found > 0 && other < last && !load_step_records(l, other)))
		return false;
	return load_step_records(l, last) && l->j->next == l->last + 1;
}

int journal_read_end(struct saga_journal *j, struct err *e)
{
	struct partial_reader l = {.j = j, .end = evlog_durable(j->store), .e = e};
	struct frame f;
	int r;

	r = evlog_stream_head(j->store, span_str(j->stream), l.end, &f, e);
	if (r <= 0 || !has_record_kind(&f, SAGA_FINISHED))
		return r < 0 ? -1 : 0;
	l.last = f.version;
	r = evlog_first_version(j->store, span_str(j->stream), l.end, &l.first, e);
	if (r > 0)
		r = apply_journal_event(&l, l.first);
	if (r > 0)
		r = apply_journal_event(&l, l.last);
	if (r <= 0)
		journal_rewind(j);
	return r < 0 ? err_wrap(e, "read '%s'", j->stream) : r;
}

static bool are_all_steps_settled(struct saga *s, int64_t now_ns)
{
	struct saga_todo todo;

	/* A step that was interrupted may have ended after later steps. */
	for (size_t i = 0; i < s->def->count; i++)
		if (!saga_step_is_settled(s, i))
			return false;
	saga_next(s, now_ns, &todo);
	return todo.action == SAGA_OPEN || (todo.action == SAGA_OVER && s->state == SAGA_COMMITTED);
}

int journal_read_partial(struct saga_journal *j, struct span name, struct err *e)
{
	struct err why;
	struct partial_reader l = {.j = j, .end = evlog_durable(j->store), .e = &why};
	void (*notice)(void *, const struct saga_record *) = j->on_record;
	struct frame f;
	bool is_read;

	if (evlog_stream_head(j->store, span_str(j->stream), l.end, &f, &why) <= 0)
		return 0;
	l.last = f.version;
	if (l.last < PARTIAL_MIN_RECORDS ||
	    evlog_first_version(j->store, span_str(j->stream), l.end, &l.first, &why) <= 0 ||
	    l.last - l.first < PARTIAL_MIN_RECORDS)
		return 0;
	j->on_record = NULL;
	is_read = load_needed_records(&l, name) &&
	          are_all_steps_settled(j->saga, evlog_clock_ns(j->store));
	j->on_record = notice;
	j->is_partial = is_read;
	if (is_read)
		return journal_check_length(j, e) < 0 ? -1 : 1;
	journal_rewind(j);
	return 0;
}
