/*
 * pg_batch: encodes the outputs of a batch, so that a single call applies them all.
 *
 * Each output has a slot and four texts:
 *
 *	statement  the SQL to prepare in the slot, or "" to use the slot's present statement
 *	insert     with a statement: the INSERT to run if that UPDATE finds no row, or ""
 *	kinds      a letter for each value: 's' for a string, 'b' for a boolean, otherwise '-'
 *	values     the literal of a text array
 */
#include <errno.h>
#include <stdlib.h>

#include "base/count.h"
#include "evlog/projection/sql.h"
#include "evlog/projection/sql_params.h"
#include "postgres.h"
#include "tool/out.h"
#include "util.h"

enum { TEXT_STATEMENT, TEXT_INSERT, TEXT_KINDS, TEXT_VALUES, TEXTS };

/* ---- Statements. */

static struct pg_shape *find_pg_shape(struct pg_batch *b, const struct output *o)
{
	struct pg_shape *s;

	buf_clear(&b->scratch);
	sql_put_shape(&b->scratch, o);
	/* The server checks the number of arguments when it prepares a statement. */
	buf_printf(&b->scratch, " %zu", json_each_count(&o->args));
	out_check_memory(&b->scratch);
	for (s = b->shapes; s < b->shapes + PG_BATCH_SLOTS; s++)
		if (span_is(buf_span(&s->name), buf_span(&b->scratch)))
			return s;
	s = &b->shapes[b->next_slot++ % PG_BATCH_SLOTS];
	buf_clear(&s->name);
	buf_add(&s->name, b->scratch.data, b->scratch.len);
	out_check_memory(&s->name);
	s->is_sent = s->is_known = false;
	return s;
}

static int put_pg_statement(struct pg_batch *b, sql_put_fn *put, const struct output *o,
                            struct err *e)
{
	const bool has_args = o->kind != OUTPUT_SQL || json_each_count(&o->args) > 0;

	buf_clear(&b->scratch);
	put(&b->scratch, o);
	out_check_memory(&b->scratch);
	return sql_put_dollar_params(&b->texts, buf_span(&b->scratch), has_args, e);
}

static int put_pg_statements(struct pg_batch *b, const struct output *o, struct pg_output *to,
                             struct err *e)
{
	const bool has_update = o->kind == OUTPUT_UPSERT && sql_has_update(o);

	if (put_pg_statement(b, sql_first_statement(o), o, e) < 0)
		return -1;
	buf_add_str(&b->texts, has_update ? " RETURNING 1" : "");
	to->ends[TEXT_STATEMENT] = b->texts.len;
	if (has_update && put_pg_statement(b, sql_put_insert, o, e) < 0)
		return -1;
	buf_add_str(&b->texts, has_update ? " RETURNING 1" : "");
	to->ends[TEXT_INSERT] = b->texts.len;
	return 0;
}

/* ---- Values. */

/* Booleans are sent as 1 and 0, which columns of type boolean and integer both accept. */
static int put_array_element(struct pg_batch *b, const struct json_value *v, struct err *e)
{
	if (v->type == JSON_NULL || v->type == JSON_BOOL) {
		buf_add_str(&b->texts, v->type == JSON_NULL ? "NULL" : *v->p == 't' ? "1" : "0");
		return 0;
	}
	buf_clear(&b->scratch);
	/* The JSON has been validated, so only a lack of memory can fail here. */
	if (v->type == JSON_STRING)
		(void)json_unescape(&b->scratch, v->p + 1, v->len - 2, e);
	else
		(void)json_compact(&b->scratch, v);
	out_check_memory(&b->scratch);
	buf_add_char(&b->texts, '"');
	for (size_t i = 0; i < b->scratch.len; i++) {
		const char c = b->scratch.data[i];

		if (c == '\0')
			return err_set(e, EBADMSG, "PostgreSQL cannot store a string with a NUL");
		if (c == '"' || c == '\\')
			buf_add_char(&b->texts, '\\');
		buf_add_char(&b->texts, c);
	}
	buf_add_char(&b->texts, '"');
	return 0;
}

static int put_pg_values(struct pg_batch *b, const struct output *o, struct pg_output *to,
                         struct err *e)
{
	const struct json_value *parts[] = {&o->key, &o->set, &o->add, &o->args};
	struct json_value values[OUTPUT_COLUMNS_MAX];
	struct json_each it;
	struct json_member m;
	size_t count = 0;

	for (size_t i = 0; i < COUNT(parts); i++)
		for (json_each_begin(&it, parts[i]); json_each_next(&it, &m);)
			values[count++] = m.value;
	for (size_t i = 0; i < count; i++)
		buf_add_str(&b->texts, values[i].type == JSON_STRING ? "s"
		                       : values[i].type == JSON_BOOL ? "b"
		                                                     : "-");
	to->ends[TEXT_KINDS] = b->texts.len;
	buf_add_char(&b->texts, '{');
	for (size_t i = 0; i < count; i++) {
		buf_add_str(&b->texts, i > 0 ? "," : "");
		if (put_array_element(b, &values[i], e) < 0)
			return -1;
	}
	buf_add_char(&b->texts, '}');
	to->ends[TEXT_VALUES] = b->texts.len;
	return 0;
}

/* ---- Batches. */

static int encode_pg_event(struct pg_batch *b, struct span line, size_t event, struct err *e)
{
	struct outputs all;
	struct output o;

	if (outputs_begin(&all, OUTPUT_ACCEPTS_SQL, line.p, line.len, e) < 0)
		return -1;
	for (unsigned number = 1; outputs_next(&all, &o); number++) {
		struct pg_shape *shape = find_pg_shape(b, &o);
		struct pg_output to = {.event = event,
		                       .number = number,
		                       .slot = (size_t)(shape - b->shapes),
		                       .ends = {b->texts.len, b->texts.len}};

		if ((!shape->is_sent && put_pg_statements(b, &o, &to, e) < 0) ||
		    put_pg_values(b, &o, &to, e) < 0)
			return err_wrap(e, "output %u", number);
		shape->is_sent = true;
		b->has_new_shapes |= !shape->is_known;
		b->outputs = reserve_element_or_die(b->outputs, b->count, &b->cap, sizeof(to));
		b->outputs[b->count++] = to;
	}
	return 0;
}

bool pg_batch_encode(struct pg_batch *b, const struct target_change *c)
{
	bool is_good = true;
	struct err e;

	buf_clear(&b->texts);
	b->count = 0;
	b->has_new_shapes = false;
	for (size_t i = 0; i < PG_BATCH_SLOTS; i++)
		b->shapes[i].is_sent = false;
	for (size_t i = 0; i < c->count; i++)
		if (encode_pg_event(b, mapped_outputs(c->events, i), i, &e) < 0) {
			mapped_mark_poison(c->events, i, e.msg);
			is_good = false;
		}
	out_check_memory(&b->texts);
	return is_good;
}

void pg_batch_add_params(const struct pg_batch *b, struct pg_query *q)
{
	pg_add_array(q, PG_BIGINTS);
	for (size_t i = 0; i < b->count; i++)
		pg_push_int(q, (int64_t)b->outputs[i].slot + 1);
	for (size_t text = 0; text < TEXTS; text++) {
		pg_add_array(q, PG_TEXTS);
		for (size_t i = 0, start = 0; i < b->count;
		     start = b->outputs[i++].ends[TEXTS - 1]) {
			const size_t *ends = b->outputs[i].ends;
			const size_t from = text == 0 ? start : ends[text - 1];

			pg_push_text(q, (struct span){b->texts.data + from, ends[text] - from});
		}
	}
}

void pg_batch_confirm(struct pg_batch *b)
{
	for (size_t i = 0; i < PG_BATCH_SLOTS; i++)
		b->shapes[i].is_known |= b->shapes[i].is_sent;
}

void pg_batch_done(struct pg_batch *b)
{
	for (size_t i = 0; i < PG_BATCH_SLOTS; i++)
		buf_done(&b->shapes[i].name);
	buf_done(&b->texts);
	buf_done(&b->scratch);
	free(b->outputs);
}
