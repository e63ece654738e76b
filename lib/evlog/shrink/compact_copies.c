/*
 * compact_copies: removes the copies of removed events that a store holds outside its log.
 *
 * Everything here is decided from the log as it is now, and not from what this run has removed, so
 * a run also finishes the work of an interrupted run.
 */
#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "evlog/read/erased.h"
#include "evlog/read/removed.h"
#include "evlog/read/snapshot.h"
#include "evlog/shrink/compact_impl.h"
#include "os/access/untrusted.h"

#define TEMP_MARK      ".tmp."
#define BACKUP_PREFIX  "shoal-backup" TEMP_MARK
#define PIECE_MAX      (SIZE_MAX / 2)
#define PIECE_NAME_MIN sizeof("0123456789abcdef-01234567")
#define HEX_DIGITS     "0123456789abcdef"
#define MASK           '*'

/* Returns true for a name NAME.tmp.PID whose process has ended. */
static bool is_abandoned(const char *name)
{
	const char *mark = strstr(name, TEMP_MARK);
	struct err ignored;
	uint64_t pid;

	return mark != NULL &&
	       text_u64(mark + strlen(TEMP_MARK), 1, INT32_MAX, &pid, &ignored) == 0 &&
	       kill((pid_t)pid, 0) < 0 && errno == ESRCH;
}

/* ---- Snapshots. */

static int has_removed_events(struct evlog *s, const struct snapshot_info *info, struct err *e)
{
	struct frame f;
	int r = s->backend->reader->newest_frame(s, info->stream, evlog_durable(s), &f, e);

	if (r <= 0) /* Compaction has dropped the whole stream. */
		return r < 0 ? -1 : 1;
	r = evlog_seek_oldest(s, &f, e);
	return r <= 0 ? r : f.version > info->first;
}

static int remove_stale_snapshot(const struct snapshot_info *info, void *arg, struct err *e)
{
	struct evlog *s = arg;
	int r;

	if (info->stream.len > 0)
		r = has_removed_events(s, info, e);
	else /* The file is a torn or unfinished snapshot, or does not belong to evlog. */
		r = strspn(info->name, HEX_DIGITS "-") == SNAPSHOT_NAME_LEN &&
		    (info->name[SNAPSHOT_NAME_LEN] == '\0' || is_abandoned(info->name));
	return r <= 0 ? r : snapshot_remove(s, info->name, e);
}

/* ---- Fragments of the log that were saved in lost/ */

struct lost_fragment {
	struct buf bytes;
	bool changed;
	bool has_unknown; /* True if some bytes cannot be assigned to a stream. */
};

static bool is_lost_fragment_name(const char *name)
{
	return strlen(name) > PIECE_NAME_MIN && strspn(name, HEX_DIGITS) == 16 && name[16] == '-';
}

/*
 * Returns the stream name of a line, or an empty span.  The line may be damaged, so the name is
 * read from its column without any check.
 */
static struct span stream_of_line(const char *line, size_t len)
{
	const char *end =
	    len > FRAME_FIXED ? memchr(line + FRAME_FIXED, ' ', len - FRAME_FIXED) : NULL;

	if (end == NULL || (size_t)(end - line) > FRAME_FIXED + FRAME_NAME_MAX)
		return (struct span){"", 0};
	return (struct span){line + FRAME_FIXED, (size_t)(end - line) - FRAME_FIXED};
}

/* Overwrites a line after its stream name with '*' if that stream was deleted permanently. */
static int mask_line_if_erased(struct evlog *s, struct lost_fragment *p, char *line, size_t len,
                               struct err *e)
{
	const struct span stream = stream_of_line(line, len);
	struct frame f;
	int r = stream.len == 0 ? 0 : dir_newest_frame(s, stream, evlog_durable(s), &f, e);

	if (r <= 0) {
		p->has_unknown = p->has_unknown || *line != '\0';
		return r;
	}
	if (f.kind != FRAME_DELETED || !frame_is_hard_delete(&f))
		return 0;
	for (size_t i = FRAME_FIXED + stream.len + 1; i < len; i++) {
		p->changed = p->changed || line[i] != MASK;
		line[i] = MASK;
	}
	return 0;
}

static int mask_lost_fragment(struct evlog *s, struct lost_fragment *p, struct err *e)
{
	for (size_t at = 0, len; at < p->bytes.len; at += len + 1) {
		char *line = p->bytes.data + at;
		const size_t left = p->bytes.len - at;
		const char *lf = memchr(line, '\n', left);
		struct frame_head head;
		struct frame_seal seal;
		struct frame f;

		len = lf != NULL ? (size_t)(lf - line) : left;
		if (frame_get_head(line, left, &head) ||
		    frame_get_seal(line, left, s->salt, &seal) == FRAME_OK)
			continue;
		if (frame_parse_header(line, left, s->salt, &f) != FRAME_BAD && f.len > 0 &&
		    f.len <= left)
			len = f.len - 1;
		if (mask_line_if_erased(s, p, line, len, e) < 0)
			return -1;
	}
	return 0;
}

/*
 * Overwrites the lines of permanently deleted streams in one file of lost/, and reports the file if
 * it has bytes that cannot be assigned to a stream.
 */
static int clean_lost_fragment(struct evlog *s, const char *name, const struct compact_hooks *hooks,
                               struct err *e)
{
	struct lost_fragment p = {.changed = false};
	int r = untrusted_read(s->lost_dir, name, PIECE_MAX, &p.bytes, e);

	if (r == 0)
		r = mask_lost_fragment(s, &p, e);
	if (r == 0 && p.changed)
		r = file_replace(s->io, s->lost_dir, name, p.bytes.data, p.bytes.len, s->mode, e);
	if (r == 0 && p.has_unknown && hooks->unreadable != NULL)
		r = hooks->unreadable(name, hooks->arg, e);
	buf_done(&p.bytes);
	return r;
}

static int clean_lost(struct evlog *s, const struct compact_hooks *hooks, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, s->lost_dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);) {
		if (!is_lost_fragment_name(name))
			continue;
		/*
		 * A temporary file here is abandoned, because only the holder of the compaction
		 * lock writes such files.
		 */
		if (strstr(name, TEMP_MARK) != NULL)
			(void)s->io->unlinkat(s->lost_dir, name);
		else
			r = clean_lost_fragment(s, name, hooks, e);
	}
	buf_done(&names);
	return r;
}

/* ---- Hard links to old segments that a killed `shoal backup` has left. */

static int remove_abandoned_backups(const struct evlog *s, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, s->dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);) {
		if (strncmp(name, BACKUP_PREFIX, strlen(BACKUP_PREFIX)) == 0 &&
		    is_abandoned(name) && untrusted_remove_tree(s->dir, name, e) < 0)
			r = err_wrap(e, "remove the abandoned directory '%s'", name);
	}
	buf_done(&names);
	return r;
}

int compact_own_copies(struct evlog *s, struct err *e)
{
	if (s->backend->admin->attachments->sweep(s, e) < 0)
		return -1;
	return evlog_dir_path(s) == NULL ? 0 : remove_abandoned_backups(s, e);
}

int compact_copies(struct evlog *s, const struct compact_hooks *hooks, struct err *e)
{
	if (snapshot_each(s, remove_stale_snapshot, s, e) < 0 || compact_own_copies(s, e) < 0)
		return -1;
	return evlog_dir_path(s) == NULL ? 0 : clean_lost(s, hooks, e);
}
