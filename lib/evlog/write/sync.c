/*
 * sync: group commit across independent processes.
 *
 * An fdatasync takes far longer than a write, but covers everything written before it.  Writers
 * therefore append under the writer lock, release it, and only then wait here until ctl.durable
 * reaches their sequence.  There is no daemon; the waiters share the work as follows:
 *
 * 1. A waiter that gets the sync lock becomes the leader.  It reads ctl.written, calls fdatasync,
 *    and raises ctl.durable to the value that it read.
 * 2. The other waiters sleep on the futex ctl.gen, and new writers keep appending.
 * 3. The leader unlocks and wakes all waiters.  Those whose events were covered return, and one of
 *    the rest leads the next sync.
 *
 * A waiter that blocked on the sync lock instead of the futex would stay queued behind the next
 * leader, even if its own events were already durable.
 *
 * If the leader is killed, the kernel releases its lock, and the waiters notice because they wake
 * every LEADER_CHECK_NS.  A leader that is stopped keeps its lock, so after a second without
 * progress the waiters move on to a fallback lock, and so on.  Two concurrent syncs do no harm.
 *
 * A failed sync is never retried.  It poisons the store, and all writers fail until a repair.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "evlog/store/store_impl.h"
#include "evlog/write/append.h"
#include "os/lock/futex.h"

/* Interval at which a sleeping waiter checks whether the leader has died. */
#define LEADER_CHECK_NS 10000000
/* Number of such intervals without progress after which a waiter tries the next fallback lock. */
#define LEADER_WAITS    100

static int poisoned_error(const struct ctl *c, struct err *e)
{
	return err_set(
	    e, EVLOG_POISONED,
	    "a sync failed earlier (%s): events written since then are not acknowledged, and "
	    "writes are refused; check the disk, then run 'evlog repair'",
	    strerror((int)ctl_get32(&c->poison)));
}

/*
 * Syncs everything that has been written so far and advances ctl.durable.  The caller holds a sync
 * lock.
 */
static int sync_written(struct evlog *s, struct err *e)
{
	struct ctl *c = s->ctl;
	uint64_t base, written;

	do {
		if (store_refresh(s, e) < 0)
			return -1;
		base = ctl_get(&c->base);
		written = ctl_get(&c->written);
	} while (base != s->log_base || base != ctl_get(&c->base));
	if (s->io->fdatasync(s->log_fd) < 0) {
		err_set(e, EVLOG_POISONED,
		        "sync of the log: %s: the events are not acknowledged, and writes are "
		        "refused; check the disk, then run 'evlog repair'",
		        strerror(errno));
		store_poison(s, errno);
		return -1;
	}
	__atomic_add_fetch(&c->syncs, 1, __ATOMIC_RELAXED);
	/*
	 * A roll may have advanced ctl.durable further in the meantime.  Never move it backwards.
	 */
	for (uint64_t seen = ctl_get(&c->durable); seen < written;)
		if (__atomic_compare_exchange_n(&c->durable, &seen, written, false,
		                                __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
			break;
	return 0;
}

/*
 * Returns the sync lock to try after `waits` sleeps without progress: LOCK_SYNC at first, then one
 * fallback lock after another.
 */
static off_t choose_sync_lock(unsigned waits)
{
	unsigned stopped = waits / LEADER_WAITS;

	return stopped == 0 ? (off_t)LOCK_SYNC : LOCK_SYNC_FALLBACK + stopped % LOCK_SYNC_COUNT;
}

/*
 * Waits until ctl.durable reaches `sequence`, and does the sync itself whenever it gets the sync
 * lock.
 */
static int sync_up_to(struct evlog *s, uint64_t sequence, struct err *e)
{
	struct ctl *c = s->ctl;
	unsigned waits = 0;

	while (ctl_get(&c->durable) < sequence) {
		off_t lock = choose_sync_lock(waits);
		uint32_t gen = ctl_get32(&c->gen);
		int r;

		if (ctl_get32(&c->poison) != 0)
			return poisoned_error(c, e);
		/*
		 * Repair has truncated the log below this sequence, so no sync will ever reach it.
		 */
		if (ctl_get(&c->written) < sequence)
			return 0;
		r = file_try_lock(s->lock, lock, FILE_LOCK_EXCLUSIVE, e);
		if (r < 0)
			return -1;
		if (r > 0) {
			if (ctl_get(&c->durable) < sequence)
				r = ctl_get32(&c->poison) != 0 ? poisoned_error(c, e)
				                               : sync_written(s, e);
			file_unlock(s->lock, lock);
			ctl_wake_waiters(c);
			if (r < 0)
				return -1;
		} else if (ctl_get(&c->durable) < sequence) {
			(void)futex_wait(&c->gen, gen, LEADER_CHECK_NS);
			waits = ctl_get32(&c->gen) == gen ? waits + 1 : 0;
		}
	}
	return 0;
}

int dir_sync(struct evlog *s, uint64_t sequence, struct err *e)
{
	if (sync_up_to(s, sequence, e) < 0)
		return -1;
	if (s->epoch != ctl_get32(&s->ctl->epoch) || ctl_get(&s->ctl->durable) < sequence)
		return err_set(e, EVLOG_POISONED,
		               "a sync failed, and 'evlog repair' has removed the unsynced data: "
		               "the events are not acknowledged");
	return 0;
}

int dir_sync_others(struct evlog *s, struct err *e)
{
	/*
	 * A process that cannot write the store cannot commit a decision either, so it needs no
	 * sync.
	 */
	if (!s->writable || s->no_recover || s->ctl_private)
		return 0;
	if (sync_up_to(s, ctl_get(&s->ctl->written), e) == 0)
		return 0;
	return e->code == EVLOG_POISONED ? 0 : -1;
}

void evlog_copy_sync_epoch(struct evlog *s, const struct evlog *writer)
{
	s->epoch = writer->epoch;
}

bool dir_wait(struct evlog *s, uint64_t seen, int64_t timeout_ms)
{
	uint32_t gen = ctl_get32(&s->ctl->gen);

	/* Unmap replaced segments, so that a long wait does not keep their disk space in use. */
	segments_drop_replaced(s);
	if (ctl_get(&s->ctl->durable) > seen)
		return true;
	(void)futex_wait(&s->ctl->gen, gen, timeout_ms * 1000000);
	return ctl_get(&s->ctl->durable) > seen;
}
