#include "base/time_text.h"

#include <stdio.h>
#include <string.h>

#define DAY_LEN    10 /* Length of "2026-12-24". */
#define MINUTE_LEN 16 /* Length of "2026-12-24T10:00". */
#define SECOND_LEN 19
/* Maximum input length, which leaves room for the characters that normalization adds. */
#define INPUT_MAX  (TIME_TEXT_MAX - 16)

/*
 * Rewrites a UTC offset such as "+0100", " +0100" or "+01" to "+01:00", in place.  The buffer must
 * have room for three more characters.
 */
static void normalize_utc_offset(char *text)
{
	char *sign = text + strcspn(text, "+-Zz");
	size_t len = strlen(sign);

	if (*sign != '+' && *sign != '-')
		return;
	if (sign > text && sign[-1] == ' ')
		sign = memmove(sign - 1, sign, len + 1);
	if (len == 5)
		memmove(sign + 4, sign + 3, 3);
	if (len == 3)
		memcpy(sign + 4, "00", 3);
	if (len == 5 || len == 3)
		sign[3] = ':';
}

bool time_text_normalize(char to[TIME_TEXT_MAX], const char *p, size_t len)
{
	const bool has_seconds = len > MINUTE_LEN && p[MINUTE_LEN] == ':';
	const size_t clock = has_seconds ? SECOND_LEN : MINUTE_LEN;

	if (len < DAY_LEN || len > INPUT_MAX || memchr(p, '\0', len) != NULL)
		return false;
	if (len == DAY_LEN) {
		snprintf(to, TIME_TEXT_MAX, "%.*sT00:00:00", DAY_LEN, p);
		return true;
	}
	if (strchr("Tt ", p[DAY_LEN]) == NULL || len < clock)
		return false;
	snprintf(to, TIME_TEXT_MAX, "%.*s%s%.*s", (int)clock, p, has_seconds ? "" : ":00",
	         (int)(len - clock), p + clock);
	to[DAY_LEN] = 'T';
	if (to[SECOND_LEN] == ',') /* `date -Ins` puts a comma before the fraction. */
		to[SECOND_LEN] = '.';
	normalize_utc_offset(to + SECOND_LEN);
	return true;
}

bool time_text_has_zone(const char *text)
{
	return strpbrk(text + SECOND_LEN, "+-Zz") != NULL;
}
