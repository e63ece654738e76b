#include "vigil/table/week.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/le.h"

#define HOUR_MAX    0xffffffu
#define SAMPLE_FLAG (1u << 24)
#define FAILED_FLAG (1u << 25)

/* An encoded entry has three little-endian words: the hour with its flags, `low` and `high`. */
#define WORD_LEN  ((size_t)4)
#define ENTRY_LEN (3 * WORD_LEN)

struct week_hour week_make_hour(int64_t end_ns, const double *sample, bool has_failed)
{
	struct week_hour entry = {.hour = (uint32_t)(end_ns / WEEK_HOUR_NS) & HOUR_MAX,
	                          .has_sample = sample != NULL,
	                          .has_failed = has_failed};

	if (sample != NULL)
		entry.low = entry.high = *sample > FLT_MAX    ? FLT_MAX
		                         : *sample < -FLT_MAX ? -FLT_MAX
		                                              : (float)*sample;
	return entry;
}

void week_merge_hour(struct week_hour *to, struct week_hour from)
{
	if (from.has_sample && (!to->has_sample || from.low < to->low))
		to->low = from.low;
	if (from.has_sample && (!to->has_sample || from.high > to->high))
		to->high = from.high;
	to->has_sample |= from.has_sample;
	to->has_failed |= from.has_failed;
}

static void drop_old_week_hours(struct week *w, uint32_t hour)
{
	uint32_t old = 0;

	while (old < w->count && w->hours[old].hour + (uint32_t)WEEK_HOURS <= hour)
		old++;
	w->count -= old;
	if (old > 0)
		memmove(w->hours, w->hours + old, w->count * sizeof(*w->hours));
}

void week_add(struct week *w, struct week_hour entry)
{
	struct week_hour *hours;
	uint32_t at;

	drop_old_week_hours(w, entry.hour);
	for (at = w->count; at > 0 && w->hours[at - 1].hour > entry.hour;)
		at--;
	if (at > 0 && w->hours[at - 1].hour == entry.hour) {
		week_merge_hour(&w->hours[at - 1], entry);
		return;
	}
	/* A full week then has later entries, which come from a clock that was ahead. */
	if (w->count == WEEK_HOURS)
		w->count--;
	hours = reallocarray(w->hours, w->count + 1, sizeof(*hours));
	if (hours == NULL)
		return;
	memmove(hours + at + 1, hours + at, (w->count - at) * sizeof(*hours));
	hours[at] = entry;
	*w = (struct week){hours, w->count + 1};
}

void week_done(struct week *w)
{
	free(w->hours);
	*w = (struct week){0};
}

/* `from` and `to` below point to any value of 32 bits. */
static void put_week_word(unsigned char *to, const void *from)
{
	uint32_t word;

	memcpy(&word, from, WORD_LEN);
	le_put32(to, word);
}

static void get_week_word(void *to, const char *from)
{
	const uint32_t word = le_get32(from);

	memcpy(to, &word, WORD_LEN);
}

void week_encode(struct buf *b, const struct week *w)
{
	unsigned char bytes[WEEK_HOURS * ENTRY_LEN] = {0};

	for (size_t i = 0; i < w->count; i++) {
		const struct week_hour *h = &w->hours[i];
		const uint32_t head = (uint32_t)h->hour | (h->has_sample ? SAMPLE_FLAG : 0) |
		                      (h->has_failed ? FAILED_FLAG : 0);

		put_week_word(bytes + i * ENTRY_LEN, &head);
		put_week_word(bytes + i * ENTRY_LEN + WORD_LEN, &h->low);
		put_week_word(bytes + i * ENTRY_LEN + 2 * WORD_LEN, &h->high);
	}
	base64_encode(b, bytes, w->count * ENTRY_LEN);
}

void week_decode(struct week *w, struct span text)
{
	struct buf bytes = {0};
	struct err ignored;

	if (text.len <= BASE64_LEN(WEEK_HOURS * ENTRY_LEN))
		(void)base64_decode(&bytes, text.p, text.len, &ignored);
	for (size_t at = 0; at + ENTRY_LEN <= bytes.len; at += ENTRY_LEN) {
		struct week_hour h = {0};
		uint32_t head;

		get_week_word(&head, bytes.data + at);
		get_week_word(&h.low, bytes.data + at + WORD_LEN);
		get_week_word(&h.high, bytes.data + at + 2 * WORD_LEN);
		h.hour = head & HOUR_MAX;
		h.has_sample = (head & SAMPLE_FLAG) != 0;
		h.has_failed = (head & FAILED_FLAG) != 0;
		if (isfinite(h.low) && isfinite(h.high) && h.low <= h.high)
			week_add(w, h);
	}
	buf_done(&bytes);
}
