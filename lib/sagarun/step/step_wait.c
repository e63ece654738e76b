/* step_wait: the kind of step that waits for a signal, for a duration, or until a point in time. */
#include <errno.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/text.h"
#include "base/time_text.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/placeholder.h"
#include "sagarun/definition/step_kind.h"

/* The time that a step waits for.  A step that waits for a signal uses its timeout instead. */
struct wait_time {
	bool is_moment; /* `ns` is a wall-clock time, and not a duration. */
	int64_t ns;
	/* A time with placeholders for parameters, which wait_set_params() expands, or NULL. */
	const char *text;
};

static struct wait_time *new_wait_time(struct def_reader *r, struct saga_command *c)
{
	struct wait_time *t = arena_alloc(&r->d->memory, 1, sizeof(*t), r->e);

	c->spec = t;
	return t;
}

static int parse_wait_duration(struct def_reader *r, const struct json_value *v, void *into)
{
	struct wait_time *t = new_wait_time(r, into);

	return t == NULL ? -1 : def_parse_duration(r, v, &t->ns);
}

/*
 * Parses a point in time.  A time zone is required, because another process may read the definition
 * with a different TZ.
 */
static bool parse_time_with_zone(const char *p, size_t len, int64_t *ret_ns)
{
	char text[TIME_TEXT_MAX];
	struct err ignored;

	return text_get_time(p, len, ret_ns, &ignored) == 0 ||
	       (time_text_normalize(text, p, len) &&
	        text_get_time(text, strlen(text), ret_ns, &ignored) == 0);
}

static int parse_wait_until(struct def_reader *r, const struct json_value *v, void *into)
{
	struct wait_time *t = new_wait_time(r, into);

	if (t == NULL)
		return -1;
	t->is_moment = true;
	t->text = v->type == JSON_STRING ? def_parse_string(r, v) : NULL;
	if (t->text != NULL && placeholder_find_kinds(t->text) == 1u << PLACEHOLDER_PARAM)
		return def_check_placeholders(r, t->text, v->p);
	t->text = NULL;
	if (v->type == JSON_STRING && parse_time_with_zone(v->p + 1, v->len - 2, &t->ns))
		return 0;
	return def_fail_at(r, v->p, "expected a time such as \"2026-12-24T18:00:00+01:00\"");
}

static int wait_set_params(struct saga_command *c, struct span params, struct err *e)
{
	/* The definition owns this memory, so it may be modified. */
	struct wait_time *t = (struct wait_time *)(uintptr_t)c->spec;
	struct buf text = {0};
	enum word_piece piece;
	struct placeholder name;
	struct span rest;
	struct span as_is;
	int r = 0;

	if (t == NULL || t->text == NULL)
		return 0;
	rest = span_str(t->text);
	while (r == 0 && (piece = placeholder_next_piece(&rest, &as_is, &name)) != PIECE_END)
		if (piece == PIECE_PLACEHOLDER)
			r = placeholder_put_member(&text, params, name.name, e);
		else
			buf_add(&text, as_is.p, as_is.len);
	if (r == 0)
		r = buf_ok(&text, e);
	if (r == 0 && !parse_time_with_zone(text.data, text.len, &t->ns))
		r = err_set(
		    e, EBADMSG,
		    "'%.*s' is not a time such as 2026-12-24T18:00:00+01:00, which date -Is prints",
		    (int)text.len, text.data);
	buf_done(&text);
	return r;
}

static const struct def_key wait_keys[] = {
    {"signal", def_store_name, offsetof(struct saga_command, signal)},
    {"for", parse_wait_duration, 0},
    {"until", parse_wait_until, 0},
    {0},
};

static int parse_wait_step(struct def_reader *r, const struct json_value *v, struct saga_command *c)
{
	if (v->type == JSON_OBJECT && json_each_count(v) == 1) {
		if (def_parse_object(r, v, wait_keys, c) < 0)
			return -1;
		/* The only key was not an ignored key such as "comment". */
		if (c->signal != NULL || c->spec != NULL)
			return 0;
	}
	return def_fail_at(r, v->p, "expected an object with 'signal', 'for' or 'until'");
}

static const char *check_wait_step(const struct saga_step_def *s)
{
	return step_has_command_keys(s) || s->once ||
	               (s->run.timeout_ns > 0 && s->run.signal == NULL)
	           ? "a step that waits cannot have 'check', 'undo', 'once', locks or guards, and "
	             "can have 'timeout' only if it waits for a signal"
	           : NULL;
}

static int64_t wait_end_ns(const struct saga_command *c, int64_t now_ns)
{
	const struct wait_time *t = c->spec;

	if (c->signal != NULL)
		return c->timeout_ns == 0 ? INT64_MAX : now_ns + c->timeout_ns;
	return t->is_moment ? t->ns : now_ns + t->ns;
}

const struct step_kind step_wait = {
    .name = "wait",
    .parse = parse_wait_step,
    .check = check_wait_step,
    .set_params = wait_set_params,
    .end_ns = wait_end_ns,
};
