/*
 * chord_message: decodes messages from other nodes.  A decoded message must be within the limits,
 * and must encode to the same bytes again.
 */
#include <errno.h>
#include <string.h>

#include "chordd/ring/message.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct chord_message_storage room;
	struct chord_message m;
	struct buf again = {0};
	struct err e = {.code = 0};

	if (chord_message_decode((struct span){(const char *)data, size}, &m, &room, &e) < 0) {
		CHECK(e.code == EBADMSG || e.code == EPROTONOSUPPORT);
		return 0;
	}
	CHECK(size <= CHORD_MESSAGE_BYTES_MAX && m.count <= CHORD_PEERS_MAX);
	CHECK(strcmp(chord_message_name(m.type), "unknown") != 0);
	CHECK((m.type == CHORD_FIND_REPLY) == (m.found != 0));
	CHECK(!m.has_pred || m.pred.port != 0);
	for (size_t i = 0; i < m.count; i++)
		CHECK(m.peers[i].port != 0);
	chord_message_encode(&again, &m);
	CHECK(buf_ok(&again, &e) == 0);
	CHECK(again.len == size && memcmp(again.data, data, size) == 0);
	buf_done(&again);
	return 0;
}
