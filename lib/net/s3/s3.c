#include "net/s3/s3.h"

#include <errno.h>
#include <string.h>

#include "base/backoff.h"
#include "base/base64.h"
#include "base/md5.h"
#include "net/http/http_date.h"
#include "net/s3/s3_impl.h"
#include "net/s3/s3_sign.h"
#include "net/s3/s3_xml.h"
#include "os/clock.h"
#include "os/wait.h"

#define ATTEMPTS    3
#define FIELDS_MAX  8
#define CODE_SIZE   64
/* Servers accept 15 minutes, so a smaller difference cannot be the reason for a refusal. */
#define SKEW_MAX_NS (300 * CLOCK_NS_PER_SEC)

static const struct backoff pauses = {200 * CLOCK_NS_PER_MS, CLOCK_NS_PER_SEC};

int64_t s3_now_ns(const struct s3 *s)
{
	return s->date_ns != 0 ? s->date_ns + clock_boot_ns() - s->date_read_ns : clock_wall_ns();
}

/* ---- Sending a request. */

static void put_object_target(struct buf *to, const struct s3 *s, const char *name,
                              struct span query)
{
	if (!s->has_bucket_host)
		buf_printf(to, "/%s", s->bucket);
	for (struct span rest = s->prefix; query.len == 0 && rest.len > 0;) {
		buf_add_char(to, '/');
		http_percent_encode(to, span_cut(&rest, '/'));
	}
	if (query.len == 0 || s->has_bucket_host)
		buf_add_char(to, '/');
	http_percent_encode(to, span_str(name));
	if (query.len > 0)
		buf_printf(to, "?%.*s", (int)query.len, query.p);
}

static struct http_field make_field(const char *name, const char *value)
{
	return (struct http_field){span_str(name), span_str(value)};
}

static struct http_field make_condition(const struct s3_request *r)
{
	struct span etag = span_str(r->if_version);

	if (etag.len == 0)
		return make_field("if-none-match", "*");
	if (r->has_bare_etag && etag.len > 2 && etag.p[0] == '"')
		etag = (struct span){etag.p + 1, etag.len - 2};
	return (struct http_field){span_str("if-match"), etag};
}

/*
 * A file is sent without its hash, which would take longer than the transfer.  httpc adds the Host
 * header itself, so that field is only signed.
 */
static int send_signed(struct s3 *s, struct httpc_request *h, const struct s3_request *request,
                       const struct http_in **ret, struct err *e)
{
	char time[S3_TIME_SIZE], hash[S3_HASH_SIZE] = "UNSIGNED-PAYLOAD";
	struct http_field fields[FIELDS_MAX], *host;
	struct s3_signed_request r = {h->method, h->target, fields, 0, time, hash, s->region};
	struct httpc_request complete = *h;
	struct buf signature = {0}, sum = {0};
	unsigned char digest[MD5_LEN];
	enum httpc_outcome outcome;
	int n = -1;

	if (!s3_has_credentials(s))
		return httpc_call(s->server.http, h, ret, &outcome, e);
	s3_format_time(time, s3_now_ns(s));
	if (h->file.size == 0)
		s3_hash_body(hash, h->body);
	if (request->if_version != NULL) { /* A bucket with Object Lock requires a checksum. */
		md5(h->body.p, h->body.len, digest);
		base64_encode(&sum, digest, sizeof(digest));
		fields[r.count++] = (struct http_field){span_str("content-md5"), buf_span(&sum)};
	}
	if (strcmp(h->method, "PUT") == 0)
		fields[r.count++] = make_field("content-type", "application/octet-stream");
	host = &fields[r.count++];
	*host = make_field("host", s->server.host);
	if (request->if_version != NULL)
		fields[r.count++] = make_condition(request);
	fields[r.count++] = make_field("x-amz-content-sha256", hash);
	fields[r.count++] = make_field("x-amz-date", time);
	if (s->keys.token[0] != '\0')
		fields[r.count++] = make_field("x-amz-security-token", s->keys.token);
	s3_sign(&signature, &r, s->keys.id, s->keys.secret);
	*host = (struct http_field){span_str("authorization"), buf_span(&signature)};
	complete.fields = fields;
	complete.count = r.count;
	if (buf_ok(&signature, e) == 0 && buf_ok(&sum, e) == 0)
		n = httpc_call(s->server.http, &complete, ret, &outcome, e);
	buf_done(&sum);
	buf_done(&signature);
	return n;
}

/* ---- Interpreting the reply. */

static bool is_code_among(const char *code, const char *words)
{
	const char *at = code[0] != '\0' ? strstr(words, code) : NULL;

	return at != NULL && at[-1] == ' ' && at[strlen(code)] == ' ';
}

int s3_fail_with_reply(const struct http_in *in, struct err *e)
{
	const unsigned status = http_in_status(in);
	char code[CODE_SIZE], text[ERR_MSG_MAX / 2];
	int kind = S3_UNSUPPORTED;

	(void)s3_xml_text(http_in_body(in), "Code", code, sizeof(code));
	(void)s3_xml_text(http_in_body(in), "Message", text, sizeof(text));
	if (text[0] != '\0' && text[strlen(text) - 1] == '.')
		text[strlen(text) - 1] = '\0';
	if (status == 408 || status == 409 || status == 429 || (status >= 500 && status != 501) ||
	    is_code_among(code, " RequestTimeout Throttling IDPCommunicationError "))
		kind = EAGAIN;
	else if (status == 401 || status == 403 || strstr(code, "Token") != NULL)
		kind = EPERM;
	else if (strcmp(code, "NoSuchBucket") == 0)
		kind = S3_NO_BUCKET;
	return err_set(e, kind, "%u %s%s%s", status, code[0] != '\0' ? code : http_reason(status),
	               text[0] != '\0' ? ": " : "", text);
}

static const char *advise_after_refusal(const struct s3 *s, const struct s3_request *r,
                                        const char *code)
{
	if (strcmp(code, "AccessDenied") == 0 && strcmp(r->method, "GET") != 0)
		return strcmp(r->method, "PUT") == 0 ? "the keys lack s3:PutObject"
		                                     : "the keys lack s3:DeleteObject";
	if (strcmp(code, "AccessDenied") == 0 && !s->has_been_accepted)
		return "the keys need s3:GetObject and s3:ListBucket";
	if (s->refresh.error.code != 0)
		return s->refresh.error.msg;
	if (s3_has_fixed_keys(s) && s->env.session_token != NULL)
		return "temporary keys in variables expire and cannot be refreshed, unlike those "
		       "from web identity or " AWS_COMMAND_VARIABLE;
	return "check the keys and the endpoint";
}

static int interpret_reply(const struct s3 *s, const struct s3_request *r, const struct http_in *in,
                           struct s3_reply *ret, struct err *e)
{
	const unsigned status = http_in_status(in);
	const struct span etag = http_in_header(in, "ETag");
	char code[CODE_SIZE];
	struct err why;

	*ret = (struct s3_reply){.body = http_in_body(in), .is_throttled = status == 429};
	if (status / 100 == 2 && etag.len > 0 && etag.len < sizeof(ret->etag))
		memcpy(ret->etag, etag.p, etag.len);
	if (status / 100 == 2)
		return 1;
	(void)s3_xml_text(ret->body, "Code", code, sizeof(code));
	/* A 404 of another web server must not pass for a missing object. */
	if (status == 412 || (status == 404 && strcmp(code, "NoSuchKey") == 0))
		return 0;
	s3_fail_with_reply(in, &why);
	if (status == 501 && r->if_version != NULL)
		return err_set(e, why.code, "%s; this server cannot keep locks, see shoal-s3(7)",
		               why.msg);
	if (why.code == EPERM && s3_has_fixed_keys(s) &&
	    (strstr(code, "Token") != NULL || strcmp(code, "InvalidAccessKeyId") == 0))
		why.code = EKEYEXPIRED;
	if (why.code == EPERM || why.code == EKEYEXPIRED)
		return err_set(e, why.code, "%s; %s", why.msg, advise_after_refusal(s, r, code));
	return err_set(e, why.code, "%s%s", why.msg,
	               why.code == S3_UNSUPPORTED ? "; check the endpoint" : "");
}

/* Returns true if our time was so far off that the server may have refused it. */
static bool adopt_server_clock(struct s3 *s, const struct http_in *in)
{
	const struct span text = http_in_header(in, "Date");
	const int64_t before_ns = s3_now_ns(s);
	struct err ignored;
	int64_t date_ns;

	if (text.p == NULL || http_date_parse(text, &date_ns, &ignored) < 0 || date_ns <= 0 ||
	    date_ns > INT64_MAX / 2)
		return false;
	s->date_ns = date_ns;
	s->date_read_ns = clock_boot_ns();
	return date_ns > before_ns + SKEW_MAX_NS || date_ns < before_ns - SKEW_MAX_NS;
}

/* Returns 1 if the error reply names another region, which is used from now on. */
static int adopt_server_region(struct s3 *s, const struct http_in *in, struct err *e)
{
	struct span name = http_in_header(in, "x-amz-bucket-region");
	struct span body = http_in_body(in);

	if (name.p == NULL && !s3_xml_next(&body, "Region", &name))
		return 0;
	if (span_is(name, span_str(s->region)) || !s3_set_region(s, name))
		return 0;
	s3_server_close(&s->server);
	return s3_server_open(&s->server, s, s->env.s3_endpoint, "s3", e) < 0 ? -1 : 1;
}

/* Sends the request, and repeats it if the server has refused only its time or its region. */
static int attempt_request(struct s3 *s, const struct s3_request *r, struct httpc_request *h,
                           struct s3_reply *ret, struct err *e)
{
	const struct http_in *in;

	for (int corrections = 0;; corrections++) {
		bool was_skewed;
		int moved = 0;

		if ((s->server.http == NULL &&
		     s3_server_open(&s->server, s, s->env.s3_endpoint, "s3", e) < 0) ||
		    send_signed(s, h, r, &in, e) < 0)
			return -1;
		was_skewed = adopt_server_clock(s, in);
		if (corrections == 2 || (http_in_status(in) != 301 && http_in_status(in) != 400 &&
		                         http_in_status(in) != 403))
			break;
		moved = adopt_server_region(s, in, e);
		if (moved < 0)
			return -1;
		if (moved == 0 && !was_skewed)
			break;
	}
	/* MinIO resets the connection after it has refused a body, but does not announce that. */
	if (http_in_status(in) / 100 != 2 && h->body.len > 0)
		httpc_next_host(s->server.http);
	return interpret_reply(s, r, in, ret, e);
}

struct body_relay {
	const struct s3_request *r;
	bool has_begun;
};

static int relay_body_piece(void *arg, struct span data)
{
	struct body_relay *relay = arg;

	relay->has_begun = true;
	return relay->r->on_body_piece(relay->r->ctx, data);
}

bool s3_pause_before_retry(uint32_t attempt, int64_t deadline_ns)
{
	const int64_t now_ns = clock_mono_ns();
	const int64_t next_ns = now_ns + backoff_delay_ns(&pauses, attempt, (uint64_t)now_ns);
	struct err ignored;

	return attempt < ATTEMPTS && next_ns < deadline_ns &&
	       wait_ready(NULL, 0, next_ns, &ignored) == 0;
}

/* The caller of a conditional write must read the object before it tries again. */
static bool await_retry(const struct body_relay *relay, uint32_t attempt, int64_t deadline_ns,
                        const struct err *e)
{
	return relay->r->if_version == NULL && !relay->has_begun &&
	       (e->code == EAGAIN || e->code == ECONNRESET) &&
	       s3_pause_before_retry(attempt, deadline_ns);
}

int s3_query(struct s3 *s, const struct s3_request *r, struct span query, struct s3_reply *ret,
             struct err *e)
{
	const bool is_anonymous = r->may_be_anonymous && !s3_has_credentials(s);
	struct body_relay relay = {.r = r};
	struct httpc_request h = {.method = r->method,
	                          .body = r->body,
	                          .file = r->file,
	                          .idempotent = r->if_version == NULL,
	                          .deadline_ns = r->deadline_ns,
	                          .answer_ns = r->silence_ns,
	                          .on_body_piece =
	                              r->on_body_piece != NULL ? relay_body_piece : NULL,
	                          .ctx = &relay};
	struct buf target = {0};
	uint32_t attempt = 0;
	int n = -1;

	if (!is_anonymous && s3_prepare_keys(s, &h.deadline_ns, e) < 0)
		return -1;
	put_object_target(&target, s, r->name, query);
	h.target = buf_span(&target);
	if (buf_ok(&target, e) == 0)
		do
			n = attempt_request(s, r, &h, ret, e);
		while (n < 0 && await_retry(&relay, ++attempt, h.deadline_ns, e));
	buf_done(&target);
	s->has_been_accepted |= n >= 0;
	/* The bucket is private, so the error that matters is the lack of credentials. */
	if (n < 0 && e->code == EPERM && is_anonymous)
		return s3_prepare_keys(s, &h.deadline_ns, e);
	if (n < 0 && e->code == EPERM) /* The keys may have been replaced before their expiry. */
		s->refresh.due_ns = 0;
	return n < 0 ? err_wrap(e, "%s s3://%s/%.*s", r->method, s->bucket, (int)s->prefix.len,
	                        s->prefix.p)
	             : n;
}

int s3_call(struct s3 *s, const struct s3_request *r, struct s3_reply *ret, struct err *e)
{
	return s3_query(s, r, (struct span){0}, ret, e);
}
