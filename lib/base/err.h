/*
 * err: an error code together with a message for the user.
 *
 * A function that can fail takes `struct err *e` as its last parameter.  It returns 0 (or a count
 * or a descriptor) on success, or -1 with *e filled in.  err_set(), err_sys() and err_wrap() return
 * -1, so that a function can fail in one statement:
 *
 *	if (n != want)
 *		return err_set(e, EBADMSG, "record has %zu bytes, not %zu", n, want);
 *	if (file_read(path, &b, e) < 0)
 *		return err_wrap(e, "load snapshot");
 *
 * *e is written only on failure, and e must not be NULL.  A message is one line in lower case
 * without a full stop.  It names the failed operation first and puts its subject in single quotes.
 * Unprintable characters (see base/printable.h) are replaced by '?'.  A message that is too long is
 * truncated and ends in "...".
 *
 * Library code never prints and never exits.  The code in cmd/ prints each message once.
 */
#ifndef SHOAL_BASE_ERR_H
#define SHOAL_BASE_ERR_H

#define ERR_MSG_MAX 512

struct err {
	int code; /* An errno value, or a module-specific code of 1000 or above. */
	/* Message, such as "load snapshot: open 'x': No such file or directory". */
	char msg[ERR_MSG_MAX];
};

/* Sets the error code and the message.  Always returns -1. */
int err_set(struct err *e, int code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));

/*
 * Sets the error code to errno, and the message to the formatted text followed by ": " and
 * strerror(errno).  Always returns -1.
 */
int err_sys(struct err *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/*
 * Prepends the formatted text and ": " to the existing message, and keeps the error code.  Always
 * returns -1.
 */
int err_wrap(struct err *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
