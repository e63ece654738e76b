#include "backup/jobs.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/fleet_host.h"
#include "backup/generations.h"
#include "backup/place.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "tool/tool.h"

#define CHECK_WAIT_MS 30000

struct job_dir {
	const char *path;
	const struct account *owner;
	int lock;
	bool is_server, has_events;
};

static const char *parent_of_store_path(const char *path)
{
	const char *slash = strrchr(path, '/');

	return slash != NULL ? format_permanent("%.*s", (int)(slash - path), path) : ".";
}

static struct job_dir *find_job_dir(const struct job_dirs *d, const char *path)
{
	for (size_t i = 0; i < d->count; i++)
		if (strcmp(d->at[i].path, path) == 0)
			return &d->at[i];
	return NULL;
}

/*
 * Locks the vigil directory that contains the target.  `vigil check`, which cron starts every
 * minute, releases the lock soon and is waited for.  A server never releases the lock, so there is
 * no wait for it.
 */
static struct job_dir *lock_job_dir(struct job_dirs *d, const struct restore_job *j, int parent,
                                    struct err *e)
{
	struct job_dir dir = {parent_of_store_path(j->target), j->to.as,
	                      .is_server = j->store->kind != KIND_VIGIL};

	if (find_job_dir(d, dir.path) != NULL)
		return find_job_dir(d, dir.path);
	account_enter(j->to.as);
	dir.lock = untrusted_open(&io_os, parent, "lock", O_RDWR | O_CREAT, 0600, e);
	account_leave(j->to.as);
	if (dir.lock < 0)
		return NULL;
	if (file_lock(dir.lock, 0, FILE_LOCK_EXCLUSIVE, dir.is_server ? 0 : CHECK_WAIT_MS, e) < 0) {
		file_close(&io_os, dir.lock);
		err_set(e, EAGAIN, "vigil %s is using '%s'; stop it, then restore again",
		        dir.is_server ? "serve" : "check", dir.path);
		return NULL;
	}
	d->at = tool_grow_array(d->at, d->count, d->count + 1, sizeof(dir));
	d->at[d->count] = dir;
	return &d->at[d->count++];
}

/*
 * Returns true if the existing store has no jobs other than shoal's own.  On a new host, the
 * package's cron jobs create such a store within minutes.
 */
static bool is_unused_vigil_store(const struct restore_job *j)
{
	struct tool_call q = {.argv = {"evlog", "-s", j->target, "streams"}, .as = j->to.as};
	bool unused = tool_call_run(&q) == 0;

	for (const char *line = q.out; unused && *line != '\0'; line += strcspn(line, "\n") + 1) {
		const char *name = format_permanent("%.*s", (int)strcspn(line, "\t \n"), line);
		const char *job = strrchr(name, ':');

		/*
		 * The stream $retain holds retention rules, and a host's own stream has no job
		 * name.
		 */
		unused = strchr(line, '\n') != NULL &&
		         (name[0] == '$' ||
		          (j->store->kind == KIND_VIGIL &&
		           (job == NULL || job[1] == '\0' || strcmp(job, ":shoal-doctor") == 0 ||
		            strcmp(job, ":shoal-backup") == 0)));
	}
	tool_call_done(&q);
	return unused;
}

static int move_unused_store_aside(struct restore_job *j, int parent, struct err *e)
{
	const char *name = strrchr(j->target, '/') + 1;
	const char *aside =
	    format_permanent("%s.replaced-%s", name, generation_name(clock_wall_ns()));
	int done;

	account_enter(j->to.as);
	done = io_os.renameat(parent, name, parent, aside);
	account_leave(j->to.as);
	if (done < 0)
		return err_sys(e, "rename '%s'", j->target);
	file_close(&io_os, j->to.fd);
	j->to.fd = place_open_dir(j->store, j->target, j->to.as, e);
	return j->to.fd < 0 ? -1 : 0;
}

/*
 * Restores the ownership and mode of the vigil directory.  Its mode decides whether the runs of
 * other users are collected.
 */
static int set_job_dir_ownership(const struct host_store *s, int parent, struct err *e)
{
	const struct ownership o = place_parent_ownership(s, 1);
	struct stat st;

	if (o.owner == NULL || fstat(parent, &st) < 0 ||
	    strcmp(account_by_uid(st.st_uid)->name, o.owner) != 0)
		return 0;
	return place_set_ownership(parent, &o, e);
}

enum restore_result jobs_restore_events(struct job_dirs *d, struct restore_job *j, struct err *e)
{
	const bool exists = faccessat(j->to.fd, "FORMAT", F_OK, 0) == 0;
	enum restore_result result = RESTORE_FAILED;
	struct job_dir *dir;
	int parent;

	if (exists && (events_has_id(j->to.fd, j->store->id) || !is_unused_vigil_store(j)))
		return events_restore(j, e);
	parent = file_open_dir(&io_os, j->to.fd, "..", e);
	dir = parent < 0 ? NULL : lock_job_dir(d, j, parent, e);
	if (dir != NULL && (!exists || move_unused_store_aside(j, parent, e) == 0) &&
	    set_job_dir_ownership(j->store, parent, e) == 0)
		result = events_restore(j, e);
	if (dir != NULL && j->store->kind != KIND_SERVER_MESSAGES)
		dir->has_events = result == RESTORE_DONE;
	file_close(&io_os, parent);
	return result;
}

bool jobs_were_events_restored(const struct job_dirs *d, enum kind_id kind, const char *target)
{
	const struct job_dir *dir =
	    find_job_dir(d, kind == KIND_VIGIL_RUNS || kind == KIND_SERVER_QUEUE
	                        ? parent_of_store_path(parent_of_store_path(target))
	                        : target);

	return dir != NULL && dir->has_events;
}

int jobs_finish(struct job_dirs *d, int backup, const char *old_host, struct err *e)
{
	int done = 0;

	for (size_t i = 0; i < d->count; i++) {
		const struct job_dir *dir = &d->at[i];
		struct tool_call q = {.argv = {"vigil", "-s", dir->path, "adopt", old_host},
		                      .as = dir->owner,
		                      .reads_settings = true};

		file_close(&io_os, dir->lock);
		if (dir->has_events && !dir->is_server && old_host != NULL &&
		    tool_call_checked(&q, e) < 0)
			done = err_wrap(e, "vigil -s '%s' adopt '%s'", dir->path, old_host);
		if (dir->has_events && dir->is_server &&
		    fleet_host_forget_retired(backup, dir->path, dir->owner, e) < 0)
			done = err_wrap(e, "remove the retired hosts from '%s'", dir->path);
	}
	free(d->at);
	*d = (struct job_dirs){0};
	return done;
}
