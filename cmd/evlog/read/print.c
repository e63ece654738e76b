/* print: prints events on stdout in the requested output format. */
#include <ctype.h>
#include <string.h>

#include "base/count.h"
#include "evlog/admin/origin.h"
#include "read.h"
#include "tool/out.h"

/* Larger than the buffer of tool_write(), which therefore does not copy the bytes again. */
#define FLUSH_AT (192u << 10)

bool printer_parse_option(struct printer *p, const struct opts *o, int id)
{
	static const char *const formats[] = {"ce", "data", "raw", "tsv", "batch"};
	size_t n = COUNT(formats);
	size_t i = 0;

	if (id == '0') {
		p->nul = true;
		return true;
	}
	if (id != 'o')
		return false;
	while (i < n && strcmp(o->arg, formats[i]) != 0)
		i++;
	if (i == n)
		opts_bad(o, "'%s' is not one of ce, data, raw, tsv, batch", o->arg);
	p->format = (enum print_format)i;
	return true;
}

/*
 * The store name is percent-encoded, because a source must be a URI-reference (CloudEvents 1.0) and
 * a directory name may contain any character.
 */
struct span default_event_source(struct buf *b, const struct evlog *s)
{
	struct buf name = {0};

	evlog_put_source_name(&name, s);
	buf_add_char(&name, '\0');
	out_check_memory(&name);
	buf_clear(b);
	buf_add_str(b, "/evlog/");
	for (const char *p = name.data; *p != '\0'; p++)
		if (isalnum((unsigned char)*p) || strchr("-._~", *p) != NULL)
			buf_add_char(b, *p);
		else
			buf_printf(b, "%%%02X", (unsigned)(unsigned char)*p);
	buf_done(&name);
	out_check_memory(b);
	return buf_span(b);
}

void printer_begin(struct printer *p, const struct evlog *s)
{
	p->writer.source = default_event_source(&p->source, s);
}

static void write_printer_buffer(struct printer *p)
{
	out_check_memory(&p->out);
	if (p->out.len > 0 && (p->format == PRINT_RAW || p->nul))
		tool_write(p->out.data, p->out.len);
	else if (p->out.len > 0)
		tool_show(p->out.data, p->out.len);
	buf_clear(&p->out);
}

/*
 * Appends an event's data in raw format.  No newline is added after data that is not JSON, so that
 * a stored file comes out unchanged.
 */
static void put_raw_event_data(struct printer *p, const struct frame *f)
{
	event_put_raw(&p->out, f);
	if (p->nul)
		buf_add_char(&p->out, '\0');
	else if (f->data.p[0] != '=' && !span_is(f->data, span_str("-")))
		buf_add_char(&p->out, '\n');
}

void printer_put(struct printer *p, const struct frame *f)
{
	switch (p->format) {
	case PRINT_CE:
		event_put_json(&p->out, &p->writer, f);
		break;
	case PRINT_DATA:
		event_put_data(&p->out, f);
		break;
	case PRINT_TSV:
		event_put_tsv(&p->out, f);
		break;
	case PRINT_RAW:
		put_raw_event_data(p, f);
		break;
	case PRINT_BATCH:
		buf_add(&p->out, p->count > 0 ? ",\n" : "[", p->count > 0 ? 2 : 1);
		event_put_json(&p->out, &p->writer, f);
		break;
	}
	if (p->format != PRINT_RAW && p->format != PRINT_BATCH)
		buf_add_char(&p->out, p->nul ? '\0' : '\n');
	p->count++;
	if (p->out.len >= FLUSH_AT)
		write_printer_buffer(p);
}

void printer_flush(struct printer *p)
{
	write_printer_buffer(p);
	tool_flush();
}

void printer_end(struct printer *p, bool exists)
{
	if (p->format == PRINT_BATCH && (exists || p->count > 0)) {
		buf_add_str(&p->out, p->count > 0 ? "]" : "[]");
		buf_add_char(&p->out, p->nul ? '\0' : '\n');
	}
	write_printer_buffer(p);
	buf_done(&p->out);
	buf_done(&p->source);
}
