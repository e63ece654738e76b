#include "chordd/client.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/fast_hash.h"
#include "os/thread.h"
#include "os/wait.h"

#define SENDERS         6 /* Number of pieces in flight. */
#define RESUME_PAUSE_MS 100
/* A node replies within 4 seconds even if the ring cannot serve the request. */
#define SILENCE_NS      (6 * CLOCK_NS_PER_SEC)

static int classify_chordd_reply(const struct http_in *in, enum httpc_outcome outcome, bool writes)
{
	const unsigned status = http_in_status(in);

	if (http_in_header(in, "X-Raftd-Cluster").len > 0 || status == 405 || status == 501)
		return REMOTE_UNSUPPORTED;
	if (status / 100 == 2 || status == 404 || status == 409 || status == 410)
		return 0;
	if (status == 401 || status == 403)
		return EPERM;
	if (status >= 500)
		return writes && outcome == HTTPC_UNKNOWN && status != 507 ? REMOTE_UNKNOWN
		                                                           : REMOTE_BUSY;
	return status >= 400 ? REMOTE_REFUSED : REMOTE_UNSUPPORTED;
}

const struct remote_kind chord_client_kind = {.classify_reply = classify_chordd_reply,
                                              .idempotency_probe_path = "/v1/node"};

static bool get_number_header(const struct http_in *in, const char *name, uint64_t *ret)
{
	const struct span text = http_in_header(in, name);
	struct err ignored;

	return text.len > 0 && text_get_u64(text.p, text.len, 0, UINT64_MAX, ret, &ignored) == 0;
}

/* ---- Writing */

struct piece_sender {
	const struct upload *upload;
	struct remote remote;
	pthread_t thread;
	bool is_running;
	uint64_t number;
	char *data; /* Room for a piece. */
	size_t len; /* The piece's length, or 0 to delete the piece. */
	int result;
	struct err error;
};

struct upload {
	const struct chord_client *client;
	const struct chord_put *put;
	uint64_t size;
	struct piece_sender senders[SENDERS];
};

static void begin_upload_request(struct remote_request *q, const struct upload *u,
                                 const char *method, const char *path)
{
	*q = (struct remote_request){.writes = true,
	                             .idempotent = true,
	                             .deadline_ns = clock_mono_ns() + u->client->patience_ns};
	remote_request_begin(q, method, path, u->put->name);
	if (!chord_version_is_none(&u->put->upload))
		remote_request_param(q, "upload", chord_version_format(&u->put->upload).text);
	if (u->put->expires_ms != 0)
		remote_request_param_u64(q, "expires", u->put->expires_ms);
	if (u->put->copies != NULL)
		remote_request_param(q, "w", u->put->copies);
	if (u->put->is_cached)
		remote_request_param(q, "cached", NULL);
}

/* Returns 1 for status 200, and 0 for status 409.  Frees the request. */
static int send_upload_request(struct remote *r, struct remote_request *q,
                               const struct http_in **ret, struct err *e)
{
	const int result = remote_call(r, q, ret, e);

	remote_request_done(q);
	if (result < 0)
		return -1;
	if (http_in_status(*ret) == 200)
		return 1;
	if (http_in_status(*ret) != 409)
		return err_set(e, REMOTE_UNSUPPORTED,
		               "'%s' cannot store large values; upgrade all nodes of the ring",
		               httpc_host(r->http));
	err_set(e, EEXIST, "%.*s", (int)remote_reply_text(*ret).len, remote_reply_text(*ret).p);
	return 0;
}

static void *send_piece(void *arg)
{
	struct piece_sender *s = arg;
	const struct http_in *reply;
	struct remote_request q;

	begin_upload_request(&q, s->upload, s->len > 0 ? "PUT" : "DELETE", "/v1/pieces/");
	remote_request_param_u64(&q, "number", s->number);
	q.body = (struct span){s->data, s->len};
	s->result = send_upload_request(&s->remote, &q, &reply, &s->error) > 0 ? 0 : -1;
	return NULL;
}

static void start_sender(struct piece_sender *s)
{
	s->is_running = thread_start(&s->thread, send_piece, s) == 0;
	if (!s->is_running)
		s->result = err_set(&s->error, ENOMEM, "cannot start a thread");
}

static int finish_sender(struct piece_sender *s, struct err *e)
{
	const bool has_failed =
	    (s->is_running && pthread_join(s->thread, NULL) != 0) || s->result < 0;

	s->is_running = false;
	s->result = 0;
	if (has_failed)
		*e = s->error;
	return has_failed ? -1 : 0;
}

/* Returns `result`, unless that is 0 and a piece has failed. */
static int finish_senders(struct upload *u, int result, struct err *e)
{
	struct err later;

	for (size_t i = 0; i < SENDERS; i++)
		if (finish_sender(&u->senders[i], result < 0 ? &later : e) < 0)
			result = -1;
	return result;
}

static int open_sender(struct upload *u, struct piece_sender *s, struct err *e)
{
	struct httpc_config config = u->client->config;

	if (s->data != NULL)
		return 0;
	config.start += (uint32_t)(s - u->senders);
	s->upload = u;
	s->remote = *u->client->remote;
	s->remote.retry_unreachable = true;
	s->remote.waits = NULL;
	s->remote.http = httpc_new(&config, e);
	if (s->remote.http == NULL)
		return -1;
	s->data = malloc(CHORD_PIECE_LEN);
	return s->data != NULL ? 0 : err_set(e, ENOMEM, "out of memory");
}

static int fill_piece(const struct chord_put *p, struct piece_sender *s, struct err *e)
{
	ssize_t n = 1;

	for (s->len = 0; s->len < CHORD_PIECE_LEN && n > 0; s->len += n > 0 ? (size_t)n : 0)
		n = p->read(p->ctx, s->data + s->len, CHORD_PIECE_LEN - s->len, e);
	return n < 0 ? -1 : 0;
}

static int send_all_pieces(struct upload *u, struct err *e)
{
	for (uint64_t number = 0;; number++) {
		struct piece_sender *s = &u->senders[number % SENDERS];

		if (finish_sender(s, e) < 0 || open_sender(u, s, e) < 0 ||
		    fill_piece(u->put, s, e) < 0)
			return finish_senders(u, -1, e);
		s->number = number;
		u->size += s->len;
		fast_hash_enable_for(u->size);
		if (s->len > 0)
			start_sender(s);
		if (s->len < CHORD_PIECE_LEN)
			return finish_senders(u, 0, e);
	}
}

/* The collector removes the remaining pieces after an error. */
static void delete_all_pieces(struct upload *u)
{
	struct err ignored;

	for (uint64_t number = 0; number < chord_piece_count(u->size); number++) {
		struct piece_sender *s = &u->senders[number % SENDERS];

		if (finish_sender(s, &ignored) < 0)
			break;
		s->remote.retry_unreachable = false;
		s->number = number;
		s->len = 0;
		start_sender(s);
	}
	(void)finish_senders(u, 0, &ignored);
}

int chord_client_begin(const struct chord_client *c, struct chord_put *p, struct err *e)
{
	const struct http_in *reply;
	struct remote_request q;
	int n;

	begin_upload_request(&q, &(struct upload){.client = c, .put = p}, "POST", "/v1/large/");
	q.field = p->condition;
	q.writes = false;
	if (p->ttl != NULL)
		remote_request_param(&q, "ttl", p->ttl);
	n = send_upload_request(c->remote, &q, &reply, e);
	if (n > 0 &&
	    (!get_number_header(reply, "X-Chordd-Expires-Ms", &p->expires_ms) ||
	     chord_version_parse(http_in_header(reply, "X-Chordd-Upload"), &p->upload) < 0))
		return remote_set_reply_error(c->remote, reply, REMOTE_UNSUPPORTED, e);
	return n;
}

static int send_head(struct upload *u, struct err *e)
{
	const struct http_in *reply;
	struct remote_request q;

	begin_upload_request(&q, u, "PUT", "/v1/large/");
	remote_request_param_u64(&q, "size", u->size);
	q.field = u->put->condition;
	return send_upload_request(u->client->remote, &q, &reply, e);
}

int chord_client_put(const struct chord_client *c, const struct chord_put *p, struct err *e)
{
	struct chord_put begun = *p;
	struct upload u = {.client = c, .put = &begun};
	int n = chord_version_is_none(&p->upload) ? chord_client_begin(c, &begun, e) : 1;

	if (n > 0 && send_all_pieces(&u, e) < 0) {
		/* No piece is visible without the head, so the value has certainly not changed. */
		e->code = e->code == REMOTE_UNKNOWN ? REMOTE_BUSY : e->code;
		delete_all_pieces(&u);
		n = -1;
	}
	if (n > 0)
		n = send_head(&u, e);
	for (size_t i = 0; i < SENDERS; i++) {
		httpc_free(u.senders[i].remote.http);
		free(u.senders[i].data);
	}
	return n;
}

/* ---- Reading */

int chord_client_find(const struct chord_client *c, struct span name, const struct http_in **ret,
                      struct chord_head *ret_head, struct err *e)
{
	struct remote_request q = {0};
	struct span upload;
	int n;

	*ret_head = (struct chord_head){0};
	remote_request_begin(&q, "GET", "/v1/kv/", name);
	remote_request_param(&q, "head", NULL);
	n = remote_call(c->remote, &q, ret, e);
	remote_request_done(&q);
	if (n < 0 || http_in_status(*ret) == 404)
		return n;
	upload = http_in_header(*ret, "X-Chordd-Upload");
	if (http_in_status(*ret) != 200 ||
	    (upload.p != NULL && (chord_version_parse(upload, &ret_head->upload) < 0 ||
	                          !get_number_header(*ret, "X-Chordd-Size", &ret_head->size))))
		return remote_set_reply_error(c->remote, *ret, REMOTE_UNSUPPORTED, e);
	return 1;
}

struct transfer {
	chord_sink_fn *sink;
	void *ctx;
	uint64_t done, size;
	struct err error; /* The sink's error.  Its code is 0 if there is none. */
};

static int receive_value_bytes(void *ctx, struct span data)
{
	struct transfer *t = ctx;

	if (data.len > t->size - t->done)
		return err_set(&t->error, REMOTE_UNSUPPORTED, "the reply is longer than the value");
	t->done += data.len;
	return t->sink(t->ctx, data, &t->error);
}

/* Requests the rest of the value by its upload, which still works after the name was replaced. */
static int request_rest(struct remote *r, struct span name, const struct chord_head *head,
                        struct transfer *t, struct err *e)
{
	struct remote_request q = {.deadline_ns = WAIT_FOREVER,
	                           .answer_ns = SILENCE_NS,
	                           .on_body_piece = receive_value_bytes,
	                           .ctx = t};
	const struct http_in *reply;
	int n;

	remote_request_begin(&q, "GET", "/v1/large/", name);
	remote_request_param(&q, "upload", chord_version_format(&head->upload).text);
	remote_request_param_u64(&q, "size", head->size);
	remote_request_param_u64(&q, "from", t->done);
	n = remote_call(r, &q, &reply, e);
	remote_request_done(&q);
	if (t->error.code != 0)
		*e = t->error;
	if (n < 0 || t->done == t->size)
		return t->error.code == 0 && t->done == t->size ? 0 : -1;
	return remote_set_reply_error(
	    r, reply, http_in_status(reply) == 410 ? CHORD_CLIENT_INCOMPLETE : REMOTE_UNSUPPORTED,
	    e);
}

int chord_client_read(const struct chord_client *c, struct span name, const struct chord_head *head,
                      chord_sink_fn *sink, void *ctx, struct err *e)
{
	struct transfer t = {.sink = sink, .ctx = ctx, .size = head->size};
	int64_t deadline_ns = clock_mono_ns() + c->patience_ns;
	struct remote r = *c->remote;

	fast_hash_enable_for(head->size);
	r.caller_retries = true;
	for (uint64_t before = 0; t.done < t.size; before = t.done) {
		if (request_rest(&r, name, head, &t, e) == 0)
			break;
		if (t.done > before)
			deadline_ns = clock_mono_ns() + c->patience_ns;
		if (t.error.code != 0 ||
		    (e->code != REMOTE_BUSY && e->code != REMOTE_UNREACHABLE) ||
		    clock_mono_ns() >= deadline_ns)
			return -1;
		httpc_next_host(r.http);
		wait_pause(wait_deadline_ms(RESUME_PAUSE_MS));
	}
	return 0;
}
