#include "dlock/etcd/etcd_link.h"

#include <errno.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "dlock/store.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/wait.h"

#define PORT_DEFAULT     2379
#define RENEW_DIVISOR    3 /* A waiter renews its lease after a third of the TTL. */
#define CLOSE_TIMEOUT_MS 1000
#define QUOTE_MAX        200 /* Maximum number of bytes of a reply that an error message quotes. */

/*
 * Converts an etcd:// URL into the URL that httpc connects to.  With ?socket=PATH, that is a unix
 * socket.
 */
static int etcd_convert_url(struct url *to, const struct url *store, struct err *e)
{
	const char *socket = url_param(store, "socket");

	*to = *store;
	to->scheme = URL_HTTP;
	if (to->user != NULL && url_param(store, "password-file") == NULL)
		return err_set(e, LOCK_UNSUPPORTED, "etcd://%s@: a user needs ?password-file=FILE",
		               to->user);
	if (socket == NULL)
		return 0;
	if (strlen(socket) > URL_UNIX_LEN_MAX)
		return err_set(e, EINVAL, "the path of a socket has at most %d bytes",
		               URL_UNIX_LEN_MAX);
	to->scheme = URL_UNIX;
	to->path = socket;
	to->hosts = 0;
	return 0;
}

/* The parameters have the same names as for Redis. */
static int etcd_configure_tls(struct etcd_link *l, struct httpc_config *cfg, struct err *e)
{
	l->tls = (struct tls_client_config){.ca = url_param(&l->url, "ca-file"),
	                                    .extra_ca = l->url.extra_ca,
	                                    .cert = url_param(&l->url, "cert-file"),
	                                    .key = url_param(&l->url, "key-file")};
	if (!l->url.uses_tls)
		return 0;
	cfg->tls = &l->tls;
	cfg->tls_name = url_param(&l->url, "server-name");
	if (l->tls.key != NULL && l->tls.cert == NULL)
		return err_set(e, LOCK_UNSUPPORTED, "?key-file also needs ?cert-file");
	return 0;
}

int etcd_link_open(struct etcd_link *l, const struct url *store, const struct lock_options *options,
                   struct err *e)
{
	struct httpc_config cfg = {.url = &l->url,
	                           .limits = {.body_max = LOCK_REPLY_MAX},
	                           .port = PORT_DEFAULT,
	                           .trust.only = options->ca};
	uint64_t random;

	l->ttl_ns = (options->ttl_ns + CLOCK_NS_PER_SEC - 1) / CLOCK_NS_PER_SEC * CLOCK_NS_PER_SEC;
	if (etcd_convert_url(&l->url, store, e) < 0 || etcd_configure_tls(l, &cfg, e) < 0)
		return -1;
	/*
	 * Use the random owner id to choose the first host, which spreads the clients over the
	 * hosts.
	 */
	if (strlen(options->owner) >= 8 && text_get_hex(options->owner, 8, &random) == 0)
		cfg.start = (uint32_t)random;
	l->http = httpc_new(&cfg, e);
	if (l->http == NULL && (e->code == EOPNOTSUPP || e->code == ENOENT))
		e->code = LOCK_UNSUPPORTED;
	return l->http != NULL ? 0 : -1;
}

void etcd_link_close(struct etcd_link *l)
{
	etcd_link_revoke(l, wait_deadline_ms(CLOSE_TIMEOUT_MS));
	httpc_free(l->http);
	l->http = NULL;
	secret_done(&l->token);
}

/* ---- Requests */

/* Maps an error code of httpc_call() to a code of dlock/error.h. */
static int etcd_map_http_error(const struct etcd_link *l, int code)
{
	if (code == ENOMEM || (code == EPERM && l->url.uses_tls))
		return code;
	if (code == EOPNOTSUPP)
		return LOCK_UNSUPPORTED;
	if (code == ENXIO || code == EKEYREJECTED)
		return LOCK_NO_SERVER;
	return code == EAGAIN ? LOCK_BUSY : LOCK_UNREACHABLE;
}

static bool skip_past_text(struct span *rest, const char *text)
{
	const char *at = memmem(rest->p, rest->len, text, strlen(text));

	if (at != NULL)
		(void)span_take(rest, (size_t)(at - rest->p) + strlen(text));
	return at != NULL;
}

/* etcd does not name the refused key, so this names the key that the request writes or reads. */
static int etcd_permission_error(const struct etcd_link *l, struct span request, struct err *e)
{
	struct buf key = {0};

	(void)skip_past_text(&request, "\"request_put\"");
	if (skip_past_text(&request, "\"key\":\"")) {
		const struct span encoded = span_cut(&request, '"');

		(void)base64_decode(&key, encoded.p, encoded.len, e);
	}
	if (key.len == 0)
		err_set(e, EPERM, "'%s': not permitted", httpc_host(l->http));
	else
		err_set(
		    e, EPERM,
		    "'%s': not permitted to use the key '%.*s'; grant readwrite on the prefixes "
		    "dlock/ and dlock-",
		    httpc_host(l->http), (int)key.len, key.data);
	buf_done(&key);
	return -1;
}

int etcd_link_send(struct etcd_link *l, struct httpc_request *r, const struct http_in **ret,
                   struct err *e)
{
	struct http_field token = {span_str("Authorization"), {l->token.data, l->token.len}};
	enum httpc_outcome outcome;
	int n;

	r->fields = &token;
	r->count = token.value.len > 0;
	n = httpc_call(l->http, r, ret, &outcome, e);
	r->fields = NULL;
	r->count = 0;
	if (n < 0) {
		bool keeps_code =
		    r->on_body_piece != NULL && (e->code == ECANCELED || e->code == ETIMEDOUT);

		if (e->code == ECONNRESET && !l->url.uses_tls && !l->has_replied)
			err_wrap(e, "etcd may require TLS (etcds://)");
		if (!keeps_code)
			e->code = etcd_map_http_error(l, e->code);
		return -1;
	}
	l->has_replied = true;
	if (http_in_status(*ret) == 401 || http_in_status(*ret) == 403)
		return etcd_permission_error(l, r->body, e);
	return (int)http_in_status(*ret);
}

/*
 * Returns true if etcd refused our access token as outdated.  A signed token (--auth-token jwt)
 * becomes invalid whenever any user or role changes.
 */
static bool etcd_token_is_outdated(const struct http_in *in)
{
	return http_in_status(in) == 400 &&
	       span_contains(http_in_body(in), "revision of auth store is old");
}

/* Sets an error that quotes an unexpected reply from the server, and returns -1. */
static int etcd_error_from_reply(const struct etcd_link *l, const struct http_in *in, struct err *e)
{
	const unsigned status = http_in_status(in);
	/* The users can change again between a new login and the next request. */
	const bool is_transient =
	    status >= 500 || status == 408 || status == 429 || etcd_token_is_outdated(in);
	struct span text = http_in_body(in);
	int len = (int)(text.len < QUOTE_MAX ? text.len : QUOTE_MAX);

	if (span_contains(http_in_body(in), "database space exceeded"))
		return err_set(e, LOCK_BUSY,
		               "'%s': etcd's database is full: compact and defragment it, then "
		               "'etcdctl alarm disarm'",
		               httpc_host(l->http));
	if (span_contains(http_in_body(in), "CommonName of client"))
		return err_set(
		    e, EPERM,
		    "'%s': etcd's JSON gateway cannot log in by certificate; use a client "
		    "certificate without a common name, and a user with a password",
		    httpc_host(l->http));
	/* The member may have lost its leader, and httpc does not move on after a status 4xx. */
	if (is_transient && status < 500)
		httpc_next_host(l->http);
	while (len > 0 && text.p[len - 1] == '\n')
		len--;
	return err_set(e, is_transient ? LOCK_BUSY : LOCK_DAMAGED, "'%s': %u %.*s",
	               httpc_host(l->http), status, len, text.p);
}

static int etcd_parse_reply(const struct etcd_link *l, const struct http_in *in, struct json_doc *d,
                            struct err *e)
{
	struct span body = http_in_body(in);

	if (json_scan(body.p, body.len, d, e) == 0)
		return 0;
	e->code = LOCK_DAMAGED;
	return err_wrap(e, "'%s'", httpc_host(l->http));
}

static int etcd_post(struct etcd_link *l, const char *path, const struct buf *body,
                     int64_t deadline_ns, const struct http_in **ret, struct err *e)
{
	struct httpc_request r = {.method = "POST",
	                          .target = span_str(path),
	                          .body = {body->data, body->len},
	                          .idempotent = strcmp(path, "/v3/kv/deleterange") != 0,
	                          .deadline_ns = deadline_ns};

	return buf_ok(body, e) < 0 ? -1 : etcd_link_send(l, &r, ret, e);
}

/* Exchanges the user's password for an access token, which etcd expires after a few minutes. */
static int etcd_log_in(struct etcd_link *l, int64_t deadline_ns, struct err *e)
{
	struct buf password = {0};
	struct buf body = {0};
	const struct http_in *in;
	struct json_value token;
	struct json_doc d;
	int n = secret_read_for_url(&l->url, &password, e);

	if (n < 0)
		return -1;
	if (password.len == 0)
		return err_set(e, EPERM, "the password of '%s' is empty", l->url.user);
	buf_add_char(&body, '{');
	json_add_str(&body, "name", l->url.user);
	json_add_span(&body, "password", buf_span(&password));
	buf_add_char(&body, '}');
	secret_done(&password);
	secret_done(&l->token);
	n = etcd_post(l, "/v3/auth/authenticate", &body, deadline_ns, &in, e);
	secret_done(&body);
	if (n < 0)
		return -1;
	if (n != 200) {
		etcd_error_from_reply(l, in, e);
		e->code = n < 500 ? EPERM : e->code;
		return err_wrap(e, "log in as '%s'", l->url.user);
	}
	if (etcd_parse_reply(l, in, &d, e) < 0)
		return -1;
	token = json_each_find(&d.value, "token");
	if (token.type != JSON_STRING || token.escaped)
		return etcd_link_bad_reply(l, e);
	buf_add(&l->token, token.p + 1, token.len - 2);
	return buf_ok(&l->token, e);
}

/*
 * Returns true if etcd requires a user name.  It reports that with status 400, like invalid JSON,
 * so the text must be checked.
 */
static bool etcd_requires_user(const struct http_in *in)
{
	return http_in_status(in) == 400 && span_contains(http_in_body(in), "user name is empty");
}

int etcd_link_call(struct etcd_link *l, const char *path, struct buf *body, int64_t deadline_ns,
                   struct json_doc *d, struct err *e)
{
	bool has_user = l->url.user != NULL;
	bool has_token = has_user && l->token.len > 0;
	const struct http_in *in = NULL;
	int status;

	if (has_user && !has_token && etcd_log_in(l, deadline_ns, e) < 0) {
		buf_done(body);
		return -1;
	}
	status = etcd_post(l, path, body, deadline_ns, &in, e);
	if (has_token && (status < 0 ? e->code == EPERM : etcd_token_is_outdated(in)))
		status = etcd_log_in(l, deadline_ns, e) < 0
		             ? -1
		             : etcd_post(l, path, body, deadline_ns, &in, e);
	buf_done(body);
	if (status < 0)
		return -1;
	if (status == 404)
		return 0;
	if (etcd_requires_user(in))
		return err_set(e, EPERM, "'%s': not permitted without a user", httpc_host(l->http));
	if (status != 200)
		return etcd_error_from_reply(l, in, e);
	return etcd_parse_reply(l, in, d, e) < 0 ? -1 : 1;
}

int etcd_link_call_ok(struct etcd_link *l, const char *path, struct buf *body, int64_t deadline_ns,
                      struct json_doc *d, struct err *e)
{
	int n = etcd_link_call(l, path, body, deadline_ns, d, e);

	return n == 0 ? etcd_link_bad_reply(l, e) : n;
}

int etcd_link_get_range(struct etcd_link *l, struct buf *body, int64_t deadline_ns,
                        struct json_each *ret, struct err *e)
{
	struct json_value keys;
	struct json_doc d;

	if (etcd_link_call_ok(l, "/v3/kv/range", body, deadline_ns, &d, e) < 0)
		return -1;
	keys = json_each_find(&d.value, "kvs");
	json_each_begin(ret, &keys);
	return keys.type == JSON_ARRAY;
}

int etcd_link_bad_reply(const struct etcd_link *l, struct err *e)
{
	return err_set(e, LOCK_DAMAGED, "'%s': the reply is not a valid etcd reply",
	               httpc_host(l->http));
}

void etcd_add_bytes(struct buf *to, const char *member, struct span bytes)
{
	json_out_key(to, member);
	buf_add_char(to, '"');
	base64_encode(to, bytes.p, bytes.len);
	buf_add_char(to, '"');
}

/* ---- The lease */

int etcd_link_call_lease(struct etcd_link *l, const char *path, uint64_t lease, int64_t deadline_ns,
                         struct json_doc *d, struct err *e)
{
	struct buf body = {0};

	buf_printf(&body, "{\"ID\":\"%ju\"}", (uintmax_t)lease);
	return etcd_link_call(l, path, &body, deadline_ns, d, e);
}

static bool etcd_apply_lease_ttl(struct etcd_link *l, const struct json_value *reply,
                                 int64_t sent_ns)
{
	uint64_t seconds = json_each_u64(reply, "TTL", 0);

	if (seconds == 0 || seconds > INT32_MAX)
		return false;
	l->ttl_ns = (int64_t)seconds * CLOCK_NS_PER_SEC;
	l->renew_ns = sent_ns + l->ttl_ns / RENEW_DIVISOR;
	return true;
}

/*
 * Creates a new lease.  The request may be repeated after a lost reply, because the surplus lease
 * simply expires.
 */
static int etcd_grant_lease(struct etcd_link *l, int64_t deadline_ns, struct err *e)
{
	int64_t sent_ns = clock_mono_ns();
	struct buf body = {0};
	struct json_doc d;
	int n;

	buf_printf(&body, "{\"TTL\":\"%jd\"}", (intmax_t)(l->ttl_ns / CLOCK_NS_PER_SEC));
	n = etcd_link_call(l, "/v3/lease/grant", &body, deadline_ns, &d, e);
	if (n < 0)
		return -1;
	l->term = 0;
	l->lease = n > 0 ? json_each_u64(&d.value, "ID", 0) : 0;
	return l->lease != 0 && etcd_apply_lease_ttl(l, &d.value, sent_ns)
	           ? 0
	           : etcd_link_bad_reply(l, e);
}

int etcd_link_renew(struct etcd_link *l, int64_t deadline_ns, struct err *e)
{
	int64_t sent_ns = clock_mono_ns();
	struct json_value result = {0};
	struct json_value header;
	struct json_doc d;
	int n;

	if (l->lease == 0)
		return 0;
	n = etcd_link_call_lease(l, "/v3/lease/keepalive", l->lease, deadline_ns, &d, e);
	if (n < 0)
		return -1;
	if (n > 0)
		result = json_each_find(&d.value, "result");
	if (n > 0 && result.type != JSON_OBJECT)
		return etcd_link_bad_reply(l, e);
	/* etcd reports an expired lease by a reply without a TTL. */
	if (n == 0 || !etcd_apply_lease_ttl(l, &result, sent_ns)) {
		l->lease = 0;
		return 0;
	}
	header = json_each_find(&result, "header");
	l->term = json_each_u64(&header, "raft_term", 0);
	return 1;
}

int etcd_link_ensure_lease(struct etcd_link *l, int64_t deadline_ns, struct err *e)
{
	int n = etcd_link_renew(l, deadline_ns, e);

	return n == 0 ? etcd_grant_lease(l, deadline_ns, e) : n;
}

bool etcd_link_revoke(struct etcd_link *l, int64_t deadline_ns)
{
	struct json_doc d;
	struct err ignored;
	int n;

	if (l->lease == 0)
		return true;
	n = etcd_link_call_lease(l, "/v3/lease/revoke", l->lease, deadline_ns, &d, &ignored);
	l->lease = 0;
	return n >= 0;
}

bool etcd_link_confirms_renewal(const struct etcd_link *l, const struct json_value *reply)
{
	struct json_value header = json_each_find(reply, "header");

	return l->term == 0 || l->term == json_each_u64(&header, "raft_term", 0);
}
