#include "sagarun/call/context_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/file.h"
#include "os/file_gradual.h"
#include "os/proc/proc_fs.h"
#include "sagarun/call/call.h"

/*
 * Other users may read the file if a command passes them its descriptor.  The permissions of the
 * directory keep everyone else out.
 */
#define MODE 0644

#define CHUNK_SIZE (1u << 20) /* Bytes that are written at once. */

/* The text that closes the object of steps and the whole context. */
static const char end[] = "}}\n";
#define END_LEN ((off_t)sizeof(end) - 1)

static struct call_context journal_call_context(const struct saga_journal *j)
{
	return (struct call_context){.id = span_str(j->id),
	                             .def = j->def,
	                             .params = {j->params.data, j->params.len},
	                             .outputs = j->outputs};
}

/* ---- Descriptors. */

static int reopen_context_fd(int fd, int flags, struct err *e)
{
	return file_open(&io_os, AT_FDCWD, proc_own_fd_path(fd).text, flags, 0, e);
}

/*
 * Creates a file in memory.  It is reopened because the kernel does not count the descriptor from
 * memfd_create() as open for writing, which the lease check relies on.
 */
static int create_memory_context(struct err *e)
{
	int first = memfd_create("shoal", MFD_CLOEXEC);
	int fd;

	if (first < 0)
		return err_sys(e, "make a file in memory");
	fd = reopen_context_fd(first, O_RDWR, e);
	close(first);
	return fd;
}

void context_file_close(struct context_file *c)
{
	file_close(&io_os, c->fd);
	c->fd = -1;
}

/* ---- Writing. */

static int write_context_chunk(int fd, struct buf *piece, off_t *at, struct err *e)
{
	if (buf_ok(piece, e) < 0 || file_write_all(&io_os, fd, piece->data, piece->len, *at, e) < 0)
		return -1;
	*at += (off_t)piece->len;
	buf_clear(piece);
	return 0;
}

/* Returns true if `step` is entitled to see the output of step `of`. */
static bool is_output_visible(const struct saga_journal *j, size_t of, size_t step)
{
	return step >= j->def->count || of == step || saga_def_precedes(j->def, of, step);
}

/*
 * Appends the outputs that `step` may see, starting at index `from` of the journal's output order,
 * and updates *size.
 */
static int append_context_outputs(int fd, off_t *size, const struct saga_journal *j, size_t from,
                                  size_t step, struct err *e)
{
	const struct call_context x = journal_call_context(j);
	off_t at = *size - END_LEN;
	struct buf piece = {0};
	char last = '{';
	int r = file_read_at(&io_os, fd, &last, 1, at - 1, e) < 0 ? -1 : 0;

	for (size_t i = from; r == 0 && i < j->output_count; i++) {
		if (!is_output_visible(j, j->output_order[i], step))
			continue;
		if (last != '{')
			buf_add_char(&piece, ',');
		last = '}';
		call_put_output(&piece, &x, j->output_order[i]);
		if (piece.len >= CHUNK_SIZE)
			r = write_context_chunk(fd, &piece, &at, e);
	}
	buf_add_str(&piece, end);
	if (r == 0)
		r = write_context_chunk(fd, &piece, &at, e);
	buf_done(&piece);
	*size = at;
	return r;
}

/* Writes a new context with the outputs that `step` may see. */
static int write_new_context(int fd, off_t *size, const struct saga_journal *j, size_t step,
                             struct err *e)
{
	const struct call_context x = journal_call_context(j);
	struct buf head = {0};
	int r;

	call_put_context_head(&head, &x);
	buf_add_str(&head, end);
	*size = 0;
	r = write_context_chunk(fd, &head, size, e);
	buf_done(&head);
	return r < 0 ? -1 : append_context_outputs(fd, size, j, 0, step, e);
}

static int create_context_file(const struct context_file *c, struct err *e)
{
	return c->dir < 0 ? create_memory_context(e)
	                  : file_open_new(&io_os, c->dir, c->name, MODE, e);
}

static int rebuild_context_file(struct context_file *c, const struct saga_journal *j, struct err *e)
{
	context_file_close(c);
	c->fd = create_context_file(c, e);
	if (c->fd < 0 || write_new_context(c->fd, &c->size, j, SAGA_NO_STEP, e) < 0)
		return -1;
	c->count = j->output_count;
	c->replaced_count = j->outputs_replaced;
	return 0;
}

/* Switches to a copy of the file, because a command still has the original open. */
static int switch_to_context_copy(struct context_file *c, struct err *e)
{
	struct buf piece = {0};
	int fd = create_context_file(c, e);
	int r = fd < 0 ? -1 : 0;

	for (off_t at = 0; r == 0 && at < c->size;) {
		size_t left = (size_t)(c->size - at);
		size_t n = left < CHUNK_SIZE ? left : CHUNK_SIZE;
		char *to = buf_reserve(&piece, n);

		r = to == NULL ? buf_ok(&piece, e) : 0;
		if (r == 0 && file_read_at(&io_os, c->fd, to, n, at, e) != (ssize_t)n)
			r = err_set(e, EIO, "the file with the outputs of steps is truncated");
		piece.len = r == 0 ? n : 0;
		if (r == 0)
			r = write_context_chunk(fd, &piece, &at, e);
	}
	buf_done(&piece);
	if (r < 0) {
		file_close(&io_os, fd);
		return -1;
	}
	context_file_close(c);
	c->fd = fd;
	return 0;
}

static int append_new_outputs(struct context_file *c, const struct saga_journal *j, struct err *e)
{
	if (append_context_outputs(c->fd, &c->size, j, c->count, SAGA_NO_STEP, e) < 0)
		return -1;
	c->count = j->output_count;
	return 0;
}

/* ---- Opening the file for a command. */

static bool needs_newer_outputs(const struct context_file *c, const struct saga_journal *j,
                                size_t step)
{
	for (size_t i = c->count; i < j->output_count; i++)
		if (is_output_visible(j, j->output_order[i], step))
			return true;
	return false;
}

/* Builds a separate file for one step, because parallel steps are still using the shared file. */
static int open_separate_context(const struct saga_journal *j, size_t step, struct err *e)
{
	int fd = create_memory_context(e);
	off_t size;
	int own = -1;

	if (fd >= 0 && write_new_context(fd, &size, j, step, e) == 0)
		own = reopen_context_fd(fd, O_RDONLY, e);
	file_close(&io_os, fd);
	return own;
}

int context_file_open(struct context_file *c, const struct saga_journal *j, size_t step,
                      struct err *e)
{
	int r = 0;

	if (c->fd < 0 || c->replaced_count != j->outputs_replaced) {
		r = rebuild_context_file(c, j, e);
	} else if (c->count < j->output_count) {
		bool alone = file_is_only_open_here(c->fd);

		if (!alone && !needs_newer_outputs(c, j, step))
			return reopen_context_fd(c->fd, O_RDONLY, e);
		if (!alone && j->def->before != NULL)
			return open_separate_context(j, step, e);
		if (!alone)
			r = switch_to_context_copy(c, e);
		if (r == 0)
			r = append_new_outputs(c, j, e);
	}
	if (r < 0)
		context_file_close(c); /* The file may be partly written. */
	return r < 0 ? -1 : reopen_context_fd(c->fd, O_RDONLY, e);
}

/* ---- Passing the file from one process to the next. */

static struct timespec context_mtime_stamp(const struct saga_journal *j, off_t size)
{
	return (struct timespec){.tv_sec = (time_t)j->next, .tv_nsec = size % 1000000000};
}

bool context_file_reuse(struct context_file *c, const struct saga_journal *j)
{
	struct err ignored;
	struct timespec time;
	struct stat st;

	context_file_close(c);
	c->fd = untrusted_open(&io_os, c->dir, c->name, O_RDWR, 0, &ignored);
	if (c->fd < 0 || fstat(c->fd, &st) < 0)
		st.st_size = 0;
	time = context_mtime_stamp(j, st.st_size);
	if (st.st_size > END_LEN && st.st_mtim.tv_sec == time.tv_sec &&
	    st.st_mtim.tv_nsec == time.tv_nsec) {
		c->size = st.st_size;
		c->count = j->output_count;
		c->replaced_count = j->outputs_replaced;
		return true;
	}
	context_file_close(c);
	return false;
}

void context_file_save(struct context_file *c, const struct saga_journal *j)
{
	struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
	struct err ignored;
	int r = 0;

	if (c->fd < 0)
		return;
	if (c->count < j->output_count && !file_is_only_open_here(c->fd))
		r = switch_to_context_copy(c, &ignored);
	if (r == 0 && c->count < j->output_count)
		r = append_new_outputs(c, j, &ignored);
	times[1] = context_mtime_stamp(j, c->size);
	if (r < 0 || futimens(c->fd, times) < 0)
		(void)io_os.unlinkat(c->dir, c->name);
	context_file_close(c);
}

size_t context_file_total_size(const struct context_file *c, const struct saga_journal *j)
{
	size_t n = c->fd >= 0 ? (size_t)c->size : 0;

	for (size_t i = c->fd >= 0 ? c->count : 0; i < j->output_count; i++)
		n += j->outputs[j->output_order[i]].len;
	return n;
}
