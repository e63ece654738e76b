#include "os/mount/mount_id.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <linux/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"

#define UNIQUE_MOUNT_ID 0x4000u /* STATX_MNT_ID_UNIQUE, which older headers lack. */
#define NUMBER_AT       ((size_t)2 * CLOCK_BOOT_ID_SIZE)

static bool is_on_local_disk(int fd)
{
	struct statfs fs;
	const uint32_t magic = fstatfs(fd, &fs) == 0 ? (uint32_t)fs.f_type : 0;

	return magic == EXT4_SUPER_MAGIC || magic == XFS_SUPER_MAGIC || magic == BTRFS_SUPER_MAGIC;
}

bool mount_id_get(int fd, struct mount_id *ret)
{
	unsigned char boot[CLOCK_BOOT_ID_SIZE];
	struct err ignored;
	struct statx s;

	if (!is_on_local_disk(fd) ||
	    syscall(SYS_statx, fd, "", AT_EMPTY_PATH, UNIQUE_MOUNT_ID, &s) < 0 ||
	    (s.stx_mask & UNIQUE_MOUNT_ID) == 0 || clock_boot_id(boot, &ignored) < 0)
		return false;
	for (size_t i = 0; i < sizeof(boot); i++)
		text_put_hex(ret->text + 2 * i, boot[i], 2);
	text_put_hex(ret->text + NUMBER_AT, s.stx_mnt_id, MOUNT_ID_LEN - NUMBER_AT);
	return true;
}
