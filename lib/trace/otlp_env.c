#include "trace/otlp_env.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "metrics/series.h"

#define SERVICE_KEY "service.name"
#define HOST_KEY    "host.name"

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
 * NUL, as in the labels of a series.
 */
static int read_pairs(struct buf *pairs, const char *list, struct err *e)
{
	for (struct span rest = span_str(list); rest.len > 0;) {
		struct span value = span_trim(span_cut(&rest, ','));
		struct span key;

		if (value.len == 0)
			continue;
		key = span_trim(span_cut(&value, '='));
		if (value.p == NULL || key.len == 0)
			return err_set(e, EINVAL, "an entry is not of the form KEY=VALUE");
		if (add_decoded(pairs, key, e) < 0 || add_decoded(pairs, span_trim(value), e) < 0)
			return -1;
	}
	return 0;
}

int otlp_env_headers(struct post_headers *h, const char *list, struct err *e)
{
	struct buf pairs = {0};
	int r = read_pairs(&pairs, list, e);
	struct span rest = r == 0 ? buf_span(&pairs) : span_str("");

	for (struct span key, value; series_next_label(&rest, &key, &value);)
		if (post_headers_set(h, key, value, e) < 0)
			r = -1;
	buf_done(&pairs);
	return r;
}

/* Returns the value of the last entry with this key, or `otherwise` if there is none. */
static const char *find_value(const struct buf *pairs, const char *key, const char *otherwise)
{
	for (struct span rest = buf_span(pairs), name, value;
	     series_next_label(&rest, &name, &value);)
		if (span_is(name, span_str(key)))
			otherwise = value.p;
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
	for (struct span rest = buf_span(&pairs), key, value;
	     series_next_label(&rest, &key, &value);)
		if (strcmp(key.p, SERVICE_KEY) != 0 && strcmp(key.p, HOST_KEY) != 0 &&
		    find_value(&pairs, key.p, NULL) == value.p)
			put_attribute(to, key.p, value.p);
	buf_add_char(to, '}');
	buf_done(&pairs);
	return r;
}
