#include "os/clock.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/id.h"
#include "os/file.h"

#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"

static_assert(CLOCK_BOOT_ID_SIZE == ID_LEN, "a boot id is a UUID");

static int64_t now_ns(clockid_t clock)
{
	struct timespec t;
	int r = clock_gettime(clock, &t);

	/* These clocks exist since Linux 2.6.39, and t is a valid address: it cannot fail. */
	assert(r == 0);
	(void)r;
	return (int64_t)t.tv_sec * CLOCK_NS_PER_SEC + t.tv_nsec;
}

int64_t clock_wall_ns(void)
{
	return now_ns(CLOCK_REALTIME);
}

int64_t clock_boot_ns(void)
{
	return now_ns(CLOCK_BOOTTIME);
}

int64_t clock_mono_ns(void)
{
	return now_ns(CLOCK_MONOTONIC);
}

int64_t clock_raw_ns(void)
{
	return now_ns(CLOCK_MONOTONIC_RAW);
}

int64_t clock_thread_ns(void)
{
	return now_ns(CLOCK_THREAD_CPUTIME_ID);
}

int64_t clock_utc_offset_s(int64_t wall_ns)
{
	time_t t = (time_t)(wall_ns / CLOCK_NS_PER_SEC);
	struct tm tm;

	return localtime_r(&t, &tm) != NULL ? tm.tm_gmtoff : 0;
}

int clock_boot_id(unsigned char id[CLOCK_BOOT_ID_SIZE], struct err *e)
{
	struct buf b = {0};
	int r = file_read(AT_FDCWD, BOOT_ID_PATH, ID_UUID_LEN + 1, &b, e);

	if (r < 0 && e->code == ENOENT && access("/proc/self", F_OK) == 0)
		err_set(e, ENOENT,
		        "cannot read the boot id, because /proc/sys is hidden: remove systemd's "
		        "ProcSubset=pid or the mount option subset=pid");
	else if (r < 0 && e->code == ENOENT)
		err_set(e, ENOENT, "/proc is not mounted: run 'mount -t proc proc /proc'");
	if (b.len > 0 && b.data[b.len - 1] == '\n')
		b.len--;
	if (r == 0 && (b.len != ID_UUID_LEN || id_parse(b.data, b.len, id, e) < 0))
		r = err_set(e, EBADMSG, "'%s' does not contain a valid boot id", BOOT_ID_PATH);
	buf_done(&b);
	return r;
}
