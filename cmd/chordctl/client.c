/* client: sets up the generic daemon client for connections to chordd. */
#include <stdio.h>
#include <string.h>

#include "chordctl.h"

/* A piece may have to wait for those of many other clients. */
#define TRANSFER_PATIENCE_NS (30 * CLOCK_NS_PER_SEC)

static int classify_chordd_reply(const struct http_in *in, enum httpc_outcome outcome, bool writes)
{
	/* raftd has the same paths, and its reply to a read would be taken for the value. */
	if (http_in_header(in, "X-Raftd-Cluster").len > 0)
		tool_dief(TOOL_CONFIG,
		          "the server is raftd, not chordd; use raftctl, or another address");
	return chord_client_kind.classify_reply(in, outcome, writes);
}

static const struct remote_kind chordd_api = {.classify_reply = classify_chordd_reply,
                                              .idempotency_probe_path = "/v1/node"};
static const struct httpc_probe_kind ring_probe = {"/healthz", "X-Chordd-Ring"};
static const struct daemon_kind chordd = {
    .store = {.variable = "CHORDD_STORE", .url = "http://127.0.0.1:8510", .kinds = STORE_DAEMON},
    .port = CHORD_CLIENT_PORT,
    .api = &chordd_api,
    .probe = &ring_probe,
};

void chordd_open(struct daemon_client *st)
{
	client_init(st, &chordd);
	one_ring_check_hosts(st);
}

void chordd_open_for_walk(struct daemon_client *st)
{
	client_init(st, &chordd);
}

void chordd_open_at(struct daemon_client *st, const struct daemon_client *like, const char *address)
{
	bool by_socket =
	    like->store.url.scheme == URL_UNIX && strcmp(address, CHORD_PLACEHOLDER_ADDRESS) == 0;
	char url[CHORD_ADDRESS_MAX + 8];

	snprintf(url, sizeof(url), "http://%s", address);
	*st = (struct daemon_client){.given = by_socket ? like->store.text : url,
	                             .has_timeout = like->has_timeout,
	                             .timeout_ns = like->timeout_ns};
	client_init(st, &chordd);
	/* These may point to `url`, which is about to go out of scope. */
	st->store.text = st->given = NULL;
}

struct chord_client chordd_transfer_client(struct daemon_client *st)
{
	st->remote.retry_unreachable = st->has_timeout;
	return (struct chord_client){.remote = &st->remote,
	                             .config = daemon_client_config(st, (uint32_t)remote_random()),
	                             .patience_ns =
	                                 st->has_timeout ? st->timeout_ns : TRANSFER_PATIENCE_NS};
}

void chordd_die_unexpected_reply(const struct daemon_client *st, const struct http_in *in)
{
	if (http_in_status(in) == 404 && http_in_header(in, "X-Chordd-Ring").len > 0)
		tool_dief(TOOL_CONFIG, "'%s' does not support this request; upgrade that node",
		          httpc_host(st->remote.http));
	tool_dief(TOOL_CONFIG, "'%s' is not a chordd server: unexpected reply (HTTP status %u)",
	          httpc_host(st->remote.http), http_in_status(in));
}
