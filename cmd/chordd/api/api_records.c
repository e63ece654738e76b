/* api_records: the HTTP routes that read, write and delete names and values. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "api/client_request.h"
#include "api/download.h"
#include "base/container_of.h"
#include "base/hash.h"
#include "base/text.h"
#include "chordd/address.h"
#include "chordd/large.h"
#include "net/client/remote.h"

/* An HTTP request that is waiting for the reply of its key's owner. */
struct record_call {
	struct pending_call wait; /* Must be the first member. */
	struct client_request client;
	struct chordd_api *api;
	struct buf name, value;
	char room[CHORD_LABEL_MAX]; /* For the label of a piece, or the value of a head. */
	bool wants_head; /* The client requests the head of a large value, and not its bytes. */
};

static void free_record_call(struct record_call *v)
{
	buf_done(&v->name);
	buf_done(&v->value);
	free(v);
}

static void on_record_call_cancelled(struct pending_call *w)
{
	struct record_call *v = (struct record_call *)w;

	client_request_cancel(&v->client);
	free_record_call(v);
}

/* ---- Replies. */

/* Describes a large value, or a new put, to a client that splits and joins pieces itself. */
static void send_upload_reply(struct http_call *c, const struct chord_head *value,
                              const struct chord_record *r)
{
	const struct chord_version_text upload = chord_version_format(&value->upload);
	char expires[TEXT_TIME_LEN];
	struct api_head h = {0};
	struct etag etag;

	api_head_add(&h, "X-Chordd-Upload", upload.text);
	api_head_add_u64(&h, "X-Chordd-Size", value->size);
	api_head_add_u64(&h, "X-Chordd-Expires-Ms", r->expires_ms);
	api_add_expiry(&h, expires, r->expires_ms);
	api_add_etag(&h, &etag, &r->version);
	api_send(c, 200, &h, span_str(""));
}

static void send_record_reply(const struct record_call *v, const struct chord_record *r)
{
	if (r->is_head && v->wants_head) {
		const struct chord_head value = chord_head_decode(r->value);

		send_upload_reply(v->wait.call, &value, r);
	} else if (r->kind == CHORD_PIECE) {
		/* The id of a piece in /v1/values must not reveal a part of a value. */
		api_reply_text(v->wait.call, 404, "no such record");
	} else {
		download_record(v->api, v->wait.call, r);
	}
}

static void send_write_reply(struct http_call *c, const struct chord_request *a,
                             const struct chord_reply *r)
{
	bool adds = a->record.kind == CHORD_VALUE && !a->record.deleted;
	struct api_head h = {0};
	struct etag etag;
	struct chord_id_text id = chord_id_format(&a->record.id);

	api_add_etag(&h, &etag, &r->version);
	api_head_add_u64(&h, "X-Chordd-Copies", r->copies);
	id.text[CHORD_ID_TEXT] = '\n';
	api_send_text(c, adds ? 201 : 200, &h, (struct span){id.text, adds ? sizeof(id.text) : 0});
}

static void send_version_conflict(struct http_call *c, const struct chord_version *v)
{
	struct api_head h = {0};
	struct etag etag;

	if (!chord_version_is_none(v))
		api_add_etag(&h, &etag, v);
	api_send_text(c, 409, &h, span_str("the stored version does not match"));
}

static const char *describe_no_quorum(const struct client_request *e)
{
	if (e->request.type != CHORD_REQ_SET)
		return "too few of the nodes that store the record replied; run 'chordctl check'";
	if (!e->reached_owner)
		return "no node owns the key at the moment; nothing was written";
	/*
	 * The advice is only for a ring of one node.  A node whose roster lists other members is
	 * cut off from them, and fewer replicas would not help.
	 */
	if (e->node->stale.roster.count == 0 && e->node->cfg.write_quorum > 1)
		return "too few nodes confirmed the write, which may still have been stored; the "
		       "ring has only one node: add nodes with --join, or start chordd with "
		       "--replicas 1";
	return "too few nodes confirmed the write, which may still have been stored; run 'chordctl "
	       "check'";
}

static void send_unavailable(struct http_call *c, const struct client_request *e, const char *why)
{
	bool writes = e->request.type == CHORD_REQ_SET;
	struct api_head h = {0};

	/*
	 * This header shows our clients whether it is safe to retry on another node; see
	 * net/client/httpc.h.
	 */
	api_head_add(&h, "X-Raftd-Outcome", writes && e->reached_owner ? "unknown" : "none");
	api_send_text(c, 503, &h, span_str(why));
}

static const struct {
	unsigned http_status;
	const char *text;
} refusals[CHORD_STATUS_END] = {
    [CHORD_NOT_FOUND] = {404, "no such record"},
    [CHORD_SUPERSEDED] = {409, "the name was written or deleted after this put had begun"},
    [CHORD_TOO_LATE] = {408, "the put has outlasted its time to live, or 12 hours"},
    [CHORD_OLD_NODE] = {405, "a node is too old for large values; upgrade all nodes"},
    [CHORD_NO_CACHE_ROOM] = {413,
                             "the ring keeps its remaining room for values that are not cached"},
};

static void on_record_call_done(struct client_request *e, const struct chord_reply *r)
{
	struct record_call *v = container_of(e, struct record_call, client);
	struct http_call *c = v->wait.call;

	http_call_set_user(c, NULL);
	switch (r == NULL ? CHORD_NO_QUORUM : r->status) {
	case CHORD_DONE:
		if (e->request.type == CHORD_REQ_GET)
			send_record_reply(v, &r->record);
		else if (e->request.type == CHORD_REQ_BEGIN)
			send_upload_reply(c, &(struct chord_head){.upload = r->version},
			                  &e->request.record);
		else
			send_write_reply(c, &e->request, r);
		break;
	case CHORD_CONFLICT:
		send_version_conflict(c, &r->version);
		break;
	case CHORD_DISK_FULL:
		api_reply_textf(c, 507,
		                "the disk of the key's owner is full; free some space on "
		                "%s, " CHORD_DISK_FULL_ADVICE,
		                chord_address_format(&e->q.to).text);
		break;
	case CHORD_HOLDER_FULL:
		e->reached_owner = true;
		send_unavailable(c, e,
		                 "too few copies were written, because a node's disk is full; "
		                 "'chordctl check' names the node");
		break;
	case CHORD_LOST:
		send_unavailable(c, e,
		                 "the record may be lost, because all nodes that held its range of "
		                 "ids are unreachable; run 'chordctl check'");
		break;
	default:
		if (r != NULL && refusals[r->status].text != NULL)
			api_reply_text(c, refusals[r->status].http_status,
			               refusals[r->status].text);
		else
			send_unavailable(c, e, describe_no_quorum(e));
		break;
	}
	free_record_call(v);
}

/* ---- Requests. */

static struct record_call *new_record_call(const struct api_request *r)
{
	struct record_call *v = calloc(1, sizeof(*v));

	if (v == NULL) {
		api_reply_text(r->call, 500, "out of memory");
		return NULL;
	}
	v->wait = (struct pending_call){.call = r->call, .cancel = on_record_call_cancelled};
	v->client.done = on_record_call_done;
	v->api = chordd_api_of(r);
	v->wants_head = consul_query_has(&r->query, "head");
	return v;
}

/* An absent parameter leaves *ret unchanged.  On failure, sends an error reply. */
static bool parse_u64_param(const struct api_request *r, const char *name, uint64_t min,
                            uint64_t max, uint64_t *ret)
{
	struct buf text = {0};
	struct err e;
	int found = dispatch_get_param(r, name, &text);

	if (found > 0 && text_get_u64(text.data, text.len, min, max, ret, &e) < 0) {
		api_reply_textf(r->call, 400, "%s: must be from %ju to %ju", name, (uintmax_t)min,
		                (uintmax_t)max);
		found = -1;
	}
	buf_done(&text);
	return found >= 0;
}

/* Parses a number of copies, which is 0 if the parameter is absent. */
static bool parse_quorum_param(const struct api_request *r, const char *name, unsigned *ret)
{
	uint64_t n = 0;
	const bool is_valid = parse_u64_param(r, name, 1, chordd_api_of(r)->node->cfg.replicas, &n);

	*ret = (unsigned)n;
	return is_valid;
}

static bool parse_ttl_param(const struct api_request *r, uint64_t *ret_expires_ms)
{
	struct buf text = {0};
	uint64_t ns = 0;
	struct err e;
	int found = dispatch_get_param(r, "ttl", &text);

	buf_add_char(&text, '\0');
	if (found > 0 && (buf_ok(&text, &e) < 0 || text_duration_ns(text.data, &ns, &e) < 0 ||
	                  (ns < 1000000 && err_set(&e, EINVAL, "must be at least 1ms") < 0))) {
		api_reply_textf(r->call, 400, "ttl: %s", e.msg);
		found = -1;
	}
	buf_done(&text);
	if (found > 0)
		*ret_expires_ms = ring_node_wall_ms() + ns / 1000000;
	return found >= 0;
}

/*
 * Chooses the write id, by which a repeated write is recognized.  It is a hash of the
 * Idempotency-Key header, or random if there is no such header.
 */
static uint64_t choose_write_id(const struct api_request *r)
{
	const struct span key = http_in_header(http_call_request(r->call), "Idempotency-Key");
	unsigned char hash[HASH_BLAKE2B_LEN];
	uint64_t id;

	if (key.len == 0)
		return remote_random();
	hash_blake2b_256(key.p, key.len, hash);
	memcpy(&id, hash, sizeof(id));
	return id;
}

/*
 * Parses the condition of a write from the header If-Match: "VERSION", If-None-Match: * or
 * If-None-Match: lost.  On failure, sends an error reply and returns false.
 */
static bool parse_write_condition(const struct api_request *r, struct chord_request *a)
{
	const struct http_in *in = http_call_request(r->call);
	struct span match = http_in_header(in, "If-Match");
	struct span none = http_in_header(in, "If-None-Match");

	if (match.p == NULL && none.p == NULL)
		return true;
	a->condition = CHORD_IF_VERSION;
	if (match.p == NULL && span_is(none, span_str("*")))
		return true;
	if (match.p == NULL && span_is(none, span_str("lost")) && !a->record.deleted) {
		a->condition = CHORD_IF_LOST;
		return true;
	}
	if (none.p == NULL && match.len == CHORD_VERSION_TEXT + 2 && match.p[0] == '"' &&
	    match.p[match.len - 1] == '"' &&
	    chord_version_parse((struct span){match.p + 1, CHORD_VERSION_TEXT}, &a->version) == 0)
		return true;
	api_reply_text(
	    r->call, 400,
	    "the only supported conditions are If-Match: \"VERSION\" and If-None-Match: *");
	return false;
}

/*
 * raftd has the same paths, and ignoring its parameters would turn a conditional write into an
 * unconditional write.  Sends an error reply and returns true if the request has such a parameter.
 */
static bool reject_raftd_params(const struct api_request *r)
{
	static const char *const names[] = {"cas", "acquire", "release"};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (consul_query_has(&r->query, names[i])) {
			api_reply_textf(
			    r->call, 400,
			    "%s: only raftd supports this parameter; chordd's conditions "
			    "are If-Match: \"VERSION\" and If-None-Match: *",
			    names[i]);
			return true;
		}
	return false;
}

static bool parse_write_params(const struct api_request *r, struct chord_request *a)
{
	/* The time is a placeholder, which the owner replaces. */
	a->record.version = (struct chord_version){1, choose_write_id(r)};
	return !reject_raftd_params(r) && parse_quorum_param(r, "w", &a->quorum) &&
	       parse_write_condition(r, a);
}

/*
 * Builds the request to the owner from the HTTP method, parameters and headers.  The caller has set
 * the record's id, kind and name.  On failure, sends an error reply and returns false.
 */
static bool build_owner_request(const struct api_request *r, struct record_call *v)
{
	struct chord_request *a = &v->client.request;

	if (api_is_safe_method(r->method)) {
		a->type = CHORD_REQ_GET;
		a->id = a->record.id;
		return parse_quorum_param(r, "r", &a->quorum);
	}
	a->type = CHORD_REQ_SET;
	a->record.value = buf_span(&v->value);
	if (span_is(r->method, span_str("DELETE"))) {
		a->record.deleted = true;
		a->record.expires_ms = ring_node_wall_ms();
		a->record.value = (struct span){"", 0};
		if (!parse_write_params(r, a))
			return false;
		if (a->condition == CHORD_ALWAYS)
			a->condition = CHORD_IF_EXISTS;
		return true;
	}
	return parse_ttl_param(r, &a->record.expires_ms) && parse_write_params(r, a);
}

static void send_owner_request(const struct api_request *r, struct record_call *v)
{
	http_call_set_user(r->call, v);
	client_request_start(&v->client, v->api->node);
}

static void start_record_call(const struct api_request *r, struct record_call *v)
{
	if (build_owner_request(r, v))
		send_owner_request(r, v);
	else
		free_record_call(v);
}

/* Returns a call for the name in the path, or NULL after sending an error reply. */
static struct record_call *new_name_call(const struct api_request *r)
{
	const enum grant_right needed = api_is_safe_method(r->method) ? GRANT_READ : GRANT_WRITE;
	struct record_call *v = new_record_call(r);
	struct chord_record *record;

	if (v == NULL)
		return NULL;
	if (dispatch_get_param(r, NULL, &v->name) < 0 ||
	    !api_admit_name(r, needed, buf_span(&v->name))) {
		free_record_call(v);
		return NULL;
	}
	if (!chord_name_is_valid(buf_span(&v->name))) {
		api_reply_textf(r->call, 400,
		                "a name must be 1 to %u bytes of UTF-8 without control characters",
		                CHORD_NAME_MAX);
		free_record_call(v);
		return NULL;
	}
	http_call_move_body(r->call, &v->value);
	record = &v->client.request.record;
	record->kind = CHORD_NAME;
	record->name = buf_span(&v->name);
	record->id = chord_id_of_name(record->name);
	return v;
}

void api_kv(const struct api_request *r)
{
	struct record_call *v = new_name_call(r);

	if (v != NULL)
		start_record_call(r, v);
}

void api_value(const struct api_request *r)
{
	struct record_call *v = new_record_call(r);

	if (v == NULL)
		return;
	v->client.request.record.kind = CHORD_VALUE;
	if (api_get_id(r, NULL, &v->client.request.record.id))
		start_record_call(r, v);
	else
		free_record_call(v);
}

void api_add_value(const struct api_request *r)
{
	struct record_call *v = new_record_call(r);

	if (v == NULL)
		return;
	http_call_move_body(r->call, &v->value);
	v->client.request.record.kind = CHORD_VALUE;
	v->client.request.record.id = chord_id_of_value(buf_span(&v->value));
	start_record_call(r, v);
}

/* ---- The requests with which a client writes and reads a large value. */

static bool parse_upload_param(const struct api_request *r, struct chord_version *ret)
{
	struct buf text = {0};
	const int found = dispatch_get_param(r, "upload", &text);
	const bool is_valid = found > 0 && chord_version_parse(buf_span(&text), ret) == 0 &&
	                      !chord_version_is_restored(ret) && ret->time <= CHORD_TIME_MAX;

	if (found >= 0 && !is_valid)
		api_reply_text(r->call, 400, "upload: must be the X-Chordd-Upload of a reply");
	buf_done(&text);
	return is_valid;
}

static bool build_large_write(const struct api_request *r, struct record_call *v)
{
	struct chord_request *a = &v->client.request;

	a->record.is_cached = consul_query_has(&r->query, "cached");
	return parse_u64_param(r, "expires", 0, CHORD_TIME_MAX, &a->record.expires_ms) &&
	       build_owner_request(r, v);
}

void api_large(const struct api_request *r)
{
	const bool begins = span_is(r->method, span_str("POST"));
	struct record_call *v = new_name_call(r);
	struct chord_head head = {0};
	struct chord_request *a;
	uint64_t from = 0;

	if (v == NULL)
		return;
	a = &v->client.request;
	a->record.is_head = true;
	if ((!begins && !parse_upload_param(r, &head.upload)) ||
	    !parse_u64_param(r, "size", 0, CHORD_LARGE_MAX, &head.size) ||
	    !parse_u64_param(r, "from", 0, head.size, &from) || !build_large_write(r, v)) {
		free_record_call(v);
		return;
	}
	a->record.value = chord_head_encode(v->room, &head);
	if (a->type == CHORD_REQ_GET) {
		download_rest(v->api, r->call, &a->record, from);
		free_record_call(v);
		return;
	}
	if (begins)
		a->type = CHORD_REQ_BEGIN;
	else
		a->record.version.write_id = head.upload.write_id;
	send_owner_request(r, v);
}

void api_piece(const struct api_request *r)
{
	struct record_call *v = new_name_call(r);
	struct chord_label label = {0};
	struct chord_request *a;

	if (v == NULL)
		return;
	if (!parse_upload_param(r, &label.upload) ||
	    !parse_u64_param(r, "number", 0, UINT64_MAX, &label.number) ||
	    !build_large_write(r, v)) {
		free_record_call(v);
		return;
	}
	label.name = buf_span(&v->name);
	a = &v->client.request;
	a->condition = CHORD_ALWAYS;
	a->record.kind = CHORD_PIECE;
	a->record.name = chord_label_encode(v->room, &label);
	a->record.id = chord_id_of_piece(a->record.name);
	send_owner_request(r, v);
}
