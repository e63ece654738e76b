#include "base/url/url.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/types.h>

#include "base/count.h"
#include "base/text.h"
#include "base/url/url_redis.h"

/*
 * Maximum number of strings in a URL, each of which needs a NUL: the user, the path, the hosts, and
 * the names and values of the parameters.
 */
#define STRINGS_MAX (2 + URL_HOSTS_MAX + 2 * URL_PARAMS_MAX)

#define KNOWN_STORES                                                                          \
	"a directory, file:DIR, unix:SOCKET, http://HOST:PORT, https://, etcd://, etcds://, " \
	"redis://, rediss://, redis+sentinel://, redis+cluster://, redis+quorum://, "         \
	"postgresql://, memcached://, chordd://, s3://"

static const char *const scheme_names[] = {
    [URL_FILE] = "file",
    [URL_UNIX] = "unix",
    [URL_HTTP] = "http",
    [URL_HTTPS] = "https",
    [URL_ETCD] = "etcd",
    [URL_REDIS] = "redis",
    [URL_REDIS_QUORUM] = "redis+quorum",
    [URL_POSTGRESQL] = "postgresql",
    [URL_MEMCACHED] = "memcached",
    [URL_CHORDD] = "chordd",
    [URL_S3] = "s3",
};

#define SCHEMES COUNT(scheme_names)

struct url_parser {
	struct url *u;
	struct span scheme; /* The spelling of the scheme that later hosts may repeat. */
	const char *p;      /* The input that has not been parsed yet. */
	char *out;          /* Start of the unused part of u->storage. */
	struct err *e;
};

static bool is_alpha(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_alnum(char c)
{
	return is_alpha(c) || (c >= '0' && c <= '9');
}

const char *url_scheme_name(enum url_scheme scheme)
{
	return scheme_names[scheme];
}

/*
 * Returns the length of the scheme at the start of the text (RFC 3986 section 3.1), or 0 if the
 * text does not start with a scheme and a colon.
 */
static size_t scheme_len(const char *text)
{
	size_t n = 0;

	if (!is_alpha(text[0]))
		return 0;
	while (is_alnum(text[n]) || text[n] == '+' || text[n] == '-' || text[n] == '.')
		n++;
	return text[n] == ':' ? n : 0;
}

static int url_password_error(struct err *e)
{
	return err_set(e, EINVAL,
	               "a password in a store's URL can be seen by others: "
	               "put it into a file and use ?password-file=FILE (for Redis and PostgreSQL, "
	               "the URL may also be in an environment variable such as DLOCK_STORE)");
}

/*
 * Sets a syntax error that quotes p[0..len), and returns -1.  If an '@' follows, the text may be
 * part of a password and is not quoted.
 */
static int url_syntax_error(const struct url_parser *s, const char *p, size_t len, const char *what)
{
	if (strchr(p, '@') != NULL || (p[0] == ':' && is_alpha(p[1 + strspn(p + 1, "0123456789")])))
		return err_set(
		    s->e, EINVAL,
		    "%s in a store's URL; the text is not shown, since it may be a password (put "
		    "the password into a file and use ?password-file=FILE)",
		    what);
	return err_set(s->e, EINVAL, "%s '%.*s' in a store's URL", what, len < 80 ? (int)len : 80,
	               p);
}

/*
 * Copies p[0..len) into the URL's storage without decoding it, and returns the NUL-terminated copy.
 */
static const char *copy_url_part(struct url_parser *s, const char *p, size_t len)
{
	const char *to = s->out;

	memcpy(s->out, p, len);
	s->out[len] = '\0';
	s->out += len + 1;
	return to;
}

/*
 * Returns the byte that the two hex digits of a %xx escape encode.  Returns -1 if the digits are
 * invalid or encode NUL, which is never valid in a store's URL.
 */
static int decode_percent_escape(const char *p, size_t len)
{
	const int high = len >= 2 ? text_hex_value(p[0]) : -1;
	const int low = high >= 0 ? text_hex_value(p[1]) : -1;

	return low < 0 || high + low == 0 ? -1 : high << 4 | low;
}

/*
 * Copies p[0..len) into the URL's storage and decodes its %xx escapes.  Returns the NUL-terminated
 * copy, or NULL if an escape is invalid.
 */
static const char *copy_url_part_decoded(struct url_parser *s, const char *p, size_t len)
{
	const char *to = s->out;

	for (size_t i = 0; i < len; i++) {
		int c = (unsigned char)p[i];

		if (c == '%') {
			c = decode_percent_escape(p + i + 1, len - i - 1);
			if (c < 0) {
				url_syntax_error(s, p + i, len - i < 3 ? len - i : 3,
				                 "invalid percent escape");
				return NULL;
			}
			i += 2;
		}
		*s->out++ = (char)c;
	}
	*s->out++ = '\0';
	return to;
}

static bool is_libpq_secret(const char *name)
{
	return strcmp(name, "sslpassword") == 0 || strcmp(name, "oauth_client_secret") == 0 ||
	       strcmp(name, "scram_client_key") == 0 || strcmp(name, "scram_server_key") == 0;
}

static int parse_param(struct url_parser *s, const char *p, size_t len)
{
	struct url *u = s->u;
	const char *equals = memchr(p, '=', len);
	size_t name_len = equals != NULL ? (size_t)(equals - p) : len;
	struct url_param param;

	if (name_len == 0)
		return url_syntax_error(s, p, len, "unnamed parameter");
	if (u->params == URL_PARAMS_MAX)
		return err_set(s->e, E2BIG, "a store's URL may have at most %d parameters",
		               URL_PARAMS_MAX);
	param.name = copy_url_part_decoded(s, p, name_len);
	if (param.name == NULL)
		return -1;
	if (strcasecmp(param.name, "password") == 0)
		return url_password_error(s->e);
	if (u->scheme == URL_POSTGRESQL && is_libpq_secret(param.name))
		return err_set(
		    s->e, EINVAL,
		    "the parameter %s in a store's URL can be seen by others: put it into "
		    "~/.pg_service.conf and use ?service=NAME",
		    param.name);
	if (url_param(u, param.name) != NULL)
		return url_syntax_error(s, p, name_len, "duplicate parameter");
	param.value = "";
	if (equals != NULL)
		param.value = copy_url_part_decoded(s, equals + 1, len - name_len - 1);
	if (param.value == NULL)
		return -1;
	u->param[u->params++] = param;
	return 0;
}

/* Parses the optional query, such as "?a=1&b=2". */
static int parse_query(struct url_parser *s)
{
	if (*s->p == '\0')
		return 0;
	do {
		size_t len = strcspn(++s->p, "&");

		if (parse_param(s, s->p, len) < 0)
			return -1;
		s->p += len;
	} while (*s->p == '&');
	return 0;
}

static int parse_path(struct url_parser *s)
{
	size_t len = strcspn(s->p, "?");

	s->u->path = copy_url_part_decoded(s, s->p, len);
	s->p += len;
	return s->u->path == NULL ? -1 : 0;
}

static bool is_host_name(const char *p, size_t len, const char *marks)
{
	for (size_t i = 0; i < len; i++)
		if (!is_alnum(p[i]) && (p[i] == '\0' || strchr(marks, p[i]) == NULL))
			return false;
	return len > 0 && len <= URL_HOST_LEN_MAX;
}

/* For libpq, a host may also be empty before a port, or be the encoded directory of a socket. */
static bool is_libpq_socket(const struct url *u, const char *p, size_t name_len)
{
	return u->scheme == URL_POSTGRESQL && (p[0] == ':' || (strncasecmp(p, "%2F", 3) == 0 &&
	                                                       is_host_name(p, name_len, "-._%")));
}

/* Parses HOST, HOST:PORT, [ADDRESS] or [ADDRESS]:PORT, and adds it to the URL's hosts. */
static int parse_host(struct url_parser *s, const char *p, size_t len)
{
	struct url_host *host = &s->u->host[s->u->hosts];
	bool brackets = len > 0 && p[0] == '[';
	const char *name = p + brackets;
	size_t name_len = strcspn(name, brackets ? "]" : ":,/?");
	const char *rest = name + name_len + brackets;
	const bool is_socket = is_libpq_socket(s->u, p, name_len);
	uint64_t port = 0;

	if (s->u->hosts == URL_HOSTS_MAX)
		return err_set(s->e, E2BIG, "a store's URL may have at most %d hosts",
		               URL_HOSTS_MAX);
	if (rest > p + len ||
	    (!is_socket && !is_host_name(name, name_len, brackets ? ":.%" : "-._")))
		return url_syntax_error(s, p, len, "invalid host");
	if (rest < p + len) {
		const char *digits = rest + 1;
		size_t digits_len = (size_t)(p + len - digits);
		struct err why;

		if (*rest != ':' || text_get_u64(digits, digits_len, 1, 65535, &port, &why) < 0)
			return url_syntax_error(
			    s, p, len, "bad port (an IPv6 address needs brackets) for host");
	}
	host->name =
	    is_socket ? copy_url_part_decoded(s, name, name_len) : copy_url_part(s, name, name_len);
	if (host->name == NULL)
		return -1;
	host->port = (uint16_t)port;
	s->u->hosts++;
	return 0;
}

/*
 * Checks for a repeated "scheme://" before a host.  Returns its length if it matches the URL's
 * scheme, 0 if there is no scheme at p, or -1 with an error if the scheme is different.
 */
static ssize_t repeated_scheme_len(struct url_parser *s, const char *p, size_t len)
{
	size_t n = scheme_len(p);

	if (n >= len || strncmp(p + n, "://", 3) != 0)
		return 0;
	if (!span_is_nocase((struct span){p, n}, s->scheme))
		return url_syntax_error(s, p, n, "unexpected second scheme");
	return (ssize_t)n + 3;
}

/*
 * Parses the optional USER@ before the first host.  Returns its length including the '@', 0 if
 * there is no user, or -1 on error.
 */
static ssize_t parse_user(struct url_parser *s, const char *p, size_t len)
{
	const char *at = memrchr(p, '@', len);
	size_t n = at != NULL ? (size_t)(at - p) : 0;

	if (at == NULL)
		return 0;
	if (memchr(p, ':', n) != NULL)
		return url_password_error(s->e);
	if (s->u->hosts > 0 || n == 0)
		return err_set(s->e, EINVAL,
		               "a store's URL may have only one user name, which must come before "
		               "the first host and not be empty");
	s->u->user = copy_url_part_decoded(s, p, n);
	return s->u->user == NULL ? -1 : (ssize_t)n + 1;
}

/* Parses the list of hosts, "//[USER@]HOST[,HOST]...", and rejects a '#' in the rest of the URL. */
static int parse_hosts(struct url_parser *s)
{
	if (strncmp(s->p, "//", 2) != 0)
		return err_set(s->e, EINVAL, "a store's URL with hosts must begin with %s://",
		               scheme_names[s->u->scheme]);
	s->p++;
	do {
		const char *p = ++s->p;
		ssize_t skip = repeated_scheme_len(s, p, strcspn(p, ",/?"));
		size_t len;

		if (skip < 0)
			return -1;
		p += skip;
		len = strcspn(p, ",/?");
		skip = parse_user(s, p, len);
		s->p = p + len;
		/* Without a host, libpq uses its default socket or the parameter `host`. */
		if (s->u->scheme == URL_POSTGRESQL && skip == (ssize_t)len && s->u->hosts == 0 &&
		    *s->p != ',')
			break;
		if (skip < 0 || parse_host(s, p + skip, len - (size_t)skip) < 0)
			return -1;
	} while (*s->p == ',');
	if (strchr(s->p, '#') != NULL)
		return err_set(s->e, EINVAL, "a store's URL must not contain '#'");
	return 0;
}

/* Parses the path of a local URL: file:DIR, file:///DIR, unix:PATH or unix:///PATH. */
static int parse_local_url(struct url_parser *s)
{
	struct url *u = s->u;
	const char *name = scheme_names[u->scheme];

	if (strncmp(s->p, "//", 2) == 0) {
		s->p += 2;
		if (u->scheme == URL_FILE && strncasecmp(s->p, "localhost/", 10) == 0)
			s->p += 9;
		if (*s->p != '/')
			return err_set(
			    s->e, EINVAL,
			    "write %s:PATH or %s:///PATH: this kind of URL cannot have a host",
			    name, name);
	}
	if (parse_path(s) < 0)
		return -1;
	if (u->path[0] == '\0')
		return err_set(s->e, EINVAL, "the path is missing after '%s:'", name);
	if (u->scheme == URL_UNIX && strlen(u->path) > URL_UNIX_LEN_MAX)
		return err_set(s->e, E2BIG, "the path of a socket may have at most %d bytes",
		               URL_UNIX_LEN_MAX);
	return 0;
}

bool url_is_postgresql(const char *text)
{
	return strncasecmp(text, "postgresql://", 13) == 0 ||
	       strncasecmp(text, "postgres://", 11) == 0;
}

static int find_scheme(struct url_parser *s, size_t len)
{
	s->scheme = (struct span){s->p, len};
	if (url_is_postgresql(s->p)) {
		s->u->scheme = URL_POSTGRESQL;
		s->scheme = span_str(scheme_names[URL_POSTGRESQL]);
		return 0;
	}
	if (span_is_nocase(s->scheme, span_str("etcds"))) {
		s->u->scheme = URL_ETCD;
		s->u->uses_tls = true;
		return 0;
	}
	if (url_parse_redis_scheme(s->u, s->scheme))
		return 0;
	for (size_t i = 0; i < SCHEMES; i++)
		if (span_is_nocase(span_str(scheme_names[i]), (struct span){s->p, len})) {
			s->u->scheme = (enum url_scheme)i;
			return 0;
		}
	return err_set(s->e, EINVAL,
	               "'%.*s:' is not a kind of store; use one of: " KNOWN_STORES
	               " (./NAME for a directory with a colon in its name)",
	               len < 80 ? (int)len : 80, s->p);
}

/*
 * Returns true for a relative path that is almost certainly a server's address, mistyped or in
 * another program's syntax.  A directory of that name would be private to this host, and its name
 * could reveal a password.
 */
static bool resembles_server_address(const char *text)
{
	const char *colon = strchr(text, ':');

	if (text[0] == '/' || text[0] == '.')
		return false;
	return strstr(text, "://") != NULL || strcasestr(text, "password=") != NULL ||
	       (colon != NULL && strchr(colon, '@') != NULL);
}

static int parse_whole_url(struct url_parser *s)
{
	size_t len = scheme_len(s->p);

	if (len == 0 && resembles_server_address(s->p))
		return err_set(s->e, EINVAL,
		               "the name looks like a server's address, but does not begin with a "
		               "scheme such as redis://; for a directory, write ./NAME");
	if (len == 0) {
		s->u->scheme = URL_FILE;
		s->u->path = copy_url_part(s, s->p, strlen(s->p));
		return 0;
	}
	if (find_scheme(s, len) < 0)
		return -1;
	s->p += len + 1;
	if (s->u->scheme == URL_FILE || s->u->scheme == URL_UNIX) {
		if (parse_local_url(s) < 0)
			return -1;
	} else if (parse_hosts(s) < 0 || parse_path(s) < 0) {
		return -1;
	}
	if (parse_query(s) < 0)
		return -1;
	url_apply_redis_params(s->u);
	return 0;
}

int url_parse(struct url *u, const char *text, struct err *e)
{
	struct url_parser s = {.u = u, .p = text, .e = e};
	size_t len = strlen(text);

	*u = (struct url){.path = ""};
	if (len == 0)
		return err_set(e, EINVAL,
		               "the name of the store is empty; use one of: " KNOWN_STORES);
	if (len > URL_LEN_MAX)
		return err_set(e, E2BIG, "the name of the store has more than %d bytes",
		               URL_LEN_MAX);
	u->storage = malloc(len + STRINGS_MAX);
	if (u->storage == NULL)
		return err_set(e, ENOMEM, "out of memory");
	s.out = u->storage;
	if (parse_whole_url(&s) < 0) {
		url_done(u);
		return -1;
	}
	return 0;
}

void url_done(struct url *u)
{
	free(u->storage);
	*u = (struct url){.path = ""};
}

const char *url_param(const struct url *u, const char *name)
{
	for (size_t i = 0; i < u->params; i++)
		if (strcmp(u->param[i].name, name) == 0)
			return u->param[i].value;
	return NULL;
}

/*
 * Returns true if the URL seems to contain a password with '/', '?' or '#' in it.  In
 * "user:pa/ss@host" the slash ends the authority early, so an error message would otherwise quote
 * part of the password as an invalid port.
 */
static bool has_password_with_delimiter(const char *authority, const char *end)
{
	const char *colon = memrchr(authority, ':', (size_t)(end - authority));

	return colon != NULL && end[-1] != ']' && strchr(end, '@') != NULL &&
	       colon + 1 + strspn(colon + 1, "0123456789") < end;
}

int url_split(const char *text, struct buf *server, struct buf *target, struct err *e)
{
	const char *host = strstr(text, "://");
	size_t split;

	for (const char *p = text; *p != '\0'; p++)
		if ((unsigned char)*p <= ' ' || *p == 0x7f)
			host = NULL;
	if (host == NULL)
		return err_set(e, EINVAL,
		               "the URL must begin with http:// or https://, and have no spaces");
	split = (size_t)(host - text) + 3;
	split += strcspn(text + split, "/?#");
	if (has_password_with_delimiter(host + 3, text + split))
		return url_password_error(e);
	buf_add(server, text, split);
	buf_add_char(server, '\0');
	if (text[split] != '/')
		buf_add_char(target, '/');
	buf_add(target, text + split, strcspn(text + split, "#"));
	return buf_ok(server, e) < 0 ? -1 : buf_ok(target, e);
}

void url_put_decoded(struct buf *to, struct span text)
{
	for (size_t i = 0; i < text.len; i++) {
		const int c =
		    text.p[i] == '%' ? decode_percent_escape(text.p + i + 1, text.len - i - 1) : -1;

		buf_add_char(to, (char)(c >= 0 ? c : text.p[i]));
		i += c >= 0 ? 2 : 0;
	}
}
