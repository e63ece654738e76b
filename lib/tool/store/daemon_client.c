#include "tool/store/daemon_client.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "os/clock.h"
#include "tool/control_chars.h"

#define TIMEOUT_NS (10 * CLOCK_NS_PER_SEC)
#define HEAD_MAX   ((size_t)64 * 1024)

void client_option(struct daemon_client *st, const struct opts *o, int id)
{
	if (id == 's') {
		st->given = o->arg;
		return;
	}
	st->has_timeout = true;
	st->timeout_ns = opts_duration_ns(o);
}

struct httpc_config daemon_client_config(const struct daemon_client *st, uint32_t start)
{
	const char *wanted =
	    st->kind->store.param != NULL ? url_param(&st->store.url, st->kind->store.param) : NULL;
	const struct credentials credentials = store_target_credentials(&st->store);

	return (struct httpc_config){
	    .url = &st->store.url,
	    .port = remote_default_port(&st->store.url, st->kind->port),
	    .start = start,
	    .limits = {.head_max = HEAD_MAX, .body_max = STORE_REPLY_MAX},
	    .key = credentials.key,
	    .key_is_token = credentials.key_is_token,
	    .read_key = credentials.read_key,
	    .trust.only = location_env("SHOAL_CA_FILE"),
	    .is_cluster = st->kind->store.param != NULL && (wanted != NULL || !st->any_cluster),
	    .cluster = wanted,
	};
}

struct httpc *client_connection(const struct daemon_client *st, uint32_t start)
{
	struct httpc_config cfg = daemon_client_config(st, start);
	struct err e;
	struct httpc *c = httpc_new(&cfg, &e);

	if (c == NULL)
		tool_die(TOOL_OSERR, &e);
	return c;
}

size_t client_probe_clusters(const struct daemon_client *st,
                             struct httpc_host_cluster ret[URL_HOSTS_MAX])
{
	struct httpc_config cfg = daemon_client_config(st, 0);

	return st->store.url.hosts > 1 ? httpc_probe_all(&cfg, st->kind->probe, ret) : 0;
}

static void warn_about_retry(const struct err *why)
{
	tool_warn("%s; trying again", why->msg);
}

void client_init(struct daemon_client *st, const struct daemon_kind *kind)
{
	st->kind = kind;
	store_target_find(&st->store, &kind->store, st->given);
	if (!st->has_timeout)
		st->timeout_ns = st->default_ns != 0 ? st->default_ns : TIMEOUT_NS;
	client_restart_timeout(st);
	if (st->store.is_default)
		snprintf(st->advice, sizeof(st->advice), "no -s given and $%s is not set",
		         kind->store.variable);
	st->remote.kind = kind->api;
	st->remote.bearer = buf_span(&st->store.bearer);
	st->remote.read_bearer = store_target_credentials(&st->store).read_bearer;
	st->remote.retry_unreachable = st->has_timeout;
	st->remote.waits = warn_about_retry;
	st->remote.advice = st->advice[0] != '\0' ? st->advice : NULL;
	st->remote.http =
	    client_connection(st, st->store.url.hosts > 1 ? (uint32_t)remote_random() : 0);
}

void client_restart_timeout(struct daemon_client *st)
{
	st->remote.deadline_ns = clock_mono_ns() + st->timeout_ns;
}

void client_close(struct daemon_client *st)
{
	httpc_free(st->remote.http);
	store_target_done(&st->store);
}

/* ---- Requests. */

static const struct error_status remote_statuses[] = {
    {ENOMEM, TOOL_OSERR},         {EPERM, TOOL_NOPERM},        {REMOTE_UNKNOWN, TOOL_UNKNOWN},
    {REMOTE_BUSY, TOOL_TEMPFAIL}, {REMOTE_REFUSED, TOOL_DATA}, {REMOTE_UNSUPPORTED, TOOL_CONFIG},
    {EXDEV, TOOL_CONFIG},        /* The daemon belongs to another cluster. */
    {EKEYREJECTED, TOOL_CONFIG}, /* The daemon has another cluster key. */
    {EKEYREVOKED, TOOL_NOPERM},  /* The access token has been refused for too long. */
    {0, TOOL_UNAVAILABLE},
};

int client_exit_status(const struct err *e)
{
	return error_status(e, remote_statuses);
}

int client_check(int result, const struct err *e)
{
	if (result >= 0)
		return result;
	if (e->code == REMOTE_UNKNOWN)
		tool_dief(TOOL_UNKNOWN, "%s; it is not known whether the request took effect",
		          e->msg);
	tool_die(client_exit_status(e), e);
}

int client_try_request(struct daemon_client *st, const struct remote_request *q,
                       const struct http_in **ret, struct err *e)
{
	st->remote.retry_unreachable = st->has_timeout;
	return remote_call(&st->remote, q, ret, e) < 0 ? client_exit_status(e) : TOOL_OK;
}

const struct http_in *client_request_or_die(struct daemon_client *st,
                                            const struct remote_request *q)
{
	const struct http_in *in;
	struct err e;

	st->remote.retry_unreachable = st->has_timeout;
	(void)client_check(remote_call(&st->remote, q, &in, &e), &e);
	return in;
}
