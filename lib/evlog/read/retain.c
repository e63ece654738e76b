#include "evlog/read/retain.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "evlog/store/store_impl.h"

#define AGE_TEXT_MAX 64 /* Buffer size for the text of a duration. */

void retain_rule_put_json(struct buf *data, const struct retain_rule *rule)
{
	const struct span age = rule->max_age;

	buf_add_char(data, '{');
	json_add_span(data, "selector", rule->selector);
	if (age.len > 0) {
		char text[AGE_TEXT_MAX + 1];
		/* A stored age without a unit is in seconds. */
		const bool has_unit = !isdigit((unsigned char)age.p[age.len - 1]);

		snprintf(text, sizeof(text), "%.*s%s", (int)age.len, age.p, has_unit ? "" : "s");
		json_add_str(data, "max_age", text);
	}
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
	struct json_doc doc;
	struct err ignored;

	*ret = (struct retain_rule){.max_count = 0};
	if (json_scan(data.p, data.len, &doc, &ignored) < 0)
		return false;
	buf_clear(selector);
	if (!json_each_text(&doc.value, "selector", selector) || selector->len == 0)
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

bool retain_is_exempt(struct span stream)
{
	if (stream.p[0] == '$')
		return !span_has_prefix(stream, span_str("$handled-")) &&
		       !span_has_prefix(stream, span_str("$parked-"));
	return span_has_prefix(stream, span_str("saga-"));
}

/*
 * Returns how specifically a rule selects a stream, or 0 if it does not.  Unlike other selectors, a
 * prefix that begins with '$' matches internal streams, so that "$handled-*" can limit the records
 * of handled commands.
 */
static size_t rank_rule(const struct retain_rule *rule, struct span stream)
{
	const struct span prefix = {rule->selector.p, rule->selector.len - 1};

	if (retain_is_exempt(stream))
		return 0;
	if (prefix.p[prefix.len] != '*')
		return span_is(rule->selector, stream) ? SIZE_MAX : 0;
	if (stream.p[0] == '$' && prefix.len == 0)
		return 0;
	return span_has_prefix(stream, prefix) ? prefix.len + 1 : 0;
}

/* Returns the most specific of the first `count` cached rules that selects a stream, or NULL. */
static struct cached_rule *find_rule(const struct rules *r, size_t count, struct span stream)
{
	struct cached_rule *best = NULL;
	size_t best_rank = 0;

	for (size_t i = 0; i < count; i++) {
		const size_t rank = rank_rule(&r->v[i].rule, stream);

		if (rank > best_rank) {
			best_rank = rank;
			best = &r->v[i];
		}
	}
	return best;
}

/*
 * Sets *ret to the last sequence that is older than the rule's max_age.  That sequence is the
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
	*ret = r->old;
	return 0;
}

int rules_count(struct evlog *s, uint64_t at_most, struct err *e)
{
	return refresh_retain_rules(s, at_most, e) < 0 ? -1 : (int)s->rules.count;
}

int rules_find_hidden(struct evlog *s, struct span stream, uint32_t last, uint64_t at_most,
                      struct hidden *ret, struct err *e)
{
	struct cached_rule *r;

	*ret = (struct hidden){.last = last};
	if (refresh_retain_rules(s, at_most, e) < 0)
		return -1;
	r = find_rule(&s->rules, s->rules.count, stream);
	if (r == NULL)
		return 0;
	if (r->rule.max_count > 0 && last >= r->rule.max_count)
		ret->below = last + 1 - r->rule.max_count;
	if (ret->below < r->rule.before)
		ret->below = r->rule.before;
	return find_last_expired(s, r, &ret->old, e);
}

int evlog_each_rule(struct evlog *s, retain_fn *fn, void *arg, struct err *e)
{
	int r = refresh_retain_rules(s, UINT64_MAX, e);

	for (size_t i = 0; r == 0 && i < s->rules.count; i++)
		r = fn(&s->rules.v[i].rule, arg, e);
	return r < 0 ? -1 : 0;
}

int rules_ever_selected(struct evlog *s, struct span stream, struct err *e)
{
	if (refresh_retain_rules(s, UINT64_MAX, e) < 0)
		return -1;
	return find_rule(&s->rules, s->rules.count + s->rules.cancelled, stream) != NULL;
}
