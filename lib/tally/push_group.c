#include "tally/push_group.h"

#include <string.h>

#include "net/http/http.h"

#define GROUP_START "/metrics/"
#define PREFIX      "exported_"

struct span push_group_from_path(struct span path)
{
	const char *p = memmem(path.p, path.len, GROUP_START "job", strlen(GROUP_START "job"));

	if (p == NULL)
		return span_str("");
	p += strlen(GROUP_START);
	return (struct span){p, (size_t)(path.p + path.len - p)};
}

/*
 * Looks up a label in the group and returns true if it exists.  *ret_value is still
 * percent-encoded.  A base64 value is returned as an empty string, which never equals the value of
 * a series' label.
 */
static bool find_group_label(struct span group, struct span label, struct span *ret_value)
{
	while (group.len > 0) {
		struct span segment = span_cut(&group, '/');
		struct span value = span_cut(&group, '/');
		struct span name = span_cut(&segment, '@');

		*ret_value = segment.len > 0 ? span_str("") : value;
		if (span_is(name, label))
			return true;
	}
	return false;
}

bool push_group_has_label(struct span group, const char *label)
{
	struct span value;

	return find_group_label(group, span_str(label), &value);
}

static bool is_overwritten_by_group(struct span group, struct span name, struct span value)
{
	struct buf decoded = {0};
	struct span encoded;
	struct err ignored;
	bool is_same;

	if (!find_group_label(group, name, &encoded))
		return false;
	is_same = http_percent_decode(&decoded, encoded, false, &ignored) == 0 &&
	          span_is(value, buf_span(&decoded));
	buf_done(&decoded);
	return !is_same;
}

/*
 * Parses NAME="VALUE" and the following comma from the start of *rest.  Returns false at the
 * closing brace.
 */
static bool consume_series_label(struct span *rest, struct span *ret_name, struct span *ret_value)
{
	size_t end = 1;

	if (rest->len == 0 || rest->p[0] == '}')
		return false;
	*ret_name = span_cut(rest, '=');
	while (end < rest->len && rest->p[end] != '"')
		end += rest->p[end] == '\\' ? 2 : 1;
	if (end >= rest->len)
		return false;
	*ret_value = (struct span){rest->p + 1, end - 1};
	end += end + 1 < rest->len && rest->p[end + 1] == ',' ? 2 : 1;
	*rest = (struct span){rest->p + end, rest->len - end};
	return true;
}

static bool is_label_name_in_use(struct span group, struct span labels, struct span wanted)
{
	struct span name, value;

	while (consume_series_label(&labels, &name, &value))
		if (span_is(name, wanted))
			return true;
	return find_group_label(group, wanted, &value);
}

static void put_exported_label_name(struct buf *to, struct span group, struct span labels,
                                    struct span name)
{
	size_t at = to->len;

	for (size_t prefixes = 1;; prefixes++) {
		to->len = at;
		for (size_t i = 0; i < prefixes; i++)
			buf_add_str(to, PREFIX);
		buf_add(to, name.p, name.len);
		if (to->failed || !is_label_name_in_use(group, labels,
		                                        (struct span){to->data + at, to->len - at}))
			return;
	}
}

static void put_relabelled_line(struct buf *to, struct span group, struct span line)
{
	struct span labels = line, rest, name, value;
	const char *copied = line.p;

	(void)span_cut(&labels, '{');
	for (rest = labels;
	     line.len > 0 && line.p[0] != '#' && consume_series_label(&rest, &name, &value);) {
		if (!is_overwritten_by_group(group, name, value))
			continue;
		buf_add(to, copied, (size_t)(name.p - copied));
		put_exported_label_name(to, group, labels, name);
		copied = name.p + name.len;
	}
	buf_add(to, copied, (size_t)(line.p + line.len - copied));
	buf_add_char(to, '\n');
}

void push_group_put_text(struct buf *to, struct span group, struct span text)
{
	for (struct span line; span_next_line(&text, &line);)
		put_relabelled_line(to, group, line);
}
