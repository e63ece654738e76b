#include "dlock/dir/file_token.h"

#include <fcntl.h>
#include <string.h>

#include "dlock/dir/file_floor.h"
#include "dlock/dir/file_identity.h"
#include "dlock/token_attr.h"
#include "os/clock.h"

/* ---- The token slots */

int dir_lock_read_slots(struct dir_lock *f, struct err *e)
{
	ssize_t n = file_read_at(f->io, f->lock.fd, f->bytes, FILE_SIZE, 0, e);
	unsigned found = 0;

	if (n < 0)
		return err_wrap(e, "'%s'", f->name);
	for (unsigned i = 0; i < SLOTS && n == (ssize_t)FILE_SIZE; i++) {
		struct span holder;
		uint64_t token;

		if (!slot_decode(f->bytes + (size_t)i * SLOT_SIZE, &token, &holder) ||
		    (found++ > 0 && token <= f->last_token))
			continue;
		f->newest_slot = i;
		f->last_token = token;
		f->holder = holder;
	}
	/*
	 * Only one slot is valid.  The other slot was either written incompletely, or held the next
	 * token and was corrupted later, so that token must be skipped.
	 */
	if (found == 1 && f->last_token < UINT64_MAX)
		f->last_token++;
	if (found > 0)
		return 0;
	return err_set(e, LOCK_DAMAGED,
	               "'%s' is damaged, so its last fencing token is not known; remove it and "
	               "'%s', and write the output of 'date +%%s000' to '" FILE_FLOOR_NAME
	               "' so that tokens keep increasing",
	               f->name, dir_lock_side_name(f, ".", ".last").text);
}

/*
 * Restores the previous bytes of the slot that we failed to write or sync, and returns -1.
 *
 * After a failed sync the page looks clean although the disk may still have the old slot.  The next
 * holder would take our slot for the newest and overwrite the other slot, which is the only durable
 * copy.  With the old bytes restored, it overwrites our slot instead.
 */
static int restore_token_slot(struct dir_lock *f, struct err *e)
{
	off_t at = (off_t)(1 - f->newest_slot) * SLOT_SIZE;
	struct err ignored;

	(void)file_write_all(f->io, f->lock.fd, f->bytes + at, SLOT_SIZE, at, &ignored);
	return err_wrap(e, "'%s'", f->name);
}

static int write_token_slot(struct dir_lock *f, uint64_t token, struct err *e)
{
	off_t at = (off_t)(1 - f->newest_slot) * SLOT_SIZE;
	char bytes[SLOT_SIZE];

	slot_encode(bytes, token, f->lock.options.holder);
	if (file_write_all(f->io, f->lock.fd, bytes, SLOT_SIZE, at, e) < 0)
		return restore_token_slot(f, e);
	f->needs_sync = true;
	f->written_token = token;
	/*
	 * Start writing the slot to disk now.  sync_token_slot() waits for the write and
	 * reports errors.
	 */
	(void)sync_file_range(f->lock.fd, at, SLOT_SIZE, SYNC_FILE_RANGE_WRITE);
	return 0;
}

static int sync_token_slot(struct dir_lock *f, struct err *e)
{
	f->needs_sync = false;
	if (f->io->fdatasync(f->lock.fd) < 0) {
		err_sys(e, "sync");
		return restore_token_slot(f, e);
	}
	f->newest_slot = 1 - f->newest_slot;
	return 0;
}

/* ---- The grant slot */

bool dir_lock_read_grant(const struct dir_lock *f, char bytes[SLOT_SIZE], struct file_grant *ret)
{
	struct err ignored;
	const ssize_t n = file_read_at(f->io, f->lock.fd, bytes, SLOT_SIZE, GRANT_OFFSET, &ignored);

	return n == SLOT_SIZE && file_grant_decode(bytes, ret) && ret->limit == f->last_token;
}

static int write_grant_slot(const struct dir_lock *f, const struct file_grant *grant, struct err *e)
{
	char bytes[SLOT_SIZE];

	file_grant_encode(bytes, grant);
	if (file_write_all(f->io, f->lock.fd, bytes, SLOT_SIZE, GRANT_OFFSET, e) < 0)
		return err_wrap(e, "'%s'", f->name);
	return 0;
}

/* ---- Tokens that are synced individually */

int dir_lock_sync_token(struct lock *l, struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	struct file_grant grant = {
	    .token = f->written_token, .limit = f->written_token, .holder = l->options.holder};
	struct err ignored;

	if (!f->needs_sync)
		return 0;
	if (sync_token_slot(f, e) < 0)
		return -1;
	file_identity_update(f);
	if (!l->options.restores_file)
		return 0;
	token_attr_set(l->fd, grant.token);
	/* This grant only allows the next holder to reserve a range, so errors are harmless. */
	if (mount_id_get(l->fd, &grant.mount))
		(void)write_grant_slot(f, &grant, &ignored);
	return 0;
}

static int issue_synced_token(struct dir_lock *f, struct err *e)
{
	if (f->last_token == UINT64_MAX)
		return err_set(e, LOCK_DAMAGED, "'%s' has used up all fencing tokens", f->name);
	if (write_token_slot(f, f->last_token + 1, e) < 0)
		return -1;
	/*
	 * If there can be other holders, the next one may write its slot as soon as SLOT_BYTE is
	 * free, so the sync cannot be deferred.
	 */
	if ((!f->lock.options.defers_token_sync || dir_lock_is_shared(f)) &&
	    dir_lock_sync_token(&f->lock, e) < 0)
		return -1;
	f->lock.token = f->last_token + 1;
	return 0;
}

/* ---- Tokens from a reserved range */

static uint64_t wall_time_ms(void)
{
	return (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
}

/*
 * Returns true if no token can have been issued after this grant.  The extended attribute is ahead
 * of the grant if a backup was copied over the file, or if the disk failed to write the slot.
 * f->last_token is then raised as for any restored file.
 */
static bool confirm_latest_grant(struct dir_lock *f, const struct file_grant *grant)
{
	struct mount_id mount;
	uint64_t known;

	if (f->needs_identity || f->is_replaced || !mount_id_get(f->lock.fd, &mount))
		return false;
	if (memcmp(mount.text, grant->mount.text, MOUNT_ID_LEN) != 0)
		return false;
	known = token_attr_get(f->lock.fd);
	if (known > grant->token) {
		const uint64_t now_ms = wall_time_ms();

		f->last_token = f->last_token > now_ms ? f->last_token : now_ms;
	}
	return known == grant->token;
}

/* A restored lock continues at the time in milliseconds, so a range must end before that number. */
static bool can_reserve_range(const struct file_grant *grant)
{
	const uint64_t now_ms = wall_time_ms();

	return grant->limit < now_ms && now_ms - grant->limit > TOKENS_PER_RANGE;
}

/* Both slots get the limit, because a reader that finds one slot damaged skips only one token. */
static int reserve_range(struct dir_lock *f, struct file_grant *grant, struct err *e)
{
	grant->limit += TOKENS_PER_RANGE;
	for (unsigned i = 0; i < SLOTS; i++)
		if (write_token_slot(f, grant->limit, e) < 0 || sync_token_slot(f, e) < 0)
			return -1;
	return 0;
}

/* Returns 1 on success, 0 if the token has to be synced individually, or -1 on error. */
static int issue_reserved_token(struct dir_lock *f, uint64_t floor, struct err *e)
{
	char bytes[SLOT_SIZE];
	struct file_grant grant;

	if (!f->lock.options.restores_file || f->lock.options.no_token ||
	    !dir_lock_read_grant(f, bytes, &grant) || !confirm_latest_grant(f, &grant))
		return 0;
	if (grant.token < floor || (grant.token == grant.limit && !can_reserve_range(&grant)))
		return 0;
	grant.token++;
	grant.holder = f->lock.options.holder;
	if (grant.token > grant.limit) {
		/* Until the grant is written, `dlock watch` would take the limit for our token. */
		file_presence_add(&f->sharer_entry, f, grant.token);
		if (reserve_range(f, &grant, e) < 0)
			return -1;
	}
	if (write_grant_slot(f, &grant, e) < 0)
		return -1;
	token_attr_set(f->lock.fd, grant.token);
	f->lock.token = grant.token;
	return 1;
}

int dir_lock_issue_token(struct dir_lock *f, struct err *e)
{
	uint64_t floor;
	int issued;

	if (dir_lock_read_slots(f, e) < 0 || file_identity_raise_token(f, e) < 0)
		return -1;
	if (file_floor_read(f->dir, &floor, e) < 0)
		return err_wrap(e, "'%s'", f->path);
	/* The same path may have led to another file before, which had tokens of its own. */
	if (f->lock.real_path != NULL && floor < wall_time_ms())
		floor = wall_time_ms();
	issued = issue_reserved_token(f, floor, e);
	if (issued != 0)
		return issued < 0 ? -1 : 0;
	if (f->last_token == 0 &&
	    (file_sync_dir(f->io, f->dir, e) < 0 || file_sync_parent(f->io, f->path, e) < 0))
		return -1;
	if (f->last_token < floor)
		f->last_token = floor;
	return issue_synced_token(f, e);
}
