#include "base/err.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/printable.h"

int err_set(struct err *e, int code, const char *fmt, ...)
{
	va_list ap;

	e->code = code;
	va_start(ap, fmt);
	if (vsnprintf(e->msg, sizeof(e->msg), fmt, ap) >= ERR_MSG_MAX)
		memcpy(e->msg + ERR_MSG_MAX - 4, "...", 4);
	va_end(ap);
	/* An untrusted name must not move the terminal's cursor or start a new line. */
	e->msg[printable_replace(e->msg, strlen(e->msg), '?')] = '\0';
	return -1;
}

int err_sys(struct err *e, const char *fmt, ...)
{
	int code = errno;
	char what[ERR_MSG_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	return err_set(e, code, "%s: %s", what, strerror(code));
}

int err_wrap(struct err *e, const char *fmt, ...)
{
	char what[ERR_MSG_MAX];
	char why[ERR_MSG_MAX];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	memcpy(why, e->msg, sizeof(why));
	return err_set(e, e->code, "%s: %s", what, why);
}
