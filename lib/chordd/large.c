#include "chordd/large.h"

#include <assert.h>
#include <string.h>

#include "base/crypt.h"
#include "base/le.h"

struct span chord_head_encode(char room[CHORD_HEAD_VALUE_LEN], const struct chord_head *h)
{
	le_put64(room, h->size);
	le_put64(room + 8, h->upload.time);
	le_put64(room + 16, h->upload.write_id);
	return (struct span){room, CHORD_HEAD_VALUE_LEN};
}

struct chord_head chord_head_decode(struct span value)
{
	assert(value.len == CHORD_HEAD_VALUE_LEN);
	return (struct chord_head){le_get64(value.p),
	                           {le_get64(value.p + 8), le_get64(value.p + 16)}};
}

struct span chord_label_encode(char room[CHORD_LABEL_MAX], const struct chord_label *l)
{
	assert(l->name.len <= CHORD_NAME_MAX);
	le_put64(room, l->upload.time);
	le_put64(room + 8, l->upload.write_id);
	le_put64(room + 16, l->number);
	memcpy(room + CHORD_LABEL_HEAD, l->name.p, l->name.len);
	return (struct span){room, CHORD_LABEL_HEAD + l->name.len};
}

struct chord_label chord_label_decode(struct span label)
{
	const char *head = span_take(&label, CHORD_LABEL_HEAD).p;

	return (struct chord_label){
	    {le_get64(head), le_get64(head + 8)}, le_get64(head + 16), label};
}

static struct chord_id hash_label(struct span label)
{
	static const unsigned char no_key[CRYPT_KEY_LEN];
	static const char purpose[CRYPT_LABEL_LEN] = "chord piece";
	unsigned char id[CRYPT_KEY_LEN];

	crypt_derive(id, no_key, purpose, label);
	return chord_id_from_bytes(id);
}

struct chord_group chord_group_of_upload(struct span name, const struct chord_version *upload)
{
	char room[CHORD_LABEL_MAX];
	const struct chord_id first =
	    hash_label(chord_label_encode(room, &(struct chord_label){*upload, 0, name}));

	return chord_group_of_id(&first);
}

struct chord_id chord_id_of_piece(struct span label)
{
	const struct chord_label l = chord_label_decode(label);
	const struct chord_group group = chord_group_of_upload(l.name, &l.upload);
	const struct chord_id own = hash_label(label);

	return (struct chord_id){{own.w[0], own.w[1], group.w[0], group.w[1]}};
}

uint64_t chord_value_size(const struct chord_record *r)
{
	return r->is_head ? chord_head_decode(r->value).size : r->value.len;
}

enum chord_fate chord_upload_fate(const struct chord_version *upload,
                                  const struct chord_version *version,
                                  const struct chord_version *live_upload)
{
	if (chord_version_compare(live_upload, upload) == 0)
		return CHORD_FATE_LIVE;
	return chord_version_compare(version, upload) > 0 ? CHORD_FATE_REPLACED
	                                                  : CHORD_FATE_UNREFERENCED;
}

bool chord_watch_observe(struct chord_watch *w, enum chord_fate fate, uint64_t now_ns)
{
	if (fate != w->fate)
		*w = (struct chord_watch){fate, now_ns};
	if (fate == CHORD_FATE_REPLACED)
		return now_ns - w->since_ns >= CHORD_REPLACED_NS;
	return fate == CHORD_FATE_UNREFERENCED && now_ns - w->since_ns >= CHORD_ABANDONED_NS;
}
