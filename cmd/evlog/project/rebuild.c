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
#include "util.h"

int rebuild_require_whole_streams(const struct project *p)
{
	/*
	 * A projection also reads hidden events, but only the cursor of a first run keeps them from
	 * compaction.  The cursor of a rebuild stays at the end of the old model.
	 */
	const uint64_t after = p->rebuild ? CUT_INCLUDES_HIDDEN : p->checkpoint.sequence;
	/* A move closes the gaps between sequences, so only the old store shows what is missing. */
	const bool has_moved = p->sequence_before_move > 0;
	char stream[FRAME_NAME_MAX + 1];
	struct err e;
	int r;

	if (p->map.program.accepts_partial)
		return PROJECT_CONTINUE;
	r = evlog_find_cut_stream(has_moved ? p->old : p->s, span_str(p->selector),
	                          has_moved ? p->sequence_before_move : after, stream, &e);
	if (r <= 0)
		return r < 0 ? report_error_status(&e) : PROJECT_CONTINUE;
	tool_warn(
	    "%s: cannot build the model, because the first events of '%s' have expired; begin "
	    "'%s' with 'def partial: true;' if the remaining events are enough",
	    p->name, stream, p->map.file);
	return TOOL_CONFIG;
}

bool rebuild_must_keep_model(struct project *p)
{
	const int64_t now_ns = clock_wall_ns();
	const time_t now = (time_t)(now_ns / CLOCK_NS_PER_SEC);
	const struct cursor_state old = {.sequence = p->replaced.sequence,
	                                 .event_ns = p->replaced.event_ns};
	char stream[FRAME_NAME_MAX + 1];
	struct err ignored;
	char date[32];
	struct tm tm;

	if (p->kept.len > 0 || p->replaced.sequence == 0)
		return p->kept.len > 0;
	/* If the log cannot be examined, keeping the model is the safe choice. */
	if (evlog_find_cut_stream(p->s, span_str(p->replaced.selector), 0, stream, &ignored) == 0 &&
	    cursor_matches_log(p->s, &old))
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
