#include "environ.h"

#include <assert.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/json/json.h"
#include "base/json/json_each.h"

/*
 * Sets a variable to an attribute of the event, or to its id if that attribute is not plain text.
 */
static void put_attribute_variable(struct buf *text, const char *name, const struct json_doc *event,
                                   const char *key)
{
	struct buf value = {0};

	if (!json_each_text(&event->value, key, &value) ||
	    (value.len > 0 && memchr(value.data, '\0', value.len) != NULL)) {
		buf_clear(&value);
		json_each_text(&event->value, "id", &value);
	}
	buf_printf(text, "%s=%.*s%c", name, (int)value.len, value.len > 0 ? value.data : "", '\0');
	text->failed |= value.failed;
	buf_done(&value);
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
	buf_printf(&v->text, "EVLOG_HASH=%016jx%c", (uintmax_t)hash_sip(key, id->p, id->len), '\0');
	put_attribute_variable(&v->text, "EVLOG_TYPE", &d, "type");
	put_attribute_variable(&v->text, "EVLOG_CORRELATION", &d, "correlationid");
	put_attribute_variable(&v->text, "EVLOG_CAUSATION", &d, "id");
}

int environ_make(struct environ *v, const struct evlog *s, const struct feed_batch *b,
                 const struct cursor_id *consumer, struct err *e)
{
	buf_clear(&v->text);
	v->n = 0;
	buf_printf(&v->text, "EVLOG_STORE=%s%c", evlog_path(s), '\0');
	buf_printf(&v->text, "EVLOG_FIRST=%020ju%c", (uintmax_t)b->events[0].seq, '\0');
	buf_printf(&v->text, "EVLOG_LAST=%020ju%c", (uintmax_t)b->events[b->count - 1].seq, '\0');
	if (consumer != NULL) {
		char cursor[CURSOR_TEXT_MAX];

		cursor_id_text(cursor, consumer);
		buf_printf(&v->text, "EVLOG_CURSOR=%s%c", cursor, '\0');
		buf_printf(&v->text, "EVLOG_CONSUMER=%jd%c", (intmax_t)getpid(), '\0');
	}
	if (b->count == 1)
		add_event_variables(v, feed_stream(b, 0), feed_line(b, 0));
	if (buf_ok(&v->text, e) < 0)
		return -1;
	for (const char *entry = NULL; span_next_name(buf_span(&v->text), &entry);)
		environ_add(v, entry);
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
