/*
 * stray: finds files in 'log' that have the name of a segment but are not part of the log.
 *
 * A file's name also marks the end of the previous segment, so a stray file hides valid events.  A
 * destroyed segment looks similar, but its name proves that earlier sequences were used.  A file
 * therefore counts as stray only if its own header or the previous segment contradicts its name.
 * After an incomplete write, a stray file can therefore pass for a destroyed segment.  Repair then
 * keeps all events, but writes stubs up to the sequence in the file's name.
 */
#include "evlog/segment/stray.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "os/access/untrusted.h"

struct segment_contents {
	uint64_t last; /* The sequence of the last valid frame, or 0 if there is no such frame. */
	uint64_t last_consecutive; /* The last sequence before the first missing frame. */
	bool is_growing; /* The file ends with its header or with a valid frame, not with a seal. */
};

static bool read_part(const struct evlog *s, uint64_t base, off_t offset, char *p, size_t n)
{
	struct err ignored;
	int fd = segment_open(s, &io_os, base, O_RDONLY, &ignored);
	bool is_read = fd >= 0 && file_read_at(&io_os, fd, p, n, offset, &ignored) == (ssize_t)n;

	file_close(&io_os, fd);
	return is_read;
}

/* Returns the first sequence according to the header, or 0 without a header of this store. */
static uint64_t read_header_base(const struct evlog *s, uint64_t base)
{
	char line[FRAME_HEAD_LEN];
	struct frame_head h;

	if (!read_part(s, base, 0, line, sizeof(line)) || !frame_get_head(line, sizeof(line), &h))
		return 0;
	return memcmp(h.uuid, s->uuid, sizeof(h.uuid)) == 0 ? h.base : 0;
}

static bool read_seal(const struct evlog *s, uint64_t base, struct frame_seal *ret)
{
	char line[FRAME_SEAL_LEN];
	struct stat st;

	return segment_stat(s, base, &st) && st.st_size >= FRAME_SEAL_LEN &&
	       read_part(s, base, st.st_size - FRAME_SEAL_LEN, line, sizeof(line)) &&
	       frame_get_seal(line, sizeof(line), s->salt, ret) == FRAME_OK && ret->first == base;
}

/* Returns false if the file cannot be read, which the callers of this module report themselves. */
static bool read_contents(const struct evlog *s, uint64_t base, struct segment_contents *ret)
{
	char name[SEGMENT_NAME_MAX];
	struct frame f = {.seq = base - 1};
	struct buf b = {0};
	struct err ignored;
	size_t at, end = 0;
	bool is_read;

	*ret = (struct segment_contents){.last_consecutive = base - 1};
	segment_name(name, base);
	is_read = untrusted_read(s->log_dir, name, SEGMENT_FILE_MAX, &b, &ignored) == 0;
	while ((at = find_next_valid_frame(b.data, b.len, end, f.seq, s->salt, &f)) < b.len) {
		if (f.seq == ret->last_consecutive + 1)
			ret->last_consecutive = f.seq;
		ret->last = f.seq;
		end = at + f.len;
	}
	ret->is_growing = b.len == (end > 0 ? end : FRAME_HEAD_LEN);
	buf_done(&b);
	return is_read;
}

/* Returns true if the previous segment shows that no segment can begin at `base`. */
static bool conflicts_with_previous(const struct evlog *s, uint64_t previous_base, uint64_t base,
                                    bool has_header)
{
	struct segment_contents previous, own;
	struct frame_seal seal;

	if (read_seal(s, previous_base, &seal))
		return seal.last >= base;
	if (!read_contents(s, previous_base, &previous))
		return false;
	if (previous.last_consecutive >= base)
		return true;
	/*
	 * Truncation or a misplaced block can cause the remaining signs too, so they count only
	 * against a file without any content of this store.
	 */
	return (previous.is_growing || previous.last >= base) && !has_header &&
	       read_contents(s, base, &own) && own.last == 0;
}

/* Returns true and fills in f->text if the file is stray.  The oldest file has previous_base 0. */
static bool diagnose_file(const struct evlog *s, uint64_t previous_base, struct stray_file *f)
{
	uint64_t header_base = read_header_base(s, f->base);
	char other[SEGMENT_NAME_MAX];

	if (header_base != 0 && header_base != f->base) {
		segment_name(other, header_base);
		snprintf(f->text, sizeof(f->text),
		         "the file has the header of %s; rename it if that segment is missing, or "
		         "else move it out of the store; then run 'evlog repair'",
		         other);
		return true;
	}
	if (previous_base == 0 ||
	    !conflicts_with_previous(s, previous_base, f->base, header_base != 0))
		return false;
	segment_name(other, previous_base);
	if (header_base != 0)
		snprintf(f->text, sizeof(f->text),
		         "the file overlaps %s; find the file that came from another copy of "
		         "the store and move it out of 'log'; then run 'evlog repair'",
		         other);
	else
		snprintf(f->text, sizeof(f->text),
		         "the file is not a segment of this store; move it out of the store, then "
		         "run 'evlog repair'");
	return true;
}

/* An empty stray file holds no events, so the log is complete without it. */
static bool is_empty_stray(struct evlog *s, uint64_t previous_base, uint64_t base)
{
	struct stat st;

	return segment_stat(s, base, &st) && S_ISREG(st.st_mode) && st.st_size == 0 &&
	       conflicts_with_previous(s, previous_base, base, false);
}

ssize_t stray_list_segments(struct evlog *s, uint64_t last, uint64_t **ret, struct err *e)
{
	ssize_t n = segment_list_bases(s->log_dir, ret, e), kept = 0;

	for (ssize_t i = 0; i < n && (*ret)[i] <= last; i++)
		if (kept == 0 || !is_empty_stray(s, (*ret)[kept - 1], (*ret)[i]))
			(*ret)[kept++] = (*ret)[i];
	return n < 0 ? -1 : kept;
}

static int each_in_range(struct evlog *s, uint64_t first, uint64_t last, stray_file_fn *fn,
                         void *arg, struct err *e)
{
	uint64_t *base = NULL, previous_base = 0;
	ssize_t n = stray_list_segments(s, FRAME_SEQ_MAX, &base, e), i = n - 1;
	int r = 0;

	if (n <= 0)
		return (int)n;
	/* Start at the last segment before the range, so that recovery does not open every file. */
	while (i > 0 && (base[i] >= first || read_header_base(s, base[i]) != base[i]))
		i--;
	for (; r == 0 && i < n && base[i] <= last; i++) {
		struct stray_file f = {.base = base[i]};

		if (!diagnose_file(s, previous_base, &f))
			previous_base = base[i];
		else if (base[i] >= first)
			r = fn(&f, arg, e);
	}
	free(base);
	return r;
}

int stray_each_file(struct evlog *s, stray_file_fn *fn, void *arg, struct err *e)
{
	return each_in_range(s, 1, FRAME_SEQ_MAX, fn, arg, e);
}

static int refuse_file(const struct stray_file *f, void *, struct err *e)
{
	char name[SEGMENT_NAME_MAX];

	segment_name(name, f->base);
	return err_set(e, EVLOG_DAMAGED, "cannot use 'log/%s': %s", name, f->text);
}

int stray_refuse_files(struct evlog *s, uint64_t first, uint64_t last, struct err *e)
{
	return each_in_range(s, first, last, refuse_file, NULL, e);
}

/* Other stray files are harmless to readers, which check the salt and sequence of each frame. */
static int refuse_if_overlapping(const struct stray_file *f, void *store, struct err *e)
{
	return read_header_base(store, f->base) == f->base ? refuse_file(f, NULL, e) : 0;
}

static bool ends_before_next_file(const struct evlog *s, const struct segment *g)
{
	struct frame_seal seal;

	return read_seal(s, g->base, &seal) && seal.last == g->last;
}

int stray_refuse_overlap(struct evlog *s, const struct segment *g, struct err *e)
{
	const struct segment *previous = store_find_segment(s, g->base - 1);

	if (ends_before_next_file(s, g) && (previous == NULL || ends_before_next_file(s, previous)))
		return 0;
	return each_in_range(s, 1, g->last + 1, refuse_if_overlapping, s, e);
}
