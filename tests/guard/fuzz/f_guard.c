/*
 * Fuzzes the parsers for rates, percentages and status lists, and for the stored state of breakers
 * and rate limits.  Any input that is accepted must be safe to use.
 */
#include <string.h>

#include "base/deadline.h"
#include "base/url/percent.h"
#include "fuzz.h"
#include "guard/breaker_text.h"
#include "guard/rate_json.h"
#include "guard/retry.h"
#include "guard/retry_after.h"

static const unsigned char boot_id[BREAKER_BOOT_ID] = {1};

static void use_texts(const uint8_t *data, size_t size)
{
	struct retry_rules rules = {0};
	char text[256];
	int64_t ns = 0;
	uint32_t share = 0;
	struct err e;

	size = size < sizeof(text) ? size : sizeof(text) - 1;
	memcpy(text, data, size);
	text[size] = '\0';
	if (rate_parse(text, &ns, &e) == 0)
		CHECK(ns > 0);
	if (percent_parse(text, &share, &e) == 0)
		CHECK(share <= PERCENT_WHOLE);
	if (deadline_parse(text, &ns, &e) == 0)
		CHECK(ns >= 0);
	if (retry_add_list(&rules, text, &e) == 0)
		CHECK(rules.has_list && !rules.on_status[0]);
}

/* The checksum is corrected first, as it would be in a crafted file. */
static void use_breaker(const uint8_t *data, size_t size)
{
	static const struct breaker_rules rules = {.in_a_row = 2,
	                                           .rate = 1,
	                                           .calls_min = 1,
	                                           .calls_max = BREAKER_CALLS,
	                                           .window_ns = INT64_MAX,
	                                           .open_ns = 1,
	                                           .open_max_ns = 9};
	const struct breaker_time at = {.boot_ns = 1000};
	struct breaker_ticket ticket;
	struct breaker b;
	int64_t wait_ns;
	struct err e;

	breaker_init(&b, boot_id);
	memcpy(&b, data, size < sizeof(b) ? size : sizeof(b));
	breaker_update_crc(&b);
	if (breaker_validate(&b, boot_id, &e) < 0)
		return;
	(void)breaker_decide(&b, at.boot_ns, &ticket, &wait_ns);
	for (int i = 0; i < 3; i++)
		(void)breaker_record(&b, &rules, &ticket, true, &at);
	breaker_update_crc(&b);
	CHECK(breaker_validate(&b, boot_id, &e) == 0);
}

/* Parses the input as the state of a shared breaker, which another host may have written. */
static void use_breaker_text(const uint8_t *data, size_t size)
{
	struct breaker b;
	int64_t saved_ns;
	struct err e;

	if (breaker_from_text((struct span){(const char *)data, size}, &b, &saved_ns, &e) < 0)
		return;
	breaker_shift_times(&b, 1000 - saved_ns);
	use_breaker((const uint8_t *)&b, sizeof(b));
}

static void use_rate(const uint8_t *data, size_t size)
{
	const struct rate_time at = {.boot_ns = 1000, .wall_ns = 1000};
	struct rate r;
	struct err e;

	rate_init(&r, &(struct rate_rules){1, 1}, boot_id);
	memcpy(&r, data, size < sizeof(r) ? size : sizeof(r));
	rate_update_crc(&r);
	if (rate_validate(&r, boot_id, &at, &e) < 0)
		return;
	CHECK(rate_wait_ns(&r, at.boot_ns) >= 0);
	rate_set_rules(&r, &(struct rate_rules){1000, 3}, &at);
	CHECK(rate_wait_ns(&r, at.boot_ns) >= 0);
	rate_reserve(&r, &at);
}

/* Parses the input as the state of a rate limit, which another client may have stored. */
static void use_value(const uint8_t *data, size_t size)
{
	struct buf again = {0};
	struct rate r;
	struct rate same;

	if (!rate_from_json((struct span){(const char *)data, size}, &r))
		return;
	rate_to_json(&again, &r);
	CHECK(rate_from_json((struct span){again.data, again.len}, &same));
	CHECK(memcmp(&r, &same, sizeof(r)) == 0);
	use_rate((const uint8_t *)&r, sizeof(r));
	buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	use_texts(data, size);
	CHECK(retry_after_find_ns((struct span){(const char *)data, size}, 1000) >= 0);
	use_breaker(data, size);
	use_breaker_text(data, size);
	use_rate(data, size);
	use_value(data, size);
	return 0;
}
