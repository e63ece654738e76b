/*
 * foreign_files: finds files in a model's directory that the projection did not write, so that a
 * rebuild does not delete them.
 */
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json/json.h"
#include "evlog/projection/row.h"
#include "evlog/projection/rowdir.h"
#include "os/untrusted.h"
#include "project_impl.h"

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

/*
 * Returns true if the file is a row of the model.  A file that also exists in the new model counts
 * as a row even if it is damaged, because the rebuild repairs it.
 */
static bool is_row_file(struct model_search *s, int table, const char *name)
{
	const size_t len = strlen(name), suffix = strlen(ROW_SUFFIX);
	struct json_doc doc;
	struct err ignored;
	uint64_t seq;

	if (strcmp(name, ROWDIR_NEW_NAME) == 0)
		return true;
	if (len < suffix || strcmp(name + len - suffix, ROW_SUFFIX) != 0)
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

int model_check_files(int parent, const char *path, const char *built, struct err *e)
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
