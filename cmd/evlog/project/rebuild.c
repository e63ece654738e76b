/* rebuild: checks that the log still has the events from which a model is built. */
#include "evlog/read/removed.h"
#include "evlog/store/remote.h"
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
	/* A rule or a compaction may be newer than the end that a server has last reported. */
	if (evlog_refresh(p->s, &e) < 0)
		return report_error_status(&e);
	r = evlog_find_cut_stream(has_moved ? p->old : p->s, span_str(p->selector),
	                          has_moved ? p->sequence_before_move : after, stream, &e);
	if (r <= 0)
		return r < 0 ? report_error_status(&e) : PROJECT_CONTINUE;
	tool_warn(
	    "%s: cannot build the model, because the first events of '%s' have expired; begin "
	    "'%s' with 'def partial: true;' if the remaining events are enough, or run "
	    "'evlog compact' if the stream was deleted",
	    p->name, stream, p->map.file);
	return TOOL_CONFIG;
}
