/*
 * disk_preload: injects disk and clock faults into a process that preloads this library.
 *
 *	LD_PRELOAD=disk_preload.so FAULT_DIR=/path/of/data FAULT_FILE=/path/faults  raftd ...
 *
 * FAULT_FILE is read at each affected call, so a test can change the faults of a running process.
 * Without the file, there are no faults.  Replace it with rename(2), because a partial line would
 * take effect.  Only files below FAULT_DIR are affected.  Each line names a fault:
 *
 *	fail          one sync fails with EIO, and later syncs succeed, as on Linux
 *	hang          syncs block until this line is removed
 *	slow MS       syncs take MS milliseconds longer
 *	full BYTES    writes fail with ENOSPC after BYTES more bytes;
 *	              the write that reaches the limit is short, and overwrites count too, as
 *	              on copy-on-write file systems
 *	wall SECONDS  the wall clock is shifted by SECONDS, which may be negative; other clocks
 *	              are not affected
 *
 * Each new FAULT_FILE rearms "fail" and resets the byte count of "full".
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define POLL_NS 10000000

/* Exports a function that overrides libc, whose headers declare no visibility. */
#define SHOWN __attribute__((visibility("default")))

struct faults {
	bool fails, hangs, is_full;
	uint64_t slow_ms, room;
	int64_t wall_s;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct stat seen;    /* the FAULT_FILE that the next two variables refer to */
static bool has_failed;     /* a sync has already failed */
static uint64_t has_filled; /* bytes written since "full" was set */

static void read_line(struct faults *f, const char *line)
{
	size_t len = strcspn(line, " ");
	long long number = strtoll(line + len, NULL, 10);
	char word[16];

	snprintf(word, sizeof(word), "%.*s", (int)len, line);
	if (strcmp(word, "fail") == 0)
		f->fails = true;
	else if (strcmp(word, "hang") == 0)
		f->hangs = true;
	else if (strcmp(word, "slow") == 0)
		f->slow_ms = (uint64_t)number;
	else if (strcmp(word, "wall") == 0)
		f->wall_s = number;
	else if (strcmp(word, "full") == 0) {
		f->is_full = true;
		f->room = (uint64_t)number;
	}
}

static struct faults read_faults(void)
{
	struct faults f = {0};
	const char *path = getenv("FAULT_FILE");
	int fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC);
	char text[512];
	struct stat st;
	ssize_t n;

	if (fd < 0)
		return f;
	n = read(fd, text, sizeof(text) - 1);
	if (n > 0 && fstat(fd, &st) == 0) {
		text[n] = '\0';
		for (char *line = text, *end; *line != '\0'; line = end) {
			end = strchrnul(line, '\n');
			if (*end == '\n')
				*end++ = '\0';
			read_line(&f, line);
		}
		pthread_mutex_lock(&mutex);
		if (st.st_ino != seen.st_ino || st.st_mtim.tv_sec != seen.st_mtim.tv_sec ||
		    st.st_mtim.tv_nsec != seen.st_mtim.tv_nsec) {
			seen = st;
			has_failed = false;
			has_filled = 0;
		}
		pthread_mutex_unlock(&mutex);
	}
	close(fd);
	return f;
}

static bool is_ours(int fd)
{
	const char *dir = getenv("FAULT_DIR");
	char link[40];
	char path[4096];
	ssize_t n;

	if (dir == NULL)
		return false;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	n = readlink(link, path, sizeof(path));
	return n > 0 && (size_t)n >= strlen(dir) && strncmp(path, dir, strlen(dir)) == 0;
}

static void nap(uint64_t ns)
{
	const struct timespec t = {(time_t)(ns / 1000000000), (long)(ns % 1000000000)};

	(void)nanosleep(&t, NULL);
}

/* ---- Syncs. */

static int sync_by(long call, int fd)
{
	int was = errno;
	struct faults f = {0};
	bool fails;

	if (is_ours(fd))
		f = read_faults();
	while (f.hangs) {
		nap(POLL_NS);
		f = read_faults();
	}
	if (f.slow_ms > 0)
		nap(f.slow_ms * 1000000);
	pthread_mutex_lock(&mutex);
	fails = f.fails && !has_failed;
	has_failed = has_failed || fails;
	pthread_mutex_unlock(&mutex);
	errno = was;
	if (!fails)
		return (int)syscall(call, fd);
	errno = EIO;
	return -1;
}

SHOWN int fdatasync(int fd)
{
	return sync_by(SYS_fdatasync, fd);
}

SHOWN int fsync(int fd)
{
	return sync_by(SYS_fsync, fd);
}

/* ---- Writes. */

/* Reserves space for up to n bytes, and returns how many of them fit. */
static size_t take_room(int fd, size_t n)
{
	int was = errno;
	struct faults f = {0};

	if (is_ours(fd))
		f = read_faults();
	errno = was;
	if (!f.is_full)
		return n;
	pthread_mutex_lock(&mutex);
	if (n > f.room - has_filled)
		n = f.room - has_filled;
	has_filled += n;
	pthread_mutex_unlock(&mutex);
	return n;
}

static int no_room(void)
{
	errno = ENOSPC;
	return -1;
}

SHOWN ssize_t pwrite(int fd, const void *p, size_t n, off_t at)
{
	size_t room = take_room(fd, n);

	return room == 0 && n > 0 ? no_room() : syscall(SYS_pwrite64, fd, p, room, at);
}

SHOWN ssize_t pwrite64(int fd, const void *p, size_t n, off64_t at)
{
	return pwrite(fd, p, n, at);
}

SHOWN ssize_t write(int fd, const void *p, size_t n)
{
	size_t room = take_room(fd, n);

	return room == 0 && n > 0 ? no_room() : syscall(SYS_write, fd, p, room);
}

SHOWN int fallocate(int fd, int mode, off_t at, off_t len)
{
	return take_room(fd, (size_t)len) < (size_t)len
	           ? no_room()
	           : (int)syscall(SYS_fallocate, fd, mode, at, len);
}

SHOWN int fallocate64(int fd, int mode, off64_t at, off64_t len)
{
	return fallocate(fd, mode, at, len);
}

/* ---- The clock. */

SHOWN int clock_gettime(clockid_t id, struct timespec *t)
{
	static int (*real)(clockid_t, struct timespec *);
	int r;

	if (real == NULL)
		*(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
	r = real(id, t);
	if (r == 0 && id == CLOCK_REALTIME)
		t->tv_sec += read_faults().wall_s;
	return r;
}

SHOWN int gettimeofday(struct timeval *restrict to, void *restrict zone)
{
	struct timespec now;

	(void)zone;
	if (clock_gettime(CLOCK_REALTIME, &now) < 0)
		return -1;
	to->tv_sec = now.tv_sec;
	to->tv_usec = now.tv_nsec / 1000;
	return 0;
}

SHOWN time_t time(time_t *to)
{
	struct timespec now;

	if (clock_gettime(CLOCK_REALTIME, &now) < 0)
		return -1;
	if (to != NULL)
		*to = now.tv_sec;
	return now.tv_sec;
}
