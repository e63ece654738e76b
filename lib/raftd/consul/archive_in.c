/* archive_in: reads and verifies a backup archive. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

#include "base/json/json.h"
#include "raftd/consul/archive_impl.h"

/*
 * Size limit for meta.json and SHA256SUMS, which are kept in memory until the end.  Consul's
 * versions of them have a few hundred bytes.
 */
#define TEXT_MAX (64u << 10)

struct consul_archive_in {
	struct gzip_in *gzip;
	gzip_sink *state;
	void *arg;
	size_t have; /* Bytes of the current header received so far. */
	struct tar_header header;
	enum archive_file file; /* The file that is being read, or FILE_COUNT between files. */
	uint64_t left;          /* Bytes of the current file that remain. */
	size_t padding;
	struct hash_sha256 hash;
	bool is_done;
	uint64_t state_size;
	struct file_in {
		bool seen;
		struct buf text; /* The file's contents.  Not kept for state.bin. */
		unsigned char sum[HASH_SHA256_LEN];
	} files[FILE_COUNT];
};

static int invalid_archive_error(struct err *e, const char *what)
{
	return err_set(e, EBADMSG, "snapshot: %s", what);
}

/* ---- Tar headers */

static int parse_tar_octal(const char *p, size_t n, uint64_t *ret)
{
	uint64_t v = 0;

	while (n > 0 && *p == ' ')
		p++, n--;
	for (; n > 0 && *p >= '0' && *p <= '7'; p++, n--) {
		if (v >> 61 != 0)
			return -1;
		v = v << 3 | (uint64_t)(*p - '0');
	}
	*ret = v;
	return n == 0 || *p == '\0' || *p == ' ' ? 0 : -1;
}

static int parse_tar_size(const char size[12], uint64_t *ret)
{
	if ((unsigned char)size[0] != 0x80)
		return parse_tar_octal(size, 12, ret);
	*ret = 0;
	for (int i = 4; i < 12; i++)
		*ret = *ret << 8 | (unsigned char)size[i];
	return size[1] == 0 && size[2] == 0 && size[3] == 0 ? 0 : -1;
}

static enum archive_file file_by_name(const struct tar_header *h)
{
	const char *name = h->name;
	size_t n = strnlen(name, sizeof(h->name));
	int f = FILE_META;

	/* Accept the "./" prefix that `tar c .` produces. */
	if (n > 2 && memcmp(name, "./", 2) == 0) {
		name += 2;
		n -= 2;
	}
	while (f < FILE_COUNT && (n != strlen(archive_name((enum archive_file)f)) ||
	                          memcmp(name, archive_name((enum archive_file)f), n) != 0))
		f++;
	return (enum archive_file)f;
}

static int parse_tar_header(struct consul_archive_in *a, struct err *e)
{
	static const struct tar_header zeros;
	const struct tar_header *h = &a->header;
	uint64_t sum;

	a->have = 0;
	if (memcmp(h, &zeros, sizeof(*h)) == 0) {
		a->is_done = true;
		return 0;
	}
	if (parse_tar_octal(h->sum, sizeof(h->sum), &sum) < 0 || sum != tar_header_checksum(h) ||
	    parse_tar_size(h->size, &a->left) < 0)
		return invalid_archive_error(e, "not a tar archive, or damaged");
	a->file = file_by_name(h);
	if (a->file == FILE_COUNT || (h->type != '0' && h->type != '\0'))
		return err_set(e, EBADMSG, "snapshot: unexpected file '%.100s' in the archive",
		               h->name);
	if (a->files[a->file].seen)
		return invalid_archive_error(e, "a file appears twice in the archive");
	if (a->file != FILE_STATE && a->left > TEXT_MAX)
		return invalid_archive_error(e, "a file is too large");
	a->files[a->file].seen = true;
	a->padding = tar_padding(a->left);
	a->state_size = a->file == FILE_STATE ? a->left : a->state_size;
	hash_sha256_init(&a->hash);
	return 0;
}

/* ---- File contents */

static int consume_tar_file_data(struct consul_archive_in *a, const char *p, size_t n,
                                 struct err *e)
{
	struct file_in *f = &a->files[a->file];

	hash_sha256_update(&a->hash, p, n);
	a->left -= n;
	if (a->file == FILE_STATE)
		return a->state(a->arg, p, n, e);
	buf_add(&f->text, p, n);
	return buf_ok(&f->text, e);
}

static size_t clamp_to_remaining(size_t n, uint64_t left)
{
	return left < n ? (size_t)left : n;
}

/*
 * Consumes the next run of header bytes, file data or padding.  Returns the number of bytes
 * consumed, or -1 on error.
 */
static ssize_t consume_tar_part(struct consul_archive_in *a, const char *p, size_t n, struct err *e)
{
	size_t consumed;

	if (a->file == FILE_COUNT && a->padding > 0) {
		consumed = clamp_to_remaining(n, a->padding);
		a->padding -= consumed;
		return (ssize_t)consumed;
	}
	if (a->file == FILE_COUNT) {
		consumed = clamp_to_remaining(n, TAR_BLOCK - a->have);
		memcpy((char *)&a->header + a->have, p, consumed);
		a->have += consumed;
		if (a->have == TAR_BLOCK && parse_tar_header(a, e) < 0)
			return -1;
	} else {
		consumed = clamp_to_remaining(n, a->left);
		if (consume_tar_file_data(a, p, consumed, e) < 0)
			return -1;
	}
	if (a->file != FILE_COUNT && a->left == 0) {
		hash_sha256_final(&a->hash, a->files[a->file].sum);
		a->file = FILE_COUNT;
	}
	return (ssize_t)consumed;
}

static int consume_tar_bytes(void *arg, const char *p, size_t n, struct err *e)
{
	struct consul_archive_in *a = arg;

	while (n > 0 && !a->is_done) {
		ssize_t consumed = consume_tar_part(a, p, n, e);

		if (consumed < 0)
			return -1;
		p += consumed;
		n -= (size_t)consumed;
	}
	/* Only zeros may follow the end marker; tar pads its last record with them. */
	for (size_t i = 0; i < n; i++)
		if (p[i] != '\0')
			return invalid_archive_error(
			    e, "unexpected data after the end of the archive");
	return 0;
}

struct consul_archive_in *consul_archive_open(gzip_sink *state, void *arg)
{
	struct consul_archive_in *a = calloc(1, sizeof(*a));

	if (a == NULL)
		return NULL;
	a->gzip = gzip_in_new(consume_tar_bytes, a);
	if (a->gzip == NULL) {
		free(a);
		return NULL;
	}
	a->state = state;
	a->arg = arg;
	a->file = FILE_COUNT;
	return a;
}

void consul_archive_free(struct consul_archive_in *a)
{
	if (a == NULL)
		return;
	gzip_in_free(a->gzip);
	for (int f = 0; f < FILE_COUNT; f++)
		buf_done(&a->files[f].text);
	free(a);
}

int consul_archive_feed(struct consul_archive_in *a, const char *p, size_t n, struct err *e)
{
	return gzip_decompress(a->gzip, p, n, e);
}

/* ---- Final checks */

static int verify_archive_checksums(struct consul_archive_in *a, struct err *e)
{
	const struct buf *sums = &a->files[FILE_SUMS].text;
	struct buf line = {0};
	int r = 0;

	for (int f = FILE_META; f <= FILE_STATE && r == 0; f++) {
		buf_clear(&line);
		archive_put_sum(&line, (enum archive_file)f, a->files[f].sum);
		r = buf_ok(&line, e);
		if (r == 0 && memmem(sums->data, sums->len, line.data, line.len) == NULL)
			r = err_set(e, EBADMSG, "snapshot: the checksum of '%s' is wrong",
			            archive_name((enum archive_file)f));
	}
	buf_done(&line);
	return r;
}

static int parse_archive_meta(const struct consul_archive_in *a, struct consul_archive_meta *ret,
                              struct err *e)
{
	const struct buf *text = &a->files[FILE_META].text;
	struct json_doc doc;
	const struct json_value *index;
	const struct json_value *term;

	*ret = (struct consul_archive_meta){.size = a->state_size};
	if (json_scan(text->data, text->len, &doc, e) < 0)
		return err_wrap(e, "snapshot: meta.json");
	index = json_find(&doc, "Index");
	term = json_find(&doc, "Term");
	if (index == NULL || term == NULL || json_get_u64(index, &ret->index, e) < 0 ||
	    json_get_u64(term, &ret->term, e) < 0)
		return invalid_archive_error(e, "meta.json has no Index or no Term");
	return 0;
}

int consul_archive_check(struct consul_archive_in *a, struct consul_archive_meta *ret,
                         struct err *e)
{
	struct consul_archive_meta meta;

	if (gzip_check_end(a->gzip, e) < 0)
		return err_wrap(e, "snapshot");
	for (int f = 0; f < FILE_COUNT; f++)
		if (!a->files[f].seen)
			return err_set(e, EBADMSG, "snapshot: '%s' is missing",
			               archive_name((enum archive_file)f));
	if (!a->is_done)
		return invalid_archive_error(e, "the archive is truncated");
	if (verify_archive_checksums(a, e) < 0)
		return -1;
	return parse_archive_meta(a, ret != NULL ? ret : &meta, e);
}
