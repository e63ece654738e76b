/* def_value: parses the strings, numbers, durations and objects of a definition. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/text.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/step_kind.h"

#define DELAY_MAX (INT64_C(366) * 86400 * TEXT_NS_PER_S)

/* Prefixes the error in r->e with the line and column of `at`.  Returns -1. */
static int def_error_at(struct def_reader *r, const char *at)
{
	size_t line = 1;
	const char *begin = r->text.p;

	for (const char *p = begin; p < at; p++)
		if (*p == '\n') {
			line++;
			begin = p + 1;
		}
	return err_wrap(r->e, "line %zu, column %zu", line, (size_t)(at - begin) + 1);
}

int def_fail_at(struct def_reader *r, const char *at, const char *format, ...)
{
	char why[ERR_MSG_MAX];
	va_list ap;

	va_start(ap, format);
	vsnprintf(why, sizeof(why), format, ap);
	va_end(ap);
	err_set(r->e, EBADMSG, "%s", why);
	return def_error_at(r, at);
}

/* ---- Values. */

/* A string with a NUL character is rejected, because it could not be passed to a command. */
char *def_parse_string(struct def_reader *r, const struct json_value *v)
{
	if (v->type != JSON_STRING) {
		def_fail_at(r, v->p, "expected a string");
		return NULL;
	}
	buf_clear(&r->room);
	if (json_unescape(&r->room, v->p + 1, v->len - 2, r->e) < 0 || buf_ok(&r->room, r->e) < 0)
		return NULL;
	if (r->room.len > 0 && memchr(r->room.data, '\0', r->room.len) != NULL) {
		def_fail_at(r, v->p, "a string cannot contain a NUL character");
		return NULL;
	}
	return arena_copy(&r->d->memory, r->room.data, r->room.len, r->e);
}

/* Names are restricted because they appear in idempotency keys and variables. */
const char *def_parse_name(struct def_reader *r, const struct json_value *v)
{
	const char *s = def_parse_string(r, v);

	if (s == NULL || saga_name_is_valid(s, strlen(s)))
		return s;
	def_fail_at(
	    r, v->p,
	    "'%s' is not a valid name: use 1 to %u letters, digits, '_' and '-', not starting "
	    "with '-'",
	    s, SAGA_NAME_MAX);
	return NULL;
}

int def_store_string(struct def_reader *r, const struct json_value *v, void *ret_string)
{
	const char **s = ret_string;

	*s = def_parse_string(r, v);
	return *s == NULL ? -1 : 0;
}

int def_store_name(struct def_reader *r, const struct json_value *v, void *ret_string)
{
	const char **s = ret_string;

	*s = def_parse_name(r, v);
	return *s == NULL ? -1 : 0;
}

int def_store_template(struct def_reader *r, const struct json_value *v, void *ret_string)
{
	const char **s = ret_string;

	*s = def_parse_string(r, v);
	return *s == NULL ? -1 : def_check_placeholders(r, *s, v->p);
}

static const char *parse_assignment(struct def_reader *r, const struct json_member *m)
{
	const struct json_value key = {m->key - 1, m->key_len + 2, JSON_STRING, false, true};
	const char *name = def_parse_name(r, &key);
	const char *value = name != NULL ? def_parse_string(r, &m->value) : NULL;

	if (value == NULL)
		return NULL;
	buf_clear(&r->room);
	buf_printf(&r->room, "%s=%s", name, value);
	if (buf_ok(&r->room, r->e) < 0)
		return NULL;
	return arena_copy(&r->d->memory, r->room.data, r->room.len, r->e);
}

const char **def_parse_assignments(struct def_reader *r, const struct json_value *object,
                                   bool has_placeholders)
{
	const char **list =
	    arena_alloc(&r->d->memory, json_each_count(object) + 1, sizeof(*list), r->e);
	struct json_each it;
	struct json_member m;

	json_each_begin(&it, object);
	for (size_t i = 0; list != NULL && json_each_next(&it, &m); i++) {
		list[i] = parse_assignment(r, &m);
		if (list[i] == NULL ||
		    (has_placeholders && def_check_placeholders(r, list[i], m.value.p) < 0))
			return NULL;
	}
	return list;
}

int def_skip_value(struct def_reader *r, const struct json_value *v, void *into)
{
	(void)r, (void)v, (void)into;
	return 0;
}

int def_parse_bool(struct def_reader *r, const struct json_value *v, void *ret_bool)
{
	if (v->type != JSON_BOOL)
		return def_fail_at(r, v->p, "expected true or false");
	*(bool *)ret_bool = *v->p == 't';
	return 0;
}

int def_parse_number(struct def_reader *r, const struct json_value *v, unsigned min, unsigned max,
                     unsigned *ret)
{
	uint64_t n;

	if (v->type != JSON_NUMBER || text_get_u64(v->p, v->len, min, max, &n, r->e) < 0)
		return def_fail_at(r, v->p, "expected a number from %u to %u", min, max);
	*ret = (unsigned)n;
	return 0;
}

/* Accepts a string such as "1m30s", or a number of seconds. */
int def_parse_duration(struct def_reader *r, const struct json_value *v, void *ret_int64_ns)
{
	uint64_t ns = 0;
	char text[64] = "";

	if ((v->type == JSON_STRING || v->type == JSON_NUMBER) && v->len < sizeof(text) &&
	    !v->escaped) {
		size_t quote = v->type == JSON_STRING ? 1 : 0;

		memcpy(text, v->p + quote, v->len - 2 * quote);
	}
	if (text_duration_ns(text, &ns, r->e) < 0 || ns > (uint64_t)DELAY_MAX)
		return def_fail_at(r, v->p,
		                   "expected a duration such as \"1m30s\", at most 366 days");
	*(int64_t *)ret_int64_ns = (int64_t)ns;
	return 0;
}

int def_parse_choice(struct def_reader *r, const struct json_value *v, const char *const *words)
{
	err_set(r->e, EBADMSG, "expected");
	for (int i = 0; words[i] != NULL; i++) {
		struct err before = *r->e;

		if (v->type == JSON_STRING && json_string_is(v, words[i]))
			return i;
		err_set(r->e, EBADMSG, "%s%s \"%s\"", before.msg, i > 0 ? " or" : "", words[i]);
	}
	return def_error_at(r, v->p);
}

/* ---- Objects. */

static bool is_extension_key(const struct json_member *m)
{
	return span_has_prefix((struct span){m->key, m->key_len}, span_str("x-"));
}

/* Returns true for the keys that are meant for human readers or other programs, and are ignored. */
static bool is_ignored_key(const struct json_member *m)
{
	return json_key_is(m, "comment") || json_key_is(m, "version") || is_extension_key(m);
}

/* Sets the error for an unknown key, with a list of the keys that the object may have. */
static void set_unknown_key_error(struct def_reader *r, const struct def_key *keys)
{
	struct buf valid = {0};

	for (; keys->name != NULL; keys++)
		if (strncmp(keys->name, "x-", 2) != 0)
			buf_printf(&valid, "%s'%s'", valid.len > 0 ? ", " : "", keys->name);
	/* The parser of the last entry accepts the keys that select the kind of a command. */
	if (keys->parse != NULL)
		buf_printf(&valid, ", and one of %s",
		           keys->parse == def_parse_step_kind ? STEP_KIND_NAMES : UNDO_KIND_NAMES);
	err_set(r->e, EBADMSG, "unknown key '%.*s' (valid keys: %.*s)", (int)r->member.key_len,
	        r->member.key, (int)valid.len, valid.len > 0 ? valid.data : "");
	buf_done(&valid);
}

int def_parse_object(struct def_reader *r, const struct json_value *v, const struct def_key *keys,
                     void *into)
{
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_OBJECT)
		return def_fail_at(r, v->p, "expected an object");
	json_each_begin(&it, v);
	while (json_each_next(&it, &m)) {
		const struct def_key *k = keys;
		int result;

		/* sagarun writes its own x- keys only into the definition of a script. */
		if (is_extension_key(&m) && !r->d->script)
			continue;
		while (k->name != NULL && !json_key_is(&m, k->name))
			k++;
		r->member = m;
		result = k->parse != NULL ? k->parse(r, &m.value, (char *)into + k->offset) : 1;
		if (result < 0)
			return -1;
		if (result > 0 && !is_ignored_key(&m)) {
			set_unknown_key_error(r, keys);
			return def_error_at(r, m.key - 1);
		}
	}
	return 0;
}
