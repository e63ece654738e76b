#include "trace/otlp_env.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"

#define SERVICE_KEY "service.name"
#define HOST_KEY    "host.name"

static struct span trim_env_blanks(const char *from, const char *to)
{
	return span_trim((struct span){from, (size_t)(to - from)});
}

static int add_decoded(struct buf *to, struct span text, struct err *e)
{
	size_t before = to->len;

	if (http_percent_decode(to, text, false, e) < 0)
		return err_set(e, e->code,
		               "a '%%' is not followed by two hex digits; write it as %%25");
	if (to->len > before && (memchr(to->data + before, '\0', to->len - before) != NULL ||
	                         !text_is_utf8(to->data + before, to->len - before)))
		return err_set(e, EINVAL, "an entry is not valid UTF-8 text");
	buf_add_char(to, '\0');
	return buf_ok(to, e);
}

/*
 * Parses a KEY=VALUE list, and appends each decoded key and value to `pairs` with a terminating
 * NUL.
 */
static int read_pairs(struct buf *pairs, const char *list, struct err *e)
{
	for (const char *p = list, *end; *p != '\0'; p = end + (*end == ',')) {
		const char *equals = p + strcspn(p, "=,");

		end = p + strcspn(p, ",");
		if (trim_env_blanks(p, end).len == 0)
			continue;
		if (equals == end || trim_env_blanks(p, equals).len == 0)
			return err_set(e, EINVAL, "an entry is not of the form KEY=VALUE");
		if (add_decoded(pairs, trim_env_blanks(p, equals), e) < 0 ||
		    add_decoded(pairs, trim_env_blanks(equals + 1, end), e) < 0)
			return -1;
	}
	return 0;
}

static const char *value_at(const struct buf *pairs, size_t at)
{
	return pairs->data + at + strlen(pairs->data + at) + 1;
}

static size_t next_env_pair(const struct buf *pairs, size_t at)
{
	const char *value = value_at(pairs, at);

	return (size_t)(value - pairs->data) + strlen(value) + 1;
}

int otlp_env_headers(struct post_headers *h, const char *list, struct err *e)
{
	struct buf pairs = {0};
	int r = read_pairs(&pairs, list, e);
	const size_t len = r == 0 ? pairs.len : 0;

	for (size_t at = 0; at < len; at = next_env_pair(&pairs, at))
		if (post_headers_set(h, span_str(pairs.data + at), span_str(value_at(&pairs, at)),
		                     e) < 0)
			r = -1;
	buf_done(&pairs);
	return r;
}

/* Returns the value of the last entry with this key, or `otherwise` if there is none. */
static const char *find_value(const struct buf *pairs, const char *key, const char *otherwise)
{
	for (size_t at = 0; at < pairs->len; at = next_env_pair(pairs, at))
		if (strcmp(pairs->data + at, key) == 0)
			otherwise = value_at(pairs, at);
	return otherwise;
}

static void put_attribute(struct buf *to, const char *key, const char *value)
{
	if (value == NULL)
		return;
	if (to->len > 0 && to->data[to->len - 1] != '{')
		buf_add_char(to, ',');
	json_out_string(to, key, strlen(key));
	buf_add_char(to, ':');
	json_out_string(to, value, strnlen(value, OTLP_ENV_MAX));
}

int otlp_env_resource(struct buf *to, const struct otlp_env *env, struct err *e)
{
	const char *list = env->attributes != NULL ? env->attributes : "";
	struct buf pairs = {0};
	int r = strlen(list) > OTLP_ENV_MAX
	            ? err_set(e, EINVAL, "it has more than %d bytes", OTLP_ENV_MAX)
	            : read_pairs(&pairs, list, e);

	if (r < 0)
		buf_clear(&pairs);
	buf_add_char(to, '{');
	put_attribute(to, SERVICE_KEY,
	              env->service != NULL ? env->service
	                                   : find_value(&pairs, SERVICE_KEY, env->default_service));
	put_attribute(to, HOST_KEY, find_value(&pairs, HOST_KEY, env->default_host));
	for (size_t at = 0; at < pairs.len; at = next_env_pair(&pairs, at)) {
		const char *key = pairs.data + at, *value = value_at(&pairs, at);

		if (strcmp(key, SERVICE_KEY) != 0 && strcmp(key, HOST_KEY) != 0 &&
		    find_value(&pairs, key, NULL) == value)
			put_attribute(to, key, value);
	}
	buf_add_char(to, '}');
	buf_done(&pairs);
	return r;
}
