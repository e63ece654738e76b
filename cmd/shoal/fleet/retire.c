/*
 * retire: removes a lost member from vigil, chordd and raftd.
 *
 * raftd comes last, because a repeated command finds the host through its member.
 */
#include <string.h>

#include "fleet/fleet.h"

static void run_or_die(struct tool_call q, bool may_find_nothing)
{
	const char *name = q.argv[0];
	struct err e;

	if (tool_call_checked(&q, &e) < 0 &&
	    !(may_find_nothing && e.code == CALL_STATUS_BASE + TOOL_NO))
		tool_dief(e.code - CALL_STATUS_BASE, "%s: %s", name, e.msg);
}

static bool is_member_named(const struct raftd_member *m, const char *host)
{
	return strcmp(m->name, host) == 0 || strcmp(m->address, host) == 0 ||
	       strcmp(m->address, fleet_address(host, RAFTD_PORT)) == 0;
}

/* Returns the server's jobs as lines of JSON. */
static const char *list_jobs(void)
{
	struct tool_call q = {.argv = {"vigil", "ls", "--json", "-s", LOCAL_VIGIL_URL}};
	const char *lines;

	if (tool_call_run(&q) > TOOL_NO)
		tool_dief(q.status, "vigil: %s", q.messages.data);
	lines = format_permanent("%s", q.out);
	tool_call_done(&q);
	return lines;
}

static bool is_reporting(const char *name)
{
	struct json_doc job;

	for (const char *rest = list_jobs(); next_tool_output_object(&rest, &job);)
		if (member_equals_string(&job, "host", name) &&
		    !member_equals_string(&job, "state", "GONE"))
			return true;
	return false;
}

static bool runs_on_other_host(const char *rest, const char *host, struct span name)
{
	for (struct json_doc job; next_tool_output_object(&rest, &job);)
		if (span_is(raw_string_member(&job, "job"), name) &&
		    !member_equals_string(&job, "host", host))
			return true;
	return false;
}

/* No alert will say that these jobs have stopped, so the administrator has to move them now. */
static void print_abandoned_jobs(const char *host)
{
	const char *all = list_jobs();
	struct json_doc job;

	for (const char *rest = all; next_tool_output_object(&rest, &job);) {
		const struct span name = raw_string_member(&job, "job");

		if (member_equals_string(&job, "host", host) && json_find(&job, "hosts") == NULL &&
		    !runs_on_other_host(all, host, name))
			tool_printf("%.*s ran only on %s, and is no longer monitored\n",
			            (int)name.len, name.p, host);
	}
	tool_flush();
}

/* A failed connection alone proves nothing, because a firewall may have caused it. */
static void check_is_lost(const struct raftd_member *m, bool shares_name)
{
	if (accepts_connections(m->address))
		tool_dief(TOOL_NO, "%s is alive: switch it off before you retire it", m->name);
	if (!shares_name && is_reporting(m->name))
		tool_dief(
		    TOOL_NO,
		    "%s may be alive, because vigil has not found it gone yet: switch it off, "
		    "and try again after five minutes",
		    m->name);
}

static void check_no_records_are_lost(void)
{
	struct tool_call q = {.argv = {"chordctl", "check", "--json", "-w", "10s"}};
	struct json_doc problem;

	if (tool_call_run(&q) > TOOL_NO)
		tool_dief(q.status, "chordctl: %s", q.messages.data);
	for (const char *rest = q.out; next_tool_output_object(&rest, &problem);)
		if (span_has_prefix(raw_string_member(&problem, "id"), span_str("lost")))
			tool_dief(
			    TOOL_NO,
			    "the ring has lost records: restore them with 'chordctl import "
			    "--lost FILE', or accept the loss with 'chordctl check --forget'");
	tool_call_done(&q);
}

/* Retires a host that vigil knows but that is not a member, which is usually a client. */
static int retire_from_vigil_only(const char *name)
{
	if (is_reporting(name))
		tool_dief(TOOL_NO, "%s is not a member, and vigil has not found it gone yet", name);
	print_abandoned_jobs(name);
	run_or_die(
	    (struct tool_call){.argv = {"vigil", "forget", "-s", LOCAL_VIGIL_URL, "--host", name}},
	    false);
	tool_printf("%s is retired\n", name);
	return TOOL_OK;
}

int fleet_retire(const char *host)
{
	struct tool_call status = {.argv = {"raftctl", "status", "--json"}};
	struct raftd_member members[RAFTD_MEMBERS_MAX];
	const struct raftd_member *lost = NULL;
	size_t count, namesakes = 0;
	struct fleet f = {0};

	read_current_fleet(&f);
	if (find_own_position(&f) != 0)
		tool_dief(TOOL_CONFIG,
		          "run this on %s, which has the vigil server; if that host is lost, "
		          "replace it first",
		          f.hosts[0]);
	fleet_done(&f);
	if (tool_call_run(&status) != TOOL_OK)
		tool_dief(
		    TOOL_NO,
		    "the cluster has no quorum, so no member can be removed: see 'raftctl doctor'");
	count = list_raftd_members(status.out, members);
	tool_call_done(&status);
	for (size_t i = 0; i < count; i++)
		if (is_member_named(&members[i], host) && lost != NULL)
			tool_dief(TOOL_NO, "several members are named %s: give the address", host);
		else if (is_member_named(&members[i], host))
			lost = &members[i];
	if (lost == NULL)
		return retire_from_vigil_only(host);
	/* A replacement may have taken over the name, and with it the jobs in vigil. */
	for (size_t i = 0; i < count; i++)
		namesakes += strcmp(members[i].name, lost->name) == 0;
	check_is_lost(lost, namesakes > 1);
	check_no_records_are_lost();
	if (namesakes == 1)
		print_abandoned_jobs(lost->name);
	for (size_t i = 0; namesakes == 1 && i < 2; i++)
		run_or_die(
		    (struct tool_call){.argv = {"vigil", "forget", "-s", LOCAL_VIGIL_URL, "--host",
		                                i == 0 ? lost->name : peer_name_of(lost->name)}},
		    true);
	run_or_die((struct tool_call){.argv = {"chordctl", "check", "--forget", "-q"}}, true);
	run_or_die((struct tool_call){.argv = {"raftctl", "member", "rm", lost->id}}, false);
	tool_printf("%s is retired\n", lost->name);
	return TOOL_OK;
}
