/* api_test: sends a test message to the server's receivers, and replies with the results. */
#include "base/container_of.h"
#include "vigild.h"

static void send_test_on_worker(uv_work_t *work)
{
	struct receiver_test *t = container_of(work, struct receiver_test, work);

	test_message_send(&t->message, &t->results);
}

static void cancel_test_reply(struct pending_call *p)
{
	p->call = NULL;
}

static void on_test_sent(uv_work_t *work, int status)
{
	struct receiver_test *t = container_of(work, struct receiver_test, work);

	(void)status;
	t->is_busy = false;
	if (t->pending.call != NULL) {
		http_call_set_user(t->pending.call, NULL);
		api_send_buffer(t->pending.call, "application/x-ndjson", &t->results);
	}
	buf_done(&t->results);
}

void api_test(const struct api_request *r)
{
	struct vigild *d = vigild_of(r);
	struct receiver_test *t = &d->targets.test;

	if (t->is_busy || !targets_follow_file(d)) {
		api_reply_text(r->call, 503,
		               "another test or an edit of the receivers is in progress");
		return;
	}
	if (d->targets.file_error.code != 0) {
		api_reply_text(r->call, 409,
		               "its receivers file is invalid; its log has the error");
		return;
	}
	peers_own_name(t->host, "");
	t->message = (struct test_message){.receivers = &d->targets.receivers->all,
	                                   .alertmanager_count = d->managers.count,
	                                   .delivery = d->targets.receivers->delivery,
	                                   .host = t->host};
	for (size_t i = 0; i < d->managers.count; i++)
		t->message.alertmanagers[i] = d->managers.list[i].url;
	t->pending = (struct pending_call){.call = r->call, .cancel = cancel_test_reply};
	t->is_busy = true;
	http_call_set_user(r->call, &t->pending);
	(void)uv_queue_work(&d->service.serve.loop, &t->work, send_test_on_worker, on_test_sent);
}
