#include "os/proc/proc_pipes.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/proc/proc_fs.h"
#include "os/proc/proc_stat.h"

/* The use of a pipe by a process. */
struct pipe_use {
	pid_t pid;
	dev_t device;
	ino_t inode;
	bool reads, writes;
	bool is_standard; /* The pipe is the process's standard input or output. */
	bool is_reached;  /* The data of the search passes here. */
};

struct pipe_uses {
	struct pipe_use *at;
	size_t count;
};

static struct pipe_uses get_uses(const struct buf *all)
{
	return (struct pipe_uses){(void *)all->data, all->len / sizeof(struct pipe_use)};
}

/* The mode of a link in /proc/PID/fd shows how the file was opened. */
static void add_uses_of(pid_t pid, struct buf *all)
{
	struct proc_scan fds = proc_scan_open(proc_path(pid, "fd").text);

	while (proc_scan_next(&fds)) {
		struct stat file, link;

		if (fstatat(fds.dir, fds.name, &file, 0) == 0 && S_ISFIFO(file.st_mode) &&
		    fstatat(fds.dir, fds.name, &link, AT_SYMLINK_NOFOLLOW) == 0) {
			const struct pipe_use use = {.pid = pid,
			                             .device = file.st_dev,
			                             .inode = file.st_ino,
			                             .reads = (link.st_mode & S_IRUSR) != 0,
			                             .writes = (link.st_mode & S_IWUSR) != 0,
			                             .is_standard = fds.number <= STDOUT_FILENO};

			buf_add(all, &use, sizeof(use));
		}
	}
	proc_scan_close(&fds);
}

enum pipe_role proc_pipes_find_use(pid_t pid, const struct stat *pipe)
{
	enum pipe_role role = PIPE_UNUSED;
	struct buf all = {0};
	struct pipe_uses uses;

	add_uses_of(pid, &all);
	uses = get_uses(&all);
	for (size_t i = 0; i < uses.count && role != PIPE_READS; i++)
		if (uses.at[i].device == pipe->st_dev && uses.at[i].inode == pipe->st_ino)
			role = uses.at[i].reads ? PIPE_READS : PIPE_WRITES;
	buf_done(&all);
	return role;
}

static void list_uses_in_session(struct buf *ret)
{
	struct proc_scan pids = proc_scan_open("/proc");
	const pid_t session = getsid(0);

	while (proc_scan_next(&pids))
		if (getsid(pids.number) == session)
			add_uses_of(pids.number, ret);
	proc_scan_close(&pids);
}

static bool is_use_by(const struct pipe_use *use, pid_t pid)
{
	return proc_descends_from(use->pid, pid) ||
	       (use->is_standard && proc_descends_from(pid, use->pid));
}

/*
 * Recognizes a pipe of tokens, such as make's job slots: a process has both of its ends, and no
 * process has it as a standard stream.  backoff has both ends of its command's input.
 */
static bool is_token_pipe(struct pipe_uses uses, const struct pipe_use *use)
{
	bool has_both_ends = false;

	for (const struct pipe_use *other = uses.at; other < uses.at + uses.count; other++) {
		if (other->inode != use->inode)
			continue;
		if (other->is_standard)
			return false;
		has_both_ends |=
		    other->pid == use->pid && (use->reads ? other->writes : other->reads);
	}
	return has_both_ends;
}

/*
 * Returns true if `to` gets the data that has reached `from`.  The writer's ancestors pass nothing
 * on, because a program that runs commands in parallel has pipes to all of them.
 */
static bool passes_data(const struct pipe_use *from, const struct pipe_use *to, pid_t writer)
{
	if (from->writes)
		return to->reads && to->inode == from->inode && to->device == from->device;
	return to->writes && to->pid == from->pid && !proc_descends_from(writer, from->pid);
}

/* Follows the pipe `first` of the writer, or all of its pipes if that is NULL. */
static bool is_upstream(struct pipe_uses uses, pid_t writer, const struct pipe_use *first,
                        pid_t reader)
{
	struct pipe_use *const end = uses.at + uses.count;
	bool has_grown = true;

	for (struct pipe_use *use = uses.at; use < end; use++)
		use->is_reached = use->writes &&
		                  (first != NULL ? use == first : is_use_by(use, writer)) &&
		                  !is_token_pipe(uses, use);
	while (has_grown) {
		has_grown = false;
		for (const struct pipe_use *from = uses.at; from < end; from++)
			for (struct pipe_use *to = uses.at; from->is_reached && to < end; to++) {
				if (to->is_reached || !passes_data(from, to, writer) ||
				    is_token_pipe(uses, to))
					continue;
				if (to->reads && is_use_by(to, reader))
					return true;
				to->is_reached = has_grown = true;
			}
	}
	return false;
}

/* Returns true if a program such as tee(1) feeds the two processes through separate pipes. */
static bool has_splitter(struct pipe_uses uses, pid_t a, pid_t b)
{
	for (const struct pipe_use *use = uses.at; use < uses.at + uses.count; use++) {
		if (!use->writes || !is_upstream(uses, use->pid, use, a) ||
		    is_upstream(uses, use->pid, use, b) ||
		    (proc_descends_from(a, use->pid) && proc_descends_from(b, use->pid)))
			continue;
		for (const struct pipe_use *other = uses.at; other < uses.at + uses.count; other++)
			if (other->pid == use->pid && is_upstream(uses, use->pid, other, b))
				return true;
	}
	return false;
}

static bool search_session(pid_t a, pid_t b, bool follows_pipeline)
{
	struct buf all = {0};
	struct pipe_uses uses;
	bool is_joined;

	list_uses_in_session(&all);
	uses = get_uses(&all);
	is_joined = uses.count > 0 && ((follows_pipeline && (is_upstream(uses, a, NULL, b) ||
	                                                     is_upstream(uses, b, NULL, a))) ||
	                               has_splitter(uses, a, b));
	buf_done(&all);
	return is_joined;
}

bool proc_pipes_join(pid_t a, pid_t b)
{
	return search_session(a, b, true);
}

bool proc_pipes_share_writer(pid_t a, pid_t b)
{
	return search_session(a, b, false);
}
