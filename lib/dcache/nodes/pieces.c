/*
 * pieces: names and deletes the pieces of large results.
 *
 * The pieces of an interrupted write stay until they expire or are evicted.
 */
#include <inttypes.h>
#include <stdio.h>

#include "dcache/nodes/nodes_impl.h"

/*
 * Returns 0 for an implausible cell, since another client could write a cell with so many pieces
 * that reading them would never finish.
 */
uint64_t pieces_count(const struct cell *c)
{
	if (c->piece < NODES_PIECE_MIN || c->size > RESULT_BLOB_MAX)
		return 0;
	return (c->size + c->piece - 1) / c->piece;
}

/*
 * The key of a piece contains the version and writer, so an incomplete result is a miss and never a
 * mixture of two results.
 */
struct span pieces_key(char to[NODES_KEY_MAX], struct span key, const struct cell *c,
                       uint64_t number)
{
	return (struct span){
	    to, (size_t)snprintf(to, NODES_KEY_MAX, "%.*s:%016" PRIx64 "%016" PRIx64 ":%" PRIu64,
	                         (int)key.len, key.p, c->version, c->writer, number)};
}

void pieces_delete(struct cache_nodes *n, const struct copies_view *v, unsigned from,
                   const struct cell *c, int64_t deadline_ns)
{
	const uint64_t count = from != 0 ? pieces_count(c) : 0;
	char keys[NODES_OPS_MAX][NODES_KEY_MAX];

	for (uint64_t first = 0; first < count; first += NODES_OPS_MAX) {
		nodes_begin_batch(n);
		for (uint64_t k = 0; k < NODES_OPS_MAX && first + k < count; k++) {
			const struct span key = pieces_key(keys[k], v->key, c, first + k);

			for (size_t i = 0; i < v->count; i++)
				if ((from >> i & 1) != 0)
					nodes_add_command(n, v->node[i], NODE_DEL, key);
		}
		if (nodes_run_batch(n, deadline_ns) == 0)
			return;
	}
}
