#include "report.h"

#include <stdarg.h>
#include <stdio.h>

#include "audit.h"
#include "os/clock.h"
#include "tool/out.h"

void dlock_warn(const struct dlock_job *job, const char *fmt, ...)
{
	char text[TOOL_LINE_MAX];
	va_list ap;

	if (job->json)
		return;
	va_start(ap, fmt);
	/* A long message is truncated, as tool_warn() would do. */
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	tool_warn("%s", text);
}

/*
 * Finishes and writes a status line.  If --status-fd fails, this warns and continues without it, so
 * that a reader that has gone away does not stop the command.
 */
static void finish_dlock_status_line(struct status *st)
{
	struct err e;

	if (status_end(st, &e) == 0)
		return;
	tool_warn("%s", e.msg);
	st->fd = -1;
}

/* Reports progress on a terminal, or anywhere with -v, so that cron mails no ordinary wait. */
static void report_wait(const struct dlock_job *job, struct span message)
{
	if (job->verbose)
		dlock_warn(job, "%.*s", (int)message.len, message.p);
	else if (!job->json && job->wait_ns > 0)
		explain_no("%.*s", (int)message.len, message.p);
}

void report_lock_holder(const struct lock_set *set, const char *name, const struct holder *holder)
{
	struct status *st = &set->job->status;
	struct buf text = {0};

	if (set->refusal.kind == JOB_FAILED) {
		buf_printf(&text, "waiting, because %s", set->refusal.detail);
	} else {
		buf_printf(&text, "'%s' is held by ", name);
		holder_format_message(holder, &text);
	}
	/* Without a wait, report_refusal() names the leftovers at once. */
	if (set->refusal.kind != JOB_FAILED || set->job->wait_ns > 0)
		report_wait(set->job, buf_span(&text));
	status_begin(st, "held");
	status_json(st, "holder", holder->line.p, holder->line.len);
	finish_dlock_status_line(st);
	buf_done(&text);
}

static void add_fencing_token_member(struct status *st, const struct lock_entry *entry)
{
	if (entry->token != 0) /* Not every store issues fencing tokens. */
		status_u64_string(st, "token", entry->token);
}

void report_lock_acquired(const struct lock_set *set, const struct lock_entry *entry)
{
	struct status *st = &set->job->status;
	char token[32] = "without a token";

	if (entry->token != 0)
		snprintf(token, sizeof(token), "token %ju", (uintmax_t)entry->token);
	if (set->job->verbose)
		dlock_warn(set->job, "got '%s' after %jd.%06jd s, %s", entry->name,
		           (intmax_t)(entry->took_ns / CLOCK_NS_PER_SEC),
		           (intmax_t)(entry->took_ns % CLOCK_NS_PER_SEC / CLOCK_NS_PER_US), token);
	status_begin(st, "taken");
	status_text(st, "name", entry->name);
	add_fencing_token_member(st, entry);
	status_text(st, "owner", set->owner);
	status_u64(st, "waited_ms", (uint64_t)(entry->took_ns / CLOCK_NS_PER_MS));
	finish_dlock_status_line(st);
}

void report_lock_inherited(struct dlock_job *job, const struct lock_entry *entry)
{
	struct status *st = &job->status;

	status_begin(st, "inside");
	status_text(st, "name", entry->name);
	add_fencing_token_member(st, entry);
	finish_dlock_status_line(st);
}

static void write_status_with_reason(struct status *st, const char *event, const struct err *why)
{
	status_begin(st, event);
	status_text(st, "why", why->msg);
	finish_dlock_status_line(st);
}

void report_lock_lost(struct dlock_job *job, const struct err *why)
{
	dlock_warn(job, "%s", why->msg);
	write_status_with_reason(&job->status, "lost", why);
}

/*
 * The audit records are read only after the command has ended, because stopping it is more urgent.
 * A store that has failed to reply gets no further request.
 */
void report_forced_releases(const struct lock_set *set)
{
	for (size_t i = 0; i < set->count; i++) {
		struct buf text = {0};

		if (set->locks[i].state != LOCK_STATE_INHERITED &&
		    set->locks[i].renew_error.code == 0 &&
		    audit_find_forced_release(set->locks[i].lock, set->locks[i].name, set->owner,
		                              &text))
			dlock_warn(set->job, "'%s' was released by %.*s", set->locks[i].name,
			           (int)text.len, text.data);
		buf_done(&text);
	}
}

void report_store_retry(struct dlock_job *job, const struct err *why)
{
	dlock_warn(job, "%s; trying again", why->msg);
	write_status_with_reason(&job->status, "waiting", why);
}

void report_restart_delay(struct dlock_job *job, int64_t pause_ns)
{
	struct status *st = &job->status;

	status_begin(st, "again");
	status_u64(st, "pause_ms", (uint64_t)(pause_ns / CLOCK_NS_PER_MS));
	finish_dlock_status_line(st);
}

void report_dlock_outcome(struct dlock_job *job, enum round_outcome outcome, int status, int signal,
                          const struct err *why)
{
	struct status *st = &job->status;

	if (why != NULL)
		dlock_warn(job, "%s", why->msg);
	if (outcome == ROUND_HELD && job->wait_ns > 0 && job->wait_ns != INT64_MAX)
		report_wait(job,
		            span_str("timed out waiting for the lock; the command was not run"));
	status_begin(st, "ended");
	status_text(st, "outcome", round_outcome_name(outcome));
	status_u64(st, "status", (uint64_t)status);
	if (signal != 0)
		status_u64(st, "signal", (uint64_t)signal);
	if (why != NULL)
		status_text(st, "why", why->msg);
	finish_dlock_status_line(st);
}
