#include "os/mount/inode.h"

#include <fcntl.h>
#include <linux/stat.h> /* musl has struct statx since 1.2.5 */
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

int inode_get(int fd, struct inode_id *ret, struct err *e)
{
	struct statx s;

	if (syscall(SYS_statx, fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &s) < 0)
		return err_sys(e, "stat a directory");
	*ret = (struct inode_id){.number = s.stx_ino,
	                         .device = makedev(s.stx_dev_major, s.stx_dev_minor)};
	if ((s.stx_mask & STATX_BTIME) != 0 && s.stx_btime.tv_sec > 0)
		ret->birth_ns = (uint64_t)s.stx_btime.tv_sec * 1000000000 + s.stx_btime.tv_nsec;
	return 0;
}

bool inode_is_same(const struct inode_id *a, const struct inode_id *b)
{
	if (a->number == 0 || a->number != b->number)
		return false;
	if (a->birth_ns != 0 && b->birth_ns != 0)
		return a->birth_ns == b->birth_ns;
	return a->device == b->device;
}
