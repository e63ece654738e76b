#include "os/proc/cgroup.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "base/count.h"
#include "base/text.h"
#include "os/file.h"
#include "os/proc/cgroup_path.h"

#define PREFIX          "shoal-"
#define FILE_MAX        ((size_t)1 << 20)
/* Attempts to remove a group; a killed process takes a moment to disappear. */
#define REMOVE_TRIES    100
#define REMOVE_PAUSE_NS 2000000

/*
 * Looks for our group under the usual mount points, which is faster than reading a long list of
 * mounts.  If only a part of the tree is mounted there, the path does not exist and this returns
 * false.
 */
static bool find_at_usual_mount(struct span own, struct buf *path)
{
	static const char *const usual[] = {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"};

	for (size_t i = 0; i < COUNT(usual); i++) {
		struct statfs fs;

		buf_clear(path);
		buf_add_str(path, usual[i]);
		buf_add(path, own.p, own.len > 1 ? own.len : 0);
		buf_add_char(path, '\0');
		if (!path->failed && statfs(path->data, &fs) == 0 &&
		    fs.f_type == CGROUP2_SUPER_MAGIC)
			return true;
	}
	buf_clear(path);
	return false;
}

static int find_own_cgroup(struct buf *path, struct err *e)
{
	struct buf cgroup = {0};
	struct buf mounts = {0};
	struct span own;
	int r = file_read(AT_FDCWD, "/proc/self/cgroup", FILE_MAX, &cgroup, e);

	if (r == 0 &&
	    !(cgroup_path_own(buf_span(&cgroup), &own) && find_at_usual_mount(own, path))) {
		r = file_read(AT_FDCWD, "/proc/self/mountinfo", FILE_MAX, &mounts, e);
		if (r == 0 && !cgroup_path_find(buf_span(&cgroup), buf_span(&mounts), path))
			r = err_set(e, ENOENT, "no cgroup v2 file system is mounted");
	}
	buf_done(&cgroup);
	buf_done(&mounts);
	return r < 0 ? -1 : buf_ok(path, e);
}

/* A group is left over if its wrapper and its watchdog were killed together. */
void cgroup_sweep(const struct cgroup *c)
{
	struct buf names = {0};
	struct err ignored;

	if (c->parent >= 0 && file_list(&io_os, c->parent, &names, &ignored) == 0)
		for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
			if (strncmp(name, PREFIX, strlen(PREFIX)) == 0 &&
			    strcmp(name, c->name) != 0)
				(void)unlinkat(c->parent, name, AT_REMOVEDIR);
	buf_done(&names);
}

int cgroup_find(struct cgroup *c, const char *id, struct err *e)
{
	*c = CGROUP_NONE;
	snprintf(c->name, sizeof(c->name), PREFIX "%s", id);
	if (find_own_cgroup(&c->path, e) == 0)
		return 0;
	cgroup_close(c);
	return -1;
}

static bool has_resource_limit(int dir)
{
	static const char *const files[] = {"memory.max", "memory.high", "cpu.max"};
	struct buf text = {0};
	struct err ignored;
	bool found = false;

	for (size_t i = 0; i < COUNT(files) && !found; i++) {
		found = file_read(dir, files[i], FILE_MAX, &text, &ignored) == 0 &&
		        !span_has_prefix(buf_span(&text), span_str("max"));
		buf_done(&text);
	}
	return found;
}

void cgroup_share_service(struct cgroup *c)
{
	const char *suffix = strrchr(c->path.data, '.');

	if (suffix == NULL || strcmp(suffix, ".service") != 0 || geteuid() != 0)
		return;
	c->is_shared = true;
	c->wrapper = getpid();
	cgroup_reopen(c);
	if (c->dir < 0 || !has_resource_limit(c->dir) || cgroup_is_populated(c)) {
		c->is_shared = false;
		file_close_and_clear(&c->dir);
	}
}

int cgroup_make(struct cgroup *c, struct err *e)
{
	if (c->is_shared)
		return 0;
	if (c->path.len == 0)
		return err_set(e, ENOENT, "no parent cgroup is available");
	c->parent = file_open_dir(&io_os, AT_FDCWD, c->path.data, e);
	if (c->parent >= 0 && mkdirat(c->parent, c->name, 0755) < 0)
		err_sys(e, "create a cgroup in '%s'", c->path.data);
	else if (c->parent >= 0)
		c->dir = file_open_dir(&io_os, c->parent, c->name, e);
	if (c->dir >= 0 && faccessat(c->dir, "cgroup.kill", W_OK, 0) == 0)
		return 0;
	if (c->dir >= 0)
		err_set(e, ENOSYS,
		        "this kernel has no cgroup.kill, which requires Linux 5.14 or later");
	cgroup_close(c);
	return -1;
}

void cgroup_reopen(struct cgroup *c)
{
	struct err ignored;

	if (c->path.len == 0)
		return;
	if (c->is_shared) {
		c->dir = file_open_dir(&io_os, AT_FDCWD, c->path.data, &ignored);
		return;
	}
	c->parent = file_open_dir(&io_os, AT_FDCWD, c->path.data, &ignored);
	c->dir = c->parent < 0 ? -1 : file_open_dir(&io_os, c->parent, c->name, &ignored);
}

/*
 * The C library cannot combine vfork(2) with a group, and a child that shares our stack must not
 * return from syscall(2).  AddressSanitizer would not know that the child has left its frames.
 */
static long clone_into(int dir, void (*run)(const void *), const void *arg, bool may_vfork)
{
	struct clone_args args = {.flags = CLONE_INTO_CGROUP, .exit_signal = SIGCHLD};
	long pid = SYS_clone3;

	args.cgroup = (uint64_t)dir;
#if defined(__x86_64__) && !defined(SHOAL_SANITIZED)
	args.flags |= may_vfork ? CLONE_VM | CLONE_VFORK : 0;
	__asm__ volatile("syscall; test %%rax, %%rax; jnz 1f;"
	                 "sub $128, %%rsp; and $-16, %%rsp; mov %%rdx, %%rdi; call *%%rbx; 1:"
	                 : "+a"(pid)
	                 : "D"(&args), "S"(sizeof(args)), "b"(run), "d"(arg)
	                 : "rcx", "r11", "cc", "memory");
	errno = pid < 0 ? (int)-pid : errno;
#else
	(void)may_vfork;
	pid = syscall(pid, &args, sizeof(args));
	if (pid == 0)
		run(arg);
#endif
	return pid;
}

/*
 * Creates the group again.  Until the group has its first process, cgroup_sweep() in another
 * wrapper may remove it.
 */
static bool recreate_cgroup(struct cgroup *c)
{
	struct err ignored;

	close(c->dir);
	(void)mkdirat(c->parent, c->name, 0755);
	c->dir = file_open_dir(&io_os, c->parent, c->name, &ignored);
	return c->dir >= 0;
}

/* Falls back to fork(2) if clone3(2) is missing or the container forbids it. */
pid_t cgroup_spawn(struct cgroup *c, void (*run)(const void *), const void *arg, bool may_vfork)
{
	const bool has_group = c->dir >= 0 && !c->is_shared;
	long pid = has_group ? clone_into(c->dir, run, arg, may_vfork) : -1;

	if (pid < 0 && has_group && (errno == ENODEV || errno == ENOENT) && recreate_cgroup(c))
		pid = clone_into(c->dir, run, arg, may_vfork);
	if (pid < 0 && may_vfork)
		pid = vfork(); /* NOLINT(clang-analyzer-*,*-unsafe-*): run() changes no state */
	else if (pid < 0)
		pid = fork();
	if (pid == 0)
		run(arg); /* NOLINT(clang-analyzer-unix.Vfork) */
	return (pid_t)pid;
}

static void write_cgroup_file(int dir, const char *name, struct span text)
{
	const int fd = openat(dir, name, O_WRONLY | O_CLOEXEC);

	if (fd >= 0)
		(void)!write(fd, text.p, text.len);
	file_close(&io_os, fd);
}

/* Appends the members of a shared group, and of the groups that nested wrappers created in it. */
/* NOLINTNEXTLINE(misc-no-recursion): each level needs a running wrapper. */
static void add_shared_members(const struct cgroup *c, int dir, struct buf *ret)
{
	struct buf text = {0};
	struct err ignored;
	uint64_t pid;

	(void)file_read(dir, "cgroup.procs", FILE_MAX, &text, &ignored);
	for (struct span rest = buf_span(&text), line; span_next_line(&rest, &line);)
		if (text_get_u64(line.p, line.len, 1, INT32_MAX, &pid, &ignored) == 0 &&
		    (pid_t)pid != c->wrapper && (pid_t)pid != c->watchdog)
			buf_printf(ret, "%d\n", (int)pid);
	buf_clear(&text);
	(void)file_list(&io_os, dir, &text, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&text), &name);) {
		const bool is_nested = strncmp(name, PREFIX, strlen(PREFIX)) == 0;
		const int nested = is_nested ? file_open_dir(&io_os, dir, name, &ignored) : -1;

		if (nested >= 0)
			add_shared_members(c, nested, ret);
		file_close(&io_os, nested);
	}
	buf_done(&text);
}

void cgroup_members(const struct cgroup *c, struct buf *ret)
{
	struct err ignored;

	if (c->dir < 0)
		return;
	buf_add_char(ret, '\n');
	if (c->is_shared)
		add_shared_members(c, c->dir, ret);
	else
		(void)file_read(c->dir, "cgroup.procs", FILE_MAX, ret, &ignored);
}

bool cgroup_has(const struct buf *members, pid_t pid)
{
	char line[32];
	int len = snprintf(line, sizeof(line), "\n%d\n", (int)pid);

	return members->len > 0 && memmem(members->data, members->len, line, (size_t)len) != NULL;
}

void cgroup_kill(const struct cgroup *c)
{
	if (c->dir >= 0 && !c->is_shared)
		write_cgroup_file(c->dir, "cgroup.kill", span_str("1\n"));
}

bool cgroup_is_populated(const struct cgroup *c)
{
	struct buf text = {0};
	struct err ignored;
	bool runs = false;

	if (c->is_shared) {
		cgroup_members(c, &text);
		runs = text.len > 1;
	} else if (c->dir >= 0 &&
	           file_read(c->dir, "cgroup.events", FILE_MAX, &text, &ignored) == 0) {
		runs = span_contains(buf_span(&text), "populated 1");
	}
	buf_done(&text);
	return runs;
}

/*
 * Moves all members to our own group, one at a time as the kernel requires.  Returns their number.
 */
static size_t move_members(const struct cgroup *c)
{
	struct buf members = {0};
	size_t count = 0;

	cgroup_members(c, &members);
	for (struct span rest = buf_span(&members), pid; span_next_line(&rest, &pid);)
		if (pid.len > 0) {
			write_cgroup_file(c->parent, "cgroup.procs", pid);
			count++;
		}
	buf_done(&members);
	return count;
}

void cgroup_remove_empty(const struct cgroup *c)
{
	if (c->parent >= 0)
		(void)unlinkat(c->parent, c->name, AT_REMOVEDIR);
}

void cgroup_remove(const struct cgroup *c)
{
	for (int i = 0; c->parent >= 0 && i < REMOVE_TRIES; i++) {
		if (unlinkat(c->parent, c->name, AT_REMOVEDIR) == 0 || errno != EBUSY)
			break;
		if (move_members(c) == 0)
			nanosleep(&(struct timespec){.tv_nsec = REMOVE_PAUSE_NS}, NULL);
	}
}

void cgroup_close(struct cgroup *c)
{
	cgroup_remove(c);
	cgroup_detach(c);
}

void cgroup_detach(struct cgroup *c)
{
	file_close(&io_os, c->dir);
	file_close(&io_os, c->parent);
	buf_done(&c->path);
	*c = CGROUP_NONE;
}
