#include "vigil/protocol/ping.h"

#include <errno.h>
#include <string.h>
#include <strings.h>

#include "base/count.h"
#include "base/id.h"
#include "base/text.h"
#include "vigil/run/run_record.h"

#define CRON_FIELDS 5

static const char hidden_uuid[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

/*
 * Returns the path segment up to the next '/', and advances *rest past all slashes there.  Sets
 * rest->p to NULL if there was no slash.  Clients produce a double slash when they append an action
 * to a URL that ends in a slash.
 */
static struct span next_ping_segment(struct span *rest)
{
	const struct span part = span_cut(rest, '/');

	while (rest->len > 0 && *rest->p == '/')
		*rest = (struct span){rest->p + 1, rest->len - 1};
	return part;
}

struct span ping_key(struct span path)
{
	return next_ping_segment(&path);
}

struct span ping_second_segment(struct span path)
{
	(void)next_ping_segment(&path);
	return next_ping_segment(&path);
}

bool ping_is_slug(struct span s)
{
	struct err ignored;

	return s.len > 0 && record_check_name("job", s, PING_SLUG_MAX, &ignored) == 0 &&
	       memchr(s.p, '+', s.len) == NULL && memchr(s.p, '@', s.len) == NULL;
}

/*
 * Parses a ping action into *ret.  Returns false and leaves *ret unchanged if the word is not an
 * action.
 */
static bool parse_ping_action(struct span word, struct ping *ret)
{
	struct err ignored;
	uint64_t status;

	if (span_is(word, span_str("start")))
		ret->kind = PING_START;
	else if (span_is(word, span_str("log")))
		ret->kind = PING_LOG;
	else if (span_is(word, span_str("fail")))
		ret->status = 1;
	else if (word.len <= 3 && text_get_u64(word.p, word.len, 0, 255, &status, &ignored) == 0)
		ret->status = (int)status;
	else
		return false;
	return true;
}

enum ping_form ping_guess_form(struct span path)
{
	struct span first = next_ping_segment(&path);
	struct span second = next_ping_segment(&path);
	struct ping ignored = {0};

	if (id_is_uuid(first.p, first.len) && path.len == 0 &&
	    (second.len == 0 || parse_ping_action(second, &ignored)))
		return PING_BY_UUID;
	return PING_BY_SLUG;
}

/* Consumes a blank as it is written in a query. */
static bool take_encoded_blank(struct span *s)
{
	return span_take_prefix(s, "+") || span_take_prefix(s, "%20") || span_take_prefix(s, "%09");
}

/*
 * Returns true if a "/N" after the query is a step of its last parameter every=, and not an exit
 * status.  This is so after the five fields of cron, and after a word of a calendar expression with
 * a wildcard or a range.  After a plain time such as 02:00, a step would be valid too, but reading
 * "/1" as a step would turn a failure into a success.
 */
static bool ends_before_step(struct span query)
{
	const char *amp = memrchr(query.p, '&', query.len);
	struct span rest = query, word = {query.p, 0};
	size_t words = 0;
	bool is_list;

	span_take(&rest, amp != NULL ? (size_t)(amp + 1 - query.p) : 0);
	if (!span_is(span_cut(&rest, '='), span_str("every")))
		return false;
	is_list = rest.len > 0 && (span_contains(rest, ";") || span_contains(rest, "%3B") ||
	                           span_contains(rest, "%3b"));
	for (bool is_new_word = true; rest.len > 0;) {
		if (take_encoded_blank(&rest)) {
			is_new_word = true;
			continue;
		}
		if (is_new_word) {
			word = rest;
			words++;
		}
		is_new_word = false;
		span_take(&rest, 1);
	}
	if (words == CRON_FIELDS && !is_list)
		return true;
	return span_contains(word, "*") || span_contains(word, "%2A") ||
	       span_contains(word, "%2a") || span_contains(word, "..");
}

static void split_action_from_query(struct ping *p)
{
	const char *slash = p->query.len > 0 ? memrchr(p->query.p, '/', p->query.len) : NULL;
	struct span before, word;

	if (slash == NULL)
		return;
	before = (struct span){p->query.p, (size_t)(slash - p->query.p)};
	word = (struct span){slash + 1, p->query.len - before.len - 1};
	if (word.len == 0 || (word.p[0] <= '9' && ends_before_step(before)))
		return;
	if (parse_ping_action(word, p))
		p->query = before;
}

/*
 * Reads a result as Uptime Kuma, Cronitor or Gatus expect it.  Returns false if the query has no
 * such result.
 */
static bool read_result_params(struct ping *p)
{
	static const char *const results[][2] = {{"status=up", "status=down"},
	                                         {"state=complete", "state=fail"},
	                                         {"success=true", "success=false"}};
	bool has_result = false;

	for (struct span rest = p->query; rest.len > 0;) {
		const struct span param = span_cut(&rest, '&');

		for (size_t i = 0; i < COUNT(results); i++) {
			p->status |= span_is(param, span_str(results[i][1]));
			has_result |= span_is(param, span_str(results[i][0]));
		}
	}
	return has_result || p->status != 0;
}

int ping_parse(struct span path, struct span query, enum ping_form form, struct ping *ret,
               struct err *e)
{
	struct span action;

	*ret = (struct ping){.key = next_ping_segment(&path), .query = query, .kind = PING_END};
	if (form == PING_BY_SLUG)
		ret->slug = next_ping_segment(&path);
	if (form == PING_BY_SLUG ? ret->key.len == 0 || !ping_is_slug(ret->slug)
	                         : !id_is_uuid(ret->key.p, ret->key.len))
		return err_set(e, EINVAL,
		               "the path must be /ping/UUID or /ping/KEY/JOB; the name of a job "
		               "has up to %d letters, digits, '-', '_' and '.'",
		               PING_SLUG_MAX);
	if (path.len == 0) {
		/* The message that goes with such a result is free text, as in msg=copied+5/10. */
		if (!read_result_params(ret))
			split_action_from_query(ret);
		return 0;
	}
	/* This also accepts a trailing '/', which users often type. */
	action = next_ping_segment(&path);
	if (path.len > 0 || !parse_ping_action(action, ret))
		return err_set(
		    e, EINVAL,
		    "the job can be followed by /start, /fail, /log or a status from /0 to /255");
	return 0;
}

void ping_hide_uuid(char *text, size_t len, struct span uuid)
{
	const size_t first_hyphen = 8;

	for (size_t at = 0; uuid.len == ID_UUID_LEN && at + ID_UUID_LEN <= len; at++)
		if (text[at + first_hyphen] == '-' &&
		    strncasecmp(text + at, uuid.p, ID_UUID_LEN) == 0)
			memcpy(text + at, hidden_uuid, sizeof(hidden_uuid) - 1);
}

void ping_hide_key(char *text, size_t len, struct span key)
{
	static const char prefix[] = "/ping/";
	const size_t prefix_len = sizeof(prefix) - 1;

	for (size_t at = prefix_len; key.len > 0 && at + key.len < len; at++)
		if (text[at + key.len] == '/' &&
		    memcmp(text + at - prefix_len, prefix, prefix_len) == 0 &&
		    memcmp(text + at, key.p, key.len) == 0)
			memset(text + at, 'x', key.len);
}
