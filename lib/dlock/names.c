#include "dlock/names.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "dlock/lock.h"
#include "os/file.h"

int lock_names_parse(struct lock_names *n, const char *list, struct err *e)
{
	int r = 0;

	*n = (struct lock_names){0};
	for (struct span rest = span_str(list); rest.p != NULL;) {
		const struct span name = span_cut(&rest, ',');

		buf_printf(&n->text, "%.*s%c", (int)name.len, name.p, '\0');
	}
	buf_sort_names(&n->text);
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&n->text), &name);) {
		r = n->count < LOCK_NAMES_MAX
		        ? lock_check_name(name, e)
		        : err_set(e, EINVAL, "more than %d locks at once", LOCK_NAMES_MAX);
		if (r == 0)
			n->name[n->count++] = name;
	}
	if (r == 0 && buf_ok(&n->text, e) == 0)
		return 0;
	lock_names_done(n);
	return -1;
}

struct resolved_name {
	const char *name;
	char key[PATH_MAX]; /* The real path, or the name if it is no path. */
	struct stat file;   /* Zeroed if the name is no path. */
};

/* A missing file is created, as its lock would do, because only existing files have a real path. */
static void resolve_lock_name(const char *name, struct resolved_name *ret)
{
	*ret = (struct resolved_name){.name = name};
	if (lock_name_is_path(name) && stat(name, &ret->file) < 0)
		file_close(&io_os, open(name, O_RDONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC, 0666));
	if (!lock_name_is_path(name) || stat(name, &ret->file) < 0 ||
	    realpath(name, ret->key) == NULL)
		snprintf(ret->key, sizeof(ret->key), "%s", name);
}

static int compare_resolved_names(const void *a, const void *b)
{
	return strcmp(((const struct resolved_name *)a)->key,
	              ((const struct resolved_name *)b)->key);
}

static bool repeats_earlier_file(const struct resolved_name *all, const struct resolved_name *r)
{
	for (; r->file.st_mode != 0 && all < r; all++)
		if (all->file.st_dev == r->file.st_dev && all->file.st_ino == r->file.st_ino)
			return true;
	return false;
}

void lock_names_order_paths(struct lock_names *n)
{
	struct resolved_name all[LOCK_NAMES_MAX] = {{0}};
	const size_t count = n->count;

	for (size_t i = 0; i < count; i++)
		resolve_lock_name(n->name[i], &all[i]);
	qsort(all, count, sizeof(all[0]), compare_resolved_names);
	n->count = 0;
	for (size_t i = 0; i < count; i++)
		if (!repeats_earlier_file(all, &all[i]))
			n->name[n->count++] = all[i].name;
}

void lock_names_done(struct lock_names *n)
{
	buf_done(&n->text);
	*n = (struct lock_names){0};
}
