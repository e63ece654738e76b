#include "os/access/keyfile.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text_file.h"
#include "os/access/secret.h"
#include "os/file.h"

#define DIGITS   64
#define LINE     ((size_t)DIGITS + 1)
#define TEXT_MAX 4096 /* longer than any key file, but small enough to read */

static_assert(DIGITS == 2 * CRYPT_KEY_LEN, "two digits a byte");

static bool parse_key_line(struct span line, unsigned char key[CRYPT_KEY_LEN])
{
	return line.len == DIGITS &&
	       sodium_hex2bin(key, CRYPT_KEY_LEN, line.p, DIGITS, NULL, NULL, NULL) == 0;
}

/*
 * Parses a key file of one or two lines, and sets `other` to the last key unless it is NULL.  Any
 * kind of line ending is accepted, because editors and secret managers differ.
 */
static bool parse_key_lines(struct span text, int lines_max, unsigned char key[CRYPT_KEY_LEN],
                            unsigned char *other)
{
	unsigned char last[CRYPT_KEY_LEN];
	bool is_valid = false;
	struct span line;
	size_t number = 0;

	for (int i = 0; (i == 0 || is_valid) && text_file_next_line(&text, &line, &number); i++) {
		is_valid = i < lines_max && parse_key_line(line, last);
		if (is_valid && i == 0)
			memcpy(key, last, sizeof(last));
	}
	if (!is_valid)
		crypt_wipe(key, CRYPT_KEY_LEN);
	else if (other != NULL)
		memcpy(other, last, sizeof(last));
	crypt_wipe(last, sizeof(last));
	return is_valid;
}

int keyfile_read(const char *path, unsigned char key[CRYPT_KEY_LEN], unsigned char *other,
                 struct err *e)
{
	struct buf text = {0};
	int r = secret_read(path, TEXT_MAX, &text, e);

	if (r == 0 && !parse_key_lines(buf_span(&text), 2, key, other)) {
		err_set(e, EBADMSG, "'%s' is not one or two lines of %d hex digits", path, DIGITS);
		r = text_file_explain(e, buf_span(&text));
	}
	secret_done(&text);
	if (r < 0)
		return err_wrap(e, "read the cluster key");
	if (sodium_init() < 0)
		return err_set(e, ENOSYS,
		               "cannot initialize libsodium: no source of random numbers");
	return 0;
}

bool keyfile_parse(struct span text, unsigned char key[CRYPT_KEY_LEN])
{
	return parse_key_lines(text, 1, key, NULL);
}

void keyfile_put(struct buf *b, const unsigned char key[CRYPT_KEY_LEN])
{
	/* Reserve all space now: a reallocation would leave a copy of the key in freed memory. */
	buf_reserve(b, LINE + 1);
	for (size_t i = 0; i < CRYPT_KEY_LEN; i++)
		buf_printf(b, "%02x", key[i]);
	buf_add_char(b, '\n');
}

int keyfile_replace(const char *path, const unsigned char key[CRYPT_KEY_LEN],
                    const unsigned char *second, struct err *e)
{
	struct buf text = {0};
	struct stat st;
	int r;

	if (stat(path, &st) < 0)
		return err_sys(e, "stat '%s'", path);
	if (st.st_uid != geteuid())
		return err_set(e, EPERM, "'%s' belongs to another user", path);
	buf_reserve(&text, 2 * LINE + 1);
	keyfile_put(&text, key);
	if (second != NULL)
		keyfile_put(&text, second);
	r = buf_ok(&text, e);
	if (r == 0)
		r = file_rewrite(path, buf_span(&text), e);
	secret_done(&text);
	return r;
}
