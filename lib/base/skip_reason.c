#include "base/skip_reason.h"

static const struct {
	const char *name, *text;
} reasons[SKIP_REASONS] = {
    [SKIP_NONE] = {"", ""},
    [SKIP_LOCKED_ELSEWHERE] = {"locked-elsewhere", "another host holds the lock"},
    [SKIP_SLOT_DONE] = {"slot-done", "it has already succeeded in this slot"},
    [SKIP_SLOT_FAILED] = {"slot-failed", "it has already failed in this slot"},
    [SKIP_LOCKED_HERE] = {"locked-here", "another process on this host holds the lock"},
    [SKIP_BREAKER_OPEN] = {"breaker-open", "the breaker is open"},
    [SKIP_REFUSED] = {"refused", "a guard refused the command"},
    [SKIP_TEMPFAIL] = {"tempfail", "the command exited with status 75"},
    [SKIP_STALE] = {"stale", "it used a stale result"},
};

const char *skip_reason_name(enum skip_reason reason)
{
	return reasons[reason].name;
}

enum skip_reason skip_reason_parse(struct span name)
{
	for (enum skip_reason reason = SKIP_NONE; reason < SKIP_REASONS; reason++)
		if (span_is(name, span_str(reasons[reason].name)))
			return reason;
	return SKIP_REFUSED;
}

const char *skip_reason_text(enum skip_reason reason)
{
	return reasons[reason].text;
}

bool skip_is_done_elsewhere(enum skip_reason reason)
{
	return reason == SKIP_LOCKED_ELSEWHERE || reason == SKIP_SLOT_DONE;
}
