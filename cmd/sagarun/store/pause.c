/*
 * pause: the newest event of the stream $pause-NAME says whether
 * workers may take jobs of that name.
 */

#include "store/store.h"
#include "tool/out.h"

#define PAUSED_TYPE    "JobsPaused"
#define CONTINUED_TYPE "JobsContinued"

bool is_job_name_paused(struct evlog *log, const char *name)
{
	struct frame f;

	return read_newest_event(log, join_store_name(PAUSE_PREFIX, name).text, &f) &&
	       span_is(f.type, span_str(PAUSED_TYPE));
}

void store_job_name_pause(struct saga_store *store, const char *name, bool pauses)
{
	struct buf data = {0};
	struct err e;

	buf_add_str(&data, "{\"by\":");
	put_operator_name(&data);
	buf_add_char(&data, '}');
	out_check_memory(&data);
	if (saga_store_replace_stream(store, join_store_name(PAUSE_PREFIX, name).text,
	                              pauses ? PAUSED_TYPE : CONTINUED_TYPE, buf_span(&data),
	                              &e) < 0)
		tool_fail(&e);
	buf_done(&data);
}
