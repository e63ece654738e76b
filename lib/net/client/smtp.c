#include "net/client/smtp.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "base/printable.h"
#include "net/client/libcurl.h"

/* libcurl reports neither a reply's text nor a refused recipient, so we follow the dialogue. */
struct smtp_dialogue {
	struct smtp_request *request;
	struct span rest, recipient; /* The recipients after the current one, and that recipient. */
	size_t count;                /* The number of recipients before `rest`. */
	uint64_t bit, accepted;      /* The current and the accepted recipients, as in `done`. */
	enum { REPLY_IGNORED, REPLY_QUOTED, REPLY_TO_RECIPIENT } awaited;
	char reply[160]; /* The first line of the last error reply. */
};

/* Moves to the next recipient that lacks the mail.  Returns false at the end. */
static bool next_recipient(struct smtp_dialogue *d)
{
	while (d->rest.len > 0) {
		d->recipient = span_cut(&d->rest, ',');
		d->bit = UINT64_C(1) << (d->count < 63 ? d->count++ : 63);
		if ((d->request->done & d->bit) == 0)
			return true;
	}
	return false;
}

static void note_server_reply(struct smtp_dialogue *d, struct span line)
{
	const bool is_error = line.p[0] == '4' || line.p[0] == '5';

	if (is_error) {
		snprintf(d->reply, sizeof(d->reply), "%.*s", (int)line.len, line.p);
		d->reply[printable_replace(d->reply, strcspn(d->reply, "\r\n"), '?')] = '\0';
	}
	if (d->awaited == REPLY_TO_RECIPIENT && is_error) {
		err_set(&d->request->refusal, EIO, "the mail server replied %.3s for %.*s:%s",
		        d->reply, (int)d->recipient.len, d->recipient.p,
		        d->reply + strnlen(d->reply, 3));
		d->request->is_deferred |= line.p[0] == '4';
	} else if (d->awaited == REPLY_TO_RECIPIENT) {
		d->accepted |= d->bit;
	}
	d->awaited = REPLY_IGNORED;
}

/* Replies during the login are not quoted, because they may repeat the password. */
static bool is_quoted_command(struct span line)
{
	return span_has_prefix(line, span_str("EHLO ")) ||
	       span_has_prefix(line, span_str("MAIL ")) ||
	       span_has_prefix(line, span_str("DATA\r"));
}

static int on_curl_trace(CURL *easy, curl_infotype type, char *p, size_t len, void *ctx)
{
	const struct span line = {p, len};
	struct smtp_dialogue *d = ctx;

	(void)easy;
	if (type == CURLINFO_HEADER_IN && len > 0 && d->awaited != REPLY_IGNORED)
		note_server_reply(d, line);
	else if (type == CURLINFO_HEADER_OUT && span_has_prefix(line, span_str("RCPT ")) &&
	         next_recipient(d))
		d->awaited = REPLY_TO_RECIPIENT;
	else if (type == CURLINFO_DATA_OUT ||
	         (type == CURLINFO_HEADER_OUT && is_quoted_command(line)))
		d->awaited = REPLY_QUOTED;
	return 0;
}

static size_t on_curl_read(char *to, size_t size, size_t n, void *ctx)
{
	struct span *rest = ctx;
	const struct span part = span_take(rest, rest->len < size * n ? rest->len : size * n);

	memcpy(to, part.p, part.len);
	return part.len;
}

static int set_smtp_options(struct libcurl *k, const struct smtp_request *s, struct err *e)
{
	const bool has_path = strchr(s->url + strlen("smtps://"), '/') != NULL;
	char host[256] = "", url[1024];

	/* libcurl would remove the domain from the host name, and many relays refuse the rest. */
	(void)gethostname(host, sizeof(host) - 1);
	snprintf(url, sizeof(url), "%s/%s", s->url, host);
	if (libcurl_begin(k, has_path ? s->url : url, e) < 0)
		return -1;
	k->set(k->easy, CURLOPT_MAIL_RCPT_ALLLOWFAILS, 1L);
	k->set(k->easy, CURLOPT_DEBUGFUNCTION, on_curl_trace);
	k->set(k->easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_SMTP | CURLPROTO_SMTPS));
	k->set(k->easy, CURLOPT_USE_SSL,
	       (long)(s->is_plaintext ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	k->set(k->easy, CURLOPT_FORBID_REUSE, 1L);
	k->set(k->easy, CURLOPT_TIMEOUT_MS, (long)SMTP_TIMEOUT_MS);
	k->set(k->easy, CURLOPT_MAIL_FROM, s->from);
	k->set(k->easy, CURLOPT_UPLOAD, 1L);
	k->set(k->easy, CURLOPT_READFUNCTION, on_curl_read);
	if (s->user != NULL) {
		k->set(k->easy, CURLOPT_USERNAME, s->user);
		k->set(k->easy, CURLOPT_PASSWORD, s->password);
	}
	return 0;
}

static int set_smtp_error(const struct smtp_request *s, CURLcode code, const char *why,
                          struct err *e)
{
	if (code == CURLE_USE_SSL_FAILED)
		return err_set(e, EIO, "the mail server does not offer STARTTLS");
	if (code == CURLE_LOGIN_DENIED)
		return err_set(e, EIO,
		               "the mail server refused the login: check the user and password");
	if (s->status >= 400)
		return err_set(e, EIO, "the mail server replied %u%s%s", s->status,
		               why[0] != '\0' ? ": " : "", why);
	return err_set(e, EIO, "cannot send the mail: %s (libcurl error %d)", why, (int)code);
}

static int submit_mail(struct libcurl *k, struct smtp_request *s, struct err *e)
{
	struct span rest = s->mail;
	struct smtp_dialogue d = {.request = s, .rest = span_str(s->to), .awaited = REPLY_QUOTED};
	long status = 0;
	CURLcode code;

	k->set(k->easy, CURLOPT_READDATA, &rest);
	k->set(k->easy, CURLOPT_DEBUGDATA, &d);
	k->set(k->easy, CURLOPT_VERBOSE, 1L);
	code = libcurl_perform(k);
	k->set(k->easy, CURLOPT_VERBOSE, 0L);
	k->get(k->easy, CURLINFO_RESPONSE_CODE, &status);
	s->status = (unsigned)status;
	if (code == CURLE_OK) {
		s->done |= d.accepted;
		return 0;
	}
	if (k->own_error.code != 0)
		return err_set(e, EIO, "%s", k->own_error.msg);
	if (code == CURLE_PEER_FAILED_VERIFICATION)
		return libcurl_fail_untrusted(k, e);
	if (d.accepted == 0 && s->refusal.code != 0)
		return s->done != 0 ? 0 : err_set(e, EIO, "%s", s->refusal.msg);
	return set_smtp_error(s, code, status >= 400 && strlen(d.reply) > 4 ? d.reply + 4 : k->why,
	                      e);
}

int smtp_send(struct smtp_request *s, struct err *e)
{
	struct libcurl *k = libcurl_open(&(struct tls_trust){.extra = {s->ca_file}}, e);
	struct smtp_dialogue d = {.request = s, .rest = span_str(s->to)};
	struct curl_slist *recipients = NULL;
	struct buf address = {0};
	int r = -1;

	s->status = 0;
	if (k == NULL)
		return -1;
	while (next_recipient(&d)) {
		buf_printf(&address, "<%.*s>", (int)d.recipient.len, d.recipient.p);
		libcurl_append(k, &recipients, &address);
	}
	if (buf_ok(&address, e) == 0 && set_smtp_options(k, s, e) == 0) {
		k->set(k->easy, CURLOPT_MAIL_RCPT, recipients);
		r = submit_mail(k, s, e);
	}
	buf_done(&address);
	k->free_all(recipients);
	libcurl_close(k);
	return r;
}
