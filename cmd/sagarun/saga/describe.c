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

static void describe_attempt_end(struct buf *to, const struct saga_record *r)
{
	static const char *const words[] = {"ok", "failed", "temporary failure", "outcome unknown"};

	buf_printf(to, ": %s", saga_was_withheld(r->why) ? "not run" : words[r->result]);
	if (r->why == SAGA_EXIT && r->status != 0)
		buf_printf(to, ", status %d", r->status);
	else if (r->why == SAGA_SIGNAL && r->status != 0)
		buf_printf(to, ", signal %d", r->status);
	else if (r->why == SAGA_HTTP || r->why == SAGA_ONGOING)
		buf_printf(to, ", %s %d", saga_why_words[r->why], r->status);
	else if (r->why != SAGA_EXIT && !saga_was_withheld(r->why))
		buf_printf(to, ", %s", saga_why_words[r->why]);
	put_printable_json_string(to, ": ", r->message);
}

/* Appends the duration of an attempt if it is at least a second. */
static void put_attempt_duration(struct buf *to, int64_t ns)
{
	if (ns >= CLOCK_NS_PER_SEC)
		buf_printf(to, " (%.1f s)", (double)ns / (double)CLOCK_NS_PER_SEC);
}

/* "run rm-..." would suggest that the registered command has run. */
static const char *name_attempt_phase(const struct saga_def *def, const struct saga_record *r)
{
	return r->phase == SAGA_RUN && saga_step_is_registration(&def->steps[r->step])
	           ? "register"
	           : saga_phase_words[r->phase];
}

void describe_saga_record(struct buf *to, const struct saga *s, const struct saga_record *r)
{
	const struct saga_def *def = s->def;
	const char *step = r->step < def->count ? def->steps[r->step].name : "";

	switch (r->kind) {
	case SAGA_SUBMITTED:
		buf_printf(to, "%s is submitted", def->name);
		put_printable_json_string(to, " by ", r->by);
		put_printable_json_string(to, ": ", r->message);
		break;
	case SAGA_BEGUN:
		buf_printf(to, "%s begins", def->name);
		put_printable_json_string(to, " on ", r->worker);
		break;
	case SAGA_STARTED:
		buf_printf(to, "%s %s", name_attempt_phase(def, r), step);
		if (r->attempt - s->steps[r->step].withheld[r->phase] > 1)
			buf_printf(to, ", attempt %u",
			           r->attempt - s->steps[r->step].withheld[r->phase]);
		put_printable_json_string(to, ", on ", r->worker);
		break;
	case SAGA_ENDED:
		buf_printf(to, "%s %s", name_attempt_phase(def, r), step);
		describe_attempt_end(to, r);
		put_attempt_duration(to, r->time_ns - s->steps[r->step].started_ns);
		break;
	case SAGA_UNDOING:
		buf_printf(to, "rolling back%s%s", *step != '\0' ? " because of " : "", step);
		break;
	case SAGA_RULED:
		buf_printf(to, "%s %s", saga_verdict_words[r->verdict], step);
		break;
	case SAGA_ADDED_STEP:
		break;
	case SAGA_LEFT_OUT:
		buf_printf(to, "%s is left out", step);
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
