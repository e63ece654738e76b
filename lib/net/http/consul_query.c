#include "net/http/consul_query.h"

#include <errno.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/text.h"
#include "net/http/http.h"

#define DURATION_MAX ((uint64_t)INT64_MAX)

/* ---- Names and values */

/* Decodes the first byte of URL-encoded text, and stores the length of its encoding in *ret_len. */
static unsigned char decode_url_byte(struct span text, size_t *ret_len)
{
	int high = text.len > 2 ? text_hex_value(text.p[1]) : -1;
	int low = text.len > 2 ? text_hex_value(text.p[2]) : -1;

	*ret_len = 1;
	if (text.p[0] == '+')
		return ' ';
	if (text.p[0] != '%' || high < 0 || low < 0)
		return (unsigned char)text.p[0];
	*ret_len = 3;
	return (unsigned char)(high << 4 | low);
}

/*
 * Returns true if the URL-encoded text decodes to `name`.  It allocates no memory, so it cannot
 * fail.
 */
static bool encoded_name_equals(struct span text, const char *name)
{
	size_t n;

	for (; text.len > 0 && *name != '\0'; name++) {
		if (decode_url_byte(text, &n) != (unsigned char)*name)
			return false;
		span_take(&text, n);
	}
	return text.len == 0 && *name == '\0';
}

/*
 * Finds the first parameter with this name and gets its value, still encoded.  Returns false if
 * there is none.
 */
static bool find_raw_query_param(const struct consul_query *q, const char *name,
                                 struct span *ret_value)
{
	struct span rest = q->text;
	struct span found;

	while (rest.len > 0 && http_query_next(&rest, &found, ret_value))
		if (encoded_name_equals(found, name))
			return true;
	return false;
}

bool consul_query_has(const struct consul_query *q, const char *name)
{
	struct span value;

	return find_raw_query_param(q, name, &value);
}

int consul_query_value(const struct consul_query *q, const char *name, struct buf *to,
                       struct err *e)
{
	struct span value;

	if (!find_raw_query_param(q, name, &value))
		return 0;
	return http_percent_decode(to, value, true, e) < 0 ? -1 : 1;
}

/* ---- Common parameters */

static int parse_index_param(struct consul_query *q, struct err *e)
{
	struct span value;

	if (!find_raw_query_param(q, "index", &value) || value.len == 0)
		return 0;
	if (text_get_u64(value.p, value.len, 0, UINT64_MAX, &q->index, e) < 0)
		return err_set(e, EINVAL, "Invalid index");
	return 0;
}

/*
 * Parses the parameter `name` as a duration, and leaves *ret unchanged if it is absent.  The value
 * is decoded first, because "µ" arrives percent-encoded.
 */
static int parse_duration_param(const struct consul_query *q, const char *name, uint64_t *ret,
                                struct err *e)
{
	struct buf text = {0};
	int r = consul_query_value(q, name, &text, e);

	if (r > 0 && text.len > 0)
		r = consul_duration_parse(buf_span(&text), ret, e);
	buf_done(&text);
	return r;
}

static int parse_wait_param(struct consul_query *q, struct err *e)
{
	if (parse_duration_param(q, "wait", &q->wait_ns, e) < 0)
		return e->code == ENOMEM ? -1 : err_set(e, EINVAL, "Invalid wait time");
	if (q->wait_ns == 0)
		q->wait_ns = CONSUL_WAIT_DEFAULT_NS;
	if (q->wait_ns > CONSUL_WAIT_MAX_NS)
		q->wait_ns = CONSUL_WAIT_MAX_NS;
	return 0;
}

static int parse_consistency_params(struct consul_query *q, struct err *e)
{
	struct span value = {"", 0};

	q->stale = consul_query_has(q, "stale");
	q->consistent = consul_query_has(q, "consistent");
	if (parse_duration_param(q, "max_stale", &q->max_stale_ns, e) < 0) {
		(void)find_raw_query_param(q, "max_stale", &value);
		return e->code == ENOMEM ? -1
		                         : err_set(e, EINVAL, "Invalid max_stale value \"%.*s\"",
		                                   (int)(value.len < 80 ? value.len : 80), value.p);
	}
	q->stale |= q->max_stale_ns > 0;
	if (q->stale && q->consistent)
		return err_set(e, EINVAL,
		               "Cannot specify ?stale with ?consistent, conflicting semantics.");
	return 0;
}

int consul_query_parse(struct consul_query *ret, struct span text, struct err *e)
{
	*ret = (struct consul_query){.text = text, .wait_ns = CONSUL_WAIT_DEFAULT_NS};
	if (text.len == 0)
		return 0;
	ret->pretty = consul_query_has(ret, "pretty");
	if (parse_index_param(ret, e) < 0 || parse_wait_param(ret, e) < 0)
		return -1;
	return parse_consistency_params(ret, e);
}

/* ---- Sorting a whole query */

/*
 * A parameter's name and value, as offsets into a buffer of decoded bytes.  Pointers would become
 * invalid when the buffer grows.
 */
struct pair {
	size_t name, value, end;
};

static int compare_pairs(const void *a, const void *b, void *bytes)
{
	const struct pair *x = a, *y = b;
	const int order = span_compare((struct span){(char *)bytes + x->name, x->value - x->name},
	                               (struct span){(char *)bytes + y->name, y->value - y->name});

	return order != 0 ? order : (x->name > y->name) - (x->name < y->name);
}

/* Decodes all parameters into `bytes` and `pairs`, skipping any with an invalid escape. */
static int decode_query_pairs(struct span text, struct buf *bytes, struct buf *pairs, struct err *e)
{
	struct span name;
	struct span value;

	/*
	 * Allocate the buffer even if all names are empty, because offsets into it are used as
	 * pointers.
	 */
	if (buf_reserve(bytes, 1) == NULL)
		return buf_ok(bytes, e);
	while (text.len > 0 && http_query_next(&text, &name, &value)) {
		struct pair pair = {.name = bytes->len};
		int r = http_percent_decode(bytes, name, true, e);

		pair.value = bytes->len;
		if (r == 0)
			r = http_percent_decode(bytes, value, true, e);
		pair.end = bytes->len;
		if (r < 0 && e->code == ENOMEM)
			return -1;
		if (r < 0)
			bytes->len = pair.name;
		else
			buf_add(pairs, &pair, sizeof(pair));
	}
	return buf_ok(pairs, e);
}

int consul_query_put_sorted(const struct consul_query *q, struct buf *to, struct err *e)
{
	struct buf bytes = {0};
	struct buf pairs = {0};
	int r = decode_query_pairs(q->text, &bytes, &pairs, e);
	size_t count = pairs.len / sizeof(struct pair);
	const struct pair *pair = (const struct pair *)(const void *)pairs.data;

	if (r == 0 && count > 0)
		qsort_r(pairs.data, count, sizeof(*pair), compare_pairs, bytes.data);
	for (size_t i = 0; r == 0 && i < count; i++) {
		const struct pair *x = &pair[i];

		if (i > 0)
			buf_add_char(to, '&');
		http_percent_encode(to, (struct span){bytes.data + x->name, x->value - x->name});
		buf_add_char(to, '=');
		http_percent_encode(to, (struct span){bytes.data + x->value, x->end - x->value});
	}
	buf_done(&bytes);
	buf_done(&pairs);
	return r < 0 ? -1 : buf_ok(to, e);
}

/* ---- Durations */

static const struct unit {
	const char *name;
	uint64_t ns;
} units[] = {
    {"ns", 1},
    {"us", 1000},
    {"\u00b5s", 1000}, /* Go accepts both the micro sign and the Greek letter mu. */
    {"\u03bcs", 1000},
    {"ms", 1000000},
    {"s", TEXT_NS_PER_S},
    {"m", UINT64_C(60) * TEXT_NS_PER_S},
    {"h", UINT64_C(3600) * TEXT_NS_PER_S},
};

static const struct unit *find_go_duration_unit(struct span name)
{
	for (size_t i = 0; i < COUNT(units); i++)
		if (span_is(span_str(units[i].name), name))
			return &units[i];
	return NULL;
}

/* Returns how many bytes of `s` an error message quotes, at most 80. */
static int quoted_text_len(struct span s)
{
	return (int)(s.len < 80 ? s.len : 80);
}

/* Removes the leading digits from *p and returns them. */
static struct span split_leading_digits(struct span *p)
{
	size_t n = 0;

	while (n < p->len && text_is_digit(p->p[n]))
		n++;
	return span_take(p, n);
}

/*
 * Adds whole.fraction times `unit` to *sum, rounding down.  Returns false if the sum exceeds the
 * largest duration.
 */
static bool add_duration_term(uint64_t *sum, struct span whole, struct span fraction, uint64_t unit)
{
	uint64_t term;

	return text_scale_decimal(whole, fraction, unit, &term) && !ckd_add(sum, *sum, term) &&
	       *sum <= DURATION_MAX;
}

/*
 * Parses a number with its unit from the front of *p, and adds it to *sum.  Returns 0, or -1 on
 * error.
 */
static int parse_duration_term(struct span *p, struct span all, uint64_t *sum, struct err *e)
{
	struct span whole = split_leading_digits(p);
	struct span fraction = {p->p, 0};
	struct span name;
	const struct unit *unit;

	if (span_take_prefix(p, "."))
		fraction = split_leading_digits(p);
	if (whole.len + fraction.len == 0)
		return err_set(e, EINVAL, "time: invalid duration \"%.*s\"", quoted_text_len(all),
		               all.p);
	name = (struct span){p->p, 0};
	while (name.len < p->len && p->p[name.len] != '.' && !text_is_digit(p->p[name.len]))
		name.len++;
	if (name.len == 0)
		return err_set(e, EINVAL, "time: missing unit in duration \"%.*s\"",
		               quoted_text_len(all), all.p);
	unit = find_go_duration_unit(name);
	if (unit == NULL)
		return err_set(e, EINVAL, "time: unknown unit \"%.*s\" in duration \"%.*s\"",
		               quoted_text_len(name), name.p, quoted_text_len(all), all.p);
	span_take(p, name.len);
	if (!add_duration_term(sum, whole, fraction, unit->ns))
		return err_set(e, ERANGE, "time: invalid duration \"%.*s\"", quoted_text_len(all),
		               all.p);
	return 0;
}

int consul_duration_parse(struct span text, uint64_t *ret_ns, struct err *e)
{
	struct span p = text;
	bool negative = p.len > 0 && *p.p == '-';
	uint64_t sum = 0;

	if (p.len > 0 && (*p.p == '-' || *p.p == '+'))
		span_take(&p, 1);
	if (p.len == 0)
		return err_set(e, EINVAL, "time: invalid duration \"%.*s\"", quoted_text_len(text),
		               text.p);
	if (p.len == 1 && *p.p == '0')
		p.len = 0;
	while (p.len > 0)
		if (parse_duration_term(&p, text, &sum, e) < 0)
			return -1;
	if (negative && sum > 0)
		return err_set(e, EINVAL, "negative duration \"%.*s\"", quoted_text_len(text),
		               text.p);
	*ret_ns = sum;
	return 0;
}

/*
 * Appends v / unit with up to `digits` decimal places, without trailing zeros or a trailing point.
 */
static void put_fraction(struct buf *to, uint64_t v, uint64_t unit, int digits)
{
	uint64_t rest = v % unit;

	for (; digits > 0 && rest % 10 == 0; rest /= 10)
		digits--;
	buf_printf(to, "%ju", (uintmax_t)(v / unit));
	if (digits > 0)
		buf_printf(to, ".%0*ju", digits, (uintmax_t)rest);
}

void consul_duration_put(struct buf *to, uint64_t ns)
{
	uint64_t minutes = ns / TEXT_NS_PER_S / 60;

	if (ns == 0) {
		buf_add_str(to, "0s");
	} else if (ns < 1000) {
		buf_printf(to, "%lluns", (unsigned long long)ns);
	} else if (ns < 1000000) {
		put_fraction(to, ns, 1000, 3);
		buf_add_str(to, "\u00b5s");
	} else if (ns < TEXT_NS_PER_S) {
		put_fraction(to, ns, 1000000, 6);
		buf_add_str(to, "ms");
	} else {
		if (minutes >= 60)
			buf_printf(to, "%lluh", (unsigned long long)(minutes / 60));
		if (minutes > 0)
			buf_printf(to, "%llum", (unsigned long long)(minutes % 60));
		put_fraction(to, ns % (UINT64_C(60) * TEXT_NS_PER_S), TEXT_NS_PER_S, 9);
		buf_add_char(to, 's');
	}
}
