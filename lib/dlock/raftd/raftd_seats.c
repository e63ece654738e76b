/*
 * raftd_seats: shared locks, semaphores and the order of waiters in raftd.
 *
 * Each holder of a shared lock or semaphore has a seat: one of the keys dlock/NAME,1, dlock/NAME,2
 * and so on, which its session holds like the key of an exclusive lock.  A waiter watches all seats
 * for a change.
 *
 * Waiters are ordered by the creation of their sessions.
 */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "dlock/raftd/raftd_impl.h"

/*
 * Advances the iterator to the next occupied seat, and returns false at the end.  *ret_number is
 * the number of the seat, or 0 if the key is not a valid seat.
 */
static bool next_occupied_seat(struct json_each *it, struct raftd_entry *ret, uint64_t *ret_number)
{
	struct json_member m;
	struct err ignored;

	while (json_each_next(it, &m)) {
		const struct json_value *key = &ret->key;
		const char *comma;

		if (raftd_lock_parse_entry(&m.value, ret, &ignored) < 0 || ret->session.p == NULL ||
		    key->type != JSON_STRING)
			continue;
		*ret_number = 0;
		comma = memrchr(key->p, *RAFTD_SEATS, key->len - 1);
		if (comma != NULL)
			(void)text_get_u64(comma + 1, (size_t)(key->p + key->len - 1 - comma - 1),
			                   1, LOCK_SEATS_MAX, ret_number, &ignored);
		return true;
	}
	return false;
}

/*
 * Returns the index at which a seat was last acquired, or 0 if never.  This is the index of the key
 * that ends in RAFTD_SEATS, which comes first in the list.
 */
static uint64_t last_seat_change_index(const struct json_value *keys)
{
	const struct json_value first = json_each_first(keys);
	const struct json_value key = json_each_find(&first, "Key");

	if (key.type != JSON_STRING || key.p[key.len - 2] != *RAFTD_SEATS)
		return 0;
	return json_each_u64(&first, "ModifyIndex", 0);
}

int raftd_seat_find(struct raftd_lock *h, uint64_t *ret_changed, unsigned *ret_taken,
                    int64_t deadline_ns, struct err *e)
{
	const unsigned seats = h->lock.options.shared ? LOCK_SEATS_MAX : h->lock.options.seats;
	bool taken[LOCK_SEATS_MAX + 1] = {false};
	struct raftd_entry entry;
	struct json_each it;
	struct json_doc d;
	uint64_t number;
	unsigned i = 1;

	*ret_changed = *ret_taken = 0;
	if (raftd_lock_read(h, h->seats_key, "?recurse", deadline_ns, &d, e) < 0)
		return -1;
	*ret_changed = last_seat_change_index(&d.value);
	json_each_begin(&it, &d.value);
	for (; next_occupied_seat(&it, &entry, &number); ++*ret_taken) {
		if (number > 0 && span_is(entry.session, raftd_lock_session(h)))
			/*
			 * We already hold this seat, because the reply to an earlier request was
			 * lost.
			 */
			i = (unsigned)number;
		else
			taken[number] = true;
	}
	while (i <= seats && taken[i])
		i++;
	if (i > seats)
		return 0;
	snprintf(h->own_key, sizeof(h->own_key), RAFTD_LOCK_KEYS "%s" RAFTD_SEATS "%u",
	         h->lock.options.name, i);
	return (int)i;
}

int raftd_seat_holders(struct raftd_lock *h, struct buf *lines, struct buf *sessions,
                       int64_t deadline_ns, struct err *e)
{
	struct raftd_entry entry;
	struct json_each it;
	struct json_doc d;
	uint64_t number;
	int count = 0;

	if (raftd_lock_read(h, h->seats_key, "?recurse", deadline_ns, &d, e) < 0)
		return -1;
	json_each_begin(&it, &d.value);
	for (; next_occupied_seat(&it, &entry, &number); count++) {
		raftd_lock_format_holder(lines, &entry, -1);
		buf_add(sessions, entry.session.p, entry.session.len);
		buf_add_char(sessions, ' ');
	}
	return buf_ok(lines, e) < 0 || buf_ok(sessions, e) < 0 ? -1 : count;
}

int raftd_lock_is_first_waiter(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	const char *owner = h->lock.options.owner;
	struct buf lines = {0};
	int n = raftd_lock_processes(&h->lock, LOCK_WAITERS, &lines, deadline_ns, e);

	if (n > 0)
		n = memmem(lines.data, strcspn(lines.data, "\n"), owner, strlen(owner)) != NULL;
	else if (n == 0)
		n = 1;
	buf_done(&lines);
	return n;
}
