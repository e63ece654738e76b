#include "tool/trace/otlp_post.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/backoff.h"
#include "base/hash.h"
#include "base/le.h"
#include "base/text_file.h"
#include "net/client/remote.h"
#include "net/http/http_date.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/load/gzip_dynamic.h"
#include "os/lock/state_file.h"
#include "os/wait.h"
#include "tool/out.h"
#include "tool/tool.h"
#include "trace/otlp_protobuf.h"
#include "trace/otlp_reply.h"

/* A server may reject a request above this size by simply closing the connection. */
#define LARGE_REQUEST (64u << 10)

/*
 * ---- Remembering a server's Retry-After between runs of `span send` or `tally push`
 *
 * The store has a small file for each server and signal that has asked for a pause.  The file is
 * only a hint, so errors are ignored.
 */

#define HOLD_ENDING ".retry-after"

/* The name is derived only from the scheme, host and port, because the rest may be secret. */
static int open_hold_file(const struct otlp_sender *s, bool create)
{
	struct buf origin = {0};
	struct err ignored;
	char name[32];

	if (s->dir < 0)
		return -1;
	post_put_origin(&origin, s->post.url);
	snprintf(name, sizeof(name), "%s-%08" PRIx32,
	         s->signal == OTLP_TRACES ? "traces" : "metrics",
	         crc32c(0, origin.data, origin.len));
	buf_done(&origin);
	return state_file_open(s->dir, name, HOLD_ENDING, create, &ignored);
}

/* Records that the sender's server wants no request for this long. */
static void otlp_hold_set(const struct otlp_sender *s, int64_t delay_ns)
{
	const int fd = open_hold_file(s, true);
	unsigned char until[8];
	struct err ignored;

	le_put64(until, (uint64_t)(clock_wall_ns() + delay_ns));
	if (fd >= 0)
		(void)file_write_all(&io_os, fd, until, sizeof(until), 0, &ignored);
	file_close(&io_os, fd);
}

/* Returns the rest of the server's pause, or 0 if there is no pause. */
static int64_t otlp_hold_left_ns(const struct otlp_sender *s)
{
	const int fd = open_hold_file(s, false);
	unsigned char until[8];
	struct err ignored;
	uint64_t left_ns = 0;

	if (fd >= 0 && file_read_at(&io_os, fd, until, sizeof(until), 0, &ignored) == sizeof(until))
		left_ns = le_get64(until) - (uint64_t)clock_wall_ns();
	file_close(&io_os, fd);
	/* A larger difference means that the pause is over, or that the clock was set back. */
	return left_ns <= OTLP_RETRY_AFTER_MAX_NS ? (int64_t)left_ns : 0;
}

/* ---- Requests */

void otlp_sender_done(struct otlp_sender *s)
{
	secret_done(&s->headers.text);
}

/* ---- One attempt. */

static bool is_web_page(struct span body)
{
	struct span rest = text_file_skip_bom(body), line;
	size_t number = 0;

	return body.len > 0 && text_file_next_line(&rest, &line, &number) && line.p[0] == '<';
}

static int read_success_reply(const struct otlp_sender *s, struct span body, uint64_t *ret_rejected,
                              struct err *e)
{
	const enum otlp_encoding encoding = otlp_reply_encoding(s->post.reply_type);
	struct buf message = {0};

	/* A protobuf reply can begin with a newline and '<' too. */
	if (encoding != OTLP_PROTOBUF && is_web_page(body))
		return err_set(e, EPROTO,
		               "the reply is a web page, so the URL is not that of a collector");
	/* The part that was cut off may be the report of rejected data. */
	if (s->is_otlp && body.len >= HTTP_BODY_MAX)
		return err_set(e, EPROTO,
		               "the reply has 1 MiB or more, so it is not from a collector");
	if (s->is_otlp)
		*ret_rejected = otlp_reply_rejected(body, encoding, s->signal, &message);
	if (message.len == 0)
		err_set(e, 0, "%s", *ret_rejected > 0 ? "no reason was given" : "");
	else if (s->post.is_reply_secret)
		err_set(e, 0, "(the reply is not shown, because it may contain a secret)");
	else
		err_set(e, 0, "%.*s", (int)message.len, message.data);
	buf_done(&message);
	return 0;
}

/* Replaces the raw body in the error message by the collector's explanation, if it has one. */
static void read_error_reply(const struct otlp_sender *s, struct span body, struct err *e)
{
	struct buf message = {0};

	if (!s->is_otlp || s->post.is_reply_secret)
		return;
	otlp_reply_error(body, otlp_reply_encoding(s->post.reply_type), &message);
	if (message.len > 0)
		err_set(e, EIO, "the server replied %u %s: %.*s", s->post.status,
		        http_reason(s->post.status), (int)message.len, message.data);
	buf_done(&message);
}

static int post_encoded_body(struct otlp_sender *s, uint64_t *ret_rejected, struct err *e)
{
	struct buf reply = {0};
	int r;

	s->post.reply_body = s->post.error_body = &reply;
	r = post_send(&s->post, e);
	s->post.reply_body = s->post.error_body = NULL;
	s->is_cut_off = r < 0 && s->post.status == 0 && s->signal == OTLP_TRACES &&
	                s->post.body.len > LARGE_REQUEST &&
	                (e->code == ECONNRESET || e->code == EPIPE);
	if (r == 0)
		r = read_success_reply(s, buf_span(&reply), ret_rejected, e);
	else if (s->post.status != 0)
		read_error_reply(s, buf_span(&reply), e);
	buf_done(&reply);
	return r;
}

/* ---- Retries. */

static bool is_transient_failure(const struct otlp_sender *s, const struct err *e)
{
	const unsigned status = s->post.status;

	if (status != 0)
		return status == 429 || status == 502 || status == 503 || status == 504;
	/* Waiting does not fix a certificate, and the caller splits a request that was cut off. */
	return !s->is_cut_off && e->code != EKEYREJECTED && e->code != EINVAL;
}

/* Returns the delay that the last reply asks for, or -1 if it has no valid Retry-After. */
static int64_t get_requested_delay_ns(const struct otlp_sender *s)
{
	const int64_t ns = http_retry_after_ns(span_str(s->post.retry_after), clock_wall_ns());

	return ns < OTLP_RETRY_AFTER_MAX_NS ? ns : OTLP_RETRY_AFTER_MAX_NS;
}

/*
 * Waits before the next attempt, or returns false if no attempt is to follow.  The backoff also
 * applies to a short Retry-After, so that "Retry-After: 0" cannot cause a busy loop.
 */
static bool wait_before_retry(struct otlp_sender *s, uint32_t attempt, int64_t requested_ns)
{
	static const struct backoff backoff = {.base_ns = CLOCK_NS_PER_SEC / 2,
	                                       .max_ns = 30 * CLOCK_NS_PER_SEC};
	int64_t delay_ns;

	if ((requested_ns < 0 && !s->retries_all) || requested_ns > s->retry_for_ns ||
	    s->retry_for_ns <= 0)
		return false;
	delay_ns = backoff_delay_ns(&backoff, attempt, remote_random());
	delay_ns = MIN(MAX(delay_ns, requested_ns), s->retry_for_ns);
	s->retry_for_ns -= delay_ns;
	wait_pause(clock_mono_ns() + delay_ns);
	return true;
}

static int fail_with_delay(int64_t delay_ns, struct err *e)
{
	return err_wrap(e, "the server has asked for a pause, which ends in %" PRId64 " s",
	                (delay_ns + CLOCK_NS_PER_SEC - 1) / CLOCK_NS_PER_SEC);
}

static int post_with_retries(struct otlp_sender *s, uint64_t *ret_rejected, struct err *e)
{
	int64_t requested_ns = otlp_hold_left_ns(s);

	if (requested_ns > 0 && !wait_before_retry(s, 1, requested_ns)) {
		s->post.status = 0;
		s->is_cut_off = false;
		err_set(e, EAGAIN, "no request was made");
		return fail_with_delay(requested_ns, e);
	}
	for (uint32_t attempt = 1;; attempt++) {
		const int64_t began_ns = clock_mono_ns();
		const int r = post_encoded_body(s, ret_rejected, e);

		if (r == 0 || !is_transient_failure(s, e))
			return r;
		s->retry_for_ns -= clock_mono_ns() - began_ns;
		requested_ns = get_requested_delay_ns(s);
		if (requested_ns > 0) /* Save it first, because we may be killed while we wait. */
			otlp_hold_set(s, requested_ns);
		if (!wait_before_retry(s, attempt, requested_ns))
			break;
	}
	return requested_ns > 0 ? fail_with_delay(requested_ns, e) : -1;
}

/* ---- Encodings. */

static int encode_and_post(struct otlp_sender *s, struct span body, uint64_t *ret_rejected,
                           struct err *e)
{
	struct buf protobuf = {0}, gzip = {0};
	int r;

	if (s->is_otlp)
		s->post.type = s->encoding == OTLP_PROTOBUF ? OTLP_PROTOBUF_TYPE : OTLP_JSON_TYPE;
	if (s->encoding == OTLP_PROTOBUF) {
		otlp_protobuf_from_json(&protobuf, body);
		out_check_memory(&protobuf);
		body = buf_span(&protobuf);
	}
	if (s->is_gzip && gzip_dynamic_compress(&gzip, body, e) < 0) {
		tool_warn("the data is sent uncompressed: %s", e->msg);
		s->is_gzip = false;
	}
	s->post.encoding = s->is_gzip ? "gzip" : NULL;
	s->post.body = s->is_gzip ? buf_span(&gzip) : body;
	r = post_with_retries(s, ret_rejected, e);
	s->post.body = (struct span){0};
	buf_done(&protobuf);
	buf_done(&gzip);
	return r;
}

int otlp_post(struct otlp_sender *s, struct span body, uint64_t *ret_rejected, struct err *e)
{
	int r;

	*ret_rejected = 0;
	r = encode_and_post(s, body, ret_rejected, e);
	/* The variables may have been set for another program with another collector. */
	if (s->post.status != 415 || !s->may_fall_back || (s->encoding == OTLP_JSON && !s->is_gzip))
		return r;
	if (s->is_gzip || s->encoding != s->default_encoding)
		tool_warn("the collector refuses the protocol or compression that the OTEL_* "
		          "variables select; trying uncompressed JSON");
	s->encoding = OTLP_JSON;
	s->is_gzip = false;
	return encode_and_post(s, body, ret_rejected, e);
}
