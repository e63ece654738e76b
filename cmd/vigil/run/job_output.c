#include "run/job_output.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container_of.h"
#include "base/utf8_cut.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_group.h"
#include "os/wait.h"
#include "vigil/run/output_mask.h"
#include "vigil/run/run_record.h"

#define GROUP_POLL_MS 10
#define TAIL_MAX      (RECORD_OUTPUT_MAX + MASK_CONTEXT)

static void track_last_line(struct job_output *o, struct span data)
{
	for (const char *c = data.p; c < data.p + data.len; c++) {
		o->has_line_ended |= *c == '\n';
		if (o->has_line_ended && (*c == '\n' || *c == '\r' || *c == ' ' || *c == '\t'))
			continue;
		if (o->has_line_ended)
			o->line_len = 0;
		o->has_line_ended = false;
		if (o->line_len < sizeof(o->line))
			o->line[o->line_len++] = *c;
	}
}

static void append_to_output_tail(struct relay *r, enum relay_index index, struct span data)
{
	struct job_output *o = container_of(r, struct job_output, relay);

	if (index == RELAY_OUT && !r->joins && data.len > 0)
		track_last_line(o, data);
	if (!o->keeps_tail)
		return;
	if (o->tail.len > (size_t)2 * TAIL_MAX)
		buf_consume(&o->tail, o->tail.len - TAIL_MAX);
	buf_add(&o->tail, data.p, data.len);
}

static off_t find_write_offset(int fd)
{
	const int flags = fcntl(fd, F_GETFL);
	struct stat st;

	if (flags >= 0 && (flags & O_APPEND) != 0 && fstat(fd, &st) == 0)
		return st.st_size;
	return lseek(fd, 0, SEEK_CUR);
}

int job_output_open(struct job_output *o, bool keep, bool needs_number, struct err *e)
{
	const bool is_joined = relay_is_same_target(STDOUT_FILENO, STDERR_FILENO);

	*o =
	    (struct job_output){.relay = {.joins = !needs_number, .on_data = append_to_output_tail},
	                        .start = -1,
	                        .keeps_tail = keep,
	                        .has_line_ended = true};
	if (needs_number)
		o->relay.stream[RELAY_OUT] = (struct relay_stream){
		    .mode = RELAY_PASS,
		    .to = relay_target_of(STDOUT_FILENO) == RELAY_TO_TERMINAL ? STDOUT_FILENO : -1};
	for (int i = needs_number ? RELAY_ERR : RELAY_OUT; i < RELAY_STREAMS; i++) {
		const int fd = STDOUT_FILENO + i;
		const enum relay_target target = relay_target_of(fd);

		o->relay.stream[i].to = fd;
		if (!keep || (i == RELAY_OUT && !is_joined))
			continue;
		if (target == RELAY_TO_PIPE || target == RELAY_TO_OTHER)
			o->relay.stream[i].mode = RELAY_PASS;
		if (target == RELAY_TO_FILE && i == RELAY_ERR)
			o->start = find_write_offset(fd);
	}
	return relay_open(&o->relay, e);
}

/*
 * Appends to `tail` the end of what the command has written directly to the file `to`, from offset
 * `start` on.
 */
static void read_output_file_tail(struct buf *tail, int to, off_t start)
{
	struct err ignored;
	struct stat st;
	off_t from;
	ssize_t got;
	char *room;
	int fd;

	/* Check the size before opening the file, because the first access to /proc is slow. */
	if (fstat(to, &st) < 0 || st.st_size <= start)
		return;
	fd = proc_reopen(to, O_RDONLY);
	/*
	 * The output file that cron gives to a user's job belongs to root, so it cannot be
	 * reopened.  However, the inherited descriptor is open for reading too.
	 */
	if (fd < 0)
		fd = fcntl(to, F_DUPFD_CLOEXEC, 0);
	if (fd < 0)
		return;
	room = buf_reserve(tail, TAIL_MAX);
	from = st.st_size - start > TAIL_MAX ? st.st_size - TAIL_MAX : start;
	got = room == NULL ? -1 : file_read_at(&io_os, fd, room, TAIL_MAX, from, &ignored);
	if (got > 0)
		tail->len += (size_t)got;
	file_close(&io_os, fd);
}

/*
 * Waits until the command's process group has ended, or until the deadline.  This is needed because
 * cron gives a job a file as its output, and unlike a pipe, a file does not show whether a writer
 * is left.
 */
static int await_process_group(const struct command *c, int64_t deadline_ns)
{
	struct err ignored;
	int signal = 0;

	while (signal == 0 && proc_group_is_alive(c->proc.pid) && clock_mono_ns() < deadline_ns)
		if (wait_readable(c->sig->fd, wait_deadline_ms(GROUP_POLL_MS), &ignored) > 0)
			signal = sig_next_termination(c->sig);
	return signal;
}

int job_output_collect(struct job_output *o, const struct command *c)
{
	const int64_t deadline_ns = wait_deadline_ms(RELAY_LINGER_MS);
	int signal = relay_collect(&o->relay, c->sig, deadline_ns);

	if (o->start < 0)
		return signal;
	if (signal == 0 && c->spec.own_group)
		signal = await_process_group(c, deadline_ns);
	read_output_file_tail(&o->tail, STDERR_FILENO, o->start);
	return signal;
}

void job_output_add_error(struct job_output *o)
{
	if (o->tail.len > 0 && o->tail.data[o->tail.len - 1] != '\n')
		buf_add_char(&o->tail, '\n');
	buf_printf(&o->tail, "vigil: write to standard output: %s\n",
	           strerror(o->relay.stream[RELAY_OUT].error));
}

struct span job_output_tail(struct job_output *o)
{
	output_mask(&o->tail, environ);
	return utf8_tail(buf_span(&o->tail), RECORD_OUTPUT_MAX);
}
