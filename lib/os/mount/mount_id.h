/*
 * mount_id: identifies one mount of a local file system during one boot.
 *
 * A crash or a detached disk loses unsynced writes, and the file system then has to be mounted
 * again.  An unchanged id therefore shows that neither has happened.  The converse does not hold:
 * bind mounts and containers have their own ids for the same file system.
 */
#ifndef SHOAL_OS_MOUNT_MOUNT_ID_H
#define SHOAL_OS_MOUNT_MOUNT_ID_H

#define MOUNT_ID_LEN 48

struct mount_id {
	char text[MOUNT_ID_LEN]; /* The boot id and the mount's number, in hexadecimal digits. */
};

/*
 * Gets the id of the mount through which fd was opened.  Returns false without /proc, before Linux
 * 6.8, which reuses the numbers of mounts, and on file systems other than ext4, XFS and Btrfs,
 * which may keep unsynced writes in another process or on another machine.
 */
bool mount_id_get(int fd, struct mount_id *ret);

#endif
