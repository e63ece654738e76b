/*
 * notifier: turns new and resolved incidents into notifications.
 *
 * Alerts and resolutions that arise within a few seconds are combined into one notification.  If a
 * disk that many jobs need is full, users are thus notified only once.  Nothing counts as sent
 * before its notification is queued.
 */
#ifndef SHOAL_VIGILD_NOTIFIER_H
#define SHOAL_VIGILD_NOTIFIER_H

#include <stdint.h>

struct vigild;

#define NOTIFIER_GATHER_NS (INT64_C(10) * 1000000000)

struct notifier {
	int64_t gather_ns;
	int64_t reminder_ns; /* The interval between reminders, or 0. */
	/*
	 * The value of clock_mono_ns() when the first pending alert was seen, or 0 if nothing is
	 * pending.
	 */
	int64_t since_ns;
	uint64_t made;
};

/*
 * Checks for pending alerts and resolutions, and makes a notification once they have waited for
 * gather_ns.
 */
void notifier_poll(struct vigild *d);

#endif
