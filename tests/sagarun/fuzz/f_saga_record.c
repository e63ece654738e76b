/*
 * saga_record: parses arbitrary input as a journal.  Each line is a record: its type, a space and
 * its data.  An accepted record must survive a round trip, and no order of records may corrupt the
 * saga.
 */
#include <errno.h>
#include <string.h>

#include "fuzz.h"
#include "sagarun/journal/record.h"
#include "sagarun/state/saga.h"

static const char definition[] =
    "{\"saga\":\"s\",\"timeout\":9,\"steps\":["
    "{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\",\"check\":\"x\"},"
    "{\"id\":\"b\",\"run\":\"x\",\"undo\":\"x\",\"once\":true,\"needs\":[]},"
    "{\"id\":\"c\",\"run\":\"x\",\"pivot\":true},{\"id\":\"d\",\"run\":\"x\",\"undo\":\"x\"}]}";

static void check_record(const struct saga_record *r, const struct saga_def *d)
{
	struct buf once = {0};
	struct buf twice = {0};
	struct saga_record again;
	struct err e;

	saga_record_encode(&once, r, d);
	CHECK(saga_record_decode(span_str(saga_record_type(r->kind)),
	                         (struct span){once.data, once.len}, d, &again, &e) == 0);
	saga_record_encode(&twice, &again, d);
	CHECK(once.len == twice.len && memcmp(once.data, twice.data, once.len) == 0);
	buf_done(&once);
	buf_done(&twice);
}

static void take_line(struct saga *s, struct span line, int64_t time_ns)
{
	const char *space = line.len > 0 ? memchr(line.p, ' ', line.len) : NULL;
	struct saga_record r;
	struct saga_todo todo;
	struct span type;
	struct err e;

	if (space == NULL)
		return;
	type = (struct span){line.p, (size_t)(space - line.p)};
	if (saga_record_decode(type, (struct span){space + 1, line.len - type.len - 1}, s->def, &r,
	                       &e) < 0) {
		CHECK(e.code == EBADMSG);
		return;
	}
	check_record(&r, s->def);
	r.time_ns = time_ns;
	if (saga_apply(s, &r, &e) < 0)
		CHECK(e.code == EBADMSG);
	saga_next(s, time_ns, &todo);
	CHECK(todo.count <= SAGA_JOBS_MAX + 2);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const char *p = (const char *)data;
	const char *end = p + size;
	struct err e;
	struct saga_def *d = saga_def_parse(span_str(definition), &e);
	struct saga *s = saga_new(d, span_str("x"));

	for (int64_t time_ns = 1; p < end; time_ns += 1000000000) {
		const char *lf = memchr(p, '\n', (size_t)(end - p));
		const char *to = lf != NULL ? lf : end;

		take_line(s, (struct span){p, (size_t)(to - p)}, time_ns);
		p = lf != NULL ? lf + 1 : end;
	}
	saga_free(s);
	saga_def_free(d);
	return 0;
}
