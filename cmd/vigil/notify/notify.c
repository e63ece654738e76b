/* notify: shows the messages that receivers have yet to accept, or sends them a test message. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/send.h"
#include "cron/cron_sources.h"
#include "notify/pending.h"
#include "os/access/secret.h"
#include "os/file.h"
#include "tool/config_file.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "vigil.h"
#include "vigil/member.h"
#include "vigil/notify/test_message.h"

enum { NOTIFY_TEST = OPT_LONG + 80, NOTIFY_COMMAND, NOTIFY_WEBHOOK, NOTIFY_ALERTMANAGER };

#define SECRET_MAX 4096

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

static int print_test_results(struct span lines, bool as_json)
{
	int status = TOOL_OK;

	if (as_json)
		tool_show(lines.p, lines.len);
	for (struct span line; span_next_line(&lines, &line);) {
		struct buf text = {0};
		struct json_doc result;
		struct err e;
		bool is_delivered;

		if (json_scan(line.p, line.len, &result, &e) < 0)
			tool_dief(TOOL_UNAVAILABLE, "the reply is not from a vigil server");
		is_delivered = member_is_true(&result, "delivered");
		if (!is_delivered)
			status = TOOL_UNAVAILABLE;
		(void)json_each_text(&result.value, "receiver", &text);
		buf_add_str(&text, is_delivered ? ": delivered" : ": failed: ");
		(void)json_each_text(&result.value, "error", &text);
		buf_add_char(&text, '\n');
		if (!as_json)
			tool_show(text.data, text.len);
		buf_done(&text);
	}
	return status;
}

static void test_own_receivers(struct test_targets *t, struct buf *results)
{
	struct test_message message = {.receivers = &t->receivers,
	                               .alertmanager_count = t->alertmanagers.count,
	                               .delivery = {.ca_file = tool_env("SHOAL_CA_FILE")},
	                               .host = own_host_name()};
	const char *path = t->file;
	char found[PATH_MAX];
	struct err e;

	if (path == NULL && t->receivers.count + t->alertmanagers.count == 0)
		path = config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);
	if (path != NULL && receiver_list_read(&t->receivers, path, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	for (size_t i = 0; i < t->alertmanagers.count; i++)
		message.alertmanagers[i] = t->alertmanagers.list[i].address;
	(void)signal(SIGPIPE, SIG_IGN);
	test_message_send(&message, results);
	(void)signal(SIGPIPE, SIG_DFL);
	receiver_list_done(&t->receivers);
}

/* Copies the word after `prefix` in an active line of a cron file.  Returns false without it. */
static bool find_cron_word(struct span cron, const char *prefix, char ret[PATH_MAX])
{
	for (struct span line; span_next_line(&cron, &line);) {
		const char *at = memmem(line.p, line.len, prefix, strlen(prefix));

		if (at == NULL || *line.p == '#')
			continue;
		(void)span_take(&line, (size_t)(at - line.p) + strlen(prefix));
		line = span_cut(&line, ' ');
		snprintf(ret, PATH_MAX, "%.*s", (int)line.len, line.p);
		return true;
	}
	return false;
}

/* Returns the crontab in which `user` runs vigil check --server, and stores that command. */
static const struct cron_table *find_reporting_check(const struct cron_sources *s, const char *user,
                                                     struct span *command)
{
	for (size_t i = 0; i < s->table_count; i++) {
		const struct cron_table *t = &s->tables[i];
		struct crontab lines = cron_table_lines(t);
		char word[PATH_MAX];

		for (struct crontab_line line; t->ignored == NULL && crontab_next(&lines, &line);) {
			*command = line.command;
			if (line.kind == CRONTAB_JOB &&
			    span_is(cron_table_user(t, &line), span_str(user)) &&
			    find_cron_word(*command, "vigil check", word) &&
			    find_cron_word(*command, " --server ", word))
				return t;
		}
	}
	return NULL;
}

/* Adds no results unless cron reports this host's runs to a server that has receivers. */
static void test_receivers_of_server(struct buf *results)
{
	char url[PATH_MAX], path[PATH_MAX];
	const struct cron_table *table;
	struct cron_sources sources;
	struct buf secret = {0};
	struct span command;
	struct err e;

	(void)sources_find(&sources, "", false, &e);
	table = find_reporting_check(&sources, sources_own_user(), &command);
	if (table == NULL && find_reporting_check(&sources, "root", &command) != NULL)
		tool_dief(TOOL_NOPERM,
		          "this host's alerts go through a server, which only root can "
		          "test; to test your own receivers, add --receivers FILE");
	if (table != NULL && find_cron_word(command, " --server ", url)) {
		if (find_cron_word(buf_span(&table->text), "SHOAL_CA_FILE=", path))
			(void)setenv("SHOAL_CA_FILE", path, 1);
		if (find_cron_word(command, " --key-file ", path) &&
		    secret_read(path, SECRET_MAX, &secret, &e) < 0)
			tool_die(TOOL_CONFIG, &e);
		if (send_receiver_test(
			&(struct server_link){.url = url, .secret = buf_span(&secret)}, results,
			&e) < 0)
			tool_dief(TOOL_UNAVAILABLE, "%s: %s", url, e.msg);
	}
	secret_done(&secret);
	sources_done(&sources);
}

/* The check that cron starts has neither the options nor the environment of this call. */
static int test_all_targets(struct test_targets *t, const char *store, bool as_json)
{
	struct buf results = {0};
	int status;

	if (t->file == NULL && t->receivers.count + t->alertmanagers.count == 0 && store == NULL &&
	    getenv(RECEIVERS_VARIABLE) == NULL)
		test_receivers_of_server(&results);
	if (results.len == 0)
		test_own_receivers(t, &results);
	out_check_memory(&results);
	if (results.len == 0)
		tool_dief(TOOL_CONFIG, "there are no receivers: see vigil-notify(7)");
	status = print_test_results(buf_span(&results), as_json);
	buf_done(&results);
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
	size_t lines;

	snprintf(server, sizeof(server), "%s/server", path);
	lines = pending_print(path, as_json);
	/* `shoal doctor` reads the JSON, and asks for the server's store separately. */
	if (!as_json)
		lines += pending_print(server, as_json);
	if (lines == 0 && !as_json)
		tool_print("no messages are pending\n");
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
		    "--test takes no URL: run it on a host that has joined the server, without -s");
	if (is_test)
		return test_all_targets(&t, store, o->json);
	if (t.file != NULL || t.receivers.count + t.alertmanagers.count > 0)
		tool_usage("receivers can be named only with --test");
	return store_names_server(store) ? show_pending_messages_of_server(store, o->json)
	                                 : show_pending_messages(store, o->json);
}
