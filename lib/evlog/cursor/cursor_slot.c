#include "evlog/cursor/cursor_slot.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/span.h"
#include "base/text.h"

#define MAGIC   "evcur1"
#define CRC_LEN 8

void cursor_slot_put(char to[CURSOR_SLOT], const struct cursor_state *state, uint32_t salt)
{
	char time[TEXT_TIME_LEN];
	int len;

	assert(state->selector[0] != '\0' && state->program[0] != '\0');
	text_put_time(time, state->time_ns);
	memset(to, ' ', CURSOR_SLOT);
	len = snprintf(to, CURSOR_SLOT, MAGIC " %020ju %020ju %.*s %016jx %u %s %s ",
	               (uintmax_t)state->sequence, (uintmax_t)state->save, TEXT_TIME_LEN, time,
	               (uintmax_t)state->event_ns, state->tries, state->selector, state->program);
	text_put_hex(to + len, crc32c(salt, to, (size_t)len), CRC_LEN);
	to[CURSOR_SLOT - 1] = '\n';
}

void cursor_file_put(char to[CURSOR_FILE], const struct cursor_state *state, uint32_t salt)
{
	memset(to, ' ', CURSOR_FILE);
	cursor_slot_put(to, state, salt);
	to[CURSOR_FILE - 1] = '\n';
}

static bool parse_cursor_number(struct span word, uint64_t max, uint64_t *ret)
{
	struct err ignored;

	return text_get_u64(word.p, word.len, 0, max, ret, &ignored) == 0;
}

static bool copy_slot_word(struct span word, char *to, size_t max)
{
	if (word.len == 0 || word.len > max)
		return false;
	memcpy(to, word.p, word.len);
	to[word.len] = '\0';
	return true;
}

bool cursor_slot_get(const char from[CURSOR_SLOT], uint32_t salt, struct cursor_state *ret)
{
	struct span rest = {from, CURSOR_SLOT};
	struct cursor_state state = {0};
	struct span word = span_cut(&rest, ' ');
	struct err ignored;
	uint64_t tries;
	uint64_t crc;

	if (!span_is(word, span_str(MAGIC)) ||
	    !parse_cursor_number(span_cut(&rest, ' '), UINT64_MAX, &state.sequence) ||
	    !parse_cursor_number(span_cut(&rest, ' '), UINT64_MAX, &state.save))
		return false;
	word = span_cut(&rest, ' ');
	if (text_get_time(word.p, word.len, &state.time_ns, &ignored) < 0)
		return false;
	word = span_cut(&rest, ' ');
	if (word.len != 16 || text_get_hex(word.p, 16, &state.event_ns) < 0 ||
	    !parse_cursor_number(span_cut(&rest, ' '), UINT32_MAX, &tries) ||
	    !copy_slot_word(span_cut(&rest, ' '), state.selector, CURSOR_SELECTOR_MAX) ||
	    !copy_slot_word(span_cut(&rest, ' '), state.program, CURSOR_PROGRAM_LEN))
		return false;
	if (rest.len < CRC_LEN || text_get_hex(rest.p, CRC_LEN, &crc) < 0 ||
	    crc != crc32c(salt, from, (size_t)(rest.p - from)))
		return false;
	state.tries = (uint32_t)tries;
	*ret = state;
	return true;
}
