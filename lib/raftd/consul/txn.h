/*
 * txn: converts the body of PUT /v1/txn to a command, and the command's result to Consul's JSON.
 *
 *	[{"KV":{"Verb":"cas","Key":"a","Value":"dGVzdA==","Flags":0,"Index":7,"Session":""}}, ...]
 *
 * Pure.  Field names are case-insensitive.  Flags and Index may be strings of digits, for clients
 * that cannot write 64-bit numbers.  A key that is not UTF-8 is given as KeyBase64 (see
 * raftd/consul/entry.h), which takes precedence over Key.  Operations other than KV, and unknown
 * fields, are refused.
 */
#ifndef SHOAL_RAFTD_CONSUL_TXN_H
#define SHOAL_RAFTD_CONSUL_TXN_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "raftd/kv/command.h"
#include "raftd/kv/long_result.h"
#include "raftd/kv/offset.h"

#define CONSUL_TXN_BODY_MAX (512u << 10)

struct consul_txn {
	/* Set by the caller.  Translates between the clients' indexes and those in `command`. */
	struct kv_offset offset;
	/* A KV_TXN whose spans point into `room`.  It has no operations if the list was empty. */
	struct kv_command command;
	bool reads; /* Set if no operation writes. */
	/* JSON errors for operations that are invalid whatever the store contains. */
	struct buf errors;
	struct buf room;
};

/*
 * Parses a request body.  *t must be zeroed except for its offset, or left from an earlier call.
 * Call consul_txn_done() at the end, even after an error.
 *
 * On failure, e->code is ENOMEM, or the HTTP status for the reply (400 or 413) with the reply's
 * text as the message.  If t->errors is not empty afterward, do not run the command, but reply with
 * consul_txn_put_errors().
 */
int consul_txn_parse(struct consul_txn *t, struct span body, size_t body_max, struct err *e);
void consul_txn_done(struct consul_txn *t);

/* Appends the reply for the errors that consul_txn_parse() found.  The reply's status is 409. */
void consul_txn_put_errors(struct buf *to, const struct consul_txn *t);

/*
 * Appends the reply for the command's result (raftd/kv/result.h), and returns its status, 200 or
 * 409. For any other result, returns -1 with the HTTP status in e->code and the reply's text as the
 * message.  Can also fail with ENOMEM.
 */
int consul_txn_put_reply(struct buf *to, const struct consul_txn *t, struct span result,
                         struct err *e);

/* The reply for a long result, which is built in pieces.  Its status is 200. */
struct consul_txn_pieces {
	struct kv_long_result *result; /* Borrowed. */
	struct kv_offset offset;
	uint32_t count; /* Number of entries written so far. */
};

/*
 * Appends the next piece of the reply, up to the first entry that makes `to` at least `n` bytes
 * long.  Returns 1 if more pieces follow, 0 after the last piece, or -1 with EBADMSG.
 */
int consul_txn_put_piece(struct buf *to, struct consul_txn_pieces *p, size_t n, struct err *e);

#endif
