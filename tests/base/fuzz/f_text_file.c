/*
 * text_file: cleaning a text does not change its lines, and text_file_explain() accepts any input.
 */
#include <errno.h>
#include <string.h>

#include "base/text_file.h"
#include "fuzz.h"

static void check_lines(struct span text, const struct buf *clean)
{
	struct span others = {clean->data, clean->len};
	struct span line;
	struct span other;
	size_t number = 0;
	size_t second = 0;

	/*
	 * If the text began with two byte order marks, `clean` still begins with the second mark.
	 * Reading `clean` would skip that mark too, so the lines cannot be compared.
	 */
	if (text_file_skip_bom(others).len != others.len)
		return;
	while (text_file_next_line(&text, &line, &number)) {
		CHECK(line.len > 0 && memchr(line.p, '\n', line.len) == NULL);
		CHECK(text_file_next_line(&others, &other, &second));
		CHECK(number == second && span_is(line, other));
	}
	CHECK(!text_file_next_line(&others, &other, &second));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span text = {(const char *)data, size};
	struct buf clean = {0};
	struct err e;

	buf_add(&clean, text.p, text.len);
	text_file_clean(&clean);
	CHECK(clean.len <= size);
	check_lines(text, &clean);
	err_set(&e, EBADMSG, "no");
	CHECK(text_file_explain(&e, text) == -1);
	CHECK(e.code == EBADMSG && strncmp(e.msg, "no", 2) == 0);
	buf_done(&clean);
	return 0;
}
