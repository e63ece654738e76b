/*
 * dir: manages the data directory of a node.
 *
 *	DIR/lock          locked by the process that uses the directory
 *	DIR/identity      three lines: "chordd 1", "ring" with 16 hex digits (zeros if the node
 *	                  has no ring yet), and "secret" with 64 hex digits
 *	DIR/peers         addresses of other nodes, to find the ring again; optional
 *	DIR/lost          see chordd/replica/losses.h; optional
 *	DIR/forgotten     see chordd/replica/losses.h; optional
 *	DIR/ring-history  see chordd/replica/history.h; optional
 *	DIR/ring-roster   see chordd/replica/roster.h; optional
 *	DIR/successors    see restart.h; optional
 *	DIR/records/      see chordd/store/store.h
 *
 * The node's id is derived from the public key that belongs to the secret.
 */
#ifndef SHOAL_CHORDD_DIR_H
#define SHOAL_CHORDD_DIR_H

#include <stdint.h>

#include "base/buf.h"
#include "base/crypt.h"
#include "base/err.h"
#include "chordd/replica/history.h"
#include "chordd/replica/losses.h"
#include "chordd/replica/roster.h"
#include "chordd/ring/message.h"
#include "tool/store/workdir.h"

/* Error codes for struct err. */
#define DIR_NEWER 1302 /* The identity file has an unknown format. */
/* The records are missing, and no other node is known that could have copies. */
#define DIR_LOST  1303
#define DIR_MIXED 1304 /* The records may belong to a different ring than the ring to be joined. */
#define DIR_STALE 1305 /* The records may include names whose deletion the ring has forgotten. */

enum dir_found { HAS_NOTHING, HAS_SEGMENTS, HAS_RECORDS };

struct dir {
	struct workdir dir;
	int lock, records;
	uint64_t ring; /* Id of the node's ring, or 0 if it has never been in a ring. */
	unsigned char secret[CRYPT_KEY_LEN];
	/* The saved peer addresses, as consecutive NUL-terminated HOST:PORT strings. */
	struct buf peers;
	size_t peer_count;
	struct chord_losses losses;
	struct chord_forgotten forgotten;
	struct chord_history history; /* The history as it was loaded at startup. */
	struct chord_roster roster;   /* The roster as it was loaded at startup. */
	struct chord_roster successors;
	/* The contents of the records directory at startup, before anything was created. */
	enum dir_found found;
	/* A warning about a part of the directory that was missing or unreadable, or NULL. */
	const char *warning;
};

/*
 * Opens or creates the data directory.  If `path` is NULL, a temporary directory is used.  `joins`
 * is true if the user named other nodes to join.
 *
 * An incomplete directory is not treated as an empty one.  Missing records are fetched from other
 * nodes; if no other node is known, the call fails with DIR_LOST.  If the identity is missing, the
 * ring of the records is unknown: a standalone node keeps them, but a node that would join others
 * fails with DIR_MIXED.
 */
int dir_open(struct dir *d, const char *path, bool joins, struct err *e);
void dir_close(struct dir *d);

struct chord_id dir_id_of_secret(const unsigned char secret[CRYPT_KEY_LEN]);
/* Durably changes the id of a node that has never been a member. */
int dir_set_secret(struct dir *d, const unsigned char secret[CRYPT_KEY_LEN], struct err *e);
/* Durably records that the node belongs to `ring` from now on. */
int dir_set_ring(struct dir *d, uint64_t ring, struct err *e);
/* Durably replaces the list of lost arcs. */
int dir_set_losses(const struct dir *d, const struct chord_losses *losses, struct err *e);
/* Durably replaces the list of forgotten arcs. */
int dir_set_forgotten(const struct dir *d, const struct chord_forgotten *f, struct err *e);
/*
 * Saves the history and the roster without a sync.  Errors are ignored, because a node also starts
 * without them.
 */
void dir_save_history(const struct dir *d, const struct chord_history *h,
                      const struct chord_roster *r);
/* Saves the list that restart.h describes.  Errors are ignored. */
void dir_save_successors(const struct dir *d, const struct chord_roster *r);
/* Saves peer addresses for the next start.  Errors are ignored. */
void dir_save_peers(const struct dir *d, const struct chord_peer *peers, size_t count);

#endif
