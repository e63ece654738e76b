#include "daemon/page.h"

#include <string.h>

#include "base/base64.h"
#include "base/hash.h"
#include "daemon/api.h"

/* Returns the text between the first tag `begin` and the next tag `end`. */
static struct span html_element_text(struct span html, const char *begin, const char *end)
{
	const char *from = memmem(html.p, html.len, begin, strlen(begin));
	const char *to;

	if (from == NULL)
		return (struct span){"", 0};
	from += strlen(begin);
	to = memmem(from, (size_t)(html.p + html.len - from), end, strlen(end));
	return (struct span){from, to == NULL ? 0 : (size_t)(to - from)};
}

static void put_csp_hash_source(struct buf *to, const char *name, struct span text)
{
	unsigned char hash[HASH_SHA256_LEN];
	struct hash_sha256 h;

	hash_sha256_init(&h);
	hash_sha256_update(&h, text.p, text.len);
	hash_sha256_final(&h, hash);
	buf_printf(to, "; %s 'sha256-", name);
	base64_encode(to, hash, sizeof(hash));
	buf_add_char(to, '\'');
}

static void put_content_security_policy(struct buf *to, struct span html)
{
	buf_add_str(to, "default-src 'none'; connect-src 'self'; base-uri 'none'; "
	                "form-action 'none'; frame-ancestors 'none'");
	put_csp_hash_source(to, "style-src", html_element_text(html, "<style>", "</style>"));
	put_csp_hash_source(to, "script-src", html_element_text(html, "<script>", "</script>"));
	buf_add_char(to, '\0');
}

void page_send(struct http_call *c, struct span html, const char *text)
{
	struct span accept = http_in_header(http_call_request(c), "Accept");
	struct api_head h = {0};
	struct buf policy = {0};
	struct err e;

	if (!span_contains(accept, "text/html")) {
		api_reply_text(c, 200, text);
		return;
	}
	put_content_security_policy(&policy, html);
	if (buf_ok(&policy, &e) < 0) {
		api_reply_text(c, 500, e.msg);
	} else {
		api_head_add(&h, "Content-Type", "text/html; charset=utf-8");
		api_head_add(&h, "Content-Security-Policy", policy.data);
		api_head_add(&h, "X-Content-Type-Options", "nosniff");
		api_head_add(&h, "Referrer-Policy", "no-referrer");
		api_head_add(&h, "Cache-Control", "no-cache");
		api_head_add(&h, "Vary", "Accept");
		api_send(c, 200, &h, html);
	}
	buf_done(&policy);
}
