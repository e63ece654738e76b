/* etcd_impl: internal declarations of the store that keeps locks in etcd. */
#ifndef SHOAL_DLOCK_ETCD_ETCD_IMPL_H
#define SHOAL_DLOCK_ETCD_ETCD_IMPL_H

#include <limits.h>

#include "base/base64.h"
#include "dlock/etcd/etcd_link.h"
#include "dlock/store.h"
#include "os/proc/on_death.h"

#define ETCD_PREFIX    "dlock/"
#define ETCD_LEASE_LEN 16 /* Hex digits of the lease id in a key. */
#define ETCD_KIND_MAX  12 /* Maximum length of the lock mode in a key, such as "x1000.". */
#define ETCD_TAIL_MAX  (1 + ETCD_KIND_MAX + ETCD_LEASE_LEN)
#define ETCD_KEY_MAX   (sizeof(ETCD_PREFIX) + LOCK_NAME_MAX + ETCD_TAIL_MAX)
#define ETCD_KEY_SIZE  (BASE64_LEN(ETCD_KEY_MAX) + 1)

struct etcd_lock {
	struct lock lock;
	struct etcd_link link;
	uint64_t revision; /* The store's revision when we last read the queue. */
	bool queued;
	/* While we wait, a process that removes our key from the queue if we die. */
	struct on_death on_death;
	/* The following keys are in base64, as etcd's JSON API sends and expects them. */
	char from[ETCD_KEY_SIZE], to[ETCD_KEY_SIZE]; /* The key range of the lock's queue. */
	/* The range of the keys that conflict with our lock mode. */
	char conflict_from[ETCD_KEY_SIZE], conflict_to[ETCD_KEY_SIZE];
	char own_key[ETCD_KEY_SIZE];
	/* The last key before ours that conflicts with ours, or "" if there is none. */
	char blocker[ETCD_KEY_SIZE];
};

/* Encodes the key "dlock/NAME", followed by `tail`, in base64. */
int etcd_encode_key(char to[ETCD_KEY_SIZE], const char *name, const char *tail, struct err *e);

/* Appends a range request for the lock's queue, oldest key first.  A limit of 0 means all keys. */
void etcd_add_queue_range(struct buf *b, const struct etcd_lock *c, unsigned limit, bool keys_only);

/*
 * etcd_key_max_holders() returns how many processes may hold the lock together with the owner of a
 * queue key, including the owner: 1 for an exclusive lock, the number of seats for a semaphore, and
 * ETCD_HOLDERS_UNLIMITED for a shared lock.
 */
#define ETCD_HOLDERS_UNLIMITED UINT_MAX
unsigned etcd_key_max_holders(const struct json_value *key);

/*
 * Waits until a watched key has changed after c->revision, or until the deadline.  `keys` holds the
 * JSON members of the watch request that select the keys.  Transient errors are not reported,
 * because the caller's next read detects an unavailable store.
 */
int etcd_watch_keys(struct etcd_lock *c, const char *keys, int64_t deadline_ns, struct err *e);

/* These functions implement the operations of struct lock_store (dlock/store.h) for etcd. */
lock_processes_fn etcd_processes;
typeof(lock_list) etcd_list;
typeof(lock_watch) etcd_watch;
typeof(lock_force_release) etcd_force_release;
typeof(lock_forced_releases) etcd_forced_releases;
typeof(lock_check_health) etcd_check_health;
typeof(lock_read_text) etcd_read_text;
typeof(lock_write_text) etcd_write_text;

#endif
