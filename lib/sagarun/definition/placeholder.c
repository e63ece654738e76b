#include "sagarun/definition/placeholder.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>

#include "base/json/json.h"
#include "base/json/json_each.h"

/* Parses the text between the braces of a placeholder.  Returns false if it is invalid. */
static bool parse_placeholder(struct span in, struct placeholder *ret)
{
	const char *dash = memmem(in.p, in.len, ":-", 2);

	*ret = (struct placeholder){.kind = PLACEHOLDER_ID};
	if (span_is(in, span_str("id")))
		return true;
	ret->kind = PLACEHOLDER_KEY;
	if (span_is(in, span_str("key")))
		return true;
	ret->kind = PLACEHOLDER_FAILED_STEP;
	if (span_is(in, span_str("failed_step")))
		return true;
	ret->kind = PLACEHOLDER_PARAM;
	if (span_take_prefix(&in, "params.")) {
		ret->name = in;
		return in.len > 0;
	}
	ret->kind = PLACEHOLDER_ENV;
	if (span_take_prefix(&in, "env.")) {
		ret->name = in;
		return in.len > 0 && memchr(in.p, '=', in.len) == NULL;
	}
	ret->kind = PLACEHOLDER_OUTPUT;
	if (!span_take_prefix(&in, "steps."))
		return false;
	if (dash != NULL) {
		ret->fallback = (struct span){dash + 2, (size_t)(in.p + in.len - dash) - 2};
		in.len = (size_t)(dash - in.p);
	}
	ret->name = span_cut(&in, '.');
	if (!span_take_prefix(&in, "output") || (in.len > 0 && !span_take_prefix(&in, ".")))
		return false;
	ret->path = in;
	return ret->name.len > 0;
}

/* Returns the start of *word up to `end` as a piece of literal text, and advances *word. */
static enum word_piece split_literal_piece(struct span *word, const char *end,
                                           struct span *ret_text)
{
	*ret_text = span_take(word, (size_t)(end - word->p));
	return PIECE_TEXT;
}

enum word_piece placeholder_next_piece(struct span *word, struct span *ret_text,
                                       struct placeholder *ret_name)
{
	const char *p = word->p;
	const char *at;
	const char *close;

	if (word->len == 0)
		return PIECE_END;
	at = memmem(p, word->len, "${", 2);
	if (at == NULL)
		return split_literal_piece(word, p + word->len, ret_text);
	if (at > p && at[-1] == '$') { /* "$${" is an escaped "${". */
		if (at - 1 > p)
			return split_literal_piece(word, at - 1, ret_text);
		*word = (struct span){at, word->len - 1};
		return split_literal_piece(word, at + 2, ret_text);
	}
	if (at > p)
		return split_literal_piece(word, at, ret_text);
	close = memchr(p, '}', word->len);
	*ret_text = (struct span){p, close != NULL ? (size_t)(close - p) + 1 : word->len};
	if (close == NULL || !parse_placeholder((struct span){p + 2, ret_text->len - 3}, ret_name))
		return PIECE_INVALID;
	*word = (struct span){close + 1, word->len - ret_text->len};
	return PIECE_PLACEHOLDER;
}

unsigned placeholder_find_kinds(const char *word)
{
	struct span rest = span_str(word), text;
	enum word_piece piece;
	struct placeholder name;
	unsigned kinds = 0;

	while ((piece = placeholder_next_piece(&rest, &text, &name)) != PIECE_END &&
	       piece != PIECE_INVALID)
		if (piece == PIECE_PLACEHOLDER)
			kinds |= 1u << name.kind;
	return kinds;
}

int placeholder_put_member(struct buf *to, struct span json, struct span path, struct err *e)
{
	const struct span whole = path;
	struct buf room = {0};
	struct json_doc d;
	struct json_value v;

	if (json_scan(json.p, json.len, &d, e) < 0)
		return -1;
	v = d.value;
	while (path.len > 0 && v.type != JSON_NONE) {
		const struct span name = span_cut(&path, '.');

		buf_clear(&room);
		buf_printf(&room, "%.*s%c", (int)name.len, name.p, '\0');
		v = room.failed ? (struct json_value){0} : json_each_find(&v, room.data);
	}
	buf_done(&room);
	if (v.type == JSON_NONE)
		return err_set(e, ENOENT, "the output has no member '%.*s'", (int)whole.len,
		               whole.p);
	if (v.type == JSON_STRING)
		return json_unescape(to, v.p + 1, v.len - 2, e);
	return json_compact(to, &v) < 0 ? buf_ok(to, e) : 0;
}

static bool is_file_name_char(char c)
{
	return isalnum((unsigned char)c) || (c != '\0' && strchr("_-*~%", c) != NULL);
}

enum value_place placeholder_find_place(const char *text, struct span use, const char *breaks)
{
	const char *from = use.p, *before = use.p, *after = use.p + use.len;
	const char *to = after + strcspn(after, breaks);

	while (from > text && strchr(breaks, from[-1]) == NULL)
		from--;
	while (before > from && strchr("\"'", before[-1]) != NULL)
		before--;
	while (after < to && strchr("\"'", *after) != NULL)
		after++;
	/* Without its operand, `cd` succeeds, and the next command acts on another directory. */
	if (before == from && after == to && from - text >= 3 && strncmp(from - 3, "cd ", 3) == 0 &&
	    (from - text == 3 || !is_file_name_char(from[-4])))
		return VALUE_ENDS_PATH;
	if (before > from && before[-1] == '/' &&
	    (after + strspn(after, "/*\"'") >= to || *after == '?'))
		return VALUE_ENDS_PATH;
	if (memchr(from, '/', (size_t)(before - from)) != NULL ||
	    memchr(after, '/', (size_t)(to - after)) != NULL ||
	    (before > from && (is_file_name_char(before[-1]) || strchr(".}", before[-1]) != NULL)))
		return VALUE_IN_PATH;
	return after < to && is_file_name_char(after[*after == '.']) ? VALUE_IN_PATH : VALUE_ALONE;
}

void placeholder_put_literal(struct buf *to, struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		if (text.p[i] == '$' && i + 1 < text.len && text.p[i + 1] == '{')
			buf_add_char(to, '$');
		buf_add_char(to, text.p[i]);
	}
}
