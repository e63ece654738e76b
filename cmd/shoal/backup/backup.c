/*
 * backup: the verb backup, which saves all stores of this host and the fleet's shared stores to one
 * directory.
 *
 * The backup is written as DIR/HOST/TIME.part, and renamed to DIR/HOST/TIME once it is complete and
 * durable.  Old backups are removed only after that.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

#include "backup/copy.h"
#include "backup/generations.h"
#include "backup/missing.h"
#include "host/find.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "shoal.h"
#include "tool/progress.h"
#include "tool/tool.h"
#include "tool/wrap/job_notice.h"

#define KEEP_DEFAULT 7

const struct opt backup_options[] = {
    {OPT_KEEP, "keep", "N", NULL, "how many backups of this host to keep (7)"},
    {OPT_KEYS, "keys", NULL, NULL, "also save keys and tokens"},
    {OPT_SHARED, "shared", NULL, NULL, "always save the cluster and the ring"},
    {0},
};

struct host_backup {
	struct generations g;
	struct contents contents;
	const char *name, *part; /* Final and temporary names of the new backup. */
	int dir;
	uint64_t keep;
	bool with_keys;
	struct shared_backup shared;
	size_t refused; /* The number of stores that have failed because of a team's token. */
	size_t opened;  /* 1 + the index of the older backup that `previous` refers to, or 0. */
	int previous;
};

/* ---- Saving one store. */

static void find_previous_store_copy(struct host_backup *b, struct save_job *j)
{
	const struct generation *older = generations_find(&b->g, 0, j->store->name);
	struct err ignored;

	j->previous = -1;
	if (older == NULL)
		return;
	if (b->opened != (size_t)(older - b->g.at) + 1) {
		file_close(&io_os, b->previous);
		b->opened = (size_t)(older - b->g.at) + 1;
		b->previous = generation_open(b->g.dir, older->name, false, &ignored);
	}
	j->previous = b->previous;
	j->previous_store = store_list_find(&older->contents.stores, j->store->name);
}

static int save_store_as_user(struct save_job *j, const struct account *as, struct err *e)
{
	const struct host_store *s = j->store;
	struct stat st;
	int done = -1;

	j->from.as = as;
	j->from.fd = account_open(as, AT_FDCWD, s->path, O_DIRECTORY, e);
	if (j->from.fd < 0)
		return -1;
	if (fstat(j->from.fd, &st) < 0 || st.st_ino != s->inode || st.st_dev != s->device)
		err_set(e, ESTALE, "it was moved during the backup");
	else if (store_form(s) == FORM_EVENTS)
		done = events_save(j, e);
	else
		done = store_form(s) == FORM_FILES ? files_save(j, e) : fence_save(j, e);
	file_close(&io_os, j->from.fd);
	return done;
}

static void save_store(struct host_backup *b, struct host_store *s)
{
	const char *owner = store_form(s) == FORM_FENCE ? s->files.owner : s->dir.owner;
	const struct account *as = account_if_other(account_by_name(owner));
	struct save_job j = {s, .backup = b->dir};
	struct err e, ignored;
	int done;

	find_previous_store_copy(b, &j);
	done = save_store_as_user(&j, as, &e);
	/*
	 * Retry as root.  A store that root itself configured may contain files that belong to
	 * root, or root may be its only user.
	 */
	if (done < 0 && as != NULL && s->user == NULL && s->file == NULL &&
	    (e.code == EACCES || e.code == CALL_STATUS_BASE + TOOL_NOPERM) &&
	    untrusted_remove_tree(b->dir, s->name, &ignored) == 0)
		done = save_store_as_user(&j, NULL, &e);
	s->state = done == 0 ? STORE_SAVED : STORE_FAILED;
	if (j.previous_was_damaged)
		missing_report_problem(
		    s, "damaged",
		    format_permanent(
			"its copy in '%s/%s' is damaged, so the whole store was copied again",
			b->g.path, b->g.at[b->opened - 1].name),
		    true);
	if (done == 0)
		return;
	s->why = format_permanent("%s", e.msg);
	(void)untrusted_remove_tree(b->dir, s->name, &ignored);
}

/* ---- Saving all stores. */

static size_t count_stores(const struct store_list *l, enum store_state state)
{
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		count += l->at[i].state == state;
	return count;
}

static bool is_in_postgresql(const struct host_store *s)
{
	return s->state == STORE_LEFT_OUT && strcmp(s->why, FIND_IN_POSTGRESQL) == 0;
}

/*
 * Names the stores in PostgreSQL, and returns true if there are any.  They hold data that cannot be
 * recreated, so unlike other omissions they are always reported.
 */
static bool warn_about_postgresql(const struct store_list *l)
{
	struct buf names = {0};

	for (const struct host_store *s = l->at; s != store_list_end(l); s++)
		if (is_in_postgresql(s))
			buf_printf(&names, "%s%s", names.len > 0 ? ", " : "",
			           store_display_name(s));
	if (names.len == 0)
		return false;
	tool_warn("stores in PostgreSQL are not included; back them up with pg_dump: %s",
	          keep_text(&names));
	return true;
}

/*
 * A team's backup omits the cluster and the ring.  That is a failure if the user has asked for the
 * store, or if earlier backups have it, because the operators' copies must not silently end.
 */
static void report_team_token(struct host_backup *b, struct host_store *s)
{
	if (s == NULL || s->state != STORE_LEFT_OUT || strcmp(s->why, SHARED_TEAM_TOKEN) != 0)
		return;
	if (!b->shared.always && generations_find(&b->g, 0, s->name) == NULL) {
		tool_warn("%s: not included, because %s; save each prefix with '%s export PREFIX'",
		          store_display_name(s), s->why,
		          s->kind == KIND_RAFTD ? "raftctl" : "chordctl");
		return;
	}
	s->state = STORE_FAILED;
	s->why =
	    format_permanent("%s; use a token from 'raftctl token add NAME --admin', or %s", s->why,
	                     b->shared.always ? "omit --shared" : "back up to a new DIR");
	b->refused++;
}

static void save_shared_stores(struct host_backup *b)
{
	b->shared.keys = store_list_find(&b->contents.stores, store_kinds[KIND_RAFTD].name);
	b->shared.records = store_list_find(&b->contents.stores, store_kinds[KIND_CHORDD].name);
	b->shared.host = strrchr(b->g.path, '/') + 1;
	shared_save(&b->shared, b->dir);
	report_team_token(b, b->shared.keys);
	report_team_token(b, b->shared.records);
}

/*
 * Saves the local stores first and the cluster and the ring last, because other hosts rely on the
 * host that saves the shared stores.  A host that could not save any local store leaves the shared
 * stores to the other hosts.
 */
static void save_all_stores(struct host_backup *b)
{
	const struct store_list *l = &b->contents.stores;

	progress_begin("backup", "files", 0);
	for (struct host_store *s = l->at; s != store_list_end(l); s++)
		if (s->state == STORE_FOUND && store_form(s) != FORM_SHARED)
			save_store(b, s);
	missing_record_gone_stores(&b->g, &b->contents);
	if (count_stores(l, STORE_SAVED) > 0 || count_stores(l, STORE_FAILED) == 0)
		save_shared_stores(b);
	progress_clear();
	missing_report_replaced(&b->g, &b->contents);
	for (const struct host_store *s = l->at; s != store_list_end(l); s++)
		if (s->state == STORE_FAILED)
			missing_report_problem(s, "failed", s->why, true);
}

/*
 * Returns true unless one of the caller's own stores failed.  Failures in other users' stores are
 * ignored, because a damaged store would otherwise keep all old backups and fill the disk.
 */
static bool may_prune_old_backups(const struct store_list *l)
{
	for (const struct host_store *s = l->at; s != store_list_end(l); s++)
		if (s->state == STORE_FAILED && s->user == NULL)
			return false;
	return true;
}

/*
 * Writes CONTENTS and renames the backup to its final name, so that it has that name only when all
 * of it is durable.
 */
static int finish_backup(struct host_backup *b, struct err *e)
{
	if (contents_write(&b->contents, b->dir, e) < 0)
		return -1;
	if (io_os.renameat(b->g.dir, b->part, b->g.dir, b->name) < 0)
		return err_sys(e, "rename '%s'", b->part);
	return file_sync_dir(&io_os, b->g.dir, e);
}

/*
 * Returns an unused name for the new backup, based on the current time.  The name can be taken if
 * the clock is reset at each boot; a later second is used in that case.
 */
static const char *choose_backup_name(const struct generations *g)
{
	for (int64_t ns = clock_wall_ns();; ns += CLOCK_NS_PER_SEC) {
		const char *name = generation_name(ns);
		struct stat st;

		if (fstatat(g->dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
			return name;
		if (g->count > 0 && strcmp(g->at[0].name, name) == 0)
			tool_dief(TOOL_TEMPFAIL,
			          "the backup '%s/%s' was made in the same second; try again",
			          g->path, name);
	}
}

static void begin_backup(struct host_backup *b, const char *dir)
{
	const char *host = tool_env("VIGIL_HOST");
	const char *top = format_permanent("%.*s", (int)strcspn(dir, "/"), dir);
	struct err e;

	/* A colon in a time of day does not separate a host from a path. */
	if (strchr(top, ':') != NULL && fnmatch("*[0-9]:[0-5][0-9]*", top, 0) != 0)
		tool_dief(TOOL_CONFIG,
		          "'%.*s:...' looks like a remote location, but must be a local path; see "
		          "REMOTE COPIES in shoal(1), or put './' before a local name",
		          (int)strcspn(dir, ":"), dir);
	if (generations_open(&b->g, dir, &e) < 0)
		tool_fail(&e);
	b->name = choose_backup_name(&b->g);
	b->part = format_permanent("%s" GENERATION_PART, b->name);
	b->dir = tree_make_dir(b->g.dir, b->part, &e);
	if (b->dir < 0)
		tool_dief(TOOL_CANTCREAT, "'%s': %s", b->g.path, e.msg);
	b->contents.number =
	    b->g.count > 0 && b->g.at[0].rank > 0 ? (uint64_t)b->g.at[0].rank + 1 : 1;
	b->contents.host = host != NULL ? host : strrchr(b->g.path, '/') + 1;
}

static int make_backup(struct host_backup *b)
{
	const struct store_list *l = &b->contents.stores;
	struct err e;
	size_t failed;
	int failure;

	save_all_stores(b);
	failed = count_stores(l, STORE_FAILED);
	failure = failed == b->refused ? TOOL_NOPERM : TOOL_IOERR;
	if ((failed > 0 || b->shared.has_team_token) && count_stores(l, STORE_SAVED) == 0) {
		if (untrusted_remove_tree(b->g.dir, b->part, &e) < 0)
			tool_warn("%s", e.msg);
		tool_warn("no backup was made; the older ones are kept");
		return failure;
	}
	if (finish_backup(b, &e) < 0) {
		(void)untrusted_remove_tree(b->g.dir, b->part, &(struct err){0});
		tool_dief(TOOL_IOERR, "no backup was made: %s", e.msg);
	}
	shared_finish(&b->shared);
	tool_printf("%s/%s\n", b->g.path, b->name);
	if (may_prune_old_backups(l) && generations_prune(&b->g, b->keep - 1, &b->contents, &e) < 0)
		tool_fail(&e);
	if (failed > 0)
		tool_warn("the backup lacks %zu store%s; all other stores were saved", failed,
		          failed > 1 ? "s" : "");
	/* Without this notice, vigil ignores the problems and reports the run as failed. */
	job_notice_problems_done();
	return failed > 0 ? failure : TOOL_OK;
}

int shoal_backup(struct opts *o)
{
	struct host_backup b = {.keep = KEEP_DEFAULT, .previous = -1};
	struct store_list *stores = &b.contents.stores;
	bool has_postgresql;
	int status;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_KEEP)
			b.keep = opts_u64(o, 1, 100000);
		else if (id == OPT_KEYS)
			b.with_keys = true;
		else
			b.shared.always = true;
	opts_need(o, 1, 1, "DIR");
	find_stores(stores, b.with_keys);
	has_postgresql = warn_about_postgresql(stores);
	if (count_stores(stores, STORE_LEFT_OUT) == stores->count)
		tool_dief(TOOL_NOINPUT, "nothing to back up: %s",
		          has_postgresql ? "this host has no other store"
		          : stores->count > 0
		              ? "buckets, servers such as Redis, and traces are not backed up, and "
		                "this host has no other store"
		              : "no variable names a store, and there is no default one");
	begin_backup(&b, o->operands[0]);
	status = make_backup(&b);
	file_close(&io_os, b.dir);
	file_close(&io_os, b.previous);
	generations_close(&b.g);
	store_list_done(stores);
	return status;
}
