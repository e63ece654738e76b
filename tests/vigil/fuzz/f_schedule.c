/*
 * schedule: for any accepted schedule, the start times increase, and the search for them
 * terminates.
 */
#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "vigil/schedule/schedule.h"

#define S INT64_C(1000000000)

/* Returns a UTC offset that is one hour larger in the second half of each year. */
static int64_t summer(int64_t wall_ns)
{
	return wall_ns / S % 31556952 > 15778476 ? 7200 : 3600;
}

static void check_begins(const struct schedule *s)
{
	int64_t at = 1792800000 * S;

	for (int i = 0; i < 4 && at != SCHEDULE_NEVER; i++) {
		int64_t next = schedule_next_ns(s, at, summer);

		CHECK(next > at);
		CHECK(schedule_due_ns(s, at, summer) >= next - schedule_grace_ns(s, at, summer) ||
		      i > 0 || next == SCHEDULE_NEVER);
		at = next;
	}
	CHECK(schedule_longest_ns(s) >= 0);
	CHECK(schedule_next_ns(s, INT64_MAX, summer) == SCHEDULE_NEVER);
	CHECK(schedule_next_ns(s, INT64_MAX - 1, summer) == SCHEDULE_NEVER);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = malloc(size + 1);
	char every[SCHEDULE_TEXT_MAX + 1];
	struct schedule s;
	struct err e = {.code = 0};

	if (text == NULL)
		return 0;
	memcpy(text, data, size);
	text[size] = '\0';
	if (schedule_read(text, &s, &e) == 0)
		check_begins(&s);
	else
		CHECK((e.code == EINVAL || e.code == ERANGE) && e.msg[0] != '\0');
	if (schedule_read_cron((struct span){text, size}, &s, every, &e) == 0) {
		check_begins(&s);
		CHECK(schedule_read(every, &s, &e) == 0);
	}
	free(text);
	return 0;
}
