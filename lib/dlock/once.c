#include "dlock/once.h"

#include <errno.h>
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

/*
 * Moves the next space-separated slot number of a note from *rest to *ret.  Returns false at the
 * end of the note.
 */
static bool next_note_word(struct span *rest, struct span *ret)
{
	const char *space;
	size_t len;

	if (rest->len == 0)
		return false;
	space = memchr(rest->p, ' ', rest->len);
	len = space != NULL ? (size_t)(space - rest->p) : rest->len;
	*ret = (struct span){rest->p, len};
	rest->p += len + (space != NULL);
	rest->len -= len + (space != NULL);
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

/*
 * Returns 1 if the word is the number of `slot`, 0 if it is another number, or -1 if it is not a
 * number.
 */
static int match_slot(struct span word, int64_t slot)
{
	struct err ignored;
	uint64_t n;

	if (text_get_u64(word.p, word.len, 0, INT64_MAX, &n, &ignored) < 0)
		return -1;
	return n == (uint64_t)slot;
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
		const int match = match_slot(word, slot);

		if (match < 0)
			return err_set(e, EBADMSG, "the record of finished slots cannot be read");
		if (match == 1)
			*ret_outcome = outcome_of_word(word);
		done |= match == 1;
	}
	return done;
}

void once_add(struct span note, int64_t slot, enum once_outcome outcome, struct buf *ret)
{
	struct span rest = note;
	struct span word;
	int excess = 1 - ONCE_KEPT;

	while (next_note_word(&rest, &word))
		if (match_slot(word, slot) != 1)
			excess++;
		/* Keep a success that another holder of the shared lock has recorded. */
		else if (outcome_of_word(word) == ONCE_SUCCEEDED)
			outcome = ONCE_SUCCEEDED;
	rest = note;
	while (next_note_word(&rest, &word))
		if (match_slot(word, slot) != 1 && excess-- <= 0) {
			buf_add(ret, word.p, word.len);
			buf_add_char(ret, ' ');
		}
	for (unsigned i = 0; i < (unsigned)outcome; i++)
		buf_add_char(ret, '0');
	buf_printf(ret, "%jd", (intmax_t)slot);
}

static int parse_slot_number(struct span word, uint64_t *ret, struct err *e)
{
	if (text_get_u64(word.p, word.len, 0, INT64_MAX, ret, e) == 0)
		return 0;
	return err_set(e, EBADMSG, "the record of finished slots is damaged");
}

int once_merge(struct span kept, struct span other, struct buf *ret, struct err *e)
{
	struct buf note = {0};
	struct span word;
	uint64_t last = 0, slot;
	int r = 0;

	buf_add(&note, kept.p, kept.len);
	while (r == 0 && next_note_word(&kept, &word))
		r = parse_slot_number(word, &last, e);
	while (r == 0 && next_note_word(&other, &word) &&
	       (r = parse_slot_number(word, &slot, e)) == 0) {
		struct buf longer = {.failed = note.failed};

		if (slot <= last)
			continue;
		once_add(buf_span(&note), (int64_t)slot, outcome_of_word(word), &longer);
		buf_done(&note);
		note = longer;
	}
	buf_add(ret, note.data, note.len);
	ret->failed |= note.failed;
	buf_done(&note);
	return r < 0 ? -1 : buf_ok(ret, e);
}

/* ---- The run history */

static void add_run_time_member(struct buf *to, const char *key, int64_t wall_ns)
{
	char time[TEXT_TIME_LEN];

	text_put_time(time, wall_ns);
	json_add_span(to, key, (struct span){time, sizeof(time)});
}

/* Appends the beginning of a run's line, which identifies the run. */
static void add_run_identity(struct buf *ret, const struct once_run *run)
{
	buf_add_char(ret, '{');
	json_add_str(ret, "name", run->name);
	json_add_u64(ret, "slot", (uint64_t)run->slot);
	json_add_str(ret, "host", run->host);
	add_run_time_member(ret, "began", run->began_ns);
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
	int excess = 1 - ONCE_KEPT;

	if (run->is_correction)
		lines = drop_corrected_line(lines, run);
	for (size_t i = 0; i < lines.len; i++)
		excess += lines.p[i] == '\n';
	for (struct span dropped; excess > 0; excess--)
		(void)span_next_line(&lines, &dropped);
	buf_add(ret, lines.p, lines.len);
	if (lines.len > 0 && lines.p[lines.len - 1] != '\n')
		buf_add_char(ret, '\n');
	add_run_identity(ret, run);
	add_run_time_member(ret, "ended", run->ended_ns);
	json_add_u64(ret, "status", (uint64_t)run->status);
	if (run->skip != SKIP_NONE)
		json_add_str(ret, "skipped", skip_reason_name(run->skip));
	/* Lines are looked up by "slot", so the start time needs a separate member. */
	if (run->start != run->slot)
		buf_printf(ret, START_MEMBER "%jd", (intmax_t)run->start);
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
	    slot->p + slot->len > member || start->p != member + strlen(START_MEMBER)) {
		buf_add(ret, line.p, line.len);
		return;
	}
	buf_add(ret, line.p, (size_t)(slot->p - line.p));
	buf_add(ret, start->p, start->len);
	buf_add(ret, slot->p + slot->len, (size_t)(member - (slot->p + slot->len)));
	buf_add(ret, start->p + start->len, (size_t)(line.p + line.len - (start->p + start->len)));
}

static bool get_run_number_member(struct span line, const char *key, uint64_t *ret)
{
	const struct json_value *v;
	struct json_doc d;
	struct err ignored;

	return line.len > 0 && json_scan(line.p, line.len, &d, &ignored) == 0 &&
	       (v = json_find(&d, key)) != NULL && json_get_u64(v, ret, &ignored) == 0;
}

bool once_is_run_history(struct span lines)
{
	struct span line;
	uint64_t slot;

	return lines.len == 0 ||
	       (next_complete_line(&lines, &line) && get_run_number_member(line, "slot", &slot));
}

bool once_find_run(struct span lines, int64_t slot, struct span *ret)
{
	bool is_found = false;

	for (struct span line; next_complete_line(&lines, &line);) {
		uint64_t found;

		if (get_run_number_member(line, "slot", &found) && found == (uint64_t)slot) {
			*ret = line;
			is_found = true;
		}
	}
	return is_found;
}

enum once_outcome once_outcome_of_line(struct span line)
{
	uint64_t status;

	if (!get_run_number_member(line, "status", &status))
		return ONCE_UNKNOWN;
	if (status == STATUS_TEMPFAIL)
		return ONCE_TEMPFAIL;
	return status == 0 ? ONCE_SUCCEEDED : ONCE_FAILED;
}
