/*
 * output_check: records what a run has done to its outputs, and decides where that can be repeated.
 *
 * A file counts as written if its inode, size or modification time differs after the run.  Other
 * files are not stored, because they may be secrets or the products of another step.
 *
 * A missing file can be restored if the run created it.  If the run overwrote it, the new contents
 * may depend on the old, as with `sed -i`, `>>` or a compiler's incremental state.  Such a file can
 * be restored only if the run has neither read nor extended any old file, which inotify shows.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "manifest.h"
#include "os/file.h"
#include "outputs.h"
#include "tool/out.h"

#define MANIFEST_VERSION 1
#define FINGERPRINT_BITS 64
#define WATCHED_MAX      5000 /* More files could overflow the queue of inotify. */
#define WATCH_FLAGS      (IN_ACCESS | IN_MODIFY | IN_ONESHOT | IN_DONT_FOLLOW)

static int rescan_outputs(struct output_list *list, struct cache *lease, struct err *e)
{
	struct output_scan scan = {.root = AT_FDCWD, .lease = lease};
	struct file_table files = {0};
	const int r = outputs_scan(list, &scan, &files, e);

	file_table_done(&list->files);
	list->files = files;
	return r;
}

/* ---- Recording a run. */

int outputs_note_start(struct output_list *list, struct cache *lease, struct err *e)
{
	const struct file_table *files = &list->files;

	list->watches = -1;
	if (rescan_outputs(list, lease, e) < 0)
		return -1;
	if (files->count > 0 && files->count <= WATCHED_MAX)
		list->watches = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
	for (size_t i = 0; list->watches >= 0 && i < files->count; i++)
		if (file_table_find(files, files->names[i]).kind != OUTPUT_DIRECTORY &&
		    inotify_add_watch(list->watches, files->names[i], WATCH_FLAGS) < 0)
			file_close_and_clear(&list->watches);
	return 0;
}

/* Each watch reports only its first event, so a read after an overwrite does not count. */
static bool may_have_read_old_file(struct output_list *list)
{
	struct inotify_event event;
	bool was_read = list->watches < 0;

	while (!was_read && read(list->watches, &event, sizeof(event)) == sizeof(event))
		was_read = (event.mask & (IN_ACCESS | IN_Q_OVERFLOW)) != 0;
	file_close_and_clear(&list->watches);
	return was_read;
}

static void add_output_change(const struct file_diff *d, bool uses_old_files,
                              struct output_changes *to)
{
	struct manifest_entry entry = {file_fingerprint(&d->old, FINGERPRINT_BITS),
	                               file_fingerprint(&d->now, FINGERPRINT_BITS),
	                               (uint8_t)d->now.kind};
	const bool is_directory = d->now.kind == OUTPUT_DIRECTORY;
	const bool is_written =
	    d->change != FILE_REMOVED && d->old.write_stamp != d->now.write_stamp;

	if (is_written || is_directory) {
		buf_add(&to->stored, d->name, strlen(d->name) + 1);
	} else if (d->change != FILE_REMOVED) {
		to->has_kept_file = true;
		entry.found = entry.left; /* A hit cannot repeat a chmod of a file that it lacks. */
	}
	if (is_directory || d->change == FILE_ADDED || (is_written && !uses_old_files))
		entry.kind |= OUTPUT_RESTORABLE;
	else if (d->change != FILE_REMOVED)
		to->needs_old_file = true;
	manifest_add(&to->manifest, d->name, entry);
}

static int check_created_output(const struct output_list *list, size_t i, struct err *e)
{
	const char *path = list->path[i];
	const bool is_pattern = strpbrk(path, "*?") != NULL;
	struct stat st;

	if (lstat(path, &st) < 0)
		return list->is_optional[i] && !is_pattern
		           ? 0
		           : err_set(e, ENOENT, "the command has not created the --output '%s'%s",
		                     path + 2, is_pattern ? "; patterns are not expanded" : "");
	if (S_ISLNK(st.st_mode) && !outputs_contain_target(list, path))
		return err_set(e, EXDEV,
		               "the --output '%s' is a link to files outside the outputs; add its "
		               "target as another --output",
		               path + 2);
	return 0;
}

int outputs_find_changes(struct output_list *list, struct cache *lease,
                         const struct scope_texts *texts, struct output_changes *ret, struct err *e)
{
	const bool has_read = may_have_read_old_file(list);
	struct output_scan scan = {.root = AT_FDCWD, .lease = lease, .texts = texts};
	struct file_table after = {0};
	struct file_diff d = {.before = &list->files, .after = &after};
	int r = 0;

	for (size_t i = 0; r == 0 && i < list->count; i++)
		r = check_created_output(list, i, e);
	if (r == 0)
		r = outputs_scan(list, &scan, &after, e);
	buf_add_char(&ret->manifest, MANIFEST_VERSION);
	while (r == 0 && file_diff_next(&d))
		add_output_change(&d, has_read || scan.has_appended, ret);
	ret->has_kept_file |= scan.has_own_stream;
	ret->scope = scan.scope;
	file_table_done(&after);
	out_check_memory(&ret->manifest);
	out_check_memory(&ret->stored);
	return r;
}

int outputs_describe(const struct output_list *list, int dir, struct buf *ret, struct err *e)
{
	struct output_scan scan = {.root = dir};
	struct output_changes changes = {.manifest = *ret};
	struct file_table none = {0}, files = {0};
	struct file_diff d = {.before = &none, .after = &files};
	const int r = outputs_scan(list, &scan, &files, e);

	buf_add_char(&changes.manifest, MANIFEST_VERSION);
	while (file_diff_next(&d))
		add_output_change(&d, false, &changes);
	*ret = changes.manifest;
	buf_done(&changes.stored);
	file_table_done(&files);
	return r < 0 ? -1 : buf_ok(ret, e);
}

/* ---- Repeating a run. */

static int check_output_file(const struct file_diff *d, struct buf *deleted, struct err *e)
{
	const struct manifest_entry entry = manifest_entry_of(&d->old);
	const uint64_t now = file_fingerprint(&d->now, FINGERPRINT_BITS);

	if (now == 0 && entry.left != 0 && (entry.kind & OUTPUT_RESTORABLE) == 0)
		return err_set(e, ENOENT, "'%.300s' is missing, and cannot be restored", d->name);
	if (now != 0 && now != entry.found && now != entry.left)
		return err_set(e, EEXIST, "'%.300s' is not as the cached run found or left it",
		               d->name);
	if (deleted != NULL && now != 0 &&
	    (entry.left == 0 || (entry.kind & OUTPUT_DIRECTORY) != d->now.kind))
		buf_add(deleted, d->name, strlen(d->name) + 1);
	return 0;
}

int outputs_check_manifest(struct output_list *list, struct span manifest, struct buf *deleted,
                           struct err *e)
{
	struct file_table entries = {0};
	struct file_diff d = {.before = &entries, .after = &list->files};
	int r;

	if (manifest.len == 0 || *span_take(&manifest, 1).p != MANIFEST_VERSION)
		return err_set(e, EBADMSG, "the result has an unknown format");
	manifest_decode(manifest, &entries);
	r = rescan_outputs(list, NULL, e);
	while (r == 0 && file_diff_next(&d))
		r = check_output_file(&d, deleted, e);
	file_table_done(&entries);
	return r == 0 && deleted != NULL ? buf_ok(deleted, e) : r;
}
