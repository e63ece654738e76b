#include "guard/retry_after.h"

#include <errno.h>
#include <string.h>

#include "base/text.h"
#include "net/http/http_date.h"

#define DURATION_LEN_MAX 63

/* If the line begins with `start` in any case, removes that part and returns true. */
static bool skip_line_start(struct span *line, const char *start)
{
	const size_t len = strlen(start);

	if (line->len < len || !span_is_nocase((struct span){line->p, len}, span_str(start)))
		return false;
	(void)span_take(line, len);
	return true;
}

/* Returns the duration in a value, or 0 if the value is not a duration. */
static int64_t parse_asked_duration(struct span value)
{
	char text[DURATION_LEN_MAX + 1];
	struct err e;
	uint64_t ns;

	if (value.len == 0 || value.len > DURATION_LEN_MAX ||
	    memchr(value.p, '\0', value.len) != NULL)
		return 0;
	memcpy(text, value.p, value.len);
	text[value.len] = '\0';
	if (text_duration_ns(text, &ns, &e) < 0)
		return e.code == ERANGE ? INT64_MAX : 0;
	return ns > INT64_MAX ? INT64_MAX : (int64_t)ns;
}

/*
 * Returns the text after the last status line.  If that part has a Date header, its time replaces
 * *now_ns.  Lines may be indented, as `wget -S` prints them.
 */
static struct span find_last_response(struct span text, int64_t *now_ns)
{
	const int64_t wall_ns = *now_ns;
	struct span response = text;

	for (struct span line; span_next_line(&text, &line);) {
		struct err ignored;
		int64_t date_ns;

		line = span_trim(line);
		if (skip_line_start(&line, "HTTP/")) {
			response = text;
			*now_ns = wall_ns;
		} else if (skip_line_start(&line, "Date:") &&
		           http_date_parse(span_trim(line), &date_ns, &ignored) == 0) {
			*now_ns = date_ns;
		}
	}
	return response;
}

int64_t retry_after_find_ns(struct span text, int64_t wall_ns)
{
	int64_t now_ns = wall_ns, longest_ns = 0;
	struct span response = find_last_response(text, &now_ns);

	for (struct span line; span_next_line(&response, &line);) {
		int64_t delay_ns;

		line = span_trim(line);
		if (skip_line_start(&line, "Retry-After:"))
			line = span_trim(line);
		delay_ns = http_retry_after_ns(line, now_ns);
		if (delay_ns < 0)
			delay_ns = parse_asked_duration(line);
		if (delay_ns > longest_ns)
			longest_ns = delay_ns;
	}
	return longest_ns;
}
