/*
 * breaker: a circuit breaker, which decides from the results of recent calls whether a command may
 * run.
 *
 * A breaker starts closed, and all calls run.  Too many failures open it, and calls are then
 * refused for some time.  After that time it is half-open: one call at a time runs as a probe.  A
 * successful probe closes the breaker, and a failed probe opens it again for longer.
 *
 * The half-open state is not stored; each caller derives it from the current time.  A probe that is
 * killed or does not finish in time changes nothing, and the next caller becomes the probe.
 *
 * Every change of state increments a generation number.  The result of a call affects the state
 * only if the generation is still the same as when the call began.
 *
 * Pure.  Time and random bits are arguments.  A struct breaker is one page of a file that many
 * processes share; breaker_file.h reads and writes it.  On a server, breaker_text.h encodes it, and
 * the times that are called boot_ns are by the server's clock.
 */
#ifndef SHOAL_GUARD_BREAKER_H
#define SHOAL_GUARD_BREAKER_H

#include <stdint.h>

#include "base/err.h"

#define BREAKER_BYTES            4096 /* Size of a breaker's file. */
#define BREAKER_CALLS            480  /* Number of recent calls that a breaker remembers. */
#define BREAKER_BOOT_ID          16
#define BREAKER_PROBES           64 /* Number of lock bytes for probes in a breaker's file. */
/* A probe that runs longer than this is overdue, and another probe may start. */
#define BREAKER_PROBE_TIMEOUT_NS (INT64_C(60) * 1000000000)

struct breaker_rules {
	/* This many consecutive failures open the breaker; 0 disables this rule. */
	uint32_t in_a_row;
	/* This failure rate, in millionths (percent.h), opens the breaker; 0 disables this rule. */
	uint32_t rate;
	/* The failure rate counts only if it is based on at least this many calls. */
	uint32_t calls_min;
	/* The failure rate covers at most this many recent calls, up to BREAKER_CALLS. */
	uint32_t calls_max;
	int64_t window_ns; /* The failure rate covers only the calls that ended within this time. */
	/* The first opening lasts a random time between half of this and all of it. */
	int64_t open_ns;
	/* Each further opening lasts twice as long, up to this limit, which is at least open_ns. */
	int64_t open_max_ns;
};

/* The default rules. */
extern const struct breaker_rules breaker_defaults;

enum breaker_state {
	BREAKER_CLOSED,
	BREAKER_OPEN,
	BREAKER_TRIPPED, /* Opened manually, and open until it is reset. */
};

/*
 * The state of a breaker, as it is stored in its file.  Code outside breaker.c and its file layer
 * should only read the members.
 */
struct breaker {
	uint32_t magic;
	uint32_t crc; /* CRC-32C of all bytes after this member. */
	unsigned char boot_id[BREAKER_BOOT_ID];
	uint32_t state; /* An enum breaker_state. */
	/* Number of consecutive openings, which determines how long the breaker stays open. */
	uint32_t level;
	uint64_t generation;
	int64_t until_ns; /* When the open breaker becomes half-open. */
	/* When the breaker last closed after being open, or 0 if it never did. */
	int64_t closed_ns;
	uint64_t calls, failures, refused; /* Totals since the file was created. */
	/* Wall-clock time of the last change of state, for display, or 0 if there was none. */
	int64_t changed_wall_ns;
	uint32_t in_a_row; /* Number of consecutive failures. */
	uint32_t count;    /* Number of entries in use in recent[]. */
	uint32_t next;     /* Index in recent[] at which the next call is stored. */
	uint32_t spare;
	/*
	 * Ring buffer of recent calls.  Each entry is the call's end time shifted left by one bit,
	 * with the lowest bit set for a failure.
	 */
	uint64_t recent[BREAKER_CALLS];
	int64_t probed_ns; /* When the last probe began, or 0 if that was not recorded. */
	uint32_t probe;    /* Index of the lock byte that the last probe holds. */
	/* On a server: identifies the host of the last probe, or 0 if that is unknown. */
	uint32_t probe_host;
	unsigned char rest[BREAKER_BYTES - 120 - 8 * BREAKER_CALLS];
};

struct breaker_time {
	int64_t boot_ns;
	int64_t wall_ns;
	uint64_t random; /* 64 random bits for the jitter. */
};

/* Given to a call that may run, which passes it to breaker_record() when it has ended. */
struct breaker_ticket {
	uint64_t generation;
};

enum breaker_decision {
	BREAKER_RUN,
	BREAKER_PROBE, /* The breaker is half-open: run the call unless another probe is running. */
	BREAKER_REFUSED,
};

/*
 * Returns true if the last probe has run for too long, so that another probe may start alongside
 * it.
 */
bool breaker_probe_is_overdue(const struct breaker *b, int64_t boot_ns);

enum breaker_change { BREAKER_SAME, BREAKER_OPENED, BREAKER_HAS_CLOSED };

/* The boot id of a breaker on a server, whose clock does not restart. */
extern const unsigned char breaker_no_boot_id[BREAKER_BOOT_ID];

void breaker_init(struct breaker *b, const unsigned char boot_id[BREAKER_BOOT_ID]);

/*
 * Validates a breaker that was read from a file, which must be done before any other use.  Times
 * from an earlier boot are meaningless and are cleared, so an open breaker becomes half-open.
 * Fails with EBADMSG if the file is damaged, or EPROTO if a newer version wrote it.
 */
int breaker_validate(struct breaker *b, const unsigned char boot_id[BREAKER_BOOT_ID],
                     struct err *e);

/* Converts the times of a breaker to a clock that is ahead by offset_ns, which may be negative. */
void breaker_shift_times(struct breaker *b, int64_t offset_ns);

/*
 * Copies the state to a breaker whose clock is ahead by offset_ns.  The boot id and the probe of
 * *to are kept.
 */
void breaker_copy_state(struct breaker *to, const struct breaker *from, int64_t offset_ns);

/* Updates the checksum.  Call this before writing the breaker to its file. */
void breaker_update_crc(struct breaker *b);

/*
 * Decides whether a call may run.  After a refusal, *ret_wait_ns is the time until a call may run,
 * or -1 if the breaker stays open until it is reset.
 */
enum breaker_decision breaker_decide(const struct breaker *b, int64_t boot_ns,
                                     struct breaker_ticket *ret_ticket, int64_t *ret_wait_ns);

/*
 * Records the result of a call, and returns how the state changed.  A call that began before the
 * last change of state only adds to the totals, because its result says nothing about the time
 * since that change.
 */
enum breaker_change breaker_record(struct breaker *b, const struct breaker_rules *rules,
                                   const struct breaker_ticket *ticket, bool has_failed,
                                   const struct breaker_time *at);

/*
 * breaker_trip() opens the breaker manually.  It stays open until breaker_reset(), which closes it
 * and forgets the recent calls.
 */
void breaker_trip(struct breaker *b, const struct breaker_time *at);
void breaker_reset(struct breaker *b, const struct breaker_time *at);

#endif
