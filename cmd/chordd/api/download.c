#include "api/download.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "api/client_request.h"
#include "base/container_of.h"
#include "chordd/large.h"
#include "net/http/http_range.h"

#define FETCHES     3 /* Number of pieces that one download requests at a time. */
/* A download checks at these intervals whether its client has read the previous piece. */
#define POLL_MIN_NS UINT64_C(200000)
#define POLL_MAX_NS UINT64_C(50000000)

/* The headers of a reply, and the storage for their values. */
struct value_headers {
	struct api_head head;
	struct etag etag;
	char expires[TEXT_TIME_LEN], range[80];
};

struct piece_fetch {
	struct client_request client;
	struct download *download;
	enum chord_status status; /* 0 until the reply has arrived. */
	struct span data;         /* Borrows from `room`. */
	struct buf room;
};

struct download {
	struct pending_call wait; /* Must be the first member. */
	struct alarm poll;
	uint64_t poll_ns;
	struct chordd_api *api;
	struct value_headers headers;
	struct chord_head value;
	char name[CHORD_NAME_MAX];
	size_t name_len;
	struct http_range range; /* `from` advances with the bytes that were sent. */
	uint64_t next_fetch;     /* The number of the next piece to request. */
	struct piece_fetch fetches[FETCHES];
	bool has_begun;
};

/* ---- Large values */

static void free_download(struct pending_call *p)
{
	struct download *d = (struct download *)p;

	for (struct piece_fetch *f = d->fetches; f < d->fetches + FETCHES; f++) {
		if (f->client.node != NULL)
			client_request_cancel(&f->client);
		buf_done(&f->room);
	}
	alarms_clear(&d->api->node->alarms, &d->poll);
	d->api->downloads--;
	free(d);
}

/* The length in the headers shows the client that a reply is incomplete. */
static void fail_download(struct download *d, enum chord_status status)
{
	struct http_call *c = d->wait.call;
	const bool has_begun = d->has_begun;

	http_call_set_user(c, NULL);
	free_download(&d->wait);
	if (has_begun)
		http_call_abort(c);
	else if (status == CHORD_NOT_FOUND || status == CHORD_LOST)
		api_reply_text(c, 410,
		               "the value lacks a piece: it has expired, was replaced long ago, or "
		               "was lost; run 'chordctl check'");
	else
		api_reply_text(
		    c, 503,
		    "too few of the nodes that store a piece replied; run 'chordctl check'");
}

/* A request must not be reused from within its own callback, so an alarm continues the work. */
static void on_piece_fetched(struct client_request *e, const struct chord_reply *r)
{
	struct piece_fetch *f = container_of(e, struct piece_fetch, client);

	f->status = r != NULL ? r->status : CHORD_NO_QUORUM;
	buf_clear(&f->room);
	if (f->status == CHORD_DONE)
		buf_add(&f->room, r->record.value.p, r->record.value.len);
	f->data = buf_span(&f->room);
	if (f->room.failed)
		f->status = CHORD_NO_QUORUM;
	alarms_set(&e->node->alarms, &f->download->poll, 0);
}

/* A piece never changes, so any copy will do, unless a loss is about to remove that copy. */
static bool read_local_piece(struct ring_node *n, const struct chord_id *id, struct piece_fetch *f)
{
	const struct chord_entry *entry = disk_find(&n->disk, id);
	struct chord_record r;

	if (entry == NULL || entry->deleted || n->replicator.losses.count > 0 ||
	    !disk_read(&n->disk, id, &f->room, &r))
		return false;
	f->data = r.value;
	return true;
}

static void fetch_piece(struct download *d, uint64_t number)
{
	const struct chord_label label = {d->value.upload, number, {d->name, d->name_len}};
	struct piece_fetch *f = &d->fetches[number % FETCHES];
	char room[CHORD_LABEL_MAX];
	const struct chord_id id = chord_id_of_piece(chord_label_encode(room, &label));

	f->download = d;
	f->status = read_local_piece(d->api->node, &id, f) ? CHORD_DONE : 0;
	if (f->status == CHORD_DONE)
		return;
	f->client = (struct client_request){.request = {.type = CHORD_REQ_GET, .id = id},
	                                    .done = on_piece_fetched};
	client_request_start(&f->client, d->api->node);
}

static void fetch_more_pieces(struct download *d)
{
	const uint64_t window_end = d->range.from / CHORD_PIECE_LEN + FETCHES;

	while (d->next_fetch < MIN(window_end, chord_piece_count(d->range.to)))
		fetch_piece(d, d->next_fetch++);
	alarms_set(&d->api->node->alarms, &d->poll, alarms_now());
}

static void begin_download_reply(struct download *d)
{
	const struct api_head *h = &d->headers.head;

	d->has_begun = true;
	http_call_begin_sized(d->wait.call,
	                      &(struct http_server_reply){.status = d->range.status,
	                                                  .fields = h->fields,
	                                                  .count = h->count},
	                      d->range.to - d->range.from);
}

static void end_download(struct download *d)
{
	struct http_call *c = d->wait.call;

	http_call_set_user(c, NULL);
	free_download(&d->wait);
	http_call_end(c);
}

static void send_next_piece(struct alarm *a)
{
	struct download *d = container_of(a, struct download, poll);
	const uint64_t number = d->range.from / CHORD_PIECE_LEN, start = number * CHORD_PIECE_LEN;
	const struct piece_fetch *f = &d->fetches[number % FETCHES];
	const uint64_t end = MIN(start + CHORD_PIECE_LEN, d->range.to);

	if (f->status == 0)
		return;
	if (f->status != CHORD_DONE || f->data.len != MIN(CHORD_PIECE_LEN, d->value.size - start)) {
		fail_download(d, f->status == CHORD_DONE ? CHORD_NOT_FOUND : f->status);
		return;
	}
	if (http_call_queued(d->wait.call) > CHORD_PIECE_LEN) {
		d->poll_ns = MIN(MAX(2 * d->poll_ns, POLL_MIN_NS), POLL_MAX_NS);
		alarms_set(&d->api->node->alarms, a, alarms_now() + d->poll_ns);
		return;
	}
	if (!d->has_begun)
		begin_download_reply(d);
	http_call_write(d->wait.call, (struct span){f->data.p + (d->range.from - start),
	                                            (size_t)(end - d->range.from)});
	d->range.from = end;
	d->poll_ns = 0;
	if (end == d->range.to) {
		end_download(d);
		return;
	}
	fetch_more_pieces(d);
}

/* ---- Headers */

static bool lists_etag(struct span header, const struct etag *etag)
{
	return span_is(header, span_str("*")) ||
	       (header.len > 0 && span_contains(header, etag->text));
}

static struct http_range select_range(const struct http_call *c, const struct etag *etag,
                                      uint64_t size)
{
	const struct http_in *in = http_call_request(c);
	const struct span condition = http_in_header(in, "If-Range");
	const struct span required = http_in_header(in, "If-Match");

	if (required.p != NULL && !lists_etag(required, etag))
		return (struct http_range){412, 0, 0};
	if (lists_etag(http_in_header(in, "If-None-Match"), etag))
		return (struct http_range){304, 0, 0};
	if (condition.p != NULL && !span_is(condition, span_str(etag->text)))
		return (struct http_range){200, 0, size};
	return http_range_select(http_in_header(in, "Range"), size);
}

static struct http_range make_value_headers(struct value_headers *h, const struct http_call *c,
                                            const struct chord_record *r)
{
	const uint64_t size = chord_value_size(r);
	struct http_range range;

	api_head_add(&h->head, "Content-Type", "application/octet-stream");
	api_head_add(&h->head, "X-Content-Type-Options", "nosniff");
	api_head_add(&h->head, "Accept-Ranges", "bytes");
	api_add_etag(&h->head, &h->etag, &r->version);
	api_add_expiry(&h->head, h->expires, r->expires_ms);
	range = select_range(c, &h->etag, size);
	if (range.status == 206)
		snprintf(h->range, sizeof(h->range), "bytes %ju-%ju/%ju", (uintmax_t)range.from,
		         (uintmax_t)range.to - 1, (uintmax_t)size);
	else if (range.status == 416)
		snprintf(h->range, sizeof(h->range), "bytes */%ju", (uintmax_t)size);
	if (h->range[0] != '\0')
		api_head_add(&h->head, "Content-Range", h->range);
	return range;
}

void download_rest(struct chordd_api *api, struct http_call *c, const struct chord_record *r,
                   uint64_t from)
{
	struct download *d = api->downloads < DOWNLOADS_MAX ? calloc(1, sizeof(*d)) : NULL;

	if (d == NULL) {
		api_reply_text(c, 503, "this node is sending too many large values; try again");
		return;
	}
	api->downloads++;
	d->wait = (struct pending_call){.call = c, .cancel = free_download};
	d->poll.fire = send_next_piece;
	d->api = api;
	d->value = chord_head_decode(r->value);
	d->name_len = r->name.len;
	memcpy(d->name, r->name.p, r->name.len);
	d->range = make_value_headers(&d->headers, c, r);
	if (from > 0)
		d->range = (struct http_range){200, from, d->value.size};
	d->next_fetch = d->range.from / CHORD_PIECE_LEN;
	http_call_set_user(c, d);
	if (d->range.from == d->range.to ||
	    span_is(http_in_method(http_call_request(c)), span_str("HEAD"))) {
		begin_download_reply(d);
		end_download(d);
		return;
	}
	fetch_more_pieces(d);
}

void download_record(struct chordd_api *api, struct http_call *c, const struct chord_record *r)
{
	struct value_headers h = {0};
	struct http_range range;

	if (r->is_head) {
		download_rest(api, c, r, 0);
		return;
	}
	range = make_value_headers(&h, c, r);
	api_send(c, range.status, &h.head,
	         (struct span){span_offset(r->value.p, range.from), range.to - range.from});
}
