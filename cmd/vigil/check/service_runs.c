/*
 * service_runs: the runs of systemd services that cannot write the store.
 *
 * vigil run prints such a run to the journal (run/service.h).  The record has the id of the
 * service's invocation as its `rid`, by which systemd knows whether the run can still be in
 * progress.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "check/collect.h"
#include "cron/cron_service.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "systemd.h"
#include "vigil.h"

#define CURSOR_FILE "journal.cursor"
#define CURSOR_MAX  256

/* ---- The journal */

static struct span entry_field(const struct json_value *entry, const char *name)
{
	return systemd_text(json_each_find(entry, name));
}

/* journalctl prints a message with control characters as an array of its bytes. */
static void put_entry_message(struct buf *b, const struct json_value *entry)
{
	const struct json_value message = json_each_find(entry, "MESSAGE");
	struct json_member m;
	struct json_each it;
	int64_t byte;

	(void)json_each_text(entry, "MESSAGE", b);
	for (json_each_begin(&it, &message); json_each_next(&it, &m);)
		if (json_get_i64(&m.value, &byte))
			buf_add_char(b, (char)byte);
}

/* Parses the run in a message.  The record points into *message. */
static bool parse_journal_run(struct buf *message, struct run_record *r)
{
	struct span rest, id;
	struct err ignored;

	buf_add_char(message, '\n');
	for (size_t i = 0; i < message->len; i++)
		if (message->data[i] == '\t')
			message->data[i] = '\n';
	rest = buf_span(message);
	if (!span_take_prefix(&rest, SYSTEMD_RECORD) || !span_next_line(&rest, &id) ||
	    record_read_file(rest, r, &ignored) < 0)
		return false;
	r->id = id;
	return r->rid.len > 0 && (r->kind == RECORD_BEGAN || r->kind == RECORD_ENDED);
}

/*
 * Only the fields that journald adds are trusted.  They give the user, and show whether a service
 * has merely printed the record of another service.  They lack the invocation if it has just ended.
 */
static int add_journal_run(struct collector *c, const struct json_value *entry,
                           struct run_record *r, struct err *e)
{
	const struct span invocation = entry_field(entry, "_SYSTEMD_INVOCATION_ID");
	const bool is_of_user = entry_field(entry, "_SYSTEMD_USER_UNIT").len > 0;
	const uint64_t uid = json_each_u64(entry, "_UID", UINT32_MAX);

	if (uid >= UINT32_MAX || store_checker_of_user("", (uid_t)uid) != CHECKER_ROOT ||
	    (invocation.len > 0 && !span_is(invocation, r->rid)))
		return 0;
	/* Root cannot ask a user's manager whether the run is still in progress. */
	if (is_of_user && r->kind == RECORD_BEGAN)
		return 0;
	r->host = span_str(own_host_name());
	r->user = entry_field(entry, "_UID");
	if (!cron_service_is_dynamic_uid(r->user))
		r->user = user_name_of((uid_t)uid);
	if (collector_add_run(c, r, e) < 0 && e->code != EINVAL)
		return -1;
	return job_store_batch_is_full(c->store) ? collector_commit(c, e) : 0;
}

/* Adds the runs among the entries, except the entry at the cursor, and advances the cursor. */
static int add_journal_runs(struct collector *c, struct span entries, char cursor[CURSOR_MAX],
                            struct err *e)
{
	struct buf message = {0};
	struct run_record r;
	struct json_doc d;
	struct err ignored;
	int result = 0;

	for (struct span line; result == 0 && span_next_line(&entries, &line);) {
		struct span at;

		if (json_scan(line.p, line.len, &d, &ignored) < 0)
			continue;
		at = entry_field(&d.value, "__CURSOR");
		buf_clear(&message);
		put_entry_message(&message, &d.value);
		if (!span_is(at, span_str(cursor)) && parse_journal_run(&message, &r))
			result = add_journal_run(c, &d.value, &r, e);
		snprintf(cursor, CURSOR_MAX, "%.*s", (int)at.len, at.p);
	}
	buf_done(&message);
	return result < 0 ? -1 : collector_commit(c, e);
}

/*
 * Returns 1 if the journal was read to its end, 0 if not, or -1 if the store has failed.  The
 * cursor is saved after the runs, whose ids the store recognizes if a kill comes in between.
 */
static int read_journal(struct collector *c, struct err *e)
{
	char cursor[CURSOR_MAX], option[CURSOR_MAX + 16];
	struct buf saved = {0}, entries = {0};
	struct err why;
	int result;

	(void)untrusted_read(c->store->dir, CURSOR_FILE, CURSOR_MAX - 1, &saved, &why);
	snprintf(cursor, sizeof(cursor), "%.*s", (int)saved.len, saved.len > 0 ? saved.data : "");
	snprintf(option, sizeof(option), "%s%s", saved.len > 0 ? "--cursor=" : "--since=-1d",
	         cursor);
	result = program_call((const char *[]){"journalctl", "--quiet", "--all", "--output=json",
	                                       option, "PRIORITY=4", "_TRANSPORT=stdout", NULL},
	                      SYSTEMD_REPLY_MAX, &entries, &why) == 0;
	if (result == 0 && why.code != EMSGSIZE)
		collector_add_systemd_problem(c, &why);
	if (add_journal_runs(c, buf_span(&entries), cursor, e) < 0)
		result = -1;
	else if (c->full.code == 0 && !span_is(buf_span(&saved), span_str(cursor)))
		(void)file_replace(&io_os, c->store->dir, CURSOR_FILE, cursor, strlen(cursor), 0600,
		                   &why);
	buf_done(&saved);
	buf_done(&entries);
	return result;
}

/* ---- Runs whose records are missing */

/* systemd forgets an invocation at the next start, and then names it in its error. */
static bool has_invocation_ended(struct collector *c, const char *id)
{
	struct json_value unit;
	struct buf reply = {0};
	struct err why;
	bool has_ended = false;

	if (systemd_get_unit(false, span_str(id), &reply, &unit, &why) == 0) {
		has_ended = systemd_property_is(&unit, "ActiveState", " inactive failed ");
	} else if (strstr(why.msg, id) != NULL) {
		has_ended = true;
	} else {
		c->lines.systemd_error = why;
		collector_add_systemd_problem(c, &why);
	}
	buf_done(&reply);
	return has_ended;
}

/* Lists the ids of the runs from the journal that have no end although their service has ended. */
static void list_unfinished_runs(struct collector *c, struct buf *ids)
{
	for (size_t i = 0; i < jobs_count(c->store->jobs); i++) {
		const struct job_entry *job = jobs_at(c->store->jobs, i);

		for (const struct job_run *run = job->running;
		     run < job->running + job->running_count; run++)
			if (*run->rid != '\0' && c->lines.systemd_error.code == 0 &&
			    has_invocation_ended(c, run->rid))
				buf_add(ids, run->id, strlen(run->id) + 1);
	}
}

static int end_unfinished_runs(struct collector *c, const struct buf *ids, struct err *e)
{
	for (size_t i = 0; i < jobs_count(c->store->jobs) && !job_store_batch_is_full(c->store);
	     i++) {
		const struct job_entry *job = jobs_at(c->store->jobs, i);

		for (const struct job_run *run = job->running;
		     run < job->running + job->running_count; run++)
			if (buf_has_name(ids, run->id) &&
			    collector_add_lost_run(c, job, run, e) < 0)
				return -1;
	}
	return 0;
}

/* An earlier run of a job that the table lacks may have been forgotten, and proves nothing. */
static bool lacks_record(const struct collector *c, const struct job_line *l)
{
	const struct job_entry *job = jobs_find(c->store->jobs, span_str(own_host_name()),
	                                        span_str(l->user), span_str(l->name));

	if (job != NULL)
		return l->started_ns >
		       MAX(job->begin_ns, job->scheduled_ns) + SYSTEMD_START_SLACK_NS;
	return !c->has_forgotten && c->previous_ns != 0 && l->started_ns > c->previous_ns;
}

static int add_unrecorded_run(struct collector *c, const struct job_line *l, struct err *e)
{
	char cause[RECORD_RULE_MAX + 1], host_store[PATH_MAX];
	struct run_record r = {.kind = RECORD_ENDED,
	                       .host = span_str(own_host_name()),
	                       .user = span_str(l->user),
	                       .job = span_str(l->name),
	                       .at_ns = l->started_ns,
	                       .end_ns = MAX(l->started_ns, l->timer->service_end_ns),
	                       .end = RUN_FAILED,
	                       .fails = 1};

	cron_store_host_path(host_store);
	snprintf(cause, sizeof(cause), "cannot record; add %sPaths=%.46s to [Service]",
	         l->timer->hides_dirs ? "Bind" : "ReadWrite",
	         c->shared_dir >= 0 ? host_store : c->path);
	r.broken_rule = span_str(cause);
	r.took_ns = r.end_ns - r.at_ns;
	return collector_add_run(c, &r, e);
}

int collect_service_runs(struct collector *c, struct err *e)
{
	const bool reads_journal =
	    geteuid() == 0 && c->lines.is_host_store && systemd_is_running(false);
	struct buf unfinished = {0}, reply = {0};
	int is_complete = reads_journal ? read_journal(c, e) : 1;
	bool misses_record = false;
	struct err ignored;

	if (reads_journal && is_complete > 0)
		list_unfinished_runs(c, &unfinished);
	for (size_t i = 0; i < c->lines.count; i++)
		misses_record |= lacks_record(c, &c->lines.line[i]);
	if (is_complete <= 0 || (unfinished.len == 0 && !misses_record))
		return MIN(is_complete, 0);
	/* The missing records may still be on their way into the journal. */
	if (reads_journal) {
		(void)program_call((const char *[]){"journalctl", "--sync", NULL},
		                   SYSTEMD_REPLY_MAX, &reply, &ignored);
		is_complete = read_journal(c, e);
	}
	if (is_complete > 0 && end_unfinished_runs(c, &unfinished, e) < 0)
		is_complete = -1;
	for (size_t i = 0; is_complete > 0 && i < c->lines.count; i++)
		if (c->lines.systemd_error.code == 0 && !job_store_batch_is_full(c->store) &&
		    lacks_record(c, &c->lines.line[i]) &&
		    add_unrecorded_run(c, &c->lines.line[i], e) < 0)
			is_complete = -1;
	buf_done(&unfinished);
	buf_done(&reply);
	return is_complete < 0 ? -1 : collector_commit(c, e);
}
