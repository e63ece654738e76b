/* supervisor_dir: the working directory of an attempt. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/json.h"
#include "sagarun/run/supervisor.h"

/*
 * The next worker of a job may have another directory, in which the relative paths of a check or
 * undo would name other files.  If the step's directory is gone, so are its files.
 */
static bool enter_dir_of_run(const struct supervisor *w)
{
	const struct span json = w->place->journal->steps[w->end.step].dir;
	struct buf dir = {0};
	bool is_entered;

	if (w->end.phase == SAGA_RUN || !w->place->journal->trusts_dirs || json.len == 0)
		return false;
	is_entered = json_unescape(&dir, json.p + 1, json.len - 2, &(struct err){0}) == 0;
	buf_add_char(&dir, '\0');
	is_entered = is_entered && !dir.failed && chdir(dir.data) == 0;
	buf_done(&dir);
	return is_entered;
}

/* A script's trap often removes the directory in which the script has named an undo. */
static void create_missing_dirs(struct supervisor *w, char *path)
{
	for (char *end = path; *end != '\0';) {
		char separator;

		end += 1 + strcspn(end + 1, "/");
		separator = *end;
		*end = '\0';
		w->created_dirs += mkdir(path, 0700) == 0;
		*end = separator;
	}
}

void supervisor_remove_created_dirs(struct supervisor *w)
{
	char *path = w->created_dirs > 0 ? getcwd(NULL, 0) : NULL;

	for (; path != NULL && w->created_dirs > 0 && rmdir(path) == 0; w->created_dirs--)
		*strrchr(path, '/') = '\0';
	w->created_dirs = 0;
	free(path);
}

static int enter_step_dir(struct supervisor *w, char *path, struct err *e)
{
	if (w->end.phase == SAGA_UNDO && w->place->journal->def->script && access(path, F_OK) < 0)
		create_missing_dirs(w, path);
	return chdir(path) < 0 ? err_sys(e, "change directory to '%s'", path) : 0;
}

int supervisor_change_dir(struct supervisor *w, const struct call_context *x, struct err *e)
{
	const char *begun = w->place->journal->dir.data;
	const char *own = supervisor_step_def(w)->dir;
	struct buf dir = {0};
	int r = !enter_dir_of_run(w) && begun[0] != '\0' && chdir(begun) < 0
	            ? err_sys(e, "change directory to '%s'", begun)
	            : 0;

	if (r == 0 && own != NULL)
		r = call_expand_string(&dir, x, w->end.step, own, e) < 0
		        ? -1
		        : enter_step_dir(w, dir.data, e);
	buf_done(&dir);
	if (r < 0 && e->code == ENOENT)
		e->code = EIO; /* The directory may exist later, so allow a retry. */
	return r;
}
