/* reply: writes replies to standard output.  helper.h describes the protocol. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "helper.h"
#include "tool/out.h"
#include "tool/tool.h"

void send_helper_reply(struct buf *b)
{
	buf_add_char(b, '\n');
	out_check_memory(b);
	tool_write(b->data, b->len);
	tool_flush();
	buf_done(b);
}

void reply_with_sequence(uint64_t seq)
{
	struct buf b = {0};

	buf_add_str(&b, "{\"sequence\":");
	json_out_seq(&b, seq);
	buf_add_char(&b, '}');
	send_helper_reply(&b);
}

void reply_error_and_exit(int status, const char *fmt, ...)
{
	struct buf b = {0};
	char text[ERR_MSG_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	buf_printf(&b, "{\"error\":%d,\"message\":", status);
	json_out_string(&b, text, strlen(text));
	buf_add_char(&b, '}');
	send_helper_reply(&b);
	if (projection_model_temp_path() != NULL)
		unlink(projection_model_temp_path());
	exit(status);
}

void require_memory(bool allocated)
{
	if (!allocated)
		reply_error_and_exit(TOOL_OSERR, "out of memory");
}
