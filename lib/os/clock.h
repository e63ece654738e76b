/*
 * clock: reads the clocks, and the id of the machine's current boot.
 *
 * There are three clocks, all in nanoseconds.  Wall time is for people and may jump in both
 * directions.  Boot time counts from the start of the machine and includes time spent suspended;
 * use it for leases and timeouts that other hosts rely on.  Monotonic time stops while the machine
 * is suspended; use it to measure intervals.  Boot and monotonic times can be compared only within
 * the same boot, which clock_boot_id() identifies.
 *
 * Code in layers below lib/os never reads a clock, and receives the time as an argument instead.
 */
#ifndef SHOAL_OS_CLOCK_H
#define SHOAL_OS_CLOCK_H

#include <stdint.h>

#include "base/err.h"

#define CLOCK_NS_PER_SEC INT64_C(1000000000)
#define CLOCK_NS_PER_MS  INT64_C(1000000)
#define CLOCK_NS_PER_US  INT64_C(1000)

#define CLOCK_BOOT_ID_SIZE 16

/* Nanoseconds since 1970-01-01T00:00:00Z, not counting leap seconds. */
int64_t clock_wall_ns(void);
int64_t clock_boot_ns(void);
int64_t clock_mono_ns(void);
/* Monotonic time that no time daemon adjusts, for periods that must never be cut short. */
int64_t clock_raw_ns(void);
int64_t clock_thread_ns(void); /* CPU time used by this thread. */

/* Returns the offset of local time (TZ) from UTC at the given wall time, in seconds east of UTC. */
int64_t clock_utc_offset_s(int64_t wall_ns);

/*
 * Reads the random id that the kernel assigned to this boot (/proc/sys/kernel/random/boot_id; see
 * proc(5)).  All containers on a machine see the same id.  Fails with ENOENT if /proc is not
 * mounted, or with EBADMSG if the file does not contain a UUID.
 */
int clock_boot_id(unsigned char id[CLOCK_BOOT_ID_SIZE], struct err *e);

#endif
