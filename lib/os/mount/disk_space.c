#include "os/mount/disk_space.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

int disk_space_read(const char *path, struct disk_space *ret, struct err *e)
{
	struct statvfs st;
	struct stat file;

	if (statvfs(path, &st) < 0 || stat(path, &file) < 0)
		return err_sys(e, "get the free disk space of '%s'", path);
	/* NFS reports no file system id, so the device number is used instead. */
	*ret = (struct disk_space){.id = st.f_fsid != 0 ? st.f_fsid : file.st_dev,
	                           .used = (st.f_blocks - st.f_bfree) * st.f_frsize,
	                           .free = st.f_bavail * st.f_frsize,
	                           .files_used = st.f_files - st.f_ffree,
	                           .files_free = st.f_favail,
	                           .is_read_only = (st.f_flag & ST_RDONLY) != 0};
	return 0;
}
