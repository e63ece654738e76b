#include "base/base64.h"

#include <errno.h>
#include <sodium.h>
#include <stdint.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct buf *out, const void *p, size_t len)
{
	const unsigned char *from = p;
	char *to;

	if (len == 0)
		return;
	if (len > SIZE_MAX / 2 || (to = buf_reserve(out, BASE64_LEN(len))) == NULL) {
		out->failed = true;
		return;
	}
	out->len += BASE64_LEN(len);
	for (; len >= 3; len -= 3, from += 3, to += 4) {
		uint32_t v = (uint32_t)from[0] << 16 | (uint32_t)from[1] << 8 | from[2];

		to[0] = digits[v >> 18];
		to[1] = digits[v >> 12 & 63];
		to[2] = digits[v >> 6 & 63];
		to[3] = digits[v & 63];
	}
	if (len > 0) {
		uint32_t v = (uint32_t)from[0] << 16 | (len == 2 ? (uint32_t)from[1] << 8 : 0);

		to[0] = digits[v >> 18];
		to[1] = digits[v >> 12 & 63];
		to[2] = len == 2 ? digits[v >> 6 & 63] : '=';
		to[3] = '=';
	}
}

int base64_decode(struct buf *out, const char *p, size_t len, struct err *e)
{
	const size_t room = len / 4 * 3;
	const char *end;
	unsigned char *to;
	size_t ascii = 0, decoded;

	if (len % 4 != 0)
		return err_set(e, EBADMSG,
		               "column %zu: base64 ends within a group of four characters",
		               len + 1);
	if (len == 0 || (to = (unsigned char *)buf_reserve(out, room)) == NULL)
		return buf_ok(out, e);
	/* libsodium 1.0.18 would decode each byte above 0x7f as if it were '/'. */
	while (ascii < len && (unsigned char)p[ascii] <= 0x7f)
		ascii++;
	if (sodium_base642bin(to, room, p, ascii, NULL, &decoded, &end,
	                      sodium_base64_VARIANT_ORIGINAL) < 0 ||
	    end != p + len)
		return err_set(e, EBADMSG, "column %zu: invalid base64", (size_t)(end - p) + 1);
	out->len += decoded;
	return buf_ok(out, e);
}
