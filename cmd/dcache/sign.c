/* sign: signs cached results, and decides which results in a shared store are trusted. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/crypt.h"
#include "base/text_file.h"
#include "dcache.h"
#include "os/access/keyfile.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "os/rand.h"
#include "tool/control_chars.h"
#include "tool/store/key.h"

#define LINE_LEN   (2 * CRYPT_KEY_LEN + 1)
/* Maximum bytes in the file of a secret key, with room for any text encoding. */
#define SECRET_MAX 4096
#define TRUST_MAX  65536 /* Maximum bytes in the file of trusted public keys. */

/* ---- The key files. */

static void read_signing_secret(const char *path, unsigned char ret[CRYPT_KEY_LEN])
{
	struct buf text = {0};
	struct err e;

	if (secret_read(path, SECRET_MAX, &text, &e) < 0)
		tool_dief(TOOL_CONFIG, "--sign: %s", e.msg);
	if (!keyfile_parse(buf_span(&text), ret)) {
		err_set(&e, EBADMSG,
		        "'%s' is not a signing key; create one with 'dcache keygen FILE'", path);
		text_file_explain(&e, buf_span(&text));
		tool_dief(TOOL_CONFIG, "--sign: %s", e.msg);
	}
	secret_done(&text);
}

/* Parses one line of the file of trusted keys.  Any text after the key is a comment. */
static void parse_trusted_key_line(struct signing *s, struct span line)
{
	unsigned char key[CRYPT_KEY_LEN];
	char digits[LINE_LEN];

	memset(digits, '\n', sizeof(digits));
	memcpy(digits, line.p, line.len < LINE_LEN - 1 ? line.len : LINE_LEN - 1);
	if ((line.len >= LINE_LEN && line.p[LINE_LEN - 1] != ' ') ||
	    !keyfile_parse((struct span){digits, LINE_LEN}, key))
		tool_dief(TOOL_CONFIG,
		          "--trust: '%s' has a line that is not a public key of 64 hex digits",
		          s->trust_path);
	buf_add(&s->trusted, key, sizeof(key));
}

static void read_trusted_keys(struct signing *s)
{
	struct buf text = {0};
	struct span rest;
	struct span line;
	size_t number = 0;
	struct err e;

	if (file_read(AT_FDCWD, s->trust_path, TRUST_MAX, &text, &e) < 0)
		tool_dief(TOOL_CONFIG, "--trust: %s", e.msg);
	rest = text_file_skip_bom(buf_span(&text));
	while (text_file_next_line(&rest, &line, &number))
		if (line.p[0] != '#')
			parse_trusted_key_line(s, line);
	buf_done(&text);
	if (buf_ok(&s->trusted, &e) < 0)
		tool_fail(&e);
}

void load_signing_keys(struct signing *s)
{
	unsigned char own[CRYPT_KEY_LEN];

	if (s->key_path == NULL)
		s->key_path = location_env("DCACHE_SIGN");
	if (s->trust_path == NULL)
		s->trust_path = location_env("DCACHE_TRUST");
	if (s->trust_path != NULL)
		read_trusted_keys(s);
	if (s->key_path == NULL)
		return;
	read_signing_secret(s->key_path, s->secret);
	crypt_identity(own, s->secret);
	buf_add(&s->trusted, own, sizeof(own));
}

/* ---- Verifying results. */

const unsigned char *signing_key(const struct signing *s)
{
	return s->key_path != NULL ? s->secret : NULL;
}

bool is_result_trusted(const struct signing *s, struct span blob)
{
	const unsigned char *signer = s->trusted.len > 0 ? result_verify_signer(blob) : NULL;

	if (s->trust_path == NULL && s->key_path == NULL)
		return true;
	for (size_t at = 0; signer != NULL && at < s->trusted.len; at += CRYPT_KEY_LEN)
		if (memcmp(s->trusted.data + at, signer, CRYPT_KEY_LEN) == 0)
			return true;
	return false;
}

/* ---- `dcache keygen FILE` */

static void create_signing_secret(const char *path)
{
	unsigned char key[CRYPT_KEY_LEN];
	struct err e;

	if (rand_bytes(key, sizeof(key), &e) < 0)
		tool_fail(&e);
	key_write_file(path, key);
	crypt_wipe(key, sizeof(key));
}

int dcache_keygen(struct opts *o)
{
	unsigned char secret[CRYPT_KEY_LEN];
	unsigned char identity[CRYPT_KEY_LEN];
	struct buf text = {0};

	for (int id; (id = opts_next(o)) != -1;)
		(void)parse_cache_store_option(o, id);
	opts_need(o, 1, 1, "FILE");
	refuse_control_chars("the name of the FILE", o->operands[0]);
	if (access(o->operands[0], F_OK) < 0 && errno == ENOENT)
		create_signing_secret(o->operands[0]);
	read_signing_secret(o->operands[0], secret);
	crypt_identity(identity, secret);
	crypt_wipe(secret, sizeof(secret));
	keyfile_put(&text, identity);
	tool_write(text.data, text.len);
	buf_done(&text);
	return TOOL_OK;
}
