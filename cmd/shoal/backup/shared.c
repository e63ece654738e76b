/* shared: saves and restores the keys of raftd's cluster and the records of chordd's ring. */
#include <string.h>
#include <unistd.h>

#include "backup/contents.h"
#include "backup/copy.h"
#include "shoal.h"
#include "tool/helper.h"
#include "tool/tool.h"

static void mark_shared_store_failed(struct host_store *s, int backup, const struct err *e)
{
	s->state = STORE_FAILED;
	s->why = format_permanent("%s", e->msg);
	(void)unlinkat(backup, s->name, 0);
}

/*
 * Checks that the cluster has a leader.  Without a majority, the wait for the lock could last for
 * days.
 */
static int check_has_leader(struct err *e)
{
	struct tool_call q = {.argv = {"raftctl", "get", "shoal-backup"}};

	return tool_call_checked(&q, e) == 0 || e->code == CALL_STATUS_BASE + TOOL_NO ? 0 : -1;
}

/* Runs a tool and returns the string member `key` from its first line of JSON output, or NULL. */
static const char *get_id_from_tool_output(struct tool_call q, const char *key)
{
	const char *id = NULL;
	struct json_doc d;
	struct err ignored;

	tool_call_run(&q);
	if (json_scan(q.out, strcspn(q.out, "\n"), &d, &ignored) == 0)
		id = contents_get_text(&d, key);
	tool_call_done(&q);
	return id;
}

/*
 * Saves a snapshot unless a host has already done so in this hour.  The lock that decides this is
 * in the cluster itself, and other hosts wait for it for at most 15 minutes.
 */
static int save_once_an_hour(const char *path, struct err *e)
{
	struct tool_call q = {.argv = {"dlock", "--store", tool_env("RAFTD_STORE"), "--once=1h",
	                               "-w", "15m", "shoal-backup", "--", NULL, "snapshot", "save",
	                               path}};
	struct buf raftctl = {0};
	int done = tool_sibling_path("raftctl", &raftctl, e);

	q.argv[8] = raftctl.data;
	if (done == 0)
		done = tool_call_checked(&q, e);
	buf_done(&raftctl);
	return done;
}

void shared_save_keys(struct host_store *s, int backup, bool always)
{
	const char *path = format_permanent("%s/%s", tree_safe_path(backup), s->name);
	struct tool_call save = {.argv = {"raftctl", "snapshot", "save", path}};
	struct tool_call check = {.argv = {"raftctl", "snapshot", "verify", path}};
	struct err e;

	if (check_has_leader(&e) < 0 ||
	    (always ? tool_call_checked(&save, &e) : save_once_an_hour(path, &e)) < 0) {
		mark_shared_store_failed(s, backup, &e);
	} else if (access(path, F_OK) < 0) {
		s->state = STORE_LEFT_OUT;
		s->why = "it was already saved in this hour, perhaps by another host";
	} else if (tool_call_checked(&check, &e) < 0) {
		err_wrap(&e, "verify the snapshot");
		mark_shared_store_failed(s, backup, &e);
	} else {
		s->state = STORE_SAVED;
		s->id = get_id_from_tool_output(
		    (struct tool_call){.argv = {"raftctl", "status", "--json"}}, "cluster");
	}
}

void shared_save_records(struct host_store *s, int backup)
{
	const char *path = format_permanent("%s/%s", tree_safe_path(backup), s->name);
	struct tool_call save = {.argv = {"chordctl", "export"}, .out_file = path};
	struct stat st;
	struct err e;

	if (tool_call_checked(&save, &e) < 0) {
		mark_shared_store_failed(s, backup, &e);
		return;
	}
	s->state = STORE_SAVED;
	s->id = get_id_from_tool_output(
	    (struct tool_call){.argv = {"chordctl", "ring", "-o", "json"}}, "ring");
	/*
	 * Record whether the ring has any records.  Backups of version 0.1.0 have no ring id, so
	 * this is what keeps the backup of an empty ring from superseding them.
	 */
	s->last = stat(path, &st) == 0 && st.st_size > 0;
}

enum restore_result shared_restore(const struct restore_job *j, struct err *e)
{
	const char *path = format_permanent("%s/%s", j->backup_path, j->store->name);
	struct tool_call q = {
	    .argv = {j->store->kind == KIND_RAFTD ? "raftctl" : "chordctl", "import", path},
	    .shows_warnings = true};
	struct tool_call check = {.argv = {"raftctl", "snapshot", "verify", path}};

	/* An import alone would accept a truncated, empty file as an export without keys. */
	if (j->store->kind == KIND_RAFTD && tool_call_checked(&check, e) < 0)
		return RESTORE_FAILED;
	return tool_call_checked(&q, e) < 0 ? RESTORE_FAILED : RESTORE_DONE;
}
