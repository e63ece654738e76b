#include "trace/trace_labels.h"

#include <errno.h>
#include <string.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "base/utf8_cut.h"
#include "trace/otlp.h"

#define REPLACEMENT "\xef\xbf\xbd"
#define SHOWN_MAX   40 /* Maximum number of bytes of a word that a message quotes. */

/* Copies whole characters while they fit, and adds a NUL.  Returns true if nothing was changed. */
static bool copy_valid(char *to, size_t max, struct span text)
{
	bool is_same = true;
	size_t len = 0;

	for (size_t at = 0; at < text.len;) {
		size_t n = text_utf8_len(text.p + at, text.len - at);
		struct span c = n > 0 ? (struct span){text.p + at, n} : span_str(REPLACEMENT);

		is_same &= n > 0 && len + c.len <= max;
		if (len + c.len > max)
			break;
		memcpy(to + len, c.p, c.len);
		len += c.len;
		at += n > 0 ? n : 1;
	}
	to[len] = '\0';
	return is_same;
}

enum trace_text trace_read_name(const char *word, char ret[TRACE_NAME_MAX + 1], struct err *e)
{
	bool is_same = copy_valid(ret, TRACE_NAME_MAX, span_str(word));

	if (*word == '\0') {
		err_set(e, EINVAL, "the name is empty");
		return TRACE_TEXT_MALFORMED;
	}
	if (is_same)
		return TRACE_TEXT_OK;
	err_set(e, EINVAL, "the name '%.*s' was changed to valid UTF-8 of at most %d bytes",
	        SHOWN_MAX, ret, TRACE_NAME_MAX);
	return TRACE_TEXT_REPAIRED;
}

/* Returns true if `object`, a JSON object that still lacks its closing brace, has this key. */
static bool has_key(struct buf *object, const char *key)
{
	struct json_value v;

	buf_add_char(object, '}');
	if (object->failed)
		return false;
	v = otlp_object((struct span){object->data, object->len--});
	return json_each_find(&v, key).type != JSON_NONE;
}

/*
 * Appends a label, and shortens its value until the closing brace fits.  Returns false if the label
 * was truncated or left out.
 */
static bool put_label(struct buf *object, const char *key, const char *value)
{
	size_t before = object->len, whole = strlen(value);

	for (size_t len = whole;;) {
		size_t excess;

		buf_add_str(object, before > 1 ? "," : "");
		json_out_string(object, key, strlen(key));
		buf_add_char(object, ':');
		json_out_string(object, value, len);
		if (object->len < TRACE_LABELS_MAX)
			return len == whole;
		/* An escaped byte takes at most six bytes, so this never removes too much. */
		excess = (object->len - TRACE_LABELS_MAX) / 6 + 1;
		object->len = before;
		if (len == 0)
			return false;
		len = utf8_head((struct span){value, len}, excess < len ? len - excess : 0).len;
	}
}

static enum trace_text add_label(struct buf *object, const char *word, struct err *e)
{
	char key[TRACE_LABELS_MAX + 1], value[TRACE_LABELS_MAX + 1];
	size_t len = strcspn(word, "=");
	bool is_same;

	if (len == 0 || word[len] == '\0') {
		err_set(e, EINVAL, "'%.*s' is not a label of the form NAME=VALUE", SHOWN_MAX, word);
		return TRACE_TEXT_MALFORMED;
	}
	is_same = copy_valid(key, TRACE_LABELS_MAX, (struct span){word, len});
	is_same &= copy_valid(value, TRACE_LABELS_MAX, span_str(word + len + 1));
	if (has_key(object, key)) {
		err_set(e, EINVAL, "label '%.*s' is given twice", SHOWN_MAX, key);
		return TRACE_TEXT_MALFORMED;
	}
	if (!put_label(object, key, value))
		err_set(e, EINVAL,
		        "label '%.*s' was truncated: labels have at most %d bytes in all",
		        SHOWN_MAX, key, TRACE_LABELS_MAX);
	else if (!is_same)
		err_set(e, EINVAL,
		        "label '%.*s' is not valid UTF-8; the invalid bytes were replaced",
		        SHOWN_MAX, key);
	else
		return TRACE_TEXT_OK;
	return TRACE_TEXT_REPAIRED;
}

enum trace_text trace_read_labels(char *const *words, size_t count, struct buf *to, struct err *e)
{
	enum trace_text worst = TRACE_TEXT_OK;
	struct buf object = {0};

	buf_add_char(&object, '{');
	for (size_t i = 0; i < count; i++) {
		struct err problem;
		enum trace_text result = add_label(&object, words[i], &problem);

		if (result > worst) {
			worst = result;
			*e = problem;
		}
	}
	buf_add_char(&object, '}');
	buf_add(to, object.data, object.len);
	to->failed |= object.failed;
	buf_done(&object);
	return worst;
}
