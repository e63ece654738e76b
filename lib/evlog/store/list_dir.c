/* list_dir: lists the names in a directory of the store. */
#include <dirent.h>
#include <string.h>
#include <unistd.h>

#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

int store_list_dir(int dir, struct buf *names, struct err *e)
{
	struct dirent *d;
	int fd = untrusted_open_dir(&io_os, dir, ".", e);
	DIR *list = fd < 0 ? NULL : fdopendir(fd);

	if (list == NULL) {
		if (fd >= 0)
			close(fd);
		return fd < 0 ? -1 : err_sys(e, "list a directory");
	}
	while ((d = readdir(list)) != NULL)
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0)
			buf_add(names, d->d_name, strlen(d->d_name) + 1);
	closedir(list);
	return buf_ok(names, e);
}
