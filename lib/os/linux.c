#include "os/linux.h"

#include <dirent.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/mman.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/text.h"

int linux_rename_new(int from_dir, const char *from, int to_dir, const char *to)
{
	return (int)syscall(SYS_renameat2, from_dir, from, to_dir, to, RENAME_NOREPLACE);
}

int linux_exchange(int a_dir, const char *a, int b_dir, const char *b)
{
	return (int)syscall(SYS_renameat2, a_dir, a, b_dir, b, RENAME_EXCHANGE);
}

int linux_prepare_writes(void *map, size_t size)
{
	return (int)syscall(SYS_madvise, map, size, MADV_POPULATE_WRITE);
}

/*
 * Closes the open descriptors from `first` upward one by one.  Without /proc, every possible number
 * is closed.
 */
static void close_each(int first)
{
	DIR *d = opendir("/proc/self/fd");
	struct rlimit limit;
	struct dirent *entry;

	if (d == NULL) {
		if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
			for (int fd = first; (rlim_t)fd < limit.rlim_cur && fd < 1 << 20; fd++)
				close(fd);
		return;
	}
	while ((entry = readdir(d)) != NULL) {
		struct err ignored;
		uint64_t fd;

		if (text_u64(entry->d_name, (uint64_t)first, INT_MAX, &fd, &ignored) == 0 &&
		    (int)fd != dirfd(d))
			close((int)fd);
	}
	closedir(d);
}

/* close_range(2) needs Linux 5.9, and a container's seccomp filter may refuse it. */
void linux_close_from(int first)
{
	if (syscall(SYS_close_range, (unsigned)first, ~0U, 0) != 0)
		close_each(first);
}

void linux_close_others(int first, int top, bool (*is_kept)(int fd, const void *arg),
                        const void *arg)
{
	for (int fd = first; fd <= top; fd++) {
		if (!is_kept(fd, arg))
			continue;
		if (first < fd &&
		    syscall(SYS_close_range, (unsigned)first, (unsigned)fd - 1, 0) != 0)
			while (first < fd)
				close(first++);
		first = fd + 1;
	}
	linux_close_from(first);
}

socklen_t linux_abstract_address(struct sockaddr_un *ret, const char *format, ...)
{
	va_list args;

	*ret = (struct sockaddr_un){.sun_family = AF_UNIX};
	va_start(args, format);
	vsnprintf(ret->sun_path + 1, sizeof(ret->sun_path) - 1, format, args);
	va_end(args);
	return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + strlen(ret->sun_path + 1));
}
