/*
 * rebuild: keeps the old model if it may be the last copy of data that the log no longer has.
 *
 * A rebuild leaves the projection's parked records, and names the command that deletes them.
 * `evlog rm` fails for a missing stream, and scripts run it after the rebuild.
 */
#include <time.h>

#include "evlog/read/removed.h"
#include "project_impl.h"
#include "tool/out.h"

void rebuild_warn_of_compacted_events(const struct project *p)
{
	struct removed_events removed;
	struct err ignored; /* The rebuild itself reports damage. */

	(void)evlog_count_removed(p->s, span_str(p->selector), &removed, &ignored);
	if (removed.streams > 0)
		tool_warn(
		    "%s: compact has removed events from %ju of its streams, such as '%s'; the "
		    "%s model will not include them, so sums and counts may change",
		    p->name, (uintmax_t)removed.streams, removed.example,
		    p->rebuild || p->checkpoint.sequence > 0 ? "rebuilt" : "new");
}

bool rebuild_must_keep_model(struct project *p)
{
	const int64_t now_ns = clock_wall_ns();
	const time_t now = (time_t)(now_ns / CLOCK_NS_PER_SEC);
	const struct cursor_state old = {.sequence = p->replaced.sequence,
	                                 .event_ns = p->replaced.event_ns};
	struct removed_events removed;
	struct err ignored;
	char date[32];
	struct tm tm;

	if (p->kept.len > 0 || p->replaced.sequence == 0)
		return p->kept.len > 0;
	/* If the log cannot be examined, keeping the model is the safe choice. */
	if (evlog_count_removed(p->s, span_str(p->replaced.selector), &removed, &ignored) == 0 &&
	    !removed.has_expired && cursor_matches_log(p->s, &old))
		return false;
	strftime(date, sizeof(date), "%Y%m%d_%H%M%S", gmtime_r(&now, &tm));
	if (p->kind == TARGET_POSTGRES)
		buf_add_str(&p->kept, "evlog_kept_");
	else
		buf_printf(&p->kept, "%s.kept-", p->path.data);
	buf_printf(&p->kept, "%s_%06d", date, (int)(now_ns % CLOCK_NS_PER_SEC / 1000));
	buf_add_char(&p->kept, '\0');
	out_check_memory(&p->kept);
	return true;
}
