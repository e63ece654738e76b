#include "vigil/protocol/report.h"

#include <errno.h>
#include <string.h>

#include "base/id.h"
#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "vigil/member.h"

#define NS_PER_MS     1000000
#define JUMPED_MAX_MS INT64_C(4102444800000) /* The time from 1970 to 2100. */

/* ---- Writing. */

void report_put_heartbeat(struct buf *b, const struct heartbeat *hb, bool is_complete)
{
	char id[ID_HEX_LEN];

	buf_add_char(b, '{');
	member_put_text(b, "host", hb->host);
	member_put_time(b, "time", hb->time_ns);
	json_add_u64_string(b, "boot_ns", hb->boot_ns > 0 ? (uint64_t)hb->boot_ns : 0);
	id_put_hex(id, hb->boot_id);
	member_put_text(b, "boot_id", (struct span){id, sizeof(id)});
	member_put_time(b, "away", hb->downtime_begin_ns);
	member_put_time(b, "back", hb->downtime_end_ns);
	buf_printf(b, ",\"jumped_ms\":%lld", (long long)(hb->jumped_ns / NS_PER_MS));
	member_put_true(b, "complete", is_complete);
	if (hb->source != 0) {
		json_add_u64_string(b, "source", hb->source);
		json_add_u64(b, "uid", hb->uid);
		member_put_text(b, "receipt", hb->receipt);
		member_put_text(b, "addresses", hb->addresses);
		member_put_true(b, "resync", hb->is_resync);
	}
	if (hb->mutes_from != 0)
		json_add_u64(b, "mutes_from", hb->mutes_from);
	member_put_text(b, "reported", hb->reported);
	member_begin_array(b, "notes");
	for (size_t i = 0; i < hb->problem_count; i++) {
		member_begin_element(b);
		member_put_text(b, "name", span_str(hb->problems[i].name));
		member_put_text(b, "text", span_str(hb->problems[i].text));
		buf_add_char(b, '}');
	}
	buf_add_str(b, "]}\n");
}

void report_put_event(struct buf *b, struct span type, struct span id, struct span data)
{
	buf_add_char(b, '{');
	member_put_text(b, "type", type);
	member_put_text(b, "id", id);
	json_out_key(b, "data");
	buf_add(b, data.p, data.len);
	buf_add_str(b, "}\n");
}

/* ---- Reading. */

/*
 * Parses the next line that is not empty into *doc.  Returns 1 on success, 0 at the end of the
 * report, or -1 on error.
 */
static int next_report_line(struct host_report *r, struct json_doc *doc, struct err *e)
{
	for (struct span line; span_next_line(&r->rest, &line);) {
		r->line++;
		if (line.len == 0)
			continue;
		if (json_scan(line.p, line.len, doc, e) < 0) {
			if (e->code != ENOMEM)
				e->code = EBADMSG;
			return err_wrap(e, "line %zu", r->line);
		}
		if (doc->value.type != JSON_OBJECT)
			return err_set(e, EBADMSG, "line %zu is not a JSON object", r->line);
		return 1;
	}
	return 0;
}

static void get_heartbeat_problems(const struct json_doc *d, struct host_report *r)
{
	const struct json_value list = json_each_find(&d->value, "notes");
	struct json_member m;
	struct json_each it;

	r->heartbeat.problems = r->problems;
	json_each_begin(&it, &list);
	while (r->heartbeat.problem_count < JOBS_HOST_PROBLEMS_MAX && json_each_next(&it, &m)) {
		struct host_problem *n = &r->problems[r->heartbeat.problem_count];

		member_copy_text(n->name, sizeof(n->name), &m.value, "name");
		member_copy_text(n->text, sizeof(n->text), &m.value, "text");
		r->heartbeat.problem_count += n->name[0] != '\0';
	}
}

static void get_heartbeat_source(const struct json_doc *d, struct heartbeat *hb)
{
	struct err ignored;
	uint64_t uid = 0;

	if (member_get_u64(d, "source", UINT64_MAX, &hb->source, &ignored) < 0 ||
	    member_get_u64(d, "uid", UINT32_MAX, &uid, &ignored) < 0)
		hb->source = 0;
	hb->uid = (uint32_t)uid;
	hb->receipt = member_text(d, "receipt");
	if (member_get_text(d, "addresses", JOBS_ADDRESSES_MAX, &hb->addresses, &ignored) < 0)
		hb->addresses = (struct span){0};
	hb->is_resync = member_is_true(d, "resync");
	(void)member_get_u64(d, "mutes_from", INT64_MAX, &hb->mutes_from, &ignored);
	hb->reported = member_text(d, "reported");
}

static int get_heartbeat_members(const struct json_doc *d, struct host_report *r, struct err *e)
{
	const struct json_value *boot = json_find(d, "boot_ns");
	const struct json_value *jumped = json_find(d, "jumped_ms");
	struct span id = member_text(d, "boot_id");
	struct err ignored;
	uint64_t boot_ns;
	int64_t ms = 0;

	r->heartbeat.host = member_text(d, "host");
	r->heartbeat.time_ns = member_time(d, "time");
	if (record_check_name("host", r->heartbeat.host, RECORD_HOST_MAX, e) < 0) {
		e->code = EBADMSG;
		return -1;
	}
	if (r->heartbeat.time_ns == 0 || boot == NULL ||
	    json_get_u64(boot, &boot_ns, &ignored) < 0 || boot_ns > INT64_MAX ||
	    id_parse(id.p, id.len, r->heartbeat.boot_id, &ignored) < 0)
		return err_set(e, EBADMSG,
		               "a heartbeat needs \"time\", \"boot_ns\" and \"boot_id\"");
	r->heartbeat.boot_ns = (int64_t)boot_ns;
	r->heartbeat.downtime_begin_ns = member_time(d, "away");
	r->heartbeat.downtime_end_ns = member_time(d, "back");
	if (jumped != NULL && json_get_i64(jumped, &ms) && ms > -JUMPED_MAX_MS &&
	    ms < JUMPED_MAX_MS)
		r->heartbeat.jumped_ns = ms * NS_PER_MS;
	r->is_complete = member_is_true(d, "complete");
	return 0;
}

int report_read_heartbeat(struct span body, struct host_report *ret, struct err *e)
{
	struct json_doc doc;
	int r;

	memset(ret, 0, sizeof(*ret));
	ret->rest = body;
	r = next_report_line(ret, &doc, e);
	if (r <= 0)
		return r < 0 ? -1 : err_set(e, EBADMSG, "the report is empty");
	if (get_heartbeat_members(&doc, ret, e) < 0)
		return -1;
	get_heartbeat_problems(&doc, ret);
	get_heartbeat_source(&doc, &ret->heartbeat);
	return 0;
}

int report_next_event(struct host_report *r, struct run_record *ret, struct err *e)
{
	const struct json_value *data;
	struct json_doc doc;
	struct span id;
	int n = next_report_line(r, &doc, e);

	if (n <= 0)
		return n;
	data = json_find(&doc, "data");
	id = member_text(&doc, "id");
	if (data == NULL || id.len == 0 || id.len > RECORD_ID_MAX)
		return err_set(e, EBADMSG, "line %zu: a record needs \"id\" and \"data\"", r->line);
	if (record_read_event(member_text(&doc, "type"), (struct span){data->p, data->len}, ret,
	                      e) < 0)
		return err_wrap(e, "line %zu", r->line);
	ret->id = id;
	return 1;
}

int report_next_record(struct host_report *r, struct run_record *ret, struct err *e)
{
	const int n = report_next_event(r, ret, e);

	if (n <= 0)
		return n;
	if (ret->kind == RECORD_NOTIFIED || ret->kind == RECORD_LOGGED)
		return err_set(e, EBADMSG,
		               "line %zu: only the server may write records of this type", r->line);
	/*
	 * The key that hosts use only allows adding records.  Removing a host or muting all
	 * hosts requires write access.
	 */
	if (ret->job.len == 0 &&
	    (!record_kind_is_mute(ret->kind) || span_is(ret->host, span_str(RECORD_ALL_HOSTS))))
		return err_set(e, EBADMSG,
		               "line %zu: a report cannot remove a host or mute all hosts",
		               r->line);
	if (!span_is(ret->host, r->heartbeat.host))
		return err_set(e, EBADMSG, "line %zu belongs to another host", r->line);
	return 1;
}
