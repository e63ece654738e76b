#include "dcache/archive.h"

#include <errno.h>

#include "os/fast_hash.h"
#include "os/file.h"
#include "os/proc/sig.h"

#define PIECE_SIZE ((size_t)128 * 1024)

int cache_archive_add(struct cache_archive *a, struct span data, struct err *e)
{
	if (data.len == 0)
		return 0;
	if (a->size == 0) {
		sig_survive_file_limit();
		a->fd = file_open_unnamed(".", e);
		if (a->fd < 0)
			return -1;
	}
	a->size += data.len;
	if (file_write_all(&io_os, a->fd, data.p, data.len, (off_t)(a->size - data.len), e) == 0)
		return 0;
	cache_archive_close(a);
	return err_wrap(e, "keep the archive in the current directory");
}

void cache_archive_close(struct cache_archive *a)
{
	if (a->size > 0)
		file_close_and_clear(&a->fd);
	a->at = a->size = 0;
}

int cache_archive_each(const struct cache_archive *a,
                       int (*each)(void *arg, struct span piece, struct err *e), void *arg,
                       struct err *e)
{
	struct buf piece = {0};
	int r = a->size > 0 && buf_reserve(&piece, PIECE_SIZE) == NULL ? buf_ok(&piece, e) : 0;

	for (uint64_t done = 0; r == 0 && done < a->size; done += piece.len) {
		piece.len = a->size - done < PIECE_SIZE ? (size_t)(a->size - done) : PIECE_SIZE;
		if (file_read_at(&io_os, a->fd, piece.data, piece.len, (off_t)(a->at + done), e) !=
		    (ssize_t)piece.len)
			r = err_set(e, EIO, "the archive cannot be read");
		else
			r = each(arg, buf_span(&piece), e);
	}
	buf_done(&piece);
	return r;
}

static int hash_archive_piece(void *hash, struct span piece, struct err *)
{
	hash_blake2b_update(hash, piece.p, piece.len);
	return 0;
}

int cache_archive_verify(const struct cache_archive *a, const struct result_archive *expected,
                         struct err *e)
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	struct hash_blake2b hash;

	fast_hash_enable_for(a->size);
	hash_blake2b_init(&hash);
	if (cache_archive_each(a, hash_archive_piece, &hash, e) < 0)
		return -1;
	hash_blake2b_final(&hash, sum);
	if (a->size == expected->size && memcmp(sum, expected->sum, sizeof(sum)) == 0)
		return 0;
	return err_set(e, EBADMSG, "the cached result is damaged");
}

static int append_archive_piece(void *blob, struct span piece, struct err *e)
{
	buf_add(blob, piece.p, piece.len);
	return buf_ok(blob, e);
}

int cache_archive_join(struct buf *blob, const struct cache_archive *a, struct err *e)
{
	if (blob->len + a->size > RESULT_BLOB_MAX)
		return err_set(e, EMSGSIZE,
		               "the result has more than %u MiB; use a directory, "
		               "chordd:// or s3://",
		               RESULT_OUTPUT_MAX >> 20);
	return cache_archive_each(a, append_archive_piece, blob, e);
}

int cache_archive_split(struct buf *blob, struct cache_archive *ret, struct err *e)
{
	const size_t len = result_blob_len(buf_span(blob));
	struct span rest = buf_span(blob);

	if (len >= blob->len)
		return 0;
	blob->len = span_take(&rest, len).len;
	return ret->is_wanted(ret->arg, buf_span(blob)) ? cache_archive_add(ret, rest, e) : 0;
}
