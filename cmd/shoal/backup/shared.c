/* shared: saves and restores the keys of raftd's cluster and the records of chordd's ring. */
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/contents.h"
#include "backup/copy.h"
#include "os/clock.h"
#include "os/wait.h"
#include "tool/helper.h"
#include "tool/tool.h"
#include "tool/wrap/job_notice.h"

/*
 * A host holds SAVE_LOCK until its backup is durable, and only then writes "HOUR RING HOST" to
 * SAVED_KEY.  A backup that fails or is killed therefore never causes another host to skip.
 */
#define SAVE_LOCK "shoal-backup-save"
#define SAVED_KEY "dlock,backup" /* Users' keys do not have dlock's prefix. */

#define TOKEN_ADVICE                                                                             \
	"; begin the token's line with 'admin' in each node's token file, without prefixes, or " \
	"use a token from 'raftctl token add NAME --admin'"

/* vigil must not mistake a stopped or skipped dlock for the result of the backup. */
static const char *const without_notices[] = {JOB_NOTICE_VARIABLE, NULL};

/* The whole cluster and ring are not a team's to save, and the ring may not know its token. */
static void mark_shared_store_unsaved(struct shared_backup *b, struct host_store *s, int backup,
                                      const struct err *e)
{
	(void)unlinkat(backup, s->name, 0);
	b->has_team_token |= fnmatch("*lacks the right '*' for *", e->msg, 0) == 0;
	if (b->has_team_token && e->code == CALL_STATUS_BASE + TOOL_NOPERM) {
		s->state = STORE_LEFT_OUT;
		s->why = SHARED_TEAM_TOKEN;
		return;
	}
	s->state = STORE_FAILED;
	s->why = format_permanent("%s%s", e->msg,
	                          strstr(e->msg, "lacks the right") != NULL ? TOKEN_ADVICE : "");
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

static const char *get_ring_id(void)
{
	return get_id_from_tool_output(
	    (struct tool_call){.argv = {"chordctl", "ring", "-o", "json"}}, "ring");
}

/*
 * Waits until a child process holds SAVE_LOCK, or has failed to get it.  `dlock hold` would kill
 * the whole backup if the lock were lost.
 */
static void take_save_lock(struct tool_call *lock)
{
	struct err ignored;
	struct stat out;

	*lock =
	    (struct tool_call){.argv = {"dlock", "--store", tool_env("RAFTD_STORE"), "-w", "15m",
	                                SAVE_LOCK, "/bin/sh", "-c", "echo held; exec sleep 900"}};
	lock->env = without_notices;
	tool_call_start(lock);
	while (fstat(lock->out_fd, &out) == 0 && out.st_size == 0)
		if (proc_wait(&lock->proc, NULL, wait_deadline_ms(20), &ignored) != 0)
			return;
}

/* Waits for other hosts' backups.  Returns the host that has saved this hour's copy, or NULL. */
static const char *lock_and_find_saving_host(struct shared_backup *b)
{
	struct tool_call get = {.argv = {"raftctl", "get", SAVED_KEY}};
	const char *ring = b->records != NULL ? get_ring_id() : "-", *host = NULL;

	take_save_lock(&b->lock);
	b->prefix =
	    format_permanent("%jd %s ", (intmax_t)(clock_wall_ns() / CLOCK_NS_PER_SEC / 3600),
	                     ring != NULL ? ring : b->host);
	if (tool_call_run(&get) == 0 && strncmp(get.out, b->prefix, strlen(b->prefix)) == 0)
		host = format_permanent("%s", get.out + strlen(b->prefix));
	tool_call_done(&get);
	return host;
}

static void save_cluster_keys(struct shared_backup *b, int backup)
{
	struct host_store *s = b->keys;
	const char *path = format_permanent("%s/%s", tree_safe_path(backup), s->name);
	struct tool_call save = {.argv = {"raftctl", "snapshot", "save", path}};
	struct tool_call check = {.argv = {"raftctl", "snapshot", "verify", path}};
	struct err e;

	if (tool_call_checked(&save, &e) < 0) {
		mark_shared_store_unsaved(b, s, backup, &e);
	} else if (tool_call_checked(&check, &e) < 0) {
		err_wrap(&e, "verify the snapshot");
		mark_shared_store_unsaved(b, s, backup, &e);
	} else {
		s->state = STORE_SAVED;
		s->id = get_id_from_tool_output(
		    (struct tool_call){.argv = {"raftctl", "status", "--json"}}, "cluster");
	}
}

static void save_ring_records(struct shared_backup *b, int backup)
{
	struct host_store *s = b->records;
	const char *path = format_permanent("%s/%s", tree_safe_path(backup), s->name);
	struct tool_call save = {.argv = {"chordctl", "export"}, .out_file = path};
	struct stat st;
	struct err e;

	if (tool_call_checked(&save, &e) < 0) {
		mark_shared_store_unsaved(b, s, backup, &e);
		return;
	}
	s->state = STORE_SAVED;
	s->id = get_ring_id();
	s->size = stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
	/*
	 * A copy never supersedes a copy with a greater `last`.  An empty export thus cannot
	 * displace the last copy that has records.
	 */
	s->last = s->size > 0;
}

void shared_save(struct shared_backup *b, int backup)
{
	const char *saved_by = NULL;
	struct err e;

	if (b->keys != NULL && check_has_leader(&e) < 0)
		mark_shared_store_unsaved(b, b->keys, backup, &e);
	else if (b->keys != NULL && !b->always)
		saved_by = lock_and_find_saving_host(b);
	if (saved_by != NULL && strcmp(saved_by, b->host) != 0) {
		b->keys->state = STORE_LEFT_OUT;
		b->keys->why =
		    format_permanent("it was already saved in this hour, by host '%s'", saved_by);
		if (b->records != NULL) {
			b->records->state = STORE_LEFT_OUT;
			b->records->why = b->keys->why;
		}
		return;
	}
	if (b->keys != NULL && b->keys->state == STORE_FOUND)
		save_cluster_keys(b, backup);
	if (b->records != NULL)
		save_ring_records(b, backup);
}

void shared_finish(struct shared_backup *b)
{
	if (b->prefix == NULL)
		return;
	if (store_is_complete(b->keys) && (b->records == NULL || store_is_complete(b->records))) {
		struct tool_call put = {.argv = {"raftctl", "put", "--ttl", "1h", SAVED_KEY,
		                                 format_permanent("%s%s", b->prefix, b->host)}};

		/* If this fails, other hosts merely save additional copies. */
		(void)tool_call_succeeds(put);
	}
	tool_call_wait(&b->lock, wait_deadline_ms(0));
	tool_call_done(&b->lock);
}

enum restore_result shared_restore(const struct restore_job *j, struct err *e)
{
	const char *path = format_permanent("%s/%s", j->backup_path, j->store->name);
	struct tool_call q = {
	    .argv = {j->store->kind == KIND_RAFTD ? "raftctl" : "chordctl", "import", path},
	    .shows_warnings = true};
	struct tool_call check = {.argv = {"raftctl", "snapshot", "verify", path}};
	/* A backup may lack the size, but `last` is 1 if the ring had records. */
	const uint64_t size = j->store->size > 0 ? j->store->size : j->store->last;
	struct stat st;

	if (stat(path, &st) == 0 && (uint64_t)st.st_size < size)
		return err_set(e, EBADMSG,
		               "'%s' was truncated after the backup; restore another backup", path);
	/* An import alone would accept a truncated, empty file as an export without keys. */
	if (j->store->kind == KIND_RAFTD && tool_call_checked(&check, e) < 0)
		return RESTORE_FAILED;
	return tool_call_checked(&q, e) < 0 ? RESTORE_FAILED : RESTORE_DONE;
}

bool shared_copy_has_data(const char *backup_path, const struct host_store *s)
{
	const char *path = format_permanent("%s/%s", backup_path, s->name);
	char *argv[] = {NULL, (char *)(uintptr_t) "--keys", (char *)(uintptr_t)path, NULL};
	char *line = NULL;
	size_t size = 0;
	bool has_data;
	FILE *keys;

	if (s->kind == KIND_CHORDD)
		return s->id == NULL || s->last > 0;
	keys = tmpfile();
	if (keys == NULL)
		return true;
	/* The keys follow a binary fencing token. */
	has_data = tool_run_helper("raftctl-snapshot", argv, -1, fileno(keys)) != TOOL_OK ||
	           fseek(keys, sizeof(uint64_t), SEEK_SET) < 0;
	while (!has_data && getline(&line, &size, keys) > 0)
		has_data = fnmatch("{\"key\":\"dlock[,/]*", line, 0) != 0;
	free(line);
	(void)fclose(keys);
	return has_data;
}
