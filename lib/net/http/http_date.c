#include "net/http/http_date.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/count.h"
#include "base/text.h"

/* The fields of a date, as text.  The layouts below mark each field with its letter. */
struct date_fields {
	char day[3], month[4], year[5], time[9];
};

/* Removes the weekday from the start of a date, and returns the layout of the rest, or NULL. */
static const char *take_weekday(struct span *text)
{
	static const char *const days[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
	                                   "Friday", "Saturday", "Sunday"};

	for (size_t i = 0; i < COUNT(days); i++) {
		const size_t len = strlen(days[i]);

		if (text->len > len && memcmp(text->p, days[i], len) == 0) {
			(void)span_take(text, len);
			return ", dd-mmm-yy tttttttt GMT";
		}
		if (text->len > 3 && memcmp(text->p, days[i], 3) == 0) {
			(void)span_take(text, 3);
			return text->p[0] == ',' ? ", dd mmm yyyy tttttttt GMT"
			                         : " mmm dd tttttttt yyyy";
		}
	}
	return NULL;
}

/* Fills the zeroed *ret, or returns false if the text has none of the layouts of an HTTP date. */
static bool split_http_date(struct span text, struct date_fields *ret)
{
	static const char letters[] = "dmyt";
	char *next[] = {ret->day, ret->month, ret->year, ret->time};
	const char *layout = take_weekday(&text);

	if (layout == NULL || text.len != strlen(layout))
		return false;
	for (size_t i = 0; i < text.len; i++) {
		const char *letter = strchr(letters, layout[i]);

		if (letter != NULL ? text.p[i] == '\0' : text.p[i] != layout[i])
			return false;
		if (letter != NULL)
			*next[letter - letters]++ = text.p[i];
	}
	/* The format of asctime(3) pads the day with a space. */
	if (layout[0] == ' ' && ret->day[0] == ' ')
		ret->day[0] = '0';
	return true;
}

int http_date_parse(struct span text, int64_t *ret_ns, struct err *e)
{
	static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
	struct date_fields f = {0};
	const bool has_layout = split_http_date(text, &f);
	const char *century = f.year[2] != '\0' ? "" : f.year[0] < '7' ? "20" : "19";
	char written[32];

	for (size_t i = 0; has_layout && i < 12; i++)
		if (memcmp(f.month, months + 3 * i, 3) == 0) {
			int len = snprintf(written, sizeof(written), "%s%s-%02zu-%sT%sZ", century,
			                   f.year, i + 1, f.day, f.time);

			if (text_get_time(written, (size_t)len, ret_ns, e) == 0)
				return 0;
		}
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
