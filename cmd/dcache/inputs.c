#include "inputs.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/count.h"
#include "dlock/file_slot.h"
#include "os/proc/detached.h"
#include "os/proc/open_fds.h"
#include "os/proc/proc_fs.h"

/* Returns the number at the start of a text, or -1. */
static int parse_fd(const char *text)
{
	const long fd = *text >= '0' && *text <= '9' ? strtol(text, NULL, 10) : -1;

	return fd <= INT_MAX ? (int)fd : -1;
}

static bool is_read_write(int fd)
{
	return fd != STDIN_FILENO && (fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDWR;
}

static bool is_our_output(const struct stat *st)
{
	struct stat out;

	return (fstat(STDOUT_FILENO, &out) == 0 && is_same_file(&out, st)) ||
	       (fstat(STDERR_FILENO, &out) == 0 && is_same_file(&out, st));
}

/*
 * Returns true for a lock or fence file of dlock or bulkhead, which other callers read while our
 * command runs.  The size is tested first, because another dcache would take our read for input.
 */
static bool is_shoal_lock_file(int fd, const struct stat *st)
{
	char head[SLOT_HEAD];

	if (st->st_size % SLOT_SIZE != 0)
		return false;
	/* Either of the first two slots may still be unwritten. */
	for (off_t at = 0; at <= SLOT_SIZE; at += SLOT_SIZE)
		if (pread(fd, head, sizeof(head), at) == sizeof(head) && head[0] != '\0')
			return slot_may_be_torn((struct span){head, sizeof(head)});
	return false;
}

/*
 * Returns true if fd is an inherited descriptor from which the command could read data.  Our own
 * descriptors are close-on-exec, and an empty read-write file is assumed to be a lock or a log.
 */
static bool is_input(const struct cache_key *k, int fd, struct stat *st)
{
	if (fd < 0 || fd == STDOUT_FILENO || fd == STDERR_FILENO || fcntl(fd, F_GETFD) != 0 ||
	    fstat(fd, st) < 0)
		return false;
	if (fd == STDIN_FILENO ? k->in != STDIN_FILENO
	                       : (fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY)
		return false;
	if (is_read_write(fd) &&
	    (is_our_output(st) ||
	     (S_ISREG(st->st_mode) && (st->st_size == 0 || is_shoal_lock_file(fd, st)))))
		return false;
	return S_ISREG(st->st_mode) || S_ISFIFO(st->st_mode) || S_ISSOCK(st->st_mode) ||
	       (fd == STDIN_FILENO && tool_is_terminal(fd));
}

/* ---- Arguments. */

static bool is_input_outside_key(const struct cache_key *k, int fd)
{
	struct stat st;

	if (fd == STDIN_FILENO && k->has_stdin)
		return false;
	return is_input(k, fd, &st) && !is_read_write(fd) && !cache_key_has_file(k, &st);
}

/*
 * Returns true if an argument names an input descriptor outside the cache key.  In shell code, as
 * in `sh -c 'a | b /dev/stdin'`, /dev/stdin need not be our standard input.
 */
static bool names_input_descriptor(const struct cache_key *k, const char *argument)
{
	static const char *const prefixes[] = {"/dev/fd/", "/proc/self/fd/"};
	const bool is_script = strpbrk(argument, " \t\n") != NULL;

	if (!is_script && strstr(argument, "/dev/stdin") != NULL &&
	    is_input_outside_key(k, STDIN_FILENO))
		return true;
	for (size_t i = 0; i < COUNT(prefixes); i++)
		for (const char *at = argument; (at = strstr(at, prefixes[i])) != NULL; at++) {
			const int fd = parse_fd(at + strlen(prefixes[i]));

			if ((fd != STDIN_FILENO || !is_script) && is_input_outside_key(k, fd))
				return true;
		}
	return false;
}

/*
 * Returns true if the path is a FIFO.  Paths such as /dev/stdout and /dev/fd/N are ignored, since
 * they may be our own output, as in `curl -o /dev/stdout`.
 */
static bool is_fifo_argument(const char *argument)
{
	struct stat st;

	return !is_descriptor_path(argument) && stat(argument, &st) == 0 && S_ISFIFO(st.st_mode);
}

/*
 * Returns true if an argument names a FIFO, possibly after a prefix, as in `dd if=NAME`, `curl -d
 * @NAME` or `grep -fNAME`.
 */
static bool names_fifo(const char *argument)
{
	for (const char *at = argument; (at = strpbrk(at, "=@")) != NULL; at++)
		if (strnlen(at, PATH_MAX) < PATH_MAX && is_fifo_argument(at + 1))
			return true;
	return is_fifo_argument(argument) ||
	       (argument[0] == '-' && argument[1] != '\0' && is_fifo_argument(argument + 2));
}

const char *inputs_find_argument(const struct cache_key *k, char *const *command)
{
	for (size_t i = 1; k->key == NULL && command[i] != NULL; i++)
		if (names_input_descriptor(k, command[i]) || names_fifo(command[i]))
			return command[i];
	return NULL;
}

/* ---- Descriptors. */

static int64_t input_position(const struct command_input *input)
{
	int bytes = 0;

	if (input->is_file)
		return lseek(input->fd, 0, SEEK_CUR);
	return ioctl(input->fd, FIONREAD, &bytes) == 0 ? bytes : 0;
}

static void add_input(struct command_inputs *in, const struct cache_key *k, int fd)
{
	struct pollfd end = {.fd = fd, .events = POLLRDHUP};
	struct command_input *input;
	struct stat st;

	if (!is_input(k, fd, &st))
		return;
	in->list = tool_grow_array(in->list, in->count, in->count + 1, sizeof(*input));
	input = &in->list[in->count++];
	*input = (struct command_input){.fd = fd,
	                                .is_file = S_ISREG(st.st_mode),
	                                .is_socket = S_ISSOCK(st.st_mode),
	                                .is_terminal = S_ISCHR(st.st_mode),
	                                .is_read_write = is_read_write(fd),
	                                .is_in_key = cache_key_has_file(k, &st),
	                                .size = st.st_size,
	                                .watch = -1};
	input->has_writer = !input->is_file && poll(&end, 1, 0) == 0;
	input->position = input_position(input);
}

/*
 * Returns the descriptor of make's jobserver pipe, or -1.  That pipe only carries job slots, so it
 * is not an input.
 */
static int find_jobserver(void)
{
	const char *flags = tool_env("MAKEFLAGS");
	const char *option = flags != NULL ? strstr(flags, "--jobserver-") : NULL;
	const char *value = option != NULL ? strchr(option, '=') : NULL;

	return value != NULL ? parse_fd(value + 1) : -1;
}

struct input_search {
	struct command_inputs *inputs;
	const struct cache_key *cache_key;
	int jobserver;
};

static void add_if_inherited(int fd, bool is_cloexec, void *arg)
{
	const struct input_search *search = arg;

	if (!is_cloexec && fd != search->jobserver)
		add_input(search->inputs, search->cache_key, fd);
}

void inputs_list(struct command_inputs *in, const struct cache_key *k)
{
	struct input_search search = {.inputs = in, .cache_key = k, .jobserver = find_jobserver()};

	in->count = 0;
	in->notifier = -1;
	add_input(in, k, STDIN_FILENO);
	(void)open_fds_visit(add_if_inherited, &search);
}

/* ---- Watching. */

/*
 * Positions alone are not enough: the offset of a file misses pread() and /dev/stdin, and the byte
 * count of a pipe misses data that arrives and is read.  inotify detects these, but does not report
 * recv(), so it cannot watch a socket.  Pipes are watched with inotify where possible, because
 * treating every arrival of data as a read would prevent caching in a loop with a slow producer.
 */
void inputs_watch(struct command_inputs *in)
{

	for (size_t i = 0; i < in->count; i++) {
		struct command_input *input = &in->list[i];
		const uint32_t opens = input->is_file && !input->is_read_write ? IN_OPEN : 0;

		if (input->is_file ? input->is_in_key : !input->has_writer)
			continue;
		if (!input->is_socket && in->notifier < 0)
			in->notifier = inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
		if (!input->is_socket)
			input->watch =
			    inotify_add_watch(in->notifier, proc_own_fd_path(input->fd).text,
			                      IN_ACCESS | IN_ONESHOT | IN_MASK_ADD | opens);
		if (input->watch < 0 && !input->is_file)
			arrivals_watch(&in->arrivals, input->fd);
	}
	arrivals_start(&in->arrivals);
	/* Update the positions, to include data that arrived before the watch began. */
	for (size_t i = 0; i < in->count; i++)
		in->list[i].position = input_position(&in->list[i]);
}

/*
 * Returns the watch of the first inotify event, or -1.  Events for files have no name, so they have
 * a fixed size.
 */
static int find_first_event(const struct command_inputs *in)
{
	struct inotify_event event;

	if (in->notifier < 0 || read(in->notifier, &event, sizeof(event)) != sizeof(event))
		return -1;
	return event.wd;
}

static enum input_use classify_input_use(const struct command_input *input, int accessed_watch)
{
	const enum input_use was_read =
	    input->fd == STDIN_FILENO ? INPUT_STDIN_READ : INPUT_OTHER_READ;
	const int64_t position = input_position(input);

	if (input->is_in_key)
		return position == input->position ||
		               (input->position == 0 && position == input->size)
		           ? INPUT_UNUSED
		           : INPUT_PART_READ;
	if (input->watch >= 0 && input->watch == accessed_watch)
		return was_read;
	if (!input->is_file)
		return position < input->position ? was_read : INPUT_UNUSED;
	/* In a read-write file a write moves the offset too, so there only inotify counts. */
	if (position != input->position && !(input->is_read_write && input->watch >= 0))
		return was_read;
	/*
	 * Without inotify, an unchanged offset is trusted only after the start of the file, as in
	 * the input of a shell loop.
	 */
	return input->watch < 0 && position == 0 && input->size > 0 && !input->is_read_write
	           ? INPUT_UNKNOWN
	           : INPUT_UNUSED;
}

enum input_use inputs_find_use(struct command_inputs *in, struct proc_spare_watchdog *watchdog)
{
	const int accessed_watch = find_first_event(in);
	enum input_use use = INPUT_UNUSED;
	bool has_arrived;

	for (size_t i = 0; i < in->count && use == INPUT_UNUSED; i++)
		use = classify_input_use(&in->list[i], accessed_watch);
	has_arrived = arrivals_end(&in->arrivals);
	/* The last close of an inotify descriptor takes about 10 ms. */
	if (in->notifier >= 0)
		proc_spare_watchdog_close_last(watchdog, in->notifier);
	in->notifier = -1;
	return use == INPUT_UNUSED && has_arrived ? INPUT_UNKNOWN : use;
}

/* ---- Background refresh. */

void inputs_drop_read_write(struct command_inputs *in)
{
	size_t count = 0;

	for (size_t i = 0; i < in->count; i++)
		if (!in->list[i].is_read_write || in->list[i].is_in_key)
			in->list[count++] = in->list[i];
	in->count = count;
}

/*
 * Without --key, a result is never stored if its command read a pipe.  An empty pipe, such as
 * standard input under CI or ssh, is therefore not the command's input.
 */
bool inputs_can_repeat(const struct command_inputs *in, const struct cache_key *k)
{

	for (size_t i = 0; i < in->count; i++) {
		const struct command_input *input = &in->list[i];

		if (input->is_terminal)
			continue;
		if (input->is_file ? access(proc_own_fd_path(input->fd).text, R_OK) < 0
		                   : input->position > 0 || (input->has_writer && k->key != NULL))
			return false;
	}
	return true;
}

static bool reopen_input_file(const struct command_input *input)
{
	const int fd = proc_reopen(input->fd, O_RDONLY);
	const bool is_done =
	    fd >= 0 && lseek(fd, input->position, SEEK_SET) >= 0 && dup2(fd, input->fd) >= 0;

	if (fd >= 0)
		close(fd);
	return is_done;
}

bool inputs_reopen(const struct command_inputs *in)
{
	if ((in->count == 0 || in->list[0].fd != STDIN_FILENO) &&
	    !detached_drop_stream(STDIN_FILENO))
		return false;
	for (size_t i = 0; i < in->count; i++) {
		const struct command_input *input = &in->list[i];

		if (!(input->is_file ? reopen_input_file(input) : detached_drop_stream(input->fd)))
			return false;
	}
	return true;
}
