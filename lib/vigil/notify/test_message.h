/* test_message: sends a test message to receivers and Alertmanagers, for `vigil notify --test`. */
#ifndef SHOAL_VIGIL_NOTIFY_TEST_MESSAGE_H
#define SHOAL_VIGIL_NOTIFY_TEST_MESSAGE_H

#include "vigil/notify/delivery.h"
#include "vigil/notify/receiver_list.h"

struct test_message {
	const struct receiver_list *receivers;
	const char *alertmanagers[RECEIVERS_MAX];
	size_t alertmanager_count;
	struct alert_delivery delivery; /* The settings that all receivers share. */
	const char *host;               /* The sender's name. */
};

/*
 * Blocks like delivery_send().  Appends a line of JSON for each target, with "receiver",
 * "delivered" and, after a failure, "error".
 */
void test_message_send(const struct test_message *t, struct buf *results);

#endif
