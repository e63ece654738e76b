#include "script/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "os/clock.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_pipes.h"
#include "os/proc/proc_shell.h"
#include "os/proc/watched_pipe.h"
#include "os/rand.h"
#include "os/wait.h"
#include "tool/ci.h"

#define CHANNEL_VARIABLE "SAGA_RUN"
#define MARKS_VARIABLE   "SAGA_MARKS" /* A list, because runs can be nested. */
#define MARK_IN_USE      '+'
#define MARK_UNUSED      '-'

#define PIPE_POLL_MS  10
#define PIPE_QUIET_MS 1000 /* The time in which the writer of a pipe may still call a step. */
#define PIPE_STALL_MS 5000
#define PIPE_FULL     (32 << 10) /* From this many bytes on, the writer may be blocked. */

/* The verbs hold process-owned locks on these bytes, so that others can look up their pids. */
enum channel_byte {
	BYTE_CALLER,
	BYTE_RUNNING,
	BYTE_READER,  /* Exclusive for a step that may read a pipe, and shared for other verbs. */
	BYTE_WAITERS, /* A byte for each pid, for writers that are waiting for their own input. */
	BYTE_PIPES = BYTE_WAITERS + (1 << 22) /* A byte for each inode, for its writers. */
};

struct file_identity {
	dev_t dev;
	ino_t ino;
};

struct channel_header {
	char id[SAGA_ID_MAX + 1];
	atomic_int fault; /* An enum run_fault. */
	atomic_int calls; /* The number of verbs that have joined and not left. */
	bool is_entered, is_verbose;
	struct file_identity run_input, run_output;
	struct file_identity quiet_pipe; /* The last pipe whose writer was awaited in vain. */
	struct channel_registry registry;
};

static struct channel_header *header;
static int channel_fd = -1;
static bool has_entered, is_pipe_writer;

static void map_channel(void)
{
	header = mmap(NULL, sizeof(*header), PROT_READ | PROT_WRITE, MAP_SHARED, channel_fd, 0);
	if (header == MAP_FAILED)
		tool_dief(TOOL_OSERR, "map the state of the run: %s", strerror(errno));
}

static void set_run_fault(enum run_fault fault)
{
	(void)atomic_compare_exchange_strong(&header->fault, &(int){RUN_OK}, (int)fault);
}

static int lock_channel_byte(off_t byte, short type)
{
	return fcntl(channel_fd, F_SETLK,
	             &(struct flock){.l_type = type, .l_start = byte, .l_len = 1});
}

/* Returns the pid of another process that has locked any of these bytes, or 0. */
static pid_t find_lock_holder(off_t first, off_t count)
{
	struct flock other = {.l_type = F_WRLCK, .l_start = first, .l_len = count};

	if (fcntl(channel_fd, F_GETLK, &other) < 0 || other.l_type == F_UNLCK)
		return 0;
	return other.l_pid > 0 ? other.l_pid : -1; /* The holder is in another PID namespace. */
}

static struct file_identity identify_file(const struct stat *st)
{
	return (struct file_identity){st->st_dev, st->st_ino};
}

static bool has_identity(const struct stat *st, struct file_identity id)
{
	return st->st_dev == id.dev && st->st_ino == id.ino;
}

/* ---- The wrapper. */

static void create_process_mark(struct channel_registry *registry)
{
	unsigned char random[ID_LEN];
	struct err e;

	if (rand_bytes(random, sizeof(random), &e) < 0)
		tool_fail(&e);
	registry->mark[0] = MARK_IN_USE;
	id_put_hex(registry->mark + 1, random);
	extend_own_variable(MARKS_VARIABLE, registry->mark);
	memcpy(registry->mark_of_all, registry->mark, sizeof(registry->mark));
	registry->mark[0] = MARK_UNUSED;
}

void channel_create(const char *id, bool is_verbose)
{
	char pid[16] = "";
	char path[64];
	struct stat st;

	channel_fd = memfd_create("sagarun", MFD_CLOEXEC);
	/* This differs from getpid() if /proc belongs to an outer PID namespace. */
	if (channel_fd < 0 || readlink("/proc/self", pid, sizeof(pid) - 1) < 0 ||
	    ftruncate(channel_fd, sizeof(*header)) < 0)
		tool_dief(TOOL_OSERR, "create the state of the run: %s", strerror(errno));
	map_channel();
	snprintf(header->id, sizeof(header->id), "%s", id);
	header->is_verbose = is_verbose;
	if (fstat(STDIN_FILENO, &st) == 0)
		header->run_input = identify_file(&st);
	if (fstat(STDOUT_FILENO, &st) == 0)
		header->run_output = identify_file(&st);
	channel_get_registry()->wrapper = (pid_t)strtol(pid, NULL, 10);
	create_process_mark(channel_get_registry());
	snprintf(path, sizeof(path), "/proc/%s/fd/%d", pid, channel_fd);
	set_own_variable(CHANNEL_VARIABLE, path);
}

void channel_stop_steps(enum run_fault why)
{
	static bool has_stopped;
	pid_t running;

	set_run_fault(why);
	if (!has_stopped && (running = find_lock_holder(BYTE_RUNNING, 1)) > 0)
		(void)kill(running, SIGTERM);
	has_stopped = true;
}

bool channel_has_callers(void)
{
	return find_lock_holder(BYTE_CALLER, 1) != 0;
}

enum run_fault channel_get_fault(void)
{
	if (header->calls > 0)
		set_run_fault(RUN_INTERRUPTED);
	return (enum run_fault)header->fault;
}

/* ---- The verbs. */

static void leave_channel_at_exit(void)
{
	switch (tool_exit_status()) {
	case TOOL_OK:
		channel_leave(RUN_OK);
		break;
	case STATUS_CONFLICT:
		channel_leave(RUN_CHANGED);
		break;
	case TOOL_USAGE:
	case TOOL_DATA:
		channel_leave(RUN_FAILED);
		break;
	default:
		channel_leave(RUN_INTERRUPTED);
	}
}

static off_t get_pipe_byte(const struct stat *pipe)
{
	return BYTE_PIPES + (off_t)(uint32_t)pipe->st_ino;
}

/* A step that reads the output of this verb waits for these locks; see await_pipe_writer(). */
static void announce_piped_output(void)
{
	struct stat st;

	is_pipe_writer = fstat(STDOUT_FILENO, &st) == 0 &&
	                 (S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)) &&
	                 !has_identity(&st, header->run_output);
	if (!is_pipe_writer)
		return;
	lock_channel_byte(get_pipe_byte(&st), F_RDLCK);
	lock_channel_byte(BYTE_WAITERS + getpid(), F_RDLCK);
}

void channel_join(void)
{
	const char *path = getenv(CHANNEL_VARIABLE), *id = getenv("SAGA_ID");
	struct channel_header found;

	if (path == NULL || id == NULL)
		return;
	/* The id differs in an inner saga, or if the wrapper's pid has been reused. */
	channel_fd = open(path, O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	if (channel_fd < 0 || lseek(channel_fd, 0, SEEK_END) < (off_t)sizeof(found) ||
	    pread(channel_fd, &found, sizeof(found), 0) != (ssize_t)sizeof(found) ||
	    strncmp(found.id, id, sizeof(found.id)) != 0)
		return;
	map_channel();
	lock_channel_byte(BYTE_CALLER, F_RDLCK);
	header->calls++;
	announce_piped_output();
	ci_set_signaller(channel_get_registry()->wrapper);
	if (atexit(leave_channel_at_exit) != 0)
		tool_dief(TOOL_OSERR, "out of memory");
	if (getenv("SAGA_STEP") != NULL)
		tool_dief(TOOL_USAGE,
		          "the command of a step cannot add steps to '%s'; call it without "
		          "'sagarun step', or wrap it in its own 'sagarun run'",
		          id);
}

void channel_require_wrapper(void)
{
	const char *path = getenv(CHANNEL_VARIABLE);

	if (path != NULL && access(path, F_OK) < 0)
		tool_dief(STATUS_SUSPENDED, "the 'sagarun run' of this script has ended, or is "
		                            "another user's; run its command line again");
	if (header == NULL)
		tool_dief(TOOL_USAGE, "no 'sagarun run' is running this script; start it with "
		                      "'sagarun run NAME [-i ID] -- SCRIPT'");
}

void channel_enter(struct saga_journal *j)
{
	channel_require_wrapper();
	/* The lock comes first, so that we either see a request to stop or get its signal. */
	lock_channel_byte(BYTE_RUNNING, F_RDLCK);
	/* The previous verb was killed, so the script has missed its output. */
	if (header->is_entered)
		set_run_fault(RUN_INTERRUPTED);
	header->is_entered = has_entered = true;
	report_saga_records(j, header->is_verbose, NULL);
}

void channel_require_no_fault(void)
{
	if (header->fault != RUN_OK)
		tool_dief(TOOL_NO, "'%s' accepts no further steps, because %s", header->id,
		          header->fault == RUN_INTERRUPTED ? "it was interrupted"
		                                           : "an earlier step has failed");
}

/* The names of the steps that the run has called follow the header, each between two newlines. */
void channel_claim_step(const char *name)
{
	const off_t end = lseek(channel_fd, 0, SEEK_END);
	const size_t size = (size_t)end - sizeof(*header);
	char *names = tool_alloc(size + 1, 1);
	char line[SAGA_NAME_MAX + sizeof("\n\n")];
	const size_t len = (size_t)snprintf(line, sizeof(line), "\n%s\n", name);

	if (pread(channel_fd, names, size, sizeof(*header)) != (ssize_t)size ||
	    pwrite(channel_fd, line, len, end) != (ssize_t)len)
		tool_dief(TOOL_OSERR, "update the state of the run: %s", strerror(errno));
	if (strstr(names, line) != NULL)
		tool_dief(TOOL_USAGE,
		          "step '%s' is named twice in this run; give each step a name of its own",
		          name);
	free(names);
}

void channel_end_turn(enum run_fault fault)
{
	if (header == NULL)
		return;
	set_run_fault(fault);
	if (has_entered)
		header->is_entered = has_entered = false;
	lock_channel_byte(BYTE_RUNNING, F_UNLCK);
	lock_channel_byte(BYTE_READER, F_UNLCK);
}

void channel_leave(enum run_fault fault)
{
	if (header == NULL)
		return;
	channel_end_turn(fault);
	header->calls--;
	header = NULL;
	file_close_and_clear(&channel_fd);
}

/*
 * ---- Pipelines.  Steps run one at a time, so a step that waits for its input would wait forever
 * if the writer of that input still had to call a verb.
 */

static void pause_for_pipe(void)
{
	struct pollfd end = {.fd = STDIN_FILENO, .events = POLLRDHUP};

	(void)wait_ready(&end, 1, wait_deadline_ms(PIPE_POLL_MS), &(struct err){0});
}

/*
 * Waits until the writer has finished, or the run has been quiet for a while.  Waiting steps go on
 * in the order of their pids, which is usually that of their pipeline, and its last step comes
 * last.  A loop waits only once for a quiet pipe.
 */
static void await_pipe_writer(const struct stat *pipe)
{
	const off_t earlier_pids = is_pipe_writer ? getpid() : BYTE_PIPES - BYTE_WAITERS;
	const int64_t quiet_ms = has_identity(pipe, header->quiet_pipe) ? 0 : PIPE_QUIET_MS;
	int64_t end_ns = wait_deadline_ms(quiet_ms);

	while (pipe_has_writer(STDIN_FILENO) && pipe_count_unread(STDIN_FILENO) < PIPE_FULL) {
		if (find_lock_holder(BYTE_RUNNING, 1) != 0 ||
		    find_lock_holder(BYTE_WAITERS, earlier_pids) != 0)
			end_ns = wait_deadline_ms(quiet_ms);
		if (clock_mono_ns() >= end_ns) {
			header->quiet_pipe = identify_file(pipe);
			return;
		}
		pause_for_pipe();
	}
}

/* Returns true if a step has begun to read an empty pipe, whose writer may be waiting for us. */
static bool is_reader_waiting(void)
{
	struct flock reader = {.l_type = F_RDLCK, .l_start = BYTE_READER, .l_len = 1};
	struct stat pipe;
	bool is_waiting;
	int fd;

	if (fcntl(channel_fd, F_GETLK, &reader) < 0 || reader.l_type == F_UNLCK)
		return false;
	fd = open(proc_fd_path(reader.l_pid, STDIN_FILENO).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return false;
	is_waiting = fstat(fd, &pipe) == 0 && wait_readable(fd, 0, &(struct err){0}) == 0 &&
	             (is_pipe_writer || proc_shell_writes_to(&pipe) ||
	              (pipe_count_unread(STDIN_FILENO) >= PIPE_FULL &&
	               proc_pipes_share_writer(getpid(), reader.l_pid)));
	file_close(&io_os, fd);
	return is_waiting;
}

/* A stalled reader is stopped, because it would otherwise succeed with a part of its input. */
static void lock_reader_byte(short type)
{
	int64_t end_ns = wait_deadline_ms(PIPE_STALL_MS);

	while (lock_channel_byte(BYTE_READER, type) < 0 && (errno == EAGAIN || errno == EACCES)) {
		if (!is_reader_waiting()) {
			end_ns = wait_deadline_ms(PIPE_STALL_MS);
		} else if (clock_mono_ns() >= end_ns) {
			tool_warn(
			    "steps run one at a time, and a step that may be waiting for this "
			    "call has already begun; add --stdin to that step, or </dev/null if "
			    "it reads nothing");
			channel_stop_steps(RUN_FAILED);
			end_ns = WAIT_FOREVER;
		}
		(void)wait_ready(NULL, 0, wait_deadline_ms(PIPE_POLL_MS), &(struct err){0});
	}
}

void channel_await_pipeline(bool may_read_pipe)
{
	struct stat input;
	bool is_reader;

	is_reader =
	    may_read_pipe && fstat(STDIN_FILENO, &input) == 0 && !channel_is_run_input(&input);
	if (is_reader)
		await_pipe_writer(&input);
	lock_channel_byte(BYTE_WAITERS + getpid(), F_UNLCK);
	while (is_reader && find_lock_holder(get_pipe_byte(&input), 1) != 0 &&
	       pipe_has_writer(STDIN_FILENO))
		pause_for_pipe();
	lock_reader_byte(is_reader && pipe_has_writer(STDIN_FILENO) ? F_WRLCK : F_RDLCK);
}

bool channel_is_run_input(const struct stat *input)
{
	return has_identity(input, header->run_input);
}

/* ---- Registrations. */

bool channel_has_registry(void)
{
	return header != NULL;
}

struct channel_registry *channel_get_registry(void)
{
	return &header->registry;
}

bool channel_has_registrations(void)
{
	return channel_get_registry()->mark[0] == MARK_IN_USE;
}

void channel_note_registration(void)
{
	header->registry.mark[0] = MARK_IN_USE;
}
