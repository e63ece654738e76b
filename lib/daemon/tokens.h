/*
 * tokens: reads the file of access tokens, which determine the rights of a daemon's clients.
 *
 * The file has one line for each token.  Empty lines and lines that begin with '#' are skipped.
 *
 *	read  9f86d081...0a08  dashboard
 *	write 2cf24dba...9824  deploy
 *	add   fcde2b2e...d4bf  web3
 *	ping  486ea462...b8a7  backups
 *
 * The fields are the right, the hash and a name, separated by spaces or tabs.  The hash is the
 * token's BLAKE2b-256 in 64 hex digits, as printed by `b2sum -l 256`, so the file does not reveal
 * the token.  A fast hash is safe for tokens that cannot be guessed.  The right "write" includes
 * all others.  "add" permits reports and pings to vigil serve, and "ping" permits only pings;
 * neither permits reading.
 */
#ifndef SHOAL_DAEMON_TOKENS_H
#define SHOAL_DAEMON_TOKENS_H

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
 * Parses the text of a token file.  Fails with ENOMEM, or with EBADMSG and a message that gives the
 * line number but not the content, which may be a token.  t is empty after a failure.  The caller
 * must call tokens_done().
 */
int tokens_parse(struct tokens *t, struct span text, struct err *e);
/* Reads and parses the token file at `path`. */
int tokens_load(struct tokens *t, const char *path, struct err *e);
void tokens_done(struct tokens *t);

/*
 * Returns the right that `token` grants, or TOKENS_NOTHING if the token is unknown.  To prevent
 * timing attacks, the running time depends only on the token's length.
 */
enum tokens_right tokens_right_of(const struct tokens *t, struct span token);

/*
 * Returns true if a client with the right `has` may do something that requires the right `needed`.
 */
bool tokens_allow(enum tokens_right has, enum tokens_right needed);

#endif
