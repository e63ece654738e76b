/*
 * raftd_queue: the queue of the processes that wait for a lock in raftd.
 *
 * Each waiter's session holds a key of the form dlock,queue/[DIRECTORY/]HASH/MODEINDEX:
 *
 *	dlock,queue/shop/HASH/x00000000000000001234
 *
 * DIRECTORY is described at raftd_lock_directory_len().  HASH is a hash of the lock's name, because
 * Consul treats some names as file paths.  MODE is x for an exclusive lock, s for a shared lock, or
 * n for a semaphore, and each mode has its own queue.  INDEX is the index at which the waiter's
 * session was created.
 *
 * The first waiter watches the lock, and every other waiter watches the previous waiter, so a
 * release wakes only one process however many are waiting.  The transaction that acquires the lock
 * also deletes the waiter's key.  When a waiter dies, its session expires and the next waiter
 * deletes its key.
 *
 * The queue determines only the order of the requests.  Other processes can acquire the lock in
 * between, such as those that have just arrived.  A waiter with N waiters before it also tries the
 * lock every N seconds, so that a stopped waiter cannot block the queue.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "dlock/raftd/raftd_impl.h"
#include "os/clock.h"
#include "os/wait.h"

#define QUEUES     "dlock,queue/"
#define HASH_LEN   32 /* Hex digits of the hash of the lock's name. */
#define INDEX_LEN  20
#define PREFIX_MAX (sizeof(QUEUES) - 1 + LOCK_NAME_MAX + HASH_LEN + 2)

static_assert(PREFIX_MAX + INDEX_LEN == RAFTD_QUEUE_KEY_MAX, "a queue key fits");

static void format_queue_prefix(char to[PREFIX_MAX + 1], const struct raftd_lock *h)
{
	const struct lock_options *o = &h->lock.options;
	unsigned char hash[HASH_BLAKE2B_LEN];
	char *p =
	    to + snprintf(to, PREFIX_MAX, QUEUES "%.*s", raftd_lock_directory_len(h), o->name);

	hash_blake2b_256(o->name, strlen(o->name), hash);
	for (size_t i = 0; i < HASH_LEN / 2; i++, p += 2)
		text_put_hex(p, hash[i], 2);
	snprintf(p, sizeof("/x"), "/%s", lock_mode_letter(&h->lock));
}

/* ---- Finding the earlier waiters */

/*
 * Reads the queue, and sets h->ahead and h->previous_key.  Returns 1 if our own key is in the
 * queue, 0 if it is missing, or -1 on error.
 */
static int find_previous_waiter(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	char prefix[PREFIX_MAX + 1];
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	int found = 0;

	format_queue_prefix(prefix, h);
	if (raftd_lock_read(h, prefix, "?keys", deadline_ns, &d, e) < 0)
		return -1;
	h->ahead = 0;
	h->previous_key[0] = '\0';
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m)) {
		const struct json_value *v = &m.value;
		char key[sizeof(h->queue_key)];

		if (v->len < INDEX_LEN + 2)
			continue;
		/* JSON may have escaped the directory, but not the index. */
		snprintf(key, sizeof(key), "%s%.*s", prefix, INDEX_LEN,
		         v->p + v->len - 1 - INDEX_LEN);
		if (!json_string_is(v, key))
			continue; /* This is not the key of a waiter. */
		if (strcmp(key, h->queue_key) >= 0) {
			found |= strcmp(key, h->queue_key) == 0;
			continue;
		}
		h->ahead++;
		if (strcmp(key, h->previous_key) > 0)
			memcpy(h->previous_key, key, sizeof(key));
	}
	return found;
}

/* ---- Joining and leaving the queue */

static int raftd_queue_join(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	const struct raftd_write w = {.acquire = raftd_lock_session(h), .repeats = true};
	char new_key[sizeof(h->queue_key)];
	char prefix[PREFIX_MAX + 1];
	uint64_t index;
	int n = raftd_lock_session_index(h, &index, deadline_ns, e);

	if (n <= 0)
		return n;
	format_queue_prefix(prefix, h);
	snprintf(new_key, sizeof(new_key), "%s%0*" PRIu64, prefix, INDEX_LEN, index);
	h->remote.deadline_ns = deadline_ns;
	n = raftd_put(&h->remote, span_str(new_key), span_str(h->lock.options.name), &w, e);
	if (n < 0)
		return raftd_lock_map_error(h, e);
	if (n == 0)
		return err_set(e, LOCK_BUSY,
		               "'%s': another client holds this client's place in the lock's queue",
		               httpc_host(h->remote.http));
	memcpy(h->queue_key, new_key, sizeof(new_key));
	h->queued_ns = clock_mono_ns();
	h->confirmed_first = false;
	return find_previous_waiter(h, deadline_ns, e);
}

void raftd_queue_leave(struct raftd_lock *h, int64_t deadline_ns)
{
	/* After an error, the next waiter deletes our key once our session has ended. */
	struct err ignored;

	h->remote.deadline_ns = deadline_ns;
	if (h->queue_key[0] != '\0')
		(void)raftd_delete(&h->remote, span_str(h->queue_key),
		                   &(struct raftd_write){.repeats = true}, &ignored);
	h->queue_key[0] = '\0';
}

/* ---- Waiting for the previous waiter */

/*
 * Deletes the key of the previous waiter, whose session has ended.  Another waiter may have deleted
 * it already.
 */
static int remove_previous_waiter(struct raftd_lock *h, uint64_t index, int64_t deadline_ns,
                                  struct err *e)
{
	const struct raftd_write w = {RAFTD_IF_INDEX(index), .repeats = true};

	h->remote.deadline_ns = deadline_ns;
	return raftd_delete(&h->remote, span_str(h->previous_key), &w, e) < 0
	           ? raftd_lock_map_error(h, e)
	           : 0;
}

/*
 * Waits for the previous waiter to leave the queue.  Returns 1 if it has left, 0 if it is still
 * there when the wait ends, or -1 on error.
 */
static int wait_for_previous_waiter(struct raftd_lock *h, int64_t until_ns, struct err *e)
{
	struct raftd_entry entry;

	if (raftd_lock_get(h, h->previous_key, "", lock_reply_deadline(), &entry, e) < 0)
		return -1;
	if (entry.session.p != NULL &&
	    raftd_lock_await_change(h, h->previous_key, false, until_ns, &entry, e) < 0)
		return -1;
	if (entry.session.p != NULL)
		return 0;
	if (entry.index > 0 && remove_previous_waiter(h, entry.index, lock_reply_deadline(), e) < 0)
		return -1;
	return 1;
}

/*
 * Returns when a waiter that is not the first should next try the lock anyway, in case an earlier
 * waiter is stopped.
 */
static int64_t next_out_of_turn_attempt_ns(const struct raftd_lock *h)
{
	int64_t step_ns = (int64_t)h->ahead * CLOCK_NS_PER_SEC;
	int64_t now_ns = clock_mono_ns();

	if (h->lock.options.in_order)
		return WAIT_FOREVER;
	return now_ns + step_ns - (now_ns - h->queued_ns) % step_ns;
}

int raftd_queue_wait(struct raftd_lock *h, int64_t until_ns, struct err *e)
{
	int n = 1;

	if (h->queue_key[0] == '\0')
		n = raftd_queue_join(h, lock_reply_deadline(), e);
	else if (h->ahead == 0 && h->lock.options.in_order && !h->confirmed_first)
		n = find_previous_waiter(h, lock_reply_deadline(), e);
	while (n > 0 && h->ahead > 0) {
		n = wait_for_previous_waiter(
		    h, lock_min_ns(next_out_of_turn_attempt_ns(h), until_ns), e);
		if (n == 0)
			return 0;
		if (n > 0)
			n = find_previous_waiter(h, lock_reply_deadline(), e);
	}
	if (n == 0) /* Our session has expired, and another waiter has deleted our key. */
		h->queue_key[0] = '\0';
	return n;
}
