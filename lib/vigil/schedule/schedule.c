#include "vigil/schedule/schedule.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

#include "base/buf.h"
#include "base/count.h"
#include "base/text.h"
#include "vigil/schedule/zone.h"

#define FIELDS    5
#define BLANKS    " \t"
#define MAX_SHOWN 40

struct cron_field {
	const char *name;
	unsigned low;
	unsigned high;
	/* Three-letter names of the values from `low` on, or NULL if the field is numeric only. */
	const char *words;
	/*
	 * If true, a step beyond the range is accepted and selects only the first value, as in
	 * cron.
	 */
	bool allows_any_step;
};

static const struct cron_field cron_fields[FIELDS] = {
    {.name = "minute", .high = 59},
    {.name = "hour", .high = 23},
    {.name = "day of the month", .low = 1, .high = 31},
    {.name = "month", .low = 1, .high = 12, .words = "janfebmaraprmayjunjulaugsepoctnovdec"},
    {.name = "day of the week", .high = 7, .words = "sunmontuewedthufrisat"},
};

static const struct {
	const char *name;
	const char *fields;
} nicknames[] = {
    {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"},
    {"@weekly", "0 0 * * 0"}, {"@daily", "0 0 * * *"},    {"@midnight", "0 0 * * *"},
    {"@hourly", "0 * * * *"},
};

static int cron_field_error(const struct cron_field *f, const char *text, size_t len,
                            const char *why, struct err *e)
{
	return err_set(e, EINVAL, "the %s '%.*s' %s", f->name,
	               (int)(len < MAX_SHOWN ? len : MAX_SHOWN), text, why);
}

static int cron_value_error(const struct cron_field *f, const char *text, size_t len, struct err *e)
{
	return err_set(e, EINVAL, "the %s '%.*s' is not between %u and %u%s", f->name,
	               (int)(len < MAX_SHOWN ? len : MAX_SHOWN), text, f->low, f->high,
	               f->words != NULL ? ", nor a three-letter name" : "");
}

/* Parses a number or a three-letter name at *p, and advances *p past it. */
static bool parse_cron_value(const struct cron_field *f, const char **p, unsigned *ret)
{
	const char *end = *p + strspn(*p, "0123456789");
	struct err e;
	uint64_t n;

	if (end > *p) {
		if (text_get_u64(*p, (size_t)(end - *p), f->low, f->high, &n, &e) < 0)
			return false;
		*ret = (unsigned)n;
		*p = end;
		return true;
	}
	for (size_t i = 0; f->words != NULL && f->words[3 * i] != '\0'; i++)
		if (strncasecmp(*p, f->words + 3 * i, 3) == 0) {
			*ret = f->low + (unsigned)i;
			*p += 3;
			return true;
		}
	return false;
}

/*
 * Parses one element of a comma-separated list, from `text` to `end`, and adds its values to *bits.
 */
static int parse_cron_range(const struct cron_field *f, const char *text, const char *end,
                            uint64_t *bits, struct err *e)
{
	const size_t len = (size_t)(end - text);
	const char *p = text;
	unsigned from = f->low;
	unsigned to = f->high;
	bool is_range = *p == '*';
	uint64_t step = 1;

	if (is_range) {
		p++;
	} else {
		if (!parse_cron_value(f, &p, &from))
			return cron_value_error(f, text, len, e);
		to = from;
		is_range = *p == '-';
		if (is_range && (p++, !parse_cron_value(f, &p, &to)))
			return cron_value_error(f, text, len, e);
	}
	if (from > to)
		return cron_field_error(
		    f, text, len,
		    f->low == 0 && to == 0
			? "is an empty range in cron: use 7 for Sunday at the end of a range"
			: "is an empty range in cron: its end is before its start",
		    e);
	if (*p == '/' && !is_range)
		return cron_field_error(f, text, len, "has a step without a range: write 5-59/15",
		                        e);
	if (*p == '/') {
		const unsigned step_max = f->allows_any_step ? INT32_MAX : f->high + (f->low == 0);

		p++;
		if (text_get_u64(p, (size_t)(end - p), 1, step_max, &step, e) < 0)
			return cron_field_error(f, text, len,
			                        "has a step that is invalid or out of range", e);
		p = end;
	}
	if (p != end)
		return cron_value_error(f, text, len, e);
	for (unsigned i = from; i <= to; i += (unsigned)step)
		*bits |= UINT64_C(1) << i;
	return 0;
}

static int parse_cron_field(const struct cron_field *f, const char *text, size_t len, uint64_t *ret,
                            struct err *e)
{
	*ret = 0;
	for (struct span rest = {text, len}; rest.len > 0;) {
		const struct span range = span_cut(&rest, ',');

		if (range.len == 0 || text[len - 1] == ',')
			return cron_field_error(f, text, len, "has a stray comma", e);
		if (parse_cron_range(f, range.p, range.p + range.len, ret, e) < 0)
			return -1;
	}
	return 0;
}

struct field_values {
	uint64_t bits[FIELDS];
	bool is_star[FIELDS]; /* True if the field begins with '*'. */
	struct span zone;     /* The time zone after the fields, or empty. */
};

static int parse_cron_field_values(const char *text, bool allows_any_step, struct field_values *ret,
                                   struct err *e)
{
	const char *p = text + strspn(text, BLANKS);

	for (size_t i = 0; i < FIELDS; i++) {
		struct cron_field field = cron_fields[i];
		size_t len = strcspn(p, BLANKS);

		if (len == 0)
			return err_set(e, EINVAL, "'%.*s' has only %zu of the five fields of cron",
			               MAX_SHOWN, text, i);
		field.allows_any_step = allows_any_step;
		if (parse_cron_field(&field, p, len, &ret->bits[i], e) < 0)
			return -1;
		ret->is_star[i] = *p == '*';
		p += len;
		p += strspn(p, BLANKS);
	}
	ret->zone = span_str(p);
	if (*p != '\0' && (ret->zone.len > CALENDAR_ZONE_MAX || !zone_is_name(ret->zone)))
		return err_set(e, EINVAL, "'%.*s' has more than the five fields of cron", MAX_SHOWN,
		               text);
	return 0;
}

static struct schedule schedule_from_values(const struct field_values *v)
{
	struct schedule s = {.kind = SCHEDULE_FIELDS, .is_wild = v->is_star[0] || v->is_star[1]};
	struct calendar_rule *r = &s.calendar.rules[s.calendar.count++];

	r->seconds = 1;
	r->minutes = v->bits[0];
	r->hours = (uint32_t)v->bits[1];
	r->days = (uint32_t)v->bits[2];
	r->months = (uint16_t)v->bits[3];
	/* A calendar's week begins on Monday.  In cron, Sunday is both 0 and 7. */
	r->weekdays = (uint8_t)(v->bits[4] >> 1 | (v->bits[4] & 1) << 6);
	r->matches_either_day = !v->is_star[2] && !v->is_star[4];
	memset(r->years, 0xff, sizeof(r->years));
	return s;
}

static int parse_cron_schedule(const char *text, struct schedule *ret, struct err *e)
{
	struct field_values v = {.zone = {"", 0}};

	if (parse_cron_field_values(text, false, &v, e) < 0)
		return -1;
	*ret = schedule_from_values(&v);
	memcpy(ret->calendar.zone, v.zone.p, v.zone.len);
	return 0;
}

static int check_date_exists(const struct schedule *s, const char *text, struct err *e)
{
	if (calendar_next_s(&s->calendar, 0) != CALENDAR_NEVER)
		return 0;
	return err_set(e, EINVAL, "'%.*s' would never run: no year has such a day", MAX_SHOWN,
	               text);
}

static int parse_cron_nickname(const char *text, struct schedule *ret, struct err *e)
{
	if (strcmp(text, "@reboot") == 0) {
		*ret = (struct schedule){.kind = SCHEDULE_REBOOT};
		return 0;
	}
	for (size_t i = 0; i < COUNT(nicknames); i++)
		if (strcmp(text, nicknames[i].name) == 0)
			return parse_cron_schedule(nicknames[i].fields, ret, e);
	return err_set(e, EINVAL,
	               "'%.*s' is not one of @hourly @daily @weekly @monthly @yearly @reboot",
	               MAX_SHOWN, text);
}

static int parse_period_schedule(const char *text, struct schedule *ret, struct err *e)
{
	uint64_t ns;

	if (text_duration_ns(text, &ns, e) < 0)
		return err_set(e, e->code,
		               "'%.*s' is neither a duration such as 24h, a quoted cron schedule "
		               "such as '0 2 * * *', nor a calendar expression such as daily or "
		               "'Mon 02:00'",
		               MAX_SHOWN, text);
	if (ns < TEXT_NS_PER_S || ns > (uint64_t)SCHEDULE_PERIOD_MAX_NS)
		return err_set(e, ERANGE, "'%.*s' is not between a second and ten years", MAX_SHOWN,
		               text);
	*ret = (struct schedule){.kind = SCHEDULE_PERIOD, .period_ns = (int64_t)ns};
	return 0;
}

int schedule_read(const char *text, struct schedule *ret, struct err *e)
{
	struct schedule s = {.kind = SCHEDULE_CALENDAR};

	if (strlen(text) > SCHEDULE_TEXT_MAX)
		return err_set(e, ERANGE, "a schedule can have at most %d bytes",
		               SCHEDULE_TEXT_MAX);
	if (*text == '\0') {
		*ret = (struct schedule){.kind = SCHEDULE_NONE};
		return 0;
	}
	if (calendar_has_syntax(text)) {
		if (calendar_read(text, &s.calendar, e) < 0)
			return -1;
		*ret = s;
		return 0;
	}
	if (*text == '@')
		return parse_cron_nickname(text, ret, e);
	if (strpbrk(text, BLANKS) == NULL && strchr(text, '*') == NULL)
		return parse_period_schedule(text, ret, e);
	if (parse_cron_schedule(text, &s, e) < 0 || check_date_exists(&s, text, e) < 0)
		return -1;
	*ret = s;
	return 0;
}

struct schedule schedule_of(const char *text)
{
	struct schedule s;
	struct err ignored;

	return schedule_read(text, &s, &ignored) == 0 ? s : (struct schedule){0};
}

/* ---- The schedule of a crontab line */

/*
 * Returns the bit set of from, from + step, from + 2 * step and so on, up to the first value that
 * is not in `bits`.
 */
static uint64_t stepped_range_bits(uint64_t bits, unsigned from, unsigned step)
{
	uint64_t range = 0;

	for (unsigned i = from; i < 64 && (bits >> i & 1); i += step)
		range |= UINT64_C(1) << i;
	return range;
}

/*
 * Appends the longest range that begins at the lowest value in `left`, and returns the bit set of
 * that range.
 */
static uint64_t put_cron_range(struct buf *b, uint64_t bits, uint64_t left)
{
	const unsigned from = (unsigned)__builtin_ctzll(left);
	uint64_t best = UINT64_C(1) << from;
	unsigned best_step = 0;

	for (unsigned step = 1; step < 32; step++) {
		const uint64_t range = stepped_range_bits(bits, from, step);
		const int count = __builtin_popcountll(range & left);

		if (count > 2 && count > __builtin_popcountll(best & left)) {
			best = range;
			best_step = step;
		}
	}
	buf_printf(b, "%u", from);
	if (best_step > 0)
		buf_printf(b, "-%d", 63 - __builtin_clzll(best));
	if (best_step > 1)
		buf_printf(b, "/%u", best_step);
	return best;
}

/*
 * Appends a cron field in a short form.  A leading '*' is kept, because it changes how cron
 * interprets the line.
 */
static void put_cron_field(struct buf *b, const struct cron_field *f, uint64_t bits, bool is_star)
{
	uint64_t left = bits;

	for (unsigned step = 1; is_star && left == bits; step++) {
		const uint64_t range = stepped_range_bits(bits, f->low, step);

		if (63 - (unsigned)__builtin_clzll(range) + step <= f->high)
			continue;
		buf_add_char(b, '*');
		if (step > 1)
			buf_printf(b, "/%u", step);
		left &= ~range;
	}
	while (left != 0) {
		if (left != bits)
			buf_add_char(b, ',');
		left &= ~put_cron_range(b, bits, left);
	}
}

static void format_cron_fields(const struct field_values *v, char ret[SCHEDULE_TEXT_MAX + 1])
{
	struct buf b = {0};

	for (size_t i = 0; i < FIELDS; i++) {
		put_cron_field(&b, &cron_fields[i], v->bits[i], v->is_star[i]);
		buf_add_char(&b, i + 1 < FIELDS ? ' ' : '\0');
	}
	*ret = '\0';
	if (!b.failed && b.len <= SCHEDULE_TEXT_MAX + 1)
		memcpy(ret, b.data, b.len);
	buf_done(&b);
}

int schedule_read_cron(struct span when, struct schedule *ret,
                       char ret_every[SCHEDULE_TEXT_MAX + 1], struct err *e)
{
	char text[SCHEDULE_CRON_MAX + 1];
	struct field_values v = {0};
	size_t len = 0;

	if (when.len > SCHEDULE_CRON_MAX)
		return err_set(e, ERANGE, "its schedule has more than %d bytes", SCHEDULE_CRON_MAX);
	for (size_t i = 0; i < when.len; i++)
		if (when.p[i] != ' ' && when.p[i] != '\t')
			text[len++] = when.p[i];
		else if (len > 0 && text[len - 1] != ' ')
			text[len++] = ' ';
	text[len] = '\0';
	if (*text == '@' ? parse_cron_nickname(text, ret, e) < 0
	                 : parse_cron_field_values(text, true, &v, e) < 0)
		return -1;
	if (schedule_read(text, ret, e) == 0) {
		memcpy(ret_every, text, strlen(text) + 1);
		return 0;
	}
	*ret = schedule_from_values(&v);
	if (check_date_exists(ret, text, e) < 0) {
		e->code = SCHEDULE_NO_DATE;
		return -1;
	}
	format_cron_fields(&v, ret_every);
	return 0;
}
