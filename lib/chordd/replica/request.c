#include "chordd/replica/request.h"

#include <assert.h>
#include <errno.h>

#include "chordd/wire.h"

/* ---- Fields. */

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

static void encode_arc(struct buf *b, const struct chord_arc *arc)
{
	chord_encode_short_id(b, &arc->from);
	chord_encode_short_id(b, &arc->to);
}

static struct chord_arc decode_arc(struct le_reader *r)
{
	struct chord_arc arc = {.from = chord_decode_short_id(r)};

	arc.to = chord_decode_short_id(r);
	return arc;
}

/* ---- Requests. */

void chord_request_encode(struct buf *b, const struct chord_request *a)
{
	le_add8(b, (uint8_t)a->type);
	switch (a->type) {
	case CHORD_REQ_GET:
	case CHORD_REQ_PEEK:
		chord_encode_id(b, &a->id);
		le_add8(b, (uint8_t)a->quorum);
		break;
	case CHORD_REQ_SET:
	case CHORD_REQ_BEGIN:
		le_add8(b, (uint8_t)a->quorum);
		le_add8(b, (uint8_t)a->condition);
		encode_record_version(b, &a->version);
		chord_record_encode(b, &a->record);
		break;
	case CHORD_REQ_VERSION:
	case CHORD_REQ_COPY:
		chord_encode_id(b, &a->id);
		break;
	case CHORD_REQ_STORE:
		chord_record_encode(b, &a->record);
		break;
	case CHORD_REQ_SUM:
		encode_arc(b, &a->arc);
		le_add8(b, a->sender_owns);
		break;
	case CHORD_REQ_LIST:
	case CHORD_REQ_PARTS:
		encode_arc(b, &a->arc);
		break;
	case CHORD_REQ_HOLD:
		encode_arc(b, &a->arc);
		le_add8(b, a->complete);
		break;
	case CHORD_REQ_LOSS:
	case CHORD_REQ_DISCARD:
		if (a->type == CHORD_REQ_LOSS)
			encode_arc(b, &a->arc);
		chord_encode_id(b, &a->id);
		if (a->time != 0)
			le_add64(b, a->time);
		if (a->time != 0 && a->type == CHORD_REQ_LOSS)
			chord_encode_id(b, &a->holder);
		break;
	case CHORD_REQ_RECHECK:
		break;
	case CHORD_REQ_END:
		assert(false);
	}
}

static int decode_set_request(struct le_reader *r, struct chord_request *ret, struct err *e)
{
	ret->quorum = le_read8(r);
	ret->condition = (enum chord_condition)le_read8(r);
	ret->version = decode_record_version(r);
	if (ret->condition > CHORD_IF_LOST)
		r->failed = true;
	return decode_trailing_record(r, &ret->record, e);
}

int chord_request_decode(struct span bytes, struct chord_request *ret, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};
	int result = 0;

	*ret = (struct chord_request){.type = (enum chord_request_type)le_read8(&r)};
	switch (ret->type) {
	case CHORD_REQ_GET:
	case CHORD_REQ_PEEK:
		ret->id = chord_decode_id(&r);
		ret->quorum = le_read8(&r);
		break;
	case CHORD_REQ_SET:
	case CHORD_REQ_BEGIN:
		result = decode_set_request(&r, ret, e);
		break;
	case CHORD_REQ_VERSION:
	case CHORD_REQ_COPY:
		ret->id = chord_decode_id(&r);
		break;
	case CHORD_REQ_STORE:
		result = decode_trailing_record(&r, &ret->record, e);
		break;
	case CHORD_REQ_SUM:
		ret->arc = decode_arc(&r);
		ret->sender_owns = decode_bool_byte(&r);
		break;
	case CHORD_REQ_LIST:
	case CHORD_REQ_PARTS:
		ret->arc = decode_arc(&r);
		break;
	case CHORD_REQ_HOLD:
		ret->arc = decode_arc(&r);
		ret->complete = decode_bool_byte(&r);
		break;
	case CHORD_REQ_LOSS:
	case CHORD_REQ_DISCARD:
		if (ret->type == CHORD_REQ_LOSS)
			ret->arc = decode_arc(&r);
		ret->id = chord_decode_id(&r);
		if (r.left > 0) {
			ret->time = le_read64(&r);
			r.failed |= ret->time == 0 || ret->time > CHORD_TIME_MAX;
			if (ret->type == CHORD_REQ_LOSS)
				ret->holder = chord_decode_id(&r);
		}
		break;
	case CHORD_REQ_RECHECK:
		break;
	case CHORD_REQ_END:
	default:
		r.failed = true;
	}
	if (result == 0 && (!le_is_done(&r) || ret->quorum > CHORD_REPLICAS_MAX))
		result = err_set(e, EBADMSG, "invalid request about records");
	return result;
}

/* ---- Replies. */

static void encode_success_reply(struct buf *b, enum chord_request_type type,
                                 const struct chord_reply *r)
{
	switch (type) {
	case CHORD_REQ_GET:
	case CHORD_REQ_COPY:
		chord_record_encode(b, &r->record);
		break;
	case CHORD_REQ_SET:
		encode_record_version(b, &r->version);
		le_add8(b, (uint8_t)r->copies);
		break;
	case CHORD_REQ_VERSION:
	case CHORD_REQ_BEGIN:
		encode_record_version(b, &r->version);
		break;
	case CHORD_REQ_PEEK:
		encode_record_version(b, &r->version);
		encode_record_version(b, &r->upload);
		break;
	case CHORD_REQ_SUM:
		le_add64(b, r->sum.records);
		le_add64(b, r->sum.mix[0]);
		le_add64(b, r->sum.mix[1]);
		chord_encode_id(b, &r->complete_from);
		break;
	case CHORD_REQ_LIST:
		assert(r->count <= CHORD_LIST_MAX);
		le_add8(b, r->more);
		le_add16(b, (uint16_t)r->count);
		for (size_t i = 0; i < r->count; i++) {
			chord_encode_id(b, &r->list[i].id);
			encode_record_version(b, &r->list[i].version);
		}
		break;
	case CHORD_REQ_PARTS:
		for (size_t i = 0; i < CHORD_PARTS; i++)
			le_add64(b, r->parts[i]);
		break;
	case CHORD_REQ_STORE:
	case CHORD_REQ_HOLD:
	case CHORD_REQ_RECHECK:
	case CHORD_REQ_LOSS:
	case CHORD_REQ_DISCARD:
	case CHORD_REQ_END:
		break;
	}
}

void chord_reply_encode(struct buf *b, enum chord_request_type type, const struct chord_reply *r)
{
	le_add8(b, (uint8_t)r->status);
	if (r->status == CHORD_CONFLICT)
		encode_record_version(b, &r->version);
	if (r->status == CHORD_DONE)
		encode_success_reply(b, type, r);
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

static int decode_success_reply(struct le_reader *r, enum chord_request_type type,
                                struct chord_reply *ret, struct chord_reply_storage *room,
                                struct err *e)
{
	switch (type) {
	case CHORD_REQ_GET:
	case CHORD_REQ_COPY:
		return decode_trailing_record(r, &ret->record, e);
	case CHORD_REQ_SET:
		ret->version = decode_record_version(r);
		ret->copies = le_read8(r);
		break;
	case CHORD_REQ_VERSION:
	case CHORD_REQ_BEGIN:
		ret->version = decode_record_version(r);
		break;
	case CHORD_REQ_PEEK:
		ret->version = decode_record_version(r);
		ret->upload = decode_record_version(r);
		break;
	case CHORD_REQ_SUM:
		ret->sum.records = le_read64(r);
		ret->sum.mix[0] = le_read64(r);
		ret->sum.mix[1] = le_read64(r);
		ret->complete_from = chord_decode_id(r);
		break;
	case CHORD_REQ_LIST:
		decode_version_list(r, ret, room);
		break;
	case CHORD_REQ_PARTS:
		for (size_t i = 0; i < CHORD_PARTS; i++)
			ret->parts[i] = le_read64(r);
		break;
	case CHORD_REQ_STORE:
	case CHORD_REQ_HOLD:
	case CHORD_REQ_RECHECK:
	case CHORD_REQ_LOSS:
	case CHORD_REQ_DISCARD:
	case CHORD_REQ_END:
		break;
	}
	return 0;
}

int chord_reply_decode(struct span bytes, enum chord_request_type type, struct chord_reply *ret,
                       struct chord_reply_storage *room, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};

	*ret = (struct chord_reply){.status = (enum chord_status)le_read8(&r)};
	if (ret->status == CHORD_CONFLICT)
		ret->version = decode_record_version(&r);
	if (ret->status == CHORD_DONE && decode_success_reply(&r, type, ret, room, e) < 0)
		return -1;
	if (!le_is_done(&r) || ret->status == 0 || ret->status >= CHORD_STATUS_END)
		return err_set(e, EBADMSG, "invalid reply to a request about records");
	return 0;
}
