#include "check/handover.h"

#include <pwd.h>
#include <string.h>

#include "base/text.h"
#include "os/clock.h"
#include "vigil.h"

/* ---- Lines. */

void record_line_put(struct buf *b, enum line_tag tag, const struct run_record *r)
{
	const struct span id = r->id.len > 0 ? r->id : span_str("-");

	buf_printf(b, "%c %s %.*s ", (char)tag, record_types[r->kind], (int)id.len, id.p);
	record_put_line(b, r);
}

static bool parse_record_line(struct span line, struct run_record *ret)
{
	struct span type, id;
	struct err ignored;

	if (line.len <= 2)
		return false;
	span_take(&line, 2);
	type = span_cut(&line, ' ');
	id = span_cut(&line, ' ');
	if (line.p == NULL || record_read_event(type, line, ret, &ignored) < 0)
		return false;
	ret->id = id;
	return true;
}

bool record_line_next(struct span *rest, char *ret_tag, struct run_record *ret)
{
	/* A last line without a newline is incomplete. */
	for (struct span line; line = span_cut(rest, '\n'), rest->p != NULL;)
		if (parse_record_line(line, ret)) {
			*ret_tag = line.p[0];
			return true;
		}
	return false;
}

/* ---- Users. */

bool user_id_of(const char *name, uid_t *ret)
{
	const struct passwd *entry = getpwnam(name);
	struct err ignored;
	uint64_t uid;

	if (entry != NULL)
		uid = entry->pw_uid;
	else if (text_u64(name, 0, UINT32_MAX, &uid, &ignored) < 0)
		return false;
	*ret = (uid_t)uid;
	return true;
}

bool job_belongs_to_user(const struct job_entry *job, struct span user)
{
	return span_is(span_str(job->user), user) && strcmp(job->host->name, own_host_name()) == 0;
}

/* ---- Exporting jobs */

static void put_notified_line(const struct job_entry *job, const struct incident *t,
                              const char *problem, struct buf *b)
{
	struct run_record r = job_make_record(job, RECORD_NOTIFIED, t->notified_ns);

	if (t->notified_ns == 0)
		return;
	r.incident = t->kind;
	r.since_ns = t->since_ns;
	r.note = span_str(problem);
	record_line_put(b, LINE_STATE, &r);
}

void handover_put_job(struct job_store *s, const struct job_entry *job, struct buf *b)
{
	struct buf state = {0};
	const struct incident *t = &job->incident;
	struct run_record r = job_make_record(job, RECORD_STATE, clock_wall_ns());
	struct run_record run;
	struct err ignored;

	/*
	 * Include the run of an alert that has not been sent yet, because the alert quotes its
	 * output.
	 */
	if (t->notified_ns == 0 && job_store_get_run(s, job, t->run, &run, &ignored) > 0)
		record_line_put(b, LINE_LAST_RUN, &run);
	job_put_state(&state, job);
	r.state = buf_span(&state);
	b->failed |= state.failed;
	record_line_put(b, LINE_STATE, &r);
	buf_done(&state);
	put_notified_line(job, t, "", b);
	for (uint32_t i = 0; i < job->problem_count; i++)
		put_notified_line(job, &job->problems[i].incident, job->problems[i].id, b);
}

void handover_put_user_jobs(struct job_store *s, uid_t uid, struct buf *b)
{
	const struct span user = user_name_of(uid);

	for (size_t i = 0; i < jobs_count(s->jobs); i++)
		if (jobs_at(s->jobs, i)->begin_ns != 0 &&
		    job_belongs_to_user(jobs_at(s->jobs, i), user))
			handover_put_job(s, jobs_at(s->jobs, i), b);
}

/* ---- Importing jobs */

/*
 * Replaces a job with an imported state.  The job is forgotten first, so that its old state in this
 * store causes no notification.
 */
static int import_job_state(struct collector *c, struct run_record r, struct err *e)
{
	const struct run_record forget = {.kind = RECORD_FORGET,
	                                  .host = r.host,
	                                  .user = r.user,
	                                  .job = r.job,
	                                  .at_ns = c->now_ns};

	/*
	 * Use the current time, because a server ignores a state that is older than the removal of
	 * the job.
	 */
	r.at_ns = r.since_ns = c->now_ns;
	r.id = (struct span){0};
	return collector_add_record(c, forget, e) < 0 ? -1 : collector_add_record(c, r, e);
}

int handover_import_jobs(struct collector *c, uid_t uid, struct span lines, struct err *e)
{
	struct run_found found = {.uid = uid};
	struct run_record r;
	int result = 0;
	char tag;

	while (result == 0 && record_line_next(&lines, &tag, &found.record)) {
		if (tag == LINE_RUN || tag == LINE_FAILED_RUN || found.record.job.len == 0)
			continue;
		found.record.host = (struct span){0};
		complete_run_record(&r, &found, c->now_ns);
		/*
		 * Use the current time, which is part of the event's id.  This store may already
		 * have the original record, and would drop a duplicate.
		 */
		if (r.kind == RECORD_NOTIFIED)
			r.at_ns = c->now_ns;
		/*
		 * In this store, the job's problems begin when import_job_state() adds them, so the
		 * start times must match.
		 */
		if (r.kind == RECORD_NOTIFIED && r.note.len > 0)
			r.since_ns = c->now_ns;
		if (r.kind == RECORD_STATE)
			result = import_job_state(c, r, e);
		else if (r.kind == RECORD_ENDED || r.kind == RECORD_NOTIFIED)
			result = collector_add_record(c, r, e);
	}
	return result < 0 ? -1 : collector_commit(c, e);
}

int handover_forget_jobs(struct collector *c, uid_t uid, struct err *e)
{
	const struct span user = user_name_of(uid);
	int count = 0;

	/*
	 * Iterate backwards.  A commit removes jobs from the table, which shifts only the entries
	 * after them.
	 */
	for (size_t i = jobs_count(c->store->jobs); i-- > 0;) {
		const struct job_entry *job = jobs_at(c->store->jobs, i);

		if (!job_belongs_to_user(job, user))
			continue;
		if (collector_add_record(c, job_make_record(job, RECORD_FORGET, c->now_ns), e) < 0)
			return -1;
		count++;
	}
	return count > 0 && collector_commit(c, e) < 0 ? -1 : count;
}
