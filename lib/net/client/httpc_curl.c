#include "net/client/httpc_curl.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/count.h"
#include "net/client/httpc_curl_impl.h"
#include "net/client/httpc_dial.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/open_fds.h"
#include "os/wait.h"

/*
 * Default limit for a reply body, if struct http_limits sets none.  It matches the default in
 * http.c.
 */
#define BODY_MAX (UINT64_C(1) << 20)

static bool load_libcurl(struct httpc_curl *ret)
{
	static const char *const names[] = {"libcurl.so.4", "libcurl-gnutls.so.4"};
	void *library = NULL;

	for (size_t i = 0; library == NULL && i < COUNT(names); i++)
		library = dlopen(names[i], RTLD_NOW | RTLD_LOCAL);
	return library != NULL LIBCURL_FUNCTIONS(DYNAMIC_FIND);
}

struct httpc_curl *httpc_curl_open(struct err *e)
{
	struct httpc_curl *k = calloc(1, sizeof(*k));

	if (k == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	if (!load_libcurl(k)) {
		err_set(e, ENOTSUP,
		        "https, mail, proxies and redirects need libcurl (Debian's libcurl4), "
		        "which cannot be loaded");
		httpc_curl_close(k);
		return NULL;
	}
	k->easy = k->init();
	k->owner = getpid();
	if (k->easy == NULL) {
		err_set(e, ENOMEM, "out of memory");
		httpc_curl_close(k);
		return NULL;
	}
	return k;
}

void httpc_curl_close(struct httpc_curl *k)
{
	if (k == NULL)
		return;
	if (k->easy != NULL)
		k->cleanup(k->easy);
	/* Do not dlclose() libcurl: its TLS library registers thread and exit handlers. */
	free(k);
}

/* ---- The reply. */

struct curl_response {
	const struct httpc_curl *k;
	struct httpc_curl_request *a;
	uint64_t uploaded;    /* Number of bytes of the request's body that libcurl has read. */
	struct err own_error; /* Set if a callback has ended the transfer. */
	uint64_t body_max;
	struct buf head; /* Status line and headers of the latest reply, each followed by "\r\n". */
	struct buf body;
	bool too_large;
};

/*
 * Returns true for a header about the connection, or about framing or encoding that libcurl has
 * already removed.
 */
static bool is_transport_header(struct span line)
{
	static const char *const names[] = {"Transfer-Encoding:", "Content-Length:", "Connection:",
	                                    "Content-Encoding:",  "Keep-Alive:",     "Trailer:"};

	for (size_t i = 0; i < COUNT(names); i++)
		if (line.len >= strlen(names[i]) &&
		    strncasecmp(line.p, names[i], strlen(names[i])) == 0)
			return true;
	return false;
}

static size_t on_curl_header_line(char *p, size_t size, size_t n, void *ctx)
{
	struct curl_response *c = ctx;
	struct span line = {p, size * n};

	/* A status line starts a new reply, so discard any earlier reply, such as 100 Continue. */
	if (line.len >= 5 && memcmp(line.p, "HTTP/", 5) == 0) {
		buf_clear(&c->head);
		buf_clear(&c->body);
	} else if (line.len <= 2 || is_transport_header(line)) {
		return line.len;
	}
	c->too_large = c->head.len + line.len > HTTP_HEAD_HARD_MAX;
	if (!c->too_large)
		buf_add(&c->head, line.p, line.len);
	return c->too_large || c->head.failed ? 0 : line.len;
}

static size_t on_curl_body_data(char *p, size_t size, size_t n, void *ctx)
{
	struct curl_response *c = ctx;
	const struct httpc_request *r = c->a->r;
	size_t len = size * n;
	long status = 0;

	if (r->on_body_piece != NULL)
		c->k->get(c->k->easy, CURLINFO_RESPONSE_CODE, &status);
	if (status / 100 == 2) {
		c->a->body_delivered = true;
		if (r->on_body_piece(r->ctx, (struct span){p, len}) == 0)
			return len;
		err_set(&c->own_error, ECANCELED, "the request was canceled by the caller");
		return 0;
	}
	c->too_large = c->body.len + len > c->body_max;
	if (!c->too_large)
		buf_add(&c->body, p, len);
	return c->too_large || c->body.failed ? 0 : len;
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
	struct curl_response *c = ctx;
	const struct httpc_request *r = c->a->r;
	ssize_t len = 0;

	if (c->uploaded < r->body.len) {
		const size_t left = r->body.len - (size_t)c->uploaded;

		len = (ssize_t)(left < size * n ? left : size * n);
		memcpy(p, r->body.p + c->uploaded, (size_t)len);
	} else if (c->uploaded < r->body.len + r->file.size) {
		len = httpc_read_file(&r->file, c->uploaded - r->body.len, p, size * n,
		                      &c->own_error);
	}
	if (len < 0)
		return CURL_READFUNC_ABORT;
	c->uploaded += (uint64_t)len;
	return (size_t)len;
}

/* The request to send next.  Each redirect modifies it. */
struct redirect_hop {
	/* The request.  Its target is not used, because `url` replaces it. */
	struct httpc_request r;
	struct buf url; /* The full URL, NUL-terminated. */
	unsigned count; /* Number of redirects followed so far. */
	/* A redirect has changed the method to GET, so this request only fetches the result. */
	bool changed_to_get;
	/* A redirect has led to another server, which must not receive the secret headers. */
	bool is_cross_origin;
};

static bool is_one_of(struct span name, const char *const *names)
{
	for (; *names != NULL; names++)
		if (span_is_nocase(name, span_str(*names)))
			return true;
	return false;
}

static bool is_header_dropped(const struct redirect_hop *h, size_t i)
{
	struct span name = h->r.fields[i].name;
	static const char *const body_headers[] = {"Content-Type", "Content-Encoding",
	                                           "Content-Language", "Content-Location", NULL};
	static const char *const secrets[] = {"Authorization", "Cookie", NULL};

	return (h->changed_to_get && is_one_of(name, body_headers)) ||
	       (h->is_cross_origin &&
	        (is_one_of(name, secrets) || (i < 64 && (h->r.secret >> i & 1) != 0)));
}

/* Builds libcurl's list of "Name: value" request headers.  Returns NULL on error (ENOMEM). */
static struct curl_slist *build_curl_headers(const struct httpc_curl *k,
                                             const struct redirect_hop *h, struct err *e)
{
	const struct httpc_request *r = &h->r;
	/*
	 * Suppress "Expect: 100-continue", because our own client does not wait before sending a
	 * body either.  With a file, libcurl would miss an early refusal and report a reset.
	 */
	struct curl_slist *list =
	    k->append(NULL, r->file.size > 0 ? "Expect: 100-continue" : "Expect:");
	struct buf line = {0};

	for (size_t i = 0; list != NULL && i < r->count; i++) {
		struct curl_slist *more;

		if (is_header_dropped(h, i))
			continue;
		buf_clear(&line);
		buf_add(&line, r->fields[i].name.p, r->fields[i].name.len);
		/* For libcurl "Name:" removes a header, and "Name;" sends it empty. */
		buf_add_str(&line, r->fields[i].value.len == 0 ? ";" : ": ");
		buf_add(&line, r->fields[i].value.p, r->fields[i].value.len);
		buf_add_char(&line, '\0');
		more = line.failed ? NULL : k->append(list, line.data);
		if (more == NULL)
			k->free_all(list);
		list = more;
	}
	buf_done(&line);
	if (list == NULL)
		err_set(e, ENOMEM, "out of memory");
	return list;
}

static long timeout_ms(int64_t deadline_ns)
{
	int64_t left = (deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS;

	if (deadline_ns == WAIT_FOREVER)
		return 0; /* To libcurl, 0 means no timeout. */
	return left < 1 ? 1 : left > INT32_MAX ? INT32_MAX : (long)left;
}

static void set_curl_method(const struct httpc_curl *k, const struct httpc_request *r)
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
	if (strcmp(r->method, "HEAD") == 0)
		k->set(k->easy, CURLOPT_NOBODY, 1L);
	else if (strcmp(r->method, has_body ? "POST" : "GET") != 0)
		k->set(k->easy, CURLOPT_CUSTOMREQUEST, r->method);
}

/* A streamed body may take any time, so only a silence ends the request before its deadline. */
static void set_curl_timeouts(const struct httpc_curl *k, const struct httpc_curl_request *a)
{
	const bool is_streamed = a->r->file.size > 0 || a->r->on_body_piece != NULL;

	k->set(k->easy, CURLOPT_CONNECTTIMEOUT_MS, (long)HTTPC_CONNECT_MS);
	k->set(k->easy, CURLOPT_TIMEOUT_MS,
	       timeout_ms(is_streamed ? a->r->deadline_ns : a->deadline_ns));
	if (!is_streamed)
		return;
	k->set(k->easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
	k->set(k->easy, CURLOPT_LOW_SPEED_TIME, (timeout_ms(a->deadline_ns) + 999) / 1000);
}

static void set_curl_options(const struct httpc_curl *k, const struct httpc_curl_request *a,
                             const struct redirect_hop *h, struct curl_response *c)
{
	k->set(k->easy, CURLOPT_URL, h->url.data);
	k->set(k->easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
	k->set(k->easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	k->set(k->easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
	k->set(k->easy, CURLOPT_NOSIGNAL, 1L);
	k->set(k->easy, CURLOPT_TCP_KEEPALIVE, 1L);
	k->set(k->easy, CURLOPT_TCP_KEEPIDLE, (long)HTTPC_KEEPALIVE_IDLE_S);
	k->set(k->easy, CURLOPT_TCP_KEEPINTVL, (long)HTTPC_KEEPALIVE_INTERVAL_S);
	/*
	 * Never reuse a connection.  If a reused connection yields no reply, libcurl sends the
	 * request again, even a POST.
	 */
	k->set(k->easy, CURLOPT_FORBID_REUSE, 1L);
	set_curl_timeouts(k, a);
	if (a->cfg->ca != NULL)
		k->set(k->easy, CURLOPT_CAINFO, a->cfg->ca);
	/* libcurl keeps the parsed CA file only if it has no directory of certificates. */
	if (a->cfg->caches_ca && !k->needs_ca_directory)
		k->set(k->easy, CURLOPT_CAPATH, NULL);
	k->set(k->easy, CURLOPT_HEADERFUNCTION, on_curl_header_line);
	k->set(k->easy, CURLOPT_HEADERDATA, c);
	k->set(k->easy, CURLOPT_WRITEFUNCTION, on_curl_body_data);
	k->set(k->easy, CURLOPT_WRITEDATA, c);
	k->set(k->easy, CURLOPT_READFUNCTION, on_curl_upload);
	k->set(k->easy, CURLOPT_READDATA, c);
	set_curl_method(k, &h->r);
}

/* ---- The result. */

static int curl_error_to_errno(CURLcode status, const struct curl_response *c)
{
	switch (status) {
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_ISSUER_ERROR:
		return EKEYREJECTED;
	case CURLE_SSL_CACERT_BADFILE:
	case CURLE_URL_MALFORMAT:
	case CURLE_UNSUPPORTED_PROTOCOL:
		return EINVAL;
	case CURLE_OPERATION_TIMEDOUT:
		return ETIMEDOUT;
	case CURLE_COULDNT_CONNECT:
		return ECONNREFUSED;
	case CURLE_OUT_OF_MEMORY:
		return ENOMEM;
	case CURLE_WRITE_ERROR:
		return c->too_large ? EMSGSIZE : ENOMEM;
	default:
		return ECONNRESET;
	}
}

static int serialize_curl_response(struct buf *reply, const struct curl_response *c, struct err *e)
{
	buf_add(reply, c->head.data, c->head.len);
	buf_printf(reply, "Content-Length: %zu\r\n\r\n", c->body.len);
	buf_add(reply, c->body.data, c->body.len);
	return buf_ok(reply, e);
}

/*
 * Returns true if the server may have received the request.  libcurl's byte count includes the
 * CONNECT request to a proxy, so for https the request counts as sent only if the TLS handshake has
 * completed.
 */
static bool was_sent(const struct httpc_curl *k, const struct redirect_hop *h)
{
	curl_off_t secured_us = 0;
	long bytes = 0;

	k->get(k->easy, CURLINFO_REQUEST_SIZE, &bytes);
	k->get(k->easy, CURLINFO_APPCONNECT_TIME_T, &secured_us);
	return bytes > 0 && (secured_us > 0 || strncasecmp(h->url.data, "https:", 6) != 0);
}

static const char *ca_advice(const struct httpc_config *cfg)
{
	if (cfg->ca_advice != NULL)
		return cfg->ca_advice;
	return cfg->ca == NULL ? "; name the server's CA certificate in SHOAL_CA_FILE" : "";
}

static void remember_inheritable_fd(int fd, bool is_cloexec, void *known)
{
	if (!is_cloexec && fd < FD_SETSIZE)
		FD_SET(fd, (fd_set *)known);
}

static void set_cloexec_if_new(int fd, bool is_cloexec, void *known)
{
	if (!is_cloexec && fd < FD_SETSIZE && !FD_ISSET(fd, (fd_set *)known))
		(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
}

static int perform_hop(const struct httpc_curl *k, struct httpc_curl_request *a,
                       const struct redirect_hop *h, struct buf *reply, struct err *e)
{
	const struct http_limits *limits = &a->cfg->limits;
	struct curl_response c = {
	    .k = k, .a = a, .body_max = limits->body_max > 0 ? limits->body_max : BODY_MAX};
	char why[CURL_ERROR_SIZE] = "";
	fd_set known_fds = {0};
	const bool has_fds = open_fds_visit(remember_inheritable_fd, &known_fds);
	CURLcode status;
	int r;

	set_curl_options(k, a, h, &c);
	k->set(k->easy, CURLOPT_ERRORBUFFER, why);
	status = k->perform(k->easy);
	/* Commands must not inherit libcurl's sockets, and no callback covers all of them. */
	if (has_fds)
		(void)open_fds_visit(set_cloexec_if_new, &known_fds);
	k->set(k->easy, CURLOPT_ERRORBUFFER, NULL);
	a->sent = h->changed_to_get || (was_sent(k, h) && status != CURLE_PEER_FAILED_VERIFICATION);
	if (status == CURLE_OK)
		r = serialize_curl_response(reply, &c, e);
	else if (c.own_error.code != 0)
		r = err_set(e, c.own_error.code, "%s", c.own_error.msg);
	else
		r = err_set(e, curl_error_to_errno(status, &c), "%.150s%s",
		            c.too_large ? "the reply is too large" : why,
		            status == CURLE_PEER_FAILED_VERIFICATION ? ca_advice(a->cfg) : "");
	buf_done(&c.head);
	buf_done(&c.body);
	return r;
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
 * any method except GET and HEAD, and after 301 or 302 only for POST.
 */
static void change_method(struct redirect_hop *h, long status)
{
	bool is_read = strcmp(h->r.method, "GET") == 0 || strcmp(h->r.method, "HEAD") == 0;

	if (is_read || (status != 303 &&
	                !((status == 301 || status == 302) && strcmp(h->r.method, "POST") == 0)))
		return;
	h->r.method = "GET";
	h->r.body = (struct span){"", 0};
	h->changed_to_get = true;
}

/*
 * Returns 1 if the reply is a redirect to follow, and updates *h to the next request.  Returns 0 if
 * the reply is final, or -1 on error.
 */
static int follow_redirect(const struct httpc_curl *k, const struct httpc_curl_request *a,
                           struct redirect_hop *h, struct err *e)
{
	const char *to = NULL;
	struct buf url = {0};
	long status = 0;

	k->get(k->easy, CURLINFO_REDIRECT_URL, &to);
	k->get(k->easy, CURLINFO_RESPONSE_CODE, &status);
	if (to == NULL || a->cfg->redirects == 0)
		return 0;
	if (h->count++ == a->cfg->redirects)
		return err_set(e, ELOOP, "more than %u redirects", a->cfg->redirects);
	if (strncasecmp(to, "http://", 7) != 0 && strncasecmp(to, "https://", 8) != 0)
		return err_set(e, EINVAL,
		               "the server redirects to '%.100s', which is not an HTTP URL", to);
	h->is_cross_origin |= url_origin_len(to) != url_origin_len(h->url.data) ||
	                      strncasecmp(to, h->url.data, url_origin_len(to)) != 0;
	buf_add(&url, to, strlen(to) + 1);
	buf_done(&h->url);
	h->url = url;
	change_method(h, status);
	return buf_ok(&h->url, e) < 0 ? -1 : 1;
}

static int send_curl_hop(const struct httpc_curl *k, struct httpc_curl_request *a,
                         const struct redirect_hop *h, struct buf *reply, struct err *e)
{
	struct curl_slist *fields;
	int r = -1;

	k->reset(k->easy);
	fields = build_curl_headers(k, h, e);
	if (fields != NULL) {
		k->set(k->easy, CURLOPT_HTTPHEADER, fields);
		r = perform_hop(k, a, h, reply, e);
	}
	k->free_all(fields);
	return r;
}

int httpc_curl_call(struct httpc_curl *k, struct httpc_curl_request *a, struct buf *reply,
                    struct err *e)
{
	const char *scheme = a->cfg->url->scheme == URL_HTTPS ? "https" : "http";
	struct redirect_hop h = {.r = *a->r};
	size_t before = reply->len;
	int r;

	a->sent = false;
	/* A forked child abandons the parent's handle, whose descriptors it may have closed. */
	if (k->owner != getpid() && (k->easy = k->init()) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	k->owner = getpid();
	buf_printf(&h.url, "%s://%s%.*s%c", scheme, a->host, (int)a->r->target.len, a->r->target.p,
	           '\0');
	r = buf_ok(&h.url, e) < 0 ? -1 : 1;
	while (r > 0) {
		reply->len = before;
		r = send_curl_hop(k, a, &h, reply, e) < 0 ? -1 : follow_redirect(k, a, &h, e);
		if (r < 0 && e->code == EKEYREJECTED && a->cfg->caches_ca &&
		    !k->needs_ca_directory) {
			k->needs_ca_directory = true;
			r = 1;
		}
	}
	buf_done(&h.url);
	return r;
}
