#include "evlog/event/lenient.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"

/*
 * Returns true for an RFC 3339 date-time, even if its year does not fit into 64 bits of
 * nanoseconds.
 */
static bool is_rfc3339(struct span text, struct err *e)
{
	int64_t ns;

	return text_get_time(text.p, text.len, &ns, e) == 0 || e->code == ERANGE;
}

int lenient_parse_time(struct span text, char to[TIME_TEXT_MAX], struct err *e)
{
	struct err ignored;

	if (is_rfc3339(text, e))
		return 0;
	return time_text_normalize(to, text.p, text.len) && is_rfc3339(span_str(to), &ignored) ? 1
	                                                                                       : -1;
}

static void escape_bytes(struct buf *out, struct span line)
{
	for (size_t at = 0; at < line.len;) {
		const size_t n = text_utf8_len(line.p + at, line.len - at);

		if (n > 0)
			buf_add(out, line.p + at, n);
		else
			buf_printf(out, "\\x%02x", (unsigned char)line.p[at]);
		at += n > 0 ? n : 1;
	}
}

int lenient_parse_text(struct event_parser *p, struct span line, struct event *ret, struct err *e)
{
	line.len -= line.len > 0 && line.p[line.len - 1] == '\r';
	if (!text_is_utf8(line.p, line.len)) {
		if (memchr(line.p, '\0', line.len) != NULL)
			return err_set(e, EVLOG_BAD_EVENT,
			               "it is not UTF-8 text; --raw stores binary data");
		escape_bytes(&p->scratch, line);
		if (buf_ok(&p->scratch, e) < 0)
			return -1;
		line = buf_span(&p->scratch);
		p->warning =
		    "bytes that are not UTF-8 are stored as \\xNN; if the file is in Latin-1, "
		    "'iconv -f LATIN1 -t UTF-8' converts it";
	}
	json_out_string(&p->data, line.p, line.len);
	ret->data = buf_span(&p->data);
	return buf_ok(&p->data, e);
}
