#include "evlog/read/retain.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog/store/store_impl.h"

#define AGE_TEXT_MAX 64 /* Buffer size for the text of a duration. */

void retain_rule_put_json(struct buf *data, const struct retain_rule *rule)
{
	buf_add_char(data, '{');
	json_add_span(data, "selector", rule->selector);
	if (rule->max_age.len > 0)
		json_add_span(data, "max_age", rule->max_age);
	if (rule->max_count > 0)
		json_add_u64(data, "max_count", rule->max_count);
	if (rule->before > 0)
		json_add_u64_string(data, "before", rule->before);
	buf_add_char(data, '}');
}

/* ---- Parsing a rule */

static bool parse_rule_limit(const struct json_doc *d, const char *key, uint32_t *ret)
{
	const struct json_value *v = json_find(d, key);
	struct err ignored;
	uint64_t n = 0;

	if (v != NULL && (json_get_u64(v, &n, &ignored) < 0 || n > UINT32_MAX))
		return false;
	*ret = (uint32_t)n;
	return true;
}

static bool parse_rule_age(const struct json_doc *d, struct retain_rule *rule)
{
	const struct json_value *v = json_find(d, "max_age");
	char text[AGE_TEXT_MAX];
	struct err ignored;

	if (v == NULL)
		return true;
	if (v->type != JSON_STRING || v->escaped || v->len - 2 >= sizeof(text) || v->len == 2)
		return false;
	rule->max_age = (struct span){v->p + 1, v->len - 2};
	memcpy(text, rule->max_age.p, rule->max_age.len);
	text[rule->max_age.len] = '\0';
	return text_duration_ns(text, &rule->max_age_ns, &ignored) == 0;
}

/*
 * Parses the data of a rule's event.  Returns false if it is not a valid rule, in which case it
 * hides nothing.
 */
static bool parse_rule(struct span data, struct buf *selector, struct retain_rule *ret)
{
	const struct json_value *v;
	struct json_doc doc;
	struct err ignored;

	*ret = (struct retain_rule){.max_count = 0};
	if (json_scan(data.p, data.len, &doc, &ignored) < 0)
		return false;
	v = json_find(&doc, "selector");
	buf_clear(selector);
	if (v == NULL || v->type != JSON_STRING || v->len == 2 ||
	    json_unescape(selector, v->p + 1, v->len - 2, &ignored) < 0)
		return false;
	ret->selector = buf_span(selector);
	return parse_rule_limit(&doc, "max_count", &ret->max_count) &&
	       parse_rule_limit(&doc, "before", &ret->before) && parse_rule_age(&doc, ret);
}

/* ---- Loading and applying a store's rules */

static bool has_rule_for_selector(const struct rules *r, struct span selector)
{
	for (size_t i = 0; i < r->count; i++)
		if (span_is(r->v[i].rule.selector, selector))
			return true;
	return false;
}

/* Adds a rule to the cache, with its own copy of the rule's text. */
static int cache_rule(struct rules *r, const struct retain_rule *rule, struct err *e)
{
	struct cached_rule *v = reallocarray(r->v, r->count + 1, sizeof(*v));
	size_t selector = rule->selector.len, age = rule->max_age.len;
	char *text = malloc(selector + age + 1);

	if (v != NULL)
		r->v = v;
	if (v == NULL || text == NULL) {
		free(text);
		return err_set(e, ENOMEM, "out of memory");
	}
	memcpy(text, rule->selector.p, selector);
	if (age > 0)
		memcpy(text + selector, rule->max_age.p, age);
	v += r->count++;
	*v = (struct cached_rule){.text = text, .rule = *rule};
	v->rule.selector.p = text;
	v->rule.max_age.p = text + selector;
	return 0;
}

static bool has_limit(const struct retain_rule *rule)
{
	return rule->max_age.len > 0 || rule->max_count > 0 || rule->before > 0;
}

/*
 * Loads the rules by walking back from *f, the newest event of RETAIN_STREAM.  The first rule found
 * for a selector is thus the one in force.
 */
static int load_retain_rules(struct evlog *s, struct frame *f, struct rules *r, struct err *e)
{
	struct buf selector = {0};
	size_t kept = 0;
	int found = 1;

	while (found > 0 && f->kind != FRAME_DELETED) {
		struct retain_rule rule;

		if (f->kind == FRAME_EVENT && parse_rule(f->data, &selector, &rule) &&
		    !has_rule_for_selector(r, rule.selector) && cache_rule(r, &rule, e) < 0)
			found = -1;
		else
			found = s->backend->reader->previous_frame(s, f, e);
	}
	buf_done(&selector);
	for (size_t i = 0; i < r->count; i++)
		if (has_limit(&r->v[i].rule)) {
			const struct cached_rule rule = r->v[i];

			r->v[i] = r->v[kept];
			r->v[kept++] = rule;
		}
	r->cancelled = r->count - kept;
	r->count = kept;
	return found;
}

/*
 * Reloads the cached rules if they may be outdated for a read up to at_most.  Damaged rules are
 * ignored and hide nothing; the damage is reported elsewhere.
 */
static int refresh_retain_rules(struct evlog *s, uint64_t at_most, struct err *e)
{
	const struct span name = {RETAIN_STREAM, sizeof(RETAIN_STREAM) - 1};
	uint64_t durable = evlog_durable(s);
	struct rules *r = &s->rules;
	struct frame f;
	int found;

	if (at_most > durable)
		at_most = durable;
	if (at_most <= r->seen)
		return 0;
	found = s->backend->reader->newest_frame(s, name, durable, &f, e);
	if (found < 0 && e->code != EVLOG_DAMAGED)
		return -1;
	if (found > 0 && f.seq != r->head) {
		uint64_t head = f.seq;

		rules_drop(r);
		if (load_retain_rules(s, &f, r, e) < 0 && e->code != EVLOG_DAMAGED) {
			rules_drop(r);
			return -1;
		}
		r->head = head;
	}
	r->seen = at_most;
	return 0;
}

/*
 * Returns true if a rule's selector matches a stream.  Unlike other selectors, a prefix that begins
 * with '$' matches internal streams, so that "$handled-*" can limit the records of handled
 * commands.  No rule applies to RETAIN_STREAM itself.
 */
bool retain_rule_matches(const struct retain_rule *rule, struct span stream)
{
	const struct span selector = rule->selector;

	if (span_is(stream, (struct span){RETAIN_STREAM, sizeof(RETAIN_STREAM) - 1}))
		return false;
	if (selector.len > 1 && selector.p[0] == '$' && selector.p[selector.len - 1] == '*')
		return stream.len >= selector.len - 1 &&
		       memcmp(stream.p, selector.p, selector.len - 1) == 0;
	return evlog_selector_matches(selector, stream);
}

enum retain_conflict retain_find_conflict(const struct retain_rule *wide,
                                          const struct retain_rule *narrow)
{
	const bool has_age = narrow->max_age.len > 0;
	const bool by_age =
	    wide->max_age.len > 0 && (!has_age || wide->max_age_ns < narrow->max_age_ns);
	const bool by_count =
	    wide->max_count > 0 && (narrow->max_count == 0 || wide->max_count < narrow->max_count);
	const bool by_version = wide->before > narrow->before;

	if (span_is(wide->selector, narrow->selector) ||
	    !retain_rule_matches(wide, narrow->selector))
		return RETAIN_NO_CONFLICT;
	if ((by_age && has_age) || (by_count && narrow->max_count > 0) ||
	    (by_version && narrow->before > 0))
		return RETAIN_STRICTER_LIMIT;
	return by_age || by_count || by_version ? RETAIN_OTHER_LIMIT : RETAIN_NO_CONFLICT;
}

/*
 * Raises *ret to the last sequence that is older than the rule's max_age.  That sequence is the
 * same for all streams, so it is cached in the rule.
 */
static int find_last_expired(struct evlog *s, struct cached_rule *r, uint64_t *ret, struct err *e)
{
	uint64_t now = s->now_ns > 0 ? (uint64_t)s->now_ns : 0;
	uint64_t old_ns = now > r->rule.max_age_ns ? now - r->rule.max_age_ns : 0;

	if (r->rule.max_age.len == 0 || old_ns == 0)
		return 0;
	if (r->old_ns != old_ns && store_last_older_than(s, old_ns, &r->old, e) < 0)
		return -1;
	r->old_ns = old_ns;
	if (*ret < r->old)
		*ret = r->old;
	return 0;
}

int rules_count(struct evlog *s, uint64_t at_most, struct err *e)
{
	return refresh_retain_rules(s, at_most, e) < 0 ? -1 : (int)s->rules.count;
}

int rule_add_hidden(struct evlog *s, struct cached_rule *cached, struct hidden *h, struct err *e)
{
	const struct retain_rule *r = &cached->rule;

	if (r->max_count > 0 && h->last >= r->max_count && h->below < h->last + 1 - r->max_count)
		h->below = h->last + 1 - r->max_count;
	if (h->below < r->before)
		h->below = r->before;
	return find_last_expired(s, cached, &h->old, e);
}

int rules_find_hidden(struct evlog *s, struct span stream, uint32_t last, uint64_t at_most,
                      struct hidden *ret, struct err *e)
{
	*ret = (struct hidden){.last = last};
	if (refresh_retain_rules(s, at_most, e) < 0)
		return -1;
	for (size_t i = 0; i < s->rules.count; i++)
		if (retain_rule_matches(&s->rules.v[i].rule, stream) &&
		    rule_add_hidden(s, &s->rules.v[i], ret, e) < 0)
			return -1;
	return 0;
}

int evlog_each_rule(struct evlog *s, retain_fn *fn, void *arg, struct err *e)
{
	int r = refresh_retain_rules(s, UINT64_MAX, e);

	for (size_t i = 0; r == 0 && i < s->rules.count; i++)
		r = fn(&s->rules.v[i].rule, arg, e);
	return r < 0 ? -1 : 0;
}

bool evlog_ever_had_rule(struct evlog *s, struct span stream)
{
	struct err ignored;

	if (refresh_retain_rules(s, UINT64_MAX, &ignored) == 0)
		for (size_t i = 0; i < s->rules.count + s->rules.cancelled; i++)
			if (retain_rule_matches(&s->rules.v[i].rule, stream))
				return true;
	return false;
}

void evlog_each_wider_rule(const struct evlog *s, const struct retain_rule *narrow,
                           retain_pair_fn *fn)
{
	for (size_t i = 0; i < s->rules.count; i++)
		if (retain_rule_matches(&s->rules.v[i].rule, narrow->selector))
			fn(&s->rules.v[i].rule, narrow);
}
