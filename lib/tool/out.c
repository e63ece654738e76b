#include "tool/out.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "os/wait.h"
#include "tool/tool.h"

void out_check_memory(const struct buf *b)
{
	struct err e;

	if (buf_ok(b, &e) < 0)
		tool_die(TOOL_OSERR, &e);
}

void out_line(struct buf *b, char end)
{
	buf_add_char(b, end);
	out_check_memory(b);
	tool_show(b->data, b->len);
	buf_clear(b);
}

void explain_no(const char *fmt, ...)
{
	char text[ERR_MSG_MAX];
	va_list ap;

	if (!tool_is_terminal(STDERR_FILENO))
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	tool_warn("%s", text);
}

void read_stdin_start(struct buf *b, size_t max)
{
	while (b->len <= max) {
		char *to = buf_reserve(b, (size_t)64 << 10);
		ssize_t n;

		out_check_memory(b);
		n = wait_read(STDIN_FILENO, to, (size_t)64 << 10);
		if (n < 0)
			tool_dief(errno == EISDIR ? TOOL_NOINPUT : TOOL_IOERR, "read stdin: %s",
			          strerror(errno));
		if (n == 0)
			return;
		b->len += (size_t)n;
	}
}

struct span read_value_operand(const char *operand, size_t max, struct buf *b)
{
	if (strcmp(operand, "-") != 0)
		return span_str(operand);
	read_stdin_start(b, max);
	if (b->len > max)
		tool_dief(TOOL_DATA, "stdin: input is larger than %zu bytes", max);
	return buf_span(b);
}

void out_add_json_text(struct buf *b, const struct json_value *v)
{
	struct err e;

	if (v->type != JSON_STRING)
		return;
	if (!v->escaped)
		buf_add(b, v->p + 1, v->len - 2);
	else if (json_unescape(b, v->p + 1, v->len - 2, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	out_check_memory(b);
}
