#include "raftd/replica/hello.h"

#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "base/text.h"
#include "raftd/raft/conf.h"

#define ID_DIGITS      16
#define REQUEST_FIELDS 14 /* Headers that every request has.  Up to two optional headers follow. */

bool hello_set_text(char *to, size_t max, struct span text)
{
	if (text.len == 0 || text.len > max || memchr(text.p, '\0', text.len) != NULL)
		return false;
	memcpy(to, text.p, text.len);
	to[text.len] = '\0';
	return true;
}

static struct span format_id_header(char to[ID_DIGITS], uint64_t id, const char *if_zero)
{
	if (id == 0)
		return span_str(if_zero);
	text_put_hex(to, id, ID_DIGITS);
	return (struct span){to, ID_DIGITS};
}

/* Returns the id in the header `name`, or 0 if the header is missing or is "none" or "any". */
static uint64_t parse_id_header(const struct http_in *in, const char *name)
{
	struct span text = http_in_header(in, name);
	uint64_t id;

	return text.len == ID_DIGITS && text_get_hex(text.p, ID_DIGITS, &id) == 0 ? id : 0;
}

/*
 * Formats `seen` as a header value in `room`.  Returns an empty span if memory runs out, which the
 * receiver ignores.
 */
static struct span format_seen_header(struct buf *room, struct seen seen)
{
	size_t at = room->len;

	seen_put(room, seen);
	return room->failed ? (struct span){"", 0} : (struct span){room->data + at, room->len - at};
}

void hello_put_request(struct buf *to, const struct hello *h)
{
	struct buf start = {0};
	struct buf seen = {0};
	char cluster[ID_DIGITS];
	char from[ID_DIGITS];
	char receiver[ID_DIGITS];
	char expect[TEXT_U64_LEN];
	struct http_field fields[REQUEST_FIELDS + 2] = {
	    {span_str("Connection"), span_str("Upgrade")},
	    {span_str("Upgrade"), span_str(HELLO_PROTOCOL)},
	    {span_str("X-Raftd-Cluster"), format_id_header(cluster, h->cluster, "none")},
	    {span_str("X-Raftd-From"), format_id_header(from, h->from, "none")},
	    {span_str("X-Raftd-To"), format_id_header(receiver, h->to, "any")},
	    {span_str("X-Raftd-Address"), span_str(h->address)},
	    {span_str("X-Raftd-Name"), span_str(h->name)},
	    {span_str("X-Raftd-Expect"), {expect, text_put_u64(expect, h->expect)}},
	    {span_str("X-Raftd-Start"), format_seen_header(&start, h->start)},
	    {span_str("X-Raftd-Seen"), format_seen_header(&seen, h->seen)},
	    {span_str("X-Raftd-Tokens"), span_str("1")},
	    {span_str("X-Raftd-Offsets"), span_str("1")},
	    {span_str("X-Raftd-Result-Parts"), span_str("1")},
	    {span_str("X-Raftd-Forward-Terms"), span_str("1")},
	};
	size_t count = REQUEST_FIELDS;

	if (h->cluster_name[0] != '\0')
		fields[count++] = (struct http_field){span_str("X-Raftd-Cluster-Name"),
		                                      span_str(h->cluster_name)};
	if (h->at[0] != '\0')
		fields[count++] = (struct http_field){span_str("X-Raftd-At"), span_str(h->at)};
	http_put_request(to, "GET", span_str(HELLO_PATH), "raftd", fields, count, 0);
	buf_done(&start);
	buf_done(&seen);
}

int hello_parse_request(const struct http_in *request, struct hello *ret, struct err *e)
{
	struct span expect = http_in_header(request, "X-Raftd-Expect");

	*ret = (struct hello){
	    .cluster = parse_id_header(request, "X-Raftd-Cluster"),
	    .from = parse_id_header(request, "X-Raftd-From"),
	    .to = parse_id_header(request, "X-Raftd-To"),
	    .supports_tokens = http_in_header(request, "X-Raftd-Tokens").len > 0,
	};
	(void)hello_set_text(ret->cluster_name, HELLO_NAME_MAX,
	                     http_in_header(request, "X-Raftd-Cluster-Name"));
	(void)hello_set_text(ret->at, HELLO_ADDRESS_MAX, http_in_header(request, "X-Raftd-At"));
	if (!http_in_upgrades(request) ||
	    !span_is(http_in_header(request, "Upgrade"), span_str(HELLO_PROTOCOL)))
		return err_set(e, EINVAL,
		               "this path is only for nodes that use the protocol " HELLO_PROTOCOL);
	if (ret->from == 0 ||
	    !hello_set_text(ret->address, HELLO_ADDRESS_MAX,
	                    http_in_header(request, "X-Raftd-Address")) ||
	    !hello_set_text(ret->name, HELLO_NAME_MAX, http_in_header(request, "X-Raftd-Name")))
		return err_set(e, EINVAL, "a node must send its id, address and name");
	(void)seen_parse(&ret->start, http_in_header(request, "X-Raftd-Start"));
	(void)seen_parse(&ret->seen, http_in_header(request, "X-Raftd-Seen"));
	return text_get_u64(expect.p, expect.len, 0, RAFT_MEMBERS_MAX, &ret->expect, e);
}

bool hello_cluster_names_differ(const struct hello *a, const struct hello *b)
{
	return a->cluster_name[0] != '\0' && b->cluster_name[0] != '\0' &&
	       strcmp(a->cluster_name, b->cluster_name) != 0;
}

void hello_accept(struct http_call *c, const struct hello *self, const struct http_link *how)
{
	char cluster[ID_DIGITS];
	char from[ID_DIGITS];
	struct buf seen = {0};
	const struct http_call_proof *words = http_call_proof(c);
	bool has_shown = words != NULL && words->shown[0] != '\0';
	const struct http_field fields[] = {
	    {span_str("Connection"), span_str("Upgrade")},
	    {span_str("Upgrade"), span_str(HELLO_PROTOCOL)},
	    {span_str("X-Raftd-Cluster"), format_id_header(cluster, self->cluster, "none")},
	    {span_str("X-Raftd-From"), format_id_header(from, self->from, "none")},
	    {span_str("X-Raftd-Seen"), format_seen_header(&seen, self->seen)},
	    {span_str(PEER_PROOF), span_str(has_shown ? words->shown : "")},
	};

	/* The proof header is the last field, and is left out if there is no proof. */
	http_call_upgrade(c, fields, COUNT(fields) - !has_shown, how);
	buf_done(&seen);
}

/* Sends a refusal.  The header `extra` is left out if its value has a NULL pointer. */
static void send_refusal(struct http_call *c, const struct hello *self, unsigned status,
                         const char *why, struct http_field extra)
{
	char cluster[ID_DIGITS];
	char from[ID_DIGITS];
	const struct http_field fields[] = {
	    {span_str("Content-Type"), span_str("text/plain; charset=utf-8")},
	    {span_str("X-Raftd-Cluster"), format_id_header(cluster, self->cluster, "none")},
	    {span_str("X-Raftd-From"), format_id_header(from, self->from, "none")},
	    extra,
	};
	const struct http_server_reply a = {.status = status,
	                                    .fields = fields,
	                                    .count = extra.value.p != NULL ? 4 : 3,
	                                    .body = span_str(why)};

	http_call_reply(c, &a);
}

void hello_refuse(struct http_call *c, const struct hello *self, unsigned status, const char *why,
                  const char *follow)
{
	struct span value = follow != NULL ? span_str(follow) : (struct span){NULL, 0};

	send_refusal(c, self, status, why, (struct http_field){span_str("X-Raftd-Follow"), value});
}

void hello_refuse_duplicate(struct http_call *c, const struct hello *self)
{
	send_refusal(c, self, 409, "another process with this node's identity is already running",
	             (struct http_field){span_str("X-Raftd-Twin"), span_str("1")});
}

bool hello_parse_seen(const struct http_in *reply, struct seen *ret)
{
	(void)seen_parse(ret, http_in_header(reply, "X-Raftd-Seen"));
	return span_is(http_in_header(reply, "X-Raftd-Twin"), span_str("1"));
}

void hello_parse_reply(const struct http_in *reply, uint64_t *ret_cluster, uint64_t *ret_from,
                       struct span *ret_follow)
{
	*ret_cluster = parse_id_header(reply, "X-Raftd-Cluster");
	*ret_from = parse_id_header(reply, "X-Raftd-From");
	*ret_follow = http_in_header(reply, "X-Raftd-Follow");
}
