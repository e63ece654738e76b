#include "os/lock/dir_lock.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "os/mount/tmpfiles.h"

int dir_lock(int dir, const char *path, const char *program, struct err *e)
{
	char text[16];
	int n = snprintf(text, sizeof(text), "%ld\n", (long)getpid());
	int lock = untrusted_open(&io_store, dir, "lock", O_RDWR | O_CREAT, 0600, e);
	struct stat st;
	int r;

	if (lock < 0)
		return -1;
	r = file_try_lock(lock, 0, FILE_LOCK_EXCLUSIVE, e);
	if (r == 0)
		r = err_set(e, DIR_LOCK_BUSY, "another %s uses '%s'", program, path);
	if (r < 0) {
		file_close(&io_os, lock);
		return -1;
	}
	/* The directory itself is not locked, because scripts may use flock(1) on it. */
	if (fstat(lock, &st) == 0 && st.st_nlink == 1)
		tmpfiles_keep_file(lock, &st);
	/* The pid is only for people; the lock works without it. */
	if (io_os.ftruncate(lock, 0) == 0)
		(void)io_os.pwrite(lock, text, (size_t)n, 0);
	return lock;
}
