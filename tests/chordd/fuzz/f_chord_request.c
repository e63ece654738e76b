/*
 * chord_request: decodes a record request, a reply or a bootstrap message; the first byte selects
 * which.  The result must be within the limits, and must encode to the same bytes again.
 */
#include <errno.h>
#include <string.h>

#include "chordd/replica/request.h"
#include "chordd/ring/bootstrap.h"
#include "fuzz.h"

static void is_the_same(struct buf *again, struct span bytes)
{
	struct err e;

	CHECK(buf_ok(again, &e) == 0);
	CHECK(again->len == bytes.len && memcmp(again->data, bytes.p, bytes.len) == 0);
	buf_done(again);
}

static void question(struct span bytes)
{
	struct chord_request a;
	struct buf again = {0};
	struct err e = {.code = 0};

	if (chord_request_decode(bytes, &a, &e) < 0) {
		CHECK(e.code == EBADMSG || e.code == EPROTONOSUPPORT);
		return;
	}
	CHECK(a.quorum <= CHORD_REPLICAS_MAX && bytes.len <= CHORD_REQUEST_BYTES_MAX);
	chord_request_encode(&again, &a);
	is_the_same(&again, bytes);
}

static void reply_to_request(struct span bytes, enum chord_request_type type)
{
	static struct chord_reply_storage room;
	struct chord_reply r;
	struct buf again = {0};
	struct err e;

	if (chord_reply_decode(bytes, type, &r, &room, &e) < 0)
		return;
	CHECK(r.count <= CHORD_LIST_MAX);
	chord_reply_encode(&again, type, &r);
	is_the_same(&again, bytes);
}

static void meeting(struct span bytes)
{
	struct chord_message_storage room;
	struct chord_bootstrap_message m;
	struct chord_bootstrap hall;
	struct chord_peer names[CHORD_BOOTSTRAP_MAX];
	struct buf again = {0};
	uint64_t ring;
	struct err e;

	if (chord_bootstrap_decode(bytes, &m, &room, &e) < 0)
		return;
	CHECK(m.from.port != 0 && m.count <= CHORD_PEERS_MAX);
	chord_bootstrap_encode(&again, &m);
	is_the_same(&again, bytes);
	chord_bootstrap_init(&hall, &(struct chord_peer){.port = 1}, 0, 1);
	chord_bootstrap_receive(&hall, &m, 5);
	CHECK(chord_bootstrap_members(&hall, 5, names, &ring) <= 2);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = {(const char *)data + 1, size - 1};

	if (size == 0)
		return 0;
	if (data[0] == 0)
		question(rest);
	else if (data[0] < CHORD_REQ_END)
		reply_to_request(rest, (enum chord_request_type)data[0]);
	else
		meeting(rest);
	return 0;
}
