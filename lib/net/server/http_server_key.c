#include "net/server/http_server_impl.h"

void conn_compute_key_ids(struct http_server *s)
{
	s->key_ids[0] = s->cfg.key != NULL ? channel_key_id(s->cfg.key) : 0;
	s->key_ids[1] = s->cfg.other_key != NULL ? channel_key_id(s->cfg.other_key) : s->key_ids[0];
}

uint64_t http_call_key_id(const struct http_call *c)
{
	return c->channel != NULL ? channel_peer_key_id(c->channel) : 0;
}

static void mark_if_key_revoked(struct http_call *c)
{
	uint64_t key = http_call_key_id(c);

	if (c->revoked || key == 0 || key == c->server->key_ids[0] || key == c->server->key_ids[1])
		return;
	c->revoked = true;
	conn_schedule_flush(c);
}

/*
 * Returns true if a request other than GET or HEAD is in progress.  A request whose head is still
 * incomplete when its key is replaced does not count, and is never read.
 */
static bool is_modifying_request(const struct http_call *c)
{
	struct span method;

	if (c->link.data != NULL || c->in == NULL || !(c->in_call || c->admitted))
		return false;
	method = http_in_method(c->in);
	return !span_is(method, span_str("GET")) && !span_is(method, span_str("HEAD"));
}

bool conn_close_revoked(struct http_call *c)
{
	bool reply_pending = !c->in_call && http_call_queued(c) > 0;

	if (!is_modifying_request(c) && !reply_pending) {
		conn_close(c);
		return true;
	}
	c->last = c->last || reply_pending;
	if (c->wait != CONN_LINGER)
		conn_wait(c, CONN_LINGER);
	return false;
}

bool conn_check_revocation(struct http_call *c)
{
	mark_if_key_revoked(c);
	return !c->revoked || !conn_close_revoked(c);
}

void http_server_change_keys(struct http_server *s)
{
	conn_compute_key_ids(s);
	for (int i = 0; i < CONN_WAITS; i++)
		for (struct http_call *c = s->list[i].first; c != NULL; c = c->next)
			mark_if_key_revoked(c);
}

void http_call_set_token(struct http_call *c, uint64_t id)
{
	c->token_id = id;
}

void http_server_revoke_tokens(struct http_server *s, bool (*is_valid)(void *ctx, uint64_t id),
                               void *ctx)
{
	for (int i = 0; i < CONN_WAITS; i++)
		for (struct http_call *c = s->list[i].first; c != NULL; c = c->next)
			if (!c->revoked && c->token_id != 0 && !is_valid(ctx, c->token_id)) {
				c->revoked = true;
				conn_schedule_flush(c);
			}
}

void conn_check_certificates(struct http_server *s)
{
	for (int i = 0; i < CONN_WAITS; i++)
		for (struct http_call *c = s->list[i].first; c != NULL; c = c->next)
			if (!c->revoked && c->tls != NULL && tls_has_old_ca(c->tls, s->tls)) {
				c->revoked = true;
				conn_schedule_flush(c);
			}
}

/*
 * Returns true if the connection uses the key with this id, or a revoked key if the id is 0. A
 * revoked connection no longer counts after its last reply, because no more of its input is read.
 */
static bool connection_uses_key(const struct http_call *c, uint64_t key)
{
	if (key == 0)
		return c->revoked && (c->in_call || !c->last);
	return http_call_key_id(c) == key;
}

struct http_key_use http_server_key_use(const struct http_server *s, uint64_t key)
{
	struct http_key_use use = {0};

	for (int i = 0; i < CONN_WAITS; i++)
		for (const struct http_call *c = s->list[i].first; c != NULL; c = c->next)
			if (connection_uses_key(c, key)) {
				use.connections++;
				use.links += c->link.data != NULL;
			}
	return use;
}
