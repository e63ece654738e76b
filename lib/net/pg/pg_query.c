/* pg_query: builds the parameters of a query, and reads its result. */
#include <assert.h>
#include <endian.h>
#include <inttypes.h>
#include <stdlib.h>

#include "net/pg/pg_impl.h"

/* The binary form of an array begins with five numbers, of which the fourth is its length. */
#define ARRAY_LENGTH_AT 12
#define BIGINT_OID      20
#define TEXT_OID        25

static void begin_pg_param(struct pg_query *q, enum pg_form form)
{
	assert(q->count < PG_PARAMS_MAX);
	q->at[q->count] = (uint32_t)q->bytes.len;
	q->form[q->count++] = (unsigned char)form;
}

void pg_add_text(struct pg_query *q, struct span text)
{
	begin_pg_param(q, PG_FORM_TEXT);
	buf_add(&q->bytes, text.p, text.len);
	buf_add_char(&q->bytes, '\0');
}

void pg_add_str(struct pg_query *q, const char *text)
{
	if (text != NULL)
		pg_add_text(q, span_str(text));
	else
		begin_pg_param(q, PG_FORM_NULL);
}

void pg_add_int(struct pg_query *q, int64_t n)
{
	begin_pg_param(q, PG_FORM_TEXT);
	buf_printf(&q->bytes, "%" PRId64, n);
	buf_add_char(&q->bytes, '\0');
}

void pg_add_bool(struct pg_query *q, bool value)
{
	pg_add_str(q, value ? "t" : "f");
}

static void put_be32(struct buf *to, uint32_t n)
{
	const uint32_t big = htobe32(n);

	buf_add(to, &big, sizeof(big));
}

/* Arrays are sent in binary, which needs no escaping and no parsing. */
void pg_add_array(struct pg_query *q, enum pg_element type)
{
	begin_pg_param(q, PG_FORM_BINARY);
	put_be32(&q->bytes, 1); /* dimensions */
	put_be32(&q->bytes, 0); /* has nulls */
	put_be32(&q->bytes, type == PG_TEXTS ? TEXT_OID : BIGINT_OID);
	put_be32(&q->bytes, 0); /* length */
	put_be32(&q->bytes, 1); /* first index */
}

void pg_push_text(struct pg_query *q, struct span text)
{
	uint32_t length;
	char *at;

	put_be32(&q->bytes, (uint32_t)text.len);
	buf_add(&q->bytes, text.p, text.len);
	if (q->bytes.failed)
		return;
	at = q->bytes.data + q->at[q->count - 1] + ARRAY_LENGTH_AT;
	memcpy(&length, at, sizeof(length));
	length = htobe32(be32toh(length) + 1);
	memcpy(at, &length, sizeof(length));
}

void pg_push_int(struct pg_query *q, int64_t n)
{
	const uint64_t big = htobe64((uint64_t)n);

	pg_push_text(q, (struct span){(const char *)&big, sizeof(big)});
}

void pg_query_done(struct pg_query *q)
{
	if (q->result != NULL)
		q->lib->clear(q->result);
	q->result = NULL;
	q->count = 0;
	q->ticket = 0;
	buf_done(&q->bytes);
}

size_t pg_rows(const struct pg_query *q)
{
	return q->result != NULL ? (size_t)q->lib->ntuples(q->result) : 0;
}

uint64_t pg_changed_rows(const struct pg_query *q)
{
	return q->result != NULL ? strtoull(q->lib->cmdTuples(q->result), NULL, 10) : 0;
}

/* A server may send fewer rows or columns than expected, which read as nulls. */
static const char *get_pg_value(const struct pg_query *q, size_t row, int column)
{
	const char *value = row < pg_rows(q) ? q->lib->getvalue(q->result, (int)row, column) : NULL;

	return value != NULL ? value : "";
}

struct span pg_text(const struct pg_query *q, size_t row, int column)
{
	return span_str(get_pg_value(q, row, column));
}

/* With strtoll(), the numbers took a fifth of the time of reading events. */
int64_t pg_int(const struct pg_query *q, size_t row, int column)
{
	const char *text = get_pg_value(q, row, column);
	uint64_t n = 0;

	for (const char *p = text + (*text == '-'); *p >= '0' && *p <= '9'; p++)
		n = n * 10 + (uint64_t)(*p - '0');
	return (int64_t)(*text == '-' ? 0 - n : n);
}

bool pg_bool(const struct pg_query *q, size_t row, int column)
{
	return get_pg_value(q, row, column)[0] == 't';
}

bool pg_is_null(const struct pg_query *q, size_t row, int column)
{
	return row >= pg_rows(q) || q->lib->getisnull(q->result, (int)row, column);
}
