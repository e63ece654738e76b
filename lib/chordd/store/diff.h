/*
 * diff: finds the records of an arc that differ between two nodes, with little network traffic.
 *
 * Pure.  The nodes first compare the checksums of the whole arc, which usually match.  If they
 * differ, the arc is split into CHORD_PARTS parts of equal length, and each part whose checksums
 * differ is split again.  When a part has only a few records, their versions are compared
 * individually.  This works like a Merkle tree, but no tree has to be stored, because both sides
 * split an arc at the same ids.
 *
 * Finding one difference among 100,000 records takes 5 requests and about 600 bytes, including the
 * replies.
 *
 *	chord_diff_begin(d, index, arc);
 *	while ((step = chord_diff_next(d, now, &found)) != CHORD_DIFF_DONE)
 *	    CHORD_DIFF_SEND_REQUEST: send found.request, then call chord_diff_handle_reply()
 *	    otherwise: the record found.id is newer on the local or the remote node
 *
 * Records that either node writes during the comparison may or may not be found.
 */
#ifndef SHOAL_CHORDD_STORE_DIFF_H
#define SHOAL_CHORDD_STORE_DIFF_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "chordd/replica/request.h"
#include "chordd/store/index.h"

/*
 * Capacity of the stack of pieces.  Each split consumes 4 of an id's first 64 bits, so there are at
 * most 16 levels, and each split replaces one piece with CHORD_PARTS pieces.
 */
#define CHORD_DIFF_PIECES_MAX (16 * (CHORD_PARTS - 1) + 1)

enum chord_diff_step {
	CHORD_DIFF_DONE,
	CHORD_DIFF_SEND_REQUEST,
	/* The local node has the newer version of the record, or the only version. */
	CHORD_DIFF_LOCAL_NEWER,
	/* The remote node has the newer version of the record, or the only version. */
	CHORD_DIFF_REMOTE_NEWER,
};

struct chord_diff {
	const struct chord_index *own; /* The local index.  It may change between any two calls. */

	/* A stack of the parts of the arc that differ and still have to be examined. */
	struct chord_diff_piece {
		struct chord_arc arc;
		/*
		 * The request to send for this piece, or 0 if the remote node has no records in it.
		 */
		enum chord_request_type request;
	} piece[CHORD_DIFF_PIECES_MAX];
	size_t pieces;
	struct chord_diff_piece current;

	/*
	 * True while a page of remote versions is being compared with the index.  The comparison
	 * proceeds in ring order and has reached the id `at`.
	 */
	bool comparing_page;
	/*
	 * True once `at` has advanced.  An arc with equal ends is the whole ring before that, and
	 * empty afterwards.
	 */
	bool begun;
	struct chord_id at;
	struct chord_id last; /* The last id that the current page covers. */
	struct chord_id end;  /* The last id of the piece that is being compared. */
	struct chord_summary list[CHORD_LIST_MAX];
	size_t count, next;
};

struct chord_diff_found {
	struct chord_request request;
	struct chord_id id;
};

void chord_diff_begin(struct chord_diff *d, const struct chord_index *own,
                      const struct chord_arc *arc);
enum chord_diff_step chord_diff_next(struct chord_diff *d, uint64_t now_ms,
                                     struct chord_diff_found *ret);
/*
 * Processes the reply to the last request.  The reply's status must be CHORD_DONE.  Fails with
 * EBADMSG if the reply does not fit the request; the comparison must then be abandoned.
 */
int chord_diff_handle_reply(struct chord_diff *d, uint64_t now_ms, const struct chord_reply *r,
                            struct err *e);

/* Builds the remote side's reply to a CHORD_REQ_SUM, CHORD_REQ_PARTS or CHORD_REQ_LIST request. */
void chord_diff_build_reply(const struct chord_index *own, uint64_t now_ms,
                            const struct chord_request *a, struct chord_reply_storage *room,
                            struct chord_reply *ret);

#endif
