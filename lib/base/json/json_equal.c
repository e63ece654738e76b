#include "base/json/json_equal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_number.h"
#include "base/json/json_string.h"

/* State for one nesting level: two arrays or objects whose values are compared in pairs. */
struct compare_level {
	struct json_each a;
	struct json_each b;
	/*
	 * NULL while the keys are in the same order.  Otherwise the remaining members of a, sorted,
	 * followed by those of b.
	 */
	struct json_member *sorted;
	size_t left; /* Number of pairs in `sorted` that have not been compared yet. */
	size_t count;
};

enum compare_step { SAME, DIFFERENT, PAIR, FAILED };

static int compare_members(const void *left, const void *right)
{
	return json_key_compare(left, right);
}

static size_t count_remaining_members(struct json_each it)
{
	struct json_member m;
	size_t n = 0;

	while (json_each_next(&it, &m))
		n++;
	return n;
}

static void sort_remaining_members(struct json_each *it, struct json_member *to, size_t n)
{
	for (size_t i = 0; i < n; i++)
		(void)json_each_next(it, &to[i]);
	qsort(to, n, sizeof(*to), compare_members);
}

/*
 * Sorts the remaining members of both objects, after their keys were found to be in a different
 * order.
 */
static enum compare_step sort_level(struct compare_level *l, struct err *e)
{
	l->count = l->left = count_remaining_members(l->a);
	if (l->count != count_remaining_members(l->b))
		return DIFFERENT;
	l->sorted = reallocarray(NULL, l->count, 2 * sizeof(*l->sorted));
	if (l->sorted == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return FAILED;
	}
	sort_remaining_members(&l->a, l->sorted, l->count);
	sort_remaining_members(&l->b, l->sorted + l->count, l->count);
	return PAIR;
}

/*
 * Stores the next two values to compare in *a and *b, and returns PAIR.  Returns SAME if no pairs
 * are left, DIFFERENT if the keys or lengths differ, or FAILED if out of memory.
 */
static enum compare_step next_value_pair(struct compare_level *l, struct json_value *a,
                                         struct json_value *b, struct err *e)
{
	struct json_each before_a = l->a;
	struct json_each before_b = l->b;
	struct json_member x;
	struct json_member y;

	if (l->sorted == NULL) {
		bool more = json_each_next(&l->a, &x);

		if (more != json_each_next(&l->b, &y))
			return DIFFERENT;
		if (!more)
			return SAME;
		if (l->a.object && json_key_compare(&x, &y) != 0) {
			enum compare_step sorted;

			l->a = before_a;
			l->b = before_b;
			sorted = sort_level(l, e);
			if (sorted != PAIR)
				return sorted;
		}
	}
	if (l->sorted != NULL) {
		if (l->left == 0)
			return SAME;
		x = l->sorted[l->count - l->left];
		y = l->sorted[2 * l->count - l->left];
		l->left--;
		if (json_key_compare(&x, &y) != 0)
			return DIFFERENT;
	}
	*a = x.value;
	*b = y.value;
	return PAIR;
}

/*
 * Compares two values without descending into them.  Returns SAME, DIFFERENT, or PAIR if they are
 * arrays or objects whose contents still have to be compared.
 */
static enum compare_step compare_values_shallow(const struct json_value *a,
                                                const struct json_value *b)
{
	if (a->type != b->type)
		return DIFFERENT;
	if (a->len == b->len && memcmp(a->p, b->p, a->len) == 0)
		return SAME;
	switch (a->type) {
	case JSON_ARRAY:
	case JSON_OBJECT:
		return PAIR;
	case JSON_STRING:
		return json_string_compare(a->p + 1, a->len - 2, b->p + 1, b->len - 2) == 0
		           ? SAME
		           : DIFFERENT;
	case JSON_NUMBER:
		return json_number_equal(a->p, a->len, b->p, b->len) ? SAME : DIFFERENT;
	default: /* null, true and false have only one spelling each, and the texts differ. */
		return DIFFERENT;
	}
}

int json_value_equal(const struct json_value *a, const struct json_value *b, struct err *e)
{
	struct compare_level levels[JSON_DEPTH_MAX];
	struct compare_level *top = levels;
	struct json_value x = *a;
	struct json_value y = *b;
	enum compare_step step = compare_values_shallow(&x, &y);

	while (step == PAIR) {
		*top = (struct compare_level){.sorted = NULL};
		json_each_begin(&top->a, &x);
		json_each_begin(&top->b, &y);
		top++;
		/*
		 * Compare pairs until a difference or a nested pair of arrays or objects is found.
		 * Finished levels are popped from the stack.
		 */
		for (step = SAME; step == SAME && top > levels;) {
			step = next_value_pair(top - 1, &x, &y, e);
			if (step == PAIR)
				step = compare_values_shallow(&x, &y);
			else if (step == SAME)
				free((--top)->sorted);
		}
	}
	while (top > levels)
		free((--top)->sorted);
	return step == FAILED ? -1 : step == SAME;
}
