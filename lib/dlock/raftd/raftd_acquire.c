/*
 * raftd_acquire: acquires a lock in raftd with a transaction that atomically checks for conflicting
 * holders.
 *
 * An exclusive lock is the key dlock/NAME, which may be acquired only while no seat is occupied.  A
 * shared lock is a seat, which may be acquired only while that key is free.  The transaction that
 * acquires a seat also modifies the key "dlock/NAME,".  A client that has seen all seats free can
 * therefore check the index of that key to be sure that no seat was acquired since.
 */
#include "dlock/raftd/raftd_impl.h"

#define TRIES 100 /* Maximum number of attempts when other clients keep changing the keys. */

/* The result of a transaction whose last operation acquires the lock. */
enum lock_txn_result {
	LOCK_TXN_ERROR,
	LOCK_TXN_ACQUIRED,
	LOCK_TXN_REFUSED, /* The last operation was refused. */
	LOCK_TXN_CHANGED  /* An earlier check failed, because a key has changed since we read it. */
};

/*
 * Adds a check that the key was last modified at `index`, or that it does not exist if index is 0.
 */
static void txn_add_index_check(struct raftd_txn *t, const char *key, uint64_t index)
{
	raftd_txn_add(
	    t, &(struct raftd_operation){.verb = index > 0 ? "check-index" : "check-not-exists",
	                                 .key = span_str(key),
	                                 .has_index = index > 0,
	                                 .index = index});
}

/*
 * Adds the operation that acquires the key, and deletes our key from the queue in the same
 * transaction.
 */
static void txn_add_acquire(const struct raftd_lock *h, struct raftd_txn *t)
{
	if (h->queue_key[0] != '\0')
		raftd_txn_add(
		    t, &(struct raftd_operation){.verb = "delete", .key = span_str(h->queue_key)});
	raftd_txn_add(t, &(struct raftd_operation){.verb = "lock",
	                                           .key = span_str(h->own_key),
	                                           .has_value = true,
	                                           .value = h->lock.options.holder,
	                                           .session = raftd_lock_session(h)});
}

/*
 * Reads the fencing token from the last result of a successful transaction.  Returns 1, or -1 if
 * the server provides no token.
 */
static int parse_txn_fencing_token(struct raftd_lock *h, const struct json_doc *d, struct err *e)
{
	struct json_value results = json_each_find(&d->value, "Results");
	struct raftd_entry entry = {.fence = 0};
	struct json_member m;
	struct json_each it;
	struct err ignored;

	json_each_begin(&it, &results);
	while (json_each_next(&it, &m)) {
		struct json_value kv = json_each_find(&m.value, "KV");

		(void)raftd_entry_read(&kv, &entry, &ignored);
	}
	h->lock.token = entry.fence;
	if (h->lock.token == 0)
		return err_set(
		    e, LOCK_UNSUPPORTED,
		    "'%s' returned no fencing token: the server may be Consul instead of raftd",
		    httpc_host(h->remote.http));
	return 1;
}

/* Commits a transaction whose last operation acquires the lock. */
static enum lock_txn_result commit_lock_txn(struct raftd_lock *h, struct raftd_txn *t,
                                            struct err *e)
{
	const size_t last = t->operations - 1;
	struct json_value errors;
	struct json_member m;
	struct json_each it;
	struct json_doc d;
	int n;

	t->repeats = true;
	n = raftd_txn_commit(&h->remote, t, &d, e);
	if (n < 0) {
		(void)raftd_lock_map_error(h, e);
		return LOCK_TXN_ERROR;
	}
	if (n > 0)
		return parse_txn_fencing_token(h, &d, e) < 0 ? LOCK_TXN_ERROR : LOCK_TXN_ACQUIRED;
	errors = json_each_find(&d.value, "Errors");
	if (errors.type != JSON_ARRAY) {
		err_set(e, LOCK_DAMAGED,
		        "'%s': a transaction failed, and the server gave no reason",
		        httpc_host(h->remote.http));
		return LOCK_TXN_ERROR;
	}
	json_each_begin(&it, &errors);
	while (json_each_next(&it, &m))
		if (json_each_u64(&m.value, "OpIndex", last) < last)
			return LOCK_TXN_CHANGED;
	h->session_suspect = true;
	return LOCK_TXN_REFUSED;
}

/*
 * Returns 1 if the lock's key is free or already ours, 0 if another session holds it, or -1 on
 * error.  Reading first means that a client that finds the lock held writes nothing.
 */
static int is_lock_key_free(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	struct raftd_entry entry;

	if (raftd_lock_get(h, h->key, "?consistent", deadline_ns, &entry, e) < 0)
		return -1;
	h->blocked_by_seats = false;
	return entry.session.p == NULL || span_is(entry.session, raftd_lock_session(h));
}

/*
 * Tries to acquire an exclusive lock.  The first attempt assumes that the lock has never had seats,
 * which saves reading them.
 */
static int raftd_acquire_exclusive(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	enum lock_txn_result r = LOCK_TXN_CHANGED;
	uint64_t changed = 0;
	int n = h->seen_free ? 1 : is_lock_key_free(h, deadline_ns, e);

	h->seen_free = false;
	if (n <= 0 ||
	    raftd_lock_ensure_session(h, raftd_lock_max_session_age(h), deadline_ns, e) < 0)
		return n == 0 ? 0 : -1;
	for (int i = 0; r == LOCK_TXN_CHANGED && i < TRIES; i++) {
		struct raftd_txn t = {0};
		unsigned taken;

		if (i > 0 && raftd_seat_find(h, &changed, &taken, deadline_ns, e) < 0)
			return -1;
		memcpy(h->own_key, h->key, sizeof(h->key));
		h->blocked_by_seats = i > 0 && taken > 0;
		if (h->blocked_by_seats)
			return 0;
		txn_add_index_check(&t, h->seats_key, changed);
		txn_add_acquire(h, &t);
		r = commit_lock_txn(h, &t, e);
	}
	return r == LOCK_TXN_ERROR ? -1 : r == LOCK_TXN_ACQUIRED;
}

/*
 * Tries to acquire a seat.  Several clients may pick the same free seat at once, so a refused
 * attempt is repeated.
 */
static int raftd_acquire_seat(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	enum lock_txn_result r = LOCK_TXN_CHANGED;

	for (int i = 0; (r == LOCK_TXN_CHANGED || r == LOCK_TXN_REFUSED) && i < TRIES; i++) {
		struct raftd_txn t = {0};
		struct raftd_entry key;
		uint64_t changed;
		unsigned taken;
		int seat;

		if (raftd_lock_get(h, h->key, "?consistent", deadline_ns, &key, e) < 0)
			return -1;
		h->blocked_by_seats = key.session.p == NULL;
		if (!h->blocked_by_seats)
			return 0;
		seat = raftd_seat_find(h, &changed, &taken, deadline_ns, e);
		if (seat <= 0)
			return seat;
		if (raftd_lock_ensure_session(h, raftd_lock_max_session_age(h), deadline_ns, e) < 0)
			return -1;
		txn_add_index_check(&t, h->key, key.index);
		raftd_txn_add(&t,
		              &(struct raftd_operation){.verb = "set",
		                                        .key = span_str(h->seats_key),
		                                        .has_value = true,
		                                        .value = span_str(h->lock.options.owner)});
		txn_add_acquire(h, &t);
		r = commit_lock_txn(h, &t, e);
	}
	return r == LOCK_TXN_ERROR ? -1 : r == LOCK_TXN_ACQUIRED;
}

int raftd_lock_acquire_key(struct raftd_lock *h, int64_t deadline_ns, struct err *e)
{
	h->remote.deadline_ns = deadline_ns;
	return h->lock.options.seats > 0 || h->lock.options.shared
	           ? raftd_acquire_seat(h, deadline_ns, e)
	           : raftd_acquire_exclusive(h, deadline_ns, e);
}
