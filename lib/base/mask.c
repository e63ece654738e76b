#include "base/mask.h"

#include <string.h>

void mask_secret(struct buf *text, struct span secret)
{
	struct span rest = buf_span(text);
	struct buf clean = {.failed = text->failed};
	const char *at;

	if (secret.len == 0 || rest.len == 0)
		return;
	while ((at = memmem(rest.p, rest.len, secret.p, secret.len)) != NULL) {
		buf_add(&clean, rest.p, (size_t)(at - rest.p));
		buf_add_str(&clean, "***");
		(void)span_take(&rest, (size_t)(at - rest.p) + secret.len);
	}
	buf_add(&clean, rest.p, rest.len);
	buf_done(text);
	*text = clean;
}

size_t mask_count_undecided(struct span text, struct span secret)
{
	size_t len = text.len < secret.len ? text.len : secret.len - (secret.len > 0);

	while (len > 0 && memcmp(text.p + text.len - len, secret.p, len) != 0)
		len--;
	return len;
}
