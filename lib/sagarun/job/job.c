#include "sagarun/job/job.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "sagarun/environment/cipher.h"

void job_request_encode(struct buf *to, const struct job_request *r)
{

	buf_add_char(to, '{');
	json_add_str(to, "saga", r->name);
	json_add_optional(to, "params", r->params);
	if (r->priority != 0)
		buf_printf(to, ",\"priority\":%d", r->priority);
	json_add_optional(to, "tags", r->tags);
	json_add_optional(to, "keys", r->keys);
	if (r->at_ns != 0)
		json_add_time(to, "at", r->at_ns);
	json_add_optional(to, "command", r->command);
	if (r->environment.len > 0)
		json_add_span(to, "saved", r->environment);
	json_add_optional(to, "variables", r->variables);
	json_add_optional(to, "env", r->env);
	json_add_optional(to, "dir", r->dir);
	if (r->had_pipe)
		json_add_bool(to, "piped", true);
	json_add_optional(to, "by", r->by);
	json_add_optional(to, "said", r->why);
	if (r->parent.len > 0)
		json_add_span(to, "parent", r->parent);
	if (r->order != 0)
		json_add_u64_string(to, "order", r->order);
	json_add_optional(to, "signals", r->signals);
	buf_add_char(to, '}');
}

/* Returns the text between the quotes of a JSON string, or an empty span for any other value. */
static struct span quoted_text(const struct json_value *v)
{
	return v->type == JSON_STRING ? (struct span){v->p + 1, v->len - 2} : (struct span){"", 0};
}

/* Returns true if v is an object or array of this type with at most `max` strings. */
static bool is_string_collection(const struct json_value *v, enum json_type type, size_t max)
{
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	if (v->type != type)
		return false;
	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		if (m.value.type != JSON_STRING || ++count > max)
			return false;
	return count > 0 || type == JSON_OBJECT;
}

/*
 * Returns false if the member is invalid.  Unknown members are ignored.  Versions 0.3.0 to 0.5.0
 * wrote a false "tags" for some jobs, and then the real tags or null in "own_tags" or "env_tags".
 */
static bool decode_request_member(const struct json_member *m, struct job_request *r)
{
	const struct json_value *v = &m->value;
	const struct span json = {v->p, v->len};
	const struct span text = quoted_text(v);
	const bool has_own_tags = json_key_is(m, "own_tags") || json_key_is(m, "env_tags");
	struct err ignored;
	int64_t n;

	if (json_key_is(m, "saga")) {
		if (!saga_name_is_valid(text.p, text.len))
			return false;
		memcpy(r->name, text.p, text.len);
	} else if (json_key_is(m, "params")) {
		r->params = json;
		return is_string_collection(v, JSON_OBJECT, SAGA_PARAMS_MAX);
	} else if (has_own_tags && v->type == JSON_NULL) {
		r->tags.len = 0;
	} else if (json_key_is(m, "tags") || has_own_tags) {
		r->tags = json;
		return is_string_collection(v, JSON_ARRAY, JOB_TAGS_MAX);
	} else if (json_key_is(m, "command")) {
		r->command = json;
		return is_string_collection(v, JSON_ARRAY, SIZE_MAX);
	} else if (json_key_is(m, "env")) {
		r->env = json;
		return is_string_collection(v, JSON_ARRAY, JOB_ENV_MAX + 1);
	} else if (json_key_is(m, "priority")) {
		if (!json_get_i64(v, &n) || n < -JOB_PRIORITY_MAX || n > JOB_PRIORITY_MAX)
			return false;
		r->priority = (int)n;
	} else if (json_key_is(m, "saved")) {
		r->environment = text;
		return text.len == CIPHER_ID_LEN;
	} else if (json_key_is(m, "variables")) {
		r->variables = json;
	} else if (json_key_is(m, "piped")) {
		r->had_pipe = true;
	} else if (json_key_is(m, "parent")) {
		r->parent = text;
	} else if (json_key_is(m, "signals") && v->type == JSON_ARRAY) {
		r->signals = json;
	} else if (json_key_is(m, "order")) {
		return json_get_u64(v, &r->order, &ignored) == 0;
	} else if (json_key_is(m, "at")) {
		return text_get_time(text.p, text.len, &r->at_ns, &ignored) == 0;
	} else if (json_key_is(m, "dir") || json_key_is(m, "by")) {
		*(json_key_is(m, "dir") ? &r->dir : &r->by) = json;
		return v->type == JSON_STRING;
	}
	return true;
}

int job_request_decode(struct span data, struct job_request *ret, struct err *e)
{
	struct json_doc d;
	struct json_each it;
	struct json_member m;

	*ret = (struct job_request){.params = span_str("{}")};
	if (json_scan(data.p, data.len, &d, e) < 0)
		return err_wrap(e, "invalid job");
	if (d.value.type != JSON_OBJECT)
		return err_set(e, EBADMSG, "invalid job: its record is not an object");
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m))
		if (!decode_request_member(&m, ret))
			return err_set(e, EBADMSG, "invalid job: bad member '%.*s'", (int)m.key_len,
			               m.key);
	return ret->name[0] == '\0' ? err_set(e, EBADMSG, "invalid job: it has no name") : 0;
}

static struct span find_signal_member(const struct json_value *signal, const char *key,
                                      enum json_type type)
{
	const struct json_value v = json_each_find(signal, key);

	return v.type != JSON_NONE && (type == JSON_NONE || v.type == type)
	           ? (struct span){v.p, v.len}
	           : span_str("");
}

size_t job_list_signals(const struct job_request *r, struct job_signal ret[JOB_SIGNALS_MAX])
{
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	saga_json_begin(&it, r->signals);
	while (count < JOB_SIGNALS_MAX && json_each_next(&it, &m)) {
		ret[count] = (struct job_signal){find_signal_member(&m.value, "name", JSON_STRING),
		                                 find_signal_member(&m.value, "output", JSON_NONE),
		                                 find_signal_member(&m.value, "by", JSON_STRING)};
		count += ret[count].name.len > 0;
	}
	return count;
}

bool job_requests_match(const struct job_request *a, const struct job_request *b)
{
	return strcmp(a->name, b->name) == 0 && span_is(a->params, b->params) &&
	       span_is(a->command, b->command) && span_is(a->dir, b->dir) &&
	       span_is(a->env, b->env) && job_tags_are_met(a->tags, b->tags) &&
	       job_tags_are_met(b->tags, a->tags);
}

bool job_tag_is_valid(struct span tag)
{
	for (size_t i = 0; i < tag.len; i++)
		if (!saga_name_is_valid(&tag.p[i], 1) && tag.p[i] != '.' && tag.p[i] != '-')
			return false;
	return tag.len > 0 && tag.len <= JOB_TAG_MAX;
}

static bool has_tag(struct span tags, const struct json_value *tag)
{
	struct json_each it;
	struct json_member m;

	saga_json_begin(&it, tags);
	while (json_each_next(&it, &m))
		if (span_is(quoted_text(&m.value), quoted_text(tag)))
			return true;
	return false;
}

bool job_tags_are_met(struct span needed, struct span offered)
{
	struct json_each it;
	struct json_member m;

	saga_json_begin(&it, needed);
	while (json_each_next(&it, &m))
		if (!has_tag(offered, &m.value))
			return false;
	return true;
}

struct span job_worker_host(const char *worker)
{
	const char *colon = strrchr(worker, ':');

	return (struct span){worker, colon != NULL ? (size_t)(colon - worker) : strlen(worker)};
}
