#include "sagarun/journal/record.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"

const char *const saga_phase_words[] = {"run", "check", "undo", NULL};
const char *const saga_result_words[] = {"ok", "fail", "again", "unknown", NULL};
const char *const saga_why_words[] = {"exit",    "signal",   "timeout",   "not-run",     "output",
                                      "http",    "cut",      "ongoing",   "stopped",     "lost",
                                      "refused", "deferred", "no-output", "no-variable", NULL};
const char *const saga_verdict_words[] = {"retry", "done", "fail", "skip", NULL};

static const char *const types[] = {"SagaBegun",     "StepStarted",  "StepEnded", "SagaUndoing",
                                    "SagaEnded",     "StepRuled",    "StepAdded", "StepLeftOut",
                                    "SagaSignalled", "SagaSubmitted"};
static const char *const guards[] = {"ratelimit", "breaker", "lock", "command", NULL};
static const char *const outcomes[] = {"undone", "committed", NULL};

/* ---- Names. */

bool saga_id_is_valid(const char *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (!isalnum((unsigned char)p[i]) &&
		    (i == 0 || p[i] == '\0' || strchr("._+~@=-", p[i]) == NULL))
			return false;
	return len > 0 && len <= SAGA_ID_MAX;
}

void saga_put_attempt_id(struct buf *to, struct span id, const char *step, enum saga_phase phase,
                         uint32_t attempt)
{
	buf_printf(to, "%.*s:%s", (int)id.len, id.p, step);
	if (phase != SAGA_RUN)
		buf_printf(to, ":%s", saga_phase_words[phase]);
	buf_add_char(to, ':');
	json_out_u64(to, attempt);
}

/* A traceparent has the form 00-TRACE-SPAN-FLAGS, with 32, 16 and 2 hex digits. */
#define TRACE_SPAN 36

bool saga_make_traceparent(char ret[TRACE_TEXT_LEN + 1], const char *parent, struct span id,
                           const struct saga_attempt *a)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct buf text = {0};

	if (parent == NULL || strlen(parent) != TRACE_TEXT_LEN || parent[2] != '-' ||
	    parent[TRACE_SPAN - 1] != '-' || strspn(parent, "0123456789abcdef-") != TRACE_TEXT_LEN)
		return false;
	buf_add_str(&text, parent);
	if (a != NULL)
		saga_put_attempt_id(&text, id, a->step, a->phase, a->number);
	hash_blake2b_256(text.data, text.len, hash);
	buf_done(&text);
	memcpy(ret, parent, TRACE_TEXT_LEN + 1);
	for (size_t i = 0; i < 8; i++)
		text_put_hex(ret + TRACE_SPAN + 2 * i, hash[i], 2);
	return true;
}

const char *saga_record_type(enum saga_record_kind kind)
{
	return types[kind];
}

bool saga_record_find_kind(struct span type, enum saga_record_kind *ret)
{
	for (size_t kind = 0; kind < COUNT(types); kind++)
		if (span_is(type, span_str(types[kind]))) {
			*ret = (enum saga_record_kind)kind;
			return true;
		}
	return false;
}

struct span saga_id_of_stream(struct span stream)
{
	return span_take_prefix(&stream, SAGA_STREAM_PREFIX) &&
	               saga_id_is_valid(stream.p, stream.len)
	           ? stream
	           : span_str("");
}

/* ---- Encoding. */

static void encode_attempt_members(struct buf *to, const struct saga_record *r)
{
	json_add_str(to, "phase", saga_phase_words[r->phase]);
	json_add_u64(to, "attempt", r->attempt);
	if (r->kind != SAGA_ENDED)
		return;
	json_add_str(to, "result", saga_result_words[r->result]);
	json_add_str(to, "why", saga_why_words[saga_was_withheld(r->why) ? SAGA_STOPPED : r->why]);
	if (saga_was_withheld(r->why))
		json_add_str(to, "cause", saga_why_words[r->why]);
	json_add_u64(to, "status", (uint64_t)r->status);
	if (r->after_s > 0)
		json_add_u64(to, "after", r->after_s);
	if (r->logged > 0)
		json_add_u64(to, "logged", r->logged);
	if (r->input.pipe_inode != 0)
		json_add_u64(to, "input_pipe", r->input.pipe_inode);
	if (r->input.bytes > 0) {
		json_add_u64(to, "input_bytes", r->input.bytes);
		json_add_u64(to, "input_checksum", r->input.checksum);
	}
	if (r->input.has_ended)
		json_add_bool(to, "input_ended", true);
	if (r->why != SAGA_DEFERRED)
		return;
	json_add_str(to, "guard", guards[r->refusal.guard]);
	json_add_u64(to, "gate", r->refusal.gate);
	json_add_u64(to, "wait_ms", r->refusal.wait_ms);
}

static bool has_no_step(enum saga_record_kind kind)
{
	return kind == SAGA_BEGUN || kind == SAGA_FINISHED || kind == SAGA_SIGNALLED ||
	       kind == SAGA_ADDED_STEP || kind == SAGA_SUBMITTED;
}

void saga_record_encode(struct buf *to, const struct saga_record *r, const struct saga_def *def)
{
	bool has_step =
	    has_no_step(r->kind) ? false : r->kind != SAGA_UNDOING || r->step != SAGA_NO_STEP;

	if (r->kind == SAGA_SUBMITTED) {
		buf_add(to, r->request.p, r->request.len);
		return;
	}
	buf_add_char(to, '{');
	if (r->state != NULL)
		json_add_str(to, "state", r->state);
	if (r->token > 0)
		json_add_u64_string(to, "token", r->token);
	if (r->kind == SAGA_BEGUN)
		json_add_str(to, "saga", def->name);
	if (r->format > 1)
		json_add_u64(to, "format", r->format);
	if (has_step)
		json_add_str(to, "step", def->steps[r->step].name);
	if (r->kind == SAGA_STARTED || r->kind == SAGA_ENDED)
		encode_attempt_members(to, r);
	if (r->kind == SAGA_RULED)
		json_add_str(to, "verdict", saga_verdict_words[r->verdict]);
	if (r->kind == SAGA_FINISHED)
		json_add_str(to, "outcome", outcomes[r->committed]);
	if (r->is_failure)
		json_add_bool(to, "failed", true);
	if (r->has_consumer)
		json_add_bool(to, "consumed", true);
	if (r->has_event_note)
		json_add_bool(to, "event_file", true);
	if (r->is_parallel)
		json_add_bool(to, "parallel", true);
	if (r->is_interrupted)
		json_add_bool(to, "interrupted", true);
	json_add_optional(to, "name", r->name);
	json_add_optional(to, "output", r->output);
	json_add_optional(to, "printed", r->printed);
	json_add_optional(to, "by", r->by);
	json_add_optional(to, "worker", r->worker);
	json_add_optional(to, "said", r->message);
	json_add_optional(to, "dir", r->dir);
	json_add_optional(to, "variables", r->variables);
	json_add_optional(to, "env", r->env);
	json_add_optional(to, "parent", r->parent);
	json_add_optional(to, "keys", r->keys);
	json_add_optional(to, "params", r->params);
	json_add_optional(to, "definition", r->definition);
	if (r->environment.len > 0)
		json_add_span(to, "environment", r->environment);
	buf_add_char(to, '}');
}

/* ---- Decoding. */

struct json_value saga_find_member(struct span json, const char *key)
{
	struct json_doc d;
	struct err ignored;
	const struct json_value *v =
	    json_scan(json.p, json.len, &d, &ignored) == 0 ? json_find(&d, key) : NULL;

	return v != NULL ? *v : (struct json_value){.type = JSON_NONE};
}

struct span saga_find_text(struct span json, const char *key)
{
	const struct json_value v = saga_find_member(json, key);

	return v.type == JSON_STRING ? (struct span){v.p + 1, v.len - 2} : span_str("");
}

static int fail_record_member(struct err *e, const char *key)
{
	return err_set(e, EBADMSG, "invalid saga record: bad or missing member '%s'", key);
}

/* Returns the index in `words` of the string member `key`, or -1 on error. */
static int decode_word_member(const struct json_doc *d, const char *key, const char *const *words,
                              struct err *e)
{
	const struct json_value *v = json_find(d, key);

	for (int i = 0; v != NULL && v->type == JSON_STRING && words[i] != NULL; i++)
		if (json_string_is(v, words[i]))
			return i;
	return fail_record_member(e, key);
}

static int decode_number_member(const struct json_doc *d, const char *key, uint64_t max,
                                uint64_t *ret, struct err *e)
{
	const struct json_value *v = json_find(d, key);

	if (v == NULL || json_get_u64(v, ret, e) < 0 || *ret > max)
		return fail_record_member(e, key);
	return 0;
}

/* Returns 0 if the member is missing or invalid. */
static uint64_t decode_optional_number(const struct json_doc *d, const char *key, uint64_t max)
{
	const struct json_value *v = json_find(d, key);
	uint64_t n;

	return v != NULL && json_get_u64(v, &n, &(struct err){0}) == 0 && n <= max ? n : 0;
}

static struct span find_raw_member(const struct json_doc *d, const char *key, enum json_type type)
{
	const struct json_value *v = json_find(d, key);

	if (v == NULL || (type != JSON_NONE && v->type != type))
		return (struct span){"", 0};
	return (struct span){v->p, v->len};
}

/* Resolves the member "step" to an index.  Names of steps contain no escapes. */
static int decode_step_member(const struct json_doc *d, const struct saga_def *def,
                              struct saga_record *r, struct err *e)
{
	struct span name = find_raw_member(d, "step", JSON_STRING);

	if (r->kind == SAGA_UNDOING && json_find(d, "step") == NULL) {
		r->step = SAGA_NO_STEP;
		return 0;
	}
	r->step = name.len < 2 || def == NULL
	              ? SAGA_NO_STEP
	              : saga_def_find_step(def, (struct span){name.p + 1, name.len - 2});
	return r->step == SAGA_NO_STEP ? fail_record_member(e, "step") : 0;
}

static int decode_refusal_members(const struct json_doc *d, struct saga_refusal *ret, struct err *e)
{
	const int guard = decode_word_member(d, "guard", guards, e);
	uint64_t gate = 0, wait_ms = 0;

	if (guard < 0 || decode_number_member(d, "gate", UINT32_MAX, &gate, e) < 0 ||
	    decode_number_member(d, "wait_ms", UINT32_MAX, &wait_ms, e) < 0)
		return -1;
	*ret = (struct saga_refusal){(enum saga_guard)guard, (uint32_t)gate | 1, (uint32_t)wait_ms};
	return 0;
}

static int decode_attempt_members(const struct json_doc *d, struct saga_record *r, struct err *e)
{
	int phase = decode_word_member(d, "phase", saga_phase_words, e);
	uint64_t n = 0;
	int result;
	int why;

	if (phase < 0 || decode_number_member(d, "attempt", UINT32_MAX, &n, e) < 0)
		return -1;
	r->phase = (enum saga_phase)phase;
	r->attempt = (uint32_t)n;
	if (r->kind == SAGA_STARTED)
		return 0;
	result = decode_word_member(d, "result", saga_result_words, e);
	why = result < 0 ? -1
	                 : decode_word_member(d, json_find(d, "cause") != NULL ? "cause" : "why",
	                                      saga_why_words, e);
	if (why < 0 || decode_number_member(d, "status", INT32_MAX, &n, e) < 0)
		return -1;
	r->result = (enum saga_result)result;
	r->why = (enum saga_end_reason)why;
	r->status = (int)n;
	r->after_s = (uint32_t)decode_optional_number(d, "after", SAGA_AFTER_MAX);
	r->logged = decode_optional_number(d, "logged", INT64_MAX);
	r->input.pipe_inode = decode_optional_number(d, "input_pipe", UINT64_MAX);
	r->input.bytes = decode_optional_number(d, "input_bytes", INT64_MAX);
	r->input.checksum = (uint16_t)decode_optional_number(d, "input_checksum", UINT16_MAX);
	r->input.has_ended = json_find(d, "input_ended") != NULL;
	return r->why == SAGA_DEFERRED ? decode_refusal_members(d, &r->refusal, e) : 0;
}

static int decode_kind_members(const struct json_doc *d, struct saga_record *r, struct err *e)
{
	int word = 0;

	if (r->kind == SAGA_STARTED || r->kind == SAGA_ENDED)
		return decode_attempt_members(d, r, e);
	if (r->kind == SAGA_RULED) {
		word = decode_word_member(d, "verdict", saga_verdict_words, e);
		r->verdict = (enum saga_verdict)word;
	} else if (r->kind == SAGA_FINISHED) {
		word = decode_word_member(d, "outcome", outcomes, e);
		r->committed = word == 1;
	} else if ((r->kind == SAGA_BEGUN && (r->definition.len == 0 || r->params.len == 0)) ||
	           (r->kind == SAGA_ADDED_STEP && r->definition.len == 0)) {
		return fail_record_member(e, "definition");
	} else if (r->kind == SAGA_SIGNALLED && r->name.len == 0) {
		return fail_record_member(e, "name");
	}
	return word < 0 ? -1 : 0;
}

int saga_record_decode(struct span type, struct span data, const struct saga_def *def,
                       struct saga_record *ret, struct err *e)
{
	enum saga_record_kind kind;
	uint64_t format = 1;
	struct json_doc d;

	if (!saga_record_find_kind(type, &kind))
		return err_set(e, EBADMSG, "invalid saga record: unknown type '%.*s'",
		               (int)type.len, type.p);
	if (json_scan(data.p, data.len, &d, e) < 0)
		return -1;
	*ret = (struct saga_record){.kind = kind};
	if (kind == SAGA_SUBMITTED)
		ret->request = data;
	ret->worker = find_raw_member(&d, "worker", JSON_STRING);
	ret->output = find_raw_member(&d, "output", JSON_NONE);
	ret->printed = find_raw_member(&d, "printed", JSON_NONE);
	ret->message = find_raw_member(&d, "said", JSON_STRING);
	ret->name = find_raw_member(&d, "name", JSON_STRING);
	ret->by = find_raw_member(&d, "by", JSON_STRING);
	ret->definition = find_raw_member(&d, "definition", JSON_OBJECT);
	ret->dir = find_raw_member(&d, "dir", JSON_STRING);
	ret->variables = find_raw_member(&d, "variables", JSON_STRING);
	ret->env = find_raw_member(&d, "env", JSON_ARRAY);
	ret->parent = find_raw_member(&d, "parent", JSON_STRING);
	ret->keys = find_raw_member(&d, "keys", JSON_OBJECT);
	ret->params = find_raw_member(&d, "params", JSON_OBJECT);
	ret->environment = find_raw_member(&d, "environment", JSON_STRING);
	if (ret->environment.len > 0)
		ret->environment = (struct span){ret->environment.p + 1, ret->environment.len - 2};
	ret->is_parallel = json_find(&d, "parallel") != NULL;
	ret->has_consumer = json_find(&d, "consumed") != NULL;
	ret->has_event_note = json_find(&d, "event_file") != NULL;
	ret->is_interrupted = json_find(&d, "interrupted") != NULL;
	if (json_find(&d, "format") != NULL &&
	    decode_number_member(&d, "format", SAGA_FORMAT, &format, e) < 0)
		return -1;
	ret->format = (unsigned)format;
	if (json_find(&d, "token") != NULL &&
	    decode_number_member(&d, "token", UINT64_MAX, &ret->token, e) < 0)
		return -1;
	if (!has_no_step(ret->kind) && decode_step_member(&d, def, ret, e) < 0)
		return -1;
	return decode_kind_members(&d, ret, e);
}
