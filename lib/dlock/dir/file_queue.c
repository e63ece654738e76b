#include "dlock/dir/file_queue.h"

#include "dlock/dir/file_impl.h"
#include "os/clock.h"
#include "os/lock/file_wait.h"
#include "os/proc/lock_holder.h"

/* The search for the previous waiter begins with the waiters that arrived within this time. */
#define RECENT_NS        (4 * CLOCK_NS_PER_MS)
/* The kernel does not report that the previous waiter was suspended, so it has to be polled. */
#define SUSPEND_CHECK_NS (3 * CLOCK_NS_PER_SEC)

/* The first attempt needs no timer, and nearly always succeeds. */
int file_queue_lock_slot(int fd, int64_t deadline_ns, struct err *e)
{
	const int r = file_try_lock(fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE, e);

	return r != 0 ? r : file_lock_until(fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE, deadline_ns, e);
}

/*
 * Joins the queue by locking the byte for the current time.  SLOT_BYTE is held meanwhile, so that
 * no two waiters get the same byte and no waiter is inserted ahead of an existing waiter.  Returns
 * 1 on success, 0 at the deadline, or -1 on error.
 */
static int file_queue_join(struct file_queue *q, int fd, int64_t deadline_ns, struct err *e)
{
	int r = file_queue_lock_slot(fd, deadline_ns, e);

	if (r <= 0)
		return r;
	q->own_byte = q->base + clock_boot_ns();
	r = file_lock(fd, q->own_byte, FILE_LOCK_EXCLUSIVE, -1, e);
	file_unlock(fd, SLOT_BYTE);
	return r < 0 ? -1 : 1;
}

/*
 * Returns the last waiter's byte before `end`, or 0 if there is no such byte.  For each query the
 * kernel walks through all locks of the file and reports an arbitrary match, usually the oldest.
 * The search therefore looks back in growing steps and then bisects, instead of visiting every
 * waiter.  A shared lock only means that a process has waited for that byte.
 */
static off_t find_waiter_before(const struct file_queue *q, int fd, off_t end)
{
	off_t step = RECENT_NS;
	off_t found = 0;

	for (off_t at = q->base; (at = file_find_locked_exclusively(fd, at, end)) >= 0;
	     at = found + 1) {
		const off_t half = (end - at) / 2;
		const off_t from = end - (step < half ? step : half);
		const off_t later = file_find_locked_exclusively(fd, from, end);

		found = later >= 0 ? later : at;
		if (later < 0) {
			step = 4 * (end - from);
			end = from;
		}
	}
	return found;
}

static bool is_previous_waiter_suspended(const struct file_queue *q, int fd)
{
	return q->previous_pid != 0 &&
	       lock_is_held_by_stopped(q->previous_pid, fd, q->previous_byte);
}

int file_queue_is_first(struct file_queue *q, int fd, int64_t deadline_ns, struct err *e)
{
	const int joined = q->own_byte != 0 ? 1 : file_queue_join(q, fd, deadline_ns, e);

	if (joined <= 0 || q->is_first)
		return joined;
	q->previous_byte = find_waiter_before(q, fd, q->own_byte);
	q->previous_pid = 0;
	q->is_first = q->previous_byte == 0;
	return q->is_first;
}

bool file_queue_pass_suspended(struct file_queue *q, const struct dir_lock *f)
{
	const int fd = f->lock.fd;

	while (q->previous_byte != 0) {
		q->previous_pid =
		    file_presence_find_waiter(f, (uint64_t)(q->previous_byte - q->base));
		if (!is_previous_waiter_suspended(q, fd))
			break;
		q->previous_byte = find_waiter_before(q, fd, q->previous_byte);
		q->is_first = q->previous_byte == 0;
	}
	return q->is_first;
}

int file_queue_wait(const struct file_queue *q, int fd, int64_t deadline_ns, struct err *e)
{
	for (;;) {
		const int64_t until_ns =
		    lock_min_ns(deadline_ns, clock_mono_ns() + SUSPEND_CHECK_NS);
		const int r = file_lock_until(fd, q->previous_byte, FILE_LOCK_SHARED, until_ns, e);

		if (r > 0)
			file_unlock(fd, q->previous_byte);
		if (r != 0 || until_ns == deadline_ns)
			return r < 0 ? -1 : 0;
		/* The caller's next attempt identifies an unknown waiter. */
		if (q->previous_pid == 0 || is_previous_waiter_suspended(q, fd))
			return 0;
	}
}

uint64_t file_queue_arrival_ns(const struct file_queue *q)
{
	return (uint64_t)(q->own_byte != 0 ? q->own_byte - q->base : clock_boot_ns());
}

void file_queue_leave(struct file_queue *q, int fd)
{
	if (q->own_byte != 0)
		file_unlock(fd, q->own_byte);
	*q = (struct file_queue){.base = q->base};
}
