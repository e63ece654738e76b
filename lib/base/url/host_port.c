#include "base/url/host_port.h"

#include <errno.h>
#include <string.h>

#include "base/span.h"
#include "base/text.h"

#define LETTERS          "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS           "0123456789"
#define HOST_NAME_CHARS  LETTERS DIGITS "-._"
#define IPV6_CHARS       "abcdefABCDEF" DIGITS ":.%" LETTERS
#define SHOWN_MAX        80
#define ERROR_PREFIX     "'%.*s' is not HOST:PORT: "
#define SHOWN_ARGS(text) (int)strnlen(text, SHOWN_MAX), text

/*
 * Returns the length of the host at the start of the text, including IPv6 brackets, or 0 if the
 * text does not start with a host.
 */
static size_t host_len(const char *text)
{
	size_t len;

	if (*text != '[')
		return strspn(text, HOST_NAME_CHARS);
	len = 1 + strspn(text + 1, IPV6_CHARS);
	return len > 1 && text[len] == ']' ? len + 1 : 0;
}

/* Returns true if the text is a colon followed by a valid port number. */
static bool is_port_suffix(const char *text, size_t len)
{
	struct err ignored;
	uint64_t port;

	return len > 1 && *text == ':' &&
	       text_get_u64(text + 1, len - 1, 0, UINT16_MAX, &port, &ignored) == 0;
}

int host_port_check(const char *text, struct err *e)
{
	size_t len = strlen(text);
	size_t host = host_len(text);
	const char *colon = strchr(text, ':');

	if (host > 0 && is_port_suffix(text + host, len - host))
		return 0;
	if (strstr(text, "://") != NULL)
		return err_set(e, EINVAL, ERROR_PREFIX "remove the URL scheme and any path",
		               SHOWN_ARGS(text));
	if (len > 0 && strspn(text, DIGITS) == len)
		return err_set(e, EINVAL,
		               ERROR_PREFIX "the host is missing; for example, use 127.0.0.1:%.*s",
		               SHOWN_ARGS(text), SHOWN_ARGS(text));
	if (*text == ':' && is_port_suffix(text, len))
		return err_set(e, EINVAL,
		               ERROR_PREFIX "the host is missing; for example, use 127.0.0.1%s",
		               SHOWN_ARGS(text), text);
	if (*text != '[' && colon != NULL && strchr(colon + 1, ':') != NULL)
		return err_set(e, EINVAL,
		               ERROR_PREFIX "an IPv6 address needs brackets, as in [::1]:8500",
		               SHOWN_ARGS(text));
	if (host > 0 && host == len)
		return err_set(e, EINVAL, ERROR_PREFIX "the port is missing", SHOWN_ARGS(text));
	return err_set(e, EINVAL, ERROR_PREFIX "%s", SHOWN_ARGS(text),
	               host > 0 && text[host] == ':' ? "the port must be a number up to 65535"
	                                             : "the host is not valid");
}

bool host_port_is_list(const char *text)
{
	for (;;) {
		size_t len = strcspn(text, ",");
		size_t host = host_len(text);

		if (host == 0 || host >= len || !is_port_suffix(text + host, len - host))
			return false;
		if (text[len] == '\0')
			return true;
		text += len + 1;
	}
}

bool host_is_numeric(const char *host)
{
	return strchr(host, ':') != NULL || host[strspn(host, "0123456789.")] == '\0';
}

bool host_is_loopback(const char *host)
{
	struct span name = span_str(host);

	(void)span_take_prefix(&name, "::ffff:");
	return span_is_nocase(name, span_str("localhost")) || strcmp(host, "::1") == 0 ||
	       strcmp(host, "::") == 0 || strcmp(host, "0.0.0.0") == 0 ||
	       (span_has_prefix(name, span_str("127.")) && host_is_numeric(name.p));
}
