/*
 * tokens: the rights of a daemon's clients, by bearer tokens.
 *
 * A text file with a line for each token; empty lines and those that begin with '#' are skipped:
 *
 *	read  9f86d081...0a08  dashboard
 *	write 2cf24dba...9824  deploy
 *	add   fcde2b2e...d4bf  web3
 *	ping  486ea462...b8a7  backups
 *
 * right, hash and name, separated by spaces or tabs.  The hash is BLAKE2b-256 of the token in 64
 * hex digits, as of `b2sum -l 256`, so that the file does not reveal the token: that is safe for
 * tokens that nobody can guess.  The right "write" includes all others.  "add" permits reports and
 * pings to vigil serve, and "ping" only pings; neither permits reading.
 */
#ifndef SHOAL_DAEMON_TOKENS_H
#define SHOAL_DAEMON_TOKENS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "base/hash.h"
#include "base/span.h"

#define TOKENS_MAX      10000
#define TOKENS_FILE_MAX (2u << 20)

enum tokens_right { TOKENS_NOTHING, TOKENS_PING, TOKENS_ADD, TOKENS_READ, TOKENS_WRITE };

struct tokens_line {
	unsigned char hash[HASH_BLAKE2B_LEN];
	enum tokens_right right;
};

struct tokens {
	size_t count;
	struct tokens_line *lines;
};

/*
 * Fails with EBADMSG, naming the line but not its content (it may be a token), or ENOMEM; t is
 * empty then.  Call tokens_done() at the end.
 */
int tokens_parse(struct tokens *t, struct span text, struct err *e);
/* Parse the tokens of a file. */
int tokens_load(struct tokens *t, const char *path, struct err *e);
void tokens_done(struct tokens *t);

/* The time it takes depends only on the length of the token. */
enum tokens_right tokens_right_of(const struct tokens *t, struct span token);

/* Does a client with that right get what takes this one? */
bool tokens_allow(enum tokens_right has, enum tokens_right needed);

#endif
