/*
 * watch: declares what the source files of `raftctl watch` share.
 *
 * watch.c sends the queries and reports the events.  watch_known.c derives the events from the
 * replies of /v1/kv.
 */
#ifndef SHOAL_RAFTCTL_WATCH_H
#define SHOAL_RAFTCTL_WATCH_H

#include "raftctl.h"

/* A key that existed in the previous reply. */
struct known_key {
	char *key;
	size_t len;
	uint64_t index;
	/*
	 * Checksum of the flags and value.  The index alone is not enough, because a replaced store
	 * may reuse it.
	 */
	uint32_t sum;
};

struct known_list {
	struct known_key *v;
	size_t n, cap;
};

/* A single change of a key.  Its output line is text[at..at + len) in struct key_watch. */
struct key_event {
	uint64_t index;
	size_t at, len;
	size_t key_len; /* The key follows the line in the text. */
	bool is_deletion;
	uint32_t failures; /* Number of times that the command has failed. */
	int64_t due_ns;    /* Time of the next attempt, 0 for a new event, or EVENT_FINISHED. */
};

#define EVENT_FINISHED INT64_MAX

/* The markers, and with --batch the whole batch, that the command has not accepted yet. */
struct watch_batch {
	bool has_syncing, has_synced; /* The markers that enclose the events. */
	uint32_t failures;            /* Number of times that the command has failed. */
	int64_t due_ns;               /* Time of the next attempt, or 0 if no retry is pending. */
};

struct key_watch {
	struct daemon_client st;
	const char *key, *prefix; /* The key or the prefix to watch.  Exactly one of them is set. */
	bool once, has_since, prints_markers, is_batched;
	uint64_t since;
	char **command;
	struct blocking_query query;
	struct known_list known; /* The keys of the previous reply; used by watch_known.c. */
	bool compared, since_checked;
	/* True once the events of at least one reply have been reported. */
	bool has_reported_reply;
	bool has_reported_event;
	bool has_started_command;
	/* The first retry_count events await a retry.  The events of the latest reply follow. */
	struct key_event *events;
	size_t retry_count, event_count, event_cap;
	struct buf text;
	bool is_all; /* True if the events list all existing keys, and not only the changes. */
	struct watch_batch batch;
};

/*
 * Grows the array v, which has n elements of `size` bytes, so that one more element fits.  Returns
 * the possibly moved array.
 */
void *watch_grow_array(void *v, size_t n, size_t *cap, size_t size);
/* Add a put event or a delete event to the events of the current reply. */
void watch_add_put_event(struct key_watch *w, const struct key_entry *e);
void watch_add_delete_event(struct key_watch *w, struct span key, uint64_t index);

/*
 * Derives the events from a reply of /v1/kv, by comparing all keys with those of the previous
 * reply.  Returns false if the query must be repeated.
 */
bool watch_diff_keys(struct key_watch *w, const struct http_in *in);
void known_list_done(struct known_list *l);

#endif
