/*
 * target_file: the file: target, a read model with one file for each row
 * (lib/evlog/projection/rowdir.h).
 *
 * A rebuild creates the new model in a sibling directory, and then exchanges the two directories
 * atomically.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/json.h"
#include "evlog/projection/leftovers.h"
#include "evlog/projection/row.h"
#include "evlog/projection/rowdir.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/linux.h"
#include "project_impl.h"
#include "util.h"

struct file_target {
	struct rowdir *d;
	char *built; /* The path DIR.rebuild-PID of the model being rebuilt, or NULL. */
};

/* ---- Files that the projection did not write, and that a rebuild must not remove */

#define ROW_SUFFIX ".json"

struct model_search {
	int model;
	int built; /* Directory of the new model, or -1 to check only the file names. */
	struct buf path, row;
};

static bool has_file_type(int dir, const char *name, mode_t type)
{
	struct stat st;

	return fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && (st.st_mode & S_IFMT) == type;
}

static bool is_temporary_row_name(const char *name)
{
	const size_t len = strlen(ROWDIR_NEW_NAME);

	return strncmp(name, ROWDIR_NEW_NAME, len) == 0 &&
	       name[len + strspn(name + len, "0123456789")] == '\0';
}

/*
 * Returns true if the file is a row of the model.  A file that also exists in the new model counts
 * as a row even if it is damaged, because the rebuild repairs it.
 */
static bool is_row_file(struct model_search *s, int table, const char *name)
{
	struct json_doc doc;
	struct err ignored;
	uint64_t seq;

	if (is_temporary_row_name(name))
		return true;
	if (!span_has_suffix(span_str(name), span_str(ROW_SUFFIX)))
		return false;
	if (s->built < 0)
		return !has_file_type(table, name, S_IFDIR);
	if (has_file_type(s->built, s->path.data, S_IFREG))
		return true;
	buf_clear(&s->row);
	if (untrusted_read(table, name, ROW_MAX + 1, &s->row, &ignored) < 0)
		return false;
	/* A row ends with a newline, and a formatter may have added more white space. */
	return json_scan(s->row.data, s->row.len, &doc, &ignored) == 0 &&
	       row_check((struct span){doc.value.p, doc.value.len}, &seq, &ignored) == 0;
}

static int set_search_path(struct model_search *s, const char *table, const char *name,
                           struct err *e)
{
	buf_clear(&s->path);
	buf_printf(&s->path, "%s%s%s", table, *name != '\0' ? "/" : "", name);
	buf_add_char(&s->path, '\0');
	return buf_ok(&s->path, e);
}

/*
 * Searches a table's directory for a file that is not a row.  Returns 1 with that file in s->path,
 * 0 if all files are rows, or -1 on error.
 */
static int find_foreign_file_in_table(struct model_search *s, const char *name, struct err *e)
{
	struct buf files = {0};
	int table, r;

	if (!has_file_type(s->model, name, S_IFDIR))
		return set_search_path(s, name, "", e) < 0 ? -1 : 1;
	table = untrusted_open_dir(&io_os, s->model, name, e);
	r = table < 0 ? -1 : file_list(&io_os, table, &files, e);
	for (const char *file = NULL; r == 0 && span_next_name(buf_span(&files), &file);)
		r = set_search_path(s, name, file, e) < 0 ? -1 : !is_row_file(s, table, file);
	file_close(&io_os, table);
	buf_done(&files);
	return r;
}

/*
 * Fails with EVLOG_FOREIGN if the model at `path` contains a file that is not a row.  `built` is
 * the model that will replace it; if that is NULL, only the file names are checked.
 */
static int model_check_files(int parent, const char *path, const char *built, struct err *e)
{
	struct model_search s = {.model = file_open_dir(&io_os, parent, path, e), .built = -1};
	struct buf tables = {0};
	int r = s.model < 0 ? -1 : file_list(&io_os, s.model, &tables, e);

	if (r == 0 && built != NULL && (s.built = file_open_dir(&io_os, parent, built, e)) < 0)
		r = -1;
	for (const char *table = NULL; r == 0 && span_next_name(buf_span(&tables), &table);)
		if (strcmp(table, ROWDIR_OWN_DIR) != 0)
			r = find_foreign_file_in_table(&s, table, e);
	if (r > 0)
		r = err_set(e, EVLOG_FOREIGN,
		            "--rebuild would delete '%s/%s', which is not a row of the model; move "
		            "it out of the directory",
		            path, s.path.data);
	file_close(&io_os, s.model);
	file_close(&io_os, s.built);
	buf_done(&tables);
	buf_done(&s.path);
	buf_done(&s.row);
	return r;
}

/* ---- Removing directories. */

/* Opens a directory, and appends its names if they can be read.  Returns the descriptor, or -1. */
static int open_and_list_dir(int parent, const char *name, struct buf *names)
{
	struct err ignored;
	const int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd >= 0)
		(void)file_list(&io_os, fd, names, &ignored);
	return fd;
}

/* Removes a directory and the files in it.  Subdirectories are not removed. */
static void remove_table(int dir, const char *name)
{
	struct buf files = {0};
	const int table = open_and_list_dir(dir, name, &files);

	for (const char *file = NULL; span_next_name(buf_span(&files), &file);)
		(void)unlinkat(table, file, 0);
	file_close(&io_os, table);
	buf_done(&files);
	(void)unlinkat(dir, name, AT_REMOVEDIR);
}

/*
 * Removes a model's directory.  A model has no level below DIR/TABLE/FILE, so anything that does
 * not fit that layout is left in place.
 */
static void remove_model(int dir, const char *name)
{
	struct buf tables = {0};
	const int model = open_and_list_dir(dir, name, &tables);

	for (const char *table = NULL; span_next_name(buf_span(&tables), &table);)
		if (strcmp(table, ROWDIR_OWN_DIR) != 0)
			remove_table(model, table);
	/* Remove this last, so that the next rebuild recognizes a partial removal. */
	if (model >= 0)
		remove_table(model, ROWDIR_OWN_DIR);
	file_close(&io_os, model);
	buf_done(&tables);
	(void)unlinkat(dir, name, AT_REMOVEDIR);
}

static void remove_stale_rebuild(int dir, const char *name)
{
	char own[NAME_MAX + sizeof("/" ROWDIR_OWN_DIR)];
	struct err ignored;

	snprintf(own, sizeof(own), "%s/" ROWDIR_OWN_DIR, name);
	if (faccessat(dir, own, F_OK, 0) == 0 && model_check_files(dir, name, NULL, &ignored) == 0)
		remove_model(dir, name);
	else
		/* Succeeds only if the directory is empty. */
		(void)unlinkat(dir, name, AT_REMOVEDIR);
}

/* ---- The target. */

static int open_model_dir(struct project *p, const char *path, bool building)
{
	struct file_target *own = p->target_state;
	mode_t mask = umask(0);
	struct rowdir_config cfg = {.io = &io_store,
	                            .mode = 0666 & ~mask,
	                            .building = building,
	                            .owner = {p->name, p->store, p->old_store}};
	struct stat live;
	struct err e;

	umask(mask);
	/* Root's umask must not hide the rows of another user's model from their readers. */
	if (geteuid() == 0 && stat(p->path.data, &live) == 0 && live.st_uid != 0) {
		cfg.mode = live.st_mode & 0666;
		umask(mask & ~live.st_mode);
	}
	own->d = rowdir_open(path, &cfg, &p->checkpoint, &e);
	return own->d == NULL ? report_error_status(&e) : PROJECT_CONTINUE;
}

/*
 * Copies the owner, group and mode of a directory to its counterpart in the new model.  Only root
 * can keep the owner.  If the group cannot be kept, the new group gets no more rights than other
 * users.
 */
static int copy_dir_permissions(int from, int to, const char *name, struct err *e)
{
	struct stat old;
	int fd, r = 0;

	if (fstatat(from, name, &old, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISDIR(old.st_mode))
		return 0;
	fd = openat(to, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return errno == ENOENT ? 0 : err_sys(e, "open '%s' in the new model", name);
	if (fchown(fd, old.st_uid, old.st_gid) < 0 && fchown(fd, (uid_t)-1, old.st_gid) < 0)
		old.st_mode &= ~(mode_t)S_IRWXG | (old.st_mode & S_IRWXO) << 3;
	if (fchmod(fd, old.st_mode & 07777) < 0)
		r = err_sys(e, "set the mode of '%s' in the new model", name);
	close(fd);
	return r;
}

/*
 * Gives the directories of the new model the owners and modes of the directories that they replace.
 */
static int copy_model_permissions(const char *live, const char *built, struct err *e)
{
	const int to = open(built, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	const int from =
	    to < 0 ? err_sys(e, "open '%s'", built) : file_open_dir(&io_os, AT_FDCWD, live, e);
	struct buf names = {0};
	int r = from < 0 ? -1 : file_list(&io_os, from, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		r = copy_dir_permissions(from, to, name, e);
	if (r == 0)
		r = copy_dir_permissions(from, to, ".", e);
	file_close(&io_os, from);
	file_close(&io_os, to);
	buf_done(&names);
	return r;
}

static int open_file_target(struct project *p)
{
	struct file_target *own = tool_alloc(1, sizeof(*own));
	struct buf name = {0};
	struct err e;
	int status;

	p->target_state = own;
	status = open_model_dir(p, p->path.data, false);
	if (status != PROJECT_CONTINUE || !p->rebuild)
		return status;
	rowdir_close(own->d);
	own->d = NULL;
	if (model_check_files(AT_FDCWD, p->path.data, NULL, &e) < 0)
		return report_error_status(&e);
	leftovers_remove(p->path.data, remove_stale_rebuild);
	buf_printf(&name, "%s.rebuild-%d", p->path.data, (int)getpid());
	buf_add_char(&name, '\0');
	if (buf_ok(&name, &e) < 0)
		return report_error_status(&e);
	own->built = name.data;
	status = open_model_dir(p, own->built, true);
	/*
	 * Copy the permissions now, so that the rows of a private model are not readable during the
	 * rebuild.
	 */
	if (status == PROJECT_CONTINUE && copy_model_permissions(p->path.data, own->built, &e) < 0)
		return report_error_status(&e);
	return status;
}

static int accept_file_program(struct project *p)
{
	struct file_target *own = p->target_state;
	struct err e;

	if ((p->checkpoint.is_of_old_store &&
	     rowdir_limit_sequences(own->d, p->checkpoint.sequence, &e) < 0) ||
	    rowdir_apply(own->d, NULL, 0, false, &p->checkpoint, &e) < 0)
		return report_error_status(&e);
	return PROJECT_CONTINUE;
}

static int apply_file_change(struct project *p, const struct target_change *c, bool *ret_poison)
{
	struct file_target *own = p->target_state;
	struct rowdir_event *events = tool_alloc(c->count + 1, sizeof(*events));
	struct err e;
	int r;

	for (size_t i = 0; i < c->count; i++)
		events[i] = (struct rowdir_event){.seq = c->events->events[i].seq,
		                                  .outputs = mapped_outputs(c->events, i)};
	rowdir_buffer_until(own->d, p->buffers_until);
	r = rowdir_apply(own->d, events, c->count, p->park, &c->to, &e);
	for (size_t i = 0; i < c->count; i++) {
		if (events[i].why != NULL)
			mapped_mark_poison(c->events, i, events[i].why);
		free(events[i].why);
	}
	free(events);
	*ret_poison = r > 0;
	return r < 0 ? report_error_status(&e) : PROJECT_CONTINUE;
}

/* ---- Replacing the old model with the rebuilt model. */

/*
 * Exchanges the names of the rebuilt and the live model.  If the file system cannot do that
 * atomically, three renames are used, and the model is missing for a moment.
 */
static int exchange_model_dirs(int dir, const char *built, const char *live)
{
	char old[NAME_MAX + 1];

	if (linux_exchange(dir, built, dir, live) == 0)
		return 0;
	if (errno != EINVAL && errno != ENOSYS)
		return -1;
	if (snprintf(old, sizeof(old), "%s.old", built) >= (int)sizeof(old)) {
		errno = ENAMETOOLONG;
		return -1;
	}
	if (renameat(dir, live, dir, old) < 0 || renameat(dir, built, dir, live) < 0)
		return -1;
	return renameat(dir, old, dir, built);
}

static int publish_file_model(struct project *p)
{
	struct file_target *own = p->target_state;
	const char *live = strrchr(p->path.data, '/') + 1; /* The paths are absolute. */
	const char *built = strrchr(own->built, '/') + 1;
	struct err e;
	int r = rowdir_finish(own->d, &p->checkpoint, &e);
	char *parent;
	int dir;

	rowdir_close(own->d);
	own->d = NULL;
	if (r < 0 || model_check_files(AT_FDCWD, p->path.data, own->built, &e) < 0 ||
	    copy_model_permissions(p->path.data, own->built, &e) < 0)
		return report_error_status(&e);
	parent = directory_of_path(p->path.data);
	dir = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	free(parent);
	if (dir < 0 || syncfs(dir) < 0 || exchange_model_dirs(dir, built, live) < 0 ||
	    fsync(dir) < 0)
		r = err_sys(&e, "replace '%s' with the new model", p->path.data);
	else
		remove_model(dir, built);
	file_close(&io_os, dir);
	if (r < 0)
		return report_error_status(&e);
	free(own->built);
	own->built = NULL;
	return open_model_dir(p, p->path.data, false);
}

static void close_file_target(struct project *p)
{
	struct file_target *own = p->target_state;

	if (own == NULL)
		return;
	rowdir_close(own->d);
	if (own->built != NULL)
		remove_model(AT_FDCWD, own->built);
	free(own->built);
	free(own);
	p->target_state = NULL;
}

const struct target target_file = {
    .open = open_file_target,
    .accept = accept_file_program,
    .end = apply_file_change,
    .publish = publish_file_model,
    .close = close_file_target,
};
