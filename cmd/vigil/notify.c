/* notify: shows the messages that receivers have yet to accept, or sends them a test message. */
#include <signal.h>
#include <stdlib.h>

#include "os/clock.h"
#include "os/file.h"
#include "pending.h"
#include "store_path.h"
#include "tool/config_file.h"
#include "tool/json_row.h"
#include "vigil.h"
#include "vigil/delivery.h"

enum { NOTIFY_TEST = OPT_LONG + 80, NOTIFY_COMMAND, NOTIFY_WEBHOOK };

const struct opt notify_options[] = {
    {NOTIFY_TEST, "test", NULL, NULL, "send a test message to each receiver"},
    RECEIVERS_OPTION,
    {NOTIFY_COMMAND, "notify", "COMMAND", NULL, "test this command, as given to vigil serve"},
    {NOTIFY_WEBHOOK, "webhook", "URL", NULL, "test this webhook, as given to vigil serve"},
    {0},
};

/* The test is an alert that is already resolved, so that it leaves no incident open. */
static void put_test_message(struct buf *to)
{
	const int64_t now_ns = clock_wall_ns();
	struct buf summary = {0};
	struct alert test = {.name = "Test",
	                     .word = "test",
	                     .severity = "info",
	                     .host = span_str(own_host_name()),
	                     .note = span_str("test"),
	                     .is_unreported = true,
	                     .since_ns = now_ns,
	                     .resolved_ns = now_ns};

	buf_printf(&summary, "test message from vigil on %s", own_host_name());
	test.summary = buf_span(&summary);
	notification_put(to, &test, 1, "", now_ns);
	to->failed |= summary.failed;
	buf_done(&summary);
}

/* `error` is NULL if the message was delivered. */
static void print_test_result(const struct receiver *r, const char *error, bool as_json)
{
	struct buf row = {0};

	if (!as_json) {
		tool_printf("%s: %s%s\n", r->label, error != NULL ? "failed: " : "delivered",
		            error != NULL ? error : "");
		return;
	}
	json_row_str(&row, "receiver", r->label);
	json_row_bool(&row, "delivered", error == NULL);
	if (error != NULL)
		json_row_str(&row, "error", error);
	json_row_print(&row);
}

static int send_test_message(const struct receiver_list *all, bool as_json)
{
	struct buf message = {0};
	int status = TOOL_OK;
	struct err e;

	put_test_message(&message);
	if (buf_ok(&message, &e) < 0)
		tool_fail(&e);
	for (size_t i = 0; i < all->count; i++) {
		struct alert_delivery d = {.receiver = &all->list[i],
		                           .ca_file = tool_env("SHOAL_CA_FILE")};
		bool has_failed;

		(void)signal(SIGPIPE, SIG_IGN);
		has_failed = delivery_send(&d, buf_span(&message), &e) < 0;
		(void)signal(SIGPIPE, SIG_DFL);
		print_test_result(d.receiver, has_failed ? e.msg : NULL, as_json);
		tool_flush();
		if (has_failed)
			status = TOOL_UNAVAILABLE;
	}
	buf_done(&message);
	return status;
}

static int test_receivers(struct receiver_list *all, const char *path, bool as_json)
{
	char found[PATH_MAX];
	struct err e;
	int status;

	if (path == NULL && all->count == 0)
		path = config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);
	if (path != NULL && receiver_list_read(all, path, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	if (all->count == 0)
		tool_dief(TOOL_CONFIG, "there are no receivers: see vigil-notify(7)");
	status = send_test_message(all, as_json);
	receiver_list_done(all);
	return status;
}

static int show_pending_messages(const char *store, bool as_json)
{
	int shared_dir;
	char *path = store_path_for_reading(store, &shared_dir);

	if (pending_print(path, as_json) == 0 && !as_json)
		tool_print("no messages are pending\n");
	file_close(&io_os, shared_dir);
	free(path);
	return TOOL_OK;
}

static void add_receiver_option(struct receiver_list *all, const struct opts *o, int id)
{
	const struct receiver r = {
	    .kind = id == NOTIFY_COMMAND ? RECEIVER_COMMAND : RECEIVER_WEBHOOK, .address = o->arg};
	struct err e;

	if (receiver_list_add(all, &r, &e) < 0)
		opts_bad(o, "%s", e.msg);
}

int run_verb_notify(struct opts *o)
{
	struct receiver_list all = {0};
	const char *store = NULL, *path = NULL;
	bool is_test = false;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == NOTIFY_TEST)
			is_test = true;
		else if (id == OPT_RECEIVERS)
			path = o->arg;
		else if (id == NOTIFY_COMMAND || id == NOTIFY_WEBHOOK)
			add_receiver_option(&all, o, id);
		else
			store = o->arg;
	opts_need(o, 0, 0, NULL);
	if (!is_test && (path != NULL || all.count > 0))
		tool_usage("receivers can be named only with --test");
	return is_test ? test_receivers(&all, path, o->json)
	               : show_pending_messages(store, o->json);
}
