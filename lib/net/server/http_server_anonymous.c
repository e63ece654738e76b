#include "net/server/http_server_impl.h"

/* ---- Lists of unauthenticated connections, oldest first. */

/* Returns the address of the pointer that leads to c from the older side of its list. */
static struct http_call **forward_pointer_to(struct http_server *s, struct http_call *c)
{
	return c->older != NULL ? &c->older->newer : &s->anonymous_lists[c->anonymous].first;
}

/* Returns the address of the pointer that leads to c from the newer side of its list. */
static struct http_call **backward_pointer_to(struct http_server *s, struct http_call *c)
{
	return c->newer != NULL ? &c->newer->older : &s->anonymous_lists[c->anonymous].last;
}

void http_call_trust(struct http_call *c)
{
	struct http_server *s = c->server;

	if (c->anonymous == CONN_TRUSTED)
		return;
	*forward_pointer_to(s, c) = c->newer;
	*backward_pointer_to(s, c) = c->older;
	s->buffering_count -= c->anonymous == CONN_ANONYMOUS_BUFFERING;
	c->anonymous = CONN_TRUSTED;
}

static void append_to_anonymous_list(struct http_call *c, enum conn_anonymous anonymous)
{
	struct http_server *s = c->server;

	c->anonymous = anonymous;
	c->newer = NULL;
	c->older = s->anonymous_lists[anonymous].last;
	*forward_pointer_to(s, c) = c;
	*backward_pointer_to(s, c) = c;
	s->buffering_count += anonymous == CONN_ANONYMOUS_BUFFERING;
}

void conn_register_anonymous(struct http_call *c)
{
	c->accept_order = ++c->server->begun;
	append_to_anonymous_list(c, CONN_ANONYMOUS_IDLE);
}

void conn_reclassify_anonymous(struct http_call *c)
{
	struct http_server *s = c->server;
	bool holds_memory = c->in != NULL || c->send != NULL || c->tls != NULL;
	enum conn_anonymous anonymous =
	    holds_memory ? CONN_ANONYMOUS_BUFFERING : CONN_ANONYMOUS_IDLE;

	if (c->anonymous == CONN_TRUSTED || c->anonymous == anonymous)
		return;
	http_call_trust(c);
	append_to_anonymous_list(c, anonymous);
	if (s->buffering_count > CONN_BUFFERING_MAX)
		conn_close(s->anonymous_lists[CONN_ANONYMOUS_BUFFERING].first);
}

bool conn_evict_oldest_anonymous(struct http_server *s, const struct http_call *c)
{
	struct http_call *oldest = s->anonymous_lists[CONN_ANONYMOUS_IDLE].first;
	struct http_call *buffering = s->anonymous_lists[CONN_ANONYMOUS_BUFFERING].first;

	if (oldest == NULL || (buffering != NULL && buffering->accept_order < oldest->accept_order))
		oldest = buffering;
	if (oldest == NULL || oldest == c)
		return false;
	s->stat.refused++;
	conn_close(oldest);
	return true;
}
