/* data_option: builds a JSON object from the -d options of append and handle. */
#include <stdlib.h>
#include <string.h>

#include "append.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "tool/out.h"
#include "util.h"

/* Each value is validated alone, so that a value such as `1,"admin":true` cannot add a member. */
static void put_json_value(struct buf *object, const struct opts *o, const char *name,
                           const char *value)
{
	struct json_doc doc;
	struct err e;

	if (*value == '\0')
		opts_bad(o, "the JSON value after '%s:=' is missing", name);
	if (json_scan(value, strlen(value), &doc, &e) < 0)
		opts_bad(o, "the value of '%s' is not JSON: %s; use '%s=' for text", name, e.msg,
		         name);
	json_compact(object, &doc.value);
}

void data_parse_option(struct buf *object, const struct opts *o)
{
	const struct json_value earlier = {
	    .p = object->data, .len = object->len, .type = JSON_OBJECT};
	const char *equals = strchr(o->arg, '=');
	bool is_json = equals != NULL && equals > o->arg && equals[-1] == ':';
	char *name;

	/* A whole JSON text, as curl's -d takes it, must not be split at an '=' inside it. */
	if (equals == NULL || equals - is_json == o->arg || strchr("{[\"", o->arg[0]) != NULL)
		opts_bad(o, "expected NAME=TEXT or NAME:=JSON, not '%s'", o->arg);
	name = copy_string_or_die(o->arg, (size_t)(equals - is_json - o->arg));
	if (!text_is_utf8(o->arg, strlen(o->arg)))
		opts_bad(o, "'%s' contains invalid UTF-8; convert it with iconv or base64", name);
	if (object->len == 0)
		buf_add_char(object, '{');
	else if (json_each_find(&earlier, name).type == JSON_NONE)
		object->data[object->len - 1] = ',';
	else
		opts_bad(o, "'%s' is given twice; use '%s:=[...]' for an array", name, name);
	json_out_string(object, name, strlen(name));
	buf_add_char(object, ':');
	if (is_json)
		put_json_value(object, o, name, equals + 1);
	else
		json_out_string(object, equals + 1, strlen(equals + 1));
	buf_add_char(object, '}');
	out_check_memory(object);
	free(name);
}
