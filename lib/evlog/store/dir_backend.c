#include "evlog/store/dir_backend.h"

#include "evlog/store/store_impl.h"

static uint64_t dir_durable(const struct evlog *s)
{
	return ctl_get(&s->ctl->durable);
}

static uint64_t dir_written(const struct evlog *s)
{
	return ctl_get(&s->ctl->written);
}

const struct evlog_reader dir_reader = {
    .get = dir_get,
    .next_frame = dir_next_frame,
    .newest_frame = dir_newest_frame,
    .previous_frame = dir_previous_frame,
    .seek_oldest = dir_seek_oldest,
    .first_version = dir_first_version,
    .get_version = dir_get_version,
    .stream_seqs = dir_stream_seqs,
    .find_by_id = dir_find_by_id,
    .selected_seqs = dir_selected_seqs,
    .each_head = dir_each_head,
    .prefetch = dir_prefetch,
    .find_erasures = dir_find_erasures,
    .scan_new = dir_scan_new,
    .scan_next = dir_scan_next,
    .scan_free = dir_scan_free,
};

const struct evlog_backend dir_backend = {
    .create = dir_create,
    .attach = dir_open_store,
    .close = dir_close_store,
    .require_format = dir_require_format,
    .durable = dir_durable,
    .written = dir_written,
    .wait = dir_wait,
    .explain_wait = dir_explain_wait,
    .commit = dir_commit,
    .sync = dir_sync,
    .sync_others = dir_sync_others,
    .reader = &dir_reader,
    .cursors = &dir_cursors,
    .admin = &dir_admin,
};
