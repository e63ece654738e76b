#include "api/raftd_tokens.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "net/client/remote.h"
#include "os/clock.h"
#include "raftd/client/client.h"

/* The node cannot exit during a request, so raftd must reply soon even without a change. */
#define TARGET       "/v1/tokens?wait=1s&index="
#define REQUEST_NS   (3 * CLOCK_NS_PER_SEC)
#define VALID_NS     (10 * CLOCK_NS_PER_SEC)
#define LIST_MAX     ((uint64_t)TOKENS_MAX * (GRANT_PREFIXES_MAX + 256))
/* The session of any lock also ends the wait, so the rate of requests needs a limit. */
#define MIN_GAP_MS   20
#define RETRY_GAP_MS 250

static int request_token_list(struct raftd_tokens *t, struct err *e)
{
	char target[sizeof(TARGET) + 20];
	struct httpc_request request = {.method = "GET",
	                                .idempotent = true,
	                                .deadline_ns = t->requested_ns + REQUEST_NS,
	                                .hold_ns = REQUEST_NS / 2};
	const struct http_in *reply;
	enum httpc_outcome outcome;
	struct span text;

	(void)snprintf(target, sizeof(target), TARGET "%ju", (uintmax_t)t->index);
	request.target = span_str(target);
	if (httpc_call(t->http, &request, &reply, &outcome, e) < 0)
		return -1;
	text = remote_reply_text(reply);
	if (http_in_status(reply) != 200)
		return err_set(e, EPROTO, "status %u: %.*s", http_in_status(reply), (int)text.len,
		               text.p);
	text = http_in_header(reply, "X-Consul-Index");
	if (text_get_u64(text.p, text.len, 0, UINT64_MAX, &t->index, e) < 0)
		return err_wrap(e, "read the header X-Consul-Index");
	return tokens_parse(&t->received, http_in_body(reply), e);
}

static void request_token_list_on_worker(uv_work_t *work)
{
	struct raftd_tokens *t = work->data;

	t->has_failed = request_token_list(t, &t->error) < 0;
}

static void apply_token_list(struct raftd_tokens *t)
{
	t->confirmed_ns = t->requested_ns;
	t->is_valid = true;
	if (!t->was_down && span_is(buf_span(&t->received.text), buf_span(&t->tokens.text)))
		tokens_done(&t->received);
	else
		serve_replace_tokens(t->serve, &t->tokens, &t->received, "tokens read from raftd");
}

static void handle_failed_token_request(struct raftd_tokens *t)
{
	t->index = 0;
	if (!t->was_down)
		log_event(&t->serve->log, LOG_WARN, "cannot read the tokens from raftd; retrying",
		          (const struct log_field[]){{.name = "error", .text = t->error.msg}}, 1);
	if (!t->is_valid || clock_mono_ns() - t->confirmed_ns <= VALID_NS)
		return;
	t->is_valid = false;
	log_event(&t->serve->log, LOG_ERROR, "refusing raftd's tokens until raftd replies", NULL,
	          0);
}

static void on_token_request_due(uv_timer_t *timer);

static void on_token_request_done(uv_work_t *work, int)
{
	struct raftd_tokens *t = work->data;
	const int64_t gap_ms = t->has_failed ? RETRY_GAP_MS : MIN_GAP_MS;
	const int64_t took_ms = (clock_mono_ns() - t->requested_ns) / CLOCK_NS_PER_MS;

	if (t->is_closed)
		return;
	if (t->has_failed)
		handle_failed_token_request(t);
	else
		apply_token_list(t);
	t->was_down = t->has_failed;
	uv_timer_start(&t->timer, on_token_request_due,
	               took_ms < gap_ms ? (uint64_t)(gap_ms - took_ms) : 0, 0);
}

static void on_token_request_due(uv_timer_t *timer)
{
	struct raftd_tokens *t = timer->data;

	memcpy(t->key, access_cluster_key(&t->serve->access), sizeof(t->key));
	t->requested_ns = clock_mono_ns();
	(void)uv_queue_work(&t->serve->loop, &t->work, request_token_list_on_worker,
	                    on_token_request_done);
}

int raftd_tokens_open(struct raftd_tokens *t, struct serve *serve, const struct url *url,
                      struct err *e)
{
	const struct httpc_config config = {
	    .url = url, .port = RAFTD_PORT, .limits.body_max = LIST_MAX, .key = t->key};

	*t = (struct raftd_tokens){.serve = serve, .timer.data = t, .work.data = t};
	t->http = httpc_new(&config, e);
	if (t->http == NULL)
		return -1;
	(void)uv_timer_init(&serve->loop, &t->timer);
	uv_timer_start(&t->timer, on_token_request_due, 0, 0);
	return 0;
}

void raftd_tokens_close(struct raftd_tokens *t)
{
	t->is_closed = true;
	if (t->serve != NULL)
		uv_close((uv_handle_t *)&t->timer, NULL);
}

void raftd_tokens_done(struct raftd_tokens *t)
{
	httpc_free(t->http);
	tokens_done(&t->tokens);
	tokens_done(&t->received);
	crypt_wipe(t->key, sizeof(t->key));
}
