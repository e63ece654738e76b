#include "net/client/httpc_curl.h"

#include <errno.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "net/client/libcurl.h"
#include "net/dial.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"

/* Recent versions of libcurl have this limit for the headers of a reply, and older ones none. */
#define HEAD_MAX               (300u << 10)
/* The time to connect includes the lookup, which takes 5 seconds if a name server is down. */
#define THIRD_PARTY_CONNECT_MS 7000L

/* A request and its reply.  Each redirect modifies the request. */
struct curl_transfer {
	struct httpc *c;
	struct exchange *x;
	int64_t silence_ns;
	struct httpc_request r; /* Its target is not used, because `url` replaces it. */
	struct buf url;         /* The full URL, NUL-terminated. */
	unsigned redirects;     /* Number of redirects followed so far. */
	/* A redirect has changed the method to GET, so this request only fetches the result. */
	bool changed_to_get;
	/* A redirect has led to another server, which must not receive the secret headers. */
	bool is_cross_origin;

	bool has_dialed;   /* libcurl has opened a socket for the request. */
	uint64_t uploaded; /* Number of bytes of the request's body that libcurl has read. */
	size_t head_len;
	struct buf body;
};

static long get_curl_number(const struct libcurl *k, CURLINFO name)
{
	long value = 0;

	k->get(k->easy, name, &value);
	return value;
}

/* ---- The reply. */

/* Returns the value with which a callback ends the transfer. */
static size_t stop_transfer(const struct curl_transfer *t, int code, const char *why)
{
	err_set(&t->c->curl->own_error, code, "%s", why);
	return 0;
}

static size_t on_curl_header_line(char *p, size_t size, size_t n, void *ctx)
{
	struct curl_transfer *t = ctx;
	struct span value = {p, size * n};
	const struct span name = span_cut(&value, ':');

	t->head_len += size * n;
	if (t->head_len > HEAD_MAX)
		return stop_transfer(t, EMSGSIZE, "the headers of the reply are too large");
	/* A status line starts a new reply, so discard any earlier reply, such as 100 Continue. */
	if (span_has_prefix(name, span_str("HTTP/")))
		http_in_next(t->c->in);
	else if (value.p != NULL &&
	         !http_in_add_header(t->c->in, (struct http_field){name, span_trim(value)}))
		return stop_transfer(t, ENOMEM, "out of memory");
	return size * n;
}

static size_t on_curl_body_data(char *p, size_t size, size_t n, void *ctx)
{
	struct curl_transfer *t = ctx;
	const struct httpc_config *cfg = &t->c->cfg;
	const uint64_t room =
	    (cfg->limits.body_max > 0 ? cfg->limits.body_max : HTTP_BODY_MAX) - t->body.len;
	const size_t len = size * n;

	if (t->r.on_body_piece != NULL &&
	    get_curl_number(t->c->curl, CURLINFO_RESPONSE_CODE) / 100 == 2) {
		t->x->body_delivered = true;
		return t->r.on_body_piece(t->r.ctx, (struct span){p, len}) == 0
		           ? len
		           : stop_transfer(t, ECANCELED, "the request was canceled by the caller");
	}
	if (len > room && !cfg->is_third_party)
		return stop_transfer(t, EMSGSIZE, "the reply is too large");
	buf_add(&t->body, p, (size_t)MIN(len, room));
	return t->body.failed ? stop_transfer(t, ENOMEM, "out of memory") : len;
}

/* ---- The request. */

ssize_t httpc_read_file(const struct httpc_file *f, uint64_t at, char *to, size_t max,
                        struct err *e)
{
	const size_t len = f->size - at < max ? (size_t)(f->size - at) : max;
	const ssize_t n = file_read_at(&io_os, f->fd, to, len, (off_t)at, e);

	return n != 0 ? n : err_set(e, EIO, "the file to send has become shorter");
}

static size_t on_curl_upload(char *p, size_t size, size_t n, void *ctx)
{
	struct curl_transfer *t = ctx;
	const struct httpc_request *r = &t->r;
	ssize_t len = 0;

	if (t->uploaded < r->body.len) {
		const size_t left = r->body.len - (size_t)t->uploaded;

		len = (ssize_t)(left < size * n ? left : size * n);
		memcpy(p, r->body.p + t->uploaded, (size_t)len);
	} else if (t->uploaded < r->body.len + r->file.size) {
		len = httpc_read_file(&r->file, t->uploaded - r->body.len, p, size * n,
		                      &t->c->curl->own_error);
	}
	if (len < 0)
		return CURL_READFUNC_ABORT;
	t->uploaded += (uint64_t)len;
	return (size_t)len;
}

/* If a reused connection ends without a reply, libcurl sends the request again on a new socket. */
static int on_curl_socket(void *ctx, curl_socket_t fd, curlsocktype purpose)
{
	struct curl_transfer *t = ctx;

	(void)fd;
	(void)purpose;
	t->x->was_resent |= get_curl_number(t->c->curl, CURLINFO_REQUEST_SIZE) > 0;
	t->has_dialed = true;
	return CURL_SOCKOPT_OK;
}

static bool is_one_of(struct span name, const char *const *names)
{
	for (; *names != NULL; names++)
		if (span_is_nocase(name, span_str(*names)))
			return true;
	return false;
}

static bool is_header_dropped(const struct curl_transfer *t, size_t i)
{
	struct span name = t->r.fields[i].name;
	static const char *const body_headers[] = {"Content-Type", "Content-Encoding",
	                                           "Content-Language", "Content-Location", NULL};
	static const char *const secrets[] = {"Authorization", "Cookie", NULL};

	return (t->changed_to_get && is_one_of(name, body_headers)) ||
	       (t->is_cross_origin &&
	        (is_one_of(name, secrets) || (i < 64 && (t->r.secret >> i & 1) != 0)));
}

/* Builds the list of request headers, which the caller must free even after a failure. */
static int build_curl_headers(const struct libcurl *k, const struct curl_transfer *t,
                              struct curl_slist **list, struct err *e)
{
	const struct httpc_request *r = &t->r;
	struct buf line = {0};
	int status;

	/*
	 * Suppress "Expect: 100-continue", because our own client does not wait before sending a
	 * body either.  With a file, libcurl would miss an early refusal and report a reset.
	 */
	buf_add_str(&line, r->file.size > 0 ? "Expect: 100-continue" : "Expect:");
	libcurl_append(k, list, &line);
	/* libcurl would otherwise declare any body to be a form. */
	buf_add_str(&line, "Content-Type:");
	libcurl_append(k, list, &line);
	for (size_t i = 0; i < r->count; i++) {
		if (is_header_dropped(t, i))
			continue;
		buf_add(&line, r->fields[i].name.p, r->fields[i].name.len);
		/* For libcurl "Name:" removes a header, and "Name;" sends it empty. */
		buf_add_str(&line, r->fields[i].value.len == 0 ? ";" : ": ");
		buf_add(&line, r->fields[i].value.p, r->fields[i].value.len);
		libcurl_append(k, list, &line);
	}
	status = buf_ok(&line, e);
	buf_done(&line);
	return status;
}

static long timeout_ms(int64_t deadline_ns)
{
	int64_t left = (deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;

	if (deadline_ns == WAIT_FOREVER)
		return 0; /* To libcurl, 0 means no timeout. */
	return left < 1 ? 1 : left > INT32_MAX ? INT32_MAX : (long)left;
}

static void set_curl_method(const struct libcurl *k, const struct httpc_request *r)
{
	bool has_body =
	    r->body.len > 0 || strcmp(r->method, "POST") == 0 || strcmp(r->method, "PUT") == 0;

	if (has_body)
		k->set(k->easy, CURLOPT_POSTFIELDSIZE_LARGE,
		       (curl_off_t)(r->body.len + r->file.size));
	if (r->file.size > 0)
		k->set(k->easy, CURLOPT_POST, 1L);
	else if (has_body)
		k->set(k->easy, CURLOPT_POSTFIELDS, r->body.len > 0 ? r->body.p : "");
	if (strcmp(r->method, has_body ? "POST" : "GET") != 0)
		k->set(k->easy, CURLOPT_CUSTOMREQUEST, r->method);
}

/* A streamed body may take any time, so only a silence ends the request before its deadline. */
static void set_curl_timeouts(const struct libcurl *k, const struct curl_transfer *t)
{
	const bool is_streamed = t->r.file.size > 0 || t->r.on_body_piece != NULL;

	k->set(k->easy, CURLOPT_CONNECTTIMEOUT_MS,
	       t->c->cfg.is_third_party ? THIRD_PARTY_CONNECT_MS : HTTPC_CONNECT_MS);
	k->set(k->easy, CURLOPT_TIMEOUT_MS,
	       timeout_ms(is_streamed ? t->r.deadline_ns : t->silence_ns));
	if (!is_streamed)
		return;
	k->set(k->easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
	k->set(k->easy, CURLOPT_LOW_SPEED_TIME, (timeout_ms(t->silence_ns) + 999) / 1000);
}

static void set_curl_options(const struct libcurl *k, struct curl_transfer *t)
{
	/* A request on a reused connection may be sent twice, and a file cannot be rewound. */
	const long needs_own_connection = !t->r.idempotent || t->r.file.size > 0;

	if (t->c->cfg.url->scheme == URL_UNIX && !t->is_cross_origin)
		k->set(k->easy, CURLOPT_UNIX_SOCKET_PATH, t->c->cfg.url->path);
	k->set(k->easy, CURLOPT_PATH_AS_IS, 1L);
	k->set(k->easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
	k->set(k->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	k->set(k->easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
	k->set(k->easy, CURLOPT_TCP_KEEPALIVE, 1L);
	k->set(k->easy, CURLOPT_TCP_KEEPIDLE, (long)DIAL_KEEPALIVE_IDLE_S);
	k->set(k->easy, CURLOPT_TCP_KEEPINTVL, (long)DIAL_KEEPALIVE_INTERVAL_S);
	k->set(k->easy, CURLOPT_FRESH_CONNECT, needs_own_connection);
	k->set(k->easy, CURLOPT_FORBID_REUSE, needs_own_connection);
	k->set(k->easy, CURLOPT_SOCKOPTFUNCTION, on_curl_socket);
	k->set(k->easy, CURLOPT_SOCKOPTDATA, t);
	k->set(k->easy, CURLOPT_HEADERFUNCTION, on_curl_header_line);
	k->set(k->easy, CURLOPT_HEADERDATA, t);
	k->set(k->easy, CURLOPT_WRITEFUNCTION, on_curl_body_data);
	k->set(k->easy, CURLOPT_WRITEDATA, t);
	k->set(k->easy, CURLOPT_READFUNCTION, on_curl_upload);
	k->set(k->easy, CURLOPT_READDATA, t);
	set_curl_timeouts(k, t);
	set_curl_method(k, &t->r);
}

/* ---- The result. */

static int set_transfer_error(const struct libcurl *k, CURLcode status, struct err *e)
{
	const int cause = (int)get_curl_number(k, CURLINFO_OS_ERRNO);
	const char *took = strstr(k->why, " after ");

	if (k->own_error.code != 0)
		return err_set(e, k->own_error.code, "%s", k->own_error.msg);
	switch (status) {
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CACERT_BADFILE:
		return libcurl_fail_untrusted(k, e);
	case CURLE_URL_MALFORMAT:
		return err_set(e, EINVAL, "%s", k->why);
	case CURLE_OPERATION_TIMEDOUT:
		return err_set(e, ETIMEDOUT, "%s", k->why);
	case CURLE_COULDNT_CONNECT:
		/* libcurl's text names the proxy if there is one, and ends in a varying time. */
		return err_set(e, ECONNREFUSED, "%.*s: %s",
		               (int)(took != NULL ? took - k->why : CURL_ERROR_SIZE), k->why,
		               strerror(cause != 0 ? cause : ECONNREFUSED));
	case CURLE_OUT_OF_MEMORY:
		return err_set(e, ENOMEM, "out of memory");
	default:
		return err_set(e, ECONNRESET, "%s", k->why);
	}
}

/*
 * Returns true if the server may have received the request.  libcurl's byte count includes the
 * CONNECT request to a proxy, so a new https connection counts only after its TLS handshake.
 */
static bool was_sent(const struct libcurl *k, const struct curl_transfer *t)
{
	curl_off_t secured_us = 0;

	k->get(k->easy, CURLINFO_APPCONNECT_TIME_T, &secured_us);
	return get_curl_number(k, CURLINFO_REQUEST_SIZE) > 0 &&
	       (secured_us > 0 || !t->has_dialed || strncasecmp(t->url.data, "https:", 6) != 0);
}

static int perform_transfer(struct libcurl *k, struct curl_transfer *t, struct err *e)
{
	struct curl_slist *fields = NULL;
	CURLcode status;

	if (buf_ok(&t->url, e) < 0 || libcurl_begin(k, t->url.data, e) < 0 ||
	    build_curl_headers(k, t, &fields, e) < 0) {
		k->free_all(fields);
		return -1;
	}
	t->has_dialed = false;
	t->head_len = 0;
	http_in_next(t->c->in);
	k->set(k->easy, CURLOPT_HTTPHEADER, fields);
	set_curl_options(k, t);
	status = libcurl_perform(k);
	k->free_all(fields);
	t->x->sent = t->changed_to_get || t->x->was_resent ||
	             (was_sent(k, t) && status != CURLE_PEER_FAILED_VERIFICATION);
	if (status != CURLE_OK)
		return set_transfer_error(k, status, e);
	http_in_set_response(t->c->in, (unsigned)get_curl_number(k, CURLINFO_RESPONSE_CODE),
	                     &t->body);
	return 0;
}

/* ---- Redirects.  We follow them, because libcurl would resend PUT and PATCH without a body. */

/*
 * Returns the length of the scheme, host and port at the start of a URL, such as
 * "https://example.org:443".
 */
static size_t url_origin_len(const char *url)
{
	const char *host = strstr(url, "://");

	return host != NULL ? (size_t)(host - url) + 3 + strcspn(host + 3, "/?#") : strlen(url);
}

/*
 * Changes the method to GET where a redirect calls for it (RFC 9110 section 15.4): after 303 for
 * any method except GET, and after 301 or 302 only for POST.
 */
static void change_method(struct curl_transfer *t, long status)
{
	if (strcmp(t->r.method, "GET") == 0 ||
	    (status != 303 &&
	     !((status == 301 || status == 302) && strcmp(t->r.method, "POST") == 0)))
		return;
	t->r.method = "GET";
	t->r.body = (struct span){"", 0};
	t->changed_to_get = true;
}

/*
 * Returns 1 if the reply is a redirect to follow, and updates *t to the next request.  Returns 0 if
 * the reply is final, or -1 on error.
 */
static int follow_redirect(const struct libcurl *k, struct curl_transfer *t, struct err *e)
{
	const char *to = NULL;
	struct buf url = {0};

	k->get(k->easy, CURLINFO_REDIRECT_URL, &to);
	if (to == NULL || t->c->cfg.redirects == 0)
		return 0;
	if (t->redirects++ == t->c->cfg.redirects)
		return err_set(e, ELOOP, "more than %u redirects", t->c->cfg.redirects);
	if (strncasecmp(to, "http://", 7) != 0 && strncasecmp(to, "https://", 8) != 0)
		return err_set(e, EINVAL,
		               "the server redirects to '%.100s', which is not an HTTP URL", to);
	t->is_cross_origin |= url_origin_len(to) != url_origin_len(t->url.data) ||
	                      strncasecmp(to, t->url.data, url_origin_len(to)) != 0;
	buf_add(&url, to, strlen(to) + 1);
	buf_done(&t->url);
	t->url = url;
	change_method(t, get_curl_number(k, CURLINFO_RESPONSE_CODE));
	return buf_ok(&t->url, e) < 0 ? -1 : 1;
}

int httpc_curl_call(struct httpc *c, struct exchange *x, const struct httpc_request *r,
                    int64_t silence_ns, struct err *e)
{
	const enum url_scheme scheme = c->cfg.url->scheme;
	struct curl_transfer t = {.c = c, .x = x, .silence_ns = silence_ns, .r = *r};
	int status;

	buf_printf(&t.url, "%s://%s%.*s%c", scheme == URL_HTTPS ? "https" : "http",
	           scheme == URL_UNIX ? "localhost" : c->host, (int)r->target.len, r->target.p,
	           '\0');
	do
		status =
		    perform_transfer(c->curl, &t, e) < 0 ? -1 : follow_redirect(c->curl, &t, e);
	while (status > 0);
	buf_done(&t.url);
	buf_done(&t.body);
	return status;
}
