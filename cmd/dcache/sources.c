#include "sources.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/patterns.h"
#include "command.h"
#include "contents.h"
#include "links.h"
#include "os/fast_hash.h"
#include "os/file.h"

struct source_reader {
	struct contents_walk walk;
	const struct source_scan *scan;
	struct git_listing files; /* The files to read.  Submodules and links append to them. */
	struct link_targets links;
	struct file_table *table;
};

void source_hash_status(struct file_record *record, const struct stat *st)
{
	const int64_t fields[] = {(int64_t)record->write_stamp, st->st_ctim.tv_sec,
	                          st->st_ctim.tv_nsec};

	hash_blake2b_256(fields, sizeof(fields), record->sum);
}

/*
 * As in git, a symbolic link is hashed by the path that it contains.  A directory can only be a
 * submodule that has no .git.
 */
static int hash_source(struct contents_walk *w, const char *name, const struct stat *st,
                       unsigned char ret[HASH_BLAKE2B_LEN], struct err *e)
{
	int fd, r;

	if (S_ISLNK(st->st_mode)) {
		char text[1 + PATH_MAX] = "l";
		const ssize_t len = readlink(name, text + 1, PATH_MAX);

		hash_blake2b_256(text, (size_t)(len + 1), ret);
		return len < 0 ? err_sys(e, "read the link '%s'", name) : 0;
	}
	if (!S_ISREG(st->st_mode) && !S_ISDIR(st->st_mode))
		return err_set(e, EINVAL, "'%s' is not a regular file", name);
	fd = file_open(&io_os, AT_FDCWD, name, O_RDONLY | O_NONBLOCK, 0, e);
	r = fd >= 0 ? contents_hash(w, fd, NULL, ret, e) : -1;
	file_close(&io_os, fd);
	return r;
}

static bool is_repository(const char *dir)
{
	char path[PATH_MAX + sizeof("/.git")];

	snprintf(path, sizeof(path), "%s/.git", dir);
	return access(path, F_OK) == 0;
}

/* These files mention the variables of CI for other steps than the build. */
static bool is_pipeline_or_page(const char *name)
{
	return patterns_match("*.yml *.yaml *.md *.github/*", span_str(name));
}

static int add_source(struct source_reader *s, const char *name, struct err *e)
{
	struct file_record record = file_table_find(s->scan->earlier, name);
	const bool is_ignored = s->files.is_all_ignored;
	struct stat st;

	renew_lease_if_due(s->scan->lease);
	if (lstat(name, &st) < 0)
		return errno == ENOENT || errno == ENOTDIR || is_ignored
		           ? 0
		           : err_sys(e, "examine '%s'", name);
	if (S_ISDIR(st.st_mode) && is_repository(name))
		return git_list_files(&s->files, name, (struct span){0}, e);
	if (contents_is_own_output(&s->walk, &st))
		return 0;
	record.kind = is_ignored ? SOURCE_IGNORED : SOURCE_FIXED;
	if (file_record_update(&record, &st)) {
		s->walk.mentions = 0;
		if (hash_source(&s->walk, name, &st, record.sum, e) < 0) {
			if (!is_ignored)
				return -1;
			/* A container may have left files that only root can read. */
			source_hash_status(&record, &st);
		}
		record.mentions =
		    s->walk.mentions == 0 || is_pipeline_or_page(name) ? 0 : s->walk.mentions;
	}
	file_table_add(s->table, name, &record);
	return S_ISLNK(st.st_mode) ? links_add(&s->links, &s->files, name, e) : 0;
}

/* Adds the files of a list from the offset `at` on, while submodules and links extend the list. */
static int add_listed_sources(struct source_reader *s, const struct buf *names, size_t at,
                              struct err *e)
{
	char name[PATH_MAX];

	s->files.is_all_ignored = names == &s->files.ignored;
	while (at < names->len) {
		const size_t size = strlen(names->data + at) + 1;

		if (size > sizeof(name))
			return err_set(e, ENAMETOOLONG, "'%.100s...' is too long",
			               names->data + at);
		memcpy(name, names->data + at, size);
		at += size;
		if (add_source(s, name, e) < 0 ||
		    (at == names->len && links_list_targets(&s->links, &s->files, e) < 0))
			return -1;
	}
	s->files.is_all_ignored = false;
	return 0;
}

static int add_sources_of_path(struct source_reader *s, const char *path, struct err *e)
{
	const struct span exclusions = s->scan->exclusions;
	const size_t names_at = s->files.names.len, ignored_at = s->files.ignored.len;

	if (strpbrk(path, "*!:") != NULL && access(path, F_OK) < 0)
		return err_set(
		    e, ENOENT,
		    "'%s' does not exist; patterns work only in exclusions, such as ':!*.md'",
		    path);
	if (git_list_files(&s->files, path, exclusions, e) < 0)
		return -1;
	if (s->files.names.len == names_at && s->files.ignored.len == ignored_at)
		return err_set(e, ENOENT, "'%s' has no file that counts as an input; use --file",
		               path);
	git_list_enclosing_commits(&s->files, path);
	links_set_root(&s->links, path);
	return add_listed_sources(s, &s->files.names, names_at, e) < 0
	           ? -1
	           : add_listed_sources(s, &s->files.ignored, ignored_at, e);
}

static int add_git_sources(const struct source_scan *scan, struct file_table *to, struct err *e)
{
	struct source_reader s = {.walk.has_execute_bit = true,
	                          .scan = scan,
	                          .files.outputs = scan->outputs,
	                          .table = to};
	int r = 0;

	fast_hash_enable_for(UINT64_MAX);
	contents_begin(&s.walk);
	/* With exclusions, even a link within the paths may lead to files that are not listed. */
	for (size_t i = 0; scan->exclusions.len == 0 && scan->paths[i] != NULL; i++)
		links_note_listed(&s.links, scan->paths[i]);
	if (scan->paths[0] == NULL) /* As in git, exclusions alone apply to this directory. */
		r = add_sources_of_path(&s, ".", e);
	for (size_t i = 0; r == 0 && scan->paths[i] != NULL; i++)
		r = add_sources_of_path(&s, scan->paths[i], e);
	if (r == 0)
		r = buf_ok(&s.files.commits, e);
	/* A build may check out the recorded commit, whatever files a submodule has now. */
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&s.files.commits), &name);)
		file_table_add(to, name, &(struct file_record){0});
	links_done(&s.links);
	git_listing_done(&s.files);
	return r < 0 ? err_wrap(e, "--git") : 0;
}

int sources_scan(const struct source_scan *scan, struct file_table *ret, struct err *e)
{
	const int r = scan->has_git ? add_git_sources(scan, ret, e) : 0;

	if (r == 0 && scan->command != NULL)
		sources_add_command(scan, ret);
	file_table_index(ret);
	return r;
}
