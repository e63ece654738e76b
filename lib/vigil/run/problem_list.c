#include "vigil/run/problem_list.h"

#include "vigil/member.h"

void problem_list_add(struct buf *list, const struct listed_problem *p)
{
	if (list->len > 2) {
		list->data[list->len - 1] = ',';
	} else {
		buf_clear(list);
		buf_add_char(list, '[');
	}
	buf_add_char(list, '{');
	member_put_plain(list, "id", p->id, PROBLEM_ID_MAX);
	member_put_plain(list, "text", p->text, PROBLEM_TEXT_MAX);
	member_put_plain(list, "scope", p->scope, PROBLEM_SCOPE_MAX);
	member_put_plain(list, "node", p->node, PROBLEM_NODE_MAX);
	member_put_true(list, "partial", p->is_partial);
	buf_add_str(list, "}]");
}

void problem_list_begin(struct problem_reader *r, struct span list)
{
	const struct span text = list.len > 0 ? list : span_str("[]");
	const struct json_value array = {.p = text.p, .len = text.len, .type = JSON_ARRAY};

	r->count = 0;
	json_each_begin(&r->each, &array);
}

static struct span find_unescaped_string(const struct json_value *object, const char *key,
                                         size_t max)
{
	const struct json_value v = json_each_find(object, key);

	if (v.type != JSON_STRING || v.escaped || v.len - 2 > max)
		return span_str("");
	return (struct span){v.p + 1, v.len - 2};
}

bool problem_list_next(struct problem_reader *r, struct listed_problem *ret)
{
	struct json_member m;

	while (r->count < PROBLEMS_MAX && json_each_next(&r->each, &m)) {
		const struct json_value partial = json_each_find(&m.value, "partial");

		ret->id = find_unescaped_string(&m.value, "id", PROBLEM_ID_MAX);
		ret->text = find_unescaped_string(&m.value, "text", PROBLEM_TEXT_MAX);
		ret->scope = find_unescaped_string(&m.value, "scope", PROBLEM_SCOPE_MAX);
		ret->node = find_unescaped_string(&m.value, "node", PROBLEM_NODE_MAX);
		ret->is_partial = partial.type == JSON_BOOL && *partial.p == 't';
		if (ret->id.len == 0)
			continue;
		r->count++;
		return true;
	}
	return false;
}

bool listed_problem_is_marker(const struct listed_problem *p)
{
	return p->id.p[p->id.len - 1] == '/';
}

bool problem_list_has_problems(struct span list)
{
	struct problem_reader reader;
	struct listed_problem listed;

	problem_list_begin(&reader, list);
	while (problem_list_next(&reader, &listed))
		if (!listed_problem_is_marker(&listed) ||
		    span_is(listed.id, span_str(PROBLEM_REPORTED)))
			return true;
	return false;
}
