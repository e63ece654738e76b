#include "tool/helper.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "os/proc/proc.h"
#include "os/wait.h"
#include "tool/tool.h"

/* Stores the directory of the running program in dir, without a trailing slash. */
static int own_dir(char dir[PATH_MAX], struct err *e)
{
	ssize_t n = readlink("/proc/self/exe", dir, PATH_MAX - 1);
	char *slash;

	if (n < 0)
		return err_sys(e, "readlink '/proc/self/exe'");
	dir[n] = '\0';
	slash = strrchr(dir, '/');
	if (slash == NULL)
		return err_set(e, ENOENT, "'%s' is not an absolute path", dir);
	*slash = '\0';
	return 0;
}

/*
 * Searches for a program in `places`, which are relative to the directory of the running program.
 * Returns 1 and sets *path if it is found, 0 if not, or -1 on error.
 */
static int find_program(const char *name, const char *const *places, struct buf *path,
                        struct err *e)
{
	char dir[PATH_MAX];

	if (own_dir(dir, e) < 0)
		return -1;
	for (; *places != NULL; places++) {
		buf_clear(path);
		buf_printf(path, "%s%s/%s%c", dir, *places, name, '\0');
		if (buf_ok(path, e) < 0)
			return -1;
		if (access(path->data, X_OK) == 0)
			return 1;
	}
	return 0;
}

int tool_sibling_path(const char *name, struct buf *path, struct err *e)
{
	static const char *const places[] = {"", "/../../bin", "/../bin", NULL};
	int n = find_program(name, places, path, e);

	if (n != 0)
		return n < 0 ? -1 : 0;
	return err_set(e, ENOENT, "the program '%s' is not installed beside '%s'", name,
	               tool_name());
}

int tool_helper_path(const char *name, struct buf *path, struct err *e)
{
	static const char *const places[] = {"/../libexec/shoal", "/../libexec", NULL};
	int n = find_program(name, places, path, e);
	char dir[PATH_MAX];

	if (n != 0)
		return n < 0 ? -1 : 0;
	if (own_dir(dir, e) < 0)
		return -1;
	return err_set(e, ENOENT, "the helper program '%s' is not in '%s%s' nor in '%s%s'", name,
	               dir, places[0], dir, places[1]);
}

int tool_data_path(const char *name, struct buf *path, struct err *e)
{
	char dir[PATH_MAX];

	if (own_dir(dir, e) < 0)
		return -1;
	buf_printf(path, "%s/../share/shoal/%s%c", dir, name, '\0');
	return buf_ok(path, e);
}

int tool_run_helper(const char *name, char **argv, int in, int out)
{
	struct proc_fd fds[2];
	struct proc_spec spec = {.argv = argv, .fds = fds, .watchdog = true};
	struct buf path = {0};
	struct proc p = {.pidfd = -1};
	struct err e;
	int status;

	if (tool_helper_path(name, &path, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	argv[0] = path.data;
	if (in >= 0)
		fds[spec.fd_count++] = (struct proc_fd){in, STDIN_FILENO};
	if (out >= 0)
		fds[spec.fd_count++] = (struct proc_fd){out, STDOUT_FILENO};
	if (proc_start(&p, &spec, &e) < 0 || proc_wait(&p, NULL, WAIT_FOREVER, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	status = p.code;
	proc_done(&p);
	buf_done(&path);
	return status;
}
