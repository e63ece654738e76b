/*
 * rate: a rate limiter that spreads requests evenly over time.
 *
 * This is the generic cell rate algorithm (ITU-T I.371).  Its state is one timestamp: when the next
 * request would arrive if all requests were evenly spaced.  A request may run up to burst - 1
 * intervals before that time.
 *
 * Each request reserves its time to run, called its turn, when it arrives, even if that time is in
 * the future.  Waiting requests therefore keep their order and need not ask again.
 *
 * Each caller applies its own rules.  All rules agree on the time at which no turn was left, which
 * is next_ns minus a full burst of intervals.  A limit stores the rules of its last turn.
 *
 * Pure.  Time is an argument.  A struct rate is a small file that many processes share
 * (os/lock/state_file.h).
 */
#ifndef SHOAL_GUARD_RATE_H
#define SHOAL_GUARD_RATE_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

#define RATE_BOOT_ID   16
#define RATE_COUNT_MAX 1000000
#define RATE_BURST_MAX 1000000

struct rate_rules {
	int64_t interval_ns; /* Time between two requests at the steady rate. */
	/* Number of requests that may run at once after an idle period; at least 1. */
	uint32_t burst;
};

struct rate {
	uint32_t magic;
	uint32_t crc; /* CRC-32C of the rest of the struct. */
	unsigned char boot_id[RATE_BOOT_ID];
	int64_t interval_ns;
	/* When the next request would arrive at the steady rate, by clock_boot_ns(). */
	int64_t next_ns;
	int64_t next_wall_ns; /* next_ns as a wall-clock time, for use after a reboot. */
	uint32_t burst;
	uint32_t unused;
	uint64_t taken;
};

struct rate_time {
	int64_t boot_ns;
	int64_t wall_ns;
};

/*
 * Parses a rate such as "30/m", "5/s", "1/h" or "100/10s" into the interval between two requests.
 * Fails with EINVAL or ERANGE.
 */
int rate_parse(const char *text, int64_t *ret_interval_ns, struct err *e);

void rate_init(struct rate *r, const struct rate_rules *rules,
               const unsigned char boot_id[RATE_BOOT_ID]);

/*
 * Validates a rate limit that was read from a file.  Fails with EBADMSG if it is damaged.
 * After a reboot, earlier reservations still count, up to one full burst.
 */
int rate_validate(struct rate *r, const unsigned char boot_id[RATE_BOOT_ID],
                  const struct rate_time *at, struct err *e);

/* Updates the checksum.  Call this before writing the state to its file. */
void rate_update_crc(struct rate *r);

/* Changes the rules, and keeps the turns that are already reserved. */
void rate_set_rules(struct rate *r, const struct rate_rules *rules, const struct rate_time *at);

/* Returns how long a request that arrives at boot_ns must wait, or 0 if it can run immediately. */
int64_t rate_wait_ns(const struct rate *r, int64_t boot_ns);

/* Reserves the next turn, whose delay rate_wait_ns() has returned. */
void rate_reserve(struct rate *r, const struct rate_time *at);

#endif
