/* output_scan: hashes the files in the outputs, each with its type and permissions. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "command.h"
#include "contents.h"
#include "os/access/untrusted.h"
#include "os/fast_hash.h"
#include "outputs.h"

#define CHUNK 131072

struct output_reader {
	struct tree_walk walk;
	const struct contents_walk *streams;
	const struct file_table *earlier;
	struct output_scan *scan;
	struct file_table *files;
};

static void search_for_scope_texts(struct output_scan *scan, const char *data, size_t len)
{
	for (enum result_scope s = scan->scope + 1; scan->texts != NULL && s < SCOPE_COUNT; s++)
		for (const char *text = NULL; span_next_name(buf_span(&scan->texts->of[s]), &text);)
			if (memmem(data, len, text, strlen(text)) != NULL)
				scan->scope = s;
}

/* Hashes a file until its end or the offset `end`.  A text of a scope may span two reads. */
static int hash_output_data(struct output_reader *s, int fd, off_t end, struct hash_blake2b *h)
{
	static char data[PATH_MAX + CHUNK];
	size_t kept = 0;

	for (off_t at = 0; at < end;) {
		const size_t wanted = end - at < CHUNK ? (size_t)(end - at) : CHUNK;
		const ssize_t n = file_read_at(&io_os, fd, data + kept, wanted, at, &s->walk.error);
		const size_t len = kept + (size_t)n;

		if (n <= 0)
			return (int)n;
		hash_blake2b_update(h, data + kept, (size_t)n);
		search_for_scope_texts(s->scan, data, len);
		renew_lease_if_due(s->scan->lease);
		at += n;
		kept = len < PATH_MAX ? len : PATH_MAX;
		memmove(data, data + len - kept, kept);
	}
	return 0;
}

/* Of a regular file, only the first st->st_size bytes count. */
static int hash_output(struct output_reader *s, int parent, const char *name, const struct stat *st,
                       unsigned char ret[HASH_BLAKE2B_LEN])
{
	/* A restore that runs at the same time makes each directory writable for a moment. */
	const mode_t mode = st->st_mode | (S_ISDIR(st->st_mode) ? S_IWUSR : 0);
	const unsigned char head[] = {S_ISDIR(mode)   ? 'd'
	                              : S_ISLNK(mode) ? 'l'
	                                              : '-',
	                              mode >> 6 & 7, mode >> 3 & 7, mode & 7};
	struct hash_blake2b h;
	int r = 0;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, head, sizeof(head));
	if (S_ISLNK(mode)) {
		char text[PATH_MAX];
		const ssize_t len = readlinkat(parent, name, text, sizeof(text));

		if (len < 0)
			return err_sys(&s->walk.error, "read the link '%s'", name);
		hash_blake2b_update(&h, text, (size_t)len);
		search_for_scope_texts(s->scan, text, (size_t)len);
	} else if (S_ISREG(mode)) {
		const int fd = untrusted_open(&io_os, parent, name, O_RDONLY, 0, &s->walk.error);

		r = fd < 0 ? -1 : hash_output_data(s, fd, st->st_size, &h);
		file_close(&io_os, fd);
	}
	hash_blake2b_final(&h, ret);
	return r;
}

static bool begins_with_old_contents(struct output_reader *s, int parent, const char *name,
                                     struct stat st, const struct file_record *old)
{
	unsigned char sum[HASH_BLAKE2B_LEN];

	if (!S_ISREG(st.st_mode) || old->size == 0 || old->size >= st.st_size)
		return false;
	st.st_size = old->size;
	return hash_output(s, parent, name, &st, sum) == 0 &&
	       memcmp(sum, old->sum, sizeof(sum)) == 0;
}

static enum walk_step add_output_file(struct tree_walk *w, int parent, const char *name,
                                      const struct stat *st)
{
	struct output_reader *s = (struct output_reader *)w;
	const struct file_record old = file_table_find(s->earlier, w->path.data);
	struct file_record record = old;

	renew_lease_if_due(s->scan->lease);
	if (contents_is_own_output(s->streams, st)) {
		s->scan->has_own_stream = true;
		return WALK_SKIP;
	}
	record.kind = S_ISDIR(st->st_mode) ? OUTPUT_DIRECTORY : 0;
	if (file_record_update(&record, st)) {
		search_for_scope_texts(s->scan, name, strlen(name));
		if (hash_output(s, parent, name, st, record.sum) < 0)
			return WALK_STOP;
	}
	s->scan->has_appended |= begins_with_old_contents(s, parent, name, *st, &old);
	file_table_add(s->files, w->path.data, &record);
	return WALK_ENTER;
}

int outputs_scan(const struct output_list *list, struct output_scan *scan, struct file_table *ret,
                 struct err *e)
{
	struct contents_walk streams = {0};
	struct output_reader s = {.streams = &streams,
	                          .walk.visit = add_output_file,
	                          .earlier = &list->files,
	                          .scan = scan,
	                          .files = ret};
	int r = 0;

	fast_hash_enable_for(UINT64_MAX);
	contents_begin(&streams);
	for (size_t i = 0; r == 0 && i < list->count; i++) {
		const char *path = list->path[i], *name;
		const int parent =
		    output_open_parent(scan->root, path, false, &name, &s.walk.error);

		buf_clear(&s.walk.path);
		buf_add(&s.walk.path, path, (size_t)(name - 1 - path));
		if (parent >= 0 ? walk_tree(&s.walk, parent, name) < 0
		                : s.walk.error.code != ENOENT)
			r = err_set(e, EIO, "--output '%s': %s", path + 2, s.walk.error.msg);
		file_close(&io_os, parent);
	}
	buf_done(&s.walk.path);
	file_table_index(ret);
	return r;
}
