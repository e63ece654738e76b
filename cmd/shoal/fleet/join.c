/* join: carries out the plan for this host, and waits for the fleet if all members have joined. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fleet/fleet.h"
#include "os/file.h"

#define HEALTH_WAIT "2m"
#define SENDMAIL    "/usr/sbin/sendmail" /* The program with which cron sends mail. */

static void print_step(const struct join_step *s, bool shows_text)
{
	tool_printf("%s", s->path != NULL ? "write " : "run");
	if (s->path != NULL)
		tool_print(s->path);
	for (size_t i = 0; s->command.argv[i] != NULL; i++)
		tool_printf(" %s", s->command.argv[i]);
	tool_print("\n");
	if (shows_text && s->path != NULL && s->mode != 0600)
		for (struct span rest = span_str(s->text), line; span_next_line(&rest, &line);)
			if (strstr(read_text_or_empty(s->path),
			           format_permanent("%.*s\n", (int)line.len, line.p)) == NULL)
				tool_printf("    %.*s\n", (int)line.len, line.p);
	tool_flush();
}

static int write_step_file(const struct join_step *s, struct err *e)
{
	const char *name = strrchr(s->path, '/') + 1;
	int dir, result;

	if (access(s->path, F_OK) == 0)
		return file_rewrite(s->path, span_str(s->text), e);
	if (tool_make_parents(s->path, e) < 0)
		return -1;
	dir = file_open_dir(&io_os, AT_FDCWD,
	                    format_permanent("%.*s", (int)(name - s->path), s->path), e);
	result =
	    dir < 0 ? -1 : file_replace(&io_os, dir, name, s->text, strlen(s->text), s->mode, e);
	file_close(&io_os, dir);
	return result;
}

static void run_step(struct join_step *s)
{
	struct err e;

	if ((s->path != NULL ? write_step_file(s, &e) : tool_call_checked(&s->command, &e)) < 0 &&
	    !(s->may_find_nothing && e.code == CALL_STATUS_BASE + TOOL_NO))
		tool_dief(TOOL_CANTCREAT, "%s; fix that, and join again", e.msg);
}

/* Names the members that do not reply, and the nodes that the file no longer lists. */
static bool has_all_members(const struct fleet *f, bool *ret_has_first)
{
	struct raftd_member members[RAFTD_MEMBERS_MAX];
	struct tool_call probes[FLEET_HOSTS_MAX];
	const char *store =
	    format_permanent("%s,", fleet_store_url(f, RAFTD_PORT) + strlen("http:/"));
	bool has_all = true;
	size_t count = 0;

	probe_members(f, probes);
	for (size_t i = 0; i < f->host_count; i++) {
		if (probes[i].status == TOOL_UNAVAILABLE || probes[i].status == TOOL_TEMPFAIL) {
			tool_printf("%s has not joined yet, or its port %d cannot be reached\n",
			            f->hosts[i], RAFTD_PORT);
			has_all = false;
		}
		if (i == 0)
			*ret_has_first = has_all;
		if (count == 0)
			count = list_raftd_members(probes[i].out, members);
		tool_call_done(&probes[i]);
	}
	for (size_t i = 0; i < count; i++)
		if (strstr(store, format_permanent("/%s,", members[i].address)) == NULL &&
		    strstr(store, format_permanent(",%s,", members[i].address)) == NULL) {
			tool_printf("%s is no longer listed; on %s, run: shoal fleet retire %s\n",
			            members[i].name, f->hosts[0], members[i].address);
			has_all = false;
		}
	return has_all;
}

static bool run_and_show(struct tool_call q)
{
	const bool is_ok = tool_call_run(&q) == TOOL_OK;

	tool_show(q.out, q.out_len);
	tool_flush();
	if (!is_ok && q.messages.len > 0)
		tool_warn("%s: %s", q.argv[0], q.messages.data);
	tool_call_done(&q);
	return is_ok;
}

/* Returns the command of the line that reports to the server, which follows the user's name. */
static const char *find_reporting_command(void)
{
	for (struct span rest = span_str(read_text_or_empty(CRON_FILE)), line;
	     span_next_line(&rest, &line);) {
		const char *text = keep_span(line);

		if (find_reporting_url(text).len > 0 && strstr(text, "root") != NULL)
			return strstr(text, "root") + strlen("root");
	}
	tool_dief(TOOL_CONFIG, CRON_FILE " has no line of root that reports to the server");
}

/*
 * Runs the command that cron will run, because other options could open or resolve a problem.  The
 * check succeeds even if the server is down, but `vigil notify` then lists the server.
 */
static void send_first_report(void)
{
	struct tool_call pending = {.argv = {"vigil", "notify", "--json"}};
	struct json_doc row;

	if (!run_and_show(
		(struct tool_call){{"sh", "-c", find_reporting_command()}, .is_in_path = true}))
		tool_dief(TOOL_NO, "this host has joined, but its check in " CRON_FILE " fails");
	(void)tool_call_run(&pending);
	for (const char *rest = pending.out; next_tool_output_object(&rest, &row);)
		if (member_equals_string(&row, "receiver", "server"))
			tool_dief(TOOL_NO,
			          "this host has joined, but cannot report to the vigil server: %s",
			          printable_member(&row, "error"));
	tool_call_done(&pending);
}

/* Returns false if alerts reach nobody. */
static bool test_alerts(void)
{
	struct tool_call q = {.argv = {"vigil", "notify", "--test"}};
	const int status = tool_call_run(&q);
	const bool has_mail = access(SENDMAIL, X_OK) == 0;

	tool_show(q.out, q.out_len);
	tool_flush();
	if (status == TOOL_CONFIG && read_own_receivers().len == 0)
		tool_printf(
		    "The fleet has no receivers, so each host's cron mails its alerts to root, "
		    "or to MAILTO in " CRON_FILE ".\n%s",
		    has_mail ? ""
			     : "This host has no " SENDMAIL
			       ", so its alerts reach nobody; see vigil-notify(7).\n");
	else if (status != TOOL_OK)
		tool_dief(TOOL_NO,
		          "this host has joined, but %s; correct the receivers as in "
		          "shoal-fleet(7), and join again",
		          q.messages.len > 0 ? q.messages.data
		                             : "a receiver has not accepted the test message");
	tool_call_done(&q);
	return status == TOOL_OK || has_mail;
}

static int await_healthy_fleet(const struct fleet *f)
{
	if (!run_and_show((struct tool_call){.argv = {"raftctl", "doctor", "-w", HEALTH_WAIT}}) ||
	    !run_and_show(
		(struct tool_call){.argv = {"chordctl", "check", "-q", "-w", HEALTH_WAIT, "--nodes",
	                                    format_permanent("%zu", f->host_count)}}))
		tool_dief(TOOL_NO,
		          "this host has joined, but the fleet is not healthy; see 'shoal doctor'");
	(void)run_and_show((struct tool_call){.argv = {"shoal", "status"}});
	tool_print(test_alerts() ? "The fleet is healthy." : "The fleet is running.");
	tool_printf(" To see its dashboard at " LOCAL_VIGIL_URL "/, run:\n"
	            "ssh -L %d:127.0.0.1:%d root@%s\n",
	            VIGIL_PORT, VIGIL_PORT, f->hosts[0]);
	return TOOL_OK;
}

int fleet_join(const struct fleet *f, bool is_client, bool is_dry_run)
{
	static struct join_plan plan;
	bool has_all, has_first = false;

	plan.fleet = f;
	plan_join(&plan, is_client);
	/* All users must be able to read the settings. */
	umask(022);
	for (size_t i = 0; i < plan.count; i++) {
		print_step(&plan.steps[i], is_dry_run);
		if (!is_dry_run)
			run_step(&plan.steps[i]);
	}
	if (plan.count == 0)
		tool_print("this host has already joined\n");
	fleet_done(&plan.record);
	if (is_dry_run)
		return TOOL_OK;
	/* The checks below must use the store and the receivers that cron's check uses. */
	(void)unsetenv("VIGIL_STORE");
	(void)unsetenv("VIGIL_RECEIVERS");
	has_all = has_all_members(f, &has_first);
	if (has_first)
		send_first_report();
	return has_all ? await_healthy_fleet(f) : TOOL_OK;
}
