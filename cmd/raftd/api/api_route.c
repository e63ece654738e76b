#include "api_route.h"

#include "api_access.h"
#include "base/text.h"

void api_reply_json_buf(const struct api_request *r, unsigned status, uint64_t index,
                        struct buf *json)
{
	struct api_head h = {0};
	struct err e;

	if (index > 0)
		api_add_read_headers(&h, r->api, &r->query, index);
	if (buf_ok(json, &e) < 0)
		api_reply_text(r->call, 500, e.msg);
	else
		api_reply_json_headers(r->call, &r->query, status, &h, buf_span(json));
	buf_done(json);
}

void api_reply_text_buf(struct http_call *c, unsigned status, struct buf *text)
{
	struct err e;

	buf_add_char(text, '\0');
	if (buf_ok(text, &e) < 0)
		api_reply_text(c, 500, e.msg);
	else
		api_reply_text(c, status, text->data);
	buf_done(text);
}

void api_reply_err(const struct api_request *r, const struct err *e)
{
	api_reply_text(r->call, e->code >= 400 && e->code < 600 ? (unsigned)e->code : 500, e->msg);
}

int api_get_number_param(const struct api_request *r, const char *name, uint64_t max, uint64_t *ret)
{
	struct buf text = {0};
	struct err e;
	int found = dispatch_get_param(r, name, &text);

	if (found > 0 &&
	    text_get_u64(text.len > 0 ? text.data : "", text.len, 0, max, ret, &e) < 0) {
		api_reply_textf(r->call, 400, "%s: %s", name, e.msg);
		found = -1;
	}
	buf_done(&text);
	return found;
}

void api_wait_for(struct api_wait *w, struct node_ticket *t)
{
	w->ticket = t;
	if (t == NULL)
		api_reply_text(api_wait_end(w), 500, "out of memory");
}

void api_propose(struct api_wait *w, const struct kv_command *c, node_done_fn *done)
{
	struct buf bytes = {0};
	struct err e;

	if (api_refuse_command(w, c))
		return;
	/*
	 * Allocate only once.  Apart from its key and value, a single write takes less than 128
	 * bytes.
	 */
	if (c->type == KV_ONE)
		(void)buf_reserve(&bytes, 128 + c->ops[0].key.len + c->ops[0].value.len);
	if (kv_command_put(&bytes, c, &e) < 0)
		api_reply_text(api_wait_end(w), 500, e.msg);
	else
		api_wait_for(w, api_propose_checked(w, buf_span(&bytes), done));
	buf_done(&bytes);
}

struct confirmation {
	struct api_wait wait;
	struct api_request request;
	api_route_fn *reply;
};

static void on_route_read_confirmed(void *arg, enum node_outcome outcome, uint64_t, struct span)
{
	struct confirmation *c = arg;
	struct api_request r = c->request;
	api_route_fn *reply = c->reply;

	c->wait.ticket = NULL;
	api_wait_end(&c->wait);
	if (outcome == NODE_DONE)
		reply(&r);
	else
		api_reply_outcome(r.call, outcome);
}

void api_confirm_read(const struct api_request *r, api_route_fn *reply)
{
	struct confirmation *c;

	if (r->query.stale) {
		reply(r);
		return;
	}
	c = api_wait_new(r, sizeof(*c));
	if (c == NULL)
		return;
	c->request = *r;
	c->reply = reply;
	api_wait_for(&c->wait, node_read(raftd_api_of(r)->node, on_route_read_confirmed, c));
}
