#include "manage/sweep.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "evlog/read/read.h"
#include "os/clock.h"
#include "sagarun/journal/output.h"
#include "script/script.h"
#include "script/undo_files.h"
#include "store/ops.h"

#define LOCK_SUFFIX  ".lock"
#define LOCK_PATTERN "dlock1 *"

int delete_saga_files(struct saga_store *p, struct saga_lock *l, const char *id, struct err *e)
{
	/* The lock file goes last, so that the next gc finds the other files after a crash. */
	undo_files_remove(p, id);
	if (saga_store_remove_lock(l, e) < 0)
		return -1;
	run_files_remove(p, id);
	consumer_remove_event(p, id);
	trust_remove_key(p, id);
	return 0;
}

/*
 * Extracts the id from a name of the form PREFIX ID SUFFIX.  Returns false if the name has another
 * form.
 */
static bool extract_saga_id(const char *name, const char *prefix, const char *suffix,
                            char ret[SAGA_ID_MAX + 1])
{
	struct span id = span_str(name);

	if (!span_take_prefix(&id, prefix) || !span_has_suffix(id, span_str(suffix)))
		return false;
	id.len -= strlen(suffix);
	snprintf(ret, SAGA_ID_MAX + 1, "%.*s", (int)id.len, id.p);
	return saga_id_is_valid(id.p, id.len);
}

/*
 * Returns 1 if a saga with this id has existed in the store and no longer does, 0 if not, or -1 on
 * error.  A stream keeps its version after it is removed.
 */
static int was_saga_removed(struct saga_store *p, const char *id, struct err *e)
{
	const struct store_name stream = join_store_name(SAGA_STREAM_PREFIX, id);
	uint32_t next = 0;
	struct frame f;
	int n;

	n = evlog_stream_head(p->log, span_str(stream.text), evlog_written(p->log), &f, e);
	if (n > 0 || (n < 0 && e->code != EVLOG_DELETED))
		return n > 0 ? 0 : -1;
	return evlog_next_version(p->log, span_str(stream.text), &next, e) < 0 ? -1 : next > 0;
}

/*
 * Returns true if an unrelated file has the name of the saga's lock file.  Acquiring the lock would
 * overwrite that file.
 */
static bool has_foreign_lock_file(const struct saga_store *p, const char *id)
{
	char name[sizeof(SAGA_STREAM_PREFIX LOCK_SUFFIX) + SAGA_ID_MAX];
	struct stat st;

	snprintf(name, sizeof(name), SAGA_STREAM_PREFIX "%s" LOCK_SUFFIX, id);
	return fstatat(p->dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > 0 &&
	       !file_head_matches(p->dir, name, LOCK_PATTERN);
}

/*
 * Deletes a file if it belongs to a removed saga.  Its contents are checked, since a name does not
 * prove that sagarun has created it.  The saga must also have existed in this store: copies of a
 * store share one directory of keys, so it could be running in another copy.
 */
static int delete_if_leftover(struct saga_store *p, int dir, const char *name, bool takes_all,
                              struct err *e)
{
	char id[SAGA_ID_MAX + 1];
	const bool is_output = output_parse_file_name(name, id);
	const bool is_lock = !is_output && dir == p->dir &&
	                     extract_saga_id(name, SAGA_STREAM_PREFIX, LOCK_SUFFIX, id);
	struct saga_lock *l;
	int r;

	if (!is_output && !is_lock && !extract_saga_id(name, "", KEY_FILE_SUFFIX, id))
		return 0;
	/* A job has only outputs.  Locks and keys belong to a job only through its inner sagas. */
	if (!takes_all && !is_output && strchr(id, '.') == NULL)
		return 0;
	r = was_saga_removed(p, id, e);
	if (r <= 0 || has_foreign_lock_file(p, id))
		return r;
	if (is_output ? !file_head_matches(dir, name, OUTPUT_HEADER "*")
	    : is_lock ? !file_head_matches(dir, name, LOCK_PATTERN)
	              : !trust_has_key(p, id))
		return 0;
	if (saga_store_has_lost_leases(p))
		return err_set(e, EVLOG_LEASE_LOST, "lock '%s': the lease has been lost", id);
	/* The lock keeps a new saga with this id from beginning. */
	r = lock_saga_for_removal(p, id, &l, e);
	if (r > 0)
		r = was_saga_removed(p, id, e);
	if (r > 0 && is_output)
		(void)io_os.unlinkat(dir, name);
	if (r > 0)
		r = delete_saga_files(p, l, id, e);
	saga_store_close_lock(l);
	return r;
}

int sweep_saga_files(struct saga_store *p, struct file_sweep *s, int64_t deadline_ns, struct err *e)
{
	int r = 0;

	if (s->names.len == 0) {
		if (saga_store_open_locks(p, false, e) == 0)
			r = file_list(&io_os, p->dir, &s->names, e);
		s->private_at = s->names.len;
		if (r == 0 && saga_store_open_private(p, false, e) == 0 && p->private_dir != p->dir)
			r = file_list(&io_os, p->private_dir, &s->names, e);
	}
	for (; r >= 0 && s->at < s->names.len; s->at += strlen(s->names.data + s->at) + 1) {
		if (clock_mono_ns() >= deadline_ns)
			return 1;
		r = delete_if_leftover(p, s->at < s->private_at ? p->dir : p->private_dir,
		                       s->names.data + s->at, s->takes_all, e);
	}
	buf_done(&s->names);
	*s = (struct file_sweep){0};
	return r < 0 ? -1 : 0;
}
