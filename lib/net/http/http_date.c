#include "net/http/http_date.h"

#include <errno.h>
#include <stdckdint.h>
#include <string.h>
#include <time.h>

#include "base/count.h"
#include "base/text.h"

#define DATE_MAX 64

/* The names of days and months are English, because no program calls setlocale() for LC_TIME. */
static bool parse_date_fields(struct span text, struct tm *ret)
{
	static const char *const formats[] = {"%a, %d %b %Y %T GMT", "%a, %d-%b-%y %T GMT",
	                                      "%a %b %d %T %Y"};
	char date[DATE_MAX] = "";

	if (text.len == 0 || text.len >= sizeof(date))
		return false;
	memcpy(date, text.p, text.len);
	for (size_t i = 0; i < COUNT(formats); i++)
		if (strptime(date, formats[i], ret) == date + text.len)
			return true;
	return false;
}

int http_date_parse(struct span text, int64_t *ret_ns, struct err *e)
{
	struct tm tm = {0};
	char utc[DATE_MAX] = "";

	/* timegm() would accept 31 February, and in glibc it adds leap seconds if TZ=right/UTC. */
	if (parse_date_fields(text, &tm) &&
	    text_get_time(utc, strftime(utc, sizeof(utc), "%FT%TZ", &tm), ret_ns, e) == 0)
		return 0;
	return err_set(e, EBADMSG, "expected a time such as Sun, 06 Nov 1994 08:49:37 GMT");
}

/* Parses a number of seconds, or returns -1.  Some servers send a fraction despite the standard. */
static int64_t parse_delay_seconds_ns(struct span text)
{
	size_t points = 0;
	struct span whole;
	uint64_t ns;

	for (size_t i = 0; i < text.len; i++)
		if (!text_is_digit(text.p[i]) && (text.p[i] != '.' || points++ > 0))
			return -1;
	if (text.len == points)
		return -1;
	whole = span_cut(&text, '.');
	if (!text_scale_decimal(whole, text, TEXT_NS_PER_S, &ns) || ns > INT64_MAX)
		return INT64_MAX;
	return (int64_t)ns;
}

int64_t http_retry_after_ns(struct span value, int64_t now_ns)
{
	int64_t ns = parse_delay_seconds_ns(value);
	struct err e;

	if (ns >= 0)
		return ns;
	if (http_date_parse(value, &ns, &e) < 0)
		return -1;
	if (ns <= now_ns)
		return 0;
	return ckd_sub(&ns, ns, now_ns) ? INT64_MAX : ns;
}
