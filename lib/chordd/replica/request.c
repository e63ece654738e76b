#include "chordd/replica/request.h"

#include <assert.h>
#include <errno.h>

#include "chordd/wire.h"

/* ---- Fields. */

/* The fields of a request, and of a reply with the status CHORD_DONE, in their encoded order. */
enum {
	HAS_ARC = 1 << 0,
	HAS_ID = 1 << 1,
	HAS_QUORUM = 1 << 2,
	HAS_CONDITION = 1 << 3,
	HAS_VERSION = 1 << 4,
	HAS_RECORD = 1 << 5,
	HAS_SENDER_OWNS = 1 << 6,
	HAS_COMPLETE = 1 << 7,
	MAY_HAVE_TIME = 1 << 8, /* In CHORD_REQ_LOSS, the holder follows the time. */
	HAS_COPIES = 1 << 9,
	HAS_UPLOAD = 1 << 10,
	HAS_WRITE = HAS_QUORUM | HAS_CONDITION | HAS_VERSION | HAS_RECORD,
};

/* The replies of a comparison share no fields with other replies, so they are not in this table. */
static const struct request_layout {
	unsigned request, reply;
} layouts[CHORD_REQ_END] = {
    [CHORD_REQ_GET] = {HAS_ID | HAS_QUORUM, HAS_RECORD},
    [CHORD_REQ_SET] = {HAS_WRITE, HAS_VERSION | HAS_COPIES},
    [CHORD_REQ_VERSION] = {HAS_ID, HAS_VERSION},
    [CHORD_REQ_COPY] = {HAS_ID, HAS_RECORD},
    [CHORD_REQ_STORE] = {HAS_RECORD, 0},
    [CHORD_REQ_SUM] = {HAS_ARC | HAS_SENDER_OWNS, 0},
    [CHORD_REQ_LIST] = {HAS_ARC, 0},
    [CHORD_REQ_PARTS] = {HAS_ARC, 0},
    [CHORD_REQ_HOLD] = {HAS_ARC | HAS_COMPLETE, 0},
    [CHORD_REQ_LOSS] = {HAS_ARC | HAS_ID | MAY_HAVE_TIME, 0},
    [CHORD_REQ_DISCARD] = {HAS_ID | MAY_HAVE_TIME, 0},
    [CHORD_REQ_BEGIN] = {HAS_WRITE, HAS_VERSION},
    [CHORD_REQ_PEEK] = {HAS_ID | HAS_QUORUM, HAS_VERSION | HAS_UPLOAD},
};

static void encode_record_version(struct buf *b, const struct chord_version *v)
{
	le_add64(b, v->time);
	le_add64(b, v->write_id);
}

static struct chord_version decode_record_version(struct le_reader *r)
{
	struct chord_version v = {.time = le_read64(r)};

	v.write_id = le_read64(r);
	return v;
}

/* Decodes all remaining bytes of the reader as a record. */
static int decode_trailing_record(struct le_reader *r, struct chord_record *ret, struct err *e)
{
	return chord_record_decode(le_read_bytes(r, r->left), ret, e);
}

static bool decode_bool_byte(struct le_reader *r)
{
	uint8_t v = le_read8(r);

	if (v > 1)
		r->failed = true;
	return v == 1;
}

/* ---- Requests. */

void chord_request_encode(struct buf *b, const struct chord_request *a)
{
	const unsigned has = layouts[a->type].request;

	le_add8(b, (uint8_t)a->type);
	if (has & HAS_ARC) {
		chord_encode_short_id(b, &a->arc.from);
		chord_encode_short_id(b, &a->arc.to);
	}
	if (has & HAS_ID)
		chord_encode_id(b, &a->id);
	if (has & HAS_QUORUM)
		le_add8(b, (uint8_t)a->quorum);
	if (has & HAS_CONDITION)
		le_add8(b, (uint8_t)a->condition);
	if (has & HAS_VERSION)
		encode_record_version(b, &a->version);
	if (has & HAS_RECORD)
		chord_record_encode(b, &a->record);
	if (has & (HAS_SENDER_OWNS | HAS_COMPLETE))
		le_add8(b, has & HAS_COMPLETE ? a->complete : a->sender_owns);
	if ((has & MAY_HAVE_TIME) && a->time != 0) {
		le_add64(b, a->time);
		if (a->type == CHORD_REQ_LOSS)
			chord_encode_id(b, &a->holder);
	}
}

int chord_request_decode(struct span bytes, struct chord_request *ret, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};
	const uint8_t type = le_read8(&r);
	const unsigned has = type < CHORD_REQ_END ? layouts[type].request : 0;

	*ret = (struct chord_request){.type = (enum chord_request_type)type};
	if (has & HAS_ARC) {
		ret->arc.from = chord_decode_short_id(&r);
		ret->arc.to = chord_decode_short_id(&r);
	}
	if (has & HAS_ID)
		ret->id = chord_decode_id(&r);
	if (has & HAS_QUORUM)
		ret->quorum = le_read8(&r);
	if (has & HAS_CONDITION)
		ret->condition = (enum chord_condition)le_read8(&r);
	if (has & HAS_VERSION)
		ret->version = decode_record_version(&r);
	if ((has & HAS_RECORD) && decode_trailing_record(&r, &ret->record, e) < 0)
		return -1;
	ret->sender_owns = (has & HAS_SENDER_OWNS) && decode_bool_byte(&r);
	ret->complete = (has & HAS_COMPLETE) && decode_bool_byte(&r);
	if ((has & MAY_HAVE_TIME) && r.left > 0) {
		ret->time = le_read64(&r);
		r.failed |= ret->time == 0 || ret->time > CHORD_TIME_MAX;
		if (type == CHORD_REQ_LOSS)
			ret->holder = chord_decode_id(&r);
	}
	if (!le_is_done(&r) || type == 0 || type >= CHORD_REQ_END ||
	    ret->quorum > CHORD_REPLICAS_MAX || ret->condition > CHORD_IF_LOST)
		return err_set(e, EBADMSG, "invalid request about records");
	return 0;
}

/* ---- Replies. */

static void encode_version_list(struct buf *b, const struct chord_reply *r)
{
	assert(r->count <= CHORD_LIST_MAX);
	le_add8(b, r->more);
	le_add16(b, (uint16_t)r->count);
	for (size_t i = 0; i < r->count; i++) {
		chord_encode_id(b, &r->list[i].id);
		encode_record_version(b, &r->list[i].version);
	}
}

void chord_reply_encode(struct buf *b, enum chord_request_type type, const struct chord_reply *r)
{
	const unsigned has = layouts[type].reply;

	le_add8(b, (uint8_t)r->status);
	if (r->status == CHORD_CONFLICT)
		encode_record_version(b, &r->version);
	if (r->status != CHORD_DONE)
		return;
	if (has & HAS_VERSION)
		encode_record_version(b, &r->version);
	if (has & HAS_RECORD)
		chord_record_encode(b, &r->record);
	if (has & HAS_COPIES)
		le_add8(b, (uint8_t)r->copies);
	if (has & HAS_UPLOAD)
		encode_record_version(b, &r->upload);
	if (type == CHORD_REQ_SUM) {
		le_add64(b, r->sum.records);
		le_add64(b, r->sum.mix[0]);
		le_add64(b, r->sum.mix[1]);
		chord_encode_id(b, &r->complete_from);
	}
	if (type == CHORD_REQ_LIST)
		encode_version_list(b, r);
	for (size_t i = 0; type == CHORD_REQ_PARTS && i < CHORD_PARTS; i++)
		le_add64(b, r->parts[i]);
}

static void decode_version_list(struct le_reader *r, struct chord_reply *ret,
                                struct chord_reply_storage *room)
{
	ret->more = decode_bool_byte(r);
	ret->count = le_read16(r);
	if (ret->count > CHORD_LIST_MAX || (ret->more && ret->count == 0))
		r->failed = true;
	for (size_t i = 0; i < ret->count && !r->failed; i++) {
		room->list[i].id = chord_decode_id(r);
		room->list[i].version = decode_record_version(r);
	}
	ret->list = room->list;
}

int chord_reply_decode(struct span bytes, enum chord_request_type type, struct chord_reply *ret,
                       struct chord_reply_storage *room, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};
	const uint8_t status = le_read8(&r);
	const bool is_done = status == CHORD_DONE;
	const unsigned has = is_done ? layouts[type].reply : 0;

	*ret = (struct chord_reply){.status = (enum chord_status)status};
	if ((has & HAS_VERSION) || status == CHORD_CONFLICT)
		ret->version = decode_record_version(&r);
	if ((has & HAS_RECORD) && decode_trailing_record(&r, &ret->record, e) < 0)
		return -1;
	if (has & HAS_COPIES)
		ret->copies = le_read8(&r);
	if (has & HAS_UPLOAD)
		ret->upload = decode_record_version(&r);
	if (is_done && type == CHORD_REQ_SUM) {
		ret->sum.records = le_read64(&r);
		ret->sum.mix[0] = le_read64(&r);
		ret->sum.mix[1] = le_read64(&r);
		ret->complete_from = chord_decode_id(&r);
	}
	if (is_done && type == CHORD_REQ_LIST)
		decode_version_list(&r, ret, room);
	for (size_t i = 0; is_done && type == CHORD_REQ_PARTS && i < CHORD_PARTS; i++)
		ret->parts[i] = le_read64(&r);
	if (!le_is_done(&r) || status == 0 || status >= CHORD_STATUS_END)
		return err_set(e, EBADMSG, "invalid reply to a request about records");
	return 0;
}
