#include "guard/rate_json.h"

#include "base/id.h"
#include "base/json/json.h"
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

static bool rate_json_get_number(const struct json_doc *d, const char *key, uint64_t max,
                                 int64_t *ret)
{
	const struct json_value *v = json_find(d, key);
	struct err ignored;
	uint64_t n;

	if (v == NULL || json_get_u64(v, &n, &ignored) < 0 || n > max)
		return false;
	*ret = (int64_t)n;
	return true;
}

bool rate_from_json(struct span value, struct rate *ret)
{
	struct rate_rules rules;
	const struct json_value *id;
	int64_t burst;
	int64_t taken;
	struct json_doc d;
	struct err ignored;
	unsigned char clock[RATE_BOOT_ID] = {0};

	if (json_scan(value.p, value.len, &d, &ignored) < 0 ||
	    !rate_json_get_number(&d, "interval_ns", INT64_MAX, &rules.interval_ns) ||
	    !rate_json_get_number(&d, "burst", RATE_BURST_MAX, &burst))
		return false;
	rules.burst = (uint32_t)burst;
	id = json_find(&d, "clock");
	if (id != NULL &&
	    (id->type != JSON_STRING || id_parse(id->p + 1, id->len - 2, clock, &ignored) < 0))
		return false;
	rate_init(ret, &rules, clock);
	if (!rate_json_get_number(&d, "next_ns", INT64_MAX, &ret->next_ns) ||
	    !rate_json_get_number(&d, "next_wall_ns", INT64_MAX, &ret->next_wall_ns) ||
	    !rate_json_get_number(&d, "taken", INT64_MAX, &taken))
		return false;
	ret->taken = (uint64_t)taken;
	rate_update_crc(ret);
	return true;
}
