#include "vigil/notify/test_message.h"

#include <errno.h>
#include <stdio.h>

#include "base/json/json_out.h"
#include "os/clock.h"

/* The test alert outlasts Alertmanager's default group_interval of five minutes. */
#define TEST_ALERT_NS (360 * CLOCK_NS_PER_SEC)

/* The alert is sent as already resolved, so that it leaves no incident open. */
static int send_test_to_receiver(struct alert_delivery d, const struct receiver *to,
                                 struct alert test, struct err *e)
{
	struct buf message = {0};
	int r;

	d.receiver = to;
	test.is_unreported = true;
	test.resolved_ns = test.since_ns;
	notification_put(&message, &test, 1, "", test.since_ns);
	r = buf_ok(&message, e) < 0 ? -1 : delivery_send(&d, buf_span(&message), e);
	buf_done(&message);
	return r == 0 && d.warning.code != 0 ? err_set(e, EIO, "%s", d.warning.msg) : r;
}

/* Alertmanager would notify nobody of an alert that is already resolved, so this alert expires. */
static int send_test_to_alertmanager(const char *url, const char *ca_file, const struct alert *test,
                                     struct err *e)
{
	struct buf body = {0};
	int r;

	buf_add_char(&body, '[');
	alert_put_json(&body, test, test->since_ns + TEST_ALERT_NS, "");
	buf_add_char(&body, ']');
	r = buf_ok(&body, e) < 0 ? -1 : delivery_post_alerts(url, buf_span(&body), ca_file, e);
	buf_done(&body);
	return r;
}

static void put_test_result(struct buf *b, const char *label, int result, const struct err *e)
{
	buf_add_char(b, '{');
	json_add_str(b, "receiver", label);
	json_add_bool(b, "delivered", result == 0);
	if (result < 0)
		json_add_str(b, "error", e->msg);
	buf_add_str(b, "}\n");
}

void test_message_send(const struct test_message *t, struct buf *results)
{
	char summary[RECORD_HOST_MAX + 32], label[48];
	struct alert test = {.name = "Test",
	                     .word = "test",
	                     .severity = "info",
	                     .host = span_str(t->host),
	                     .note = span_str("test"),
	                     .since_ns = clock_wall_ns()};
	struct err e;

	snprintf(summary, sizeof(summary), "test message from vigil on %s", t->host);
	test.summary = span_str(summary);
	for (size_t i = 0; i < t->receivers->count; i++) {
		const struct receiver *to = &t->receivers->list[i];

		put_test_result(results, to->label,
		                send_test_to_receiver(t->delivery, to, test, &e), &e);
	}
	for (size_t i = 0; i < t->alertmanager_count; i++) {
		snprintf(label, sizeof(label), "alertmanager-%zu", i + 1);
		put_test_result(
		    results, label,
		    send_test_to_alertmanager(t->alertmanagers[i], t->delivery.ca_file, &test, &e),
		    &e);
	}
}
