#include "vigil/notify/delivery.h"

#include <errno.h>
#include <time.h>

#include "net/client/post.h"
#include "net/client/smtp.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/wait.h"
#include "vigil/notify/message_format.h"

/* Slack and Telegram ask for at most one message per second in a channel. */
#define CHAT_INTERVAL_NS CLOCK_NS_PER_SEC

/* ---- HTTP */

static int set_ntfy_headers(struct post_headers *h, const struct notification *n, struct err *e)
{
	struct buf title = {0};
	int r;

	message_put_header_value(&title, n->title, " ");
	r = buf_ok(&title, e);
	if (r == 0 && title.len > 0)
		r = post_headers_set(h, span_str("X-Title"), buf_span(&title), e);
	buf_done(&title);
	if (r == 0 && n->url.len > 0)
		r = post_headers_set(h, span_str("X-Click"), n->url, e);
	if (r == 0 && !n->is_resolved)
		r = post_headers_set(h, span_str("X-Priority"), span_str("4"), e);
	return r;
}

static int set_request_headers(struct post_headers *h, const struct receiver *to,
                               const struct notification *n, struct err *e)
{
	struct buf value = {0};
	int r = to->kind == RECEIVER_NTFY ? set_ntfy_headers(h, n, e) : 0;

	/* Discord may block a request that does not name its client in this form. */
	if (r == 0 && to->kind == RECEIVER_DISCORD)
		r = post_headers_set(h, span_str("User-Agent"),
		                     span_str("DiscordBot (shoal-vigil, " SHOAL_VERSION ")"), e);
	if (r < 0 || to->option[RECEIVER_TOKEN] == NULL)
		return r;
	buf_printf(&value, "Bearer %s", to->option[RECEIVER_TOKEN]);
	r = buf_ok(&value, e);
	if (r == 0)
		r = post_headers_set(h, span_str("Authorization"), buf_span(&value), e);
	secret_done(&value);
	return r;
}

static void classify_failed_request(struct alert_delivery *d, const struct post_request *p)
{
	d->wait_ns =
	    message_retry_wait_ns(p->retry_after, buf_span(p->error_body), clock_wall_ns());
	d->is_rejected = p->status == 400 || p->status == 413 || p->status == 422;
	/* Of the statuses of a webhook, only those of a rate limit or an outage are known. */
	if (d->receiver->kind == RECEIVER_WEBHOOK)
		d->is_rejected = p->status != 429 && (p->status < 502 || p->status > 504);
	/* Discord blocks an address that keeps using a deleted webhook or an invalid token. */
	if (d->receiver->kind == RECEIVER_DISCORD && (p->status == 401 || p->status == 404))
		d->wait_ns = MESSAGE_WAIT_MAX_NS;
}

static int send_remaining_requests(struct alert_delivery *d, struct post_request *p,
                                   struct span bodies, struct err *e)
{
	const enum receiver_kind kind = d->receiver->kind;
	const char *body = NULL;

	for (size_t i = 0; span_next_name(bodies, &body); i++) {
		if (i < d->requests_done)
			continue;
		if (d->accepted_ns != 0 && (kind == RECEIVER_SLACK || kind == RECEIVER_TELEGRAM))
			(void)wait_ready(NULL, 0, d->accepted_ns + CHAT_INTERVAL_NS, e);
		if (d->stop != NULL && atomic_load(d->stop))
			return err_set(e, ECANCELED, "the server is shutting down");
		p->body = span_str(body);
		if (post_send(p, e) < 0) {
			classify_failed_request(d, p);
			return -1;
		}
		d->requests_done++;
		d->accepted_ns = clock_mono_ns();
	}
	return 0;
}

static int deliver_by_http(struct alert_delivery *d, const struct notification *n, struct err *e)
{
	const struct receiver *to = d->receiver;
	struct buf url = {0}, bodies = {0}, reply = {0};
	struct post_headers headers = {0};
	struct post_request p = {.path = "",
	                         .type = to->kind == RECEIVER_NTFY ? "text/plain; charset=utf-8"
	                                                           : "application/json",
	                         .is_url_secret = true,
	                         .headers = &headers,
	                         .trust.extra = {d->ca_file},
	                         .error_body = &reply};
	int r = -1;

	message_put_http_url(&url, to);
	message_put_http_bodies(&bodies, to, n);
	p.url = url.data;
	if (buf_ok(&url, e) == 0 && buf_ok(&bodies, e) == 0 &&
	    set_request_headers(&headers, to, n, e) == 0)
		r = send_remaining_requests(d, &p, buf_span(&bodies), e);
	if (r < 0 && p.status != 0 && receiver_secret_is_in(to, span_str(e->msg)))
		err_set(e, EIO,
		        "the server replied %u (the reply is not shown, because it may contain a "
		        "secret)",
		        p.status);
	secret_done(&url);
	secret_done(&bodies);
	secret_done(&reply);
	secret_done(&headers.text);
	return r;
}

/* ---- Mail */

static int deliver_by_mail(struct alert_delivery *d, const struct notification *n, struct err *e)
{
	const struct receiver *to = d->receiver;
	const time_t created =
	    (n->created_ns != 0 ? n->created_ns : clock_wall_ns()) / CLOCK_NS_PER_SEC;
	struct smtp_request s = {.url = to->address,
	                         .is_plaintext = to->option[RECEIVER_TLS] != NULL,
	                         .user = to->option[RECEIVER_USER],
	                         .password = to->option[RECEIVER_PASSWORD],
	                         .from = to->option[RECEIVER_FROM],
	                         .to = to->option[RECEIVER_TO],
	                         .done = d->requests_done,
	                         .ca_file = d->ca_file};
	struct buf mail = {0};
	char date[48];
	struct tm tm;
	int r;

	/* A time in 64-bit nanoseconds is always within the range of these functions. */
	(void)strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S +0000", gmtime_r(&created, &tm));
	message_put_mail(&mail, to, n, date);
	s.mail = buf_span(&mail);
	r = buf_ok(&mail, e) < 0 ? -1 : smtp_send(&s, e);
	d->is_rejected = r == 0 || s.status >= 550;
	d->requests_done = s.done;
	d->warning = s.refusal;
	buf_done(&mail);
	return r == 0 && s.is_deferred && !d->is_last_try ? err_set(e, EIO, "%s", s.refusal.msg)
	                                                  : r;
}

int delivery_send(struct alert_delivery *d, struct span json, struct err *e)
{
	struct notification n;
	int r = notification_parse(&n, json, e);

	d->wait_ns = 0;
	d->warning = (struct err){0};
	d->is_rejected = r < 0 || d->receiver->kind == RECEIVER_COMMAND;
	if (r == 0 && d->receiver->kind == RECEIVER_COMMAND)
		r = delivery_run_command(d->receiver->address, &n, d->stop, e);
	else if (r == 0)
		r = (d->receiver->kind == RECEIVER_SMTP ? deliver_by_mail : deliver_by_http)(d, &n,
		                                                                             e);
	notification_done(&n);
	return r;
}

int delivery_post_alerts(const char *url, struct span alerts, const char *ca_file, struct err *e)
{
	struct post_request p = {.url = url,
	                         .path = "/api/v2/alerts",
	                         .type = "application/json",
	                         .body = alerts,
	                         .is_url_secret = true,
	                         .trust.extra = {ca_file}};

	return post_send(&p, e);
}
