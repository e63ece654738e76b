/*
 * stray: finds files in 'log' that have the name of a segment but are not part of the log.
 *
 * A destroyed segment looks like such a file, but its name proves that earlier sequences were used.
 * A file therefore counts as stray only if it has no content of this store, and the segment before
 * it shows that no segment can begin there.
 */
#include "evlog/admin/stray.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "evlog/store/store_impl.h"
#include "os/untrusted.h"

struct segment_contents {
	uint64_t last;   /* The sequence of the last valid frame, or 0 if there is no such frame. */
	bool is_growing; /* The file ends with its header or with a valid frame, not with a seal. */
};

static bool has_own_header(const struct evlog *s, uint64_t base)
{
	char line[FRAME_HEAD_LEN];
	struct err ignored;
	int fd = segment_open(s, &io_os, base, O_RDONLY, &ignored);
	ssize_t n = fd < 0 ? -1 : file_read_at(&io_os, fd, line, sizeof(line), 0, &ignored);
	struct frame_head h;

	file_close(&io_os, fd);
	return n > 0 && segment_parse_header(s, base, line, (size_t)n, &h);
}

/* Returns false if the file cannot be read, which verify and repair report by themselves. */
static bool read_contents(const struct evlog *s, uint64_t base, struct segment_contents *ret)
{
	char name[SEGMENT_NAME_MAX];
	struct frame f = {.seq = base - 1};
	struct buf b = {0};
	struct err ignored;
	size_t at, end = 0;
	bool is_read;

	*ret = (struct segment_contents){0};
	segment_name(name, base);
	is_read = untrusted_read(s->log_dir, name, SEGMENT_FILE_MAX, &b, &ignored) == 0;
	while ((at = find_next_valid_frame(b.data, b.len, end, f.seq, s->salt, &f)) < b.len) {
		ret->last = f.seq;
		end = at + f.len;
	}
	ret->is_growing = b.len == (end > 0 ? end : FRAME_HEAD_LEN);
	buf_done(&b);
	return is_read;
}

static bool is_stray(const struct evlog *s, uint64_t previous_base, uint64_t base)
{
	struct segment_contents previous, own;

	return !has_own_header(s, base) && read_contents(s, base, &own) && own.last == 0 &&
	       read_contents(s, previous_base, &previous) &&
	       (previous.is_growing || previous.last >= base);
}

int evlog_each_stray_file(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	uint64_t *base = NULL;
	ssize_t n = segment_list_bases(s->log_dir, &base, e);
	int r = n < 0 ? -1 : 0;

	for (ssize_t i = 1, previous = 0; r == 0 && i < n; i++) {
		struct finding f = {.kind = FINDING_DAMAGE};

		if (!is_stray(s, base[previous], base[i])) {
			previous = i;
			continue;
		}
		segment_path(f.where.file, sizeof(f.where.file), base[i]);
		snprintf(f.text, sizeof(f.text),
		         "the file is not a segment of this store; move it out of the store, then "
		         "run 'evlog repair'");
		r = fn(&f, arg, e);
	}
	free(base);
	return r;
}
