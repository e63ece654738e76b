#include "git.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "contents.h"
#include "os/proc/coproc.h"

#define NAMES_MAX ((size_t)256 << 20) /* Bytes of all file names together. */

static int read_git_output(const char *const *argv, struct buf *ret, struct err *e)
{
	/* git sets these variables for its hooks, but they are wrong in any other directory. */
	static const char *const env[] = {"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", NULL};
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
		text = span_cut(&(struct span){git.err.data, git.err.len}, '\n');
		err_set(e, EIO, "git has failed with exit status %d: %.*s", git.command.proc.code,
		        (int)text.len, text.len > 0 ? text.p : "");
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

/* `listed` has the names that git has printed in the absolute directory `dir`. */
static int add_listed_names(const char *dir, struct span listed, const struct output_list *outputs,
                            struct buf *names, struct err *e)
{
	char cwd[PATH_MAX], store[PATH_MAX], path[2 * PATH_MAX];
	const bool has_store = store_directory() != NULL &&
	                       realpath(store_directory(), store) != NULL &&
	                       path_below(dir, store) == NULL;

	if (getcwd(cwd, sizeof(cwd)) == NULL)
		return err_sys(e, "find the current directory");
	while (listed.len > 0) {
		const struct span name = span_cut(&listed, '\0');

		if (span_is(name, span_str("./")))
			return err_set(e, ENOENT, "the submodule '%s' is not checked out", dir);
		snprintf(path, sizeof(path), "%s/%.*s", strcmp(dir, "/") == 0 ? "" : dir,
		         (int)name.len, name.p);
		if (!is_in_output(outputs, cwd, path) &&
		    !(has_store && path_below(path, store) != NULL))
			add_relative_path(names, cwd, path);
	}
	return buf_ok(names, e);
}

/* git runs in the directory of the path, which may belong to a submodule or another repository. */
int git_list_files(const char *path, enum git_selection selection,
                   const struct output_list *outputs, struct buf *names, struct err *e)
{
	char dir[PATH_MAX];
	const char *only = ".", *others = selection == GIT_TRACKED ? "--no-others" : "--others";
	struct buf listed = {0};
	struct stat st;
	int r;

	if (realpath(path, dir) == NULL || stat(dir, &st) < 0)
		return err_sys(e, "find '%s'", path);
	if (!S_ISDIR(st.st_mode)) {
		only = strrchr(dir, '/') + 1;
		dir[only - 1 - dir] = '\0';
	}
	r = read_git_output((const char *[]){"git", "-C", dir[0] != '\0' ? dir : "/",
	                                     "--literal-pathspecs", "ls-files", "-z", "--cached",
	                                     others, "--exclude-standard",
	                                     "--exclude=.dcache-restore-*", "--", only, NULL},
	                    &listed, e);
	if (r == 0)
		r = add_listed_names(dir, buf_span(&listed), outputs, names, e);
	buf_done(&listed);
	return r;
}
