#include "dlock/dir/file_queue.h"

#include "dlock/dir/file_impl.h"
#include "os/clock.h"
#include "os/wait.h"

/* The search for the previous waiter begins with the waiters that arrived within this time. */
#define RECENT_NS (4 * CLOCK_NS_PER_MS)

/* The first attempt needs no timer, and nearly always succeeds. */
int file_queue_lock_slot(int fd, int64_t deadline_ns, struct err *e)
{
	int r;

	if (deadline_ns == WAIT_FOREVER)
		return file_lock(fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE, -1, e) < 0 ? -1 : 1;
	r = file_try_lock(fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE, e);
	while (r == 0 && clock_mono_ns() < deadline_ns)
		r = file_lock_within(fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE,
		                     (deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS + 1, e);
	return r;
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
 * Returns the greatest locked byte before ours, or 0 if there is no such byte.  For each query the
 * kernel walks through all locks of the file and reports an arbitrary match, usually the oldest.
 * The search therefore looks back in growing steps and then bisects, instead of visiting every
 * waiter.
 */
static off_t find_previous_waiter(const struct file_queue *q, int fd)
{
	off_t end = q->own_byte;
	off_t step = RECENT_NS;
	off_t found = 0;

	for (off_t at = q->base; (at = file_find_locked(fd, at, end)) >= 0; at = found + 1) {
		const off_t half = (end - at) / 2;
		const off_t from = end - (step < half ? step : half);
		const off_t later = file_find_locked(fd, from, end);

		found = later >= 0 ? later : at;
		if (later < 0) {
			step = 4 * (end - from);
			end = from;
		}
	}
	return found;
}

int file_queue_is_first(struct file_queue *q, int fd, int64_t deadline_ns, struct err *e)
{
	const int joined = q->own_byte != 0 ? 1 : file_queue_join(q, fd, deadline_ns, e);

	if (joined <= 0 || q->is_first)
		return joined;
	/* Waiting for the previous waiter's byte has locked it, so unlock it again. */
	if (q->previous_byte != 0)
		file_unlock(fd, q->previous_byte);
	q->previous_byte = find_previous_waiter(q, fd);
	q->is_first = q->previous_byte == 0;
	return q->is_first;
}

void file_queue_leave(struct file_queue *q, int fd)
{
	if (q->own_byte != 0)
		file_unlock(fd, q->own_byte);
	*q = (struct file_queue){.base = q->base};
}
