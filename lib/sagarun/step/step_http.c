/* step_http: the kind of step that sends an HTTP request. */
#include <string.h>

#include "base/json/json_each.h"
#include "sagarun/call/call_args.h"
#include "sagarun/call/request.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/run/supervisor.h"

static int parse_http_method(struct def_reader *r, const struct json_value *v, void *into)
{
	static const char *const methods[] = {"GET", "POST", "PUT", "PATCH", "DELETE", NULL};
	int word = def_parse_choice(r, v, methods);

	if (word < 0)
		return -1;
	((struct saga_http *)into)->method = methods[word];
	return 0;
}

static int parse_http_redirects(struct def_reader *r, const struct json_value *v, void *into)
{
	return def_parse_number(r, v, 0, SAGA_REDIRECTS_MAX,
	                        &((struct saga_http *)into)->redirects);
}

static bool is_valid_step_header_name(const char *p)
{
	const char *begin = p;

	while (*p > ' ' && *p < 0x7f && strchr("()<>@,;:\\\"/[]?={}", *p) == NULL)
		p++;
	return *p == '\0' && p > begin;
}

static int parse_http_headers(struct def_reader *r, const struct json_value *v, void *into)
{
	size_t count = json_each_count(v);
	const char **fields;
	struct json_each it;
	struct json_member m;

	if (v->type != JSON_OBJECT || count > SAGA_FIELDS_MAX)
		return def_fail_at(r, v->p, "expected an object of at most %u headers",
		                   SAGA_FIELDS_MAX);
	fields = arena_alloc(&r->d->memory, 2 * count + 1, sizeof(*fields), r->e);
	if (fields == NULL)
		return -1;
	((struct saga_http *)into)->fields = fields;
	json_each_begin(&it, v);
	for (; json_each_next(&it, &m); fields += 2) {
		struct json_value name = {m.key - 1, m.key_len + 2, JSON_STRING, false, true};

		fields[0] = def_parse_string(r, &name);
		if (fields[0] == NULL || def_store_template(r, &m.value, &fields[1]) < 0)
			return -1;
		if (!is_valid_step_header_name(fields[0]))
			return def_fail_at(r, name.p, "'%s' is not a valid header name", fields[0]);
	}
	return 0;
}

/* Parses the key `json`.  The body is kept as JSON text, with placeholders inside its strings. */
static int parse_http_json_body(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_http *h = into;

	buf_clear(&r->room);
	(void)json_compact(&r->room, v);
	if (buf_ok(&r->room, r->e) < 0)
		return -1;
	h->json = true;
	h->body = arena_copy(&r->d->memory, r->room.data, r->room.len, r->e);
	return h->body == NULL ? -1 : def_check_placeholders(r, h->body, v->p);
}

static int parse_http_status_list(struct def_reader *r, const struct json_value *v, void *ret_codes)
{
	struct json_each it;
	struct json_member m;
	unsigned code;

	if (v->type != JSON_ARRAY)
		return def_fail_at(r, v->p, "expected an array of statuses");
	json_each_begin(&it, v);
	while (json_each_next(&it, &m)) {
		if (def_parse_number(r, &m.value, 200, SAGA_CODES_MAX, &code) < 0)
			return -1;
		saga_codes_add(ret_codes, code);
	}
	return 0;
}

static int parse_expected_statuses(struct def_reader *r, const struct json_value *v, void *into)
{
	struct saga_http *h = into;

	h->has_expect = true;
	return parse_http_status_list(r, v, &h->expect);
}

static const struct def_key http_keys[] = {
    {"method", parse_http_method, 0},
    {"url", def_store_template, offsetof(struct saga_http, url)},
    {"socket", def_store_template, offsetof(struct saga_http, socket)},
    {"headers", parse_http_headers, 0},
    {"body", def_store_template, offsetof(struct saga_http, body)},
    {"json", parse_http_json_body, 0},
    {"expect", parse_expected_statuses, 0},
    {"fail", parse_http_status_list, offsetof(struct saga_http, fail)},
    {"ca", def_store_template, offsetof(struct saga_http, ca)},
    {"redirects", parse_http_redirects, 0},
    {0},
};

static int parse_http_step(struct def_reader *r, const struct json_value *v, struct saga_command *c)
{
	static const char *const no_fields[] = {NULL};
	struct saga_http *h = arena_alloc(&r->d->memory, 1, sizeof(*h), r->e);

	if (h == NULL)
		return -1;
	h->fields = no_fields;
	c->spec = h;
	if (def_parse_object(r, v, http_keys, h) < 0)
		return -1;
	if (h->method == NULL)
		h->method = h->body != NULL ? "POST" : "GET";
	if (h->url != NULL)
		return 0;
	return def_fail_at(r, v->p, "the key 'url' is missing");
}

static void describe_http_step(struct buf *to, const struct saga_command *c)
{
	buf_printf(to, " %s %s", saga_http_of(c)->method, saga_http_of(c)->url);
}

/*
 * Classifies an HTTP status.  Statuses such as 409 are a definite failure (as in the transaction
 * manager DTM), and those listed in `retry` are a temporary failure.  After 408 and 5xx the outcome
 * is unknown.
 */
static enum saga_result classify_http_status(const struct saga_step_def *d, enum saga_phase phase,
                                             int status)
{
	const struct saga_http *http = saga_http_of(saga_phase_command(d, phase));
	unsigned code = (unsigned)status;

	if (http->has_expect ? saga_codes_have(&http->expect, code) : code / 100 == 2)
		return SAGA_OK;
	if (phase == SAGA_UNDO)
		return SAGA_AGAIN;
	if (saga_codes_have(&http->fail, code) || (phase == SAGA_CHECK && code == 404))
		return SAGA_FAIL;
	if (phase == SAGA_CHECK || code == 408 || code / 100 == 5)
		return SAGA_UNKNOWN;
	return saga_codes_have(&d->run.retry.codes, code) ? SAGA_AGAIN : SAGA_FAIL;
}

static enum saga_result classify_http_attempt(const struct saga_step_def *d, enum saga_phase phase,
                                              enum saga_end_reason why, int status)
{
	if (why == SAGA_HTTP)
		return classify_http_status(d, phase, status);
	if (why == SAGA_NOT_RUN && phase == SAGA_RUN && (d->run.retry.on & SAGA_ON_CONN) == 0)
		return SAGA_FAIL;
	return saga_classify_command(d, phase, why, status);
}

/*
 * The locks of a request are held by dlock running `cat`, whose echo shows that they were acquired.
 */
static void put_lock_holder_args(struct call_args *a, const struct saga_command *c)
{
	(void)c;
	call_args_add(a, "cat");
}

const struct step_kind step_http = {
    .name = "http",
    .for_undo = true,
    .parse = parse_http_step,
    .describe = describe_http_step,
    .classify = classify_http_attempt,
    .start = supervisor_run_request,
    .put_args = put_lock_holder_args,
};
