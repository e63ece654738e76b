#include "net/client/smtp.h"

#include <errno.h>

#include "net/client/httpc_curl_impl.h"

static size_t on_curl_read(char *to, size_t size, size_t n, void *ctx)
{
	struct span *rest = ctx;
	const struct span part = span_take(rest, rest->len < size * n ? rest->len : size * n);

	memcpy(to, part.p, part.len);
	return part.len;
}

/* Returns NULL if memory runs out. */
static struct curl_slist *build_recipient_list(const struct httpc_curl *k, struct span rest)
{
	struct curl_slist *list = NULL;
	struct buf address = {0};

	do {
		const struct span next = span_cut(&rest, ',');
		struct curl_slist *longer;

		buf_clear(&address);
		buf_printf(&address, "<%.*s>%c", (int)next.len, next.p, '\0');
		longer = address.failed ? NULL : k->append(list, address.data);
		if (longer == NULL)
			k->free_all(list);
		list = longer;
	} while (list != NULL && rest.len > 0);
	buf_done(&address);
	return list;
}

static void set_smtp_options(const struct httpc_curl *k, const struct smtp_request *s)
{
	k->set(k->easy, CURLOPT_URL, s->url);
	k->set(k->easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_SMTP | CURLPROTO_SMTPS));
	k->set(k->easy, CURLOPT_USE_SSL,
	       (long)(s->is_plaintext ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	k->set(k->easy, CURLOPT_NOSIGNAL, 1L);
	k->set(k->easy, CURLOPT_FORBID_REUSE, 1L);
	k->set(k->easy, CURLOPT_TIMEOUT_MS, (long)SMTP_TIMEOUT_MS);
	k->set(k->easy, CURLOPT_MAIL_FROM, s->from);
	k->set(k->easy, CURLOPT_UPLOAD, 1L);
	k->set(k->easy, CURLOPT_READFUNCTION, on_curl_read);
	if (s->user != NULL) {
		k->set(k->easy, CURLOPT_USERNAME, s->user);
		k->set(k->easy, CURLOPT_PASSWORD, s->password);
	}
}

static int set_smtp_error(const struct smtp_request *s, CURLcode code, const char *why,
                          struct err *e)
{
	if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE)
		return err_set(
		    e, EKEYREJECTED,
		    "%s; if its CA is private, SHOAL_CA_FILE must name that CA's certificate", why);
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

static int submit_mail(const struct httpc_curl *k, struct smtp_request *s, struct err *e)
{
	char why[CURL_ERROR_SIZE] = "";
	struct span rest = s->mail;
	long status = 0;
	CURLcode code;

	k->set(k->easy, CURLOPT_READDATA, &rest);
	k->set(k->easy, CURLOPT_ERRORBUFFER, why);
	code = k->perform(k->easy);
	k->set(k->easy, CURLOPT_ERRORBUFFER, NULL);
	k->get(k->easy, CURLINFO_RESPONSE_CODE, &status);
	s->status = (unsigned)status;
	return code == CURLE_OK ? 0 : set_smtp_error(s, code, why, e);
}

int smtp_send(struct smtp_request *s, struct err *e)
{
	struct httpc_curl *k = httpc_curl_open(e);
	struct curl_slist *recipients;
	int r;

	s->status = 0;
	if (k == NULL)
		return -1;
	recipients = build_recipient_list(k, span_str(s->to));
	set_smtp_options(k, s);
	k->set(k->easy, CURLOPT_MAIL_RCPT, recipients);
	r = recipients != NULL ? submit_mail(k, s, e) : err_set(e, ENOMEM, "out of memory");
	/* A CA file replaces the system's certificates in libcurl, so it needs a second attempt. */
	if (r < 0 && e->code == EKEYREJECTED && s->ca_file != NULL) {
		k->set(k->easy, CURLOPT_CAINFO, s->ca_file);
		r = submit_mail(k, s, e);
	}
	k->free_all(recipients);
	httpc_curl_close(k);
	return r;
}
