#include "os/access/keyfile.h"

#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "base/text_file.h"
#include "os/access/secret.h"
#include "os/file.h"

#define DIGITS   64
#define LINE     ((size_t)DIGITS + 1)
#define TEXT_MAX 4096 /* longer than any key file, but small enough to read */

static_assert(DIGITS == 2 * CRYPT_KEY_LEN, "two digits a byte");

static int parse_digits(const char *text, unsigned char key[CRYPT_KEY_LEN])
{
	for (size_t i = 0; i < CRYPT_KEY_LEN; i++) {
		char digits[2];
		uint64_t byte;

		for (size_t k = 0; k < 2; k++) {
			digits[k] = text[2 * i + k];
			if (digits[k] >= 'A' && digits[k] <= 'F')
				digits[k] |= 0x20;
		}
		if (text_get_hex(digits, 2, &byte) < 0)
			return -1;
		key[i] = (unsigned char)byte;
	}
	return 0;
}

/*
 * Parses a key file of one or two lines.  Any kind of line ending is accepted, because editors and
 * secret managers differ.
 */
static int parse_key_lines(struct span text, unsigned char key[CRYPT_KEY_LEN], unsigned char *other)
{
	unsigned char second[CRYPT_KEY_LEN];
	struct span line;
	size_t number = 0;
	int lines = 0;
	int r = 0;

	while (r == 0 && text_file_next_line(&text, &line, &number)) {
		r = line.len == DIGITS && lines < 2 ? parse_digits(line.p, second) : -1;
		if (r == 0 && lines++ == 0)
			memcpy(key, second, sizeof(second));
	}
	if (lines == 0)
		r = -1;
	if (r == 0 && other != NULL)
		memcpy(other, second, sizeof(second));
	if (r < 0)
		crypt_wipe(key, CRYPT_KEY_LEN);
	crypt_wipe(second, sizeof(second));
	return r;
}

int keyfile_read(const char *path, unsigned char key[CRYPT_KEY_LEN], unsigned char *other,
                 struct err *e)
{
	struct buf text = {0};
	int r = secret_read(path, TEXT_MAX, &text, e);

	if (r == 0 && parse_key_lines(buf_span(&text), key, other) < 0) {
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
	struct span line;
	struct span other;
	size_t number = 0;

	if (text_file_next_line(&text, &line, &number) && line.len == DIGITS &&
	    !text_file_next_line(&text, &other, &number) && parse_digits(line.p, key) == 0)
		return true;
	crypt_wipe(key, CRYPT_KEY_LEN);
	return false;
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
