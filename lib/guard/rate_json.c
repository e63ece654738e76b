#include "guard/rate_json.h"

#include "base/id.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"

void rate_to_json(struct buf *to, const struct rate *r)
{
	char id[ID_UUID_LEN];

	buf_add_char(to, '{');
	json_add_u64_string(to, "interval_ns", (uint64_t)r->interval_ns);
	json_add_u64(to, "burst", r->burst);
	json_add_u64_string(to, "next_ns", (uint64_t)r->next_ns);
	json_add_u64_string(to, "next_wall_ns", (uint64_t)r->next_wall_ns);
	json_add_u64_string(to, "taken", r->taken);
	if (!id_is_zero(r->boot_id)) {
		id_put_uuid(id, r->boot_id);
		json_add_span(to, "clock", (struct span){id, sizeof(id)});
	}
	buf_add_char(to, '}');
}

/* A member that is missing or too large becomes negative. */
static int64_t get_rate_number(const struct json_doc *d, const char *key)
{
	return (int64_t)json_each_u64(&d->value, key, UINT64_MAX);
}

bool rate_from_json(struct span value, struct rate *ret)
{
	unsigned char clock[RATE_BOOT_ID] = {0};
	const struct json_value *id;
	struct json_doc d;
	struct err ignored;
	int64_t burst;

	if (json_scan(value.p, value.len, &d, &ignored) < 0)
		return false;
	id = json_find(&d, "clock");
	if (id != NULL &&
	    (id->type != JSON_STRING || id_parse(id->p + 1, id->len - 2, clock, &ignored) < 0))
		return false;
	burst = get_rate_number(&d, "burst");
	rate_init(ret, &(struct rate_rules){get_rate_number(&d, "interval_ns"), (uint32_t)burst},
	          clock);
	ret->next_ns = get_rate_number(&d, "next_ns");
	ret->next_wall_ns = get_rate_number(&d, "next_wall_ns");
	ret->taken = (uint64_t)get_rate_number(&d, "taken");
	rate_update_crc(ret);
	return burst >= 0 && burst <= RATE_BURST_MAX && ret->interval_ns >= 0 &&
	       ret->next_ns >= 0 && ret->next_wall_ns >= 0 && ret->taken <= INT64_MAX;
}
