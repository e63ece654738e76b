/*
 * fallback: finds out whether checks run on a schedule, and lets the check in /etc/cron.d/shoal
 * yield to another check of root's store.
 *
 * The two checks usually have different recipients, and the faster check would get each alert.  The
 * other check therefore renews a lease each time it succeeds.  Unlike reading the crontabs, this
 * also finds a check in a script or timer, and notices a line that no longer works.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "check/collect.h"
#include "host_files.h"
#include "os/clock.h"
#include "tool/tool.h"

#define LEASE_FILE     "check.lease"
#define MARGIN_S       90
#define INTERVAL_MAX_S (3600 + MARGIN_S)

/* The contents of LEASE_FILE.  Zeros mean that there is no lease. */
struct check_lease {
	int64_t renewed_s, interval_s, duration_s;
	int64_t earlier_s[2]; /* The intervals before interval_s.  The file may end before them. */
};

bool is_fallback_check(void)
{
	return tool_env("VIGIL_FALLBACK") != NULL;
}

/* Reads the lease, and returns the descriptor of its file or -1. */
static int open_check_lease(const char *store, int flags, struct check_lease *ret)
{
	char path[PATH_MAX];
	struct err ignored;
	int fd;

	snprintf(path, sizeof(path), "%s/" LEASE_FILE, store);
	fd = file_open(&io_os, AT_FDCWD, path, O_RDWR | O_NOFOLLOW | flags, 0600, &ignored);
	*ret = (struct check_lease){0};
	if (fd >= 0)
		(void)file_read_at(&io_os, fd, ret, sizeof(*ret), 0, &ignored);
	return fd;
}

bool fallback_check_yields(const char *store)
{
	struct check_lease lease;
	struct err ignored;
	const int fd = open_check_lease(store, 0, &lease);
	bool yields =
	    lease.duration_s > 0 && is_fallback_check() && host_store_is_shared(AT_FDCWD, store);

	/*
	 * The check that ends the lease still yields.  After a reboot or a clock jump both checks
	 * start together, and the other check needs a chance to renew the lease.
	 */
	if (yields &&
	    llabs(clock_wall_ns() / CLOCK_NS_PER_SEC - lease.renewed_s) > lease.duration_s) {
		lease.duration_s = 0;
		yields = file_write_all(&io_os, fd, &lease, sizeof(lease), 0, &ignored) == 0;
	}
	file_close(&io_os, fd);
	return yields;
}

/*
 * Only an interval that repeats is a schedule.  Comparing with three intervals allows for a
 * schedule with uneven gaps, and for a check by hand between two scheduled checks.
 */
int64_t fallback_renew_lease(const char *store, int64_t now_ns)
{
	struct check_lease old,
	    new = {.renewed_s = now_ns / CLOCK_NS_PER_SEC, .duration_s = MARGIN_S};
	struct err ignored;
	const int fd = open_check_lease(store, O_CREAT, &old);
	const int64_t known_s[] = {old.interval_s, old.earlier_s[0], old.earlier_s[1]};
	int64_t regular_s = 0;

	new.interval_s = llabs(new.renewed_s - old.renewed_s);
	memcpy(new.earlier_s, known_s, sizeof(new.earlier_s));
	for (size_t i = 0; i < COUNT(known_s); i++)
		if (llabs(new.interval_s - known_s[i]) < MARGIN_S)
			regular_s = new.interval_s;
	if (regular_s <= INTERVAL_MAX_S)
		new.duration_s += regular_s;
	if (fd >= 0)
		(void)file_write_all(&io_os, fd, &new, sizeof(new), 0, &ignored);
	file_close(&io_os, fd);
	return regular_s * CLOCK_NS_PER_SEC;
}
