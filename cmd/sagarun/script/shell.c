/*
 * shell: records which shell runs the script of a saga, in a file that only the caller can write.
 *
 * The file exists from `begin` until `leave`.  If it exists and its process has ended, the script
 * died without reporting its exit.
 *
 * Further files record that a verb has refused to continue, one for each exit status from 3 to 5.
 * They are needed because ordinary commands use these statuses too, and a script that exits because
 * of such a command has failed.  A verb clears earlier refusals when it begins, so only refusals by
 * itself or by verbs that run in parallel remain.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/proc/proc_stat.h"
#include "script/script.h"

#define SUFFIX    ".shell"
#define REFUSED   ".refused"
#define CONTEXT   ".context"
#define NOTE_MAX  256
#define NOTE_MODE 0600

#define STAT_PENDING 31 /* Number of the field in /proc/PID/stat that has the pending signals. */
#define FLAGS_DYING  0x404u /* The kernel's flags PF_EXITING and PF_SIGNALED. */

#define NAME_SIZE (SAGA_ID_MAX + sizeof(REFUSED "5"))

static void make_script_file_name(const char *id, const char *suffix, char ret[NAME_SIZE])
{
	snprintf(ret, NAME_SIZE, "%s%s", id, suffix);
}

static void make_refused_name(const char *id, int status, char ret[NAME_SIZE])
{
	snprintf(ret, NAME_SIZE, "%s" REFUSED "%d", id, status);
}

static bool is_refusal_status(int status)
{
	return status >= STATUS_STUCK && status <= STATUS_CONFLICT;
}

void shell_make_context_name(const char *id, char ret[CONTEXT_NAME_MAX])
{
	snprintf(ret, CONTEXT_NAME_MAX, "%s" CONTEXT, id);
}

static void clear_refusals(const struct saga_store *p, const char *id)
{
	char name[NAME_SIZE];

	for (int status = STATUS_STUCK; status <= STATUS_CONFLICT; status++) {
		make_refused_name(id, status, name);
		(void)io_os.unlinkat(p->private_dir, name);
	}
}

void shell_register(struct saga_store *p, const char *id, pid_t pid, const char *options)
{
	char name[NAME_SIZE];
	char life[PROC_LIFE_MAX];
	struct buf note = {0};
	struct err e;

	make_script_file_name(id, SUFFIX, name);
	if (proc_life_name(pid, life, &e) < 0 || saga_store_open_private(p, true, &e) < 0)
		tool_fail(&e);
	buf_printf(&note, "%s %s\n", life, options);
	if (buf_ok(&note, &e) < 0 || file_replace_unsynced(&io_os, p->private_dir, name, note.data,
	                                                   note.len, NOTE_MODE, &e) < 0)
		tool_fail(&e);
	buf_done(&note);
	script_run_begin(p, id);
	/* Refusals may be left from a script that was killed before it could report its exit. */
	clear_refusals(p, id);
}

/*
 * Returns true if the process has exited or is about to.  On a busy machine a killed process may
 * still exist when its script is started again.
 */
static bool is_dying(pid_t pid)
{
	char stat[PROC_STAT_MAX];

	proc_stat_read_pid(pid, stat);
	return stat[0] == '\0' || (proc_stat_number(stat, PROC_STAT_FLAGS) & FLAGS_DYING) != 0 ||
	       (strtoull(proc_stat_field(stat, STAT_PENDING), NULL, 10) & (1u << (SIGKILL - 1))) !=
	           0;
}

/*
 * Returns true if a live shell belongs to another run of the script.  `life` has the form
 * BOOT:NAMESPACE:PID:START.
 */
static bool is_other_run(const char *life)
{
	pid_t pid;

	for (int i = 0; i < 2; i++)
		life += strcspn(life, ":") + 1;
	pid = (pid_t)strtol(life, NULL, 10);
	return !proc_descends_from(getppid(), pid) && !is_dying(pid);
}

bool shell_find(struct saga_store *p, const char *id, struct script_shell *ret)
{
	char name[NAME_SIZE];
	char parent[PROC_LIFE_MAX] = "";
	struct buf note = {0};
	struct err ignored;
	char *options = NULL;

	make_script_file_name(id, SUFFIX, name);
	if (saga_store_open_private(p, false, &ignored) == 0 &&
	    untrusted_read(p->private_dir, name, NOTE_MAX, &note, &ignored) == 0 && note.len > 0) {
		note.data[note.len - 1] = '\0';
		options = strchr(note.data, ' ');
	}
	if (options != NULL) {
		*options++ = '\0';
		(void)proc_life_name(getppid(), parent, &ignored);
		ret->life = proc_life_check(note.data);
		ret->is_parent = strcmp(note.data, parent) == 0;
		ret->is_other_run = ret->life == PROC_LIVES && is_other_run(note.data);
		ret->has_errexit = strchr(options, 'e') != NULL;
	}
	buf_done(&note);
	return options != NULL;
}

void shell_remove_files(struct saga_store *p, const char *id)
{
	char context[CONTEXT_NAME_MAX];
	char name[NAME_SIZE];
	struct err ignored;

	make_script_file_name(id, SUFFIX, name);
	if (saga_store_open_private(p, false, &ignored) < 0)
		return;
	remove_file_if_matches(p->private_dir, name, "*:*:[0-9]*:[0-9]* *\n");
	shell_make_context_name(id, context);
	remove_file_if_matches(p->private_dir, context, "{\"id\":\"*\",\"saga\":*");
	script_run_remove_file(p, id);
	for (int status = STATUS_STUCK; status <= STATUS_CONFLICT; status++) {
		make_refused_name(id, status, name);
		remove_file_if_matches(p->private_dir, name, "\n");
	}
}

/* ---- Refusals. */

/* The data that this process needs to record a refusal when it exits. */
static struct {
	int dir;
	const char *id;
	bool is_command; /* The exit status comes from the step's command. */
} refusal;

static void save_refusal_at_exit(void)
{
	int status = tool_exit_status();
	char name[NAME_SIZE];
	struct err e;

	if (refusal.is_command || !is_refusal_status(status))
		return;
	make_refused_name(refusal.id, status, name);
	if (file_replace_unsynced(&io_os, refusal.dir, name, "\n", 1, NOTE_MODE, &e) < 0)
		tool_warn("%s", e.msg);
}

void shell_track_refusal(struct saga_store *p, const char *id)
{
	struct err e;

	if (saga_store_open_private(p, true, &e) < 0)
		tool_fail(&e);
	clear_refusals(p, id);
	refusal.id = id;
	refusal.dir = fcntl(p->private_dir, F_DUPFD_CLOEXEC, 3);
	if (refusal.dir < 0 || atexit(save_refusal_at_exit) != 0)
		tool_dief(TOOL_OSERR, "out of descriptors or memory");
}

void shell_mark_command_status(void)
{
	refusal.is_command = true;
}

bool shell_was_refused(struct saga_store *p, const char *id, int status)
{
	char name[NAME_SIZE];
	struct buf text = {0};
	struct err ignored;
	bool is_it;

	if (!is_refusal_status(status))
		return false;
	make_refused_name(id, status, name);
	is_it = saga_store_open_private(p, false, &ignored) == 0 &&
	        untrusted_read(p->private_dir, name, NOTE_MAX, &text, &ignored) == 0;
	buf_done(&text);
	return is_it;
}
