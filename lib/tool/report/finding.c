#include "tool/report/finding.h"

#include "base/json/json_out.h"
#include "tool/out.h"

void finding_print_json(const struct tool_finding *f)
{
	struct buf id = {0};
	struct buf line = {0};

	buf_add_str(&id, f->kind);
	if (f->name.len > 0) {
		buf_add_char(&id, '/');
		buf_add(&id, f->name.p, f->name.len);
	}
	out_check_memory(&id);
	buf_add_char(&line, '{');
	json_add_span(&line, "id", buf_span(&id));
	json_add_span(&line, "text", f->text);
	if (f->remedy != NULL)
		json_add_str(&line, "remedy", f->remedy);
	if (f->node != NULL && *f->node != '\0')
		json_add_str(&line, "node", f->node);
	if (f->is_partial)
		json_add_bool(&line, "partial", true);
	buf_add_char(&line, '}');
	out_line(&line, '\n');
	buf_done(&line);
	buf_done(&id);
}
