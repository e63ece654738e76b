#include "environ.h"

#include <assert.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/json/json.h"

/*
 * Appends a string attribute of an event as the value of a variable.  Returns false if the
 * attribute is missing, is not a string or contains a NUL.
 */
static bool put_event_attribute(struct buf *b, const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);
	size_t begin = b->len;
	struct err e;

	if (v == NULL || v->type != JSON_STRING || json_unescape(b, v->p + 1, v->len - 2, &e) < 0 ||
	    memchr(b->data + begin, '\0', b->len - begin) != NULL) {
		b->len = begin;
		return false;
	}
	return true;
}

static void begin_variable(struct environ *v, const char *name)
{
	assert(v->n < ENVIRON_MAX);
	v->at[v->n++] = v->text.len;
	buf_add_str(&v->text, name);
}

/* Sets the variables that describe the only event of a batch. */
static void add_event_variables(struct environ *v, struct span stream, struct span line)
{
	unsigned char key[HASH_BLAKE2B_LEN];
	const struct json_value *id;
	struct json_doc d;
	struct err e;

	if (json_scan(line.p, line.len, &d, &e) < 0 || (id = json_find(&d, "id")) == NULL)
		return;
	/* Users store ids that contain this hash, so its definition must never change. */
	hash_blake2b_256(stream.p, stream.len, key);
	begin_variable(v, "EVLOG_HASH=");
	buf_printf(&v->text, "%016jx%c", (uintmax_t)hash_sip(key, id->p, id->len), '\0');
	begin_variable(v, "EVLOG_TYPE=");
	(void)put_event_attribute(&v->text, &d, "type");
	buf_add_char(&v->text, '\0');
	begin_variable(v, "EVLOG_CORRELATION=");
	if (!put_event_attribute(&v->text, &d, "correlationid"))
		(void)put_event_attribute(&v->text, &d, "id");
	buf_add_char(&v->text, '\0');
	begin_variable(v, "EVLOG_CAUSATION=");
	(void)put_event_attribute(&v->text, &d, "id");
	buf_add_char(&v->text, '\0');
}

int environ_make(struct environ *v, const struct evlog *s, const struct feed_batch *b,
                 const struct cursor_id *consumer, struct err *e)
{
	buf_clear(&v->text);
	v->n = 0;
	begin_variable(v, "EVLOG_STORE=");
	buf_printf(&v->text, "%s%c", evlog_path(s), '\0');
	begin_variable(v, "EVLOG_FIRST=");
	buf_printf(&v->text, "%020ju%c", (uintmax_t)b->events[0].seq, '\0');
	begin_variable(v, "EVLOG_LAST=");
	buf_printf(&v->text, "%020ju%c", (uintmax_t)b->events[b->count - 1].seq, '\0');
	if (consumer != NULL) {
		char cursor[CURSOR_TEXT_MAX];

		cursor_id_text(cursor, consumer);
		begin_variable(v, "EVLOG_CURSOR=");
		buf_printf(&v->text, "%s%c", cursor, '\0');
		begin_variable(v, "EVLOG_CONSUMER=");
		buf_printf(&v->text, "%jd%c", (intmax_t)getpid(), '\0');
	}
	if (b->count == 1)
		add_event_variables(v, feed_stream(b, 0), feed_line(b, 0));
	if (buf_ok(&v->text, e) < 0)
		return -1;
	for (size_t i = 0; i < v->n; i++)
		v->v[i] = v->text.data + v->at[i];
	v->v[v->n] = NULL;
	return 0;
}

void environ_add(struct environ *v, const char *entry)
{
	assert(v->n < ENVIRON_MAX);
	v->v[v->n++] = entry;
	v->v[v->n] = NULL;
}

void environ_done(struct environ *v)
{
	buf_done(&v->text);
}
