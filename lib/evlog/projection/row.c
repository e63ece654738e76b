#include "evlog/projection/row.h"

#include <assert.h>
#include <errno.h>
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json_number.h"
#include "base/json/json_out.h"
#include "base/utf8_cut.h"

#define CUT_AT 150 /* Number of leading bytes that are kept of a name that is too long. */
#define KEPT_MIN \
	140        /* At least this many are kept, even if the cut moves to a character's start. */
#define SUM_LEN 16 /* Number of hash bytes that are appended, in hex, to a shortened name. */

/* ---- Names. */

static bool is_safe_filename_char(unsigned char c, bool first)
{
	if (c <= ' ' || c == 0x7f || strchr("/%,", c) != NULL)
		return false;
	return !first || (c != '.' && c != '-');
}

static void put_percent_escaped(struct buf *out, const char *p, size_t len, bool first)
{
	for (size_t i = 0; i < len; i++, first = false)
		if (is_safe_filename_char((unsigned char)p[i], first))
			buf_add_char(out, p[i]);
		else
			buf_printf(out, "%%%02X", (unsigned)(unsigned char)p[i]);
}

/*
 * Shortens the name that was appended since offset `from` if it exceeds ROW_NAME_MAX.  The marker
 * "%."  cannot occur in a name that was not shortened.
 */
static void shorten_long_name(struct buf *out, size_t from)
{
	unsigned char sum[HASH_BLAKE2B_LEN];
	size_t at = from + CUT_AT;

	if (out->failed || out->len - from <= ROW_NAME_MAX)
		return;
	hash_blake2b_256(out->data + from, out->len - from, sum);
	/* Do not cut in the middle of a UTF-8 character or a %XX escape. */
	while (at > from && utf8_is_continuation(out->data[at]))
		at--;
	for (size_t back = 1; back <= 2 && at - back >= from; back++)
		if (out->data[at - back] == '%')
			at -= back;
	out->len = at;
	buf_add(out, "%.", 2);
	for (size_t i = 0; i < SUM_LEN; i++)
		buf_printf(out, "%02x", sum[i]);
}

/*
 * Appends an escaped value.  The empty string is written as a lone "%", which is not the escaped
 * form of any other value.
 */
static void put_filename_part(struct buf *out, struct span s, bool first)
{
	if (s.len == 0)
		buf_add_char(out, '%');
	put_percent_escaped(out, s.p, s.len, first);
}

void row_put_name(struct buf *out, const char *p, size_t len)
{
	size_t from = out->len;

	put_filename_part(out, (struct span){p, len}, true);
	shorten_long_name(out, from);
}

void row_put_key(struct buf *out, const struct span *keys, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (i > 0)
			buf_add_char(out, ',');
		put_filename_part(out, keys[i], i == 0);
	}
}

void row_finish_file_name(struct buf *out, size_t from)
{
	shorten_long_name(out, from);
	buf_add_str(out, ".json");
}

/* Appends the unescaped content of a JSON string to *plain, or the JSON text of any other value. */
static void put_unescaped_value(struct buf *plain, const struct json_value *v)
{
	struct err e;

	if (v->type != JSON_STRING)
		buf_add(plain, v->p, v->len);
	else if (json_unescape(plain, v->p + 1, v->len - 2, &e) < 0)
		plain->failed = true;
}

static int compare_key_columns(const void *left, const void *right)
{
	return json_key_compare(left, right);
}

/* Works like row_put_key() for the first `count` members of an object. */
static void put_key_of_members(struct buf *out, const struct json_value *object, size_t count)
{
	struct json_member keys[OUTPUT_KEYS_MAX];
	struct buf plain = {0};
	struct json_each it;
	size_t n = 0;

	json_each_begin(&it, object);
	while (n < count && json_each_next(&it, &keys[n]))
		n++;
	qsort(keys, n, sizeof(*keys), compare_key_columns);
	for (size_t i = 0; i < n; i++) {
		buf_clear(&plain);
		put_unescaped_value(&plain, &keys[i].value);
		buf_add_str(out, i > 0 ? "," : "");
		put_filename_part(out, buf_span(&plain), i == 0);
		out->failed |= plain.failed;
	}
	buf_done(&plain);
}

void row_put_path(struct buf *out, const struct output *o)
{
	struct buf table = {0};
	size_t from;

	put_unescaped_value(&table, &o->name);
	row_put_name(out, table.data, table.len);
	out->failed |= table.failed;
	buf_done(&table);
	buf_add_char(out, '/');
	from = out->len;
	put_key_of_members(out, &o->key, OUTPUT_KEYS_MAX);
	row_finish_file_name(out, from);
}

bool row_name_may_have_prefix(struct span name, struct span prefix)
{
	return span_has_prefix(
	    name, (struct span){prefix.p, prefix.len < KEPT_MIN ? prefix.len : KEPT_MIN});
}

/* A row begins with its key, but only the file's name shows how many columns that key has. */
bool row_has_key_prefix(struct span name, struct span row, struct span prefix)
{
	bool has_prefix = span_has_prefix(name, prefix);
	struct buf key = {0};
	struct json_doc d;
	struct err ignored;

	if (has_prefix || json_scan(row.p, row.len, &d, &ignored) < 0 ||
	    d.value.type != JSON_OBJECT)
		return has_prefix;
	for (size_t count = 2; count <= OUTPUT_KEYS_MAX && !has_prefix; count++) {
		buf_clear(&key);
		put_key_of_members(&key, &d.value, count);
		has_prefix = span_has_prefix(buf_span(&key), prefix);
		row_finish_file_name(&key, 0);
		has_prefix = has_prefix && span_is(buf_span(&key), name);
	}
	buf_done(&key);
	return has_prefix;
}

/* ---- Numbers. */

static int put_sum(struct buf *out, const struct json_member *old, const struct json_value *add,
                   struct err *e)
{
	char text[JSON_NUMBER_CANONICAL_MAX];
	int64_t a;
	int64_t b;
	int64_t sum;
	double d;

	if (old->value.type == JSON_NULL) {
		buf_add(out, add->p, add->len);
		return 0;
	}
	if (old->value.type != JSON_NUMBER)
		return err_set(e, EBADMSG, "\"add\": column '%.*s' of the row is not a number",
		               (int)(old->key_len < 60 ? old->key_len : 60), old->key);
	if (json_get_i64(&old->value, &a) && json_get_i64(add, &b) && !ckd_add(&sum, a, b)) {
		buf_printf(out, "%jd", (intmax_t)sum);
		return 0;
	}
	/* strtod() needs no NUL here, because the JSON after a number ends it. */
	d = strtod(old->value.p, NULL) + strtod(add->p, NULL);
	if (!isfinite(d))
		return err_set(e, EBADMSG, "\"add\": the sum is out of range");
	/* cppcheck-suppress uninitvar ; the last argument fills the array. */
	buf_add(out, text, json_number_format(text, d));
	return 0;
}

/* ---- Merging. */

static bool is_sequence_column(const struct json_member *m)
{
	return json_key_is(m, ROW_SEQUENCE);
}

static bool find_row_column(const struct json_value *object, const struct json_member *like,
                            struct json_value *ret)
{
	struct json_each it;
	struct json_member m;

	json_each_begin(&it, object);
	while (json_each_next(&it, &m))
		if (json_key_compare(&m, like) == 0) {
			*ret = m.value;
			return true;
		}
	return false;
}

static void put_column_name(struct buf *out, const struct json_member *m)
{
	buf_add_str(out, out->data[out->len - 1] == '{' ? "\"" : ",\"");
	buf_add(out, m->key, m->key_len);
	buf_add(out, "\":", 2);
}

static void put_row_column(struct buf *out, const struct json_member *m)
{
	put_column_name(out, m);
	(void)json_compact(out, &m->value); /* A failure is recorded in out->failed. */
}

/* Appends the columns that the row already has, with the output's set and add applied. */
static int put_existing_columns(struct buf *out, const struct json_value *row,
                                const struct output *o, struct err *e)
{
	struct json_each it;
	struct json_member m;
	struct json_value v;

	json_each_begin(&it, row);
	while (json_each_next(&it, &m)) {
		if (is_sequence_column(&m))
			continue;
		if (find_row_column(&o->set, &m, &v)) {
			m.value = v;
			put_row_column(out, &m);
		} else if (find_row_column(&o->add, &m, &v)) {
			put_column_name(out, &m);
			if (put_sum(out, &m, &v, e) < 0)
				return -1;
		} else {
			put_row_column(out, &m);
		}
	}
	return 0;
}

/* Appends the members of `columns` that the row does not have yet. */
static int put_new_columns(struct buf *out, const struct json_value *row,
                           const struct json_value *columns, struct err *e)
{
	struct json_each it;
	struct json_member m;
	struct json_value v;

	json_each_begin(&it, columns);
	while (json_each_next(&it, &m)) {
		if (is_sequence_column(&m))
			return err_set(e, EBADMSG, "a column cannot be called " ROW_SEQUENCE);
		if (!find_row_column(row, &m, &v))
			put_row_column(out, &m);
	}
	return 0;
}

int row_merge(struct buf *out, struct span row, const struct output *o, uint64_t seq, struct err *e)
{
	struct json_value old = {.p = row.p, .len = row.len, .type = JSON_OBJECT};
	size_t from = out->len;

	assert(o->kind == OUTPUT_UPSERT);
	if (row.len == 0)
		old = (struct json_value){.type = JSON_NONE};
	buf_add_char(out, '{');
	if (buf_ok(out, e) < 0)
		return -1;
	if (put_existing_columns(out, &old, o, e) < 0)
		return -1;
	if (put_new_columns(out, &old, &o->key, e) < 0 ||
	    put_new_columns(out, &old, &o->set, e) < 0 ||
	    put_new_columns(out, &old, &o->add, e) < 0)
		return -1;
	json_out_key(out, ROW_SEQUENCE);
	json_out_seq(out, seq);
	buf_add_char(out, '}');
	if (buf_ok(out, e) < 0)
		return -1;
	if (out->len - from > ROW_MAX)
		return err_set(e, EBADMSG, "the row has more than %u bytes", ROW_MAX);
	return 0;
}

int row_check(struct span row, uint64_t *ret_seq, struct err *e)
{
	struct json_doc d;
	struct json_each it;
	struct json_member m;

	if (json_scan(row.p, row.len, &d, e) < 0)
		return -1;
	if (d.value.type != JSON_OBJECT || d.value.p != row.p || d.value.len != row.len)
		return err_set(e, EBADMSG, "not an object");
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m))
		if (is_sequence_column(&m))
			return json_get_u64(&m.value, ret_seq, e) == 0
			           ? 0
			           : err_set(e, EBADMSG, "invalid " ROW_SEQUENCE);
	return err_set(e, EBADMSG, "missing " ROW_SEQUENCE);
}
