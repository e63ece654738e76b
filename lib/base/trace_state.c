#include "base/trace_state.h"

#include <string.h>

#include "base/span.h"
#include "base/text.h"

#define PART_MAX   256 /* Maximum length of a key or a value. */
#define TENANT_MAX 241 /* Maximum length of TENANT in a key of the form TENANT@SYSTEM. */
#define SYSTEM_MAX 14

static bool is_tracestate_letter(char c)
{
	return c >= 'a' && c <= 'z';
}

static bool is_tracestate_key_part(struct span s, size_t max, bool may_begin_with_digit)
{
	if (s.len == 0 || s.len > max ||
	    !(is_tracestate_letter(s.p[0]) || (may_begin_with_digit && text_is_digit(s.p[0]))))
		return false;
	for (size_t i = 1; i < s.len; i++)
		if (!is_tracestate_letter(s.p[i]) && !text_is_digit(s.p[i]) &&
		    strchr("_-*/", s.p[i]) == NULL)
			return false;
	return true;
}

static bool is_tracestate_key(struct span s)
{
	const struct span tenant = span_cut(&s, '@');

	if (s.p == NULL)
		return is_tracestate_key_part(tenant, PART_MAX, true);
	return is_tracestate_key_part(tenant, TENANT_MAX, true) &&
	       is_tracestate_key_part(s, SYSTEM_MAX, false);
}

static bool is_tracestate_value(struct span s)
{
	for (size_t i = 0; i < s.len; i++)
		if (s.p[i] < ' ' || s.p[i] > '~' || s.p[i] == '=')
			return false;
	return s.len > 0 && s.len <= PART_MAX;
}

/*
 * Validates a KEY=VALUE member and adds its key to `keys`, which holds the keys of the earlier
 * members.  Returns false if the member is invalid, its key is a duplicate, or the list is full.
 */
static bool add_tracestate_member(struct span member, struct span keys[TRACE_STATE_MEMBERS],
                                  size_t *count)
{
	const struct span key = span_cut(&member, '=');

	if (*count == TRACE_STATE_MEMBERS || !is_tracestate_key(key) ||
	    !is_tracestate_value(member))
		return false;
	for (size_t i = 0; i < *count; i++)
		if (span_is(keys[i], key))
			return false;
	keys[(*count)++] = key;
	return true;
}

bool trace_state_put(struct buf *to, const char *text)
{
	struct span keys[TRACE_STATE_MEMBERS];
	const size_t before = to->len;
	size_t count = 0;

	/* Only spaces and tabs may surround a member. */
	if (text == NULL || strpbrk(text, "\r\n") != NULL)
		return false;
	for (struct span rest = span_str(text); rest.len > 0;) {
		const struct span member = span_trim(span_cut(&rest, ','));

		if (member.len == 0)
			continue;
		if (!add_tracestate_member(member, keys, &count)) {
			to->len = before;
			return false;
		}
		if (count > 1)
			buf_add_char(to, ',');
		buf_add(to, member.p, member.len);
	}
	return count > 0;
}
