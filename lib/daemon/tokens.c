#include "daemon/tokens.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "base/text.h"
#include "base/text_file.h"
#include "os/file.h"

#define HEX_LEN 64

static_assert(HEX_LEN == 2 * HASH_BLAKE2B_LEN, "two digits a byte");

/*
 * Removes the next word from *line and returns it.  Returns an empty span at the end of the line.
 */
static struct span next_token_field(struct span *line)
{
	size_t n = 0;

	while (line->len > 0 && (line->p[0] == ' ' || line->p[0] == '\t'))
		span_take(line, 1);
	while (n < line->len && line->p[n] != ' ' && line->p[n] != '\t')
		n++;
	return span_take(line, n);
}

static enum tokens_right token_right_by_name(struct span name)
{
	static const char *const names[] = {[TOKENS_PING] = "ping",
	                                    [TOKENS_ADD] = "add",
	                                    [TOKENS_READ] = "read",
	                                    [TOKENS_WRITE] = "write"};

	for (int i = TOKENS_PING; i <= TOKENS_WRITE; i++)
		if (span_is(name, span_str(names[i])))
			return (enum tokens_right)i;
	return TOKENS_NOTHING;
}

static int parse_token_hash(unsigned char to[HASH_BLAKE2B_LEN], struct span hex)
{
	if (hex.len != HEX_LEN)
		return -1;
	for (size_t i = 0; i < HASH_BLAKE2B_LEN; i++) {
		uint64_t byte;

		if (text_get_hex(hex.p + 2 * i, 2, &byte) < 0)
			return -1;
		to[i] = (unsigned char)byte;
	}
	return 0;
}

static int parse_token_line(struct tokens *t, struct span line, size_t number, struct err *e)
{
	struct span right = next_token_field(&line);
	struct span hash = next_token_field(&line);
	struct span name = next_token_field(&line);
	struct tokens_line parsed = {.right = token_right_by_name(right)};
	struct tokens_line *lines;

	if (right.len == 0 || right.p[0] == '#')
		return 0;
	if (parsed.right == TOKENS_NOTHING)
		return err_set(e, EBADMSG, "line %zu does not begin with read, write, add or ping",
		               number);
	if (parse_token_hash(parsed.hash, hash) < 0)
		return err_set(e, EBADMSG, "line %zu: the hash is not %d hex digits in lower case",
		               number, HEX_LEN);
	if (name.len == 0 || next_token_field(&line).len > 0)
		return err_set(e, EBADMSG, "line %zu: expected exactly one name after the hash",
		               number);
	if (t->count == TOKENS_MAX)
		return err_set(e, EBADMSG, "line %zu: more than %d tokens", number, TOKENS_MAX);
	lines = realloc(t->lines, (t->count + 1) * sizeof(*lines));
	if (lines == NULL)
		return err_set(e, ENOMEM, "out of memory");
	t->lines = lines;
	t->lines[t->count++] = parsed;
	return 0;
}

int tokens_parse(struct tokens *t, struct span text, struct err *e)
{
	const struct span all = text;
	struct span line;
	size_t number = 0;

	*t = (struct tokens){0};
	while (text_file_next_line(&text, &line, &number))
		if (parse_token_line(t, line, number, e) < 0) {
			tokens_done(t);
			return text_file_explain(e, all, TEXT_FILE_ANY, true);
		}
	return 0;
}

int tokens_load(struct tokens *t, const char *path, struct err *e)
{
	struct buf text = {0};
	int r;

	*t = (struct tokens){0};
	r = file_read(AT_FDCWD, path, TOKENS_FILE_MAX, &text, e);
	if (r == 0 && tokens_parse(t, buf_span(&text), e) < 0)
		r = err_wrap(e, "read tokens from '%s'", path);
	buf_done(&text);
	return r;
}

void tokens_done(struct tokens *t)
{
	free(t->lines);
	*t = (struct tokens){0};
}

enum tokens_right tokens_right_of(const struct tokens *t, struct span token)
{
	enum tokens_right right = TOKENS_NOTHING;
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_256(token.p, token.len, hash);
	for (size_t i = 0; i < t->count; i++)
		if (hash_is_equal(hash, t->lines[i].hash, sizeof(hash)) &&
		    t->lines[i].right > right)
			right = t->lines[i].right;
	return right;
}

bool tokens_allow(enum tokens_right has, enum tokens_right needed)
{
	if (has == TOKENS_READ && (needed == TOKENS_PING || needed == TOKENS_ADD))
		return false;
	return has >= needed;
}
