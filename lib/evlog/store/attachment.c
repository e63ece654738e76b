/*
 * attachment: keeps each attachment of a directory in the file attached/STREAM/SEQUENCE.
 * pg/pg_attachment.c is the counterpart for PostgreSQL.
 *
 * After HEADER, each piece has its position in the output (8 bytes) and its length (4 bytes), both
 * little-endian, and then its bytes.
 */
#include "evlog/store/attachment.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/le_buf.h"
#include "evlog/store/admin_backend.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"
#include "os/mount/disk_space.h"

#define DIR_NAME      "attached"
#define HEADER        "evattach1\n"
/* Attachments leave this much of the disk free, or a quarter of a small disk. */
#define RESERVE_BYTES (UINT64_C(256) << 20)
#define RESERVE_FILES UINT64_C(10000)
#define NAME_SIZE     sizeof("18446744073709551615")

int attachment_check_store(struct evlog *s, struct err *e)
{
	const struct attachment_backend *b = s->backend->admin->attachments;

	return b->check != NULL ? b->check(s, e) : 0;
}

int attachment_write(struct evlog *s, struct attachment a, enum attachment_write how,
                     const struct attachment_piece *pieces, size_t count, struct err *e)
{
	return s->backend->admin->attachments->write(s, a, how, pieces, count, e);
}

int attachment_read(struct evlog *s, struct attachment a, uint64_t from, attachment_fn *fn,
                    void *arg, struct err *e)
{
	return s->backend->admin->attachments->read(s, a, from, fn, arg, e);
}

/* ---- Writing and reading. */

/* Returns a descriptor of the stream's directory, and stores the name of the file in it. */
static int locate_attachment(const struct evlog *s, struct attachment a, bool make,
                             char ret_name[NAME_SIZE], struct err *e)
{
	const int all = store_open_subdir(s, DIR_NAME, make, e);
	const int dir = all < 0 ? -1 : store_open_dir_in(s, all, a.stream, make, e);

	snprintf(ret_name, NAME_SIZE, "%ju", (uintmax_t)a.seq);
	file_close(s->io, all);
	return dir;
}

static int append_to_file(const struct evlog *s, int dir, const char *name, struct span bytes,
                          struct err *e)
{
	const int fd = untrusted_open(s->io, dir, name, O_WRONLY, 0, e);
	off_t size = 0;
	int r;

	if (fd < 0)
		return -1;
	r = s->io->size(fd, &size) < 0 ? err_sys(e, "stat '%s'", name)
	                               : file_write_all(s->io, fd, bytes.p, bytes.len, size, e);
	/* On a full disk, the log needs the space of an incomplete piece. */
	if (r < 0 && size > 0)
		(void)s->io->ftruncate(fd, size);
	file_close(s->io, fd);
	return r;
}

static bool is_below_reserve(uint64_t used, uint64_t free, uint64_t needed, uint64_t reserve)
{
	const uint64_t quarter = (used + free) / 4;

	return quarter > 0 && free < needed + (quarter < reserve ? quarter : reserve);
}

/* A full disk would stop all writers, and even the deletions that remove attachments. */
static int check_disk_reserve(const struct evlog *s, size_t bytes, struct err *e)
{
	struct disk_space d;

	if (disk_space_read(s->path, &d, e) == 0 &&
	    (is_below_reserve(d.used, d.free, bytes, RESERVE_BYTES) ||
	     is_below_reserve(d.files_used, d.files_free, 1, RESERVE_FILES)))
		return err_set(e, ENOSPC, "the disk is almost full; remove old jobs");
	return 0;
}

static int write_attachment_file(struct evlog *s, struct attachment a, enum attachment_write how,
                                 const struct attachment_piece *pieces, size_t count, struct err *e)
{
	char name[NAME_SIZE];
	struct buf file = {0};
	int dir = -1, r = -1;

	buf_add_str(&file, how == ATTACHMENT_REPLACE ? HEADER : "");
	for (size_t i = 0; i < count; i++) {
		le_add64(&file, pieces[i].position);
		le_add_span(&file, pieces[i].bytes);
	}
	if (buf_ok(&file, e) == 0 && check_disk_reserve(s, file.len, e) == 0)
		dir = locate_attachment(s, a, true, name, e);
	if (dir >= 0)
		r = how == ATTACHMENT_REPLACE
		        ? file_replace_unsynced(s->io, dir, name, file.data, file.len, s->mode, e)
		        : append_to_file(s, dir, name, buf_span(&file), e);
	buf_done(&file);
	file_close(s->io, dir);
	return r;
}

/* The last piece may be incomplete, because it is being written or because of a power failure. */
static void visit_pieces(struct span file, uint64_t from, attachment_fn *fn, void *arg)
{
	struct le_reader r = {.p = file.p, .left = file.len};

	if (!span_is(le_read_bytes(&r, strlen(HEADER)), span_str(HEADER)))
		return;
	for (;;) {
		struct attachment_piece piece = {.position = le_read64(&r)};

		piece.bytes = le_read_span(&r, ATTACHMENT_BYTES_MAX);
		if (r.failed || piece.position > INT64_MAX)
			return;
		if (piece.position + piece.bytes.len > from)
			fn(&piece, arg);
	}
}

static int read_attachment_file(struct evlog *s, struct attachment a, uint64_t from,
                                attachment_fn *fn, void *arg, struct err *e)
{
	char name[NAME_SIZE];
	const int dir = locate_attachment(s, a, false, name, e);
	struct buf file = {0};
	const int r = dir < 0 ? -1 : untrusted_read(dir, name, ATTACHMENT_BYTES_MAX, &file, e);

	file_close(s->io, dir);
	if (r == 0)
		visit_pieces(buf_span(&file), from, fn, arg);
	buf_done(&file);
	return r < 0 && e->code != ENOENT ? -1 : 0;
}

/* ---- Removing. */

/* Returns the sequence in the name of an attachment or of its temporary file, or else 0. */
static uint64_t parse_file_name(const char *name)
{
	const char *end = name + strspn(name, "0123456789");

	return *end == '\0' || strncmp(end, ".tmp.", strlen(".tmp.")) == 0
	           ? strtoull(name, NULL, 10)
	           : 0;
}

/* Removes the attachments of the stream's events before a sequence. */
static int remove_stream_files(const struct evlog *s, int all, const char *stream, uint64_t before,
                               struct err *e)
{
	const int dir = stream[0] == '.' ? -1 : untrusted_open_dir(s->io, all, stream, e);
	struct buf names = {0};
	int r;

	if (dir < 0)
		return 0;
	r = file_list(&io_os, dir, &names, e);
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (parse_file_name(name) > 0 && parse_file_name(name) < before &&
		    s->io->unlinkat(dir, name) < 0 && errno != ENOENT)
			r = err_sys(e, "remove '" DIR_NAME "/%s/%s'", stream, name);
	buf_done(&names);
	file_close(s->io, dir);
	(void)unlinkat(all, stream, AT_REMOVEDIR);
	return r;
}

void dir_remove_attachments(const struct evlog *s, struct span stream, uint64_t before)
{
	char name[FRAME_NAME_MAX + 1];
	struct err ignored;
	const int all = store_open_subdir(s, DIR_NAME, false, &ignored);

	snprintf(name, sizeof(name), "%.*s", (int)stream.len, stream.p);
	if (all >= 0 && strchr(name, '/') == NULL)
		(void)remove_stream_files(s, all, name, before, &ignored);
	file_close(s->io, all);
}

/* Returns the sequence before which the stream shows no events.  A damaged stream gets 0. */
static uint64_t find_first_shown(struct evlog *s, struct span stream)
{
	const uint64_t end = evlog_durable(s);
	struct seqs seqs = {0};
	uint64_t first = end + 1;
	struct err e;

	if (evlog_stream_seqs(s, stream, 0, UINT32_MAX, end, &seqs, &e) < 0)
		first = e.code == EVLOG_DELETED ? first : 0;
	else if (seqs.len > 0)
		first = seqs.v[0];
	free(seqs.v);
	return first;
}

static int sweep_attachment_files(struct evlog *s, struct err *e)
{
	const int all = store_open_subdir(s, DIR_NAME, false, e);
	struct buf streams = {0};
	int r;

	if (all < 0)
		return e->code == ENOENT ? 0 : -1;
	r = file_list(&io_os, all, &streams, e);
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&streams), &name);)
		r = remove_stream_files(s, all, name, find_first_shown(s, span_str(name)), e);
	buf_done(&streams);
	file_close(s->io, all);
	return r;
}

const struct attachment_backend dir_attachments = {
    .write = write_attachment_file, .read = read_attachment_file, .sweep = sweep_attachment_files};
