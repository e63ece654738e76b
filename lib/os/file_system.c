/* file_system: detects network file systems, which other machines may share. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/vfs.h>

#include "base/count.h"
#include "os/file.h"

#define FUSE_MAGIC 0x65735546

/* Magic numbers of statfs(2); those that linux/magic.h lacks are from the drivers' sources. */
struct magic_type {
	uint32_t magic;
	const char *type;
};

static const struct magic_type remote_types[] = {
    {0x00006969, "nfs"},      {0xff534d42, "cifs"},   {0xfe534d42, "smb2"},
    {0x0000517b, "smb"},      {0x01021997, "9p"},     {0x00c36400, "ceph"},
    {0x5346414f, "afs"},      {0x6b414653, "afs"},    {0x01161970, "gfs2"},
    {0x7461636f, "ocfs2"},    {0x73757245, "coda"},   {0x0000564c, "ncp"},
    {0x0bd00bd0, "lustre"},   {0x47504653, "gpfs"},   {0x786f4256, "vboxsf"},
    {0xbacbacbc, "vmhgfs"},   {0x19830326, "beegfs"}, {0xaad7aaea, "panfs"},
    {0xbeefdead, "snfs"},     {0x61636673, "acfs"},   {0x7c7c6673, "prl_fs"},
    {0x20030528, "orangefs"},
};

/* Returns the statfs(2) magic number of the file system, or 0 if it is unknown. */
static uint32_t file_system_magic(int fd)
{
	struct statfs s;
	int r;

	do
		r = fstatfs(fd, &s);
	while (r < 0 && errno == EINTR);
	return r < 0 ? 0 : (uint32_t)s.f_type;
}

const char *file_remote_type(int fd)
{
	uint32_t magic = file_system_magic(fd);

	for (size_t i = 0; i < COUNT(remote_types); i++)
		if (remote_types[i].magic == magic)
			return remote_types[i].type;
	return NULL;
}

/* FUSE types, as named in /proc/self/mountinfo, whose files are stored on other machines. */
static const char *const fuse_types[] = {
    "virtiofs",      "fuse.sshfs",     "fuse.glusterfs",  "fuse.s3fs",      "fuse.juicefs",
    "fuse.rclone",   "fuse.gcsfuse",   "fuse.ceph-fuse",  "fuse.ceph",      "fuse.goofys",
    "fuse.mfs",      "fuse.moosefs",   "fuse.lizardfs",   "fuse.seaweedfs", "fuse.curlftpfs",
    "fuse.blobfuse", "fuse.blobfuse2", "fuse.mount-s3",   "fuse.smbnetfs",  "fuse.davfs",
    "fuse.ossfs",    "fuse.cvmfs2",    "fuse.vmhgfs-fuse"};

/*
 * Returns the file's FUSE type if it is in fuse_types, or NULL.  A line of /proc/self/mountinfo
 * looks like "36 35 98:0 /mnt1 /mnt2 rw,noatime master:1 - fuse.sshfs host: rw".
 */
static const char *find_fuse_type(int fd)
{
	const char *found = NULL;
	struct buf mounts = {0};
	struct err ignored;
	char device[32];
	struct stat st;

	if (fstat(fd, &st) < 0)
		return NULL;
	snprintf(device, sizeof(device), " %u:%u /", major(st.st_dev), minor(st.st_dev));
	(void)file_read(AT_FDCWD, "/proc/self/mountinfo", SIZE_MAX / 2, &mounts, &ignored);
	for (struct span rest = buf_span(&mounts), line; span_next_line(&rest, &line);)
		for (size_t i = 0; i < COUNT(fuse_types) && span_contains(line, device); i++) {
			char type[32];

			snprintf(type, sizeof(type), " - %s ", fuse_types[i]);
			if (span_contains(line, type))
				found = fuse_types[i];
		}
	buf_done(&mounts);
	return found;
}

const char *file_shared_type(int fd)
{
	return file_system_magic(fd) == FUSE_MAGIC ? find_fuse_type(fd) : file_remote_type(fd);
}

bool file_has_reliable_syncfs(int fd)
{
	struct utsname kernel;

	return file_system_magic(fd) != FUSE_MAGIC && file_remote_type(fd) == NULL &&
	       uname(&kernel) == 0 && strverscmp(kernel.release, "5.8") >= 0;
}
