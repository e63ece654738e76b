#include "script/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "os/rand.h"
#include "tool/ci.h"
#include "tool/out.h"

#define CHANNEL_VARIABLE "SAGA_RUN"
#define MARKS_VARIABLE   "SAGA_MARKS" /* A list, because runs can be nested. */
#define MARK_IN_USE      '+'
#define MARK_UNUSED      '-'

/* The verbs hold process-owned locks on these bytes, so that the wrapper can look up their pids. */
enum channel_byte { BYTE_CALLER, BYTE_RUNNING, BYTE_PIPES };

struct channel_header {
	char id[SAGA_ID_MAX + 1];
	atomic_int fault; /* An enum run_fault. */
	atomic_int calls; /* The number of verbs that have joined and not left. */
	bool is_entered, is_verbose;
	struct channel_registry registry;
};

static struct channel_header *header;
static int channel_fd = -1;
static bool has_entered;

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

static void lock_channel_byte(enum channel_byte byte, short type)
{
	(void)fcntl(channel_fd, F_SETLK,
	            &(struct flock){.l_type = type, .l_start = byte, .l_len = 1});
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

	channel_fd = memfd_create("sagarun", MFD_CLOEXEC);
	/* This differs from getpid() if /proc belongs to an outer PID namespace. */
	if (channel_fd < 0 || readlink("/proc/self", pid, sizeof(pid) - 1) < 0 ||
	    ftruncate(channel_fd, sizeof(*header)) < 0)
		tool_dief(TOOL_OSERR, "create the state of the run: %s", strerror(errno));
	map_channel();
	snprintf(header->id, sizeof(header->id), "%s", id);
	header->is_verbose = is_verbose;
	channel_get_registry()->wrapper = (pid_t)strtol(pid, NULL, 10);
	create_process_mark(channel_get_registry());
	snprintf(path, sizeof(path), "/proc/%s/fd/%d", pid, channel_fd);
	set_own_variable(CHANNEL_VARIABLE, path);
}

void channel_stop_steps(enum run_fault why)
{
	static bool has_stopped;
	struct flock running = {.l_type = F_WRLCK, .l_start = BYTE_RUNNING, .l_len = 1};

	set_run_fault(why);
	if (!has_stopped && fcntl(channel_fd, F_GETLK, &running) == 0 && running.l_pid > 0)
		(void)kill(running.l_pid, SIGTERM);
	has_stopped = true;
}

bool channel_has_callers(void)
{
	struct flock other = {.l_type = F_WRLCK, .l_start = BYTE_CALLER, .l_len = 1};

	return fcntl(channel_fd, F_GETLK, &other) == 0 && other.l_type != F_UNLCK;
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

static int lock_pipe_byte(const struct stat *pipe, int command, short type)
{
	const off_t byte = BYTE_PIPES + (off_t)(uint32_t)pipe->st_ino;

	return fcntl(channel_fd, command,
	             &(struct flock){.l_type = type, .l_start = byte, .l_len = 1});
}

void channel_reserve_pipe(const struct stat *pipe)
{
	(void)lock_pipe_byte(pipe, F_SETLKW, F_WRLCK);
}

static void refuse_reserved_output(void)
{
	struct stat st;

	if (fstat(STDOUT_FILENO, &st) == 0 && S_ISFIFO(st.st_mode) &&
	    lock_pipe_byte(&st, F_SETLK, F_RDLCK) < 0 && errno == EAGAIN)
		tool_dief(TOOL_USAGE, "steps run one at a time, and the step that reads this "
		                      "output has already begun; add --stdin to that step");
}

void channel_join(void)
{
	const char *path = getenv(CHANNEL_VARIABLE), *id = getenv("SAGA_ID");
	struct channel_header found;

	if (path == NULL || id == NULL)
		return;
	/* The id differs after `sagarun begin`, or if the wrapper's pid has been reused. */
	channel_fd = open(path, O_RDWR | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	if (channel_fd < 0 || lseek(channel_fd, 0, SEEK_END) != (off_t)sizeof(found) ||
	    pread(channel_fd, &found, sizeof(found), 0) != (ssize_t)sizeof(found) ||
	    strncmp(found.id, id, sizeof(found.id)) != 0)
		return;
	map_channel();
	lock_channel_byte(BYTE_CALLER, F_RDLCK);
	header->calls++;
	ci_set_signaller(channel_get_registry()->wrapper);
	if (atexit(leave_channel_at_exit) != 0)
		tool_dief(TOOL_OSERR, "out of memory");
	if (getenv("SAGA_STEP") != NULL)
		tool_dief(TOOL_USAGE,
		          "the command of a step cannot add steps to '%s'; call it without "
		          "'sagarun step', or wrap it in its own 'sagarun run'",
		          id);
	refuse_reserved_output();
}

void channel_enter(struct saga_journal *j)
{
	const char *path = getenv(CHANNEL_VARIABLE);

	if (header == NULL || path == NULL || access(path, F_OK) < 0)
		tool_dief(STATUS_SUSPENDED,
		          "only the command of its 'sagarun run' can continue '%s'; that run has "
		          "ended, is another user's, or $" CHANNEL_VARIABLE " was removed",
		          j->id);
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

void channel_leave(enum run_fault fault)
{
	if (header == NULL)
		return;
	set_run_fault(fault);
	if (has_entered)
		header->is_entered = false;
	header->calls--;
	header = NULL;
	file_close_and_clear(&channel_fd);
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
