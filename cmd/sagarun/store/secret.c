#include "store/secret.h"

#include <errno.h>

#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/rand.h"

#define KEY_DIR    "secret"
#define KEY_FILE   "key"
#define SECRET_MIN 32u
#define ADVICE     "make it with 'head -c 32 /dev/urandom | base64'"

/* Returns false if the variable is unset.  A CI system may add a line break to a pasted secret. */
static bool read_key_variable(struct cipher_key *ret)
{
	const char *text = tool_env(SECRET_VARIABLE);
	struct span secret;

	if (text == NULL)
		return false;
	secret = span_trim(span_str(text));
	if (secret.len < SECRET_MIN)
		tool_dief(TOOL_CONFIG,
		          SECRET_VARIABLE " is too short: it needs %u random characters; " ADVICE,
		          SECRET_MIN);
	cipher_make_key(ret, secret);
	return true;
}

static int read_key_file(int private_dir, struct cipher_key *ret, struct err *e)
{
	const int dir = untrusted_open_dir(&io_os, private_dir, KEY_DIR, e);
	struct buf secret = {0};
	int r = dir < 0 ? -1 : untrusted_read(dir, KEY_FILE, CRYPT_KEY_LEN, &secret, e);

	if (r == 0 && secret.len != CRYPT_KEY_LEN)
		r = err_set(e, EBADMSG,
		            "'" KEY_DIR "/" KEY_FILE "' is damaged; restore or remove it");
	if (r == 0)
		cipher_make_key(ret, buf_span(&secret));
	file_close(&io_os, dir);
	buf_done(&secret);
	return r;
}

/* If several processes do this at once, they all use the file of the fastest. */
static int create_key_file(int private_dir, struct err *e)
{
	unsigned char secret[CRYPT_KEY_LEN];
	int dir, r;

	if (io_store.mkdirat(private_dir, KEY_DIR, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '" KEY_DIR "'");
	if (file_sync_dir(&io_os, private_dir, e) < 0 || rand_bytes(secret, sizeof(secret), e) < 0)
		return -1;
	dir = untrusted_open_dir(&io_os, private_dir, KEY_DIR, e);
	r = dir < 0 ? -1 : file_create(&io_store, dir, KEY_FILE, secret, sizeof(secret), 0600, e);
	file_close(&io_os, dir);
	return r < 0 && e->code != EEXIST ? -1 : 0;
}

void secret_get_own_key(struct saga_store *p, struct cipher_key *ret)
{
	struct err e;

	if (read_key_variable(ret))
		return;
	if (saga_store_open_private(p, true, &e) < 0)
		tool_fail(&e);
	if (read_key_file(p->private_dir, ret, &e) == 0)
		return;
	if (e.code != ENOENT || create_key_file(p->private_dir, &e) < 0 ||
	    read_key_file(p->private_dir, ret, &e) < 0) {
		err_wrap(&e, "get the key in '%s'", p->private_path.data);
		tool_fail(&e);
	}
}

static bool has_key_file(int private_dir, struct span encrypted, struct cipher_key *ret)
{
	return private_dir >= 0 && read_key_file(private_dir, ret, &(struct err){0}) == 0 &&
	       cipher_needs_key(encrypted, ret);
}

/* The files also count beside the variable, which may have been set after the work began. */
bool secret_find_key(struct saga_store *p, struct span encrypted, struct cipher_key *ret)
{
	struct err ignored;
	bool is_found;
	int old_keys;

	if (read_key_variable(ret) && cipher_needs_key(encrypted, ret))
		return true;
	if (saga_store_open_private(p, false, &ignored) == 0 &&
	    has_key_file(p->private_dir, encrypted, ret))
		return true;
	old_keys = saga_store_open_old_keys(p, &ignored);
	is_found = has_key_file(old_keys, encrypted, ret);
	file_close(&io_os, old_keys);
	return is_found;
}

void secret_require_if_shared(struct saga_store *p, const char *need)
{
	if (tool_env(SECRET_VARIABLE) == NULL && saga_store_writers(p)->scope != WRITERS_US)
		tool_dief(TOOL_CONFIG,
		          "nothing was started, because %s; give them all the same " SECRET_VARIABLE
		          ", and " ADVICE,
		          need);
}
