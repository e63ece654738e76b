#include "sagarun/job/keys.h"

#include <string.h>

#include "base/json/json_each.h"

/* A table is passed on in the environment, and any writer of the store can change it. */
static void begin_key_table(struct json_each *it, struct span table)
{
	struct json_doc d;

	if (table.len == 0 || json_scan(table.p, table.len, &d, &(struct err){0}) < 0 ||
	    d.value.type != JSON_OBJECT)
		d.value = (struct json_value){.p = "{}", .len = 2, .type = JSON_OBJECT};
	json_each_begin(it, &d.value);
}

static int64_t generation_of_entry(const struct json_member *m)
{
	int64_t n;

	return json_get_i64(&m->value, &n) && n > 1 && n < INT64_MAX ? n : 1;
}

static int64_t find_key_generation(struct span table, struct span key, struct json_member *ret)
{
	struct json_each it;

	for (begin_key_table(&it, table); json_each_next(&it, ret);)
		if (span_is((struct span){ret->key, ret->key_len}, key))
			return generation_of_entry(ret);
	return 1;
}

/* Appends ID:STEP, and returns the generation of that key. */
static int64_t put_first_key(struct buf *to, struct span table, struct span id, const char *step)
{
	const size_t before = to->len;
	struct json_member m;

	buf_printf(to, "%.*s:%s", (int)id.len, id.p, step);
	return to->failed ? 1
	                  : find_key_generation(
				table, (struct span){to->data + before, to->len - before}, &m);
}

void keys_put_current(struct buf *to, struct span table, struct span id, const char *step)
{
	const int64_t generation = put_first_key(to, table, id, step);

	if (generation > 1)
		buf_printf(to, ":%jd", (intmax_t)generation);
}

static void raise_key_generation(struct buf *table, struct span key, int64_t generation)
{
	struct json_member m;
	const int64_t known = find_key_generation(buf_span(table), key, &m);
	struct buf changed = {.failed = table->failed};

	if (generation <= known)
		return;
	if (known == 1) {
		table->len -= table->len > 0; /* This removes the closing brace. */
		buf_printf(table, "%c\"%.*s\":%jd}", table->len > 0 ? ',' : '{', (int)key.len,
		           key.p, (intmax_t)generation);
		return;
	}
	buf_printf(&changed, "%.*s%jd", (int)(m.value.p - table->data), table->data,
	           (intmax_t)generation);
	buf_consume(table, (size_t)(m.value.p - table->data) + m.value.len);
	buf_add(&changed, table->data, table->len);
	buf_done(table);
	*table = changed;
}

void keys_select(struct buf *to, struct span table, struct span id)
{
	struct json_each it;
	struct json_member m;

	for (begin_key_table(&it, table); json_each_next(&it, &m);)
		if (m.key_len > id.len && memcmp(m.key, id.p, id.len) == 0 &&
		    (m.key[id.len] == ':' || m.key[id.len] == '.'))
			raise_key_generation(to, (struct span){m.key, m.key_len},
			                     generation_of_entry(&m));
}

void keys_renew(struct buf *to, struct span table, struct span id, const struct saga *s)
{
	struct buf key = {0};

	keys_select(to, table, id);
	for (size_t i = 0; i < s->def->count; i++) {
		int64_t generation;

		if (s->steps[i].state != SAGA_STEP_UNDONE)
			continue;
		buf_clear(&key);
		generation = put_first_key(&key, table, id, s->def->steps[i].name);
		to->failed |= key.failed;
		raise_key_generation(to, buf_span(&key), generation + 1);
	}
	buf_done(&key);
}
