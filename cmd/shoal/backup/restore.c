/* restore: the verb restore, which recreates the stores of this host from a backup. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "backup/choose.h"
#include "backup/copy.h"
#include "backup/fleet_host.h"
#include "backup/jobs.h"
#include "backup/place.h"
#include "os/file.h"
#include "shoal.h"
#include "tool/exit_status.h"
#include "tool/tool.h"

const struct opt restore_options[] = {
    {OPT_LIST, "list", NULL, NULL, "only list which stores the backup has and lacks"},
    {OPT_ONLY, "only", "STORE", NULL, "restore only this store, as named by --list"},
    {OPT_SHARED, "shared", NULL, NULL, "also restore the cluster's keys and the ring's records"},
    {OPT_TRUST_BACKUP, "trust-backup", NULL, NULL,
     "accept a backup that others could have written"},
    {0},
};

/*
 * An event store that this restore, or an earlier attempt at it, has restored.  If the restore
 * fails for another store, an empty file marks this store, so that the next attempt accepts it.
 */
struct restore_marker {
	const char *path;
	const struct account *owner;
};

struct host_restore {
	struct chosen_backup chosen;
	int backup;
	const char *only;
	const char *fleet_dir;             /* The directory with the backups of all hosts. */
	const struct generation *fallback; /* The newest older backup that was used, or NULL. */
	bool with_shared, is_trusted, is_list;
	bool keeps_settings; /* The host is still in use, so its settings are the newer ones. */
	bool has_settings, has_shared, has_own;
	/* The names of the imported shared stores, except for empty replacements. */
	const char *imported[KIND_COUNT];
	struct job_dirs job_dirs;
	struct buf targets; /* NUL-terminated paths of the event stores restored so far. */
	struct restore_marker *markers;
	size_t marker_count;
	int status;
};

/*
 * The order of a restore.  Settings come first because they say where the other stores are.  Event
 * stores come next because some files are restored only together with them.
 */
enum restore_pass { PASS_SETTINGS, PASS_EVENTS, PASS_REST, PASS_COUNT };

static enum restore_pass restore_pass_of(const struct host_store *s)
{
	if (s->kind == KIND_SETTINGS || s->kind == KIND_KEYS)
		return PASS_SETTINGS;
	return store_form(s) == FORM_EVENTS ? PASS_EVENTS : PASS_REST;
}

/*
 * Returns true if the backup has the vigil event store that belongs to a runs directory.  Runs are
 * in DIR/runs/UID, but DIR/events does not exist before the first `vigil check`.
 */
static bool backup_has_events_for_runs(const struct store_list *l, const struct host_store *runs)
{
	for (const struct host_store *s = l->at; s != store_list_end(l); s++) {
		const char *slash =
		    s->kind == KIND_VIGIL && s->path != NULL ? strrchr(s->path, '/') : NULL;

		if (slash != NULL &&
		    strncmp(runs->path, s->path, (size_t)(slash + 1 - s->path)) == 0)
			return true;
	}
	return false;
}

/* Returns true if the store is restored only together with its event store. */
static bool depends_on_event_store(const struct host_restore *r, const struct host_store *s)
{
	if (s->kind == KIND_VIGIL_RUNS)
		return s->path == NULL || backup_has_events_for_runs(&r->chosen.contents.stores, s);
	return s->kind == KIND_VIGIL_TABLE || s->kind == KIND_SERVER_TABLE ||
	       s->kind == KIND_SERVER_QUEUE || s->kind == KIND_SAGA_FILES;
}

static void report_restore_failure(struct host_restore *r, const char *name, const struct err *e)
{
	int status = tool_status_of(e);

	if (e->code > CALL_STATUS_BASE && e->code <= CALL_STATUS_BASE + 255)
		status = e->code - CALL_STATUS_BASE;
	else if (e->code == EEXIST || e->code == ENOTEMPTY)
		status = TOOL_CANTCREAT;
	else if (e->code == PLACE_NO_ACCOUNT || e->code == EPROTONOSUPPORT)
		status = TOOL_CONFIG;
	else if (e->code == EAGAIN)
		status = TOOL_TEMPFAIL;
	tool_warn("%s: %s", name, e->msg);
	/* The status for a store that already exists must not override that of a real failure. */
	if (r->status == TOOL_OK || status != TOOL_CANTCREAT)
		r->status = status;
}

static int open_trusted_backup(const struct host_restore *r, const char *path)
{
	struct err e;
	const int fd = generation_open(AT_FDCWD, path, r->is_trusted, &e);

	if (fd < 0 && e.code == EPERM)
		tool_dief(TOOL_NOPERM,
		          "'%s' is not restored, because %s; a backup decides which commands run "
		          "as which user, so add --trust-backup only if you trust them",
		          path, e.msg);
	if (fd < 0)
		tool_fail(&e);
	return fd;
}

/* ---- Restoring one store. */

static const char *find_parent_store(const struct host_store *s, const char *target)
{
	const size_t len = strlen(target), below = strlen(store_kinds[s->kind].subpath);

	return format_permanent("%.*s", len > below ? (int)(len - below) : 0, target);
}

static bool was_parent_store_restored(const struct host_restore *r, const struct host_store *s,
                                      const char *target)
{
	if (s->kind != KIND_SAGA_FILES && s->kind != KIND_SAGA_SECRET)
		return jobs_were_events_restored(&r->job_dirs, s->kind, target);
	return buf_has_name(&r->targets, find_parent_store(s, target));
}

/*
 * The key of a private saga store is inside that store.  It can be restored on its own, but not
 * before the store, whose restore needs an empty directory.
 */
static int check_store_of_secret(const struct restore_job *j, struct err *e)
{
	const char *store = find_parent_store(j->store, j->target);

	if (access(format_permanent("%s/FORMAT", store), F_OK) == 0)
		return 0;
	return err_set(e, ENOENT, "its store '%s' is missing; restore that first", store);
}

/*
 * Checks the owner of a runs directory, and restores the recorded ownership of its parent runs/.
 * On a host without `vigil setup`, the first `vigil run` has made runs/ inaccessible to other
 * users.
 */
static int set_runs_ownership(const struct restore_job *j, struct err *e)
{
	const struct ownership o = place_parent_ownership(j->store, 1);
	struct stat own, above;
	int parent = file_open_dir(&io_os, j->to.fd, "..", e), done = parent < 0 ? -1 : 0;

	if (done == 0 && (fstat(j->to.fd, &own) < 0 || fstat(parent, &above) < 0))
		done = err_sys(e, "stat '%s'", j->target);
	else if (done == 0 && own.st_uid != (j->to.as != NULL ? j->to.as->user.uid : geteuid()))
		done = err_set(e, EPERM, "'%s' belongs to another user", j->target);
	else if (done == 0 && j->to.as == NULL && above.st_uid == geteuid())
		done = place_set_ownership(parent, &o, e);
	file_close(&io_os, parent);
	return done;
}

static enum restore_result restore_into_dir(struct host_restore *r, struct restore_job *j,
                                            struct err *e)
{
	const struct host_store *s = j->store;

	if (s->kind == KIND_VIGIL || s->kind == KIND_SERVER || s->kind == KIND_SERVER_MESSAGES)
		return jobs_restore_events(&r->job_dirs, j, e);
	if (store_form(s) == FORM_FENCE)
		return fence_restore(j, e);
	if (s->kind == KIND_VIGIL_RUNS && set_runs_ownership(j, e) < 0)
		return RESTORE_FAILED;
	if (s->kind == KIND_SETTINGS && strcmp(s->name, store_kinds[KIND_SETTINGS].name) == 0) {
		const int added = fleet_host_add_settings(j->backup, e);

		if (added != 0)
			return added < 0 ? RESTORE_FAILED : RESTORE_DONE;
	}
	if (store_form(s) == FORM_FILES)
		return files_restore(j, e);
	/* evlog and sagarun can share one store, which is restored only once. */
	if (buf_has_name(&r->targets, j->target) && events_has_id(j->to.fd, s->id))
		return RESTORE_NOT_NEEDED;
	return events_restore(j, e);
}

static const char *marker_path(const struct host_store *s, const char *dir)
{
	return format_permanent("%s/restored-%ju", dir, (uintmax_t)s->last);
}

static enum restore_result restore_local_store(struct host_restore *r, struct restore_job *j,
                                               struct err *e)
{
	const struct host_store *s = j->store;
	enum restore_result result;
	const char *marker;

	if (place_find_owner(s, &j->to.as, e) < 0 ||
	    (j->target = place_find_target(s, r->has_settings, e)) == NULL)
		return RESTORE_FAILED;
	if (depends_on_event_store(r, s) && !was_parent_store_restored(r, s, j->target))
		return RESTORE_NOT_NEEDED;
	if (s->kind == KIND_SAGA_SECRET && check_store_of_secret(j, e) < 0)
		return RESTORE_FAILED;
	j->replaces = s->kind == KIND_VIGIL_TABLE || s->kind == KIND_SERVER_TABLE;
	j->to.fd = place_open_dir(s, j->target, j->to.as, e);
	if (j->to.fd < 0)
		return RESTORE_FAILED;
	marker = marker_path(s, j->target);
	j->is_repeated = r->only == NULL && access(marker, F_OK) == 0;
	result = restore_into_dir(r, j, e);
	if (result != RESTORE_FAILED && store_form(s) == FORM_EVENTS) {
		r->markers = tool_grow_array(r->markers, r->marker_count, r->marker_count + 1,
		                             sizeof(*r->markers));
		r->markers[r->marker_count++] = (struct restore_marker){marker, j->to.as};
	}
	if (result == RESTORE_DONE && store_form(s) == FORM_EVENTS)
		buf_add(&r->targets, j->target, strlen(j->target) + 1);
	if (result == RESTORE_DONE && s->path != NULL && !depends_on_event_store(r, s) &&
	    strcmp(tree_real_path(j->to.fd), s->path) != 0)
		tool_warn("%s: it was in '%s', and is now in '%s'", s->name, s->path, j->target);
	file_close(&io_os, j->to.fd);
	return result;
}

/* Prints the command that restores the newest complete copy.  Returns false if there is no copy. */
static bool suggest_shared_copy(const struct host_restore *r, enum kind_id kind)
{
	const struct host_store s = {kind, .name = store_kinds[kind].name};
	const char *path = choose_newest_shared(r->fleet_dir, kind, r->is_trusted);

	if (path != NULL && kind == KIND_CHORDD)
		tool_warn("a full import rolls back a ring that is in use; to restore only its "
		          "lost records, run: chordctl import --lost '%s'",
		          path);
	if (path != NULL)
		tool_warn("to restore the newest complete backup of %s, run: %s '%s'",
		          store_display_name(&s),
		          kind == KIND_RAFTD ? "raftctl import" : "chordctl import", path);
	return path != NULL;
}

/*
 * An old backup can contain the export of a ring without a quorum.  Such a copy is restored only
 * if the user has named it, or if no complete copy exists.
 */
static bool accept_incomplete_copy(struct host_restore *r, const struct host_store *s)
{
	if (r->chosen.others.count == 0 || !suggest_shared_copy(r, s->kind))
		return true;
	tool_warn("%s: not restored, because the copy may be incomplete; to restore it, name '%s'",
	          store_display_name(s), r->chosen.path);
	r->status = TOOL_NOINPUT;
	return false;
}

static void restore_store(struct host_restore *r, const struct host_store *s, int backup)
{
	const bool is_shared = store_form(s) == FORM_SHARED;
	const char *name = store_display_name(s);
	struct restore_job j = {s, backup, .backup_path = tree_safe_path(backup)};
	enum restore_result result;
	struct err e;

	r->has_shared |= is_shared;
	r->has_own |= !is_shared;
	if (is_shared &&
	    (!r->with_shared || (!store_is_complete(s) && !accept_incomplete_copy(r, s))))
		return;
	result = is_shared ? shared_restore(&j, &e) : restore_local_store(r, &j, &e);
	if (result == RESTORE_FAILED)
		report_restore_failure(r, name, &e);
	else if (is_shared)
		r->imported[s->kind] = name;
	else if (result == RESTORE_DONE && !depends_on_event_store(r, s))
		tool_printf("%s: restored\n", name);
	else if (r->only != NULL && !depends_on_event_store(r, s))
		tool_warn("%s: the store still exists, and was left unchanged", name);
	r->has_settings |= result == RESTORE_DONE && s->kind == KIND_SETTINGS && s->user == NULL;
}

/* ---- Restoring all stores. */

/* Restores a store that the newest backup lacks from the latest backup that has it. */
static void restore_from_older_backup(struct host_restore *r, const struct host_store *s)
{
	const struct generations *g = &r->chosen.others;
	const struct generation *older = generations_find(g, 1, s->name);
	const char *path;
	int backup;

	if (store_form(s) == FORM_SHARED || store_kinds[s->kind].why_left_out != NULL)
		return;
	if (older == NULL) {
		tool_warn("%s: not in the backup: %s", s->name,
		          s->why != NULL ? s->why : "expired");
		if (s->state == STORE_FAILED || r->only != NULL)
			r->status = TOOL_NOINPUT;
		return;
	}
	path = format_permanent("%s/%s", g->path, older->name);
	tool_warn("%s: the newest backup lacks this store, so it is restored from '%s'", s->name,
	          path);
	if (r->fallback == NULL || older < r->fallback)
		r->fallback = older;
	backup = open_trusted_backup(r, path);
	restore_store(r, store_list_find(&older->contents.stores, s->name), backup);
	file_close(&io_os, backup);
}

/*
 * Returns true if the host still has the vigil store of the backup.  A store that an unfinished
 * restore has marked came from the backup, and so belongs to a new host.
 */
static bool is_host_live(const struct store_list *l)
{
	const struct host_store *s = store_list_find(l, store_kinds[KIND_VIGIL].name);
	struct err ignored;
	const int dir =
	    s != NULL && s->path != NULL ? file_open_dir(&io_os, AT_FDCWD, s->path, &ignored) : -1;
	const bool is_live =
	    dir >= 0 && events_has_id(dir, s->id) && access(marker_path(s, s->path), F_OK) < 0;

	file_close(&io_os, dir);
	return is_live;
}

static bool is_store_requested(const struct host_restore *r, const struct host_store *s)
{
	const char *target;

	if (r->keeps_settings &&
	    (restore_pass_of(s) == PASS_SETTINGS || s->kind == KIND_DAEMON_SETTINGS))
		return false;
	if (r->only == NULL || strcmp(r->only, s->name) == 0 || depends_on_event_store(r, s))
		return true;
	/* The unfinished sagas of a restored store need its key. */
	return s->kind == KIND_SAGA_SECRET &&
	       (target = place_find_target(s, r->has_settings, &(struct err){0})) != NULL &&
	       was_parent_store_restored(r, s, target);
}

static void restore_all_stores(struct host_restore *r)
{
	const struct contents *c = &r->chosen.contents;
	const char *old_host = c->host;
	struct err e;

	for (enum restore_pass pass = 0; pass < PASS_COUNT; pass++)
		for (const struct host_store *s = c->stores.at; s != store_list_end(&c->stores);
		     s++)
			if (restore_pass_of(s) != pass || !is_store_requested(r, s))
				continue;
			else if (s->state == STORE_SAVED)
				restore_store(r, s, r->backup);
			else if (s->state != STORE_EXPIRED &&
			         (s->kind == KIND_SERVER_TABLE || !depends_on_event_store(r, s)))
				restore_from_older_backup(r, s);
	if (old_host == NULL) {
		int host_dir = file_open_dir(&io_os, r->backup, "..", &e);

		old_host = host_dir >= 0 ? strrchr(tree_real_path(host_dir), '/') + 1 : NULL;
		file_close(&io_os, host_dir);
	}
	if (jobs_finish(&r->job_dirs, r->backup, old_host, &e) < 0)
		report_restore_failure(r, "vigil", &e);
}

/*
 * Returns true if store s of backup i was lost with the host, and the newest backup does not record
 * the loss.  A store that was retired is not listed either, so its absence alone is not enough.
 */
static bool is_unrecorded_loss(const struct host_restore *r, size_t i, const struct host_store *s)
{
	const struct generations *g = &r->chosen.others;
	const struct host_store *newest = store_list_find(&r->chosen.contents.stores, s->name);

	if (s->state != STORE_SAVED || store_form(s) == FORM_SHARED ||
	    r->chosen.contents.number == 0 || (r->only != NULL && strcmp(r->only, s->name) != 0))
		return false;
	if (s->kind != KIND_VIGIL_RUNS)
		return newest == NULL && generations_is_last_copy(g, i, s, NULL) &&
		       (store_is_primary(s) || generations_precedes_rebuild(g, i));
	/* Before the first `vigil check`, the runs are the only record of the jobs. */
	if (s->path == NULL || s->id == NULL ||
	    backup_has_events_for_runs(&g->at[i].contents.stores, s) ||
	    (r->fallback != &g->at[i] && g->at[i].rank != g->at[0].rank))
		return false;
	if (newest == NULL || newest->id == NULL)
		return !depends_on_event_store(r, s);
	return strcmp(newest->id, s->id) != 0;
}

static void report_unrecorded_loss(struct host_restore *r, size_t i, const struct host_store *s)
{
	const struct generations *g = &r->chosen.others;
	const bool needs_only = r->only != NULL || r->fallback == &g->at[i];
	const char *all = r->with_shared ? "--shared " : "";

	tool_warn("%s: the store was lost before the newest backup was made; to restore it, run: "
	          "shoal restore %s'%s/%s'",
	          s->name, needs_only ? format_permanent("--only %s ", s->name) : all, g->path,
	          g->at[i].name);
	if (r->status == TOOL_OK)
		r->status = TOOL_NOINPUT;
}

static void report_earlier_store(struct host_restore *r, size_t i, const struct host_store *s,
                                 const struct host_store *newest)
{
	const struct generations *g = &r->chosen.others;

	tool_warn("%s: an earlier store, which was not restored, is in '%s/%s'; "
	          "to restore it, name that backup and add --only %s",
	          store_display_name(s), g->path, g->at[i].name, s->name);
	if (r->imported[s->kind] == NULL ||
	    (newest->id != NULL && strcmp(newest->id, s->id) == 0) ||
	    shared_copy_has_data(format_permanent("%s/%s", g->path, g->at[0].name), newest) ||
	    !shared_copy_has_data(format_permanent("%s/%s", g->path, g->at[i].name), s))
		return;
	tool_warn(
	    "%s: no data was restored, because the newest backup has only an empty replacement",
	    store_display_name(s));
	r->imported[s->kind] = NULL;
	if (r->status == TOOL_OK)
		r->status = TOOL_NOINPUT;
}

/*
 * Warns about stores in older backups that the newest backup does not supersede.  The newest backup
 * may have been made after the host had already lost its stores.
 */
static void report_earlier_stores(struct host_restore *r)
{
	const struct generations *g = &r->chosen.others;

	for (size_t i = 1; i < g->count; i++) {
		const struct store_list *l = &g->at[i].contents.stores;

		for (const struct host_store *s = l->at; s != store_list_end(l); s++) {
			const struct host_store *newest =
			    store_list_find(&g->at[0].contents.stores, s->name);

			if (is_unrecorded_loss(r, i, s))
				report_unrecorded_loss(r, i, s);
			else if (s->id != NULL && is_store_requested(r, s) &&
			         !depends_on_event_store(r, s) &&
			         generations_is_last_copy(g, i, s, NULL) && newest != NULL &&
			         store_is_complete(newest))
				report_earlier_store(r, i, s, newest);
		}
	}
}

/*
 * Explains how to restore the shared stores if they were not restored.  Any host of the fleet may
 * have saved them, so the backups of all hosts are searched.
 */
static void report_unrestored_shared(struct host_restore *r)
{
	if (r->has_shared && !r->with_shared)
		tool_warn(
		    "the backup also has data of the raftd cluster or chordd ring, which needs "
		    "--shared; to replace the current values now, use --only raftd.snap or "
		    "--only chordd.jsonl");
	if (!r->with_shared && (r->has_shared || r->has_own))
		return;
	if (!r->has_shared)
		tool_warn("'%s' has no data of the raftd cluster or chordd ring", r->chosen.path);
	for (enum kind_id kind = KIND_RAFTD; kind <= KIND_CHORDD; kind++) {
		const struct host_store *s =
		    store_list_find(&r->chosen.contents.stores, store_kinds[kind].name);

		if (s != NULL && s->state == STORE_FAILED && is_store_requested(r, s))
			tool_warn("%s: not in the backup, because saving it failed",
			          store_display_name(s));
		else if (r->has_shared)
			continue;
		(void)suggest_shared_copy(r, kind);
		if (r->status == TOOL_OK)
			r->status = TOOL_NOINPUT;
	}
}

/* Returns DIR for an operand of the form DIR, DIR/HOST or DIR/HOST/TIME. */
static const char *find_fleet_dir(const struct host_restore *r, const char *operand)
{
	char path[PATH_MAX];

	if (r->chosen.others.count > 0 && strcmp(r->chosen.others.path, operand) != 0)
		return operand;
	snprintf(path, sizeof(path), "%s", tree_real_path(r->backup));
	return format_permanent("%s", dirname(dirname(path)));
}

/* Errors are ignored: without its marker, a store is merely reported as existing. */
static void update_restore_markers(const struct host_restore *r)
{
	struct err ignored;

	for (size_t i = 0; i < r->marker_count; i++) {
		const struct restore_marker *p = &r->markers[i];

		account_enter(p->owner);
		if (r->status == TOOL_OK)
			(void)io_os.unlinkat(AT_FDCWD, p->path);
		else
			file_close(&io_os, file_open(&io_os, AT_FDCWD, p->path,
			                             O_WRONLY | O_CREAT | O_EXCL, 0600, &ignored));
		account_leave(p->owner);
	}
}

static void parse_restore_options(struct host_restore *r, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_LIST)
			r->is_list = true;
		else if (id == OPT_ONLY)
			r->only = opts_single(o, r->only);
		else if (id == OPT_SHARED)
			r->with_shared = true;
		else
			r->is_trusted = true;
	for (enum kind_id kind = KIND_RAFTD; r->only != NULL && kind <= KIND_CHORDD; kind++) {
		const struct host_store s = {kind, .name = store_kinds[kind].name};

		if (strcmp(r->only, store_display_name(&s)) == 0)
			r->only = s.name;
	}
	if (r->is_list && r->only != NULL)
		tool_usage("--list shows all stores, so it cannot be combined with --only");
	if (o->json && !r->is_list)
		tool_usage("option '--json' needs --list");
	opts_need(o, 1, 1, "DIR");
}

int shoal_restore(struct opts *o)
{
	struct host_restore r = {.backup = -1};
	const struct host_store *only;
	struct err e;

	parse_restore_options(&r, o);
	choose_backup(&r.chosen, o->operands[0]);
	if (r.is_list) {
		(o->json ? contents_print_json : contents_print)(&r.chosen.contents);
		choose_done(&r.chosen);
		return TOOL_OK;
	}
	/*
	 * Read CONTENTS again: only data read through the checked directory descriptor can be
	 * trusted.
	 */
	r.backup = open_trusted_backup(&r, r.chosen.path);
	store_list_done(&r.chosen.contents.stores);
	if (contents_read(&r.chosen.contents, r.backup, &e) < 0)
		tool_fail(&e);
	only = r.only != NULL ? store_list_find(&r.chosen.contents.stores, r.only) : NULL;
	if (r.only != NULL && only == NULL) {
		report_earlier_stores(&r);
		tool_dief(TOOL_NOINPUT, "'%s' has no store '%s'; --list shows their names",
		          r.chosen.path, r.only);
	}
	if (only != NULL)
		r.with_shared = store_form(only) == FORM_SHARED;
	if (only != NULL && !r.with_shared &&
	    (only->state == STORE_EXPIRED || store_kinds[only->kind].why_left_out != NULL))
		tool_dief(TOOL_NOINPUT, "'%s' lacks the store '%s'", r.chosen.path, r.only);
	r.fleet_dir = find_fleet_dir(&r, o->operands[0]);
	r.keeps_settings = r.only == NULL && is_host_live(&r.chosen.contents.stores);
	if (r.keeps_settings)
		tool_print("this host keeps its current settings and keys; --only restores them\n");
	restore_all_stores(&r);
	update_restore_markers(&r);
	report_earlier_stores(&r);
	for (enum kind_id kind = KIND_RAFTD; kind <= KIND_CHORDD; kind++)
		if (r.imported[kind] != NULL)
			tool_printf("%s: restored\n", r.imported[kind]);
	if (only == NULL || r.with_shared)
		report_unrestored_shared(&r);
	file_close(&io_os, r.backup);
	choose_done(&r.chosen);
	buf_done(&r.targets);
	free(r.markers);
	return r.status;
}
