#include "git.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/text.h"
#include "contents.h"
#include "os/proc/coproc.h"

#define NAMES_MAX     ((size_t)512 << 20) /* Bytes of all file names and their fields together. */
#define PATHSPECS_MAX 100 /* For one call of git.  This exceeds the limit for --git. */

/* All lines of git's message are kept, because advice such as safe.directory follows the first. */
static void describe_git_failure(const struct coproc *git, struct err *e)
{
	struct buf text = {0};

	for (struct span rest = buf_span(&git->err), line; span_next_line(&rest, &line);) {
		if (span_has_prefix(line, span_str("\t")))
			(void)span_take(&line, 1);
		if (line.len > 0)
			buf_printf(&text, " %.*s", (int)line.len, line.p);
	}
	err_set(e, EIO, "git has failed with exit status %d:%.*s", git->command.proc.code,
	        (int)text.len, text.len > 0 ? text.data : "");
	buf_done(&text);
}

static int read_git_output(const char *const *argv, struct buf *ret, struct err *e)
{
	/* git sets these variables for its hooks, but they are wrong for our calls. */
	static const char *const env[] = {"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE",
	                                  "GIT_LITERAL_PATHSPECS", NULL};
	const struct coproc_spec spec = {
	    .argv = (char *const *)(uintptr_t)argv, .env = env, .keep_stderr = true};
	const int64_t deadline_ns = time_limit_end_ns();
	struct span text = {0};
	struct coproc git = {0};
	enum coproc_result result;

	if (coproc_start(&git, &spec, e) < 0)
		return -1;
	result = coproc_read_rest(&git, NAMES_MAX, &text, deadline_ns, e);
	buf_add(ret, text.p, text.len);
	if (result > COPROC_TIMEOUT)
		result = coproc_wait(&git, deadline_ns, e);
	if (result == COPROC_TIMEOUT) {
		err_set(e, ETIMEDOUT, "the time in DEADLINE has passed");
	} else if (result == COPROC_READY && git.command.proc.code != 0) {
		describe_git_failure(&git, e);
		result = COPROC_FAILED;
	}
	coproc_done(&git);
	return result == COPROC_READY ? buf_ok(ret, e) : -1;
}

int git_find_directory(struct buf *ret, struct err *e)
{
	buf_add_str(ret, "./");
	if (read_git_output((const char *[]){"git", "rev-parse", "--show-prefix", NULL}, ret, e) <
	    0)
		return -1;
	ret->data[ret->len - 1] = '\0';
	return 0;
}

uint64_t git_count_checkouts(void)
{
	const char *const argv[] = {"git",     "rev-list", "--walk-reflogs",
	                            "--count", "-E",       "--grep-reflog=^(checkout|reset|rebase)",
	                            "HEAD",    "--",       NULL};
	struct buf text = {0};
	struct err ignored;
	uint64_t count = 0;

	if (read_git_output(argv, &text, &ignored) == 0 && text.len > 0)
		(void)text_get_u64(text.data, text.len - 1, 0, UINT64_MAX, &count, &ignored);
	buf_done(&text);
	return count;
}

/* Appends the path that leads from the directory `from` to the file `to`.  Both are absolute. */
static void add_relative_path(struct buf *names, const char *from, const char *to)
{
	const size_t common = common_directory_length(from, to);

	for (const char *p = from + common; *p != '\0'; p++)
		if (p[0] == '/' && p[1] != '\0')
			buf_add_str(names, "../");
	buf_add_str(names, to[common] == '/' ? to + common + 1 : ".");
	buf_add_char(names, '\0');
}

static bool is_in_output(const struct output_list *outputs, const char *cwd, const char *path)
{
	const char *rest = path_below(path, cwd);

	for (size_t i = 0; rest != NULL && outputs != NULL && i < outputs->count; i++)
		if (path_below(rest, outputs->path[i] + strlen(".")) != NULL)
			return true;
	return false;
}

/*
 * Removes the status and the index's fields from an entry of `git ls-files -t --stage`.  Returns
 * the recorded commit if the entry is a submodule, and otherwise an empty span.
 */
static struct span cut_entry_fields(struct span *entry)
{
	struct span fields;

	if (span_is(span_cut(entry, ' '), span_str("?")))
		return (struct span){0};
	fields = span_cut(entry, '\t');
	return span_is(span_cut(&fields, ' '), span_str("160000")) ? span_cut(&fields, ' ')
	                                                           : (struct span){0};
}

#define JOINED_PATH_MAX ((size_t)2 * PATH_MAX)

/* Joins an absolute directory and a name that may begin with "../". */
static void join_listed_name(char ret[JOINED_PATH_MAX], const char *dir, struct span name)
{
	size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

	while (len > 0 && span_has_prefix(name, span_str("../"))) {
		(void)span_take(&name, strlen("../"));
		len = (size_t)((const char *)memrchr(dir, '/', len) - dir);
	}
	snprintf(ret, JOINED_PATH_MAX, "%.*s/%.*s", (int)len, dir, (int)name.len, name.p);
}

/* `entries` is the output of git in the absolute directory `dir`. */
static int add_listed_names(struct git_listing *l, const char *dir, struct span entries,
                            struct err *e)
{
	char cwd[PATH_MAX], store[PATH_MAX], path[JOINED_PATH_MAX];
	const bool has_store = store_directory() != NULL &&
	                       realpath(store_directory(), store) != NULL &&
	                       path_below(dir, store) == NULL;

	if (getcwd(cwd, sizeof(cwd)) == NULL)
		return err_sys(e, "find the current directory");
	while (entries.len > 0) {
		struct span name = span_cut(&entries, '\0');
		const struct span commit = cut_entry_fields(&name);
		const size_t at = l->names.len;

		if (span_is(name, span_str("./")))
			return err_set(e, ENOENT, "the submodule '%s' is not checked out", dir);
		join_listed_name(path, dir, name);
		if (is_in_output(l->outputs, cwd, path) ||
		    (has_store && path_below(path, store) != NULL))
			continue;
		add_relative_path(&l->names, cwd, path);
		if (commit.len > 0 && !l->names.failed)
			buf_printf(&l->commits, "%s (commit %.*s)%c", l->names.data + at,
			           (int)commit.len, commit.p, '\0');
	}
	return buf_ok(&l->names, e) < 0 ? -1 : buf_ok(&l->commits, e);
}

static void add_literal_pathspec(struct buf *pathspecs, const char *path)
{
	buf_printf(pathspecs, ":(literal)%s%c", path, '\0');
}

/* Runs git in the absolute directory `dir`, and frees the pathspecs. */
static int list_in_directory(struct git_listing *l, const char *dir, struct buf *pathspecs,
                             struct err *e)
{
	const char *others = l->selection == GIT_TRACKED ? "--no-others" : "--others";
	const char *argv[16 + PATHSPECS_MAX] = {"git",
	                                        "-C",
	                                        dir[0] != '\0' ? dir : "/",
	                                        "ls-files",
	                                        "-z",
	                                        "-t",
	                                        "--stage",
	                                        others,
	                                        "--exclude-standard",
	                                        "--exclude=.dcache-restore-*",
	                                        "--"};
	struct buf entries = {0};
	size_t count = 0;
	int r = buf_ok(pathspecs, e);

	while (argv[count] != NULL)
		count++;
	for (const char *p = NULL; r == 0 && span_next_name(buf_span(pathspecs), &p);)
		argv[count++] = p;
	if (r == 0)
		r = read_git_output(argv, &entries, e);
	if (r == 0)
		r = add_listed_names(l, dir, buf_span(&entries), e);
	buf_done(&entries);
	buf_done(pathspecs);
	return r;
}

void git_listing_done(struct git_listing *l)
{
	buf_done(&l->names);
	buf_done(&l->commits);
}

bool git_is_exclusion(const char *argument)
{
	struct span rest = span_str(argument), words;

	if (argument[0] != ':')
		return false;
	if (argument[1] != '(')
		return strspn(argument + 1, "/!^") > strspn(argument + 1, "/");
	(void)span_take(&rest, strlen(":("));
	for (words = span_cut(&rest, ')'); words.len > 0;)
		if (span_is(span_cut(&words, ','), span_str("exclude")))
			return true;
	return false;
}

void git_find_root(char *path)
{
	char entry[PATH_MAX + sizeof("/.git")];

	for (; path[0] != '\0'; *strrchr(path, '/') = '\0') {
		snprintf(entry, sizeof(entry), "%s/.git", path);
		if (access(entry, F_OK) == 0)
			return;
	}
}

static bool is_same_repository(const char *a, const char *b)
{
	char root_a[PATH_MAX], root_b[PATH_MAX];

	memcpy(root_a, a, strlen(a) + 1);
	memcpy(root_b, b, strlen(b) + 1);
	git_find_root(root_a);
	git_find_root(root_b);
	return strcmp(root_a, root_b) == 0;
}

/*
 * git runs in the directory of the path, which may belong to a submodule or another repository.
 * With exclusions it runs in the current directory, to which they are relative.
 */
int git_list_files(struct git_listing *l, const char *path, struct span exclusions, struct err *e)
{
	char dir[PATH_MAX], cwd[PATH_MAX];
	struct buf pathspecs = {0};
	const char *only = ".";
	struct stat st;

	if (realpath(path, dir) == NULL || stat(dir, &st) < 0 || realpath(".", cwd) == NULL)
		return err_sys(e, "find '%s'", path);
	if (exclusions.len > 0 && is_same_repository(dir, cwd)) {
		add_literal_pathspec(&pathspecs, dir);
		/*
		 * git skips the common prefix of the paths in exclusions too, so that
		 * `src/ :!doc/a` omits src/a.  A second path, which matches no file, leaves no
		 * common prefix.
		 */
		buf_add(&pathspecs, ":/.git", sizeof(":/.git"));
		buf_add(&pathspecs, exclusions.p, exclusions.len);
		return list_in_directory(l, cwd, &pathspecs, e);
	}
	if (!S_ISDIR(st.st_mode)) {
		only = strrchr(dir, '/') + 1;
		dir[only - 1 - dir] = '\0';
	}
	add_literal_pathspec(&pathspecs, only);
	return list_in_directory(l, dir, &pathspecs, e);
}

int git_list_paths(struct git_listing *l, const char *root, struct span paths, struct err *e)
{
	while (paths.len > 0) {
		struct buf pathspecs = {0};

		for (size_t i = 0; i < PATHSPECS_MAX && paths.len > 0; i++)
			add_literal_pathspec(&pathspecs, span_cut(&paths, '\0').p);
		if (list_in_directory(l, root, &pathspecs, e) < 0)
			return -1;
	}
	return 0;
}

void git_list_enclosing_commits(struct git_listing *l, const char *path)
{
	char root[PATH_MAX], cwd[PATH_MAX];

	if (realpath(path, root) == NULL || realpath(".", cwd) == NULL)
		return;
	for (git_find_root(root); path_below(cwd, root) == NULL; git_find_root(root)) {
		struct git_listing parent = {.selection = GIT_TRACKED};
		struct buf pathspecs = {0};
		struct err ignored;

		add_literal_pathspec(&pathspecs, root);
		*strrchr(root, '/') = '\0';
		/* git fails if no repository encloses this one, which is then not a submodule. */
		(void)list_in_directory(&parent, root, &pathspecs, &ignored);
		buf_add(&l->commits, parent.commits.data, parent.commits.len);
		git_listing_done(&parent);
	}
}
