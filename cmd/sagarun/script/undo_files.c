#include "script/undo_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/patterns.h"
#include "os/access/untrusted.h"
#include "saga/environment.h"
#include "tool/out.h"

#define FILES         ".undo-files"
#define VARIABLES     ".undo-variables"
#define VARIABLES_MAX (8u << 20) /* Linux allows no environment of this size. */

static int open_undo_dir(struct saga_store *store, struct store_name name, struct err *e)
{
	if (saga_store_open_private(store, false, e) < 0)
		return -1;
	return untrusted_open_dir(&io_os, store->private_dir, name.text, e);
}

static void remove_undo_dir(struct saga_store *store, struct store_name name)
{
	struct err e;

	if (saga_store_open_private(store, false, &e) == 0 &&
	    untrusted_remove_tree(store->private_dir, name.text, &e) < 0)
		tool_warn("'%s': %s", store->private_path.data, e.msg);
}

/* ---- The script's files. */

void undo_files_create(struct saga_store *store, const char *id)
{
	const struct store_name name = join_store_name(id, FILES);
	struct err e;

	if (saga_store_open_private(store, true, &e) < 0)
		tool_fail(&e);
	if (io_os.mkdirat(store->private_dir, name.text, 0700) < 0 && errno != EEXIST)
		tool_dief(TOOL_IOERR, "create '%s/%s': %s", store->private_path.data, name.text,
		          strerror(errno));
}

void undo_files_export(struct saga_store *store, const char *id)
{
	char path[PATH_MAX] = "/nonexistent"; /* An empty value would name the root directory. */

	if (saga_store_open_private(store, false, &(struct err){0}) == 0)
		snprintf(path, sizeof(path), "%s/%s" FILES, store->private_path.data, id);
	set_own_variable("SAGA_UNDO_DIR", path);
}

static bool has_undo_files(struct saga_store *store, const char *id)
{
	const int fd = open_undo_dir(store, join_store_name(id, FILES), &(struct err){0});
	DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
	int count = 0;

	if (dir == NULL)
		return false;
	while (count <= 2 && readdir(dir) != NULL) /* Two entries are "." and "..". */
		count++;
	closedir(dir);
	return count > 2;
}

/* This uses syncfs(), because syncing each file would take longer with each registration. */
void undo_files_sync(struct saga_store *store, const char *id)
{
	if (has_undo_files(store, id) && syncfs(store->private_dir) < 0)
		tool_dief(TOOL_IOERR, "sync the files in $SAGA_UNDO_DIR: %s", strerror(errno));
}

/* ---- The variables of format 1. */

static void put_unset_variables(struct buf *to, const char *checksums)
{
	for (struct span word; patterns_next(&checksums, &word);) {
		const struct span name = span_cut(&word, '=');

		if (span_is(word, span_str("0")))
			buf_printf(to, "%.*s%c", (int)name.len, name.p, '\0');
	}
}

void undo_files_load_variables(struct saga_store *store, const struct saga_journal *j, size_t step)
{
	struct saga_step_def *d = &j->def->steps[step];
	const bool has_file = d->saved_variables[0] != '\0';
	struct buf saved = {0}, used = {0};
	struct err e;
	/*
	 * If either directory exists, the script ran on this host.  Only then does an unset
	 * variable such as PGHOST select the same server as it did for the script.
	 */
	const int dir =
	    open_undo_dir(store, join_store_name(j->id, has_file ? VARIABLES : FILES), &e);

	if (dir < 0)
		return;
	if (has_file && untrusted_read(dir, d->saved_variables, VARIABLES_MAX, &saved, &e) < 0)
		buf_clear(&saved);
	put_unset_variables(&saved, d->checksums);
	out_check_memory(&saved);
	for (const char *entry = NULL; span_next_name(buf_span(&saved), &entry);)
		if (!environment_names_own(saga_env_name(entry)))
			buf_add(&used, entry, strlen(entry) + 1);
	if (buf_ok(&used, &e) < 0 || saga_env_add(j->def, &d->env, buf_span(&used), &e) < 0)
		tool_fail(&e);
	file_close(&io_os, dir);
	buf_done(&saved);
	buf_done(&used);
}

/* ---- Removal. */

void undo_files_release(struct saga_store *store, const struct saga_journal *j)
{
	if (j->def->wrapping == SAGA_UNWRAPPED || !saga_has_ended(j->saga))
		return;
	remove_undo_dir(store, join_store_name(j->id, VARIABLES));
	/* This removes only an empty directory. */
	(void)unlinkat(store->private_dir, join_store_name(j->id, FILES).text, AT_REMOVEDIR);
}

void undo_files_remove(struct saga_store *store, const char *id)
{
	remove_undo_dir(store, join_store_name(id, VARIABLES));
	remove_undo_dir(store, join_store_name(id, FILES));
}
