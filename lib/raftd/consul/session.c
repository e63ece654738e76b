#include "raftd/consul/session.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "net/http/consul_query.h"
#include "raftd/consul/entry.h"

#define BAD_REQUEST 400
#define REFUSED     500

#define KNOWN_CHECK    "serfHealth"
#define DEFAULT_CHECKS "[\"" KNOWN_CHECK "\"]"
#define NUMBER_LEN_MAX 63
/* A numeric LockDelay below this value is in seconds; a larger value is in nanoseconds. */
#define SECONDS_BELOW  1000

enum session_field {
	F_NAME,
	F_NODE,
	F_LOCK_DELAY,
	F_BEHAVIOR,
	F_TTL,
	F_NODE_CHECKS,
	F_SERVICE_CHECKS,
	F_CHECKS,
	F_COUNT
};

static const char *const field_names[F_COUNT] = {
    "Name", "Node", "LockDelay", "Behavior", "TTL", "NodeChecks", "ServiceChecks", "Checks",
};

struct session_request {
	struct json_value field[F_COUNT]; /* JSON_NONE for a field that is absent. */
	/* Preallocated with enough space for everything that is copied from the body. */
	struct buf *room;
};

/* ---- Parsing a request */

static int invalid_session_field_error(struct err *e, enum session_field f, const char *what)
{
	return err_set(e, BAD_REQUEST, "Request decode failed: %s %s", field_names[f], what);
}

static int find_session_fields(struct session_request *q, struct span body, struct err *e)
{
	struct json_doc d;
	struct json_each it;
	struct json_member m;

	if (json_scan(body.p, body.len, &d, e) < 0) {
		if (e->code == ENOMEM)
			return -1;
		e->code = BAD_REQUEST;
		return err_wrap(e, "Request decode failed");
	}
	if (d.value.type == JSON_NULL)
		return 0;
	if (d.value.type != JSON_OBJECT)
		return err_set(e, BAD_REQUEST, "Request decode failed: not an object");
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m))
		for (unsigned f = 0; f < F_COUNT; f++)
			if (json_key_is_nocase(&m, field_names[f]))
				q->field[f] = m.value;
	return 0;
}

/* Gets the unescaped text of a string field, or an empty span if the field is absent. */
static int parse_session_string(struct session_request *q, enum session_field f, struct span *ret,
                                struct err *e)
{
	const struct json_value *v = &q->field[f];
	size_t at = q->room->len;

	*ret = span_str("");
	if (v->type == JSON_NONE || v->type == JSON_NULL)
		return 0;
	if (v->type != JSON_STRING)
		return invalid_session_field_error(e, f, "is not a string");
	if (json_unescape(q->room, v->p + 1, v->len - 2, e) < 0)
		return -1;
	*ret = (struct span){q->room->data + at, q->room->len - at};
	return 0;
}

static int parse_session_name(struct session_request *q, enum session_field f, struct span *ret,
                              struct err *e)
{
	if (parse_session_string(q, f, ret, e) < 0)
		return -1;
	return ret->len <= KV_NAME_MAX ? 0 : invalid_session_field_error(e, f, "is too long");
}

static int parse_session_behavior(struct session_request *q, uint8_t *ret, struct err *e)
{
	struct span text;

	if (parse_session_string(q, F_BEHAVIOR, &text, e) < 0)
		return -1;
	*ret = KV_RELEASE;
	if (span_is(text, span_str("delete")))
		*ret = KV_DELETE_KEYS;
	else if (text.len > 0 && !span_is(text, span_str("release")))
		return err_set(e, REFUSED, "Invalid Behavior setting '%.*s'", (int)text.len,
		               text.p);
	return 0;
}

/*
 * Parses a numeric LockDelay.  strtod() can do this because every JSON number is also valid in C.
 */
static int parse_numeric_lock_delay(const struct json_value *v, uint64_t *ret_ns, struct err *e)
{
	char text[NUMBER_LEN_MAX + 1];
	double number;

	if (v->len > NUMBER_LEN_MAX)
		return invalid_session_field_error(e, F_LOCK_DELAY, "is too long");
	memcpy(text, v->p, v->len);
	text[v->len] = '\0';
	number = strtod(text, NULL);
	if (number < 0)
		return invalid_session_field_error(e, F_LOCK_DELAY, "is negative");
	if (number < SECONDS_BELOW)
		*ret_ns = (uint64_t)number * UINT64_C(1000000000);
	else if (number < (double)CONSUL_LOCK_DELAY_MAX_NS)
		*ret_ns = (uint64_t)number;
	else
		*ret_ns = CONSUL_LOCK_DELAY_MAX_NS;
	return 0;
}

static int parse_lock_delay_field(struct session_request *q, uint64_t *ret_ns, struct err *e)
{
	const struct json_value *v = &q->field[F_LOCK_DELAY];
	struct span text;
	struct err why;

	*ret_ns = CONSUL_LOCK_DELAY_DEFAULT_NS;
	if (v->type == JSON_NUMBER) {
		if (parse_numeric_lock_delay(v, ret_ns, e) < 0)
			return -1;
	} else if (parse_session_string(q, F_LOCK_DELAY, &text, e) < 0) {
		return -1;
	} else if (v->type == JSON_STRING && consul_duration_parse(text, ret_ns, &why) < 0) {
		return invalid_session_field_error(e, F_LOCK_DELAY, "is not a duration");
	}
	if (*ret_ns > CONSUL_LOCK_DELAY_MAX_NS)
		*ret_ns = CONSUL_LOCK_DELAY_MAX_NS;
	return 0;
}

static int ttl_out_of_range_error(uint64_t ns, uint64_t min_ns, struct err *e)
{
	struct buf range = {0};

	consul_duration_put(&range, min_ns);
	buf_add_char(&range, '=');
	consul_duration_put(&range, CONSUL_TTL_MAX_NS);
	if (buf_ok(&range, e) == 0)
		err_set(e, REFUSED, "Invalid Session TTL '%llu', must be between [%.*s]",
		        (unsigned long long)ns, (int)range.len, range.data);
	buf_done(&range);
	return -1;
}

static int parse_session_ttl(struct session_request *q, uint64_t min_ns, uint64_t *ret_ns,
                             struct span *ret_text, struct err *e)
{
	const struct json_value *v = &q->field[F_TTL];
	struct err why;

	*ret_ns = 0;
	*ret_text = span_str("");
	if (v->type == JSON_NUMBER && v->len == 1 && v->p[0] == '0')
		return 0;
	if (parse_session_string(q, F_TTL, ret_text, e) < 0)
		return -1;
	if (ret_text->len > 0 && consul_duration_parse(*ret_text, ret_ns, &why) < 0)
		return err_set(e, REFUSED,
		               "Session TTL '%.*s' invalid: time: invalid duration \"%.*s\"",
		               (int)ret_text->len, ret_text->p, (int)ret_text->len, ret_text->p);
	if (*ret_ns != 0 && (*ret_ns < min_ns || *ret_ns > CONSUL_TTL_MAX_NS))
		return ttl_out_of_range_error(*ret_ns, min_ns, e);
	return 0;
}

/* ---- The session's note, a JSON object of the fields that differ from their defaults */

static int validate_list_field(const struct session_request *q, enum session_field f,
                               enum json_type of, struct err *e)
{
	const struct json_value *v = &q->field[f];
	struct json_each it;
	struct json_member m;

	if (v->type == JSON_NONE || v->type == JSON_NULL)
		return 0;
	if (v->type != JSON_ARRAY)
		return invalid_session_field_error(e, f, "is not an array");
	json_each_begin(&it, v);
	while (json_each_next(&it, &m))
		if (m.value.type != of)
			return invalid_session_field_error(
			    e, f,
			    of == JSON_STRING ? "has an element that is not a string"
					      : "has an element that is not an object");
	return 0;
}

static int require_known_health_check(const struct json_value *name, struct err *e)
{
	struct buf text = {0};
	int r = 0;

	if (name->type == JSON_STRING && json_string_is(name, KNOWN_CHECK))
		return 0;
	if (name->type == JSON_STRING)
		r = json_unescape(&text, name->p + 1, name->len - 2, e);
	if (r == 0)
		r = err_set(e, REFUSED, "Missing check '%.*s' registration", (int)text.len,
		            text.len > 0 ? text.data : "");
	buf_done(&text);
	return r;
}

/*
 * Refuses any health check other than serfHealth, because a check that does not exist could never
 * end the session.
 */
static int validate_health_checks(const struct session_request *q, enum session_field f,
                                  struct err *e)
{
	struct json_value id;
	struct json_each it;
	struct json_member m;

	if (q->field[f].type != JSON_ARRAY)
		return 0;
	json_each_begin(&it, &q->field[f]);
	while (json_each_next(&it, &m)) {
		id = m.value.type == JSON_OBJECT ? json_each_find(&m.value, "ID") : m.value;
		if (require_known_health_check(&id, e) < 0)
			return -1;
	}
	return 0;
}

static void put_session_json_field(struct buf *to, enum session_field f, const struct json_value *v)
{
	json_out_key(to, field_names[f]);
	json_compact(to, v);
}

/*
 * Stores the TTL's text in the note if it is not in the canonical form, such as "15.0s", so that it
 * is returned as the client wrote it.
 */
static void put_ttl_if_noncanonical(struct buf *to, const struct session_request *q, uint64_t ns,
                                    struct span text)
{
	struct buf usual = {0};

	if (ns != 0)
		consul_duration_put(&usual, ns);
	if (!span_is(text, buf_span(&usual)))
		put_session_json_field(to, F_TTL, &q->field[F_TTL]);
	to->failed = to->failed || usual.failed;
	buf_done(&usual);
}

static int build_session_note(struct session_request *q, const struct kv_session_spec *s,
                              struct span ttl, struct span *ret, struct err *e)
{
	const struct json_value *checks = &q->field[F_CHECKS];
	const struct json_value *nodes = &q->field[F_NODE_CHECKS];
	const struct json_value *services = &q->field[F_SERVICE_CHECKS];
	size_t at = q->room->len;

	if (validate_list_field(q, F_CHECKS, JSON_STRING, e) < 0 ||
	    validate_list_field(q, F_NODE_CHECKS, JSON_STRING, e) < 0 ||
	    validate_list_field(q, F_SERVICE_CHECKS, JSON_OBJECT, e) < 0 ||
	    validate_health_checks(q, F_CHECKS, e) < 0 ||
	    validate_health_checks(q, F_NODE_CHECKS, e) < 0 ||
	    validate_health_checks(q, F_SERVICE_CHECKS, e) < 0)
		return -1;
	buf_add_char(q->room, '{');
	if (nodes->type == JSON_NONE)
		nodes = checks;
	if (nodes->type != JSON_NONE)
		put_session_json_field(q->room, F_NODE_CHECKS, nodes);
	if (services->type == JSON_ARRAY)
		put_session_json_field(q->room, F_SERVICE_CHECKS, services);
	if (checks->type == JSON_ARRAY && json_each_count(checks) > 0)
		put_session_json_field(q->room, F_CHECKS, checks);
	put_ttl_if_noncanonical(q->room, q, s->ttl_ns, ttl);
	buf_add_char(q->room, '}');
	if (buf_ok(q->room, e) < 0)
		return -1;
	*ret = (struct span){q->room->data + at, q->room->len - at};
	if (span_is(*ret, span_str("{}")))
		*ret = span_str("");
	if (ret->len > KV_NOTE_MAX)
		return err_set(e, BAD_REQUEST,
		               "Request decode failed: the checks have more than %d bytes",
		               KV_NOTE_MAX);
	return 0;
}

int consul_session_parse(struct span body, const struct consul_session_rules *rules,
                         struct buf *room, struct kv_session_spec *ret, struct err *e)
{
	struct session_request q = {.room = room};
	struct span ttl;

	*ret = (struct kv_session_spec){0};
	buf_clear(room);
	/*
	 * Reserve enough that the buffer never moves: every string once, Checks up to three times
	 * (twice as itself and once as NodeChecks), and the field names.
	 */
	if (buf_reserve(room, 4 * body.len + 256) == NULL)
		return buf_ok(room, e);
	if (body.len > 0 && find_session_fields(&q, body, e) < 0)
		return -1;
	if (parse_session_name(&q, F_NAME, &ret->name, e) < 0 ||
	    parse_session_name(&q, F_NODE, &ret->node, e) < 0 ||
	    parse_lock_delay_field(&q, &ret->lock_delay_ns, e) < 0 ||
	    parse_session_behavior(&q, &ret->behavior, e) < 0 ||
	    parse_session_ttl(&q, rules->ttl_min_ns, &ret->ttl_ns, &ttl, e) < 0)
		return -1;
	/*
	 * Patroni requests half of the TTL that it relies on, because Consul doubles it.  The note
	 * keeps the requested TTL for replies.
	 */
	if (span_has_prefix(rules->user_agent, span_str("Patroni/")))
		ret->ttl_ns *= 2;
	if (build_session_note(&q, ret, ttl, &ret->note, e) < 0)
		return -1;
	if (ret->node.len == 0)
		ret->node = rules->node;
	return 0;
}

/* ---- Formatting a session */

/*
 * Extracts the TTL and the lists of checks from a session's note.  Invalid content is ignored,
 * because any caller may have written the note.
 */
static void parse_session_note(struct json_value field[F_COUNT], struct json_doc *d,
                               struct span note)
{
	struct json_each it;
	struct json_member m;
	struct err e;

	if (note.len == 0 || json_scan(note.p, note.len, d, &e) < 0 || d->value.type != JSON_OBJECT)
		return;
	json_each_begin(&it, &d->value);
	while (json_each_next(&it, &m))
		for (unsigned f = F_TTL; f < F_COUNT; f++) {
			bool fits = f == F_TTL
			                ? m.value.type == JSON_STRING
			                : m.value.type == JSON_ARRAY || m.value.type == JSON_NULL;

			if (fits && json_key_is(&m, field_names[f]))
				field[f] = m.value;
		}
}

static void put_check_list_or_default(struct buf *to, enum session_field f,
                                      const struct json_value *v, const char *usual)
{
	if (v->type != JSON_NONE) {
		put_session_json_field(to, f, v);
		return;
	}
	json_out_key(to, field_names[f]);
	buf_add_str(to, usual);
}

void consul_session_put(struct buf *to, const struct kv_session *s)
{
	struct json_value field[F_COUNT] = {0};
	struct json_doc d;

	parse_session_note(field, &d, s->spec.note);
	buf_add_char(to, '{');
	consul_add_uuid(to, "ID", s->spec.id);
	json_add_span(to, "Name", s->spec.name);
	json_add_span(to, "Node", s->spec.node);
	json_add_u64(to, "LockDelay", s->spec.lock_delay_ns);
	json_add_str(to, "Behavior", s->spec.behavior == KV_DELETE_KEYS ? "delete" : "release");
	if (field[F_TTL].type != JSON_NONE) {
		put_session_json_field(to, F_TTL, &field[F_TTL]);
	} else {
		json_out_key(to, "TTL");
		buf_add_char(to, '"');
		if (s->spec.ttl_ns != 0)
			consul_duration_put(to, s->spec.ttl_ns);
		buf_add_char(to, '"');
	}
	put_check_list_or_default(to, F_NODE_CHECKS, &field[F_NODE_CHECKS], DEFAULT_CHECKS);
	put_check_list_or_default(to, F_SERVICE_CHECKS, &field[F_SERVICE_CHECKS], "null");
	if (field[F_CHECKS].type == JSON_ARRAY)
		put_session_json_field(to, F_CHECKS, &field[F_CHECKS]);
	json_add_u64(to, "CreateIndex", s->create);
	json_add_u64(to, "ModifyIndex", s->modify);
	buf_add_char(to, '}');
}
