#include "sagarun/definition/params.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "sagarun/definition/placeholder.h"

#define BYTES_SUFFIX ":base64"

/* Compares the names of two words of the form NAME=VALUE, like strcmp(). */
static int compare_param_names(const char *a, const char *b)
{
	return span_compare(saga_env_name(a), saga_env_name(b));
}

/* Returns the last word with the least name after that of `previous`, or NULL. */
static const char *find_next_param(const char *const *pairs, size_t count, const char *previous)
{
	const char *next = NULL;

	for (size_t i = 0; i < count; i++)
		if ((previous == NULL || compare_param_names(pairs[i], previous) > 0) &&
		    (next == NULL || compare_param_names(pairs[i], next) <= 0))
			next = pairs[i];
	return next;
}

void saga_params_encode(struct buf *to, const char *const *pairs, size_t count)
{
	const char *separator = "";

	buf_add_char(to, '{');
	for (const char *p = NULL; (p = find_next_param(pairs, count, p)) != NULL;
	     separator = ",") {
		const size_t len = strcspn(p, "=");

		buf_add_str(to, separator);
		json_out_string(to, p, len);
		buf_add_char(to, ':');
		json_out_string(to, p + len + 1, strlen(p + len + 1));
		if (!text_is_utf8(p, strlen(p)) && saga_name_is_valid(p, len)) {
			buf_printf(to, ",\"%.*s" BYTES_SUFFIX "\":\"", (int)len, p);
			base64_encode(to, p + len + 1, strlen(p + len + 1));
			buf_add_char(to, '"');
		}
	}
	buf_add_char(to, '}');
}

struct span saga_params_find(struct span params, const char *name)
{
	const struct json_value object = saga_json_value(params);
	const struct json_value v = json_each_find(&object, name);

	return v.type == JSON_STRING ? (struct span){v.p, v.len} : (struct span){"", 0};
}

static struct span find_param_bytes(struct span params, struct span name)
{
	char key[SAGA_NAME_MAX + sizeof(BYTES_SUFFIX)];

	snprintf(key, sizeof(key), "%.*s" BYTES_SUFFIX, (int)name.len, name.p);
	return saga_params_find(params, key);
}

int saga_params_put_value(struct buf *to, struct span params, struct span name, struct err *e)
{
	const struct span bytes = find_param_bytes(params, name);

	return bytes.len > 0 ? base64_decode(to, bytes.p + 1, bytes.len - 2, e)
	                     : placeholder_put_member(to, params, name, e);
}

bool saga_params_is_bytes_key(struct span key)
{
	return key.len > strlen(BYTES_SUFFIX) && span_has_suffix(key, span_str(BYTES_SUFFIX));
}

int saga_params_resolve(struct buf *to, const struct saga_def *d, struct span given, struct err *e)
{
	struct json_each it;
	struct json_member m;

	saga_json_begin(&it, given);
	while (json_each_next(&it, &m))
		if (saga_def_find_param(d, (struct span){m.key, m.key_len}) == NULL &&
		    !saga_params_is_bytes_key((struct span){m.key, m.key_len}))
			return err_set(e, EINVAL, "'%s' has no parameter '%.*s'", d->name,
			               (int)m.key_len, m.key);
	buf_add_char(to, '{');
	for (size_t i = 0; i < d->param_count; i++) {
		const struct saga_param *p = &d->params[i];
		const struct span value = saga_params_find(given, p->name);
		const struct span bytes = find_param_bytes(given, span_str(p->name));

		if (value.len == 0 && p->value == NULL)
			return err_set(e, EINVAL, "missing -p %s=VALUE", p->name);
		json_out_key(to, p->name);
		if (value.len > 0)
			buf_add(to, value.p, value.len);
		else
			json_out_string(to, p->value, strlen(p->value));
		if (bytes.len > 0)
			buf_printf(to, ",\"%s" BYTES_SUFFIX "\":%.*s", p->name, (int)bytes.len,
			           bytes.p);
	}
	buf_add_char(to, '}');
	return buf_ok(to, e);
}
