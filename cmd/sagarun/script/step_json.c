#include "script/step_json.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "sagarun/definition/placeholder.h"
#include "tool/out.h"

static void put_literal_string(struct buf *to, const char *prefix, const char *text)
{
	struct buf b = {0};

	buf_add_str(&b, prefix);
	placeholder_put_literal(&b, span_str(text));
	out_check_memory(&b);
	json_out_string(to, b.data, b.len);
	buf_done(&b);
}

void step_json_put_words(struct buf *to, char *const *words)
{
	for (char *const *word = words; *word != NULL; word++) {
		if (word > words)
			buf_add_char(to, ',');
		put_literal_string(to, "", *word);
	}
}

void step_json_put_origin(struct buf *to, const struct saga_script *s)
{
	const struct span base = span_str(s->journal.dir.data);
	char *dir = getcwd(NULL, 0);
	struct buf env = {0};

	json_out_key(to, "dir");
	/*
	 * A wrapped saga's steps have relative directories, so that another checkout can undo them.
	 */
	if (dir != NULL && base.len > 0 && span_has_prefix(span_str(dir), base) &&
	    (dir[base.len] == '/' || dir[base.len] == '\0'))
		put_literal_string(to, ".", dir + base.len);
	else
		put_literal_string(to, "", dir != NULL ? dir : "/");
	put_recorded_variables(&env);
	json_add_optional(to, "x-env", buf_span(&env));
	buf_done(&env);
	free(dir);
}

struct saga_def *step_json_parse(const struct buf *text)
{
	struct buf whole = {0};
	struct saga_def *def;
	struct err e;

	out_check_memory(text);
	buf_printf(&whole, "{\"saga\":\"s\",\"steps\":[%.*s}]}", (int)text->len, text->data);
	def = saga_def_parse(buf_span(&whole), &e);
	if (def == NULL)
		tool_usage("%s", e.msg);
	buf_done(&whole);
	return def;
}
