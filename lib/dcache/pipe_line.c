#include "dcache/pipe_line.h"

#include <errno.h>
#include <string.h>

#include "base/base64.h"
#include "base/count.h"
#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"

/* The verbs, indexed by enum cache_verb. */
static const struct {
	const char *name, *form;
	int words; /* Number of words after the verb. */
} verbs[] = {
    [CACHE_GET] = {"get", "get KEY", 1},      [CACHE_SET] = {"set", "set KEY TTL VALUE", 3},
    [CACHE_DEL] = {"del", "del KEY", 1},      [CACHE_TOUCH] = {"touch", "touch KEY TTL", 2},
    [CACHE_INCR] = {"incr", "incr KEY N", 2}, [CACHE_STAT] = {"stat", "stat KEY", 1},
};

#define DURATION_MAX 64 /* Maximum characters in a duration. */

/* ---- Reading. */

/* Returns the first word of *line, and advances *line past it and the following space. */
static struct span next_pipe_word(struct span *line)
{
	const struct span word = span_cut(line, ' ');

	if (line->p == NULL)
		*line = span_str("");
	return word;
}

static int parse_pipe_ttl(struct span word, int64_t *ret_ns, struct err *e)
{
	char text[DURATION_MAX + 1];
	uint64_t ns;

	if (word.len > DURATION_MAX)
		return err_set(e, EINVAL, "the TTL has too many characters");
	memcpy(text, word.p, word.len);
	text[word.len] = '\0';
	if (memchr(text, '\0', word.len) != NULL || text_duration_ns(text, &ns, e) < 0)
		return err_set(e, EINVAL, "'%s' is not a valid duration", text);
	if (ns > INT64_MAX / 4)
		return err_set(e, EINVAL, "the TTL '%s' is too long", text);
	*ret_ns = (int64_t)ns;
	return 0;
}

static int parse_pipe_value(struct span text, struct cache_op *ret, struct buf *storage,
                            struct err *e)
{
	struct json_doc doc;

	ret->value = text;
	if (text.len == 0 || text.p[0] != '"')
		return 0;
	if (json_scan(text.p, text.len, &doc, e) < 0 || doc.value.type != JSON_STRING)
		return err_set(e, EINVAL, "a value that begins with '\"' has to be a JSON string");
	if (json_unescape(storage, doc.value.p + 1, doc.value.len - 2, e) < 0)
		return -1;
	ret->value = storage->len > 0 ? buf_span(storage) : span_str("");
	return 0;
}

static int parse_pipe_arguments(struct span line, struct cache_op *ret, struct buf *storage,
                                struct err *e)
{
	ret->key = next_pipe_word(&line);
	if (cache_check_key(ret->key, e) < 0)
		return -1;
	switch (ret->verb) {
	case CACHE_SET:
		return parse_pipe_ttl(next_pipe_word(&line), &ret->ttl_ns, e) < 0
		           ? -1
		           : parse_pipe_value(line, ret, storage, e);
	case CACHE_TOUCH:
		return parse_pipe_ttl(line, &ret->ttl_ns, e);
	case CACHE_INCR:
		return text_get_u64(line.p, line.len, 0, UINT64_MAX, &ret->add, e);
	default:
		return 0;
	}
}

int pipe_line_parse(struct span line, struct cache_op *ret, struct buf *storage, struct err *e)
{
	struct span verb = next_pipe_word(&line);
	int blanks = 0;

	*ret = (struct cache_op){0};
	if (span_is(verb, span_str("rm")))
		verb = span_str(verbs[CACHE_DEL].name);
	for (size_t i = 0; i < COUNT(verbs); i++) {
		if (!span_is(verb, span_str(verbs[i].name)))
			continue;
		for (size_t at = 0; at < line.len; at++)
			blanks += blanks < 3 && line.p[at] == ' ';
		ret->verb = (enum cache_verb)i;
		if (blanks < verbs[i].words - 1 || (i != CACHE_SET && blanks >= verbs[i].words))
			return err_set(e, EINVAL, "expected a line of the form: %s", verbs[i].form);
		return parse_pipe_arguments(line, ret, storage, e);
	}
	return err_set(e, EINVAL, "'%.*s' is not one of get, set, del, touch, incr and stat",
	               (int)(verb.len < 40 ? verb.len : 40), verb.p);
}

/* ---- Writing. */

static void put_pipe_value_json(struct buf *to, const struct buf *value)
{
	if (value->len == 0 || text_is_utf8(value->data, value->len)) {
		json_add_span(to, "value", buf_span(value));
		return;
	}
	json_out_key(to, "base64");
	buf_add_char(to, '"');
	base64_encode(to, value->data, value->len);
	buf_add_char(to, '"');
}

void pipe_line_put_reply(struct buf *to, const struct cache_op *op)
{
	buf_add_char(to, '{');
	json_add_span(to, "key", op->key);
	if (op->result < 0) {
		json_add_str(to, "error", op->err.msg);
		buf_add_str(to, "}\n");
		return;
	}
	json_add_bool(to, "found", op->result > 0);
	if (op->result > 0 && op->verb == CACHE_GET)
		put_pipe_value_json(to, &op->value_got);
	if (op->result > 0 && op->verb == CACHE_INCR)
		json_add_u64_string(to, "value", op->number);
	if (op->result > 0 && op->verb == CACHE_STAT)
		json_add_u64(to, "size", op->number);
	if (op->result > 0 && op->verb == CACHE_STAT && op->left_ns >= 0)
		json_add_u64(to, "ttl_ms", (uint64_t)op->left_ns / 1000000);
	buf_add_str(to, "}\n");
}
