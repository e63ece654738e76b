#include "daemon/tokens.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/le.h"
#include "base/text.h"
#include "base/text_file.h"
#include "os/file.h"

#define HEX_LEN 64

static_assert(HEX_LEN == 2 * HASH_BLAKE2B_LEN, "two digits a byte");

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

int tokens_parse_line(struct span line, struct tokens_line *ret, struct err *e)
{
	const struct span right = grant_next_word(&line);
	const struct span hash = grant_next_word(&line);
	const struct span name = grant_next_word(&line);

	*ret = (struct tokens_line){.grant = {.right = grant_right_by_name(right),
	                                      .is_token = !span_is(hash, span_str("key")),
	                                      .name = name,
	                                      .prefixes = span_trim(line)}};
	if (right.len == 0 || right.p[0] == '#')
		return 0;
	if (ret->grant.right == GRANT_NOTHING)
		return err_set(e, EINVAL, "the first word is not read, write, admin, add or ping");
	if (ret->grant.is_token && parse_token_hash(ret->hash, hash) < 0)
		return err_set(e, EINVAL, "the hash is not %d hex digits in lower case", HEX_LEN);
	if (name.len == 0)
		return err_set(e, EINVAL, "expected a name after the hash");
	return grant_check(&ret->grant, e) < 0 ? -1 : 1;
}

void tokens_put_line(struct buf *to, const struct tokens_line *line)
{
	const struct grant *g = &line->grant;

	buf_printf(to, "%s ", grant_right_name(g->right));
	for (size_t i = 0; i < sizeof(line->hash); i++)
		buf_printf(to, "%02x", line->hash[i]);
	buf_add_char(to, ' ');
	buf_add(to, g->name.p, g->name.len);
	if (g->prefixes.len > 0)
		buf_add_char(to, ' ');
	buf_add(to, g->prefixes.p, g->prefixes.len);
}

static int add_token_line(struct tokens *t, struct span text, size_t number, struct err *e)
{
	struct tokens_line line, *lines;
	const int found = tokens_parse_line(text, &line, e);

	if (found < 0) {
		e->code = EBADMSG;
		return err_wrap(e, "line %zu", number);
	}
	if (found > 0 && !line.grant.is_token)
		t->of_key = line.grant;
	if (found == 0 || !line.grant.is_token)
		return 0;
	if (t->count == TOKENS_MAX)
		return err_set(e, EBADMSG, "line %zu: more than %d tokens", number, TOKENS_MAX);
	lines = realloc(t->lines, (t->count + 1) * sizeof(*lines));
	if (lines == NULL)
		return err_set(e, ENOMEM, "out of memory");
	t->lines = lines;
	t->lines[t->count++] = line;
	return 0;
}

static uint64_t digest_grant(const struct grant *g, const unsigned char *token_hash, size_t len)
{
	const char *right = grant_right_name(g->right);
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, token_hash, len);
	hash_blake2b_update(&h, right, strlen(right) + 1);
	for (struct span rest = g->prefixes, word; (word = grant_next_word(&rest)).len > 0;) {
		hash_blake2b_update(&h, word.p, word.len);
		hash_blake2b_update(&h, "", 1);
	}
	hash_blake2b_final(&h, hash);
	return le_get64(hash);
}

/* A sum does not depend on the order of the lines. */
uint64_t tokens_digest(const struct tokens *t)
{
	uint64_t sum = digest_grant(&t->of_key, (const unsigned char *)"key", strlen("key"));

	for (size_t i = 0; i < t->count; i++)
		sum += digest_grant(&t->lines[i].grant, t->lines[i].hash, HASH_BLAKE2B_LEN);
	return sum;
}

uint64_t tokens_line_id(const struct tokens_line *line)
{
	return le_get64(line->hash);
}

static int compare_token_lines(const void *a, const void *b)
{
	const struct tokens_line *x = *(const struct tokens_line *const *)a;
	const struct tokens_line *y = *(const struct tokens_line *const *)b;

	if (tokens_line_id(x) != tokens_line_id(y))
		return tokens_line_id(x) < tokens_line_id(y) ? -1 : 1;
	if (x->grant.right != y->grant.right)
		return x->grant.right > y->grant.right ? -1 : 1;
	return (x > y) - (x < y);
}

static int sort_token_lines(struct tokens *t, struct err *e)
{
	t->sorted = (const struct tokens_line **)calloc(t->count + 1, sizeof(*t->sorted));
	if (t->sorted == NULL)
		return err_set(e, ENOMEM, "out of memory");
	for (size_t i = 0; i < t->count; i++)
		t->sorted[i] = &t->lines[i];
	qsort((void *)t->sorted, t->count, sizeof(*t->sorted), compare_token_lines);
	return 0;
}

int tokens_parse(struct tokens *t, struct span text, struct err *e)
{
	struct span rest, line;
	size_t number = 0;
	int result;

	*t = (struct tokens){0};
	buf_add(&t->text, text.p, text.len);
	result = buf_ok(&t->text, e);
	for (rest = buf_span(&t->text); result == 0 && text_file_next_line(&rest, &line, &number);)
		if (add_token_line(t, line, number, e) < 0)
			result = text_file_explain(e, text);
	if (result == 0 && sort_token_lines(t, e) == 0)
		return 0;
	tokens_done(t);
	return -1;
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
	free((void *)t->sorted);
	buf_done(&t->text);
	*t = (struct tokens){0};
}

const struct tokens_line *tokens_find_id(const struct tokens *t, uint64_t id)
{
	size_t low = 0, high = t->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (tokens_line_id(t->sorted[middle]) < id)
			low = middle + 1;
		else
			high = middle;
	}
	return low < t->count && tokens_line_id(t->sorted[low]) == id ? t->sorted[low] : NULL;
}

/* The time of the search can reveal only the id, from which no token can be computed. */
const struct tokens_line *tokens_find(const struct tokens *t, struct span token)
{
	struct tokens_line wanted;
	const struct tokens_line *line;

	hash_blake2b_256(token.p, token.len, wanted.hash);
	line = tokens_find_id(t, tokens_line_id(&wanted));
	return line != NULL && hash_is_equal(line->hash, wanted.hash, sizeof(wanted.hash)) ? line
	                                                                                   : NULL;
}
