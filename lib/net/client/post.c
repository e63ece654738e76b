#include "net/client/post.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/base64.h"
#include "base/buf.h"
#include "base/url/url.h"
#include "net/client/httpc.h"
#include "net/client/remote.h"
#include "os/access/secret.h"
#include "os/wait.h"

#define PASSWORD_PARAM       "password-file="
/*
 * Shorter parts of a URL are not treated as secrets, because they are ordinary words such as
 * "hooks".
 */
#define SECRET_LEN_MIN       8
/* A password with fewer letters and digits than this would match many replies by chance. */
#define PASSWORD_LETTERS_MIN 4

/* ---- The URL. */

struct destination {
	struct url server;
	struct buf path;     /* The URL's path, percent-encoded. */
	struct buf query;    /* The query, such as "?a=b", without password-file.  May be empty. */
	struct buf password; /* Contents of the password file, or empty if there is no such file. */
	/* Value of the Authorization header, or empty if that header is not sent. */
	struct buf authorization;
};

/*
 * Splits the target into d->path and d->query.  The password-file parameter is appended to the
 * server's URL instead, where url_parse() decodes it.
 */
static void split_target(struct destination *d, const char *target, struct buf *server)
{
	const char *p = target + strcspn(target, "?");
	bool has_password = false;

	buf_add(&d->path, target, (size_t)(p - target));
	for (size_t len; *p != '\0'; p += len) {
		len = strcspn(++p, "&");
		if (strncmp(p, PASSWORD_PARAM, strlen(PASSWORD_PARAM)) == 0) {
			buf_printf(server, "%c%.*s", has_password ? '&' : '?', (int)len, p);
			has_password = true;
		} else {
			buf_printf(&d->query, "%c%.*s", d->query.len > 0 ? '&' : '?', (int)len, p);
		}
	}
}

static int parse_url(struct destination *d, const char *url, struct err *e)
{
	struct buf server = {0};
	struct buf target = {0};
	int r = url_split(url, &server, &target, e);

	buf_add_char(&target, '\0');
	if (r == 0)
		r = buf_ok(&target, e);
	if (r == 0) {
		server.len--;
		split_target(d, target.data, &server);
		buf_add_char(&server, '\0');
		server.failed |= d->path.failed || d->query.failed;
		r = buf_ok(&server, e) < 0 ? -1 : url_parse(&d->server, server.data, e);
	}
	if (r == 0 && d->server.scheme != URL_HTTP && d->server.scheme != URL_HTTPS)
		r = err_set(e, EINVAL, "the URL must begin with http:// or https://");
	buf_done(&server);
	buf_done(&target);
	return r;
}

static bool is_single_printable_line(struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		if ((unsigned char)text.p[i] < ' ' || text.p[i] == '\x7f')
			return false;
	return text.len > 0;
}

static int read_credentials(struct destination *d, struct err *e)
{
	struct buf pair = {0};
	int r = secret_read_for_url(&d->server, &d->password, e);

	if (r <= 0)
		return r;
	if (!is_single_printable_line(buf_span(&d->password)))
		return err_set(e, EINVAL, "'%s' must contain one line, the password or the token",
		               url_param(&d->server, "password-file"));
	if (d->server.user == NULL) {
		buf_add_str(&d->authorization, "Bearer ");
		buf_add(&d->authorization, d->password.data, d->password.len);
		return buf_ok(&d->authorization, e);
	}
	buf_printf(&pair, "%s:", d->server.user);
	buf_add(&pair, d->password.data, d->password.len);
	buf_add_str(&d->authorization, "Basic ");
	base64_encode(&d->authorization, pair.data, pair.len);
	d->authorization.failed |= pair.failed;
	secret_done(&pair);
	return buf_ok(&d->authorization, e);
}

/*
 * Parses the URL and reads its password file.  The caller must call destination_done() even after a
 * failure.
 */
static int destination_init(struct destination *d, const char *url, struct err *e)
{
	*d = (struct destination){0};
	return parse_url(d, url, e) < 0 ? -1 : read_credentials(d, e);
}

static void destination_done(struct destination *d)
{
	url_done(&d->server);
	buf_done(&d->path);
	buf_done(&d->query);
	secret_done(&d->password);
	secret_done(&d->authorization);
}

int post_check_url(const char *url, struct err *e)
{
	struct destination d;
	int r = destination_init(&d, url, e);

	destination_done(&d);
	return r;
}

struct span post_url_path(const char *url)
{
	const char *host = strstr(url, "://");
	const char *path = host != NULL ? host + 3 + strcspn(host + 3, "/?#") : NULL;

	return path == NULL ? span_str("") : (struct span){path, strcspn(path, "?#")};
}

bool post_url_path_ends_with(const char *url, const char *ending)
{
	return span_has_suffix(post_url_path(url), span_str(ending));
}

void post_put_origin(struct buf *to, const char *url)
{
	struct destination d = {0};
	struct err ignored;

	if (parse_url(&d, url, &ignored) == 0) {
		d.server.user = NULL;
		d.server.hosts = 1;
		url_put_server(to, &d.server);
	}
	destination_done(&d);
}

/* ---- Keeping secrets out of errors.  Servers often echo the request: "Cannot POST /hooks/KEY". */

static bool contains(struct span text, struct span part)
{
	return part.len > 0 && text.len > 0 && memmem(text.p, text.len, part.p, part.len) != NULL;
}

/*
 * Returns true if `text` contains the secret, or any of its delimited parts that has at least
 * SECRET_LEN_MIN bytes.
 */
static bool echoes_secret_part(struct span text, struct span secret)
{
	if (secret.len > 1 && contains(text, secret))
		return true;
	for (size_t from = 0, i = 0; i <= secret.len; i++) {
		if (i < secret.len && strchr("/?&=: ", secret.p[i]) == NULL)
			continue;
		if (i - from >= SECRET_LEN_MIN &&
		    contains(text, (struct span){secret.p + from, i - from}))
			return true;
		from = i + 1;
	}
	return false;
}

/* Appends the ASCII letters and digits of a text, which no style of JSON escaping changes. */
static void append_alphanumerics(struct buf *to, struct span text)
{
	for (size_t i = 0; i < text.len; i++)
		if (text.p[i] == '\\' && i + 1 < text.len && text.p[i + 1] == '\\')
			i++;
		else if (text.p[i] == '\\' && i + 1 < text.len && text.p[i + 1] == 'u')
			i += strlen("uXXXX");
		else if (isalnum((unsigned char)text.p[i]))
			buf_add_char(to, text.p[i]);
}

static bool echoes_password(struct span text, struct span password)
{
	struct buf letters = {0}, wanted = {0};
	bool repeats;

	append_alphanumerics(&letters, text);
	for (size_t i = 0; i < password.len; i++)
		if (isalnum((unsigned char)password.p[i]))
			buf_add_char(&wanted, password.p[i]);
	repeats =
	    letters.failed || wanted.failed || contains(text, password) ||
	    (wanted.len >= PASSWORD_LETTERS_MIN && contains(buf_span(&letters), buf_span(&wanted)));
	secret_done(&letters);
	secret_done(&wanted);
	return repeats;
}

/*
 * Returns true if `text` contains a secret from this header value, including the decoded password
 * of Basic authentication.  The value must be NUL-terminated.
 */
static bool echoes_header_secret(struct span text, struct span value)
{
	const char *space = strchr(value.p, ' ');
	const struct span token = space != NULL ? span_str(space + 1) : value;
	struct buf pair = {0};
	struct err ignored;
	const char *colon = NULL;
	bool repeats = echoes_secret_part(text, value);

	if (strncasecmp(value.p, "Basic ", strlen("Basic ")) == 0 &&
	    base64_decode(&pair, token.p, token.len, &ignored) == 0 && pair.len > 0)
		colon = memchr(pair.data, ':', pair.len);
	if (colon != NULL)
		repeats |= echoes_password(
		    text, (struct span){colon + 1, pair.len - (size_t)(colon + 1 - pair.data)});
	else if (token.len >= SECRET_LEN_MIN)
		repeats |= echoes_password(text, token);
	secret_done(&pair);
	return repeats;
}

/*
 * Returns true if the reply is an authentication error for a request that had credentials.  Such a
 * reply may quote the credentials in any encoding.
 */
static bool rejects_credentials(const struct post_request *p, const struct destination *d)
{
	return (p->status == 401 || p->status == 403 || p->status == 407) &&
	       (d->authorization.len > 0 || d->query.len > 0 ||
	        (p->headers != NULL && p->headers->count > 0) ||
	        (p->is_url_secret && d->path.len > 1));
}

static bool echoes_any_secret(const struct post_request *p, const struct destination *d,
                              struct span text)
{
	if (echoes_password(text, buf_span(&d->password)) ||
	    echoes_secret_part(text, buf_span(&d->authorization)))
		return true;
	for (size_t i = 0; p->headers != NULL && i < p->headers->count; i++)
		if (echoes_header_secret(text, post_headers_at(p->headers, i).value))
			return true;
	return echoes_secret_part(text, buf_span(&d->query)) ||
	       (p->is_url_secret && echoes_secret_part(text, buf_span(&d->path)));
}

static int check_reply(struct post_request *p, const struct destination *d,
                       const struct http_in *reply, struct err *e)
{
	const struct span wait = http_in_header(reply, "Retry-After");
	const struct span type = http_in_header(reply, "Content-Type");
	struct span text = remote_reply_text(reply);

	if (type.len > 0)
		snprintf(p->reply_type, sizeof(p->reply_type), "%.*s", (int)type.len, type.p);
	p->is_reply_secret = (text.len > 0 && rejects_credentials(p, d)) ||
	                     echoes_any_secret(p, d, http_in_body(reply));
	if (p->status >= 200 && p->status < 300)
		return 0;
	if (wait.len > 0)
		snprintf(p->retry_after, sizeof(p->retry_after), "%.*s", (int)wait.len, wait.p);
	if (p->error_body != NULL)
		buf_add(p->error_body, http_in_body(reply).p, http_in_body(reply).len);
	if (p->is_reply_secret)
		text = span_str("(the reply is not shown, because it may contain a secret)");
	return err_set(e, EIO, "the server replied %u %s: %.*s", p->status, http_reason(p->status),
	               (int)text.len, text.p);
}

/* ---- The request. */

static size_t build_post_headers(struct http_field *to, const struct post_request *p,
                                 const struct destination *d)
{
	static const char authorization[] = "Authorization", user_agent[] = "User-Agent";
	const char *agent = p->agent;
	size_t count = 0;

	to[count++] = (struct http_field){span_str("Content-Type"), span_str(p->type)};
	if (p->encoding != NULL)
		to[count++] =
		    (struct http_field){span_str("Content-Encoding"), span_str(p->encoding)};
	if (d->authorization.len > 0)
		to[count++] =
		    (struct http_field){span_str(authorization), buf_span(&d->authorization)};
	for (size_t i = 0; p->headers != NULL && i < p->headers->count; i++) {
		struct http_field f = post_headers_at(p->headers, i);

		if (d->authorization.len == 0 || strcasecmp(f.name.p, authorization) != 0)
			to[count++] = f;
		if (strcasecmp(f.name.p, user_agent) == 0)
			agent = NULL;
	}
	if (agent != NULL)
		to[count++] = (struct http_field){span_str(user_agent), span_str(agent)};
	return count;
}

static int post_to_target(struct post_request *p, const struct destination *d, struct span target,
                          struct err *e)
{
	struct http_field fields[4 + POST_HEADERS_MAX];
	const int64_t timeout_ms = p->timeout_ms != 0 ? p->timeout_ms : POST_TIMEOUT_MS;
	const struct httpc_config cfg = {.url = &d->server,
	                                 .port = d->server.scheme == URL_HTTPS ? 443 : 80,
	                                 .key = p->key,
	                                 .is_third_party = p->key == NULL,
	                                 .trust = p->trust};
	const struct httpc_request request = {.method = p->method != NULL ? p->method : "POST",
	                                      .target = target,
	                                      .fields = fields,
	                                      .count = build_post_headers(fields, p, d),
	                                      .body = p->body,
	                                      .deadline_ns = wait_deadline_ms(timeout_ms)};
	enum httpc_outcome outcome;
	const struct http_in *reply;
	struct httpc *c = httpc_new(&cfg, e);
	int r = -1;

	if (c != NULL && httpc_call(c, &request, &reply, &outcome, e) == 0) {
		p->status = http_in_status(reply);
		r = check_reply(p, d, reply, e);
		if (r == 0 && p->reply_body != NULL)
			buf_add(p->reply_body, http_in_body(reply).p, http_in_body(reply).len);
	}
	httpc_free(c);
	return r;
}

static void put_target(struct buf *target, const struct destination *d, const char *more_path)
{
	buf_add(target, d->path.data, d->path.len);
	if (more_path[0] != '\0' && target->len > 0 && target->data[target->len - 1] == '/')
		target->len--;
	buf_add_str(target, more_path);
	buf_add(target, d->query.data, d->query.len);
}

int post_send(struct post_request *p, struct err *e)
{
	struct buf target = {0};
	struct destination d;
	int r = destination_init(&d, p->url, e);

	p->status = 0;
	p->retry_after[0] = p->reply_type[0] = '\0';
	if (r == 0) {
		put_target(&target, &d, p->path);
		r = buf_ok(&target, e);
	}
	if (r == 0)
		r = post_to_target(p, &d, buf_span(&target), e);
	destination_done(&d);
	buf_done(&target);
	return r;
}
