/*
 * raftd_tokens: keeps a copy of the access tokens of a raftd cluster, for --tokens-from.
 *
 * A worker thread follows the list with blocking queries.  The copy is never stored, and is invalid
 * if raftd has not confirmed it for some time, so a node cannot miss the removal of a token.
 */
#ifndef SHOAL_CHORDD_RAFTD_TOKENS_H
#define SHOAL_CHORDD_RAFTD_TOKENS_H

#include "daemon/serve.h"
#include "net/client/httpc.h"

struct raftd_tokens {
	struct serve *serve;
	struct tokens tokens;
	bool is_valid; /* If false, `tokens` only open channels, for an error reply. */
	uv_timer_t timer;
	uv_work_t work;
	int64_t requested_ns, confirmed_ns;
	bool is_closed, was_down;

	/* During a request, only the worker uses the following members. */
	struct httpc *http; /* NULL without --tokens-from. */
	unsigned char key[CRYPT_KEY_LEN];
	uint64_t index; /* The index of the last reply, or 0. */
	struct tokens received;
	bool has_failed;
	struct err error;
};

/* Starts to follow the raftd at `url`, which is borrowed.  The daemon must have a cluster key. */
int raftd_tokens_open(struct raftd_tokens *t, struct serve *serve, const struct url *url,
                      struct err *e);
/* Stops the requests.  Call raftd_tokens_done() after the loop has ended. */
void raftd_tokens_close(struct raftd_tokens *t);
void raftd_tokens_done(struct raftd_tokens *t);

#endif
