#include "os/spool.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/file.h"

static const char *temporary_dir(void)
{
	const char *dir = getenv("TMPDIR");

	return dir != NULL && *dir != '\0' ? dir : "/tmp";
}

int spool_from_file(struct spool *s, int fd, struct err *e)
{
	struct stat st;

	*s = (struct spool){.has_file = true, .fd = fd};
	if (fstat(fd, &st) < 0)
		return err_sys(e, "examine a file");
	if (!S_ISREG(st.st_mode))
		return err_set(e, EINVAL, "it is not a regular file");
	s->size = (uint64_t)st.st_size;
	return 0;
}

/*
 * Writes at an explicit offset, because spool_descriptor() shares the descriptor's own offset with
 * other readers.
 */
static int write_spool_file(int fd, struct span data, uint64_t at, struct err *e)
{
	if (file_write_all(&io_os, fd, data.p, data.len, (off_t)at, e) == 0)
		return 0;
	(void)!ftruncate(fd, (off_t)at);
	return err_set(e, e->code, "write a temporary file in '%s': %s", temporary_dir(),
	               strerror(e->code));
}

static void use_file(struct spool *s, int fd)
{
	buf_done(&s->memory);
	s->has_file = true;
	s->fd = fd;
}

static int move_to_file(struct spool *s, struct err *e)
{
	int fd = file_open_unnamed(temporary_dir(), e);

	if (fd < 0)
		return -1;
	if (write_spool_file(fd, buf_span(&s->memory), 0, e) < 0) {
		close(fd);
		return -1;
	}
	use_file(s, fd);
	return 0;
}

int spool_add(struct spool *s, struct span data, struct err *e)
{
	if (!s->has_file && s->size + data.len > SPOOL_MEMORY_MAX && move_to_file(s, e) < 0)
		return -1;
	if (!s->has_file)
		buf_add(&s->memory, data.p, data.len);
	if ((s->has_file ? write_spool_file(s->fd, data, s->size, e) : buf_ok(&s->memory, e)) < 0)
		return -1;
	s->size += data.len;
	return 0;
}

void spool_truncate(struct spool *s, uint64_t size)
{
	if (size < s->size)
		s->size = size;
	if (!s->has_file)
		s->memory.len = (size_t)s->size;
}

ssize_t spool_read(const struct spool *s, uint64_t at, char *p, size_t n, struct err *e)
{
	ssize_t got;

	if (at >= s->size || n == 0)
		return 0;
	if (n > s->size - at)
		n = (size_t)(s->size - at);
	if (!s->has_file) {
		memcpy(p, s->memory.data + at, n);
		return (ssize_t)n;
	}
	got = file_read_at(&io_os, s->fd, p, n, (off_t)at, e);
	return got != 0 ? got : err_set(e, EIO, "a file has become shorter while it was read");
}

int spool_view(struct spool *s, struct span *ret, struct err *e)
{
	void *map;

	if (!s->has_file || s->size == 0) {
		*ret = (struct span){s->size > 0 ? s->memory.data : "", (size_t)s->size};
		return 0;
	}
	map = mmap(NULL, (size_t)s->size, PROT_READ, MAP_PRIVATE, s->fd, 0);
	if (map == MAP_FAILED)
		return err_sys(e, "map a temporary file");
	*ret = s->map = (struct span){map, (size_t)s->size};
	return 0;
}

int spool_descriptor(struct spool *s, struct err *e)
{
	int fd = s->has_file ? s->fd : file_from_bytes(s->memory.data, s->memory.len, e);

	if (fd >= 0)
		use_file(s, fd);
	return fd;
}

void spool_done(struct spool *s)
{
	if (s->map.len > 0)
		munmap((void *)(uintptr_t)s->map.p, s->map.len);
	if (s->has_file)
		close(s->fd);
	buf_done(&s->memory);
	*s = (struct spool){0};
}
