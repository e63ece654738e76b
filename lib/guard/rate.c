#include "guard/rate.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"

#define MAGIC      0x31746172u /* "rat1" on a little-endian machine */
#define PERIOD_MAX 32
/* The longest allowed period: one year. */
#define PERIOD_NS  ((uint64_t)366 * 86400 * TEXT_NS_PER_S)

int rate_parse(const char *text, int64_t *ret_interval_ns, struct err *e)
{
	const char *slash = strchr(text, '/');
	char period[PERIOD_MAX];
	uint64_t count;
	uint64_t ns;

	if (slash == NULL || strlen(slash + 1) + 2 > sizeof(period))
		return err_set(e, EINVAL, "'%s' is not a rate such as 30/m or 100/10s", text);
	if (text_get_u64(text, (size_t)(slash - text), 1, RATE_COUNT_MAX, &count, e) < 0)
		return -1;
	/* A bare unit such as "m" means "1m". */
	snprintf(period, sizeof(period), "%s%s",
	         slash[1] != '\0' && strchr("0123456789.", slash[1]) == NULL ? "1" : "", slash + 1);
	if (text_duration_ns(period, &ns, e) < 0)
		return -1;
	if (ns / count == 0 || ns > PERIOD_NS)
		return err_set(e, ERANGE,
		               "the rate '%s' is not between one per year and a billion per second",
		               text);
	*ret_interval_ns = (int64_t)(ns / count);
	return 0;
}

void rate_init(struct rate *r, const struct rate_rules *rules,
               const unsigned char boot_id[RATE_BOOT_ID])
{
	*r =
	    (struct rate){.magic = MAGIC, .interval_ns = rules->interval_ns, .burst = rules->burst};
	memcpy(r->boot_id, boot_id, RATE_BOOT_ID);
}

static uint32_t rate_crc(const struct rate *r)
{
	const size_t from = offsetof(struct rate, boot_id);

	return crc32c(0, (const char *)r + from, sizeof(*r) - from);
}

void rate_update_crc(struct rate *r)
{
	r->crc = rate_crc(r);
}

/* Returns the time in which a full burst accumulates, limited so that sums cannot overflow. */
static int64_t burst_duration_ns(const struct rate *r)
{
	return r->interval_ns > INT64_MAX / 2 / r->burst ? INT64_MAX / 2
	                                                 : r->interval_ns * r->burst;
}

/*
 * Converts next_ns to the clock of a new boot, using the wall clock.  The remaining time is capped
 * at one full burst, because the wall clock may have been changed.
 */
static void rebase_rate_after_reboot(struct rate *r, const struct rate_time *at)
{
	int64_t left_ns = r->next_wall_ns - at->wall_ns;
	const int64_t max_ns = burst_duration_ns(r);

	if (left_ns > max_ns)
		left_ns = max_ns;
	r->next_ns = left_ns > 0 ? at->boot_ns + left_ns : 0;
}

int rate_validate(struct rate *r, const unsigned char boot_id[RATE_BOOT_ID],
                  const struct rate_time *at, struct err *e)
{
	if (r->magic != MAGIC || r->crc != rate_crc(r) || r->interval_ns <= 0 || r->burst == 0 ||
	    r->next_ns < 0 || r->next_wall_ns < 0)
		return err_set(e, EBADMSG, "the stored state of the limit is damaged");
	if (memcmp(r->boot_id, boot_id, RATE_BOOT_ID) == 0)
		return 0;
	memcpy(r->boot_id, boot_id, RATE_BOOT_ID);
	rebase_rate_after_reboot(r, at);
	return 0;
}

int64_t rate_wait_ns(const struct rate *r, int64_t boot_ns)
{
	int64_t wait_ns = r->next_ns - boot_ns;
	int64_t ahead_ns;

	if (ckd_mul(&ahead_ns, r->interval_ns, (int64_t)r->burst - 1))
		return 0;
	return wait_ns > ahead_ns ? wait_ns - ahead_ns : 0;
}

void rate_reserve(struct rate *r, const struct rate_time *at)
{
	if (r->next_ns < at->boot_ns)
		r->next_ns = at->boot_ns;
	if (ckd_add(&r->next_ns, r->next_ns, r->interval_ns))
		r->next_ns = INT64_MAX;
	if (ckd_add(&r->next_wall_ns, at->wall_ns, r->next_ns - at->boot_ns))
		r->next_wall_ns = INT64_MAX;
	r->taken++;
}

/* Returns the sum, limited to the range that a stored time may have. */
static int64_t shift_rate_time(int64_t time_ns, int64_t shift_ns)
{
	if (ckd_add(&time_ns, time_ns, shift_ns))
		return shift_ns > 0 ? INT64_MAX : 0;
	return time_ns > 0 ? time_ns : 0;
}

void rate_set_rules(struct rate *r, const struct rate_rules *rules, const struct rate_time *at)
{
	int64_t shift_ns = -burst_duration_ns(r);

	if (r->interval_ns == rules->interval_ns && r->burst == rules->burst)
		return;
	/* A time before the boot is stored as 0, but still matters for a slower rate. */
	if (r->next_ns == 0 && r->next_wall_ns < at->wall_ns)
		r->next_ns = at->boot_ns - (at->wall_ns - r->next_wall_ns);
	r->interval_ns = rules->interval_ns;
	r->burst = rules->burst;
	shift_ns += burst_duration_ns(r);
	r->next_ns = shift_rate_time(r->next_ns, shift_ns);
	r->next_wall_ns = shift_rate_time(r->next_wall_ns, shift_ns);
}
