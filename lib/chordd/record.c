#include "chordd/record.h"

#include <assert.h>
#include <errno.h>

#include "base/crypt.h"
#include "base/le_buf.h"
#include "base/text.h"
#include "chordd/large.h"
#include "chordd/wire.h"

#define FORMAT  1
#define DELETED 1
#define HEAD    2
#define CACHED  4

struct chord_id chord_id_of_name(struct span name)
{
	static const unsigned char no_key[CRYPT_KEY_LEN];
	static const char label[CRYPT_LABEL_LEN] = "chord name";
	unsigned char id[CRYPT_KEY_LEN];

	crypt_derive(id, no_key, label, name);
	return chord_id_from_bytes(id);
}

void chord_record_encode(struct buf *b, const struct chord_record *r)
{

	assert(r->name.len <= CHORD_LABEL_MAX && r->value.len <= CHORD_VALUE_MAX);
	le_add8(b, FORMAT);
	le_add8(b, (uint8_t)r->kind);
	le_add8(b, r->deleted ? DELETED : (r->is_head ? HEAD : 0) | (r->is_cached ? CACHED : 0));
	le_add8(b, 0);
	chord_encode_id(b, &r->id);
	le_add64(b, r->version.time);
	le_add64(b, r->version.write_id);
	le_add64(b, r->expires_ms);
	le_add16(b, (uint16_t)r->name.len);
	buf_add(b, r->name.p, r->name.len);
	le_add_span(b, r->value);
}

static bool has_valid_name_length(const struct chord_record *r)
{
	if (r->kind == CHORD_PIECE)
		return r->name.len > CHORD_LABEL_HEAD && r->name.len <= CHORD_LABEL_MAX;
	if (r->kind == CHORD_NAME)
		return r->name.len > 0 && r->name.len <= CHORD_NAME_MAX;
	return r->kind == CHORD_VALUE && r->name.len == 0;
}

static bool has_valid_flags(const struct chord_record *r, uint8_t flags)
{
	if (r->is_head && (r->kind != CHORD_NAME || r->value.len != CHORD_HEAD_VALUE_LEN ||
	                   chord_value_size(r) > CHORD_LARGE_MAX))
		return false;
	return flags == DELETED ||
	       ((flags & ~(HEAD | CACHED)) == 0 && (!r->is_cached || chord_record_is_large(r)));
}

static bool has_valid_record_fields(const struct chord_record *r, uint8_t flags, uint8_t zero)
{
	if (!has_valid_name_length(r) || !has_valid_flags(r, flags) || zero != 0)
		return false;
	if (r->version.time == 0 || r->version.time > CHORD_TIME_MAX ||
	    r->expires_ms > CHORD_TIME_MAX)
		return false;
	return !r->deleted || (r->value.len == 0 && r->expires_ms != 0);
}

int chord_record_decode(struct span bytes, struct chord_record *ret, struct err *e)
{
	struct le_reader r = {bytes.p, bytes.len, false};
	uint8_t format = le_read8(&r);
	uint8_t flags;
	uint8_t zero;

	if (!r.failed && format != FORMAT)
		return err_set(e, EPROTONOSUPPORT, "unsupported record format %d", format);
	*ret = (struct chord_record){.kind = (enum chord_kind)le_read8(&r)};
	flags = le_read8(&r);
	zero = le_read8(&r);
	ret->deleted = (flags & DELETED) != 0;
	ret->is_head = (flags & HEAD) != 0;
	ret->is_cached = (flags & CACHED) != 0;
	ret->id = chord_decode_id(&r);
	ret->version.time = le_read64(&r);
	ret->version.write_id = le_read64(&r);
	ret->expires_ms = le_read64(&r);
	ret->name = le_read_bytes(&r, le_read16(&r));
	ret->value = le_read_span(&r, CHORD_VALUE_MAX);
	if (!le_is_done(&r) || !has_valid_record_fields(ret, flags, zero))
		return err_set(e, EBADMSG, "invalid record");
	return 0;
}

bool chord_record_id_is_valid(const struct chord_record *r)
{
	struct chord_id id;

	if (r->kind == CHORD_VALUE && r->deleted)
		return true;
	if (r->kind == CHORD_VALUE)
		id = chord_id_of_value(r->value);
	else
		id = r->kind == CHORD_NAME ? chord_id_of_name(r->name) : chord_id_of_piece(r->name);
	return chord_id_equal(&id, &r->id);
}

bool chord_name_is_valid(struct span name)
{
	for (size_t i = 0; i < name.len; i++)
		if ((unsigned char)name.p[i] < ' ' || name.p[i] == 0x7f)
			return false;
	return name.len > 0 && name.len <= CHORD_NAME_MAX && text_is_utf8(name.p, name.len);
}

struct chord_version_text chord_version_format(const struct chord_version *v)
{
	struct chord_version_text t = {""};

	text_put_hex(t.text, v->time, 16);
	text_put_hex(t.text + 16, v->write_id, 16);
	return t;
}

int chord_version_parse(struct span text, struct chord_version *ret)
{
	struct chord_version v;

	if (text.len != CHORD_VERSION_TEXT || text_get_hex(text.p, 16, &v.time) < 0 ||
	    text_get_hex(text.p + 16, 16, &v.write_id) < 0)
		return -1;
	*ret = v;
	return 0;
}

uint64_t chord_clock_next(uint64_t *clock, uint64_t now_ms)
{
	uint64_t now = now_ms << CHORD_COUNTER_BITS;

	*clock = now > *clock ? now : *clock + 1;
	return *clock;
}
