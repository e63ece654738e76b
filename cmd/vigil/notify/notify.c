/* notify: shows the messages that receivers have yet to accept, or sends them a test message. */
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "notify/pending.h"
#include "os/clock.h"
#include "os/file.h"
#include "tool/config_file.h"
#include "tool/proxy_env.h"
#include "tool/report/json_row.h"
#include "vigil.h"
#include "vigil/notify/delivery.h"

enum { NOTIFY_TEST = OPT_LONG + 80, NOTIFY_COMMAND, NOTIFY_WEBHOOK, NOTIFY_ALERTMANAGER };

/* The test alert outlasts Alertmanager's default group_interval of five minutes. */
#define TEST_ALERT_NS (360 * CLOCK_NS_PER_SEC)

#define ROUTED_JOBS_MAX 10 /* Maximum number of jobs that are named for a receiver. */

struct test_targets {
	struct receiver_list receivers, alertmanagers;
	const char *file; /* The argument of --receivers, or NULL. */
};

const struct opt notify_options[] = {
    {NOTIFY_TEST, "test", NULL, NULL, "send a test message to each receiver"},
    RECEIVERS_OPTION,
    {NOTIFY_COMMAND, "notify", "COMMAND", NULL, "test this command, as given to vigil serve"},
    {NOTIFY_WEBHOOK, "webhook", "URL", NULL, "test this webhook, as given to vigil serve"},
    {NOTIFY_ALERTMANAGER, "alertmanager", "URL", NULL, "send a test alert to this Alertmanager"},
    {0},
};

/* ---- Testing */

/* `error` is NULL if the message was delivered. */
static void print_test_result(const char *label, const char *error, bool as_json)
{
	struct buf row = {0};

	if (as_json) {
		json_row_str(&row, "receiver", label);
		json_row_bool(&row, "delivered", error == NULL);
		if (error != NULL)
			json_row_str(&row, "error", error);
		json_row_print(&row);
	} else {
		tool_printf("%s: %s%s\n", label, error != NULL ? "failed: " : "delivered",
		            error != NULL ? error : "");
	}
	tool_flush();
}

/* The alert is sent as already resolved, so that it leaves no incident open. */
static int send_test_to_receiver(const struct receiver *to, struct alert test, struct err *e)
{
	struct alert_delivery d = {
	    .receiver = to, .route = proxy_env_route(), .ca_file = tool_env("SHOAL_CA_FILE")};
	struct buf message = {0};
	int r;

	if (to->kind == RECEIVER_COMMAND && (fnmatch("*[ \t]job=*", to->address, 0) == 0 ||
	                                     fnmatch("*[ \t]host=*", to->address, 0) == 0))
		tool_warn("%s: job= and host= select alerts only before the word 'command'",
		          to->label);
	test.is_unreported = true;
	test.resolved_ns = test.since_ns;
	notification_put(&message, &test, 1, "", test.since_ns);
	r = buf_ok(&message, e) < 0 ? -1 : delivery_send(&d, buf_span(&message), e);
	buf_done(&message);
	return r == 0 && d.warning.code != 0 ? err_set(e, EIO, "%s", d.warning.msg) : r;
}

/* Alertmanager would notify nobody of an alert that is already resolved, so this alert expires. */
static int send_test_to_alertmanager(const char *url, const struct alert *test, struct err *e)
{
	struct buf body = {0};
	int r;

	buf_add_char(&body, '[');
	alert_put_json(&body, test, test->since_ns + TEST_ALERT_NS, "");
	buf_add_char(&body, ']');
	r = buf_ok(&body, e) < 0
	        ? -1
	        : delivery_post_alerts(url, buf_span(&body), tool_env("SHOAL_CA_FILE"), e);
	buf_done(&body);
	return r;
}

/* Tests the target at index i, where the Alertmanagers follow the receivers. */
static int test_target(const struct test_targets *t, size_t i, const struct alert *test,
                       bool as_json)
{
	char label[48];
	struct err e;
	int r;

	(void)signal(SIGPIPE, SIG_IGN);
	if (i < t->receivers.count) {
		snprintf(label, sizeof(label), "%s", t->receivers.list[i].label);
		r = send_test_to_receiver(&t->receivers.list[i], *test, &e);
	} else {
		i -= t->receivers.count;
		snprintf(label, sizeof(label), "alertmanager-%zu", i + 1);
		r = send_test_to_alertmanager(t->alertmanagers.list[i].address, test, &e);
	}
	(void)signal(SIGPIPE, SIG_DFL);
	print_test_result(label, r < 0 ? e.msg : NULL, as_json);
	return r;
}

static void print_routed_jobs(const struct receiver_list *l, const struct receiver *r,
                              const struct jobs *j)
{
	struct buf names = {0};
	size_t count = 0;

	for (size_t i = 0; i < jobs_count(j); i++) {
		const struct job_entry *job = jobs_at(j, i);

		if (receiver_list_routes_to(l, r, span_str(job->host->name), span_str(job->name)) &&
		    count++ < ROUTED_JOBS_MAX)
			buf_printf(&names, "%s %s on %s", count == 1 ? ":" : ",", job->name,
			           job->host->name);
	}
	tool_warn("%s gets the alerts of %zu of %zu jobs%.*s%s", r->label, count, jobs_count(j),
	          (int)names.len, names.len > 0 ? names.data : "",
	          count > ROUTED_JOBS_MAX ? ", ..." : "");
	buf_done(&names);
}

/* If a server runs on this machine, its table is used, because that has the jobs of all hosts. */
static void print_routes(const struct receiver_list *l, const char *store)
{
	int shared_dir;
	char *path = store_path_for_reading(store, &shared_dir);
	char server[PATH_MAX];
	struct job_store s;
	struct err ignored;

	snprintf(server, sizeof(server), "%s/server", path);
	if (job_store_open(&s, access(server, F_OK) == 0 ? server : path, false, clock_wall_ns(),
	                   &ignored) == 0)
		for (size_t i = 0; i < l->count; i++)
			print_routed_jobs(l, &l->list[i], s.jobs);
	job_store_close(&s);
	file_close(&io_os, shared_dir);
	free(path);
}

static int test_all_targets(struct test_targets *t, const char *store, bool as_json)
{
	char found[PATH_MAX], summary[RECORD_HOST_MAX + 32];
	struct alert test = {.name = "Test",
	                     .word = "test",
	                     .severity = "info",
	                     .host = span_str(own_host_name()),
	                     .note = span_str("test"),
	                     .since_ns = clock_wall_ns()};
	const char *path = t->file;
	int status = TOOL_OK;
	struct err e;

	if (path == NULL && t->receivers.count + t->alertmanagers.count == 0)
		path = config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);
	if (path != NULL && receiver_list_read(&t->receivers, path, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	if (t->receivers.count + t->alertmanagers.count == 0)
		tool_dief(TOOL_CONFIG, "there are no receivers: see vigil-notify(7)");
	snprintf(summary, sizeof(summary), "test message from vigil on %s", own_host_name());
	test.summary = span_str(summary);
	for (size_t i = 0; i < t->receivers.count + t->alertmanagers.count; i++)
		if (test_target(t, i, &test, as_json) < 0)
			status = TOOL_UNAVAILABLE;
	if (tool_is_terminal(STDERR_FILENO) && !store_names_server(store))
		print_routes(&t->receivers, store);
	receiver_list_done(&t->receivers);
	return status;
}

/* ---- Pending messages */

/* A server reports only the number of messages that its slowest receiver has yet to accept. */
static int show_pending_messages_of_server(const char *url, bool as_json)
{
	const uint64_t count = count_pending_messages_of_server(url);
	struct buf row = {0};

	if (as_json && count > 0) {
		json_row_number(&row, "pending", count);
		json_row_print(&row);
	} else if (count > 0) {
		tool_printf("%ju %s pending; the server's log has the error\n", (uintmax_t)count,
		            count == 1 ? "message is" : "messages are");
	} else if (!as_json) {
		tool_print("no messages are pending\n");
	}
	return TOOL_OK;
}

static int show_pending_messages(const char *store, bool as_json)
{
	int shared_dir;
	char *path = store_path_for_reading(store, &shared_dir);
	char server[PATH_MAX];

	if (pending_print(path, as_json) == 0 && !as_json)
		tool_print("no messages are pending\n");
	snprintf(server, sizeof(server), "%s/server", path);
	if (!as_json && access(server, F_OK) == 0)
		tool_warn("this does not include the server's messages: use -s with its URL");
	file_close(&io_os, shared_dir);
	free(path);
	return TOOL_OK;
}

/* ---- The verb */

static void add_target_option(struct test_targets *t, const struct opts *o, int id)
{
	const struct receiver r = {
	    .kind = id == NOTIFY_COMMAND ? RECEIVER_COMMAND : RECEIVER_WEBHOOK, .address = o->arg};
	struct err e;

	if (receiver_list_add(id == NOTIFY_ALERTMANAGER ? &t->alertmanagers : &t->receivers, &r,
	                      &e) < 0)
		opts_bad(o, "%s", e.msg);
}

int run_verb_notify(struct opts *o)
{
	struct test_targets t = {0};
	const char *store = NULL;
	bool is_test = false;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == NOTIFY_TEST)
			is_test = true;
		else if (id == OPT_RECEIVERS)
			t.file = o->arg;
		else if (id == NOTIFY_COMMAND || id == NOTIFY_WEBHOOK || id == NOTIFY_ALERTMANAGER)
			add_target_option(&t, o, id);
		else
			store = o->arg;
	opts_need(o, 0, 0, NULL);
	if (is_test && store != NULL && store_names_server(store))
		tool_usage(
		    "--test cannot use a server: run it on the server's machine, without -s");
	if (is_test)
		return test_all_targets(&t, store, o->json);
	if (t.file != NULL || t.receivers.count + t.alertmanagers.count > 0)
		tool_usage("receivers can be named only with --test");
	return store_names_server(store) ? show_pending_messages_of_server(store, o->json)
	                                 : show_pending_messages(store, o->json);
}
