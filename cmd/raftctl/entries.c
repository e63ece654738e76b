/*
 * entries: streams all entries under a prefix to a callback, so that the reply is never held in
 * memory as a whole.
 */
#include "base/json/json_split.h"
#include "raftctl.h"
#include "raftd/consul/dump.h"

struct entry_stream {
	struct daemon_client *st;
	struct json_split split;
	struct buf text; /* Received bytes that do not form a complete array element yet. */
	struct key_entry entry;
	each_entry_fn *each;
	void *arg;
	uint64_t count;
};

[[noreturn]] static void die_invalid_entry_list(const struct entry_stream *s, const struct err *e)
{
	tool_dief(TOOL_UNAVAILABLE, "'%s': the reply is not valid JSON: %s",
	          httpc_host(s->st->remote.http), e->msg);
}

static void handle_entry_element(struct entry_stream *s, struct span element)
{
	struct json_doc d;
	struct err e;

	if (json_scan(element.p, element.len, &d, &e) < 0)
		die_invalid_entry_list(s, &e);
	key_entry_parse(s->st, &d.value, &s->entry);
	s->count++;
	s->each(s->arg, &s->entry);
}

static int on_entry_list_chunk(void *ctx, struct span data)
{
	struct entry_stream *s = ctx;
	struct span rest, element;
	struct err e;
	int n;

	buf_add(&s->text, data.p, data.len);
	out_check_memory(&s->text);
	rest = buf_span(&s->text);
	while ((n = json_split_next(&s->split, &rest, &element, &e)) > 0)
		handle_entry_element(s, element);
	if (n < 0)
		die_invalid_entry_list(s, &e);
	buf_consume(&s->text, s->text.len - rest.len);
	if (s->text.len > DUMP_TEXT_MAX) {
		err_set(&e, 0, "an entry has more than %zu bytes", DUMP_TEXT_MAX);
		die_invalid_entry_list(s, &e);
	}
	return 0;
}

void for_each_store_entry(struct daemon_client *st, const char *prefix, each_entry_fn *each,
                          void *arg)
{
	struct entry_stream s = {.st = st, .each = each, .arg = arg};
	struct remote_request a = {.on_body_piece = on_entry_list_chunk, .ctx = &s};
	const struct http_in *in;
	struct err e;
	int status;

	remote_request_begin(&a, "GET", RAFTD_KV, span_str(prefix));
	remote_request_param(&a, "recurse", NULL);
	status = client_try_request(st, &a, &in, &e);
	if (status != TOOL_OK && s.count > 0)
		tool_dief(status, "%s; the output is incomplete, and ends after entry %ju", e.msg,
		          (uintmax_t)s.count);
	if (status != TOOL_OK)
		tool_die(status, &e);
	if (reply_has_data(st, in) && s.split.place != JSON_SPLIT_ENDED) {
		err_set(&e, 0, "the array is truncated");
		die_invalid_entry_list(&s, &e);
	}
	remote_request_done(&a);
	key_entry_done(&s.entry);
	buf_done(&s.text);
}
