#include "vigil/run/success_rules.h"

#include <errno.h>

#include "base/prometheus.h"
#include "base/text.h"

#define STATUS_CANNOT_EXECUTE 126
#define STATUS_NOT_FOUND      127

static int add_status_range(struct success_rules *rules, struct span item, struct err *e)
{
	struct span rest = item;
	const struct span from = span_cut(&rest, '-');
	const struct span to = rest.p != NULL ? rest : from;
	uint64_t first, last;

	if (text_get_u64(from.p, from.len, 0, RULES_STATUS_MAX, &first, e) < 0 ||
	    text_get_u64(to.p, to.len, first, RULES_STATUS_MAX, &last, e) < 0)
		return err_set(e, EINVAL, "'%.*s' is not an exit status or a range such as 100-102",
		               (int)item.len, item.p);
	while (first <= last)
		rules->is_ok[first++] = true;
	return 0;
}

int success_rules_add_statuses(struct success_rules *rules, const char *list, struct err *e)
{
	for (struct span rest = span_str(list); rest.p != NULL;)
		if (add_status_range(rules, span_cut(&rest, ','), e) < 0)
			return -1;
	return 0;
}

/*
 * A status that comes from a signal, a timeout, a refusal or a failed start is not the command's
 * own.
 */
static bool is_listed_as_ok(const struct success_rules *rules, const struct run_record *r)
{
	return r->end != RUN_SUCCEEDED && r->status > 0 && r->status <= RULES_STATUS_MAX &&
	       rules->is_ok[r->status] && r->signal == 0 && !r->timed_out &&
	       r->status != STATUS_CANNOT_EXECUTE && r->status != STATUS_NOT_FOUND &&
	       (r->skip == SKIP_NONE || r->skip == SKIP_TEMPFAIL);
}

/* dlock does not know the list, so it reports a slot with a listed status as failed. */
static bool is_slot_listed_as_ok(const struct success_rules *rules, const struct run_record *r)
{
	return (r->skip == SKIP_SLOT_FAILED || r->skip == SKIP_TEMPFAIL) &&
	       r->skip_detail.len > 0 && r->status > 0 && r->status < STATUS_CANNOT_EXECUTE &&
	       rules->is_ok[r->status];
}

static void put_broken_bound(struct buf *b, double value, const char *words, double bound)
{
	buf_add_str(b, "the value ");
	prometheus_put_number(b, value);
	buf_add_str(b, words);
	prometheus_put_number(b, bound);
}

static void put_broken_rule(struct buf *b, const struct success_rules *rules,
                            const struct run_record *r)
{
	const struct measurement *m = &r->measured;

	if (m->is_expected && !m->has_value) {
		buf_add_str(b, "its last line of output is not a number");
	} else if (m->has_max && m->value > m->max) {
		put_broken_bound(b, m->value, " is above the maximum ", m->max);
	} else if (m->has_min && m->value < m->min) {
		put_broken_bound(b, m->value, " is below the minimum ", m->min);
	} else if (r->took_ns < rules->min_ns) {
		buf_add_str(b, "it took less than ");
		run_put_duration(b, rules->min_ns);
	}
}

void success_rules_apply(const struct success_rules *rules, struct run_record *r, struct span line,
                         struct buf *text)
{
	r->measured = rules->bounds;
	if (is_slot_listed_as_ok(rules, r))
		r->skip = SKIP_SLOT_DONE;
	if (is_listed_as_ok(rules, r)) {
		r->is_status_ok = true;
		r->end = RUN_SUCCEEDED;
		r->skip = SKIP_NONE;
		r->skip_detail = (struct span){0};
	}
	if (r->end != RUN_SUCCEEDED && r->skip != SKIP_STALE)
		return;
	r->measured.has_value =
	    r->measured.is_expected && measurement_parse_number(line, &r->measured.value);
	buf_clear(text);
	put_broken_rule(text, rules, r);
	if (text->len == 0 && !text->failed)
		return;
	r->end = RUN_FAILED;
	r->skip = SKIP_NONE;
	r->skip_detail = (struct span){0};
	r->broken_rule = text->failed ? span_str("it broke a rule") : buf_span(text);
}
