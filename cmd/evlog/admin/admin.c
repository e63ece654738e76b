/* admin: the verbs that create, reindex and copy stores: init, reindex, backup and restore. */
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin.h"
#include "evlog.h"
#include "evlog/admin/admin.h"
#include "os/file.h"
#include "read/read.h"
#include "store_option.h"
#include "tool/control_chars.h"
#include "tool/progress.h"

const struct opt init_options[] = {
    {OPT_SHARED, "shared", NULL, NULL, "let the directory's group use the store"},
    {OPT_SEGMENT_SIZE, "segment-size", "SIZE", NULL, "size of each file of the log (64M)"},
    {0},
};

const struct opt backup_options[] = {
    {OPT_COPY, "copy", NULL, NULL, "make no hard links, even if DIR is inside the store"},
    {OPT_LOG_ONLY, "log-only", NULL, NULL, "omit the files of sagas; the caller copies them"},
    {'q', "quiet", NULL, NULL, "print no sequence"},
    {0},
};

const struct opt restore_options[] = {
    {OPT_CHECK, "check", NULL, NULL, "only check whether a store can be made from the backup"},
    {0},
};

int init_run(struct opts *o)
{
	struct store_option store = {0};
	struct evlog_init settings = {0};
	bool is_default;
	struct err e;
	char *path;

	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case OPT_SHARED:
			settings.shared = true;
			break;
		case OPT_SEGMENT_SIZE:
			settings.segment_size = opts_size(o, EVLOG_SEGMENT_MIN, EVLOG_SEGMENT_MAX);
			break;
		default:
			parse_store_option(&store, o, id);
		}
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0 && store.url != NULL)
		tool_usage("-s and DIR both name a store; give only one of them");
	if (o->operand_count > 0) {
		store.url = o->operands[0];
		refuse_control_chars("the name of the store", store.url);
	}
	path = find_event_store(&store, &is_default);
	if (create_event_store(path, is_default, &settings, &e) < 0)
		fail_to_create_store(&e);
	free(path);
	return TOOL_OK;
}

int reindex_run(struct opts *o)
{
	struct evlog *s = parse_args_and_open_store(o, 0, NULL);
	struct err e;

	progress_begin("reindex", "steps", 2 * evlog_durable(s));
	evlog_set_progress(s, progress_step);
	if (evlog_reindex(s, &e) < 0)
		tool_fail(&e);
	progress_clear();
	evlog_close(s);
	return TOOL_OK;
}

/*
 * Exits if the store contains files of sagarun(1), which a backup does not include.  They hold long
 * outputs and the events that started sagas.
 */
static void refuse_saga_files(const struct evlog *s)
{
	char path[PATH_MAX];
	struct buf names = {0};
	struct err ignored;
	bool found = false;
	int dir;

	snprintf(path, sizeof(path), "%s/sagarun", evlog_path(s));
	dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	if (dir >= 0 && file_list(&io_os, dir, &names, &ignored) == 0)
		for (const char *name = NULL; !found && span_next_name(buf_span(&names), &name);)
			found =
			    fnmatch("*.event", name, 0) == 0 || fnmatch("*:*.output", name, 0) == 0;
	if (found)
		tool_dief(TOOL_CONFIG,
		          "cannot back up this store: its sagas need the files in '%s', which "
		          "'evlog backup' does not copy; use 'shoal backup'",
		          path);
	file_close(&io_os, dir);
	buf_done(&names);
}

/*
 * A hard link shares all later damage with the store's file, so it is not a backup.  Links are
 * useful only in a directory inside the store, where `shoal backup` collects the files to copy.
 */
static bool is_staging_dir(const struct evlog *s, const char *dir)
{
	char path[PATH_MAX];
	const struct span store = span_str(evlog_path(s));

	return realpath(dir, path) != NULL && span_has_prefix(span_str(path), store) &&
	       path[store.len] == '/';
}

int backup_run(struct opts *o)
{
	struct store_option store = {0};
	bool copy = false, quiet = false, is_log_only = false;
	struct evlog *s;
	struct err e;
	uint64_t last;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_COPY)
			copy = true;
		else if (id == OPT_LOG_ONLY)
			is_log_only = true;
		else if (id == 'q')
			quiet = true;
		else
			parse_store_option(&store, o, id);
	opts_need(o, 1, 1, "DIR");
	s = open_event_store(&store);
	if (!is_log_only)
		refuse_saga_files(s);
	progress_begin("backup", "events", evlog_durable(s));
	evlog_set_progress(s, progress_step);
	copy = copy || !is_staging_dir(s, o->operands[0]);
	if (evlog_backup(s, o->operands[0], copy, &last, &e) < 0)
		fail_to_create_store(&e);
	progress_clear();
	if (!quiet)
		print_sequence(last, o->json);
	evlog_close(s);
	return TOOL_OK;
}

int restore_run(struct opts *o)
{
	struct store_option store = {0};
	bool is_default, only_check = false;
	struct err e;
	char *path;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_CHECK)
			only_check = true;
		else
			parse_store_option(&store, o, id);
	opts_need(o, 1, 1, "DIR");
	if (only_check) {
		if (evlog_check_backup(o->operands[0], &io_os, &e) < 0)
			tool_fail(&e);
		return TOOL_OK;
	}
	path = find_event_store(&store, &is_default);
	if (is_default && tool_make_parents(path, &e) < 0)
		tool_fail(&e);
	if (evlog_restore(o->operands[0], path, &io_os, &e) < 0)
		tool_fail(&e);
	free(path);
	return TOOL_OK;
}
