#include "dlock/once.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"

#define NS_PER_SEC      INT64_C(1000000000)
#define STATUS_TEMPFAIL 75
#define START_MEMBER    ",\"start\":"
#define DAY_NS          (86400 * NS_PER_SEC)

int64_t once_slot(int64_t wall_ns, int64_t length_ns, int64_t east_s)
{
	if (length_ns % DAY_NS == 0)
		wall_ns += east_s * NS_PER_SEC;
	return (wall_ns - wall_ns % length_ns) / NS_PER_SEC;
}

/*
 * A daylight saving change can skip or repeat midnight, so the UTC offsets of the day before and
 * the day after are both tried.
 */
int64_t once_slot_start(int64_t slot, int64_t length_ns, int64_t (*east_s_at)(int64_t wall_ns))
{
	int64_t before, after, early;

	if (length_ns % DAY_NS != 0)
		return slot;
	before = slot - east_s_at(slot * NS_PER_SEC - DAY_NS);
	after = slot - east_s_at(slot * NS_PER_SEC + DAY_NS);
	early = before < after ? before : after;
	if (early + east_s_at(early * NS_PER_SEC) >= slot)
		return early;
	return before < after ? after : before;
}

/* Returns the distance from a duration to the nearest whole number of days. */
static int64_t distance_to_whole_days(int64_t ns)
{
	const int64_t rest = llabs(ns % DAY_NS);

	return rest < DAY_NS - rest ? rest : DAY_NS - rest;
}

bool once_zones_conflict(const struct once_call *last, const struct once_call *call,
                         int64_t length_ns)
{
	const int64_t other_slot = once_slot(call->began_ns, length_ns, last->east_s);
	const int64_t utc_gap_ns = call->began_ns - last->began_ns;
	const int64_t local_gap_ns = utc_gap_ns + (call->east_s - last->east_s) * NS_PER_SEC;

	if (other_slot == call->slot || (last->slot != call->slot && last->slot != other_slot))
		return false;
	return distance_to_whole_days(utc_gap_ns) < distance_to_whole_days(local_gap_ns);
}

/* Moves the next slot number of a note from *rest to *ret.  Returns false at the note's end. */
static bool next_note_word(struct span *rest, struct span *ret)
{
	if (rest->len == 0)
		return false;
	*ret = span_cut(rest, ' ');
	return true;
}

bool once_can_rerun(enum once_outcome outcome)
{
	return outcome == ONCE_FAILED || outcome == ONCE_REFUSED || outcome == ONCE_TEMPFAIL;
}

enum skip_reason once_skip_reason(enum once_outcome outcome)
{
	static const enum skip_reason reasons[ONCE_OUTCOMES] = {
	    [ONCE_UNKNOWN] = SKIP_SLOT_DONE,  [ONCE_SUCCEEDED] = SKIP_SLOT_DONE,
	    [ONCE_FAILED] = SKIP_SLOT_FAILED, [ONCE_REFUSED] = SKIP_REFUSED,
	    [ONCE_TEMPFAIL] = SKIP_TEMPFAIL,  [ONCE_NO_WORK] = SKIP_REFUSED};

	return reasons[outcome];
}

/* Returns the number of the slot, or -1 if the word is not a number. */
static int64_t slot_of_word(struct span word)
{
	struct err ignored;
	uint64_t n;

	return text_get_u64(word.p, word.len, 0, INT64_MAX, &n, &ignored) < 0 ? -1 : (int64_t)n;
}

static enum once_outcome outcome_of_word(struct span word)
{
	size_t zeros = 0;

	while (zeros + 1 < word.len && word.p[zeros] == '0')
		zeros++;
	return zeros < ONCE_OUTCOMES ? (enum once_outcome)zeros : ONCE_UNKNOWN;
}

int once_is_done(struct span note, int64_t slot, enum once_outcome *ret_outcome, struct err *e)
{
	struct span word;
	bool done = false;

	while (next_note_word(&note, &word)) {
		if (slot_of_word(word) < 0)
			return err_set(e, EBADMSG, "the record of finished slots cannot be read");
		if (slot_of_word(word) == slot) {
			*ret_outcome = outcome_of_word(word);
			done = true;
		}
	}
	return done;
}

void once_add(struct span note, int64_t slot, enum once_outcome outcome, struct buf *ret)
{
	struct span rest = note;
	struct span word;
	int excess = 1 - ONCE_KEPT;

	while (next_note_word(&rest, &word))
		if (slot_of_word(word) != slot)
			excess++;
		/* Keep a success that another holder of the shared lock has recorded. */
		else if (outcome_of_word(word) == ONCE_SUCCEEDED)
			outcome = ONCE_SUCCEEDED;
	rest = note;
	while (next_note_word(&rest, &word))
		if (slot_of_word(word) != slot && excess-- <= 0) {
			buf_add(ret, word.p, word.len);
			buf_add_char(ret, ' ');
		}
	for (unsigned i = 0; i < (unsigned)outcome; i++)
		buf_add_char(ret, '0');
	buf_printf(ret, "%jd", (intmax_t)slot);
}

int once_merge(struct span kept, struct span other, struct buf *ret, struct err *e)
{
	enum once_outcome ignored;
	struct buf note = {0};
	struct span word;
	int64_t last = 0;

	if (once_is_done(kept, 0, &ignored, e) < 0 || once_is_done(other, 0, &ignored, e) < 0)
		return -1;
	buf_add(&note, kept.p, kept.len);
	while (next_note_word(&kept, &word))
		last = slot_of_word(word);
	while (next_note_word(&other, &word)) {
		struct buf longer = {.failed = note.failed};

		if (slot_of_word(word) <= last)
			continue;
		once_add(buf_span(&note), slot_of_word(word), outcome_of_word(word), &longer);
		buf_done(&note);
		note = longer;
	}
	buf_add(ret, note.data, note.len);
	ret->failed |= note.failed;
	buf_done(&note);
	return buf_ok(ret, e);
}

/* ---- The run history */

size_t count_complete_lines(struct span text)
{
	size_t count = 0;

	for (size_t i = 0; i < text.len; i++)
		count += text.p[i] == '\n';
	return count;
}

/* Appends the beginning of a run's line, which identifies the run. */
static void add_run_identity(struct buf *ret, const struct once_run *run)
{
	buf_add_char(ret, '{');
	json_add_str(ret, "name", run->name);
	json_add_u64(ret, "slot", (uint64_t)run->call.slot);
	json_add_str(ret, "host", run->host);
	json_add_time(ret, "began", run->call.began_ns);
}

static struct span drop_corrected_line(struct span lines, const struct once_run *run)
{
	struct buf identity = {0};
	struct span last = {0};

	for (struct span rest = lines, line; span_next_line(&rest, &line);)
		last = line;
	add_run_identity(&identity, run);
	if (!identity.failed && span_has_prefix(last, buf_span(&identity)))
		lines.len = (size_t)(last.p - lines.p);
	buf_done(&identity);
	return lines;
}

void once_add_run(struct span lines, const struct once_run *run, struct buf *ret)
{
	lines = drop_corrected_line(lines, run);
	for (size_t count = count_complete_lines(lines); count >= ONCE_KEPT; count--)
		(void)span_cut(&lines, '\n');
	buf_add(ret, lines.p, lines.len);
	if (lines.len > 0 && lines.p[lines.len - 1] != '\n')
		buf_add_char(ret, '\n');
	add_run_identity(ret, run);
	json_add_time(ret, "ended", run->ended_ns);
	json_add_u64(ret, "status", (uint64_t)run->status);
	if (run->skip != SKIP_NONE)
		json_add_str(ret, "skipped", skip_reason_name(run->skip));
	/* Lines are looked up by "slot", so the start time needs a separate member. */
	buf_printf(ret, START_MEMBER "%jd,\"east\":%jd", (intmax_t)run->start,
	           (intmax_t)run->call.east_s);
	json_add_u64(ret, "caller", run->call.caller_id);
	json_add_u64(ret, "command", run->call.command_id);
	buf_add_str(ret, "}\n");
}

void once_show_run(struct span line, struct buf *ret)
{
	const char *member = memmem(line.p, line.len, START_MEMBER, strlen(START_MEMBER));
	const struct json_value *slot, *start;
	struct json_doc d;
	struct err ignored;

	if (member == NULL || json_scan(line.p, line.len, &d, &ignored) < 0 ||
	    (slot = json_find(&d, "slot")) == NULL || (start = json_find(&d, "start")) == NULL ||
	    slot->p + slot->len > member) {
		buf_add(ret, line.p, line.len);
		return;
	}
	buf_add(ret, line.p, (size_t)(slot->p - line.p));
	buf_add(ret, start->p, start->len);
	buf_add(ret, slot->p + slot->len, (size_t)(member - (slot->p + slot->len)));
	buf_add_char(ret, '}');
}

/* Returns 0 for a member that is missing or whose magnitude exceeds `max`. */
static int64_t get_run_number(const struct json_doc *d, const char *key, int64_t max)
{
	const struct json_value *v = json_find(d, key);
	int64_t n;

	return v != NULL && json_get_i64(v, &n) && n >= -max && n <= max ? n : 0;
}

bool once_parse_run(struct span line, struct once_run *ret)
{
	const struct json_value *began;
	struct json_doc d;
	struct err ignored;

	if (json_scan(line.p, line.len, &d, &ignored) < 0)
		return false;
	*ret = (struct once_run){
	    .call = {.slot = get_run_number(&d, "slot", INT64_MAX),
	             .east_s = get_run_number(&d, "east", DAY_NS / NS_PER_SEC),
	             .caller_id = (uint64_t)get_run_number(&d, "caller", INT64_MAX),
	             .command_id = (uint64_t)get_run_number(&d, "command", INT64_MAX)},
	    .status = (uint8_t)get_run_number(&d, "status", UINT8_MAX)};
	if ((began = json_find(&d, "began")) != NULL && began->type == JSON_STRING)
		(void)text_get_time(began->p + 1, began->len - 2, &ret->call.began_ns, &ignored);
	return ret->call.slot > 0;
}

bool once_is_run_history(struct span lines)
{
	struct once_run run;
	struct span line;

	return lines.len == 0 || (next_complete_line(&lines, &line) && once_parse_run(line, &run));
}

struct span once_find_run(struct span lines, int64_t slot, struct once_run *ret)
{
	struct span found = {0};
	struct once_run run;

	*ret = (struct once_run){0};
	for (struct span line; next_complete_line(&lines, &line);)
		if (once_parse_run(line, &run) &&
		    (slot == ONCE_ANY_SLOT || run.call.slot == slot)) {
			*ret = run;
			found = line;
		}
	return found;
}

enum once_outcome once_outcome_of_status(int status)
{
	if (status == STATUS_TEMPFAIL)
		return ONCE_TEMPFAIL;
	return status == 0 ? ONCE_SUCCEEDED : ONCE_FAILED;
}
