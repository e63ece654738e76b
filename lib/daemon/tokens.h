/*
 * tokens: reads the file of access tokens, which determine the rights of a daemon's clients.
 *
 * The file has one line for each token.  Empty lines and lines that begin with '#' are skipped.
 *
 *	admin 60303ae2...c752  backup
 *	write 2cf24dba...9824  deploy
 *	write 7d865e95...97c3  ci write:shop/ read:shared/
 *	read  9f86d081...0a08  dashboard
 *	add   fcde2b2e...d4bf  web3
 *	ping  486ea462...b8a7  backups
 *	admin key              operators
 *
 * The fields are the right, the hash, a name and any prefixes (grant.h), separated by spaces or
 * tabs.  The hash is the token's BLAKE2b-256 in 64 hex digits, as printed by `b2sum -l 256`, so the
 * file does not reveal the token.  A fast hash is safe for tokens that cannot be guessed.  "add"
 * permits reports and pings to vigil serve, and "ping" permits only pings.  A line with the word
 * "key" in place of a hash applies to clients that have the cluster key and no listed token.
 */
#ifndef SHOAL_DAEMON_TOKENS_H
#define SHOAL_DAEMON_TOKENS_H

#include <stddef.h>
#include <stdint.h>

#include "base/hash.h"
#include "daemon/grant.h"

#define TOKENS_MAX      10000
#define TOKENS_FILE_MAX (2u << 20)

struct tokens_line {
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct grant grant; /* For the line of the cluster key, is_token is false. */
};

struct tokens {
	size_t count;
	struct tokens_line *lines; /* The lines with a hash, in the order of the file. */
	struct grant of_key;
	/* The same lines, sorted by hash, and the strongest first among equal hashes. */
	const struct tokens_line **sorted;
	struct buf text; /* The text to which the grants point. */
	bool is_public;  /* Every user can read the file, so its hashes are not a secret. */
};

/*
 * Parses one line, without its newline.  Returns 1, or 0 for an empty line or a comment.  Fails
 * with EINVAL and a message that does not quote the line, which may be a token.
 */
int tokens_parse_line(struct span line, struct tokens_line *ret, struct err *e);
/* Appends a line with a hash, without a newline. */
void tokens_put_line(struct buf *to, const struct tokens_line *line);

/*
 * Parses a copy of the text of a token file.  Fails with ENOMEM, or with EBADMSG and the line
 * number.  t is empty after a failure.  The caller must call tokens_done().
 */
int tokens_parse(struct tokens *t, struct span text, struct err *e);
/* Reads and parses the token file at `path`. */
int tokens_load(struct tokens *t, const char *path, struct err *e);
void tokens_done(struct tokens *t);

/* Returns a number that differs between two files unless they have the same tokens and rights. */
uint64_t tokens_digest(const struct tokens *t);

/* Returns a short id of a line, which is 0 only by chance. */
uint64_t tokens_line_id(const struct tokens_line *line);
/* Return the line of a token, or the line with this id, or NULL if there is none. */
const struct tokens_line *tokens_find(const struct tokens *t, struct span token);
const struct tokens_line *tokens_find_id(const struct tokens *t, uint64_t id);

#endif
