/* output_paths: decides which paths can be outputs, and which files are in them. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "contents.h"
#include "os/access/untrusted.h"
#include "os/local_path.h"
#include "outputs.h"
#include "tool/out.h"

const char *path_below(const char *path, const char *dir)
{
	const size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

	return strncmp(path, dir, len) == 0 && (path[len] == '/' || path[len] == '\0') ? path + len
	                                                                               : NULL;
}

bool outputs_contain(const struct output_list *list, const char *cwd, const char *path)
{
	const char *rest = path_below(path, cwd);

	for (size_t i = 0; rest != NULL && i < list->count; i++)
		if (path_below(rest, list->path[i] + strlen(".")) != NULL)
			return true;
	return false;
}

bool outputs_contain_target(const struct output_list *list, const char *path)
{
	char cwd[PATH_MAX], target[PATH_MAX];

	return list->count > 0 && getcwd(cwd, sizeof(cwd)) != NULL &&
	       realpath(path, target) != NULL && outputs_contain(list, cwd, target);
}

/* Returns "." or "./a/b" in new memory, or NULL if the path may leave the current directory. */
static char *normalize_path(const char *text)
{
	char *cwd = text[0] == '/' ? getcwd(NULL, 0) : NULL;
	const char *pwd = tool_env("PWD");
	const char *rest = text[0] != '/' ? text : cwd != NULL ? path_below(text, cwd) : NULL;
	struct stat named, real;
	struct buf path = {0};

	free(cwd);
	if (rest == NULL && pwd != NULL && stat(pwd, &named) == 0 && stat(".", &real) == 0 &&
	    is_same_file(&named, &real))
		rest = path_below(text, pwd);
	if (rest == NULL)
		return NULL;
	buf_add_char(&path, '.');
	for (struct span parts = span_str(rest); parts.len > 0;) {
		const struct span part = span_cut(&parts, '/');

		if (span_is(part, span_str(".."))) {
			buf_done(&path);
			return NULL;
		}
		if (!span_has_prefix(span_str("."), part))
			buf_printf(&path, "/%.*s", (int)part.len, part.p);
	}
	buf_add_char(&path, '\0');
	out_check_memory(&path);
	return path.data;
}

int output_open_parent(int root, const char *path, bool creates, const char **ret_name,
                       struct err *e)
{
	struct span rest = span_str(path);
	int dir = file_open_dir(&io_os, root, ".", e);

	*ret_name = strrchr(path, '/') + 1;
	for ((void)span_cut(&rest, '/'); dir >= 0 && rest.p != *ret_name;) {
		const struct span part = span_cut(&rest, '/');
		const int parent = dir;
		char name[NAME_MAX + 2];

		snprintf(name, sizeof(name), "%.*s", (int)part.len, part.p);
		if (creates)
			(void)mkdirat(parent, name, 0777);
		dir = untrusted_open_dir(&io_os, parent, name, e);
		close(parent);
	}
	return dir;
}

static void insert_sorted_output(struct output_list *list, char *path, bool is_optional)
{
	size_t i = list->count++;

	for (; i > 0 && strcmp(list->path[i - 1], path) > 0; i--) {
		list->path[i] = list->path[i - 1];
		list->is_optional[i] = list->is_optional[i - 1];
	}
	list->path[i] = path;
	list->is_optional[i] = is_optional;
}

/* Nested outputs are merged into the outermost, which is optional only if all of them are. */
void outputs_parse_option(struct output_list *list, const struct opts *o, bool is_optional)
{
	char *path = normalize_path(o->arg);
	const char *name;
	size_t kept = 0;
	struct err e;
	int parent;

	if (path == NULL || strcmp(path, ".") == 0)
		opts_bad(o, "'%s' is not below the current directory", o->arg);
	if (local_path_check(o->arg, &e) < 0)
		opts_bad(o, "%s", e.msg);
	parent = output_open_parent(AT_FDCWD, path, false, &name, &e);
	if (parent < 0 && e.code == EOPNOTSUPP)
		opts_bad(o, "%s; name the real path, which must be below the current directory",
		         e.msg);
	file_close(&io_os, parent);
	for (size_t i = 0; i < list->count; i++)
		if (path_below(path, list->path[i]) != NULL) {
			list->is_optional[i] &= is_optional;
			free(path);
			return;
		}
	for (size_t i = 0; i < list->count; i++)
		if (path_below(list->path[i], path) != NULL) {
			is_optional &= list->is_optional[i];
			free(list->path[i]);
		} else {
			list->is_optional[kept] = list->is_optional[i];
			list->path[kept++] = list->path[i];
		}
	if (kept == OUTPUTS_MAX)
		opts_bad(o, "given more than %d times", OUTPUTS_MAX);
	list->count = kept;
	insert_sorted_output(list, path, is_optional);
}

/* The input is compared both as it is written, since it may be missing, and with links resolved. */
void outputs_check_input(const struct output_list *list, const char *input)
{
	char *real = list->count > 0 ? realpath(input, NULL) : NULL;
	char *cwd = real != NULL ? getcwd(NULL, 0) : NULL;
	char *forms[] = {list->count > 0 && input[0] != '\0' ? normalize_path(input) : NULL,
	                 cwd == NULL ? NULL
	                             : normalize_path(path_below(cwd, real) != NULL ? "." : real)};

	for (size_t k = 0; k < 2; k++) {
		for (size_t i = 0; forms[k] != NULL && i < list->count; i++)
			if (path_below(forms[k], list->path[i]) != NULL)
				tool_usage("--output '%s' contains the input '%s', which a restore "
				           "would replace",
				           list->path[i] + 2, input);
			else if (path_below(list->path[i], forms[k]) != NULL)
				tool_usage(
				    "--output '%s' is inside the input '%s', so each run would "
				    "change the key; name only the files that the command reads, "
				    "or use --git",
				    list->path[i] + 2, input);
		free(forms[k]);
	}
	free(real);
	free(cwd);
}
