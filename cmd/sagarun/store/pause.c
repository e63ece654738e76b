/*
 * pause: the newest event of the stream $pause-NAME says whether
 * workers may take jobs of that name.
 */
#include <stdio.h>

#include "evlog/read/read.h"
#include "store/store.h"
#include "tool/out.h"

#define PAUSE_STREAM_SIZE (sizeof(PAUSE_PREFIX) + SAGA_NAME_MAX)
#define PAUSED_TYPE       "JobsPaused"
#define CONTINUED_TYPE    "JobsContinued"

static const char *make_pause_stream(char ret[PAUSE_STREAM_SIZE], const char *name)
{
	snprintf(ret, PAUSE_STREAM_SIZE, PAUSE_PREFIX "%s", name);
	return ret;
}

bool is_job_name_paused(struct evlog *log, const char *name)
{
	char stream[PAUSE_STREAM_SIZE];
	struct err ignored;
	struct frame f;

	return evlog_stream_head(log, span_str(make_pause_stream(stream, name)), evlog_durable(log),
	                         &f, &ignored) > 0 &&
	       span_is(f.type, span_str(PAUSED_TYPE));
}

void store_job_name_pause(struct saga_store *store, const char *name, bool pauses)
{
	char stream[PAUSE_STREAM_SIZE];
	struct buf data = {0};
	struct err e;

	buf_add_str(&data, "{\"by\":");
	put_operator_name(&data);
	buf_add_char(&data, '}');
	out_check_memory(&data);
	if (saga_store_replace_stream(store, make_pause_stream(stream, name),
	                              pauses ? PAUSED_TYPE : CONTINUED_TYPE, buf_span(&data),
	                              &e) < 0)
		tool_fail(&e);
	buf_done(&data);
}
