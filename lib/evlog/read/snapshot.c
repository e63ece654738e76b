#include "evlog/read/snapshot.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/id.h"
#include "base/text.h"
#include "evlog/read/read.h"
#include "evlog/store/admin_backend.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

static_assert(SNAPSHOT_PROGRAM_LEN == ID_LEN, "id_put_hex() formats the hashes");

#define DIR_NAME "snap"
#define FILE_MAX (SNAPSHOT_HEAD_MAX + SNAPSHOT_STATE_MAX + 1)

static void snapshot_file_name(char to[SNAPSHOT_NAME_LEN + 1], const struct snapshot_key *k)
{
	unsigned char hash[HASH_BLAKE2B_LEN];

	hash_blake2b_256(k->stream.p, k->stream.len, hash);
	id_put_hex(to, hash);
	to[SNAPSHOT_HEX_LEN] = '-';
	id_put_hex(to + SNAPSHOT_HEX_LEN + 1, k->program);
	to[SNAPSHOT_NAME_LEN] = '\0';
}

/* ---- Loading a snapshot */

/*
 * Returns true if the snapshot matches the key, and the event at its version is still the event
 * after which it was taken.
 */
static bool snapshot_matches_log(struct evlog *s, const struct snapshot_head *c,
                                 const struct snapshot_key *k, uint64_t end)
{
	char program[SNAPSHOT_HEX_LEN];
	struct frame f;
	struct err ignored;

	id_put_hex(program, k->program);
	return span_is(c->stream, k->stream) && c->first == k->first && c->version >= k->first &&
	       memcmp(c->program, program, sizeof(program)) == 0 &&
	       evlog_get_version(s, k->stream, c->version, end, &f, &ignored) > 0 &&
	       f.seq == c->seq && f.time_ns == c->time_ns && f.data_crc == c->data_crc;
}

static int read_snapshot_file(struct evlog *s, const char *name, struct buf *ret, struct err *e)
{
	const int dir = store_open_subdir(s, DIR_NAME, false, e);
	const int r = dir < 0 ? -1 : untrusted_read(dir, name, FILE_MAX, ret, e);

	file_close(s->io, dir);
	return r;
}

int snapshot_load(struct evlog *s, const struct snapshot_key *k, uint32_t at_most, uint64_t end,
                  uint32_t *ret_version, struct buf *ret_state, struct err *e)
{
	char name[SNAPSHOT_NAME_LEN + 1];
	struct buf file = {0};
	struct snapshot_head h;
	struct span state;
	int r;

	snapshot_file_name(name, k);
	r = s->backend->admin->snapshots->read(s, name, &file, e);
	if (r < 0) {
		buf_done(&file);
		return e->code == ENOMEM ? -1 : 0;
	}
	if (snapshot_text_get(file.data, file.len, s->salt, &h, &state) && h.version <= at_most &&
	    snapshot_matches_log(s, &h, k, end)) {
		*ret_version = h.version;
		buf_clear(ret_state);
		buf_add(ret_state, state.p, state.len);
		r = buf_ok(ret_state, e) < 0 ? -1 : 1;
	}
	buf_done(&file);
	return r;
}

/* ---- Saving a snapshot */

static int write_snapshot_file(struct evlog *s, const char *name, struct span text, struct err *e)
{
	const int dir = store_open_subdir(s, DIR_NAME, true, e);
	const int r =
	    dir < 0 ? -1 : file_replace_unsynced(s->io, dir, name, text.p, text.len, s->mode, e);

	file_close(s->io, dir);
	return r;
}

int snapshot_save(struct evlog *s, const struct snapshot_key *k, const struct frame *at,
                  struct span state, struct err *e)
{
	struct snapshot_head h = {.version = at->version,
	                          .first = k->first,
	                          .data_crc = at->data_crc,
	                          .seq = at->seq,
	                          .time_ns = at->time_ns,
	                          .stream = k->stream};
	char name[SNAPSHOT_NAME_LEN + 1];
	struct buf b = {0};
	int r;

	if (state.len > SNAPSHOT_STATE_MAX)
		return err_set(e, EFBIG, "the state has more than %u bytes", SNAPSHOT_STATE_MAX);
	snapshot_file_name(name, k);
	id_put_hex(h.program, k->program);
	snapshot_text_put(&b, &h, state, s->salt);
	r = buf_ok(&b, e);
	if (r == 0)
		r = s->backend->admin->snapshots->write(s, name, buf_span(&b), e);
	buf_done(&b);
	return r;
}

/* ---- Listing and removing snapshots */

void snapshot_describe(struct span text, struct snapshot_info *info)
{
	struct snapshot_head h;

	if (!snapshot_text_head(text.p, text.len, &h))
		return;
	info->stream = h.stream;
	info->first = h.first;
	info->version = h.version;
	info->state_len = h.state_len;
	memcpy(info->program, h.program, sizeof(h.program));
}

static void read_snapshot_info(int dir, const char *name, char *head, size_t size,
                               struct snapshot_info *ret)
{
	struct err ignored;
	int fd = untrusted_open(&io_os, dir, name, O_RDONLY, 0, &ignored);
	struct stat st;
	ssize_t n;

	*ret = (struct snapshot_info){.name = name};
	if (fd < 0)
		return;
	n = fstat(fd, &st) == 0 ? file_read_at(&io_os, fd, head, size, 0, &ignored) : -1;
	close(fd);
	/* A longer name belongs to a temporary file that is still being written. */
	if (n < 0 || strlen(name) != SNAPSHOT_NAME_LEN)
		return;
	snapshot_describe((struct span){head, (size_t)n}, ret);
	ret->time_ns = (int64_t)st.st_mtim.tv_sec * TEXT_NS_PER_S + st.st_mtim.tv_nsec;
}

static int visit_snapshot_files(struct evlog *s, snapshot_fn *fn, void *arg, struct err *e)
{
	char head[SNAPSHOT_HEAD_MAX];
	struct snapshot_info info;
	struct buf names = {0};
	int dir = store_open_subdir(s, DIR_NAME, false, e);
	int r;

	if (dir < 0)
		return e->code == ENOENT ? 0 : -1;
	r = file_list(&io_os, dir, &names, e);
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);) {
		if (name[0] == '.')
			continue;
		read_snapshot_info(dir, name, head, sizeof(head), &info);
		r = fn(&info, arg, e);
	}
	buf_done(&names);
	file_close(s->io, dir);
	return r;
}

int snapshot_each(struct evlog *s, snapshot_fn *fn, void *arg, struct err *e)
{
	return s->backend->admin->snapshots->each(s, fn, arg, e);
}

static int remove_snapshot_file(struct evlog *s, const char *name, struct err *e)
{
	int dir = store_open_subdir(s, DIR_NAME, false, e);
	int r = 0;

	if (dir < 0)
		return e->code == ENOENT ? 0 : -1;
	if (s->io->unlinkat(dir, name) < 0 && errno != ENOENT)
		r = err_sys(e, "remove '%s'", name);
	file_close(s->io, dir);
	return r;
}

int snapshot_remove(struct evlog *s, const char *name, struct err *e)
{
	return s->backend->admin->snapshots->remove(s, name, e);
}

const struct snapshot_backend dir_snapshots = {.read = read_snapshot_file,
                                               .write = write_snapshot_file,
                                               .each = visit_snapshot_files,
                                               .remove = remove_snapshot_file};
