#include "tool/control_chars.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/count.h"
#include "base/url/url.h"
#include "tool/store_variable.h"
#include "tool/tool.h"

static bool is_ascii_control(char c)
{
	return (c > 0 && c < ' ') || c == 0x7f;
}

/*
 * Fails if text is enclosed in quotes or begins with "~/", which only a shell understands.  The
 * text is accepted if a file with exactly that name exists.
 */
static int check_shell_text(const char *from, const char *text, struct err *e)
{
	struct stat st;
	size_t len = strlen(text);
	bool is_quoted = len > 1 && (text[0] == '"' || text[0] == '\'') && text[len - 1] == text[0];

	if ((!is_quoted && strncmp(text, "~/", 2) != 0) || lstat(text, &st) == 0)
		return 0;
	/* A URL may contain a password, so it is not repeated. */
	if (is_quoted && strstr(text, "://") != NULL && strpbrk(text, "@?") != NULL)
		return err_set(
		    e, EINVAL,
		    "%s is in quotes, which only a shell would remove: write the URL without them",
		    from);
	if (is_quoted)
		return err_set(
		    e, EINVAL,
		    "%s is in quotes, which only a shell would remove: write %.*s without them",
		    from, (int)len - 2, text + 1);
	return err_set(
	    e, EINVAL,
	    "%s begins with '~', which a shell replaces only at the start of a word: write the "
	    "whole path",
	    from);
}

/*
 * Fails if the name of a store is in libpq's syntax of keywords and values, which would otherwise
 * name a local directory.  An existing directory such as "host=web1" stays usable.  url_parse()
 * refuses a text with a password.
 */
static int check_connection_string(const char *from, const char *text, struct err *e)
{
	static const char *const keywords[] = {"host", "hostaddr", "port",   "dbname",
	                                       "user", "service",  "sslmode"};
	const size_t len = strcspn(text, " =");

	if (text[len + strspn(text + len, " ")] != '=' || strcasestr(text, "password=") != NULL ||
	    (strcasestr(from, "store") == NULL && strcmp(from, "option '-s'") != 0) ||
	    (strchr(text, ' ') == NULL && access(text, F_OK) == 0))
		return 0;
	for (size_t i = 0; i < COUNT(keywords); i++)
		if (span_is((struct span){text, len}, span_str(keywords[i])))
			return err_set(e, EINVAL,
			               "%s is a connection string, which is not supported: write "
			               "postgresql://USER@HOST/DATABASE, or ./NAME for a directory",
			               from);
	return 0;
}

static int check_control_chars(const char *from, const char *text, struct err *e)
{
	size_t len = strlen(text);
	size_t at = 0;

	while (at < len && !is_ascii_control(text[at]))
		at++;
	if (at == len)
		return 0;
	if (text[len - 1] == '\r')
		return err_set(e, EINVAL,
		               "%s ends in a carriage return: the file that it comes from has "
		               "Windows line endings (remove them with sed -i 's/\\r$//' FILE)",
		               from);
	if (text[len - 1] == '\n')
		return err_set(e, EINVAL, "%s ends in a newline, which cannot be part of a name",
		               from);
	return err_set(e, EINVAL, "%s has a control character in it (byte %zu, 0x%02x)", from,
	               at + 1, (unsigned char)text[at]);
}

/*
 * Returns the length without trailing spaces and a trailing comment, which docker and systemd keep
 * in the values of an environment file.  "Run #1" and "a #b.txt" are names and not comments.
 */
static size_t length_without_tail(const char *text)
{
	size_t len = strlen(text);

	for (const char *p = text; (p = strstr(p, " #")) != NULL; p++)
		if (p[2] == ' ' || ((p[2] < '0' || p[2] > '9') && strpbrk(p, "./") == NULL)) {
			len = (size_t)(p - text);
			break;
		}
	while (len > 0 && text[len - 1] == ' ')
		len--;
	return len;
}

static bool location_exists(const char *text, size_t len)
{
	char *copy = strndup(text, len);
	struct err ignored;
	struct stat st;
	struct url url;
	bool exists = copy != NULL && lstat(copy, &st) == 0;

	if (!exists && copy != NULL && url_parse(&url, copy, &ignored) == 0) {
		exists = url.scheme == URL_FILE && lstat(url.path, &st) == 0;
		url_done(&url);
	}
	free(copy);
	return exists;
}

/*
 * Fails if text ends in a space or a comment.  A location that already exists under that name stays
 * usable, because it may hold data.  If it also exists without the tail, other commands probably
 * use that location, and the two would not share their locks or events.
 */
static int check_tail(const char *from, const char *text, struct err *e)
{
	const size_t len = length_without_tail(text);

	if (text[len] == '\0')
		return 0;
	if (!location_exists(text, strlen(text)))
		return err_set(e, EINVAL,
		               "%s ends in a %s, which would be part of the name: remove it", from,
		               strchr(text + len, '#') != NULL ? "comment" : "space");
	if (location_exists(text, len))
		return err_set(
		    e, EINVAL,
		    "%s is '%s', but '%.*s' exists too: use that name, or rename one of the two",
		    from, text, (int)len, text);
	return 0;
}

int location_check(const char *from, const char *text, struct err *e)
{
	if (check_shell_text(from, text, e) < 0 || check_connection_string(from, text, e) < 0 ||
	    check_control_chars(from, text, e) < 0)
		return -1;
	return check_tail(from, text, e);
}

void refuse_control_chars(const char *from, const char *text)
{
	struct err e;

	if (location_check(from, text, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
}

const char *location_env(const char *name)
{
	const char *value = tool_env(name);

	if (value != NULL)
		refuse_control_chars(name, value);
	else
		refuse_empty_store_variable(name);
	return value;
}
