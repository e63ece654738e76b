/*
 * plan: checks that this host can join a fleet, and lists the changes that it needs.
 *
 * Each step is planned only if its effect is missing, and its place in the order keeps all checks
 * true.  A join that was killed is therefore completed by the next join.
 */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/env_file.h"
#include "fleet/fleet.h"
#include "host/find.h"
#include "os/access/keyfile.h"
#include "tool/opt.h"

#define GROUP "shoal"

void refuse_join(const char *format, ...)
{
	char text[TOOL_LINE_MAX];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	tool_dief(TOOL_CONFIG, "%s; nothing was changed", text);
}

void plan_write(struct join_plan *p, const char *path, const char *text, mode_t mode)
{
	if (strcmp(read_text_or_empty(path), text) != 0)
		p->steps[p->count++] = (struct join_step){.path = path, .text = text, .mode = mode};
}

struct join_step *plan_command(struct join_plan *p, struct tool_call command)
{
	p->steps[p->count].command = command;
	return &p->steps[p->count++];
}

/* ---- The file and the members */

static void check_position(const struct join_plan *p, bool is_client)
{
	char own[256];

	if (is_client && p->position < p->fleet->host_count)
		refuse_join("this host is the member %s: omit --client",
		            p->fleet->hosts[p->position]);
	own_addresses_list(own, sizeof(own));
	if (!is_client && p->position == p->fleet->host_count)
		refuse_join(
		    "none of the fleet's addresses belongs to this host, which has %s: list one "
		    "of these, or join with --client",
		    *own != '\0' ? own : "no address");
}

static void check_serial(const struct join_plan *p)
{
	const struct fleet *f = p->fleet, *old = &p->record;

	if (f->serial < old->serial)
		refuse_join(
		    "this host has joined with a newer file: print it with 'shoal fleet show'");
	if (f->serial == old->serial && memcmp(f->hosts, old->hosts, sizeof(f->hosts)) != 0)
		refuse_join(
		    "the file's hosts were edited: change them with 'shoal fleet show HOST...'");
}

static void check_members(struct join_plan *p)
{
	struct tool_call probes[FLEET_HOSTS_MAX];
	char name[256] = "";

	(void)gethostname(name, sizeof(name) - 1);
	probe_members(p->fleet, probes);
	for (size_t i = 0; i < p->fleet->host_count; i++) {
		const char *out = probes[i].out;
		struct json_doc status;

		p->has_quorum |= i == p->position && probes[i].status == TOOL_OK;
		if (i != p->position && probes[i].status == TOOL_CONFIG)
			refuse_join("%s does not belong to the fleet of this file: %s",
			            p->fleet->hosts[i], probes[i].messages.data);
		if (i != p->position && next_tool_output_object(&out, &status) &&
		    member_equals_string(&status, "answered_by", name))
			refuse_join("the member %s is also named '%s': rename this host",
			            p->fleet->hosts[i], name);
		tool_call_done(&probes[i]);
	}
}

/* ---- Keys and the group */

/* Returns false if the file is missing.  During a change of keys, it may have a second key. */
static bool has_fleet_key(const char *path, const unsigned char key[CRYPT_KEY_LEN])
{
	unsigned char first[CRYPT_KEY_LEN], second[CRYPT_KEY_LEN];
	struct err e;

	if (access(path, F_OK) < 0 && errno == ENOENT)
		return false;
	if (keyfile_read(path, first, second, &e) < 0)
		refuse_join("%s", e.msg);
	if (memcmp(first, key, CRYPT_KEY_LEN) != 0 && memcmp(second, key, CRYPT_KEY_LEN) != 0)
		refuse_join(
		    "%s has another key than this file: use the file that 'shoal fleet show' "
		    "prints, change the key as in shoal-fleet(7), or move an unused key away",
		    path);
	return true;
}

static bool group_has_users(const struct group *group)
{
	bool has_users = group->gr_mem[0] != NULL;

	setpwent();
	for (const struct passwd *user; !has_users && (user = getpwent()) != NULL;)
		has_users = user->pw_gid == group->gr_gid;
	endpwent();
	return has_users;
}

/* A group with users may have another purpose, so it must not get control of the cluster. */
static void plan_group(struct join_plan *p)
{
	const struct group *group = getgrnam(GROUP);
	const bool has_users = group != NULL && group_has_users(group);
	struct stat key = {0};

	(void)stat(KEY_FILE, &key);
	if (key.st_gid != 0 || (has_users && p->has_key))
		return;
	if (has_users)
		refuse_join("the group '" GROUP
		            "' already has users, who would control the cluster: "
		            "remove or rename it, and add the users after the join");
	if (group == NULL && !opts_is_program("groupadd"))
		refuse_join("groupadd is not in PATH: add /usr/sbin to PATH");
	if (group == NULL)
		plan_command(
		    p, (struct tool_call){{"groupadd", "--system", GROUP}, .is_in_path = true});
	plan_command(p, (struct tool_call){{"chmod", "640", KEY_FILE}, .is_in_path = true});
	plan_command(p, (struct tool_call){{"chgrp", GROUP, KEY_FILE}, .is_in_path = true});
}

/* ---- Receivers and reports */

static bool has_line(struct span text, struct span wanted)
{
	for (struct span line; span_next_line(&text, &line);)
		if (span_is(line, wanted))
			return true;
	return false;
}

/* A repeated join keeps the edits of this host's receivers, and a newer file must not drop them. */
static void plan_receivers(struct join_plan *p)
{
	const struct span own = read_own_receivers(), new = buf_span(&p->fleet->receivers);

	if (span_is(own, new) || (p->fleet->serial == p->record.serial && own.len > 0))
		return;
	for (struct span rest = own, line; span_next_line(&rest, &line);)
		if (!has_line(new, line) && !has_line(buf_span(&p->record.receivers), line))
			refuse_join(RECEIVERS_PATH
			            " has a receiver that this file lacks: remove it, or add it "
			            "with 'shoal fleet show --receivers FILE' on a member");
	plan_write(p, RECEIVERS_PATH, keep_span(new), 0600);
}

/* A client may have no systemd.  Each command succeeds if any of these daemons runs. */
static bool is_cron_running(void)
{
	struct tool_call unit = {{"systemctl", "is-active", "cron", "crond", "cronie"},
	                         .is_in_path = true};
	struct tool_call process = {{"pidof", "cron", "crond"}, .is_in_path = true};

	return (opts_is_program("systemctl") && tool_call_succeeds(unit)) ||
	       (opts_is_program("pidof") && tool_call_succeeds(process));
}

/* With --root, vigil does not contact the server, whose host may join later. */
static void plan_reports(struct join_plan *p)
{
	const char *url = fleet_host_url(p->fleet->hosts[0], VIGIL_PORT);
	const char *cron = read_text_or_empty(CRON_FILE);
	const struct span old = find_reporting_url(cron);

	if (!is_cron_running())
		refuse_join("cron is not running, but each host needs it to report: install and "
		            "start cron");
	/* vigil join would drop the administrator's variables and options from the file. */
	if (has_fleet_key(HOST_KEY_FILE, p->fleet->vigil_key) && old.len > 0) {
		plan_write(
		    p, CRON_FILE,
		    format_permanent("%.*s%s%s", (int)(old.p - cron), cron, url, old.p + old.len),
		    0644);
		return;
	}
	if (*cron != '\0' && !span_has_prefix(span_str(cron), span_str("# made by vigil join")))
		refuse_join(CRON_FILE " was not written by 'vigil join': move it away");
	plan_command(p, (struct tool_call){{"vigil", "join", "--root", "/", url},
	                                   .in_file = make_secret_path(
					       span_str(key_as_text(p->fleet->vigil_key)))});
}

/* ---- The settings of all tools */

enum fleet_setting { SET_FLEET, SET_KEY_FILE, SET_RAFTD, SET_CHORDD, SET_COUNT };

static const char *const setting_names[SET_COUNT] = {"FLEET", "SHOAL_KEY_FILE", "RAFTD_STORE",
                                                     "CHORDD_STORE"};

bool is_fleet_setting(struct span name)
{
	for (enum fleet_setting i = 0; i < SET_COUNT; i++)
		if (span_is(name, span_str(setting_names[i])))
			return true;
	return false;
}

/* Returns the line that replaces a line with another value. */
static const char *update_setting(const struct join_plan *p, enum fleet_setting which,
                                  struct span old, const char *new)
{
	const char *query = old.len > 0 ? memchr(old.p, '?', old.len) : NULL;

	if (which == SET_FLEET || which == SET_KEY_FILE || !p->has_key)
		refuse_join(ENV_FILE " has another value for %s: remove that line",
		            setting_names[which]);
	if (query == NULL)
		return format_permanent("%s=%s", setting_names[which], new);
	return format_permanent("%s='%s%.*s'", setting_names[which], new,
	                        (int)(old.p + old.len - query), query);
}

static void plan_settings(struct join_plan *p)
{
	const char *values[SET_COUNT] = {"1", KEY_FILE, fleet_store_url(p->fleet, RAFTD_PORT),
	                                 fleet_store_url(p->fleet, CHORDD_PORT)};
	bool is_set[SET_COUNT] = {0};
	struct buf text = {0};

	for (struct span rest = span_str(read_text_or_empty(ENV_FILE)), line;
	     span_next_line(&rest, &line);) {
		struct env_file_line old = {0};
		struct span copy = line;
		struct err e;

		if (env_file_next(&copy, &old, &e) < 0)
			refuse_join(ENV_FILE " has an invalid line: 'shoal status' shows it");
		if (span_is(old.name, span_str("DLOCK_STORE")) && old.value.len > 0 &&
		    find_named_dir(NULL, keep_span(old.value)) != NULL)
			refuse_join("DLOCK_STORE in " ENV_FILE
			            " names a directory, so hosts would not share their locks: "
			            "remove that line");
		for (enum fleet_setting i = 0; i < SET_COUNT; i++) {
			if (!span_is(old.name, span_str(setting_names[i])))
				continue;
			is_set[i] = true;
			if (!span_is(old.value, span_str(values[i])))
				line = span_str(update_setting(p, i, old.value, values[i]));
		}
		buf_printf(&text, "%.*s\n", (int)line.len, line.p);
	}
	for (enum fleet_setting i = 0; i < SET_COUNT; i++)
		if (!is_set[i])
			buf_printf(&text, "%s=%s\n", setting_names[i], values[i]);
	plan_write(p, ENV_FILE, keep_text(&text), 0644);
}

void plan_join(struct join_plan *p, bool is_client)
{
	const struct fleet *f = p->fleet;
	struct buf record = {0};
	struct err e;

	if (fleet_read_record(&p->record, &e) < 0)
		refuse_join("%s", e.msg);
	p->position = find_own_position(f);
	check_position(p, is_client);
	p->has_key = has_fleet_key(KEY_FILE, f->key);
	check_serial(p);
	check_members(p);
	if (!p->has_key)
		plan_write(p, KEY_FILE, key_as_text(f->key), 0600);
	if (!has_fleet_key(SERVER_KEY_FILE, f->vigil_key) && !is_client)
		plan_write(p, SERVER_KEY_FILE, key_as_text(f->vigil_key), 0600);
	plan_group(p);
	plan_receivers(p);
	plan_reports(p);
	if (!is_client)
		plan_daemons(p);
	plan_settings(p);
	fleet_put(&record, f, false);
	plan_write(p, FLEET_RECORD, keep_text(&record), 0600);
}
