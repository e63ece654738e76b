#include "evolve.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "evlog/projection/jq_lint.h"
#include "os/proc/jq_round.h"
#include "os/wait.h"
#include "tool/exit_status.h"
#include "tool/out.h"
#include "tool/tool.h"
#include "util.h"

/*
 * The jq code that is appended to the user's program.  It reads these messages from evlog:
 *
 *	[event, ...]                           Fold these events.
 *	{"b": [[event, ...], ...], "why": {}}  Fold events with numbers that jq rounds.
 *	{"s": state}                           Set the state.
 *	{"u": [state, ...], "why": {}}         Set a state with numbers that jq rounds.
 *	null                                   Return to the initial state.
 *	1                                      Reply with [state], or with an error object.
 *
 * A batch is first folded with minimal overhead, checking only that each event yields exactly one
 * state.  If that fails, the batch is folded again event by event, to identify the event that
 * caused the error.
 *
 * Data with numbers that jq rounds is sent in several versions (see os/proc/jq_round.h).  Each
 * version has its own state, in .s and .v, until the states are equal again.  An error is reported
 * only if the state is requested while they differ, so a number that the program leaves unchanged
 * or later discards does no harm.
 */
static const char main_program[] =
    "\n" JQ_EXACT "def _evlog_fold($b): ($b | length) as $n\n"
    "  | reduce (foreach range(0; $n + 1) as $i (.;\n"
    "      if $i < $n then evolve($b[$i]) else . end; if $i < $n then $i else [.] end)) as $o\n"
    "    ([0]; if ($o | type) == \"array\" then .[1] = $o[0]\n"
    "      elif $o == .[0] then .[0] = $o + 1 else error(\"\") end)\n"
    "  | if .[0] == $n and length == 2 then {s: .[1]} else error(\"\") end;\n"
    "def _evlog_versions($b; $why): ([.s] + (.v // [.s, .s, .s, .s])) as $all\n"
    "  | [range(0; " JQ_VERSIONS ") as $i | $all[$i] | _evlog_fold($b[$i]).s]\n"
    "  | .[0] as $s | if [.[2:][] | . == $s] | all then {s: $s}\n"
    "    else {s: $s, v: .[1:], why: $why} end;\n"
    "def _evlog_blame($b; $other): reduce range(0; $b | length) as $i ({s: .};\n"
    "  if .e then . else . as $w | $b[$i] as $e | try ($w.s | [evolve($e)]\n"
    "      | if length == 1 then {s: .[0]} else error(\"evolve yields \\(length) values\") end)\n"
    "    catch {e: {sequence: $e.sequence, type: $e.type,\n"
    "      error: (if type == \"string\" then . else tojson end)}} end)\n"
    "  | .e // $other | {e: .};\n"
    "(INIT | if length == 1 then {s: .[0]} else {e: {error: \"init yields \\(length) values\"}}\n"
    "  end) as $init\n"
    "| foreach inputs as $x ($init;\n"
    "    if ($x | type) == \"array\" and .v == null then\n"
    "      if .e then . else . as $w | try ($w.s | _evlog_fold($x))\n"
    "        catch ($w.s | _evlog_blame($x;\n"
    "          {error: \"evolve does not do the same thing twice\"})) end\n"
    "    elif $x == null then $init elif $x == 1 then .\n"
    "    elif ($x | type) == \"object\" and $x.b == null then\n"
    "      if $x.u then {s: $x.u[0], v: $x.u[1:], why: $x.why} else $x end\n"
    "    elif .e then . else . as $w | (.why // $x.why) as $why\n"
    "      | (if ($x | type) == \"array\" then [range(0; " JQ_VERSIONS
    ") | $x] else $x.b end) as $b\n"
    "      | try _evlog_versions($b; $why) catch ($w.s | _evlog_blame($b[0]; $why)) end;\n"
    "    if $x == 1 then (if .e then .e elif .v and ([.s] + .v | _is_exact | not) then .why\n"
    "      else [.s] end), $flush else empty end)\n";

/* The two replacements for INIT in main_program. */
static const char init_of_program[] = "[init]";
static const char init_given[] = "[null]";

struct evolve {
	struct evolve_spec spec;
	struct program program;
	char *dir; /* The directory that contains the program file. */
	bool running;
	struct jq jq;
	struct buf batch; /* Events not yet sent.  Either empty or an unclosed JSON array. */
	size_t count;     /* Number of events in batch. */
	struct buf state; /* A state that was set but not yet sent to jq. */
	bool is_set;
};

/* ---- The program. */

struct evolve *evolve_open(const struct evolve_spec *spec)
{
	struct evolve *v = tool_alloc(1, sizeof(*v));

	v->spec = *spec;
	program_read(&v->program, spec->file);
	v->dir = directory_of_path(spec->file);
	evolve_reset(v);
	return v;
}

void evolve_close(struct evolve *v)
{
	if (v == NULL)
		return;
	jq_done(&v->jq);
	program_done(&v->program);
	buf_done(&v->batch);
	buf_done(&v->state);
	free(v->dir);
	free(v);
}

const struct program *evolve_program(const struct evolve *v)
{
	return &v->program;
}

bool evolve_hash(const struct evolve *v, unsigned char ret[SNAPSHOT_PROGRAM_LEN])
{
	const char *init = v->spec.init != NULL ? v->spec.init : "";
	unsigned char sum[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, main_program, sizeof(main_program));
	hash_blake2b_update(&h, v->program.text.data, v->program.text.len);
	hash_blake2b_update(&h, v->spec.init != NULL ? "i" : "-", 1);
	hash_blake2b_update(&h, init, strlen(init));
	hash_blake2b_final(&h, sum);
	memcpy(ret, sum, SNAPSHOT_PROGRAM_LEN);
	return !v->program.imports && jq_lint_is_fold_repeatable(program_span(&v->program));
}

/* ---- The process. */

/*
 * Prefixes an error of jq or of the user's program with the program's file name, and returns
 * COPROC_FAILED.
 */
static enum coproc_result wrap_jq_error(const struct evolve *v, struct err *e)
{
	err_wrap(e, "'%s'", v->spec.file);
	return COPROC_FAILED;
}

static enum coproc_result start_evolve_process(struct evolve *v, struct err *e)
{
	const char *hole = strstr(main_program, "INIT");
	const char *init = v->spec.init != NULL ? init_given : init_of_program;
	struct buf text = {0};
	struct jq_spec spec = {.dir = v->dir, .sig = v->spec.sig};
	int r;

	buf_printf(&text, "%s%.*s%s%s%c", v->program.text.data, (int)(hole - main_program),
	           main_program, init, hole + strlen("INIT"), '\0');
	spec.program = text.data;
	r = buf_ok(&text, e);
	if (r == 0)
		r = jq_start(&v->jq, &spec, e);
	buf_done(&text);
	if (r < 0)
		return e->code == E2BIG ? wrap_jq_error(v, e) : COPROC_FAILED;
	v->running = true;
	return COPROC_READY;
}

void evolve_start_early(struct evolve *v)
{
	struct err ignored;

	if (!v->running)
		(void)start_evolve_process(v, &ignored);
}

static int64_t evolve_deadline(const struct evolve *v)
{
	return wait_deadline_ms(v->spec.timeout_ms);
}

/* Finds out why jq stopped reading its input early, and sets the error accordingly. */
static enum coproc_result explain_early_jq_exit(struct evolve *v, struct err *e)
{
	struct span line;
	enum coproc_result r;

	do
		r = jq_line(&v->jq, &line, evolve_deadline(v), e);
	while (r == COPROC_READY);
	if (r == COPROC_TIMEOUT || r == COPROC_SIGNAL)
		return r;
	if (r != COPROC_FAILED)
		err_set(e, EBADMSG, "the jq program exited before it had processed all events");
	return wrap_jq_error(v, e);
}

/*
 * Appends an object {"error":...} that describes the first number in a state or event that jq would
 * round.  For an event, the object also gives its sequence and type.
 */
static void put_rounding_error(struct buf *out, struct span json)
{
	static const char *const keys[] = {"sequence", "type"};
	struct json_doc doc;
	struct err ignored;

	buf_add_str(out, "{\"error\":");
	jq_put_rounding_error(out, json);
	if (json_scan(json.p, json.len, &doc, &ignored) == 0)
		for (size_t i = 0; i < 2; i++) {
			const struct json_value *v = json_find(&doc, keys[i]);

			if (v != NULL && v->type == JSON_STRING)
				json_add_optional(out, keys[i], (struct span){v->p, v->len});
		}
	buf_add_char(out, '}');
}

/* Sends JSON that has numbers which jq rounds, as the message {NAME: [versions], "why": {...}}. */
static void send_rounding_versions(struct evolve *v, char name, struct span json, struct span first)
{
	struct buf text = {0};

	buf_printf(&text, "{\"%c\":[", name);
	jq_put_versions(&text, json);
	buf_add_str(&text, "],\"why\":");
	put_rounding_error(&text, first);
	buf_add_str(&text, "}\n");
	out_check_memory(&text);
	coproc_send(&v->jq.child, text.data, text.len);
	buf_done(&text);
}

static void send_state_to_jq(struct evolve *v)
{
	struct span state = {v->state.data, v->state.len};

	v->is_set = false;
	if (jq_would_round(state)) {
		send_rounding_versions(v, 'u', state, state);
		return;
	}
	coproc_send(&v->jq.child, "{\"s\":", 5);
	coproc_send(&v->jq.child, state.p, state.len);
	coproc_send(&v->jq.child, "}\n", 2);
}

/*
 * Returns the first event of the batch with a number that jq would round, or an empty byte span if
 * there is no such event.
 */
static struct span find_event_with_rounded_number(struct span batch)
{
	struct json_each it;
	struct json_member m;
	struct json_doc doc;
	struct err ignored;

	if (!jq_would_round(batch) || json_scan(batch.p, batch.len, &doc, &ignored) < 0)
		return (struct span){batch.p, 0};
	json_each_begin(&it, &doc.value);
	while (json_each_next(&it, &m) && !jq_would_round((struct span){m.value.p, m.value.len}))
		;
	return (struct span){m.value.p, m.value.len};
}

static void send_batch_to_jq(struct evolve *v)
{
	struct span batch = {v->batch.data, v->batch.len};
	struct span rounded = find_event_with_rounded_number(batch);

	if (rounded.len > 0)
		send_rounding_versions(v, 'b', batch, rounded);
	else
		jq_put(&v->jq, batch.p, batch.len);
	buf_clear(&v->batch);
	v->count = 0;
}

/* Sends the pending state and events to jq, starting jq first if necessary. */
static enum coproc_result flush_evolve_input(struct evolve *v, struct err *e)
{
	enum coproc_result r = v->running ? COPROC_READY : start_evolve_process(v, e);

	if (r != COPROC_READY)
		return r;
	if (v->is_set)
		send_state_to_jq(v);
	if (v->batch.len > 0) {
		buf_add_char(&v->batch, ']');
		if (buf_ok(&v->batch, e) < 0)
			return COPROC_FAILED;
		send_batch_to_jq(v);
	}
	r = coproc_flush(&v->jq.child, evolve_deadline(v), e);
	return r == COPROC_END ? explain_early_jq_exit(v, e) : r;
}

void evolve_reset(struct evolve *v)
{
	buf_clear(&v->batch);
	v->count = 0;
	v->is_set = false;
	if (v->running && v->spec.init == NULL)
		coproc_send(&v->jq.child, "null\n", 5);
	else if (v->spec.init != NULL)
		evolve_set_state(v, span_str(v->spec.init));
}

void evolve_set_state(struct evolve *v, struct span state)
{
	buf_clear(&v->batch);
	v->count = 0;
	buf_clear(&v->state);
	buf_add(&v->state, state.p, state.len);
	v->is_set = true;
}

struct buf *evolve_begin_event(struct evolve *v)
{
	buf_add_char(&v->batch, v->batch.len == 0 ? '[' : ',');
	return &v->batch;
}

enum coproc_result evolve_end_event(struct evolve *v, struct err *e)
{
	if (++v->count < EVOLVE_BATCH_EVENTS && v->batch.len < EVOLVE_BATCH_BYTES)
		return COPROC_READY;
	return flush_evolve_input(v, e);
}

struct frame evolve_make_frame(const struct event *ev, uint32_t version, uint64_t seq,
                               int64_t time_ns)
{
	return (struct frame){.kind = FRAME_EVENT,
	                      .flag = FRAME_PLAIN,
	                      .version = version,
	                      .seq = seq,
	                      .time_ns = (uint64_t)time_ns,
	                      .stream = ev->stream,
	                      .type = ev->type,
	                      .id = ev->id,
	                      .attrs = ev->attrs,
	                      .data = ev->data};
}

/*
 * Converts the program's error reply, {"sequence":"...","type":"...","error":"..."}, to an error in
 * *e.
 */
static enum coproc_result parse_evolve_failure(const struct evolve *v, struct span line,
                                               struct err *e)
{
	const char *keys[] = {"error", "sequence", "type"};
	struct buf texts[3] = {{0}};
	struct json_doc doc;

	if (json_scan(line.p, line.len, &doc, e) < 0)
		return wrap_jq_error(v, e);
	for (int i = 0; i < 3; i++)
		json_each_text(&doc.value, keys[i], &texts[i]);
	if (texts[1].len > 0)
		err_set(e, EBADMSG, "sequence %.*s, type '%.*s': %.*s", (int)texts[1].len,
		        texts[1].data, (int)texts[2].len, texts[2].data, (int)texts[0].len,
		        texts[0].data);
	else
		err_set(e, EBADMSG, "%.*s", (int)texts[0].len, texts[0].data);
	for (int i = 0; i < 3; i++)
		buf_done(&texts[i]);
	return wrap_jq_error(v, e);
}

enum coproc_result evolve_state(struct evolve *v, struct span *ret, struct err *e)
{
	struct json_doc doc;
	enum coproc_result r;

	if (v->is_set && v->batch.len == 0) {
		*ret = buf_span(&v->state);
		return buf_ok(&v->state, e) < 0 ? COPROC_FAILED : COPROC_READY;
	}
	r = flush_evolve_input(v, e);
	if (r != COPROC_READY)
		return r;
	jq_put(&v->jq, "1", 1);
	r = jq_line(&v->jq, ret, evolve_deadline(v), e);
	if (r == COPROC_TIMEOUT || r == COPROC_SIGNAL)
		return r;
	if (r == COPROC_END)
		err_set(e, EBADMSG, "the jq program exited before it had processed all events");
	if (r == COPROC_FAILED && e->code == EMSGSIZE)
		err_set(e, EBADMSG, "the state has more than %u bytes", JQ_LINE_MAX);
	if (r != COPROC_READY)
		return wrap_jq_error(v, e);
	if (ret->len == 0 || ret->p[0] != '[')
		return parse_evolve_failure(v, *ret, e);
	*ret = (struct span){ret->p + 1, ret->len - 2};
	/*
	 * jq prints invalid JSON for very deep values, and our own depth limit is lower than jq's.
	 */
	if (json_scan(ret->p, ret->len, &doc, e) == 0)
		return COPROC_READY;
	err_wrap(e, "the computed state is invalid");
	return wrap_jq_error(v, e);
}

static const struct error_status statuses[] = {
    {EBADMSG, TOOL_DATA},
    {PROC_NOT_FOUND, TOOL_UNAVAILABLE},
    {PROC_NOT_EXECUTABLE, TOOL_UNAVAILABLE},
    {0, TOOL_OSERR},
};

int evolve_exit_status(const struct err *e)
{
	return error_status(e, statuses);
}
