/*
 * map: runs events through a projection's jq program.
 *
 * Whatever the program does, jq prints exactly one line for each event: an array of the outputs, or
 * a string with the error.  Each batch is followed by a number, which jq echoes to show that both
 * sides are still in step.  The jq builtins that would consume our input or exit are redefined
 * before the user's program.
 *
 * jq 1.6 prints 42.0 as 42, while later versions keep the spelling, also in `tostring`.  Numbers
 * are therefore normalized both in the events and in the outputs.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/id.h"
#include "base/json/json_number.h"
#include "base/text.h"
#include "os/proc/jq_round.h"
#include "project_impl.h"
#include "tool/out.h"
#include "util.h"

/*
 * The text before the user's program.  It has no newline, so that jq's error messages have the
 * right line numbers.
 */
static const char program_prefix[] =
    "def _evlog: inputs; "
    "def input: error(\"input: the program gets one event at a time\"); "
    "def inputs: error(\"inputs: the program gets one event at a time\"); "
    "def halt: error(\"halt\"); def halt_error: error(.); def halt_error($n): error(.); "
    "def _evlog_p: ";
/*
 * The text after the user's program.  An input that is an array represents an event with numbers
 * that jq rounds: it holds an error message followed by the event's versions (see jq_round.h).
 */
static const char program_suffix[] =
    "\n;\n" JQ_EXACT "def _evlog_versions: .[0] as $why\n"
    "  | [.[1] | [_evlog_p]] + [.[2:][] | try [_evlog_p] catch null] | _exact($why);\n"
    "_evlog | if type == \"number\" then ., $flush\n"
    "else try (if type == \"array\" then _evlog_versions else [_evlog_p] end)\n"
    "catch if type == \"string\" then . else tojson end end\n";

/* ---- The results of a batch. */

struct span mapped_outputs(const struct mapped *m, size_t i)
{
	if (m->events[i].why != NULL)
		return span_str("[]");
	return (struct span){m->text.data + m->events[i].at, m->events[i].len};
}

void mapped_mark_poison(struct mapped *m, size_t i, const char *why)
{
	free(m->events[i].why);
	m->events[i].why = copy_string_or_die(why, strlen(why));
}

void mapped_reset(struct mapped *m)
{
	for (size_t i = 0; i < m->count; i++)
		free(m->events[i].why);
	m->count = 0;
	buf_clear(&m->text);
}

void mapped_done(struct mapped *m)
{
	mapped_reset(m);
	free(m->events);
	buf_done(&m->text);
	*m = (struct mapped){.count = 0};
}

static void add_mapped_event(struct mapped *m, uint64_t seq, struct span line)
{
	const size_t at = m->text.len;

	json_number_normalize_all(&m->text, line);
	m->events = reserve_element_or_die(m->events, m->count, &m->cap, sizeof(*m->events));
	m->events[m->count++] =
	    (struct mapped_event){.seq = seq, .at = at, .len = m->text.len - at};
}

void mapped_mark_poison_json(struct mapped *m, size_t i, struct span reason)
{
	struct buf why = {0};
	struct err e;

	if (json_unescape(&why, reason.p + 1, reason.len - 2, &e) < 0)
		buf_clear(&why);
	buf_add_char(&why, '\0');
	out_check_memory(&why);
	mapped_mark_poison(m, i, why.data[0] != '\0' ? why.data : "an error without a message");
	buf_done(&why);
}

/* ---- The program. */

void mapper_load_program(struct mapper *m, const char *file)
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	struct span text;

	m->file = file;
	program_read(&m->program, file);
	text = program_span(&m->program);
	hash_blake2b_256(text.p, text.len, sum);
	id_put_hex(m->hash, sum);
	if (m->program.imports)
		tool_dief(TOOL_DATA,
		          "'%s': import and include are not allowed in a projection, because "
		          "changes to the imported files would not be detected; join the files "
		          "with cat instead, as evlog-project(1) shows",
		          file);
}

int mapper_start(struct mapper *m, const struct sig *sig, struct err *e)
{
	struct buf text = {0};
	struct jq_spec spec = {.sig = sig};
	int r;

	buf_add_str(&text, program_prefix);
	buf_add_str(&text, m->program.text.data);
	buf_add(&text, program_suffix, sizeof(program_suffix));
	spec.program = text.data;
	r = buf_ok(&text, e);
	if (r == 0)
		r = jq_start(&m->jq, &spec, e);
	buf_done(&text);
	m->running = r == 0;
	return r;
}

void mapper_stop(struct mapper *m)
{
	if (m->running)
		jq_done(&m->jq);
	m->running = false;
}

void mapper_done(struct mapper *m)
{
	mapper_stop(m);
	program_done(&m->program);
}

/* An event with numbers that jq rounds is replaced by an array of its versions. */
static void put_program_input(struct buf *out, struct span event)
{
	struct buf normalized = {0};

	if (!jq_would_round(event)) {
		json_number_normalize_all(out, event);
		return;
	}
	json_number_normalize_all(&normalized, event);
	out_check_memory(&normalized);
	buf_add_char(out, '[');
	jq_put_rounding_error(out, event);
	buf_add_char(out, ',');
	jq_put_versions(out, buf_span(&normalized));
	buf_add_str(out, "]\n");
	buf_done(&normalized);
}

void mapper_send_batch(struct mapper *m, const struct feed_batch *b)
{
	struct buf input = {0};

	for (size_t i = 0; i < b->count; i++)
		put_program_input(&input, feed_line(b, i));
	buf_printf(&input, "\n%ju", (uintmax_t)++m->batches_sent);
	out_check_memory(&input);
	jq_put(&m->jq, input.data, input.len);
	buf_done(&input);
}

enum coproc_result mapper_receive_line(struct mapper *m, const struct feed_batch *b,
                                       struct mapped *out, bool *ret_whole, int64_t deadline_ns,
                                       struct err *e)
{
	struct span line;
	enum coproc_result r = jq_line(&m->jq, &line, deadline_ns, e);
	char first = r == COPROC_READY && line.len > 0 ? line.p[0] : '\0';

	*ret_whole = false;
	if (r == COPROC_END) {
		err_set(e, EBADMSG, "the jq program exited before it had processed all events");
		return COPROC_FAILED;
	}
	if (r != COPROC_READY)
		return r;
	if (out->count < b->count && first == '[') {
		add_mapped_event(out, b->events[out->count].seq, line);
	} else if (out->count < b->count && first == '"') {
		add_mapped_event(out, b->events[out->count].seq, span_str("[]"));
		mapped_mark_poison_json(out, out->count - 1, line);
	} else if (out->count == b->count && first >= '0' && first <= '9') {
		*ret_whole = true;
	} else {
		err_set(e, EBADMSG, "unexpected output from the jq program: '%.*s'",
		        line.len < 40 ? (int)line.len : 40, line.p);
		return COPROC_FAILED;
	}
	return buf_ok(&out->text, e) < 0 ? COPROC_FAILED : COPROC_READY;
}
