/*
 * entry: formats keys and their metadata as the JSON of Consul's HTTP API.
 *
 *	{"LockIndex":0,"Key":"zip","Flags":0,"Value":"dGVzdA==","CreateIndex":100,"ModifyIndex":200}
 *
 * Pure.  The output is compact and has no trailing newline.  Value is base64, or null if it is
 * empty or absent.  Session is present while the key is locked.  raftd adds two fields that Consul
 * lacks:
 *
 * - Fence is the fencing token, which is greater for each new holder.  It is absent if the key was
 *   never locked.
 * - KeyBase64 is the exact key, if the key is not valid UTF-8.
 *
 * A key can contain any bytes, but a JSON string cannot.  As in Go, each byte that is not valid
 * UTF-8 becomes U+FFFD in Key.  A plain list of keys has no place for a second form, so it can be
 * requested with all keys in base64.
 *
 * These functions report no errors.  The caller detects a lack of memory with buf_ok().
 *
 * Values are encoded by shoal's own base64 code, because libsodium encodes in constant time, which
 * is slower.
 */
#ifndef SHOAL_RAFTD_CONSUL_ENTRY_H
#define SHOAL_RAFTD_CONSUL_ENTRY_H

#include <stddef.h>

#include "base/buf.h"
#include "base/span.h"
#include "raftd/kv/kv.h"
#include "raftd/kv/offset.h"

/* Appends the field Key, and also KeyBase64 if the key is not valid UTF-8. */
void consul_add_key(struct buf *to, struct span key);
/* Appends the field Value in base64, or as null if the value is empty. */
void consul_add_value(struct buf *to, struct span value);
/* Appends a field with an id in the form of a UUID. */
void consul_add_uuid(struct buf *to, const char *name, const unsigned char id[ID_LEN]);

/* Appends an entry, preceded by a comma unless the buffer is empty or ends in '[', ':' or ','. */
void consul_entry_put(struct buf *to, const struct kv_entry *entry);

/*
 * Appends a deleted key as an object with only the key, the index of the deletion, and
 * "Deleted":true.
 */
void consul_deletion_put(struct buf *to, const struct kv_entry *entry);

/*
 * Produces a JSON array of all entries or keys with a prefix, in key order and in several parts.
 * The array reflects the state at consul_list_begin(), even if writes continue.
 */
struct consul_list {
	struct kv_cursor cursor;
	struct kv_offset offset; /* Translates log indexes to the values that clients see. */
	bool keys;               /* List only the keys. */
	bool base64;             /* Encode the listed keys in base64. */
	/*
	 * If not empty, keys are truncated after the first separator that follows the prefix, and
	 * duplicates are listed once.  Borrowed.
	 */
	struct span separator;
	size_t count; /* Number of elements written so far. */
};

/* Starts a list.  The caller sets the options in *l after this call. */
void consul_list_begin(struct consul_list *l, struct kv *kv, struct span prefix);
/*
 * Appends the next part of the list, which has `n` bytes or slightly more.  Returns false if this
 * was the last part.
 */
bool consul_list_put(struct consul_list *l, struct buf *to, size_t n);
void consul_list_end(struct consul_list *l);

/* Appends compact JSON in indented form, with four spaces per level, as `?pretty` requests. */
void consul_pretty_put(struct buf *to, struct span json);
/*
 * Works like consul_pretty_put() on a piece of the JSON, and adds no final newline.  Pieces must be
 * split before a comma or closing bracket outside of strings.  *depth must start at 0.
 */
void consul_pretty_piece(struct buf *to, struct span json, unsigned *depth);

#endif
