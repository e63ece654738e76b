/* stat: collects statistics about a store. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/id.h"
#include "evlog/admin/admin.h"
#include "evlog/event/event.h"
#include "evlog/store/admin_backend.h"
#include "evlog/store/store_impl.h"

/*
 * Sums the disk space of the files in a directory.  Counts allocated blocks instead of file sizes,
 * because files can be sparse.
 */
static int sum_disk_usage(int dir, uint64_t *ret, struct err *e)
{
	struct buf names = {0};
	struct stat st;
	int r = dir < 0 ? 0 : file_list(&io_os, dir, &names, e);

	*ret = 0;
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
			*ret += (uint64_t)st.st_blocks * 512;
	buf_done(&names);
	return r;
}

static int add_loss(const struct finding *f, void *arg, struct err *)
{
	uint64_t *sum = arg;

	*sum += f->where.last - f->where.first + 1;
	return 0;
}

/*
 * Returns the number of events that compaction has removed from a segment, according to its header.
 */
static uint64_t count_removed_in_segment(const struct evlog *s, uint64_t base)
{
	char line[FRAME_HEAD_LEN];
	struct frame_head h = {.gone = 0};
	struct err ignored;
	int fd = segment_open(s, &io_os, base, O_RDONLY, &ignored);

	if (fd < 0)
		return 0;
	if (file_read_at(&io_os, fd, line, sizeof(line), 0, &ignored) < (ssize_t)sizeof(line) ||
	    !frame_get_head(line, sizeof(line), &h))
		h.gone = 0;
	close(fd);
	return h.gone;
}

/*
 * If other users cannot enter the store's directory, the modes of the files inside do not matter.
 */
static int find_dir_writers(const struct evlog *s, struct writers *ret, struct err *e)
{
	uint64_t *base = NULL;
	struct stat st;
	ssize_t n;

	*ret = (struct writers){.scope = WRITERS_US};
	if (fstat(s->dir, &st) < 0)
		return err_sys(e, "stat '%s'", s->path);
	if (evlog_is_shared(s))
		*ret = (struct writers){.scope = WRITERS_GROUP, .group = st.st_gid};
	writers_add(ret, &st);
	if ((st.st_mode & (S_IXGRP | S_IXOTH)) == 0)
		return 0;
	if (fstat(s->log_dir, &st) < 0)
		return err_sys(e, "stat 'log'");
	writers_add(ret, &st);
	n = segment_list_bases(s->log_dir, &base, e);
	for (ssize_t i = 0; i < n; i++)
		if (segment_stat(s, base[i], &st))
			writers_add(ret, &st);
	free(base);
	return n < 0 ? -1 : 0;
}

static void get_times(struct evlog *s, struct evlog_stat *st, struct err *e)
{
	uint64_t first = 0;
	struct frame f;

	if (st->durable_sequence == 0)
		return;
	/*
	 * Find the first event that was not removed.  If the first or last event is damaged, its
	 * time stays 0; verify reports the damage.
	 */
	do
		first = segments_skip_removed(s, first + 1);
	while (first < st->durable_sequence && store_read_frame(s, first, &f, e) == 0);
	if (store_read_frame(s, first, &f, e) > 0)
		st->first_time_ns = event_recorded_ns(&f);
	if (store_read_frame(s, st->durable_sequence, &f, e) > 0)
		st->last_time_ns = event_recorded_ns(&f);
}

static int dir_get_stat(struct evlog *s, struct evlog_stat *st, struct err *e)
{
	const struct ctl *c = s->ctl;
	uint64_t *base = NULL;
	uint64_t known = 0;
	ssize_t n;

	if (store_refresh(s, e) < 0)
		return -1;
	st->last_sequence = ctl_get(&c->written);
	st->durable_sequence = ctl_get(&c->durable);
	st->poison = ctl_get32(&c->poison);
	st->damaged = ctl_get32(&c->damaged) != 0;
	st->commits = ctl_get(&c->commits);
	st->syncs = ctl_get(&c->syncs);
	st->conflicts = ctl_get(&c->conflicts);
	st->rolls = ctl_get(&c->rolls);
	n = segment_list_bases(s->log_dir, &base, e);
	if (n < 0)
		return -1;
	for (ssize_t i = 0; i + 1 < n; i++)
		st->events_removed += count_removed_in_segment(s, base[i]);
	free(base);
	st->segments = (uint64_t)n;
	st->events = st->durable_sequence - st->events_removed;
	if (evlog_count_streams(s, &st->streams, e) < 0 && e->code != EVLOG_READ_ONLY &&
	    e->code != EVLOG_DAMAGED)
		return -1;
	if (evlog_each_open_loss(s, add_loss, &st->lost_open, e) < 0 ||
	    dir_each_loss(s, true, add_loss, &known, e) < 0 ||
	    sum_disk_usage(s->log_dir, &st->log_bytes, e) < 0 ||
	    sum_disk_usage(s->index_dir, &st->index_bytes, e) < 0)
		return -1;
	st->lost_events = st->lost_open + known;
	get_times(s, st, e);
	return 0;
}

static const char *get_dir_name(const struct evlog *s)
{
	return strrchr(s->path, '/') + 1;
}

const struct admin_backend dir_admin = {
    .name = get_dir_name,
    .get_stat = dir_get_stat,
    .writers = find_dir_writers,
    .verify = dir_verify,
    .snapshots = &dir_snapshots,
    .attachments = &dir_attachments,
    .modelrefs = &dir_modelrefs,
    .compaction = &dir_compaction,
};

const char *evlog_name(const struct evlog *s)
{
	return s->backend->admin->name(s);
}

int evlog_writers(const struct evlog *s, struct writers *ret, struct err *e)
{
	return s->backend->admin->writers(s, ret, e);
}

int evlog_get_stat(struct evlog *s, struct evlog_stat *st, struct err *e)
{
	*st = (struct evlog_stat){.segment_size = s->segment_size};
	id_put_hex(st->uuid, s->uuid);
	return s->backend->admin->get_stat(s, st, e);
}
