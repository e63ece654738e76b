/*
 * fence: the verb `dlock fence`, which refuses a write with an outdated fencing token and is run
 * where the resource is written.
 */
#include "dlock/fence.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/text.h"
#include "os/proc/lock_holder.h"
#include "query.h"
#include "tool/control_chars.h"
#include "tool/wrap/wrapped.h"
#include "verbs.h"

/* ---- Symbolic links to all fence files of the host, so that backups find them */

#define HASH_BYTES 16
#define CHECKS_MAX 32 /* Maximum number of old links that are checked whenever a link is added. */
#define LIST_MODE  0700

static bool is_dangling_link(int dir, const char *name)
{
	const char *suffix = strchr(name, '.');
	struct stat st;

	return suffix != NULL && suffix - name == (ptrdiff_t)HASH_BYTES * 2 &&
	       strcmp(suffix, FENCE_LINK_SUFFIX) == 0 && fstatat(dir, name, &st, 0) < 0 &&
	       (errno == ENOENT || errno == ENOTDIR);
}

/*
 * Removes links to fence files that no longer exist.  It checks up to CHECKS_MAX entries after the
 * new link, so that each call covers a different part of the directory.
 */
static void remove_dangling_links(int dir, const char *added)
{
	struct buf names = {0};
	struct err ignored;
	size_t start = 0;
	size_t at;

	if (file_list(&io_os, dir, &names, &ignored) == 0)
		while (start < names.len && strcmp(names.data + start, added) != 0)
			start += strlen(names.data + start) + 1;
	at = start;
	for (unsigned i = 0; i < CHECKS_MAX && start < names.len; i++) {
		at = (at + strlen(names.data + at) + 1) % names.len;
		if (at == start)
			break;
		if (is_dangling_link(dir, names.data + at))
			(void)unlinkat(dir, names.data + at, 0);
	}
	buf_done(&names);
}

static void add_link(char *link, const char *target)
{
	char *slash = strrchr(link, '/');
	struct err ignored;
	int dir;

	*slash = '\0';
	if (tool_make_parents(link, &ignored) < 0)
		return;
	(void)io_os.mkdirat(AT_FDCWD, link, LIST_MODE);
	dir = file_open_dir(&io_os, AT_FDCWD, link, &ignored);
	if (dir >= 0 && symlinkat(target, dir, slash + 1) == 0)
		remove_dangling_links(dir, slash + 1);
	file_close(&io_os, dir);
}

/* Registers an existing fence file so that `shoal backup` finds it.  Errors are ignored. */
static void fence_list_add(const char *state_file)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct buf link = {0};
	struct err ignored;
	char *target;

	/*
	 * Do not write to a service's state directory, because it may become an event store, which
	 * must be empty when it is created.
	 */
	if (tool_env("STATE_DIRECTORY") != NULL)
		return;
	target = realpath(state_file, NULL);
	if (target != NULL && tool_state_dir(FENCE_LIST_DIR, &link, &ignored) == 0) {
		hash_blake2b_256(target, strlen(target), hash);
		link.data[link.len - 1] = '/';
		for (size_t i = 0; i < HASH_BYTES; i++)
			buf_printf(&link, "%02x", hash[i]);
		buf_add(&link, FENCE_LINK_SUFFIX, sizeof(FENCE_LINK_SUFFIX));
		/*
		 * Update the link's time, or create the link if it is missing.  A link cannot have
		 * the sticky bit, so only a recent time protects it from tmpfile cleaners.
		 */
		if (buf_ok(&link, &ignored) == 0 &&
		    utimensat(AT_FDCWD, link.data, NULL, AT_SYMLINK_NOFOLLOW) < 0)
			add_link(link.data, target);
	}
	buf_done(&link);
	free(target);
}

/* ---- The verb */

/*
 * Returns true if this process has inherited the lock on the fence file.  Waiting for that lock
 * would never end.
 */
static bool is_inside_fence(const char *path)
{
	const int fd = open(path, O_PATH | O_CLOEXEC);
	const bool is_inside = fd >= 0 && lock_is_held_by(getpid(), fd, 0);

	file_close(&io_os, fd);
	return is_inside;
}

[[noreturn]] static void refuse_nested_fence(const char *path)
{
	tool_dief(TOOL_TEMPFAIL,
	          "fence '%s' is held by an enclosing command, so waiting would deadlock: remove "
	          "the inner 'dlock fence'",
	          path);
}

/*
 * Runs the command and returns its exit status.  The command inherits the fence's descriptor, so no
 * newer holder can enter while any of its processes runs.
 */
static int run_command_in_fence(char **argv, int fd)
{
	const struct proc_fd keep = {fd, fd};
	struct command command = wrapped_command(argv, NULL);
	struct err e;

	command.spec.fds = &keep;
	command.spec.fd_count = 1;
	command.spec.watchdog_fds[0] = fd;
	if (wrapped_run(&command, &e) < 0)
		tool_die(proc_start_error_status(&e), &e);
	return command.proc.code;
}

int run_fence(struct opts *o)
{
	const char *given = parse_verb_options(o).text;
	const char *text = given != NULL ? given : tool_env("DLOCK_TOKEN");
	uint64_t token;
	struct err e;
	int status = TOOL_OK;
	int fd;

	opts_need(o, 1, 1, "STATEFILE");
	refuse_control_chars("the name of the STATEFILE", o->operands[0]);
	if (text == NULL && tool_env("DLOCK_OWNER") != NULL)
		tool_dief(TOOL_CONFIG,
		          "the enclosing lock has no token: a directory, http://, etcd:// and "
		          "redis:// issue fencing tokens, but redis+quorum:// cannot");
	if (text == NULL)
		tool_usage("missing --token: this command is not running under dlock");
	if (strchr(text, ',') != NULL)
		tool_usage(
		    "option '--token': several locks are held, so choose one of the tokens %s",
		    text);
	if (text_u64(text, 1, UINT64_MAX, &token, &e) < 0)
		tool_usage("token: %s", e.msg);
	if (is_inside_fence(o->operands[0]))
		refuse_nested_fence(o->operands[0]);
	fd = fence_enter(&io_os, o->operands[0], token, &e);
	if (fd < 0 && e.code == FENCE_NESTED)
		refuse_nested_fence(o->operands[0]);
	if (fd < 0 && e.code == FENCE_STALE)
		tool_dief(TOOL_NOPERM,
		          "%s; if the lock's store was changed or replaced, wait until no holder "
		          "of the old store runs, then remove this file",
		          e.msg);
	if (fd < 0)
		tool_fail(&e);
	fence_list_add(o->operands[0]);
	if (o->command != NULL)
		status = run_command_in_fence(o->command, fd);
	file_close(&io_os, fd);
	return status;
}
