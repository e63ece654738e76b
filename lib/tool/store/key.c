#include "tool/store/key.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "os/access/keyfile.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "os/local_path.h"
#include "os/rand.h"
#include "tool/control_chars.h"
#include "tool/out.h"
#include "tool/tool.h"

#define VARIABLE   "SHOAL_KEY_FILE"
#define SECRET_LEN 32

const unsigned char *tool_key(unsigned char room[CRYPT_KEY_LEN])
{
	const char *path = location_env(VARIABLE);
	struct err e;

	if (path == NULL)
		return NULL;
	if (keyfile_read(path, room, NULL, &e) < 0)
		tool_dief(TOOL_CONFIG, VARIABLE ": %s%s", e.msg,
		          e.code == EACCES ? "; the key gives full control, so a team should set "
		                             "SHOAL_TOKEN_FILE instead"
		                           : "");
	return room;
}

bool tool_reread_key(unsigned char ret[CRYPT_KEY_LEN])
{
	const char *path = location_env(VARIABLE);
	struct err ignored;

	return path != NULL && keyfile_read(path, ret, NULL, &ignored) == 0;
}

void key_append_random(struct buf *b)
{
	unsigned char bytes[SECRET_LEN];
	struct err e;

	/*
	 * Reserve the space up front: a reallocation would leave a copy of the secret in freed
	 * memory.
	 */
	buf_reserve(b, sizeof(bytes) * 2 + 2);
	if (rand_bytes(bytes, sizeof(bytes), &e) < 0)
		tool_die(TOOL_OSERR, &e);
	for (size_t i = 0; i < sizeof(bytes); i++)
		buf_printf(b, "%02x", bytes[i]);
	explicit_bzero(bytes, sizeof(bytes));
	out_check_memory(b);
}

/*
 * Creates the key file atomically.  An existing file is never overwritten, because its key may be
 * in use.
 */
static void create_key_file(const char *path, const struct buf *key)
{
	const char *slash = strrchr(path, '/');
	char *parent = slash == NULL ? strdup(".") : strndup(path, (size_t)(slash - path) + 1);
	struct err e;
	int dir;

	if (parent == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	dir = local_path_check(path, &e) < 0 ? -1 : file_open_dir(&io_os, AT_FDCWD, parent, &e);
	free(parent);
	if (dir < 0 || file_create(&io_os, dir, slash == NULL ? path : slash + 1, key->data,
	                           key->len, 0600, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	file_close(&io_os, dir);
}

void key_write_file(const char *path, const unsigned char key[CRYPT_KEY_LEN])
{
	struct buf text = {0};

	keyfile_put(&text, key);
	out_check_memory(&text);
	create_key_file(path, &text);
	secret_done(&text);
}

void key_generate(const char *path)
{
	struct buf key = {0};

	key_append_random(&key);
	buf_add_char(&key, '\n');
	if (path == NULL)
		tool_write(key.data, key.len);
	else
		create_key_file(path, &key);
	secret_done(&key);
}
