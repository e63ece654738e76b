/*
 * linux: wrappers for features of Linux that some C libraries (musl, older glibc) lack.
 *
 * On failure the functions return -1 and set errno.  If the kernel lacks a call, errno is ENOSYS or
 * EINVAL.
 */
#ifndef SHOAL_OS_LINUX_H
#define SHOAL_OS_LINUX_H

#include <stddef.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Renames a file, but fails with EEXIST if the new name exists. */
int linux_rename_new(int from_dir, const char *from, int to_dir, const char *to);

/* Atomically swaps two names in one file system. */
int linux_exchange(int a_dir, const char *a, int b_dir, const char *b);

/*
 * Faults in the pages of a mapping for writing.  Fails with EFAULT if there is no disk space for
 * them.
 */
int linux_prepare_writes(void *map, size_t size);

/* Closes the descriptor `first` and all higher descriptors.  Works on any kernel version. */
void linux_close_from(int first);

/* Like linux_close_from(), but leaves the descriptors up to `top` open that is_kept() selects. */
void linux_close_others(int first, int top, bool (*is_kept)(int fd, const void *arg),
                        const void *arg);

/* Formats the name of an abstract Unix socket into *ret, and returns the size of that address. */
socklen_t linux_abstract_address(struct sockaddr_un *ret, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
