#include "base/url/percent.h"

#include <errno.h>

#include "base/text.h"

#define DIGITS "0123456789"

int percent_parse(const char *text, uint32_t *ret, struct err *e)
{
	const struct span whole = {text, strspn(text, DIGITS)};
	const char *rest = text + whole.len + (text[whole.len] == '.');
	const struct span fraction = {rest, strspn(rest, DIGITS)};
	const bool is_percentage = strcmp(rest + fraction.len, "%") == 0;
	uint64_t value;

	if (whole.len + fraction.len == 0 || (!is_percentage && rest[fraction.len] != '\0'))
		return err_set(e, EINVAL,
		               "'%s' is not a percentage or fraction such as 20%% or 0.2", text);
	if (!text_scale_decimal(whole, fraction, PERCENT_WHOLE / (is_percentage ? 100 : 1),
	                        &value) ||
	    value > PERCENT_WHOLE)
		return err_set(e, ERANGE, "'%s' is more than 100%%", text);
	*ret = (uint32_t)value;
	return 0;
}
