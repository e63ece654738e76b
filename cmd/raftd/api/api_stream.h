/*
 * api_stream: sends a long reply in chunks, and builds each chunk only when the client is ready for
 * it.
 *
 * write_chunk() is called at most once per loop iteration, never from within api_stream_begin(),
 * and only while fewer than API_STREAM_AHEAD bytes are queued for the client.  So no data piles up
 * for a slow client, and other requests are served between the chunks.  A stream still makes
 * progress if other work uses up the loop's time budget.
 */
#ifndef SHOAL_RAFTD_API_STREAM_H
#define SHOAL_RAFTD_API_STREAM_H

#include "api.h"

#define API_STREAM_AHEAD (256u << 10)
/* Approximate number of bytes that one call of write_chunk() should produce. */
#define API_STREAM_CHUNK (64u << 10)

enum api_chunk_result {
	API_CHUNK_MORE, /* More data is available now. */
	API_CHUNK_WAIT, /* More data may become available in a later loop iteration. */
	API_CHUNK_END,  /* The reply is complete. */
	/*
	 * The reply cannot be finished.  The connection is aborted, so that the client notices the
	 * truncation.
	 */
	API_CHUNK_ABORT,
};

struct api_stream {
	struct api_wait wait;
	uv_check_t check;
	uv_idle_t idle; /* Active while more data is available, to keep the loop from blocking. */
	int handles;    /* Number of libuv handles that are still open. */
	/* True if the stream was skipped in the last loop iteration for lack of time. */
	bool was_skipped;
	bool headers_sent;    /* True once the status 200 and the headers have been sent. */
	bool is_head_request; /* True for a HEAD request, whose reply has no body. */
	/* The two callbacks that the route provides. */
	/* Sends the next chunk with http_call_write(). */
	enum api_chunk_result (*write_chunk)(struct api_stream *s);
	/* Frees the data that the route has stored in its struct. */
	void (*done)(struct api_stream *s);
};

/*
 * Allocates `size` bytes of zeroed state that begins with an initialized struct api_stream.
 * Returns NULL after replying with status 500 if memory runs out.  As with api_wait_new(), the
 * route may wait for a ticket, or send an ordinary reply, before the stream begins.
 */
void *api_stream_new(const struct api_request *r, size_t size,
                     enum api_chunk_result (*write_chunk)(struct api_stream *s),
                     void (*done)(struct api_stream *s));
/* Starts to call write_chunk() from the loop, and takes ownership of s. */
void api_stream_begin(struct api_stream *s);
/*
 * Sends the status 200 with these headers.  Must be called before api_stream_begin(), or in the
 * write_chunk() call that produces the first chunk.  If write_chunk() returns API_CHUNK_ABORT
 * before this, the client gets status 500.
 */
void api_stream_send_headers(struct api_stream *s, const struct api_head *h);

/* The buffers for the chunks of a JSON reply, which is indented if the query has ?pretty. */
struct api_json_chunk {
	struct buf json; /* The route replaces this with the compact JSON of each chunk. */
	struct buf pretty;
	unsigned depth; /* Current nesting depth of the pretty-printed output. */
	bool is_pretty;
};

/* Returns the bytes to send for c->json.  Sets c->json.failed if memory runs out. */
struct span api_json_chunk_format(struct api_json_chunk *c, bool is_last);
/* Sends c->json, and returns the result for write_chunk(). */
enum api_chunk_result api_json_chunk_write(struct api_stream *s, struct api_json_chunk *c,
                                           bool has_more);
void api_json_chunk_done(struct api_json_chunk *c);

#endif
