#include "base/url/percent.h"

#include <errno.h>

#define DIGITS 6 /* Decimal places that PERCENT_WHOLE can represent. */

int percent_parse(const char *text, uint32_t *ret, struct err *e)
{
	uint64_t value = 0;
	const char *p = text;
	bool any = false;
	int places = 0;

	for (; *p >= '0' && *p <= '9' && value <= PERCENT_WHOLE; p++, any = true)
		value = 10 * value + (uint64_t)(*p - '0');
	if (*p == '.')
		for (p++; *p >= '0' && *p <= '9'; p++, any = true)
			if (places < DIGITS) {
				value = 10 * value + (uint64_t)(*p - '0');
				places++;
			}
	for (; places < DIGITS; places++)
		value *= 10;
	if (*p == '%') {
		value /= 100;
		p++;
	}
	if (!any || (*p != '\0' && (*p < '0' || *p > '9')))
		return err_set(e, EINVAL,
		               "'%s' is not a percentage or fraction such as 20%% or 0.2", text);
	if (*p != '\0' || value > PERCENT_WHOLE)
		return err_set(e, ERANGE, "'%s' is more than 100%%", text);
	*ret = (uint32_t)value;
	return 0;
}
