#include "manage/reclaim.h"

#include "base/count.h"
#include "evlog/shrink/shrink.h"
#include "job/environments.h"
#include "sagarun/job/checkpoint.h"
#include "store/failures.h"

/* erase_removed_sagas() in pg_write.sql has the same list of the streams besides the journals. */
static bool is_internal_stream(struct span stream)
{
	static const char *const prefixes[] = {SIGNATURE_PREFIX, PAUSE_PREFIX, FAILURES_PREFIX,
	                                       "$worker", "$env-"};

	for (size_t i = 0; i < COUNT(prefixes); i++)
		if (span_has_prefix(stream, span_str(prefixes[i])))
			return true;
	return span_is(stream, span_str(JOB_CHECKPOINT_STREAM));
}

static bool is_own_stream(const struct frame *head)
{
	enum saga_record_kind kind;

	if (saga_id_of_stream(head->stream).len == 0)
		return is_internal_stream(head->stream);
	/* A journal may follow the removed journal of an earlier saga with the same id. */
	return head->kind == FRAME_DELETED ? saga_is_removal_id(head->id, head->version)
	                                   : saga_record_find_kind(head->type, &kind);
}

static bool is_stream_reclaimed(const struct frame *head, void *last_seq)
{
	return is_own_stream(head) &&
	       (head->kind != FRAME_DELETED || head->seq <= *(uint64_t *)last_seq ||
	        is_internal_stream(head->stream));
}

static int report_kept_records(const struct compact_held *h, void *arg, struct err *e)
{
	(void)arg;
	(void)e;
	if (h->reason == HELD_BY_CURSOR)
		tool_warn("removed sagas stay on disk until consumer '%s' has read their records",
		          h->cursor);
	if (h->reason == HELD_BY_PARKING)
		tool_warn("removed sagas stay on disk while a consumer has parked their records");
	return 0;
}

int reclaim_store_space(struct saga_store *store, uint64_t last_seq, bool quiet, struct err *e)
{
	const struct compact_hooks hooks = {.held = quiet ? NULL : report_kept_records,
	                                    .is_disposable = is_own_stream,
	                                    .is_own = is_stream_reclaimed,
	                                    .arg = &last_seq};
	struct compact_total total;

	environments_remove_unused(store);
	evlog_set_time(store->log, evlog_clock_ns(store->log));
	return evlog_compact(store->log, false, false, &hooks, &total, e) < 0
	           ? err_wrap(e, "free the space of removed sagas")
	           : 0;
}
