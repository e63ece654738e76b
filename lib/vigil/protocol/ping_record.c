#include "vigil/protocol/ping_record.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

/* ---- Settings. */

struct ping_settings ping_settings_of(const struct job_entry *job,
                                      const struct ping_settings *defaults)
{
	struct ping_settings s = *defaults;

	if (job != NULL) {
		snprintf(s.every, sizeof(s.every), "%s", job->every);
		snprintf(s.zone, sizeof(s.zone), "%s", job->zone);
		s.grace_ns = job->grace_ns;
		s.is_grace_derived = job->is_grace_derived;
	}
	return s;
}

int ping_set_every(struct ping_settings *s, const char *text, struct err *e)
{
	struct schedule ignored;

	if (strcmp(text, "off") == 0)
		text = "";
	if (schedule_read(text, &ignored, e) < 0)
		return -1;
	snprintf(s->every, sizeof(s->every), "%s", text);
	/*
	 * Replace tabs with spaces, as records do, because this text is compared with the stored
	 * schedule.
	 */
	for (char *tab = s->every; (tab = strchr(tab, '\t')) != NULL;)
		*tab = ' ';
	return 0;
}

int ping_set_grace(struct ping_settings *s, const char *text, struct err *e)
{
	uint64_t ns;

	if (text_duration_ns(text, &ns, e) < 0)
		return -1;
	s->grace_ns = ns > SCHEDULE_PERIOD_MAX_NS ? SCHEDULE_PERIOD_MAX_NS : (int64_t)ns;
	s->is_grace_derived = false;
	return 0;
}

/* ---- Runs. */

/*
 * Returns true if the run has this client run id.  A stored run may have the rid as its own id, so
 * that is compared too.
 */
static bool has_rid(const struct job_run *run, const char *rid)
{
	return strcmp(run->rid, rid) == 0 || strcasecmp(run->id, rid) == 0;
}

bool ping_find_run(struct ping_context *c, enum ping_kind kind)
{
	const bool uses_latest = c->rid[0] == '\0';

	for (uint32_t i = c->job != NULL ? c->job->running_count : 0; i-- > 0;) {
		const struct job_run *run = &c->job->running[i];
		/* A run that can never count as hung would otherwise stay in progress forever. */
		const bool is_replaced =
		    kind == PING_START && run->due_ns == 0 && run->limit_ns == 0;

		if (uses_latest || is_replaced || has_rid(run, c->rid)) {
			memcpy(c->run, run->id, sizeof(c->run));
			c->run_begin_ns = run->begin_ns;
			return true;
		}
	}
	return uses_latest || kind == PING_START || c->job == NULL;
}

/* ---- Records. */

static int64_t zero_if_never(int64_t time_ns)
{
	return time_ns == SCHEDULE_NEVER ? 0 : time_ns;
}

static struct run_record new_ping_record(const struct ping_context *c, enum run_record_kind kind)
{
	const struct schedule s = schedule_of(c->settings.every);
	struct run_record r = {.kind = kind,
	                       .host = span_str(PING_HOST),
	                       .user = span_str(PING_HOST),
	                       .job = c->name,
	                       .id = span_str(c->id),
	                       .at_ns = c->now_ns,
	                       .every = span_str(c->settings.every),
	                       .zone = span_str(c->settings.zone),
	                       .due_ns = zero_if_never(schedule_due_ns(&s, c->now_ns, c->east)),
	                       .grace_ns = c->settings.grace_ns,
	                       .is_grace_derived = c->settings.is_grace_derived,
	                       .fails = 1,
	                       .is_open = true};
	int64_t derived_ns;

	if (!c->settings.has_every_only)
		return r;
	derived_ns = r.due_ns != 0 ? schedule_grace_ns(&s, c->now_ns, c->east) : 0;
	if (c->job == NULL || strcmp(c->job->every, c->settings.every) != 0)
		r.grace_ns = derived_ns;
	r.is_grace_derived |= r.grace_ns == derived_ns;
	return r;
}

static bool is_schedule_unchanged(const struct ping_context *c)
{
	return c->job != NULL && strcmp(c->job->every, c->settings.every) == 0 &&
	       strcmp(c->job->zone, c->settings.zone) == 0;
}

/*
 * Returns the time after which a run that starts now counts as hung, or 0 for the default rule.  A
 * start does not postpone the time by which a success is needed.  A job that is already past that
 * time, or has an open incident, gets the whole grace period.
 */
static int64_t hung_limit_for_start(const struct ping_context *c, int64_t grace_ns)
{
	const struct job_entry *job = c->job;
	int64_t late_ns;
	bool missed;

	if (c->settings.has_every_only || c->settings.is_grace_derived || grace_ns == 0)
		return 0;
	if (!is_schedule_unchanged(c) || incident_is_open(&job->incident) || job->ran_due_ns == 0)
		return c->now_ns + grace_ns;
	late_ns = job_deadline(job, job->ran_due_ns, &missed) - job->grace_ns + grace_ns;
	return late_ns > c->now_ns && late_ns < c->now_ns + grace_ns ? late_ns
	                                                             : c->now_ns + grace_ns;
}

/*
 * Fills in the end of a run.  A failure restarts the period, just as a success does.  Its incident
 * stays open until a success, and would otherwise alternate with an incident for lateness.
 */
static void fill_ping_end(const struct ping_context *c, int status, struct run_record *r)
{
	const struct schedule s = schedule_of(c->settings.every);

	r->end_ns = c->now_ns;
	r->next_ns = r->due_ns;
	r->status = status;
	r->end = status == 0 ? RUN_SUCCEEDED : RUN_FAILED;
	if (c->run[0] == '\0')
		return;
	r->id = span_str(c->run);
	r->at_ns = c->run_begin_ns;
	r->took_ns = r->end_ns > r->at_ns ? r->end_ns - r->at_ns : 0;
	/*
	 * Compute the due time from the run's start.  A long run that ends just before the next
	 * cron time must not count as the run for that time.
	 */
	r->due_ns = zero_if_never(schedule_due_ns(&s, r->at_ns, c->east));
	r->next_ns = zero_if_never(schedule_next_ns(&s, r->end_ns, c->east));
	if (r->next_ns < r->due_ns && r->at_ns <= r->end_ns)
		r->next_ns = r->due_ns;
}

void ping_make_record(const struct ping_context *c, const struct ping *p, struct run_record *ret)
{
	static const enum run_record_kind kinds[] = {
	    [PING_END] = RECORD_ENDED, [PING_START] = RECORD_BEGAN, [PING_LOG] = RECORD_LOGGED};

	*ret = new_ping_record(c, kinds[p->kind]);
	ret->rid = span_str(c->rid);
	if (p->kind == PING_END) {
		fill_ping_end(c, p->status, ret);
	} else if (p->kind == PING_START) {
		ret->replaces = span_str(c->run);
		ret->limit_ns = hung_limit_for_start(c, ret->grace_ns);
	} else {
		ret->run = span_str(c->run[0] != '\0' ? c->run : c->rid);
	}
}

void ping_make_scheduled(const struct ping_context *c, struct run_record *ret)
{
	const struct schedule s = schedule_of(c->settings.every);

	*ret = new_ping_record(c, RECORD_SCHEDULED);
	/*
	 * Keep the due time if the schedule is unchanged.  Sending the same settings again, as
	 * configuration management does, must not delay an alert.
	 */
	if (is_schedule_unchanged(c))
		ret->due_ns = c->job->ran_due_ns != 0 ? c->job->ran_due_ns : c->job->due_ns;
	else if (c->job != NULL && c->job->end_ns != 0)
		ret->due_ns = zero_if_never(schedule_due_ns(&s, c->job->end_ns, c->east));
}
