/*
 * raw_clock_preload: advances CLOCK_MONOTONIC_RAW by one minute for each byte in $RAW_CLOCK_FILE.
 *
 * Only chordd's collector reads this clock, so a test can skip its waiting periods without
 * disturbing the timeouts of the ring.
 */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec *ret)
{
	const int result = (int)syscall(SYS_clock_gettime, clock, ret);
	const char *path = clock == CLOCK_MONOTONIC_RAW ? getenv("RAW_CLOCK_FILE") : NULL;
	struct stat st;

	if (result == 0 && path != NULL && stat(path, &st) == 0)
		ret->tv_sec += 60 * st.st_size;
	return result;
}
