/* describe: describes the records of a saga for people. */
#include "base/json/json.h"
#include "base/printable.h"
#include "os/clock.h"
#include "saga/saga.h"

static void put_printable_json_string(struct buf *to, const char *before, struct span json)
{
	size_t from = to->len;
	struct err ignored;

	if (json.len < 3) /* The value is absent or an empty string. */
		return;
	buf_add_str(to, before);
	(void)json_unescape(to, json.p + 1, json.len - 2, &ignored);
	if (to->len > from)
		to->len = from + printable_replace(to->data + from, to->len - from, ' ');
}

static void describe_attempt_end(struct buf *to, const struct saga *s, const struct saga_record *r)
{
	static const char *const words[] = {[SAGA_EXIT] = "failed with status",
	                                    [SAGA_SIGNAL] = "was killed by signal",
	                                    [SAGA_TIMEOUT] = "timed out",
	                                    [SAGA_NOT_RUN] = "could not be run",
	                                    [SAGA_BAD_OUTPUT] = "has invalid output",
	                                    [SAGA_HTTP] = "failed with HTTP status",
	                                    [SAGA_DISCONNECTED] = "lost its connection or lock",
	                                    [SAGA_ONGOING] = "is still in progress, with status",
	                                    [SAGA_STOPPED] = "was stopped",
	                                    [SAGA_LOST] = "was interrupted by a crash",
	                                    [SAGA_REFUSED] = "was refused"};
	const struct saga_step *st = &s->steps[r->step];

	if (r->result == SAGA_OK)
		buf_add_str(to, " succeeded");
	else if (r->why == SAGA_SIGNAL && r->status == 0)
		buf_add_str(to, " was killed");
	else if (r->why == SAGA_EXIT || r->why == SAGA_SIGNAL || r->why == SAGA_HTTP ||
	         r->why == SAGA_ONGOING)
		buf_printf(to, " %s %d", words[r->why], r->status);
	else
		buf_printf(to, " %s", saga_was_withheld(r->why) ? "was not run" : words[r->why]);
	if (r->result == SAGA_UNKNOWN && r->why != SAGA_ONGOING && !saga_was_withheld(r->why))
		buf_add_str(to, " (outcome unknown)");
	if (st->state == SAGA_STEP_SCHEDULED && st->phase == r->phase &&
	    (s->state == SAGA_FORWARD || r->phase != SAGA_RUN))
		buf_add_str(to, ", and will be retried");
	put_printable_json_string(to, ": ", r->message);
	if (r->time_ns - st->started_ns >= CLOCK_NS_PER_SEC)
		buf_printf(to, " (%.1f s)",
		           (double)(r->time_ns - st->started_ns) / CLOCK_NS_PER_SEC);
}

/* A registration is not called a step, which would suggest that its command has run. */
static void put_attempt_subject(struct buf *to, const struct saga_def *def,
                                const struct saga_record *r)
{
	static const char *const subjects[SAGA_PHASES] = {"step", "check of", "undo of"};
	const struct saga_step_def *d = &def->steps[r->step];

	buf_printf(to, "%s '%s'",
	           r->phase == SAGA_RUN && saga_step_is_registration(d) ? "registration of"
	                                                                : subjects[r->phase],
	           d->name);
}

void describe_saga_record(struct buf *to, const struct saga *s, const struct saga_record *r)
{
	const struct saga_def *def = s->def;
	const char *step = r->step < def->count ? def->steps[r->step].name : "";

	switch (r->kind) {
	case SAGA_SUBMITTED:
		buf_printf(to, "%s was submitted", def->name);
		put_printable_json_string(to, " by ", r->by);
		put_printable_json_string(to, ": ", r->message);
		break;
	case SAGA_BEGUN:
		buf_printf(to, "%s begins", def->name);
		put_printable_json_string(to, " on ", r->worker);
		break;
	case SAGA_STARTED:
		put_attempt_subject(to, def, r);
		buf_add_str(to, " begins");
		if (r->attempt - s->steps[r->step].withheld[r->phase] > 1)
			buf_printf(to, ", attempt %u",
			           r->attempt - s->steps[r->step].withheld[r->phase]);
		put_printable_json_string(to, ", on ", r->worker);
		break;
	case SAGA_ENDED:
		put_attempt_subject(to, def, r);
		describe_attempt_end(to, s, r);
		break;
	case SAGA_UNDOING:
		buf_printf(
		    to, *step != '\0' ? "rolling back because step '%s' failed" : "rolling back%s",
		    step);
		break;
	case SAGA_RULED:
		buf_printf(to, "step '%s' was marked '%s'", step, saga_verdict_words[r->verdict]);
		break;
	case SAGA_ADDED_STEP:
		break;
	case SAGA_LEFT_OUT:
		buf_printf(to, "step '%s' was skipped", step);
		break;
	case SAGA_SIGNALLED:
		put_printable_json_string(to, "signal ", r->name);
		put_printable_json_string(to, " by ", r->by);
		break;
	case SAGA_FINISHED:
		buf_add_str(to, r->committed      ? "committed"
		                : s->is_dismissed ? "dismissed"
		                                  : "undone");
		break;
	}
	if (r->kind == SAGA_UNDOING || r->kind == SAGA_RULED || r->kind == SAGA_FINISHED) {
		put_printable_json_string(to, ": ", r->message);
		put_printable_json_string(to, "; by ", r->by);
	}
}
