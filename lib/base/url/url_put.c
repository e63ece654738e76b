/* url_put: writes URLs, and removes passwords from them. */
#include <string.h>

#include "base/url/url.h"

#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

static void put_url_part(struct buf *to, const char *text, const char *marks)
{
	for (; *text != '\0'; text++)
		if (strchr(ALPHANUMERIC, *text) != NULL || strchr(marks, *text) != NULL)
			buf_add_char(to, *text);
		else
			buf_printf(to, "%%%02X", (unsigned)(unsigned char)*text);
}

void url_put_server(struct buf *to, const struct url *u)
{
	url_put_scheme(to, u);
	buf_add_str(to, "://");
	if (u->user != NULL) {
		put_url_part(to, u->user, "-._");
		buf_add_char(to, '@');
	}
	for (const struct url_host *h = u->host; h < u->host + u->hosts; h++) {
		if (h > u->host)
			buf_add_char(to, ',');
		if (h->name[0] == '/')
			put_url_part(to, h->name, "-._");
		else
			buf_printf(to, strpbrk(h->name, ":%") != NULL ? "[%s]" : "%s", h->name);
		if (h->port != 0)
			buf_printf(to, ":%u", (unsigned)h->port);
	}
}

void url_put(struct buf *to, const struct url *u)
{
	url_put_server(to, u);
	put_url_part(to, u->path, "-._/");
	for (size_t i = 0; i < u->params; i++) {
		buf_add_char(to, i == 0 ? '?' : '&');
		put_url_part(to, u->param[i].name, "-._");
		buf_add_char(to, '=');
		put_url_part(to, u->param[i].value, "-._/");
	}
}

static bool remove_password_param(const char *text, struct buf *ret, struct span *ret_password)
{
	for (const char *at = strchr(text, '?'); at != NULL; at = strchr(at + 1, '&')) {
		const char *end = at + 1 + strcspn(at + 1, "&");
		const char *value;

		if (strncmp(at + 1, "password=", strlen("password=")) != 0)
			continue;
		value = at + 1 + strlen("password=");
		*ret_password = (struct span){value, (size_t)(end - value)};
		buf_add(ret, text, (size_t)(at - text) + (*end == '&'));
		end += *end == '&';
		buf_add(ret, end, strlen(end) + 1);
		return true;
	}
	return false;
}

/*
 * Returns the end of the user, password and hosts.  Providers of Redis issue passwords in base64
 * without escaping '/'.  That is unambiguous, because the path of a Redis URL has no '@'.
 */
static const char *find_authority_end(const char *text, const char *authority)
{
	const char *at =
	    url_is_redis(text) ? memrchr(authority, '@', strcspn(authority, "?")) : NULL;
	const char *from = at != NULL ? at : authority;

	return from + strcspn(from, "/?");
}

bool url_remove_password(const char *text, struct buf *ret, struct span *ret_password)
{
	const char *slashes = strstr(text, "://");
	const char *user = slashes != NULL ? slashes + 3 : "";
	const char *path = find_authority_end(text, user);
	const char *at = memrchr(user, '@', (size_t)(path - user));
	const char *colon = at != NULL ? memchr(user, ':', (size_t)(at - user)) : NULL;

	if (colon == NULL)
		return remove_password_param(text, ret, ret_password);
	/* In "user:a@b/c@host", the apparent host and path are probably parts of the password. */
	if (memchr(path, '@', strcspn(path, "=")) != NULL)
		return false;
	*ret_password = (struct span){colon + 1, (size_t)(at - colon - 1)};
	at += colon == user;
	buf_add(ret, text, (size_t)(colon - text));
	buf_add(ret, at, strlen(at) + 1);
	return true;
}

/* Returns the end of the password that follows a URL's first colon, or NULL if it has none. */
static char *find_password_end(const char *user, char *password)
{
	const size_t len = strcspn(password, " '\"");
	const size_t digits = strspn(password, "0123456789");
	char *at = memrchr(password, '@', len);

	if (digits > 0 && (digits == len || password[digits] == '/'))
		return NULL; /* It is a port. */
	return at != NULL ? at : password == user + 1 ? password + len : NULL;
}

void url_mask_passwords(char *message)
{
	for (char *user = message; (user = strstr(user, "://")) != NULL;) {
		char *password, *end;

		user += strlen("://");
		password = user + strcspn(user, ":/[ '\"");
		end = *password == ':' ? find_password_end(user, ++password) : NULL;
		if (end != NULL && end > password) {
			*password = '*';
			memmove(password + 1, end, strlen(end) + 1);
		}
	}
}
