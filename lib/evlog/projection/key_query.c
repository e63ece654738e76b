#include "evlog/projection/key_query.h"

#include <errno.h>

#include "base/json/json_each.h"

static bool assign_by_name(struct span word, struct key_column *columns, size_t count)
{
	const struct span name = span_cut(&word, '=');

	for (size_t i = 0; i < count && word.len > 0; i++)
		if (span_is(name, columns[i].name) && columns[i].value.p == NULL) {
			columns[i].value = word;
			return true;
		}
	return false;
}

int key_query_assign(struct key_operands key, struct key_column *columns, size_t count,
                     struct err *e)
{
	size_t named = 0;

	if (key.count > count)
		return err_set(e, EINVAL, "its key has %zu column%s", count, count == 1 ? "" : "s");
	while (named < key.count && assign_by_name(key.words[named], columns, count))
		named++;
	for (size_t i = 0; i < count && named < key.count; i++) {
		columns[i].value = i < key.count ? key.words[i] : (struct span){NULL, 0};
		if (i < key.count && columns[i].position > key.count)
			return err_set(
			    e, EINVAL,
			    "the values would select by the column '%.*s', which does not "
			    "begin the primary key; write COLUMN=VALUE",
			    (int)columns[i].name.len, columns[i].name.p);
	}
	return 0;
}

bool key_query_may_be_named(struct key_operands key)
{
	for (size_t i = 0; i < key.count; i++) {
		struct span value = key.words[i];

		if (span_cut(&value, '=').len == 0 || value.len == 0)
			return false;
	}
	return true;
}

bool key_query_matches_row(struct key_operands key, struct span row)
{
	struct buf name = {0}, text = {0};
	struct json_doc d;
	struct err ignored;
	bool matches = json_scan(row.p, row.len, &d, &ignored) == 0;

	for (size_t i = 0; matches && i < key.count; i++) {
		struct span value = key.words[i];
		const struct span column = span_cut(&value, '=');
		struct json_value member;

		buf_clear(&name);
		buf_clear(&text);
		buf_printf(&name, "%.*s%c", (int)column.len, column.p, '\0');
		member = json_each_find(&d.value, name.failed ? "" : name.data);
		if (name.failed || !json_each_text(&d.value, name.data, &text))
			buf_add(&text, member.p, member.len);
		matches = span_is(buf_span(&text), value);
	}
	buf_done(&name);
	buf_done(&text);
	return matches;
}
