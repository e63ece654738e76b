/*
 * breaker_dir: stores breakers as files in a directory.  The same code serves the local copies of
 * the breakers on a server.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "guard/breaker_impl.h"
#include "os/clock.h"
#include "os/file.h"

static int create_and_open_dir(int parent, const char *path, struct err *e)
{
	if (io_os.mkdirat(parent, path, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", path);
	return file_open_dir(&io_os, parent, path, e);
}

/* Returns a checksum of the URL without its timeout, which does not affect what is stored. */
static uint32_t hash_server_url(const struct url *url)
{
	struct url plain = *url;
	struct buf text = {0};
	uint32_t crc;

	if (url->path[strspn(url->path, "/0")] == '\0') /* Database 0 is the default. */
		plain.path = "";
	plain.params = 0;
	for (size_t i = 0; i < url->params; i++)
		if (strcmp(url->param[i].name, "timeout") != 0)
			plain.param[plain.params++] = url->param[i];
	url_put(&text, &plain);
	crc = crc32c(0, text.data, text.len);
	buf_done(&text);
	return crc;
}

/*
 * Each server has its own subdirectory, so that a copy is not confused with a breaker of the same
 * name that is unshared or is on another server.
 */
static int open_dir_of_copies(const struct breaker_location *location, struct err *e)
{
	char name[32];
	int parent, dir;

	if (location->local_path == NULL)
		return err_set(e, ENOTDIR, "there is no state directory; set STATE_DIRECTORY");
	parent = create_and_open_dir(AT_FDCWD, location->local_path, e);
	if (parent < 0)
		return -1;
	snprintf(name, sizeof(name), "shared-%08x", hash_server_url(location->access.url));
	dir = create_and_open_dir(parent, name, e);
	file_close(&io_os, parent);
	return dir;
}

static int open_breaker_dir(struct breaker_store *s, struct err *e)
{
	const struct url *url = s->location.access.url;

	if (s->dir < 0)
		s->dir = url->scheme == URL_FILE ? file_open_dir(&io_os, AT_FDCWD, url->path, e)
		                                 : open_dir_of_copies(&s->location, e);
	return s->dir < 0 ? -1 : 0;
}

int breaker_dir_open_file(struct breaker_store *s, bool create, struct err *e)
{
	if (s->file.fd >= 0)
		return 0;
	if (open_breaker_dir(s, e) < 0)
		return -1;
	return breaker_open(&s->file, s->dir, s->name, create, e);
}

void breaker_dir_save_copy(struct breaker_store *s)
{
	struct breaker_file *f = &s->file;
	struct err ignored;

	if (breaker_dir_open_file(s, true, &ignored) < 0)
		return;
	f->deadline_ns = clock_mono_ns(); /* Wait as briefly as possible for a stopped process. */
	if (breaker_lock(f, &ignored) < 0)
		return;
	breaker_copy_state(&f->b, &s->b, clock_boot_ns() - s->now.boot_ns);
	(void)breaker_unlock(f, true, &ignored);
}

static int breaker_dir_load(struct breaker_store *s, enum breaker_mode mode, struct err *e)
{
	if (breaker_dir_open_file(s, mode == BREAKER_CREATE, e) < 0)
		return e->code == ENOENT && mode != BREAKER_CREATE ? 0 : -1;
	s->file.deadline_ns = s->deadline_ns;
	if (breaker_lock(&s->file, e) < 0)
		return -1;
	s->b = s->file.b;
	s->now = breaker_now();
	s->was_damaged = s->file.was_damaged;
	return 1;
}

static int breaker_dir_save(struct breaker_store *s, enum breaker_write what, struct err *e)
{
	s->file.b = s->b;
	return breaker_unlock(&s->file, what != BREAKER_WRITE_NOTHING, e) < 0 ? -1 : 1;
}

static int breaker_dir_claim_probe(struct breaker_store *s, struct err *e)
{
	int n;

	s->file.b = s->b;
	n = breaker_claim_probe(&s->file, e);
	s->b = s->file.b;
	return n;
}

static int breaker_dir_list(struct breaker_store *s, struct buf *ret, struct err *e)
{
	return open_breaker_dir(s, e) < 0 ? -1 : guard_file_list(s->dir, BREAKER_SUFFIX, ret, e);
}

const struct breaker_backend breaker_dir = {.load = breaker_dir_load,
                                            .save = breaker_dir_save,
                                            .claim_probe = breaker_dir_claim_probe,
                                            .list = breaker_dir_list};
