#include "git.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/count.h"
#include "base/text.h"
#include "contents.h"
#include "os/proc/coproc.h"

#define NAMES_MAX       ((size_t)512 << 20) /* Bytes of all file names and their fields together. */
#define PATHSPECS_MAX   100 /* For one call of git.  This exceeds the limit for --git. */
#define JOINED_PATH_MAX ((size_t)2 * PATH_MAX)

/* Dependencies, caches, logs, test reports and editor files.  dcache-builds(7) has this list. */
static const char *const never_inputs[] = {
    "node_modules", "__pycache__", ".*cache",      ".gradle",  ".turbo",    ".gitlab-ci-local",
    "*.log",        "meson-logs",  "coverage.out", "coverage", ".coverage", "junit.xml",
    ".idea",        ".vscode",     ".DS_Store",    ".*.sw?",   "*~",        ".git"};

enum git_selection { GIT_TRACKED, GIT_NOT_IGNORED, GIT_UNTRACKED };

/* All lines of git's message are kept, because advice such as safe.directory follows the first. */
static void describe_git_failure(const struct coproc *git, struct err *e)
{
	struct buf text = {0};

	for (struct span rest = buf_span(&git->err), line; span_next_line(&rest, &line);) {
		(void)span_take_prefix(&line, "\t");
		if (line.len > 0)
			buf_printf(&text, " %.*s", (int)line.len, line.p);
	}
	err_set(e, EIO, "git has failed with exit status %d:%.*s", git->command.proc.code,
	        (int)text.len, text.len > 0 ? text.data : "");
	buf_done(&text);
}

static int start_git(struct coproc *git, const char *const *argv, struct err *e)
{
	/* git sets these variables for its hooks, but they are wrong for our calls. */
	static const char *const env[] = {"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE",
	                                  "GIT_LITERAL_PATHSPECS", NULL};
	const struct coproc_spec spec = {
	    .argv = (char *const *)(uintptr_t)argv, .env = env, .keep_stderr = true};

	*git = (struct coproc){0};
	return coproc_start(git, &spec, e);
}

static int finish_git(struct coproc *git, struct buf *ret, struct err *e)
{
	const int64_t deadline_ns = time_limit_end_ns();
	struct span text = {0};
	enum coproc_result result = coproc_read_rest(git, NAMES_MAX, &text, deadline_ns, e);

	buf_add(ret, text.p, text.len);
	if (result > COPROC_TIMEOUT)
		result = coproc_wait(git, deadline_ns, e);
	if (result == COPROC_TIMEOUT) {
		err_set(e, ETIMEDOUT, "the time in DEADLINE has passed");
	} else if (result == COPROC_READY && git->command.proc.code != 0) {
		describe_git_failure(git, e);
		result = COPROC_FAILED;
	}
	coproc_done(git);
	return result == COPROC_READY ? buf_ok(ret, e) : -1;
}

static int read_git_output(const char *const *argv, struct buf *ret, struct err *e)
{
	struct coproc git;

	return start_git(&git, argv, e) < 0 ? -1 : finish_git(&git, ret, e);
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

static bool has_entry(int parent, const char *dir, const char *name)
{
	char path[JOINED_PATH_MAX + NAME_MAX + 2];

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return faccessat(parent, path, F_OK, 0) == 0;
}

/* Meson tags its build directory as a cache, although that directory holds the build's options. */
static bool is_marked_directory(int parent, const char *dir)
{
	return has_entry(parent, dir, "pyvenv.cfg") || has_entry(parent, dir, ".dcache-size") ||
	       (has_entry(parent, dir, "CACHEDIR.TAG") && !has_entry(parent, dir, "build.ninja"));
}

bool git_is_never_input(int parent, const char *name)
{
	for (size_t i = 0; i < COUNT(never_inputs); i++)
		if (fnmatch(never_inputs[i], name, 0) == 0)
			return true;
	return is_marked_directory(parent, name);
}

/*
 * Returns true if a directory in `path`, after its first `from` bytes, is marked.  The names from
 * git are sorted, so `last` spares most checks: it holds the previous path, or its marked
 * directory.
 */
static bool is_in_marked_directory(const char *path, size_t from, char last[JOINED_PATH_MAX])
{
	const size_t known = common_directory_length(path, last);

	if (known > 0 && last[known] == '\0')
		return true;
	memcpy(last, path, strlen(path) + 1);
	for (char *p = last + (known > from ? known : from); (p = strchr(p + 1, '/')) != NULL;) {
		*p = '\0';
		if (is_marked_directory(AT_FDCWD, last))
			return true;
		*p = '/';
	}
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

/* Joins an absolute directory and a name that may begin with "../". */
static void join_listed_name(char ret[JOINED_PATH_MAX], const char *dir, struct span name)
{
	size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

	while (len > 0 && span_take_prefix(&name, "../"))
		len = (size_t)((const char *)memrchr(dir, '/', len) - dir);
	snprintf(ret, JOINED_PATH_MAX, "%.*s/%.*s", (int)len, dir, (int)name.len, name.p);
}

/* `entries` is the output of git in the absolute directory `dir`. */
static int add_listed_names(struct git_listing *l, const char *dir, struct span entries,
                            enum git_selection selection, struct err *e)
{
	char cwd[PATH_MAX], store[PATH_MAX], path[JOINED_PATH_MAX], last[JOINED_PATH_MAX] = "";
	const bool has_store = store_directory() != NULL &&
	                       realpath(store_directory(), store) != NULL &&
	                       path_below(dir, store) == NULL;
	struct buf *to = selection == GIT_UNTRACKED || l->is_all_ignored ? &l->ignored : &l->names;

	if (getcwd(cwd, sizeof(cwd)) == NULL)
		return err_sys(e, "find the current directory");
	while (entries.len > 0) {
		struct span name = span_cut(&entries, '\0');
		const struct span commit = cut_entry_fields(&name);
		const size_t at = to->len;

		if (span_is(name, span_str("./")))
			return err_set(e, ENOENT, "the submodule '%s' is not checked out", dir);
		join_listed_name(path, dir, name);
		if (outputs_contain(l->outputs, cwd, path) ||
		    (has_store && path_below(path, store) != NULL) ||
		    (selection == GIT_UNTRACKED &&
		     is_in_marked_directory(path, common_directory_length(path, dir), last)))
			continue;
		add_relative_path(to, cwd, path);
		if (commit.len > 0 && to == &l->names && !to->failed)
			buf_printf(&l->commits, "%s (commit %.*s)%c", to->data + at,
			           (int)commit.len, commit.p, '\0');
	}
	return buf_ok(to, e) < 0 ? -1 : buf_ok(&l->commits, e);
}

static void add_literal_pathspec(struct buf *pathspecs, const char *path)
{
	buf_printf(pathspecs, ":(literal)%s%c", path, '\0');
}

static int start_listing(struct coproc *git, const char *dir, struct span pathspecs,
                         enum git_selection selection, struct err *e)
{
	const char *argv[16 + 2 * COUNT(never_inputs) + PATHSPECS_MAX] = {
	    "git", "-C", dir[0] != '\0' ? dir : "/",   "ls-files",
	    "-z",  "-t", "--exclude=.dcache-restore-*"};
	size_t count = 0;

	while (argv[count] != NULL)
		count++;
	if (selection != GIT_TRACKED)
		argv[count++] = "--others";
	if (selection != GIT_UNTRACKED) {
		argv[count++] = "--stage";
		argv[count++] = "--exclude-standard";
	}
	for (size_t i = 0; selection == GIT_UNTRACKED && i < COUNT(never_inputs); i++) {
		argv[count++] = "--exclude";
		argv[count++] = never_inputs[i];
	}
	argv[count++] = "--";
	for (const char *p = NULL; span_next_name(pathspecs, &p);)
		argv[count++] = p;
	return start_git(git, argv, e);
}

static int finish_listing(struct git_listing *l, struct coproc *git, const char *dir,
                          enum git_selection selection, struct err *e)
{
	struct buf entries = {0};
	const int r = finish_git(git, &entries, e) < 0
	                  ? -1
	                  : add_listed_names(l, dir, buf_span(&entries), selection, e);

	buf_done(&entries);
	return r;
}

/* Removes the names after `from` that `known` has too.  git lists both in the same order. */
static void remove_known_names(struct buf *names, size_t from, struct span known)
{
	struct span other = span_cut(&known, '\0');
	size_t len = from;

	for (size_t at = from, size; at < names->len; at += size) {
		const struct span name = span_str(names->data + at);

		size = name.len + 1;
		while (known.len > 0 && span_compare(other, name) < 0)
			other = span_cut(&known, '\0');
		if (!span_is(other, name)) {
			memmove(names->data + len, name.p, size);
			len += size;
		}
	}
	names->len = len;
}

/*
 * Runs git in the absolute directory `dir`, and frees the pathspecs.  The list of files that are
 * never inputs applies only to ignored files, which takes a second call.  The calls run together.
 */
static int list_in_directory(struct git_listing *l, const char *dir, struct buf *pathspecs,
                             struct err *e)
{
	const size_t names_at = l->names.len, ignored_at = l->ignored.len;
	struct coproc listed, untracked;
	int r = -1;

	if (buf_ok(pathspecs, e) == 0 &&
	    start_listing(&untracked, dir, buf_span(pathspecs), GIT_UNTRACKED, e) == 0) {
		if (start_listing(&listed, dir, buf_span(pathspecs), GIT_NOT_IGNORED, e) == 0 &&
		    finish_listing(l, &listed, dir, GIT_NOT_IGNORED, e) == 0)
			r = finish_listing(l, &untracked, dir, GIT_UNTRACKED, e);
		else
			coproc_done(&untracked);
	}
	if (r == 0)
		remove_known_names(
		    &l->ignored, ignored_at,
		    (struct span){span_offset(l->names.data, names_at), l->names.len - names_at});
	buf_done(pathspecs);
	return r;
}

void git_listing_done(struct git_listing *l)
{
	buf_done(&l->names);
	buf_done(&l->ignored);
	buf_done(&l->commits);
}

bool git_is_exclusion(const char *argument)
{
	struct span rest = span_str(argument), words;

	if (argument[0] != ':')
		return false;
	if (!span_take_prefix(&rest, ":("))
		return strspn(argument + 1, "/!^") > strspn(argument + 1, "/");
	for (words = span_cut(&rest, ')'); words.len > 0;)
		if (span_is(span_cut(&words, ','), span_str("exclude")))
			return true;
	return false;
}

bool git_is_root(const char *dir)
{
	return has_entry(AT_FDCWD, dir, ".git");
}

void git_find_root(char *path)
{
	while (path[0] != '\0' && !git_is_root(path))
		*strrchr(path, '/') = '\0';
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
		struct git_listing parent = {.outputs = l->outputs};
		struct buf pathspecs = {0};
		struct coproc git;
		struct err ignored;

		add_literal_pathspec(&pathspecs, root);
		*strrchr(root, '/') = '\0';
		/* git fails if no repository encloses this one, which is then not a submodule. */
		if (!pathspecs.failed &&
		    start_listing(&git, root, buf_span(&pathspecs), GIT_TRACKED, &ignored) == 0)
			(void)finish_listing(&parent, &git, root, GIT_TRACKED, &ignored);
		buf_done(&pathspecs);
		buf_add(&l->commits, parent.commits.data, parent.commits.len);
		git_listing_done(&parent);
	}
}
