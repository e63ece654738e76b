#include "guard/breaker.h"

#include <errno.h>
#include <stdckdint.h>
#include <stddef.h>
#include <string.h>

#include "base/backoff.h"
#include "base/deadline.h"
#include "base/hash.h"
#include "base/url/percent.h"

#define MAGIC     0x31726b62u /* "bkr1" on a little-endian machine */
/* The bits of MAGIC that are the same in all versions of the format. */
#define KIND      0x00ffffffu
#define LEVEL_MAX 64
#define S         INT64_C(1000000000)

static_assert(sizeof(struct breaker) == BREAKER_BYTES, "a breaker is a page");

const struct breaker_rules breaker_defaults = {.in_a_row = 5,
                                               .rate = PERCENT_WHOLE / 2,
                                               .calls_min = 10,
                                               .calls_max = 100,
                                               .window_ns = 60 * S,
                                               .open_ns = 10 * S,
                                               .open_max_ns = 300 * S};

const unsigned char breaker_no_boot_id[BREAKER_BOOT_ID] = {0};

void breaker_init(struct breaker *b, const unsigned char boot_id[BREAKER_BOOT_ID])
{
	*b = (struct breaker){.magic = MAGIC};
	memcpy(b->boot_id, boot_id, BREAKER_BOOT_ID);
}

static uint32_t breaker_crc(const struct breaker *b)
{
	const size_t from = offsetof(struct breaker, boot_id);

	return crc32c(0, (const char *)b + from, sizeof(*b) - from);
}

void breaker_update_crc(struct breaker *b)
{
	b->crc = breaker_crc(b);
}

static void forget_calls(struct breaker *b)
{
	b->in_a_row = b->count = b->next = 0;
}

int breaker_validate(struct breaker *b, const unsigned char boot_id[BREAKER_BOOT_ID], struct err *e)
{
	if (b->magic != MAGIC && (b->magic & KIND) == (MAGIC & KIND))
		return err_set(e, EPROTO, "the breaker's file was written by a newer version");
	if (b->magic != MAGIC || b->crc != breaker_crc(b) || b->state > BREAKER_TRIPPED ||
	    b->count > BREAKER_CALLS || b->next >= BREAKER_CALLS || b->level > LEVEL_MAX ||
	    b->until_ns < 0 || b->closed_ns < 0 || b->probed_ns < 0 || b->probe >= BREAKER_PROBES)
		return err_set(e, EBADMSG, "the breaker's file is damaged");
	if (memcmp(b->boot_id, boot_id, BREAKER_BOOT_ID) == 0)
		return 0;
	memcpy(b->boot_id, boot_id, BREAKER_BOOT_ID);
	b->until_ns = 0;
	b->closed_ns = 0;
	b->probed_ns = 0;
	forget_calls(b);
	return 0;
}

enum breaker_decision breaker_decide(const struct breaker *b, int64_t boot_ns,
                                     struct breaker_ticket *ret_ticket, int64_t *ret_wait_ns)
{
	*ret_ticket = (struct breaker_ticket){.generation = b->generation};
	*ret_wait_ns = 0;
	if (b->state == BREAKER_CLOSED)
		return BREAKER_RUN;
	if (b->state == BREAKER_TRIPPED) {
		*ret_wait_ns = -1;
		return BREAKER_REFUSED;
	}
	if (boot_ns < b->until_ns) {
		*ret_wait_ns = b->until_ns - boot_ns;
		return BREAKER_REFUSED;
	}
	return BREAKER_PROBE;
}

bool breaker_probe_is_overdue(const struct breaker *b, int64_t boot_ns)
{
	return b->probed_ns > 0 && boot_ns - b->probed_ns >= BREAKER_PROBE_TIMEOUT_NS;
}

/* ---- Changing the clock */

/* A time of 0 means "never" and stays 0.  Other times stay positive. */
static int64_t shift_breaker_time(int64_t time_ns, int64_t offset_ns)
{
	int64_t shifted_ns;

	if (time_ns == 0)
		return 0;
	if (ckd_add(&shifted_ns, time_ns, offset_ns))
		return INT64_MAX;
	return shifted_ns > 0 ? shifted_ns : 1;
}

void breaker_shift_times(struct breaker *b, int64_t offset_ns)
{
	b->until_ns = shift_breaker_time(b->until_ns, offset_ns);
	b->closed_ns = shift_breaker_time(b->closed_ns, offset_ns);
	b->probed_ns = shift_breaker_time(b->probed_ns, offset_ns);
	for (size_t i = 0; i < BREAKER_CALLS; i++) {
		const int64_t ended_ns =
		    shift_breaker_time((int64_t)(b->recent[i] >> 1), offset_ns);

		b->recent[i] = (uint64_t)ended_ns << 1 | (b->recent[i] & 1);
	}
}

void breaker_copy_state(struct breaker *to, const struct breaker *from, int64_t offset_ns)
{
	struct breaker copy = *from;

	breaker_shift_times(&copy, offset_ns);
	memcpy(copy.boot_id, to->boot_id, BREAKER_BOOT_ID);
	copy.probed_ns = to->probed_ns;
	copy.probe = to->probe;
	copy.probe_host = to->probe_host;
	*to = copy;
}

/* ---- Recent calls */

static void remember_breaker_call(struct breaker *b, bool has_failed, int64_t boot_ns)
{
	b->recent[b->next] = (uint64_t)boot_ns << 1 | has_failed;
	b->next = (b->next + 1) % BREAKER_CALLS;
	if (b->count < BREAKER_CALLS)
		b->count++;
	b->in_a_row = has_failed ? b->in_a_row + 1 : 0;
}

/*
 * Returns the number of recent calls that count for the failure rate, and sets *ret_failures to how
 * many of them failed.
 */
static uint32_t breaker_count_recent(const struct breaker *b, const struct breaker_rules *rules,
                                     int64_t boot_ns, uint32_t *ret_failures)
{
	uint32_t at = b->next;
	uint32_t count = 0;

	*ret_failures = 0;
	while (count < b->count && count < rules->calls_max) {
		at = (at + BREAKER_CALLS - 1) % BREAKER_CALLS;
		if (boot_ns - (int64_t)(b->recent[at] >> 1) > rules->window_ns)
			break;
		*ret_failures += b->recent[at] & 1;
		count++;
	}
	return count;
}

static bool has_too_many_failures(const struct breaker *b, const struct breaker_rules *rules,
                                  int64_t boot_ns)
{
	uint32_t failures;
	uint32_t count;

	if (rules->in_a_row != 0 && b->in_a_row >= rules->in_a_row)
		return true;
	if (rules->rate == 0)
		return false;
	count = breaker_count_recent(b, rules, boot_ns, &failures);
	return count >= rules->calls_min && failures > 0 &&
	       (uint64_t)failures * PERCENT_WHOLE >= (uint64_t)count * rules->rate;
}

/* ---- Changes of state */

static void set_breaker_state(struct breaker *b, enum breaker_state state,
                              const struct breaker_time *at)
{
	b->state = state;
	b->generation++;
	b->changed_wall_ns = at->wall_ns;
	forget_calls(b);
}

/*
 * Opens the breaker for a time that doubles with each consecutive opening.  The doubling starts
 * over if the breaker has been closed for longer than open_max_ns.
 */
static void open_breaker(struct breaker *b, const struct breaker_rules *rules,
                         const struct breaker_time *at)
{
	const struct backoff times = {rules->open_ns, rules->open_max_ns};

	if (b->state == BREAKER_CLOSED &&
	    (b->closed_ns == 0 || at->boot_ns - b->closed_ns > rules->open_max_ns))
		b->level = 0;
	if (b->level < LEVEL_MAX)
		b->level++;
	b->until_ns = deadline_after(at->boot_ns, backoff_delay_ns(&times, b->level, at->random));
	set_breaker_state(b, BREAKER_OPEN, at);
}

enum breaker_change breaker_record(struct breaker *b, const struct breaker_rules *rules,
                                   const struct breaker_ticket *ticket, bool has_failed,
                                   const struct breaker_time *at)
{
	b->calls++;
	b->failures += has_failed;
	if (ticket->generation != b->generation || b->state == BREAKER_TRIPPED)
		return BREAKER_SAME;
	if (b->state == BREAKER_OPEN && !has_failed) {
		b->closed_ns = at->boot_ns;
		set_breaker_state(b, BREAKER_CLOSED, at);
		return BREAKER_HAS_CLOSED;
	}
	if (b->state == BREAKER_CLOSED) {
		remember_breaker_call(b, has_failed, at->boot_ns);
		if (!has_failed || !has_too_many_failures(b, rules, at->boot_ns))
			return BREAKER_SAME;
	}
	open_breaker(b, rules, at);
	return BREAKER_OPENED;
}

void breaker_trip(struct breaker *b, const struct breaker_time *at)
{
	set_breaker_state(b, BREAKER_TRIPPED, at);
}

void breaker_reset(struct breaker *b, const struct breaker_time *at)
{
	b->level = 0;
	b->closed_ns = 0;
	set_breaker_state(b, BREAKER_CLOSED, at);
}
